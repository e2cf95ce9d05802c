"""Our RGB conversion is byte-identical to PyAV's slower converter with the same flags."""

from fractions import Fraction

import av
import numpy as np
import pytest
from av.video.reformatter import Interpolation, VideoReformatter

from metrics.decoding.color import RgbConverter

EXACT = Interpolation.BICUBIC | Interpolation.ACCURATE_RND | Interpolation.FULL_CHR_H_INT | Interpolation.BITEXACT

FORMATS = ["yuv420p", "yuvj420p", "yuv411p", "yuv422p10le", "yuv444p", "yuv444p16be", "nv12", "p010le", "yuyv422"]
FORMATS += ["yuva420p", "ayuv64le", "gray", "gray10le", "ya8", "pal8", "rgb24", "bgra", "gbrp", "rgb565le"]


@pytest.mark.parametrize("size", [(34, 66), (35, 67)])
@pytest.mark.parametrize("matrix", [av.video.reformatter.Colorspace.ITU709, av.video.reformatter.Colorspace.ITU601])
@pytest.mark.parametrize("name", FORMATS)
def test_planar_and_packed_conversion_are_identical(
    name: str, matrix: av.video.reformatter.Colorspace, size: tuple[int, int]
) -> None:
    frame = av.VideoFrame(size[1], size[0], name)
    rng = np.random.default_rng(0)
    for plane in frame.planes:
        plane.update(rng.integers(0, 256, plane.buffer_size, dtype=np.uint8).tobytes())
    frame.colorspace, frame.time_base = matrix, Fraction(1, 8)
    # The frame's chroma location is unspecified, as in our filter graph.
    packed = VideoReformatter().reformat(frame, format="rgb24", interpolation=EXACT).to_ndarray()
    np.testing.assert_array_equal(RgbConverter().convert(frame), packed)


def test_a_draft_is_smaller_and_nearly_the_same_color() -> None:
    frame = av.VideoFrame.from_ndarray(np.full((90, 160, 3), (200, 60, 30), np.uint8)).reformat(format="yuv420p")
    frame.time_base = Fraction(1, 8)
    exact, draft = RgbConverter().convert(frame), RgbConverter(draft_side=64).convert(frame)
    assert draft.shape == (36, 64, 3)
    assert np.abs(draft.astype(int) - exact[0, 0]).max() <= 3
    np.testing.assert_array_equal(RgbConverter(draft_side=160).convert(frame), exact)
