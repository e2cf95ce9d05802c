"""Shared code for diffusers pipelines: settings, loading, device placement, text encoding and random generators.

Pretrained and toy weights are both loaded by `load_pipeline`, so only their folder differs. Nothing in this module
downloads anything. The progress bars and warnings of diffusers and transformers are disabled only during our calls.
"""

from __future__ import annotations

import inspect
import json
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from difflib import get_close_matches
from functools import cache
from pathlib import Path
from types import MethodType
from typing import TYPE_CHECKING, Any, cast

from generators.frames import require_finite_decoding
from generators.load_times import loading_weights, timed_imports
from generators.loading_memory import loading_from
from generators.missing_keys import require_all_keys
from generators.weights import MissingWeightsError
from generators.weights.integrity import WEIGHT_EXTENSIONS
from generators.weights.quantization import check_quantization

if TYPE_CHECKING:
    import torch
    from tokenizers import NormalizedString

DTYPES = ("float32", "float16", "bfloat16")
OFFLOADS = ("none", "model", "sequential")
TEXT_FILLS = ("zero", "tokenizer")
"""Options for tokenizing prompts: as open_clip does, which pads with 0, or with the tokenizer beside the weights."""
CLIP_VOCABULARY_SIZE = 49408
"""The vocabulary of every pretrained CLIP text encoder. The toy models have a small one of their own."""


@dataclass(kw_only=True)
class PipelineSettings:
    """Device, precision and weight-loading settings of a pipeline.

    Attributes:
        device: "cpu", "cuda" or "cuda:N".
        dtype: one of `DTYPES`.
        weights_dir: folder with "hub:" weights, for machines without a Hub cache; empty to use the cache.
        variant: file variant of the checkpoint, such as "fp16"; empty for plain file names.
        offload: CPU offloading. "none" disables it, "model" keeps one model at a time on the GPU, and "sequential" one
            layer at a time. Methods with large activations then also run their guidance branches in turn.
    """

    device: str = "cpu"
    dtype: str = "float32"
    weights_dir: str = ""
    variant: str = ""
    offload: str = "none"

    def __post_init__(self) -> None:
        check_option("dtype", self.dtype, DTYPES)
        check_offload(self.offload, self.device)


@dataclass(kw_only=True)
class ImageVaeSettings(PipelineSettings):
    """Settings of pipelines that use Stable Diffusion's image VAE, which can trade speed for memory.

    Attributes:
        vae_slicing: encode and decode one frame at a time.
        vae_tiling: encode and decode each frame in tiles. The tile borders can be visible.
    """

    vae_slicing: bool = False
    vae_tiling: bool = False


def check_offload(offload: str, device: str) -> None:
    """Raise ValueError unless `offload` is one of `OFFLOADS` and is possible on `device`."""
    check_option("offload", offload, OFFLOADS)
    if offload != "none" and device == "cpu":
        raise ValueError(f'offload = "{offload}" moves models between the CPU and a GPU: set device = "cuda"')


def check_sides(size: tuple[int, int], multiple: int) -> None:
    """Raise ValueError unless the height and the width are multiples of `multiple`."""
    if any(side % multiple for side in size):
        raise ValueError(
            f"cannot generate {size[0]} x {size[1]} pixels: set a height and width that are multiples of {multiple}"
        )


def check_steps(name: str, steps: int) -> None:
    """Raise ValueError unless the setting `name`, a number of denoising steps, is at least 1."""
    if steps < 1:
        raise ValueError(f"{name} = {steps}: the number of steps must be at least 1")


def check_option(name: str, value: str, options: tuple[str, ...]) -> None:
    """Raise ValueError unless `value` is one of `options`. The message names the setting and lists the options."""
    if value not in options:
        raise ValueError(f'{name} = "{value}" is not one of {", ".join(repr(option) for option in options)}')


def torch_dtype(name: str) -> torch.dtype:
    """Return the torch dtype for a name in `DTYPES`."""
    import torch

    dtype = getattr(torch, name, None)
    if not isinstance(dtype, torch.dtype):
        raise ValueError(describe_unknown_dtype(name))
    return dtype


