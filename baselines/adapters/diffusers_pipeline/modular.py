"""Loading of modular pipelines, the only form in which diffusers offers some models, such as MiniMax-H3 and Echo.

A modular pipeline is a tree of blocks, and the arguments of a call select its branches. The adapter passes the same
arguments in every call, so it selects the branches once and loads only their components. For MiniMax-H3, this leaves
out a second transformer of 62 GB.

The components are loaded here instead of by `load_components`, which follows the index file to other repositories and
only logs a component that fails to load. Custom blocks in the weights folder are not supported.
"""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from generators.frames import require_finite_decoding
from generators.pipelines import OFFLOADS, PipelineSettings, load_network, quiet_libraries
from generators.weights import MissingWeightsError

INDEX_FILES = ("modular_model_index.json", "model_index.json")
"""The files that list a pipeline's components. A modular pipeline also opens the folder of its standard equivalent."""


def is_modular(pipeline_class: Any) -> bool:
    """Return whether a pipeline class is modular."""
    return hasattr(pipeline_class, "default_blocks_name")


def list_supported_offloads(class_name: str) -> tuple[str, ...]:
    """Return the `offload` options of a pipeline class. Its suffix identifies a modular one without a slow import."""
    return ("none", "model") if class_name.endswith("ModularPipeline") else OFFLOADS


def check_offload_support(pipeline: str, offload: str) -> None:
    """Raise ValueError if a pipeline cannot offload its networks in this way."""
    if offload not in list_supported_offloads(pipeline):
        raise ValueError(f'offload = "{offload}" does not work with {pipeline}, which is modular: use "model"')


def select_blocks(pipeline_class: Any, inputs: Mapping[str, object]) -> Any:
    """Return the blocks that a modular pipeline executes when it is called with these inputs."""
    import diffusers

    with quiet_libraries():
        return getattr(diffusers, pipeline_class.default_blocks_name)().get_execution_blocks(**inputs)


def load_modular_pipeline(
    pipeline_class: Any,
    blocks: Any,
    folder: Path,
    part_folders: Mapping[str, Path],
    part_settings: Callable[[str], PipelineSettings],
) -> Any:
    """Load the components of `blocks` from local folders. No code in these folders is run.

    Args:
        folder: The pipeline's folder, with an index file and one subfolder per component.
        part_folders: The folders of the components that are stored elsewhere.
        part_settings: Returns a component's precision and file variant, given its name.

    Raises:
        MissingWeightsError: The index or a component is missing, or a model has missing tensors.
    """
    if not any((folder / name).is_file() for name in INDEX_FILES):
        raise MissingWeightsError(
            f"{folder} has no {INDEX_FILES[0]}, so it is not a pipeline folder. Download the whole repository, or set "
            "the method's weights to the folder that contains that file"
        )
    with quiet_libraries():
        pipeline = pipeline_class(blocks=blocks, pretrained_model_name_or_path=str(folder), local_files_only=True)
    names = pipeline.pretrained_component_names
    if unknown := min(part_folders.keys() - set(names), default=None):
        raise ValueError(f"parts.{unknown}: {pipeline_class.__name__} uses only these components: {', '.join(names)}")

    sources = {name: _find_component(pipeline.get_component_spec(name), folder, part_folders) for name in names}
    for name, source in sources.items():
        if source is not None:
            component = _load_component(pipeline.get_component_spec(name).type_hint, source, part_settings(name))
            pipeline.register_components(**{name: component})
    pipeline.set_progress_bar_config(disable=True)
    require_finite_decoding(getattr(pipeline, "vae", None))
    return pipeline


def _find_component(spec: Any, folder: Path, part_folders: Mapping[str, Path]) -> Path | None:
    """Return the folder of a component, or None for an optional one that the index leaves empty."""
    if spec.type_hint is None:
        return None
    name: str = spec.name
    source = part_folders.get(name, folder / name)
    if source.is_dir():
        return source
    if not spec.pretrained_model_name_or_path:
        return None
    raise MissingWeightsError(
        f"{source} does not exist. The index expects {name} in {spec.pretrained_model_name_or_path!r}: download it, "
        f"and set parts.{name} to its folder if that is elsewhere"
    )


def _load_component(component_class: Any, folder: Path, settings: PipelineSettings) -> Any:
    import torch

    if issubclass(component_class, torch.nn.Module):
        return load_network(component_class, folder, settings)
    with quiet_libraries():
        return component_class.from_pretrained(folder, local_files_only=True)


def offload_models(pipeline: Any, device: str) -> None:
    """Keep one model at a time on the GPU. Modular pipelines lack the offloading methods of the others."""
    from diffusers import ComponentsManager

    with quiet_libraries():
        manager = ComponentsManager()
        for name, component in pipeline.components.items():
            if component is not None:
                manager.add(name, component)
        # By default, models stay while their weights fit, which leaves too little room for a video's activations.
        manager.enable_auto_cpu_offload(device=device, offload_strategy=lambda hooks, **_: hooks)
