"""Tests of the one-time conversion of official checkpoints."""

from __future__ import annotations

import multiprocessing
import os
import shutil
import time
from pathlib import Path

import pytest
import torch
from diffusers import UNet3DConditionModel
from huggingface_hub import constants
from safetensors import SafetensorError

from generators.streaming_t2v import checkpoint
from generators.streaming_t2v.loading import refiner_folder
from generators.weights import MissingWeightsError
from generators.weights.conversion import convert_once
from tests.mock_hub.checkpoints import lvdm_name
from tests.support.models.tiny_networks import tiny_unet


@pytest.fixture
def official_checkpoint(tmp_path: Path) -> Path:
    file = tmp_path / "model.ckpt"
    file.write_bytes(b"released")
    return file


def convert_slowly(file: Path, folder: Path) -> None:
    """Convert slowly, and leave a marker file next to the checkpoint."""
    (file.parent / f"began-{os.getpid()}").touch()
    (folder / "unet").mkdir()
    time.sleep(0.3)
    (folder / "unet" / "config.json").write_bytes(file.read_bytes())


def fail_if_called(file: Path, folder: Path) -> None:
    raise AssertionError("converted twice")


def convert_and_read(file: Path, weights_dir: str) -> None:
    assert (convert_once(file, weights_dir, convert_slowly) / "unet" / "config.json").read_bytes() == b"released"


def test_only_one_of_several_processes_converts(official_checkpoint: Path, tmp_path: Path) -> None:
    context = multiprocessing.get_context("fork")
    processes = [
        context.Process(target=convert_and_read, args=(official_checkpoint, str(tmp_path / "weights")))
        for _ in range(4)
    ]
    for process in processes:
        process.start()
    for process in processes:
        process.join(60)
    assert [process.exitcode for process in processes] == [0] * 4
    assert len(list(tmp_path.glob("began-*"))) == 1


def test_copies_go_to_the_weights_dir_and_cached_ones_are_reused(
    official_checkpoint: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(constants, "HF_HOME", str(tmp_path / "home"))
    cached = convert_once(official_checkpoint, "", convert_slowly)
    assert cached.parent == tmp_path / "home" / "longvideo-bench"
    assert convert_once(official_checkpoint, str(tmp_path / "weights"), fail_if_called) == cached
    shutil.rmtree(cached)
    folder = convert_once(official_checkpoint, str(tmp_path / "weights"), convert_slowly)
    assert folder.parent == tmp_path / "weights" / "longvideo-bench"
    assert convert_once(official_checkpoint, str(tmp_path / "weights"), fail_if_called) == folder
    official_checkpoint.write_bytes(b"another release")
    assert convert_once(official_checkpoint, str(tmp_path / "weights"), convert_slowly) != folder


def test_unfinished_conversion_is_not_reused(official_checkpoint: Path, tmp_path: Path) -> None:
    folder = convert_once(official_checkpoint, str(tmp_path), convert_slowly)
    folder.rename(folder.with_name(f"{folder.name}.unfinished"))
    assert convert_once(official_checkpoint, str(tmp_path), convert_slowly) == folder
    assert list(folder.parent.glob("[!.]*")) == [folder]


def test_failed_refiner_conversion_leaves_nothing_and_can_be_retried(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    original = tiny_unet().state_dict()
    torch.save({"state_dict": {lvdm_name(key): value for key, value in original.items()}}, tmp_path / "refiner.pth")
    monkeypatch.setattr(checkpoint, "refiner_module", tiny_unet)
    monkeypatch.setattr(UNet3DConditionModel, "save_pretrained", fail_halfway)
    with pytest.raises(MissingWeightsError, match="No space left"):
        refiner_folder(str(tmp_path), str(tmp_path / "weights"))
    assert list((tmp_path / "weights" / "longvideo-bench").glob("[!.]*")) == []
    monkeypatch.undo()
    monkeypatch.setattr(checkpoint, "refiner_module", tiny_unet)
    folder = refiner_folder(str(tmp_path), str(tmp_path / "weights"))
    assert folder.parent == tmp_path / "weights" / "longvideo-bench"
    assert (folder / "unet" / "config.json").is_file()


def fail_halfway(self: UNet3DConditionModel, folder: Path) -> None:
    folder.mkdir()
    (folder / "config.json").touch()
    raise SafetensorError("I/O error: No space left on device (os error 28)")


def test_unwritable_folder_is_skipped_or_reported(
    official_checkpoint: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "weights").write_text("a file where the folder should be")
    monkeypatch.setattr(constants, "HF_HOME", str(tmp_path / "home"))
    assert (
        convert_once(official_checkpoint, str(tmp_path / "weights"), convert_slowly).parent
        == tmp_path / "home" / "longvideo-bench"
    )
    monkeypatch.setattr(constants, "HF_HOME", str(tmp_path / "weights"))
    with pytest.raises(
        MissingWeightsError, match=r"model\.ckpt cannot be converted into .*weights/longvideo-bench"
    ) as error:
        convert_once(official_checkpoint, str(tmp_path / "weights"), convert_slowly)
    assert "make that folder writable" in str(error.value)
