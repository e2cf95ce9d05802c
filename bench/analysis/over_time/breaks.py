"""Finds the moments at which a video changes for the worse, in the series that its scores keep.

Jumps (cuts, seams, loops) stand out of the differences between neighbouring frames. What drifts (colour, exposure,
sharpness, text) follows a bent line: level up to some frame, then going on one way; where it bends, the drift begins.

Example: a video that stands still from its twentieth frame on.
    >>> series = {"difference": [5.0] * 20 + [0.0] * 20, "frozen": [0.0] * 20 + [1.0] * 20}
    >>> [found.kind for found in breaks_of({"stillness": series}, fps=10.0)]
    ['freeze']
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from types import MappingProxyType
from typing import Literal

import numpy as np
import pandas as pd

from bench.analysis.over_time.bent_lines import ENDING, LASTING, bent_line, change_from, explained_by_a_step
from bench.analysis.statistics import Array

Kind = Literal["cut", "seam", "loop", "freeze", "colour", "exposure", "sharpness", "noise", "text", "identity"]

SeriesByMetric = Mapping[str, Mapping[str, Sequence[float | None]]]
"""Stored series of a video by metric and name."""

DETECTORS = ("scuts", "tcuts")
"""Names of the metrics that find cuts."""

KINDS: Mapping[Kind, str] = MappingProxyType(
    {
        "cut": "another picture from one frame to the next",
        "seam": "a jump where two chunks were joined",
        "loop": "a jump back to the beginning",
        "freeze": "the picture stands still",
        "colour": "the colours drift",
        "exposure": "the brightness drifts",
        "sharpness": "the picture loses contrast and detail",
        "noise": "the picture becomes noisy",
        "text": "the picture leaves its text",
        "identity": "the subject becomes another one",
    }
)
"""Kinds of breaks in words."""


@dataclass(frozen=True)
class Break:
    """One moment at which a video gets worse.

    Attributes:
        frame: first frame of it.
        seconds: its time; None where the video states no rate.
        kind: a key of `KINDS`.
        certainty: 0.5 at the threshold, towards 1 far beyond it.
        metric: name of the metric whose series shows it.
        size: by how much, in `unit`.
        unit: of the size.
    """

    frame: int
    seconds: float | None
    kind: Kind
    certainty: float
    metric: str
    size: float
    unit: str


@dataclass(frozen=True)
class Gauge:
    """A series that drifts.

    Attributes:
        kind: what its drift means.
        metric: the metric that keeps it.
        series: its name there.
        least: smallest change that counts in a video of `STEADY_SECONDS` or more.
        scale: factor from its numbers to `unit`.
        unit: of the change.
        worse: sign of a change for the worse; 0 for both.
        relative: whether its doublings count, not its differences.
        mean: for a series that is summed up from frame to frame, so that small errors can grow to a drift: the mean of
            the whole picture, which has to go the same way.
        unless: series of the same metric that says more, and takes its place where it is stored.
    """

    kind: Kind
    metric: str
    series: str
    least: float
    scale: float
    unit: str
    worse: Literal[-1, 0, 1] = 0
    relative: bool = False
    mean: str = ""
    unless: str = ""


GAUGES = (
    Gauge("exposure", "exposure", "brightness", 2.0, 100, "% of the range", mean="luma"),
    Gauge("exposure", "exposure", "luma", 2.5, 100, "% of the range", unless="brightness"),
    Gauge("colour", "exposure", "warmth", 3.0, 100, "% of the range", mean="mean_warmth"),
    Gauge("colour", "exposure", "tint", 3.0, 100, "% of the range", mean="mean_tint"),
    Gauge("colour", "exposure", "saturation", 5.0, 100, "% of the range", unless="warmth"),
    Gauge("sharpness", "exposure", "edge_width", 0.35, 1, "doublings of edge width", worse=1, relative=True),
    Gauge("sharpness", "exposure", "contrast", 8.0, 100, "% of the range", worse=-1),
    Gauge("sharpness", "exposure", "contrast", 3.0, 100, "% of the range", worse=-1, unless="edge_width"),
    Gauge("noise", "exposure", "noise", 0.75, 1, "grey levels", worse=1),
    Gauge("text", "clip", "cosine", 10.0, 100, "CLIP points", worse=-1),
    Gauge("identity", "subject_consistency", "first", 15.0, 100, "% cosine", worse=-1, unless="one_way"),
)
"""Series that show drifts; the thresholds come from `bench.validate.breaks`."""

DRIFTS = frozenset(gauge.kind for gauge in GAUGES)
"""Kinds of breaks that go on once they have begun."""

USUAL = "× the usual difference"
"""Unit of a cut: how much more the picture changes than around it."""

JUMP = 2.0
"""Least difference of two frames that is a jump, as a multiple of the usual difference around it: the hue of a detector
of cuts may wrap while hardly any pixel moves."""

ALONE = 1.5
"""The same as a multiple of the largest difference around it, where no detector sees a cut: a quick movement lasts for
several frames, a jump for one."""

CODED = 5.0
"""Grey levels by which such a jump exceeds all differences around it, too: a key frame of a coded video may renew the
picture by less."""

LOOP_JUMP = 1.5
"""Least multiple of the usual difference where the video is back at its beginning: a quick swing passes it, too, but
smoothly."""

SEAM_CONTRAST = 1.5
"""Contrast of a declared seam that shows; see `metrics.seams`."""

FLOOR = 1.0
"""Grey levels added to both sides of such a ratio: below it nothing is visible."""

AROUND = 8
"""Frame pairs on either side that say what is usual."""

USUAL_RATE = 10.0
"""Frames per second of a video that states no rate."""

FROZEN_SECONDS = 0.4
"""Shortest standstill that counts."""

EXPLAINED = 0.75
"""Least share of the variance of a series that a bent line explains where something drifts."""

SHARED = 0.6
"""Least share of a drift that has to show in the mean of the whole picture, too (white ground cannot brighten), and in
a series with its steps at several jumps."""

MANY = 5
"""Jumps from which on their steps stay in a series: so many would add up to a drift, or are the way it drifts."""

STEADY_SECONDS = 5.0
"""Length from which on a video shows what is lasting. One movement changes as much as a slow drift, and fills a shorter
video: what counts there is larger in proportion."""

ONE_WAY = 0.4
"""Least share of all that changes between the frames that goes one way where the subject becomes another one: the
motion of sound clips reaches 0.3."""

WHOLE: frozenset[Kind] = frozenset({"colour", "exposure", "sharpness"})
"""Drifts of the whole picture, which change how a network sees its subject, too."""

SLOW: frozenset[Kind] = frozenset({"colour", "exposure", "noise"})
"""Drifts that are none where a single step explains more: a dissolve, or a cut that nothing saw."""

SHORTEST_DRIFT = 24
"""Frames of a video below which nothing is called a drift: one movement fills it."""

RETURNED = 0.5
"""Share of the largest distance from the first frame that a jump back to the beginning takes back at once."""

NEAR = 0.25
"""Share of that distance up to which it is back."""

LEAST_WAY = 5.0
"""Grey levels of root mean square difference below which a video has not left its beginning."""


def breaks_of(series: SeriesByMetric, fps: float, seams: Sequence[int] = ()) -> list[Break]:
    """Returns the breaks that stored series show, the surest first.

    Args:
        series: by metric and name.
        fps: frames per second; 0 where unknown.
        seams: declared first frames of chunks.
    """
    jumps = list(_jumps(series, seams))
    found = [*jumps, *_freezes(series, fps), *_drifts(series, fps, sorted(frame for frame, *_ in jumps))]
    made = [
        Break(frame, frame / fps if fps else None, kind, 1 - 0.5 / max(1.0, beyond), metric, size, unit)
        for frame, kind, beyond, metric, size, unit in found
    ]
    return sorted(made, key=lambda one: (-one.certainty, one.frame))


_Found = tuple[int, Kind, float, str, float, str]
"""Frame, kind, evidence as a multiple of its threshold, metric, size and unit."""


def _jumps(series: SeriesByMetric, seams: Sequence[int]) -> Iterator[_Found]:
    """Yields every jump between two frames: back to the beginning, at a seam, or to another picture.

    Where nobody measured how much the picture changes, the detectors' cuts are taken as they are.
    """
    found = {int(cut): name for name in DETECTORS for cut in series.get(name, {}).get("cuts", ()) if cut is not None}
    difference = _numbers(series, "stillness", "difference")
    if difference is None:
        difference = _numbers(series, "flickering", "difference")
    if difference is None:
        yield from ((cut, "cut", 1.0, name, 1.0, "cut") for cut, name in found.items() if cut - 1 not in found)
        return
    around = _around(difference)
    ratios, largest = (difference + FLOOR) / (_medians(around) + FLOOR), np.fmax.reduce(around, axis=1)
    alone = difference >= np.maximum(ALONE * largest, largest + CODED)
    back = _returns(_numbers(series, "collapse", "distance"))
    declared = series.get("seams", {})
    contrasts = dict(zip(declared.get("seam", ()), declared.get("contrast", ()), strict=True))
    for frame, ratio in enumerate(ratios.tolist(), start=1):
        contrast = contrasts.get(frame) or 0.0
        if frame in back and ratio >= LOOP_JUMP:
            yield frame, "loop", back[frame] / RETURNED, "collapse", 100 * back[frame], "% of the way back"
        elif contrast >= SEAM_CONTRAST:
            yield frame, "seam", contrast / SEAM_CONTRAST, "seams", contrast, "× inside of chunks"
        elif ratio >= JUMP and (alone[frame - 1] or _is_seen(frame, found, ratios)):
            yield frame, "seam" if frame in seams else "cut", ratio / JUMP, "stillness", ratio, USUAL


def _is_seen(frame: int, cuts: Collection[int], ratios: Array) -> bool:
    """Returns whether detectors see a cut at a frame, or next to it where the picture changes less."""
    near = any(abs(cut - frame) <= 1 for cut in cuts)
    return near and ratios[frame - 1] == ratios[max(0, frame - 3) : frame + 2].max()


def _around(difference: Array) -> Array:
    """Returns the differences of the pairs around each one, [P, 2 * AROUND + 1], NaN for itself and beyond the ends."""
    padded = np.pad(difference, AROUND, constant_values=np.nan)
    around = np.lib.stride_tricks.sliding_window_view(padded, 2 * AROUND + 1).copy()
    around[:, AROUND] = np.nan
    return around


def _medians(rows: Array) -> Array:
    """Returns the median of the defined values of each row, as `np.nanmedian` does in ten times the time."""
    ordered, known = np.sort(rows, axis=1), np.count_nonzero(~np.isnan(rows), axis=1)
    places = np.stack([(known - 1) // 2, known // 2], axis=1)  # undefined values stand last
    medians: Array = np.take_along_axis(ordered, places, axis=1).mean(axis=1)
    return medians


def _returns(distance: Array | None) -> dict[int, float]:
    """Returns the frames at which a video jumps back to its first frame, each with the share of the way it goes."""
    if distance is None or len(distance) < 2:
        return {}
    farthest = np.maximum(np.maximum.accumulate(np.nan_to_num(distance))[:-1], LEAST_WAY)
    falls = (distance[:-1] - distance[1:]) / farthest
    home = distance[1:] <= NEAR * farthest
    return {int(pair) + 1: float(falls[pair]) for pair in np.flatnonzero((falls >= RETURNED) & home)}


def _freezes(series: SeriesByMetric, fps: float) -> Iterator[_Found]:
    """Yields the beginning of every standstill of a video that moved before."""
    frozen = _numbers(series, "stillness", "frozen")
    if frozen is None:
        return
    least = max(3, round(FROZEN_SECONDS * (fps or USUAL_RATE)))
    edges = np.flatnonzero(np.diff(np.concatenate([[0.0], frozen, [0.0]])))
    for start, stop in zip(edges[::2].tolist(), edges[1::2].tolist(), strict=True):
        if start and stop - start >= least and not frozen[max(0, start - AROUND) : start].mean() > 0.5:
            yield start + 1, "freeze", (stop - start) / least, "stillness", float(stop - start), "frames"


def _drifts(series: SeriesByMetric, fps: float, jumps: Sequence[int]) -> Iterator[_Found]:
    """Yields where series leave their level for good, the clearest of each kind."""
    clearest: dict[Kind, _Found] = {}
    for gauge in GAUGES:
        stored = series.get(gauge.metric, {})
        if gauge.unless not in stored and (found := _drift(gauge, series, fps, jumps)) is not None:
            clearest[gauge.kind] = max(found, clearest.get(gauge.kind, found), key=lambda one: one[2])
    yield from clearest.values()
    if not WHOLE & clearest.keys():
        yield from _other_subjects(series, jumps)


def _other_subjects(series: SeriesByMetric, jumps: Sequence[int]) -> Iterator[_Found]:
    """Yields where the subject begins to become another one.

    A network notices that late, and the colours of the picture sooner where no moving object hides them.
    """
    gone = _numbers(series, "subject_consistency", "one_way")
    if gone is None or len(gone) < SHORTEST_DRIFT or not np.isfinite(gone).all():
        return
    seen = np.concatenate([gone[:1], gone])  # the series begins with the second frame
    level = _without_steps(seen, jumps)
    bend, change, explained = bent_line(level, ENDING)
    share = explained * float(level.var())
    other_scene = any(abs(bend - jump) <= AROUND for jump in jumps)  # which has another subject
    if share < ONE_WAY or other_scene or _is_taken_back(bend, change, seen, jumps):
        return
    colours = _numbers(series, "exposure", "palette")
    if colours is not None:
        bend = min(bend, bent_line(_without_steps(colours, jumps), ENDING)[0])
    yield bend, "identity", share / ONE_WAY, "subject_consistency", 100 * share, "% of all change"


def _drift(gauge: Gauge, series: SeriesByMetric, fps: float, jumps: Sequence[int]) -> _Found | None:
    """Returns where the series of a gauge begins to drift, or None if it does not."""
    values = _numbers(series, gauge.metric, gauge.series)
    if values is None or len(values) < SHORTEST_DRIFT or not np.isfinite(values).all():
        return None
    seen = np.log2(values) if gauge.relative else gauge.scale * values
    level = _level(seen, jumps)
    bend, change, explained = bent_line(level, ENDING if gauge.kind == "sharpness" or len(jumps) >= MANY else LASTING)
    least = gauge.least * max(1.0, STEADY_SECONDS * (fps or USUAL_RATE) / len(values))
    if abs(change) < least or explained < EXPLAINED or change * gauge.worse < 0:
        return None
    if _is_taken_back(bend, change, seen, jumps):
        return None
    if gauge.kind == "identity" and any(abs(bend - jump) <= AROUND for jump in jumps):
        return None  # another scene has another subject
    if gauge.kind in SLOW and explained < explained_by_a_step(level):
        return None
    mean = _numbers(series, gauge.metric, gauge.mean)
    if mean is not None and change_from(bend, _level(gauge.scale * mean, jumps)) / change < SHARED:
        return None
    return bend, gauge.kind, abs(change) / least, gauge.metric, change, gauge.unit


def _is_taken_back(bend: int, change: float, seen: Array, jumps: Sequence[int]) -> bool:
    """Returns whether a drift is one only without the steps at several jumps.

    Every chunk may lose a little and the next one begin afresh: without the steps, these losses add up.
    """
    return len(jumps) > 1 and change_from(bend, seen) / change < SHARED


def _level(values: Array, jumps: Sequence[int]) -> Array:
    """Returns a series without its steps at a few jumps; among `MANY`, the running median of a twelfth of it."""
    if len(jumps) < MANY:
        return _without_steps(values, jumps)
    return np.asarray(pd.Series(values).rolling(len(values) // 12 | 1, min_periods=1, center=True).median())


def _without_steps(values: Array, jumps: Sequence[int]) -> Array:
    """Returns a series that goes on behind every jump where it was before; one frame at it may be off."""
    level = values.copy()
    for frame in jumps:
        if 0 < frame < len(level):
            level[frame:] -= np.median(level[frame : frame + 3]) - np.median(level[max(0, frame - 3) : frame])
    return level


def _numbers(series: SeriesByMetric, metric: str, name: str) -> Array | None:
    """Returns a stored series, NaN where it is undefined; None where there is none."""
    values = series.get(metric, {}).get(name)
    return None if not values else np.array(values, dtype=np.float64)
