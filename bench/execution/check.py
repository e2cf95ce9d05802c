"""Check plugins against `generators.api` and `metrics.api` by running them on tiny videos, as a real run would."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np

from bench._system.console import log_message
from bench.config.catalog import Plugin, find_plugins, strip_description
from bench.config.discovery import find_origin
from bench.config.importing.scopes import use_modules_of
from bench.config.profile import Profile, Settings, VideoSettings
from bench.config.settings import construct, resolve_settings, shared_settings, with_local_weights
from bench.errors import BenchError, MethodFailure, MetricFailure, PluginError, wrap_errors
from bench.execution.contracts import NO_REASON, generate_checked_chunks, validate_score
from bench.execution.isolation import isolated_state, plugin_step
from bench.identity.plugin import Identity
from generators.api import Frames, InitialChunk, Method, MethodInfo, Request
from generators.weights import MissingWeightsError
from metrics.api import Metric, MetricInfo, Score
from metrics.runtime.standard_input import withhold_stdin

START_FRAMES = 16
"""The length of the first chunk, as in the profiles. Some methods do not accept a shorter one."""

NUM_FRAMES = 27
"""The length of the test videos: short, and not a multiple of common chunk sizes."""

CONSTRUCTION_CHECK = "it is a dataclass whose settings have defaults or are set in the profile"

SELF_EXPLANATORY_ERRORS = (BenchError, MissingWeightsError)
"""Errors whose message already explains what the plugin did wrong."""

SAMPLE_PROMPT = "a red circle bouncing up and down on grass"
"""The prompt for all checks. It is also in the vocabulary of the toy models."""


@dataclass(frozen=True)
class Check:
    """The result of one check. `check` states the requirement, and `detail` is ": " plus the problem if it failed."""

    plugin: str
    check: str
    ok: bool
    detail: str = ""


def check_plugins(file: str, profile: Profile, num_frames: int = NUM_FRAMES) -> Iterator[Check]:
    """Check each method and metric of a plugin file, or each method that a profile (.toml) defines.

    `num_frames` is the length of the videos that the methods generate.
    """
    if file.endswith(".toml"):
        catalog = find_plugins().with_sections(profile.methods)
        origins = {f"[methods.{name}]" for name in profile.methods}
    elif origin := find_origin(file):
        catalog = find_plugins()
        if not any(plugin.origin == origin for plugin in catalog.methods.values()):
            reasons = [reason for reason in catalog.broken.values() if reason.startswith(f"{origin}:")]
            raise PluginError(reasons[0] if reasons else f"{origin}: has no class with @method")
        origins = {origin}
    else:
        catalog = find_plugins([file])
        origins = {file}
    methods = [plugin for plugin in catalog.methods.values() if plugin.origin in origins]
    metrics = [plugin for plugin in catalog.metrics.values() if plugin.origin in origins]
    if not methods and not metrics:
        raise PluginError(f"profile {profile.name}: nothing to check, because no [methods.NAME] section sets `class`")
    for method in methods:
        yield from check_method(method, profile, num_frames)
    for metric in metrics:
        yield from _run_checks(metric, _metric_checks(metric, profile))


def check_method(method: Plugin[MethodInfo], profile: Profile, num_frames: int = NUM_FRAMES) -> Iterator[Check]:
    """Run all checks on one method."""
    return _run_checks(method, _method_checks(method, profile, num_frames))


Requirement = tuple[str, Callable[[], object]]
"""The description of a requirement, and a function that raises BenchError if the plugin violates it."""


def _run_checks(plugin: Plugin[Any], checks: Iterable[Requirement]) -> Iterator[Check]:
    """Yield one result per requirement, then one on whether the plugin changed the state of the process."""
    info = plugin.info
    for warning in Identity(plugin.cls, {}).check_imports():
        log_message(f"warning: {info.name}: {warning}")

    def check_title() -> None:
        if not info.title.strip():
            raise MethodFailure(f"the title is {info.title!r}")

    side_effects: list[str] = []
    for description, check in (("its title is not empty", check_title), *checks):
        detail = ""
        folder = Path.cwd()
        with withhold_stdin(), isolated_state(0, threads=1, warned=side_effects), use_modules_of(plugin.cls):
            try:
                with plugin_step() as changed, wrap_errors(MethodFailure, info.name, passing=SELF_EXPLANATORY_ERRORS):
                    check()
            except SELF_EXPLANATORY_ERRORS as error:
                detail = f": {error}"
            side_effects += [f"it changed {name}" for name in changed]
            if not folder.samefile("."):
                side_effects.append("it changed the working directory")
        yield Check(info.name, description, ok=not detail, detail=detail)
        if detail and description == CONSTRUCTION_CHECK:
            break  # All other checks would fail with the same error.
    detail = f": {'; '.join(dict.fromkeys(side_effects))}" if side_effects else ""
    yield Check(info.name, "it does not change global state", ok=not side_effects, detail=detail)


# -- methods ---------------------------------------------------------------------------------------------------------


def _method_checks(plugin: Plugin[MethodInfo], profile: Profile, num_frames: int) -> list[Requirement]:
    info = plugin.info

    def build_method() -> Method:
        settings = _resolve_section(plugin.cls, info.name, profile.methods, profile)
        method: Method = construct(plugin.cls, settings, f"methods.{info.name}")
        return method

    @cache
    def baseline_video() -> tuple[Frames, bool]:
        """Generate a video with a new instance, once for all checks. Also return whether the first chunk is intact."""
        start = sample_first_chunk(profile.video)
        before = start.frames.copy()
        frames = _generate(build_method(), info, profile, num_frames, start=start)
        return frames, np.array_equal(before, start.frames)

    def check_frame_count() -> None:
        baseline_video()
        _generate(build_method(), info, profile, START_FRAMES + 1)

    def check_determinism() -> None:
        method = build_method()
        _generate(method, info, profile, START_FRAMES + 1, seed=1)  # This also advances the global generators.
        if not np.array_equal(baseline_video()[0], _generate(method, info, profile, num_frames)):
            raise MethodFailure("the second video differs; draw noise from a generator seeded with request.seed")

    def check_first_chunk() -> None:
        if not baseline_video()[1]:
            raise MethodFailure("the shared first chunk was changed; copy it before writing into it")

    return [
        (CONSTRUCTION_CHECK, build_method),
        ("it yields uint8 frames of the requested resolution and number", check_frame_count),
        ("the same request gives the same frames, regardless of earlier requests", check_determinism),
        ("it leaves the shared first chunk unchanged", check_first_chunk),
    ]


def sample_first_chunk(video: VideoSettings) -> InitialChunk:
    """Return a first chunk of smoothly moving colors at the video's resolution."""
    shape = (START_FRAMES, video.height, video.width)
    time, row, column = np.ogrid[:START_FRAMES, : video.height, : video.width]
    waves = (np.sin(0.1 * column + 0.3 * time), np.sin(0.07 * row), np.sin(0.05 * (row + column)))
    frames = np.stack([np.broadcast_to(127.5 + 127.5 * wave, shape) for wave in waves], axis=-1).astype(np.uint8)
    return InitialChunk(frames, frames.copy())


