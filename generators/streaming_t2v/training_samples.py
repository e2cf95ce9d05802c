"""Training samples for the streaming network, cut from captioned clips."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Protocol

import numpy as np
import torch
from torch import Tensor

from generators.api import Frames
from generators.components.encoders import ImageEncoder, LatentCodec, TextEncoder
from generators.frames import to_tensor
from generators.streaming_t2v.network import NetworkConfig


class ClipDataset(Protocol):
    """A dataset of captioned clips. Any object with these two methods can be used for training."""

    def __len__(self) -> int: ...

    def __getitem__(self, index: int) -> tuple[Frames, str]:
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
        keep: cache the encoder outputs in memory; suitable for small datasets.
    """

    clips: ClipDataset
    codec: LatentCodec
    encode_text: TextEncoder
    encode_image: ImageEncoder | None
    config: NetworkConfig
    dropout: float = 0.1
    keep: bool = False

    def __post_init__(self) -> None:
        self._cache: dict[int, tuple[Tensor, Tensor, Tensor, Tensor]] = {}
        self._empty = self.encode_text([""])[0].cpu()

    def sample(self, rng: np.random.Generator) -> Sample:
        """Return a random sample that depends only on the state of `rng`.

        Raises:
            ValueError: a clip is not longer than a window.
        """
        index = int(rng.integers(len(self.clips)))
        latents, frames, text, anchors = self._clip(index)
        max_start = len(frames) - self.config.window
        start = int(rng.integers(1, max_start + 1))
        anchor = int(rng.integers(start))
        window = latents[start : start + self.config.window].transpose(0, 1)
        count = self.config.conditioning_frames
        conditioning_frames = frames[start : start + count]
        conditioning_latents = window[:, :count]
        if rng.random() < self.dropout:
            return Sample(window, conditioning_frames, conditioning_latents, self._empty, anchors[-1])
        return Sample(window, conditioning_frames, conditioning_latents, text, anchors[anchor])

    def _clip(self, index: int) -> tuple[Tensor, Tensor, Tensor, Tensor]:
        """Encode a clip to latents [T, C, h, w], frames [T, 3, H, W], text [N, D] and anchors [T - window + 1, W].

        The last anchor embedding is that of a mid-gray image.
        """
        if index in self._cache:
            return self._cache[index]
        pixels, caption = self.clips[index]
        num_anchors = len(pixels) - self.config.window
        if num_anchors < 1:
            raise ValueError(
                f"clip {index} has {len(pixels)} frames; training needs at least {self.config.window + 1}: a window "
                "and one frame before it"
            )
        frames = to_tensor(pixels)
        with torch.autocast(torch.get_default_device().type, enabled=False):  # autocast is only for the trained network
            latents = self.codec.encode(frames).float().cpu()
            text = self.encode_text([caption])[0].cpu()
            anchors = torch.zeros(num_anchors + 1, 0)
            if self.encode_image is not None:
                anchors = (
                    self.encode_image(torch.cat([frames[:num_anchors], torch.zeros_like(frames[:1])])).float().cpu()
                )
        encoded = (latents, frames, text, anchors)
        if self.keep:
            self._cache[index] = encoded
        return encoded
