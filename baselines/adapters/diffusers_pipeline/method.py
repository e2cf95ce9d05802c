"""Runs any video pipeline of diffusers as a method, configured by a section of a profile.

    [methods.wan22_i2v]
    class = "diffusers_video"
    title = "Wan 2.2"
    pipeline = "WanImageToVideoPipeline"
    weights = "hub:Wan-AI/Wan2.2-I2V-A14B-Diffusers"
    num_frames = 81
    arguments = { num_inference_steps = 40, guidance_scale = 3.5 }

Each call is conditioned on the newest frames, and the new frames of its answer are kept, until the video is complete.
Pipelines silently change frame counts, sizes and contexts that do not fit
(`baselines.adapters.diffusers_pipeline.pipeline_specs`); here
that is an error before any weights load, and the message names values that fit.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, fields, replace
from functools import cached_property, partial
from typing import Any

import numpy as np

from baselines.adapters.diffusers_pipeline.checks import (
    check_arguments,
    check_context,
    check_frame_count,
    check_output,
    check_size,
    check_tokenizers,
    nearest_valid_counts,
    resolve_spec,
)
from baselines.adapters.diffusers_pipeline.context import conditioning_arguments, select_context
from baselines.adapters.diffusers_pipeline.pipeline_specs import PIPELINE_SPECS, Drop, PipelineSpec
from baselines.autoregressive import continue_video
from baselines.padding import unletterbox
from generators.api import Frames, InitialChunk, Request, method_class
from generators.frames import resize, to_frames
from generators.load_times import loading_weights
from generators.pipelines import (
    ImageVaeSettings,
    PipelineSettings,
    compile_blocks,
    forked_rng,
    hook_vae_encode,
    limit_vae_memory,
    load_part,
    load_pipeline,
    move_to_device,
    patch_safety_checker,
    quiet_libraries,
    seeded_generator,
    use_scheduler,
)
from generators.seeds import chunk_seed
from generators.weights import resolve_weights

__all__ = ["DiffusersVideo"]

SEED_LIMIT = 2**31
"""Pipelines that take a seed as a number expect one below this."""


def continues_start(section: Mapping[str, Any]) -> bool:
    """Returns whether the method of a section continues the shared first chunk."""
    facts = PIPELINE_SPECS.get(str(section.get("pipeline", "")))
    return (section.get("takes") or (facts.takes if facts else "")) != "nothing"


@method_class(name="diffusers_video", continues_start=continues_start, follows_prompts=True, draws_start=True)
@dataclass(kw_only=True)
class DiffusersVideo(ImageVaeSettings):
    """A pipeline of diffusers that continues a video, clip by clip, or makes one from text.

    What is not set is taken from `baselines.adapters.diffusers_pipeline.pipeline_specs.PIPELINE_SPECS`, for the
    pipelines that
    are in it.

    Attributes:
        pipeline: name of the pipeline's class in diffusers. Always the one to run: folders name siblings of it.
        weights: location of its folder.
        revision: branch, tag or commit of "hub:" weights; empty for the default.
        parts: locations of networks, tokenizers and processors that do not lie in that folder, by name in the pipeline.
        part_dtypes: precision of single parts, such as { vae = "float32" }; `dtype` for all others.
        scheduler: a solver's class name in diffusers; empty for the folder's own.
        scheduler_settings: entries of the solver's configuration to change.
        guider: settings of the pipeline's guider, where it has one (HunyuanVideo 1.5).
        takes: what it is shown of the video so far: "nothing", "image", "video", "conditions" or "masked_video".
        form: "pil", or "tensor" for a pipeline that takes floats.
        context_frames: how many frames it is shown at most; fewer while there are fewer.
        context_step: it reads k * context_step + 1 frames.
        min_context: it is shown no fewer; the first one is repeated in front.
        num_frames: frames asked for per call; 0 for all that are missing, rounded up to what it makes.
        frame_step: it makes k * frame_step + 1 frames.
        drop: frames at the head of an answer that are not new: a number, "context" or "twice" (the context, or double).
        generator: where its random numbers are drawn: "cpu", which makes the same ones on every GPU, or "device", for a
            pipeline that refuses a CPU generator there.
        height: native height in pixels; 0 for that of the request.
        width: likewise.
        size_multiple: height and width must be multiples of it.
        names: what its arguments are called: frames, given, context, fps, seed; the last three are sent where named.
        fps: frames per second told to the pipeline; 0 for the request's.
        prompt_suffix: appended to every text.
        negative_prompt: what is not wanted; empty for the pipeline's own.
        pad: one of `baselines.padding.PAD_MODES`.
        unpad: crop the padding off new frames before scaling them back; False squashes the padded frame.
        compile: compile the networks' blocks: fused attention where the pipeline's own builds its whole matrix.
        start_frames: frames of a first chunk, where the section is [first_chunk].
        arguments: everything else the pipeline is called with.
    """

    pipeline: str = ""
    weights: str = ""
    revision: str = ""
    parts: dict[str, str] = field(default_factory=dict)
    part_dtypes: dict[str, str] = field(default_factory=dict)
    scheduler: str = ""
    scheduler_settings: dict[str, Any] = field(default_factory=dict)
    guider: dict[str, Any] = field(default_factory=dict)
    takes: str = ""
    form: str = ""
    context_frames: int = 0
    context_step: int = 0
    min_context: int = 0
    num_frames: int = 0
    frame_step: int = 0
    drop: Drop | None = None
    generator: str = field(default="", metadata={"added": "0.2.0"})
    height: int = 0
    width: int = 0
    size_multiple: int = 0
    names: dict[str, str] = field(default_factory=dict)
    fps: float = 0.0
    prompt_suffix: str = ""
    negative_prompt: str = ""
    pad: str = "once"
    unpad: bool = True
    compile: bool = field(default=False, metadata={"added": "0.2.0"})
    start_frames: int = 16
    arguments: dict[str, Any] = field(default_factory=dict)

    def __post_init__(self) -> None:
        super().__post_init__()
        facts = self.facts
        check_context(self.pipeline, facts)
        if self.num_frames:
            check_frame_count(self.pipeline, self.num_frames, facts)
        check_size(self.pipeline, self.height, self.width, facts)
        if self.fps and "fps" not in facts.names:
            raise ValueError(
                f'fps = {self.fps:g}: {self.pipeline} is told no rate; set names = {{ fps = "..." }} if it is'
            )

    @cached_property
    def facts(self) -> PipelineSpec:
        """Known properties of the pipeline, overridden by the settings."""
        names = {known.name for known in fields(PipelineSpec)} - {"drop", "names"}
        changes = {name: value for name, value in vars(self).items() if name in names and value}
        return resolve_spec(self.pipeline, changes, self.drop, self.names)

    @property
    def needs_start(self) -> bool:
        return self.facts.takes != "nothing"

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        """Yields the new frames, one item per call of the pipeline."""
        if self.facts.takes == "nothing":  # clips are independent: a change of text would add a cut
            return self._continue_video(replace(request, changes=()), start.frames[:0])
        return self._continue_video(request, start.frames)

    def draw(self, request: Request) -> InitialChunk:
        """Returns a first chunk of `start_frames` frames, for a pipeline that takes nothing but text."""
        if self.facts.takes != "nothing":
            raise ValueError(f'{self.pipeline} continues frames and cannot draw the first ones: set takes = "nothing"')
        size = self._native_size(request)
        empty = np.empty((0, *size, 3), dtype=np.uint8)
        seed = chunk_seed(request.seed, request.prompt, 0)
        frames = self._generate_chunk(request, request.prompt, empty, seed, self.start_frames)[: self.start_frames]
        if len(frames) < self.start_frames:
            raise ValueError(f"{self.pipeline} made {len(frames)} frames of {self.start_frames}: raise num_frames")
        scale = min(size[0] / request.height, size[1] / request.width)
        base = unletterbox(frames, round(request.height * scale), round(request.width * scale), crop=self.unpad)
        return InitialChunk(unletterbox(frames, request.height, request.width, crop=self.unpad), base)

    def _continue_video(self, request: Request, given: Frames) -> Iterator[Frames]:
        make, size = partial(self._generate_chunk, request), self._native_size(request)
        keep = self.facts.context_frames if len(given) else 0
        return continue_video(make, request, given, size, keep=keep, pad=self.pad, unpad=self.unpad)

    def _native_size(self, request: Request) -> tuple[int, int]:
        size = self.height or request.height, self.width or request.width
        check_size(self.pipeline, *size, self.facts)
        return size

    def _generate_chunk(self, request: Request, text: str, history: Frames, seed: int, wanted: int) -> Frames:
        """Returns the new frames of one call [n, h, w, 3], at least one."""
        import torch

        facts, (height, width) = self.facts, history.shape[1:3]
        context = history
        if facts.takes != "nothing":
            context = select_context(history, facts.context_frames, facts.context_step, facts.min_context)
        repeated = len(context) if facts.drop in ("context", "twice") else int(facts.drop)
        missing = max(wanted + repeated, facts.least_frames)
        asked = self.num_frames or nearest_valid_counts(missing, facts.frame_step)[1]
        sent = self._build_arguments(request, text, context, seed, asked)
        pipeline = self._pipeline
        with quiet_libraries(), forked_rng(seed, self.device):
            answer = pipeline(**sent).frames[0]
        drop = 2 * repeated if facts.drop == "twice" else repeated
        sized = (height, width) if "height" in sent else answer.shape[1:3]
        check_output(self.pipeline, answer, sized, drop)
        video = torch.from_numpy(np.ascontiguousarray(answer[drop:])).permute(0, 3, 1, 2)
        return resize(to_frames(video), height, width)

    def _build_arguments(self, request: Request, text: str, context: Frames, seed: int, asked: int) -> dict[str, Any]:
        facts, valid = self.facts, self._parameters
        height, width = context.shape[1:3]
        told = {
            "prompt": text + self.prompt_suffix,
            "negative_prompt": self.negative_prompt or None,
            "height": height,
            "width": width,
            facts.names.get("frames", "num_frames"): asked,
            "generator": seeded_generator(seed, "cpu" if facts.generator == "cpu" else self.device),
            "output_type": "np",
        }
        sent = {name: value for name, value in told.items() if name in valid and value is not None}
        rate = self.fps or request.fps
        rate = int(rate) if rate == int(rate) else rate
        for kind, value in (("fps", rate), ("context", len(context)), ("seed", seed % SEED_LIMIT)):
            if name := facts.names.get(kind):
                sent[name] = value
        given = conditioning_arguments(
            self.pipeline, facts.takes, facts.form, facts.names.get("given", ""), context, asked
        )
        return sent | given | self.arguments

    @cached_property
    @loading_weights()  # the first import of its class
    def _parameters(self) -> frozenset[str]:
        """Names of what the pipeline may be called with; the settings are checked against them, once."""
        return check_arguments(self.pipeline, self.facts, self.arguments, bool(self.negative_prompt))

    @cached_property
    @loading_weights()
    def _pipeline(self) -> Any:
        import diffusers

        cls = getattr(diffusers, self.pipeline)
        folder = resolve_weights(self.weights, self.weights_dir, self.revision)
        parts = {
            name: load_part(cls, name, resolve_weights(location, self.weights_dir), self._part_settings(name))
            for name, location in self.parts.items()
        }
        pipeline = load_pipeline(cls, folder, self, parts, self.part_dtypes)
        check_tokenizers(pipeline.components)
        use_scheduler(pipeline, self.scheduler, self.scheduler_settings)
        if self.guider:
            pipeline.guider = pipeline.guider.new(**self.guider)
        limit_vae_memory(pipeline.vae, self)
        patch_safety_checker(pipeline.components.get("safety_checker"))
        move_to_device(pipeline, self)
        if self.compile:
            compile_blocks(pipeline)
        hook_vae_encode(pipeline.vae)
        return pipeline

    def _part_settings(self, name: str) -> PipelineSettings:
        return PipelineSettings(dtype=self.part_dtypes.get(name, self.dtype), variant=self.variant)
