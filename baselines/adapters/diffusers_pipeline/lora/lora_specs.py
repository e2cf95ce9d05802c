"""The LoRAs that the settings of a method describe.

Example:
    >>> parse_loras(["style.safetensors", "steps.safetensors"], [0.8, 1], None)[0]
    Lora(location='style.safetensors', scale=0.8, part='', config_scale=None)
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from generators.pipelines import check_option
from generators.weights import MissingWeightsError, resolve_weights

EXPERTS = {"high": "transformer", "low": "transformer_2"}
"""The components that hold the experts of Wan 2.2, by noise level."""


@dataclass(frozen=True)
class Lora:
    """One LoRA of a method.

    Attributes:
        location: The weights location of a safetensors file, or of a folder with one such file.
        scale: The factor of the LoRA's weight update.
        part: The component that receives the LoRA; empty for the pipeline's default.
        config_scale: The factor alpha / rank of the trainer's configuration; None to read it from there.
    """

    location: str
    scale: float
    part: str
    config_scale: float | None = None


def parse_loras(locations: object, scales: object, parts: object, config_scales: object = None) -> list[Lora]:
    """Return the LoRAs of the settings `lora`, `lora_scale`, `lora_part` and `lora_config_scale`. None is a default."""
    if not locations:
        if scales is not None or parts is not None or config_scales is not None:
            raise ValueError('lora_scale, lora_part and lora_config_scale need a LoRA: set lora = "FILE.safetensors"')
        return []
    paths = locations if isinstance(locations, list | tuple) else [locations]
    loras = []
    for location, scale, part, config_scale in zip(
        paths,
        _repeat_per_lora("lora_scale", 1.0 if scales is None else scales, len(paths)),
        _repeat_per_lora("lora_part", parts or "", len(paths)),
        _repeat_per_lora("lora_config_scale", config_scales, len(paths)),
        strict=True,
    ):
        if not isinstance(location, str):
            raise ValueError(f"lora = {location!r} is invalid: give a path or a list of paths, and set lora_scale")
        _check_number("lora_scale", scale)
        if config_scale is not None:
            _check_number("lora_config_scale", config_scale)
        if part:
            check_option("lora_part", part, tuple(EXPERTS.values()))
        loras.append(Lora(location, float(scale), part, config_scale))
    return loras


def _check_number(setting: str, value: Any) -> None:
    if type(value) not in (int, float) or not math.isfinite(value):
        raise ValueError(f"{setting} = {value!r} is invalid: give a number, or a list with one number per LoRA")


def _repeat_per_lora(setting: str, value: object, count: int) -> Sequence[Any]:
    if not isinstance(value, list | tuple):
        return [value] * count
    if len(value) != count:
        raise ValueError(f"{setting} lists {len(value)} and lora {count}: give one value per LoRA, or one for all")
    return value


class ExpertError(ValueError):
    """A LoRA would act on the wrong expert of a model. `lora_part` is the value that settles it for this `purpose`."""

    def __init__(self, message: str, purpose: str, lora_part: object) -> None:
        super().__init__(message)
        self.purpose = purpose
        self.lora_part = lora_part


def find_lora_file(location: str, weights_dir: str = "") -> Path:
    """Return the safetensors file of a LoRA. Other formats are rejected, because pickles can run code.

    Raises:
        MissingWeightsError: The location does not exist.
        ValueError: It is not a safetensors file, or a folder with exactly one.
    """
    try:
        path = resolve_weights(location, weights_dir)
    except MissingWeightsError as missing:
        raise MissingWeightsError(f"lora: {missing}", missing.entry) from None
    if path.is_dir():
        files = sorted(path.glob("*.safetensors"))
        if len(files) != 1:
            example = f", such as {location}/{files[0].name}" if files else ""
            raise ValueError(f"lora: {location} has {len(files)} safetensors files: name the LoRA's file{example}")
        return files[0]
    if path.suffix != ".safetensors":
        raise ValueError(f"lora: {location} is not a .safetensors file: save it with the pipeline's save_lora_weights")
    return path
