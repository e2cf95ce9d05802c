"""Frames are resized as in HeliosBench before a VBench metric sees them."""

from dataclasses import replace

import av
import cv2
import numpy as np
import pytest
import torch

from metrics.decoding.color import RgbConverter
from metrics.errors import SettingError
from metrics.features.amt import AmtS
from metrics.scoring import VideoScorer
from metrics.vbench.fixed_width import resize_like_decoder, resize_with_opencv, resized_height
from metrics.vbench.quality import AestheticQuality
from metrics.vbench.smoothness import MotionSmoothness
from tests.conftest import shared_data
from tests.support.small_metrics import small_metrics

FRAMES = np.random.default_rng(0).integers(0, 256, (4, 36, 44, 3), np.uint8).repeat(4, 1).repeat(4, 2)


@pytest.fixture(scope="module")
def metrics(tmp_path_factory):
    folder = tmp_path_factory.mktemp("weights")
    torch.manual_seed(0)
    torch.save({"state_dict": AmtS().state_dict()}, folder / "amt-s.pth")
    return {**small_metrics(folder), "motion_smoothness": MotionSmoothness(str(folder / "amt-s.pth"))}


def score(metrics, frames):
    scorer = VideoScorer(metrics, "a ball", 3.0)
    for start in range(0, len(frames), 3):
        scorer.update(frames[start : start + 3])
    return {name: result.value for name, result in scorer.compute().items()}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "resize"),
    [
        ("aesthetic_quality", resize_like_decoder),
        ("overall_consistency", resize_like_decoder),
        ("motion_smoothness", resize_with_opencv),
    ],
)
@pytest.mark.parametrize("clip_seconds", [0, 1])
def test_score_is_that_of_the_resized_video(metrics, name, resize, clip_seconds):
    plain = replace(metrics[name], clip_seconds=clip_seconds)
    together = score({"plain": plain, "resized": replace(plain, width=160)}, FRAMES)
    expected = score({"plain": plain}, np.stack([resize(frame, 160) for frame in FRAMES]))
    assert together["resized"] == expected["plain"]
    assert together["resized"] != together["plain"]


def test_resizing_rgb_agrees_with_resizing_the_decoded_frame():
    with av.open(shared_data("real", "originals", "self-forcing-western.mp4")) as container:
        frame = next(container.decode(video=0))
    resized = frame.reformat(640, 368, interpolation="FAST_BILINEAR").to_ndarray()
    expected = cv2.cvtColor(resized, cv2.COLOR_YUV2RGB_I420)
    actual = resize_like_decoder(RgbConverter().convert(frame), 640)
    assert np.abs(actual.astype(int) - expected).mean() < 0.3


@pytest.mark.parametrize("size", [(1, 1), (33, 45), (2, 4000), (1280, 720)])
@pytest.mark.parametrize("resize", [resize_like_decoder, resize_with_opencv])
def test_any_frame_size_keeps_its_color(resize, size):
    color = np.array([200, 100, 30])
    resized = resize(np.full((*size, 3), color, np.uint8), 640)
    assert resized.shape == (resized_height(*size, 640), 640, 3)
    assert np.abs(resized - color).max() <= 3


@pytest.mark.parametrize("width", [-2, 641])
def test_invalid_width_is_rejected(width):
    with pytest.raises(SettingError, match=f"even number.*not {width}"):
        AestheticQuality(width=width)
