"""OpenSora 1.2: every chunk continues the last 17 frames of the previous one, kept fixed by masked rectified flow.

The autoencoder works on stretches of 17 frames = 5 latents, and the shared first chunk has 16 frames; 16 frames would
be encoded with another alignment than the model was trained to continue. So the first frame is repeated once in front,
all five latents of these 17 frames are the condition, and the frames after them are new.

Source: Open-Sora branch opensora/v1.2, configs/opensora-v1-2/inference/sample.py, scripts/inference.py, and for the
text encoder's precision opensora/models/text_encoder/t5.py, whose default the script leaves.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

import numpy as np

from baselines.autoregressive import ChunkExtender
from baselines.video_transformer import VideoTransformer
from generators.api import Frames, InitialChunk, Request, method
from generators.load_times import timed_imports
from generators.pipelines import cpu_generator, torch_dtype
from generators.weights import resolve_weights

if TYPE_CHECKING:
    from baselines.networks.text_embeddings import TextEmbedding

__all__ = ["OpenSora"]

SEGMENT_FRAMES = 17
"""Frames the autoencoder encodes together. Source: opensora/models/vae/vae.py, micro_frame_size."""


@method(
    name="opensora",
    title="OpenSora",
    paper="arXiv:2412.20404",
    licence="Apache-2.0",
    continues_start=True,
    follows_prompts=True,
)
@dataclass
class OpenSora(VideoTransformer):
    """OpenSora 1.2 continued chunk by chunk.

    Attributes:
        weights: location of the transformer's folder.
        vae: location of the autoencoder's folder.
        frame_vae: location of the image autoencoder's folder where `vae` holds the temporal half only; empty for the
            released file, which holds both.
        num_frames: frames per chunk, a multiple of 17 (51, 102 and 204 are the released 2, 4 and 8 seconds); other
            lengths are known to freeze.
        conditioning_frames: 17, as the released loop does (5 latents), or 1, its image-to-video; the paper says only
            "video-to-video", so the loop's own number is the default.
        height: native height in pixels; 0 for that of the request, since the model takes any size.
        fps: frames per second told to the network.
        prompt_suffix: appended to every prompt; the released default asks for an aesthetic score.
    """

    size_multiple: ClassVar[int] = 8

    weights: str = "hub:hpcai-tech/OpenSora-STDiT-v3"
    vae: str = "hub:hpcai-tech/OpenSora-VAE-v1.2"
    frame_vae: str = ""
    text_encoder: str = "hub:DeepFloyd/t5-v1_1-xxl"
    num_frames: int = 51
    conditioning_frames: int = SEGMENT_FRAMES
    num_inference_steps: int = 30
    guidance_scale: float = 7.0
    fps: float = 24.0
    prompt_suffix: str = " aesthetic score: 6.5."
    text_dtype: str = "float32"  # as released; 19 GB

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.conditioning_frames not in (1, SEGMENT_FRAMES):
            raise ValueError(f"conditioning_frames = {self.conditioning_frames} must be 1 or {SEGMENT_FRAMES}")
        if self.num_frames % SEGMENT_FRAMES or self.num_frames <= self.conditioning_frames:
            raise ValueError(
                f"num_frames = {self.num_frames} must be a multiple of {SEGMENT_FRAMES}, at least {2 * SEGMENT_FRAMES}"
            )

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        longer, given = self._pad_to_full_segment(request, start)
        return super().generate(longer, InitialChunk(given, start.base))

    def _pad_to_full_segment(self, request: Request, start: InitialChunk) -> tuple[Request, Frames]:
        """Returns request and first chunk with the first frame repeated until there are enough to continue."""
        repeats = max(0, self.conditioning_frames - len(start.frames))
        frames = np.concatenate([start.frames[:1]] * repeats + [start.frames])
        later = tuple(replace(change, at=change.at + repeats) for change in request.changes)
        return replace(request, num_frames=request.num_frames + repeats, changes=later), frames

    def _encode_prompt(self, prompt: str) -> TextEmbedding:
        with timed_imports():
            from baselines.networks.prompt_cleaning import clean_prompt

        (text,) = self.embed(clean_prompt(prompt + self.prompt_suffix))
        return text

    def begin(self, prompt: str) -> ChunkExtender:
        return partial(self._extend, self._encode_prompt(prompt))

    def _extend(self, text: TextEmbedding, conditioning: Frames, seed: int) -> Frames:
        from baselines.opensora.continuation import continue_frames

        return continue_frames(*self.networks, text, conditioning, self, self.fps, cpu_generator(seed))

    @property
    def text_tokens(self) -> int:
        """As many as the empty text of the transformer has."""
        from baselines.networks.checkpoint_files import read_config
        from baselines.opensora.stdit3 import STDiT3Config

        folder = resolve_weights(self.weights, self.weights_dir)
        return STDiT3Config.from_json(read_config(folder)).model_max_length

    def load(self) -> tuple[Any, Any]:
        from baselines.opensora.continuation import load_opensora_vae

        transformer, folder = self.load_transformer(), resolve_weights(self.vae, self.weights_dir)
        frame_vae = resolve_weights(self.frame_vae, self.weights_dir) if self.frame_vae else None
        return transformer, load_opensora_vae(folder, self.device, torch_dtype(self.dtype), frame_vae)

    def load_transformer(self) -> Any:
        """Returns the transformer, on the device."""
        from baselines.opensora.continuation import load_stdit3

        return load_stdit3(resolve_weights(self.weights, self.weights_dir), self.device, torch_dtype(self.dtype))
