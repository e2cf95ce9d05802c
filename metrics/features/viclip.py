"""ViCLIP: one feature of eight frames, one of a text, which agree where the text says what the video shows.

Written from facts about the released checkpoint, whose names the modules carry. The blocks of both towers and the whole
text tower are CLIP's, and come from open_clip.

Source: Wang et al., InternVid (arXiv:2307.06942); checkpoint `ViClip-InternVid-10M-FLT.pth` of OpenGVLab.
"""

from __future__ import annotations

from dataclasses import dataclass, fields
from functools import cached_property
from itertools import pairwise
from tempfile import SpooledTemporaryFile
from weakref import finalize

import numpy as np
import torch
from open_clip import OPENAI_DATASET_MEAN, OPENAI_DATASET_STD, SimpleTokenizer
from open_clip.transformer import QuickGELU, TextTransformer, Transformer
from torch import Tensor, nn
from torchvision.transforms.functional import InterpolationMode, center_crop, resize

from metrics.api import Frames
from metrics.features.base import Arrays
from metrics.features.preprocessing import frames_to_tensor, normalize_pixels
from metrics.runtime.precision import full_float32
from metrics.runtime.weights import load_weights, read_model_config, require_weights_file

NUM_FRAMES, CROP_SIDE, PATCH_SIDE = 8, 224, 14
"""Pictures that the network takes, their side and that of a patch in pixels."""

MAX_TOKENS = 32
"""Longest text, with a token for its start and one for its end."""

CROP_BYTES = CROP_SIDE * CROP_SIDE * 3

MAX_BUFFERED_FRAMES = 400
"""Pictures that wait on the device and are fetched together; those before them are kept in a file."""


def load(weights: str, device: str) -> ViClip:
    """Returns the loaded feature."""
    file = require_weights_file(weights, "ViCLIP", "ViClip-InternVid-10M-FLT.pth", "overall_consistency")
    stated = read_model_config(file)
    network = ViClip(
        ViClipConfig(**{size.name: stated[size.name] for size in fields(ViClipConfig) if size.name in stated})
    )
    load_weights(network, file, "ViCLIP", entry="model")
    return network.eval().to(device)


@dataclass(frozen=True)
class ViClipConfig:
    """Sizes of the video tower and, with "text_", of the text tower; both return as many `features`."""

    width: int = 1024
    layers: int = 24
    heads: int = 16
    text_width: int = 768
    text_layers: int = 12
    text_heads: int = 12
    features: int = 768


class ViClip(nn.Module):
    """Both towers: `vision_encoder` takes pictures, `text_encoder` tokens [N, 32]."""

    def __init__(self, sizes: ViClipConfig) -> None:
        super().__init__()
        self.vision_encoder = VideoTower(sizes)
        self.text_encoder = TextTransformer(
            context_length=MAX_TOKENS,
            vocab_size=49408,
            width=sizes.text_width,
            heads=sizes.text_heads,
            layers=sizes.text_layers,
            output_dim=sizes.features,
            act_layer=QuickGELU,
        )
        self.temp = nn.Parameter(torch.zeros(()))  # of the training; the checkpoint holds it

    @cached_property
    def _tokenizer(self) -> SimpleTokenizer:
        return SimpleTokenizer(context_length=MAX_TOKENS)

    def begin(self, prompt: str) -> ViClipPass:
        return ViClipPass(self, prompt)

    def crops(self, frames: Frames) -> Tensor:
        """Returns the middles of frames [T, H, W, 3] as the network sees them, uint8 [T, 224, 224, 3] on its device."""
        crops = []
        for number in range(len(frames)):  # one by one: as floats, frames are large
            pixels = frames_to_tensor(frames[number : number + 1], self.temp.device).float()
            scaled = resize(pixels, [CROP_SIDE], InterpolationMode.BICUBIC, antialias=False)
            crops.append(center_crop(scaled, [CROP_SIDE]).clamp(0, 255).round().to(torch.uint8))
        return torch.cat(crops).permute(0, 2, 3, 1)

    def pictures(self, crops: Frames) -> Tensor:
        """Returns pictures [T, 224, 224, 3] normalised, float32 [T, 3, 224, 224]."""
        return normalize_pixels(
            frames_to_tensor(crops, self.temp.device).float(), OPENAI_DATASET_MEAN, OPENAI_DATASET_STD
        )

    def video(self, crops: Frames) -> Tensor:
        """Returns the feature [D] of eight pictures [8, 224, 224, 3]; not normalised."""
        with torch.inference_mode(), full_float32():
            feature: Tensor = self.vision_encoder(self.pictures(crops)[None])[0]
        return feature

    def text(self, prompt: str) -> tuple[Tensor, bool]:
        """Returns the feature [D] of a text, not normalised, and whether the text was too long and its end cut off."""
        tokens = self._tokenizer([prompt])
        with torch.inference_mode(), full_float32():
            feature: Tensor = self.text_encoder(tokens.to(self.temp.device))[0]
        return feature, len(self._tokenizer.encode(prompt)) > tokens.shape[1] - 2


