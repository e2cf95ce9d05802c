"""Tests of the streaming network: its output at initialization, the effect of its memories, and saving and loading."""

import functools
import importlib
import re
from dataclasses import replace
from pathlib import Path
from typing import get_args

import pytest
import torch
from diffusers import UNet3DConditionModel
from safetensors.torch import load_file, save_file
from torch import Tensor

from bench.studies.gpu_memory.meta_gpu import MetaGpu
from generators.checkpoints import CheckpointError
from generators.components.derived_network import (
    BASE_FINGERPRINT_KEY,
    CONFIG_FILE,
    WEIGHTS_FILE,
    required_base_fingerprint,
)
from generators.streaming_t2v.ablations import add_frame_positions, frame_positions
from generators.streaming_t2v.cam import FrameEncoder, TemporalAttention
from generators.streaming_t2v.loading import new_network, read_network
from generators.streaming_t2v.network import Conditioning, NetworkConfig, ShortTerm, StreamingNetwork
from generators.streaming_t2v.unet import VideoUNetConfig
from generators.weights import MissingWeightsError
from tests.conftest import REPOSITORY

SIZES = NetworkConfig(
    unet=VideoUNetConfig(
        block_out_channels=(16, 32), layers_per_block=1, norm_num_groups=8, attention_head_dim=8, cross_attention_dim=12
    ),
    text_tokens=7,
    image_tokens=3,
    image_width=6,
    anchor_hidden_width=10,
    merger_head_dim=8,
    merger_norm_groups=4,
    frame_encoder_channels=(4, 4, 6, 8),
)


def base_model() -> UNet3DConditionModel:
    torch.manual_seed(0)
    unet = UNet3DConditionModel(
        down_block_types=("CrossAttnDownBlock3D", "DownBlock3D"), up_block_types=("UpBlock3D", "CrossAttnUpBlock3D"),
        block_out_channels=(16, 32), layers_per_block=1, norm_num_groups=8, attention_head_dim=8,
        cross_attention_dim=12,
    ).eval()  # fmt: skip
    for parameter in unet.parameters():  # otherwise the last temporal convolutions are zero
        parameter.data.add_(0.02 * torch.randn_like(parameter))
    return unet


def make_inputs() -> tuple[Tensor, Tensor, dict[str, Tensor]]:
    torch.manual_seed(1)
    conditioning = {
        "text": torch.randn(2, 7, 12),
        "image_embeddings": torch.randn(2, 1, 6),
        "frames": torch.rand(2, 8, 3, 64, 32) * 2 - 1,
    }
    return torch.randn(2, 4, 16, 8, 4), torch.tensor([501, 20]), conditioning


def prepare_conditioning(network: StreamingNetwork, inputs: dict[str, Tensor]) -> Conditioning:
    """Return the conditioning, with latents instead of frames if the network needs them."""
    latents = inputs["frames"][:, :, :1, ::8, ::8].repeat(1, 1, 4, 1, 1)
    return network.prepare(**(inputs | {"frames": latents} if network.reads_latents else inputs))


def perturb_parameters(network: StreamingNetwork) -> StreamingNetwork:
    """Add noise to all parameters, so that zero-initialized layers have an effect."""
    torch.manual_seed(2)
    for parameter in network.parameters():
        parameter.data.add_(0.05 * torch.randn_like(parameter))
    return network.eval()


@pytest.mark.slow
@pytest.mark.parametrize("short_term", get_args(ShortTerm))
@pytest.mark.parametrize("long_term", [True, False])
@torch.no_grad()
def test_initial_output_equals_the_base_model_exactly(short_term: ShortTerm, long_term: bool) -> None:
    unet = base_model()
    config = replace(SIZES, short_term=short_term, long_term=long_term)
    network = new_network(config, unet.state_dict()).eval()
    latents, timestep, conditioning = make_inputs()
    output = network(latents, timestep, prepare_conditioning(network, conditioning))
    assert torch.equal(output, unet(latents, timestep, conditioning["text"]).sample)


