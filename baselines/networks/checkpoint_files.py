"""Reading and writing of model folders in the format of Open-Sora and OpenSoraPlan: `config.json` and a checkpoint."""

import json
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Self

import torch
from safetensors.torch import save_file
from torch import Tensor, nn

from generators.checkpoints import load_strict
from generators.loading_memory import loading_from
from generators.weights import MissingWeightsError


def read_config(folder: Path) -> dict[str, Any]:
    """Read the `config.json` in a folder."""
    file = folder / "config.json"
    if not file.is_file():
        raise MissingWeightsError(f"{folder} has no config.json, so it is not a model folder: download it again")
    try:
        values = json.loads(file.read_text(encoding="utf-8"))
    except ValueError as error:
        raise ValueError(f"{file} is not valid JSON ({error}): download it again") from error
    if not isinstance(values, dict):
        raise ValueError(f"{file} must hold a JSON object, not {type(values).__name__}: download it again")
    return values


def load_pretrained[ModuleT: nn.Module](
    build: Callable[[Mapping[str, Any]], ModuleT],
    folder: Path,
    tensors: Mapping[str, Tensor],
    device: str,
    dtype: torch.dtype,
) -> ModuleT:
    """Build a model from a folder's `config.json`, load `tensors` strictly, and return it frozen in evaluation mode."""
    with torch.device("meta"):
        network = build(read_config(folder))
    load_strict(network, tensors, str(folder))
    with loading_from(folder):
        return network.to(device, dtype).eval().requires_grad_(False)


class JsonConfig:
    """Base class for dataclasses whose fields are named like the keys of an official `config.json`."""

    @classmethod
    def from_json(cls, values: Mapping[str, Any]) -> Self:
        """Create the configuration from the contents of a `config.json`.

        Unknown keys, such as training options, are ignored. A different architecture is detected when its weights fail
        to load.
        """
        known = {field: values[field] for field in cls.__annotations__ if field in values}
        return cls(**{name: tuple(value) if isinstance(value, list) else value for name, value in known.items()})


def write_checkpoint(folder: Path, config: Mapping[str, Any], state: Mapping[str, Tensor]) -> None:
    """Write a model's `config.json`, and its tensors in half precision."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "config.json").write_text(json.dumps(config, indent=1) + "\n", encoding="utf-8")
    save_file({name: value.half().contiguous() for name, value in state.items()}, folder / "model.safetensors")
