"""Validation of a diffusers pipeline's settings and output.

Pipelines silently adjust frame counts and resolutions that they do not support. These checks raise an error instead.
They appear here in the order in which `DiffusersVideo` runs them:

1. On construction, `resolve_spec` combines the built-in description of the pipeline with the user's settings.
   `check_context`, `check_frame_count` and `check_size` test the numbers in it.
2. Before the weights are loaded, `check_arguments` tests argument names against the pipeline's signature, with the
   help of `signature.py`.
3. After loading, `check_tokenizers` tests that prompts have an effect.
4. After each call, `check_output` tests the frames.

Most video autoencoders encode the first frame alone, and then groups of `step` frames. Valid counts therefore have the
form k * step + 1. Wan's step is 4, so it would turn a request for 18 frames into 17:

    >>> spec = resolve_spec("WanImageToVideoPipeline", overrides={}, drop=None, names={})
    >>> nearest_valid_counts(18, spec.frame_step)
    (17, 21)
"""

import importlib.util
from collections.abc import Mapping
from dataclasses import replace
from difflib import get_close_matches
from typing import Any

from baselines.adapters.diffusers_pipeline.pipeline_specs import (
    CONDITIONING_TYPES,
    GENERATOR_DEVICES,
    PIPELINE_SPECS,
    Drop,
    PipelineSpec,
)
from baselines.adapters.diffusers_pipeline.signature import check_inputs, find_pipeline_class, read_signature
from generators.pipelines import check_option
from generators.weights import MissingWeightsError

RESERVED_ARGUMENTS = frozenset({"self", "prompt", "negative_prompt", "height", "width", "generator", "output_type"})
"""Pipeline arguments that the adapter sets itself."""

RANGE_TOLERANCE = 1e-3
"""Tolerance for output values outside of 0..1."""

PROBE_PROMPTS = ("a red ball rolls over the grass", "two old ships cross a stormy sea")
"""Two prompts with the same number of words, which a working tokenizer must tell apart."""


def nearest_valid_counts(count: int, step: int, offset: int = 1) -> tuple[int, int]:
    """Round `count` down and up to the form k * step + offset, with k >= 0."""
    below = max(0, count - offset) // step * step + offset
    return below, below if below == count else below + step


def resolve_spec(
    pipeline: str, overrides: Mapping[str, Any], drop: Drop | None, names: Mapping[str, str]
) -> PipelineSpec:
    """Return the specification of a pipeline: its entry in `PIPELINE_SPECS`, overridden by the user's settings.

    Args:
        pipeline: Class name in diffusers.
        overrides: Fields of `PipelineSpec` that the user has set, except for `drop` and `names`.
        drop: The `drop` setting, or None for the default.
        names: Argument names, which are merged into the default ones.
    """
    if not pipeline:
        raise ValueError('pipeline is missing: set it to a diffusers class name, such as "WanImageToVideoPipeline"')
    defaults = PIPELINE_SPECS.get(pipeline) or _spec_of_unknown_pipeline(pipeline, overrides, drop)
    spec = replace(defaults, **overrides, names={**defaults.names, **names})
    if drop is not None:
        spec = replace(spec, drop=drop)
    elif spec.takes == "nothing":  # Without conditioning frames, the output repeats none.
        spec = replace(spec, drop=0)
    _check_choices(spec)
    return spec


def _spec_of_unknown_pipeline(pipeline: str, overrides: Mapping[str, Any], drop: Drop | None) -> PipelineSpec:
    """Return the defaults for a pipeline that is not in `PIPELINE_SPECS`. The user must describe it."""
    missing = [name for name in ("takes", "frame_step", "size_multiple") if name not in overrides]
    if drop is None and overrides.get("takes") != "nothing":
        missing.append("drop")
    if missing:
        if importlib.util.find_spec("diffusers") is not None:
            find_pipeline_class(pipeline)  # No setting would help with a typo, or with a pipeline that has no video.
        raise ValueError(
            f"{pipeline} has no built-in defaults: also set {', '.join(missing)} (see docs/guides/other-models.md)"
        )
    return PipelineSpec(overrides["takes"], overrides["frame_step"], overrides["size_multiple"])


def _check_choices(spec: PipelineSpec) -> None:
    """Raise ValueError if a setting with a fixed set of values has another one."""
    check_option("takes", spec.takes, CONDITIONING_TYPES)
    check_option("form", spec.form, ("pil", "tensor"))
    check_option("generator", spec.generator, GENERATOR_DEVICES)
    is_count = type(spec.drop) is int and spec.drop >= 0
    if not is_count and spec.drop not in ("context", "twice"):
        raise ValueError(f'drop = {spec.drop!r} is invalid: use a number of frames, "context" or "twice"')
    if unknown := spec.names.keys() - {"frames", "given", "context", "fps", "seed"}:
        raise ValueError(f"unknown key names.{min(unknown)}; valid keys: frames, given, context, fps, seed")


def check_context(pipeline: str, spec: PipelineSpec) -> None:
    """Raise ValueError if the pipeline does not support the number of conditioning frames."""
    below, above = nearest_valid_counts(spec.context_frames, spec.context_step)
    if below != above:
        raise ValueError(
            f"context_frames = {spec.context_frames}: {pipeline} reads {spec.context_step}k + 1 frames and would "
            f"ignore the newest {spec.context_frames - below}: use {below} or {above}"
        )
    if spec.takes == "image" and spec.context_frames != 1:
        raise ValueError(f"context_frames = {spec.context_frames}: {pipeline} takes a single image: use 1")
    if spec.context_frames < spec.min_context:
        raise ValueError(
            f"context_frames must be at least {spec.min_context} for {pipeline}, got {spec.context_frames}"
        )


