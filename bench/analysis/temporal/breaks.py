"""Find the moments at which a video gets worse, from its stored scores.

Jumps (cuts, flashes, seams, loops) stand out from the differences between neighboring frames. Drifts of the image
(color, exposure, sharpness, noise, structure) start at the onset that the `degradation` metric reports. Other metrics
declare the break that starts at their onset, such as a change of the subject.
A change that a later prompt requests is not a break.

Example: a video that freezes after its twentieth frame.
    >>> series = {"difference": [5.0] * 20 + [0.0] * 20, "frozen": [0.0] * 20 + [1.0] * 20}
    >>> [found.kind for found in breaks_of({"stillness": series}, fps=10.0)]
    ['freeze']
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from types import MappingProxyType
from typing import get_args

import numpy as np
from numpy.typing import NDArray

from bench._compat.drift_rules import GAUGES, find_drifts
from bench.analysis.stats.intervals import Array
from bench.analysis.temporal.findings import (
    ASSUMED_FPS,
    NEIGHBORHOOD,
    Finding,
    Kind,
    SeriesByMetric,
    read_series,
    slice_series,
)
from bench.analysis.temporal.onset_breaks import (
    find_declared_onsets,
    find_degradation,
    find_stagnation,
    has_degradation,
)
from bench.analysis.temporal.subject_change import find_subject_change
from bench.analysis.temporal.switches import NO_SWITCHES, Switches
from metrics.api import MetricInfo, OnsetKind, Series
from metrics.continuity.seams import NOISE_FLOORS
from metrics.features.base import to_json_list
from metrics.stability import DEGRADATION, STAGNATION
from metrics.stability.variants import ScoreLike

__all__ = ["CUT_DETECTORS", "DRIFTS", "GAUGES", "JUMP_UNIT", "KINDS", "Break", "Kind", "breaks_of", "find_breaks"]

CUT_DETECTORS = ("scuts", "tcuts")
"""The metrics that detect cuts."""

KINDS: Mapping[Kind, str] = MappingProxyType(
    {
        "cut": "an abrupt change of scene",
        "seam": "a jump where two chunks were joined",
        "loop": "a jump back to the beginning",
        "freeze": "the video freezes",
        "colour": "the colors drift",
        "exposure": "the brightness drifts",
        "sharpness": "the image loses contrast and detail",
        "noise": "the image becomes noisy",
        "text": "the video drifts away from the prompt",
        "identity": "the subject changes",
        "flash": "contrast or brightness jumps within the same scene",
        "structure": "objects lose their shape",
        "stagnation": "the video stops making progress",
        "broken": "the video is broken from the start",
    }
)
"""A description of each kind of break. Only plugins and the rules of `breaks_of` find the kind "text"."""


@dataclass(frozen=True)
class Break:
    """A moment at which a video gets worse.

    Attributes:
        frame: The first affected frame.
        seconds: Its time, or None if the frame rate is unknown.
        kind: A key of `KINDS`.
        certainty: 0.5 at the detection threshold, approaching 1 far above it.
        metric: The metric whose series shows the break.
        size: The size of the effect, in `unit`.
        unit: The unit of `size`.
        label: The name to display: the kinds of degradation as that metric names them, and otherwise `kind`.
    """

    frame: int
    seconds: float | None
    kind: Kind
    certainty: float
    metric: str
    size: float
    unit: str
    label: str = ""


DRIFTS: frozenset[Kind] = frozenset(get_args(OnsetKind))
"""The kinds of breaks that persist once they have started."""

JUMP_UNIT = "× the usual difference"
"""The unit of a jump's size: a multiple of the median frame difference around it."""

MIN_JUMP_RATIO = 2.0
"""A jump is at least this many times the median frame difference around it.

This filters out false cuts, which a detector reports when the hue wraps around while the pixels hardly change.
"""

ISOLATED_JUMP_RATIO = 1.5
"""Without a detected cut, a jump is at least this many times the largest difference around it.

Fast motion lasts several frames, and a jump only one.
"""

KEYFRAME_MARGIN = 5.0
"""Gray levels by which such a jump must also exceed its neighbors. Keyframes can cause smaller differences."""

MIN_LOOP_JUMP_RATIO = 1.5
"""The jump ratio required for a return to the first frame. Fast swinging motion also returns, but smoothly."""

SEAM_CONTRAST = 1.5
"""The contrast at which a declared seam is visible, if half of a video's seams reach it. See the `seams` metric."""