@pytest.mark.slow
@pytest.mark.parametrize("short_term", get_args(ShortTerm))
@torch.no_grad()
def test_every_conditioning_input_affects_the_output(short_term: ShortTerm) -> None:
    config = replace(SIZES, short_term=short_term)
    network = perturb_parameters(new_network(config, base_model().state_dict()))
    latents, timestep, conditioning = make_inputs()
    plain = network(latents, timestep, prepare_conditioning(network, conditioning))
    for name, expected in {"text": True, "image_embeddings": True, "frames": short_term != "none"}.items():
        other = prepare_conditioning(network, conditioning | {name: conditioning[name].flip(1) * 0.5})
        changed = not torch.equal(network(latents, timestep, other), plain)
        assert changed == expected, name


@pytest.mark.slow
@torch.no_grad()
def test_non_default_architecture() -> None:
    """Use three levels, non-square latents, several anchor frames and a different window length."""
    unet = VideoUNetConfig(
        block_out_channels=(32, 32, 64), norm_num_groups=16, attention_head_dim=8, cross_attention_dim=48,
    )  # fmt: skip
    config = replace(SIZES, unet=unet, window=10, conditioning_frames=4, merger_head_dim=16, merger_norm_groups=32)
    network = perturb_parameters(StreamingNetwork(config))
    state = network.injector.state_dict()
    assert [len(state[f"skips.{index}.norm.weight"]) for index in range(9)] == list(unet.skip_channels)
    assert unet.skip_channels == (32, 32, 32, 32, 32, 32, 32, 64, 64)
    assert len(VideoUNetConfig().skip_channels) == 12
    prepared = network.prepare(torch.randn(2, 7, 48), torch.randn(2, 3, 6), torch.rand(1, 4, 3, 64, 32))
    out = network(torch.randn(1, 4, 10, 8, 4), torch.tensor(961), prepared)
    assert out.shape == (2, 4, 10, 8, 4)
    assert bool(out.isfinite().all())


@pytest.mark.slow
def test_cam_encoder_does_not_share_storage_with_the_unet() -> None:
    unet = base_model()
    network = new_network(SIZES, unet.state_dict())
    storages = {parameter.data_ptr() for parameter in network.parameters()}
    assert len(storages) == len(list(network.parameters()))
    assert not storages & {parameter.data_ptr() for parameter in unet.parameters()}
    copied = network.cam.encoder.state_dict()
    assert all(torch.equal(value, unet.state_dict()[key]) for key, value in copied.items())


@pytest.mark.slow
def test_save_and_load(tmp_path: Path) -> None:
    network = perturb_parameters(StreamingNetwork(SIZES))
    network.save_pretrained(tmp_path)
    loaded = read_network(tmp_path)
    assert loaded.config == SIZES
    original = network.state_dict()
    assert all(torch.equal(value, original[key]) for key, value in loaded.state_dict().items())
    latents, timestep, conditioning = make_inputs()
    with torch.no_grad():
        prepared = loaded.prepare(**conditioning)
        assert torch.equal(loaded(latents, timestep, prepared), network(latents, timestep, prepared))


def test_the_weights_are_on_the_gpu_only_once_while_they_load(tmp_path: Path) -> None:
    network = StreamingNetwork(SIZES)
    network.save_pretrained(tmp_path)
    with MetaGpu() as gpu:
        read_network(tmp_path, device="meta")
    size = sum(value.nbytes for value in network.state_dict().values())
    assert gpu.peak_bytes <= 2 * size  # The empty network, which is always built on the meta device, counts too.


