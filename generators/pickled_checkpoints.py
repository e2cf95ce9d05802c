"""Read the tensors of a `torch.save` archive that also contains objects of unknown classes.

PyTorch's weights-only loader fills only plain dicts and lists, but trainers often store subclasses of both. This reader
never imports or calls anything that the file names. It builds tensors itself, and replaces every other object with an
`IgnoredObject`.

Source: torch/serialization.py (layout of the archive) and torch/_utils.py (arguments of the `_rebuild` functions).
"""

import io
import mmap
import pickle
import struct
import zipfile
from pathlib import Path
from typing import Any, Self

import torch
from torch import Tensor

BLOCKED_MODULES = ("nt", "os", "posix", "sys")
"""No checkpoint needs these modules. As in PyTorch's loader, a file that names one is rejected."""

STORAGE_DTYPES = {
    "DoubleStorage": torch.float64, "FloatStorage": torch.float32, "HalfStorage": torch.float16,
    "BFloat16Storage": torch.bfloat16, "LongStorage": torch.int64, "IntStorage": torch.int32,
    "ShortStorage": torch.int16, "CharStorage": torch.int8, "ByteStorage": torch.uint8, "BoolStorage": torch.bool,
}  # fmt: skip

_ZIP_HEADER = struct.Struct("<26xHH")
"""The header of a file in a zip archive, which ends with the lengths of the name and of the extra field."""


class IgnoredObject(dict[Any, Any]):
    """Placeholder for a pickled object that is not a tensor. Only the items of a mapping are kept."""

    # Enum members can be dictionary keys.
    __eq__ = object.__eq__
    __hash__ = object.__hash__  # type: ignore[assignment]

    def __new__(cls, *arguments: object, **options: object) -> Self:
        return super().__new__(cls)

    def __init__(self, *arguments: object) -> None:
        """Keep the items of a mapping that is rebuilt from a plain dict."""
        for argument in arguments:
            if type(argument) is dict:
                self.update(argument)

    def __call__(self, *arguments: object) -> IgnoredObject:
        """Replace a class method that would rebuild an object."""
        return IgnoredObject(*arguments)

    def __setstate__(self, state: object) -> None:
        """Discard the attributes."""

    def extend(self, items: object) -> None:
        """Discard the items of a sequence."""

    append = add = extend

    def __repr__(self) -> str:
        return "Ignored()"


def load_ignoring_objects(path: Path) -> Any:
    """Return the content of an archive, with memory-mapped tensors.

    Raises:
        pickle.UnpicklingError: The file is corrupt, or names one of `BLOCKED_MODULES`.
    """
    try:
        with zipfile.ZipFile(path) as archive, path.open("rb") as file:
            return _TensorUnpickler(archive, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY)).load()
    except (zipfile.BadZipFile, LookupError, TypeError, AttributeError, struct.error) as error:
        raise pickle.UnpicklingError(str(error)) from error


class _TensorUnpickler(pickle.Unpickler):
    """An unpickler for `data.pkl`. The archive's files `data/KEY` hold the storages."""

    def __init__(self, archive: zipfile.ZipFile, content: mmap.mmap) -> None:
        self._archive = archive
        self._content = content
        self._root = archive.namelist()[0].partition("/")[0]
        super().__init__(io.BytesIO(archive.read(f"{self._root}/data.pkl")), encoding="latin1")

    def find_class(self, module: str, name: str) -> Any:
        """Return a new function or class for every name, because a pickle can set attributes on the result."""
        if module in BLOCKED_MODULES:
            raise pickle.UnpicklingError(f"it refers to {module}.{name}")
        if module == "torch" and name in STORAGE_DTYPES:
            return STORAGE_DTYPES[name]
        if module == "torch._utils" and name == "_rebuild_tensor_v2":
            return lambda storage, offset, size, stride, *flags: _view_storage(storage, offset, size, stride)
        if module == "torch._utils" and name in ("_rebuild_parameter", "_rebuild_parameter_with_state"):
            return lambda tensor, *flags: tensor
        if module == "torch._tensor" and name == "_rebuild_from_type_v2":  # a tensor with attributes
            return lambda rebuild, subclass, arguments, state: rebuild(*arguments)
        return type("IgnoredObject", (IgnoredObject,), {})

    def persistent_load(self, reference: Any) -> Tensor | None:
        """Return a storage as a flat tensor, or None if its dtype is not one of `STORAGE_DTYPES`."""
        _, dtype, key, _, count = reference
        if not isinstance(dtype, torch.dtype):
            return None
        entry = self._archive.getinfo(f"{self._root}/data/{key}")
        if count * dtype.itemsize > entry.file_size:
            raise pickle.UnpicklingError(f"the storage {key} is truncated")
        if count == 0:
            return torch.empty(0, dtype=dtype)
        if entry.compress_type != zipfile.ZIP_STORED:
            return torch.frombuffer(bytearray(self._archive.read(entry)), dtype=dtype, count=count)
        header_size = _ZIP_HEADER.size + sum(_ZIP_HEADER.unpack_from(self._content, entry.header_offset))
        return torch.frombuffer(self._content, dtype=dtype, count=count, offset=entry.header_offset + header_size)


def _view_storage(storage: object, offset: int, size: tuple[int, ...], stride: tuple[int, ...]) -> object:
    return storage.as_strided(size, stride, offset) if isinstance(storage, Tensor) else IgnoredObject()
