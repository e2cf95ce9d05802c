"""Count broken videos as failures, and name them. `metrics.content` detects them.

A blank video has no cuts, no drift and no warp error, so its measured scores would reward its model. Two rules prevent
that wherever scores are aggregated. Stored records keep the measured values.

1. A broken video has collapsed at 0 s: its `degradation` is 3 and its `stable_time` is 0.
2. On every ranking metric, it counts as no better than the worst intact video of any model in the table. Over
   time, this holds in each window.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import PurePath
from typing import TYPE_CHECKING

import numpy as np

from bench._system.console import count_noun, join_words, pluralize, to_one_line
from bench.analysis.inline_code import without_backticks
from bench.store.records import Record
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo, Score
from metrics.broken_scores import FAILED_VALUES, fail_at_start
from metrics.content import KINDS

if TYPE_CHECKING:
    import pandas as pd

MAX_NAMED_VIDEOS = 5

HOW_BROKEN_VIDEOS_COUNT = (
    "A broken video counts as failed at 0 s. In means, the score of the worst intact video replaces any better one."
)

HOW_SUSPECT_VIDEOS_COUNT = "That may be intended, so the scores are as measured. Watch these videos."

OUTDATED_VERDICTS = (
    "An older check found these videos, and it could mistake flicker, fast motion, stars or rain for a broken "
    "video. Repeat the `score` or `run` command to check them again."
)


def fail_if_broken(record: Record) -> Record:
    """Return the record with the stability scores of a collapse at 0 s if its video is broken."""
    if not record.broken:
        return record
    scores = dict(record.scores)
    for name in FAILED_VALUES.keys() & scores.keys():
        stored = scores[name]
        measured = Score(stored.value, stored.parts, stored.series, stored.reason)
        scores[name] = stored.with_score(fail_at_start(name, measured, record.broken))
    return replace(record, scores=scores)


def penalize_broken(scores: pd.DataFrame, records: Sequence[Record], metrics: Sequence[MetricInfo]) -> pd.DataFrame:
    """Return the `scores` DataFrame in which no broken video is better than the worst intact video.

    An undefined score is replaced too, so that a broken video cannot drop out of its model's mean. The column
    `measured` keeps the values from before, for outputs that show single videos.
    """
    scores = scores.assign(measured=scores["value"])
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
    by_reading = {name: signs[drift.better] for name, drift in DRIFTS.items()}
    reading_signs = scores["reading"].map(by_reading).astype(float)
    return reading_signs.fillna(scores["metric"].map(by_metric).astype(float)).fillna(0.0)


def describe_broken_videos(records: Sequence[Record]) -> Iterator[str]:
    """Yield a sentence per model that names its broken videos, and then sentences on how they count."""
    methods = dict.fromkeys(record.method for record in records if record.broken)
    for method in methods:
        finished = [record for record in records if record.method == method and record.status == "ok"]
        broken = [record for record in finished if record.broken]
        if len(finished) == 1:
            subject = "its video is"
        else:
            subject = f"{len(broken)} of {len(finished)} videos {pluralize(len(broken), 'is', 'are')}"
        yield f"{without_backticks(broken[0].title)}: {subject} broken from the start: {list_broken_videos(broken)}."
    if methods:
        yield HOW_BROKEN_VIDEOS_COUNT
    if any(record.has_outdated_verdict for record in records):
        yield OUTDATED_VERDICTS


def list_broken_videos(broken: Sequence[Record]) -> str:
    """Name broken videos with their kinds, such as "1.mp4 and 5.mp4 (blank); 9.mp4 (noise)"."""
    names_by_kind: dict[str, list[str]] = {}
    for record in broken:
        names_by_kind.setdefault(KINDS[str(record.broken)], []).append(name_video(record))
    return "; ".join(f"{join_words(names, most=MAX_NAMED_VIDEOS)} ({kind})" for kind, names in names_by_kind.items())


def describe_suspect_videos(records: Sequence[Record]) -> Iterator[str]:
    """Yield a sentence per model on its videos that may be broken or have a blank stretch, and then what to do."""
    clauses_by_title: dict[str, list[str]] = {}
    for record in records:
        if warnings := record.list_content_warnings():
            clauses_by_title.setdefault(record.title, []).append(f"{name_video(record)} {join_words(warnings)}")
    for title, clauses in clauses_by_title.items():
        listed = clauses[:MAX_NAMED_VIDEOS]
        if num_omitted := len(clauses) - len(listed):
            listed.append(f"{count_noun(num_omitted, 'more video has', 'more videos have')} such a warning")
        yield f"{without_backticks(title)}: {'; '.join(listed)}."
    if clauses_by_title:
        yield HOW_SUSPECT_VIDEOS_COUNT


def name_video(record: Record) -> str:
    """Return the name of a video's file or, for a generated video, its prompt and seed."""
    if record.source:
        name = PurePath(record.source).name
    elif record.seed:
        name = f"{record.prompt.id} with seed {record.seed}"
    else:
        name = record.prompt.id
    return without_backticks(to_one_line(name))