def _generate(
    method: Method, info: MethodInfo, profile: Profile, total: int, seed: int = 0, start: InitialChunk | None = None
) -> Frames:
    """Return all new frames of one video. Raise MethodFailure if the method violates the interface."""
    video = profile.video
    shared = START_FRAMES if info.continues_start else 0
    request = Request(SAMPLE_PROMPT, seed, total, video.height, video.width, video.fps)
    return np.concatenate(
        list(generate_checked_chunks(method, info.name, request, start or sample_first_chunk(video), shared))
    )


# -- metrics ---------------------------------------------------------------------------------------------------------


def _metric_checks(plugin: Plugin[MetricInfo], profile: Profile) -> list[Requirement]:
    info = plugin.info
    frames = np.concatenate([sample_first_chunk(profile.video).frames] * 2)

    def build_metric() -> Metric:
        settings = _resolve_section(plugin.cls, info.name, profile.metrics, profile)
        local_settings = with_local_weights(info.name, settings, profile.run.weights_dir)
        metric: Metric = construct(plugin.cls, local_settings, f"metrics.{info.name}")
        return metric

    def check_chunking() -> None:
        metric = build_metric()
        unchunked = _score(metric, [frames])
        for description, cuts in (("one per frame", range(1, len(frames))), ("calls of different lengths", [1, 4, 13])):
            pieces = _score(metric, np.split(frames, cuts))
            if unchunked.value != pieces.value:
                raise MetricFailure(f"{unchunked.value} from one call of update, {pieces.value} from {description}")

    def check_window() -> None:
        metric = build_metric()
        score = _score(metric, [frames])
        value = metric.window(score.series, 0, len(frames))
        if value != score.value:
            raise MetricFailure(f"window over the whole video gives {value}, the score is {score.value}")

    def _score(metric: Metric, chunks: Sequence[Frames]) -> Score:
        accumulator = metric.begin(SAMPLE_PROMPT, profile.video.fps)
        for chunk in chunks:
            accumulator.update(chunk)
        return validate_score(accumulator.compute(), info.name)

    def check_single_frame() -> None:
        score = _score(build_metric(), [frames[:1]])
        if score.value is None and score.reason == NO_REASON:
            raise MetricFailure("a video of one frame has no value and no reason; set Score.reason")

    return [
        (CONSTRUCTION_CHECK, build_metric),
        ("the score does not depend on how the frames are split across calls", check_chunking),
        ("`window` over the whole video gives the score", check_window),
        ("value, parts and series are plain numbers, strings and lists", lambda: _score(build_metric(), [frames])),
        ("a video of one frame has a score or a reason", check_single_frame),
    ]


# -- both ------------------------------------------------------------------------------------------------------------


def _resolve_section(cls: type[Any], name: str, sections: Any, profile: Profile) -> Settings:
    return resolve_settings(cls, strip_description(sections.get(name, {})), shared_settings(profile.run), name)
