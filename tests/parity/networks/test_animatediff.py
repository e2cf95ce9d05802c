"""AnimateDiff's UNet and SparseCtrl's encoder match the outputs of the official implementation."""

import pytest
import torch
from diffusers import SparseControlNetModel, UNetMotionModel

from baselines.animatediff.frame_norm import use_frame_norm
from tests.parity.goldens import Golden, relative_error
from tests.parity.seeded import fill_seeded_weights, seeded_normal

NUM_FRAMES = 5


def build_networks(sizes):
    down_blocks = ("CrossAttnDownBlockMotion", "DownBlockMotion")
    unet = UNetMotionModel(
        **sizes,
        down_block_types=down_blocks,
        up_block_types=("UpBlockMotion", "CrossAttnUpBlockMotion"),
        use_motion_mid_block=False,
    )
    encoder = SparseControlNetModel(**sizes, down_block_types=down_blocks)
    return fill_seeded_weights(unet, "animatediff"), fill_seeded_weights(encoder, "sparsectrl")


def make_inputs():
    """Return the noisy latents, the text, and a condition of two frames with its mask."""
    mask = torch.zeros(2, 1, NUM_FRAMES, 4, 6)
    mask[:, :, :2] = 1
    condition = seeded_normal("condition", 2, 4, NUM_FRAMES, 4, 6) * mask
    return seeded_normal("latents", 2, 4, NUM_FRAMES, 4, 6), seeded_normal("text", 2, 7, 16), condition, mask


@torch.no_grad()
def run_networks(unet, encoder):
    latents, text, condition, mask = make_inputs()
    frame_text = text.repeat_interleave(NUM_FRAMES, dim=0)
    down, middle = encoder(latents, 640, frame_text, condition, conditioning_mask=mask, return_dict=False)
    controls = {"down_block_additional_residuals": down, "mid_block_additional_residual": middle}
    return {
        "animatediff": unet(latents, 640, frame_text).sample,
        "encoder": middle.unflatten(0, (-1, NUM_FRAMES)).transpose(1, 2),
        "sparsectrl": unet(latents, 640, frame_text, **controls).sample,
    }


@pytest.fixture(scope="module")
def outputs():
    """The outputs with diffusers' normalization, and with per-frame normalization."""
    networks = build_networks(Golden("animatediff").constructor)
    unchanged = run_networks(*networks)
    for network in networks:
        use_frame_norm(network)
    return unchanged, run_networks(*networks)


@pytest.mark.parametrize("name", ["animatediff", "encoder", "sparsectrl"])
def test_the_networks_match_only_with_per_frame_normalization(outputs, name):
    golden = Golden("animatediff")
    unchanged, per_frame = outputs
    assert relative_error(unchanged[name], golden.io[name]) > 100 * golden.limit
    golden.check(name, per_frame[name])
