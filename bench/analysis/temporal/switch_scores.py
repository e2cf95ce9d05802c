"""Scores for videos whose prompt changes, derived from stored scores. A requested change must not count as a fault.

Stored scores keep their values. Those that would punish a requested change are not ranked (`find_excused_metrics`), and
`with_switch_scores` adds columns that leave the requested cuts out and that measure the switches themselves.

With S(i, j) as the mean CLIP similarity of segment i to prompt j, `switch_response` from prompt a to b is [S(b, b) −
S(b, a)] − [S(a, b) − S(a, a)], so a frozen video scores 0. `switch_jump` applies the formula of `seams` to pixel
difference, luminance and color, at the exact frame that the schedule states.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from statistics import fmean

import numpy as np

from bench._system.console import join_words, pluralize
from bench.analysis.temporal.windows import restore_metric
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo
from metrics.alignment.clip import SWITCH_RESPONSE
from metrics.api import Metric, MetricInfo
from metrics.appearance.exposure import restore_mean_rgb
from metrics.cards import metrics_with_trait
from metrics.continuity.seams import LUMA_WEIGHTS as BT601_WEIGHTS
from metrics.continuity.seams import Seams, seam_contrasts
from metrics.failures.break_types import ASSUMED_FPS, read_series
from metrics.failures.jumps import find_jumps, read_cuts
from metrics.failures.switches import TRANSITION_FRAMES, Switches
from metrics.motion.mawe import Mawe

NO_VALUE_REASON = "the video has no switch of this kind, or its stored scores lack the details"


@dataclass(frozen=True)
class SwitchColumn:
    """A column that is derived from the stored score of one metric.

    Attributes:
        info: The description of the column.
        source: The name of the metric.
        compute: Returns the value for a video, given its score of `source` and its switches. None if it is undefined.
        needs_cuts: Whether the column exists only in runs whose prompts request cuts.
    """

    info: MetricInfo
    source: str
    compute: Callable[[Record, StoredScore, Switches], float | None]
    needs_cuts: bool = True


def _count_unrequested_cuts(record: Record, score: StoredScore, switches: Switches) -> float | None:
    if score.value is None:
        return None
    return score.value - len(switches.select_requested(read_cuts(score.series), stated_rate(record)))


def _find_made_cuts(record: Record, switches: Switches) -> dict[int, int]:
    """Return the frame of the cut in the video, for each requested cut that the model made."""
    fps = stated_rate(record) or ASSUMED_FPS
    series = {name: score.series for name, score in record.scores.items()}
    return switches.match_cuts([jump.frame for jump in find_jumps(series, fps, record.seams)], fps)


def _percent_cuts_made(record: Record, score: StoredScore, switches: Switches) -> float | None:
    if not switches.cuts:
        return None
    return 100 * len(_find_made_cuts(record, switches)) / len(switches.cuts)


def _average_within_shots(cls: type[Metric], record: Record, score: StoredScore, switches: Switches) -> float | None:
    """Return a metric's mean over the shots between requested cuts, weighted by their lengths."""
    if score.value is None or not switches.cuts:
        return score.value
    metric = restore_metric(score, cls)
    made = _find_made_cuts(record, switches)
    cuts = sorted(made.get(cut, cut) for cut in switches.cuts)
    starts = [0, *(cut + TRANSITION_FRAMES for cut in cuts)]
    stops = [*(cut - TRANSITION_FRAMES for cut in cuts), record.num_frames]
    values = []
    lengths = []
    for start, stop in zip(starts, stops, strict=True):
        value = metric.window(dict(score.series), start, stop) if start < stop else None
        if value is not None:
            values.append(value)
            lengths.append(stop - start)
    return fmean(values, weights=lengths) if values else None


def _measure_jump(record: Record, score: StoredScore, switches: Switches) -> float | None:
    """Return the mean seam contrast of the switches that are not cuts, from the pixel difference, luma and color."""
    series = {name: stored.series for name, stored in record.scores.items()}
    difference = read_series(series, "stillness", "difference")
    luma = read_series(series, "exposure", "luma")
    warmth = read_series(series, "exposure", "mean_warmth")
    tint = read_series(series, "exposure", "mean_tint")
    if difference is None or luma is None or warmth is None or tint is None:
        return None
    color = 255 * restore_mean_rgb(luma, warmth, tint)
    luminance = color @ BT601_WEIGHTS  # `seams` uses BT.601, and `exposure` BT.709.
    chroma = color - luminance[:, None]
    signals = {
        "difference": difference,
        "luminance": np.abs(np.diff(luminance)),
        "colour": np.linalg.norm(np.diff(chroma, axis=0), axis=1),
    }
    contrasts = seam_contrasts(signals, switches.frames, record.num_frames)["contrast"]
    by_frame = zip(switches.frames, contrasts, strict=True)
    smooth = [contrast for frame, contrast in by_frame if frame not in switches.cuts and contrast is not None]
    return fmean(smooth) if smooth else None


