"""OpenSora 1.2: every chunk continues the last 17 frames of the previous one, which masked rectified flow keeps fixed.

The autoencoder encodes segments of 17 frames to 5 latents, but the shared first chunk has 16 frames. Encoding 16 frames
would give a different temporal alignment than the model was trained on. The first frame is therefore repeated once, and
all five latents of these 17 frames form the condition.

Source: Open-Sora branch opensora/v1.2, configs/opensora-v1-2/inference/sample.py and scripts/inference.py. The text
encoder's precision is the default in opensora/models/text_encoder/t5.py, which the script does not change.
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
from generators.conditioning import LengthenedChunk
from generators.load_times import timed_imports
from generators.pipelines import cpu_generator, torch_dtype
from generators.weights import resolve_weights

if TYPE_CHECKING:
    from baselines.networks.text_embeddings import TextEmbedding

SEGMENT_FRAMES = 17
"""Number of frames that the autoencoder encodes together. Source: opensora/models/vae/vae.py, micro_frame_size."""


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
    """OpenSora 1.2, run chunk by chunk.

    Attributes:
        weights: Location of the transformer's folder.
        vae: Location of the autoencoder's folder.
        frame_vae: Location of the image autoencoder's folder, if `vae` holds only the temporal autoencoder. Empty for
            the official checkpoint, which holds both.
        num_frames: Frames per chunk, a multiple of 17. The official 2, 4 and 8 seconds are 51, 102 and 204 frames;
            other lengths are known to give frozen videos.
        conditioning_frames: 17 (5 latents) as in the official continuation loop, or 1 for image-to-video. The
            StreamingT2V paper says only "video-to-video", so the default is 17.
        height: Native height in pixels; 0 uses the requested height. The model accepts any resolution, but was
            trained on a fixed set, whose squares include 640 and 960 but not the paper profile's 720.
        fps: Frame rate that the model is conditioned on.
        prompt_suffix: Text appended to every prompt. The official default requests an aesthetic score.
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
    text_dtype: str = "float32"  # The official precision; needs 19 GB.

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.conditioning_frames not in (1, SEGMENT_FRAMES):
            raise ValueError(f"conditioning_frames = {self.conditioning_frames} must be 1 or {SEGMENT_FRAMES}")
        if self.num_frames % SEGMENT_FRAMES or self.num_frames <= self.conditioning_frames:
            raise ValueError(
                f"num_frames = {self.num_frames} must be a multiple of {SEGMENT_FRAMES}, at least {2 * SEGMENT_FRAMES}"
            )

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        padded_request, padded_frames = self._pad_to_full_segment(request, start)
        return super().generate(padded_request, LengthenedChunk(padded_frames, start.base, original=start))

    def _pad_to_full_segment(self, request: Request, start: InitialChunk) -> tuple[Request, Frames]:
        """Repeat the first frame until there are enough conditioning frames, and lengthen the request to match."""
        repeats = max(0, self.conditioning_frames - len(start.frames))
        frames = np.concatenate([start.frames[:1]] * repeats + [start.frames])
        shifted_changes = tuple(replace(change, at=change.at + repeats) for change in request.changes)
        return replace(request, num_frames=request.num_frames + repeats, changes=shifted_changes), frames

    def prepare_texts(self, prompt: str) -> list[str]:
        with timed_imports():
            from baselines.networks.prompt_cleaning import clean_prompt

        return [clean_prompt(prompt + self.prompt_suffix)]

    def _encode_prompt(self, prompt: str) -> TextEmbedding:
        (text,) = self.embed(*self.prepare_texts(prompt))
        return text

    def begin(self, prompt: str) -> ChunkExtender:
        return partial(self._extend, self._encode_prompt(prompt))

    def _extend(self, text: TextEmbedding, conditioning: Frames, seed: int) -> Frames:
        from baselines.opensora.continuation import continue_frames

        return continue_frames(*self.networks, text, conditioning, self, self.fps, cpu_generator(seed))

    @property
    def text_tokens(self) -> int:
        """Number of text tokens, which equals the length of the transformer's null prompt."""
        from baselines.networks.checkpoint_files import read_config
        from baselines.opensora.stdit3 import STDiT3Config

        folder = resolve_weights(self.weights, self.weights_dir)
        return STDiT3Config.from_json(read_config(folder)).model_max_length

    def load(self) -> tuple[Any, Any]:
        from baselines.opensora.continuation import load_opensora_vae

        transformer = self.load_transformer()
        folder = resolve_weights(self.vae, self.weights_dir)
        frame_vae = resolve_weights(self.frame_vae, self.weights_dir) if self.frame_vae else None
        return transformer, load_opensora_vae(folder, self.device, torch_dtype(self.dtype), frame_vae)

    def load_transformer(self) -> Any:
        """Load the transformer onto the device."""
        from baselines.opensora.continuation import load_stdit3

        return load_stdit3(resolve_weights(self.weights, self.weights_dir), self.device, torch_dtype(self.dtype))
