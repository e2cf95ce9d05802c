"""The streaming stage, which generates a video of any length one window at a time, in constant memory.

Every window has 16 frames. The first eight repeat the end of the video so far, which conditions the window through CAM.
The last eight are new. The anchor frame from the first chunk conditions all windows through APM. The prompt and the
anchor are encoded once per video and the conditioning frames once per window. Only new frames are decoded.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace

import torch
from diffusers import DDIMScheduler
from torch import Tensor

from generators.components.encoders import ImageEncoder, LatentCodec, TextEncoder
from generators.conditioning import ConditioningEditor
from generators.frames import to_frames, to_tensor
from generators.offloading import GpuSlot
from generators.streaming_t2v.network import Conditioning, StreamingNetwork
from generators.transfer import copy_to

NoiseSampler = Callable[[tuple[int, ...]], Tensor]
"""Function shape -> standard normal noise. It is called in a fixed order."""


@dataclass(frozen=True)
class StreamState:
    """The state of the generation between two windows.

    Attributes:
        frames: the conditioning frames [K, 3, H, W] for the next window, in -1..1.
        anchor: the anchor frame [1, 3, H, W] in -1..1.
        generator: state of the noise generator.
        windows: the number of windows generated so far.
    """

    frames: Tensor
    anchor: Tensor
    generator: Tensor
    windows: int = field(default=0, kw_only=True)


@dataclass(frozen=True)
class Window:
    """The new frames [T, 3, H, W] of one window in 0..1, and the state after it."""

    frames: Tensor
    state: StreamState


@dataclass
class StreamingStage:
    """Autoregressive generator that continues a first chunk window by window.

    See `method.StreamingT2V` for the attributes that are not described here.

    Attributes:
        scheduler: DDIM scheduler with the noise schedule that the network was trained with.
        encode_image: the image encoder; None for a network without APM.
        slot: the place on the GPU that the network and the image encoder share with the refiner.

    Source: Picsart-AI-Research/StreamingT2V, video_ldm.py (predict_step) and its pipeline; defaults as there.
    """

    network: StreamingNetwork
    scheduler: DDIMScheduler
    codec: LatentCodec
    encode_text: TextEncoder
    encode_image: ImageEncoder | None = None
    num_inference_steps: int = 50
    eta: float = 1.0
    guidance_scale: float = 7.5
    negative_prompt: str = ""
    slot: GpuSlot = field(default_factory=GpuSlot, kw_only=True)

    def __post_init__(self) -> None:
        self._move_to_gpu()

    def begin(self, start: Tensor, seed: int) -> StreamState:
        """Return the initial state for a first chunk [T, 3, H, W] in -1..1. Its first frame is the anchor."""
        config = self.network.config
        frames, _, height, width = start.shape
        if frames < config.window:
            raise ValueError(
                f"the first chunk has {frames} frames but a window has {config.window}: the first chunk must be at "
                f"least that long"
            )
        multiple = self.codec.factor * 2 ** (len(config.unet.block_out_channels) - 1)
        if height % multiple or width % multiple:
            raise ValueError(
                f"the first chunk is {width}x{height} pixels; its height and width must be multiples of {multiple} "
                f"for this model"
            )
        generator = torch.Generator().manual_seed(seed).get_state()
        return StreamState(start[-config.conditioning_frames :], start[:1], generator)

    def stream(self, prompt: str, state: StreamState, new_frames: int) -> Iterator[Window]:
        """Yield windows until `new_frames` frames are generated. The last window is truncated if necessary.

        Resuming from any yielded state produces the same frames as an uninterrupted run.
        """
        text = self.encode_text([self.negative_prompt, prompt] if self._guided else [prompt])
        self._move_to_gpu()
        anchors = self._embed_anchor(state.anchor)
        while new_frames > 0:
            self._move_to_gpu()  # The refiner may have run since the last window.
            window = self._window(text, anchors, state)
            state = window.state
            yield Window(window.frames[:new_frames], state)
            new_frames -= len(window.frames)

    def stream_edited(
        self, prompt: str, state: StreamState, new_frames: int, edit: ConditioningEditor
    ) -> Iterator[Window]:
        """Like `stream`, but condition each window on edited frames. The yielded states hold the original frames."""
        config = self.network.config
        for num_missing in range(new_frames, 0, -config.new_frames):
            edited_state = replace(state, frames=_edit_as_uint8(state.frames, edit))
            window = next(self.stream(prompt, edited_state, num_missing))
            new = window.state.frames[-config.new_frames :]
            state = replace(window.state, frames=self._append_frames(state, new))
            yield Window(window.frames, state)

    def _append_frames(self, state: StreamState, new: Tensor) -> Tensor:
        """Return the conditioning frames of the next window, given the new frames of the current one."""
        frames = torch.cat([copy_to(state.frames, new.device, new.dtype), new])
        return frames[-self.network.config.conditioning_frames :]

    def _move_to_gpu(self) -> None:
        image_encoders = [] if self.encode_image is None else [self.encode_image.model]
        self.slot.hold(self.network, *image_encoders)

    @property
    def _guided(self) -> bool:
        return self.guidance_scale > 1

    @torch.no_grad()
    def _embed_anchor(self, anchor: Tensor) -> Tensor | None:
        """Return the CLIP embeddings [1 or 2, 1, W]. With guidance, the unconditional one (mid-gray) comes first."""
        if self.encode_image is None:
            return None
        frames = torch.cat([torch.zeros_like(anchor), anchor]) if self._guided else anchor
        return self.encode_image(frames)[:, None]

    @torch.no_grad()
    def _window(self, text: Tensor, anchors: Tensor | None, state: StreamState) -> Window:
        config = self.network.config
        frames = copy_to(state.frames, text.device, text.dtype)
        if self.network.reads_latents:
            frames = self.codec.encode(frames).to(text.dtype)
        conditioning = self.network.prepare(text, anchors, frames[None])
        generator = torch.Generator()
        generator.set_state(state.generator)
        height, width = (side // self.codec.factor for side in state.frames.shape[-2:])
        shape = (1, config.unet.out_channels, config.window, height, width)
        latents = self.denoise(conditioning, shape, lambda size: torch.randn(size, generator=generator))
        new = self.codec.decode(latents[0].transpose(0, 1)[-config.new_frames :]).float()
        last = self._append_frames(state, new)
        next_state = StreamState(last, state.anchor, generator.get_state(), windows=state.windows + 1)
        return Window((new + 1) / 2, next_state)

    @torch.no_grad()
    def denoise(self, conditioning: Conditioning, shape: tuple[int, ...], draw: NoiseSampler) -> Tensor:
        """Denoise one window and return its clean latents [1, C, F, h, w].

        Args:
            conditioning: with guidance, both branches with the unconditional one first; otherwise the conditional one.
            draw: noise source. As in the official code, it is called once with `shape` for the initial noise and then,
                if eta > 0, once per step with [F, C, h, w].
        """
        device = conditioning.text.device
        dtype = conditioning.text.dtype
        latents: Tensor = copy_to(draw(shape), device) * self.scheduler.init_noise_sigma
        self.scheduler.set_timesteps(self.num_inference_steps)
        for timestep in self.scheduler.timesteps:
            scaled = self.scheduler.scale_model_input(latents, timestep)
            predicted = self.network(scaled.to(dtype), timestep, conditioning).float()
            if self._guided:
                unconditional, conditional = predicted.chunk(2)
                predicted = unconditional + self.guidance_scale * (conditional - unconditional)
            noise = None
            if self.eta > 0:
                step_noise = copy_to(draw((shape[2], shape[1], *shape[3:])), device)
                noise = step_noise.transpose(0, 1)[None]
            step = self.scheduler.step(predicted, timestep, latents, eta=self.eta, variance_noise=noise)
            latents = step.prev_sample
        return latents


def _edit_as_uint8(frames: Tensor, edit: ConditioningEditor) -> Tensor:
    """Apply `edit` to frames [K, 3, H, W] in -1..1. The values that it leaves unchanged keep their full precision."""
    rounded = to_frames((frames + 1) / 2)
    before, after = (copy_to(to_tensor(pixels), frames.device) for pixels in (rounded, edit(rounded)))
    # The result keeps the memory layout of `frames`, which can affect a network's rounding.
    return frames.clone().copy_(torch.where(after == before, frames, after))
