"""StreamingT2V and four of its ablations as benchmark methods.

Importing this module does not import torch. The first call to `generate` loads the models.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import chain
from typing import TYPE_CHECKING, ClassVar, Literal

import numpy as np

from generators.api import Frames, InitialChunk, Request, method
from generators.attention_processors import watch_processors
from generators.conditioning import ConditioningEditor, ConditioningMixin, build_editor
from generators.frames import fit, to_frames, to_tensor
from generators.load_times import loading_weights
from generators.native_format import content_box
from generators.offloading import GpuSlot
from generators.pipelines import DTYPES, PipelineSettings, check_option, check_steps
from generators.seeds import chunk_seed
from generators.weights import resolve_weights

if TYPE_CHECKING:
    from generators.streaming_t2v.network import StreamingNetwork
    from generators.streaming_t2v.refiner import Refiner
    from generators.streaming_t2v.streaming import StreamingStage, StreamState, Window

BLENDINGS = ("released", "paper", "shared_noise", "independent")
"""Options for blending the refiner's chunks; see `generators.streaming_t2v.blending.Blending`."""

WEIGHTS_LICENSE = "no licence on its page; derived from ModelScope (CC-BY-NC-4.0)"

paper_method = partial(method, paper="arXiv:2403.14773", continues_start=True, follows_prompts=True)
ablation_method = partial(paper_method, licence="none", group="ablations")


