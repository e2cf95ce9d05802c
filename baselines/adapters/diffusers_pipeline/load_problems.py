"""Find the settings with which a pipeline cannot load. No weights are needed, so the plan can precede the download."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any

from baselines.adapters.diffusers_pipeline.lora.lora_specs import parse_loras
from baselines.adapters.diffusers_pipeline.lora.support import describe_missing_lora_loader
from baselines.adapters.diffusers_pipeline.modular import is_modular
from baselines.adapters.diffusers_pipeline.signature import find_pipeline_class
from generators.pipelines import DTYPES, describe_single_file, describe_unknown_dtype, quiet_libraries
from generators.weights import resolve_weights

if TYPE_CHECKING:
    from baselines.adapters.diffusers_pipeline.lora.loading import PreparedLora

OTHER_DTYPES = ("half", "float", "double", "float64")
"""PyTorch's further names of precisions in which a model can run."""


def list_load_problems(settings: Mapping[str, Any]) -> Iterator[str]:
    """Yield a message for each such setting of `DiffusersVideo`. It starts with the setting's name."""
    parts = {f"parts.{name}": location for name, location in settings["parts"].items()}
    for setting, location in {"weights": settings["weights"], **parts}.items():
        if problem := describe_single_file(str(location)):
            yield f"{setting}: {problem}"
    for name, dtype in settings["part_dtypes"].items():
        if dtype not in (DTYPES if name in settings["parts"] else DTYPES + OTHER_DTYPES):
            yield f"part_dtypes.{name}: {describe_unknown_dtype(dtype)}"
    if settings.get("lora") and find_spec("diffusers") and find_spec("transformers"):
        yield from _list_lora_problems(settings["pipeline"])


def _list_lora_problems(pipeline: str) -> Iterator[str]:
    """Ask the installed diffusers, because its releases add loaders. The import takes some seconds."""
    try:
        with quiet_libraries():
            pipeline_class = find_pipeline_class(pipeline)
    except (ValueError, ImportError, RuntimeError) as error:  # diffusers wraps a failed import in a RuntimeError.
        yield f"pipeline: {error}"
        return
    if is_modular(pipeline_class) or not getattr(pipeline_class, "_lora_loadable_modules", ()):
        yield describe_missing_lora_loader(pipeline_class)


def check_local_loras(settings: Mapping[str, Any]) -> list[PreparedLora]:
    """Return the LoRAs of a `DiffusersVideo`, checked against the configuration of its weights.

    Raises:
        ValueError: A LoRA cannot act as it was trained.
        MissingWeightsError: A LoRA or the pipeline is not on this machine.
    """
    from baselines.adapters.diffusers_pipeline.lora.loading import prepare_loras

    weights_dir, parts = settings["weights_dir"], settings["parts"]
    folder = resolve_weights(settings["weights"], weights_dir, settings["revision"], replaced=parts)
    part_folders = {name: resolve_weights(location, weights_dir, replaced=()) for name, location in parts.items()}
    loras = parse_loras(*map(settings.get, ("lora", "lora_scale", "lora_part", "lora_config_scale")))
    with quiet_libraries():
        return prepare_loras(find_pipeline_class(settings["pipeline"]), loras, folder, part_folders, weights_dir)
