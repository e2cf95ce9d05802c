"""Tests of the one-time conversion of official checkpoints."""

import errno
import multiprocessing
import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest
import torch
from diffusers import UNet3DConditionModel
from huggingface_hub import constants
from safetensors import SafetensorError
from safetensors.torch import save_file

from generators.streaming_t2v import checkpoint
from generators.streaming_t2v.loading import refiner_folder
from generators.weights import MissingWeightsError
from generators.weights.checkpoint_conversion import convert_once, find_or_convert
from generators.weights.publishing import FILE_LIST, remove_abandoned_drafts
from tests.mock_hub.checkpoints import lvdm_name
from tests.support.models.tiny_networks import tiny_unet
from tests.support.slow_conversion import convert_and_read, convert_slowly


@pytest.fixture
def official_checkpoint(tmp_path: Path) -> Path:
    file = tmp_path / "model.ckpt"
    file.write_bytes(b"released")
    return file


def fail_if_called(file: Path, folder: Path) -> None:
    raise AssertionError("converted twice")


@pytest.mark.slow
def test_only_one_of_several_processes_converts(official_checkpoint: Path, tmp_path: Path) -> None:
    context = multiprocessing.get_context("spawn")  # A fork can crash in Ray, if an earlier test has used it.
    together = context.Barrier(4)
    processes = [
        context.Process(target=convert_and_read, args=(official_checkpoint, str(tmp_path / "weights"), together))
        for _ in range(4)
    ]
    for process in processes:
        process.start()
    for process in processes:
        process.join(240)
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


@pytest.mark.slow
def test_failed_refiner_conversion_leaves_nothing_and_can_be_retried(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    original = tiny_unet().state_dict()
    torch.save({"state_dict": {lvdm_name(key): value for key, value in original.items()}}, tmp_path / "refiner.pth")
    monkeypatch.setattr(checkpoint, "refiner_module", tiny_unet)
    monkeypatch.setattr(UNet3DConditionModel, "save_pretrained", fail_halfway)
    monkeypatch.setattr(constants, "HF_HOME", str(tmp_path / "home"))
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


@pytest.fixture(params=["per machine", "unsupported"])
def without_locks(request, monkeypatch):
    def flock(*_):
        if request.param == "unsupported":
            raise OSError(errno.ENOSYS, "Function not implemented")

    monkeypatch.setattr("fcntl.flock", flock)


def convert_as(writer, file, halfway=lambda: None):
    """Convert to two components that name their writer, and call `halfway` between them."""

    def write(_, folder):
        for part in ("unet", "vae"):
            (folder / part).mkdir(parents=True)
            (folder / part / "config.json").write_text(f'"{writer}"')
            save_file({"weight": torch.ones(4)}, folder / part / "model.safetensors")
            if part == "unet":
                halfway()

    return find_or_convert(file, "unet", (), write, str(file.parent), ["vae"])


def list_writers(folder):
    return [file.read_text().strip('"') for file in folder.glob("*/config.json")]


@pytest.mark.usefixtures("without_locks")
def test_the_first_finished_conversion_wins(official_checkpoint):
    with ThreadPoolExecutor() as other_job:
        overtake = partial(other_job.submit, convert_as, "fast", official_checkpoint)
        folder = convert_as("slow", official_checkpoint, lambda: overtake().result())
    assert list_writers(folder) == ["fast", "fast"]
    assert list(folder.parent.glob("[!.]*")) == [folder]


@pytest.mark.usefixtures("without_locks")
@pytest.mark.parametrize("is_same_machine", [True, False])
def test_a_killed_writer_blocks_nobody_and_leaves_nothing(official_checkpoint, tmp_path, monkeypatch, is_same_machine):
    arguments = ("killed", official_checkpoint, lambda: signal.raise_signal(signal.SIGKILL))
    process = multiprocessing.get_context("fork").Process(target=convert_as, args=arguments)
    process.start()
    process.join()
    (draft,) = tmp_path.glob("*/*.unfinished")
    if not is_same_machine:
        monkeypatch.setattr("platform.node", lambda: "another")

    def check_draft():  # Another machine's writer may still be alive.
        assert draft.exists() != is_same_machine

    folder = convert_as("next", official_checkpoint, check_draft)
    assert list_writers(folder) == ["next", "next"]
    assert list(folder.parent.glob("[!.]*")) == [folder]


def test_a_suspended_writer_whose_draft_was_removed_starts_again(official_checkpoint, tmp_path, monkeypatch):
    limits = [3600, -1]

    def clean_up():
        monkeypatch.setattr("generators.weights.publishing.ABANDONED_AFTER_SECONDS", limits.pop())
        remove_abandoned_drafts(tmp_path / "longvideo-bench")

    assert list_writers(convert_as("only", official_checkpoint, clean_up)) == ["only", "only"]
    assert not limits


@pytest.mark.parametrize(("umask", "mode"), [(0o002, 0o664), (0o077, 0o600)])
def test_converted_weights_follow_the_umask(official_checkpoint, umask, mode):
    previous = os.umask(umask)
    try:
        folder = convert_as("owner", official_checkpoint)
    finally:
        os.umask(previous)
    assert {file.stat().st_mode & 0o777 for file in folder.glob("*/*")} == {mode}


@pytest.mark.parametrize(
    "damage",
    [
        lambda folder: shutil.rmtree(folder / "unet"),
        lambda folder: (folder / "vae/config.json").unlink(),
        lambda folder: (folder / "unet/model.safetensors").unlink(),
        lambda folder: os.truncate(folder / "vae/model.safetensors", 75),
    ],
)
def test_an_earlier_release_s_copy_is_converted_again_only_if_it_is_incomplete(official_checkpoint, damage):
    earlier = convert_as("earlier", official_checkpoint)
    (earlier / FILE_LIST).unlink()
    assert convert_as("needless", official_checkpoint) == earlier
    damage(earlier)
    with pytest.warns(UserWarning, match="is incomplete"):
        repaired = convert_as("repair", official_checkpoint)
    assert list_writers(repaired) == ["repair", "repair"]
    assert convert_as("needless", official_checkpoint) == repaired
    shutil.rmtree(earlier)
    assert convert_as("needless", official_checkpoint) == repaired


@pytest.mark.parametrize(("limit", "num_attempts"), [("no renaming", 1), ("full", 2)])
def test_hf_home_takes_a_conversion_that_the_weights_dir_cannot(
    official_checkpoint, tmp_path, monkeypatch, limit, num_attempts
):
    mount = tmp_path / "mount"
    real_rename = Path.rename
    attempts = []

    def rename(source, target):
        if limit == "no renaming" and source.is_relative_to(mount):
            raise OSError(errno.EMFILE, "Too many open files")
        return real_rename(source, target)

    def write(_, folder):
        attempts.append(folder)
        if limit == "full" and folder.is_relative_to(mount):
            raise SafetensorError("I/O error: No space left on device (os error 28)")

    monkeypatch.setattr(constants, "HF_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(Path, "rename", rename)
    assert convert_once(official_checkpoint, str(mount), write).is_relative_to(tmp_path / "home")
    assert len(attempts) == num_attempts
    assert list(mount.glob("*/[!.]*")) == []
