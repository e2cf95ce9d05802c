"""Frames that carry EXIF data, whose side data PyAV cannot list."""

import io
from fractions import Fraction

import av
import numpy as np
import pytest
from PIL import ExifTags, Image, ImageOps

from metrics.decoding import read_frames


@pytest.mark.parametrize("orientation", range(1, 9))
def test_motion_jpeg_with_exif_is_read_upright(tmp_path, orientation):
    quadrants = np.array([[0, 80], [160, 240]], np.uint8).repeat(16, axis=0).repeat(32, axis=1)
    exif = Image.Exif()
    exif[ExifTags.Base.Make] = "camera"
    exif[ExifTags.Base.Orientation] = orientation
    jpeg = io.BytesIO()
    Image.fromarray(quadrants).convert("RGB").save(jpeg, "JPEG", exif=exif)
    with av.open(str(tmp_path / "video.avi"), "w") as container:
        stream = container.add_stream("mjpeg", rate=8, width=64, height=32, pix_fmt="yuvj420p")
        for index in range(2):
            packet = av.Packet(jpeg.getvalue())
            packet.stream = stream
            packet.pts = packet.dts = index
            packet.time_base = Fraction(1, 8)
            container.mux(packet)

    (frames,) = read_frames(tmp_path / "video.avi")

    expected = np.asarray(ImageOps.exif_transpose(Image.open(jpeg)))
    np.testing.assert_allclose(frames, [expected, expected], atol=2)