def _read_response(record: Record, score: StoredScore, switches: Switches) -> float | None:
    response = score.parts.get(SWITCH_RESPONSE)
    return None if response is None else float(response)


def _define_unrequested_cuts(detector: str, title: str) -> SwitchColumn:
    definition = f"The cuts that {title} finds, without those that the prompts request."
    info = MetricInfo(f"unrequested_{detector}", f"Unrequested {title}", "cuts", "lower", "1", definition)
    return SwitchColumn(info, detector, _count_unrequested_cuts)


def _define_within_shots(cls: type[Metric]) -> SwitchColumn:
    name, title = cls.info.name, cls.info.title
    definition = f"{title} without the frames at the cuts that the prompts request."
    info = MetricInfo(f"{name}_within_shots", f"{title} within shots", cls.info.unit, "lower", "1", definition)
    return SwitchColumn(info, name, partial(_average_within_shots, cls))


RESPONSE = MetricInfo(
    "switch_response",
    "Response to switches",
    "CLIP points",
    "higher",
    "1",
    "How much the frames' preference for the new prompt over the old one rises at a switch. A frozen video scores 0.",
)
CUTS_MADE = MetricInfo(
    "cuts_made", "Requested cuts made", "%", "higher", "1", "The percentage of the requested cuts that the video has."
)
JUMP = MetricInfo(
    "switch_jump",
    "Jump at switches",
    "× usual change",
    "lower",
    "1",
    "Change at the prompt switches that are not requested cuts, divided by the typical change; 1 means no jump.",
    resolution=0.1,
)

MAWE_WITHIN_SHOTS = _define_within_shots(Mawe)

COLUMNS = (
    SwitchColumn(RESPONSE, "clip", _read_response, needs_cuts=False),
    SwitchColumn(CUTS_MADE, "scuts", _percent_cuts_made),
    SwitchColumn(JUMP, "stillness", _measure_jump, needs_cuts=False),
    _define_unrequested_cuts("scuts", "SCuts"),
    _define_unrequested_cuts("tcuts", "TCuts"),
    MAWE_WITHIN_SHOTS,
    _define_within_shots(Seams),
)
"""The derived columns, in table order."""


def with_switch_scores(info: RunInfo, records: Sequence[Record]) -> tuple[RunInfo, tuple[Record, ...]]:
    """Add each of `COLUMNS` for which some video has a value. A run without prompt switches is returned unchanged."""
    switches = [Switches.of(record) for record in records]
    if not any(video.frames for video in switches):
        return info, tuple(records)
    has_cuts = any(video.cuts for video in switches)
    built_in = {metric.name for metric in info.metrics if metric.is_built_in}
    for column in COLUMNS:
        is_taken = any(metric.name == column.info.name for metric in info.metrics)  # by a plugin
        if is_taken or column.source not in built_in or (column.needs_cuts and not has_cuts):
            continue
        extended = [_add_score(column, record, video) for record, video in zip(records, switches, strict=True)]
        scores = [record.scores[column.info.name] for record in extended if column.info.name in record.scores]
        if any(score.value is not None for score in scores):
            info = replace(info, metrics=(*info.metrics, column.info))
            records = extended
    return info, tuple(records)


def _add_score(column: SwitchColumn, record: Record, switches: Switches) -> Record:
    source = record.scores.get(column.source)
    if record.status != "ok" or source is None:
        return record
    value = column.compute(record, source, switches) if source.series else None
    reason = ""
    if value is None:
        reason = source.reason or NO_VALUE_REASON
    score = replace(source, value=value, parts={}, series={}, reason=reason)  # keeps the version and settings
    return replace(record, scores={**record.scores, column.info.name: score})


def find_excused_metrics(metrics: Sequence[MetricInfo], records: Sequence[Record]) -> frozenset[str]:
    """Return the names of the metrics that must not rank these videos, because the prompts request what they punish."""
    switches = [Switches.of(record) for record in records]
    excused: list[str] = []
    if any(video.frames for video in switches):
        excused += metrics_with_trait("compares_with_start")
    if any(video.cuts for video in switches):
        excused += metrics_with_trait("counts_cuts")
    return frozenset(metric.name for metric in metrics if metric.is_built_in and metric.name in excused)


def describe_excused_metrics(metrics: Sequence[MetricInfo], records: Sequence[Record]) -> tuple[str, ...]:
    """Return a note that names the metrics of `find_excused_metrics`, if there are any."""
    excused = find_excused_metrics(metrics, records)
    names = [f"`{metric.name}`" for metric in metrics if metric.name in excused]
    if not names:
        return ()
    verb = pluralize(len(names), "is", "are")
    pronoun = pluralize(len(names), "it", "them")
    return (
        f"{join_words(names)} would count the changes that the prompts request as faults, and {verb} not ranked. "
        f"`compare` tests {pronoun} only if `--metrics` or `--margin` names {pronoun}.",
    )
