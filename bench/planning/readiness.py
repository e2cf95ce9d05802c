"""Check whether methods can run on this machine. This module finds the weights, and `hardware` checks the rest.

`missing_weights` finds the weights that are absent. A run takes its `skip_reasons` from that function. The functions
that start with `describe_` word the findings for `doctor`, `list` and `--dry-run`.
"""

import importlib.util
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from baselines.adapters.diffusers_pipeline.load_problems import check_local_loras, list_load_problems
from baselines.adapters.diffusers_pipeline.lora.lora_specs import ExpertError
from baselines.adapters.diffusers_pipeline.options import OPTIONS, check_options
from bench._system.console import escape_text, join_words
from bench._system.portability import quote_argument
from bench.config.adapter_settings import is_pipeline
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.damaged_weights import (
    describe_damaged_weights,
    find_incomplete_downloads,
    list_method_weights,
)
from bench.config.environment import OUR_PACKAGES
from bench.config.pretrained_weights import list_hub_models, list_named_weights, resolve_weights_path
from bench.config.profile_sections import Settings
from bench.config.provenance import installed_version
from bench.config.settings import construct, list_weight_locations
from bench.errors import ConfigError, ConflictError
from bench.planning.estimates.pipeline_memory import name_section
from bench.planning.grid import Grid, first_chunk_class
from bench.planning.hardware import Machine, describe_missing_hardware
from bench.store.store import Store
from generators.weights import (
    MissingWeightsError,
    companion_weights,
    download_instructions,
    fetch_command,
    find_weights,
    resolve_weights,
)
from generators.weights.entries import READER_VERSIONS
from metrics.registry import BUILT_IN, metric_entry_points
from metrics.runtime.availability import OptionalPart, is_torch_installed
from metrics.stability.variants import DINOV2

NO_TORCH = "the light installation has no torch"
"""The reason that is stored for a video whose method needs torch."""


def list_obstacles(name: str, grid: Grid, machine: Machine) -> list[str]:
    """Return a message for each problem that prevents a method from running on a machine."""
    weights_dir = grid.profile.run.weights_dir
    obstacles = list(describe_load_problems([name], grid))
    if grid.needs_first_chunk(name):
        obstacles += describe_weight_problems(FIRST_CHUNK, grid.first_chunk, weights_dir)
    obstacles += describe_weight_problems(name, grid.methods[name], weights_dir)
    obstacles += describe_missing_hardware(name, grid, machine)
    return obstacles


def describe_weight_problems(name: str, settings: Settings, weights_dir: str) -> list[str]:
    """Return a message for each setting whose weights are missing or damaged, including plain paths."""
    messages = [f"{setting}: {missing}" for setting, missing in missing_weights(name, settings, weights_dir)]
    return [*messages, *describe_missing_paths(name, settings, weights_dir)]


def describe_load_problems(methods: Collection[str], grid: Grid) -> Iterator[str]:
    """Yield a message for each setting with which the pipeline of a method, or of its first chunk, cannot load."""
    for name, settings in grid.select_with_first_chunk(methods).items():
        if is_pipeline(settings):
            yield from (f"{name_section(name)}.{problem}" for problem in list_load_problems(settings))
            yield from (f"{name_section(name)}: {problem}" for problem in _describe_other_versions(settings))


def refuse_unusable_pipelines(grid: Grid, catalog: Catalog, store: Store) -> None:
    """Raise ConfigError if a video is still to be generated with an option that its pipeline lacks, or a wrong LoRA.

    A LoRA is wrong if it would not act as it was trained. If the files or the packages are elsewhere, or a subclass may
    load another pipeline, the method checks its settings when it loads.
    """
    for name, settings in grid.select_with_first_chunk(grid.methods).items():
        if not is_pipeline(settings) or settings.get("python"):
            continue
        is_start = name == FIRST_CHUNK
        cls = first_chunk_class(catalog, grid.profile) if is_start else catalog.methods[name].cls
        section = grid.profile.first_chunk if is_start else grid.profile.methods.get(name, {})
        own_settings = getattr(section, "own", section)  # The built-in settings are tested, and spare the import.
        checks_options = cls.__module__.partition(".")[0] in OUR_PACKAGES and not OPTIONS.isdisjoint(own_settings)
        if not checks_options and not settings.get("lora"):
            continue
        records = (store.find_without_series(cell) for cell in grid.cells if is_start or cell.method == name)
        if all(record is not None and record.status == "ok" for record in records):
            continue
        try:
            with suppress(MissingWeightsError, ImportError):
                if checks_options:
                    check_options(construct(cls, settings, name))
                if settings.get("lora"):
                    check_local_loras(settings)
        except ExpertError as error:
            remedy = {"--set": {f"{name_section(name)}.lora_part": error.lora_part}}
            raise ConflictError(escape_text(f"{name_section(name)}.{error}"), {error.purpose: remedy}) from error
        except ValueError as error:
            raise ConfigError(escape_text(f"{name_section(name)}.{error}")) from error


