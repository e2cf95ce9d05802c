"""Tests of reading and converting official checkpoints: hashes, corrupt files, unsafe pickles and tensor names."""

import hashlib
import os
from argparse import Namespace
from collections import OrderedDict
from pathlib import Path

import pytest
import torch
from diffusers import UNet3DConditionModel

from generators.checkpoints import CheckpointError
from generators.components.lvdm_keys import convert_lvdm_keys
from generators.streaming_t2v import checkpoint
from generators.streaming_t2v.checkpoint import convert_refiner, convert_streaming, map_checkpoint, read_pickle
from generators.streaming_t2v.loading import read_network
from generators.streaming_t2v.network import NetworkConfig, StreamingNetwork
from generators.streaming_t2v.unet import VideoUNetConfig
from tests.mock_hub.checkpoints import lvdm_name, to_streaming_t2v_names
from tests.support.models.tiny_networks import tiny_unet


def write_checkpoint(path: Path, state: object) -> Path:
    torch.save({"state_dict": state}, path)
    return path


def test_read_pickle_returns_the_tensors(tmp_path: Path) -> None:
    file = write_checkpoint(tmp_path / "a.ckpt", OrderedDict(a=torch.arange(3)))
    digest = hashlib.sha256(file.read_bytes()).hexdigest()
    assert torch.equal(read_pickle(file, digest.upper())["a"], torch.arange(3))


def test_state_dict_may_be_at_the_top_level(tmp_path: Path) -> None:
    torch.save({"a": torch.arange(3)}, tmp_path / "a.pth")
    assert torch.equal(read_pickle(tmp_path / "a.pth")["a"], torch.arange(3))


def test_trainer_state_is_ignored(tmp_path: Path) -> None:
    settings = Namespace(folder=Path("runs"), steps=[1, 2])
    trainer_state = {
        "hyper_parameters": settings,
        "callbacks": {Path: {"best": 1.0}},
        "optimizer_states": [torch.ones(1)],
    }
    torch.save({"state_dict": {"a": torch.arange(3)}, **trainer_state}, tmp_path / "a.ckpt")
    assert torch.equal(read_pickle(tmp_path / "a.ckpt")["a"], torch.arange(3))


def test_invalid_files_are_rejected(tmp_path: Path) -> None:
    with pytest.raises(CheckpointError, match="does not exist"):
        read_pickle(tmp_path / "none.ckpt")
    good = write_checkpoint(tmp_path / "good.ckpt", {"a": torch.zeros(2)})
    with pytest.raises(CheckpointError, match=r"has SHA-256 .* not 00ff"):
        read_pickle(good, "00ff")
    corrupt = tmp_path / "torn.ckpt"
    corrupt.write_bytes(good.read_bytes()[:-200])
    with pytest.raises(CheckpointError, match="corrupt"):
        read_pickle(corrupt)
    (tmp_path / "text.ckpt").write_text("not a checkpoint")
    with pytest.raises(CheckpointError, match="corrupt"):
        read_pickle(tmp_path / "text.ckpt")
    torch.save({"weights": {}}, tmp_path / "other.ckpt")
    with pytest.raises(
        CheckpointError, match=r"other\.ckpt.*no named tensors, either at the top level or under state_dict"
    ):
        read_pickle(tmp_path / "other.ckpt")


class CreatesFolderWhenUnpickled:
    def __reduce__(self) -> tuple[object, tuple[str]]:
        return os.mkdir, ("mischief",)


@pytest.mark.parametrize("is_zip", [True, False])
def test_a_pickle_cannot_run_code(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_zip: bool) -> None:
    monkeypatch.chdir(tmp_path)
    file = tmp_path / "bad.ckpt"
    torch.save({"a": torch.zeros(1), "b": CreatesFolderWhenUnpickled()}, file, _use_new_zipfile_serialization=is_zip)
    with pytest.raises(CheckpointError, match=r"contains objects other than tensors \(posix\.mkdir\).*safetensors"):
        read_pickle(file)
    assert not (tmp_path / "mischief").exists()


def test_lvdm_names_are_converted_to_diffusers_names() -> None:
    original = tiny_unet().state_dict()
    lvdm_state = {lvdm_name(key): value for key, value in original.items()}
    assert len(lvdm_state) == len(original)
    lvdm_state["input_blocks.0.1.proj_in.weight"] = lvdm_state["input_blocks.0.1.proj_in.weight"][..., None]
    converted = convert_lvdm_keys(lvdm_state)
    assert converted.keys() == original.keys()
    assert all(torch.equal(converted[key], original[key]) for key in original)
    with pytest.raises(ValueError, match=r"2 tensors do not belong to .*: ema\.decay, input_blocks\.1\.7\.x"):
        convert_lvdm_keys(lvdm_state | {"ema.decay": torch.zeros(1), "input_blocks.1.7.x": torch.zeros(1)})


@pytest.mark.slow
def test_the_refiner_is_converted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    original = tiny_unet().state_dict()
    file = write_checkpoint(tmp_path / "refiner.pth", {lvdm_name(key): value for key, value in original.items()})
    monkeypatch.setattr(checkpoint, "refiner_module", tiny_unet)
    out = convert_refiner(file, tmp_path / "out")
    loaded = UNet3DConditionModel.from_pretrained(out / "unet", use_safetensors=True).state_dict()
    assert all(torch.equal(loaded[key], original[key]) for key in original)


@pytest.mark.slow
def test_a_misshapen_refiner_is_not_written(tmp_path: Path) -> None:
    file = write_checkpoint(
        tmp_path / "refiner.pth", {lvdm_name(key): value for key, value in tiny_unet().state_dict().items()}
    )
    with pytest.raises(CheckpointError, match=r"missing: .*misshapen: conv_in\.weight \[8, 4, 3, 3\] instead of \[320"):
        convert_refiner(file, tmp_path / "out")
    assert not (tmp_path / "out").exists()


@pytest.mark.slow
def test_the_streaming_checkpoint_is_converted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    config = NetworkConfig(
        unet=VideoUNetConfig(
            block_out_channels=(8, 16), layers_per_block=1, norm_num_groups=4, attention_head_dim=4,
            cross_attention_dim=8,
        ),
        text_tokens=5, image_tokens=2, image_width=6, anchor_hidden_width=10, merger_head_dim=4, merger_norm_groups=4,
        frame_encoder_channels=(4, 4),
    )  # fmt: skip
    network = StreamingNetwork(config)
    monkeypatch.setattr(checkpoint, "released_modules", lambda: {"network": StreamingNetwork(config)})
    file = write_checkpoint(tmp_path / "streaming_t2v.ckpt", to_streaming_t2v_names(network.state_dict()))
    out = convert_streaming(file, tmp_path / "out")
    loaded = read_network(out / "network")
    original = network.state_dict()
    assert all(torch.equal(value, original[key]) for key, value in loaded.state_dict().items())


def test_legacy_vae_attention_names_are_converted() -> None:
    for old, new in (("query.weight", "to_q.weight"), ("proj_attn.bias", "to_out.0.bias")):
        prefix = "decoder.mid_block.attentions.0"
        assert list(map_checkpoint({f"vae.{prefix}.{old}": torch.zeros(1)})["vae"]) == [f"{prefix}.{new}"]
    assert list(map_checkpoint({"vae.quant_conv.bias": torch.zeros(1)})["vae"]) == ["quant_conv.bias"]
