"""Check plugins against `generators.api` and `metrics.api` by running them on tiny videos, as a real run would."""

import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, NamedTuple

import numpy as np

from bench._system.console import abbreviate, escape_text, log_message
from bench._system.global_settings import plugin_step
from bench.config.catalog import find_plugins
from bench.config.discovery import find_origin
from bench.config.importing.scopes import list_plugin_folders, use_modules_of
from bench.config.method_source import locate_method
from bench.config.plugin import Plugin, apply_start_setting, find_section, strip_description
from bench.config.presets import list_defined_methods
from bench.config.profile import Profile, VideoSettings, is_profile_file
from bench.config.profile_sections import Settings
from bench.config.settings import construct, resolve_settings, shared_settings, with_local_weights
from bench.config.subclass_review import refuse_ignored_code, review_subclass
from bench.config.typed_values import read_section
from bench.errors import (
    BenchError,
    MethodFailure,
    MetricFailure,
    PluginError,
    format_traceback,
    interruptible,
    wrap_errors,
)
from bench.execution.frame_mistakes import describe_frame_mistake
from bench.execution.isolation import isolated_state
from bench.execution.method_process import MethodProcess, Setup
from bench.execution.methods import Attempt, AttemptFailed, Generation, LoadedMethod, MethodRunner
from bench.execution.retries import RetryingMethod
from bench.identity.comparison import PLACEHOLDERS, ignore_written, is_checkpoint, strip_location
from bench.identity.current_files import CurrentIdentity
from bench.identity.plugin_files import Identity
from bench.store.score_validation import NO_REASON, validate_score
from generators.api import Frames, InitialChunk, MethodInfo, Request
from generators.frames import fit
from generators.weights import MissingWeightsError
from metrics.api import Metric, MetricInfo, Score
from metrics.batch_dependence import describe_batch_dependence
from metrics.runtime.standard_input import withhold_stdin

START_FRAMES = 16
"""The length of the first chunk, as in the profiles. Some methods do not accept a shorter one."""

NUM_FRAMES = 27
"""The length of the test videos: short, and not a multiple of common chunk sizes."""

MAX_LISTED_FILES = 12
"""The number of watched files that are listed besides checkpoints and named files. A repository has hundreds."""

CONSTRUCTION_CHECK = "it is a dataclass whose settings have defaults or are set in the profile"
LAST_METHOD_CHECK = "it leaves the shared first chunk unchanged"
SIDE_EFFECTS_CHECK = "it changes neither the working directory nor the settings of torch and NumPy"

SELF_EXPLANATORY_ERRORS = (BenchError, MissingWeightsError)
"""Errors whose message already explains what the plugin did wrong."""

SAMPLE_PROMPT = "a red circle bouncing up and down on grass"
OTHER_PROMPT = "a striped blue square spinning on sand, the camera pans left"
"""The prompts of the checks. They are also in the vocabulary of the toy models."""


@dataclass(frozen=True)
class Check:
    """The result of one check. `check` states the requirement, and `detail` is ": " plus the problem if it failed.

    Attributes:
        note: Information for the plugin's author that is neither a success nor a failure.
        traceback: The formatted traceback if the plugin raised an error.
    """

    plugin: str
    check: str
    ok: bool
    detail: str = ""
    note: str = ""
    traceback: str = ""


