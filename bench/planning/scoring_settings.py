"""Choose the settings for scoring external videos: profile, optical flow, chunk boundaries and feature cache.

Example:
    >>> parse_seams("", chunk=8, first=16)[:3]
    range(16, 40, 8)
    >>> parse_seams("32,16", None, None)
    [16, 32]
"""

from collections.abc import Mapping, Sequence
from dataclasses import fields, is_dataclass

import msgspec

from bench._system.console import abbreviate, escape_text, join_words, log_message
from bench._system.devices import describe_device_problem, is_available_gpu
from bench.config.catalog import Catalog, find_plugins
from bench.config.profile import (
    DEFAULT_PROFILE,
    Overrides,
    Profile,
    RunSettings,
    convert_setting,
    is_set_by_user,
    load_profile,
    merge_overrides,
    packaged_profiles,
    restore_profile,
)
from bench.config.profile_sections import Settings, as_section
from bench.config.protocol import VideoRequirements, get_requirements
from bench.config.resolved_settings import metric_settings
from bench.config.settings import COLOR_CONVERSION, construct, with_local_weights
from bench.errors import BenchError, ConfigError
from bench.planning.detector_choice import select_variant
from bench.planning.run_options import ScoreOptions
from bench.store.run_info import RunInfo, UnusedSection, external_methods, generated_methods, get_run_color_conversion
from bench.store.store import open_store
from generators.weights import MissingWeightsError
from metrics.api import Metric
from metrics.decoding import ColorConversion
from metrics.errors import SettingError, WeightsError
from metrics.features.cache import FeatureCache, default_folder
from metrics.features.flow_statistics import FlowSettings
from metrics.flow.raft import identify_custom_weights
from metrics.registry import BUILT_IN, GROUPS

MAX_SEAM_FRAME = 1_000_000
"""The end of the range of seams that `--chunk` defines. Seams after a video's last frame are ignored."""


def parse_seams(seams: str, chunk: int | None, first: int | None) -> Sequence[int]:
    """Return the chunk boundaries from a list such as "16,24", or from the chunk length and first-chunk length."""
    if seams and chunk is not None:
        raise ConfigError("specify chunk boundaries either with --seams or with --chunk and --first, not both")
    if first is not None and chunk is None:
        raise ConfigError("--first requires --chunk, the number of frames per chunk")
    if chunk is not None:
        start = chunk if first is None else first
        if chunk < 1 or start < 1:
            raise ConfigError("--chunk and --first must be at least 1")
        return range(start, MAX_SEAM_FRAME, chunk)
    numbers = [number.strip() for number in seams.split(",") if number.strip()]
    if not all(number.isascii() and number.isdigit() and int(number) > 0 for number in numbers):
        raise ConfigError(f"--seams {seams!r}: expected positive frame numbers separated by commas")
    return sorted({int(number) for number in numbers})


def scoring_profile(run: RunInfo | None, name: str | None, overrides: Overrides, device: str | None) -> Profile:
    """Return the profile for scoring external videos.

    The profile `name` takes precedence. Otherwise the stored run's settings are used, so that new models are comparable
    with the existing ones. Without a stored run, the default is `DEFAULT_PROFILE`. A stored device that this machine
    lacks is replaced with the CPU.
    """
    if name is not None or run is None or not run.settings:
        return load_profile(name or DEFAULT_PROFILE, merge_overrides({"run.device": device or "cpu"}, overrides))
    unused = _sections_of_unused_metrics(run)
    sections = {metric: section.own for metric, section in unused.items()} | run.settings.get("metrics", {})
    changes = merge_overrides(overrides)
    device = device or changes.get("run.device") or _replace_unusable_device(run, sections, changes)
    device_keys = [f"metrics.{metric}.device" for metric, section in sections.items() if "device" in section]
    devices = dict.fromkeys([*device_keys, "run.device"], device) if device else {}
    settings = {**run.settings, "metrics": sections}
    inherited = {metric: section.settings for metric, section in unused.items()}
    return restore_profile(settings, merge_overrides(devices, overrides), f"run {run.name}", inherited)


def _replace_unusable_device(run: RunInfo, sections: Settings, overrides: Mapping[str, object]) -> str | None:
    """Return "cpu" if a results folder stores a device that does not work on this machine, otherwise None."""
    run_settings = run.settings.get("run", {})
    if overrides.get("run.executor", run_settings.get("executor")) == "ray":
        return None
    stored = [run_settings.get("device", "cpu")]
    stored += [section.get("device", "cpu") for name, section in sections.items() if name in BUILT_IN]
    for device in dict.fromkeys(map(str, stored)):
        if problem := describe_device_problem(device):
            log_message(f"note: using the CPU instead of this results folder's device {escape_text(device)}: {problem}")
            return "cpu"
    return None


