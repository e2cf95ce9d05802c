"""Reject quantized weights that would load without their scales.

A quantized layer stores its matrix in 8 bits or fewer, beside the scales that restore its values. diffusers and
transformers apply those only if they support the `quantization_config` in the model's config.json. Otherwise they drop
the scales, and the model runs with weights that are hundreds of times too large. Plain float8 weights have no scales,
and load correctly.

Plain float8 weights are converted to `dtype`, so they save no memory. Of the supported formats, only a text encoder in
bitsandbytes' formats has been tested, on a CPU. The scaled fp8 and int8 weights of ComfyUI and LightX2V are rejected.
A single GGUF or safetensors file and "fp8" in `part_dtypes` are not supported either, which the plan says.
"""

import json
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from generators.weights.integrity import describe_damage, read_safetensors_header

SCALE_NAME = re.compile(r"\.(scale_weight|weight_scale\w*|weight\._scale|weight\.absmax|SCB|qweight)\b")
"""The names that only quantized layers have: in ComfyUI, LightX2V, quanto, bitsandbytes, GPTQ and AWQ."""

_ACTIVATION_SCALE = re.compile(r"input|output|act|^[qkv]_scale")
"""These scales only serve to quantize a layer's activations, so the weights are right without them."""


def check_quantization(folder: Path, variant: str = "") -> None:
    """Raise ValueError if a model's weights are quantized although its config.json does not say so. Reads headers."""
    config = folder / "config.json"
    if describe_damage(config):  # It is not a model's folder, or the library will report the damage.
        return
    if _declares_quantization(json.loads(config.read_bytes())):
        return
    header: dict[str, Any] = {}
    for file in _list_loaded_files(folder, variant):  # A matrix and its scale can be in different shards.
        header |= read_safetensors_header(file) or {}
    if tensor := find_quantized_tensor(header):
        raise ValueError(describe_quantized_weights(folder, tensor))


def find_quantized_tensor(header: Mapping[str, Any]) -> str:
    """Return the name of an integer matrix, or of a float8 matrix's scale, in a safetensors header. Otherwise ""."""
    dtypes = {name: str(tensor.get("dtype")) for name, tensor in header.items() if name.endswith(".weight")}
    for name in sorted(header):
        layer, _, role = name.rpartition(".")
        is_float8 = dtypes.get(f"{layer.removesuffix('.weight')}.weight", "").startswith("F8")
        is_scale = "scale" in role and not _ACTIVATION_SCALE.search(role)
        if dtypes.get(name) in ("I8", "U8") or (is_float8 and is_scale):
            return name
    return ""


def describe_quantized_weights(path: Path, tensor: str) -> str:
    """Return the error message for quantized weights, given the tensor that reveals them."""
    return (
        f"{path} holds quantized weights ({tensor}), whose scales would be ignored. Use the original weights, and set "
        "offload to save GPU memory"
    )


def _declares_quantization(config: object) -> bool:
    """Return whether a configuration has a `quantization_config`, possibly for only one of its networks."""
    if not isinstance(config, dict):
        return False
    return bool(config.get("quantization_config")) or any(map(_declares_quantization, config.values()))


def _list_loaded_files(folder: Path, variant: str) -> list[Path]:
    """Return the files that the libraries read. An unused quantized copy beside them is harmless."""
    files = [file for file in folder.glob("*.safetensors") if file.is_file()]
    for infix in (f".{variant}", ""):
        pattern = rf"(diffusion_pytorch_)?model{re.escape(infix)}(-\d+-of-\d+)?"
        if loaded := [file for file in files if re.fullmatch(pattern, file.stem)]:
            return loaded
    return []