def check_plugins(file: str, profile: Profile, num_frames: int = NUM_FRAMES) -> Iterator[Check]:
    """Check each method and metric of a plugin file, or each method that a profile (.toml) defines.

    `num_frames` is the length of the videos that the methods generate.
    """
    if is_profile_file(file):
        catalog = find_plugins().with_sections(profile.methods)
        origins = {f"[methods.{name}]" for name in list_defined_methods(profile.methods)}
    elif origin := find_origin(file):
        catalog = find_plugins()
        if not any(plugin.origin == origin for plugin in catalog.methods.values()):
            reasons = [reason for reason in catalog.broken.values() if reason.startswith(f"{origin}:")]
            raise PluginError(reasons[0] if reasons else f"{origin}: has no class with @method")
        origins = {origin}
    else:
        catalog = find_plugins([file])
        origins = {file}
    methods = [plugin for plugin in catalog.methods.values() if plugin.origin in origins or plugin.parent]
    metrics = [plugin for plugin in catalog.metrics.values() if plugin.origin in origins]
    if not methods and not metrics:
        raise PluginError(f"profile {profile.name}: nothing to check, because no [methods.NAME] section sets `class`")
    for method in methods:
        yield from check_method(method, profile, num_frames)
    for metric in metrics:
        yield from _check_metric(metric, profile)


Requirement = tuple[str, Callable[[], object]]
"""The description of a requirement, and a function that raises BenchError if the plugin violates it."""


def _run_checks(plugin: Plugin[Any], profile: Profile, checks: Iterable[Requirement]) -> Iterator[Check]:
    """Yield one result per requirement."""
    info = plugin.info

    def check_title() -> None:
        if not info.title.strip():
            raise MethodFailure(f"the title is {info.title!r}")

    for description, check in (("its title is not empty", check_title), *checks):
        detail = traceback = ""
        try:
            with withhold_stdin(), wrap_errors(MethodFailure, info.name, passing=SELF_EXPLANATORY_ERRORS):
                check()
        except SELF_EXPLANATORY_ERRORS as error:
            detail = f": {error}"
            cause = error.__cause__
            traceback = cause.failure.traceback if isinstance(cause, AttemptFailed) else format_traceback(error)
        yield Check(info.name, description, ok=not detail, detail=detail, traceback=traceback)
        if description == CONSTRUCTION_CHECK:
            if detail:
                break  # All other checks would fail with the same error.
            for warning in read_section(plugin.cls, strip_description(find_section(plugin, profile))).warnings:
                log_message(f"warning: {plugin.kind}.{info.name}.{warning}")
            for message in review_subclass(plugin, profile, _resolve_section(plugin, profile)):
                log_message(message)


# -- methods ---------------------------------------------------------------------------------------------------------


def check_method(method: Plugin[MethodInfo], profile: Profile, num_frames: int = NUM_FRAMES) -> Iterator[Check]:
    """Run all checks on one method. The last result names the files that are watched for changes."""
    trial = _MethodTrial(apply_start_setting(method, profile.methods), profile, num_frames)
    requirements = [
        (CONSTRUCTION_CHECK, trial.resolve_settings),
        ("it yields uint8 frames of the requested resolution and number", trial.check_frame_count),
        ("the same request gives the same frames after another request", trial.check_determinism),
        (LAST_METHOD_CHECK, trial.check_first_chunk),
    ]
    for check in _run_checks(method, profile, requirements):
        yield replace(check, note=trial.describe_watched_files()) if check.check == LAST_METHOD_CHECK else check
    if mistake := trial.describe_frame_mistake():
        log_message(f"warning: {method.info.name}: {mistake}")


class _Sample(NamedTuple):
    """The inputs of a test video."""

    prompt: str
    seed: int
    num_frames: int
    start: Frames


class _Video(NamedTuple):
    """The new frames of a test video, and the other results of its generation."""

    frames: Frames
    generation: Generation


