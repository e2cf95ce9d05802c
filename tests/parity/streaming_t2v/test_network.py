"""Compare the streaming network's modules with recorded outputs of the official code."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
import torch
from diffusers import AutoencoderKL, DDIMScheduler
from safetensors.torch import load_file
from torch import Tensor

from generators.checkpoints import load_strict
from generators.components.encoders import LatentCodec, clip_pixels
from generators.streaming_t2v.apm import AnchoredCrossAttention
from generators.streaming_t2v.checkpoint import map_checkpoint
from generators.streaming_t2v.network import NetworkConfig, StreamingNetwork
from generators.streaming_t2v.streaming import StreamingStage
from generators.streaming_t2v.unet import VideoUNetConfig, encode, text_attentions
from tests.conftest import golden_folders
from tests.parity.goldens import relative_error, resize_temporal_parts

FOLDERS = golden_folders("streamingt2v*/unet.safetensors", bundled=False)

# Maximum relative L2 errors of a module's output, the predicted noise, and the latents of a whole window.
MODULE_TOLERANCE = 1e-5
NOISE_TOLERANCE = 1e-4
WINDOW_TOLERANCE = 5e-4


def config_from_meta(meta: dict[str, Any]) -> NetworkConfig:
    """Return the network configuration described by a recording's meta.json."""
    unet = meta["unet"]
    return NetworkConfig(
        unet=VideoUNetConfig(
            block_out_channels=tuple(unet["block_out_channels"]),
            attention_levels=tuple(name.startswith("CrossAttn") for name in unet["down_block_types"]),
            layers_per_block=unet["layers_per_block"],
            norm_num_groups=unet["norm_num_groups"],
            attention_head_dim=unet["attention_head_dim"],
            cross_attention_dim=unet["cross_attention_dim"],
        ),
        window=meta["num_frames"],
        conditioning_frames=meta["num_cam_frames"],
        image_tokens=meta["resampler"]["expansion_factor"],
        image_width=meta["resampler"]["cross_attention_dim"],
        anchor_hidden_width=meta["resampler"]["inner_dim"],
        merger_head_dim=meta["merger_attention_head_dim"],
        merger_norm_groups=meta["merger_norm_groups"],
        frame_encoder_channels=tuple(meta["conditioning_embedding_out_channels"]),
    )


