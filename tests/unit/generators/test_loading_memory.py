"""diffusers and transformers load files that exceed the RAM, and a lack of memory is named."""

import shutil
import sys

import pytest
import torch
from diffusers import AutoencoderKL
from safetensors.torch import load_file
from transformers import CLIPTextModel

from generators.pipelines import PipelineSettings, load_network
from generators.weights import resolve_weights
from tests.support import sparse_checkpoints as sparse

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs Linux's limits")]

NETWORKS = pytest.mark.parametrize(("network_class", "part"), [(AutoencoderKL, "vae"), (CLIPTextModel, "text_encoder")])


def copy_with_unused_tensors(part, tmp_path, gigabytes):
    folder = shutil.copytree(resolve_weights(f"mini:text_to_video/{part}"), tmp_path / part)
    (file,) = folder.glob("*.safetensors")
    sparse.save_sparse_safetensors(load_file(file) | sparse.make_unused_tensors(gigabytes), file)
    return folder


@NETWORKS
def test_a_file_that_exceeds_the_memory_loads_and_stays_unchanged(network_class, part, tmp_path):
    folder = copy_with_unused_tensors(part, tmp_path, sparse.count_gigabytes_beyond_memory())
    settings = PipelineSettings(dtype="float16")  # as in the file, so that the libraries need not copy
    with torch.no_grad():
        for parameter in load_network(network_class, folder, settings).parameters():
            parameter.add_(1)
    assert not any(parameter.any() for parameter in load_network(network_class, folder, settings).parameters())


@NETWORKS
def test_a_limited_address_space_is_named(network_class, part, tmp_path):
    load_network(network_class, resolve_weights(f"mini:text_to_video/{part}"), PipelineSettings())  # for its imports
    folder = copy_with_unused_tensors(part, tmp_path, 2)
    with sparse.limit_address_space(500_000_000), pytest.raises(MemoryError, match="ulimit -v"):
        load_network(network_class, folder, PipelineSettings())
