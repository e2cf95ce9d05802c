"""Frame counts, sizes and conditioning of the video pipelines in diffusers.

A profile may use any pipeline; for those in `PIPELINE_SPECS` it needs no settings about frames. The values are not
documented by
diffusers; tests/contract/test_modern_pipelines.py checks them by calling each pipeline with tiny networks.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

Drop = int | str
"""Frames at the head of an answer that are not new: a number; "context" for as many as were handed over; "twice" for
double that."""

CONDITIONING_TYPES = ("nothing", "image", "video", "conditions", "masked_video")
"""What a pipeline is shown of the video so far; see `baselines.adapters.diffusers_pipeline.context`."""

GENERATOR_DEVICES = ("cpu", "device")
"""Device that draws the random numbers of a call: the CPU, the same for every GPU, or the method's own."""


@dataclass(frozen=True)
class PipelineSpec:
    """How a pipeline is conditioned on frames, and which frames it returns.

    Attributes:
        takes: one of `CONDITIONING_TYPES`.
        frame_step: it makes k * frame_step + 1 frames and nothing else.
        size_multiple: height and width must be multiples of it.
        drop: frames at the head of an answer that are not new.
        context_frames: frames it is shown where a section does not say.
        context_step: it reads k * context_step + 1 frames; what is over is lost at the newest end.
        min_context: it raises for fewer frames.
        form: "pil", or "tensor" for floats 0..1 in [1, T, 3, H, W].
        least_frames: asked for fewer, it fails or answers values that are not finite.
        generator: one of `GENERATOR_DEVICES`; "device" for a pipeline that draws on the GPU and refuses a generator
            elsewhere.
        names: what its arguments are called, by `frames`, `given`, `context`, `fps`, `seed`.
    """

    takes: str
    frame_step: int
    size_multiple: int
    drop: Drop = 1
    context_frames: int = 1
    context_step: int = 1
    min_context: int = 1
    form: str = "pil"
    least_frames: int = 1
    generator: str = "cpu"
    names: Mapping[str, str] = field(default_factory=dict)


PIPELINE_SPECS: Mapping[str, PipelineSpec] = {
    "AnyFlowFARPipeline": PipelineSpec(
        "video", 4, 16, drop="context", context_frames=13, context_step=12, form="tensor"
    ),
    "CogVideoXImageToVideoPipeline": PipelineSpec("image", 8, 16),
    "Cosmos2VideoToWorldPipeline": PipelineSpec(
        "video", 4, 16, drop="context", context_frames=5, context_step=4, names={"fps": "fps"}
    ),
    "Cosmos2_5_PredictBasePipeline": PipelineSpec("video", 4, 16, drop="context", context_frames=5, context_step=4),
    "HeliosPipeline": PipelineSpec(
        "video", 1, 16, drop=0, context_frames=33, min_context=33, generator="device"
    ),
    "HeliosPyramidPipeline": PipelineSpec(
        "video", 1, 64, drop=0, context_frames=33, min_context=33, generator="device"
    ),
    "HunyuanVideo15ImageToVideoPipeline": PipelineSpec("image", 4, 16),
    "HunyuanVideoFramepackPipeline": PipelineSpec("image", 1, 16),
    "HunyuanVideoImageToVideoPipeline": PipelineSpec("image", 4, 16),
    "Kandinsky5I2VPipeline": PipelineSpec("image", 4, 16, least_frames=17),
    "LTX2ConditionPipeline": PipelineSpec(
        "conditions", 8, 32, drop="context", context_frames=9, context_step=8, names={"fps": "frame_rate"}
    ),
    "LTXConditionPipeline": PipelineSpec(
        "conditions", 8, 32, drop="context", context_frames=9, context_step=8, names={"fps": "frame_rate"}
    ),
    "LTXI2VLongMultiPromptPipeline": PipelineSpec(
        "image", 8, 32, names={"given": "cond_image", "fps": "frame_rate", "seed": "seed"}
    ),
    "LTXPipeline": PipelineSpec("nothing", 8, 32, drop=0, names={"fps": "frame_rate"}),
    "SanaImageToVideoPipeline": PipelineSpec("image", 4, 32, names={"frames": "frames"}),
    "SkyReelsV2DiffusionForcingImageToVideoPipeline": PipelineSpec("image", 4, 16, names={"fps": "fps"}),
    "SkyReelsV2DiffusionForcingPipeline": PipelineSpec("nothing", 4, 16, drop=0, names={"fps": "fps"}),
    "SkyReelsV2DiffusionForcingVideoToVideoPipeline": PipelineSpec(
        "video", 4, 16, drop="twice", context_frames=17, context_step=4,
        names={"context": "overlap_history", "fps": "fps"},
    ),
    "StableVideoDiffusionPipeline": PipelineSpec("image", 1, 8, names={"fps": "fps"}),
    "WanImageToVideoPipeline": PipelineSpec("image", 4, 16),
    "WanPipeline": PipelineSpec("nothing", 4, 16, drop=0),
    "WanVACEPipeline": PipelineSpec("masked_video", 4, 16, drop="context", context_frames=13, context_step=4),
}  # fmt: skip
