"""Resizing of the frames to a fixed width, as HeliosBench does before it computes VBench's metrics.

VBench's preprocessing for CLIP does not antialias, so an earlier resize changes the scores.

Example: the aspect ratio is kept, and the height is even.
    >>> resized_height(480, 832, new_width=640)
    368

Source: PKU-YuanGroup/Helios 2276f8f, `eval/utils/utils.py:84-118` and `eval/2_get_motion_smoothness.py:24-53`.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import ClassVar, Literal

import numpy as np

from metrics.api import Frames
from metrics.errors import SettingError
from metrics.features.base import Arrays, Feature, FeaturePass
from metrics.features.wrapped import PassFactory, WrappedFeature
from metrics.runtime.opencv import cv2
from metrics.vbench.clip_average import ClipwiseReader

Resizer = Literal["decoder", "opencv"]
"""Selects `resize_like_decoder` or `resize_with_opencv`."""


def resized_height(height: int, width: int, new_width: int) -> int:
    """Return the height at a new width. It is first rounded down to a whole number, and then to an even one."""
    whole_height = new_width * height // width
    return max(2, 2 * round(whole_height / 2))


def resize_like_decoder(frame: Frames, width: int) -> Frames:
    """Resize a frame [H, W, 3] as video-reader-rs does: in YUV 4:2:0, with FFmpeg's fast bilinear filter.

    Metrics receive RGB frames, so the frame is first converted back to YUV. The result differs from that decoder's by
    about half a gray level on average. Resizing in RGB would differ by up to three.
    """
    import av

    height = resized_height(frame.shape[0], frame.shape[1], width)
    rgb = av.VideoFrame.from_ndarray(np.ascontiguousarray(frame), "rgb24")
    yuv = rgb.reformat(format="yuv420p", interpolation="AREA", threads=1)
    resized = yuv.reformat(width, height, interpolation="FAST_BILINEAR", threads=1)
    return np.asarray(cv2.cvtColor(resized.to_ndarray(), cv2.COLOR_YUV2RGB_I420), np.uint8)


def resize_with_opencv(frame: Frames, width: int) -> Frames:
    """Resize a frame [H, W, 3] with OpenCV's bilinear filter."""
    height = resized_height(frame.shape[0], frame.shape[1], width)
    return np.asarray(cv2.resize(frame, (width, height), interpolation=cv2.INTER_LINEAR), np.uint8)


@dataclass(frozen=True)
class ResizedFeature(WrappedFeature):
    """A feature that applies another feature to resized frames."""

    width: int
    resizer: Resizer

    def identity(self, prompt: str) -> str:
        return f"resized 1 {self.width} {self.resizer} {self.feature.identity(prompt)}"

    def wrap(self, new_pass: PassFactory) -> FeaturePass:
        resize = resize_like_decoder if self.resizer == "decoder" else resize_with_opencv
        return _ResizedPass(partial(resize, width=self.width), new_pass())


class _ResizedPass:
    def __init__(self, resize: Callable[[Frames], Frames], feature_pass: FeaturePass) -> None:
        self._resize = resize
        self._pass = feature_pass

    def update(self, frames: Frames) -> None:
        self._pass.update(np.stack([self._resize(frame) for frame in frames]))

    def arrays(self) -> Arrays:
        return self._pass.arrays()


@dataclass
class ResizingReader(ClipwiseReader):
    """A VBench metric that HeliosBench computes on resized frames.

    Attributes:
        width: If positive, frames are first resized to this even width. The default of 0 keeps their size.
        resizer: How HeliosBench's script for this metric resizes.
    """

    width: int = field(default=0, kw_only=True, metadata={"added": "0.6.0"})
    resizer: ClassVar[Resizer] = "decoder"

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.width < 0 or self.width % 2:
            raise SettingError(f"`width` must be a positive even number, or 0 for the original size, not {self.width}")

    def features_at(self, fps: float) -> tuple[Feature, ...]:
        features = super().features_at(fps)
        if not self.width:
            return features
        return tuple(ResizedFeature(feature, self.width, self.resizer) for feature in features)
