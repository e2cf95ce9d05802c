"""Converts conditioning frames to the arguments of a diffusers pipeline.

Frames are passed as PIL images, or as float tensors where a pipeline requires them; never as uint8 arrays, whose values
0..255 most pipelines silently read as 0..1.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from baselines.adapters.diffusers_pipeline.checks import nearest_valid_counts
from generators.api import Frames

if TYPE_CHECKING:
    import torch
    from PIL.Image import Image

CONDITION_CLASSES = {
    "LTXConditionPipeline": "diffusers.pipelines.ltx.pipeline_ltx_condition",
    "LTX2ConditionPipeline": "diffusers.pipelines.ltx2.pipeline_ltx2_condition",
}
"""Pipelines that take conditions, and the module that holds the class of one."""

MASKED_GRAY = 128
"""Level of the frames that WanVACEPipeline is to fill. Source: diffusers' documentation of the pipeline."""


def select_context(history: Frames, most: int, step: int, least: int) -> Frames:
    """Returns the conditioning frames: the newest ones, in a number that the pipeline uses completely.

    Args:
        history: the frames so far [n, H, W, 3], n >= 1.
        most: no more than so many.
        step: a length of k * step + 1.
        least: so many at least; the first of them is repeated in front where there are fewer.
    """
    newest = history[-nearest_valid_counts(min(most, len(history)), step)[0] :]
    lacking = max(0, least - len(newest))
    return np.concatenate([newest[:1].repeat(lacking, axis=0), newest]) if lacking else newest


def conditioning_arguments(
    pipeline: str, takes: str, form: str, name: str, context: Frames, num_frames: int
) -> dict[str, Any]:
    """Returns the pipeline arguments that hold the conditioning frames.

    Args:
        name: the argument that takes the frames; empty for the usual one.
        context: [C, H, W, 3]; not read where nothing is taken.
        num_frames: frames that are asked for, the context included where the answer repeats it.
    """
    if takes == "nothing":
        return {}
    if takes == "image":
        return {name or "image": to_pil_images(context[-1:])[0]}
    if takes == "conditions":
        return {name or "conditions": [_build_ltx_condition(pipeline, to_pil_images(context))]}
    if takes == "masked_video":
        return _masked_video_arguments(name or "video", context, num_frames)
    return {name or "video": to_float_tensor(context) if form == "tensor" else to_pil_images(context)}


def to_pil_images(frames: Frames) -> list[Image]:
    """Returns frames as PIL images."""
    from PIL import Image

    return [Image.fromarray(frame) for frame in frames]


def to_float_tensor(frames: Frames) -> torch.Tensor:
    """Returns frames as float32 [1, T, 3, H, W] in 0..1."""
    import torch

    return torch.from_numpy(np.ascontiguousarray(frames)).permute(0, 3, 1, 2)[None].float() / 255


def _build_ltx_condition(pipeline: str, frames: list[Image]) -> object:
    """Returns the condition that a clip's first frames are these."""
    from importlib import import_module

    module = import_module(CONDITION_CLASSES[pipeline])
    if pipeline == "LTX2ConditionPipeline":
        return module.LTX2VideoCondition(frames=frames, index=0)
    return module.LTXVideoCondition(video=frames, frame_index=0)


def _masked_video_arguments(name: str, context: Frames, num_frames: int) -> dict[str, Any]:
    """Returns a clip whose rest is grey, and a mask that is black where it is to be kept and white where it is not."""
    from PIL import Image

    height, width = context.shape[1:3]
    missing = num_frames - len(context)
    grey = Image.new("RGB", (width, height), (MASKED_GRAY, MASKED_GRAY, MASKED_GRAY))
    keep, fill = Image.new("L", (width, height), 0), Image.new("L", (width, height), 255)
    return {name: to_pil_images(context) + [grey] * missing, "mask": [keep] * len(context) + [fill] * missing}
