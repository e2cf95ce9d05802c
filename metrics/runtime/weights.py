"""Files of weights: found, named by their bytes, and read as data, never as code."""

from __future__ import annotations

import hashlib
import json
import pickle
import typing
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

from metrics.errors import WeightsError
from metrics.runtime.availability import find_torch_checkpoints
from metrics.runtime.library_logging import quiet_transformers

if TYPE_CHECKING:
    from torch import Tensor, nn


def file_sha256(path: Path) -> str:
    """Returns the SHA-256 of a file's bytes, as hexadecimal digits."""
    with path.open("rb") as stream:
        return hashlib.file_digest(stream, "sha256").hexdigest()


def fingerprint_files(*files: Path) -> str:
    """Returns the SHA-256 of each file, or "missing", as one line.

    A configuration beside weights changes what they compute, so it belongs among the files.
    """
    return " ".join(_cached_sha256(file, file.stat().st_mtime_ns) if file.is_file() else "missing" for file in files)


@lru_cache(maxsize=64)  # asked for every video
def _cached_sha256(file: Path, _changed: int) -> str:
    return file_sha256(file)


def resolve_weights_file(weights: str) -> Path:
    """Returns the file that `weights` names, or `model.safetensors` in that folder."""
    path = Path(weights)
    return path / "model.safetensors" if path.is_dir() else path


def require_weights_file(weights: str, network: str, released: str, fetch: str = "vbench") -> Path:
    """Returns the file that a setting names; an error says what `fetch` brings the released one."""
    if Path(weights).is_file():
        return Path(weights)
    way = f"run `python -m bench fetch {fetch}`, or name the file {released} as `weights`"
    raise WeightsError(f'no {network} weights at "{weights}": {way}')


def read_model_config(file: Path) -> dict[str, Any]:
    """Returns the `config.json` beside a file of weights; empty without one."""
    beside = file.with_name("config.json")
    return json.loads(beside.read_text(encoding="utf-8")) if beside.is_file() else {}


def require_torchvision_file(name: str, weights: str, advice: str) -> Path:
    """Returns a file that torchvision released, after checking its bytes; nothing is downloaded.

    Args:
        name: ends in the first digits of its SHA-256.
        weights: the file, if it is not in torch's hub cache.
        advice: how to get it, for messages.
    """
    path = Path(weights or find_torch_checkpoints() / name)
    if not path.is_file():
        raise WeightsError(f"no weights at {path}: {advice}")
    if not (sha256 := file_sha256(path)).startswith(Path(name).stem.rsplit("-", 1)[-1]):
        raise WeightsError(f"{path} is not the released {name}, its SHA-256 is {sha256}: {advice}")
    return path


def load_weights(network: nn.Module, file: Path, name: str, entry: str = "") -> None:
    """Loads the weights of a file into a network, which takes all of them and no others; see `read_tensors`."""
    tensors = read_tensors(file, entry)
    wanted = {key: list(tensor.shape) for key, tensor in network.state_dict().items()}
    found = {key: list(tensor.shape) for key, tensor in tensors.items()}
    for key in [*wanted, *found]:
        if wanted.get(key) != found.get(key):
            there, here = (
                f"the shape {shape}" if shape else "no such tensor" for shape in (found.get(key), wanted.get(key))
            )
            raise WeightsError(f"{file} does not hold {name}'s weights: {key} has {there}, and the network {here}")
    network.load_state_dict(tensors)


def load_pretrained(network_class: Any, folder: Path, **options: object) -> Any:
    """Returns a network of transformers in evaluation mode; weights that it would draw at random are an error."""
    try:
        with quiet_transformers():
            network, report = network_class.from_pretrained(
                folder, local_files_only=True, output_loading_info=True, **options
            )
    except RuntimeError as error:
        raise WeightsError(f"{folder} does not hold the network its config.json describes: {error}") from error
    if missing := {*report["missing_keys"]} - {"embeddings.mask_token"}:  # which DINOv2 reads in training alone
        raise WeightsError(f"{folder} does not hold the network its config.json describes: no {min(missing)}")
    return network.eval()


def read_tensors(file: Path, entry: str = "") -> dict[str, Tensor]:
    """Returns the tensors of a weights file as float32: safetensors, or a pickle of tensors alone.

    `entry` is the name under which a training checkpoint holds the weights; a file without it holds them at its top.
    """
    import torch
    from safetensors import SafetensorError
    from safetensors.torch import load_file

    try:
        if file.suffix == ".safetensors":
            found = load_file(file)
        else:  # some released files name `typing.OrderedDict`, which makes an ordinary dictionary
            with torch.serialization.safe_globals([typing.OrderedDict]):
                found = torch.load(file, map_location="cpu", weights_only=True)
    except (OSError, EOFError, RuntimeError, ValueError, SafetensorError, pickle.UnpicklingError) as error:
        raise WeightsError(f"{file} cannot be read as weights: {error or 'it ends too early'}") from error
    if entry and isinstance(found, dict) and entry in found:
        found = found[entry]
    if not isinstance(found, dict) or not all(isinstance(value, torch.Tensor) for value in found.values()):
        raise WeightsError(f"{file} holds more than tensors by name: a training checkpoint? Give the weights alone")
    return {name: tensor.float() for name, tensor in found.items()}
