"""The drift rules of release 0.2.0, for records that an earlier release stored without a `degradation` score.

Their thresholds were tuned on synthetic clips and agree poorly with what viewers see in real videos. They are frozen,
so that stored results keep their lists of breaks.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

import numpy as np

from bench._compat.changepoint import SATURATING_RAMPS, fit_ramp
from bench._compat.trends import (
    MIN_FRAMES,
    DriftRule,
    find_trend,
    is_near_jump,
    is_reset_by_jumps,
    remove_steps,
)
from bench.store.records import Record
from metrics.failures.findings import Finding, Kind, SeriesByMetric, read_series

LAST_LEGACY_RELEASE = (0, 4)
"""The last release that applied these rules to its own records. Since then, only `degradation` finds such drifts."""

RANGE_UNIT = "% of the range"

GAUGES = (
    DriftRule("exposure", "exposure", "brightness", 2.0, 100, RANGE_UNIT, mean="luma", gradual=True),
    DriftRule("exposure", "exposure", "luma", 2.5, 100, RANGE_UNIT, unless="brightness", gradual=True),
    DriftRule("colour", "exposure", "warmth", 3.0, 100, RANGE_UNIT, mean="mean_warmth", gradual=True),
    DriftRule("colour", "exposure", "tint", 3.0, 100, RANGE_UNIT, mean="mean_tint", gradual=True),
    DriftRule("colour", "exposure", "saturation", 5.0, 100, RANGE_UNIT, unless="warmth", gradual=True),
    DriftRule(
        "sharpness", "exposure", "edge_width", 0.35, 1, "doublings of edge width", 1, relative=True, saturates=True
    ),
    DriftRule("sharpness", "exposure", "contrast", 8.0, 100, RANGE_UNIT, worse=-1, saturates=True),
    DriftRule("sharpness", "exposure", "contrast", 3.0, 100, RANGE_UNIT, worse=-1, unless="edge_width", saturates=True),
    DriftRule("noise", "exposure", "noise", 0.75, 1, "grey levels", worse=1, gradual=True),
    DriftRule("text", "clip", "cosine", 10.0, 100, "CLIP points", worse=-1),
    DriftRule(
        "identity", "subject_consistency", "first", 15.0, 100, "% cosine", -1, unless="one_way", within_scene=True
    ),
)

WHOLE_IMAGE_KINDS: frozenset[Kind] = frozenset({"colour", "exposure", "sharpness"})
"""Drifts of the whole image. They also change the features of the subject, so no subject change is reported."""

MIN_ONE_WAY = 0.4
"""The fraction of the change in the subject's features that must be in one direction to count as a drift."""


def is_legacy_record(record: Record) -> bool:
    """Return whether a record comes from a release whose drifts these rules found."""
    if version := re.match(r"(\d{1,9})\.(\d{1,9})", record.release):
        return (int(version[1]), int(version[2])) <= LAST_LEGACY_RELEASE
    return not record.release


def find_drifts(series: SeriesByMetric, fps: float, jumps: Sequence[int]) -> Iterator[Finding]:
    """Yield the clearest drift of each kind."""
    clearest: dict[Kind, Finding] = {}
    for drift_rule in GAUGES:
        if drift_rule.unless in series.get(drift_rule.metric, {}):
            continue
        drift = find_trend(drift_rule, series, fps, jumps)
        if drift is not None:
            clearest[drift_rule.kind] = max(
                drift, clearest.get(drift_rule.kind, drift), key=lambda finding: finding.evidence
            )
    yield from clearest.values()
    if not WHOLE_IMAGE_KINDS & clearest.keys():
        yield from find_one_way_change(series, jumps)


def find_one_way_change(series: SeriesByMetric, jumps: Sequence[int]) -> Iterator[Finding]:
    """Yield the onset of a steady change in the subject's features.

    If the color palette starts to change earlier, its onset is used.
    """
    stored = read_series(series, "subject_consistency", "one_way")
    if stored is None or len(stored) < MIN_FRAMES or not np.isfinite(stored).all():
        return
    progress = np.concatenate([stored[:1], stored])  # the series starts with the second frame
    level = remove_steps(progress, jumps)
    onset, change, explained = fit_ramp(level, SATURATING_RAMPS)
    fraction = explained * float(level.var())
    if fraction < MIN_ONE_WAY or is_near_jump(onset, jumps) or is_reset_by_jumps(onset, change, progress, jumps):
        return
    palette = read_series(series, "exposure", "palette")
    if palette is not None:
        onset = min(onset, fit_ramp(remove_steps(palette, jumps), SATURATING_RAMPS)[0])
    yield Finding(onset, "identity", fraction / MIN_ONE_WAY, "subject_consistency", 100 * fraction, "% of all change")
