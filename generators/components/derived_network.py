"""Save and load networks that are derived from a base model, either in full or as the tensors that differ from it.

A folder contains `config.json` and one safetensors file. If the file needs the base model, its metadata has that
model's fingerprint.
"""

import hashlib
import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any, Self

import torch
from safetensors.torch import save_file
from torch import Tensor, nn

from generators.checkpoints import CheckpointError, load_strict, read_tensors
from generators.loading_memory import loading_from
from generators.weights import MissingWeightsError
from generators.weights.integrity import read_safetensors_header

CONFIG_FILE = "config.json"
WEIGHTS_FILE = "diffusion_pytorch_model.safetensors"

BASE_FINGERPRINT_KEY = "base_fingerprint"
"""Metadata key that marks a weights file as containing only the tensors that differ from the base model."""


class DerivedNetwork(nn.Module, ABC):
    """A network that is initialized from the weights of a base model. `config` is a dataclass."""

    config: Any

    @abstractmethod
    def inherited(self, base: Mapping[str, Tensor]) -> dict[str, Tensor]:
        """Return the tensors that a new network copies from its base model, under this network's names."""

    def begin(self, base: Mapping[str, Tensor]) -> Self:
        """Initialize the network from the base model's state dict, and return it."""
        inherited = {name: value.clone() for name, value in self.inherited(base).items()}
        load_strict(self, self.state_dict() | inherited, "the base model")
        return self

    def save_pretrained(
        self, folder: Path, dtype: torch.dtype | None = None, base: Mapping[str, Tensor] | None = None
    ) -> None:
        """Save the configuration and the weights to a folder.

        Args:
            dtype: dtype to cast to; None keeps each tensor's dtype.
            base: the base model's state dict. If given, tensors that still equal it are omitted, and loading requires
                it.
        """
        folder.mkdir(parents=True, exist_ok=True)
        state = self.state_dict()
        metadata = {}
        if base is not None:
            inherited = self.inherited(base)
            unchanged = {name for name, value in inherited.items() if torch.equal(value.cpu(), state[name].cpu())}
            state = {name: value for name, value in state.items() if name not in unchanged}
            metadata = {BASE_FINGERPRINT_KEY: fingerprint(base)}
        stored = {name: value.to(dtype or value.dtype).contiguous() for name, value in state.items()}
        save_file(stored, folder / WEIGHTS_FILE, metadata)
        (folder / CONFIG_FILE).write_text(json.dumps(asdict(self.config), indent=2) + "\n", encoding="utf-8")


def load_derived_network[N: DerivedNetwork](
    folder: Path,
    build: Callable[[Path], N],
    remedy: str,
    dtype: torch.dtype,
    device: str,
    base: Mapping[str, Tensor] | None,
) -> N:
    """Load a network saved by `DerivedNetwork.save_pretrained`, in evaluation mode.

    Args:
        build: function that creates the network from the path of its configuration file.
        remedy: advice for the error message if the folder contains no network.
        base: the base model's state dict, for a network that was saved without it (see `required_base_fingerprint`).
    """
    if not (folder / CONFIG_FILE).is_file() or not (folder / WEIGHTS_FILE).is_file():
        raise MissingWeightsError(f"{folder} must contain {CONFIG_FILE} and {WEIGHTS_FILE}: {remedy}")
    with torch.device("meta"):
        network = build(folder / CONFIG_FILE)
    source = str(folder / WEIGHTS_FILE)
    state = read_tensors(folder / WEIGHTS_FILE)  # On the CPU: the device gets only the copy below.
    expected = required_base_fingerprint(folder)
    if expected:
        if base is None:
            raise CheckpointError(
                f"{source} contains only the tensors that differ from its base model: pass the base model as well"
            )
        actual = fingerprint(base)
        if actual != expected:
            raise CheckpointError(
                f"{source} was trained from a base model with fingerprint {expected}, but the given base model has "
                f"{actual}. Set base_weights to the original base model, or retrain the network from this one"
            )
        state = network.inherited(base) | state
        source += " with its base model"
    with loading_from(folder):
        load_strict(network, {name: value.to(device, dtype, copy=True) for name, value in state.items()}, source)
    return network.eval()


def required_base_fingerprint(folder: Path) -> str:
    """Return the fingerprint of the base model that the network in `folder` needs; empty if it needs none."""
    header = read_safetensors_header(folder / WEIGHTS_FILE) or {}  # Loading reports a damaged file.
    metadata: dict[str, str] = header.get("__metadata__") or {}
    return metadata.get(BASE_FINGERPRINT_KEY, "")


def fingerprint(base: Mapping[str, Tensor]) -> str:
    """Return the first 16 hex digits of the SHA-256 of a state dict's names and half-precision values."""
    digest = hashlib.sha256()
    for name in sorted(base):
        digest.update(name.encode())
        digest.update(base[name].detach().cpu().half().contiguous().numpy().tobytes())
    return digest.hexdigest()[:16]
