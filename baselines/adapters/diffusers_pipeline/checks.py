"""Checks of a diffusers pipeline's arguments and output, which turn silent changes into errors."""

from __future__ import annotations

import inspect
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
from generators.pipelines import check_option
from generators.weights import MissingWeightsError

RESERVED_ARGUMENTS = frozenset({"self", "prompt", "negative_prompt", "height", "width", "generator", "output_type"})
"""Arguments that the adapter sends itself."""

RANGE_TOLERANCE = 1e-3
"""Tolerance for output values outside of 0..1."""


PROBE_PROMPTS = ("a red ball rolls over the grass", "two old ships cross a stormy sea")
"""Two texts with the same number of words."""


def check_tokenizers(parts: Mapping[str, Any]) -> None:
    """Raises MissingWeightsError if a tokenizer lacks its vocabulary and so maps different texts to the same tokens.

    Transformers loads such a tokenizer without an error, and the video would ignore the prompt.
    """
    from transformers import PreTrainedTokenizerBase

    for name, part in parts.items():
        if (
            isinstance(part, PreTrainedTokenizerBase)
            and len({tuple(part(text).input_ids) for text in PROBE_PROMPTS}) == 1
        ):
            raise MissingWeightsError(
                f"{name} of {part.name_or_path} reads every text alike: its vocabulary (spiece.model, vocab.json or "
                "tokenizer.json) is not in the folder; fetch it again"
            )


def nearest_valid_counts(count: int, step: int) -> tuple[int, int]:
    """Returns the nearest k * step + 1 at or below `count` (at least 1) and the nearest at or above it."""
    below = max(0, count - 1) // step * step + 1
    return below, below if below == count else below + step


def resolve_spec(
    pipeline: str, changes: Mapping[str, Any], drop: Drop | None, names: Mapping[str, str]
) -> PipelineSpec:
    """Returns the frame counts, sizes and argument names of a pipeline: known values, overridden by the settings."""
    if not pipeline:
        raise ValueError('pipeline is missing: name a class of diffusers, such as pipeline = "WanImageToVideoPipeline"')
    known = PIPELINE_SPECS.get(pipeline)
    takes = str(changes.get("takes", known.takes if known else ""))
    if known is None:
        lacking = [name for name in ("takes", "frame_step", "size_multiple") if name not in changes]
        lacking += ["drop"] if drop is None and takes != "nothing" else []
        if lacking:
            raise ValueError(
                f"nothing is known of {pipeline}: say {', '.join(lacking)} as well (docs/modern-systems.md)"
            )
        known = PipelineSpec(takes, changes["frame_step"], changes["size_multiple"])
    check_option("takes", takes, CONDITIONING_TYPES)
    if drop is None:
        drop = 0 if takes == "nothing" else known.drop
    if not (drop in ("context", "twice") or (type(drop) is int and drop >= 0)):
        raise ValueError(f'drop = {drop!r} is no number of frames, "context" or "twice"')
    facts = replace(known, **changes, drop=drop, names={**known.names, **names})
    check_option("form", facts.form, ("pil", "tensor"))
    check_option("generator", facts.generator, GENERATOR_DEVICES)
    unknown = sorted(facts.names.keys() - {"frames", "given", "context", "fps", "seed"})
    if unknown:
        raise ValueError(f"names.{unknown[0]} is not read; there are frames, given, context, fps and seed")
    return facts


def check_context(pipeline: str, facts: PipelineSpec) -> None:
    """Raises ValueError if the pipeline would ignore the newest conditioning frames."""
    below, above = nearest_valid_counts(facts.context_frames, facts.context_step)
    if below != above:
        raise ValueError(
            f"context_frames = {facts.context_frames}: {pipeline} reads {facts.context_step}k + 1 frames and would "
            f"lose the newest {facts.context_frames - below}: give {below} or {above}"
        )
    if facts.takes == "image" and facts.context_frames != 1:
        raise ValueError(f"context_frames = {facts.context_frames}: {pipeline} takes a single image: give 1")
    if facts.context_frames < facts.min_context:
        raise ValueError(
            f"context_frames = {facts.context_frames}: {pipeline} takes {facts.min_context} or more: give so many"
        )


