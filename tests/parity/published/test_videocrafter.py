"""DynamiCrafter and FreeNoise, which are both built on VideoCrafter, have the constants of the originals."""

from types import SimpleNamespace

import pytest
import torch
from diffusers.models.attention_processor import Attention
from diffusers.pipelines.stable_video_diffusion.pipeline_stable_video_diffusion import _resize_with_antialiasing

from baselines.freenoise.noise_and_windows import WindowedAttention
from generators.api import InitialChunk
from tests.parity.published import samplers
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
    generate_chunk,
    make_request,
    sample_latents,
    to_pixels,
)
from tests.parity.published.stand_ins import Denoiser, EncodedText

dynamicrafter = read_original("dynamicrafter")
freenoise = read_original("freenoise")
open_clip = read_original("open_clip")

TEXT_TOKENS = open_clip.text_cfg["context_length"]

FREENOISE_FRAMES = 24


def run_chunk(hub, name, num_frames):
    method = build_small_method(name, hub, height=SIDE, width=SIDE)
    denoiser = Denoiser(hub.tokenizer)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(method.parts.unet, "forward", denoiser)
        if method.parts.image_projection is not None:
            patch.setattr(method.parts.image_projection, "forward", lambda patches: patches)
        frames = generate_chunk(method, num_frames)
    parts = method.parts
    return SimpleNamespace(method=method, parts=parts, denoiser=denoiser, frames=frames, decoded=parts.vae.decoded_clip)


@pytest.fixture(scope="module")
def dynamicrafter_run(hub):
    return run_chunk(hub, "dynamicrafter_xl", 240)


@pytest.fixture(scope="module")
def freenoise_run(hub):
    return run_chunk(hub, "freenoise", FREENOISE_FRAMES)


def list_latent_scales(first, last, turning_step, count):
    """Return the scale of the clean latents at each timestep: it falls linearly, and then stays constant."""
    return torch.cat(
        [samplers.linspace(first, last, turning_step), samplers.linspace(last, last, count - turning_step)]
    )


def assert_unet(unet, original, conditions, attention_per_transformer):
    """Check the layers of a forward pass on 16 frames, and return them."""
    latents = torch.zeros(1, original.in_channels, 16, 1, 1)
    text = torch.zeros(1, TEXT_TOKENS, original.context_dim)
    features = []
    with unet.unet.time_embedding.register_forward_pre_hook(lambda _, inputs: features.extend(inputs)):
        output, layers = record_layers(unet, latents, torch.tensor([7]), text, *conditions, torch.tensor([3]))
    levels = [original.model_channels * factor for factor in original.channel_mult]
    widths = list_transformer_widths(levels, len(original.attention_resolutions), original.num_res_blocks)
    assert output.shape[1] == original.out_channels
    assert layers.attention == count_video_attention(
        widths, original.num_head_channels, original.init_attn_heads, attention_per_transformer
    )
    assert layers.group_norms == {
        (original.norm_groups, TORCH_EPS, "silu"),
        (original.norm_groups, original.transformer_norm_eps, None),
    }
    assert (layers.activations, layers.find("layer_norm")) == ({"silu", "gelu"}, {TORCH_EPS})
    for actual, value in zip(features, (7, 3), strict=True):  # the timestep and the frame rate
        assert_close(actual[0], samplers.embed_sinusoids(value, original.model_channels, original.max_period))
    return layers


@pytest.mark.parametrize("name", ["dynamicrafter", "freenoise"])
def test_prompts_and_autoencoder(request, name):
    run, original = request.getfixturevalue(f"{name}_run"), read_original(name)
    layers = open_clip.text_cfg["layers"] - (original.layer == "penultimate")
    assert run.denoiser.calls[0].texts == tuple(
        EncodedText(text, TEXT_TOKENS, open_clip.padding_token, layers) for text in (PROMPT, "")
    )
    assert_image_autoencoder(run.parts.vae.config, original.vae, read_original("refiner").vae_norm)


# -- DynamiCrafter -----------------------------------------------------------------------------------------------------


