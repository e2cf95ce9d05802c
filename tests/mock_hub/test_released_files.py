"""Every released file of Table 1 passes `fetch`'s checks, converts and loads, at its full size.

The files are sparse, and have the tensors, wrappers and shared storages of tests/golden/checkpoints. The slow test
touches no value: converted copies are sparse too, and networks end on the meta device. The test that is run by hand
moves every byte, in the precision of the `paper` profile, and needs 13 GB of RAM and of disk.
"""

import json
import shutil
import sys
import threading
from collections import defaultdict
from contextlib import contextmanager
from functools import partial

import psutil
import pytest
import torch
from diffusers import AutoencoderKL, UNet2DConditionModel, UNet3DConditionModel
from safetensors.torch import save_file
from transformers import CLIPTextModel, CLIPVisionModelWithProjection

from baselines.animatediff.pipeline import fuse_lora, read_lora
from baselines.dynamicrafter_xl.network import DynamiCrafterUNet
from baselines.dynamicrafter_xl.resampler import Resampler
from baselines.networks.official_checkpoints import write_dynamicrafter, write_seine, write_videocrafter
from baselines.networks.text_embeddings import load_encoder
from baselines.networks.videocrafter import VideoCrafterUNet
from baselines.opensora.continuation import load_opensora_vae, load_stdit3
from baselines.opensora_plan.continuation import load_causal_vae, load_inpaint_transformer
from baselines.seine.network import SeineUNet
from bench.config.profile import load_profile
from bench.execution.executors.budget import GENERATING_WORKER_BYTES
from bench.execution.methods import release_free_memory
from bench.planning.hardware import estimate_ram_gb
from generators.pipelines import PipelineSettings, load_network, torch_dtype
from generators.streaming_t2v.checkpoint import convert_refiner, convert_streaming
from generators.streaming_t2v.loading import load_streaming_network
from generators.weights import weights_table
from generators.weights.checkpoint_conversion import convert_once
from generators.weights.locations import find_damaged_weights
from metrics.flow.raft import load_pretrained_raft
from tests.support.sparse_checkpoints import (
    allocate,
    read_inventory,
    save_sparse_pickle,
    save_sparse_safetensors,
    wrap_state,
)

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs sparse files and overcommitted memory")

T5_CONFIG = {
    "model_type": "t5", "d_model": 4096, "d_ff": 10240, "d_kv": 64, "num_layers": 24, "num_heads": 64,
    "feed_forward_proj": "gated-gelu", "vocab_size": 32128, "tie_word_embeddings": False,
}  # fmt: skip
"""The inventory of T5-XXL has no configuration."""


def convert_and_load(write, parts, file, settings):
    folder = convert_once(file, settings.weights_dir, write)
    networks = [load_network(network_class, folder / part, settings) for part, network_class in parts.items()]
    return networks + ([load_streaming_network(folder, settings)] if write is convert_streaming else [])


def load_folder(load, file, settings):
    return [load(file.parent, settings.device, torch_dtype(settings.dtype))]


def load_text_encoder(file, settings):
    return [load_encoder(file.parent, settings.dtype)]


def load_lora(file, settings):
    with torch.device("meta"):
        unet = UNet2DConditionModel(cross_attention_dim=768)
    fuse_lora(unet, {name: tensor.to(settings.device) for name, tensor in read_lora(file).items()}, 1.0)
    return []


def load_raft(file, settings):
    return [load_pretrained_raft("raft_large", str(file.rename(file.with_name("unverified.pth"))))]


VAE = {"vae": AutoencoderKL}
ENCODERS = {"text_encoder": CLIPTextModel, "image_encoder": CLIPVisionModelWithProjection}
DYNAMICRAFTER = {"unet": DynamiCrafterUNet, "image_projection": Resampler}

LOADERS = {
    "seine": ("seine", partial(convert_and_load, write_seine, {"unet": SeineUNet})),
    "streaming_t2v": ("streaming_t2v", partial(convert_and_load, convert_streaming, VAE | ENCODERS)),
    "ms_vid2vid_xl": ("streaming_t2v", partial(convert_and_load, convert_refiner, {"unet": UNet3DConditionModel})),
    "videocrafter2": ("freenoise", partial(convert_and_load, write_videocrafter, {"unet": VideoCrafterUNet} | VAE)),
    "dynamicrafter_1024": ("dynamicrafter_xl", partial(convert_and_load, write_dynamicrafter, DYNAMICRAFTER | VAE)),
    "opensora_stdit3": ("opensora", partial(load_folder, load_stdit3)),
    "opensora_vae": ("opensora", partial(load_folder, load_opensora_vae)),
    "t5_xxl": ("opensora", load_text_encoder),
    "opensora_plan_transformer": ("opensora_plan", partial(load_folder, load_inpaint_transformer)),
    "opensora_plan_vae": ("opensora_plan", partial(load_folder, load_causal_vae)),
    "mt5_xxl": ("opensora_plan", load_text_encoder),
    "animatediff_adapter": ("sparsectrl", load_lora),
    "raft_large": ("", load_raft),
}
"""For each inventory, the method that needs the file, and a function (file, settings) that returns its networks."""


def find_entry(inventory):
    if inventory["repository"] == "torchvision":
        return next(entry for entry in weights_table() if entry.files == (inventory["file"],))
    return next(entry for entry in weights_table() if entry.repository == inventory["repository"])


