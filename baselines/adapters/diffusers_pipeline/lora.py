"""Loading of LoRA adapters into a diffusers pipeline, through the pipeline's own loader.

diffusers only warns if an adapter fits none or only some of the model's layers, and then generates without the rest.
The videos would be reported under the name of the fine-tuned model, so these cases raise an error here.

Example:
    >>> parse_loras(["style.safetensors", "steps.safetensors"], [0.8, 1], None)[0]
    Lora(location='style.safetensors', scale=0.8, part='')
"""

from __future__ import annotations

import math
import re
import warnings
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from generators.pipelines import check_option, quiet_libraries
from generators.weights import MissingWeightsError, resolve_weights

SECOND_TRANSFORMER = "transformer_2"
"""The component with the low-noise expert of Wan 2.2. diffusers loads a LoRA into it only on request."""

_LORA_TENSOR = re.compile(r"(?P<part>\w+)\.(?P<layer>.+)\.lora_[AB]\.weight")
"""The name of a LoRA's tensor after diffusers has converted it from another trainer's format."""

_WRONG_MODEL_ADVICE = "Check that it was trained for these weights, and saved in a format that diffusers reads"


@dataclass(frozen=True)
class Lora:
    """One LoRA of a method.

    Attributes:
        location: The weights location of a safetensors file, or of a folder with one such file.
        scale: The factor of the LoRA's weight update.
        part: The component that receives the LoRA; empty for the pipeline's default.
    """

    location: str
    scale: float
    part: str


def parse_loras(locations: object, scales: object, parts: object) -> list[Lora]:
    """Return the LoRAs that the settings `lora`, `lora_scale` and `lora_part` describe. None selects a default."""
    if not locations:
        if scales is not None or parts is not None:
            raise ValueError('lora_scale and lora_part need a LoRA: set lora = "FILE.safetensors"')
        return []
    paths = locations if isinstance(locations, list | tuple) else [locations]
    loras = []
    for location, scale, part in zip(
        paths,
        _repeat_per_lora("lora_scale", 1.0 if scales is None else scales, len(paths)),
        _repeat_per_lora("lora_part", parts or "", len(paths)),
        strict=True,
    ):
        if not isinstance(location, str):
            raise ValueError(f"lora = {location!r} is invalid: give a path or a list of paths, and set lora_scale")
        if type(scale) not in (int, float) or not math.isfinite(scale):
            raise ValueError(f"lora_scale = {scale!r} is invalid: give a number, or a list with one number per LoRA")
        if part:
            check_option("lora_part", part, ("transformer", SECOND_TRANSFORMER))
        loras.append(Lora(location, float(scale), part))
    return loras


def _repeat_per_lora(setting: str, value: object, count: int) -> Sequence[Any]:
    if not isinstance(value, list | tuple):
        return [value] * count
    if len(value) != count:
        raise ValueError(f"{setting} lists {len(value)} and lora {count}: give one value per LoRA, or one for all")
    return value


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


def check_lora_support(pipeline_class: Any) -> None:
    """Raise ValueError if diffusers cannot load LoRAs into a pipeline."""
    if not hasattr(pipeline_class, "load_lora_weights"):
        raise ValueError(
            f"lora: diffusers cannot load LoRAs into {pipeline_class.__name__}. Merge the LoRA into the model, and set "
            "weights to the merged pipeline's folder"
        )


def load_loras(pipeline: Any, loras: Sequence[Lora], files: Sequence[Path]) -> None:
    """Load each LoRA from its file, and activate all of them with their scales.

    Raises:
        ValueError: A file cannot be read, or some of its weights would have no effect.
    """
    names = [f"adapter{index}" for index in range(len(loras))]
    with quiet_libraries(), warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Already found a `peft_config`")  # Several adapters are intended.
        for lora, file, name in zip(loras, files, names, strict=True):
            _load_lora(pipeline, lora, file, name)
        pipeline.set_adapters(names, [lora.scale for lora in loras])


