"""Prepare LoRAs before the base model loads, tell the user how they will act, and add them to the pipeline."""

from __future__ import annotations

import inspect
import math
import re
import sys
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from torch import Tensor, nn

from baselines.adapters.diffusers_pipeline.load_problems import describe_missing_lora_loader
from baselines.adapters.diffusers_pipeline.lora.conversion import WRONG_MODEL_ADVICE, convert_lora
from baselines.adapters.diffusers_pipeline.lora.file import LoraFile, read_lora_file
from baselines.adapters.diffusers_pipeline.lora.scales import Scales, read_config_scales, read_own_scales
from baselines.adapters.diffusers_pipeline.lora.settings import EXPERTS, Lora, find_lora_file
from generators.pipelines import build_empty_network, quiet_libraries

DENOISERS = ("transformer", "unet")

STABLE_DIFFUSION_PREFIXES = ("unet.", "text_encoder", "lora_unet_", "lora_te")
"""The starts of keys that diffusers itself reads for a pipeline with a U-Net. It knows several older formats."""

TRAINERS_WITHOUT_ALPHA = {
    "CogVideoXTransformer3DModel": "CogVideo's trainer saves none, and its defaults (alpha 64, rank 128) need 0.5",
}
"""Remarks by model, if its official trainer uses another alpha than the rank."""

_CONVERTED_KEY = re.compile(r"(?P<layer>.+)\.lora_[AB]\.weight")
_NOISE_LEVEL = re.compile(r"(?i:high|low)(?=[-_ ]?(?i:noise))|(?<![A-Za-z])(?:HIGH|LOW)(?![A-Za-z])")


@dataclass(frozen=True)
class PreparedLora:
    """A LoRA that is ready to be added to a pipeline.

    Attributes:
        part: The component that receives the LoRA.
        tensors: The converted tensors, or None if diffusers reads the file.
        weight: The factor of the adapter in the pipeline.
        messages: The effective scale, and warnings.
    """

    path: Path
    part: str
    tensors: dict[str, Tensor] | None
    weight: float
    messages: list[str]


def prepare_loras(
    pipeline_class: Any, loras: Sequence[Lora], weights: Path, parts: Mapping[str, Path], weights_dir: str
) -> list[PreparedLora]:
    """Read, check and convert LoRAs, and print their effective scales. No weights of the base model are read.

    Args:
        weights: The pipeline's folder.
        parts: The folders of the components that are stored elsewhere.

    Raises:
        ValueError: A file cannot be read, or does not fit the pipeline.
    """
    files = [read_lora_file(find_lora_file(lora.location, weights_dir)) for lora in loras]
    networks = _build_networks(pipeline_class, weights, parts)
    if not any(hasattr(network, "load_lora_adapter") for network in networks.values()):
        raise ValueError(describe_missing_lora_loader(pipeline_class))
    prepared = [_prepare_lora(lora, file, networks) for lora, file in zip(loras, files, strict=True)]
    messages = [message for lora in prepared for message in lora.messages]
    if EXPERTS["low"] in networks:
        messages += _check_experts(prepared)
    for message in messages:
        print(message if message.isprintable() else ascii(message)[1:-1], file=sys.stderr)
    return prepared


def _build_networks(pipeline_class: Any, weights: Path, parts: Mapping[str, Path]) -> dict[str, nn.Module]:
    """Build the diffusers models that can take a LoRA, without their weights."""
    components = inspect.signature(pipeline_class).parameters
    networks = {}
    for name in getattr(pipeline_class, "_lora_loadable_modules", ()):
        folder = parts.get(name, weights / name)
        is_present = name in components and (folder / "config.json").is_file()
        if name in DENOISERS or (is_present and not name.startswith("text_encoder")):
            networks[name] = build_empty_network(pipeline_class, name, folder)
    return networks


