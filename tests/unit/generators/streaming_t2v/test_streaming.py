"""The autoregressive loop of the streaming stage, with stand-ins for the networks whose results are known."""

from dataclasses import fields
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import torch
from diffusers import DDIMScheduler
from torch.nn.functional import avg_pool2d, interpolate

from generators.streaming_t2v.network import Conditioning, NetworkConfig
from generators.streaming_t2v.streaming import StreamingStage
from generators.streaming_t2v.unet import VideoUNetConfig

CONFIG = NetworkConfig(unet=VideoUNetConfig(block_out_channels=(8, 8, 8)), window=5, conditioning_frames=3)
TEXT_VALUES = {"blur": -1.0, "a ball": 2.0}


class Network:
    """Records its conditioning. The predicted noise depends linearly on the latents and on each branch's prompt."""

    config = CONFIG

    def __init__(self, reads_latents=False):
        self.reads_latents = reads_latents
        self.prepared = []

    def prepare(self, text, anchors, frames):
        self.prepared.append(SimpleNamespace(text=text, anchors=anchors, frames=frames))
        return Conditioning(text, text, frames)

    def __call__(self, latents, timestep, conditioning):
        return 0.5 * latents + 0.1 * conditioning.text.view(-1, 1, 1, 1, 1)


class Codec:
    """Halves the resolution, and decodes the first three channels."""

    factor = 2

    def encode(self, frames):
        return avg_pool2d(frames, 2)

    def decode(self, latents):
        return interpolate(latents[:, :3], scale_factor=2)


def make_stage(reads_latents=False, **settings):
    return StreamingStage(
        Network(reads_latents),
        DDIMScheduler(beta_end=0.002, clip_sample=False),
        Codec(),
        encode_text=lambda prompts: torch.tensor([TEXT_VALUES[prompt] for prompt in prompts]),
        encode_image=Mock(side_effect=lambda frames: frames.mean(dim=(2, 3))),
        num_inference_steps=2,
        negative_prompt="blur",
        slot=Mock(),
        **settings,
    )


def make_start(num_frames=6, height=8, width=16):
    return torch.rand(num_frames, 3, height, width, generator=torch.Generator().manual_seed(0))


def sample_window(generator, text_value, eta):
    """Sample latents [F, C, h, w] by eq. 12 and 16 of DDIM (arXiv:2010.02502), at the timesteps 500 and 0."""
    alphas = torch.cumprod(1 - torch.linspace(1e-4, 0.002, 1000), dim=0)
    latents = torch.randn(4, 5, 4, 8, generator=generator).transpose(0, 1)
    for alpha, next_alpha in ((alphas[500], alphas[0]), (alphas[0], torch.tensor(1.0))):
        noise = 0.5 * latents + 0.1 * text_value
        clean = (latents - (1 - alpha).sqrt() * noise) / alpha.sqrt()
        sigma = eta * ((1 - next_alpha) / (1 - alpha) * (1 - alpha / next_alpha)).sqrt()
        latents = next_alpha.sqrt() * clean + (1 - next_alpha - sigma**2).sqrt() * noise
        if eta:
            latents += sigma * torch.randn(latents.shape, generator=generator)
    return latents


def test_the_defaults_are_those_of_the_official_code():
    """Source: StreamingT2V, `t2v_enhanced/configs/inference/inference_long_video.yaml`."""
    defaults = {field.name: field.default for field in fields(StreamingStage)}
    assert (defaults["num_inference_steps"], defaults["eta"], defaults["guidance_scale"]) == (50, 1.0, 7.5)


