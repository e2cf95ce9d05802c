"""Stable Video Diffusion, used autoregressively: every chunk continues the last frame of the previous one.

SVD has no text input, so the prompt affects the video only through the first chunk. The StreamingT2V paper does not say
which of the two pretrained models it used. The defaults are those of SVD-XT, which StreamingT2V's code loads
(t2v_enhanced/model_init.py).

Source: Stability-AI/generative-models, scripts/sampling/simple_video_sample.py (steps, fps, motion bucket, noise) and
configs/svd_xt.yaml (guidance 1.5 to 3 over the frames); diffusers' `StableVideoDiffusionPipeline`.
"""

from dataclasses import dataclass, field
from typing import Any

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from generators.api import method
from generators.native_format import NativeFormat


def _default_arguments() -> dict[str, Any]:
    return {
        "num_inference_steps": 30,  # 25 for the smaller SVD
        "min_guidance_scale": 1.5,  # on the first frame of a chunk, rising linearly to the last
        "max_guidance_scale": 3.0,
        "motion_bucket_id": 127,  # amount of motion, 0..255
        "noise_aug_strength": 0.02,  # noise added to the conditioning frame
        "decode_chunk_size": 8,  # frames decoded at once
    }


@method(
    name="svd",
    title="SVD",
    paper="arXiv:2311.15127",
    licence="Stability AI Community (free below 1 M USD revenue)",
    continues_start=True,
)
@dataclass(kw_only=True)
class Svd(DiffusersVideo):
    """SVD, run chunk by chunk. The settings are those of `DiffusersVideo`, with the defaults of SVD-XT.

    Attributes:
        num_frames: Frames per model call, including the re-rendered first frame (25 for SVD-XT, 14 for SVD).
        fps: Frame rate passed to the pipeline. diffusers subtracts 1, so the model receives 6 by default.
        arguments: Pipeline arguments for the denoising steps, guidance, motion and noise augmentation.
    """

    pipeline: str = "StableVideoDiffusionPipeline"
    weights: str = "hub:stabilityai/stable-video-diffusion-img2vid-xt"
    num_frames: int = 25
    height: int = 576
    width: int = 1024
    fps: float = 7.0
    arguments: dict[str, Any] = field(default_factory=_default_arguments)

    def get_native_format(self, height: int, width: int) -> NativeFormat:
        """State no frame rate, like the other models of Table 1, which the paper compares frame by frame."""
        return NativeFormat()
