"""StreamingT2V's streaming stage and the refiner have the constants of the original."""

import math
from types import SimpleNamespace

import numpy as np
import pytest
import torch
from torch.nn.functional import interpolate, pad

from generators.streaming_t2v.blending import random_thresholds
from generators.streaming_t2v.refiner import Refiner
from generators.streaming_t2v.sdedit import SDEdit
from generators.streaming_t2v.streaming import StreamingStage
from generators.streaming_t2v.unet import decode, encode
from tests.parity.published import samplers
from tests.parity.published.empty_hub import SCHEDULER_CONFIG
from tests.parity.published.layers import (
    TORCH_EPS,
    assert_image_autoencoder,
    count_video_attention,
    list_transformer_widths,
    record_layers,
)
from tests.parity.published.originals import read_original
from tests.parity.published.runs import (
    PROMPT,
    SIDE,
    START_FRAMES,
    assert_close,
    assert_same_sampling,
    build_small_method,
    constant_noise,
    generate_chunk,
    sample_latents,
    to_pixels,
)
from tests.parity.published.stand_ins import DECODED_COLOR, NOISE, TOKENIZER_PADDING, Denoiser, EncodedText

original = read_original("streaming_t2v")
modelscope = read_original("modelscope")
open_clip = read_original("open_clip")
refiner = read_original("refiner")

PENULTIMATE_LAYER = open_clip.text_cfg["layers"] - 1

CANVAS = {"canvas_height": 80, "canvas_width": 128}
"""The smallest canvas that is wider than a square frame and suits the refiner's downsampling."""


@pytest.fixture(scope="module")
def method(hub):
    return build_small_method("streaming_t2v", hub, base_height=SIDE, base_width=SIDE, **CANVAS)


@pytest.fixture(scope="module")
def window(hub, method):
    """Generate one window, and return what the networks received."""
    network = method._stage.network
    denoiser = Denoiser(hub.tokenizer)
    prepared = []

    def prepare(text, anchors, frames):
        prepared.append((anchors, frames))
        return SimpleNamespace(text=text)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(network, "prepare", prepare)
        patch.setattr(network, "forward", lambda latents, timestep, given: denoiser(latents, timestep, given.text))
        frames = generate_chunk(method)
    [(anchors, conditioning_frames)] = prepared
    decoded = method._stage.codec.vae.decoded_clip
    return SimpleNamespace(
        frames=frames, denoiser=denoiser, anchors=anchors, conditioning_frames=conditioning_frames[0], decoded=decoded
    )


# -- the streaming stage -----------------------------------------------------------------------------------------------


