"""Prepare LoRAs before the base model loads, tell the user how they will act, and add them to the pipeline."""

import inspect
import json
import math
import re
import sys
import warnings
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from safetensors.torch import load_file
from torch import Tensor, nn

from baselines.adapters.diffusers_pipeline.lora.differences import add_difference, take_differences
from baselines.adapters.diffusers_pipeline.lora.file import (
    LoraFile,
    copy_without,
    has_nonzero_differences,
    read_lora_file,
)
from baselines.adapters.diffusers_pipeline.lora.lora_specs import EXPERTS, ExpertError, Lora, find_lora_file
from baselines.adapters.diffusers_pipeline.lora.scales import Scales, read_config_scales, read_own_scales
from baselines.adapters.diffusers_pipeline.lora.support import describe_missing_lora_loader
from baselines.adapters.diffusers_pipeline.lora.tensor_conversion import WRONG_MODEL_ADVICE, convert_lora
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
        differences: The plain differences, each with the name of its parameter in the pipeline.
        scale: The factor of the plain differences.
        messages: The effective scale, and warnings.
    """

    file: LoraFile
    part: str
    tensors: dict[str, Tensor] | None
    weight: float
    differences: list[tuple[str, Tensor]]
    scale: float
    messages: list[str]


def prepare_loras(
    pipeline_class: Any, loras: Sequence[Lora], weights: Path, parts: Mapping[str, Path], weights_dir: str
) -> list[PreparedLora]:
    """Read, check and convert LoRAs. No weights of the base model are read.

    Args:
        weights: The pipeline's folder.
        parts: The folders of the components that are stored elsewhere.

    Raises:
        ValueError: A file cannot be read, does not fit the pipeline, or would not act as it was trained.
    """
    files = [read_lora_file(find_lora_file(lora.location, weights_dir)) for lora in loras]
    networks = _build_networks(pipeline_class, weights, parts)
    if not any(hasattr(network, "load_lora_adapter") for network in networks.values()):
        raise ValueError(describe_missing_lora_loader(pipeline_class))
    prepared = [_prepare_lora(lora, file, networks) for lora, file in zip(loras, files, strict=True)]
    if EXPERTS["low"] in networks:
        _check_experts(loras, [file.path for file in files])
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
    stored = read_config_scales(file)
    config, problems = _choose_config_scales(lora, file, stored)
    for scales in (own, stored):
        _check_scales(lora, scales)
    sources = [scales.source for scales in (own, config) if scales.by_layer]
    remark = TRAINERS_WITHOUT_ALPHA.get(type(networks[part]).__name__)
    if remark and not sources and lora.scale == 1:
        problems.append(f"it has no alpha, so set lora_scale = alpha / rank. {remark}")
    trained = {layer: own.by_layer.get(layer, 1.0) * config.by_layer.get(layer, 1.0) for layer in file.ranks}

    if denoiser == "unet" and any(key.startswith(STABLE_DIFFUSION_PREFIXES) for key in file.shapes):
        tensors = None
        weight = config.extreme  # diffusers applies the file's own alphas.
        target = "the pipeline"
        unused = load_file(file.path)
        taken = take_differences(file, dict(networks[part].named_parameters()), unused)
        differences = [(f"{part}.{name}", tensor) for name, tensor in taken]
        dropped = [key for key in file.plain_differences if key in unused and unused[key].float().any()]
        if len(set(config.by_layer.values())) > 1:
            raise ValueError(
                f"lora: {config.source} gives the layers of {lora.location} different factors, but this format takes "
                "only one. Merge the LoRA into the model, or give all layers one factor with lora_config_scale"
            )
    else:
        # A configured factor that all layers share becomes the adapter's weight, as in PEFT. It adds no rounding error.
        is_shared = len(set(trained.values())) == 1 and not file.has_alphas and not has_nonzero_differences(file)
        weight = next(iter(trained.values())) if is_shared else 1.0
        others = {name: network for name, network in networks.items() if name not in (denoiser, EXPERTS["low"])}
        converted = convert_lora(file, {denoiser: networks[part], **others}, {} if is_shared else trained)
        tensors, dropped = converted.tensors, converted.dropped
        differences = [(name.replace(denoiser, part, 1), tensor) for name, tensor in converted.differences]
        target = f"{converted.num_layers} {'layer' if converted.num_layers == 1 else 'layers'} of {part}"
    if dropped:
        raise ValueError(_describe_dropped(dropped, file))

    summary = f"LoRA {lora.location} acts on {target} {_describe_scale(lora.scale, trained.values(), sources)}"
    if differences:
        summary += f". Its plain differences are added to {len(differences)} of the weights at scale {lora.scale:g}"
    messages = [summary, *(f"warning: LoRA {lora.location}: {problem}" for problem in problems)]
    return PreparedLora(file, part, tensors, lora.scale * weight, differences, lora.scale, messages)


def _check_scales(lora: Lora, scales: Scales) -> None:
    """Raise ValueError if a trainer's configuration rules a LoRA out, or leaves its scale open."""
    if scales.initialization:
        raise ValueError(
            f"lora: {lora.location} was trained on base weights that {scales.initialization} had changed. Save it "
            "again with PEFT's option path_initial_model_for_weight_conversion"
        )
    if scales.problem and lora.scale == 1 and lora.config_scale is None:
        raise ValueError(
            f"lora: the scale of {lora.location} is unknown, because {scales.problem}. State its alpha / rank, such "
            "as lora_config_scale = 1"
        )