def _sections_of_unused_metrics(run: RunInfo) -> dict[str, UnusedSection]:
    """Return the settings, such as weights, that a run's profile has for the metrics that the run lacks.

    If they were not stored, a built-in profile supplies them. A file is never read, because run.json is not trusted.
    """
    sections = run.unused_sections
    if sections is None:
        built_in = load_profile(run.profile).metrics if run.profile in packaged_profiles() else {}
        sections = {name: UnusedSection(dict(section), own={}) for name, section in built_in.items()}
    return {name: section for name, section in sections.items() if name not in run.settings.get("metrics", {})}


def warn_of_unknown_settings(run: RunInfo, metrics: Sequence[str]) -> None:
    """Warn if metrics are added to a folder that has not stored its profile's settings for them."""
    added = [name for name in metrics if name not in run.settings.get("metrics", {})]
    had_default_profile = run.profile == DEFAULT_PROFILE and not (run.profile_named or generated_methods(run))
    if run.unused_sections is not None or had_default_profile or not added:
        return
    if run.profile in packaged_profiles():  # A file without a `name` inherits the name of its parent.
        advice = f"The built-in profile {run.profile} is used. If you used a file of your own, pass --profile FILE.toml"
    else:
        advice = f"The defaults are used. Pass --profile with the file of your profile {escape_text(run.profile)}"
    log_message(f"warning: an earlier release did not store this folder's settings for {abbreviate(added)}. {advice}")


def keep_color_conversion(
    profile: Profile, run: RunInfo | None, source: str | None, overrides: Overrides
) -> tuple[Profile, list[str]]:
    """Return the profile with the color conversion of the external videos that are already in a results folder.

    Only `--set` or the user's own profile file, which `source` names, changes the conversion of a folder. A note is
    returned if a built-in profile asks for another one.
    """
    if run is None or not external_methods(run.method_infos) or is_set_by_user(COLOR_CONVERSION, source, overrides):
        return profile, []
    stored = get_run_color_conversion(run)
    requested = profile.run.color_conversion
    if stored == requested:
        return profile, []
    settings = convert_setting(RunSettings, msgspec.to_builtins(profile.run) | {"color_conversion": stored}, "run")
    note = (
        f"this results folder keeps its {stored} color conversion, although the profile {profile.name} uses the "
        f"{requested} one. Choose another folder with --out, or score all its videos again with "
        f"--set {COLOR_CONVERSION}={requested}"
    )
    return msgspec.structs.replace(profile, run=settings), [note]


def with_folder_metrics(profile: Profile, catalog: Catalog, run: RunInfo, options: ScoreOptions) -> Profile:
    """Add the metrics of a folder's earlier commands to its stored profile, which has only those of one command.

    If the command names the folder's profile, it gets the metrics that were added by name, with their stored settings.
    """
    if options.profile is None:
        names = [metric.name for metric in run.metrics if f"metric {metric.name}" not in catalog.broken]
        return profile.with_metrics(tuple(dict.fromkeys([*profile.run.metrics, *names])))
    chosen = catalog.choose_metrics(profile.run.metrics)
    added = [name for name in run.named_metrics if name in catalog.metrics and name not in chosen]
    if not added or profile.name != run.profile:
        return profile
    stored = scoring_profile(run, None, options.overrides, profile.run.device).metrics
    sections = {**profile.metrics, **{name: stored[name] for name in added if name in stored}}
    return msgspec.structs.replace(profile, metrics=sections).with_metrics((*profile.run.metrics, *added))


def without_absent_metrics(profile: Profile, catalog: Catalog) -> tuple[Profile, list[str]]:
    """Remove unavailable metrics from a stored profile, and return the profile and a note for each.

    Such metrics came from a plugin file that this command does not load. If no metric remains, the metrics of
    `DEFAULT_PROFILE` are used.
    """
    known = {*catalog.metrics, *GROUPS, "all"}
    absent = [name for name in profile.run.metrics if name not in known and f"metric {name}" not in catalog.broken]
    kept = tuple(name for name in profile.run.metrics if name not in absent)
    if not kept:
        kept = load_profile(DEFAULT_PROFILE).run.metrics
    advice = "Pass its file with --plugin, or install its package"
    notes = [f"metric {name} of this results folder is not scored. {advice}" for name in absent]
    return profile.with_metrics(kept), notes