def describe_unknown_dtype(name: str) -> str:
    """Return the message for a precision in which no model can run."""
    return f'"{name}" is not a supported precision. Use one of {", ".join(DTYPES)}. To save GPU memory, set offload'


def describe_single_file(location: str) -> str:
    """Return a message if a location names one file of weights instead of a folder, or else "". It need not exist."""
    is_repository = location.startswith("hub:") and location.count("/") == 1
    is_folder = Path(os.path.expanduser(location)).is_dir()  # noqa: PTH111 - as in `resolve_weights`
    if is_repository or is_folder or not location.lower().endswith((*WEIGHT_EXTENSIONS, ".gguf", ".sft")):
        return ""
    return (
        f"{location} is a single file, but a folder is needed, as save_pretrained writes it. GGUF and other "
        "single-file checkpoints are not supported"
    )


def check_part_folder(name: str, folder: Path) -> None:
    """Raise ValueError if the location of a pipeline's component is one file of weights."""
    if problem := describe_single_file(str(folder)):
        raise ValueError(f"parts.{name}: {problem}")


@contextmanager
def quiet_libraries() -> Iterator[None]:
    """Disable the warnings and progress bars of diffusers and transformers inside the block.

    Errors are still logged. The benchmark shows its own progress, and the warnings (about deprecated pipelines or
    truncated prompts) would be repeated for every chunk.
    """
    with ExitStack() as restore:
        for log in _logging_modules():
            restore.callback(log.set_verbosity, log.get_verbosity())
            log.set_verbosity_error()
            if log.is_progress_bar_enabled():
                restore.callback(log.enable_progress_bar)
                log.disable_progress_bar()
        yield


@cache
@loading_weights()
def _logging_modules() -> tuple[Any, Any]:
    """Return the logging modules of diffusers and transformers. Their slow first import counts as loading time."""
    from diffusers.utils import logging as diffusers_logging
    from transformers.utils import logging as transformers_logging

    return diffusers_logging, transformers_logging


def load_pipeline(
    pipeline_class: Any,
    folder: Path,
    settings: PipelineSettings,
    components: Mapping[str, object] | None = None,
    part_dtypes: Mapping[str, str] | None = None,
) -> Any:
    """Load a diffusers pipeline from a local folder, in the configured precision and without log output.

    A call of the pipeline raises ValueError if it decodes NaN or infinite values.

    Args:
        folder: a folder with a model_index.json. Only safetensors files are read.
        components: components that replace or complete those in the folder.
        part_dtypes: precision by component name, for components that do not use `settings.dtype`.

    Raises:
        MissingWeightsError: the folder is not a pipeline folder, or one of its models has missing tensors.
        ValueError: a model has quantized weights that would load wrongly.
    """
    precisions = {name: torch_dtype(dtype) for name, dtype in (part_dtypes or {}).items()}
    if not (folder / "model_index.json").is_file():
        raise MissingWeightsError(
            f"{folder} has no model_index.json, so it is not a pipeline folder. Download the whole repository, or set "
            f"the method's weights to the folder that contains that file"
        )
    for name in inspect.signature(pipeline_class).parameters:
        if name not in (components or {}):
            check_quantization(folder / name, settings.variant)
    with quiet_libraries(), require_all_keys(folder), loading_from(folder):
        pipeline = pipeline_class.from_pretrained(
            folder,
            dtype={**precisions, "default": torch_dtype(settings.dtype)} if precisions else torch_dtype(settings.dtype),
            variant=settings.variant or None,
            use_safetensors=True,
            local_files_only=True,
            **(components or {}),
        )
    pipeline.set_progress_bar_config(disable=True)
    require_finite_decoding(getattr(pipeline, "vae", None))
    return pipeline


def load_network(network_class: Any, folder: Path, settings: PipelineSettings) -> Any:
    """Load one model from a folder that contains a config.json and safetensors files.

    `settings.variant` is used only if the folder has that variant, because add-on models are often published as a
    single file.
    """
    if not (folder / "config.json").is_file():
        raise MissingWeightsError(f"{folder} has no config.json, so it is not a model folder. Download it again")
    variant = settings.variant if any(folder.glob(f"*.{settings.variant}.*")) else ""
    check_quantization(folder, variant)
    with quiet_libraries(), require_all_keys(folder), loading_from(folder):
        return network_class.from_pretrained(
            folder,
            dtype=torch_dtype(settings.dtype),
            variant=variant or None,
            use_safetensors=True,
            local_files_only=True,
        )