class _MethodTrial:
    """Generates the test videos of a method as `run` does: in a process of its own if it is the user's."""

    def __init__(self, plugin: Plugin[MethodInfo], profile: Profile, num_frames: int) -> None:
        self._plugin = plugin
        self._profile = profile
        self._num_frames = num_frames
        self._videos: list[_Video] = []
        self._error: MethodFailure | None = None
        self._warnings: set[str] = set()

    def resolve_settings(self) -> Settings:
        plugin = self._plugin
        settings = _resolve_section(plugin, self._profile)
        construct(plugin.cls, settings, f"methods.{plugin.info.name}")
        return settings

    def check_frame_count(self) -> None:
        self._get_videos()

    def check_determinism(self) -> None:
        alone, _, after_another = self._get_videos()
        if not np.array_equal(alone.frames, after_another.frames):
            raise MethodFailure(
                "the second video differs; draw noise from a generator seeded with request.seed, "
                "and keep no state from an earlier video, such as its prompt, its frames or a cache. "
                "A weight edit in `generate` is applied twice by the second video; make it once, in a cached_property"
            )

    def check_first_chunk(self) -> None:
        if any(video.generation.has_changed_start for video in self._get_videos()):
            raise MethodFailure("the shared first chunk was changed; copy it before writing into it")

    def describe_frame_mistake(self) -> str:
        """Return the likely mistake in the conversion of the frames, or "" if none shows or no video was finished."""
        if not self._videos:
            return ""
        return describe_frame_mistake(self._videos[0].frames, sample_first_chunk(self._profile.video).frames)

    def describe_watched_files(self) -> str:
        """Name the files whose versions the videos record, or return "" if no video was finished."""
        if not self._videos:
            return ""
        identity = CurrentIdentity(self._plugin.cls, _resolve_section(self._plugin, self._profile), self._profile.run)
        versions = ignore_written([identity.tag_unwatched(video.generation.fingerprints) for video in self._videos])
        entries = [entry for version in versions for entry in version.items()]
        names = sorted({strip_location(name) for name, fingerprint in entries if fingerprint not in PLACEHOLDERS})
        named = identity.list_named_files()
        inputs = [name for name in names if is_checkpoint(name) or name in named]
        others = sorted((name for name in names if name not in inputs), key=lambda name: name.endswith(".py"))
        lines = [
            f"watched checkpoints and named files: {', '.join(inputs) or 'none'}. To add a file, name it in a setting",
            f"other watched files: {abbreviate(others, MAX_LISTED_FILES)}" if others else "",
        ]
        return "\n".join(map(escape_text, filter(None, lines)))

    def _get_videos(self) -> list[_Video]:
        """Return three videos: one from a fresh model, and another one and the first again from a second model."""
        if not self._videos and self._error is None:
            start = sample_first_chunk(self._profile.video).frames
            sample = _Sample(SAMPLE_PROMPT, 0, self._num_frames, start)
            other_start = start[:, ::-1, ::-1, ::-1] // 2 + 32  # It differs in motion, colors and contrast.
            other = _Sample(OTHER_PROMPT, 1, START_FRAMES + 1, other_start)
            try:
                self._videos = self._generate([sample]) + self._generate([other, sample])
            except MethodFailure as error:
                self._error = error
        if self._error is not None:
            raise self._error
        return self._videos

    def _generate(self, samples: Sequence[_Sample]) -> list[_Video]:
        """Load the method, and generate one video for each sample."""
        name, run = self._plugin.info.name, self._profile.run
        source = locate_method(self._plugin)

        def create_runner(settings: Settings) -> MethodRunner:
            if source.owner != "user":
                return LoadedMethod(name, self._plugin.cls, settings, run.weights_dir)
            setup = Setup(name, source, settings, run.weights_dir, run.threads, tuple(list_plugin_folders()))
            return MethodProcess(setup, dict(os.environ), reads_input=True)

        method = RetryingMethod(
            name, self.resolve_settings(), create_runner, video=self._profile.video, base_name=source.base_name
        )
        try:
            with interruptible(), isolated_state(0, run.threads, []):
                return [self._attempt(method, sample, global_seed) for global_seed, sample in enumerate(samples)]
        finally:
            method.runner.unload()
            for warning in set(method.warnings) - self._warnings:
                log_message(f"warning: {warning}")
            self._warnings.update(method.warnings)

    def _attempt(self, method: RetryingMethod, sample: _Sample, global_seed: int) -> _Video:
        video = self._profile.video
        request = Request(sample.prompt, sample.seed, sample.num_frames, video.height, video.width, video.fps)
        num_shared = START_FRAMES if self._plugin.info.continues_start else 0
        base = sample.start
        if getattr(self._plugin.cls, "requires_base_size", False):
            settings = _resolve_section(self._plugin, self._profile)
            base = fit(base, settings.get("base_height", video.height), settings.get("base_width", video.width))

        def generate(runner: MethodRunner) -> _Video:
            chunks: list[Frames] = []
            attempt = Attempt(request, global_seed, InitialChunk(sample.start.copy(), base.copy()), num_shared)
            generation = runner.generate(attempt, lambda frames: chunks.append(frames.copy()))
            return _Video(np.concatenate(chunks), generation)

        try:
            return method.run(generate)
        except AttemptFailed as failed:
            failure = failed.failure
            if sample.prompt == SAMPLE_PROMPT:
                raise MethodFailure(failure.reason) from failed
        # A method need not know every prompt, for example if its embeddings are precomputed.
        substitute = self._attempt(method, sample._replace(prompt=SAMPLE_PROMPT), global_seed)
        if failure.cause != "unsupported":
            log_message(f"warning: {self._plugin.info.name}: the prompt {sample.prompt!r} failed: {failure.reason}")
        return substitute


