"""SCuts (scene cuts): the number of hard cuts in a video that should be one continuous shot.

This module passes decoded frames to PySceneDetect's `AdaptiveDetector`, with its default settings. One of these is a
minimum scene length of 15 frames.

At a constant frame rate, the result is the same as when PySceneDetect reads the file itself. At a variable frame rate
it can differ, because PySceneDetect then converts the minimum scene length to seconds, and this module does not.

This describes the default. The setting `rule` can reproduce an older version of PySceneDetect instead.

Example: the detector reports a cut two frames late. The cut at frame 60 thus counts only if the window has frame 62.
    >>> SceneCuts().window({"cuts": [20, 60]}, 0, 62)
    1.0
    >>> SceneCuts().window({"cuts": [20, 60]}, 0, 63)
    2.0
    >>> SceneCuts().window({"cuts": [20, 60]}, 60, 100)
    1.0
"""

from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from importlib.metadata import version
from typing import Any, ClassVar, Literal

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames, MetricInfo, Part, Score, Series, metric
from metrics.errors import SettingError
from metrics.runtime.opencv import cv2
from metrics.runtime.standard_input import withhold_stdin

DETECTOR_PACKAGE = "scenedetect-headless"
"""The PySceneDetect distribution that has no GUI dependencies."""

DETECTOR_WINDOW_WIDTH = 2
"""Frames that the detector averages on each side. It finds no cuts this close to the start or end of a video."""

MIN_SCENE_LEN = 15
"""Minimum scene length in frames. Source: PySceneDetect, `AdaptiveDetector` (API default, all versions)."""

EFFECTIVE_WIDTH = 256
"""The approximate frame width after downscaling, if the setting `rule` is "0.6.2".

Source: PySceneDetect 0.6.2, `scene_manager.py:149`.
"""


@metric(
    name="scuts",
    title="SCuts",
    unit="cuts",
    better="lower",
    version="1",
    definition="Scene cuts: the number of hard cuts that PySceneDetect finds in the video.",
    package=DETECTOR_PACKAGE,
    reads="",
)
@dataclass
class SceneCuts:
    """The number of scene cuts.

    Series: `cuts`, the first frame of every scene except the first, in ascending order. It has one entry per cut.

    Attributes:
        rule: The version of PySceneDetect whose behavior to reproduce: "installed", or "0.6.2", which was current when
            the StreamingT2V paper appeared. Version 0.6.2 differs in two ways. Its first scene has no minimum length,
            and its downscale factor is an integer that depends only on the width.

    Source: StreamingT2V (arXiv:2403.14773 v2), appendix; PySceneDetect 0.6.2 `adaptive_detector.py:160-170` and
        `scene_manager.py:149`.
    """

    info: ClassVar[MetricInfo]
    rule: Literal["installed", "0.6.2"] = "installed"

    def __post_init__(self) -> None:
        if self.rule not in ("installed", "0.6.2"):
            raise SettingError(f"the SCuts `rule` must be 'installed' or '0.6.2', not {self.rule!r}")

    def begin(self, prompt: str, fps: float) -> _CutAccumulator:
        return _CutAccumulator(self, fps)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Count the cuts that the detector reports during frames start <= i < stop. Return None for under two frames.

        The detector reports a cut `DETECTOR_WINDOW_WIDTH` frames late. The count for frames 0 to `stop` therefore
        equals the count for a video that ends at `stop`. Scores over time undo the delay: see
        `metrics.aggregation.pair_windows`.
        """
        if stop - start < 2:
            return None
        reported_frames = [cut + DETECTOR_WINDOW_WIDTH for cut in series["cuts"] if cut is not None]
        return float(sum(start <= frame < stop for frame in reported_frames))


class _CutAccumulator:
    """The state of the cut detector on one video."""

    preserves_frames = True  # spares `VideoScorer` a copy of every frame

    def __init__(self, metric: SceneCuts, fps: float) -> None:
        with withhold_stdin():  # The import starts `ffmpeg`.
            from scenedetect import AdaptiveDetector

        # Rule 0.6.2 collects all candidate cuts, and `compute` enforces the minimum scene length.
        self._detector = AdaptiveDetector(min_scene_len=MIN_SCENE_LEN if metric.rule == "installed" else 0)
        self._metric = metric
        self._fps = Fraction(fps).limit_denominator(100_000)
        self._num_frames = 0
        self._cuts: list[int] = []
        self._detector_size = (0, 0)

    def update(self, frames: Frames) -> None:
        from scenedetect import FrameTimecode

        for frame in frames:
            bgr = cv2.cvtColor(self._downscale(frame), cv2.COLOR_RGB2BGR)
            cuts = self._detector.process_frame(FrameTimecode(self._num_frames, self._fps), bgr)
            self._cuts += [cut.frame_num for cut in cuts]
            self._num_frames += 1

    def compute(self, seams: Sequence[int] = ()) -> Score:
        cuts = self._cuts
        if self._metric.rule != "installed":
            cuts = _enforce_min_scene_length(cuts, MIN_SCENE_LEN)
        detector_height, detector_width = self._detector_size
        series = {"cuts": [float(cut) for cut in cuts]}
        parts: dict[str, Part] = {
            "rule": self._metric.rule,
            "scenedetect": version(DETECTOR_PACKAGE),
            "frames": self._num_frames,
            "detector_height": detector_height,
            "detector_width": detector_width,
            "first_cut": cuts[0] if cuts else None,
        }
        if self._num_frames < 2:
            return Score(None, parts, series, "cut detection needs at least two frames")
        return Score(self._metric.window(series, 0, self._num_frames), parts, series)

    def _downscale(self, frame: NDArray[np.uint8]) -> Any:
        """Downscale a frame as PySceneDetect's scene manager does. The channel order is unchanged."""
        from scenedetect.scene_manager import compute_downscale_factor

        height, width = frame.shape[:2]
        if self._metric.rule == "installed":
            factor = compute_downscale_factor(max(height, width))
        else:
            factor = max(1, width // EFFECTIVE_WIDTH)
        new_height = max(1, round(height / factor))
        new_width = max(1, round(width / factor))
        self._detector_size = (new_height, new_width)
        if factor <= 1:
            return frame
        return cv2.resize(frame, (new_width, new_height), interpolation=cv2.INTER_LINEAR)


def _enforce_min_scene_length(cuts: Sequence[int], shortest: int) -> list[int]:
    """Drop each cut that is fewer than `shortest` frames after the last kept cut. The first cut is always kept.

    Example:
        >>> _enforce_min_scene_length([6, 20, 33, 46], 15)
        [6, 33]
    """
    kept: list[int] = []
    for cut in cuts:
        if not kept or cut - kept[-1] >= shortest:
            kept.append(cut)
    return kept
