"""Score videos with several metrics in one pass. A metric that fails loses only its own score.

Example:
    >>> import numpy as np
    >>> from bench.config.catalog import find_plugins
    >>> video = Scorer(find_plugins()).begin({"exposure": {}}, "a red ball", 10.0)
    >>> video.update(np.zeros((8, 32, 32, 3), np.uint8))
    >>> video.scores(seams=())["exposure"].status
    'ok'
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace

from bench._system.global_settings import plugin_step
from bench.config.catalog import Catalog
from bench.config.profile_sections import Settings
from bench.config.prompt import serialize_prompt, serialize_switches
from bench.config.settings import construct, reads_frame_rate, require_secrets, score_settings, with_local_weights
from bench.errors import MetricFailure, format_traceback, wrap_errors
from bench.failures.causes import find_cause
from bench.identity.keys import content_key
from bench.identity.plugin_files import Identity
from bench.store.records import StoredScore
from bench.store.score_validation import validate_score
from generators.weights import MissingWeightsError
from metrics.api import Frames, Metric
from metrics.errors import WeightsError, explain_missing_packages
from metrics.features.base import Arrays, Feature, FeatureReader, VideoInputs
from metrics.features.cache import CachedFeatures
from metrics.features.flow_statistics import DisStatisticsPass
from metrics.runtime.availability import OMITTED, HasOptionalPart
from metrics.scoring import VideoScorer

MISSING_WEIGHTS_ERRORS = (MissingWeightsError, WeightsError)


class Scorer:
    """Keeps metrics loaded from one video to the next, so that their weights are read once.

    `profile` is the name of the profile that supplies the settings, and is stored with each score.

    Attributes:
        warnings: Messages about global settings that a metric changed and that were restored.
        single_core: Whether this process has only one core, because other workers use the remaining ones.
    """

    def __init__(self, catalog: Catalog, weights_dir: str = "", profile: str = "") -> None:
        self.warnings: list[str] = []
        self.single_core = False
        self._catalog = catalog
        self._weights_dir = weights_dir
        self._profile = profile
        self._metrics: dict[tuple[str, str], Metric] = {}
        self._identities: dict[tuple[str, str], Identity] = {}

    def begin(
        self,
        metrics: Mapping[str, Settings],
        prompt: str,
        fps: float,
        features: CachedFeatures | None = None,
        stated_fps: float = 0.0,
        color_conversion: str = "exact",
        *,
        may_have_seams: bool = True,
    ) -> IsolatedVideoScorer:
        """Return the scorer for one video.

        `stated_fps` is the user's frame rate, or 0 if `fps` is the file's. `color_conversion` is the conversion with
        which the caller decodes the video. Both are stored with the scores. See `VideoScorer` for `may_have_seams`.
        """
        unscored = {}
        for name, settings in metrics.items():
            metric = self._catalog.metrics[name]
            unscored[name] = StoredScore(
                None,
                version=metric.info.version,
                settings=score_settings(metric, settings, color_conversion),
                text=serialize_prompt(prompt) if "prompt" in metric.info.inputs else "",
                stated_fps=stated_fps if reads_frame_rate(metric.info, settings) else 0.0,
                profile=self._profile,
                switches=serialize_switches(prompt) if "switches" in metric.info.inputs else "",
            )
        identities = {name: self._identity(name, settings) for name, settings in metrics.items()}
        inputs = VideoInputs(prompt, fps, may_have_seams)
        video = IsolatedVideoScorer(unscored, identities, inputs, self.warnings, features)
        video.single_core = self.single_core
        num_loaded = len(self._metrics)
        for name, settings in metrics.items():
            with video.step(name):
                self._metric(name, settings)
            if name not in video.failed:
                video.add(name, self._metric(name, settings))
        if len(self._metrics) > num_loaded:
            video.seconds.clear()  # The time so far was spent on loading, not scoring.
        return video

    def _identity(self, name: str, settings: Settings) -> Identity:
        key = (name, repr(sorted(settings.items())))
        if key not in self._identities:
            self._identities[key] = Identity(self._catalog.metrics[name].cls, settings, self._weights_dir)
            self._identities[key].start()
        return self._identities[key]

    def _metric(self, name: str, settings: Settings) -> Metric:
        key = (name, repr(sorted(settings.items())))
        if key not in self._metrics:
            require_secrets(name, settings)
            local_settings = with_local_weights(name, settings, self._weights_dir)
            self._metrics[key] = construct(self._catalog.metrics[name].cls, local_settings, name)
        return self._metrics[key]


class IsolatedVideoScorer(VideoScorer):
    """Scores one video, and records each metric's errors as its score instead of raising them.

    `unscored` holds the metadata to store with each metric's score. Cached features are read when a metric is added,
    and new features are cached at the end.

    Attributes:
        single_core: Whether to decode and score in one thread. On one core, more threads only cost CPU time.
    """

    def __init__(
        self,
        unscored: Mapping[str, StoredScore],
        identities: Mapping[str, Identity],
        inputs: VideoInputs,
        warnings: list[str],
        features: CachedFeatures | None,
    ) -> None:
        super().__init__({}, inputs.prompt, inputs.fps, may_have_seams=inputs.may_have_seams)
        self.single_core = False
        self._scores = dict(unscored)
        self._identities = identities
        self._warnings = warnings
        self._features = features
        self._caches: dict[Feature, CachedFeatures] = {}  # Where a feature is cached, if not in `features`.

    @property
    def active(self) -> bool:
        """True if at least one metric has work to do. Otherwise there is no need to read the video."""
        return any(
            not isinstance(metric, FeatureReader)
            or not metric.lacks_input(self._inputs)
            or metric.select_features(self._inputs)
            for name, metric in self._metrics.items()
            if name not in self.failed
        )

    def add(self, name: str, metric: Metric) -> None:
        """Add a metric, and load its features from the cache if they are there."""
        if self._features is not None:
            with self.step(name), explain_missing_packages(name):
                self.tables |= self._find_cached_features(name, metric, self._features)
        if name not in self.failed:
            super().add(name, metric)
        if isinstance(metric, HasOptionalPart) and metric.optional_part.changes_value and metric.omits_optional_part():
            # Scores are compared only if their stored settings are equal.
            score = self._scores[name]
            self._scores[name] = replace(score, settings={**score.settings, OMITTED: metric.optional_part.name})

    def _find_cached_features(self, name: str, metric: Metric, shared: CachedFeatures) -> dict[Feature, Arrays]:
        """Read a metric's features from the cache. Those that a plugin defines are valid only for its current files."""
        fingerprints = self._identities[name].get_fingerprints()
        if not fingerprints or not isinstance(metric, FeatureReader):
            return shared.find({name: metric}, self._inputs.fps)
        own = replace(shared, content=f"{shared.content} {content_key(fingerprints)}")
        found = {}
        for feature in metric.select_features(self._inputs):
            cache = self._caches[feature] = shared if type(feature).__module__.startswith("metrics.") else own
            if (arrays := cache.cache.get(cache.content, feature.identity(cache.prompt))) is not None:
                found[feature] = arrays
        return found

    def read(self, chunks: Iterator[Frames]) -> int:
        """Score all frames of a video and return their number.

        With more than one core, decoding and metrics run in parallel threads. OpenCV's own threads would only add busy
        waiting to the short operations of the pixel metrics, so they are off unless DIS optical flow is computed.
        """
        import cv2

        if self.single_core:
            for frames in chunks:
                self.update(frames)
            return self._num_frames
        threads = cv2.getNumThreads()
        if not any(isinstance(pass_, DisStatisticsPass) for pass_ in self._passes.values()):
            cv2.setNumThreads(1)
        try:
            return super().read(chunks)
        finally:
            cv2.setNumThreads(threads)

    def scores(self, seams: Sequence[int]) -> dict[str, StoredScore]:
        """Return the scores of all metrics. Call this once, after the last `update`."""
        cached = dict(self.tables)
        for name, returned in self.compute(seams).items():
            with self.step(name):
                self._scores[name] = self._scores[name].with_score(validate_score(returned, name))
        if self._features is not None:
            for feature, arrays in self.tables.items():
                self._caches.get(feature, self._features).keep({feature: arrays}, cached)
        for name, identity in self._identities.items():
            self._warnings += [f"{name}: {warning}" for warning in identity.check_new_imports()]
            self._scores[name] = replace(self._scores[name], fingerprints=identity.get_fingerprints())
        return self._scores

    @contextmanager
    def step(self, *names: str) -> Iterator[None]:
        """Run metric code with isolated torch and NumPy settings, and record any error as the metrics' score."""
        changed: dict[str, object] = {}
        try:
            with (
                self._identities[names[0]].activate(),
                super().step(*names),
                plugin_step(changed),
                wrap_errors(MetricFailure, names[0], passing=MISSING_WEIGHTS_ERRORS, wrap_transient=True),
            ):
                yield
        except MISSING_WEIGHTS_ERRORS as missing:
            self._disable(names, StoredScore(None, status="skipped", reason=str(missing)))
        except MetricFailure as error:
            with self._identities[names[0]].activate():  # Its own variables may hold the secrets to redact.
                failure = StoredScore(None, status="failed", reason=str(error), traceback=format_traceback(error))
            self._disable(names, replace(failure, cause=find_cause(error.__cause__)))
        self._warnings += [f"{names[0]} changed {setting}, which was restored" for setting in changed]

    def list_failures(self) -> list[str]:
        """Return the error message of each metric that has failed so far."""
        return [
            score.reason for name, score in self._scores.items() if name in self.failed and score.status == "failed"
        ]

    def _disable(self, names: Sequence[str], failure: StoredScore) -> None:
        """Disable metrics for the rest of the video, and store the status and reason of `failure` as their score."""
        for name in set(names) - self.failed:
            self._scores[name] = replace(
                self._scores[name],
                value=None,
                status=failure.status,
                reason=failure.reason,
                traceback=failure.traceback,
                cause=failure.cause,
            )
        self.failed |= set(names)
