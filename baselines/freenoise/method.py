"""FreeNoise on VideoCrafter2: the whole video in one call, with rescheduled noise and temporal windows.

FreeNoise has no frame input. As published, it ignores the shared first chunk and generates all frames itself. With
`shared_start = "noised"`, its initial noise is derived from the noised latents of that chunk. With "continue", the
video begins with that chunk; see `baselines.freenoise.continuation`. Both modes are our additions.

Source: arXiv:2310.15169; AILab-CVC/FreeNoise, scripts/run_text2video_freenoise_512.sh (320 x 512, 50 DDIM steps, eta 0,
guidance 12, fps 16, window 16, stride 4).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, ClassVar

from baselines.latent_video import VideoCrafterModel
from baselines.padding import unletterbox
from generators.api import Frames, InitialChunk, MethodInfo, Request, method
from generators.load_times import timed_imports
from generators.native_format import NativeFormat, cropped_fraction
from generators.pipelines import PipelineSettings, check_option, check_sides, check_steps, cpu_generator
from generators.seeds import chunk_seed

if TYPE_CHECKING:
    import torch

    from baselines.networks.ddim import DdimSchedule, Denoiser, Prediction

SCHEDULES = ("uniform", "trailing")
"""DDIM schedules: VideoCrafter2's (noise prediction), or one with zero terminal SNR (v-prediction)."""


SHARED_STARTS = ("none", "noised")
"""Sources of the first window's noise: pure noise (as published), or the noised first chunk."""


@dataclass(kw_only=True)
class FreeNoiseSettings(PipelineSettings):
    """The settings that FreeNoise adds to a base model.

    Attributes:
        context_length: Window length in frames. The noise of the first window is reused for all later frames.
        context_stride: Offset between consecutive windows, in frames.
        shared_start: One of `SHARED_STARTS`. `FreeNoise` also accepts "continue".
        unpad: Crop native frames to the requested aspect ratio. If false, they are resized without cropping.
    """

    _shared_starts: ClassVar[tuple[str, ...]] = SHARED_STARTS

    context_length: int = 16
    context_stride: int = 4
    shared_start: str = "none"
    unpad: bool = True

    def __post_init__(self) -> None:
        super().__post_init__()
        check_option("shared_start", self.shared_start, self._shared_starts)

    @property
    def needs_start(self) -> bool:
        return self.shared_start != "none"

    def _describe_picture(self, size: tuple[int, int], target: tuple[int, int]) -> NativeFormat:
        """Return the model's own picture if a video crops or stretches it. Scaling is part of the paper's protocol."""
        cropped = cropped_fraction(size, target)
        if self.needs_start or not cropped:
            return NativeFormat()
        return NativeFormat(*size, cropped=cropped if self.unpad else 0.0)