@pytest.mark.slow
def test_load_error_names_the_mismatched_tensors(tmp_path: Path) -> None:
    StreamingNetwork(SIZES).save_pretrained(tmp_path)
    state = load_file(tmp_path / WEIGHTS_FILE)
    del state["unet.conv_in.bias"]
    state["surprise"] = torch.zeros(1)
    state["unet.conv_out.bias"] = torch.zeros(5)
    save_file(state, tmp_path / WEIGHTS_FILE)
    with pytest.raises(CheckpointError) as error:
        read_network(tmp_path)
    for part in ("1 missing: unet.conv_in.bias", "1 extra: surprise", "unet.conv_out.bias [5] instead of [4]"):
        assert part in str(error.value)


@pytest.mark.slow
@pytest.mark.parametrize("short_term", get_args(ShortTerm))
def test_base_model_tensors_are_not_stored_twice(tmp_path: Path, short_term: ShortTerm) -> None:
    base = {key: value.half().float() for key, value in base_model().state_dict().items()}
    config = replace(SIZES, short_term=short_term)
    network = new_network(config, base)
    for name, parameter in network.named_parameters():  # simulate training: only the memories change
        if not name.startswith("unet.") or ".attn2.processor." in name:
            parameter.data = (parameter + 0.01 * torch.randn_like(parameter)).half().float()
    network.save_pretrained(tmp_path / "whole")
    network.save_pretrained(tmp_path / "small", torch.float16, base)
    stored = load_file(tmp_path / "small" / WEIGHTS_FILE)
    assert not any(key.startswith("unet.up_blocks.0.resnets") for key in stored)
    assert {value.dtype for value in stored.values()} == {torch.float16}
    assert required_base_fingerprint(tmp_path / "small")
    assert not required_base_fingerprint(tmp_path / "whole")
    loaded = read_network(tmp_path / "small", base=base).state_dict()
    assert all(torch.equal(value, loaded[key]) for key, value in network.state_dict().items())


@pytest.mark.slow
def test_missing_or_wrong_base_model_is_rejected(tmp_path: Path) -> None:
    base = base_model().state_dict()
    new_network(SIZES, base).save_pretrained(tmp_path, base=base)
    with pytest.raises(CheckpointError, match="pass the base model as well"):
        read_network(tmp_path)
    other = base | {"conv_out.bias": base["conv_out.bias"] + 1}
    with pytest.raises(CheckpointError, match="was trained from a base model with fingerprint"):
        read_network(tmp_path, base=other)
    state = load_file(tmp_path / WEIGHTS_FILE)
    del state["injector.middle.proj_in.bias"]
    save_file(state, tmp_path / WEIGHTS_FILE, {BASE_FINGERPRINT_KEY: required_base_fingerprint(tmp_path)})
    with pytest.raises(CheckpointError, match=r"with its base model .* 1 missing: injector\.middle\.proj_in\.bias"):
        read_network(tmp_path, base=base)


@pytest.mark.slow
def test_only_the_first_ten_names_are_listed(tmp_path: Path) -> None:
    StreamingNetwork(SIZES).save_pretrained(tmp_path)
    save_file({f"extra.{index:02}": torch.zeros(1) for index in range(12)}, tmp_path / WEIGHTS_FILE)
    with pytest.raises(CheckpointError, match=r"12 extra: .*extra\.09, …") as error:
        read_network(tmp_path)
    assert "extra.10" not in str(error.value)


def test_empty_folder_and_truncated_config_are_rejected(tmp_path: Path) -> None:
    with pytest.raises(MissingWeightsError, match=r"must contain config\.json"):
        read_network(tmp_path)
    StreamingNetwork(SIZES).save_pretrained(tmp_path)
    (tmp_path / CONFIG_FILE).write_text("{")
    with pytest.raises(CheckpointError, match="not a valid configuration"):
        read_network(tmp_path)