class VideoTower(nn.Module):
    """Normalised pictures float32 [N, 8, 3, 224, 224] to features float32 [N, D]."""

    def __init__(self, sizes: ViClipConfig) -> None:
        super().__init__()
        width = sizes.width
        self.conv1 = nn.Conv3d(3, width, (1, PATCH_SIDE, PATCH_SIDE), (1, PATCH_SIDE, PATCH_SIDE), bias=False)
        self.class_embedding = nn.Parameter(torch.zeros(width))
        self.positional_embedding = nn.Parameter(torch.zeros(1 + (CROP_SIDE // PATCH_SIDE) ** 2, width))
        self.temporal_positional_embedding = nn.Parameter(torch.zeros(1, NUM_FRAMES, width))
        self.ln_pre = nn.LayerNorm(width)
        self.transformer = Transformer(width, sizes.layers, sizes.heads, act_layer=QuickGELU)
        self.ln_post = nn.LayerNorm(width)
        self.proj = nn.Parameter(torch.zeros(width, sizes.features))

    def forward(self, pictures: Tensor) -> Tensor:
        """Returns the features; not normalised."""
        patches = self.conv1(pictures.transpose(1, 2)).flatten(3).permute(0, 3, 2, 1)  # [N, places, frames, width]
        places, times = self.positional_embedding, self.temporal_positional_embedding
        tokens = (patches + places[1:, None] + times).flatten(1, 2)
        summary = (self.class_embedding + places[0]).expand(len(tokens), 1, -1)
        read = self.transformer(self.ln_pre(torch.cat([summary, tokens], dim=1)))[:, 0]
        features: Tensor = self.ln_post(read) @ self.proj
        return features


class ViClipPass:
    """Features of one video.

    Which eight frames count is known only when the last one has come. Until then any may, so the pictures of all wait:
    a few seconds of video on the device, longer ones in a temporary file of 150 kB a frame.

    Arrays:
        video: float32 [D], raw.
        text: float32 [D], raw.
        truncated: bool [1], whether the prompt was cut off.
    """

    def __init__(self, network: ViClip, prompt: str) -> None:
        self._network, self._prompt = network, prompt
        self._held: list[Tensor] = []
        self._waiting = SpooledTemporaryFile[bytes](max_size=MAX_BUFFERED_FRAMES * CROP_BYTES)
        finalize(self, self._waiting.close)  # also where a video breaks off
        self._count = 0

    def update(self, frames: Frames) -> None:
        self._held.append(self._network.crops(frames))
        self._count += len(frames)
        if sum(map(len, self._held)) >= MAX_BUFFERED_FRAMES:
            self._fetch()

    def arrays(self) -> Arrays:
        self._fetch()
        chosen = np.stack([self._crop(index) for index in sample_frame_indices(self._count)])
        self._waiting.close()
        text, truncated = self._network.text(self._prompt)
        return {
            "video": self._network.video(chosen).cpu().numpy(),
            "text": text.cpu().numpy(),
            "truncated": np.array([truncated]),
        }

    def _fetch(self) -> None:
        if self._held:
            self._waiting.write(torch.cat(self._held).cpu().numpy().tobytes())
            self._held.clear()

    def _crop(self, index: int) -> Frames:
        self._waiting.seek(index * CROP_BYTES)
        return np.frombuffer(self._waiting.read(CROP_BYTES), np.uint8).reshape(CROP_SIDE, CROP_SIDE, 3)


def sample_frame_indices(num_frames: int) -> list[int]:
    """Returns the middle frame of each eighth of a video; of a shorter one every frame, the last one repeated.

    Source: VBench 45e79ec, `vbench/utils.py` (`get_frame_indices`, sampling "middle").
    """
    if num_frames < NUM_FRAMES:
        return [min(index, num_frames - 1) for index in range(NUM_FRAMES)]
    edges = [index * num_frames // NUM_FRAMES for index in range(NUM_FRAMES + 1)]
    return [(start + stop - 1) // 2 for start, stop in pairwise(edges)]