ISOLATED_SEAM_CONTRAST = 2.0
"""The contrast that a seam needs otherwise. In real videos, about one ordinary frame pair in ten reaches 1.5."""

NOISE_FLOOR = 1.0
"""Gray levels added to the numerator and denominator of a jump ratio. Smaller differences are invisible."""

FLASH_CORRELATION = 0.9
"""The minimum correlation at which two thumbnails show the same scene in the same pose.

This and the next two thresholds were chosen on the flashes and jumps of real videos.
"""

FLASH_CONTRAST = 0.1
"""The smallest relative change of contrast that makes a flash."""

FLASH_LUMA = 0.04
"""The smallest change of mean brightness that makes a flash, as a fraction of the range."""

FROZEN_SECONDS = 0.4
"""The shortest freeze that counts as a break."""

MIN_RETURN_FRACTION = 0.5
"""A loop undoes at least this fraction of the largest distance from the first frame in a single step."""

MAX_REMAINING_FRACTION = 0.25
"""After a loop, at most this fraction of that distance remains."""

MIN_DEPARTURE = 5.0
"""The RMS difference, in gray levels, below which a video has not moved away from its first frame."""


def find_breaks(
    scores: Mapping[str, ScoreLike],
    fps: float,
    seams: Sequence[int] = (),
    switches: Switches = NO_SWITCHES,
    *,
    legacy: bool = True,
    metrics: Sequence[MetricInfo] = (),
) -> list[Break]:
    """Return the breaks of a video, the most certain first.

    Args:
        scores: The scores of the video by metric.
        fps: The frame rate, or 0 if it is unknown.
        seams: The declared first frames of chunks.
        switches: The prompt switches. Requested cuts are not breaks, and neither is a new subject after a switch.
        legacy: Whether to find drifts as in `breaks_of` if there is no `degradation` score. Pass False for new videos.
        metrics: The descriptions of the metrics. Needed only for plugins that declare an onset.
    """
    series = {name: score.series for name, score in scores.items()}
    onsets_by_kind = find_declared_onsets(scores, metrics)
    onsets = [finding for findings in onsets_by_kind.values() for finding in findings]
    if legacy and not has_degradation(scores):
        breaks = [*breaks_of(series, fps, seams, switches), *to_breaks(onsets, fps)]
        return sorted(breaks, key=lambda event: (-event.certainty, event.frame))
    jumps = list(_find_jumps(series, seams))
    findings = [*_drop_requested(jumps, switches, fps), *_find_freezes(series, fps)]
    if has_degradation(scores):
        findings += find_degradation(scores[DEGRADATION])
    findings += onsets
    if "identity" not in onsets_by_kind:
        findings += find_subject_change(_slice_first_prompt(series, switches))
    last_frozen = max((finding.frame + finding.size for finding in findings if finding.kind == "freeze"), default=0)
    is_frozen_at_end = last_frozen > len(series.get("stillness", {}).get("frozen", ()))
    if not is_frozen_at_end:  # a final freeze is the same event as the stagnation
        findings += find_stagnation(scores.get(STAGNATION))
    return to_breaks(findings, fps)


def breaks_of(
    series: SeriesByMetric, fps: float, seams: Sequence[int] = (), switches: Switches = NO_SWITCHES
) -> list[Break]:
    """Return the breaks of a record that an earlier release stored without `degradation`, the most certain first.

    Drifts are found by the rules of release 0.2.0, up to the first prompt switch. Prefer `find_breaks`.

    Args:
        series: The stored series by metric and name.
        fps: The frame rate, or 0 if it is unknown.
        seams: The declared first frames of chunks.
        switches: The prompt switches.
    """
    jumps = list(_find_jumps(series, seams))
    early_jumps = sorted(jump.frame for jump in jumps if not switches.frames or jump.frame < switches.frames[0])
    drifts = find_drifts(_slice_first_prompt(series, switches), fps, early_jumps)
    return to_breaks([*_drop_requested(jumps, switches, fps), *_find_freezes(series, fps), *drifts], fps)


def find_jump_frames(scores: Mapping[str, ScoreLike], seams: Sequence[int] = ()) -> list[int]:
    """Return the first frame after every cut, visible seam, loop and flash, whether or not a prompt requests it."""
    return [jump.frame for jump in _find_jumps({name: score.series for name, score in scores.items()}, seams)]


