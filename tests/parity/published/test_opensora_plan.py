"""OpenSoraPlan has the constants of the original."""

import math
from collections import Counter
from types import SimpleNamespace

import numpy as np
import pytest
import torch
from diffusers import PixArtAlphaPipeline, PNDMScheduler
from torch.nn.functional import avg_pool3d, pad

from generators.api import InitialChunk
from tests.parity.published import samplers
from tests.parity.published.empty_hub import T5_LAYERS
from tests.parity.published.layers import record_layers
from tests.parity.published.originals import read_original
from tests.parity.published.runs import (
    PROMPT,
    START_FRAMES,
    assert_close,
    assert_same_sampling,
    build_small_method,
    constant_noise,
    make_request,
    to_pixels,
)
from tests.parity.published.stand_ins import (
    DECODED_COLOR,
    DECODED_PIXEL,
    NOISE,
    POSTERIOR_STD,
    TOKENIZER_PADDING,
    Denoiser,
    EncodedText,
)

original = read_original("opensora_plan")

HEIGHT = 16
"""Frames are low, but have the original width, so that the autoencoder runs on two tiles side by side."""

TIME_STRIDE, SPACE_STRIDE, _ = original.ae_stride
LATENT_FRAMES = (original.num_frames - 1) // TIME_STRIDE + 1
LATENT_SHAPE = (original.ae_channels, LATENT_FRAMES, HEIGHT // SPACE_STRIDE, original.width // SPACE_STRIDE)
FRAMES = np.tile(START_FRAMES[:, :HEIGHT], (1, 1, original.width // START_FRAMES.shape[2], 1))


def clean(text):
    """Clean a prompt with the function of diffusers that the original's pipeline copies."""
    for _ in range(2):
        text = PixArtAlphaPipeline._clean_caption(PixArtAlphaPipeline, text)
    return text


PROMPTS = (clean(original.positive_prompt.format(PROMPT)), clean(original.negative_prompt))


@pytest.fixture(scope="module")
def method(hub):
    return build_small_method("opensora_plan", hub, height=HEIGHT)


def pool_video(video):
    """Return the stand-in's latents [B, 4, k + 1, h, w] of a video [B, 3, 4 k + 1, H, W]."""
    return avg_pool3d(video, (1, SPACE_STRIDE, SPACE_STRIDE), original.ae_stride)[:, [0, 1, 2, 0]]


@pytest.fixture(scope="module")
def run(hub, method):
    transformer, vae = method.networks
    run = SimpleNamespace(denoiser=Denoiser(hub.tokenizer), encoded_tiles=[], decoded_tiles=[])

    def encode(tile):
        run.encoded_tiles.append(tile)
        mean = pool_video(tile)
        return torch.cat([mean, torch.full_like(mean, 2 * math.log(POSTERIOR_STD))], dim=1)

    def decode(tile):
        run.decoded_tiles.append(tile)
        frames, height, width = tile.shape[2:]
        size = ((frames - 1) * TIME_STRIDE + 1, height * SPACE_STRIDE, width * SPACE_STRIDE)
        return torch.tensor(DECODED_COLOR)[:, None, None, None].expand(1, 3, *size)

    with pytest.MonkeyPatch.context() as patch, constant_noise():
        patch.setattr(transformer, "forward", run.denoiser)
        patch.setattr(vae.encoder, "forward", encode)
        patch.setattr(vae.decoder, "forward", decode)
        patch.setattr(vae.quant_conv, "forward", torch.clone)
        patch.setattr(vae.post_quant_conv, "forward", torch.clone)
        request = make_request(height=HEIGHT, width=original.width)
        run.frames = next(method.generate(request, InitialChunk(FRAMES, FRAMES)))
    return run


def cut_tiles(video, frames, side):
    """Cut a low video [C, T, h, w] into the original's tiles. Neighbors in time share one frame."""
    step = int(side * (1 - original.tile_overlap_factor))
    return [
        video[:, first : first + frames, :, left : left + side]
        for first in range(0, video.shape[1] - 1, frames - 1)
        for left in range(0, video.shape[3], step)
    ]


def test_sampling(run):
    guidance = samplers.Guidance(*PROMPTS, original.guidance_scale)
    scheduler = PNDMScheduler()
    scheduler.set_timesteps(original.num_sampling_steps)
    expected = samplers.Trajectory()
    latents = samplers.make_noise(*LATENT_SHAPE)
    for timestep in scheduler.timesteps.tolist():
        expected.record(timestep, latents)
        latents = scheduler.step(guidance.predict(latents.shape, timestep), timestep, latents).prev_sample
    assert_same_sampling(run.denoiser, expected)
    tiles = cut_tiles(latents / original.scale_factor, original.tile_latent_min_size_t, original.tile_latent_min_size)
    for actual, tile in zip(run.decoded_tiles, tiles, strict=True):
        assert_close(actual[0], tile)
    assert len(run.frames) == original.num_frames - 1
    assert (run.frames == DECODED_PIXEL).all()


def test_conditioning(run):
    call = run.denoiser.calls[0]
    _, masked_latents, mask = call.clip.split(original.ae_channels)
    video = pad(to_pixels(FRAMES[-1:]).transpose(0, 1), (0, 0, 0, 0, 0, original.num_frames - 1))
    tiles = cut_tiles(video, original.tile_sample_min_size_t, original.tile_sample_min_size)
    for actual, tile in zip(run.encoded_tiles, tiles, strict=True):
        assert_close(actual[0], tile)
    assert_close(masked_latents, (pool_video(video[None])[0] + POSTERIOR_STD * NOISE) * original.scale_factor)
    # The first frame's mask is repeated, and the planes are then read in the order of the memory.
    assert mask[..., 0, 0].flatten().tolist() == [0] * TIME_STRIDE + [1] * (original.num_frames - 1)


def test_prompts(run):
    call = run.denoiser.calls[0]
    assert call.texts == tuple(
        EncodedText(text, original.max_sequence_length, TOKENIZER_PADDING, T5_LAYERS) for text in PROMPTS[::-1]
    )
    assert call.conditions[0].sum(dim=1).tolist() == [1, 1]


def test_transformer(method):
    transformer, _ = method.networks
    frames, side = 3, 3 * original.patch_size
    inputs = (
        torch.zeros(1, 2 * original.ae_channels + TIME_STRIDE, frames, side, side),
        torch.tensor([1]),
        torch.zeros(1, 2, original.caption_channels),
        torch.tensor([[1, 0]]),
    )
    given = {}
    first_block = transformer.transformer_blocks[0]
    with first_block.register_forward_pre_hook(lambda _, __, options: given.update(options), with_kwargs=True):
        output, layers = record_layers(transformer, *inputs)
    width = original.num_attention_heads * original.attention_head_dim
    patch = (original.patch_size,) * 2
    assert output.shape == (1, original.ae_channels, frames, side, side)
    assert layers.find_all("conv") == [(original.ae_channels, width, patch, patch, (0, 0))] * 3
    assert layers.attention == {(original.num_attention_heads, original.attention_head_dim): 2 * original.num_layers}
    assert layers.find("layer_norm") == {original.norm_eps}
    assert Counter(layers.find_all("activation")) == {"silu": 2, original.activation: 1 + original.num_layers}
    assert given["encoder_attention_mask"].flatten().tolist() == [0, original.mask_bias]

    tables, _ = given["image_rotary_emb"]
    channels = original.attention_head_dim // original.rope_axes
    for (cosines, sines), scale in zip(tables, original.interpolation_scale_thw, strict=True):
        expected_cosines, expected_sines = samplers.embed_sinusoids(2 / scale, channels, original.rope_base).chunk(2)
        assert_close(cosines[2], expected_cosines.repeat(2))
        assert_close(sines[2], expected_sines.repeat(2))


def test_autoencoder_layout(method):
    _, vae = method.networks
    levels = vars(read_original("opensora_plan_layers"))
    attention = vars(read_original("opensora_plan_attention"))
    assert {name: list(getattr(vae.config, name)) for name in levels} == levels
    assert {name: getattr(vae.config, name) for name in attention} == attention
    assert list(vae.config.decoder_resnet_blocks) == original.decoder_resnet_blocks
    assert vae.config.widths == [original.hidden_size * factor for factor in original.hidden_size_mult]
    assert (vae.config.z_channels, vae.config.embed_dim) == (original.z_channels, original.embed_dim)
    assert {len(level.block) for level in vae.encoder.down} == {original.num_res_blocks}
    assert {len(level.block) for level in vae.decoder.up} == {original.num_res_blocks + 1}
    assert vae.loaded_keys == {original.checkpoint_entry}


def test_autoencoder_layers(method):
    _, vae = method.networks
    video = torch.zeros(1, 3, TIME_STRIDE + 1, SPACE_STRIDE, SPACE_STRIDE)
    (latents, _), encoder = record_layers(vae.encode, video)
    decoded, decoder = record_layers(vae.decode, latents)
    assert (latents.shape, decoded.shape) == ((1, original.ae_channels, 2, 1, 1), video.shape)
    norm = (original.vae_norm["groups"], original.vae_norm["eps"])
    for layers in (encoder, decoder):
        assert layers.kernel_sizes == original.kernel_sizes
        assert layers.group_norms == {(*norm, original.vae_activation), (*norm, None)}
        assert len(layers.find_all("activation")) == len(layers.find_all("group_norm")) - 1  # not in the attention
        assert layers.attention == {(1, vae.config.widths[-1]): 1}
    assert encoder.padding == {(tuple(original.downsample_padding), "constant", 0)}
    assert decoder.resizing == {original.upsample_mode}


def test_the_log_variance_is_clamped(method, monkeypatch):
    _, vae = method.networks
    monkeypatch.setattr(vae.encoder, "forward", lambda video: video)
    monkeypatch.setattr(vae.quant_conv, "forward", lambda _: torch.tensor([[0, 0, -math.inf, math.inf]]))
    assert vae.encode(torch.zeros(1, 3, 1, 8, 8))[1].tolist() == [original.logvar_range]