def has_default_metrics(profile: Profile, source: str | None, overrides: Overrides) -> bool:
    """Return whether a profile, which `source` names, has its metrics from `DEFAULT_PROFILE` and not from the user."""
    if is_set_by_user("run.metrics", source, overrides):
        return False
    return profile.name == DEFAULT_PROFILE or set(load_profile(DEFAULT_PROFILE).run.metrics) <= set(profile.run.metrics)


def read_prompt_requirements(profile: str | None, out: str) -> VideoRequirements:
    """Return the requirements of the protocol that `score` uses: from `profile`, or else from the results folder."""
    if profile is not None:
        return get_requirements(load_profile(profile).table)
    run = open_store(out).info_or_none()
    return get_requirements({} if run is None else run.settings.get("table", {}))


def scoring_folder(profile: str | None) -> str:
    """Return the default results folder of `score`: results/PROFILE for a protocol, otherwise results/scores."""
    named = load_profile(profile) if profile else None
    return f"results/{named.name}" if named is not None and named.table else "results/scores"


def build_profile_metrics(profile: str, names: Sequence[str]) -> dict[str, Metric | WeightsError]:
    """Construct a profile's metrics as `score` does. This implements the `profile` argument of `score_frames`.

    A metric whose weights are missing is returned as the error to report.
    """
    instances: dict[str, Metric | WeightsError] = {}
    try:
        named = {"run.metrics": list(names)} if names else {}
        chosen = load_profile(profile, named)
        # The caller has no option to choose the device.
        if chosen.run.device.startswith("cuda") and not is_available_gpu("cuda"):
            chosen = load_profile(profile, {**named, "run.device": "cpu"})
        catalog = find_plugins(user_methods=False)
        chosen = select_variant(chosen, catalog, run=None, overrides=())
        for name, settings in metric_settings(catalog, chosen).items():
            try:
                local_settings = with_local_weights(name, settings, chosen.run.weights_dir)
                instances[name] = construct(catalog.metrics[name].cls, local_settings, name)
            except MissingWeightsError as missing:
                instances[name] = WeightsError(str(missing))
    except BenchError as error:
        raise SettingError(str(error)) from error
    return instances


def read_color_conversion(profile: str) -> ColorConversion:
    """Return the color conversion of a profile. `metrics.score` calls this for its `profile` argument."""
    try:
        return load_profile(profile).run.color_conversion
    except BenchError as error:
        raise SettingError(str(error)) from error


def cache_folder() -> str:
    """Return the user's feature cache folder. If it is unusable, warn once and return ""."""
    folder = default_folder()
    cache = FeatureCache(folder, warn=lambda text: log_message(f"warning: {text}"))
    return str(folder) if cache.usable else ""


def with_flow(catalog: Catalog, profile: Profile, flow: str, weights: str, overrides: Overrides) -> Profile:
    """Return the profile with this optical flow estimator and its weights set for every metric that uses flow.

    Some metrics are defined for specific estimators, which their class lists in `flows`. Such a metric changes its
    estimator only to a listed one. The metrics that the command does not score are included, for a later command.
    """
    if not (flow or weights):
        return profile
    sections = dict(profile.metrics)
    chosen = catalog.choose_metrics(profile.run.metrics)
    for name in catalog.metrics:
        cls = catalog.metrics[name].cls
        defaults = {field.name: field.default for field in fields(cls)} if is_dataclass(cls) else {}
        if "flow" not in defaults:
            continue
        section = as_section(sections.get(name, {}))
        estimator = flow or str(section.get("flow", defaults["flow"]))
        supported = getattr(cls, "flows", [estimator])
        if estimator not in supported:
            if flow and name in chosen:
                log_message(f"note: {name} ignores --flow {flow}, because it supports only {join_words(supported)}")
            continue
        changes = {"flow": flow, "flow_weights": "mini:raft" if flow == "mini" else ""} if flow else {}
        if weights and estimator and _takes_flow_weights(cls, estimator, weights):
            changes["flow_weights"] = weights
        for key in (f"metrics.{name}.{setting}" for setting in changes):
            if name in chosen and key in merge_overrides(overrides):
                raise ConfigError(f"--set {key} conflicts with --flow. Use only --flow NAME --flow-weights FILE.")
        if changes:
            sections[name] = section | changes
    return msgspec.structs.replace(profile, metrics=sections)


def _takes_flow_weights(cls: type[Metric], estimator: str, weights: str) -> bool:
    """Return whether `--flow-weights` applies to a metric.

    VBench's metrics prescribe another checkpoint than MAWE. They keep it if the option only locates MAWE's checkpoint.
    """
    if not hasattr(cls, "flows") or issubclass(cls, FlowSettings):
        return True
    return estimator == "raft_large" and bool(identify_custom_weights(estimator, weights))
