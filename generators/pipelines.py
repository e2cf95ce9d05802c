"""Shared code for diffusers pipelines: settings, loading, device placement, text encoding, noise.

Released and miniature weights go through `load_pipeline`, so that only the folder differs between them. Nothing here
touches the network, and diffusers' and transformers' bars and notices are off only while a call of ours runs.
"""

from __future__ import annotations

import inspect
import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from difflib import get_close_matches
from functools import cache
from pathlib import Path
from types import MethodType
from typing import TYPE_CHECKING, Any

from generators.load_times import loading_weights
from generators.missing_keys import require_all_keys
from generators.weights import MissingWeightsError

if TYPE_CHECKING:
    import torch

__all__ = [
    "DTYPES",
    "OFFLOADS",
    "TEXT_FILLS",
    "ImageVaeSettings",
    "PipelineSettings",
    "check_option",
    "check_sides",
    "check_steps",
    "clip_token_ids",
    "compile_blocks",
    "cpu_generator",
    "encode_penultimate",
    "encode_text",
    "forked_rng",
    "hook_vae_encode",
    "limit_vae_memory",
    "load_network",
    "load_part",
    "load_pipeline",
    "move_to_device",
    "patch_safety_checker",
    "quicken",
    "quiet_libraries",
    "seeded_generator",
    "torch_dtype",
    "use_scheduler",
]

DTYPES = ("float32", "float16", "bfloat16")
OFFLOADS = ("none", "model", "sequential")
TEXT_FILLS = ("zero", "tokenizer")
"""Padding of short prompts: token 0, as in open_clip, or the tokenizer's own padding token."""


@dataclass(kw_only=True)
class PipelineSettings:
    """Where and how a pipeline runs.

    Attributes:
        device: "cpu", "cuda" or "cuda:N".
        dtype: one of `DTYPES`.
        weights_dir: folder that holds "hub:" weights on machines without a hub cache; empty for the cache.
        variant: file variant of the checkpoint, such as "fp16"; empty for plain file names.
        offload: "none"; "model" keeps one network at a time on the GPU; "sequential" one layer at a time.
    """

    device: str = "cpu"
    dtype: str = "float32"
    weights_dir: str = ""
    variant: str = ""
    offload: str = "none"

    def __post_init__(self) -> None:
        check_option("dtype", self.dtype, DTYPES)
        check_option("offload", self.offload, OFFLOADS)
        if self.offload != "none" and self.device == "cpu":
            raise ValueError(f'offload = "{self.offload}" moves networks between CPU and GPU: set device = "cuda"')


@dataclass(kw_only=True)
class ImageVaeSettings(PipelineSettings):
    """Settings of pipelines that decode with Stable Diffusion's image autoencoder, which can trade time for memory.

    Attributes:
        vae_slicing: encode and decode one frame at a time.
        vae_tiling: encode and decode a frame in tiles; seams between tiles can show.
    """

    vae_slicing: bool = False
    vae_tiling: bool = False


def check_sides(size: tuple[int, int], multiple: int) -> None:
    """Raises ValueError unless height and width are multiples of a number."""
    if any(side % multiple for side in size):
        raise ValueError(f"{size[0]} x {size[1]} pixels: set a height and width that are multiples of {multiple}")


def check_steps(name: str, steps: int) -> None:
    """Raises ValueError unless a number of solver steps is 1 or more."""
    if steps < 1:
        raise ValueError(f"{name} = {steps}: a solver takes 1 step or more")


def check_option(name: str, value: str, options: tuple[str, ...]) -> None:
    """Raises ValueError, naming the setting and its options, unless `value` is one of them."""
    if value not in options:
        raise ValueError(f'{name} = "{value}" is not one of {", ".join(repr(option) for option in options)}')


def torch_dtype(name: str) -> torch.dtype:
    """Returns torch's dtype for one of `DTYPES`."""
    import torch

    dtype: torch.dtype = getattr(torch, name)
    return dtype