def _choose_config_scales(lora: Lora, file: LoraFile, stored: Scales) -> tuple[Scales, list[str]]:
    """Return the scales of the trainer's configuration, or of the setting that overrides them, and warnings."""
    if lora.config_scale is not None and lora.config_scale != stored.extreme:
        return Scales(dict.fromkeys(file.ranks, lora.config_scale), "lora_config_scale"), []
    problems = []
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


def _describe_dropped(keys: Sequence[str], file: LoraFile) -> str:
    """Name the tensors that cannot be applied, and the command that saves a copy without them."""
    patterns = sorted({re.sub(r"(?<=blocks[._])\d+|(?<=layers[._])\d+", "*", key) for key in keys})
    copy = file.path.with_stem(f"{file.path.stem}-partial")
    call = f"copy_without({str(file.path)!r}, {str(copy)!r}, {patterns!r})"
    return (
        f"lora: {len(keys)} of the {len(file.shapes)} tensors of {file.path} cannot be applied, such as "
        f"{patterns[0]!r}. To use all of them, merge the LoRA into the model. To omit these tensors, set lora to the "
        f'copy {copy} that this command saves: `python -c "from {copy_without.__module__} import copy_without; {call}"`'
    )


def _check_experts(loras: Sequence[Lora], paths: Sequence[Path]) -> None:
    """Raise ValueError if a LoRA's name mentions another expert than it acts on, or if `lora_part` is not set."""
    named = [_find_named_expert(path) for path in paths]
    parts = [lora.part or EXPERTS["high"] for lora in loras]
    advised = [name or part for name, part in zip(named, parts, strict=True)]
    placed = set(zip(paths, parts, strict=True))
    for path, name in zip(paths, named, strict=True):
        if name and (path, name) not in placed:  # A file that is listed for both experts is meant for both.
            raise ExpertError(
                f"lora: {path} is named after the expert {name}, but would act on the other one. Set lora_part = "
                f"{json.dumps(advised)}, or rename the file if its name is misleading",
                "To follow the file names",
                advised,
            )
    if not any(lora.part for lora in loras):
        raise ExpertError(
            "lora: these weights have two experts, but transformer_2, the low-noise one, would get no LoRA. List one "
            'file per expert in lora, and set lora_part = ["transformer", "transformer_2"]. To adapt only the '
            'high-noise expert, set lora_part = "transformer"',
            "To adapt only the high-noise expert",
            EXPERTS["high"],
        )


def _find_named_expert(path: Path) -> str:
    """Return the only expert that the name of a file or of its folder mentions, or ""."""
    levels = _NOISE_LEVEL.findall(path.name) or _NOISE_LEVEL.findall(path.parent.name)
    parts = {EXPERTS[level.lower()] for level in levels}
    return parts.pop() if len(parts) == 1 else ""


def load_loras(pipeline: Any, loras: Sequence[PreparedLora]) -> None:
    """Add LoRAs to a pipeline, activate all of them, and print their effective scales.

    Raises:
        ValueError: diffusers rejects a LoRA, or would ignore some of its layers.
    """
    for message in (message for lora in loras for message in lora.messages):
        print(message if message.isprintable() else ascii(message)[1:-1], file=sys.stderr)
    for lora in loras:  # This comes first, because an adapter renames the parameters of its layer.
        for name, difference in lora.differences:
            part, _, parameter = name.partition(".")
            add_difference(getattr(pipeline, part).get_parameter(parameter), difference, lora.scale)
    if adapters := [lora for lora in loras if lora.tensors != {}]:
        _add_adapters(pipeline, adapters)


def _add_adapters(pipeline: Any, loras: Sequence[PreparedLora]) -> None:
    names = [f"adapter{index}" for index in range(len(loras))]
    with quiet_libraries(), warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Already found a `peft_config`")  # Several adapters are intended.
        for lora, name in zip(loras, names, strict=True):
            try:
                _add_adapter(pipeline, lora, name)
            except (ValueError, RuntimeError, LookupError) as error:
                cause = " ".join(str(error).split("\n\t")[:2]).rstrip(".")  # torch lists every misshapen tensor.
                raise ValueError(f"lora: cannot load {lora.file.path}: {cause:.400}. {WRONG_MODEL_ADVICE}") from error
        pipeline.set_adapters(names, [lora.weight for lora in loras])


def _add_adapter(pipeline: Any, lora: PreparedLora, name: str) -> None:
    """Load one LoRA. diffusers only logs a warning if it fits none or only some of the layers."""
    if lora.tensors is None:
        _add_unconverted_adapter(pipeline, lora.file, name)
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


def _add_unconverted_adapter(pipeline: Any, file: LoraFile, name: str) -> None:
    """Let diffusers read a file. It rejects plain differences, so it gets a copy without them."""
    with TemporaryDirectory(ignore_cleanup_errors=True) as temporary:
        folder = temporary if file.plain_differences else str(file.path.parent)
        if file.plain_differences:
            copy_without(str(file.path), str(Path(folder, file.path.name)), list(file.plain_differences))
        options = {"weight_name": file.path.name, "use_safetensors": True, "local_files_only": True}
        converted, _ = pipeline.lora_state_dict(folder, **options)
        _check_layers_exist(pipeline, converted)
        pipeline.load_lora_weights(folder, adapter_name=name, **options)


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