def to_breaks(findings: Sequence[Finding], fps: float) -> list[Break]:
    """Convert the findings of the detectors to breaks, the most certain first."""
    breaks = []
    for finding in findings:
        event = Break(
            frame=finding.frame,
            seconds=finding.frame / fps if fps else None,
            kind=finding.kind,
            certainty=1 - 0.5 / max(1.0, finding.evidence),
            metric=finding.metric,
            size=finding.size,
            unit=finding.unit,
            label=finding.label or finding.kind,
        )
        breaks.append(event)
    return sorted(breaks, key=lambda event: (-event.certainty, event.frame))


def _drop_requested(jumps: Sequence[Finding], switches: Switches, fps: float) -> list[Finding]:
    requested = switches.select_requested([jump.frame for jump in jumps], fps)
    return [jump for jump in jumps if jump.frame not in requested]


def _slice_first_prompt(series: SeriesByMetric, switches: Switches) -> SeriesByMetric:
    """Return the series up to the first switch. Later frames need not resemble the beginning."""
    return slice_series(series, 0, switches.frames[0] if switches.frames else None)


def _find_jumps(series: SeriesByMetric, seams: Sequence[int]) -> Iterator[Finding]:
    """Yield every jump between adjacent frames, classified as a loop, seam, flash or cut.

    Without a series of frame differences, the cuts of the detectors are used unfiltered.
    """
    cuts = _read_detected_cuts(series)
    difference = read_series(series, "stillness", "difference")
    if difference is None:
        difference = read_series(series, "flickering", "difference")
    if difference is None:
        for frame, detector in cuts.items():
            if frame - 1 not in cuts:
                yield Finding(frame, "cut", 1.0, detector, 1.0, "cut")
        return

    around = _neighborhoods(difference)
    ratios = (difference + NOISE_FLOOR) / (_row_nanmedians(around) + NOISE_FLOOR)
    largest = np.fmax.reduce(around, axis=1)
    is_isolated = difference >= np.maximum(ISOLATED_JUMP_RATIO * largest, largest + KEYFRAME_MARGIN)
    is_tonal = _find_tonal_changes(series, len(difference))
    flashes = _find_flashes(difference, around, is_tonal)
    returns = _find_returns(read_series(series, "collapse", "distance"))
    contrasts = _read_seam_contrasts(series.get("seams", {}))
    visible = sum((contrast or 0.0) >= SEAM_CONTRAST for contrast in contrasts.values())
    min_contrast = SEAM_CONTRAST if 2 * visible >= len(contrasts) else ISOLATED_SEAM_CONTRAST

    for frame, ratio in enumerate(ratios.tolist(), start=1):
        pair = frame - 1  # The index of the frame pair that ends at this frame.
        contrast = contrasts.get(frame) or 0.0
        if frame in returns and ratio >= MIN_LOOP_JUMP_RATIO:
            undone = returns[frame]
            yield Finding(frame, "loop", undone / MIN_RETURN_FRACTION, "collapse", 100 * undone, "% of the way back")
        elif contrast >= min_contrast:
            yield Finding(frame, "seam", contrast / SEAM_CONTRAST, "seams", contrast, "× inside of chunks")
        elif frame - 1 in flashes and is_tonal[pair]:
            continue  # the flash fades
        elif ratio >= MIN_JUMP_RATIO and frame in flashes and frame not in seams:
            yield _describe_jump(frame, "flash", ratio)
        elif ratio >= MIN_JUMP_RATIO and (is_isolated[pair] or _is_detected_cut(frame, cuts, ratios)):
            if frame in seams:
                yield _describe_jump(frame, "seam", ratio)
            elif is_tonal[pair]:
                yield _describe_jump(frame, "flash", ratio)
            else:
                yield _describe_jump(frame, "cut", ratio)


def _describe_jump(frame: int, kind: Kind, ratio: float) -> Finding:
    return Finding(frame, kind, ratio / MIN_JUMP_RATIO, "stillness", ratio, JUMP_UNIT)


def _read_detected_cuts(series: SeriesByMetric) -> dict[int, str]:
    """Return the first frame after each cut that a detector reports, with the name of that detector."""
    cuts = {}
    for detector in CUT_DETECTORS:
        for frame in series.get(detector, {}).get("cuts", ()):
            if frame is not None:
                cuts[int(frame)] = detector
    return cuts


def _read_seam_contrasts(seams: Series) -> dict[float | None, float | None]:
    """Return the contrast of each declared seam by frame, without the CLIP signal.

    Pretrained CLIP does not tell a jump from ordinary motion, and the thresholds were chosen without it.
    """
    contrasts = seams.get("contrast", ())
    if "clip" in seams:
        signals = np.array([seams[name] for name in NOISE_FLOORS if name != "clip"], np.float64)
        contrasts = to_json_list(np.exp(np.log(signals).mean(axis=0)))
    return dict(zip(seams.get("seam", ()), contrasts, strict=True))


