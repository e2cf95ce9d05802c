"""Find jumps: abrupt changes between adjacent frames.

A step is a pair of adjacent frames whose second frame is not a mere repeat. The module `steps` measures each step, and
this module classifies the steps that are jumps:

- A seam is a jump at a boundary between two generated chunks. The metric `seams` can also measure subtler seams, whose
  step is too small for a jump. These are reported too.
- A flash is a jump in brightness or contrast that keeps the layout of the image.
- A cut is any other jump, unless a keyframe of the codec explains it.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence

import numpy as np

from metrics.api import Series
from metrics.continuity.seams import NOISE_FLOORS
from metrics.failures.break_types import Array, Finding, Kind, SeriesByMetric, read_series
from metrics.failures.encoding import mark_possible_keyframes, mark_repeated_frames
from metrics.failures.sliding_windows import compute_row_medians, gather_neighbors
from metrics.failures.steps import MIN_JUMP_RATIO, Steps, is_beside_repeat, list_frames_near, measure_steps
from metrics.features.base import to_json_list

CUT_DETECTORS = ("scuts", "tcuts")
"""The metrics that detect cuts."""

JUMP_UNIT = "× the usual difference"
"""The unit of a jump's size: a multiple of the median frame difference around it."""

KEYFRAME_RATIO = 1.5
"""A codec's keyframe causes a small peak in the frame differences: at least this many times the median around it."""

SEAM_CONTRAST = 1.5
"""A chunk boundary is a seam if its seam contrast reaches this value.

The metric `seams` measures the seam contrast: the change at a boundary, divided by the change within the chunks.
"""

ISOLATED_SEAM_CONTRAST = 2.0
"""This threshold replaces `SEAM_CONTRAST` if fewer than half of a video's boundaries reach `SEAM_CONTRAST`.

It is higher, because about one ordinary frame pair in ten reaches `SEAM_CONTRAST` by chance.
"""


def read_differences(series: SeriesByMetric) -> Array | None:
    """Return the differences between adjacent frames, or None if no metric stored them."""
    difference = read_series(series, "stillness", "difference")
    return read_series(series, "flickering", "difference") if difference is None else difference


def read_cuts(detector: Series) -> list[int]:
    """Return the first frame after each cut, from the series of a cut detector."""
    return [int(cut) for cut in detector.get("cuts", ()) if cut is not None]


def find_jumps(series: SeriesByMetric, fps: float, seams: Sequence[int]) -> Iterator[Finding]:
    """Yield every jump, classified as a seam, flash or cut. A cut within one scene gets the label "jump".

    If no metric stored frame differences, yield the cuts that `CUT_DETECTORS` found instead.

    Args:
        series: The stored series of the video, by metric.
        fps: The frame rate.
        seams: The first frame of every chunk after the first, whether or not the boundary is visible.
    """
    chunk_boundaries = seams
    detector_by_cut = {cut: detector for detector in CUT_DETECTORS for cut in read_cuts(series.get(detector, {}))}
    difference = read_differences(series)
    if difference is None:
        yield from _describe_detected_cuts(detector_by_cut)
        return

    steps = measure_steps(series, difference, fps, detector_by_cut)
    measured_seams = _find_measured_seams(series.get("seams", {}))  # by frame
    is_measured_seam = np.isin(steps.frames, list(measured_seams.keys()))
    for step in np.flatnonzero(~steps.is_small | is_measured_seam).tolist():
        frame = int(steps.frames[step])
        if frame in measured_seams:
            yield measured_seams[frame]
        elif jump := _classify_step(steps, step, is_at_boundary=frame in chunk_boundaries):
            yield jump


def _describe_detected_cuts(detector_by_cut: Mapping[int, str]) -> Iterator[Finding]:
    """Yield the cuts of the detectors. Cuts in adjacent frames count as one."""
    for frame, detector in detector_by_cut.items():
        follows_another_cut = frame - 1 in detector_by_cut
        if not follows_another_cut:
            yield Finding(frame=frame, kind="cut", evidence=1.0, metric=detector, size=1.0, unit="cut")


