"""Choose the variant with which `degradation` and `stable_time` are scored.

The first rule that applies decides:

1. The command sets the model with `--set`, or its profile names a model that needs a download.
2. The results folder already uses a variant.
3. The profile names a bundled variant, as `gate` and `mini` do.
4. The user has run `fetch degradation`, and uses `run` or `score`, or asks for `time_to_failure`: the fetched model.
5. Otherwise `texture`.

If a command uses DINOv2 and the default metrics, it also scores the metrics that share the network's pass.
"""

from collections.abc import Sequence

import msgspec

from bench._system.devices import describe_device_problem, is_device_name
from bench.config.catalog import Catalog
from bench.config.degradation_default import (
    DINOV2_METRICS,
    VARIANT_METRICS,
    choose_fetched_model,
    locate_fetched_weights,
)
from bench.config.profile import Overrides, Profile, merge_overrides
from bench.config.profile_sections import Settings, as_section
from bench.errors import ConfigError
from bench.store.run_info import RunInfo
from metrics.registry import FAILURE_GROUP
from metrics.stability import DEGRADATION
from metrics.stability.variants import BUNDLED, DINOV2, SIGLIP, TEXTURE, variant_of


def select_variant(
    profile: Profile, catalog: Catalog, run: RunInfo | None, overrides: Overrides, *, use_fetched: bool = False
) -> Profile:
    """Return the profile with the same `model` for all metrics that have variants.

    Args:
        profile: The profile of the command, with its overrides applied.
        catalog: The available metrics. A plugin that replaces one of these metrics keeps its own settings.
        run: The run that is already in the results folder, or None.
        overrides: The `--set` options of the command.
        use_fetched: Whether `fetch degradation` changes the default. True for `run` and `score`.

    Raises:
        ConfigError: The overrides set different models for the two metrics.
    """
    names = _select_built_in(VARIANT_METRICS, catalog)
    chosen = catalog.choose_metrics(profile.run.metrics)
    if set(names) & set(chosen):
        asks_for_failures = FAILURE_GROUP in profile.run.metrics and FAILURE_GROUP not in catalog.metrics
        profile = _set_model(profile, names, run, overrides, use_fetched or asks_for_failures)
    for name in _select_built_in(DINOV2_METRICS, catalog):
        if name in chosen:
            profile = _share_dinov2(profile, name, names)
    return profile


def with_usable_detector_device(profile: Profile, catalog: Catalog) -> Profile:
    """Move a downloaded detector to the CPU if the profile's device does not work here.

    External programs bring their own PyTorch, so their run must not begin to need ours after `fetch degradation`.
    """
    device = profile.run.device
    chosen = catalog.choose_metrics(profile.run.metrics)
    names = [name for name in _select_built_in((*VARIANT_METRICS, *DINOV2_METRICS), catalog) if name in chosen]
    is_downloaded = any(_profile_model(profile, [name]) not in BUNDLED for name in names)
    if not is_downloaded or device == "cpu" or profile.run.has_remote_workers or not is_device_name(device):
        return profile
    if not describe_device_problem(device):
        return profile
    sections = {name: _with_defaults(profile, name, {"device": "cpu"}) for name in names}
    return msgspec.structs.replace(profile, metrics={**profile.metrics, **sections})


def with_dinov2_metrics(profile: Profile, catalog: Catalog, run: RunInfo | None) -> Profile:
    """Add `DINOV2_METRICS` to the default metrics if DINOv2 runs anyway. An existing folder keeps its metrics."""
    chosen = catalog.choose_metrics(profile.run.metrics)
    if DEGRADATION not in _select_built_in(chosen, catalog) or not _uses_dinov2(profile, [DEGRADATION]):
        return profile
    for name in _select_built_in(DINOV2_METRICS, catalog):
        fits_folder = run is None or any(metric.name == name for metric in run.metrics)
        if fits_folder and name not in chosen:
            profile = _share_dinov2(profile.with_metrics((*profile.run.metrics, name)), name, [DEGRADATION])
    return profile


def _select_built_in(names: Sequence[str], catalog: Catalog) -> list[str]:
    return [name for name in names if name in catalog.metrics and catalog.metrics[name].info.is_built_in]


def _share_dinov2(profile: Profile, metric: str, names: Sequence[str]) -> Profile:
    """Give a metric the weights and the device that the metrics `names` have, unless it has its own."""
    if _uses_dinov2(profile, names):
        shared = dict(profile.metrics[names[0]])
    else:
        shared = {"model": locate_fetched_weights(DINOV2, profile.run.weights_dir)}
    section = _with_defaults(profile, metric, shared)
    return msgspec.structs.replace(profile, metrics={**profile.metrics, metric: section})


def _with_defaults(profile: Profile, metric: str, defaults: Settings) -> Settings:
    """Return a metric's section with these values for the keys that it lacks."""
    section = as_section(profile.metrics.get(metric, {}))
    return section.with_values({**defaults, **section})


def _uses_dinov2(profile: Profile, names: Sequence[str]) -> bool:
    model = _profile_model(profile, names[:1])
    return isinstance(model, str) and model != "" and variant_of(model) == DINOV2


def _set_model(
    profile: Profile, names: Sequence[str], run: RunInfo | None, overrides: Overrides, use_fetched: bool
) -> Profile:
    """Apply the rules in this module's docstring."""
    model = _requested_model(profile, names, overrides) or _folder_model(run, names) or _profile_model(profile, names)
    if not model:
        model = choose_fetched_model(profile.run.weights_dir) if use_fetched else TEXTURE
    if model in (DINOV2, SIGLIP):
        model = locate_fetched_weights(str(model), profile.run.weights_dir)
    sections = {name: as_section(profile.metrics.get(name, {})) | {"model": model} for name in names}
    devices = [section["device"] for section in sections.values() if "device" in section]
    if devices:  # with equal settings, both metrics share one pass through the network
        sections = {name: section | {"device": devices[0]} for name, section in sections.items()}
    return msgspec.structs.replace(profile, metrics={**profile.metrics, **sections})


def _profile_model(profile: Profile, names: Sequence[str]) -> object:
    return next((profile.metrics[name]["model"] for name in names if "model" in profile.metrics.get(name, {})), "")


def _requested_model(profile: Profile, names: Sequence[str], overrides: Overrides) -> object:
    """Return the `model` setting that overrides the variant stored in the results folder, or an empty string."""
    keys = merge_overrides(overrides).keys()
    overridden = [name for name in names if keys & {f"metrics.{name}.model", f"metrics.{name}"}]
    if len({str(_profile_model(profile, [name])) for name in overridden} - {""}) > 1:
        raise ConfigError("degradation and stable_time always use the same model. Set only metrics.degradation.model.")
    if requested := _profile_model(profile, overridden):
        return requested
    stated = _profile_model(profile, names)
    return "" if stated in BUNDLED else stated


def _folder_model(run: RunInfo | None, names: Sequence[str]) -> object:
    """Return the `model` setting that a results folder was scored with, or an empty string."""
    if run is None:
        return ""
    sections = run.settings.get("metrics", {})
    used = [metric.name for metric in run.metrics if metric.name in names]
    return next((sections[name]["model"] for name in used if "model" in sections.get(name, {})), "")
