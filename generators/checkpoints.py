"""Read pretrained checkpoints safely, rename their tensors, and load them strictly into models.

No code in a checkpoint is ever run. Pickled checkpoints often contain more than tensors, such as a trainer's settings.
These objects are ignored (see `generators.pickled_checkpoints`), so that one unknown class does not make a file of many
GB unusable. Only the requested tensors are mapped (see `generators.stored_tensors`), so a file may exceed the RAM.

Example:
    >>> import torch
    >>> state = {"to_kv": torch.zeros(4), "betas": torch.zeros(9)}
    >>> rename_tensors(state, {"to_kv": ("to_k", "to_v"), "betas": ()}, "an attention")
    {'to_k': tensor([0., 0.]), 'to_v': tensor([0., 0.])}
"""

import pickle
import re
import struct
import zipfile
import zlib
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from torch import Tensor, nn

from generators.loading_memory import loading_from
from generators.pickled_checkpoints import RefusedCodeError, index_archive, index_legacy_file
from generators.stored_tensors import StoredTensor, index_safetensors
from generators.weights import MissingWeightsError
from generators.weights.integrity import LEGACY_CHECKPOINT, PICKLE_EXTENSIONS

Tensors = dict[str, Tensor]

_FORMAT_ERRORS = (
    *(pickle.UnpicklingError, zipfile.BadZipFile, zlib.error, struct.error),
    *(EOFError, ValueError, LookupError, TypeError, AttributeError, RuntimeError),
)
"""The exceptions that the bytes of a damaged file can cause."""


class CheckpointError(ValueError):
    """Raised when a checkpoint is invalid or does not match the model."""


def read_tensors(path: Path, *entries: str) -> Tensors:
    """Return the state dict of a checkpoint on the CPU, without the prefixes that distributed training adds.

    Args:
        path: a file, or a folder that contains one pickled checkpoint or safetensors shards.
        entries: keys under which a trainer may have nested the state dict, outermost first. Missing or empty ones are
            skipped.
    """
    if not path.is_file():
        if shards := sorted(path.glob("*.safetensors")):
            return {name: tensor for shard in shards for name, tensor in read_tensors(shard).items()}
        files = sorted(file for file in path.glob("*") if file.suffix in PICKLE_EXTENSIONS)
        if len(files) != 1:
            file_names = ", ".join(file.name for file in files) or "none"
            raise MissingWeightsError(
                f"{path} must contain safetensors files or exactly one checkpoint file (found: {file_names}). "
                f"Download it again"
            )
        path = files[0]
    stored = index_tensors(path, *entries)
    with _explain_errors(path):
        return {re.sub(r"^(_forward_)?module\.", "", name): tensor.load() for name, tensor in stored.items()}


def index_tensors(file: Path, *entries: str) -> dict[str, StoredTensor]:
    """Return the state dict of a file without reading its values. See `read_tensors` for `entries`."""
    with _explain_errors(file):
        with file.open("rb") as stream:
            start = stream.read(len(LEGACY_CHECKPOINT))
        if start.startswith(b"PK\3\4"):
            content = index_archive(file)
        else:
            content = index_legacy_file(file) if start == LEGACY_CHECKPOINT else index_safetensors(file)
    for entry in entries:
        if isinstance(content, dict) and isinstance(content.get(entry), dict) and content[entry]:
            content = content[entry]
    items = content.items() if isinstance(content, dict) else ()
    tensors = {name: value for name, value in items if isinstance(name, str) and isinstance(value, StoredTensor)}
    if not tensors:
        places = f", either at the top level or under {' or '.join(entries)}" if entries else ""
        raise CheckpointError(f"{file} contains no named tensors{places}. Check that it is a model checkpoint")
    return tensors


@contextmanager
def _explain_errors(file: Path) -> Iterator[None]:
    """Raise MemoryError or CheckpointError if the block cannot read a file."""
    try:
        with loading_from(file):
            yield
    except RefusedCodeError as error:
        raise CheckpointError(
            f"{file} contains objects other than tensors ({error}) and was not loaded. Download it again, or ask its "
            "authors for a safetensors file"
        ) from error
    except OSError as error:
        raise CheckpointError(f"{file} cannot be read: {error.strerror}") from error
    except _FORMAT_ERRORS as error:
        reason = next(iter(str(error).splitlines()), "") or type(error).__name__
        raise CheckpointError(f"{file} is corrupt or not a PyTorch checkpoint: {reason}. Download it again") from error


def rename_tensors(tensors: Mapping[str, Tensor], rules: Mapping[str, str | tuple[str, ...]], whole: str) -> Tensors:
    """Rename the tensors of a state dict. Raise CheckpointError if no rule matches a tensor.

    Args:
        rules: maps a regular expression for the start of a name to its replacement. The first match is used. A tuple of
            replacements splits the tensor into equal parts along its first axis, and an empty tuple drops it.
        whole: description of the expected model, for the error message.
    """
    patterns = [(re.compile(rf"(?:{old})(?=\.|$)"), new) for old, new in rules.items()]
    result = {}
    unknown = []
    for key, tensor in tensors.items():
        for pattern, replacement in patterns:
            match = pattern.match(key)
            if match is None:
                continue
            suffix = key[match.end() :]
            if isinstance(replacement, str):
                result[match.expand(replacement) + suffix] = tensor
            elif replacement:
                for name, rows in zip(replacement, tensor.chunk(len(replacement)), strict=True):
                    result[match.expand(name) + suffix] = rows
            break
        else:
            unknown.append(key)
    if unknown:
        raise CheckpointError(
            f"{len(unknown)} tensors do not belong to {whole}: {', '.join(unknown[:10])}. Check that this is the "
            f"right checkpoint"
        )
    return result


def group_by_network(tensors: Mapping[str, Tensor]) -> dict[str, Tensors]:
    """Split a state dict by the first component of each name, and remove that component from the names."""
    networks: dict[str, Tensors] = defaultdict(dict)
    for key, tensor in tensors.items():
        network, _, name = key.partition(".")
        networks[network][name] = tensor
    return networks


def write_networks(networks: Mapping[str, Any], tensors: Mapping[str, Tensors], source: Path, out: Path) -> None:
    """Load each model's tensors and save it to `out / name`. Nothing is written unless all models match."""
    for name, network in networks.items():
        load_strict(network, tensors[name], f"{source} ({name})")
    with loading_from(source):
        for name, network in networks.items():
            network.save_pretrained(out / name)


def load_strict(module: nn.Module, state: Mapping[str, Tensor], source: str) -> None:
    """Assign a state dict to a module. All names and shapes must match."""
    check_state_dict(module.state_dict(), state, source)
    module.load_state_dict(dict(state), strict=True, assign=True)


def check_state_dict(expected: Mapping[str, Tensor], state: Mapping[str, Tensor], source: str) -> None:
    """Raise CheckpointError unless both state dicts have the same names and shapes.

    The message lists up to ten missing, extra and misshapen tensors each.
    """
    problems = {
        "missing": [name for name in expected if name not in state],
        "extra": [name for name in state if name not in expected],
        "misshapen": [
            f"{name} {list(state[name].shape)} instead of {list(tensor.shape)}"
            for name, tensor in expected.items()
            if name in state and state[name].shape != tensor.shape
        ],
    }
    descriptions = [
        f"{len(names)} {kind}: {', '.join(names[:10])}{', …' if len(names) > 10 else ''}"
        for kind, names in problems.items()
        if names
    ]
    if descriptions:
        raise CheckpointError(f"{source} does not match the model: {'; '.join(descriptions)}")
