"""Build the output of `doctor`: usable metrics and methods, package versions, and weights with their licenses."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from bench._system.console import count_noun
from bench._system.devices import describe_driver_problem, describe_unsupported_gpu
from bench._system.portability import is_windows
from bench.config.catalog import FIRST_CHUNK, PAPER_MODELS, Catalog
from bench.config.presets import list_defined_methods
from bench.config.profile import Overrides, Profile
from bench.config.provenance import PACKAGES, collect_provenance, installed_version
from bench.config.resolved_settings import metric_settings
from bench.config.settings import list_weight_locations
from bench.config.subclass_review import describe_ignored_code, review_subclass
from bench.errors import BenchError
from bench.execution.executors.budget import estimate_worker_bytes
from bench.execution.executors.local_workers import describe_worker_ram
from bench.planning.detector_choice import select_variant, with_dinov2_metrics
from bench.planning.downloads import find_downloads
from bench.planning.grid import Grid, plan
from bench.planning.hardware import (
    BFLOAT16_CAPABILITY,
    GIGABYTE,
    Machine,
    disk_gb,
    estimate_ram_gb,
    list_pipeline_memory,
    simulated_gpu_memory,
    warn_of_tight_memory,
    warn_of_unfused_attention,
)
from bench.planning.metric_weights import predict_missing_models
from bench.planning.programs import describe_interpreter, list_program_problems
from bench.planning.readiness import list_obstacles, methods_without_torch
from bench.planning.scoring_settings import has_default_metrics
from bench.planning.unusable_metrics import find_unusable_metrics, lacks_network
from bench.reporting.terminal.scores_table import suggest_substitutes
from bench.reporting.terminal.screen import detect_screen
from generators.weights import Weights, fetch_command, find_weights, weights_table
from generators.weights.locations import find_damaged_weights
from metrics.errors import FULL_INSTALL_HINT
from metrics.runtime.availability import is_torch_installed
from metrics.stability import DEGRADATION
from metrics.stability.variants import TEXTURE


def describe_scoring(catalog: Catalog, profile: Profile, overrides: Overrides = ()) -> Iterator[str]:
    """Yield the machine, and which metrics `score` can compute on it with a profile."""
    yield "python {python} on {platform} ({machine}), {cpus} cores".format_map(collect_provenance())
    yield f"{_describe_gpu()}\n"
    weights_dir = profile.run.weights_dir
    with_all_metrics = profile.with_metrics(tuple(catalog.metrics))
    everything = metric_settings(catalog, select_variant(with_all_metrics, catalog, None, overrides, use_fetched=True))
    names_detector = "model" in profile.metrics.get(DEGRADATION, {})
    if has_default_metrics(profile, None, overrides):
        profile = select_variant(profile, catalog, None, overrides, use_fetched=True)
        profile = with_dinov2_metrics(profile, catalog, None)
    defaults = {name: everything[name] for name in catalog.choose_metrics(profile.run.metrics)}
    unusable = find_unusable_metrics(catalog, everything, weights_dir)
    with_networks = [name for name, settings in everything.items() if not lacks_network(name, settings, weights_dir)]
    ready = [name for name in with_networks if name not in unusable]
    groups = {
        "ready, by default": [name for name in defaults if name in ready],
        "ready, with --metrics": sorted(name for name in ready if name not in defaults),
        "not ready, by default": [name for name in defaults if name not in ready],
        "not ready, others": sorted(everything.keys() - {*ready, *defaults}),
    }
    yield f"Metrics of `score` with the profile {profile.name}:"
    for title, names in groups.items():
        if names:
            label = f"  {title}:".ljust(26)
            yield detect_screen().fill(", ".join(names), label, " " * len(label))
    if not names_detector and defaults.get(DEGRADATION, {}).get("model") == TEXTURE:
        command = fetch_command([DEGRADATION], weights_dir)
        yield f"degradation uses the weaker detector. For DINOv2, run `{command}` (90 MB)"
    yield from predict_missing_models(defaults, weights_dir)
    yield from (f"{name} cannot be computed: {reason}" for name, reason in unusable.items())
    yield from suggest_substitutes({name: settings for name, settings in defaults.items() if name not in ready})
    yield from (f"broken: {name}: {reason}" for name, reason in catalog.broken.items())


def describe_methods(catalog: Catalog, profile: Profile, command: str = "doctor", *, show_all: bool = False) -> str:
    """Return a table that says for every method whether it can run here. `command` is `doctor` with its options.

    The profile's models come first. Without `show_all`, one line stands for the presets of other models.
    """
    machine = Machine.detect(profile.run.device)
    screen = detect_screen()
    names, presets = _order_methods(catalog.with_sections(profile.methods), profile)
    if show_all:
        names, presets = [*names, *presets], []
    rows = [(name, _summarize_obstacles(name, catalog, profile, machine, command)) for name in names]
    table = screen.fit_table([("method", f"with profile {profile.name}"), *rows])
    if not presets:
        return table
    summary = f"{count_noun(len(presets), 'preset')} of other models: `doctor --profile modern`"
    return f"{table}\n{screen.wrap(summary)}"


def _order_methods(catalog: Catalog, profile: Profile) -> tuple[list[str], list[str]]:
    """Return the methods, beginning with the profile's models, and separately the presets that it does not use."""
    leading = [*list_defined_methods(profile.methods), *profile.run.also, *PAPER_MODELS]
    leading += sorted(catalog.choose_methods("all"))
    names = [name for name in dict.fromkeys([*leading, *sorted(catalog.methods)]) if name in catalog.methods]
    presets = [name for name in names if catalog.methods[name].is_preset and name not in leading]
    if catalog.joins_preset_groups:  # The profile extends `modern`, whose models they are.
        return names, []
    return [name for name in names if name not in presets], presets


