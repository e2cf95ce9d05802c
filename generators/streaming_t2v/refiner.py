"""The refinement stage: enlarges a long video and adds detail, chunk by chunk, without seams.

SDEdit with MS-Vid2Vid-XL: enlarge, add noise, denoise with randomized blending. Frames go in and come out as a stream;
the number of frames never changes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

import torch
from diffusers import UNet3DConditionModel
from diffusers.models.upsampling import Upsample2D
from torch import Tensor, nn
from torch.nn.functional import interpolate, pad

from generators.components.encoders import LatentCodec, TextEncoder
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

__all__ = [
    "BLACK",
    "CroppedUpsample",
    "Placement",
    "Refiner",
    "TimedPrompts",
    "check_latent_size",
    "pad_rows_when_downsampling",
]

BLACK = -1.0

TimedPrompts = Sequence[tuple[int, str]]
"""What a video shows from which frame on, by rising frame from 0."""


class CroppedUpsample(nn.Module):
    """Undoes downsampling with two rows of padding: h rows became h / 2 + 1 and become h again.

    Source: ModelScope's video_to_video, unet_v2v.py.
    """

    def __init__(self, conv: nn.Conv2d) -> None:
        super().__init__()
        self.conv = conv

    def forward(self, hidden: Tensor, output_size: object = None) -> Tensor:
        """[N, C, 2 h - 2, 2 w] from [N, C, h, w]; the wanted size that diffusers passes is not needed."""
        doubled: Tensor = self.conv(interpolate(hidden, scale_factor=2.0, mode="nearest")[:, :, 1:-1])
        return doubled


def pad_rows_when_downsampling(unet: UNet3DConditionModel) -> UNet3DConditionModel:
    """The same network with the asymmetric down- and upsampling that MS-Vid2Vid-XL was trained with, in place."""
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
    """Raises ValueError unless a latent of this size survives the refiner's downsampling and upsampling."""
    for _ in range(levels - 1):
        if rows % 2 or columns % 2:
            raise ValueError(
                f"the refiner cannot take latents of {rows} rows and {columns} columns at one of its levels: choose a "
                "canvas whose rows and columns are even at each (720x1280 pixels are)"
            )
        rows, columns = rows // 2 + 1, columns // 2


@dataclass(frozen=True)
class Placement:
    """Position of a height x width frame, centred on the canvas of the refiner."""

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
        """Canvas frames [N, 3, canvas] with frames [N, 3, h, w] in -1..1, bicubic, black around them.

        Source: Picsart-AI-Research/StreamingT2V, inference_utils.py (Pillow's bicubic, zero padding).
        """
        if frames.shape[-2:] != (self.height, self.width):
            size = (self.height, self.width)
            frames = interpolate(frames, size=size, mode="bicubic", antialias=True).clamp(-1, 1)
        top, left = self.top_left
        bottom, right = self.canvas_height - self.height - top, self.canvas_width - self.width - left
        return pad(frames, (left, right, top, bottom), value=BLACK)

    def crop(self, canvas: Tensor) -> Tensor:
        """The picture [N, 3, height, width] on canvas frames."""
        top, left = self.top_left
        return canvas[..., top : top + self.height, left : left + self.width]