@pytest.mark.parametrize(
    ("changes", "message"),
    [({"short_term": "none of these"}, "short_term"), ({"conditioning_frames": 16}, "less than the window length")],
)
def test_invalid_configurations_are_rejected(changes: dict[str, object], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        replace(SIZES, **changes)  # type: ignore[arg-type]


@torch.no_grad()
def test_frame_encoder_preserves_variance_at_initialization() -> None:
    """The input of its zero-initialized last layer varies between frames about as much as the frames do."""
    torch.manual_seed(0)
    encoder = FrameEncoder((8, 16, 32, 64), 32)
    activations: list[Tensor] = []
    encoder.conv_out.register_forward_pre_hook(lambda module, inputs: activations.append(inputs[0]))
    frames = torch.randn(8, 3, 64, 64)
    assert float(encoder(frames).abs().max()) == 0
    assert 0.2 < float(activations[0].std(dim=0).mean()) < 5


@torch.no_grad()
def test_each_frame_attends_to_its_counterpart_at_initialization() -> None:
    """If CAM sees the same frames and the output projection is the identity, each frame attends to itself."""
    torch.manual_seed(0)
    merger = TemporalAttention(32, head_dim=16, norm_groups=8)
    torch.nn.init.eye_(merger.proj_out.weight)
    features = 2 * torch.randn(8, 32, 4, 4)
    attended = merger(features, features, 8, 8) - features
    similar = torch.nn.functional.cosine_similarity(attended[:, None], features[None], dim=2).mean((2, 3))
    assert torch.equal(similar.argmax(dim=1), torch.arange(8))
    assert float(similar.diagonal().min()) > 0.6


@torch.no_grad()
def test_positions_distinguish_similar_frames() -> None:
    """Without positions, the order of the conditioning frames is irrelevant. With them, each frame finds its index."""
    torch.manual_seed(0)
    plain, numbered = (TemporalAttention(32, head_dim=16, norm_groups=8) for _ in range(2))
    add_frame_positions(numbered.attention)
    for merger in (plain, numbered):
        torch.nn.init.eye_(merger.proj_out.weight)
    features = torch.randn(16, 32, 4, 4)
    memory = torch.randn(8, 32, 4, 4)
    torch.testing.assert_close(plain(features, memory.flip(0), 16, 8), plain(features, memory, 16, 8))
    assert not torch.allclose(numbered(features, memory.flip(0), 16, 8), numbered(features, memory, 16, 8), atol=0.1)
    similar_frames = torch.randn(1, 32, 4, 4).repeat(8, 1, 1, 1) + 0.01 * torch.randn(8, 32, 4, 4)
    attended = (numbered(similar_frames, similar_frames, 8, 8) - similar_frames).mean((2, 3))
    positions = frame_positions(torch.zeros(1, 8, 32))
    attended = attended - attended.mean(dim=0)
    positions = positions - positions.mean(dim=0)
    similar = torch.nn.functional.cosine_similarity(attended[:, None], positions[None], dim=2)
    assert torch.equal(similar.argmax(dim=1), torch.arange(8))


@pytest.mark.slow
def test_positions_change_nothing_at_initialization() -> None:
    state = base_model().state_dict()
    (latents, times, conditioning) = make_inputs()
    torch.manual_seed(0)
    plain = new_network(SIZES, state).eval()
    numbered = new_network(replace(SIZES, cam_positions=True), state).eval()
    with torch.no_grad():
        expected = plain(latents, times, plain.prepare(**conditioning))
        assert torch.equal(numbered(latents, times, numbered.prepare(**conditioning)), expected)


def test_names_in_the_documentation_exist() -> None:
    text = (REPOSITORY / "docs" / "studies" / "streaming-t2v.md").read_text(encoding="utf-8")
    table = text.partition("## From the paper to the code")[2].partition("\n## ")[0]
    names = re.findall(r"`(\w+(?:\.\w+)*)`", table)
    assert len(names) > 12
    for name in (name for name in names if not name.startswith("generators")):
        module, *parts = name.split(".")
        assert functools.reduce(getattr, parts, importlib.import_module(f"generators.streaming_t2v.{module}"))


def test_indivisible_attention_sizes_are_rejected() -> None:
    with pytest.raises(ValueError, match="merger_head_dim"):
        StreamingNetwork(replace(SIZES, merger_head_dim=5))
