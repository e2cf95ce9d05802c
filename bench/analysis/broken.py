"""Count broken videos as failures, and name them. `metrics.content` detects them.

A blank video has no cuts, no drift and no warp error, so its measured scores would reward its model. Two rules prevent
that wherever scores are aggregated. Stored records keep the measured values.

1. A broken video has collapsed at 0 s: its `degradation` is 3 and its `stable_time` is 0.
2. On every ranking metric, it counts as no better than the worst intact video of any model in the table.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import PurePath
from typing import TYPE_CHECKING, TypeVar

import numpy as np

from bench._system.console import join_words, to_one_line
from bench.analysis.inline_code import without_backticks
from bench.store.records import Record, StoredScore
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo, Part, Score
from metrics.content import KINDS
from metrics.stability import DEGRADATION, STABLE_TIME, reports_onset
from metrics.stability.severity import COLLAPSE

if TYPE_CHECKING:
    import pandas as pd

ScoreT = TypeVar("ScoreT", Score, StoredScore)

FAILED_VALUES = {DEGRADATION: COLLAPSE, STABLE_TIME: 0.0}
FAILED_PARTS: Mapping[str, Part] = {"onset_frame": 0, "onset_seconds": 0.0, "capped": False, "kinds": "", "notes": ""}
FAILED_SAMPLES = {"severity": COLLAPSE, "degraded": 1.0}
"""The values, parts and series values of a video that has collapsed at its first frame."""

MEASURED_READINGS = ("sliding", "seam")
"""Readings that rank nothing and show the course of single videos. They keep the measured values."""

MAX_NAMED_VIDEOS = 5

HOW_BROKEN_VIDEOS_COUNT = (
    "A broken video counts as failed at 0 s. In means, the score of the worst intact video replaces any better one."
)


def fail_if_broken(record: Record) -> Record:
    """Return the record with the stability scores of a collapse at 0 s if its video is broken."""
    return replace(record, scores=fail_at_start(record.scores)) if record.broken else record


def fail_at_start(scores: Mapping[str, ScoreT]) -> dict[str, ScoreT]:
    """Return a video's scores with the stability scores replaced by those of a collapse at 0 s."""
    failed = {
        name: _collapse_score(score, FAILED_VALUES[name])
        for name, score in scores.items()
        if name in FAILED_VALUES and reports_onset(score)
    }
    return {**scores, **failed}


def _collapse_score(score: ScoreT, value: float) -> ScoreT:
    parts = {name: FAILED_PARTS.get(name, part) for name, part in score.parts.items()}
    series = {
        name: [FAILED_SAMPLES[name]] * len(samples) if name in FAILED_SAMPLES else samples
        for name, samples in score.series.items()
    }
    return replace(score, value=value, parts=parts, series=series)


def penalize_broken(scores: pd.DataFrame, records: Sequence[Record], metrics: Sequence[MetricInfo]) -> pd.DataFrame:
    """Return the `scores` DataFrame in which no broken video is better than the worst intact video.

    An undefined score is replaced too, so that a broken video cannot drop out of its model's mean.
    """
    is_broken = np.array([bool(record.broken) for record in records], dtype=bool)[scores["video"].to_numpy()]
    if not is_broken.any():
        return scores
    signs = _loss_signs(scores, metrics)
    losses = scores["value"] * signs
    intact_losses = losses.mask(is_broken)
    window = [scores[name] for name in ("metric", "reading", "window")]
    worst = intact_losses.groupby(window, observed=True).transform("max")
    model_has_values = losses.groupby([*window, scores["method"]], observed=True).transform("count") > 0
    is_penalized = is_broken & model_has_values & (signs != 0)
    return scores.assign(value=scores["value"].mask(is_penalized, np.fmax(losses, worst) * signs))


def _loss_signs(scores: pd.DataFrame, metrics: Sequence[MetricInfo]) -> pd.Series[float]:
    """Return for each row 1 if a higher value is worse, -1 if a lower value is worse, and 0 if it ranks nothing."""
    signs = {"lower": 1.0, "higher": -1.0, "neither": 0.0}
    by_metric = {metric.name: signs[metric.better] for metric in metrics}
    by_reading = {name: signs[drift.better] for name, drift in DRIFTS.items()} | dict.fromkeys(MEASURED_READINGS, 0.0)
    reading_signs = scores["reading"].map(by_reading).astype(float)
    return reading_signs.fillna(scores["metric"].map(by_metric).astype(float)).fillna(0.0)


def describe_broken_videos(records: Sequence[Record]) -> Iterator[str]:
    """Yield a sentence per model that names its broken videos, and then a sentence on how they count."""
    methods = dict.fromkeys(record.method for record in records if record.broken)
    for method in methods:
        finished = [record for record in records if record.method == method and record.status == "ok"]
        broken = [record for record in finished if record.broken]
        count = f"{len(broken)} of {len(finished)} videos {'is' if len(broken) == 1 else 'are'}"
        subject = "its video is" if len(finished) == 1 else count
        yield f"{without_backticks(broken[0].title)}: {subject} broken from the start: {list_broken_videos(broken)}."
    if methods:
        yield HOW_BROKEN_VIDEOS_COUNT


def list_broken_videos(broken: Sequence[Record]) -> str:
    """Name broken videos with their kinds, such as "1.mp4 and 5.mp4 (blank); 9.mp4 (noise)"."""
    names_by_kind: dict[str, list[str]] = {}
    for record in broken:
        names_by_kind.setdefault(KINDS[str(record.broken)], []).append(_name_video(record))
    clauses = []
    for kind, names in names_by_kind.items():
        omitted = [f"{len(names) - MAX_NAMED_VIDEOS} more"] if len(names) > MAX_NAMED_VIDEOS else []
        clauses.append(f"{join_words([*names[:MAX_NAMED_VIDEOS], *omitted])} ({kind})")
    return "; ".join(clauses)


def _name_video(record: Record) -> str:
    generated = f"{record.prompt.id} with seed {record.seed}" if record.seed else record.prompt.id
    return without_backticks(to_one_line(PurePath(record.source).name or generated))
