"""Check that a pipeline has the options that its settings ask for. Only its class is needed, and no weights."""

import inspect
from typing import TYPE_CHECKING, Any

from baselines.adapters.diffusers_pipeline.checks import check_arguments
from baselines.adapters.diffusers_pipeline.modular import check_offload_support, is_modular
from baselines.adapters.diffusers_pipeline.signature import find_pipeline_class
from generators.pipelines import find_scheduler_class, quiet_libraries

if TYPE_CHECKING:
    from baselines.adapters.diffusers_pipeline.method import DiffusersVideo

OPTIONS = frozenset(
    {
        *("arguments", "compile", "guider", "names", "negative_prompt", "offload", "parts", "scheduler"),
        *("scheduler_settings", "vae_slicing", "vae_tiling"),
    }
)
"""The settings that `check_options` tests."""


def check_options(adapter: DiffusersVideo) -> None:
    """Raise ValueError if the pipeline lacks an option. This imports diffusers, which takes some seconds."""
    with quiet_libraries():
        try:
            pipeline_class = find_pipeline_class(adapter.pipeline)
        except ValueError:  # The workers may have another installation. Otherwise, loading reports this error.
            return
        check_arguments(adapter.pipeline, adapter.facts, adapter.arguments, bool(adapter.negative_prompt))
    check_offload_support(adapter.pipeline, adapter.offload)
    if adapter.scheduler:
        find_scheduler_class(adapter.scheduler, adapter.scheduler_settings)
    if not is_modular(pipeline_class):  # Its components follow from the index in its weights.
        parameters = inspect.signature(pipeline_class).parameters
        _check_components(adapter, {name: parameter.annotation for name, parameter in parameters.items()})


def _check_components(adapter: DiffusersVideo, classes: dict[str, Any]) -> None:
    """Test the declared class of each component. One that is replaced, or has several classes, may have any option."""
    if unknown := min(adapter.parts.keys() - classes.keys(), default=None):
        raise ValueError(f"parts.{unknown}: {adapter.pipeline} has no such component. Available: {', '.join(classes)}")
    if adapter.guider and "guider" not in classes:
        raise ValueError(f"guider: {adapter.pipeline} has no guider. Set its guidance in arguments")
    known = {name: cls for name, cls in classes.items() if _is_class(cls) and name not in adapter.parts}
    for setting, switch in (("vae_slicing", "use_slicing"), ("vae_tiling", "use_tiling")):
        if getattr(adapter, setting) and "vae" in known and not _sets_attribute(known["vae"], switch):
            raise ValueError(
                f"{setting}: the autoencoder of {adapter.pipeline} does not support it. Remove this setting. To save "
                "GPU memory, set offload"
            )
    can_compile = any(getattr(cls, "_repeated_blocks", None) for cls in known.values())
    if adapter.compile and len(known) == len(classes) and not can_compile:
        raise ValueError(f"compile: no model in {adapter.pipeline} can be compiled block by block. Remove this setting")


def _is_class(annotation: object) -> bool:
    return isinstance(annotation, type) and annotation is not inspect.Parameter.empty


def _sets_attribute(cls: type, name: str) -> bool:
    """Return whether a constructor sets an attribute. All autoencoders inherit `enable_tiling`, which looks for one."""
    constructors = (inspect.unwrap(vars(base)["__init__"]) for base in cls.__mro__ if "__init__" in vars(base))
    return any(name in constructor.__code__.co_names for constructor in filter(inspect.isfunction, constructors))
