"""Reads released checkpoints as data, renames their tensors, and gives them to networks that they fit exactly.

Nothing in a file can run. Pickles often hold more than tensors, such as a trainer's settings: objects of classes that
torch does not know are replaced by an `IgnoredObject`, so that one class too many does not make a file of many GB
useless.

Example:
    >>> released = {"to_kv": torch.zeros(4), "betas": torch.zeros(9)}
    >>> renamed(released, {"to_kv": ("to_k", "to_v"), "betas": ()}, "an attention")
    {'to_k': tensor([0., 0.]), 'to_v': tensor([0., 0.])}
"""

from __future__ import annotations

import pickle
import re
import zipfile
from collections import defaultdict
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Self

import torch
from safetensors.torch import load_file
from torch import Tensor, nn

from generators.weights import MissingWeightsError

Tensors = dict[str, Tensor]

PICKLE_EXTENSIONS = (".ckpt", ".pt", ".pth", ".bin")
"""Endings of checkpoints that are not safetensors."""


class CheckpointError(ValueError):
    """Weights do not fit the network, or a file of weights is not what it should be."""


class IgnoredObject:
    """Stands for an object that is no tensor: whatever the file says of it is dropped."""

    def __new__(cls, *arguments: object) -> Self:
        return super().__new__(cls)

    def __init__(self, *arguments: object) -> None:
        """Drops the arguments."""

    def __setstate__(self, state: object) -> None:
        """Drops the state."""

    def __repr__(self) -> str:
        return "Ignored()"


def read_tensors(path: Path, *entries: str) -> Tensors:
    """Returns the tensors of a checkpoint by name, on the CPU, without the prefixes that distributed training adds.

    Args:
        path: a file, or a folder with one pickle or with the shards of safetensors.
        entries: where a trainer may have put them, outermost first; one that is absent or empty is passed over.
    """
    if not path.is_file():
        if shards := sorted(path.glob("*.safetensors")):
            return {name: tensor for shard in shards for name, tensor in load_file(shard).items()}
        files = sorted(file for file in path.glob("*") if file.suffix in PICKLE_EXTENSIONS)
        if len(files) != 1:
            found = ", ".join(file.name for file in files) or "none"
            raise MissingWeightsError(
                f"{path} must hold safetensors or one checkpoint file; found {found}: fetch it again"
            )
        path = files[0]
    content = load_file(path) if path.suffix == ".safetensors" else _open_pickle(path)
    for entry in entries:
        if isinstance(content, dict) and content.get(entry):
            content = content[entry]
    held = content.items() if isinstance(content, dict) else ()
    tensors = {re.sub(r"^(_forward_)?module\.", "", name): value for name, value in held if isinstance(value, Tensor)}
    if not tensors:
        raise CheckpointError(f"{path} holds no tensors by name, neither bare nor in an entry {' or '.join(entries)}")
    return tensors


def _open_pickle(path: Path) -> Any:
    """Returns what `torch.save` wrote; its tensors are read from the disk when they are used."""
    others: list[str] = []
    try:
        if not zipfile.is_zipfile(path):  # as torch wrote before 1.6
            return torch.load(path, map_location="cpu", weights_only=True)
        others = sorted(torch.serialization.get_unsafe_globals_in_checkpoint(path))
        with torch.serialization.safe_globals([(IgnoredObject, name) for name in others]):
            return torch.load(path, map_location="cpu", weights_only=True, mmap=True)
    except (RuntimeError, pickle.UnpicklingError, EOFError, ValueError, OSError) as error:
        first = next(iter(str(error).splitlines()), "") or type(error).__name__
        if others:
            raise CheckpointError(
                f"{path} holds more than tensors ({', '.join(others)}) and is not opened, since that could run code: "
                f"{first}; ask its authors for a safetensors file"
            ) from error
        raise CheckpointError(f"{path} is damaged or no checkpoint of torch: {first}; fetch it again") from error


def rename_tensors(tensors: Mapping[str, Tensor], rules: Mapping[str, str | tuple[str, ...]], whole: str) -> Tensors:
    """Returns tensors under other names; one that no rule knows is a CheckpointError.

    Args:
        rules: patterns that names begin with, each with what takes its place; the first that fits counts. Several
            names share the rows of a tensor in equal parts, and none leaves it out.
        whole: what the tensors should be, for the error.
    """
    patterns = [(re.compile(rf"(?:{old})(?=\.|$)"), new) for old, new in rules.items()]
    result, unknown = {}, []
    for key, tensor in tensors.items():
        match, new = next(((match, new) for old, new in patterns if (match := old.match(key))), (None, ()))
        if match is None:
            unknown.append(key)
        elif isinstance(new, str):
            result[match.expand(new) + key[match.end() :]] = tensor
        elif new:
            for name, rows in zip(new, tensor.chunk(len(new)), strict=True):
                result[match.expand(name) + key[match.end() :]] = rows
    if unknown:
        raise CheckpointError(
            f"{len(unknown)} tensors belong to no part of {whole}: {', '.join(unknown[:10])}; is it the right file?"
        )
    return result


def group_by_network(tensors: Mapping[str, Tensor]) -> dict[str, Tensors]:
    """Returns tensors by the first part of their names, which is removed."""
    networks: dict[str, Tensors] = defaultdict(dict)
    for key, tensor in tensors.items():
        network, _, name = key.partition(".")
        networks[network][name] = tensor
    return networks


def write_networks(networks: Mapping[str, Any], tensors: Mapping[str, Tensors], source: Path, out: Path) -> None:
    """Saves networks with their tensors, each in a folder of its name below `out`; none unless all fit."""
    for name, network in networks.items():
        load_strict(network, tensors[name], f"{source} ({name})")
    for name, network in networks.items():
        network.save_pretrained(out / name)


def load_strict(module: nn.Module, state: Mapping[str, Tensor], source: str) -> None:
    """Gives a module the tensors of a state dict that must fit it name by name and shape by shape."""
    check_state_dict(module.state_dict(), state, source)
    module.load_state_dict(dict(state), strict=True, assign=True)


def check_state_dict(expected: Mapping[str, Tensor], state: Mapping[str, Tensor], source: str) -> None:
    """Raises CheckpointError, naming the first ten of each kind, unless both have the same names and shapes."""
    problems = {
        "missing": [name for name in expected if name not in state],
        "extra": [name for name in state if name not in expected],
        "misshapen": [
            f"{name} {list(state[name].shape)} instead of {list(tensor.shape)}"
            for name, tensor in expected.items()
            if name in state and state[name].shape != tensor.shape
        ],
    }
    told = [
        f"{len(found)} {kind}: {', '.join(found[:10])}{', …' if len(found) > 10 else ''}"
        for kind, found in problems.items()
        if found
    ]
    if told:
        raise CheckpointError(f"{source} does not fit the network: {'; '.join(told)}")
