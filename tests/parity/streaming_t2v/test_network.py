"""Compare the streaming network's modules with recorded outputs of the official code."""

from typing import Any
from unittest.mock import Mock

import pytest
import torch
from diffusers import AutoencoderKL, DDIMScheduler

from generators.checkpoints import load_strict
from generators.components.encoders import LatentCodec, clip_pixels
from generators.streaming_t2v.apm import AnchoredCrossAttention
from generators.streaming_t2v.checkpoint import map_checkpoint
from generators.streaming_t2v.network import Conditioning, NetworkConfig, StreamingNetwork
from generators.streaming_t2v.streaming import StreamingStage
from generators.streaming_t2v.unet import VideoUNetConfig, encode, text_attentions
from tests.parity.goldens import SeededGolden, assert_near, inputs_and_outputs


def network_config(sizes: dict[str, Any]) -> NetworkConfig:
    """Return the configuration of the recording. All other sizes keep our defaults, which must be the official ones."""
    return NetworkConfig(
        unet=VideoUNetConfig(
            block_out_channels=tuple(sizes["block_out_channels"]),
            attention_levels=tuple(name.startswith("CrossAttn") for name in sizes["down_block_types"]),
            attention_head_dim=sizes["attention_head_dim"],
        ),
        anchor_hidden_width=sizes["resampler_inner_dim"],
        frame_encoder_channels=tuple(sizes["conditioning_embedding_out_channels"]),
    )


@pytest.fixture(scope="module")
def golden() -> SeededGolden:
    return SeededGolden("streaming_t2v")


@pytest.fixture(scope="module")
def network(golden: SeededGolden) -> StreamingNetwork:
    network = StreamingNetwork(network_config(golden.constructor)).eval()
    load_strict(network, map_checkpoint(golden.weights())["network"], str(golden.folder))
    return network


@pytest.fixture(scope="module")
def conditioning(golden: SeededGolden, network: StreamingNetwork) -> Conditioning:
    io = golden.io
    with torch.no_grad():
        return network.prepare(io["text_tokens"], io["image_embeddings"], io["conditioning_frames"])


def test_image_tokens_and_context(golden: SeededGolden, conditioning: Conditioning) -> None:
    text = golden.io["text_tokens"]
    text_tokens, image_tokens = conditioning.context.tensor_split([text.shape[1]], dim=1)
    assert torch.equal(text_tokens, text)
    golden.check("resampler.image_tokens", image_tokens)


@torch.no_grad()
def test_conditional_attention_module(
    golden: SeededGolden, network: StreamingNetwork, conditioning: Conditioning
) -> None:
    golden.check("cam.cond_embedding", conditioning.frames)
    features = network.cam(golden.io["sample"], golden.io["timestep"], conditioning.text, conditioning.frames)
    for index, feature in enumerate(features.skips):
        golden.check(f"cam.feature.{index}", feature)
    assert f"cam.feature.{len(features.skips)}" not in golden.io
    golden.check("cam.feature.mid", features.middle)


@torch.no_grad()
def test_merged_skip_and_mid_features(
    golden: SeededGolden, network: StreamingNetwork, conditioning: Conditioning
) -> None:
    sample, timestep = golden.io["sample"], golden.io["timestep"]
    encoded = encode(network.unet, sample, timestep, conditioning.context)
    for index, skip in enumerate(encoded.skips):
        golden.check(f"unet.skip_before_merge.{index}", skip)
    golden.check("unet.mid_before_merge", encoded.middle)
    merged = network.injector(encoded, network.cam(sample, timestep, conditioning.text, conditioning.frames))
    for index, skip in enumerate(merged.skips):
        golden.check(f"unet.skip_after_merge.{index}", skip)
    golden.check("unet.mid_after_merge", merged.middle)


