"""Check the devices and the worker options of a command, before it stores anything."""

from collections.abc import Iterable, Sequence

import msgspec

from bench._system.console import log_message
from bench._system.devices import (
    check_device_name,
    describe_device_problem,
    get_device_type,
    has_gpu_index,
    is_device_name,
)
from bench.config.catalog import Catalog
from bench.config.environment import OUR_PACKAGES
from bench.config.profile import Overrides, Profile, RunSettings, is_set_by_user, merge_overrides
from bench.config.profile_sections import Settings, as_section
from bench.config.resolved_settings import metric_settings
from bench.errors import ConfigError
from bench.planning.grid import Grid, first_chunk_class
from bench.planning.readiness import list_torch_networks, missing_weights
from bench.planning.task import Task
from bench.planning.unusable_metrics import lacks_network
from bench.store.store import Store

ON_CPU = "--device cpu"
"""The option with which a command avoids a device."""


def apply_device_option(profile: Profile, source: str, overrides: Overrides) -> Profile:
    """Give `run --device cuda` a worker per GPU, unless the user chooses the executor or a setting names a GPU."""
    if profile.run.device != "cuda" or is_set_by_user("run.executor", source, overrides):
        return profile
    sections = [profile.first_chunk, *profile.methods.values(), *profile.metrics.values()]
    if any(has_gpu_index(value) for section in sections for value in section.values()):
        return profile  # A worker would see only one GPU.
    return profile.with_run_settings(executor="processes")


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

    An option that cannot take effect is dropped with a warning.

    Args:
        profile: The profile, with the overrides applied.
        overrides: The settings from the command itself.
        generates: Whether the command is `run`. `score` starts its workers without changing the stored executor.
    """
    given = merge_overrides(overrides)
    if reason := _explain_ignored_gpu_share(profile.run):
        if "run.gpus_per_worker" in given:
            log_message(f"warning: --gpus-per-worker has no effect {reason}")
        profile = profile.with_run_settings(gpus_per_worker=0.0)
    option = find_worker_option(profile, overrides)
    if not option or profile.run.executor != "serial":
        return profile
    if "run.executor" in given:
        log_message(f"warning: {option} has no effect with --executor serial, which starts no workers")
        return profile.with_run_settings(workers=0, gpus_per_worker=0.0)
    return profile.with_run_settings(executor="processes") if generates else profile


def _explain_ignored_gpu_share(run: RunSettings) -> str:
    """Return where `gpus_per_worker` has no effect and the remedy, or "" if it is unset or has an effect."""
    if not run.gpus_per_worker or run.has_remote_workers or run.device == "cuda":
        return ""
    if get_device_type(run.device) != "cuda":
        return f"on the device {run.device}. To use GPUs, pass --device cuda"
    if run.gpus_per_worker * max(1, run.workers) > 1:
        return f"on the single GPU {run.device}. To use several GPUs, pass --device cuda"
    return ""


def list_network_devices(profile: Profile, catalog: Catalog) -> list[str]:
    """Return the devices on which the metrics of a profile run a network."""
    devices = []
    for name, settings in metric_settings(catalog, profile).items():
        # A plugin may give its own `device` setting values that PyTorch does not know.
        is_torch_device = catalog.metrics[name].info.is_built_in or settings.get("device") == profile.run.device
        if is_torch_device and may_use_device(name, settings, catalog, profile.run.weights_dir):
            devices.append(settings["device"])
    return list(dict.fromkeys(devices))


def without_unusable_device(profile: Profile, catalog: Catalog) -> Profile:
    """Replace the device of a `score` command with the CPU, if it does not work and no metric runs a network on it.

    A metric that is skipped for lack of weights gets its own message.
    """
    device = profile.run.device
    if device == "cpu" or profile.run.has_remote_workers or device in list_network_devices(profile, catalog):
        return profile
    problem = describe_device_problem(device)
    if not problem:
        return profile
    metrics = metric_settings(catalog, profile)
    if not any(lacks_network(name, settings, profile.run.weights_dir) for name, settings in metrics.items()):
        reason = f"these metrics run no network. {device} is unusable: {problem}"
        log_message(f"warning: scoring on the CPU, because {reason}")
    sections = {
        name: as_section(section) | {"device": "cpu"} if section.get("device") == device else section
        for name, section in profile.metrics.items()
    }
    return msgspec.structs.replace(profile, metrics=sections).with_run_settings(device="cpu", gpus_per_worker=0.0)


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
    """Raise ConfigError if the name of a device is misspelled. Only warn if nothing would compute on that device."""
    for device in list_configured_devices(grid, catalog):
        if is_device_name(device):
            continue
        models = grid.select_with_first_chunk(grid.methods).values()
        if device in (*(model.get("device") for model in models), *list_network_devices(grid.profile, catalog)):
            check_device_name(device)
        log_message(f"warning: the unknown device {device!r} has no effect, because no network runs on it")


def list_needed_devices(grid: Grid, catalog: Catalog, store: Store, tasks: Sequence[Task]) -> list[str]:
    """Return the devices that must work on this machine for these tasks.

    Only those are needed on which something will compute. A profile that sets "cuda" can therefore run external
    programs without PyTorch.
    """
    if grid.profile.run.has_remote_workers:
        return []
    configured = list_configured_devices(grid, catalog)
    if all(get_device_type(device) == "cpu" for device in configured):
        return []
    cells = [task.cell for task in tasks if task.kind == "video"]
    sections = [grid.methods[name] for name in {cell.method for cell in cells}]
    if any(cell.start_key and not store.first_chunks.exists(cell.start_key) for cell in cells):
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


def describe_unusable_device(devices: Iterable[str], cpu_option: str = ON_CPU) -> str:
    """Return a message about the first of these devices that does not work, or "" if all do."""
    for device in devices:
        check_device_name(device)
        if problem := describe_device_problem(device):
            return f"cannot use the device {device}: {problem}. To use the CPU instead, pass {cpu_option}"
    return ""


def require_devices(devices: Iterable[str], cpu_option: str = ON_CPU) -> None:
    """Raise ConfigError unless all of these devices work. `cpu_option` is the command's way to avoid them."""
    if message := describe_unusable_device(devices, cpu_option):
        raise ConfigError(message)


def require_needed_devices(grid: Grid, catalog: Catalog, store: Store, tasks: Sequence[Task]) -> None:
    """Raise ConfigError unless the devices of `list_needed_devices` work."""
    require_devices(list_needed_devices(grid, catalog, store, tasks))
