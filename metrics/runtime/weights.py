"""Locating, hashing and loading of weight files. Loading never executes code from a file."""

from __future__ import annotations

import errno
import hashlib
import json
import os
import pickle
import struct
import typing
import zipfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

from metrics.errors import WeightsError
from metrics.runtime.availability import find_torch_checkpoints
from metrics.runtime.library_logging import quiet_transformers

if TYPE_CHECKING:
    from torch import Tensor, nn

QUANTIZATION_SCALES = (".scale_weight", ".weight_scale", ".weight_scale_inv", ".SCB")
"""The ends of the names of a quantized layer's scales. If transformers drops these, the layer's weights are wrong."""

_LEGACY_CHECKPOINT = pickle.dumps(0x1950A86A20F9469CFC6C, protocol=2)
"""The magic number at the start of a checkpoint that PyTorch wrote before version 1.6."""


def file_sha256(path: Path) -> str:
    """Return the SHA-256 of a file as a hexadecimal string."""
    with path.open("rb") as stream:
        return hashlib.file_digest(stream, "sha256").hexdigest()


def fingerprint_files(*files: Path) -> str:
    """Return the SHA-256 of each file, or "missing", separated by spaces.

    Include the model's configuration file, because it also affects the model's output.
    """
    return " ".join(_cached_sha256(file, file.stat().st_mtime_ns) if file.is_file() else "missing" for file in files)


@lru_cache(maxsize=64)  # called for every video; the modification time is part of the key
def _cached_sha256(file: Path, _mtime_ns: int) -> str:
    return file_sha256(file)


def resolve_weights_file(weights: str) -> Path:
    """Return the path `weights`, or its `model.safetensors` if it is a folder."""
    path = Path(weights)
    return path / "model.safetensors" if path.is_dir() else path


def require_weights_file(weights: str, network: str, released: str, fetch: str = "vbench") -> Path:
    """Return the path `weights`, or raise `WeightsError` with download instructions if it is not a file.

    Args:
        network: The model's name, for the error message.
        released: The file name of the official weights.
        fetch: The argument of `python -m bench fetch` that downloads them.
    """
    if Path(weights).is_file():
        return Path(weights)
    advice = f"run `python -m bench fetch {fetch}`, or set `weights` to the path of {released}"
    raise WeightsError(f'no {network} weights at "{weights}": {advice}')


def read_model_config(file: Path) -> dict[str, Any]:
    """Return the contents of the `config.json` next to a weights file, or {} if there is none."""
    config_file = file.with_name("config.json")
    return json.loads(config_file.read_text(encoding="utf-8")) if config_file.is_file() else {}


def require_torchvision_file(name: str, weights: str, advice: str) -> Path:
    """Return the path of a pretrained torchvision checkpoint after verifying its hash. Nothing is downloaded.

    Args:
        name: The official file name, which ends with the first digits of the file's SHA-256.
        weights: The path of the file. If empty, it is looked up in torch's hub cache.
        advice: Instructions for getting the file, appended to error messages.
    """
    path = Path(weights or find_torch_checkpoints() / name)
    if not path.is_file():
        raise WeightsError(f"no weights at {path}: {advice}")
    if not (sha256 := file_sha256(path)).startswith(Path(name).stem.rsplit("-", 1)[-1]):
        raise WeightsError(f"{path} is not the official {name} (its SHA-256 is {sha256}): {advice}")
    return path


def load_weights(network: nn.Module, file: Path, name: str, entry: str = "") -> None:
    """Load a weights file into a model. Tensor names and shapes must match exactly. See `read_tensors`."""
    load_tensors(network, read_tensors(file, entry), file, name)


def load_tensors(network: nn.Module, tensors: Mapping[str, Tensor], file: Path, name: str) -> None:
    """Load the tensors that were read from `file` into a model. Their names and shapes must match exactly."""
    expected = {key: list(tensor.shape) for key, tensor in network.state_dict().items()}
    actual = {key: list(tensor.shape) for key, tensor in tensors.items()}
    for key in [*expected, *actual]:
        if expected.get(key) != actual.get(key):
            in_file, in_model = (
                f"of shape {shape}" if shape else "missing" for shape in (actual.get(key), expected.get(key))
            )
            raise WeightsError(
                f"{file} does not contain {name}'s weights: {key} is {in_file} in the file, but {in_model} in the model"
            )
    network.load_state_dict(tensors)


