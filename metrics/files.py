"""Scoring of a video file. The file is decoded once for all metrics, and features can be cached."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from metrics.api import Metric, Score
from metrics.content import BrokenKind, ContentCheck
from metrics.decoding import ColorConversion, Condition, Probe, VideoReader
from metrics.errors import VideoError, WeightsError
from metrics.features.cache import CachedFeatures, FeatureCache, content_hash
from metrics.runtime.standard_input import withhold_stdin
from metrics.scoring import VideoScorer


@dataclass(frozen=True)
class ScoredFile:
    """The result of scoring one video file.

    Attributes:
        scores: The scores by metric name.
        num_frames: The number of frames that were scored.
        probe: The frame rate and resolution.
        condition: Corruption and completeness of the file. Report its `flags()` together with the scores.
        lacking: The names of the metrics whose weights are missing. Their scores have a reason but no value.
        broken: How the video is broken from its start, if it is. See `metrics.content.ContentFindings`.
        content_warnings: Other findings of that check, such as "is blank from 5.0 to 8.0 s".
    """

    scores: Mapping[str, Score]
    num_frames: int
    probe: Probe
    condition: Condition
    lacking: tuple[str, ...]
    broken: BrokenKind | None = None
    content_warnings: tuple[str, ...] = ()


@withhold_stdin()
def score_file(
    path: str | Path,
    metrics: Mapping[str, Metric | WeightsError],
    prompt: str = "",
    seams: Sequence[int] = (),
    num_frames: int | None = None,
    cache: FeatureCache | None = None,
    max_damaged: int | None = None,
    color_conversion: ColorConversion = "exact",
) -> ScoredFile:
    """Score a video file with the result of `resolve_metrics`. See `metrics.score` for arguments and errors."""
    reader = VideoReader(path, max_damaged, color_conversion=color_conversion)
    probe = reader.probe()
    scorer = VideoScorer({}, prompt, probe.fps, may_have_seams=len(seams) > 0)
    features = None
    if cache is not None:
        features = CachedFeatures(cache, reader.cache_key(content_hash(Path(path), num_frames)), prompt)
    cached = {} if features is None else features.find(metrics, probe.fps)
    scorer.tables |= cached
    skipped = scorer.add_all(metrics)
    check = ContentCheck(probe.fps)
    count = scorer.read(check.watch(reader.frames(num_frames=num_frames)))
    if count < 2:
        raise VideoError("one-frame", f"{path} is a single image, but a video needs at least two frames")
    scores = scorer.compute(seams) | skipped
    if features is not None:
        features.keep(scorer.tables, cached)
    ordered = {name: scores[name] for name in metrics}
    findings = check.compute()
    warnings = tuple(findings.list_warnings(probe.fps))
    return ScoredFile(ordered, count, probe, reader.condition, tuple(skipped), findings.broken, warnings)
