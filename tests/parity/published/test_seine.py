"""SEINE has the constants of the original."""

import math
from collections import Counter
from types import SimpleNamespace

import pytest
import torch

from baselines.seine.network import ClipGroupNorm, Rotary
from tests.parity.published import samplers
from tests.parity.published.empty_hub import VIT_L_LAYERS
from tests.parity.published.layers import TORCH_EPS, list_transformer_widths, record_layers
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
from tests.parity.published.stand_ins import TOKENIZER_PADDING, Denoiser, EncodedText

original = read_original("seine")

PROMPTS = (PROMPT + original.additional_prompt, original.negative_prompt)


def run_chunk(hub, **changes):
    method = build_small_method("seine", hub, height=SIDE, width=SIDE, **changes)
    denoiser = Denoiser(hub.tokenizer)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(method.parts.unet, "forward", denoiser)
        frames = generate_chunk(method)
    return SimpleNamespace(unet=method.parts.unet, vae=method.parts.vae, denoiser=denoiser, frames=frames)


@pytest.fixture(scope="module")
def run(hub):
    return run_chunk(hub)


def list_steps(count):
    """Return evenly spaced timesteps, their cumulative alphas followed by 1, and the initial noise."""
    timesteps = samplers.linspace(original.diffusion_steps - 1, 0, count).round().int().tolist()
    betas = samplers.linspace(original.beta_start, original.beta_end, original.diffusion_steps)
    alphas = torch.cat([torch.cumprod(1 - betas, dim=0)[timesteps], torch.ones(1)])
    return samplers.make_noise(original.out_channels, original.num_frames, SIDE // 8, SIDE // 8), timesteps, alphas


def test_sampling(run):
    guidance = samplers.Guidance(*PROMPTS, original.cfg_scale)
    expected = samplers.sample_ddpm(guidance, *list_steps(original.num_sampling_steps))
    assert_same_sampling(run.denoiser, expected)
    assert_close(run.vae.decoded_clip, expected.output / original.scale_factor)


def test_optional_ddim_sampling(hub):
    run = run_chunk(hub, sampler="ddim", num_inference_steps=5)
    expected = samplers.sample_ddim(samplers.Guidance(*PROMPTS, original.cfg_scale), *list_steps(5), eta=0)
    assert_same_sampling(run.denoiser, expected)
    assert_close(run.vae.decoded_clip, expected.output / original.scale_factor)


def test_conditioning(run):
    call = run.denoiser.calls[0]
    given = int(original.mask_type.removeprefix("first"))
    masked = original.num_frames - given
    clip = torch.cat([to_pixels(START_FRAMES[-given:]), torch.zeros(masked, 3, SIDE, SIDE)])
    assert len(run.frames) == masked
    assert call.clip[4].mean(dim=(1, 2)).tolist() == [0] * given + [1] * masked
    assert_close(call.clip[5:], sample_latents(clip) * original.scale_factor)
    assert call.texts == tuple(
        EncodedText(text, original.max_length, TOKENIZER_PADDING, VIT_L_LAYERS) for text in PROMPTS
    )


def test_the_averaged_weights_are_loaded(run):
    assert run.unet.loaded_keys == {f"unet.{original.checkpoint_entry}"}


def test_unet(run):
    latents = torch.zeros(1, original.in_channels, original.num_frames, 1, 1)
    text = torch.zeros(1, original.max_length, original.cross_attention_dim)
    output, layers = record_layers(run.unet, latents, torch.tensor([1]), text)
    widths = list_transformer_widths(original.block_out_channels, original.attention_levels, original.layers_per_block)
    heads = original.attention_head_dim
    assert output.shape[1] == original.out_channels
    assert layers.attention == Counter([(heads, width // heads) for width in widths] * 3)  # space, text and time
    assert layers.group_norms == {
        (original.norm_num_groups, original.norm_eps, original.act_fn),
        (original.norm_num_groups, original.transformer_norm_eps, None),
    }
    assert (layers.activations, layers.find("layer_norm")) == ({original.act_fn, "gelu"}, {TORCH_EPS})


def test_only_the_transformers_normalize_each_frame(run):
    norms = [module for module in run.unet.modules() if isinstance(module, torch.nn.GroupNorm)]
    assert {(norm.eps, isinstance(norm, ClipGroupNorm)) for norm in norms} == {
        (original.norm_eps, True),
        (original.transformer_norm_eps, False),
    }


def find_bucket(distance):
    """Return T5's bucket of a distance (Raffel et al., arXiv:1910.10683): exact if it is small, or else logarithmic."""
    per_direction = original.num_buckets // 2
    exact = per_direction // 2
    bucket = abs(distance)
    if bucket >= exact:
        bucket = exact + int(math.log(bucket / exact, original.max_distance / exact) * (per_direction - exact) + 1e-9)
    return bucket + per_direction * (distance > 0)


def test_temporal_positions(run, monkeypatch):
    attention = run.unet.unet.down_blocks[0].attentions[0].transformer_blocks[0].attn_temp
    table = attention.time_rel_pos_bias.relative_attention_bias
    assert table.weight.shape == (original.num_buckets, original.attention_head_dim)
    frequencies = samplers.list_frequencies(original.rotary_channels, read_original("rotary_embedding").theta)
    assert attention.rotary_emb.freqs.shape == frequencies.shape
    assert_close(Rotary(original.rotary_channels).freqs, frequencies)
    monkeypatch.setattr(table, "forward", lambda buckets: buckets[..., None])
    frames = range(original.num_frames)
    [buckets] = attention.time_rel_pos_bias(original.num_frames, "cpu").tolist()
    assert buckets == [[find_bucket(key - query) for key in frames] for query in frames]