class Golden:
    """One recording: the network with its weights, and its inputs and intermediate outputs."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.meta = json.loads((folder / "meta.json").read_text())["config"]
        self.inputs = load_file(folder / "inputs.safetensors")
        self.intermediates = load_file(folder / "intermediates.safetensors")
        self.eps = load_file(folder / "outputs.safetensors")["eps"]
        official: dict[str, Tensor] = {}
        for name, prefix in (("unet", "base_model"), ("cam", "unet"), ("resampler", "resampler")):
            tensors = load_file(folder / f"{name}.safetensors")
            official |= {f"{prefix}.{key}": tensor for key, tensor in tensors.items()}
        self.network = StreamingNetwork(config_from_meta(self.meta))
        resize_temporal_parts(
            self.network, self.meta["unet"]["attention_head_dim"], self.meta["transformer_in_heads"],
            self.meta["transformer_in_norm_groups"], self.meta["temp_conv_norm_groups"],
        )  # fmt: skip
        self.network.eval()
        load_strict(self.network, map_checkpoint(official)["network"], str(folder))
        self.batch = self.inputs["sample"].shape[0]
        self.frames = self.inputs["controlnet_cond"].unflatten(0, (self.batch, -1))
        self.images = self.inputs["clip_image_embeds"].unflatten(0, (self.batch, -1))
        self.prepared = self.network.prepare(self.inputs["text_tokens"], self.images, self.frames)


@pytest.fixture(scope="module", params=FOLDERS, ids=lambda folder: folder.name)
def golden(request: pytest.FixtureRequest) -> Golden:
    return Golden(request.param)


@torch.no_grad()
def test_image_tokens_and_context(golden: Golden) -> None:
    tokens = golden.prepared.context[:, golden.inputs["text_tokens"].shape[1] :]
    assert relative_error(tokens, golden.intermediates["resampler.image_tokens"]) < MODULE_TOLERANCE
    assert relative_error(golden.prepared.context, golden.inputs["encoder_hidden_states"]) < MODULE_TOLERANCE


@torch.no_grad()
def test_conditional_attention_module(golden: Golden) -> None:
    cam = golden.network.cam
    assert golden.prepared.frames is not None
    assert relative_error(golden.prepared.frames, golden.intermediates["cam.cond_embedding"]) < MODULE_TOLERANCE
    features = cam(
        golden.inputs["sample"], golden.inputs["timestep"], golden.inputs["text_tokens"], golden.prepared.frames
    )
    for index, feature in enumerate(features.skips):
        assert relative_error(feature, golden.intermediates[f"cam.feature.{index}"]) < MODULE_TOLERANCE, index
    assert f"cam.feature.{len(features.skips)}" not in golden.intermediates
    assert relative_error(features.middle, golden.intermediates["cam.feature.mid"]) < MODULE_TOLERANCE


@torch.no_grad()
def test_merged_skip_and_mid_features(golden: Golden) -> None:
    network = golden.network
    intermediates = golden.intermediates
    encoded = encode(network.unet, golden.inputs["sample"], golden.inputs["timestep"], golden.prepared.context)
    for index, skip in enumerate(encoded.skips):
        assert relative_error(skip, intermediates[f"unet.skip_before_merge.{index}"]) < MODULE_TOLERANCE, index
    assert relative_error(encoded.middle, intermediates["unet.mid_before_merge"]) < MODULE_TOLERANCE
    cam = network.cam
    assert golden.prepared.frames is not None
    cam_features = cam(golden.inputs["sample"], golden.inputs["timestep"], golden.prepared.text, golden.prepared.frames)
    merged = network.injector(encoded, cam_features)
    for index, skip in enumerate(merged.skips):
        assert relative_error(skip, intermediates[f"unet.skip_after_merge.{index}"]) < MODULE_TOLERANCE, index
    assert relative_error(merged.middle, intermediates["unet.mid_after_merge"]) < MODULE_TOLERANCE


@torch.no_grad()
def test_projection_block_of_the_first_layer(golden: Golden) -> None:
    name, attention = text_attentions(golden.network.unet)[0]
    assert name.startswith("down_blocks.0.attentions.0")
    block = attention.processor
    assert isinstance(block, AnchoredCrossAttention)
    prefix = "unet.apm.down0_attn0"
    mixed = block.conv(golden.prepared.context)
    assert relative_error(mixed, golden.intermediates[f"{prefix}.conv_out"]) < MODULE_TOLERANCE
    assert relative_error(block.conv_ln(mixed), golden.intermediates[f"{prefix}.mixed"]) < MODULE_TOLERANCE
    assert (
        relative_error(block.context(golden.prepared.context), golden.intermediates[f"{prefix}.context"])
        < MODULE_TOLERANCE
    )
    outputs: list[Tensor] = []
    handle = attention.register_forward_hook(lambda module, args, output: outputs.append(output))
    golden.network(golden.inputs["sample"], golden.inputs["timestep"], golden.prepared)
    handle.remove()
    assert relative_error(outputs[0], golden.intermediates[f"{prefix}.attn2_out"]) < MODULE_TOLERANCE


@torch.no_grad()
def test_predicted_noise(golden: Golden) -> None:
    eps = golden.network(golden.inputs["sample"], golden.inputs["timestep"], golden.prepared)
    assert relative_error(eps, golden.eps) < NOISE_TOLERANCE


@torch.no_grad()
def test_sharing_the_clip_between_guidance_branches_changes_nothing(golden: Golden) -> None:
    """One clip with two prompts gives the same result as the duplicated clip, so sharing the first layers is exact."""
    inputs = golden.inputs
    one = inputs["sample"][:1]
    text = inputs["text_tokens"]
    shared = golden.network.prepare(text, golden.images, golden.frames[:1])
    doubled = golden.network.prepare(text, golden.images, golden.frames[:1].repeat(2, 1, 1, 1, 1))
    batched = golden.network(one, inputs["timestep"], shared)
    separate = golden.network(one.repeat(2, 1, 1, 1, 1), inputs["timestep"], doubled)
    assert relative_error(batched, separate) < MODULE_TOLERANCE


@pytest.mark.parametrize("folder", FOLDERS, ids=lambda folder: folder.name)
def test_clip_preprocessing(folder: Path) -> None:
    recorded = load_file(folder / "clip_preprocess.safetensors")
    pixels = clip_pixels(recorded["frame_u8"].float() / 127.5 - 1, 224)
    assert relative_error(pixels, recorded["preprocessed"]) < MODULE_TOLERANCE
    gray = clip_pixels(torch.zeros(1, 3, 256, 256), 224)
    expected = recorded["preprocessed_zeros_per_channel"][None, :, None, None].expand_as(gray)
    assert relative_error(gray, expected) < MODULE_TOLERANCE


def official_scheduler() -> DDIMScheduler:
    """Return a DDIM scheduler with the base model's noise schedule.

    Source: ali-vilab/text-to-video-ms-1.7b, scheduler/scheduler_config.json.
    """
    return DDIMScheduler(
        num_train_timesteps=1000, beta_start=0.00085, beta_end=0.012, beta_schedule="scaled_linear",
        clip_sample=False, set_alpha_to_one=False, steps_offset=1, timestep_spacing="leading",
        prediction_type="epsilon",
    )  # fmt: skip


@torch.no_grad()
def test_one_window_with_the_recorded_noise(golden: Golden) -> None:
    recorded = load_file(golden.folder / "ar_step.safetensors")
    meta = json.loads((golden.folder / "meta.json").read_text())["ar_step"]
    text = torch.cat([recorded["negative_prompt_embeds"], recorded["prompt_embeds"]])
    images = torch.cat([recorded["clip_image_embeds_zeros"], recorded["clip_image_embeds_anchor"]])[:, None]
    prepared = golden.network.prepare(text, images, recorded["controlnet_cond"])
    noises = iter([recorded["init_noise"], *recorded["step_noise"]])
    stage = StreamingStage(
        golden.network, official_scheduler(), LatentCodec(AutoencoderKL()), encode_text=Mock(),
        num_inference_steps=meta["steps"], eta=meta["eta"], guidance_scale=meta["guidance"],
    )  # fmt: skip
    torch.testing.assert_close(stage.scheduler.alphas_cumprod, recorded["alphas_cumprod"])
    latents = stage.denoise(prepared, tuple(recorded["init_noise"].shape), lambda shape: next(noises).reshape(shape))
    assert next(noises, None) is None
    assert stage.scheduler.timesteps.tolist() == recorded["timesteps"].tolist()
    assert relative_error(latents[0], recorded["latents_per_step"][-1]) < WINDOW_TOLERANCE
