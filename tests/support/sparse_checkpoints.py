"""Write checkpoints of any size in seconds, as sparse files whose values are all zero, and limit the memory."""

import gzip
import json
import resource
from contextlib import contextmanager

import psutil
import torch

from tests.conftest import golden

SAFETENSORS_NAMES = {torch.float32: "F32", torch.bfloat16: "BF16", torch.float16: "F16", torch.int64: "I64"}


def read_inventory(name):
    """Return the description of a released file, from tests/golden/checkpoints."""
    return json.loads(gzip.decompress(golden("checkpoints", f"{name}.json.gz").read_bytes()))


def wrap_state(inventory, state):
    """Nest a state dict under the keys that a released file uses."""
    for key in reversed(inventory["state_dict_under"]):
        state = {key: state}
    return state


def allocate(shape, dtype=torch.float32):
    """Return a tensor whose pages are never touched. `torch.empty` fills them if algorithms must be deterministic."""
    storage = torch.UntypedStorage(torch.Size(shape).numel() * dtype.itemsize)
    return torch.empty(0, dtype=dtype).set_(storage).view(shape)


def save_sparse_pickle(content, file):
    with torch.serialization.skip_data():
        torch.save(content, file)


def save_sparse_safetensors(state, file, metadata=None):
    header, end = {"__metadata__": metadata or {"format": "pt"}}, 0
    for name, tensor in state.items():
        offsets = [end, end := end + tensor.numel() * tensor.dtype.itemsize]
        header[name] = {"dtype": SAFETENSORS_NAMES[tensor.dtype], "shape": tensor.shape, "data_offsets": offsets}
    text = json.dumps(header, separators=(",", ":")).encode()
    text += b" " * (-len(text) % 8)
    with open(file, "wb") as stream:  # noqa: PTH123 - libraries pass a string
        stream.write(len(text).to_bytes(8, "little") + text)
        stream.truncate(stream.tell() + end)


def make_unused_tensors(gigabytes, prefix="decoder.block"):
    return {f"{prefix}.{number}.weight": allocate([250_000_000]) for number in range(gigabytes)}


def count_gigabytes_beyond_memory():
    return (psutil.virtual_memory().total + psutil.swap_memory().total) // 10**9 + 2


@contextmanager
def limit_address_space(extra_bytes):
    """Let the process map only `extra_bytes` more inside the block, as `ulimit -v` does."""
    limits = resource.getrlimit(resource.RLIMIT_AS)
    resource.setrlimit(resource.RLIMIT_AS, (psutil.Process().memory_info().vms + extra_bytes, limits[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_AS, limits)
