"""Today's video pipelines with tiny random parts: real classes, real frame and size rules, a second on a CPU each.

`tiny_modern.json` holds the constructor arguments of every part by pipeline. They are ours: found by making each
network of diffusers 0.42 and transformers 5 as small as its own checks allow, while the autoencoders keep the
compression of the released ones, so that what the pipelines do to counts and sizes is what the released ones do.
"""

from __future__ import annotations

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

LETTERS = "abcdefghijklmnopqrstuvwxyz0123456789.,:;!?'()-"
CHAT_TEMPLATE = (
    "{% for m in messages %}{% if m['content'] is string %}{{ m['content'] }}{% else %}{{ m['content'][0]['text'] }}"
    "{% endif %}{% endfor %}"
)
VISION_TOKENS = ("<|endoftext|>", "<|im_start|>", "<|im_end|>", "<|vision_start|>", "<|vision_end|>", "<|image_pad|>")


class CosmosSafetyChecker(torch.nn.Module):
    """Stands in for NVIDIA's safety checker, whose weights are not here; moves as badly as the released one."""

    def __init__(self) -> None:
        super().__init__()
        self.nn_models = (torch.nn.Linear(1, 1),)  # in a tuple, so torch does not know that they are parts of it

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
    tables: dict[str, Any] = json.loads((Path(__file__).parent / "tiny_modern.json").read_text(encoding="utf-8"))
    return tables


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
        words = build_vocabulary("<|startoftext|>", "<|endoftext|>", *(w for c in LETTERS for w in (c, c + "</w>")))
        return transformers.CLIPTokenizer(vocab=words, merges=[], model_max_length=77)
    if name == "llama":
        words = build_vocabulary("<unk>", "<s>", "</s>", "▁", *LETTERS)
        return transformers.LlamaTokenizer(vocab=words, merges=[], pad_token="<unk>", model_max_length=512)
    if name == "gemma":
        words = build_vocabulary("<pad>", "<eos>", "<bos>", "<unk>", "<mask>", "▁", *LETTERS)
        return transformers.GemmaTokenizer(vocab=words, merges=[], model_max_length=1024)
    if name == "qwen2":
        made = transformers.Qwen2Tokenizer(
            vocab=build_vocabulary(*VISION_TOKENS, "<|video_pad|>", *byte_level_alphabet()),
            merges=[],
            model_max_length=2048,
        )
        made.chat_template = CHAT_TEMPLATE
        return made
    assert name == "qwen2vl"
    return transformers.Qwen2VLProcessor(
        image_processor=transformers.Qwen2VLImageProcessor(),
        tokenizer=build_tokenizer("qwen2"),
        video_processor=transformers.Qwen2VLVideoProcessor(),
        chat_template=CHAT_TEMPLATE,
    )


def byte_level_alphabet() -> list[str]:
    """The letters that byte-level tokenizers write for the bytes: printable ones as they are, others from 256 on."""
    plain = {*range(33, 127), *range(161, 173), *range(174, 256)}
    others = iter(range(256, 512))
    return [chr(byte) if byte in plain else chr(next(others)) for byte in range(256)]


def build_component(spec: dict[str, Any] | None) -> Any:
    if spec is None:
        return None
    if "tokenizer" in spec:
        return build_tokenizer(spec["tokenizer"])
    if "stub" in spec:
        return CosmosSafetyChecker()
    torch.manual_seed(0)
    args = spec["args"]
    made = (
        import_object(spec["class"])(import_object(spec["config"])(**args))
        if "config" in spec
        else import_object(spec["class"])(**args)
    )
    return made.eval() if isinstance(made, torch.nn.Module) else made


def build(name: str, pipeline: str = "") -> Any:
    """Returns a pipeline of the table, or another class made of its parts."""
    import diffusers

    spec = load_pipeline_specs()[name]
    cls = getattr(diffusers, pipeline or spec["pipeline"])
    known = inspect.signature(cls.__init__).parameters
    parts = {part: build_component(how) for part, how in spec["components"].items() if part in known}
    parts.pop("safety_checker", None)
    config = {key: value for key, value in spec["config"].items() if key in known}
    with stub_safety_checker(cls):
        return cls(**parts, **config)


class FakeOffloadHook(ModelHook):  # type: ignore[misc]
    """Stands for the hook that moves an offloaded network to the GPU: what runs before the hook would fail there."""

    def __init__(self, name: str) -> None:
        self.name, self.moved = name, False

    def pre_forward(self, module: Any, *args: Any, **kwargs: Any) -> tuple[Any, Any]:
        self.moved = True
        return args, kwargs

    def check(self, *called: object) -> None:
        assert self.moved, f"{self.name} runs while it is on the CPU, and what it is given on the GPU"


def offload(pipeline: Any, settings: object = None) -> None:
    """Does to a pipeline on the CPU what `offload = "model"` does on a GPU, but for moving anything."""
    for name, part in pipeline.components.items():
        if isinstance(part, torch.nn.Module):
            hook = FakeOffloadHook(name)
            add_hook_to_module(part, hook)
            for inner in part.children():
                for layer in inner.modules():
                    layer.register_forward_pre_hook(hook.check)


@contextmanager
def stub_safety_checker(cls: type[Any], checker: type[Any] = CosmosSafetyChecker) -> Iterator[None]:
    """Makes the safety checker of NVIDIA's pipelines ours inside the block."""
    if "CosmosSafetyChecker" in vars(importlib.import_module(cls.__module__)):
        with mock.patch(f"{cls.__module__}.CosmosSafetyChecker", checker):
            yield
    else:
        yield


def save(name: str, folder: Path, pipeline: str = "") -> Path:
    """Writes a pipeline of the table as a folder, in the layout of a released one."""
    made = build(name, pipeline)
    if "safety_checker" in made.config:
        made.register_modules(safety_checker=None)
    made.save_pretrained(folder)
    return folder
