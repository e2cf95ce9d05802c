"""Training samples for the streaming network, cut from captioned clips."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Protocol

import numpy as np
import torch
from PIL import Image, ImageOps
from torch import Tensor

from generators.api import Frames
from generators.components.encoders import ImageEncoder, LatentCodec, TextEncoder
from generators.frames import to_tensor
from generators.streaming_t2v.network import NetworkConfig
from generators.video_files import VideoFile


class ClipDataset(Protocol):
    """A dataset of captioned clips. Any object with these two methods can be used for training."""

    def __len__(self) -> int: ...

    def __getitem__(self, index: int) -> tuple[Frames | VideoFile, str]:
        """Return a clip [T, H, W, 3] and its caption. The clip must be at least one frame longer than a window."""


@dataclass(frozen=True)
class Sample:
    """One training sample. The tensors have no batch dimension.

    Attributes:
        latents: the target window [C, F, h, w].
        frames: the conditioning frames [K, 3, H, W] in -1..1. They are the window's first frames, as at inference.
        known: the latents [C, K, h, w] of the conditioning frames.
        text: text embeddings [N, D] of the caption, or of the empty prompt if the caption is dropped.
        anchor: CLIP embedding [W] of the anchor frame, or of a mid-gray image if the anchor is dropped.
        full_text: text embeddings [N, D] of the complete caption, if `text` omits something that the anchor frame
            shows.
    """

    latents: Tensor
    frames: Tensor
    known: Tensor
    text: Tensor
    anchor: Tensor
    full_text: Tensor | None = None

    def with_full_text(self) -> Sample:
        """Return this sample with its complete caption."""
        return self if self.full_text is None else replace(self, text=self.full_text, full_text=None)


class SampleSource(Protocol):
    """A source of training samples, such as `EncodedClips` or a precomputed dataset."""

    def sample(self, rng: np.random.Generator) -> Sample:
        """Return a random sample that depends only on the state of `rng`."""


@dataclass
class EncodedClips:
    """Training samples that are computed from clips with the frozen encoders.

    Attributes:
        dropout: fraction of samples without a caption and an anchor. They train the unconditional guidance branch.
        keep: encode whole clips once and cache them in memory; suitable for small datasets.
        size: resize and center-crop the clips to this size; 0 only crops them to multiples of `size_multiple`.
        shortened: fraction of the captions that lose half of their words, so that APM learns to use the anchor.
    """

    clips: ClipDataset
    codec: LatentCodec
    encode_text: TextEncoder
    encode_image: ImageEncoder | None
    config: NetworkConfig
    dropout: float = 0.1
    keep: bool = False
    size: int = 0
    shortened: float = 0.0

    def __post_init__(self) -> None:
        self._cache: dict[int, tuple[Tensor, Tensor, Tensor, str]] = {}
        self._empty = self.encode_text([""])[0].cpu()

    def sample(self, rng: np.random.Generator) -> Sample:
        """Return a random sample that depends only on the state of `rng`.

        Raises:
            ValueError: a clip is not longer than a window.
        """
        with torch.autocast(torch.get_default_device().type, enabled=False):  # autocast is only for the trained network
            frames, latents, anchor, caption = self._draw_window(int(rng.integers(len(self.clips))), rng)
            count = self.config.conditioning_frames
            window = latents.transpose(0, 1)
            sample = Sample(window, frames[:count], window[:, :count], self._empty, anchor)
            if rng.random() < self.dropout:
                return replace(sample, anchor=self._embed(torch.zeros_like(frames[:1]))[0])
            sample = replace(sample, text=self.encode_text([caption])[0].cpu())
            if self.shortened and rng.random() < self.shortened:
                words = caption.split()
                short = " ".join(words[index] for index in sorted(rng.permutation(len(words))[: len(words) // 2]))
                return replace(sample, text=self.encode_text([short])[0].cpu(), full_text=sample.text)
            return sample

    def _draw_window(self, index: int, rng: np.random.Generator) -> tuple[Tensor, Tensor, Tensor, str]:
        """Return a window's frames [F, 3, H, W] and latents [F, C, h, w], an earlier anchor [W], and the caption."""
        if not self.keep:
            clip, caption = self.clips[index]
            anchor, start = self._draw_positions(index, len(clip), rng)
            frames = self._read(clip, start, self.config.window)
            return frames, self.codec.encode(frames).float().cpu(), self._embed(self._read(clip, anchor, 1))[0], caption
        if index not in self._cache:
            clip, caption = self.clips[index]
            frames = self._read(clip, 0, len(clip))
            self._cache[index] = frames, self.codec.encode(frames).float().cpu(), self._embed(frames), caption
        frames, latents, anchors, caption = self._cache[index]
        anchor, start = self._draw_positions(index, len(frames), rng)
        window = slice(start, start + self.config.window)
        return frames[window], latents[window], anchors[anchor], caption

    def _draw_positions(self, index: int, num_frames: int, rng: np.random.Generator) -> tuple[int, int]:
        """Return the positions of the anchor frame and of the window's first frame in a clip."""
        if num_frames <= self.config.window:
            raise ValueError(
                f"clip {index} has {num_frames} frames; training needs at least {self.config.window + 1}: a window "
                "and one frame before it"
            )
        start = int(rng.integers(1, num_frames - self.config.window + 1))
        return int(rng.integers(start)), start

    def _read(self, clip: Frames | VideoFile, start: int, count: int) -> Tensor:
        """Return frames [count, 3, H, W] of a clip at the training resolution."""
        pixels = clip.read(start, count) if isinstance(clip, VideoFile) else clip[start : start + count]
        if self.size:
            images = (ImageOps.fit(Image.fromarray(np.asarray(frame)), (self.size, self.size)) for frame in pixels)
            return to_tensor(np.stack([np.asarray(image) for image in images]))
        frames = to_tensor(np.stack(list(pixels)) if isinstance(pixels, Iterator) else pixels)
        height, width = (side - side % size_multiple(self.config) for side in frames.shape[-2:])
        return frames[..., :height, :width]

    def _embed(self, frames: Tensor) -> Tensor:
        """Return the anchor embeddings [N, W] of frames. W is 0 for a network without APM."""
        return torch.zeros(len(frames), 0) if self.encode_image is None else self.encode_image(frames).float().cpu()


def size_multiple(config: NetworkConfig) -> int:
    """Return the factor by which the VAE and the frame encoder downsample. Height and width must be multiples of it."""
    return int(2 ** (len(config.frame_encoder_channels) - 1))