def describe_missing_paths(name: str, settings: Settings, weights_dir: str) -> Iterator[str]:
    """Yield a message for each missing path that `missing_weights` does not cover, and for damaged weights.

    A plugin may use the names of these settings for something else, so a run never skips a method because of them.
    """
    covered = list_weight_locations({name: settings}).values()
    for setting, path in list_method_weights(name, settings):
        if path not in covered:
            try:
                resolve_weights(path, weights_dir)
            except MissingWeightsError as missing:
                yield f"{setting}: {missing}"
    yield from describe_damaged_weights(name, settings, weights_dir)


def missing_weights(
    name: str, settings: Settings, weights_dir: str, optional: Sequence[str] = ()
) -> Iterator[tuple[str, MissingWeightsError]]:
    """Yield ("name.setting", error) for each setting whose weights are not on this machine.

    Unreleased weights come first, because downloading the others is pointless without them. Settings in `optional` are
    ignored, because not every video needs their weights.
    """
    prefix = f"{name}."
    locations = {
        key.removeprefix(prefix): location for key, location in list_weight_locations({name: settings}).items()
    }
    weights = locations.get("weights", "")
    base_weights = locations.get("base_weights", "")
    if weights.startswith("mini:") and base_weights.startswith("hub:"):
        message = (
            f"{weights} extends the toy base model, not {base_weights}, and no such weights have been released. Run it "
            "with --profile mini"
        )
        yield f"{name}.weights", MissingWeightsError(message)

    needed = [setting for setting in locations if setting not in optional]
    unreleased = [setting for setting in needed if locations[setting].startswith("unreleased:")]
    released = [setting for setting in needed if setting not in unreleased]
    for setting in (*unreleased, *released):
        try:
            _resolve_setting(name, settings, setting, locations[setting], weights_dir)
        except MissingWeightsError as missing:
            yield f"{name}.{setting}", missing
        for missing_companion in _find_missing_companions(locations[setting]):
            yield f"{name}.{setting}", missing_companion

    for setting, entry in list_named_weights(name, settings):
        if find_weights(entry, weights_dir) is None:
            message = f"{entry.repository} is not on this machine: {download_instructions(entry, weights_dir)}"
            yield f"{name}.{setting}", MissingWeightsError(message, entry)


def _resolve_setting(name: str, settings: Settings, setting: str, location: str, weights_dir: str) -> None:
    """Raise MissingWeightsError if the weights at a setting's location are not on this machine."""
    if setting in list_hub_models(settings):  # This error names the smallest `fetch` command that provides the model.
        resolve_weights_path(name, settings, setting, weights_dir)
    else:
        revision = settings.get("revision", "") if setting == "weights" else ""
        resolve_weights(location, weights_dir, revision)


def list_torch_networks(metric: str, settings: Settings) -> set[str]:
    """Return the settings of a built-in metric that select a network which runs on PyTorch."""
    locations = list_weight_locations({metric: settings})
    networks = {setting.removeprefix(f"{metric}.") for setting in locations}
    networks |= {setting for setting, _ in list_named_weights(metric, settings)}
    if settings.get("model") == DINOV2 and settings.get("device") == "cpu":
        networks.discard("model")  # It runs on NumPy.
    return networks


def methods_without_torch(grid: Grid, catalog: Catalog) -> set[str]:
    """Return the built-in methods, including `FIRST_CHUNK`, that need torch if it is not installed.

    Plugins and external programs are never included, because they may run their weights without this process's torch.
    """
    if is_torch_installed():
        return set()
    sections = {
        name: (catalog.methods[name].cls, settings)
        for name, settings in grid.methods.items()
        if settings and not catalog.methods[name].is_discovered
    }
    sections[FIRST_CHUNK] = (first_chunk_class(catalog, grid.profile), grid.first_chunk)
    return {name for name, (cls, settings) in sections.items() if _is_built_in_network(cls, settings)}


def _is_built_in_network(cls: type[Any], settings: Settings) -> bool:
    is_built_in = cls.__module__.partition(".")[0] in OUR_PACKAGES
    return is_built_in and "device" in settings and bool(list_weight_locations({"": settings}))