@pytest.mark.parametrize(("guidance_scale", "eta"), [(7.5, 1.0), (1.5, 0.5), (1.0, 0.0)])
def test_each_window_adds_the_last_frames_of_a_guided_ddim_sample(guidance_scale, eta):
    stage = make_stage(guidance_scale=guidance_scale, eta=eta)
    windows = list(stage.stream("a ball", stage.begin(make_start(), seed=3), new_frames=5))
    assert [(len(window.frames), window.state.windows) for window in windows] == [(2, 1), (2, 2), (1, 3)]
    generator = torch.Generator().manual_seed(3)
    guided_text = TEXT_VALUES["blur"] + guidance_scale * (TEXT_VALUES["a ball"] - TEXT_VALUES["blur"])
    expected = torch.cat([Codec().decode(sample_window(generator, guided_text, eta)[3:]) for _ in windows])
    actual = torch.cat([window.frames for window in windows])
    torch.testing.assert_close(actual, (expected[:5] + 1) / 2, rtol=0, atol=1e-4)


@pytest.mark.parametrize("reads_latents", [False, True])
def test_cam_sees_the_end_of_the_video_so_far(reads_latents):
    stage, start = make_stage(reads_latents), make_start()
    windows = list(stage.stream("a ball", stage.begin(start, seed=3), new_frames=6))
    video = torch.cat([start, *(2 * window.frames - 1 for window in windows)])
    seen = Codec().encode(video) if reads_latents else video
    for prepared, stop in zip(stage.network.prepared, (6, 8, 10), strict=True):
        torch.testing.assert_close(prepared.frames, seen[None, stop - 3 : stop])


@pytest.mark.parametrize("guidance_scale", [1.0, 7.5])
def test_apm_sees_the_first_frame_and_in_the_unconditional_branch_a_gray_one(guidance_scale):
    stage, start = make_stage(guidance_scale=guidance_scale), make_start()
    list(stage.stream("a ball", stage.begin(start, seed=3), new_frames=4))
    anchor = start[0].mean(dim=(1, 2))
    expected = torch.stack([anchor] if guidance_scale == 1 else [torch.zeros(3), anchor])[:, None]
    torch.testing.assert_close([prepared.anchors for prepared in stage.network.prepared], [expected, expected])


def test_the_networks_return_to_the_gpu_before_each_use():
    """Between two uses, the refiner may have taken their place."""
    stage = make_stage()
    hold = stage.slot.hold
    hold.assert_called_once_with(stage.network, stage.encode_image.model)
    hold.reset_mock()
    stage.encode_image.side_effect = lambda frames: hold.assert_called() or frames.mean(dim=(2, 3))
    for _ in stage.stream("a ball", stage.begin(make_start(), seed=3), new_frames=4):
        hold.assert_called()
        hold.reset_mock()


@pytest.mark.parametrize(
    ("shape", "message"),
    [((4, 8, 16), "has 4 frames"), ((5, 12, 16), "multiples of 8"), ((5, 8, 20), "multiples of 8")],
)
def test_the_first_chunk_must_fill_a_window_and_fit_every_level_of_the_unet(shape, message):
    stage = make_stage()
    assert stage.begin(make_start(5, 8, 24), seed=0).windows == 0
    with pytest.raises(ValueError, match=message):
        stage.begin(make_start(*shape), seed=0)


def test_an_edit_changes_only_its_own_pixels_and_only_for_one_window():
    def mark_corner(frames):
        edited = frames.copy()
        edited[:, 0, 0] = 255 - frames[:, 0, 0]
        return edited

    stage, start = make_stage(), make_start()
    stage.codec.decode = lambda latents: Codec().decode(latents).tanh()
    windows = list(stage.stream_edited("a ball", stage.begin(start, seed=3), 5, mark_corner))
    assert [len(window.frames) for window in windows] == [2, 2, 1]
    video = torch.cat([start, *(window.state.frames[-2:] for window in windows)])
    for prepared, stop in zip(stage.network.prepared, (6, 8, 10), strict=True):
        seen, original = prepared.frames[0].flatten(2), video[stop - 3 : stop].flatten(2)
        assert torch.equal(seen[..., 1:], original[..., 1:])
        torch.testing.assert_close(seen[..., 0], -original[..., 0], rtol=0, atol=1 / 255)
