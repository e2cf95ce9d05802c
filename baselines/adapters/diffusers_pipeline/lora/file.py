"""Read the header of a LoRA's safetensors file, and group its tensors by layer.

Example:
    >>> parse_key("base_model.model.blocks.0.attn1.to_q.lora_A.default.weight")
    (Layer(prefix='base_model.model.', name='blocks.0.attn1.to_q'), 'down')
    >>> parse_key("lora_unet_blocks_0_ffn_2.alpha")
    (Layer(prefix='lora_unet_', name='blocks_0_ffn_2'), 'alpha')
"""

import math
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple

import numpy as np

from baselines.adapters.diffusers_pipeline.lora.layer_names import OUTPUT_LAYER, SWAPPED_OUTPUTS, find_layers, flatten
from baselines.adapters.diffusers_pipeline.lora.lora_specs import find_lora_file
from generators.weights import MissingWeightsError
from generators.weights.integrity import describe_damage, read_safetensors_header
from generators.weights.quantization import find_quantized_tensor

_ADAPTER_NAME = r"(\.\w+)?"
"""PEFT and DiffSynth may leave the adapter's name, such as "default", in a key."""

ROLES = {
    "down": rf"(lora_A|lora[._]down){_ADAPTER_NAME}\.weight",
    "up": rf"(lora_B|lora[._]up){_ADAPTER_NAME}\.weight",
    "bias": rf"lora_B{_ADAPTER_NAME}\.bias",
    "magnitude": rf"lora_magnitude_vector{_ADAPTER_NAME}(\.weight)?",
    "alpha": "alpha",
    "weight difference": "(diff|w_norm)",
    "bias difference": "(diff_b|b_norm)",
    "modulation difference": "diff_m",
}
"""The end of a key, by the role of its tensor. A layer's weight changes by alpha / rank * up @ down."""

DIFFERENCE_ENDINGS = {"weight difference": "", "bias difference": ".bias", "modulation difference": ".modulation"}
"""The suffix of the parameter that a difference changes, after its layer's name, by role."""

_PREFIX = re.compile(
    r"((base_model|diffusion_model|dit2?|model|module|pipe|transformer|unet|vace)\.)*(lora_(unet|transformer)_)?"
)
"""The names under which trainers store the denoiser."""

_WRAPPER = re.compile(r"\b_(orig_mod|fsdp_wrapped_module|checkpoint_wrapped_module)\.")
"""The modules that torch.compile, FSDP and activation checkpointing insert into a name."""

UNSUPPORTED_ADAPTERS = {"dora_scale": "DoRA", "hada_w1": "LoHa", "lokr_w1": "LoKr"}
"""Other kinds of adapters, by a part of their keys."""

EXTRACT_ADVICE = (
    'Convert it to a plain LoRA, for example with the node "Extract and Save Lora" of ComfyUI. Or merge it into the '
    "model, and set weights to the merged pipeline's folder"
)


class Layer(NamedTuple):
    """A layer as a file names it. The prefix stands for the network."""

    prefix: str
    name: str


@dataclass(frozen=True)
class LoraFile:
    """The header of a LoRA's file.

    Attributes:
        shapes: The shape of every tensor, by key.
        layers: The keys of each layer's tensors, by role.
        metadata: The texts that the trainer stored in the header.
    """

    path: Path
    shapes: Mapping[str, tuple[int, ...]]
    layers: Mapping[Layer, Mapping[str, str]]
    metadata: Mapping[str, str]

    @property
    def ranks(self) -> dict[Layer, int]:
        """The rank of each layer that has a down matrix."""
        shapes = {layer: self.shapes[keys["down"]] for layer, keys in self.layers.items() if "down" in keys}
        return {layer: shape[0] for layer, shape in shapes.items() if shape and shape[0]}

    @property
    def has_alphas(self) -> bool:
        """True if any layer has an `alpha` tensor. kohya's trainers save one beside each layer's matrices."""
        return any("alpha" in keys for keys in self.layers.values())

    @property
    def has_swapped_outputs(self) -> bool:
        """True if the LoRA adapts HunyuanVideo's final modulation layer under its original name."""
        return any(flatten(layer.name) == SWAPPED_OUTPUTS for layer in self.ranks)

    @property
    def plain_differences(self) -> dict[str, str]:
        """The differences that no adapter can hold: the name of the changed weight, bias or table, by key."""
        return {
            keys[role]: layer.name + DIFFERENCE_ENDINGS[role]
            for layer, keys in self.layers.items()
            for role in DIFFERENCE_ENDINGS
            if role in keys and role not in _list_differences_of_adapter(layer, keys)
        }