def _find_measured_seams(seam_series: Series) -> dict[int, Finding]:
    """Return the chunk boundaries at which the metric `seams` measured a high seam contrast, by frame."""
    contrast_by_frame = _read_seam_contrasts(seam_series)
    min_contrast = _choose_min_contrast(contrast_by_frame.values())
    findings = {}
    for frame, contrast in contrast_by_frame.items():
        if frame is not None and contrast is not None and contrast >= min_contrast:
            findings[int(frame)] = Finding(
                frame=int(frame),
                kind="seam",
                evidence=contrast / SEAM_CONTRAST,
                metric="seams",
                size=contrast,
                unit="× inside of chunks",
            )
    return findings


def _read_seam_contrasts(seam_series: Series) -> dict[float | None, float | None]:
    """Return {first frame of a chunk: seam contrast}, from the series of the metric `seams`.

    Stored series hold floats, and None for an undefined value.

    The stored contrast is the geometric mean of several signals. If CLIP is one of them, recompute the mean without it.
    CLIP cannot tell a jump from ordinary motion, and the thresholds were chosen without it.
    """
    contrasts = seam_series.get("contrast", ())
    if "clip" in seam_series:
        signal_names = [name for name in NOISE_FLOORS if name != "clip"]  # `NOISE_FLOORS` has a key for each signal.
        signals = np.array([seam_series[name] for name in signal_names], np.float64)  # [signals, seams]
        geometric_means = np.exp(np.log(signals).mean(axis=0))
        contrasts = to_json_list(geometric_means)
    return dict(zip(seam_series.get("seam", ()), contrasts, strict=True))


def _choose_min_contrast(contrasts: Collection[float | None]) -> float:
    """Return `SEAM_CONTRAST` if at least half of the boundaries reach it, and otherwise `ISOLATED_SEAM_CONTRAST`."""
    num_visible = sum((contrast or 0.0) >= SEAM_CONTRAST for contrast in contrasts)
    return SEAM_CONTRAST if num_visible >= len(contrasts) / 2 else ISOLATED_SEAM_CONTRAST


def _classify_step(steps: Steps, step: int, *, is_at_boundary: bool) -> Finding | None:
    """Return the seam, flash or cut that a step shows by its frame difference, or None if it is not a jump."""
    if steps.is_small[step] or steps.ends_flash[step]:
        return None
    frame, ratio = int(steps.frames[step]), float(steps.ratios[step])
    if is_at_boundary:
        return _describe_jump(frame, "seam", ratio) if steps.is_abrupt[step] else None
    if steps.is_flash[step]:
        return _describe_jump(frame, "flash", ratio)
    if steps.is_abrupt[step] and not steps.may_be_keyframe[step]:
        return _describe_jump(frame, "cut", ratio, label="cut" if steps.changes_scene[step] else "jump")
    return None


def _describe_jump(frame: int, kind: Kind, ratio: float, label: str = "") -> Finding:
    return Finding(
        frame=frame,
        kind=kind,
        evidence=ratio / MIN_JUMP_RATIO,
        metric="stillness",
        size=ratio,
        unit=JUMP_UNIT,
        label=label,
    )


def count_encoding_cuts(series: SeriesByMetric, fps: float) -> int:
    """Return how many of the cuts that the metric `scuts` found are artifacts of the video's encoding.

    A cut counts as an artifact if both conditions hold:

    - `find_jumps` finds no jump near the cut.
    - The cut looks like a keyframe, or is next to a repeated frame.
    """
    cuts = read_cuts(series.get("scuts", {}))
    difference = read_series(series, "stillness", "difference") if cuts else None
    if difference is None:
        return 0
    usual_difference = compute_row_medians(gather_neighbors(difference))
    is_peak = difference >= KEYFRAME_RATIO * usual_difference
    is_keyframe = is_peak & mark_possible_keyframes(series["stillness"])
    is_repeated = mark_repeated_frames(series["stillness"], fps)
    frames_near_jumps = set(list_frames_near(jump.frame for jump in find_jumps(series, fps, seams=())))

    count = 0
    for cut in cuts:
        pair = cut - 1  # the frame pair that ends at the cut
        if cut in frames_near_jumps or pair >= len(difference):
            continue
        if is_keyframe[pair] or is_beside_repeat(cut, is_repeated):
            count += 1
    return count