def sample_first_chunk(video: VideoSettings) -> InitialChunk:
    """Return a first chunk of smoothly moving colors at the video's resolution."""
    shape = (START_FRAMES, video.height, video.width)
    time, row, column = np.ogrid[:START_FRAMES, : video.height, : video.width]
    waves = (np.sin(0.1 * column + 0.3 * time), np.sin(0.07 * row), np.sin(0.05 * (row + column)))
    frames = np.stack([np.broadcast_to(127.5 + 127.5 * wave, shape) for wave in waves], axis=-1).astype(np.uint8)
    return InitialChunk(frames, frames.copy())


# -- metrics ---------------------------------------------------------------------------------------------------------


def _check_metric(plugin: Plugin[MetricInfo], profile: Profile) -> Iterator[Check]:
    """Yield one result per requirement, then one on the state of the process, which a metric shares with others."""
    for warning in Identity(plugin.cls, {}).check_new_imports():
        log_message(f"warning: {plugin.info.name}: {warning}")
    side_effects: list[str] = []

    def run_isolated(check: Callable[[], object]) -> None:
        changed: dict[str, Any] = {}
        with isolated_state(0, threads=1, warned=side_effects), use_modules_of(plugin.cls):
            try:
                with plugin_step(changed, with_directory=True):
                    check()
            finally:
                side_effects.extend(f"it changed {name}" for name in changed)

    requirements = [(text, partial(run_isolated, check)) for text, check in _metric_checks(plugin, profile)]
    yield from _run_checks(plugin, profile, requirements)
    detail = f": {'; '.join(dict.fromkeys(side_effects))}" if side_effects else ""
    yield Check(plugin.info.name, SIDE_EFFECTS_CHECK, ok=not side_effects, detail=detail)


def _metric_checks(plugin: Plugin[MetricInfo], profile: Profile) -> list[Requirement]:
    info = plugin.info
    frames = np.concatenate([sample_first_chunk(profile.video).frames] * 2)

    def build_metric() -> Metric:
        settings = _resolve_section(plugin, profile)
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
        if problem := describe_batch_dependence(metric, frames, SAMPLE_PROMPT, profile.video.fps):
            raise MetricFailure(problem)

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


def _resolve_section(plugin: Plugin[Any], profile: Profile) -> Settings:
    section = strip_description(find_section(plugin, profile))
    settings = resolve_settings(plugin.cls, section, shared_settings(profile.run), plugin.info.name)
    refuse_ignored_code(plugin, profile, settings)
    return settings
