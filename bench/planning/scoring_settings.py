"""With which settings given videos are scored: profile, optical flow, chunk boundaries, cache of features.

Example:
    >>> boundaries("", chunk=8, first=16)[:3]
    range(16, 40, 8)
    >>> boundaries("32,16", None, None)
    [16, 32]
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import fields
from importlib.util import find_spec

import msgspec

from bench._system.console import log_message
from bench.config.catalog import Catalog, find_plugins
from bench.config.profile import Profile, Settings, format_override, load_profile, restore_profile
from bench.config.settings import construct, with_local_weights
from bench.errors import BenchError, ConfigError
from bench.planning.grid import metric_settings
from bench.planning.variants import select_variant
from bench.store.run_info import RunInfo
from generators.weights import MissingWeightsError
from metrics.api import Metric
from metrics.errors import SettingError, WeightsError
from metrics.features.cache import FeatureCache, default_folder
from metrics.registry import GROUPS

MAX_SEAM_FRAME = 1_000_000
"""Where boundaries given by chunk length end; those behind the last frame are ignored."""


DEFAULT_PROFILE = "paper"
"""Says how videos are scored where nothing else does."""


def parse_seams(seams: str, chunk: int | None, first: int | None) -> Sequence[int]:
    """Returns chunk boundaries from "16,24,…", or from the length of the chunks and of the first one."""
    if seams and chunk is not None:
        raise ConfigError("give chunk boundaries with --seams or with --chunk and --first, not both")
    if first is not None and chunk is None:
        raise ConfigError("--first goes with --chunk: give the number of frames per chunk too")
    if chunk is not None:
        start = chunk if first is None else first
        if chunk < 1 or start < 1:
            raise ConfigError("--chunk and --first must be 1 or more")
        return range(start, MAX_SEAM_FRAME, chunk)
    words = [word.strip() for word in seams.split(",") if word.strip()]
    if not all(word.isascii() and word.isdigit() and int(word) > 0 for word in words):
        raise ConfigError(f"--seams {seams!r}: give frame numbers from 1 on, separated by commas")
    return sorted({int(word) for word in words})


def scoring_profile(run: RunInfo | None, name: str | None, overrides: Sequence[str], device: str | None) -> Profile:
    """Returns the profile that says how videos are scored: that of the run in the folder, so that rows can be compared.

    A `name` stands in its place; without a run, "paper" does.
    """
    if name is not None or run is None:
        return load_profile(name or DEFAULT_PROFILE, [f"run.device={device or 'cpu'}", *overrides])
    sections: Settings = run.settings.get("metrics", {})
    placed = [f"metrics.{metric}.device={device}" for metric, section in sections.items() if "device" in section]
    placed.append(f"run.device={device}")
    return restore_profile(run.settings, [*(placed if device else []), *overrides], f"run {run.name}")


def without_absent_metrics(profile: Profile, catalog: Catalog) -> tuple[Profile, list[str]]:
    """Returns the profile of a folder without metrics that are not here, and a note about each of these.

    They came with a plugin file, and this command names none of them. Where no other is left, those of
    `DEFAULT_PROFILE` take their place.
    """
    known = {*catalog.metrics, *GROUPS, "all"}
    absent = [name for name in profile.run.metrics if name not in known and f"metric {name}" not in catalog.broken]
    kept = tuple(name for name in profile.run.metrics if name not in absent)
    if not kept:
        kept = load_profile(DEFAULT_PROFILE).run.metrics
    notes = [f"metric {name} of this folder is not scored: give its --plugin file" for name in absent]
    return profile.with_metrics(kept), notes


def scoring_folder(profile: str | None) -> str:
    """Returns where given videos are scored by default: results/scores, and results/PROFILE for a protocol."""
    named = load_profile(profile) if profile else None
    return f"results/{named.name}" if named is not None and named.table else "results/scores"


def build_profile_metrics(profile: str, names: Sequence[str]) -> dict[str, Metric | WeightsError]:
    """Returns the metrics of a profile as `score` sets them up: what `metrics.score_frames` takes for `profile`."""
    found: dict[str, Metric | WeightsError] = {}
    try:
        named = [format_override("run.metrics", list(names))] if names else []
        chosen = load_profile(profile, named)
        if chosen.run.device.startswith("cuda") and not _has_gpu():  # these callers have no option for the device
            chosen = load_profile(profile, [*named, format_override("run.device", "cpu")])
        catalog = find_plugins()
        chosen = select_variant(chosen, catalog, run=None, overrides=())
        for name, settings in metric_settings(catalog, chosen).items():
            try:
                placed = with_local_weights(name, settings, chosen.run.weights_dir)
                found[name] = construct(catalog.metrics[name].cls, placed, name)
            except MissingWeightsError as missing:
                found[name] = WeightsError(str(missing))
    except BenchError as error:
        raise SettingError(str(error)) from error
    return found


def _has_gpu() -> bool:
    if find_spec("torch") is None:
        return False
    import torch

    return torch.cuda.is_available()


def cache_folder() -> str:
    """Returns the folder where features are kept for this user; empty, after one warning, if there can be none."""
    folder = default_folder()
    cache = FeatureCache(folder, warn=lambda text: log_message(f"warning: {text}"))
    return str(folder) if cache.usable else ""


def with_flow(catalog: Catalog, profile: Profile, flow: str, weights: str, overrides: Sequence[str]) -> Profile:
    """Returns a profile in which every metric that reads optical flow reads it with this estimator and its weights.

    A metric whose source fixes the network (its class names the estimators it takes in `flows`) keeps its own where it
    does not take this one, and always its own weights.
    """
    if not (flow or weights):
        return profile
    sections = dict(profile.metrics)
    for name in catalog.choose_metrics(profile.run.metrics):
        cls = catalog.metrics[name].cls
        taken = getattr(cls, "flows", None)
        if "flow" not in {field.name for field in fields(cls)} or (taken is not None and flow not in taken):
            continue
        for word in overrides:
            if word.startswith((f"metrics.{name}.flow=", f"metrics.{name}.flow_weights=")):
                raise ConfigError(
                    f"--set {word} and --flow speak of the same: give --flow NAME --flow-weights FILE alone"
                )
        section = dict(sections.get(name, {}))
        if flow:
            section |= {"flow": flow, "flow_weights": "mini:raft" if flow == "mini" else ""}
        if weights and taken is None:
            section["flow_weights"] = weights
        sections[name] = section
    return msgspec.structs.replace(profile, metrics=sections)
