"""Detect videos that are broken from their start (blank, noise or unrelated frames), and blank or frozen stretches.

The stability metrics compare a video with its own beginning, so they cannot see these failures. This check needs no
reference and no weights. It splits the first three seconds into half-second segments, and skips the first segment,
which may hold a conditioning image or a fade-in. If the next segment looks ordinary, the video is intact.

A broken video counts as failed, so the verdict requires evidence that ordinary content does not produce. Weaker
evidence makes a video only suspect, which leads to a warning and changes no score.

Example:
    >>> check = ContentCheck(fps=8.0)
    >>> check.update(np.random.default_rng(0).integers(0, 256, (16, 64, 64, 3), np.uint8))
    >>> check.compute().broken
    'noise'
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from types import MappingProxyType
from typing import Literal

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames
from metrics.content_evidence import (
    Evidence,
    Picture,
    Thumbnail,
    crop_pictures,
    find_noise,
    find_unrelated_pairs,
    is_blank_frame,
)
from metrics.frozen_spans import FrozenSpanSearch, Span

CHECK_VERSION = 2
"""Records store this with the verdict. Version 1 also took flicker, fast motion, stars and rain for broken videos."""

BrokenKind = Literal["", "blank", "noise", "unrelated", "nonfinite"]
"""The kind of broken video, or empty if intact. The identifiers are stored in results and never change."""

KINDS: Mapping[str, str] = MappingProxyType(
    {"blank": "blank", "noise": "noise", "unrelated": "unrelated frames", "nonfinite": "NaN or infinite values"}
)
"""Display names by identifier. Only `bench.Monitor` accepts frames that are not finite."""

SuspectKind = Literal["", "noise", "unrelated"]

SUSPICIONS: Mapping[str, str] = MappingProxyType(
    {"noise": "looks like noise at the start", "unrelated": "jumps between unrelated pictures at the start"}
)
"""The warning for each kind of suspect video."""

MIN_SIDE = 48
"""Frames with a shorter side cannot be called broken. They have too few pixels to tell noise from content."""

MAX_ROUNDING_LEVELS = 2

SEGMENT_SECONDS = 0.5
MIN_SEGMENT_FRAMES = 4
NUM_SEGMENTS = 6

MIN_FAULTY_FRACTION = 0.75
"""The fraction of the segments that must be blank or noise, or of the held pictures that must be unrelated."""

MIN_UNRELATED_PAIRS = 3
"""A flash in a short clip gives two unrelated pairs of frames, and does not make the clip broken."""

MIN_UNRELATED_FRACTION = 0.5
"""A video strobes if more of its frame pairs are unrelated."""

HOLD_FRAMES = (2, 3, 4)
"""A video also strobes if each picture is held for this many frames, as when a latent frame decodes to four."""

MIN_REGULAR_CHANGES = 4
"""Fewer changes can be evenly spaced by chance."""

MIN_STROBE_RATE = 2.5
MIN_SUSPECT_RATE = 1.5
"""Unrelated pictures per second. Below the first rate, the video may be a montage or a time-lapse."""

MIN_BLANK_SECONDS = 0.25
MIN_BLANK_END_SECONDS = 1.0
"""Shorter blank stretches are not reported. In the middle they are flashes, and at either end they belong to a fade."""

MAX_LISTED_SPANS = 3


@dataclass(frozen=True)
class ContentFindings:
    """The result of the check.

    Attributes:
        broken: How the video is broken from its start, "" if it is not, or None if it is too small or short to check.
        suspect: A key of `SUSPICIONS` if the evidence is too weak to call the video broken, otherwise "".
        blank_spans: The first frame of each blank stretch, and the frame after its last. Empty for a broken video.
        broken_continuation: How the frames after the given ones are broken, or "" if they are not or none was given.
        frozen_spans: The stretches that show one picture; see `metrics.frozen_spans`. Empty for a broken video.
    """

    broken: BrokenKind | None = None
    suspect: SuspectKind = ""
    blank_spans: tuple[Span, ...] = ()
    broken_continuation: BrokenKind = ""
    frozen_spans: tuple[Span, ...] = ()

    def list_warnings(self, fps: float) -> list[str]:
        """Return the findings that change no score, each as a predicate for the subject "the video".

        Example:
            >>> ContentFindings("", blank_spans=((80, 128),)).list_warnings(fps=16)
            ['is blank from 5.0 to 8.0 s']
        """
        warnings = [SUSPICIONS[self.suspect]] if self.suspect else []
        spans = [f"from {start / fps:.1f} to {stop / fps:.1f} s" for start, stop in self.blank_spans]
        if len(spans) > MAX_LISTED_SPANS:
            warnings.append(f"is blank {len(spans)} times, first {spans[0]}")
        elif spans:
            warnings.append(f"is blank {' and '.join(spans)}")
        return warnings


class ContentCheck:
    """The check of one video whose frames arrive in chunks. The result does not depend on the chunk sizes.

    `num_given` is the number of first frames that the model did not generate, or None if that is unknown. If all other
    frames are blank, they are reported however few or small they are. They also get the check of a video's start.
    """

    def __init__(self, fps: float, num_given: int | None = None) -> None:
        self._num_given = num_given
        self._fps = fps
        self._segment_frames = max(MIN_SEGMENT_FRAMES, round(fps * SEGMENT_SECONDS))
        self._thumbnails: list[Thumbnail] = []
        self._is_intact = False
        self._num_frames = 0
        self._blank_spans: list[Span] = []
        self._frozen = FrozenSpanSearch(fps)
        self._continuation = ContentCheck(fps) if num_given else None

    def update(self, frames: Frames) -> None:
        """Process the next frames."""
        if self._continuation is not None:
            start = (self._num_given or 0) - self._num_frames
            stop = start + NUM_SEGMENTS * self._segment_frames
            self._continuation.update(frames[max(0, start) : max(0, stop)])
        is_small = min(frames.shape[1:3]) < MIN_SIDE
        for frame in frames:
            if not is_small and not self._is_intact and self._num_frames < NUM_SEGMENTS * self._segment_frames:
                self._add_to_opening(frame)
            self._frozen.add(frame)
            is_blank = has_one_color(frame) if is_small else is_blank_frame(frame)
            if is_blank:
                self._add_blank_frame(self._num_frames)
            self._num_frames += 1

    def watch(self, chunks: Iterable[Frames]) -> Iterator[Frames]:
        """Process chunks of frames while passing them on."""
        for frames in chunks:
            self.update(frames)
            yield frames

    def compute(self) -> ContentFindings:
        """Return the findings for the frames so far."""
        if self._num_frames < 2:
            return ContentFindings()
        if not self._thumbnails:  # The frames are too small.
            return ContentFindings(blank_spans=tuple(span for span in self._blank_spans if self._covers_all(*span)))
        findings = ContentFindings("") if self._is_intact else _judge_opening(self._split_segments(), self._fps)
        if findings.broken:
            return findings
        if self._continuation is not None:
            findings = replace(findings, broken_continuation=self._continuation.compute().broken or "")
        blank_spans = tuple(span for span in self._blank_spans if self._is_long(*span))
        return replace(findings, blank_spans=blank_spans, frozen_spans=self._frozen.list_spans())

    def _add_to_opening(self, frame: NDArray[np.uint8]) -> None:
        self._thumbnails.append(Thumbnail.of(frame))
        if len(self._thumbnails) == 2 * self._segment_frames:
            (segment,) = self._split_segments()
            self._is_intact = not (_is_blank(segment) or find_noise(segment) or find_unrelated_pairs(segment).any())

    def _add_blank_frame(self, index: int) -> None:
        start = index
        if self._blank_spans and self._blank_spans[-1][1] == index:
            start, _ = self._blank_spans.pop()
        self._blank_spans.append((start, index + 1))

    def _covers_all(self, start: int, stop: int) -> bool:
        return self._num_given is not None and start <= self._num_given and stop == self._num_frames

    def _is_long(self, start: int, stop: int) -> bool:
        if self._covers_all(start, stop):
            return True
        is_at_an_end = start == 0 or stop == self._num_frames
        min_seconds = MIN_BLANK_END_SECONDS if is_at_an_end else MIN_BLANK_SECONDS
        return stop - start >= max(2, min_seconds * self._fps)

    def _split_segments(self) -> list[list[Picture]]:
        """Return the complete segments after the first, each with the frame before it, or all of a shorter clip."""
        length = self._segment_frames
        starts = range(length, len(self._thumbnails) - length + 1, length)
        if not starts:
            return [crop_pictures(self._thumbnails)]
        return [crop_pictures(self._thumbnails[start - 1 : start + length]) for start in starts]


def has_one_color(frame: NDArray[np.uint8]) -> bool:
    """Return whether all pixels of a frame are equal, apart from rounding. This works at any resolution."""
    return bool(np.ptp(frame, axis=(0, 1)).max() <= MAX_ROUNDING_LEVELS)


def _judge_opening(segments: Sequence[Sequence[Picture]], fps: float) -> ContentFindings:
    num_required = MIN_FAULTY_FRACTION * len(segments)
    noise = [find_noise(segment) for segment in segments if not _is_blank(segment)]
    num_blank = len(segments) - len(noise)
    num_noisy = noise.count(Evidence.STRONG)
    if num_blank + num_noisy >= num_required:
        return ContentFindings("blank" if num_blank >= num_noisy else "noise")
    strobing = _find_strobing(np.concatenate([find_unrelated_pairs(segment) for segment in segments]), fps)
    if strobing is Evidence.STRONG:
        return ContentFindings("unrelated")
    if num_noisy + noise.count(Evidence.WEAK) >= num_required:
        return ContentFindings("", suspect="noise")
    return ContentFindings("", suspect="unrelated" if strobing is Evidence.WEAK else "")


def _is_blank(segment: Sequence[Picture]) -> bool:
    return bool(np.mean([picture.is_blank for picture in segment]) > 0.5)


def _find_strobing(is_unrelated: NDArray[np.bool_], fps: float) -> Evidence:
    """Return the evidence that a video is a series of separate pictures, given which frame pairs are unrelated."""
    fraction = is_unrelated.mean()
    if is_unrelated.sum() < MIN_UNRELATED_PAIRS or fraction * fps < MIN_SUSPECT_RATE:
        return Evidence.NONE
    if fraction > MIN_UNRELATED_FRACTION and fraction * fps >= MIN_STROBE_RATE:
        return Evidence.STRONG
    if any(fps / hold >= MIN_STROBE_RATE and _changes_regularly(is_unrelated, hold) for hold in HOLD_FRAMES):
        return Evidence.STRONG
    return Evidence.WEAK


def _changes_regularly(is_unrelated: NDArray[np.bool_], hold: int) -> bool:
    """Return whether the picture changes every `hold` frames, and never in between."""
    for offset in range(hold):
        changes = is_unrelated[offset::hold]
        if changes.sum() == is_unrelated.sum():
            return bool(changes.sum() >= max(MIN_REGULAR_CHANGES, MIN_FAULTY_FRACTION * len(changes)))
    return False