def load_pretrained(network_class: Any, folder: Path, **options: object) -> Any:
    """Load a transformers model in evaluation mode. Raise `WeightsError` instead of initializing missing weights."""
    try:
        with quiet_transformers(), explain_lack_of_memory(folder):
            network, report = network_class.from_pretrained(
                folder, local_files_only=True, output_loading_info=True, **options
            )
    except RuntimeError as error:
        raise WeightsError(f"{folder} has weights that do not match its config.json: {error}") from error
    if missing := {*report["missing_keys"]} - {"embeddings.mask_token"}:  # DINOv2 uses it only in training
        raise WeightsError(f"{folder} has weights that do not match its config.json: {min(missing)} is missing")
    if scales := [key for key in report["unexpected_keys"] if key.endswith(QUANTIZATION_SCALES)]:
        raise WeightsError(f"{folder} holds quantized weights ({min(scales)}). Use the original weights")
    return network.eval()


@contextmanager
def explain_lack_of_memory(source: Path | str) -> Iterator[None]:
    """Raise MemoryError with advice if RAM runs out. PyTorch raises a RuntimeError, as it does for a damaged file."""
    try:
        yield
    except (MemoryError, OSError, RuntimeError) as error:
        if not isinstance(error, MemoryError) and os.strerror(errno.ENOMEM) not in str(error):
            raise
        raise MemoryError(
            f"not enough memory to load {source}. Close other programs, use fewer workers, or raise the job's memory "
            "limit. If it is a training checkpoint, save only its weights"
        ) from error


def _can_be_mapped(file: Path) -> bool:
    """Return whether a checkpoint is an uncompressed archive. Mapping it leaves an optimizer's state unread."""
    if not zipfile.is_zipfile(file):
        return False
    with zipfile.ZipFile(file) as archive:
        return all(member.compress_type == zipfile.ZIP_STORED for member in archive.infolist())


def _reject_legacy_format(file: Path) -> None:
    """Raise `WeightsError` if the format of a file explains why PyTorch's safe loader has refused it."""
    with file.open("rb") as stream:
        start = stream.read(len(_LEGACY_CHECKPOINT))
    if start == _LEGACY_CHECKPOINT:
        raise WeightsError(
            f"{file} has the format of PyTorch before 1.6, which loads safely only with PyTorch 2.15 or older, and "
            "only without pickled code. With such a version, load it with `weights_only=True` and save it again"
        )


def read_tensors(file: Path, entry: str = "") -> dict[str, Tensor]:
    """Read a safetensors file or a weights-only pickle, and return its tensors as float32.

    Args:
        entry: The key under which a training checkpoint stores the weights. If absent, the top level is used.
    """
    import torch
    from safetensors import SafetensorError
    from safetensors.torch import load_file

    try:
        # Some official checkpoints refer to `typing.OrderedDict`, which is harmless.
        with explain_lack_of_memory(file), torch.serialization.safe_globals([typing.OrderedDict]):
            if file.suffix == ".safetensors":
                contents = load_file(file)
            else:
                contents = torch.load(file, map_location="cpu", weights_only=True, mmap=_can_be_mapped(file))
    except (pickle.UnpicklingError, EOFError, LookupError, struct.error) as error:  # torch would advise unsafe loading
        if isinstance(error, pickle.UnpicklingError):
            _reject_legacy_format(file)
        problem = "the file is truncated, is not a checkpoint, or contains pickled code, which is never run"
        raise WeightsError(f"{file} cannot be read as weights: {problem}") from error
    except (OSError, RuntimeError, ValueError, SafetensorError, zipfile.BadZipFile) as error:
        raise WeightsError(f"{file} cannot be read as weights: {error}") from error
    if entry and isinstance(contents, dict) and entry in contents:
        contents = contents[entry]
    if not isinstance(contents, dict) or not all(
        isinstance(name, str) and isinstance(value, torch.Tensor) for name, value in contents.items()
    ):
        raise WeightsError(f"{file} is not a plain state dict. If it is a training checkpoint, save only its weights.")
    with explain_lack_of_memory(file):
        return {name: tensor.to(torch.float32, copy=True) for name, tensor in contents.items()}