def test_sampling(window):
    alphas = samplers.scaled_linear_alphas(modelscope.init_beta, modelscope.last_beta, 1000)
    timesteps = list(range(SCHEDULER_CONFIG["steps_offset"], 1000, 1000 // original.num_inference_steps))[::-1]
    expected = samplers.sample_ddim(
        samplers.Guidance(PROMPT, original.negative_prompt, original.guidance_scale),
        samplers.make_noise(original.in_channels, original.video_length, SIDE // 8, SIDE // 8),
        timesteps,
        alphas[[*timesteps, 0]],
        original.eta,
    )
    assert_same_sampling(window.denoiser, expected)
    assert_close(window.decoded, expected.output[:, original.num_control_input_frames :] / modelscope.scale_factor)


def test_prompts(window):
    assert window.denoiser.calls[0].texts == tuple(
        EncodedText(text, original.text_tokens, TOKENIZER_PADDING, PENULTIMATE_LAYER)
        for text in (original.negative_prompt, PROMPT)
    )


def test_the_last_frames_condition_a_window(window):
    assert_close(window.conditioning_frames, to_pixels(START_FRAMES[-original.num_control_input_frames :]))
    assert len(window.frames) == original.video_length - original.num_control_input_frames


def test_the_first_frame_is_the_anchor_and_a_gray_frame_its_negative(method, window):
    anchor = to_pixels(START_FRAMES[: original.num_frame_conditioning])
    frames = torch.cat([torch.zeros_like(anchor), anchor])
    resized = interpolate(
        frames, original.image_size, mode=original.interpolation, align_corners=original.align_corners
    )
    expected = ((resized.movedim(1, -1) + 1) / 2 - torch.tensor(original.mean)) / torch.tensor(original.std)
    assert_close(method._stage.encode_image.model.pixels.movedim(1, -1), expected)
    assert_close(window.anchors[:, 0, 0], expected.mean(dim=(1, 2, 3)))


def test_the_encoders_are_those_of_open_clip(method):
    text = method._stage.encode_text.model.config
    vision = method._stage.encode_image.model.config
    for config, tower in ((text, open_clip.text_cfg), (vision, open_clip.vision_cfg)):
        assert (config.hidden_size, config.intermediate_size) == (tower["width"], tower["width"] * open_clip.mlp_ratio)
        assert (config.hidden_act, config.layer_norm_eps) == (open_clip.activation, TORCH_EPS)
    assert (text.num_attention_heads, text.vocab_size) == (
        open_clip.text_cfg["heads"],
        open_clip.text_cfg["vocab_size"],
    )
    assert open_clip.vision_cfg == {
        "image_size": vision.image_size,
        "layers": vision.num_hidden_layers,
        "width": vision.hidden_size,
        "head_width": vision.hidden_size / vision.num_attention_heads,
        "patch_size": vision.patch_size,
    }
    assert vision.projection_dim == open_clip.embed_dim


def test_autoencoder(method):
    assert_image_autoencoder(method._stage.codec.vae.config, refiner.vae, refiner.vae_norm)


@pytest.mark.slow
def test_unet(method):
    unet = method._stage.network.unet
    context = torch.zeros(1, original.mixed_tokens, original.cross_attention_dim)
    latents = torch.zeros(1, original.in_channels, 2, 8, 8)
    output, layers = record_layers(lambda: decode(unet, encode(unet, latents, torch.tensor(1), context), context))
    widths = list_transformer_widths(original.block_out_channels, original.attention_levels, original.layers_per_block)
    assert output.shape[1] == original.out_channels
    assert layers.attention == count_video_attention(widths, original.attention_head_dim, original.transformer_in_heads)
    assert max(layers.key_lengths) == original.text_tokens
    assert layers.group_norms == {
        (original.norm_num_groups, original.norm_eps, original.act_fn),
        (original.norm_num_groups, refiner.transformer_norm_eps, None),
    }
    assert (layers.activations, layers.find("layer_norm")) == ({original.act_fn, "gelu"}, {TORCH_EPS})
    assert_close(unet.time_proj(torch.tensor([7]))[0], samplers.embed_sinusoids(7, widths[0], refiner.max_period))


@pytest.mark.slow
def test_cam(method):
    network = method._stage.network
    count = original.num_control_input_frames
    embedded, frame_layers = record_layers(network.remember, torch.zeros(1, count, 3, SIDE, SIDE))
    channels = {3, *original.conditioning_embedding_out_channels}
    assert embedded.shape == (count, original.block_out_channels[0], SIDE // 8, SIDE // 8)
    assert {inputs for inputs, *_ in frame_layers.find("conv")} == channels
    assert frame_layers.activations == {original.frame_encoder_activation}

    latents = torch.zeros(1, original.in_channels, original.video_length, SIDE // 8, SIDE // 8)
    text = torch.zeros(1, original.text_tokens, original.cross_attention_dim)
    features, encoder_layers = record_layers(network.cam, latents, torch.tensor(1), text, embedded)
    widths = original.block_out_channels[: original.attention_levels] * original.layers_per_block
    widths.append(original.block_out_channels[-1])
    assert features.num_frames == count
    assert encoder_layers.attention == count_video_attention(
        widths, original.attention_head_dim, original.transformer_in_heads
    )

    _, merger_layers = record_layers(network.injector, features, features)
    merged = [*features.skips, features.middle]
    assert sorted(merger_layers.attention.elements()) == sorted(
        (feature.shape[1] // original.merger_head_dim, original.merger_head_dim) for feature in merged
    )
    assert merger_layers.group_norms == {(original.merger_norm_groups, original.merger_norm_eps, None)}
    assert not merger_layers.activations


def test_apm(method):
    network = method._stage.network
    width = original.cross_attention_dim
    tokens, mlp_layers = record_layers(network.anchor_tokens, torch.zeros(1, 1, open_clip.embed_dim))
    assert tokens.shape == (1, original.expansion_factor, width)
    assert mlp_layers.sequence == [
        ("linear", (open_clip.embed_dim, original.inner_dim)),
        ("activation", original.resampler_activation),
        ("linear", (original.inner_dim, original.expansion_factor * width)),
    ]
    processor = network.unet.mid_block.attentions[0].transformer_blocks[0].attn2.processor
    _, mixing_layers = record_layers(processor.context, torch.zeros(1, original.mixed_tokens, width))
    kernel = original.mixing_kernel
    assert mixing_layers.sequence == [
        ("conv", (original.mixed_tokens, original.text_tokens, (kernel,), (1,), (kernel // 2,))),
        ("layer_norm", TORCH_EPS),
        ("activation", original.gate_activation),
    ]


# -- the refiner -------------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module", params=["streaming_t2v", "first_chunk"])
def built_refiner(request, hub):
    if request.param == "first_chunk":
        return build_small_method("first_chunk", hub, **CANVAS)._refiner
    return request.getfixturevalue("method")._refiner


def compute_noise_levels():
    """Return the refiner's noise level at each training timestep (Hoogeboom et al., arXiv:2301.11093, eq. 4 to 6)."""
    angles = [math.atan(math.exp(-logsnr / 2)) for logsnr in (refiner.logsnr_max, refiner.logsnr_min)]
    shifts = samplers.linspace(math.log(refiner.scale_min), math.log(refiner.scale_max), refiner.n)
    levels = torch.sigmoid(2 * (samplers.linspace(*angles, refiner.n).tan().log() + shifts)).sqrt()
    return levels[0] + (levels - levels[0]) * (1 - levels[0]) / (levels[-1] - levels[0])


def refine_as_published(latents):
    """Return the original's trajectory. It multiplies the noisy latents by the first sigma instead of by 1 / alpha."""
    levels = compute_noise_levels()
    start = refiner.total_noise_levels - 1
    times = start - np.arange(refiner.steps) * refiner.total_noise_levels / (refiner.steps + 1)
    log_sigmas = torch.logit(levels[:-1] ** 2) / 2
    sigmas = np.exp(np.interp(times, np.arange(len(log_sigmas)), log_sigmas)).tolist()
    noisy = (1 - levels[start] ** 2).sqrt() * latents + levels[start] * NOISE
    prompts = (PROMPT + refiner.prompt_suffix, refiner.negative_prompt)
    guidance = samplers.Guidance(*prompts, refiner.guide_scale, refiner.guide_rescale)
    return samplers.sample_dpm_solver_sde(guidance, noisy * sigmas[0], sigmas, list(map(round, times)), levels)


def test_refiner_sampling(hub, built_refiner, monkeypatch):
    denoiser = Denoiser(hub.tokenizer)
    monkeypatch.setattr("generators.streaming_t2v.refiner.encode", lambda unet, *inputs: denoiser(*inputs))
    monkeypatch.setattr("generators.streaming_t2v.refiner.decode", lambda unet, prediction, text: prediction)
    vae = built_refiner.codec.vae
    vae.decoded.clear()
    frames = to_pixels(START_FRAMES[:3])
    side = CANVAS["canvas_height"]
    with constant_noise():
        [refined] = built_refiner.refine(frames, PROMPT, side, side, seed=0)

    margin = (CANVAS["canvas_width"] - side) // 2
    enlarged = interpolate(frames, side, mode="bicubic", antialias=True).clamp(-1, 1)  # the filter of Pillow's resize
    expected = refine_as_published(sample_latents(pad(enlarged, (margin, margin), value=-1)) * refiner.scale_factor)
    assert_same_sampling(denoiser, expected)
    assert_close(vae.decoded_clip, expected.output / refiner.scale_factor)
    assert_close(refined[0, :, 0, 0] * 2 - 1, DECODED_COLOR)
    assert denoiser.calls[0].texts == tuple(
        EncodedText(text, open_clip.text_cfg["context_length"], open_clip.padding_token, PENULTIMATE_LAYER)
        for text in (refiner.negative_prompt, PROMPT + refiner.prompt_suffix)
    )


def test_the_stages_default_to_the_published_settings():
    solver = {
        "start": refiner.total_noise_levels - 1,
        "steps": refiner.steps,
        "guidance_scale": refiner.guide_scale,
        "guidance_rescale": refiner.guide_rescale,
    }
    canvas = dict(zip(("canvas_width", "canvas_height"), refiner.upscale_size, strict=True))
    names = ("num_inference_steps", "eta", "guidance_scale", "negative_prompt")
    for stage, defaults in (
        (SDEdit, solver),
        (Refiner, solver | canvas | {"chunk": refiner.chunk, "overlap": refiner.overlap}),
        (StreamingStage, {name: getattr(original, name) for name in names}),
    ):
        assert {name: getattr(stage, name) for name in defaults} == defaults


def test_only_the_refiners_unet_is_loaded_in_half_precision(built_refiner):
    assert built_refiner.unet.loaded_dtype == getattr(torch, refiner.unet_dtype)
    assert built_refiner.codec.vae.loaded_dtype == built_refiner.encode_text.model.loaded_dtype == torch.float32


def test_refiner_blending(method):
    built = method._refiner
    thresholds = random_thresholds(built.blending, built.overlap, seed=0)
    assert (built.chunk, built.overlap) == (refiner.chunk, refiner.overlap)
    assert {thresholds(step, 0) for step in range(200)} == set(range(refiner.overlap))


def test_refiner_unet(method):
    unet = method._refiner.unet
    text = torch.zeros(1, open_clip.text_cfg["context_length"], refiner.context_dim)
    latents = torch.zeros(1, refiner.in_dim, 2, 10, 8)
    output, layers = record_layers(lambda: decode(unet, encode(unet, latents, torch.tensor(1), text), text))
    levels = [refiner.dim * factor for factor in refiner.dim_mult]
    widths = list_transformer_widths(levels, len(refiner.attn_scales), refiner.num_res_blocks)
    assert output.shape == (1, refiner.out_dim, 2, 10, 8)
    assert layers.attention == count_video_attention(widths, refiner.head_dim, refiner.num_heads)
    assert layers.group_norms == {
        (refiner.norm_groups, TORCH_EPS, "silu"),
        (refiner.norm_groups, refiner.transformer_norm_eps, None),
    }
    assert (layers.activations, layers.resizing) == ({"silu", "gelu"}, {refiner.upsample_mode})
    downsampling = {padding for *_, stride, padding in layers.find("conv") if stride == (2, 2)}
    assert downsampling == {tuple(refiner.downsample_padding)}


def test_the_refiners_upsampling_crops_both_ends(method, monkeypatch):
    [upsampler] = method._refiner.unet.up_blocks[0].upsamplers
    monkeypatch.setattr(upsampler, "conv", torch.nn.Identity())
    rows = upsampler(torch.arange(3.0).reshape(1, 1, 3, 1))[0, 0, :, 0]
    assert rows.tolist() == [0, 0, 1, 1, 2, 2][refiner.cropped_rows : -refiner.cropped_rows]
