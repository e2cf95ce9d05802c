"""Networks in folders as Open-Sora and OpenSoraPlan release them: a `config.json` beside a checkpoint."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Self, TypeVar

import torch
from safetensors.torch import save_file
from torch import Tensor, nn

from generators.checkpoints import load_strict
from generators.weights import MissingWeightsError

ModuleT = TypeVar("N", bound=nn.Module)


def read_config(folder: Path) -> dict[str, Any]:
    """Returns the `config.json` in a folder."""
    file = folder / "config.json"
    if not file.is_file():
        raise MissingWeightsError(f"{folder} holds no config.json, so it is not a network's folder: fetch it again")
    try:
        values = json.loads(file.read_text(encoding="utf-8"))
    except ValueError as error:
        raise ValueError(f"{file} is no JSON ({error}): fetch it again") from error
    if not isinstance(values, dict):
        raise ValueError(f"{file} must hold a JSON object, not {type(values).__name__}: fetch it again")
    return values


def load_pretrained(
    build: Callable[[Mapping[str, Any]], ModuleT],
    folder: Path,
    tensors: Mapping[str, Tensor],
    device: str,
    dtype: torch.dtype,
) -> ModuleT:
    """Returns the network that `build` makes of a folder's `config.json`, with exactly these tensors, ready to run."""
    with torch.device("meta"):
        network = build(read_config(folder))
    load_strict(network, tensors, str(folder))
    return network.to(device, dtype).eval().requires_grad_(False)


class JsonConfig:
    """Sizes of a network by the names of its released `config.json`; a dataclass is made of it."""

    @classmethod
    def from_json(cls, values: Mapping[str, Any]) -> Self:
        """Returns the sizes in a `config.json`.

        Entries of training, or of another part, are not read. A network of another design does not take the tensors.
        """
        known = {field: values[field] for field in cls.__annotations__ if field in values}
        return cls(**{name: tuple(value) if isinstance(value, list) else value for name, value in known.items()})


def write_checkpoint(folder: Path, config: Mapping[str, Any], state: Mapping[str, Tensor]) -> None:
    """Writes a network's `config.json`, and its tensors in half precision."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "config.json").write_text(json.dumps(config, indent=1) + "\n", encoding="utf-8")
    save_file({name: value.half().contiguous() for name, value in state.items()}, folder / "model.safetensors")
