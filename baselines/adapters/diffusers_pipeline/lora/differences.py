"""Add a LoRA's plain differences to the weights of a model.

Tools that extract a LoRA from a fine-tuned model, such as LightX2V and ComfyUI, store the changes of norms, modulation
tables and small layers in full. PEFT has no adapter for these. They have no rank, so only `lora_scale` multiplies them.
"""

import re
from collections.abc import Mapping

import torch
from torch import Tensor, nn

from baselines.adapters.diffusers_pipeline.lora.file import LoraFile
from baselines.adapters.diffusers_pipeline.lora.layer_names import SWAPPED_OUTPUTS, find_layers, flatten, index_layers

_PARAMETER = re.compile(r"(?P<layer>.+?)(\.(?P<kind>weight|bias))?")
"""The name of a parameter. A table has no such ending, and counts as a weight."""


def take_differences(
    file: LoraFile, parameters: Mapping[str, nn.Parameter], tensors: dict[str, Tensor]
) -> list[tuple[str, Tensor]]:
    """Remove the plain differences that fit a parameter from `tensors`, and return each with its parameter's name."""
    names: dict[str, dict[str, str]] = {"weight": {}, "bias": {}}
    for name in parameters:
        layer, kind = _split_name(name)
        names[kind][layer] = name
    indexes = {kind: index_layers(layers) for kind, layers in names.items()}
    differences: list[tuple[str, Tensor]] = []
    for key, original_name in file.plain_differences.items():
        layer, kind = _split_name(original_name)
        targets = [names[kind][found] for found in find_layers(layer, indexes[kind])]
        if parts := _divide(tensors[key], [parameters[name] for name in targets], layer):
            differences += [(name, part) for name, part in zip(targets, parts, strict=True) if part.float().any()]
            del tensors[key]
    return differences


def _split_name(name: str) -> tuple[str, str]:
    """Return a parameter's layer, and "weight" or "bias"."""
    match = _PARAMETER.fullmatch(name)
    assert match is not None
    return match["layer"], match["kind"] or "weight"


def _divide(difference: Tensor, parameters: list[nn.Parameter], layer: str) -> list[Tensor]:
    """Divide the difference of a fused layer among its parameters. Return [] if it does not fit them."""
    if not parameters or not parameters[0].ndim:
        return []
    sizes = [len(parameter) for parameter in parameters]
    shape = (sum(sizes), *parameters[0].shape[1:])
    if difference.squeeze().shape != tuple(size for size in shape if size != 1):
        return []
    difference = difference.reshape(shape)
    if flatten(layer) == SWAPPED_OUTPUTS:
        difference = difference.roll(len(difference) // 2, dims=0)
    return list(torch.split(difference, sizes))


@torch.no_grad()
def add_difference(parameter: nn.Parameter, difference: Tensor, scale: float) -> None:
    """Add a scaled difference to a parameter. The sum is rounded only once to a parameter's half precision."""
    parameter.copy_(parameter + scale * difference.to(parameter.device, torch.float32))