@contextmanager
def quiet_libraries() -> Iterator[None]:
    """Silences diffusers' and transformers' notices and bars inside the block and restores them afterwards.

    Errors still show. The harness draws its own progress, and the notices (deprecated pipelines, truncated prompts)
    would be repeated for every chunk.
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
    """Returns diffusers' and transformers' settings of notices; the first import takes seconds, as loading does."""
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
    """Returns the diffusers pipeline stored in a folder with a model_index.json, quiet, in the wanted precision.

    Args:
        folder: where it lies; only safetensors are read.
        components: parts that replace those in the folder, or that it does not have.
        part_dtypes: precision of single parts by name, where it differs from the settings.

    Raises:
        MissingWeightsError: the folder is no pipeline folder, or a network of it lacks tensors.
    """
    precisions = {name: torch_dtype(dtype) for name, dtype in (part_dtypes or {}).items()}
    if not (folder / "model_index.json").is_file():
        raise MissingWeightsError(
            f"{folder} holds no model_index.json, so it is not a pipeline folder: fetch the whole repository, or point "
            "the method's weights setting at the folder that holds that file"
        )
    with quiet_libraries(), require_all_keys(folder):
        pipeline = pipeline_class.from_pretrained(
            folder,
            dtype={**precisions, "default": torch_dtype(settings.dtype)} if precisions else torch_dtype(settings.dtype),
            variant=settings.variant or None,
            use_safetensors=True,
            local_files_only=True,
            **(components or {}),
        )
    pipeline.set_progress_bar_config(disable=True)
    return pipeline


def load_network(network_class: Any, folder: Path, settings: PipelineSettings) -> Any:
    """Returns one network of a pipeline, stored in a folder of its own (config.json and safetensors).

    The settings' file variant is used where the folder has it: authors of add-on networks often publish one file only.
    """
    if not (folder / "config.json").is_file():
        raise MissingWeightsError(f"{folder} holds no config.json, so it is not a network's folder: fetch it again")
    variant = settings.variant if any(folder.glob(f"*.{settings.variant}.*")) else ""
    with quiet_libraries(), require_all_keys(folder):
        return network_class.from_pretrained(
            folder,
            dtype=torch_dtype(settings.dtype),
            variant=variant or None,
            use_safetensors=True,
            local_files_only=True,
        )


def quicken(settings: PipelineSettings, *parts: object) -> None:
    """Does nothing: plugins of release 0.2.0 call it to make networks faster, which never changed a frame."""


def load_part(pipeline_class: Any, name: str, folder: Path, settings: PipelineSettings) -> Any:
    """Returns one part of a pipeline (network, tokenizer, processor) that is stored in a folder of its own.

    A network's configuration names its class; where that is unknown, as after a renaming, and for any other part it is
    the class that the pipeline expects.
    """
    expected = inspect.signature(pipeline_class).parameters
    if name not in expected:
        raise ValueError(f"parts.{name}: {pipeline_class.__name__} has no such part; there are {', '.join(expected)}")
    wanted = expected[name].annotation
    if not (folder / "config.json").is_file() and isinstance(wanted, type):
        with quiet_libraries():
            return wanted.from_pretrained(folder, local_files_only=True)  # type: ignore[attr-defined]
    return load_network(_network_class(folder, name, wanted), folder, settings)


def _network_class(folder: Path, name: str, expected: object) -> Any:
    """Returns the class that the configuration of a network names, in diffusers or in transformers, or the expected."""
    import diffusers
    import transformers

    if not (folder / "config.json").is_file():
        raise MissingWeightsError(f"parts.{name}: {folder} holds no config.json, so it is not a network's folder")
    config = json.loads((folder / "config.json").read_text(encoding="utf-8"))
    wanted = str(config.get("_class_name") or (config.get("architectures") or [""])[0])
    found = getattr(diffusers if "_class_name" in config else transformers, wanted, None)
    if not isinstance(found, type):
        found = expected
    if not isinstance(found, type):
        raise MissingWeightsError(
            f"parts.{name}: {folder} holds a {wanted or 'network without a name'}, which is not known here: fetch the "
            "folder again, or update diffusers and transformers"
        )
    return found


def move_to_device(pipeline: Any, settings: PipelineSettings) -> None:
    """Moves a pipeline to its device, or lets diffusers move its parts there and back as they are needed."""
    if settings.offload == "model":
        pipeline.enable_model_cpu_offload(device=settings.device)
    elif settings.offload == "sequential":
        pipeline.enable_sequential_cpu_offload(device=settings.device)
    else:
        pipeline.to(settings.device)


def hook_vae_encode(vae: Any) -> None:
    """Makes an offloaded autoencoder move to the GPU also for a pipeline that calls its inner `_encode`.

    diffusers moves it there for `encode` and `decode` alone, and AnyFlow's pipelines call neither for the frames they
    are given. Autoencoders of images have no such method.
    """
    from diffusers.utils.accelerate_utils import apply_forward_hook

    encode = getattr(type(vae), "_encode", None)
    if encode is not None:
        vae._encode = MethodType(apply_forward_hook(encode), vae)


def patch_safety_checker(checker: Any) -> None:
    """Lets diffusers move NVIDIA's safety checker, without which its pipelines do not run, between CPU and GPU.

    The checker of the package cosmos_guardrail (0.3) is a network to diffusers, but its `to` returns nothing and its
    `device` fails. The package is optional, so it is known by name; anything else stays as it is.
    """
    released = type(checker)
    if released.__name__ != "CosmosSafetyChecker":
        return

    def to(self: Any, *arguments: Any, **options: Any) -> Any:
        released.to(self, *arguments, **options)
        return self

    def device(self: Any) -> torch.device:
        place: torch.device = next(value.device for network in self.nn_models for value in network.parameters())
        return place

    checker.__class__ = type(f"Movable{released.__name__}", (released,), {"to": to, "device": property(device)})


def compile_blocks(pipeline: Any) -> None:
    """Compiles the blocks that a pipeline's networks repeat, each kind once; the first call then takes minutes."""
    networks = [part for part in pipeline.components.values() if getattr(part, "_repeated_blocks", None)]
    if not networks:
        raise ValueError(f"compile = true: no network of {type(pipeline).__name__} can be compiled block by block")
    for network in networks:
        network.compile_repeated_blocks()