@paper_method(name="streaming_t2v", title="StreamingT2V", licence=WEIGHTS_LICENSE)
@dataclass(kw_only=True)
class StreamingT2V(ConditioningMixin, PipelineSettings):
    """Windows of 16 frames conditioned by CAM and APM, refined if the requested resolution exceeds the base model's.

    The number of conditioning frames belongs to the weights. It is not a setting, and changing it requires training.

    Attributes:
        weights: location of the streaming network (see `generators.weights.resolve_weights`).
        base_weights: location of the base model, which provides the tokenizer, the noise schedule and any component
            that `weights` lacks.
        image_weights: location of a folder with `image_encoder`, if neither `weights` nor `base_weights` has one.
        refiner_weights: location of the refiner, which is used only if the requested resolution exceeds the base
            model's. Empty to upscale with bicubic interpolation instead.
        base_height: native height of the base model in pixels.
        base_width: native width of the base model in pixels.
        num_inference_steps: DDIM steps per window.
        eta: DDIM's eta, the amount of fresh noise in each step.
        guidance_scale: classifier-free guidance scale; 1 or less disables guidance and halves the cost.
        negative_prompt: prompt of the unconditional branch.
        blending: "released" or "paper"; "shared_noise" and "independent" are the ablations in fig. 4.
        refiner_start: timestep, out of 1000, at which the refiner starts denoising.
        refiner_steps: number of denoising steps of the refiner.
        refiner_guidance_scale: the refiner's guidance scale; 1 or less disables guidance and halves the cost.
        refiner_chunk: number of frames in a refiner chunk.
        refiner_overlap: number of frames that consecutive refiner chunks share. At most half of a chunk, because a
            frame can be blended between only two chunks.
        canvas_height: height in pixels of the refiner's canvas.
        canvas_width: width in pixels of the refiner's canvas.
        refiner_dtype: precision of the refiner's U-Net and decoding, one of `generators.pipelines.DTYPES`; empty for
            `dtype`. Its encoders always use `dtype`. The official code uses "float16" here and "float32" for `dtype`.
        vae_batch: number of frames per VAE call at the base resolution. The refiner decodes one frame at a time.
        compile: compile the streaming network with `torch.compile`.
        offload: with "model" or "sequential", the streaming stage and the refiner take turns on the GPU, and the
            refiner runs its guidance branches in turn.
    """

    short_term: ClassVar[str] = "cam"
    long_term: ClassVar[bool] = True
    optional_weights: ClassVar[tuple[str, ...]] = ("refiner_weights",)
    requires_base_size: ClassVar[bool] = True  # `check` then passes `start.base` at `base_height` and `base_width`.

    weights: str = "hub:PAIR/StreamingT2V"
    base_weights: str = "hub:ali-vilab/text-to-video-ms-1.7b"
    image_weights: str = ""
    refiner_weights: str = "hub:ali-vilab/MS-Vid2Vid-XL"
    base_height: int = 256
    base_width: int = 256
    num_inference_steps: int = 50
    eta: float = 1.0
    guidance_scale: float = 7.5
    negative_prompt: str = ""
    blending: Literal["released", "paper", "shared_noise", "independent"] = "released"
    refiner_start: int = 599
    refiner_steps: int = 30
    refiner_guidance_scale: float = 7.5
    refiner_chunk: int = 24
    refiner_overlap: int = 8
    canvas_height: int = 720
    canvas_width: int = 1280
    refiner_dtype: str = ""
    vae_batch: int = 8
    compile: bool = False

    def __post_init__(self) -> None:
        super().__post_init__()
        check_option("blending", self.blending, BLENDINGS)
        check_option("refiner_dtype", self.refiner_dtype, ("", *DTYPES))
        check_steps("num_inference_steps", self.num_inference_steps)
        check_steps("refiner_steps", self.refiner_steps)
        if not 0 <= self.refiner_overlap <= self.refiner_chunk // 2:
            raise ValueError(f"refiner_overlap = {self.refiner_overlap} must be between 0 and half of refiner_chunk")

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        """Yield the new frames, eight at a time, or one refiner chunk at a time if the video is refined.

        Raises:
            ValueError: the first chunk does not have the base model's resolution, or is longer than the video.
            MissingWeightsError: the weights have not been downloaded.
            CheckpointError: the weights do not match the model.
        """
        self._check(request, start)
        if request.num_frames == len(start.frames):
            return
        seed = chunk_seed(request.seed, request.prompt, 1)

        # 1. Initialization stage: the shared first chunk provides the first conditioning frames and the anchor frame.
        state = self._stage.begin(to_tensor(start.base), seed)
        anchor = self.choose_anchor_frame(start.base)
        if not np.array_equal(anchor, start.base[0]):  # By default, the stage chooses it.
            state = replace(state, anchor=to_tensor(np.stack([anchor])))

        # 2. Streaming T2V stage: each window is conditioned on the last frames (CAM) and on the anchor frame (APM).
        edit = build_editor(self, start, self.base_height, self.base_width)
        windows = _stream_windows(self._stage, request, state, len(start.frames), edit)

        # 3. Streaming refinement stage: enhance overlapping chunks, and join them with randomized blending.
        size = self._refined_size(request)
        if size is None:
            chunks: Iterator[Frames] = (to_frames(window.frames) for window in windows)
        else:
            chunks = _refine_windows(self._refiner, windows, request, start, size, seed)
        for chunk in chunks:
            yield fit(chunk, request.height, request.width)

    def choose_anchor_frame(self, frames: Frames) -> Frames:
        """Return the frame [H, W, 3] whose appearance APM preserves, given the first chunk at the base resolution."""
        anchor: Frames = frames[0]
        return anchor

    def get_denoiser(self) -> StreamingNetwork:
        """Return the denoising network with CAM and APM, loading it if necessary.

        Its `unet` runs in two halves, so register hooks on this network or on the U-Net's layers. The refiner is a
        separate network.
        """
        return watch_processors(self._stage.network)

    def _refined_size(self, request: Request) -> tuple[int, int] | None:
        """Return the refiner's output size (height, width), or None if the video is not refined."""
        larger = request.height > self.base_height or request.width > self.base_width
        return (request.height, request.width) if larger and self.refiner_weights else None

    def _check(self, request: Request, start: InitialChunk) -> None:
        if request.num_frames < len(start.frames):
            raise ValueError(
                f"num_frames = {request.num_frames} is less than the {len(start.frames)} frames of the first chunk: "
                "request at least that many"
            )
        if start.base.shape[1:3] != (self.base_height, self.base_width):
            height, width = start.base.shape[1:3]
            raise ValueError(
                f"the first chunk is {width}x{height} pixels but this model continues {self.base_width}x"
                f"{self.base_height}: set base_height and base_width to the first chunk's size, if the weights "
                f"support it"
            )
        if len(start.base) != len(start.frames):
            raise ValueError(
                f"the first chunk has {len(start.base)} frames at the base resolution but {len(start.frames)} at the "
                f"full resolution: generate it again"
            )

    @cached_property
    @loading_weights()
    def _stage(self) -> StreamingStage:
        from generators.checkpoints import CheckpointError
        from generators.components.loading import load_codec, load_image_encoder, load_scheduler, load_text_encoder
        from generators.streaming_t2v import loading
        from generators.streaming_t2v.streaming import StreamingStage

        folder = loading.streaming_folder(self.weights, self.weights_dir)
        config = loading.streaming_config(folder)
        if (config.short_term, config.long_term) != (self.short_term, self.long_term):
            raise CheckpointError(
                f"{folder} contains a network with short_term = {config.short_term!r}, long_term = "
                f"{config.long_term}, but {type(self).__name__} needs {self.short_term!r}, {self.long_term}. Set "
                f"`weights` to this method's folder"
            )
        folders = [folder, resolve_weights(self.base_weights, self.weights_dir)]
        network = loading.load_streaming_network(folder, self, folders)
        if self.compile:
            network.compile()
        image_folders = folders + (
            [resolve_weights(self.image_weights, self.weights_dir)] if self.image_weights else []
        )
        return StreamingStage(
            network=network,
            scheduler=load_scheduler(folders),
            codec=load_codec(folders, self, self.vae_batch),
            encode_text=load_text_encoder(folders, self),
            encode_image=load_image_encoder(image_folders, self) if self.long_term else None,
            num_inference_steps=self.num_inference_steps,
            eta=self.eta,
            guidance_scale=self.guidance_scale,
            negative_prompt=self.negative_prompt,
            slot=GpuSlot.for_setting(self.offload, self.device),
        )

    @cached_property
    @loading_weights()
    def _refiner(self) -> Refiner:
        from generators.streaming_t2v import loading
        from generators.streaming_t2v.refiner import Refiner

        folder = loading.refiner_folder(self.refiner_weights, self.weights_dir)
        stage = self._stage
        unet, codec, encode_text = loading.load_refiner_parts(
            folder, self, vae=lambda: stage.codec.vae, text=lambda: stage.encode_text, dtype=self.refiner_dtype
        )
        return Refiner(
            unet=unet,
            codec=codec,
            encode_text=encode_text,
            blending=self.blending,
            chunk=self.refiner_chunk,
            overlap=self.refiner_overlap,
            canvas_height=self.canvas_height,
            canvas_width=self.canvas_width,
            start=self.refiner_start,
            steps=self.refiner_steps,
            guidance_scale=self.refiner_guidance_scale,
            slot=stage.slot,
            text_fill=loading.choose_refiner_text_fill(self.base_weights, self.refiner_weights),
        )