def list_blocking_weights(name: str, grid: Grid, catalog: Catalog) -> list[MissingWeightsError]:
    """Return an error for each download without which a method, or `FIRST_CHUNK`, cannot start."""
    weights_dir = grid.profile.run.weights_dir
    settings = grid.first_chunk if name == FIRST_CHUNK else grid.methods[name]
    if not settings:
        return []
    cls = first_chunk_class(catalog, grid.profile) if name == FIRST_CHUNK else catalog.methods[name].cls
    optional = () if name == FIRST_CHUNK else getattr(cls, "optional_weights", ())
    errors = [error for _, error in missing_weights(name, settings, weights_dir, optional)]
    if _is_built_in_network(cls, settings):  # A user's subclass may supply the missing component in its code.
        for error in find_incomplete_downloads(name, settings, weights_dir).values():
            # Only a preset is known to load all components. Another pipeline gets a warning, and is tried.
            if error.entry is not None and grid.get_base_name(name) in error.entry.methods:
                errors.append(error)
    return errors


def skip_reasons(grid: Grid, catalog: Catalog) -> dict[str, str]:
    """Return the reason for skipping each method that lacks weights or torch, including `FIRST_CHUNK`.

    A method may also find at run time that it needs weights which its settings do not name. Its videos are then skipped
    one by one.
    """
    weights_dir = grid.profile.run.weights_dir
    reasons = dict.fromkeys(methods_without_torch(grid, catalog), NO_TORCH)
    for missing in list_blocking_weights(FIRST_CHUNK, grid, catalog):
        reasons.setdefault(FIRST_CHUNK, f"first chunk: {missing}")
    for name in grid.methods:
        for missing in list_blocking_weights(name, grid, catalog):
            reasons.setdefault(name, explain_skipped_method(missing, grid.get_base_name(name), weights_dir))
    return reasons


def describe_skipped_metrics(metrics: Mapping[str, Settings], weights_dir: str) -> Iterator[str]:
    """Yield messages about the metrics that will be skipped or incomplete, and how to get their weights."""
    skipped = []
    for name, settings in metrics.items():
        missing = dict(missing_weights(name, settings, weights_dir))
        if not missing:
            continue
        part = find_optional_part(name)
        first_error = next(iter(missing.values()))
        if first_error.entry is None:  # `fetch` does not know these weights.
            yield f"skipping {name}: {first_error}"
        elif part is not None and list(missing) == [f"{name}.{part.setting}"]:
            command = fetch_command([name], weights_dir)
            yield f"{name} is scored without its {part.name}{describe_diagnostic_part(name)}, which needs `{command}`"
        else:
            skipped.append(name)
    if skipped:
        yield f"skipping {join_words(skipped)}: weights are missing. Run `{fetch_command(skipped, weights_dir)}`"


def describe_diagnostic_part(metric: str) -> str:
    """Return the words that follow the name of a metric's optional part, or "" if the score may depend on the part."""
    part = find_optional_part(metric)
    return "" if part is None or part.changes_value else " (a diagnostic that changes no score)"


def find_optional_part(metric: str) -> OptionalPart | None:
    """Return the optional part of a built-in metric. Plugin metrics have no entries in the table of weights."""
    return getattr(metric_entry_points()[metric].load(), "optional_part", None) if metric in BUILT_IN else None


def _find_missing_companions(location: str) -> Iterator[MissingWeightsError]:
    """Yield an error for each missing package that the weights need, then for each model that such a package loads."""
    entries = companion_weights(location)
    for package in sorted({entry.read_by for entry in entries}):
        if importlib.util.find_spec(package) is None:
            yield MissingWeightsError(
                f"the package {package} is not installed: run `{_format_install_command(package)}`"
            )
    for entry in entries:
        if find_weights(entry) is None:
            message = f"{entry.repository} ({entry.system}) is not in the Hub cache: {download_instructions(entry)}"
            yield MissingWeightsError(message, entry)


def _describe_other_versions(settings: Settings) -> Iterator[str]:
    """Yield a message if the installed version of a safety checker may not load the weights that `fetch` downloads.

    A run still tries the method, because the user may have set up that version.
    """
    for package in sorted({entry.read_by for entry in companion_weights(str(settings["weights"]))}):
        major, minor, patch = READER_VERSIONS[package]
        installed = installed_version(package)
        if not installed:
            continue
        numbers = tuple(int(number) for number in re.findall(r"\d+", installed))
        if not (major, minor, patch) <= numbers < (major, minor + 1):
            yield (
                f"{package} {installed} is installed, but the weights that `fetch` downloads need version "
                f"{major}.{minor}.{patch}: run `{_format_install_command(package)}`"
            )


def _format_install_command(package: str) -> str:
    major, minor, patch = READER_VERSIONS[package]
    requirement = f"{package}>={major}.{minor}.{patch},<{major}.{minor + 1}"
    return f"pip install {quote_argument(requirement)}"


def explain_skipped_method(missing: MissingWeightsError, method: str, weights_dir: str) -> str:
    """Return why a method is skipped. If its weights are listed under another method, add its own `fetch` command."""
    if missing.entry is None or missing.entry.methods[0] == method or method not in missing.entry.methods:
        return str(missing)
    return f"{missing}; `{fetch_command([method], weights_dir)}` downloads everything {method} needs"
