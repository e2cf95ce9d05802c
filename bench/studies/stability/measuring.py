"""Measure labelled videos. Features are cached, so fitting and evaluating again takes seconds."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import numpy as np

from bench.errors import ConfigError
from bench.studies.stability.labels import Label
from metrics.api import Metric
from metrics.decoding import VideoReader
from metrics.features.base import VideoFacts
from metrics.features.cache import CachedFeatures, FeatureCache, content_hash
from metrics.files import score_file
from metrics.motion.stillness import Stillness
from metrics.registry import resolve_metrics
from metrics.scoring import VideoScorer
from metrics.stability.degradation import Degradation, VideoChanges
from metrics.stability.pixel_changes import Curve
from metrics.stability.stagnation import measure_similarity

BASELINES = ("exposure", "color_drift", "scuts", "flickering", "collapse", "repetition")
"""With `stillness`, the other metrics that need no weights, optical flow, chunk boundaries or reference video."""

FRAME_COUNT = "frame count 1"
"""Cache key of a video's length, which saves decoding a video whose features are cached."""


@dataclass(frozen=True)
class MeasuredVideo:
    """A video's label, and everything about the video that does not depend on fitted coefficients."""

    label: Label
    facts: VideoFacts
    changes: VideoChanges
    similarity: Curve


def measure_video(folder: Path, label: Label, metric: Degradation, cache: FeatureCache) -> MeasuredVideo:
    """Compute the features that `metric` reads from one video, or load them from the cache."""
    path = folder / label.path
    reader = VideoReader(path)
    probe = reader.probe()
    if not probe.fps_known:
        raise ConfigError(f"{path} has no frame rate, so its onset cannot be compared with a label. Use a video file.")
    cached = CachedFeatures(cache, content_hash(path), prompt="")
    features = metric.features_at(probe.fps)
    tables = cached.find({"degradation": metric}, probe.fps)
    length = cache.get(cached.content, FRAME_COUNT)
    if length is None or len(tables) < len(features):
        scorer = VideoScorer({}, "", probe.fps)
        scorer.tables |= tables
        scorer.add("degradation", metric)
        length = {"frames": np.array(scorer.read(reader.frames()))}
        scorer.compute()
        cached.keep(scorer.tables, tables)
        cache.put(cached.content, FRAME_COUNT, length)
        tables = scorer.tables
    if length["frames"] < 2:
        raise ConfigError(f"{path} is a single image. Remove it from the label file.")
    arrays = [tables[feature] for feature in features]
    facts = VideoFacts("", probe.fps, int(length["frames"]))
    return MeasuredVideo(label, facts, VideoChanges.measure(*arrays), measure_similarity(arrays[0], probe.fps))


def score_baselines(path: Path, cache: FeatureCache) -> dict[str, float]:
    """Return the values of the other weight-free metrics, with signs chosen so that larger is worse."""
    metrics = resolve_metrics([*BASELINES, Stillness(flow="")])
    scores = score_file(path, metrics, cache=cache).scores
    return {
        name: _orient(metric, scores[name].value)
        for name, metric in metrics.items()
        if not isinstance(metric, Exception)
    }


def _orient(metric: Metric, value: float | None) -> float:
    if value is None:
        return np.nan
    return -value if metric.info.better == "higher" else value
