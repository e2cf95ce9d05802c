"""Find the tensors in a file of `torch.save`: a zip archive, or the format of PyTorch before 1.6.

PyTorch's weights-only loader maps or reads a whole file, and refuses the objects that trainers store beside the
weights. This reader never imports or calls anything that the file names. It notes where each tensor is, and replaces
every other object with an `IgnoredObject`.

Source: torch/serialization.py (layouts of the files) and torch/_utils.py (arguments of the `_rebuild` functions).
"""

import io
import pickle
import struct
import zipfile
import zlib
from collections.abc import Mapping
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple, Self

import torch

from generators.stored_tensors import SAFETENSORS_DTYPES, Extent, StoredTensor

BLOCKED_MODULES = ("nt", "os", "posix", "sys")
"""No checkpoint needs these modules. As in PyTorch's loader, a file that names one is rejected."""

STORAGE_DTYPES = {
    "DoubleStorage": torch.float64, "FloatStorage": torch.float32, "HalfStorage": torch.float16,
    "BFloat16Storage": torch.bfloat16, "LongStorage": torch.int64, "IntStorage": torch.int32,
    "ShortStorage": torch.int16, "CharStorage": torch.int8, "ByteStorage": torch.uint8, "BoolStorage": torch.bool,
    "ComplexFloatStorage": torch.complex64, "ComplexDoubleStorage": torch.complex128, "UntypedStorage": torch.uint8,
    "QInt8Storage": torch.qint8, "QUInt8Storage": torch.quint8, "QInt32Storage": torch.qint32,
}  # fmt: skip

DTYPES = {str(dtype).removeprefix("torch."): dtype for dtype in SAFETENSORS_DTYPES.values()}

_ZIP_HEADER = struct.Struct("<26xHH")
"""The header of a file in a zip archive, which ends with the lengths of the name and of the extra field."""


class RefusedCodeError(Exception):
    """A pickle names a function of `BLOCKED_MODULES`, which is the message."""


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


def index_archive(file: Path) -> Any:
    """Return the content of a zip archive, with a `StoredTensor` for each tensor.

    `data.pkl` holds the content, and `data/KEY` the storages. Checksums are not compared, as in `torch.load`.
    """
    with zipfile.ZipFile(file) as archive, file.open("rb") as stream:
        members = {}
        for entry in archive.infolist():
            stream.seek(entry.header_offset)
            header_size = _ZIP_HEADER.size + sum(_ZIP_HEADER.unpack(stream.read(_ZIP_HEADER.size)))
            deflated_size = 0 if entry.compress_type == zipfile.ZIP_STORED else entry.compress_size
            name = entry.filename.partition("/")[2]
            members[name] = Extent(file, entry.header_offset + header_size, entry.file_size, deflated_size)
        if "byteorder" in members and _read_member(stream, members["byteorder"]) != b"little":
            raise pickle.UnpicklingError("it was saved on a big-endian machine")
        storages = {name.removeprefix("data/"): extent for name, extent in members.items()}
        return _TensorUnpickler(io.BytesIO(_read_member(stream, members["data.pkl"])), storages).load()


def _read_member(stream: BinaryIO, member: Extent) -> bytes:
    stream.seek(member.start)
    content = stream.read(member.deflated_size or member.size)
    return zlib.decompress(content, wbits=-zlib.MAX_WBITS) if member.deflated_size else content


def index_legacy_file(file: Path) -> Any:
    """Return the content of a file of PyTorch before 1.6, with a `StoredTensor` for each tensor.

    Such a file has three pickles of version numbers, the content, and the list of the storages' keys. Each storage
    follows, after its length in eight bytes. The content is read twice, because only it has the storages' sizes.
    """
    with file.open("rb") as stream:
        for _ in range(3):
            _TensorUnpickler(stream, None).load()
        content_start = stream.tell()
        first_pass = _TensorUnpickler(stream, None)
        first_pass.load()
        keys = _TensorUnpickler(stream, None).load()
        storages = {}
        end = stream.tell()
        for key in keys:
            storages[key] = Extent(file, end + 8, first_pass.storage_sizes[key])
            end += 8 + storages[key].size
        if end > file.stat().st_size:
            raise pickle.UnpicklingError("it is truncated")
        stream.seek(content_start)
        return _TensorUnpickler(stream, storages).load()


class _Storage(NamedTuple):
    """A storage with the type of its elements. Like `StoredTensor`, it is a tuple, so a pickle cannot change it."""

    extent: Extent
    dtype: torch.dtype


class _TensorUnpickler(pickle.Unpickler):
    """An unpickler that finds storages by their keys in `storages`. Without them, it only records their sizes."""

    def __init__(self, stream: BinaryIO, storages: Mapping[str, Extent] | None) -> None:
        super().__init__(stream, encoding="latin1")
        self._storages = storages
        self.storage_sizes: dict[str, int] = {}

    def find_class(self, module: str, name: str) -> Any:
        """Return a new function or class for every name, because a pickle can set attributes on the result."""
        if module in BLOCKED_MODULES:
            raise RefusedCodeError(f"{module}.{name}")
        match module, name:
            case "torch" | "torch.storage", _ if dtype := STORAGE_DTYPES.get(name) or DTYPES.get(name):
                return dtype
            case "torch._utils", "_rebuild_tensor" | "_rebuild_tensor_v2":
                return lambda storage, *layout: _view_storage(storage, None, *layout[:3])
            case "torch._utils", "_rebuild_tensor_v3":
                return lambda storage, *layout: _view_storage(storage, layout[5], *layout[:3])
            case _, "_rebuild_parameter" | "_rebuild_parameter_with_state":
                return lambda tensor, *flags: tensor
            case "torch._tensor", "_rebuild_from_type_v2":  # a tensor with attributes
                return lambda rebuild, subclass, arguments, state: rebuild(*arguments)
            case "collections", "OrderedDict":  # Python 2 passes the items as a list.
                return lambda items=(): IgnoredObject(dict(items))
        return type("IgnoredObject", (IgnoredObject,), {})

    def persistent_load(self, reference: Any) -> object:
        """Return a storage, or a placeholder if its type is unknown."""
        if reference[0] == "module":  # The old format stores the source code of a network's class.
            return reference[1]
        _, dtype, key, _, count, *views = reference
        if not isinstance(dtype, torch.dtype):
            return IgnoredObject()
        self.storage_sizes[key] = count * dtype.itemsize
        if self._storages is None:
            return IgnoredObject()
        if any(views):
            raise pickle.UnpicklingError("it has views of storages, as PyTorch wrote them before version 1.0")
        if self.storage_sizes[key] > self._storages[key].size:
            raise pickle.UnpicklingError(f"the storage {key} is truncated")
        return _Storage(self._storages[key], dtype)


def _view_storage(storage: object, dtype: object, offset: int, shape: Any, stride: Any) -> object:
    """Return a tensor of `dtype`, or of its storage's type if that is None."""
    if isinstance(storage, _Storage) and isinstance(dtype := storage.dtype if dtype is None else dtype, torch.dtype):
        return StoredTensor(storage.extent, dtype, offset, tuple(shape), tuple(stride))
    return IgnoredObject()
