"""A metric reads only the weights of a training checkpoint, and a lack of memory is not blamed on the file."""

import sys
import zipfile

import psutil
import pytest
import torch

from metrics.runtime.weights import read_tensors
from tests.support.sparse_checkpoints import limit_address_space, make_unused_tensors, save_sparse_pickle

linux_only = pytest.mark.skipif(sys.platform != "linux", reason="needs Linux's limits and sparse files")


@pytest.fixture
def training_checkpoint(tmp_path):
    save_sparse_pickle({"state_dict": {"weight": torch.zeros(4)}, "adam": make_unused_tensors(1)}, tmp_path / "a.ckpt")
    return tmp_path / "a.ckpt"


@linux_only
def test_the_state_of_an_optimizer_is_not_read(training_checkpoint):
    read_before = psutil.Process().io_counters().read_chars
    assert read_tensors(training_checkpoint, "state_dict")["weight"].tolist() == [0] * 4
    assert psutil.Process().io_counters().read_chars - read_before < 100_000_000


@linux_only
def test_a_lack_of_memory_is_named(training_checkpoint):
    with limit_address_space(200_000_000), pytest.raises(MemoryError, match=r"a\.ckpt.*save only its weights"):
        read_tensors(training_checkpoint, "state_dict")


def test_a_compressed_archive_is_read(tmp_path):
    torch.save({"weight": torch.arange(99.0)}, tmp_path / "stored.pth")
    with (
        zipfile.ZipFile(tmp_path / "stored.pth") as stored,
        zipfile.ZipFile(tmp_path / "model.pth", "w", zipfile.ZIP_DEFLATED) as compressed,
    ):
        for name in stored.namelist():
            compressed.writestr(name, stored.read(name))
    assert torch.equal(read_tensors(tmp_path / "model.pth")["weight"], torch.arange(99.0))