@dataclass
class Refiner:
    """Enlarges the frames of a long video and adds detail.

    Attributes:
        unet: a UNet with `pad_rows_when_downsampling`, predicting velocity.
        chunk: frames of a chunk; this and what is not said here are settings of `method.StreamingT2V`.
        guidance_rescale: how far the spread of guidance is pulled back, 0..1.
        prompt_suffix: put behind every prompt.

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

    def __post_init__(self) -> None:
        share_text_between_frames(self.unet)

    def refine(
        self,
        frames: Iterable[Tensor],
        prompt: str | TimedPrompts,
        height: int,
        width: int,
        seed: int,
        known: Tensor | None = None,
    ) -> Iterator[Tensor]:
        """Yields pieces [T, 3, height, width] in 0..1 of the refined video, in order, each as soon as it is finished.

        Args:
            frames: the small video, frame by frame, [3, h, w] in -1..1.
            prompt: what it shows; where the text changes, (first frame, text) from frame 0 on by rising frame.
            seed: fixes noise and thresholds.
            known: frames [T, 3, height, width] in -1..1 the refined video begins with; None if all are to be made.

        Raises:
            ValueError: sizes the network or its canvas cannot take, an overlap of more than half a chunk.
        """
        place = self.placement(height, width)
        pinned = None if known is None else self._encode(known, place)
        for latents in self.denoise(self.latents(frames, place, seed), prompt, seed, pinned):
            canvas = self.codec.decode(latents)
            yield (place.crop(canvas).float() + 1) / 2

    def placement(self, height: int, width: int) -> Placement:
        """Where frames of height x width pixels lie on the canvas."""
        factor, levels = self.codec.factor, len(self.unet.config.block_out_channels)
        check_latent_size(self.canvas_height // factor, self.canvas_width // factor, levels)
        return Placement(height, width, self.canvas_height, self.canvas_width)

    def latents(self, frames: Iterable[Tensor], place: Placement, seed: int) -> Iterator[Tensor]:
        """Yields latents [C, h, w] of the enlarged frames, sampled from the posterior."""
        posterior = torch.Generator().manual_seed(seed)
        for frame in frames:
            yield self._encode(frame[None], place, posterior)[0]

    def denoise(
        self, latents: Iterable[Tensor], prompt: str | TimedPrompts, seed: int, known: Tensor | None = None
    ) -> Iterator[Tensor]:
        """Yields pieces [T, C, h, w] of the refined latents, in order, each as soon as it is finished.

        Arguments are those of `refine`, with the latents of the enlarged frames [C, h, w] and of the known ones.
        """
        solver = SDEdit(
            self._network([(0, prompt)] if isinstance(prompt, str) else prompt),
            IndependentNoise(seed) if self.blending == "independent" else SharedNoise(seed),
            refiner_sigmas(),
            self.start,
            self.steps,
            self.guidance_scale,
            self.guidance_rescale,
            None if known is None else known.transpose(0, 1),
        )
        thresholds = random_thresholds(self.blending, self.overlap, seed)
        process = ChunkedDenoising(solver, self.blending, self.overlap, thresholds)
        for chunk in process.wavefront(map(solver.begin, split_into_chunks(latents, self.chunk, self.overlap))):
            yield process.new_frames(chunk).transpose(0, 1)

    def _network(self, texts: TimedPrompts) -> GuidedVelocity:
        """The network; each chunk reads the text in force at its first new frame."""
        contexts = [(first, self._context(text)) for first, text in texts]

        @torch.no_grad()
        def velocity(chunk: LatentChunk, latents: Tensor, timestep: int) -> tuple[Tensor, Tensor]:
            first_new = chunk.start + (self.overlap if chunk.index else 0)
            context = next(context for first, context in reversed(contexts) if first <= first_new)
            clip = latents[None].to(context.device, context.dtype, non_blocking=True)
            moment = torch.full((), timestep, device=context.device)
            branches = decode(self.unet, encode(self.unet, clip, moment, context), context).float()
            return branches[0], branches[-1]  # without guidance the same one twice

        return velocity

    def _context(self, text: str) -> Tensor:
        """Text tokens [1 or 2, N, D], under guidance those of the negative prompt first."""
        prompts = [text + self.prompt_suffix]
        if self.guidance_scale > 1:
            prompts.insert(0, self.negative_prompt)
        return self.encode_text(prompts).to(self.unet.dtype)

    def _encode(self, frames: Tensor, place: Placement, posterior: torch.Generator | None = None) -> Tensor:
        """Latents [N, C, h, w]; a sample of the posterior if a generator is given."""
        canvas = place.enlarge(frames)
        noise = None if posterior is None else self.codec.noise(canvas, posterior).to(self.codec.vae.dtype)
        return self.codec.encode(canvas, noise).float()
