"""The refinement stage, which upscales a long video and adds detail in chunks without visible seams.

It applies SDEdit with MS-Vid2Vid-XL: upscale the frames, add noise, and denoise with randomized blending. Frames are
streamed in and out, and their number does not change.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field

import torch
from diffusers import UNet3DConditionModel
from diffusers.models.upsampling import Upsample2D
from torch import Tensor, nn
from torch.nn.functional import interpolate, pad

from generators.components.encoders import LatentCodec, TextEncoder
from generators.native_format import content_box
from generators.offloading import GpuSlot
from generators.streaming_t2v.ablations import IndependentNoise
from generators.streaming_t2v.blending import (
    Blending,
    ChunkedDenoising,
    LatentChunk,
    SharedNoise,
    random_thresholds,
    split_into_chunks,
)
from generators.streaming_t2v.sdedit import GuidedVelocity, SDEdit, refiner_sigmas
from generators.streaming_t2v.unet import decode, encode, share_text_between_frames
from generators.transfer import copy_to

BLACK = -1.0

TimedPrompts = Sequence[tuple[int, str]]
"""Pairs (first frame, prompt) in order of frame, starting at frame 0."""


class CroppedUpsample(nn.Module):
    """Upsampling that undoes a downsampling with two rows of padding, which turned h rows into h / 2 + 1.

    Source: ModelScope's video_to_video, unet_v2v.py.
    """

    def __init__(self, conv: nn.Conv2d) -> None:
        super().__init__()
        self.conv = conv

    def forward(self, hidden: Tensor, output_size: object = None) -> Tensor:
        """Upsample [N, C, h, w] to [N, C, 2 h - 2, 2 w]. The `output_size` that diffusers passes is ignored."""
        doubled: Tensor = self.conv(interpolate(hidden, scale_factor=2.0, mode="nearest")[:, :, 1:-1])
        return doubled


def pad_rows_when_downsampling(unet: UNet3DConditionModel) -> UNet3DConditionModel:
    """Give a U-Net the asymmetric resampling that MS-Vid2Vid-XL was trained with, in place, and return it."""
    for block in unet.down_blocks:
        for downsampler in block.downsamplers or ():
            downsampler.conv.padding = (2, 1)
    for block in unet.up_blocks:
        if block.upsamplers is not None:
            block.upsamplers = nn.ModuleList(
                CroppedUpsample(up.conv) if isinstance(up, Upsample2D) else up for up in block.upsamplers
            )
    return unet


def check_latent_size(rows: int, columns: int, levels: int) -> None:
    """Raise ValueError unless the refiner's upsampling restores latents of this size after its downsampling."""
    for _ in range(levels - 1):
        if rows % 2 or columns % 2:
            raise ValueError(
                f"the refiner cannot take latents of {rows} rows and {columns} columns at one of its levels: choose a "
                "canvas whose latent size is even at every level, such as 720x1280 pixels"
            )
        rows, columns = rows // 2 + 1, columns // 2


@dataclass(frozen=True)
class Placement:
    """The position of a height x width frame that is centered on the refiner's canvas."""

    height: int
    width: int
    canvas_height: int
    canvas_width: int

    def __post_init__(self) -> None:
        if self.height > self.canvas_height or self.width > self.canvas_width:
            raise ValueError(
                f"{self.width}x{self.height} pixels do not fit the refiner's canvas of "
                f"{self.canvas_width}x{self.canvas_height}: set a larger canvas"
            )

    @property
    def top_left(self) -> tuple[int, int]:
        return (self.canvas_height - self.height) // 2, (self.canvas_width - self.width) // 2

    def enlarge(self, frames: Tensor) -> Tensor:
        """Crop and scale frames [N, 3, h, w] in -1..1 like `generators.frames.fit`, and pad them to the canvas.

        Source: Picsart-AI-Research/StreamingT2V, inference_utils.py (Pillow's bicubic, zero padding).
        """
        top, left, height, width = content_box(self.height, self.width, *frames.shape[-2:])
        frames = frames[..., top : top + height, left : left + width]
        if frames.shape[-2:] != (self.height, self.width):
            size = (self.height, self.width)
            frames = interpolate(frames, size=size, mode="bicubic", antialias=True).clamp(-1, 1)
        top, left = self.top_left
        bottom, right = self.canvas_height - self.height - top, self.canvas_width - self.width - left
        return pad(frames, (left, right, top, bottom), value=BLACK)

    def crop(self, canvas: Tensor) -> Tensor:
        """Crop the frames [N, 3, height, width] out of the canvas."""
        top, left = self.top_left
        return canvas[..., top : top + self.height, left : left + self.width]


