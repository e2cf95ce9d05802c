"""Check the devices and the worker options of a command, before it stores anything."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from bench._system.devices import check_device_name, describe_device_problem, get_device_type
from bench.config.catalog import Catalog
from bench.config.environment import OUR_PACKAGES
from bench.config.profile import Overrides, Profile, Settings, merge_overrides
from bench.errors import ConfigError
from bench.planning.grid import Grid, first_chunk_class
from bench.planning.options import ScoreOptions
from bench.planning.readiness import list_torch_networks, missing_weights
from bench.planning.scoring_settings import scoring_profile
from bench.planning.task import Task
from bench.planning.unusable_metrics import lacks_network
from bench.store.store import Store, open_store

SCORE_ON_CPU, RUN_ON_CPU = "--device cpu", "--set run.device=cpu"
"""The options with which `score` and `run` avoid a device."""


def find_worker_option(profile: Profile, overrides: Overrides) -> str:
    """Return an option of the command that asks for worker processes, such as "--workers 4", or "" if none does."""
    run = profile.run
    given = merge_overrides(overrides)
    if "run.workers" in given and run.workers > 1:
        return f"--workers {run.workers}"
    if "run.gpus_per_worker" in given and run.gpus_per_worker:
        return f"--gpus-per-worker {run.gpus_per_worker:g}"
    return ""


def apply_worker_options(profile: Profile, overrides: Overrides, *, generates: bool) -> Profile:
    """Make a command's `--workers` and `--gpus-per-worker` take effect, even if its profile is serial.

    Args:
        profile: The profile, with the overrides applied.
        overrides: The settings from the command itself.
        generates: Whether the command is `run`. `score` starts its workers without changing the stored executor.

    Raises:
        ConfigError: An option cannot take effect.
    """
    run = profile.run
    given = merge_overrides(overrides)
    has_no_gpus = run.executor != "ray" and get_device_type(run.device) != "cuda"
    if has_no_gpus and run.gpus_per_worker and "run.gpus_per_worker" in given:
        remedy = "--set run.device=cuda" if generates else "--device cuda"
        raise ConfigError(f"--gpus-per-worker has no effect on the device {run.device}. Omit it, or pass {remedy}")
    option = find_worker_option(profile, overrides)
    if not option or run.executor != "serial":
        return profile
    if "run.executor" in given:
        raise ConfigError(f"{option} has no effect with --executor serial, which starts no workers. Omit one of them")
    if not generates:
        return profile
    return msgspec.structs.replace(profile, run=msgspec.structs.replace(run, executor="processes"))


def list_configured_devices(grid: Grid, catalog: Catalog) -> list[str]:
    """Return the run's device, and those of its built-in classes. A plugin may give its own setting other values."""
    sections = [(catalog.metrics[name].cls, settings) for name, settings in grid.metrics.items()]
    sections += [(catalog.methods[name].cls, settings) for name, settings in grid.methods.items() if settings]
    if grid.first_chunk:
        sections.append((first_chunk_class(catalog, grid.profile), grid.first_chunk))
    devices = [
        settings["device"]
        for cls, settings in sections
        if cls.__module__.partition(".")[0] in OUR_PACKAGES and settings.get("device")
    ]
    return list(dict.fromkeys([grid.profile.run.device, *devices]))


def check_device_names(grid: Grid, catalog: Catalog) -> None:
    """Raise ConfigError if the name of a device is misspelled."""
    for device in list_configured_devices(grid, catalog):
        check_device_name(device)


def list_needed_devices(grid: Grid, catalog: Catalog, store: Store, tasks: Sequence[Task]) -> list[str]:
    """Return the devices that must work on this machine for these tasks.

    Generation needs only those on which something will compute. A profile that sets "cuda" can therefore run external
    programs without PyTorch.
    """
    if grid.profile.run.executor == "ray":  # The workers are on other machines.
        return []
    configured = list_configured_devices(grid, catalog)
    if _only_scores(grid):
        return configured
    if all(get_device_type(device) == "cpu" for device in configured):
        return []
    cells = [task.cell for task in tasks if task.kind == "video"]
    sections = [grid.methods[name] for name in {cell.method for cell in cells}]
    if any(cell.start_key and not store.has_start(cell.start_key) for cell in cells):
        sections.append(grid.first_chunk)
    for name, settings in grid.metrics.items():
        is_pending = bool(cells) or any(name in task.stale for task in tasks)
        if is_pending and may_use_device(name, settings, catalog, grid.profile.run.weights_dir):
            sections.append(settings)
    return [device for device in configured if any(settings.get("device") == device for settings in sections)]


def may_use_device(metric: str, settings: Settings, catalog: Catalog, weights_dir: str) -> bool:
    """Return whether a metric has a `device` setting, and a network to run there. Plugins are assumed to have one."""
    if "device" not in settings or lacks_network(metric, settings, weights_dir):
        return False
    info = catalog.metrics[metric].info
    if not info.is_built_in or info.needs_reference:
        return True
    networks = list_torch_networks(metric, settings)
    if settings.get("flow_weights") and settings.get("flow") not in ("", "dis"):  # It may be a plain path.
        networks.add("flow_weights")
    missing = {setting.removeprefix(f"{metric}.") for setting, _ in missing_weights(metric, settings, weights_dir)}
    return bool(networks - missing)


def describe_unusable_device(devices: Iterable[str], cpu_option: str) -> str:
    """Return a message about the first of these devices that does not work, or "" if all do."""
    for device in devices:
        check_device_name(device)
        if problem := describe_device_problem(device):
            return f"cannot use the device {device}: {problem}. To use the CPU instead, pass {cpu_option}"
    return ""


def require_devices(devices: Iterable[str], cpu_option: str) -> None:
    """Raise ConfigError unless all of these devices work. `cpu_option` is the command's way to avoid them."""
    if message := describe_unusable_device(devices, cpu_option):
        raise ConfigError(message)


def check_device_option(options: ScoreOptions, *, is_dry_run: bool) -> None:
    """Check `score --device` before the videos are found and hashed, which can take minutes.

    A dry run or a Ray cluster needs only a valid name, because the work may be done on another machine.
    """
    if not options.device:
        return
    check_device_name(options.device)
    if is_dry_run or not describe_device_problem(options.device):
        return
    run = open_store(options.out).info_or_none()
    profile = scoring_profile(run, options.profile, options.overrides, options.device)
    if profile.run.executor != "ray":
        require_devices([profile.run.device], SCORE_ON_CPU)


def require_needed_devices(grid: Grid, catalog: Catalog, store: Store, tasks: Sequence[Task]) -> None:
    """Raise ConfigError unless the devices of `list_needed_devices` work."""
    devices = list_needed_devices(grid, catalog, store, tasks)
    if _only_scores(grid):
        require_devices(devices, SCORE_ON_CPU)
        return
    require_devices(devices, RUN_ON_CPU)
    if "cuda" in devices and grid.profile.run.executor == "processes":  # Its workers use every visible GPU.
        import torch

        require_devices((f"cuda:{index}" for index in range(torch.cuda.device_count())), RUN_ON_CPU)


def _only_scores(grid: Grid) -> bool:
    return all(cell.external is not None for cell in grid.cells)