@torch.no_grad()
def test_projection_block_of_the_first_layer(
    golden: SeededGolden, network: StreamingNetwork, conditioning: Conditioning
) -> None:
    name, attention = text_attentions(network.unet)[0]
    assert name.startswith("down_blocks.0.attentions.0")
    block = attention.processor
    assert isinstance(block, AnchoredCrossAttention)
    prefix = "unet.apm.down0_attn0"
    mixed = block.conv(conditioning.context)
    golden.check(f"{prefix}.conv_out", mixed)
    golden.check(f"{prefix}.mixed", block.conv_ln(mixed))
    golden.check(f"{prefix}.context", block.context(conditioning.context))
    calls: dict[str, tuple[Any, Any]] = {}
    with inputs_and_outputs({"attention": attention}, calls):
        encode(network.unet, golden.io["sample"], golden.io["timestep"], conditioning.context)
    _, output = calls["attention"]
    golden.check(f"{prefix}.attn2_out", output)


@pytest.mark.slow
@torch.no_grad()
def test_predicted_noise(golden: SeededGolden, network: StreamingNetwork, conditioning: Conditioning) -> None:
    eps = network(golden.io["sample"], golden.io["timestep"], conditioning)
    assert_near(eps, golden.io["eps"], golden.config["tolerance"]["predicted_noise"])


@pytest.mark.slow
@torch.no_grad()
def test_sharing_the_clip_between_guidance_branches_changes_nothing(
    golden: SeededGolden, network: StreamingNetwork
) -> None:
    """One clip with two prompts gives the same result as the duplicated clip, so sharing the first layers is exact."""
    io = golden.io
    clip, frames = io["sample"][:1], io["conditioning_frames"][:1]
    shared = network.prepare(io["text_tokens"], io["image_embeddings"], frames)
    doubled = network.prepare(io["text_tokens"], io["image_embeddings"], frames.repeat(2, 1, 1, 1, 1))
    batched = network(clip, io["timestep"], shared)
    separate = network(clip.repeat(2, 1, 1, 1, 1), io["timestep"], doubled)
    assert_near(batched, separate, golden.limit)


def test_clip_preprocessing(golden: SeededGolden) -> None:
    frame = golden.io["clip.frame"]
    golden.check("clip.preprocessed", clip_pixels(frame, 224))
    golden.check("clip.preprocessed_zeros", clip_pixels(torch.zeros_like(frame), 224))


def official_scheduler() -> DDIMScheduler:
    """Return a DDIM scheduler with the base model's noise schedule.

    Source: ali-vilab/text-to-video-ms-1.7b, scheduler/scheduler_config.json.
    """
    return DDIMScheduler(
        num_train_timesteps=1000, beta_start=0.00085, beta_end=0.012, beta_schedule="scaled_linear",
        clip_sample=False, set_alpha_to_one=False, steps_offset=1, timestep_spacing="leading",
        prediction_type="epsilon",
    )  # fmt: skip


@pytest.mark.slow
@torch.no_grad()
def test_one_window_of_the_official_pipeline(golden: SeededGolden, network: StreamingNetwork) -> None:
    """The first text and image embeddings are the unconditional branch, and the first sample is the initial noise."""
    io = golden.io
    conditioning = network.prepare(io["text_tokens"], io["image_embeddings"], io["conditioning_frames"][:1])
    initial_noise = io["sample"][:1]
    noises = iter([initial_noise, *io["window.step_noise"]])
    stage = StreamingStage(
        network, official_scheduler(), LatentCodec(AutoencoderKL()), encode_text=Mock(), **golden.config["window"]
    )
    torch.testing.assert_close(stage.scheduler.alphas_cumprod, io["window.alphas_cumprod"])
    latents = stage.denoise(conditioning, tuple(initial_noise.shape), lambda shape: next(noises).reshape(shape))
    assert next(noises, None) is None
    assert stage.scheduler.timesteps.tolist() == io["window.timesteps"].tolist()
    assert_near(latents, io["window.latents"], golden.config["tolerance"]["window"])