@dataclass
class Refiner:
    """Video-to-video model that upscales a long video and adds detail.

    See `method.StreamingT2V` for the attributes that are not described here.

    Attributes:
        unet: a v-prediction U-Net that has been modified by `pad_rows_when_downsampling`.
        chunk: number of frames in a chunk.
        guidance_rescale: strength of guidance rescaling, 0..1 (see `sdedit.guided_prediction`).
        prompt_suffix: text appended to every prompt.
        slot: if enabled, the U-Net takes this place on the GPU, and the guidance branches run in turn.
        text_fill: the token that pads prompts (see `generators.pipelines.clip_token_ids`).

    Source: Picsart-AI-Research/StreamingT2V, model_func.py (video2video_randomized) and video_to_video_model.py.
    """

    unet: UNet3DConditionModel
    codec: LatentCodec
    encode_text: TextEncoder
    blending: Blending = "released"
    chunk: int = 24
    overlap: int = 8
    canvas_height: int = 720
    canvas_width: int = 1280
    start: int = 599
    steps: int = 30
    guidance_scale: float = 7.5
    guidance_rescale: float = 0.2
    prompt_suffix: str = ", "
    negative_prompt: str = ""
    slot: GpuSlot = field(default_factory=GpuSlot, kw_only=True)
    text_fill: str = field(default="tokenizer", kw_only=True)

    def __post_init__(self) -> None:
        share_text_between_frames(self.unet)
        self.slot.hold(self.unet)

    def refine(
        self,
        frames: Iterable[Tensor],
        prompt: str | TimedPrompts,
        height: int,
        width: int,
        seed: int,
        known: Tensor | None = None,
    ) -> Iterator[Tensor]:
        """Yield the refined video in consecutive segments [T, 3, height, width] in 0..1, as they are finished.

        Args:
            frames: the low-resolution video, one frame [3, h, w] in -1..1 at a time.
            prompt: one prompt, or `TimedPrompts` if the prompt changes during the video.
            seed: seed of the noise and of the blending thresholds.
            known: already refined frames [T, 3, height, width] in -1..1 that the output must start with, or None.

        Raises:
            ValueError: the size does not suit the U-Net or the canvas, or the overlap exceeds half a chunk.
        """
        placement = self.placement(height, width)
        known_latents = None if known is None else self._encode(known, placement)
        for latents in self.denoise(self.latents(frames, placement, seed), prompt, seed, known_latents):
            yield (placement.crop(self._decode(latents)).float() + 1) / 2

    def placement(self, height: int, width: int) -> Placement:
        """Return the position of height x width frames on the canvas, after validating the canvas size."""
        factor = self.codec.factor
        levels = len(self.unet.config.block_out_channels)
        check_latent_size(self.canvas_height // factor, self.canvas_width // factor, levels)
        return Placement(height, width, self.canvas_height, self.canvas_width)

    def latents(self, frames: Iterable[Tensor], place: Placement, seed: int) -> Iterator[Tensor]:
        """Upscale each frame and yield its latents [C, h, w], sampled from the VAE posterior."""
        posterior = torch.Generator().manual_seed(seed)
        for frame in frames:
            yield self._encode(frame[None], place, posterior)[0]

    def denoise(
        self, latents: Iterable[Tensor], prompt: str | TimedPrompts, seed: int, known: Tensor | None = None
    ) -> Iterator[Tensor]:
        """Yield the refined latents in consecutive segments [T, C, h, w], as they are finished.

        The arguments are as in `refine`, but `latents` (each [C, h, w]) and `known` are encoded upscaled frames.
        """
        solver = SDEdit(
            velocity=self._network([(0, prompt)] if isinstance(prompt, str) else prompt),
            noise=IndependentNoise(seed) if self.blending == "independent" else SharedNoise(seed),
            schedule=refiner_sigmas(),
            start=self.start,
            steps=self.steps,
            guidance_scale=self.guidance_scale,
            guidance_rescale=self.guidance_rescale,
            known=None if known is None else known.transpose(0, 1),
        )
        thresholds = random_thresholds(self.blending, self.overlap, seed)
        process = ChunkedDenoising(solver, self.blending, self.overlap, thresholds)
        for chunk in process.wavefront(map(solver.begin, split_into_chunks(latents, self.chunk, self.overlap))):
            yield process.new_frames(chunk).transpose(0, 1)

    def _network(self, prompts: TimedPrompts) -> GuidedVelocity:
        """Return the velocity function. Each chunk uses the prompt that applies to its first new frame."""
        contexts = [(first, self._context(prompt)) for first, prompt in prompts]

        @torch.no_grad()
        def velocity(chunk: LatentChunk, latents: Tensor, timestep: int) -> tuple[Tensor, Tensor]:
            first_new = chunk.start + (self.overlap if chunk.index else 0)
            context = next(context for first, context in reversed(contexts) if first <= first_new)
            clip = copy_to(latents[None], context.device, context.dtype)
            timestep_tensor = torch.full((), timestep, device=context.device)
            self.slot.hold(self.unet)
            batches = torch.split(context, 1) if self.slot.enabled else [context]
            branches = torch.cat([self._predict(clip, timestep_tensor, text) for text in batches]).float()
            return branches[0], branches[-1]  # without guidance, there is only one branch

        return velocity

    def _predict(self, clip: Tensor, timestep: Tensor, text: Tensor) -> Tensor:
        """Run the U-Net on a clip [1, C, F, h, w], once for each of the k prompts in `text`."""
        return decode(self.unet, encode(self.unet, clip, timestep, text), text)

    def _decode(self, latents: Tensor) -> Tensor:
        """Decode latents in the U-Net's precision. Frames that overflow are decoded again in the VAE's float32.

        Source: video_to_video_model.py, whose autocast block includes the decoder but not the encoder.
        """
        device_type = latents.device.type
        is_mixed = self.codec.vae.dtype == torch.float32 and self.unet.dtype != torch.float32
        if not is_mixed or not torch.amp.is_autocast_available(device_type):
            return self.codec.decode(latents)
        with torch.autocast(device_type, self.unet.dtype):
            frames = self.codec.decode(latents).float()
        has_overflowed = frames.isnan().flatten(1).any(dim=1)
        if has_overflowed.any():
            frames[has_overflowed] = self.codec.decode(latents[has_overflowed])
        return frames

    def _context(self, text: str) -> Tensor:
        """Return the text tokens [1 or 2, N, D]. With guidance, the negative prompt comes first."""
        prompts = [text + self.prompt_suffix]
        if self.guidance_scale > 1:
            prompts.insert(0, self.negative_prompt)
        return self.encode_text(prompts, self.text_fill).to(self.unet.dtype)

    def _encode(self, frames: Tensor, placement: Placement, posterior: torch.Generator | None = None) -> Tensor:
        """Upscale and encode frames to latents [N, C, h, w]. If a generator is given, sample from the posterior."""
        canvas = placement.enlarge(frames)
        noise = None if posterior is None else self.codec.noise(canvas, posterior).to(self.codec.vae.dtype)
        return self.codec.encode(canvas, noise).float()
