"""Find tensors in a checkpoint, and map each one on its own when it is needed.

Tensors that are never asked for, such as an optimizer's state or an unused decoder, take neither memory nor address
space. No two loaded tensors share memory, even if they share a storage in the file, so any of them can be changed in
place or saved as safetensors.
"""

import zlib
from pathlib import Path
from types import EllipsisType
from typing import NamedTuple

import torch
from torch import Tensor

from generators.loading_memory import map_bytes
from generators.weights.integrity import read_safetensors_header

SAFETENSORS_DTYPES = {
    "F64": torch.float64, "F32": torch.float32, "F16": torch.float16, "BF16": torch.bfloat16, "BOOL": torch.bool,
    "F8_E4M3": torch.float8_e4m3fn, "F8_E5M2": torch.float8_e5m2, "F8_E8M0": torch.float8_e8m0fnu,
    "F8_E4M3FNUZ": torch.float8_e4m3fnuz, "F8_E5M2FNUZ": torch.float8_e5m2fnuz,
    "I64": torch.int64, "I32": torch.int32, "I16": torch.int16, "I8": torch.int8, "C64": torch.complex64,
    "U64": torch.uint64, "U32": torch.uint32, "U16": torch.uint16, "U8": torch.uint8,
}  # fmt: skip


class Extent(NamedTuple):
    """The bytes of a storage in a file. `deflated_size` is their compressed size, or 0 if they are not compressed."""

    file: Path
    start: int
    size: int
    deflated_size: int = 0


class StoredTensor(NamedTuple):
    """A tensor that has not been read yet. Its offset within the storage and its strides count elements."""

    storage: Extent
    dtype: torch.dtype
    offset: int
    shape: tuple[int, ...]
    stride: tuple[int, ...]

    def load(self) -> Tensor:
        """Return the tensor on the CPU. Raise ValueError if it reaches beyond its storage."""
        if 0 in self.shape:
            return torch.empty(self.shape, dtype=self.dtype)
        count = 1 + sum((length - 1) * step for length, step in zip(self.shape, self.stride, strict=True))
        start, size = self.offset * self.dtype.itemsize, count * self.dtype.itemsize
        if not 0 <= start < start + size <= self.storage.size:
            raise ValueError("a tensor is larger than its storage")
        if self.storage.deflated_size:
            deflated = map_bytes(self.storage.file, self.storage.start, self.storage.deflated_size).numpy()
            inflated = memoryview(zlib.decompress(deflated.data, wbits=-zlib.MAX_WBITS))
            content = torch.frombuffer(bytearray(inflated[start : start + size]), dtype=torch.uint8)
        else:
            content = map_bytes(self.storage.file, self.storage.start + start, size)
        if content.data_ptr() % self.dtype.itemsize:  # Kernels need aligned values.
            content = content.clone()
        return content.view(self.dtype).as_strided(self.shape, self.stride)


class LazySlice:
    """A stored tensor with the interface of safetensors' slices, which transformers loads one by one."""

    def __init__(self, tensor: StoredTensor) -> None:
        self._tensor = tensor

    def __getitem__(self, index: EllipsisType) -> Tensor:
        return self._tensor.load()[index]


def index_safetensors(file: Path) -> dict[str, StoredTensor]:
    """Return the tensors of a safetensors file. Raise ValueError if its header does not describe it."""
    header = read_safetensors_header(file)
    if header is None:
        raise ValueError("it is truncated, or has an unknown format")
    header.pop("__metadata__", None)
    data_start = file.stat().st_size - max((entry["data_offsets"][1] for entry in header.values()), default=0)
    tensors = {}
    for name, entry in header.items():
        start, end = entry["data_offsets"]
        layout = torch.empty(entry["shape"], dtype=SAFETENSORS_DTYPES[entry["dtype"]], device="meta")
        storage = Extent(file, data_start + start, end - start)
        tensors[name] = StoredTensor(storage, layout.dtype, 0, tuple(layout.shape), layout.stride())
    return tensors