def _list_differences_of_adapter(layer: Layer, keys: Mapping[str, str]) -> list[str]:
    """Return the roles of the differences that `tensor_conversion` puts into a layer's adapter."""
    if "down" in keys:
        return [] if "bias" in keys else ["bias difference"]
    if "weight difference" in keys and find_layers(layer.name, {OUTPUT_LAYER: OUTPUT_LAYER}):
        return ["weight difference", "bias difference"]
    return []


def has_nonzero_differences(file: LoraFile) -> bool:
    """Return whether any plain difference changes a weight. Planning calls this, so it does not use PyTorch."""
    header = read_safetensors_header(file.path) or {}
    with file.path.open("rb") as stream:
        data_start = 8 + int.from_bytes(stream.read(8), "little")
        for key in file.plain_differences:
            start, end = header[key]["data_offsets"]
            if count := math.prod(file.shapes[key]):
                stream.seek(data_start + start)
                bits = np.frombuffer(stream.read(end - start), f"<u{(end - start) // count}")
                if (bits << 1).any():  # The shift removes the sign of a negative zero.
                    return True
    return False


def parse_key(key: str) -> tuple[Layer, str] | None:
    """Return the layer and the role of a tensor, or None if its role is not one of `ROLES`."""
    key = _WRAPPER.sub("", key)
    for role, ending in ROLES.items():
        if match := re.search(rf"\.{ending}$", key):
            path = key[: match.start()]
            name = _PREFIX.sub("", path, count=1)
            return Layer(path.removesuffix(name), name), role
    return None


def read_lora_file(path: Path) -> LoraFile:
    """Read a LoRA's header.

    Raises:
        ValueError: The file is damaged, or does not hold exactly one plain LoRA.
    """
    if problem := describe_damage(path):
        raise ValueError(f"lora: {path} {problem}. Copy or download it again")
    header = read_safetensors_header(path) or {}
    metadata = header.pop("__metadata__", None) or {}
    if not header:
        raise ValueError(f"lora: {path} has no tensors. Save the LoRA again")
    if quantized := find_quantized_tensor(header):
        raise ValueError(
            f"lora: {path} is quantized ({quantized}), which diffusers cannot apply. Use the original LoRA"
        )
    layers: dict[Layer, dict[str, str]] = defaultdict(dict)
    for key in sorted(header):
        if parsed := parse_key(key):
            layer, role = parsed
            if other_key := layers[layer].get(role):
                raise ValueError(f"lora: {path} has two LoRAs, with {other_key!r} and {key!r}. Save each on its own")
            layers[layer][role] = key
    shapes = {key: tuple(tensor.get("shape", ())) for key, tensor in header.items()}
    file = LoraFile(path, shapes, dict(layers), metadata if isinstance(metadata, dict) else {})
    _check_kind(file)
    return file


def try_read_lora_files(locations: object, weights_dir: str) -> list[LoraFile | None]:
    """Return the header of each file in the setting `lora`, or None for a file that cannot be read."""
    if not locations:
        return []
    files: list[LoraFile | None] = []
    for location in locations if isinstance(locations, list | tuple) else [locations]:
        try:
            files.append(read_lora_file(find_lora_file(str(location), weights_dir)))
        except MissingWeightsError, OSError, ValueError:  # Loading the LoRA reports this error.
            files.append(None)
    return files


def copy_without(source: str, target: str, patterns: Sequence[str]) -> None:
    """Save a copy of a LoRA without the tensors whose keys match some wildcard patterns."""
    from safetensors import safe_open
    from safetensors.torch import load_file, save_file

    tensors = load_file(source)
    kept = {key: tensor for key, tensor in tensors.items() if not any(fnmatchcase(key, text) for text in patterns)}
    with safe_open(source, "pt") as file:
        save_file(kept, target, file.metadata())


def _check_kind(file: LoraFile) -> None:
    for marker, kind in UNSUPPORTED_ADAPTERS.items():
        is_unusable = kind == "DoRA" or not file.ranks  # The matrices of a DoRA mean nothing without its other tensors.
        if is_unusable and any(marker in key for key in file.shapes):
            raise ValueError(f"lora: {file.path} is a {kind}, which diffusers cannot apply. {EXTRACT_ADVICE}")
    if not file.plain_differences and not any("lora" in key for key in file.shapes):
        raise ValueError(
            f"lora: {file.path} is not a LoRA: its tensors have names such as {min(file.shapes)!r}. {EXTRACT_ADVICE}"
        )
