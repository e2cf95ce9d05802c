"""Count the videos that a model lost, and name them.

A blank video has no cuts, no drift and no warp error, and an error removes a hard prompt from the mean. Either would
reward the model. Two rules prevent that wherever scores are aggregated. Stored records keep the measured values.

1. A broken video (see `metrics.content`) has collapsed at 0 s: its `degradation` is 3 and its `stable_time` is 0.
2. On every ranking metric, a lost video counts as no better than the worst intact video of any model in the table.
   Over time, this holds in each window. A model that is not compared, or is unfinished, penalizes only its own videos.

A video is lost if it is broken or truncated. So is one with an error or an undefined score, provided that another
model has a score for its prompt. `GUARD_METRICS` have no winner, so their undefined scores stay so.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import PurePath
from statistics import median_high
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from bench._system.console import count_noun, join_words, pluralize, to_one_line
from bench._system.grouping import group_by
from bench.analysis.exclusions import Exclusion, Level, find_excluded, find_outsiders
from bench.analysis.inline_code import without_backticks
from bench.analysis.metric_names import GUARD_METRICS
from bench.analysis.temporal.survival_times import StabilityStatistics, read_model_stability
from bench.analysis.temporal.windows import VIDEO, column_name
from bench.store.records import Record
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo, Score
from metrics.broken_scores import FAILED_VALUES, fail_at_start
from metrics.content import KINDS
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from metrics.stability import STABLE_TIME

if TYPE_CHECKING:
    import pandas as pd

MAX_NAMED_VIDEOS = 5

MIN_DURATION_RATIO = 0.9
"""Two videos are about equally long if the shorter one has at least this fraction of the other's duration."""

MAX_TRUNCATED_FRACTION = 0.25
"""If more of a model's videos end early, the model has another length, and none of them counts as truncated."""

ENDS_EARLY = "ends early"
"""The entry of `Record.flags` that `flag_truncated` adds. It is not stored."""

MACHINE_CAUSES = ("killed", "broken GPU", "full disk", "outage", "missing weights")
"""The causes of an error that say nothing about the model. Such a video is missing rather than lost."""

HOW_LOST_VIDEOS_COUNT = "A lost video (an error, or a truncated one) counts as no better than the worst intact video."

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


def flag_truncated(records: Sequence[Record]) -> list[Record]:
    """Add `ENDS_EARLY` to the few videos that are much shorter than is usual for both their model and their prompt.

    Only the models whose other videos are about as long say what is usual for a prompt.
    """
    finished = [record for record in records if record.status == "ok" and record.fps]
    by_method = group_by(finished, lambda record: record.method)
    by_prompt = {method: group_by(own, lambda record: record.prompt_key) for method, own in by_method.items()}
    truncated = set()
    for method, own in by_method.items():
        limit = MIN_DURATION_RATIO * median_high(map(_get_seconds, own))
        candidates = [video for video in own if _get_seconds(video) < limit]
        if not candidates:
            continue
        usual = [video for video in own if _get_seconds(video) >= limit]
        peers = [videos for other, videos in by_prompt.items() if other != method and _is_as_long(usual, videos)]
        short = []
        for video in candidates:
            rivals = [_get_seconds(other) for videos in peers for other in videos.get(video.prompt_key, ())]
            if rivals and _get_seconds(video) < MIN_DURATION_RATIO * median_high(rivals):
                short.append(video)
        if len(short) <= max(1, MAX_TRUNCATED_FRACTION * len(own)):
            truncated |= {video.key for video in short if ENDS_EARLY not in video.flags}
    return [replace(video, flags=(*video.flags, ENDS_EARLY)) if video.key in truncated else video for video in records]


def _get_seconds(record: Record) -> float:
    return record.num_frames / record.fps


def _is_as_long(videos: Sequence[Record], others: Mapping[str, Sequence[Record]]) -> bool:
    """Return whether at least half of another model's videos, given by prompt, have about the length of these."""
    matches = []
    for video in videos:
        for other in others.get(video.prompt_key, ()):
            shorter, longer = sorted(map(_get_seconds, (video, other)))
            matches.append(video.num_frames == other.num_frames or round(shorter / longer, 9) >= MIN_DURATION_RATIO)
    return 2 * sum(matches) >= len(matches)


def has_own_error(record: Record) -> bool:
    """Return whether a model failed to deliver a video, through no fault of the machine or the shared first chunk."""
    failure = record.find_failure() if record.status == "failed" else None
    return failure is not None and failure.stage != "first chunk" and failure.cause not in MACHINE_CAUSES


def find_lost_videos(records: Sequence[Record], exclusions: Sequence[Exclusion] = ()) -> list[int]:
    """Return the indices of the truncated videos, and of the errors on prompts that a compared model has finished."""
    uncompared = find_excluded(exclusions, Level.NOT_COMPARED)
    compared = (record for record in records if record.status == "ok" and record.method not in uncompared)
    finished = group_by(compared, lambda record: record.prompt_key)
    lost = []
    for index, record in enumerate(records):
        rivals = (other for other in finished.get(record.prompt_key, ()) if other.method != record.method)
        if ENDS_EARLY in record.flags or (has_own_error(record) and any(rivals)):
            lost.append(index)
    return lost