def count_released_bytes(inventory):
    size = inventory["released_bytes"] or inventory["predicted_bytes"]
    return sum(size) if isinstance(size, list) else size


def count_bytes(folder, pattern="*"):
    return sum(file.stat().st_size for file in folder.rglob(pattern) if file.is_file())


def write_stand_in(inventory, folder):
    """Write the files of an inventory into a repository's folder, and return the first checkpoint."""
    states, storages, adam = defaultdict(dict), {}, {}
    for tensor in inventory["tensors"]:
        file, shape = tensor.get("shard", inventory["file"]), tensor["shape"]
        value = storages.setdefault((file, tensor["storage"]), allocate(shape, getattr(torch, tensor["dtype"])))
        states[file][tensor["name"]] = value.detach()
        if tensor.get("trained"):
            adam[len(adam)] = {"step": allocate([]), "exp_avg": allocate(shape), "exp_avg_sq": allocate(shape)}
    first = folder / min(states)
    first.parent.mkdir(parents=True)
    for file, state in states.items():
        if inventory["container"] == "safetensors":
            save_sparse_safetensors(state, folder / file)
        else:
            trainer = dict.fromkeys(inventory["wrapper_keys"])
            trainer |= {"optimizer_states": [{"state": adam}]} if adam else {}
            save_sparse_pickle(trainer | wrap_state(inventory, state), folder / file)
    if len(states) > 1:
        weight_map = {name: file for file, state in states.items() for name in state}
        (folder / "pytorch_model.bin.index.json").write_text(json.dumps({"weight_map": weight_map}))
    if config := inventory.get("config", T5_CONFIG if len(states) > 1 else None):
        first.with_name("config.json").write_text(json.dumps(config))
    return first


@pytest.fixture
def folder(tmp_path):
    yield tmp_path
    shutil.rmtree(tmp_path)


def save_without_values(state, filename, metadata=None):
    """Let safetensors accept or refuse a state dict, and then write it as a sparse file."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("safetensors.torch.serialize_file", lambda *_, **__: None)
        save_file(state, filename, metadata)
    save_sparse_safetensors(state, filename, metadata)


@pytest.mark.slow
@pytest.mark.parametrize("name", LOADERS)
def test_a_released_file_converts_and_loads(name, folder, monkeypatch):
    monkeypatch.setattr("safetensors.torch.save_file", save_without_values)
    monkeypatch.setattr("transformers.modeling_utils.safe_save_file", save_without_values)
    monkeypatch.setattr("generators.components.derived_network.save_file", save_without_values)
    monkeypatch.setattr(torch.nn.init, "kaiming_uniform_", lambda tensor, **_: tensor)  # It is slow on any device.
    inventory = read_inventory(name)
    entry = find_entry(inventory)
    file = write_stand_in(inventory, folder / "download")
    assert count_bytes(folder) == pytest.approx(count_released_bytes(inventory), rel=0.002)
    assert file.relative_to(folder / "download").as_posix() in entry.files
    assert not list(find_damaged_weights(folder / "download", entry))

    networks = LOADERS[name][1](file, PipelineSettings(device="meta", weights_dir=str(folder)))

    assert count_bytes(folder / "longvideo-bench") / 1e9 == pytest.approx(entry.converted_gb, abs=0.06)
    if "text_encoder" in entry.parameters:
        assert networks[0].num_parameters() / 1e9 == pytest.approx(entry.parameters["text_encoder"], abs=0.01)


def test_the_weights_table_has_the_released_sizes():
    listed, released = {}, defaultdict(float)
    for inventory in map(read_inventory, LOADERS):
        entry = find_entry(inventory)
        listed[entry.repository] = entry.size_gb
        released[entry.repository] += count_released_bytes(inventory) / 1e9
    assert listed == pytest.approx(released, abs=0.06)


@contextmanager
def sample_own_memory():
    """Yield a list of this process's RAM in GB over time, without the pages of files, which the system can reclaim."""
    samples, done = [], threading.Event()

    def sample():
        while not samples or not done.wait(0.02):
            memory = psutil.Process().memory_info()
            samples.append((memory.rss - memory.shared) / 1e9)

    thread = threading.Thread(target=sample)
    thread.start()
    try:
        yield samples
    finally:
        done.set()
        thread.join()


@pytest.mark.by_hand
@pytest.mark.parametrize("name", LOADERS)
def test_loading_takes_no_more_ram_than_the_plan_says(name, folder):
    method, load = LOADERS[name]
    section = load_profile("paper").methods.get(method, {})
    dtype = section.get("text_dtype", "bfloat16") if load is load_text_encoder else section.get("dtype", "float16")
    file = write_stand_in(read_inventory(name), folder / "download")
    release_free_memory()
    with sample_own_memory() as samples:
        networks = load(file, PipelineSettings(dtype=dtype, weights_dir=str(folder)))
        assert not any(parameter.sum() for network in networks for parameter in network.parameters())
    planned = GENERATING_WORKER_BYTES / 1e9 + estimate_ram_gb(method, section)
    print(f"\n{name} in {dtype}: {max(samples):.1f} GB of RAM; the plan has {planned:.1f} GB for the whole method")
    assert max(samples) <= planned