def _prepare_lora(lora: Lora, file: LoraFile, networks: Mapping[str, nn.Module]) -> PreparedLora:
    denoiser = next(name for name in networks if name in DENOISERS)
    part = lora.part or denoiser
    if part not in networks:
        raise ValueError(f"lora_part: these weights have no {part} that takes a LoRA. Remove lora_part")
    own = read_own_scales(file)
    config, problems = _choose_config_scales(lora, file)
    problems += own.warnings
    sources = [scales.source for scales in (own, config) if scales.by_layer]
    remark = TRAINERS_WITHOUT_ALPHA.get(type(networks[part]).__name__)
    if remark and not sources and lora.scale == 1:
        problems.append(f"it has no alpha, so set lora_scale = alpha / rank. {remark}")
    trained = {layer: own.by_layer.get(layer, 1.0) * config.by_layer.get(layer, 1.0) for layer in file.ranks}

    if denoiser == "unet" and any(key.startswith(STABLE_DIFFUSION_PREFIXES) for key in file.shapes):
        tensors = None
        weight = config.extreme  # diffusers applies the file's own alphas.
        target = "the pipeline"
        if len(set(config.by_layer.values())) > 1:
            problems.append(f"all layers get the factor {weight:g}, although {config.source} has several")
    else:
        # A configured factor that all layers share becomes the adapter's weight, as in PEFT. It adds no rounding error.
        is_shared = len(set(trained.values())) == 1 and not file.has_alphas
        weight = next(iter(trained.values())) if is_shared else 1.0
        others = {name: network for name, network in networks.items() if name not in (denoiser, EXPERTS["low"])}
        converted = convert_lora(file, {denoiser: networks[part], **others}, {} if is_shared else trained)
        tensors = converted.tensors
        target = f"{converted.num_layers} {'layer' if converted.num_layers == 1 else 'layers'} of {part}"
        if converted.dropped:
            problems.append(_describe_dropped(converted.dropped, len(file.shapes)))

    summary = f"LoRA {lora.location} acts on {target} {_describe_scale(lora.scale, trained.values(), sources)}"
    messages = [summary, *(f"warning: LoRA {lora.location}: {problem}" for problem in problems)]
    return PreparedLora(file.path, part, tensors, lora.scale * weight, messages)


def _choose_config_scales(lora: Lora, file: LoraFile) -> tuple[Scales, list[str]]:
    """Return the scales of the trainer's configuration, or of the setting that overrides them, and warnings."""
    stored = read_config_scales(file)
    problems = list(stored.warnings)
    if lora.config_scale is not None and lora.config_scale != stored.extreme:
        if stored.by_layer:
            problems.append(f"lora_config_scale overrides alpha / rank = {stored.extreme:g} in {stored.source}")
        return Scales(dict.fromkeys(file.ranks, lora.config_scale), "lora_config_scale"), problems
    if lora.scale != 1 and math.isclose(lora.scale, stored.extreme, rel_tol=0.01):
        problems.append(
            f"lora_scale equals alpha / rank in {stored.source}, and both are applied. If you set lora_scale only to "
            "apply alpha / rank, remove lora_scale"
        )
    return stored, problems


def _describe_scale(lora_scale: float, trained: Iterable[float], sources: Sequence[str]) -> str:
    """Describe the factor of up @ down, and where it comes from."""
    if not sources:
        return f"at scale {lora_scale:g}. No alpha was found, so alpha = rank is assumed"
    factors = list(trained)
    effective = _format_range([lora_scale * factor for factor in factors])
    origin = f"alpha / rank {_format_range(factors)} from {' and '.join(sources)}"
    return f"at scale {effective} (lora_scale {lora_scale:g} x {origin})"


def _format_range(values: Sequence[float]) -> str:
    low, high = f"{min(values):.4g}", f"{max(values):.4g}"
    return low if low == high else f"{low} to {high}"


def _describe_dropped(keys: Sequence[str], total: int) -> str:
    """Count the dropped tensors, and name a few that are not the same tensor of different blocks."""
    examples = {re.sub(r"\d+", "", key): key for key in reversed(keys)}
    named = ", ".join(repr(key) for key in sorted(examples.values())[:3])
    return (
        f"{len(keys)} of its {total} tensors cannot be applied and are dropped, such as {named}. The videos may differ "
        "from those of its trainer. To use all tensors, merge the LoRA into the model"
    )


