"""Find a pipeline's class and arguments, and explain why the adapter cannot run it, before any weights load."""

import inspect
from collections.abc import Collection, Mapping
from dataclasses import dataclass, fields, is_dataclass
from difflib import get_close_matches
from typing import Any

from baselines.adapters.diffusers_pipeline.modular import is_modular, select_blocks

VIDEO_OUTPUTS = ("frames", "videos", "video")
"""The names of the video in a pipeline's output. A modular pipeline's output may also contain its input `video`."""


@dataclass(frozen=True)
class Signature:
    """The names of all arguments of a pipeline's call, and of those without a default."""

    arguments: frozenset[str]
    required: frozenset[str]


def find_pipeline_class(pipeline: str) -> Any:
    """Return a class of diffusers by name. Raise ValueError unless it is a pipeline that can generate a video."""
    import diffusers

    cls = getattr(diffusers, pipeline, None)
    if cls is None:
        suggestions = get_close_matches(pipeline, [name for name in dir(diffusers) if name.endswith("Pipeline")])
        hint = f"; similar names: {', '.join(suggestions)}" if suggestions else ""
        raise ValueError(f"diffusers {diffusers.__version__} has no pipeline {pipeline!r}{hint}")
    if isinstance(cls, diffusers.utils.DummyObject):  # diffusers offers such a placeholder if a package is missing.
        raise ValueError(f"{pipeline} cannot be imported: install its dependencies ({', '.join(cls._backends)})")
    bases = (diffusers.DiffusionPipeline, diffusers.ModularPipeline)
    if cls in bases or not (isinstance(cls, type) and issubclass(cls, bases)):
        raise ValueError(
            f"{pipeline} is part of diffusers, but is not a specific pipeline: set pipeline to the _class_name in the "
            "weights' model_index.json or modular_model_index.json"
        )
    outputs = _list_outputs(cls)
    if outputs and not set(outputs) & set(VIDEO_OUTPUTS):
        raise ValueError(f"{pipeline} returns {', '.join(outputs)}, but no video: choose a video pipeline")
    return cls


def _list_outputs(cls: Any) -> list[str]:
    """Return the names of a pipeline's outputs, or an empty list if they are only known after a call."""
    if is_modular(cls):
        blocks = select_blocks(cls, {"prompt": True})
        names = [output.name for output in blocks.intermediate_outputs]
        last_block = list(blocks.sub_blocks.values())[-1]
        return names if "videos" in names else [output.name for output in last_block.intermediate_outputs]
    module = vars(inspect.getmodule(inspect.unwrap(cls.__call__)))
    classes = [value for name, value in module.items() if name.endswith("PipelineOutput") and is_dataclass(value)]
    return list(dict.fromkeys(field.name for output in classes for field in fields(output)))


def read_signature(cls: Any, inputs: Mapping[str, object]) -> Signature:
    """Return the signature of a pipeline's call. For a modular pipeline, it depends on the `inputs` that are passed."""
    if is_modular(cls):
        parameters = [parameter for parameter in select_blocks(cls, inputs).inputs if parameter.name]
        required = [parameter.name for parameter in parameters if parameter.required and parameter.default is None]
        return Signature(frozenset(parameter.name for parameter in parameters), frozenset(required))
    declared = inspect.signature(cls.__call__).parameters
    required = [
        name
        for name, parameter in declared.items()
        if parameter.default is parameter.empty and parameter.kind is parameter.POSITIONAL_OR_KEYWORD
    ]
    return Signature(frozenset(declared), frozenset(required) - {"self"})


def check_inputs(pipeline: str, signature: Signature, conditioning: Collection[str], passed: Collection[str]) -> None:
    """Raise ValueError if a pipeline would not read the conditioning frames, or needs an input that is not passed."""
    unknown = min(set(conditioning) - signature.arguments, default=None)
    if unknown and "kwargs" not in signature.arguments:
        raise ValueError(
            f'{pipeline} has no argument {unknown!r} for the conditioning frames: set takes = "nothing" if it reads '
            'only a prompt, or name its argument with names = { given = "..." }'
        )
    if missing := sorted(signature.required - set(passed)):
        raise ValueError(
            f"{pipeline} needs {', '.join(missing)}, which the benchmark does not pass. It provides only a prompt and "
            "the previous frames (see takes and names.given); set any fixed value in arguments"
        )


def read_video(pipeline: str, output: Any) -> Any:
    """Return the first video in the output of a call, normally [T, H, W, 3]. Sound and other outputs are dropped."""
    for name in VIDEO_OUTPUTS:
        videos = getattr(output, name, None)
        if videos is not None:
            is_single_video = getattr(videos, "ndim", 0) == 4
            return videos if is_single_video else videos[0]
    raise ValueError(
        f"{pipeline} returned no video: its {type(output).__name__} has none of {', '.join(VIDEO_OUTPUTS)}. Choose a "
        "video pipeline"
    )
