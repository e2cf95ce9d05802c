"""Networks that were made from a base model, on disk: whole, or only what differs from that model.

A folder holds `config.json` and one safetensors file, which says by a fingerprint whether it needs the base model.
"""

from __future__ import annotations

import hashlib
import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any, Self, TypeVar

import torch
from safetensors import safe_open
from safetensors.torch import load_file, save_file
from torch import Tensor, nn

from generators.checkpoints import CheckpointError, load_strict
from generators.weights import MissingWeightsError

CONFIG_FILE = "config.json"
WEIGHTS_FILE = "diffusion_pytorch_model.safetensors"

BASE_FINGERPRINT_KEY = "base_fingerprint"
"""Metadata key of a weights file that stores only the difference to its base model."""


class DerivedNetwork(nn.Module, ABC):
    """A network that begins with the weights of a base model; `config` is a dataclass."""

    config: Any

    @abstractmethod
    def inherited(self, base: Mapping[str, Tensor]) -> dict[str, Tensor]:
        """Every tensor that a new network takes over from its base model, under the network's names."""

    def begin(self, base: Mapping[str, Tensor]) -> Self:
        """Takes the base model's tensors over and returns the network."""
        taken = {name: value.clone() for name, value in self.inherited(base).items()}
        load_strict(self, self.state_dict() | taken, "the base model")
        return self

    def save_pretrained(
        self, folder: Path, dtype: torch.dtype | None = None, base: Mapping[str, Tensor] | None = None
    ) -> None:
        """Writes the configuration and the weights into a folder.

        Args:
            dtype: type to cast to; None keeps each tensor's own.
            base: tensors of the base model: what still equals them is left out, and loading needs them again.
        """
        folder.mkdir(parents=True, exist_ok=True)
        state, notes = self.state_dict(), {}
        if base is not None:
            taken = self.inherited(base)
            same = {name for name, value in taken.items() if torch.equal(value.cpu(), state[name].cpu())}
            state = {name: value for name, value in state.items() if name not in same}
            notes = {BASE_FINGERPRINT_KEY: fingerprint(base)}
        stored = {name: value.to(dtype or value.dtype).contiguous() for name, value in state.items()}
        save_file(stored, folder / WEIGHTS_FILE, notes)
        (folder / CONFIG_FILE).write_text(json.dumps(asdict(self.config), indent=2) + "\n", encoding="utf-8")


N = TypeVar("N", bound=DerivedNetwork)


def load_derived_network(
    folder: Path,
    build: Callable[[Path], N],
    remedy: str,
    dtype: torch.dtype,
    device: str,
    base: Mapping[str, Tensor] | None,
) -> N:
    """The network that `DerivedNetwork.save_pretrained` wrote into a folder, in evaluation mode.

    Args:
        build: makes a network from the file of its configuration.
        remedy: what to do where the folder holds none.
        base: tensors of the base model, for a network that was saved without them (see `required_base_fingerprint`).
    """
    if not (folder / CONFIG_FILE).is_file() or not (folder / WEIGHTS_FILE).is_file():
        raise MissingWeightsError(f"{folder} holds no {CONFIG_FILE} with {WEIGHTS_FILE}: {remedy}")
    with torch.device("meta"):
        network = build(folder / CONFIG_FILE)
    source = str(folder / WEIGHTS_FILE)
    state: dict[str, Tensor] = load_file(folder / WEIGHTS_FILE, device=device)
    if wanted := required_base_fingerprint(folder):
        if base is None:
            raise CheckpointError(f"{source} holds only what differs from its base model: give the base model, too")
        if (found := fingerprint(base)) != wanted:
            raise CheckpointError(
                f"{source} was trained over a base model with fingerprint {wanted}, but the one given has {found}: "
                "point base_weights at that model, or train the network again over this one"
            )
        state = network.inherited(base) | state
        source += " with its base model"
    load_strict(network, {name: value.to(device, dtype, copy=True) for name, value in state.items()}, source)
    return network.eval()


def required_base_fingerprint(folder: Path) -> str:
    """Fingerprint of the base model without which the network in a folder is not complete; empty if it is."""
    with safe_open(folder / WEIGHTS_FILE, framework="pt") as file:
        notes: dict[str, str] = file.metadata() or {}
    return notes.get(BASE_FINGERPRINT_KEY, "")


def fingerprint(base: Mapping[str, Tensor]) -> str:
    """SHA-256 of a base model's tensors and their names, rounded to half precision, 16 digits."""
    digest = hashlib.sha256()
    for name in sorted(base):
        digest.update(name.encode())
        digest.update(base[name].detach().cpu().half().contiguous().numpy().tobytes())
    return digest.hexdigest()[:16]
