"""Frame counts, resolutions and conditioning inputs of the video pipelines in diffusers.

A profile may use any pipeline. For those in `PIPELINE_SPECS`, it does not need to set these values. diffusers does not
document them, so the contract tests verify them by calling each pipeline with tiny models.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

Drop = int | str
"""Leading output frames to discard: a number, "context" (as many as the conditioning frames) or "twice" that."""

CONDITIONING_TYPES = ("nothing", "image", "video", "conditions", "masked_video")
"""The ways to pass the previous frames to a pipeline; see `context.conditioning_arguments`."""

GENERATOR_DEVICES = ("cpu", "device")
"""Devices of the random generator: the CPU, which gives the same noise on every GPU, or the method's device."""


@dataclass(frozen=True)
class PipelineSpec:
    """The conditioning input and the output format of a pipeline.

    Attributes:
        takes: One of `CONDITIONING_TYPES`.
        frame_step: The pipeline only generates k * frame_step + frame_offset frames.
        size_multiple: Height and width must be multiples of this number.
        drop: Leading output frames that repeat the conditioning frames.
        context_frames: Default number of conditioning frames.
        context_step: The pipeline reads k * context_step + 1 conditioning frames and ignores any newer ones.
        min_context: The pipeline raises an error for fewer conditioning frames.
        form: Type of the conditioning frames: "pil", or "tensor" for floats [1, T, 3, H, W] in 0..1.
        least_frames: Minimum frames per call. With fewer, the pipeline fails or returns non-finite values.
        generator: One of `GENERATOR_DEVICES`; "device" if the pipeline rejects a CPU generator on a GPU.
        names: The pipeline's argument names for the keys `frames`, `given`, `context`, `fps` and `seed`.
        frame_offset: See `frame_step`.
        most_frames: Maximum frames per call; 0 for no limit.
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
    frame_offset: int = 1
    most_frames: int = 0

    @property
    def conditioning_names(self) -> tuple[str, ...]:
        """The names of the arguments that hold the conditioning frames."""
        if self.takes == "nothing":
            return ()
        if self.takes == "masked_video":
            return self.names.get("given") or "video", "mask"
        return (self.names.get("given") or self.takes,)


PIPELINE_SPECS: Mapping[str, PipelineSpec] = {
    "AnyFlowFARPipeline": PipelineSpec(
        "video", 4, 16, drop="context", context_frames=13, context_step=12, form="tensor"
    ),
    "CogVideoXImageToVideoPipeline": PipelineSpec("image", 8, 16),
    "Cosmos2VideoToWorldPipeline": PipelineSpec(
        "video", 4, 16, drop="context", context_frames=5, context_step=4, names={"fps": "fps"}
    ),
    "Cosmos2_5_PredictBasePipeline": PipelineSpec("video", 4, 16, drop="context", context_frames=5, context_step=4),
    "Cosmos3OmniPipeline": PipelineSpec(
        "video", 4, 16, drop="context", context_frames=5, context_step=4, min_context=5, names={"fps": "fps"}
    ),
    "EchoModularPipeline": PipelineSpec("image", 8, 32, names={"fps": "frame_rate"}),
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
    "MiniMaxH3ModularPipeline": PipelineSpec("image", 17, 32, frame_offset=5, least_frames=124, most_frames=345),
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