def describe_machine(catalog: Catalog, profile: Profile, command: str, *, only_profile: bool) -> Iterator[str]:
    """Yield the tables of packages, of pretrained weights and of methods. `only_profile` omits other models."""
    versions = [(name, installed_version(name) or "MISSING") for name in PACKAGES]
    yield detect_screen().fit_table([("package", "version"), *versions]) + "\n"
    entries = _select_weights(catalog, profile) if only_profile else weights_table()
    yield from _describe_weights_table(entries, profile.run.weights_dir)
    yield describe_methods(catalog, profile, command, show_all=not only_profile)


def _select_weights(catalog: Catalog, profile: Profile) -> list[Weights]:
    """Return the weights of the first chunk, of a profile's methods and of its metrics."""
    catalog = catalog.with_sections(profile.methods)
    methods, _ = _order_methods(catalog, profile)
    metrics = catalog.choose_metrics(profile.run.metrics)
    users = {FIRST_CHUNK, *metrics, *methods, *(catalog.methods[name].root.info.name for name in methods)}
    sections = {name: profile.methods.get(name, {}) for name in methods} | {FIRST_CHUNK: profile.first_chunk}
    locations = [location.removeprefix("hub:") + "/" for location in list_weight_locations(sections).values()]
    return [
        entry
        for entry in weights_table()
        if users.intersection(entry.methods) or any(one.startswith(f"{entry.repository}/") for one in locations)
    ]


def describe_readiness(catalog: Catalog, profile: Profile, names: Sequence[str]) -> Iterator[str]:
    """Yield everything that these methods lack on this machine, for the profile's number of videos."""
    grid = plan(catalog, profile, methods=",".join(names))
    catalog = catalog.with_sections(profile.methods)  # `plan` rejects a catalog that already has them.
    machine = Machine.detect(profile.run.device)
    if not is_torch_installed():
        yield _describe_gpu()
    for name in grid.methods:
        reasons = _list_obstacles(name, grid, catalog, machine)
        reasons += describe_ignored_code(catalog.methods[name], profile, grid.methods[name])
        warnings = _list_memory_warnings(name, grid, machine)
        verdict = "may run out of memory here" if warnings else "can run here"
        yield f"{name}: " + ("cannot run here" if reasons else verdict)
        needs = [pipeline.describe(machine.largest_gpu_gb) for pipeline in list_pipeline_memory([name], grid)]
        remarks = [remark for remark in (*warnings, *needs) if not any(remark in reason for reason in reasons)]
        yield from (f"  {line}" for line in dict.fromkeys([*reasons, *remarks]))
        yield from (f"  {line}" for line in review_subclass(catalog.methods[name], profile, grid.methods[name]))
        yield from (f"  {line}" for line in describe_interpreter(name, grid, catalog))
        if str(grid.methods[name].get("weights", "")).startswith("mini:"):
            yield f"  the profile {profile.name} selects its toy version, not the pretrained model"
        memory = simulated_gpu_memory(grid.get_base_name(name), grid.methods[name])
        if memory and not warnings and not any(f"; it needs {memory.describe()}" in reason for reason in reasons):
            yield f"  it needs {memory.describe()}"
        if estimate_ram_gb(grid.get_base_name(name), grid.methods[name]):
            yield f"  it needs {describe_worker_ram(grid, [name])}"
        yield f"  its videos need at most {disk_gb(name, grid):.3g} GB of disk space"