def limit_vae_memory(vae: Any, settings: ImageVaeSettings) -> None:
    """Makes an image autoencoder work on slices or tiles, as the settings say."""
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
    """Gives a pipeline another solver for the noise schedule its checkpoint was trained with.

    Args:
        name: a solver's class name in diffusers; empty keeps the checkpoint's own.
        overrides: entries of the scheduler's configuration to change.
        where_known: likewise entries that not every solver has.
    """
    if not name and not overrides:
        return
    import diffusers

    solver: Any = getattr(diffusers, name, None) if name else type(pipeline.scheduler)
    known_solver = isinstance(solver, type) and issubclass(solver, diffusers.SchedulerMixin)
    if not known_solver:
        raise ValueError(
            f"scheduler = {name!r} is no solver of diffusers {diffusers.__version__}; see its list of schedulers"
        )
    known = inspect.signature(solver).parameters
    for entry in overrides or {}:
        if entry not in known:
            close = ", ".join(get_close_matches(entry, known)) or ", ".join(known)
            raise ValueError(f"scheduler setting {entry!r}: {solver.__name__} has none of that name; there are {close}")
    entries = {entry: value for entry, value in (where_known or {}).items() if entry in known} | dict(overrides or {})
    with quiet_libraries():
        pipeline.scheduler = solver.from_config(pipeline.scheduler.config, **entries)


def clip_token_ids(tokenizer: Any, texts: Sequence[str], fill: str, length: int = 0) -> torch.Tensor:
    """Returns token ids [N, L] of texts, truncated or padded to a length, that of the tokenizer if left out.

    There is no attention mask: CLIP's text encoder and the networks conditioned on it attend to every position, so the
    padding token matters. A converted tokenizer may have another one than the encoder saw in training, hence `fill`,
    one of `TEXT_FILLS`.

    Source: mlfoundations/open_clip, src/open_clip/tokenizer.py (rows of zeros that the text is written into).
    """
    length = length or tokenizer.model_max_length
    read = tokenizer(list(texts), padding="max_length", max_length=length, truncation=True, return_tensors="pt")
    ids: torch.Tensor = read.input_ids
    return ids.masked_fill(read.attention_mask == 0, 0) if fill == "zero" else ids


def encode_text(
    tokenizer: Any,
    text_encoder: Any,
    texts: Sequence[str],
    device: str | torch.device,
    fill: str = "tokenizer",
    *,
    penultimate: bool = False,
) -> torch.Tensor:
    """Returns text tokens [N, L, C] of CLIP's last layer, for texts padded or cut to the encoder's length.

    Args:
        device: where the encoder computes; an offloaded one is elsewhere before.
        penultimate: the hidden states before the last layer, through the final layer norm, with which models
            conditioned on OpenCLIP-H were trained. The pipelines' own `clip_skip` reads an attribute that transformers
            dropped in 5.6.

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
    """Returns text tokens [N, L, C] of the last but one layer (see `encode_text`)."""
    return encode_text(tokenizer, text_encoder, texts, device, fill, penultimate=True)


def cpu_generator(seed: int) -> torch.Generator:
    """Returns a new generator on the CPU, so that noise does not depend on device, order or batch size."""
    return seeded_generator(seed, "cpu")


def seeded_generator(seed: int, device: str) -> torch.Generator:
    """Returns a new generator on a device."""
    import torch

    return torch.Generator(device).manual_seed(seed)


@contextmanager
def forked_rng(seed: int, device: str) -> Iterator[None]:
    """Seeds torch's global generators inside the block and restores their state afterwards.

    For the few places where a diffusers pipeline samples an autoencoder's posterior without taking a generator.
    """
    import torch

    cuda = [torch.device(device)] if device.startswith("cuda") else []
    with torch.random.fork_rng(devices=cuda):
        torch.manual_seed(seed)
        yield