def _load_lora(pipeline: Any, lora: Lora, file: Path, name: str) -> None:
    pipeline_name = type(pipeline).__name__
    example_key = _read_keys(file)[0]
    if lora.part and getattr(pipeline, lora.part, None) is None:
        raise ValueError(f"lora_part: {pipeline_name} has no {lora.part} in these weights. Remove lora_part")
    options = {"weight_name": file.name, "use_safetensors": True, "local_files_only": True}
    with _explaining_load_errors(file, example_key):
        converted = pipeline.lora_state_dict(str(file.parent), **options)
    tensors = converted[0] if isinstance(converted, tuple) else converted  # Some pipelines also return the alphas.
    _check_layers_exist(pipeline, lora, file, tensors)

    if lora.part == SECOND_TRANSFORMER:
        options["load_into_transformer_2"] = True
    with _explaining_load_errors(file, example_key):
        pipeline.load_lora_weights(str(file.parent), adapter_name=name, **options)
    adapted_parts = [part for part, names in pipeline.get_list_adapters().items() if name in names]
    if not adapted_parts:
        raise ValueError(
            f"lora: {file} matches no layer of {pipeline_name}. Its tensors have names such as {example_key!r}. "
            f"{_WRONG_MODEL_ADVICE}"
        )
    if lora.part and lora.part not in adapted_parts:
        raise ValueError(f"lora_part: {pipeline_name} cannot load a LoRA into {lora.part}. Remove lora_part")
    for part in adapted_parts:
        for parameter, value in getattr(pipeline, part).named_parameters():
            if value.is_meta:  # peft creates the parameters without data, and fills them from the file.
                raise ValueError(f"lora: {file} lacks the tensor for {part}.{parameter}. Save the LoRA again")


@contextmanager
def _explaining_load_errors(file: Path, example_key: str) -> Iterator[None]:
    """Add the file and a remedy to the errors that diffusers, peft and torch raise for another model's LoRA."""
    try:
        yield
    except (ValueError, RuntimeError, LookupError) as error:
        cause = " ".join(str(error).split("\n\t")[:2])  # torch lists every tensor of the wrong shape.
        raise ValueError(
            f"lora: cannot load {file}: {cause.rstrip('.'):.400}. Its tensors have names such as {example_key!r}. "
            f"{_WRONG_MODEL_ADVICE}"
        ) from error


def _read_keys(file: Path) -> list[str]:
    """Return the names of the tensors in a LoRA file, of which there is at least one."""
    from safetensors import SafetensorError, safe_open

    try:
        with safe_open(file, "pt") as tensors:
            keys = list(tensors.keys())
    except SafetensorError as error:
        raise ValueError(f"lora: {file} is not a valid safetensors file ({error}). Copy or download it again") from None
    if not keys:
        raise ValueError(f"lora: {file} has no tensors. Save the LoRA again")
    if any("dora_scale" in key for key in keys):
        raise ValueError(
            f"lora: {file} is a DoRA, and diffusers would ignore its dora_scale tensors. Merge it into the model, and "
            "set weights to the merged pipeline's folder"
        )
    return keys


def _check_layers_exist(pipeline: Any, lora: Lora, file: Path, keys: Iterable[str]) -> None:
    """Raise ValueError if the pipeline lacks a layer that one of a LoRA's converted keys names."""
    layers = {(match["part"], match["layer"]) for key in keys if (match := _LORA_TENSOR.fullmatch(key))}
    models = dict(pipeline.components)
    if lora.part:
        models["transformer"] = models[lora.part]
    existing = {
        (part, layer)
        for part, model in models.items()
        if hasattr(model, "named_modules")
        for layer, _ in model.named_modules()
    }
    # Older LoRAs name CLIP's layers with a prefix that transformers has dropped, and that diffusers removes.
    existing |= {(part, f"text_model.{layer}") for part, layer in existing}
    missing = sorted(f"{part}.{layer}" for part, layer in layers - existing)
    if missing:
        problem = "matches no layer of" if len(missing) == len(layers) else "only partly matches"
        raise ValueError(
            f"lora: {file} {problem} {type(pipeline).__name__}, which has no {missing[0]!r}. {_WRONG_MODEL_ADVICE}"
        )
