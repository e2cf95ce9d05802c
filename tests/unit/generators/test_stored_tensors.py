"""Only the requested tensors of a checkpoint are mapped, each on its own and without access to the file."""

import sys

import psutil
import pytest
import torch
from safetensors.torch import load_file, save_file

from generators.checkpoints import CheckpointError, read_tensors
from generators.stored_tensors import SAFETENSORS_DTYPES
from tests.support.sparse_checkpoints import allocate, limit_address_space, make_unused_tensors, save_sparse_pickle

linux_only = pytest.mark.skipif(sys.platform != "linux", reason="needs Linux's limits and sparse files")


@pytest.mark.parametrize("is_zip", [True, False])
def test_tensors_that_share_a_storage_can_be_changed_and_saved_separately(tmp_path, is_zip):
    flat = torch.arange(3000.0)
    state = {"whole": flat, "tied": flat, "overlapping": flat[1500:2500], "shifted": flat[2000:].view(10, 100)}
    file = tmp_path / "model.pt"
    torch.save(state, file, _use_new_zipfile_serialization=is_zip)
    before = file.read_bytes()
    tensors = read_tensors(file)
    tensors["tied"].zero_()
    save_file(tensors, tmp_path / "model.safetensors")
    expected = state | {"tied": torch.zeros(3000)}
    torch.testing.assert_close(load_file(tmp_path / "model.safetensors"), expected, rtol=0, atol=0)
    assert file.read_bytes() == before


def test_safetensors_of_every_type_are_read_as_their_library_wrote_them(tmp_path):
    content = torch.arange(48, dtype=torch.uint8).remainder(2).view(2, 24)
    state = {name: content.clone().view(dtype) for name, dtype in SAFETENSORS_DTYPES.items()}
    save_file(state | {"scalar": torch.tensor(3.0), "empty": torch.empty(0, 2)}, tmp_path / "model.safetensors")
    tensors = read_tensors(tmp_path)
    assert (tensors.pop("scalar").tolist(), tensors.pop("empty").shape) == (3.0, (0, 2))
    assert {name: tensor.dtype for name, tensor in tensors.items()} == SAFETENSORS_DTYPES
    assert all(torch.equal(tensor.view(torch.uint8), content) for tensor in tensors.values())


@pytest.mark.parametrize("dtype", [torch.float8_e4m3fnuz, torch.float8_e5m2fnuz])
def test_the_float8_types_of_amd_gpus_are_read(tmp_path, dtype):
    torch.save({"weight": torch.tensor([0.5, -2.0]).to(dtype)}, tmp_path / "model.pt")
    weight = read_tensors(tmp_path / "model.pt")["weight"]
    assert (weight.dtype, weight.float().tolist()) == (dtype, [0.5, -2.0])


def test_truncated_safetensors_are_called_corrupt(tmp_path):
    file = tmp_path / "model.safetensors"
    save_file({"weight": torch.ones(8)}, file)
    file.write_bytes(file.read_bytes()[:-1])
    with pytest.raises(CheckpointError, match="corrupt"):
        read_tensors(file)


@linux_only
def test_mapped_tensors_keep_no_file_open(tmp_path):
    torch.save({str(number): torch.ones(2) for number in range(50)}, tmp_path / "model.pt")
    before = psutil.Process().num_fds()
    tensors = read_tensors(tmp_path)
    assert (len(tensors), psutil.Process().num_fds() <= before) == (50, True)


@linux_only
def test_unused_tensors_and_unused_parts_of_a_storage_take_no_address_space(tmp_path):
    state = {"weight": allocate([250_000_000])[-4:]}
    save_sparse_pickle({"state_dict": state, "optimizer": make_unused_tensors(2)}, tmp_path / "model.ckpt")
    with limit_address_space(200_000_000):
        assert read_tensors(tmp_path, "state_dict")["weight"].tolist() == [0] * 4


@linux_only
def test_a_lack_of_memory_is_not_called_corruption(tmp_path):
    save_sparse_pickle(make_unused_tensors(2), tmp_path / "model.ckpt")
    with limit_address_space(200_000_000), pytest.raises(MemoryError, match=r"model\.ckpt.*ulimit -v"):
        read_tensors(tmp_path)
