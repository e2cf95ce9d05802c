"""A GPU resizes to the same bits as the host."""

import numpy as np
import pytest
import torch
from PIL import Image
from torchvision.transforms.functional import InterpolationMode, center_crop, resize

from metrics.features import gpu_resizing
from metrics.flow.resizing import resize_frames

SIZES = [(480, 832), (720, 1280), (720, 720), (853, 481), (224, 300), (64, 64), (97, 131)]


def draw_frames(size):
    frames = np.random.default_rng(0).integers(0, 256, (2, *size, 3), np.uint8)
    return frames, torch.from_numpy(frames).permute(0, 3, 1, 2).to("cuda" if torch.cuda.is_available() else "cpu")


@pytest.mark.parametrize("size", SIZES)
def test_the_input_of_optical_flow(size):
    frames, on_device = draw_frames(size)
    assert torch.equal(gpu_resizing.resize_for_flow(on_device, 720).cpu(), resize_frames(frames, 720))


@pytest.mark.parametrize("size", SIZES)
def test_the_input_of_clip(size, monkeypatch):
    monkeypatch.setattr(gpu_resizing, "MAX_PIXELS", 480 * 832)
    frames, on_device = draw_frames(size)
    expected = [center_crop(resize(Image.fromarray(frame), 224, InterpolationMode.BICUBIC), 224) for frame in frames]
    resized = gpu_resizing.resize_for_clip(on_device, 224).permute(0, 2, 3, 1).cpu().numpy()
    np.testing.assert_array_equal(resized, np.stack(expected))
