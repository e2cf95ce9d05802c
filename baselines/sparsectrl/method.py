"""SparseCtrl (AnimateDiff v3, RGB), used autoregressively: each 16-frame chunk starts with four conditioning frames.

The official prediction recipe conditions on frames 0 to 3. The model re-renders them imperfectly, and these copies are
dropped. Pasting the conditioning frames over them would hide the discontinuity that the StreamingT2V paper measures.

Source: guoyww/AnimateDiff, configs/prompts/3_sparsectrl/3_1_sparsectrl_i2v.yaml (25 steps, guidance 8.5, indices 0..3,
negative prompt) and scripts/animate.py (512 x 512); diffusers' `AnimateDiffSparseControlNetPipeline`.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any

from baselines.animatediff.pipeline import AnimateDiffSettings, fuse_lora, load_animatediff, read_lora
from baselines.autoregressive import ChunkExtender, ChunkModel
from generators.api import Frames, method
from generators.frames import to_frames
from generators.load_times import loading_weights
from generators.offloading import expose_weights
from generators.pipelines import cpu_generator, forked_rng, load_network, move_to_device, quiet_libraries
from generators.weights import resolve_weights

if TYPE_CHECKING:
    import torch


@method(
    name="sparsectrl",
    title="SparseCtrl",
    paper="arXiv:2311.16933",
    licence="Apache-2.0 on CreativeML OpenRAIL-M",
    continues_start=True,
    follows_prompts=True,
)
@dataclass
class SparseCtrl(ChunkModel, AnimateDiffSettings):
    """SparseCtrl, run chunk by chunk.

    Attributes:
        controlnet: Location of a `SparseControlNetModel` folder.
        adapter_lora: Location of the domain adapter's LoRA file; empty for none.
        adapter_lora_scale: Strength of that LoRA.
        conditioning_frames: Number of conditioning frames. The official recipe uses 4; 1 and 8 are also reasonable.
        num_inference_steps: Number of denoising steps.
        guidance_scale: Classifier-free guidance scale; 1 or less disables guidance.
        negative_prompt: Prompt of the unconditional guidance branch.
        controlnet_conditioning_scale: Weight of the sparse encoder's outputs.
    """

    size_multiple = 8

    controlnet: str = "hub:guoyww/animatediff-sparsectrl-rgb"
    adapter_lora: str = "hub:guoyww/animatediff/v3_sd15_adapter.ckpt"
    adapter_lora_scale: float = 1.0
    conditioning_frames: int = 4
    height: int = 512
    width: int = 512
    num_inference_steps: int = 25
    guidance_scale: float = 8.5
    negative_prompt: str = "worst quality, low quality, letterboxed"
    controlnet_conditioning_scale: float = 1.0

    def begin(self, prompt: str) -> ChunkExtender:
        import torch

        with quiet_libraries(), torch.no_grad():
            positive, negative = self._pipeline.encode_prompt(
                prompt, torch.device(self.device), 1, self.guidance_scale > 1, self.negative_prompt
            )
        return partial(self._sample, positive, negative)

    def get_denoiser(self) -> torch.nn.Module:
        """Return the denoising U-Net, without the sparse encoder, loading it if necessary."""
        return expose_weights(self._pipeline.unet)

    def _sample(self, positive: Any, negative: Any, conditioning: Frames, seed: int) -> Frames:
        from PIL import Image

        height, width = conditioning.shape[1:3]
        # The pipeline samples the conditioning frames' posterior from the global random state, not from `generator`.
        with quiet_libraries(), forked_rng(seed, self.device):
            videos = self._pipeline(
                prompt_embeds=positive,
                negative_prompt_embeds=negative,
                conditioning_frames=[Image.fromarray(frame) for frame in conditioning],
                controlnet_frame_indices=list(range(len(conditioning))),
                controlnet_conditioning_scale=self.controlnet_conditioning_scale,
                height=height,
                width=width,
                num_frames=self.num_frames,
                num_inference_steps=self.num_inference_steps,
                guidance_scale=self.guidance_scale,
                generator=cpu_generator(seed),
                output_type="pt",
            ).frames
        return to_frames(videos[0])

    @cached_property
    @loading_weights()
    def _pipeline(self) -> Any:
        from diffusers import AnimateDiffSparseControlNetPipeline, SparseControlNetModel

        controlnet = load_network(SparseControlNetModel, resolve_weights(self.controlnet, self.weights_dir), self)
        pipeline = load_animatediff(AnimateDiffSparseControlNetPipeline, self, {"controlnet": controlnet})
        if self.adapter_lora:
            tensors = read_lora(resolve_weights(self.adapter_lora, self.weights_dir))
            fuse_lora(pipeline.unet, tensors, self.adapter_lora_scale)
        move_to_device(pipeline, self)
        return pipeline