def _find_tonal_changes(series: SeriesByMetric, num_pairs: int) -> NDArray[np.bool_]:
    """Return for each frame pair whether contrast or brightness changes while the layout of the image stays the same.

    All are false for records that lack the series.
    """
    correlation = read_series(series, "stillness", "correlation")
    luma = read_series(series, "exposure", "luma")
    contrast = read_series(series, "exposure", "contrast")
    if correlation is None or luma is None or contrast is None or len(luma) != num_pairs + 1:
        return np.zeros(num_pairs, bool)
    changes_contrast = np.abs(np.diff(contrast)) > FLASH_CONTRAST * np.minimum(contrast[1:], contrast[:-1])
    changes_luma = np.abs(np.diff(luma)) > FLASH_LUMA
    is_tonal: NDArray[np.bool_] = (correlation >= FLASH_CORRELATION) & (changes_contrast | changes_luma)
    return is_tonal


def _find_flashes(difference: Array, around: Array, is_tonal: NDArray[np.bool_]) -> set[int]:
    """Return the frames at which a tonal change stands out from its surroundings.

    The next frame pair is not part of the surroundings, because a flash that lasts one frame has a second jump there.
    """
    largest = np.fmax.reduce(np.delete(around, NEIGHBORHOOD + 1, axis=1), axis=1)
    stands_out = difference >= np.maximum(ISOLATED_JUMP_RATIO * largest, largest + KEYFRAME_MARGIN)
    return {int(pair) + 1 for pair in np.flatnonzero(stands_out & is_tonal)}


def _is_detected_cut(frame: int, cuts: Collection[int], ratios: Array) -> bool:
    """Return whether a detector reports a cut within one frame, and this frame has the largest jump nearby."""
    near = any(abs(cut - frame) <= 1 for cut in cuts)
    return near and ratios[frame - 1] == ratios[max(0, frame - 3) : frame + 2].max()


def _neighborhoods(difference: Array) -> Array:
    """Return a window of differences around each frame pair, with NaN for the pair itself and beyond the ends."""
    padded = np.pad(difference, NEIGHBORHOOD, constant_values=np.nan)
    around = np.lib.stride_tricks.sliding_window_view(padded, 2 * NEIGHBORHOOD + 1).copy()
    around[:, NEIGHBORHOOD] = np.nan
    return around


def _row_nanmedians(rows: Array) -> Array:
    """Compute `np.nanmedian` along each row, about ten times faster."""
    ordered = np.sort(rows, axis=1)
    counts = np.count_nonzero(~np.isnan(rows), axis=1)
    middle = np.stack([(counts - 1) // 2, counts // 2], axis=1)  # NaN sorts last
    medians: Array = np.take_along_axis(ordered, middle, axis=1).mean(axis=1)
    return medians


def _find_returns(distance: Array | None) -> dict[int, float]:
    """Return the frames at which a video jumps back to its first frame, with the fraction of the distance undone."""
    if distance is None or len(distance) < 2:
        return {}
    farthest = np.maximum(np.maximum.accumulate(np.nan_to_num(distance))[:-1], MIN_DEPARTURE)
    drops = (distance[:-1] - distance[1:]) / farthest
    is_near_start = distance[1:] <= MAX_REMAINING_FRACTION * farthest
    returning_pairs = np.flatnonzero((drops >= MIN_RETURN_FRACTION) & is_near_start)
    return {int(pair) + 1: float(drops[pair]) for pair in returning_pairs}


def _find_freezes(series: SeriesByMetric, fps: float) -> Iterator[Finding]:
    """Yield the start of every freeze that follows motion."""
    frozen = read_series(series, "stillness", "frozen")
    if frozen is None:
        return
    min_frames = max(3, round(FROZEN_SECONDS * (fps or ASSUMED_FPS)))
    edges = np.flatnonzero(np.diff(np.concatenate([[0.0], frozen, [0.0]])))
    for start, stop in zip(edges[::2].tolist(), edges[1::2].tolist(), strict=True):
        length = stop - start
        if start == 0 or length < min_frames:
            continue
        was_mostly_frozen = frozen[max(0, start - NEIGHBORHOOD) : start].mean() > 0.5
        if not was_mostly_frozen:
            yield Finding(start + 1, "freeze", length / min_frames, "stillness", float(length), "frames")
