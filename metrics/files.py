"""Scores a video file: decodes it once for all metrics, and caches their features."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from metrics.api import Metric, Score
from metrics.decoding import Condition, Probe, VideoReader
from metrics.errors import VideoError, WeightsError
from metrics.features.cache import FeatureCache, KeptFeatures, content_hash
from metrics.scoring import VideoScorer

__all__ = ["ScoredFile", "score_file"]


@dataclass(frozen=True)
class ScoredFile:
    """Scores of one video file by metric name.

    Attributes:
        lacking: names of the metrics whose weights are missing: their scores have a reason and no value.
        condition: damage and completeness of the file; its `flags()` belong beside the scores.
    """

    scores: Mapping[str, Score]
    num_frames: int
    probe: Probe
    condition: Condition
    lacking: tuple[str, ...]


def score_file(
    path: str | Path,
    metrics: Mapping[str, Metric | WeightsError],
    prompt: str = "",
    seams: Sequence[int] = (),
    num_frames: int | None = None,
    cache: FeatureCache | None = None,
    max_damaged: int | None = None,
) -> ScoredFile:
    """Returns the scores of a video; arguments and errors are those of `metrics.score`, with `chosen_metrics`."""
    reader = VideoReader(path, max_damaged)
    facts = reader.probe()
    scorer = VideoScorer({}, prompt, facts.fps)
    features = None
    if cache is not None:
        features = KeptFeatures(cache, reader.cache_key(content_hash(Path(path), num_frames)), prompt)
    kept = {} if features is None else features.find(metrics, facts.fps)
    scorer.tables |= kept
    lacking = scorer.add_all(metrics)
    count = scorer.read(reader.frames(num_frames=num_frames))
    if count < 2:
        raise VideoError("one-frame", f"{path} is a single picture: a video has at least two frames")
    scores = scorer.compute(seams) | lacking
    if features is not None:
        features.keep(scorer.tables, kept)
    return ScoredFile({name: scores[name] for name in metrics}, count, facts, reader.condition, tuple(lacking))
