"""FreeNoise on AnimateDiff: the whole video in one call, through diffusers' `enable_free_noise`.

This is the authors' second variant, and the one that diffusers implements. Its windows apply to whole motion blocks
instead of individual temporal attention layers. The paper evaluates only VideoCrafter, so the default weights and steps
are our choice.

Source: arXiv:2310.15169 (windows of 16 at stride 4, noise rescheduling); diffusers' `AnimateDiffPipeline`.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any

from baselines.animatediff.pipeline import AnimateDiffSettings, load_animatediff
from baselines.freenoise.method import FreeNoiseSettings, round_up_to_windows
from baselines.padding import unletterbox
from generators.api import Frames, InitialChunk, Request, method
from generators.frames import to_frames
from generators.load_times import loading_weights, timed_imports
from generators.native_format import NativeFormat
from generators.offloading import expose_weights, has_outer_and_inner_hooks
from generators.pipelines import check_sides, cpu_generator, move_to_device, quiet_libraries
from generators.seeds import chunk_seed

if TYPE_CHECKING:
    import torch

SPLIT_POSITIONS = 2048
SPLIT_FRAMES = 64
"""The batch sizes of the temporal and of the spatial layers, with offloading."""


@method(
    name="freenoise_animatediff",
    title="FreeNoise (AnimateDiff)",
    paper="arXiv:2310.15169",
    licence="Apache-2.0 on CreativeML OpenRAIL-M",
    continues_start=False,
)
@dataclass
class FreeNoiseAnimateDiff(FreeNoiseSettings, AnimateDiffSettings):
    """AnimateDiff with rescheduled noise and temporal windows, run as one long text-to-video call.

    Attributes:
        height: Native height in pixels; 0 uses the requested height.
        width: Native width in pixels; 0 uses the requested width.
        num_inference_steps: Number of denoising steps.
        guidance_scale: Classifier-free guidance scale; 1 or less disables guidance.
        negative_prompt: Prompt of the unconditional guidance branch.
        decode_chunk_size: Number of frames decoded at once.
    """

    height: int = 512
    width: int = 512
    num_inference_steps: int = 25
    guidance_scale: float = 7.5
    negative_prompt: str = "worst quality, low quality"
    decode_chunk_size: int = 16

    def get_native_format(self, height: int, width: int) -> NativeFormat:
        """Return the model's own format in a video of this resolution."""
        return self._describe_picture((self.height or height, self.width or width), (height, width))

    def check_resolution(self, height: int, width: int) -> None:
        """Raise ValueError if the model cannot generate a video of this resolution. Planning calls this."""
        check_sides((self.height or height, self.width or width), 8)

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        with timed_imports():
            from baselines.freenoise.noise_and_windows import extend_noise

        height, width = self.height or request.height, self.width or request.width
        generator = cpu_generator(chunk_seed(request.seed, request.prompt, 1))
        padded_length = round_up_to_windows(request.num_frames, self.context_length, self.context_stride)
        with quiet_libraries():
            first_window = self._first_window_noise(start, height, width, generator)
            noise = extend_noise(first_window, padded_length, self.context_stride, generator)
            videos = self._pipeline(
                request.prompt,
                negative_prompt=self.negative_prompt,
                height=height,
                width=width,
                num_frames=padded_length,
                num_inference_steps=self.num_inference_steps,
                guidance_scale=self.guidance_scale,
                latents=noise,
                decode_chunk_size=self.decode_chunk_size,
                generator=generator,
                output_type="pt",
            ).frames
        yield unletterbox(to_frames(videos[0])[: request.num_frames], request.height, request.width, crop=self.unpad)

    def get_denoiser(self) -> torch.nn.Module:
        """Return the denoising U-Net, loading it if necessary."""
        return expose_weights(self._pipeline.unet)

    def _first_window_noise(
        self, start: InitialChunk, height: int, width: int, generator: torch.Generator
    ) -> torch.Tensor:
        """Return the unit-variance noise [1, 4, context_length, h, w] of the first window."""
        import torch

        from baselines.freenoise.noise_and_windows import encode_first_chunk

        pipeline = self._pipeline
        factor = pipeline.vae_scale_factor
        channels = pipeline.unet.config.in_channels
        shape = (1, channels, self.context_length, height // factor, width // factor)
        noise = torch.randn(shape, generator=generator).to(self.device, pipeline.unet.dtype)
        if self.shared_start == "none":
            return noise
        latents = encode_first_chunk(pipeline.vae, start, self.context_length, height, width, self.device).to(noise)
        pipeline.scheduler.set_timesteps(self.num_inference_steps)
        noised: torch.Tensor = pipeline.scheduler.add_noise(latents, noise, pipeline.scheduler.timesteps[:1])
        return noised / float(pipeline.scheduler.init_noise_sigma)

    @cached_property
    @loading_weights()
    def _pipeline(self) -> Any:
        from diffusers import AnimateDiffPipeline

        pipeline = load_animatediff(AnimateDiffPipeline, self, {})
        with quiet_libraries():
            pipeline.enable_free_noise(
                context_length=self.context_length, context_stride=self.context_stride, weighting_scheme="pyramid"
            )
        if self.offload != "none":
            _split_layers(pipeline)
            _run_branches_in_turn(pipeline.unet)
        move_to_device(pipeline, self)
        return pipeline


def _split_layers(pipeline: Any) -> None:
    """Make the UNet's layers work on part of the video at a time, except in the small middle block.

    diffusers' splitting fails in a middle block without motion modules, as in AnimateDiff v3.
    """
    middle, pipeline.unet.mid_block = pipeline.unet.mid_block, None
    pipeline.enable_free_noise_split_inference(SPLIT_POSITIONS, SPLIT_FRAMES)
    pipeline.unet.mid_block = middle


def _run_branches_in_turn(unet: Any) -> None:
    """Make a `UNetMotionModel` process one guidance branch at a time. The pipeline always passes both."""
    import torch

    forward = unet.forward

    def forward_in_turn(sample: torch.Tensor, timestep: Any, encoder_hidden_states: Any, **options: Any) -> Any:
        if has_outer_and_inner_hooks(unet):
            return forward(sample, timestep, encoder_hidden_states, **options)
        branches = zip(torch.split(sample, 1), encoder_hidden_states.chunk(len(sample)), strict=True)
        outputs = [forward(clip, timestep, text, **options) for clip, text in branches]
        return type(outputs[0])(sample=torch.cat([output.sample for output in outputs]))

    unet.forward = forward_in_turn