def _list_obstacles(name: str, grid: Grid, catalog: Catalog, machine: Machine) -> list[str]:
    """Return everything that keeps a method from running, beginning with a missing PyTorch."""
    needs_start = any(cell.start_key for cell in grid.cells if cell.method == name)
    lacks_torch = methods_without_torch(grid, catalog) & {name, FIRST_CHUNK if needs_start else name}
    if is_windows():
        return ["needs WSL, because `run` does not support native Windows"]
    missing_files = [problem.message for problem in list_program_problems(name, grid, catalog)]
    return [*(["needs PyTorch"] if lacks_torch else []), *missing_files, *list_obstacles(name, grid, machine)]


def _summarize_obstacles(name: str, catalog: Catalog, profile: Profile, machine: Machine, command: str) -> str:
    try:
        grid = plan(catalog, profile, methods=name)
        catalog = catalog.with_sections(profile.methods)
        reasons = _list_obstacles(name, grid, catalog, machine) or [_describe_ready_method(name, grid, machine)]
    except BenchError as error:
        return str(error)
    if len(reasons) == 1:
        return reasons[0]
    needs_start = {cell.method for cell in grid.cells if cell.start_key}
    downloads = find_downloads(replace(grid, metrics={}), catalog, [name], needs_start)
    summary = downloads.unavailable.get(name, reasons[0])
    if downloads.entries and not downloads.unavailable:
        summary = f"lacks {downloads.size_gb:.1f} GB of weights"
        if _list_memory_warnings(name, grid, machine):
            summary += ", and may not fit the GPU"
    return f"{summary}; `{command} {name}` lists all {len(reasons)} obstacles"


def _list_memory_warnings(name: str, grid: Grid, machine: Machine) -> list[str]:
    """Return the reasons why a method may run out of GPU memory despite offloading."""
    gpu_gb = machine.largest_gpu_gb
    at_risk = [pipeline for pipeline in list_pipeline_memory([name], grid) if pipeline.is_at_risk(gpu_gb)]
    return [
        *warn_of_unfused_attention([name], grid),
        *warn_of_tight_memory(name, grid, gpu_gb),
        *(pipeline.describe(gpu_gb) for pipeline in at_risk),
    ]


def _describe_ready_method(name: str, grid: Grid, machine: Machine) -> str:
    if warnings := _list_memory_warnings(name, grid, machine):
        return warnings[0]
    if not estimate_ram_gb(grid.get_base_name(name), grid.methods[name]):
        return "can run"
    return f"can run with about {estimate_worker_bytes(grid) / GIGABYTE:.0f} GB of RAM"


def _describe_gpu() -> str:
    if not is_torch_installed():
        return f"PyTorch is not installed, so most neural networks cannot run: {FULL_INSTALL_HINT}"
    import torch

    if driver_problem := describe_driver_problem():
        return driver_problem
    if not torch.cuda.is_available():
        return "no CUDA GPU: scoring and the toy models need none, but generating with pretrained models does"
    descriptions = Counter[str]()
    for index in range(torch.cuda.device_count()):
        properties = torch.cuda.get_device_properties(index)
        problem = describe_unsupported_gpu(index)
        description = f"GPU {properties.name}, {properties.total_memory / 1e9:.0f} GB"
        if torch.cuda.get_device_capability(index) < BFLOAT16_CAPABILITY:
            description += "; below compute capability 8.0, bfloat16 needs far more memory. See `doctor MODEL`"
        descriptions[problem or description] += 1
    return "\n".join(text if count == 1 else f"{count} x {text}" for text, count in descriptions.items())


def _describe_weights_table(entries: Sequence[Weights], weights_dir: str) -> Iterator[str]:
    """Yield the table of pretrained weights, with a description and the license below each row."""
    rows = [
        (
            entry.repository,
            f"{entry.size_gb:g}",
            entry.methods[0],
            _describe_state(entry, weights_dir),
        )
        for entry in entries
    ]
    header, *lines = detect_screen().fit_rows([("pretrained weights", "GB", "NAME", "state"), *rows])
    yield header
    for line, entry in zip(lines, entries, strict=True):
        yield line
        yield detect_screen().fill(_describe_entry(entry), "    ", "    ")
    yield f"Download missing or damaged weights with `{fetch_command(['NAME'], weights_dir)}`.\n"


def _describe_state(entry: Weights, weights_dir: str) -> str:
    path = find_weights(entry, weights_dir)
    if path is None:
        return "missing"
    return "damaged" if any(find_damaged_weights(path, entry)) else "present"


def _describe_entry(entry: Weights) -> str:
    memory = f"; {entry.gpu_gb:g} GB of GPU memory according to the authors" if entry.gpu_gb else ""
    gated = "; accept it on the model page first" if entry.gated else ""
    return f"{entry.system}{memory}; license: {entry.licence}{gated}; commercial use: {entry.commercial}"
