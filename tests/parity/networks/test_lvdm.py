"""VideoCrafter2, FreeNoise and DynamiCrafter match the outputs of their official implementations."""

import copy

import pytest
import torch
from safetensors.torch import load_file

from baselines.dynamicrafter_xl.network import DynamiCrafterUNet
from baselines.dynamicrafter_xl.resampler import Resampler, convert_resampler_keys
from baselines.freenoise.noise_and_windows import enable_windowed_attention, reschedule_noise
from baselines.networks.videocrafter import VideoCrafterUNet, convert_videocrafter_keys
from tests.parity.goldens import Golden, SeededGolden, capture_outputs


def lvdm_arguments(constructor: dict[str, object]) -> dict[str, object]:
    levels = constructor["channel_mult"]
    return {
        "block_out_channels": tuple(constructor["model_channels"] * factor for factor in levels),
        "attention_levels": tuple(2**level in constructor["attention_resolutions"] for level in range(len(levels))),
        "layers_per_block": constructor["num_res_blocks"],
        "cross_attention_dim": constructor["context_dim"],
        "head_channels": constructor["num_head_channels"],
    }


@pytest.fixture(scope="module")
def videocrafter() -> VideoCrafterUNet:
    golden = SeededGolden("videocrafter2")
    network = VideoCrafterUNet(**lvdm_arguments(golden.constructor)).eval()
    network.load_state_dict(convert_videocrafter_keys(golden.weights()))
    return network


@torch.no_grad()
def test_videocrafter2(videocrafter: VideoCrafterUNet) -> None:
    golden = SeededGolden("videocrafter2")
    unet, has_attention = videocrafter.unet, lvdm_arguments(golden.constructor)["attention_levels"]
    finest, coarsest = unet.down_blocks[0], unet.up_blocks[0]
    outputs = capture_outputs(
        {
            "mid.time_and_fps_embedding_mlp_out": unet.time_embedding.time,
            "mid.initial_temporal_transformer": unet.transformer_in,
            "mid.input_block_1": (finest.temp_attentions if has_attention[0] else finest.temp_convs)[0],
            "mid.middle_block": unet.mid_block,
            "mid.output_block_0": (coarsest.temp_attentions if has_attention[-1] else coarsest.temp_convs)[0],
        }
    )
    io = golden.io
    golden.check("out", videocrafter(io["x"], io["timesteps"], io["context"], io["fps"]))
    for name in sorted(golden.intermediate_names()):
        golden.check(name, outputs[name])


@pytest.mark.slow
@torch.no_grad()
def test_freenoise_windows(videocrafter: VideoCrafterUNet) -> None:
    golden = SeededGolden("freenoise")
    network = copy.deepcopy(videocrafter)
    io = golden.io
    golden.check("out_without_windows", network(io["x"], io["timesteps"], io["context"], io["fps"]))
    enable_windowed_attention(network, golden.config["window"], golden.config["stride"])
    outputs = capture_outputs(
        {
            "mid.initial_temporal_transformer": network.unet.transformer_in,
            "mid.middle_block": network.unet.mid_block,
        }
    )
    outputs["out"] = network(io["x"], io["timesteps"], io["context"], io["fps"])
    for name, ours in outputs.items():
        golden.check(name, ours)


def test_freenoise_noise_rescheduling_is_exact() -> None:
    golden = Golden("freenoise", required_file="noise_rescheduling.safetensors")
    noise = load_file(golden.folder / "noise_rescheduling.safetensors")
    ours = reschedule_noise(noise["noise"], noise["shuffled_indices"], golden.config["window"])
    assert torch.equal(ours, noise["rescheduled"])


@pytest.mark.slow
@torch.no_grad()
def test_dynamicrafter() -> None:
    golden = SeededGolden("dynamicrafter")
    network = DynamiCrafterUNet(
        **lvdm_arguments(golden.constructor), default_fps=golden.constructor["default_fs"]
    ).eval()
    network.load_state_dict(convert_videocrafter_keys(golden.weights()))
    outputs = capture_outputs(
        {
            "mid.time_and_fps_embedding_mlp_out": network.unet.time_embedding.time,
            "mid.middle_block": network.unet.mid_block,
        }
    )
    io = golden.io
    text, image = io["context"].tensor_split([77], dim=1)
    out = network(io["x"], io["timesteps"], text, image, io["fs"])
    for name, ours in {**outputs, "out": out}.items():
        golden.check(name, ours)
    shared = network(io["x"], io["timesteps"], text, image[:, :16], io["fs"])
    golden.check("out_shared_image_tokens", shared)
    golden.check("out_default_fs", network(io["x"], io["timesteps"], text, image))


@torch.no_grad()
def test_dynamicrafter_resampler() -> None:
    golden = Golden("dynamicrafter_resampler")
    sizes = golden.constructor
    network = Resampler(
        width=sizes["dim"],
        depth=sizes["depth"],
        head_channels=sizes["dim_head"],
        heads=sizes["heads"],
        frame_tokens=sizes["num_queries"],
        num_frames=sizes["video_length"],
        image_width=sizes["embedding_dim"],
        context_width=sizes["output_dim"],
    ).eval()
    network.load_state_dict(convert_resampler_keys(golden.weights()))
    projection = network.projection
    outputs = capture_outputs({"mid.proj_in": projection.proj_in, "mid.layer0_attention": projection.layers[0].attn})
    golden.check("image_tokens", network(golden.io["clip_tokens"]))
    for name, ours in outputs.items():
        golden.check(name, ours)