def _check_experts(loras: Sequence[PreparedLora]) -> Iterator[str]:
    """Yield a warning for an expert without a LoRA, and for a LoRA whose file is named after the other expert."""
    for level, part in EXPERTS.items():
        if not any(lora.part == part for lora in loras):
            yield (
                f"warning: {part}, the {level}-noise expert, has no LoRA, so its denoising steps use the base model. "
                'List one file per expert in lora, and set lora_part = ["transformer", "transformer_2"]'
            )
    for lora in loras:
        levels = _NOISE_LEVEL.findall(lora.path.name) or _NOISE_LEVEL.findall(lora.path.parent.name)
        named_parts = {EXPERTS[level.lower()] for level in levels}
        if named_parts and lora.part not in named_parts:
            yield (
                f"warning: LoRA {lora.path} is named after the {levels[0].lower()}-noise expert, but acts on "
                f'{lora.part}. Set its lora_part to "{min(named_parts)}"'
            )


def load_loras(pipeline: Any, loras: Sequence[PreparedLora]) -> None:
    """Add LoRAs to a pipeline, and activate all of them.

    Raises:
        ValueError: diffusers rejects a LoRA, or would ignore some of its layers.
    """
    names = [f"adapter{index}" for index in range(len(loras))]
    with quiet_libraries(), warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Already found a `peft_config`")  # Several adapters are intended.
        for lora, name in zip(loras, names, strict=True):
            try:
                _add_adapter(pipeline, lora, name)
            except (ValueError, RuntimeError, LookupError) as error:
                cause = " ".join(str(error).split("\n\t")[:2]).rstrip(".")  # torch lists every misshapen tensor.
                raise ValueError(f"lora: cannot load {lora.path}: {cause:.400}. {WRONG_MODEL_ADVICE}") from error
        pipeline.set_adapters(names, [lora.weight for lora in loras])


def _add_adapter(pipeline: Any, lora: PreparedLora, name: str) -> None:
    """Load one LoRA. diffusers only logs a warning if it fits none or only some of the layers."""
    if lora.tensors is None:
        options = {"weight_name": lora.path.name, "use_safetensors": True, "local_files_only": True}
        converted, _ = pipeline.lora_state_dict(str(lora.path.parent), **options)
        _check_layers_exist(pipeline, converted)
        pipeline.load_lora_weights(str(lora.path.parent), adapter_name=name, **options)
    elif lora.part == EXPERTS["low"]:
        pipeline.load_lora_weights(lora.tensors, adapter_name=name, load_into_transformer_2=True)
    else:
        pipeline.load_lora_weights(lora.tensors, adapter_name=name)
    adapted_parts = [part for part, names in pipeline.get_list_adapters().items() if name in names]
    if not adapted_parts:
        raise ValueError(f"it matches no layer of {type(pipeline).__name__}")
    for part in adapted_parts:
        for parameter, value in getattr(pipeline, part).named_parameters():
            if value.is_meta:  # peft creates the parameters without data, and fills them from the file.
                raise ValueError(f"it lacks the tensor for {part}.{parameter}")


def _check_layers_exist(pipeline: Any, keys: Iterable[str]) -> None:
    """Raise ValueError if the pipeline lacks a layer that a key in the format of diffusers names."""
    existing = set()
    for part, model in pipeline.components.items():
        for layer, _ in model.named_modules() if isinstance(model, nn.Module) else ():
            # Older LoRAs name CLIP's layers with a prefix that transformers has dropped, and that diffusers removes.
            existing |= {f"{part}.{layer}", f"{part}.text_model.{layer}"}
    layers = {match["layer"] for key in keys if (match := _CONVERTED_KEY.fullmatch(key))}
    if missing := layers - existing:
        raise ValueError(f"{type(pipeline).__name__} has no layer {min(missing)!r}")
