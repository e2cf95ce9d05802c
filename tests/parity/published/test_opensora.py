"""OpenSora has the constants of the original."""

import math
from collections import Counter
from itertools import compress, pairwise
from types import SimpleNamespace

import numpy as np
import pytest
import torch
from diffusers import PixArtAlphaPipeline
from torch.nn.functional import pad

from baselines.opensora.stdit3 import FrameRotary
from tests.parity.published import samplers, stand_ins
from tests.parity.published.empty_hub import T5_LAYERS
from tests.parity.published.layers import TORCH_EPS, assert_image_autoencoder, record_layers
from tests.parity.published.originals import read_original
from tests.parity.published.runs import (
    PROMPT,
    SIDE,
    START_FRAMES,
    assert_close,
    assert_same_sampling,
    build_small_method,
    generate_chunk,
    sample_latents,
    to_pixels,
)
from tests.parity.published.stand_ins import NOISE, NULL_PROMPT, POSTERIOR_STD, TOKENIZER_PADDING, EncodedText

original = read_original("opensora")

FULL_PROMPT = original.score_format.format(prompt=PROMPT, aes=original.aes)
TIME_FACTOR = 2 ** sum(original.temporal_downsample)
SEGMENTS = original.num_frames // original.micro_frame_size
FRONT_PADDING = -original.micro_frame_size % TIME_FACTOR
SHIFT = torch.tensor(original.shift)[:, None, None, None]
SCALE = torch.tensor(original.scale)[:, None, None, None]


@pytest.fixture(scope="module")
def method(hub):
    return build_small_method("opensora", hub)


def encode_in_time(images):
    """Stand in for the temporal encoder: average every four frames, and add the log variance."""
    mean = images.unflatten(2, (-1, TIME_FACTOR)).mean(dim=3)
    return torch.cat([mean, torch.full_like(mean, 2 * math.log(POSTERIOR_STD))], dim=1)


def repeat_in_time(latents):
    return latents.repeat_interleave(TIME_FACTOR, dim=-3)


@pytest.fixture(scope="module")
def run(hub, method):
    transformer, vae = method.networks
    denoiser = stand_ins.Denoiser(hub.tokenizer)
    image_vae = stand_ins.Autoencoder(vae.spatial_vae.module.config)

    def predict(*inputs, x_mask):
        velocity = denoiser(*inputs, x_mask)
        return torch.cat([velocity, torch.full_like(velocity, math.nan)], dim=1)  # The variance must be ignored.

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(transformer, "forward", predict)
        patch.setattr(vae.spatial_vae.module, "encode", image_vae.encode)
        patch.setattr(vae.spatial_vae.module, "decode", image_vae.decode)
        patch.setattr(vae.temporal_vae.encoder, "forward", encode_in_time)
        patch.setattr(vae.temporal_vae.decoder, "forward", repeat_in_time)
        patch.setattr(vae.temporal_vae.quant_conv, "forward", torch.clone)
        patch.setattr(vae.temporal_vae.post_quant_conv, "forward", torch.clone)
        frames = generate_chunk(method)
    return SimpleNamespace(denoiser=denoiser, image_vae=image_vae, frames=frames)


def encode_conditioning():
    """Return the normalized latents of one segment: the first chunk, with its first frame repeated to fill it."""
    repeats = original.micro_frame_size - len(START_FRAMES)
    images = sample_latents(to_pixels(np.concatenate([START_FRAMES[[0] * repeats], START_FRAMES])))
    padded = pad(images * original.image_scale_factor, (0, 0, 0, 0, FRONT_PADDING, 0))
    return (encode_in_time(padded[None])[0, :4] + POSTERIOR_STD * NOISE - SHIFT) / SCALE