def load_part(pipeline_class: Any, name: str, folder: Path, settings: PipelineSettings) -> Any:
    """Load one pipeline component (a model, tokenizer or processor) from a separate folder.

    A model's class is taken from its configuration. If that class is unknown, for example because it was renamed, or if
    the component is not a model, the class in the pipeline's signature is used.
    """
    annotation = _read_annotation(pipeline_class, name)
    check_part_folder(name, folder)
    if not (folder / "config.json").is_file() and isinstance(annotation, type):
        with quiet_libraries():
            return annotation.from_pretrained(folder, local_files_only=True)  # type: ignore[attr-defined]
    return load_network(_network_class(folder, name, annotation), folder, settings)


def build_empty_network(pipeline_class: Any, name: str, folder: Path) -> Any:
    """Build a pipeline's diffusers model from the configuration in its folder, with parameters that hold no data."""
    from accelerate import init_empty_weights

    if not (folder / "config.json").is_file():
        raise MissingWeightsError(f"{folder} has no config.json. Check that weights names a complete pipeline folder")
    network_class = _network_class(folder, name, _read_annotation(pipeline_class, name))
    with quiet_libraries(), init_empty_weights():
        return network_class.from_config(network_class.load_config(folder))


def _read_annotation(pipeline_class: Any, name: str) -> Any:
    """Return the type of a component in a pipeline's signature."""
    parameters = inspect.signature(pipeline_class).parameters
    if name not in parameters:
        raise ValueError(
            f"parts.{name}: {pipeline_class.__name__} has no such component. Available: {', '.join(parameters)}"
        )
    return parameters[name].annotation


def _network_class(folder: Path, name: str, expected: object) -> Any:
    """Return the diffusers or transformers class named in a model's configuration, or `expected` if it is unknown."""
    import diffusers
    import transformers

    if not (folder / "config.json").is_file():
        raise MissingWeightsError(f"parts.{name}: {folder} has no config.json, so it is not a model folder")
    config = json.loads((folder / "config.json").read_text(encoding="utf-8"))
    class_name = str(config.get("_class_name") or (config.get("architectures") or [""])[0])
    model_class = getattr(diffusers if "_class_name" in config else transformers, class_name, None)
    if not isinstance(model_class, type):
        model_class = expected
    if not isinstance(model_class, type):
        raise MissingWeightsError(
            f"parts.{name}: {folder} contains an unknown model class ({class_name or 'no name given'}). Download the "
            f"folder again, or update diffusers and transformers"
        )
    return model_class


def move_to_device(pipeline: Any, settings: PipelineSettings) -> None:
    """Move a pipeline to its device, or enable the CPU offloading that the settings ask for."""
    if settings.offload == "model":
        pipeline.enable_model_cpu_offload(device=settings.device)
    elif settings.offload == "sequential":
        components = getattr(pipeline, "components", {})  # A user's pipeline need not come from diffusers.
        if resident := [name for name, part in components.items() if _bypasses_offload_hooks(part)]:
            pipeline._exclude_from_cpu_offload = [*getattr(pipeline, "_exclude_from_cpu_offload", ()), *resident]
        pipeline.enable_sequential_cpu_offload(device=settings.device)
    else:
        pipeline.to(settings.device)


def _bypasses_offload_hooks(part: object) -> bool:
    """Return whether a component reads a layer's weights without calling the layer, so that no hook loads them.

    `nn.MultiheadAttention` does this with its output projection. SigLIP's image encoder contains one.
    """
    from torch import nn

    return isinstance(part, nn.Module) and any(isinstance(layer, nn.MultiheadAttention) for layer in part.modules())


def hook_vae_encode(vae: Any) -> None:
    """Make an offloaded VAE move to the GPU when a pipeline calls its private `_encode` method.

    diffusers hooks only `encode` and `decode`, and AnyFlow's pipelines call neither for their conditioning frames. A
    VAE without `_encode` is left unchanged.
    """
    from diffusers.utils.accelerate_utils import apply_forward_hook

    encode = getattr(type(vae), "_encode", None)
    if encode is not None:
        vae._encode = MethodType(apply_forward_hook(encode), vae)


