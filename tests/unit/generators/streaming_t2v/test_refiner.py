"""The refiner decodes in its U-Net's precision, and in float32 where that overflows."""

import pytest
import torch

from generators.components.encoders import LatentCodec
from generators.streaming_t2v.refiner import Refiner
from generators.streaming_t2v.unet import VideoUNetConfig, video_unet
from tests.support.models.tiny_networks import autoencoder

UNET = VideoUNetConfig(block_out_channels=(8, 8), norm_num_groups=4, attention_head_dim=4, cross_attention_dim=8)


@pytest.fixture
def codec():
    torch.manual_seed(0)
    return LatentCodec(autoencoder(), batch=1)


def refine(codec, latents, dtype):
    """Return the frames in -1..1 of a refiner whose denoising ends with these latents."""
    height, width = (side * codec.factor for side in latents.shape[-2:])
    refiner = Refiner(video_unet(UNET).to(dtype), codec, None, canvas_height=height, canvas_width=width)
    refiner.denoise = lambda *_: [latents]
    (frames,) = refiner.refine([], "", height, width, seed=0)
    return frames


@pytest.mark.parametrize("dtype", [torch.float32, torch.float16, torch.bfloat16])
def test_decoding_has_the_precision_of_the_unet(codec, dtype):
    latents, dtypes = torch.randn(2, 4, 4, 4), []
    expected = (codec.decode(latents) + 1) / 2
    codec.vae.decoder.conv_in.register_forward_hook(lambda layer, inputs, output: dtypes.append(output.dtype))
    frames = refine(codec, latents, dtype)
    assert dtypes == [dtype, dtype]
    assert torch.equal(frames, expected) == (dtype == torch.float32)
    assert (frames - expected).abs().max() < 8 * torch.finfo(dtype).eps


def test_only_frames_that_overflow_are_decoded_again_in_float32(codec):
    latents = torch.randn(2, 4, 4, 4)
    latents[1] *= 1e6
    expected = (codec.decode(latents) + 1) / 2
    frames = refine(codec, latents, torch.float16)
    assert torch.equal(frames[1], expected[1])
    assert not torch.equal(frames[0], expected[0])
