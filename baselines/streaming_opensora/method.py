"""StreamingT2V on OpenSora (section 6 of the StreamingT2V paper): OpenSora with short-term and long-term memory.

As in OpenSora, every window continues the last 17 frames. The differences are the transformer, and the number of those
frames that the rectified flow keeps fixed (see `network.MemoryConfig`).
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Any

from baselines.autoregressive import continue_video
from baselines.opensora.method import SEGMENT_FRAMES, OpenSora
from generators.api import Frames, InitialChunk, Request, method
from generators.conditioning import build_editor
from generators.frames import to_tensor
from generators.load_times import loading_weights
from generators.pipelines import PipelineSettings, check_sides, cpu_generator, torch_dtype
from generators.weights import resolve_weights

if TYPE_CHECKING:
    from torch import Tensor

    from generators.components.encoders import ImageEncoder


@method(
    name="streaming_opensora",
    title="StreamingT2V (OpenSora)",
    paper="arXiv:2403.14773",
    licence="none",
    continues_start=True,
    follows_prompts=True,
)
@dataclass
class StreamingOpenSora(OpenSora):
    """OpenSora with a conditional attention module (CAM) and an appearance preservation module (APM).

    Attributes:
        memories: Location of a folder with `network/`, which holds the tensors that differ from the base transformer in
            `weights`. The paper's weights were never published, and this package trains only the toy version.
        image_weights: Location of a folder with `image_encoder/`, which embeds the anchor frame.
    """

    memories: str = "unreleased:weights of StreamingT2V on OpenSora: set `memories` to a folder with your own"
    image_weights: str = "hub:PAIR/StreamingT2V"

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.conditioning_frames != SEGMENT_FRAMES:
            raise ValueError(
                f"conditioning_frames = {self.conditioning_frames} must be {SEGMENT_FRAMES}, the number of frames "
                "that CAM reads; the number of fixed frames is set by known_latents when the model is trained"
            )

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        size = (self.height or request.height, self.width or request.width)
        check_sides(size, self.size_multiple)
        padded_request, padded_frames = self._pad_to_full_segment(request, start)
        networks = self.networks
        anchor_embeddings = self._embed_anchor(start.frames[:1])
        encode_prompt = lru_cache(maxsize=1)(self._encode_prompt)
        edit = build_editor(self, start, request.height, request.width)

        def generate_chunk(prompt: str, history: Frames, seed: int, num_missing: int) -> Frames:
            from baselines.streaming_opensora.network import continue_history

            if edit is not None:
                history = edit(history)
            return continue_history(
                *networks, encode_prompt(prompt), anchor_embeddings, history, self, self.fps, cpu_generator(seed)
            )

        yield from continue_video(
            generate_chunk, padded_request, padded_frames, size, keep=SEGMENT_FRAMES, pad=self.pad, unpad=self.unpad
        )

    def _embed_anchor(self, anchor: Frames) -> Tensor:
        """Return the image embeddings [2, W] of the anchor frame [1, H, W, 3] and of a mid-gray image."""
        import torch

        frame = to_tensor(anchor)
        return self._image_encoder(torch.cat([frame, torch.zeros_like(frame)]))

    @cached_property
    @loading_weights()
    def _image_encoder(self) -> ImageEncoder:
        from generators.components.loading import load_image_encoder
        from generators.streaming_t2v.loading import streaming_folder

        settings = PipelineSettings(device=self.device, weights_dir=self.weights_dir)
        folder = resolve_weights(self.image_weights, self.weights_dir)
        if not (folder / "image_encoder" / "config.json").is_file():  # Use the official checkpoint's encoder.
            folder = streaming_folder(self.image_weights, self.weights_dir)
        return load_image_encoder([folder], settings)

    def load_transformer(self) -> Any:
        import torch

        from baselines.opensora.continuation import load_stdit3
        from baselines.streaming_opensora.network import StreamingSTDiT3

        folder = resolve_weights(self.memories, self.weights_dir) / "network"
        base = load_stdit3(resolve_weights(self.weights, self.weights_dir), "cpu", torch.float32)
        return StreamingSTDiT3.load(folder, torch_dtype(self.dtype), self.device, base.state_dict())