def patch_safety_checker(checker: Any) -> None:
    """Patch NVIDIA's safety checker, which its pipelines require, so that diffusers can move it between devices.

    diffusers treats the checker from cosmos_guardrail 0.3 as a model, but its `to` returns None and its `device`
    raises. That package is optional, so the class is recognized by name. Any other object is left unchanged.
    """
    original_class = type(checker)
    if original_class.__name__ != "CosmosSafetyChecker":
        return

    def to(self: Any, *arguments: Any, **options: Any) -> Any:
        original_class.to(self, *arguments, **options)
        return self

    def device(self: Any) -> torch.device:
        first_device: torch.device = next(value.device for network in self.nn_models for value in network.parameters())
        return first_device

    checker.__class__ = type(
        f"Movable{original_class.__name__}", (original_class,), {"to": to, "device": property(device)}
    )


def compile_blocks(pipeline: Any) -> None:
    """Compile the repeated blocks of a pipeline's models, once per block type. The first call then takes minutes."""
    networks = [part for part in pipeline.components.values() if getattr(part, "_repeated_blocks", None)]
    if not networks:
        raise ValueError(f"compile = true: no model in {type(pipeline).__name__} can be compiled block by block")
    for network in networks:
        network.compile_repeated_blocks()


def limit_vae_memory(vae: Any, settings: ImageVaeSettings) -> None:
    """Enable slicing or tiling of an image VAE according to the settings."""
    if settings.vae_slicing:
        vae.enable_slicing()
    if settings.vae_tiling:
        vae.enable_tiling()


def use_scheduler(
    pipeline: Any,
    name: str,
    overrides: Mapping[str, object] | None = None,
    where_known: Mapping[str, object] | None = None,
) -> None:
    """Replace a pipeline's scheduler, keeping the noise schedule that the checkpoint was trained with.

    Args:
        name: class name of a diffusers scheduler; empty to keep the checkpoint's class.
        overrides: scheduler settings to change. An unknown setting is an error.
        where_known: scheduler settings to change only if this scheduler has them.
    """
    if not name and not overrides:
        return
    scheduler_class = find_scheduler_class(name or type(pipeline.scheduler), overrides or {})
    parameters = inspect.signature(scheduler_class).parameters
    known = {entry: value for entry, value in (where_known or {}).items() if entry in parameters}
    with quiet_libraries():
        pipeline.scheduler = scheduler_class.from_config(pipeline.scheduler.config, **known | dict(overrides or {}))


def find_scheduler_class(scheduler: str | type, settings: Mapping[str, object]) -> Any:
    """Return a scheduler's class, or the one of this name in diffusers. Raise ValueError if it lacks a setting."""
    import diffusers

    scheduler_class = getattr(diffusers, scheduler, None) if isinstance(scheduler, str) else scheduler
    if not (isinstance(scheduler_class, type) and issubclass(scheduler_class, diffusers.SchedulerMixin)):
        raise ValueError(
            f"scheduler = {scheduler!r} is not a scheduler in diffusers {diffusers.__version__}. Use a class name from "
            "its documentation, such as 'DDIMScheduler'"
        )
    parameters = inspect.signature(scheduler_class).parameters
    for entry in settings:
        if entry not in parameters:
            suggestions = ", ".join(get_close_matches(entry, parameters)) or ", ".join(parameters)
            raise ValueError(
                f"unknown scheduler setting {entry!r} for {scheduler_class.__name__}. Possible settings: {suggestions}"
            )
    return scheduler_class


class _FtfyNormalizer:
    """A normalizer for the `tokenizers` library that repairs text with ftfy and converts it to lowercase."""

    def normalize(self, text: NormalizedString) -> None:
        from ftfy import fix_text
        from tokenizers import Regex

        text.replace(Regex(r"[\s\S]+"), fix_text(text.normalized).lower())


