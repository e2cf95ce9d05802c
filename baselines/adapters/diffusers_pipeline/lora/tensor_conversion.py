"""Convert a LoRA's tensors to the format of diffusers, and check them against a model that has no weights yet."""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

import torch
from safetensors.torch import load_file
from torch import Tensor, nn

from baselines.adapters.diffusers_pipeline.lora.differences import take_differences
from baselines.adapters.diffusers_pipeline.lora.file import Layer, LoraFile
from baselines.adapters.diffusers_pipeline.lora.layer_names import (
    IMAGE_LAYER,
    OUTPUT_LAYER,
    SWAPPED_OUTPUTS,
    find_layers,
    flatten,
    index_layers,
)

WRONG_MODEL_ADVICE = (
    "Check that it was trained for these weights. If it was, export it for diffusers with its trainer's converter, "
    "such as musubi-tuner's `convert_lora.py --target other`"
)

DIFFUSERS_ENDINGS = {
    "down": "lora_A.weight",
    "up": "lora_B.weight",
    "bias": "lora_B.bias",
    "magnitude": "lora_magnitude_vector",
}
"""The end of a key in the format of diffusers, by role."""

Matrices = dict[str, Tensor]
"""The tensors of one layer, by a role in `DIFFUSERS_ENDINGS`."""


@dataclass(frozen=True)
class ConvertedLora:
    """A LoRA for a pipeline's `load_lora_weights`.

    Attributes:
        differences: The plain differences that are not zero, each with the name of its parameter, after the network's.
        dropped: The keys of the file's tensors that cannot be applied, except for those that would have no effect.
    """

    tensors: dict[str, Tensor]
    num_layers: int
    differences: list[tuple[str, Tensor]]
    dropped: list[str]


def convert_lora(file: LoraFile, networks: Mapping[str, nn.Module], scales: Mapping[Layer, float]) -> ConvertedLora:
    """Rename a LoRA's tensors, and multiply each layer's update by its factor in `scales`.

    Args:
        networks: The networks that may be adapted, by their prefix in diffusers' keys. The denoiser comes first.

    Raises:
        ValueError: The LoRA is incomplete, or does not fit the networks.
    """
    denoiser, *others = networks
    weights = _list_weights(networks[denoiser])
    parameters = dict(networks[denoiser].named_parameters())
    for network in others:
        weights |= {f"{network}.{name}": weight for name, weight in _list_weights(networks[network]).items()}
        parameters |= networks[network].named_parameters(prefix=network)

    def add_network(name: str) -> str:
        return name if name.partition(".")[0] in others else f"{denoiser}.{name}"

    unused = load_file(file.path)
    differences = [(add_network(name), tensor) for name, tensor in take_differences(file, parameters, unused)]
    targets = _match_layers(file, index_layers(weights), type(networks[denoiser]).__name__, bool(differences))
    adapted: dict[str, Matrices] = {}
    for layer, names in targets.items():
        matrices = _take_matrices(file, layer, unused, scales.get(layer, 1.0))
        _check_shapes(file, layer, matrices, [weights[name] for name in names])
        if repeated := adapted.keys() & set(names):
            raise ValueError(f"lora: {file.path} has two LoRAs for {min(repeated)!r}. Save each on its own")
        adapted |= _split_outputs(matrices, {name: len(weights[name]) for name in names})
    if any("bias" in matrices for matrices in adapted.values()):  # PEFT expects a bias in all layers or in none.
        for matrices in adapted.values():
            matrices.setdefault("bias", matrices["up"].new_zeros(len(matrices["up"])))
    tensors: dict[str, Tensor] = {}
    for name, matrices in adapted.items():
        tensors |= {f"{add_network(name)}.{DIFFUSERS_ENDINGS[role]}": tensor for role, tensor in matrices.items()}
    ignored = _list_absent_image_tensors(file, parameters) | {key for key in unused if key.endswith(".alpha")}
    dropped = sorted(key for key, tensor in unused.items() if key not in ignored and tensor.float().any())
    return ConvertedLora(tensors, len(adapted), differences, dropped)


def _list_absent_image_tensors(file: LoraFile, parameters: Iterable[str]) -> set[str]:
    """Return the keys for the layers of an image input, if the model has none."""
    if any(IMAGE_LAYER.search(flatten(name)) for name in parameters):
        return set()
    layers = [keys for layer, keys in file.layers.items() if IMAGE_LAYER.search(flatten(layer.name))]
    return {key for keys in layers for key in keys.values()}