def read_table_stability(
    records: Sequence[Record], exclusions: Sequence[Exclusion], *, degradation_only: bool = False
) -> dict[str, StabilityStatistics]:
    """Return the stability of each model that has one. A lost video lasts no longer than the worst intact video."""
    by_method = group_by(records, lambda record: record.method).items()
    found = {method: read_model_stability(own, degradation_only=degradation_only) for method, own in by_method}
    models = {method: model for method, model in found.items() if model is not None}
    lost = {records[index].key: records[index] for index in find_lost_videos(records, exclusions)}
    outsiders = find_outsiders(exclusions, STABLE_TIME if degradation_only else TIME_TO_FAILURE.name)
    intact = [
        (method, video)
        for method, model in models.items()
        for key, video in model.videos.items()
        if key not in lost and not video.broken
    ]
    for key, record in lost.items():
        candidates = (video for method, video in intact if method == record.method or method not in outsiders)
        worst = min(candidates, key=lambda video: (video.stable_seconds, video.onset is None), default=None)
        if worst is not None and (model := models.get(record.method)):
            own = model.videos.get(key)
            if own is None or own.onset is None or own.onset > worst.stable_seconds:
                stand_in = replace(worst, prompt=record.prompt_key)
                models[record.method] = replace(model, stand_ins={**model.stand_ins, key: stand_in})
    return models


def is_undefined(record: Record, metric: str) -> bool:
    """Return whether a metric has found no value for a video, which can make the video lost."""
    score = None if metric in GUARD_METRICS else record.scores.get(metric)
    return score is not None and score.status == "ok" and score.value is None and "imported" not in score.settings


def penalize_lost(
    scores: pd.DataFrame, records: Sequence[Record], metrics: Sequence[MetricInfo], exclusions: Sequence[Exclusion]
) -> pd.DataFrame:
    """Return the `scores` DataFrame with the values that every mean, test and curve counts.

    No lost video is better than the worst intact video. An undefined score is replaced too, so that a lost video cannot
    drop out of its model's mean. The column `measured` keeps the values from before, for outputs that show single
    videos, and `lost` marks the rows of lost videos.
    """
    videos = scores["video"].to_numpy()
    is_lost_video = np.array([bool(record.broken) for record in records], dtype=bool)
    lacks_value = np.zeros(len(scores), dtype=bool)
    is_lost_video[find_lost_videos(records, exclusions)] = True
    for metric in metrics:
        if undefined := [index for index, record in enumerate(records) if is_undefined(record, metric.name)]:
            lacks_value |= (scores["metric"] == metric.name).to_numpy() & np.isin(videos, undefined)
    is_lost = is_lost_video[videos]
    scores = scores.assign(measured=scores["value"], lost=is_lost)
    if not is_lost.any() and not lacks_value.any():
        return scores
    signs = _loss_signs(scores, metrics)
    losses = scores["value"] * signs
    shared_losses = losses.mask(_select_outsiders(scores, exclusions))
    window = [scores[name] for name in ("metric", "reading", "window")]

    def aggregate(values: pd.Series[float], how: str, *columns: str) -> pd.Series[float]:
        return values.groupby([*window, *(scores[name] for name in columns)], observed=True).transform(how)

    worst = np.fmax(aggregate(shared_losses.mask(is_lost), "max"), aggregate(losses.mask(is_lost), "max", "method"))
    has_rival = aggregate(shared_losses, "count", "prompt") > aggregate(shared_losses, "count", "prompt", "method")
    counts_as_lost = is_lost | (lacks_value & losses.isna() & has_rival)
    is_penalized = counts_as_lost & (aggregate(losses, "count", "method") > 0) & (signs != 0)
    values = scores["value"].mask(is_penalized, np.fmax(losses, worst) * signs)
    return scores.assign(value=values, lost=is_lost | is_penalized)


def _select_outsiders(scores: pd.DataFrame, exclusions: Sequence[Exclusion]) -> NDArray[np.bool_]:
    """Return for each row whether it must not change another model's mean."""
    is_outsider = np.zeros(len(scores), dtype=bool)
    methods = scores["method"]
    for (metric, reading), rows in scores.groupby(["metric", "reading"], observed=True).indices.items():
        is_outsider[rows] = methods.iloc[rows].isin(find_outsiders(exclusions, column_name(metric, reading)))
    return is_outsider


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


def describe_lost_videos(records: Sequence[Record], exclusions: Sequence[Exclusion]) -> Iterator[str]:
    """Yield a sentence per model that names the videos of `find_lost_videos`, and then one on how they count."""
    lost = [records[index] for index in find_lost_videos(records, exclusions)]
    for title, videos in group_by(lost, lambda video: video.title).items():
        names = [f"{name_video(video)} ({'truncated' if video.status == 'ok' else 'error'})" for video in videos]
        yield f"{without_backticks(title)} lost {join_words(names, most=MAX_NAMED_VIDEOS)}."
    if lost:
        yield HOW_LOST_VIDEOS_COUNT


def describe_replaced_scores(scores: pd.DataFrame, records: Sequence[Record], metrics: Sequence[MetricInfo]) -> str:
    """Count the undefined scores of whole videos that `penalize_lost` has replaced. "" without any.

    Broken videos and those of `find_lost_videos` have their own sentences.
    """
    replaced = scores[(scores["reading"] == VIDEO) & scores["measured"].isna() & scores["value"].notna()]
    clauses = []
    for metric in metrics:
        videos = [records[index] for index in replaced.loc[replaced["metric"] == metric.name, "video"]]
        intact = [video for video in videos if video.status == "ok" and not (video.broken or ENDS_EARLY in video.flags)]
        for title, own in group_by(intact, lambda video: video.title).items():
            clauses.append(f"{metric.title} of {title} ({count_noun(len(own), 'video')})")
    if not clauses:
        return ""
    listed = without_backticks(join_words(clauses, most=MAX_NAMED_VIDEOS))
    return f"An undefined score counts as the worst intact video's: {listed}."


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
