"""Adapter that runs any diffusers video pipeline as a method, configured by a section of a profile.

    [methods.wan22_i2v]
    class = "diffusers_video"
    title = "Wan 2.2"
    pipeline = "WanImageToVideoPipeline"
    weights = "hub:Wan-AI/Wan2.2-I2V-A14B-Diffusers"
    num_frames = 81
    arguments = { num_inference_steps = 40, guidance_scale = 3.5 }

Each call is conditioned on the newest frames and adds its new frames to the video, until the video is complete.
Pipelines silently adjust unsupported frame counts, resolutions and context lengths (see `PipelineSpec`). The adapter
rejects such settings before any weights load, and suggests valid values.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from baselines.adapters.diffusers_pipeline.checks import (
    check_arguments,
    check_context,
    check_frame_count,
    check_output,
    check_size,
    check_tokenizers,
    list_inputs,
    nearest_valid_counts,
    resolve_spec,
)
from baselines.adapters.diffusers_pipeline.context import conditioning_arguments, select_context
from baselines.adapters.diffusers_pipeline.helios_schedulers import patch_helios_schedulers
from baselines.adapters.diffusers_pipeline.lora.file import has_nonzero_differences, try_read_lora_files
from baselines.adapters.diffusers_pipeline.lora.lora_specs import parse_loras
from baselines.adapters.diffusers_pipeline.lora.scales import read_config_scales
from baselines.adapters.diffusers_pipeline.lora.support import describe_missing_lora_loader
from baselines.adapters.diffusers_pipeline.modular import (
    check_offload_support,
    is_modular,
    load_modular_pipeline,
    offload_models,
    select_blocks,
)
from baselines.adapters.diffusers_pipeline.pipeline_specs import PIPELINE_SPECS, Drop, PipelineSpec
from baselines.adapters.diffusers_pipeline.signature import find_pipeline_class, read_video
from baselines.adapters.output_size import SizeRestorer
from baselines.autoregressive import continue_video
from baselines.padding import unletterbox
from generators.api import Frames, InitialChunk, Request, method_class
from generators.attention_processors import watch_processors
from generators.conditioning import ConditioningEditor, ConditioningMixin, build_editor
from generators.frames import to_frames
from generators.load_times import loading_weights
from generators.native_format import NativeFormat, cropped_fraction
from generators.offloading import expose_weights
from generators.pipelines import (
    ImageVaeSettings,
    PipelineSettings,
    check_part_folder,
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

if TYPE_CHECKING:
    import torch

SEED_LIMIT = 2**31
"""Exclusive upper limit of the seed, for pipelines that take it as an integer."""


def continues_start(section: Mapping[str, Any]) -> bool:
    """Return whether the method in a profile section continues the shared first chunk."""
    spec = PIPELINE_SPECS.get(str(section.get("pipeline", "")))
    return (section.get("takes") or (spec.takes if spec else "")) != "nothing"


@method_class(name="diffusers_video", continues_start=continues_start, follows_prompts=True, draws_start=True)
@dataclass(kw_only=True)
class DiffusersVideo(ConditioningMixin, ImageVaeSettings):
    """A diffusers pipeline that continues a video clip by clip, or generates one from a prompt.

    Modular pipelines work too, except with `lora` or `offload = "sequential"`. Only the components that `takes` and
    `arguments` need are loaded, each from the subfolder of its name. A pipeline's output may call the video `frames`,
    `videos` or `video`. Generated sound is dropped.

    For the pipelines in `PIPELINE_SPECS`, the settings about frame counts and conditioning have built-in defaults.
    A profile may write `conditioning` for `takes`, and `drop_leading_frames` for `drop`.

    Attributes:
        pipeline: Class name of the pipeline in diffusers. Required, because a weights folder may name a related class.
        weights: Location of the pipeline's folder.
        revision: Branch, tag or commit of "hub:" weights; empty for the default.
        parts: Folders of models, tokenizers and processors outside the weights folder, by component name.
        part_dtypes: Precision of individual components, such as { vae = "float32" }. The others use `dtype`.
        lora: Location of a LoRA's safetensors file or of its folder, or a list of several.
        lora_scale: Scale of all LoRAs, or a list with one scale per LoRA. The default, 1, is the trained strength.
        lora_config_scale: The factor alpha / rank in a trainer's configuration, or a list with one per LoRA. By
            default, it is read from `adapter_config.json` or finetrainers' header. 1 ignores these, as diffusers does.
        lora_part: Component that receives all LoRAs, or a list with one per LoRA: "transformer" (the default) or
            "transformer_2", the low-noise expert of Wan 2.2.
        scheduler: Class name of a diffusers scheduler; empty for the one in the weights folder.
        scheduler_settings: Overrides for the scheduler's configuration.
        guider: Settings of the pipeline's guider, if it has one (HunyuanVideo 1.5).
        takes: Conditioning input of the pipeline: "nothing", "image", "video", "conditions" or "masked_video".
        form: Type of the conditioning frames: "pil", or "tensor" for a pipeline that takes floats.
        context_frames: Maximum number of conditioning frames.
        context_step: The pipeline reads k * context_step + 1 conditioning frames.
        min_context: Minimum number of conditioning frames. If there are fewer, the oldest frame is repeated.
        num_frames: Frames per call; 0 requests all missing frames, rounded up to a supported count.
        frame_step: The pipeline generates k * frame_step + 1 frames.
        drop: Leading output frames to discard as repeats: a number, "context" (the number of conditioning frames) or
            "twice" (twice that number).
        generator: Device of the random generator: "cpu" gives the same noise on every GPU; "device" is for pipelines
            that reject a CPU generator.
        height: Native height in pixels; 0 uses the requested height.
        width: Native width in pixels; 0 uses the requested width.
        size_multiple: Height and width must be multiples of this number.
        names: The pipeline's argument names for the keys frames, given, context, fps and seed. The last three values
            are passed only if they have a name.
        fps: Frame rate passed to the pipeline; 0 uses the requested frame rate.
        native_fps: The model's frame rate, if the pipeline accepts none. Only notes use it.
        prompt_suffix: Text appended to every prompt.
        negative_prompt: Negative prompt; empty for the pipeline's default.
        pad: When to set the padding to black: "once" or "every_chunk".
        unpad: Crop the padding off new frames before resizing them. If false, the padded frame is resized.
        compile: Compile the models' repeated blocks. This fuses attention that would otherwise build the full matrix.
        start_frames: Length of the first chunk, if the pipeline is used in the [first_chunk] section.
        arguments: Additional keyword arguments for the pipeline call.
    """

    pipeline: str = ""
    weights: str = ""
    revision: str = ""
    parts: dict[str, str] = field(default_factory=dict)
    part_dtypes: dict[str, str] = field(default_factory=dict)
    lora: str | Sequence[str] | None = field(default=None, metadata={"added": "0.9.0"})
    lora_scale: float | Sequence[float] | None = field(default=None, metadata={"added": "0.9.0"})
    lora_config_scale: float | Sequence[float] | None = field(default=None, metadata={"added": "0.10.0", "before": 1.0})
    lora_part: str | Sequence[str] | None = field(default=None, metadata={"added": "0.9.0"})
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
    native_fps: float = field(default=0.0, metadata={"affects_frames": False})
    _lora_version: int = 1  # Not a setting: `add_stored_settings` uses it to change the cache key.
    _lora_differences: bool = False  # Likewise.
    _cropped_size: tuple[int, int] | None = field(default=None, init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        super().__post_init__()
        self._loras = parse_loras(self.lora, self.lora_scale, self.lora_part, self.lora_config_scale)
        spec = self.facts
        check_context(self.pipeline, spec)
        if self.num_frames:
            check_frame_count(self.pipeline, self.num_frames, spec)
        check_size(self.pipeline, self.height, self.width, spec)
        if self.fps and "fps" not in spec.names:
            raise ValueError(
                f"fps = {self.fps:g}: {self.pipeline} has no known frame rate argument. Remove fps, or name the "
                'argument with names = { fps = "..." }'
            )

    @classmethod
    def add_stored_settings(cls, settings: Mapping[str, Any]) -> dict[str, Any]:
        """Return the settings with the properties of the LoRA files that change the frames, for the videos' keys.

        These are a configured scale other than 1, a LoRA on HunyuanVideo's final modulation layer, and plain
        differences. Videos that were generated without applying them have other keys, and are not reused. Other LoRAs
        add nothing to a key.
        """
        completed = dict(settings)
        files = try_read_lora_files(settings.get("lora"), settings["weights_dir"])
        if completed.get("lora_config_scale") is None:
            completed.pop("lora_config_scale", None)
            scales = [1.0 if file is None else read_config_scales(file).extreme for file in files]
            if any(scale != 1 for scale in scales):
                completed["lora_config_scale"] = scales[0] if len(set(scales)) == 1 else tuple(scales)
        if any(file is not None and file.has_swapped_outputs for file in files):
            completed["_lora_version"] = 2
        if any(file is not None and has_nonzero_differences(file) for file in files):
            completed["_lora_differences"] = True
        return completed

    @cached_property
    def facts(self) -> PipelineSpec:
        """The pipeline's specification, with the settings applied."""
        names = {spec_field.name for spec_field in fields(PipelineSpec)} - {"drop", "names"}
        overrides = {name: value for name, value in vars(self).items() if name in names and value}
        return resolve_spec(self.pipeline, overrides, self.drop, self.names)

    @property
    def needs_start(self) -> bool:
        return self.facts.takes != "nothing"

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        """Yield the new frames, one item per pipeline call."""
        if self.facts.takes == "nothing":  # Clips are independent, so a prompt change would only add a cut.
            return self._continue_video(replace(request, changes=()), start.frames[:0])
        edit = build_editor(self, start, request.height, request.width)
        if edit is None:  # A subclass's `_continue_video` may lack the third parameter.
            return self._continue_video(request, start.frames)
        return self._continue_video(request, start.frames, edit)

    def get_denoiser(self) -> torch.nn.Module:
        """Return the pipeline's denoising U-Net or transformer, loading it if necessary.

        Of the two experts of Wan 2.2, this is the one for high noise levels.
        """
        components = self._pipeline.components
        for name in ("unet", "transformer", "transformer_2"):
            if components.get(name) is not None:
                return watch_processors(expose_weights(components[name]))
        raise ValueError(f"{self.pipeline} has no unet or transformer. Its components are {', '.join(components)}")

    def draw(self, request: Request) -> InitialChunk:
        """Generate a first chunk of `start_frames` frames. Only text-to-video pipelines support this."""
        if self.facts.takes != "nothing":
            raise ValueError(
                f"{self.pipeline} needs conditioning frames and cannot generate a first chunk: use a text-to-video "
                'pipeline with takes = "nothing"'
            )
        size = self._native_size(request)
        empty = np.empty((0, *size, 3), dtype=np.uint8)
        seed = chunk_seed(request.seed, request.prompt, 0)
        clip = self._generate_chunk(request, SizeRestorer(), request.prompt, empty, seed, self.start_frames)
        frames = clip[: self.start_frames]
        if len(frames) < self.start_frames:
            raise ValueError(
                f"{self.pipeline} generated {len(frames)} frames, but the first chunk needs {self.start_frames}: "
                "increase num_frames"
            )
        scale = min(size[0] / request.height, size[1] / request.width)
        base = unletterbox(frames, round(request.height * scale), round(request.width * scale), crop=self.unpad)
        return InitialChunk(unletterbox(frames, request.height, request.width, crop=self.unpad), base)

    def _continue_video(
        self, request: Request, initial_frames: Frames, edit: ConditioningEditor | None = None
    ) -> Iterator[Frames]:
        restorer = SizeRestorer()

        def generate_chunk(prompt: str, history: Frames, seed: int, num_missing: int) -> Frames:
            if edit is not None:
                history = edit(select_context(history, self.facts.context_frames, self.facts.context_step, least=1))
            return self._generate_chunk(request, restorer, prompt, history, seed, num_missing)

        size = self._native_size(request)
        keep = self.facts.context_frames if len(initial_frames) else 0
        return continue_video(generate_chunk, request, initial_frames, size, keep=keep, pad=self.pad, unpad=self.unpad)

    def check_resolution(self, height: int, width: int) -> None:
        """Raise ValueError if the pipeline cannot generate a video of this resolution. Planning calls this."""
        check_size(self.pipeline, self.height or height, self.width or width, self.facts)

    def get_native_format(self, height: int, width: int) -> NativeFormat:
        """Return the pipeline's own format in a video of this resolution."""
        argument = self.arguments.get(self.facts.names.get("fps", ""))
        fps = float(argument) if isinstance(argument, int | float) else self.fps or self.native_fps
        if self.needs_start and self._cropped_size is None:
            return NativeFormat(fps=fps)
        size = self._cropped_size or (self.height or height, self.width or width)
        return NativeFormat(*size, fps, cropped_fraction(size, (height, width)) if self.unpad else 0.0)

    def _native_size(self, request: Request) -> tuple[int, int]:
        self.check_resolution(request.height, request.width)
        return self.height or request.height, self.width or request.width

    def _generate_chunk(
        self, request: Request, restorer: SizeRestorer, prompt: str, history: Frames, seed: int, num_missing: int
    ) -> Frames:
        """Call the pipeline once and return its new frames [n, h, w, 3], with n >= 1."""
        import torch

        spec = self.facts
        height, width = history.shape[1:3]
        context = history
        if spec.takes != "nothing":
            context = select_context(history, spec.context_frames, spec.context_step, spec.min_context)
        repeated = len(context) if spec.drop in ("context", "twice") else int(spec.drop)
        num_needed = max(num_missing + repeated, spec.least_frames)
        num_needed = min(num_needed, spec.most_frames or num_needed)
        num_frames = self.num_frames or nearest_valid_counts(num_needed, spec.frame_step, spec.frame_offset)[1]
        arguments = self._build_arguments(request, prompt, context, seed, num_frames)
        pipeline = self._pipeline
        with quiet_libraries(), forked_rng(seed, self.device):
            output = read_video(self.pipeline, pipeline(**arguments))
        drop = 2 * repeated if spec.drop == "twice" else repeated
        expected_size = (height, width) if "height" in arguments else output.shape[1:3]
        check_output(self.pipeline, output, expected_size, drop)
        video = torch.from_numpy(np.ascontiguousarray(output[drop:])).permute(0, 3, 1, 2)
        frames = restorer.restore(to_frames(video), history)
        self._cropped_size = None if restorer.keeps_whole_picture else output.shape[1:3]
        return frames

    def _build_arguments(
        self, request: Request, prompt: str, context: Frames, seed: int, num_frames: int
    ) -> dict[str, Any]:
        """Return the keyword arguments of one pipeline call."""
        spec = self.facts
        valid = self._parameters
        height, width = context.shape[1:3]
        standard = {
            "prompt": prompt + self.prompt_suffix,
            "negative_prompt": self.negative_prompt or None,
            "height": height,
            "width": width,
            spec.names.get("frames", "num_frames"): num_frames,
            "generator": seeded_generator(seed, "cpu" if spec.generator == "cpu" else self.device),
            "output_type": "np",
        }
        arguments = {name: value for name, value in standard.items() if name in valid and value is not None}
        fps = self.fps or request.fps
        fps = int(fps) if fps == int(fps) else fps
        for key, value in (("fps", fps), ("context", len(context)), ("seed", seed % SEED_LIMIT)):
            if name := spec.names.get(key):
                arguments[name] = value
        conditioning = conditioning_arguments(
            self.pipeline, spec.takes, spec.form, spec.names.get("given", ""), context, num_frames
        )
        return arguments | conditioning | self.arguments

    @cached_property
    @loading_weights()  # Importing the pipeline class for the first time counts as loading.
    def _parameters(self) -> frozenset[str]:
        """Names of the pipeline's call arguments. The first access checks the settings against them."""
        return check_arguments(self.pipeline, self.facts, self.arguments, bool(self.negative_prompt))

    @cached_property
    @loading_weights()
    @patch_helios_schedulers()
    def _pipeline(self) -> Any:
        cls = find_pipeline_class(self.pipeline)
        folder = resolve_weights(self.weights, self.weights_dir, self.revision, replaced=self.parts)
        part_folders = {
            name: resolve_weights(location, self.weights_dir, replaced=()) for name, location in self.parts.items()
        }
        for name, path in part_folders.items():
            check_part_folder(name, path)
        load = self._load_modular if is_modular(cls) else self._load_standard
        pipeline = load(cls, folder, part_folders)
        check_tokenizers(pipeline.components)
        use_scheduler(pipeline, self.scheduler, self.scheduler_settings)
        if self.guider:
            pipeline.guider = pipeline.guider.new(**self.guider)
        limit_vae_memory(pipeline.vae, self)
        patch_safety_checker(pipeline.components.get("safety_checker"))
        if is_modular(cls) and self.offload == "model":
            offload_models(pipeline, self.device)
        else:
            move_to_device(pipeline, self)
        if self.compile:
            compile_blocks(pipeline)
        hook_vae_encode(pipeline.vae)
        return pipeline

    def _load_standard(self, cls: Any, folder: Path, part_folders: Mapping[str, Path]) -> Any:
        from baselines.adapters.diffusers_pipeline.lora.loading import load_loras, prepare_loras

        loras = prepare_loras(cls, self._loras, folder, part_folders, self.weights_dir) if self._loras else []
        parts = {name: load_part(cls, name, path, self._part_settings(name)) for name, path in part_folders.items()}
        pipeline = load_pipeline(cls, folder, self, parts, self.part_dtypes)
        if loras:
            load_loras(pipeline, loras)
        return pipeline

    def _load_modular(self, cls: Any, folder: Path, part_folders: Mapping[str, Path]) -> Any:
        if self._loras:
            raise ValueError(describe_missing_lora_loader(cls))
        check_offload_support(self.pipeline, self.offload)
        blocks = select_blocks(cls, list_inputs(self.facts, self.arguments, bool(self.negative_prompt)))
        return load_modular_pipeline(cls, blocks, folder, part_folders, self._part_settings)

    def _part_settings(self, name: str) -> PipelineSettings:
        return PipelineSettings(dtype=self.part_dtypes.get(name, self.dtype), variant=self.variant)


def count_pipeline_frames(adapter: DiffusersVideo) -> int:
    """Return the new frames of a call without conditioning, or 0 if one call generates the whole video."""
    spec = adapter.facts
    argument = adapter.arguments.get(spec.names.get("frames", "num_frames"))
    num_frames = argument if isinstance(argument, int) else adapter.num_frames or spec.most_frames
    drop = spec.drop if isinstance(spec.drop, int) else 0
    return num_frames - drop if num_frames else 0