def _list_weights(network: nn.Module) -> dict[str, Tensor]:
    """Return the weight of each layer that can take a LoRA, by the layer's name."""
    kinds = (nn.Linear, nn.Conv1d, nn.Conv2d, nn.Conv3d)
    return {name: module.weight for name, module in network.named_modules() if isinstance(module, kinds)}


def _match_layers(
    file: LoraFile, index: Mapping[str, str], model: str, has_differences: bool
) -> dict[Layer, list[str]]:
    """Return the model's layers for each of the file's layers that can be applied.

    The layers of another network, such as a text encoder, and those for an image input that the model lacks are left
    out. Any other unknown layer shows that the LoRA belongs to another model.
    """
    targets = {}
    unknown = []
    for layer, keys in file.layers.items():
        names = find_layers(layer.name, index)
        is_lora = "down" in keys or "up" in keys
        if names and (is_lora or (names == [OUTPUT_LAYER] and "weight difference" in keys)):
            targets[layer] = names
        elif is_lora and not IMAGE_LAYER.search(flatten(layer.name)):
            unknown.append(layer)
    if not targets and (unknown or not has_differences):
        raise ValueError(
            f"lora: {file.path} matches no layer of {model}. Its tensors have names such as {min(file.shapes)!r}. "
            f"{WRONG_MODEL_ADVICE}"
        )
    prefixes = {layer.prefix for layer in targets}
    if missing := [layer.name for layer in unknown if layer.prefix in prefixes]:
        raise ValueError(
            f"lora: {file.path} only partly matches {model}, which has no {missing[0]!r}. {WRONG_MODEL_ADVICE}"
        )
    return targets


def _take_matrices(file: LoraFile, layer: Layer, tensors: dict[str, Tensor], scale: float) -> Matrices:
    """Remove a layer's tensors from `tensors`, and return them with the update multiplied by `scale`."""
    keys = file.layers[layer]
    matrices = {role: tensors.pop(keys[role]) for role in DIFFUSERS_ENDINGS if role in keys}
    if not matrices:
        difference = tensors.pop(keys["weight difference"])
        matrices = {"down": difference, "up": torch.eye(len(difference), dtype=difference.dtype)}
    for role in ("down", "up"):
        if role not in matrices:
            raise ValueError(
                f"lora: {file.path} lacks the tensor with the {role} matrix of {layer.name!r}. Save the LoRA again"
            )
    if scale != 1:
        # Both matrices share the factor, so that neither underflows in float16. A power of two adds no rounding error.
        up_factor = 2.0 ** (math.frexp(scale)[1] // 2)
        factors = {"down": scale / up_factor, "up": up_factor, "bias": scale}
        matrices = {role: tensor.float() * factors.get(role, 1.0) for role, tensor in matrices.items()}
    if "bias difference" in keys and "bias" not in matrices:
        matrices["bias"] = tensors.pop(keys["bias difference"]).to(matrices["up"].dtype)
    if flatten(layer.name) == SWAPPED_OUTPUTS:
        for role in matrices.keys() - {"down"}:
            matrices[role] = matrices[role].roll(len(matrices[role]) // 2, dims=0)
    return matrices


def _check_shapes(file: LoraFile, layer: Layer, matrices: Matrices, weights: Sequence[Tensor]) -> None:
    """Raise ValueError unless up @ down has the shape of the concatenated weights."""
    down, up = matrices["down"].shape, matrices["up"].shape
    expected = (sum(map(len, weights)), *weights[0].shape[1:])
    if up[1:2] != down[:1] or (*up[:1], *down[1:]) != expected:
        raise ValueError(
            f"lora: cannot load {file.path}: size mismatch in {layer.name!r}, whose weight has the shape "
            f"{list(expected)}, but the LoRA has {list(up)} @ {list(down)}. Check that it was trained for these weights"
        )


def _split_outputs(matrices: Matrices, sizes: Mapping[str, int]) -> dict[str, Matrices]:
    """Divide the tensors of a fused layer among layers with `sizes` outputs. They share the down matrix."""
    parts = {name: {"down": matrices["down"]} for name in sizes}
    for role, tensor in matrices.items():
        if role != "down":
            for name, rows in zip(sizes, torch.split(tensor, list(sizes.values())), strict=True):
                parts[name][role] = rows
    return parts