def check_frame_count(pipeline: str, num_frames: int, spec: PipelineSpec) -> None:
    """Raise ValueError if the pipeline would generate a different number of frames, or no new frames."""
    if 0 < spec.most_frames < num_frames:
        raise ValueError(f"num_frames must be at most {spec.most_frames} for {pipeline}, got {num_frames}")
    below, above = nearest_valid_counts(num_frames, spec.frame_step, spec.frame_offset)
    if below != above:
        raise ValueError(
            f"num_frames = {num_frames}: {pipeline} only generates {spec.frame_step}k + {spec.frame_offset} frames and "
            f"silently rounds other counts: use {below} or {above}"
        )
    if num_frames < spec.least_frames:
        raise ValueError(f"num_frames must be at least {spec.least_frames} for {pipeline}, got {num_frames}")
    repeated = spec.drop if isinstance(spec.drop, int) else spec.context_frames
    if num_frames <= repeated:
        minimum = nearest_valid_counts(repeated + 1, spec.frame_step, spec.frame_offset)[1]
        raise ValueError(
            f"num_frames = {num_frames} leaves no new frames, because the first {repeated} repeat the conditioning "
            f"frames: use at least {minimum}"
        )


def check_size(pipeline: str, height: int, width: int, spec: PipelineSpec) -> None:
    """Raise ValueError if the pipeline would generate a different resolution. A side of 0 is not checked."""
    step = spec.size_multiple
    for name, size in (("height", height), ("width", width)):
        if size % step:
            below = size // step * step
            above = below + step
            valid = f"{below} or {above}" if below else f"{above}"
            raise ValueError(f"{name} = {size}: {pipeline} needs a multiple of {step} pixels: set {name} to {valid}")


def list_inputs(spec: PipelineSpec, arguments: Mapping[str, Any], has_negative_prompt: bool) -> dict[str, Any]:
    """Return the arguments that the adapter passes if a pipeline has them. True stands for a value that varies."""
    names = {
        *(RESERVED_ARGUMENTS - {"self", "negative_prompt"}),
        *({"frames": "num_frames"} | dict(spec.names)).values(),
        *spec.conditioning_names,
        "negative_prompt" if has_negative_prompt else "",
    }
    return dict.fromkeys(names - {""}, True) | dict(arguments)


def check_arguments(
    pipeline: str, spec: PipelineSpec, arguments: Mapping[str, Any], has_negative_prompt: bool
) -> frozenset[str]:
    """Check the settings against the pipeline's call signature, and return the names of its arguments."""
    inputs = list_inputs(spec, arguments, has_negative_prompt)
    signature = read_signature(find_pipeline_class(pipeline), inputs)
    valid = signature.arguments
    names_by_setting = {
        "arguments": list(arguments),
        "names": [name for name in spec.names.values() if name],
        "negative_prompt": ["negative_prompt"] if has_negative_prompt else [],
    }
    for setting, names in names_by_setting.items():
        if unknown := next((name for name in names if name not in valid), None):
            suggestions = get_close_matches(unknown, valid) or sorted(valid - RESERVED_ARGUMENTS)
            raise ValueError(f"{setting}: {pipeline} has no argument {unknown!r}; try one of: {', '.join(suggestions)}")
    own_settings = {name: name for name in RESERVED_ARGUMENTS} | {spec.names.get("frames", "num_frames"): "num_frames"}
    if reserved := min(arguments.keys() & own_settings.keys(), default=None):
        raise ValueError(
            f"arguments.{reserved} is set by the adapter: remove it and use the method's {own_settings[reserved]} "
            "setting"
        )
    check_inputs(pipeline, signature, spec.conditioning_names, inputs)
    return valid


def check_tokenizers(parts: Mapping[str, Any]) -> None:
    """Raise MissingWeightsError if a tokenizer lacks its vocabulary and maps different prompts to the same tokens.

    Transformers loads such a tokenizer without an error, and the video would ignore the prompt.
    """
    from transformers import PreTrainedTokenizerBase

    for name, part in parts.items():
        if not isinstance(part, PreTrainedTokenizerBase):
            continue
        encodings = {tuple(part(prompt).input_ids) for prompt in PROBE_PROMPTS}
        if len(encodings) == 1:
            raise MissingWeightsError(
                f"{name} in {part.name_or_path} maps all prompts to the same tokens because its vocabulary file "
                "(spiece.model, vocab.json or tokenizer.json) is missing: download the weights again"
            )


def check_output(pipeline: str, output: Any, size: tuple[int, int], drop: int) -> None:
    """Raise ValueError unless the output is a float array [T, *size, 3] in 0..1 with more than `drop` frames."""
    if output.ndim != 4 or output.shape[1:] != (*size, 3) or output.dtype.kind != "f":
        raise ValueError(
            f"{pipeline} returned {output.dtype} {list(output.shape)}, expected floats [T, {size[0]}, {size[1]}, 3]. "
            "If it changed the resolution, set size_multiple, height and width to values that it supports"
        )
    if len(output) <= drop:
        raise ValueError(
            f"{pipeline} returned {len(output)} frames, and the first {drop} are dropped as repeats: "
            "increase num_frames or decrease drop"
        )
    if output.min() < -RANGE_TOLERANCE or output.max() > 1 + RANGE_TOLERANCE:
        raise ValueError(f"{pipeline} returned values from {output.min():.2f} to {output.max():.2f}, expected 0 to 1")