def clean_prompts_with_ftfy(tokenizer: Any) -> None:
    """Make a pretrained CLIP tokenizer repair curly quotes, ligatures and HTML entities, as in transformers 4.

    Cleaning the prompt beforehand would give other ids, because the tokenizer first splits it at special tokens, and
    ModelScope's "!" is one. A toy tokenizer is left unchanged.

    Source: transformers 4.39.3, which StreamingT2V requires, `CLIPTokenizer._tokenize`.
    """
    from tokenizers.normalizers import Normalizer

    if tokenizer.vocab_size == CLIP_VOCABULARY_SIZE:
        tokenizer.backend_tokenizer.normalizer = Normalizer.custom(_FtfyNormalizer())


def clip_token_ids(tokenizer: Any, texts: Sequence[str], fill: str, length: int = 0) -> torch.Tensor:
    """Return the token ids [N, L] of `texts`, truncated or padded to `length` (by default the tokenizer's maximum).

    No attention mask is returned. CLIP's text encoder and the models conditioned on it attend to every position, so the
    padding token affects the result. A converted tokenizer may pad with a different token than the encoder was trained
    with. `fill`, one of `TEXT_FILLS`, selects the token.

    With "zero", open_clip itself tokenizes for a pretrained encoder. A converted tokenizer would read "!" as padding.

    Source: `open_clip.tokenize` in the text encoders of VGen, DynamiCrafter, FreeNoise and StreamingT2V's refiner.
    """
    length = length or tokenizer.model_max_length
    if fill == "zero" and tokenizer.vocab_size == CLIP_VOCABULARY_SIZE:
        with timed_imports():
            import open_clip

        return cast("torch.Tensor", open_clip.tokenize(list(texts), length))
    clean_prompts_with_ftfy(tokenizer)
    encoded = tokenizer(list(texts), padding="max_length", max_length=length, truncation=True, return_tensors="pt")
    ids: torch.Tensor = encoded.input_ids
    return ids.masked_fill(encoded.attention_mask == 0, 0) if fill == "zero" else ids


def encode_text(
    tokenizer: Any,
    text_encoder: Any,
    texts: Sequence[str],
    device: str | torch.device,
    fill: str = "tokenizer",
    *,
    penultimate: bool = False,
) -> torch.Tensor:
    """Return CLIP's last hidden states [N, L, C] for `texts`, padded or truncated to the encoder's length.

    Args:
        device: the device that the encoder runs on. An offloaded encoder is on another device until it is called.
        penultimate: return the hidden states of the second-to-last layer, after the final layer norm. Models
            conditioned on OpenCLIP-H were trained on these. The pipelines' `clip_skip` cannot be used, because it reads
            an attribute that transformers removed in 5.6.

    Source: ali-vilab/VGen, tools/modules/clip_embedder.py (layer "penultimate").
    """
    import torch

    ids = clip_token_ids(tokenizer, texts, fill, text_encoder.config.max_position_embeddings)
    with torch.no_grad():
        output = text_encoder(ids.to(device), output_hidden_states=penultimate)
        tokens: torch.Tensor = output.last_hidden_state
        if penultimate:
            tokens = text_encoder.final_layer_norm(output.hidden_states[-2])
    return tokens


def encode_penultimate(
    tokenizer: Any, text_encoder: Any, texts: Sequence[str], device: str, fill: str = "tokenizer"
) -> torch.Tensor:
    """Return CLIP's hidden states [N, L, C] of the second-to-last layer. See `encode_text`."""
    return encode_text(tokenizer, text_encoder, texts, device, fill, penultimate=True)


def cpu_generator(seed: int) -> torch.Generator:
    """Return a seeded CPU generator, so that the noise does not depend on the device, call order or batch size."""
    return seeded_generator(seed, "cpu")


def seeded_generator(seed: int, device: str) -> torch.Generator:
    """Return a seeded generator on `device`."""
    import torch

    return torch.Generator(device).manual_seed(seed)


@contextmanager
def forked_rng(seed: int, device: str) -> Iterator[None]:
    """Seed torch's global generators inside the block, and restore their state afterward.

    This is needed where a diffusers pipeline samples from a VAE posterior without accepting a generator.
    """
    import torch

    cuda = [torch.device(device)] if device.startswith("cuda") else []
    with torch.random.fork_rng(devices=cuda):
        torch.manual_seed(seed)
        yield
