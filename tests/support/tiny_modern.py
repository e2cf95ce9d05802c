"""Recent diffusers video pipelines with tiny random components. Each runs in about a second on a CPU.

`tiny_modern.json` lists the constructor arguments of each pipeline's components. We chose them by making each network
of diffusers 0.42 and transformers 5 as small as its validation allows. The autoencoders keep the compression factors of
the pretrained ones, so the pipelines have the same constraints on frame count and resolution as the real models.
"""

import importlib
import inspect
import json
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any
from unittest import mock

import torch
from accelerate.hooks import ModelHook, add_hook_to_module

from baselines.adapters.diffusers_pipeline.helios_schedulers import patch_helios_schedulers

LETTERS = "abcdefghijklmnopqrstuvwxyz0123456789.,:;!?'()-"
CHAT_TEMPLATE = (
    "{% for m in messages %}{% if m['content'] is string %}{{ m['content'] }}{% else %}{{ m['content'][0]['text'] }}"
    "{% endif %}{% endfor %}"
)
VISION_TOKENS = ("<|endoftext|>", "<|im_start|>", "<|im_end|>", "<|vision_start|>", "<|vision_end|>", "<|image_pad|>")


class CosmosSafetyChecker(torch.nn.Module):
    """A stub of NVIDIA's safety checker. It reproduces the original's faulty handling of devices."""

    def __init__(self) -> None:
        super().__init__()
        self.nn_models = (torch.nn.Linear(1, 1),)  # a tuple, so PyTorch does not register them as submodules

    def to(self, device: object = None, dtype: object = None) -> None:  # type: ignore[override]
        for model in self.nn_models:
            model.to(device=device, dtype=dtype)  # type: ignore[call-overload]

    @property
    def device(self) -> object:
        return self.nn_models[0].device

    @property
    def dtype(self) -> object:
        return torch.float32

    def check_text_safety(self, text: str) -> bool:
        return True

    def check_video_safety(self, video: object) -> object:
        return video


@cache
def load_pipeline_specs() -> dict[str, Any]:
    specs: dict[str, Any] = json.loads((Path(__file__).parent / "tiny_modern.json").read_text(encoding="utf-8"))
    return specs


def import_object(path: str) -> Any:
    module, _, name = path.rpartition(".")
    return getattr(importlib.import_module(module), name)


def build_vocabulary(*words: str) -> dict[str, int]:
    return {word: i for i, word in enumerate(words)}


def build_tokenizer(name: str) -> Any:
    import transformers

    if name == "t5":
        pieces = [(piece, -1.0) for piece in ("<pad>", "</s>", "<unk>", "▁", *LETTERS)]
        return transformers.T5Tokenizer(vocab=pieces, extra_ids=0, model_max_length=512)
    if name == "clip":
        vocabulary = build_vocabulary(
            "<|startoftext|>", "<|endoftext|>", *(w for c in LETTERS for w in (c, c + "</w>"))
        )
        return transformers.CLIPTokenizer(vocab=vocabulary, merges=[], model_max_length=77)
    if name == "llama":
        vocabulary = build_vocabulary("<unk>", "<s>", "</s>", "▁", *LETTERS)
        return transformers.LlamaTokenizer(vocab=vocabulary, merges=[], pad_token="<unk>", model_max_length=512)
    if name == "gemma":
        vocabulary = build_vocabulary("<pad>", "<eos>", "<bos>", "<unk>", "<mask>", "▁", *LETTERS)
        return transformers.GemmaTokenizer(vocab=vocabulary, merges=[], model_max_length=1024)
    if name == "qwen2":
        tokenizer = transformers.Qwen2Tokenizer(
            vocab=build_vocabulary(*VISION_TOKENS, "<|video_pad|>", *byte_level_alphabet()),
            merges=[],
            model_max_length=2048,
        )
        tokenizer.chat_template = CHAT_TEMPLATE
        return tokenizer
    if name == "qwen3vl":
        return transformers.Qwen3VLProcessor(
            image_processor=transformers.Qwen2VLImageProcessor(patch_size=16),
            tokenizer=build_tokenizer("qwen2"),
            video_processor=transformers.Qwen3VLVideoProcessor(),
            chat_template=CHAT_TEMPLATE,
        )
    assert name == "qwen2vl"
    return transformers.Qwen2VLProcessor(
        image_processor=transformers.Qwen2VLImageProcessor(),
        tokenizer=build_tokenizer("qwen2"),
        video_processor=transformers.Qwen2VLVideoProcessor(),
        chat_template=CHAT_TEMPLATE,
    )


