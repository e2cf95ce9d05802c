"""Tensors are read from checkpoints that also hold other objects, and nothing that a checkpoint names is run."""

import argparse
import collections
import enum
import functools
import pathlib
import zipfile

import numpy as np
import pytest
import torch
from torch.utils.serialization import config

from generators.checkpoints import CheckpointError, read_tensors


class AttributeDict(dict):
    """Like the class in which Lightning stores hyperparameters."""


class Layers(list):
    pass


class Stage(enum.Enum):
    FIT = 1


class WritesFile:
    def __reduce__(self):
        return open, ("mischief", "w")


def with_attribute(container):
    container.note = "trained"
    return container


def state_dict():
    matrix = torch.arange(12.0).reshape(3, 4)
    return {
        "matrix": matrix,
        "view": matrix[1:, ::2].T,
        "half": torch.nn.Parameter(matrix.bfloat16()),
        "repeated": matrix[2].expand(2, 4),
        "unsigned": torch.tensor([1, 60_000], dtype=torch.uint16),
        "steps": torch.tensor(7),
        "empty": torch.empty(0, 3),
        "annotated": with_attribute(torch.ones(2, dtype=torch.bool)),
    }


def assert_state_is_read(file):
    torch.testing.assert_close(read_tensors(file, "state_dict"), state_dict(), rtol=0, atol=0)


@pytest.mark.parametrize(
    "extra",
    [
        with_attribute(AttributeDict(rate=0.1)),
        with_attribute(Layers([1, 2])),
        Layers([1]),
        collections.defaultdict(list, a=[1]),
        collections.deque([1, 2]),
        {Stage.FIT: argparse.Namespace(path=pathlib.Path("a"), call=functools.partial(max, 1), values=np.ones(2))},
        AttributeDict(spectrum=torch.ones(2, dtype=torch.complex64)),
        WritesFile(),
    ],
    ids=lambda extra: type(extra).__name__,
)
@pytest.mark.parametrize("is_zip", [True, False])
def test_tensors_are_read_next_to_other_objects(tmp_path, monkeypatch, extra, is_zip):
    monkeypatch.chdir(tmp_path)
    content = {"hyper_parameters": extra, "state_dict": state_dict()}
    torch.save(content, "model.ckpt", _use_new_zipfile_serialization=is_zip)
    assert_state_is_read(tmp_path / "model.ckpt")
    assert not (tmp_path / "mischief").exists()


def test_tensors_are_read_from_inside_dict_subclasses_of_a_compressed_archive(tmp_path):
    torch.save(AttributeDict(state_dict=collections.defaultdict(int, state_dict())), tmp_path / "stored.ckpt")
    assert_state_is_read(tmp_path / "stored.ckpt")
    with (
        zipfile.ZipFile(tmp_path / "stored.ckpt") as stored,
        zipfile.ZipFile(tmp_path / "model.ckpt", "w", zipfile.ZIP_DEFLATED) as compressed,
    ):
        for name in stored.namelist():
            compressed.writestr(name, stored.read(name))
    assert_state_is_read(tmp_path / "model.ckpt")


@pytest.mark.parametrize("content", [None, b"short"])
def test_a_missing_or_truncated_storage_is_an_error(tmp_path, content):
    torch.save(AttributeDict(weight=torch.ones(64)), tmp_path / "whole.ckpt")
    with zipfile.ZipFile(tmp_path / "whole.ckpt") as whole, zipfile.ZipFile(tmp_path / "model.ckpt", "w") as broken:
        for name in whole.namelist():
            if data := (content if name.endswith("/data/0") else whole.read(name)):
                broken.writestr(name, data)
    with pytest.raises(CheckpointError, match=r"model\.ckpt"):
        read_tensors(tmp_path / "model.ckpt")


def test_a_truncated_file_of_the_old_format_is_called_corrupt(tmp_path):
    file = tmp_path / "model.pth"
    torch.save({"state_dict": state_dict(), "last": torch.ones(9)}, file, _use_new_zipfile_serialization=False)
    file.write_bytes(file.read_bytes()[:-4])
    with pytest.raises(CheckpointError, match="corrupt"):
        read_tensors(file, "state_dict")


def test_an_archive_without_checksums_is_read(tmp_path):
    with config.patch({"save.compute_crc32": False}):
        torch.save(state_dict(), tmp_path / "model.ckpt")
    assert_state_is_read(tmp_path / "model.ckpt")
