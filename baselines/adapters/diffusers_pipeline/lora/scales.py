"""Find the factor alpha / rank with which each layer of a LoRA was trained.

The first available source is used: alphas that are stored as tensors, diffusers' configuration in the header,
finetrainers' configuration in the header, and PEFT's `adapter_config.json`. kohya's `ss_network_alpha` is ignored,
because converters multiply the weights by it and still keep it in the header.
"""

import json
import math
import re
import sys
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Annotated, Any

import msgspec

from baselines.adapters.diffusers_pipeline.lora.file import Layer, LoraFile

PEFT_CONFIG = "adapter_config.json"
DIFFUSERS_METADATA = "lora_adapter_metadata"
FINETRAINERS_METADATA = "lora_config"

BASE_CHANGING_INITIALIZATIONS = ("pissa", "olora", "corda")
"""The values of PEFT's `init_lora_weights` that subtract the initial LoRA from the base model."""

Alpha = Annotated[float, msgspec.Meta(gt=0, le=sys.float_info.max)]


class TrainerConfig(msgspec.Struct):
    """The fields of PEFT's `LoraConfig` that determine the scale."""

    lora_alpha: Alpha
    r: int | None = None
    use_rslora: bool | None = False
    alpha_pattern: dict[str, Alpha] | None = None
    rank_pattern: dict[str, int] | None = None

    def compute_scale(self, layer: Layer, rank: int) -> float:
        """Return a layer's factor. As in PEFT, a pattern is a regular expression for the end of the layer's name."""
        alphas = self.alpha_pattern or {}
        pattern = next((pattern for pattern in alphas if re.fullmatch(rf"(.*\.)?({pattern})", layer.name)), None)
        alpha = self.lora_alpha if pattern is None else alphas[pattern]
        return alpha / (math.sqrt(rank) if self.use_rslora else rank)


@dataclass(frozen=True)
class Scales:
    """The factor alpha / rank of each layer. It is 1 for a layer that is not listed.

    Attributes:
        source: Where the alphas are stored, for messages; empty if there are none.
        problem: Why the stored configuration cannot be used; empty if it can, or if there is none.
        initialization: The trainer's initialization, if that changed the base model.
    """

    by_layer: Mapping[Layer, float] = field(default_factory=dict)
    source: str = ""
    problem: str = ""
    initialization: str = ""

    @property
    def extreme(self) -> float:
        """The factor that is farthest from 1. It is the factor of all layers, unless their alphas or ranks differ."""
        return max(self.by_layer.values(), key=lambda scale: abs(scale - 1), default=1.0)


def read_own_scales(file: LoraFile) -> Scales:
    """Return the scales that diffusers' formats define: alphas as tensors, or its configuration in the header."""
    if file.has_alphas:
        return Scales(_read_alpha_tensors(file), "the file")
    if file.metadata.get(DIFFUSERS_METADATA):
        return _read_config(file, file.metadata[DIFFUSERS_METADATA], "the file's header")
    return Scales()


def read_config_scales(file: LoraFile) -> Scales:
    """Return the scales in a trainer's configuration, which diffusers ignores, unless the file has its own."""
    if file.has_alphas or file.metadata.get(DIFFUSERS_METADATA):
        return Scales()
    if file.metadata.get(FINETRAINERS_METADATA):
        return _read_config(file, file.metadata[FINETRAINERS_METADATA], f"the file's {FINETRAINERS_METADATA}")
    for path in (file.path.with_name(PEFT_CONFIG), file.path.resolve().with_name(PEFT_CONFIG)):
        try:
            return _read_config(file, path.read_bytes(), PEFT_CONFIG)
        except FileNotFoundError:
            continue
        except OSError as error:
            return Scales(problem=f"{PEFT_CONFIG} cannot be read ({error.strerror})")
    return Scales()


def _read_alpha_tensors(file: LoraFile) -> dict[Layer, float]:
    from safetensors import safe_open

    scales = {}
    with safe_open(file.path, "pt") as tensors:
        for layer, rank in file.ranks.items():
            if key := file.layers[layer].get("alpha"):
                scales[layer] = tensors.get_tensor(key).item() / rank
    return scales


def _read_config(file: LoraFile, text: str | bytes, source: str) -> Scales:
    """Return the scales in a configuration, or the reason why it does not describe the file."""
    scales = {}
    try:
        fields = msgspec.convert(json.loads(text), dict[str, Any])
        for layer, rank in file.ranks.items():
            config = msgspec.convert(_select_fields(fields, layer), TrainerConfig, strict=False)
            if config.r not in (None, rank) and rank not in (config.rank_pattern or {}).values():
                return Scales(problem=f"{source} describes rank {config.r}, but the file has rank {rank}")
            scales[layer] = config.compute_scale(layer, rank)
    except (ValueError, TypeError, msgspec.ValidationError, re.error) as error:
        return Scales(problem=f"{source} is invalid ({error})")
    initialization = str(fields.get("init_lora_weights")).lower()
    changes_base = initialization.startswith(BASE_CHANGING_INITIALIZATIONS)
    return Scales(scales, source, initialization=initialization if changes_base else "")


def _select_fields(fields: Mapping[str, Any], layer: Layer) -> Mapping[str, Any]:
    """Return the fields for a layer's network. diffusers puts the network's name before each field."""
    for network in (layer.name.partition(".")[0], "transformer", "unet"):
        if f"{network}.lora_alpha" in fields:
            return {name.removeprefix(f"{network}."): value for name, value in fields.items()}
    return fields
