"""Checks plugins against `generators.api` and `metrics.api` on tiny videos, used the way a run uses them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np

from bench.config.catalog import Plugin, find_plugins, strip_description
from bench.config.profile import Profile, Settings, VideoSettings
from bench.config.settings import construct, resolve_settings, shared_settings, with_local_weights
from bench.errors import BenchError, MethodFailure, MetricFailure, PluginError, wrap_errors
from bench.execution.contracts import NO_REASON, generate_checked_chunks, validate_score
from bench.execution.isolation import isolated_state, plugin_step
from generators.api import Frames, InitialChunk, Method, MethodInfo, Request
from generators.weights import MissingWeightsError
from metrics.api import Metric, MetricInfo, Score

START_FRAMES = 16
"""Length of the first chunk, as in the profiles; some methods take no shorter one."""

NUM_FRAMES = 27
"""Length of a video: short, and no multiple of usual chunk sizes."""

CONSTRUCTION_CHECK = "it is a dataclass whose settings have defaults or stand in the profile"

SELF_EXPLANATORY_ERRORS = (BenchError, MissingWeightsError)
"""Errors whose own sentence says what a plugin does wrong."""

SAMPLE_PROMPT = "a red circle bouncing up and down on grass"
"""Prompt of every check; the miniature networks know it, too."""


@dataclass(frozen=True)
class Check:
    """The result of one check: the requirement as a sentence, and after a colon what the plugin does instead."""

    plugin: str
    check: str
    ok: bool
    detail: str = ""


def check_plugins(file: str, profile: Profile, num_frames: int = NUM_FRAMES) -> Iterator[Check]:
    """Checks every method and metric of a plugin file, or of the sections of a profile (.toml), one after another.

    `num_frames` is the length of the videos that methods make.
    """
    if file.endswith(".toml"):
        catalog = find_plugins().with_sections(profile.methods)
        origins = {f"[methods.{name}]" for name in profile.methods}
    else:
        catalog, origins = find_plugins([file]), {file}
    methods = [plugin for plugin in catalog.methods.values() if plugin.origin in origins]
    metrics = [plugin for plugin in catalog.metrics.values() if plugin.origin in origins]
    if not methods and not metrics:
        raise PluginError(f'profile {profile.name}: no section [methods.NAME] says `class = "..."`; nothing to check')
    for method in methods:
        yield from check_method(method, profile, num_frames)
    for metric in metrics:
        yield from _run_checks(metric.info, _metric_checks(metric, profile))


def check_method(method: Plugin[MethodInfo], profile: Profile, num_frames: int = NUM_FRAMES) -> Iterator[Check]:
    """Checks one method, as `check_plugins` does with those of a file."""
    return _run_checks(method.info, _method_checks(method, profile, num_frames))


Requirement = tuple[str, Callable[[], object]]
"""A sentence, and a function that raises BenchError if the plugin does not meet it."""


def _run_checks(info: MethodInfo | MetricInfo, checks: Iterable[Requirement]) -> Iterator[Check]:
    """Yields one result per requirement, and one about what the plugin changed in its process meanwhile."""

    def titled() -> None:
        if not info.title.strip():
            raise MethodFailure(f"the title is {info.title!r}")

    traces: list[str] = []
    for sentence, check in (("its title is not empty", titled), *checks):
        detail, folder = "", Path.cwd()
        with isolated_state(0, threads=1, warned=traces):
            try:
                with plugin_step() as changed, wrap_errors(MethodFailure, info.name, passing=SELF_EXPLANATORY_ERRORS):
                    check()
            except SELF_EXPLANATORY_ERRORS as error:
                detail = f": {error}"
            traces += [f"it changed {name}" for name in changed]
            traces += [] if folder.samefile(".") else ["it changed the working directory"]
        yield Check(info.name, sentence, ok=not detail, detail=detail)
        if detail and sentence == CONSTRUCTION_CHECK:
            break  # every other check would say the same
    detail = f": {'; '.join(dict.fromkeys(traces))}" if traces else ""
    yield Check(info.name, "it leaves the process as it found it", ok=not traces, detail=detail)


# -- methods ---------------------------------------------------------------------------------------------------------


def _method_checks(plugin: Plugin[MethodInfo], profile: Profile, num_frames: int) -> list[Requirement]:
    info = plugin.info

    def fresh() -> Method:
        settings = _resolve_section(plugin.cls, info.name, profile.methods, profile)
        method: Method = construct(plugin.cls, settings, f"methods.{info.name}")
        return method

    @cache
    def first() -> tuple[Frames, bool]:
        """Returns a video by a fresh method, and whether the first chunk is unchanged; made once for all checks."""
        start = sample_first_chunk(profile.video)
        before = start.frames.copy()
        frames = _generate(fresh(), info, profile, num_frames, start=start)
        return frames, np.array_equal(before, start.frames)

    def exact() -> None:
        first()
        _generate(fresh(), info, profile, START_FRAMES + 1)

    def repeats() -> None:
        method = fresh()
        _generate(method, info, profile, START_FRAMES + 1, seed=1)  # global generators have moved on, too
        if not np.array_equal(first()[0], _generate(method, info, profile, num_frames)):
            raise MethodFailure("the second video differs; draw noise from a generator seeded with request.seed")

    def leaves_start() -> None:
        if not first()[1]:
            raise MethodFailure("the shared first chunk was changed; copy it before writing into it")

    return [
        (CONSTRUCTION_CHECK, fresh),
        ("it yields uint8 frames of the right size and exactly as many as asked for", exact),
        ("the same request gives the same bytes, whatever was made before", repeats),
        ("it leaves the shared first chunk as it is", leaves_start),
    ]


def sample_first_chunk(video: VideoSettings) -> InitialChunk:
    """Returns a first chunk of smooth moving colour at the size of a video."""
    shape = (START_FRAMES, video.height, video.width)
    time, row, column = np.ogrid[:START_FRAMES, : video.height, : video.width]
    waves = (np.sin(0.1 * column + 0.3 * time), np.sin(0.07 * row), np.sin(0.05 * (row + column)))
    frames = np.stack([np.broadcast_to(127.5 + 127.5 * wave, shape) for wave in waves], axis=-1).astype(np.uint8)
    return InitialChunk(frames, frames.copy())


def _generate(
    method: Method, info: MethodInfo, profile: Profile, total: int, seed: int = 0, start: InitialChunk | None = None
) -> Frames:
    """Returns all new frames of one video; raises MethodFailure where the contract is broken."""
    video, shared = profile.video, START_FRAMES if info.continues_start else 0
    request = Request(SAMPLE_PROMPT, seed, total, video.height, video.width, video.fps)
    return np.concatenate(
        list(generate_checked_chunks(method, info.name, request, start or sample_first_chunk(video), shared))
    )


# -- metrics ---------------------------------------------------------------------------------------------------------


def _metric_checks(plugin: Plugin[MetricInfo], profile: Profile) -> list[Requirement]:
    info = plugin.info
    frames = np.concatenate([sample_first_chunk(profile.video).frames] * 2)

    def fresh() -> Metric:
        settings = _resolve_section(plugin.cls, info.name, profile.metrics, profile)
        placed = with_local_weights(info.name, settings, profile.run.weights_dir)
        metric: Metric = construct(plugin.cls, placed, f"metrics.{info.name}")
        return metric

    def chunking() -> None:
        metric = fresh()
        whole = _score(metric, [frames])
        for how, cuts in (("one per frame", range(1, len(frames))), ("calls of unlike length", [1, 4, 13])):
            pieces = _score(metric, np.split(frames, cuts))
            if whole.value != pieces.value:
                raise MetricFailure(f"{whole.value} from one call of update, {pieces.value} from {how}")

    def windows() -> None:
        metric = fresh()
        score = _score(metric, [frames])
        value = metric.window(score.series, 0, len(frames))
        if value != score.value:
            raise MetricFailure(f"window over the whole video gives {value}, the score is {score.value}")

    def _score(metric: Metric, chunks: Sequence[Frames]) -> Score:
        accumulator = metric.begin(SAMPLE_PROMPT, profile.video.fps)
        for chunk in chunks:
            accumulator.update(chunk)
        return validate_score(accumulator.compute(), info.name)

    def single() -> None:
        score = _score(fresh(), [frames[:1]])
        if score.value is None and score.reason == NO_REASON:
            raise MetricFailure("a video of one frame has no value and no reason; give a reason")

    return [
        (CONSTRUCTION_CHECK, fresh),
        ("the score does not depend on how a video is cut into calls", chunking),
        ("`window` over the whole video gives the score", windows),
        ("value, parts and series are plain numbers, texts and lists", lambda: _score(fresh(), [frames])),
        ("a video of one frame has a score or a reason", single),
    ]


# -- both ------------------------------------------------------------------------------------------------------------


def _resolve_section(cls: type[Any], name: str, sections: Any, profile: Profile) -> Settings:
    return resolve_settings(cls, strip_description(sections.get(name, {})), shared_settings(profile.run), name)