def _stream_windows(
    stage: StreamingStage, request: Request, state: StreamState, first: int, edit: ConditioningEditor | None = None
) -> Iterator[Window]:
    """Yield windows of new frames, starting at frame `first`. Each uses the prompt that applies to its first frame."""
    size = stage.network.config.new_frames
    stream = stage.stream if edit is None else partial(stage.stream_edited, edit=edit)
    for segment in request.prompt_segments(first):
        num_frames = -(-(segment.stop - first) // size) * size  # rounded up to a multiple of the size
        for window in stream(segment.text, state, min(num_frames, request.num_frames - first)):
            state = window.state
            first = first + len(window.frames)
            yield window


def _refine_windows(
    refiner: Refiner, windows: Iterator[Window], request: Request, start: InitialChunk, size: tuple[int, int], seed: int
) -> Iterator[Frames]:
    """Refine the whole video to `size` (height, width), and yield the frames after the first chunk."""
    generated = (frame * 2 - 1 for window in windows for frame in window.frames)
    video = chain(to_tensor(start.base), generated)
    prompts = [(segment.first, segment.text) for segment in request.prompt_segments(0)]
    known = to_tensor(_fit_first_chunk(start, *size))
    refined = refiner.refine(video, prompts, *size, seed, known)
    return _skip_frames(map(to_frames, refined), len(start.frames))


def _fit_first_chunk(start: InitialChunk, height: int, width: int) -> Frames:
    """Return the first chunk at the refiner's resolution. Its base frames supply any margins that it has lost."""
    frames = fit(start.base, height, width).copy()
    top, left, rows, columns = content_box(start.frames.shape[1], start.frames.shape[2], height, width)
    frames[:, top : top + rows, left : left + columns] = fit(start.frames, rows, columns)
    return frames


def _skip_frames(chunks: Iterator[Frames], count: int) -> Iterator[Frames]:
    """Yield the chunks of a stream without its first `count` frames."""
    for chunk in chunks:
        if count < len(chunk):
            yield chunk[count:]
        count = max(0, count - len(chunk))


@paper_method(
    name="streaming_t2v_refined", title="StreamingT2V, enhanced", licence=WEIGHTS_LICENSE, group="enhancement"
)
@dataclass(kw_only=True)
class StreamingT2VRefined(StreamingT2V):
    """StreamingT2V that always runs the refiner, and then resizes its output to the requested resolution.

    Attributes:
        refined_height: largest height of the refiner's output in pixels.
        refined_width: largest width of the refiner's output in pixels.
    """

    refined_height: int = 720
    refined_width: int = 720

    def _refined_size(self, request: Request) -> tuple[int, int] | None:
        return content_box(self.base_height, self.base_width, self.refined_height, self.refined_width)[2:]


@ablation_method(name="streaming_t2v_no_apm", title="StreamingT2V without APM")
@dataclass(kw_only=True)
class StreamingT2VNoApm(StreamingT2V):
    """Ablation without the long-term memory: there is no anchor frame."""

    long_term: ClassVar[bool] = False
    weights: str = "mini:streaming_t2v_no_apm"


@ablation_method(name="streaming_t2v_no_cam", title="StreamingT2V without CAM")
@dataclass(kw_only=True)
class StreamingT2VNoCam(StreamingT2V):
    """Ablation without the short-term memory: each window is conditioned only on the prompt and the anchor frame."""

    short_term: ClassVar[str] = "none"
    weights: str = "mini:streaming_t2v_no_cam"


@ablation_method(name="streaming_t2v_concat", title="StreamingT2V, concatenation")
@dataclass(kw_only=True)
class StreamingT2VConcat(StreamingT2V):
    """Ablation that replaces CAM by concatenating the latents of the conditioning frames to the input channels."""

    short_term: ClassVar[str] = "concat"
    weights: str = "mini:streaming_t2v_concat"


@ablation_method(name="streaming_t2v_sparse", title="StreamingT2V, sparse encoder")
@dataclass(kw_only=True)
class StreamingT2VSparse(StreamingT2V):
    """Ablation that replaces CAM by a SparseCtrl-style encoder whose features are added to the U-Net's."""

    short_term: ClassVar[str] = "sparse"
    weights: str = "mini:streaming_t2v_sparse"