def test_dynamicrafter_sampling(dynamicrafter_run):
    original, count = dynamicrafter, dynamicrafter.timesteps
    assert (original.timestep_spacing, original.rescale_betas_zero_snr) == ("uniform_trailing", True)
    timesteps = list(range(count - 1, 0, -count // original.ddim_steps))
    alphas = samplers.scaled_linear_alphas(original.linear_start, original.linear_end, count)
    scales = list_latent_scales(1, original.base_scale, original.turning_step, count)
    expected = samplers.sample_ddim(
        samplers.Guidance(PROMPT, "", original.unconditional_guidance_scale, original.guidance_rescale),
        samplers.make_noise(original.out_channels, original.video_length, SIDE // 8, SIDE // 8),
        timesteps,
        samplers.with_zero_terminal_snr(alphas)[[*timesteps, 0]],
        original.ddim_eta,
        predicts_velocity=original.parameterization == "v",
        scales=scales[[*timesteps, timesteps[-1]]],  # The last step keeps its scale.
    )
    assert_same_sampling(dynamicrafter_run.denoiser, expected)
    assert_close(dynamicrafter_run.decoded, expected.output / original.scale_factor)
    assert all(len(batch) == 1 for batch in dynamicrafter_run.parts.vae.decoded) == original.perframe_ae


def test_dynamicrafter_conditioning(dynamicrafter_run):
    original = dynamicrafter
    call = dynamicrafter_run.denoiser.calls[0]
    image_tokens, fps = call.conditions
    frame = to_pixels(START_FRAMES[-1:])
    assert len(dynamicrafter_run.frames) == original.video_length - 1
    assert fps.tolist() == [original.frame_stride] * 2
    assert_close(call.clip[4:], sample_latents(frame).repeat(1, original.video_length, 1, 1) * original.scale_factor)

    # diffusers' function has the same filter as kornia's, which the original calls.
    resized = _resize_with_antialiasing(torch.cat([frame, torch.zeros_like(frame)]), (original.image_size,) * 2)
    pixels = ((resized.movedim(1, -1) + 1) / 2 - torch.tensor(original.mean)) / torch.tensor(original.std)
    assert_close(dynamicrafter_run.parts.image_encoder.pixels.movedim(1, -1), pixels)
    assert_close(image_tokens[:, 0, 0], pixels.mean(dim=(1, 2, 3)))


@pytest.mark.slow
def test_dynamicrafter_unet(dynamicrafter_run):
    unet, resampler = dynamicrafter_run.parts.unet, dynamicrafter.resampler
    image_tokens = torch.zeros(1, resampler["num_queries"] * resampler["video_length"], resampler["output_dim"])
    layers = assert_unet(unet, dynamicrafter, [image_tokens], attention_per_transformer=5)
    assert max(layers.key_lengths) == dynamicrafter.text_context_len
    assert unet.default_fps == dynamicrafter.default_fs


def test_dynamicrafter_adds_the_attention_to_the_image_to_that_to_the_text(dynamicrafter_run, monkeypatch):
    attention = dynamicrafter_run.parts.unet.unet.mid_block.attentions[0].transformer_blocks[0].attn2
    width = attention.inner_dim
    monkeypatch.setattr(attention.to_v, "forward", lambda text: torch.full((*text.shape[:2], width), 3.0))
    monkeypatch.setattr(attention.processor.to_v_ip, "forward", lambda image: torch.ones(*image.shape[:2], width))
    monkeypatch.setattr(attention.to_out[0], "forward", lambda states: states)
    tokens = dynamicrafter.text_context_len + dynamicrafter.resampler["num_queries"]
    output = attention(torch.zeros(1, 1, width), torch.zeros(1, tokens, dynamicrafter.context_dim))
    assert_close(output.mean(), 3 + dynamicrafter.image_cross_attention_scale)


def test_dynamicrafter_resampler(dynamicrafter_run):
    original = SimpleNamespace(**dynamicrafter.resampler)
    output, layers = record_layers(dynamicrafter_run.parts.image_projection, torch.zeros(1, 5, original.embedding_dim))
    assert output.shape == (1, original.num_queries * original.video_length, original.output_dim)
    assert layers.attention == {(original.heads, original.dim_head): original.depth}
    assert (original.dim, original.dim * original.ff_mult) in layers.find("linear")
    assert (layers.activations, layers.find("layer_norm")) == ({dynamicrafter.resampler_activation}, {TORCH_EPS})


# -- FreeNoise ---------------------------------------------------------------------------------------------------------


def test_freenoise_sampling(freenoise_run):
    original, count = freenoise, freenoise.timesteps
    timesteps = list(range(1, count, count // original.ddim_steps))[::-1]
    expected = samplers.sample_ddim(
        samplers.Guidance(PROMPT, "", original.unconditional_guidance_scale),
        samplers.make_noise(original.in_channels, FREENOISE_FRAMES, SIDE // 8, SIDE // 8),
        timesteps,
        samplers.scaled_linear_alphas(original.linear_start, original.linear_end, count)[[*timesteps, 0]],
        original.ddim_eta,
        predicts_velocity=original.parameterization == "v",
        scales=list_latent_scales(original.scale_a, original.scale_b, original.mid_step, count)[[*timesteps, 0]],
    )
    assert_same_sampling(freenoise_run.denoiser, expected)
    assert_close(freenoise_run.decoded, expected.output / original.scale_factor)
    assert freenoise_run.denoiser.calls[0].conditions[0].tolist() == [original.fps] * 2


def test_freenoise_shuffles_the_noise_of_each_stride_one_window_later(hub, freenoise_run, monkeypatch):
    denoiser = Denoiser(hub.tokenizer)
    monkeypatch.setattr(freenoise_run.parts.unet, "forward", denoiser)
    next(freenoise_run.method.generate(make_request(FREENOISE_FRAMES), InitialChunk(START_FRAMES, START_FRAMES)))
    noise = denoiser.calls[0].clip[0, :, 0, 0]
    earlier, later = noise[: -freenoise.window_size], noise[freenoise.window_size :]
    assert len(set(noise.tolist())) == freenoise.window_size
    assert not torch.equal(earlier, later)
    assert torch.equal(*(part.reshape(-1, freenoise.window_stride).sort().values for part in (earlier, later)))


@pytest.mark.slow
def test_freenoise_unet(freenoise_run):
    assert_unet(freenoise_run.parts.unet, freenoise, [], attention_per_transformer=4)


def test_freenoise_blends_windows_in_every_temporal_attention(freenoise_run):
    window, stride = freenoise.window_size, freenoise.window_stride
    processors = [WindowedAttention()] + [
        module.processor
        for name, module in freenoise_run.parts.unet.named_modules()
        if isinstance(module, Attention) and ".attentions." not in name
    ]
    assert {(type(one), one.window, one.stride) for one in processors} == {(WindowedAttention, window, stride)}

    # With queries of zero, each of the two windows returns the mean of its frames' indices.
    indices = torch.arange(window + stride, dtype=torch.float32)
    identity = torch.nn.Identity()
    layer = SimpleNamespace(heads=1, to_q=torch.zeros_like, to_k=identity, to_v=identity, to_out=[identity])
    weights = torch.tensor([freenoise.window_weights + [0] * stride, [0] * stride + freenoise.window_weights])
    means = torch.stack([indices[:window].mean(), indices[stride:].mean()])
    assert_close(processors[0](layer, indices[None, :, None]).flatten(), means @ (weights / weights.sum(dim=0)))