def sample_rectified_flow(conditioning):
    """Take Euler steps with the shifted timesteps of Esser et al., arXiv:2403.03206, equation 23."""
    guidance = samplers.Guidance(FULL_PROMPT, NULL_PROMPT, original.cfg_scale)
    latents = samplers.make_noise(original.in_channels, SEGMENTS * original.latents_per_segment, SIDE // 8, SIDE // 8)
    shift = SIDE / original.base_side * math.sqrt(latents.shape[1])
    times = samplers.linspace(1, 0, original.num_sampling_steps + 1)
    times = (shift * times / (1 + (shift - 1) * times)).tolist()
    trajectory = samplers.Trajectory()
    latents[:, : original.condition_frame_length] = conditioning
    for time, next_time in pairwise(times):
        trajectory.record(time * original.num_timesteps, latents)
        latents = latents + (time - next_time) * guidance.predict(latents.shape, time * original.num_timesteps)
        latents[:, : original.condition_frame_length] = conditioning
    trajectory.output = latents
    return trajectory


def test_sampling(run):
    expected = sample_rectified_flow(encode_conditioning())
    assert_same_sampling(run.denoiser, expected)
    new_segments = (expected.output * SCALE + SHIFT).split(original.latents_per_segment, dim=1)[1:]
    images = torch.cat([repeat_in_time(segment)[:, FRONT_PADDING:] for segment in new_segments], dim=1)
    assert_close(run.image_vae.decoded_clip, images / original.image_scale_factor)
    assert len(run.frames) == original.num_frames - original.micro_frame_size
    assert len(run.image_vae.encoded[0]) == len(run.image_vae.decoded[0]) == original.micro_batch_size


def test_conditioning(hub, method, run):
    call = run.denoiser.calls[0]
    text_mask, fps, height, width, generated = call.conditions
    given = original.condition_frame_length
    assert call.texts == (
        EncodedText(FULL_PROMPT, original.model_max_length, TOKENIZER_PADDING, T5_LAYERS),
        EncodedText(NULL_PROMPT, original.model_max_length, 0, 0),
    )
    assert text_mask.tolist() == [[1] + [0] * (original.model_max_length - 1)] * 2
    assert (fps.tolist(), height, width) == ([original.fps] * 2, SIDE, SIDE)
    assert generated.tolist() == [[False] * given + [True] * (SEGMENTS * original.latents_per_segment - given)] * 2
    assert {network.loaded_dtype for network in method.networks} == {getattr(torch, original.dtype)}
    assert hub.t5.loaded_dtype == getattr(torch, original.text_dtype)


def test_prompts_are_cleaned(hub, method, monkeypatch):
    monkeypatch.setattr(PixArtAlphaPipeline, "_clean_caption", lambda _, text: f"clean({text})")
    method.begin(PROMPT)
    assert hub.tokenizer.texts[-1].count("clean(") == original.cleaning_passes


def test_transformer(method):
    transformer, _ = method.networks
    width = original.hidden_size
    inputs = (
        torch.zeros(1, original.in_channels, 2, 4, 4),
        torch.tensor([1]),
        torch.zeros(1, 1, 3, original.caption_channels),
        torch.ones(1, 3),
        torch.tensor([1]),
    )
    output, layers = record_layers(transformer, *inputs, SIDE, SIDE)
    patch = tuple(original.patch_size)
    assert output.shape == (1, 2 * original.in_channels, 2, 4, 4)
    assert layers.find("conv") == {(original.in_channels, width, patch, patch, (0, 0, 0))}
    assert layers.attention == {(original.num_heads, width // original.num_heads): 4 * original.depth}
    assert (width * original.mlp_ratio, width) in layers.find("linear")
    assert (layers.find("layer_norm"), layers.find("rms_norm")) == ({original.norm_eps}, {original.rms_norm_eps})
    # The timestep, the frame rate and the modulation have one activation each, and so do the text and every block.
    assert Counter(layers.find_all("activation")) == {
        original.embedding_activation: 3,
        original.activation: 1 + 2 * original.depth,
    }
    frequencies = samplers.list_frequencies(width // original.num_heads, read_original("rotary_embedding").theta)
    assert transformer.rope.freqs.shape == frequencies.shape
    assert_close(FrameRotary(width // original.num_heads).freqs, frequencies)


@pytest.mark.parametrize("name", ["t_embedder", "fps_embedder"])
def test_sinusoidal_features(method, name, monkeypatch):
    embedder = getattr(method.networks[0], name)
    monkeypatch.setattr(embedder.mlp, "forward", lambda features: features)
    expected = samplers.embed_sinusoids(7, original.frequency_embedding_size, original.max_period)
    assert_close(embedder(torch.tensor([7]))[0], expected)


def test_position_embedding(method):
    transformer, _ = method.networks
    rows, columns = 2, 8
    height, width = 16 * rows, 16 * columns
    tokens, _ = transformer.embed(torch.zeros(1, original.in_channels, 1, 2 * rows, 2 * columns), height, width)
    extent = math.sqrt(rows * columns) * original.input_sq_size / math.sqrt(height * width)
    expected = []
    for position in (extent / columns, extent / rows):  # of the second token in the second row
        cosines, sines = samplers.embed_sinusoids(position, original.hidden_size // 2, original.max_period).chunk(2)
        expected += [sines, cosines]
    assert_close(tokens[0, columns + 1], torch.cat(expected))


def test_image_autoencoder(method):
    config = method.networks[1].spatial_vae.module.config
    assert_image_autoencoder(config, read_original("sdxl").vae, read_original("refiner").vae_norm)


def test_temporal_autoencoder(method):
    vae = method.networks[1].temporal_vae
    images = torch.zeros(1, original.in_out_channels, original.micro_frame_size, 2, 2)
    decoded, layers = record_layers(lambda: vae.decode(vae.encode(images)[0], original.micro_frame_size))
    widths = [original.filters * factor for factor in original.channel_multipliers]
    assert (decoded.shape, layers.kernel_sizes) == (images.shape, original.kernel_sizes)
    assert layers.group_norms == {(original.num_groups, TORCH_EPS, original.vae_activation)}
    # Each half has residual blocks with two norms on every level and in its middle, and a final norm.
    assert len(layers.find_all("group_norm")) == 2 * (2 * original.num_res_blocks * (len(widths) + 1) + 1)
    assert [level[-1].norm2.num_channels for level in vae.encoder.block_res_blocks] == widths
    halved = [inputs for inputs, _, _, stride, _ in layers.find_all("conv") if stride == (2, 1, 1)]
    assert halved == list(compress(widths, original.temporal_downsample))
    assert vae.post_quant_conv.conv.in_channels == original.embed_dim
    # Convolutions are causal: zeros fill the kernel in front, less what the stride skips.
    causal = [(1, 1, 1, 1, 2, 0), (1, 1, 1, 1, 1, 0), (0,) * 6, (0, 0, 0, 0, FRONT_PADDING, 0)]
    assert layers.padding == {(amounts, "constant", 0) for amounts in causal}


def test_the_log_variance_is_clamped(method, monkeypatch):
    vae = method.networks[1].temporal_vae
    monkeypatch.setattr(vae.encoder, "forward", lambda images: images)
    monkeypatch.setattr(vae.quant_conv, "forward", lambda _: torch.tensor([[0, 0, -math.inf, math.inf]]))
    assert vae.encode(torch.zeros(1, 1, 1, 1, 1))[1].tolist() == [original.logvar_range]