def check_frame_count(pipeline: str, num_frames: int, facts: PipelineSpec) -> None:
    """Raises ValueError if the pipeline would generate another number of frames, or no new ones."""
    below, above = nearest_valid_counts(num_frames, facts.frame_step)
    if below != above:
        raise ValueError(
            f"num_frames = {num_frames}: {pipeline} is made for {facts.frame_step}k + 1 frames and changes others "
            f"silently: give {below} or {above}"
        )
    if num_frames < facts.least_frames:
        raise ValueError(f"num_frames = {num_frames}: {pipeline} makes {facts.least_frames} or more: give so many")
    repeated = facts.drop if isinstance(facts.drop, int) else facts.context_frames
    if num_frames <= repeated:
        least = nearest_valid_counts(repeated + 1, facts.frame_step)[1]
        raise ValueError(f"num_frames = {num_frames}: {repeated} of them are not new: give at least {least}")


def check_size(pipeline: str, height: int, width: int, facts: PipelineSpec) -> None:
    """Raises ValueError if the pipeline would generate another size; 0 means not set."""
    step = facts.size_multiple
    for name, size in (("height", height), ("width", width)):
        if size % step:
            below, above = size // step * step, (size // step + 1) * step
            valid = f"{below} or {above}" if below else f"{above}"
            raise ValueError(f"{name} = {size}: {pipeline} draws multiples of {step} pixels: set {name} to {valid}")


def check_arguments(pipeline: str, facts: PipelineSpec, arguments: Mapping[str, Any], negative: bool) -> frozenset[str]:
    """Returns the names of a pipeline's arguments, after checking the settings against them."""
    import diffusers

    cls = getattr(diffusers, pipeline, None)
    if not (isinstance(cls, type) and issubclass(cls, diffusers.DiffusionPipeline)):
        close = get_close_matches(pipeline, [name for name in dir(diffusers) if name.endswith("Pipeline")])
        hint = f"; close to it are {', '.join(close)}" if close else ""
        raise ValueError(f"diffusers {diffusers.__version__} has no pipeline {pipeline!r}{hint}")
    valid = frozenset(inspect.signature(cls.__call__).parameters)
    wanted = [("arguments", name) for name in arguments] + [("names", name) for name in facts.names.values() if name]
    wanted += [("negative_prompt", "negative_prompt")] if negative else []
    for setting, name in wanted:
        if name not in valid:
            close = get_close_matches(name, valid) or sorted(valid - RESERVED_ARGUMENTS)
            raise ValueError(f"{setting}: {pipeline} has no argument {name!r}; there are {', '.join(close)}")
    sent = RESERVED_ARGUMENTS | {facts.names.get("frames", "num_frames")}
    for name in sorted(arguments.keys() & sent):
        setting = "num_frames" if name not in RESERVED_ARGUMENTS else name
        raise ValueError(f"arguments.{name} is sent by the adapter itself: use the setting {setting} of the section")
    return valid


def check_output(pipeline: str, answer: Any, size: tuple[int, int], drop: int) -> None:
    """Raises ValueError unless an answer is [T, H, W, 3] of floats in 0..1 at the size asked for, with new frames."""
    if answer.ndim != 4 or answer.shape[1:] != (*size, 3) or answer.dtype.kind != "f":
        raise ValueError(
            f"{pipeline} answered {answer.dtype} {list(answer.shape)}, not floats [T, {size[0]}, {size[1]}, 3]: it "
            "changed the size silently; set size_multiple, height and width to what it draws"
        )
    if len(answer) <= drop:
        raise ValueError(
            f"{pipeline} answered {len(answer)} frames and {drop} of them are not new: raise num_frames or lower drop"
        )
    if answer.min() < -RANGE_TOLERANCE or answer.max() > 1 + RANGE_TOLERANCE:
        raise ValueError(f"{pipeline} answered values from {answer.min():.2f} to {answer.max():.2f}, not 0 to 1")
