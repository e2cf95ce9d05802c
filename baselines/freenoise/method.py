"""FreeNoise on VideoCrafter2: the whole video in one text-to-video call, with shared noise and windows in time.

It cannot take frames, so as published it ignores the shared first chunk and makes all frames itself; `shared_start =
"noised"` instead takes its base noise from the noised latents of that chunk. Which was used is in every record.

Source: arXiv:2310.15169; AILab-CVC/FreeNoise, scripts/run_text2video_freenoise_512.sh (320 x 512, 50 DDIM steps, eta 0,
guidance 12, fps 16, window 16, stride 4).
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any

from baselines.latent_video import VideoCrafterModel
from baselines.padding import unletterbox
from generators.api import Frames, InitialChunk, Request, method
from generators.load_times import timed_imports
from generators.pipelines import PipelineSettings, check_option, check_sides, check_steps, cpu_generator
from generators.seeds import chunk_seed

if TYPE_CHECKING:
    import torch

    from baselines.networks.ddim import DdimSchedule, Prediction

__all__ = ["FreeNoise"]

SCHEDULES = ("uniform", "trailing")
"""VideoCrafter2's steps (the network predicts noise), or steps from zero signal on (it predicts velocity)."""


SHARED_STARTS = ("none", "noised")
"""Source of the first window of noise: random numbers (text only, as published), or the noised first chunk."""


@dataclass(kw_only=True)
class FreeNoiseSettings(PipelineSettings):
    """What FreeNoise adds to a network.

    Attributes:
        context_length: frames of a window, and of the noise that is repeated.
        context_stride: frames from one window to the next.
        shared_start: one of `SHARED_STARTS`.
        unpad: cut the native frame to the shape of the request; False squashes it.
    """

    context_length: int = 16
    context_stride: int = 4
    shared_start: str = "none"
    unpad: bool = True

    def __post_init__(self) -> None:
        super().__post_init__()
        check_option("shared_start", self.shared_start, SHARED_STARTS)

    @property
    def needs_start(self) -> bool:
        return self.shared_start != "none"


def round_up_to_windows(num_frames: int, window: int, stride: int) -> int:
    """Returns the fewest frames, num_frames or more, that windows of this length and stride cover exactly."""
    return window + -(-max(num_frames - window, 0) // stride) * stride


@method(
    name="freenoise",
    title="FreeNoise",
    paper="arXiv:2310.15169",
    licence="research and non-commercial use (authors' note)",
    continues_start=False,
)
@dataclass
class FreeNoise(FreeNoiseSettings, VideoCrafterModel):
    """One long text-to-video call with shared noise and windows in time.

    Attributes:
        weights: location of VideoCrafter2's `model.ckpt` (or its folder), or of a folder with `unet/`.
        height: native height in pixels; 0 for that of the request.
        num_inference_steps: DDIM steps; a divisor of 1000.
        fps: frames per second told to the network.
        schedule: one of `SCHEDULES`, as the network was trained.
        terminal_scale: scale of clean latents at the noisy end of the schedule (0.7 as trained; 1 for none).
    """

    weights: str = "hub:VideoCrafter/VideoCrafter2"
    variant: str = "fp16"  # of the encoders; `FreeNoiseSettings` has the default of all pipelines
    height: int = 320
    width: int = 512
    num_inference_steps: int = 50
    guidance_scale: float = 12.0
    fps: int = 16
    schedule: str = "uniform"
    terminal_scale: float = 0.7
    decode_chunk_size: int = 16

    def __post_init__(self) -> None:
        super().__post_init__()
        check_option("schedule", self.schedule, SCHEDULES)
        check_steps("num_inference_steps", self.num_inference_steps)
        if self.schedule == "uniform" and (1000 % self.num_inference_steps or self.num_inference_steps == 1000):
            raise ValueError(f"num_inference_steps = {self.num_inference_steps} must divide 1000, and be less")
        if self.shared_start == "noised" and self.schedule == "trailing":
            raise ValueError(
                'schedule = "trailing" begins without signal, so nothing of the first chunk would be left: '
                'set shared_start = "none"'
            )

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        with timed_imports():
            from baselines.freenoise.windows import extend_noise

        height, width = self.height or request.height, self.width or request.width
        check_sides((height, width), self.size_multiple)
        generator = cpu_generator(chunk_seed(request.seed, request.prompt, 1))
        total = round_up_to_windows(request.num_frames, self.context_length, self.context_stride)
        text = self.encode_prompt(request.prompt)
        first = self._first_window_noise(start, height, width, generator)
        latents = self._denoise(extend_noise(first, total, self.context_stride, generator), text, generator)
        yield unletterbox(
            self.decode(latents[:, :, : request.num_frames]), request.height, request.width, crop=self.unpad
        )

    def _first_window_noise(
        self, start: InitialChunk, height: int, width: int, generator: torch.Generator
    ) -> torch.Tensor:
        """Returns the noise [1, 4, context_length, h, w] that is repeated."""
        import torch

        from baselines.freenoise.windows import encode_first_chunk

        vae, factor = self.parts.vae, self.codec.factor
        shape = (1, vae.config.latent_channels, self.context_length, height // factor, width // factor)
        noise = torch.randn(shape, generator=generator).to(self.device)
        if self.shared_start == "none":
            return noise
        latents = encode_first_chunk(vae, start, self.context_length, height, width, self.device).to(noise)
        signal = self._ddim_setup[0].signal[0]
        noised: torch.Tensor = signal**0.5 * self.terminal_scale * latents + (1 - signal) ** 0.5 * noise
        return noised

    def _denoise(self, noise: torch.Tensor, text: torch.Tensor, generator: torch.Generator) -> torch.Tensor:
        """Returns clean latents [1, 4, F, h, w]; `text` holds the tokens of the prompt and of the negative prompt."""
        import torch

        from baselines.networks.ddim import ddim_sample, guide

        rates = torch.full((2,), self.fps, device=noise.device)

        @torch.no_grad()
        def predict(latents: torch.Tensor, timestep: int) -> torch.Tensor:  # guided at a scale of 1 and below, too
            both = latents.to(text.dtype).expand(2, -1, -1, -1, -1)
            positive, negative = self.parts.unet(both, torch.full_like(rates, timestep), text, rates).float().chunk(2)
            return guide(positive, negative, self.guidance_scale)

        schedule, prediction = self._ddim_setup
        return ddim_sample(predict, noise, schedule, prediction, 0.0, generator)

    @cached_property
    def _ddim_setup(self) -> tuple[DdimSchedule, Prediction]:
        from baselines.networks.ddim import trailing_schedule, uniform_schedule

        if self.schedule == "uniform":
            return uniform_schedule(self.num_inference_steps, self.terminal_scale), "epsilon"
        return trailing_schedule(self.num_inference_steps, self.terminal_scale), "v_prediction"

    def load(self) -> dict[str, Any]:
        from baselines.freenoise.windows import enable_windowed_attention
        from baselines.networks.checkpoints import write_videocrafter
        from baselines.networks.videocrafter import VideoCrafterUNet

        folder = self.convert_checkpoint("model.ckpt", write_videocrafter)
        unet = self.load_component(VideoCrafterUNet, folder / "unet")
        enable_windowed_attention(unet, self.context_length, self.context_stride)
        return {"unet": unet, "vae": self.load_vae(folder)}