def round_up_to_windows(num_frames: int, window: int, stride: int) -> int:
    """Round `num_frames` up to a length that sliding windows cover exactly."""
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
    """VideoCrafter2 with rescheduled noise and temporal windows, run as one long text-to-video call.

    Attributes:
        weights: Location of VideoCrafter2's `model.ckpt` (or its folder), or of a folder with `unet/`.
        height: Native height in pixels; 0 uses the requested height.
        width: Native width in pixels; 0 uses the requested width.
        num_inference_steps: Number of DDIM steps. The uniform schedule needs a divisor of 1000.
        fps: Frame rate that the model is conditioned on.
        schedule: One of `SCHEDULES`. Must match the schedule that the model was trained with.
        terminal_scale: Scale of the clean latents at high noise levels: 0.7 as in training, or 1 for no rescaling.
    """

    info: ClassVar[MethodInfo]
    _shared_starts = (*SHARED_STARTS, "continue")

    weights: str = "hub:VideoCrafter/VideoCrafter2"
    variant: str = "fp16"  # For the encoders. Repeated because `FreeNoiseSettings` would reset it to the default.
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
            raise ValueError(f"num_inference_steps = {self.num_inference_steps} must divide 1000 and be less than 1000")
        if self.shared_start == "noised" and self.schedule == "trailing":
            raise ValueError(
                'schedule = "trailing" starts from pure noise, which would erase the first chunk: '
                'set shared_start = "continue" or "none"'
            )
        if self.shared_start == "continue":
            self.info = replace(self.info, continues_start=True)  # type: ignore[misc]  # For callers of `generate`.

    @classmethod
    def continues_start_with(cls, section: Mapping[str, Any]) -> bool:
        """Return whether a profile's section makes the video begin with the first chunk. The catalog calls this."""
        return bool(section.get("shared_start", cls.shared_start) == "continue")

    def get_native_format(self, height: int, width: int) -> NativeFormat:
        """Return the model's own format in a video of this resolution."""
        return self._describe_picture((self.height or height, self.width or width), (height, width))

    def check_resolution(self, height: int, width: int) -> None:
        """Raise ValueError if the model cannot generate a video of this resolution. Planning calls this."""
        check_sides((self.height or height, self.width or width), self.size_multiple)

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        with timed_imports():
            from baselines.freenoise.continuation import sample_continuation
            from baselines.freenoise.noise_and_windows import encode_first_chunk, extend_noise
            from baselines.networks.ddim import ddim_sample

        height, width = self.height or request.height, self.width or request.width
        self.check_resolution(height, width)
        num_shared = len(start.frames) if self.shared_start == "continue" else 0
        if request.num_frames <= num_shared:
            return
        generator = cpu_generator(chunk_seed(request.seed, request.prompt, 1))
        padded_length = round_up_to_windows(request.num_frames, self.context_length, self.context_stride)
        predict = self._build_denoiser(self.encode_prompt(request.prompt))
        first_window = self._first_window_noise(start, height, width, generator)
        noise = extend_noise(first_window, padded_length, self.context_stride, generator)
        schedule, prediction = self._ddim_setup
        if num_shared:
            known = encode_first_chunk(self.parts.vae, start, num_shared, height, width, self.device).to(noise)
            latents = sample_continuation(predict, known, noise, schedule, prediction, self.terminal_scale)
        else:
            latents = ddim_sample(predict, noise, schedule, prediction, 0.0, generator)
        frames = self.decode(latents[:, :, : request.num_frames - num_shared])
        yield unletterbox(frames, request.height, request.width, crop=self.unpad)

    def _first_window_noise(
        self, start: InitialChunk, height: int, width: int, generator: torch.Generator
    ) -> torch.Tensor:
        """Return the noise [1, 4, context_length, h, w] of the first window."""
        import torch

        from baselines.freenoise.noise_and_windows import encode_first_chunk

        vae = self.parts.vae
        factor = self.codec.factor
        shape = (1, vae.config.latent_channels, self.context_length, height // factor, width // factor)
        noise = torch.randn(shape, generator=generator).to(self.device)
        if self.shared_start != "noised":
            return noise
        latents = encode_first_chunk(vae, start, self.context_length, height, width, self.device).to(noise)
        schedule, _ = self._ddim_setup
        signal = schedule.signal[0]
        noised: torch.Tensor = signal**0.5 * self.terminal_scale * latents + (1 - signal) ** 0.5 * noise
        return noised

    def _build_denoiser(self, text: torch.Tensor) -> Denoiser:
        """Return the guided denoiser. `text` holds the embeddings of the prompt and the negative prompt."""
        import torch

        from baselines.networks.ddim import guide

        fps = torch.full((2,), self.fps, device=self.device)

        # Unlike `predict_guided`, this applies guidance even at scales of 1 and below.
        def predict(latents: torch.Tensor, timestep: int) -> torch.Tensor:
            batch = latents.to(text.dtype).expand(2, -1, -1, -1, -1)
            positive, negative = self.predict_branches(batch, torch.full_like(fps, timestep), text, fps).chunk(2)
            return guide(positive, negative, self.guidance_scale)

        return predict

    @cached_property
    def _ddim_setup(self) -> tuple[DdimSchedule, Prediction]:
        from baselines.networks.ddim import trailing_schedule, uniform_schedule

        if self.schedule == "uniform":
            return uniform_schedule(self.num_inference_steps, self.terminal_scale), "epsilon"
        min_steps = 2 if self.shared_start == "continue" else 1  # A continuation skips the step from pure noise.
        return trailing_schedule(max(self.num_inference_steps, min_steps), self.terminal_scale), "v_prediction"

    def load(self) -> dict[str, Any]:
        from baselines.freenoise.noise_and_windows import enable_windowed_attention
        from baselines.networks.official_checkpoints import write_videocrafter
        from baselines.networks.videocrafter import VideoCrafterUNet

        folder = self.convert_checkpoint("model.ckpt", write_videocrafter, "vae")
        unet = self.load_component(VideoCrafterUNet, folder / "unet")
        enable_windowed_attention(unet, self.context_length, self.context_stride)
        return {"unet": unet, "vae": self.load_vae(folder)}