def byte_level_alphabet() -> list[str]:
    """Return the character for each byte in byte-level tokenizers. Unprintable bytes map to code points from 256."""
    printable = {*range(33, 127), *range(161, 173), *range(174, 256)}
    substitutes = iter(range(256, 512))
    return [chr(byte) if byte in printable else chr(next(substitutes)) for byte in range(256)]


@patch_helios_schedulers()
def build_component(spec: dict[str, Any] | None) -> Any:
    if spec is None:
        return None
    if "tokenizer" in spec:
        return build_tokenizer(spec["tokenizer"])
    if "stub" in spec:
        return CosmosSafetyChecker()
    torch.manual_seed(0)
    args = spec["args"]
    component = (
        import_object(spec["class"])(import_object(spec["config"])(**args))
        if "config" in spec
        else import_object(spec["class"])(**args)
    )
    return component.eval() if isinstance(component, torch.nn.Module) else component


def build(name: str, pipeline: str = "") -> Any:
    """Build the named pipeline. With `pipeline`, build that class from the same components instead."""
    import diffusers

    spec = load_pipeline_specs()[name]
    cls = getattr(diffusers, pipeline or spec["pipeline"])
    if issubclass(cls, diffusers.ModularPipeline):
        modular = cls()
        modular.update_components(**{part: build_component(table) for part, table in spec["components"].items()})
        return modular
    parameters = inspect.signature(cls.__init__).parameters
    parts = {
        part: build_component(component_spec)
        for part, component_spec in spec["components"].items()
        if part in parameters
    }
    parts.pop("safety_checker", None)
    config = {key: value for key, value in spec["config"].items() if key in parameters}
    with stub_safety_checker(cls):
        return cls(**parts, **config)


class FakeOffloadHook(ModelHook):  # type: ignore[misc]
    """A stand-in for the hook that moves an offloaded model to the GPU. It fails if a layer runs before the hook."""

    def __init__(self, name: str) -> None:
        self.name, self.moved = name, False

    def pre_forward(self, module: Any, *args: Any, **kwargs: Any) -> tuple[Any, Any]:
        self.moved = True
        return args, kwargs

    def check(self, *called: object) -> None:
        assert self.moved, f"{self.name} was called before its offloading hook moved it to the GPU"


def offload(pipeline: Any, settings: object = None) -> None:
    """Install hooks as `offload = "model"` does on a GPU, without moving any tensors."""
    for name, part in pipeline.components.items():
        if isinstance(part, torch.nn.Module):
            hook = FakeOffloadHook(name)
            add_hook_to_module(part, hook)
            for inner in part.children():
                for layer in inner.modules():
                    layer.register_forward_pre_hook(hook.check)


@contextmanager
def stub_safety_checker(cls: type[Any], checker: type[Any] = CosmosSafetyChecker) -> Iterator[None]:
    """Replace the safety checker of NVIDIA's pipelines with `checker` within the context."""
    if "CosmosSafetyChecker" in vars(importlib.import_module(cls.__module__)):
        with mock.patch(f"{cls.__module__}.CosmosSafetyChecker", checker):
            yield
    else:
        yield


def save(name: str, folder: Path, pipeline: str = "") -> Path:
    """Save the named pipeline to `folder`, in the layout of a pretrained pipeline."""
    instance = build(name, pipeline)
    if "safety_checker" in instance.config:
        instance.register_modules(safety_checker=None)
    instance.save_pretrained(str(folder))
    return folder
