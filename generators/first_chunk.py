"""The shared first chunk: 16 frames that are generated once per prompt and seed, and continued by every method.

The pretrained ModelScope model and the toy model use the same class and differ only in `weights`. The trivial baseline
`naive` (baselines/naive.py) uses this model for every chunk, without any memory of the previous one.

Source: StreamingT2V section 5.1 (one first chunk for all methods) and Picsart-AI-Research/StreamingT2V,
t2v_enhanced/model_init.py and model_func.py (DPM-Solver++, 50 steps, guidance 9, 256x256, no negative prompt).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any

import numpy as np

from generators.api import Frames, InitialChunk, Request
from generators.frames import fit, to_frames, to_tensor
from generators.load_times import loading_weights
from generators.native_format import NativeFormat, find_crop
from generators.offloading import GpuSlot
from generators.pipelines import (
    ImageVaeSettings,
    check_steps,
    clean_prompts_with_ftfy,
    cpu_generator,
    limit_vae_memory,
    load_pipeline,
    move_to_device,
    quiet_libraries,
    use_scheduler,
)
from generators.seeds import chunk_seed
from generators.weights import resolve_weights

if TYPE_CHECKING:
    import torch

    from generators.streaming_t2v.refiner import Refiner


@dataclass
class FirstChunk(ImageVaeSettings):
    """The text-to-video model that generates first chunks.

    Attributes:
        weights: location of a `TextToVideoSDPipeline` folder (see `generators.weights.resolve_weights`).
        scheduler: class name of a diffusers scheduler; empty to use the checkpoint's scheduler.
        num_inference_steps: number of denoising steps.
        guidance_scale: classifier-free guidance scale; 1 or less disables guidance.
        negative_prompt: prompt of the unconditional branch.
        num_frames: number of frames in a chunk.
        base_height: native height of the model in pixels; a multiple of 8.
        base_width: native width of the model in pixels; a multiple of 8.
        refiner: location of the refiner's weights; empty to use bicubic resizing instead.
        refiner_start: timestep, out of 1000, at which the refiner starts denoising.
        refiner_steps: number of denoising steps of the refiner.
        refiner_guidance_scale: the refiner's guidance scale; 1 or less disables guidance and halves the cost.
        canvas_height: height in pixels of the refiner's canvas. The frame is centered on it and padded with black.
        canvas_width: width in pixels of the refiner's canvas.
    """

    weights: str = "hub:ali-vilab/text-to-video-ms-1.7b"
    scheduler: str = "DPMSolverMultistepScheduler"
    num_inference_steps: int = 50
    guidance_scale: float = 9.0
    negative_prompt: str = ""
    num_frames: int = 16
    base_height: int = 256
    base_width: int = 256
    refiner: str = ""
    refiner_start: int = 599
    refiner_steps: int = 30
    refiner_guidance_scale: float = 7.5
    canvas_height: int = 720
    canvas_width: int = 1280

    def __post_init__(self) -> None:
        super().__post_init__()
        check_steps("num_inference_steps", self.num_inference_steps)

    def draw(self, request: Request) -> InitialChunk:
        """Generate the first chunk of a video.

        Raises:
            MissingWeightsError: the weights of the model or of the refiner have not been downloaded.
        """
        (base,) = next(self.clips(request, [0], batch=1))
        return InitialChunk(frames=self.refined(base, request, chunk=0), base=base)

    def get_native_format(self, height: int, width: int) -> NativeFormat | None:
        """Return the model's own format if a video of this resolution crops it."""
        return find_crop((self.base_height, self.base_width), (height, width))

    def clips(self, request: Request, chunks: Sequence[int], batch: int) -> Iterator[list[Frames]]:
        """Generate independent clips from the prompt, and yield them in batches.

        Args:
            request: provides the prompt and the seed.
            chunks: index of each chunk in its video. The index and the seed determine the noise.
            batch: number of clips per pipeline call.
        """
        with quiet_libraries():
            text = self._encode(request.prompt)
        for first in range(0, len(chunks), batch):
            seeds = [chunk_seed(request.seed, request.prompt, chunk) for chunk in chunks[first : first + batch]]
            yield self._sample(text, seeds)

    def refined(self, base: Frames, request: Request, chunk: int) -> Frames:
        """Crop a clip to the requested aspect ratio, and scale it, with the refiner if one is set.

        `chunk` is the clip's index in the video. The index and the seed determine the refiner's noise.
        """
        if not self.refiner:
            return fit(base, request.height, request.width)
        seed = chunk_seed(request.seed, request.prompt, chunk)
        segments = self._refiner.refine(to_tensor(base), request.prompt, request.height, request.width, seed)
        return np.concatenate([to_frames(segment) for segment in segments])

    @cached_property
    @loading_weights()
    def _pipeline(self) -> Any:
        from diffusers import TextToVideoSDPipeline

        pipeline = load_pipeline(TextToVideoSDPipeline, resolve_weights(self.weights, self.weights_dir), self)
        clean_prompts_with_ftfy(pipeline.tokenizer)
        use_scheduler(pipeline, self.scheduler)
        limit_vae_memory(pipeline.vae, self)
        move_to_device(pipeline, self)
        return pipeline

    @cached_property
    @loading_weights()
    def _refiner(self) -> Refiner:
        """The refiner for a single chunk. Missing components come from the base model.

        As in the official code, `dtype` applies to the U-Net and to decoding, and the encoders run in float32. The
        prompts are those that the authors use for long videos. For a single clip, their code repeats the prompt and
        adds a long negative prompt.
        """
        from generators.components.loading import load_codec, load_text_encoder
        from generators.streaming_t2v import loading
        from generators.streaming_t2v.refiner import Refiner

        folder = loading.refiner_folder(self.refiner, self.weights_dir)
        base_folders = [resolve_weights(self.weights, self.weights_dir)]
        full_precision = replace(self, dtype="float32")
        parts = loading.load_refiner_parts(
            folder,
            full_precision,
            lambda: load_codec(base_folders, full_precision, 1).vae,
            lambda: load_text_encoder(base_folders, full_precision),
            self.dtype,
        )
        return Refiner(
            *parts,
            chunk=self.num_frames,
            overlap=self.num_frames // 2,
            canvas_height=self.canvas_height,
            canvas_width=self.canvas_width,
            start=self.refiner_start,
            steps=self.refiner_steps,
            guidance_scale=self.refiner_guidance_scale,
            slot=GpuSlot.for_setting(self.offload, self.device),
            text_fill=loading.choose_refiner_text_fill(self.weights, self.refiner),
        )

    def _encode(self, prompt: str) -> tuple[torch.Tensor, torch.Tensor | None]:
        """Return the embeddings [1, L, C] of the prompt and, with guidance, of the negative prompt."""
        import torch

        with torch.no_grad():
            text: tuple[torch.Tensor, torch.Tensor | None] = self._pipeline.encode_prompt(
                prompt, torch.device(self.device), 1, self.guidance_scale > 1, self.negative_prompt
            )
        return text

    def _sample(self, text: tuple[torch.Tensor, torch.Tensor | None], seeds: Sequence[int]) -> list[Frames]:
        positive, negative = text
        with quiet_libraries():
            videos = self._pipeline(
                height=self.base_height,
                width=self.base_width,
                num_frames=self.num_frames,
                num_inference_steps=self.num_inference_steps,
                guidance_scale=self.guidance_scale,
                generator=[cpu_generator(seed) for seed in seeds],
                prompt_embeds=positive.repeat(len(seeds), 1, 1),
                negative_prompt_embeds=None if negative is None else negative.repeat(len(seeds), 1, 1),
                output_type="pt",
            ).frames
        return [to_frames(video) for video in videos]
