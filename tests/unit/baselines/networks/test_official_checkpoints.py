"""The models of SEINE, VideoCrafter2 and DynamiCrafter: checkpoint keys and attention behavior."""

from pathlib import Path

import pytest
import torch
from accelerate import cpu_offload

from baselines.dynamicrafter_xl.network import DynamiCrafterUNet
from baselines.dynamicrafter_xl.resampler import convert_resampler_keys
from baselines.freenoise.noise_and_windows import enable_windowed_attention, reschedule_noise, shuffled_indices
from baselines.networks.videocrafter import VideoCrafterUNet
from baselines.seine.network import SeineUNet

TINY = {"block_out_channels": (32, 64), "attention_levels": (True, False), "layers_per_block": 1}


def test_resampler_conversion_reports_unknown_keys() -> None:
    with pytest.raises(ValueError, match=r"layers\.0\.0\.gate\.weight"):
        convert_resampler_keys({"layers.0.0.gate.weight": torch.zeros(1)})


@torch.no_grad()
def test_seine_mixes_frames_within_a_clip_but_not_across_clips() -> None:
    torch.manual_seed(0)
    network = SeineUNet(**TINY, cross_attention_dim=8, num_attention_heads=2, norm_num_groups=4, num_frames=4).eval()
    clips, text = torch.randn(2, 9, 4, 8, 8), torch.randn(2, 77, 8)
    before = network(clips, torch.tensor([5, 5]), text)
    clips[0, :, 3] += 1
    after = network(clips, torch.tensor([5, 5]), text)
    assert not torch.allclose(before[0, :, 0], after[0, :, 0])
    assert torch.equal(before[1], after[1])
    with pytest.raises(ValueError, match="generates 4 frames per call, but the clip has 3"):
        network(clips[:, :, :3], torch.tensor([5, 5]), text)


@pytest.mark.slow
@torch.no_grad()
def test_seine_supports_sequential_offloading() -> None:
    """The harness offloads layer by layer after a second out-of-memory error; idle layers then have no storage."""
    torch.manual_seed(0)
    network = SeineUNet(**TINY, cross_attention_dim=8, num_attention_heads=2, norm_num_groups=4, num_frames=4).eval()
    inputs = (torch.randn(1, 9, 4, 8, 8), torch.tensor([5]), torch.randn(1, 77, 8))
    reference = network(*inputs)
    cpu_offload(network, torch.device("cpu"))
    assert torch.equal(network(*inputs), reference)


@torch.no_grad()
def test_dynamicrafter_frames_read_their_own_image_tokens() -> None:
    torch.manual_seed(0)
    network = DynamiCrafterUNet(**TINY, cross_attention_dim=8, head_channels=8, frame_tokens=2).eval()
    sample, text, image = torch.randn(1, 8, 3, 8, 8), torch.randn(1, 77, 8), torch.randn(1, 2, 8)
    step = torch.tensor([7])
    shared = network(sample, step, text, image)
    assert torch.equal(shared, network(sample, step, text, image.repeat(1, 3, 1), torch.tensor([10])))
    assert not torch.allclose(shared, network(sample, step, text, torch.randn(1, 6, 8)))
    with pytest.raises(ValueError, match="3 frames need 77 text tokens and 3 x 2 image tokens"):
        network(sample, step, text, torch.randn(1, 4, 8))


@torch.no_grad()
def test_single_window_equals_ordinary_attention() -> None:
    torch.manual_seed(0)
    network = VideoCrafterUNet(**TINY, cross_attention_dim=8, head_channels=8).eval()
    inputs = torch.randn(1, 4, 4, 8, 8), torch.tensor([7]), torch.randn(1, 77, 8), torch.tensor([16])
    reference = network(*inputs)
    enable_windowed_attention(network, window=4, stride=2)
    torch.testing.assert_close(network(*inputs), reference)
    with pytest.raises(ValueError, match="needs 4 frames plus a multiple of 2, got 7: use 8"):
        network(torch.randn(1, 4, 7, 8, 8), *inputs[1:])


def test_rescheduled_noise_permutes_the_first_window() -> None:
    order = shuffled_indices(240, 16, 4, torch.Generator().manual_seed(1))
    assert torch.equal(order, shuffled_indices(240, 16, 4, torch.Generator().manual_seed(1)))
    assert order.sort().values.flatten().tolist() == list(range(224))
    noise = torch.arange(240.0).view(1, 1, 240, 1, 1)
    rescheduled = reschedule_noise(noise, order, 16)
    assert torch.equal(rescheduled[:, :, :16], noise[:, :, :16])
    assert torch.equal(rescheduled.view(15, 16).sort().values, torch.arange(16.0).repeat(15, 1))


def test_save_and_load_round_trip(tmp_path: Path) -> None:
    network = DynamiCrafterUNet(**TINY, cross_attention_dim=8, head_channels=8)
    network.save_pretrained(tmp_path)
    loaded = DynamiCrafterUNet.from_pretrained(tmp_path, use_safetensors=True, torch_dtype=torch.float16)
    assert loaded.dtype == torch.float16
    expected = {key: weight.half() for key, weight in network.state_dict().items()}
    torch.testing.assert_close(loaded.state_dict(), expected, rtol=0, atol=0)
    assert loaded.config.default_fps == 10
