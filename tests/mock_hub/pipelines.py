"""Mock Hub repositories of recent models: tiny networks with the real file names, shards, tokenizers and schedulers."""

import io
import json
import tomllib
from functools import cache
from pathlib import Path
from typing import Any

import torch
from safetensors.torch import load, save

from tests.support import tiny_modern

INDEX = "model_index.json"
MODULAR_INDEX = "modular_model_index.json"

LEGACY_PREFIXES = {
    "CLIPTextModel": ("", "text_model."),
    "CLIPVisionModel": ("", "vision_model."),
    "SiglipVisionModel": ("", "vision_model."),
    "LlavaForConditionalGeneration": ("vision_tower.", "vision_tower.vision_model."),
    "Gemma3ForConditionalGeneration": ("vision_tower.", "vision_tower.vision_model."),
}
"""Tensor name prefixes by class: (current, as in the official files, which transformers 4 wrote)."""


@cache
def load_layouts() -> dict[str, Any]:
    """Return the layout of each repository. pipelines.toml describes the keys."""
    return tomllib.loads(Path(__file__).with_name("pipelines.toml").read_text(encoding="utf-8"))


def _create_placeholders(names: list[str], text: bytes) -> dict[str, bytes]:
    """Return files that no test loads. Checkpoints are valid and hold no tensors, because `doctor` examines them."""
    archive = io.BytesIO()
    torch.save({}, archive)
    contents = {
        ".json": b"{}",
        ".safetensors": (2).to_bytes(8, "little") + b"{}",
        ".pt": archive.getvalue(),
        ".pth": archive.getvalue(),
    }
    return {name: contents.get(Path(name).suffix, text) for name in names}


def pipeline_files(repository: str, folder: Path) -> dict[str, bytes]:
    """Return a repository's files by name. `folder` caches the tiny pipelines that several repositories share."""
    layout = load_layouts()[repository]
    pipeline_dir = folder / layout["tiny"]
    if not pipeline_dir.exists():
        tiny_modern.save(layout["tiny"], pipeline_dir)
    if root := layout.get("root"):
        files = tokenizer_files(pipeline_dir / "tokenizer", slow=False) if layout.get("with_tokenizer") else {}
        return files | _component_files(pipeline_dir / root, layout["shards"].get(root, 1)) | {"README.md": b"read me"}
    files = _create_placeholders(["README.md", *layout.get("beside", ())], b"not asked for")
    is_modular = (pipeline_dir / MODULAR_INDEX).exists()
    index_name = MODULAR_INDEX if is_modular else INDEX
    index = json.loads((pipeline_dir / index_name).read_text()) | {"_class_name": layout["saved_as"]}
    for part in sorted(path.name for path in pipeline_dir.iterdir() if path.is_dir()):
        if is_modular:  # Its index names a repository for each component, also for those that are stored elsewhere.
            index[part][2]["pretrained_model_name_or_path"] = repository
        if part not in layout.get("only", [part]):
            if not is_modular:
                del index[part]
        elif (pipeline_dir / part / "tokenizer_config.json").exists():
            files |= _in_subfolder(part, tokenizer_files(pipeline_dir / part, slow=part in layout.get("slow", ())))
        elif part == "scheduler" and "scheduler" in layout:
            scheduler_class, stored = _scheduler_config(**layout["scheduler"])
            index[part] = ["diffusers", scheduler_class]
            files["scheduler/scheduler_config.json"] = stored
        else:
            files |= _in_subfolder(part, _component_files(pipeline_dir / part, layout.get("shards", {}).get(part, 1)))
    return files | {index_name: json.dumps(index).encode()}


def checker_files(repository: str, folder: Path) -> dict[str, bytes]:
    """Return the files of a repository that cosmos_guardrail loads, including files that it no longer needs."""
    if repository.startswith("nvidia/"):
        blocklists = ["blocklist/custom/words", "blocklist/whitelist/words", "blocklist/exact_match/words"]
        return _create_placeholders(
            [*blocklists, "face_blur_filter/Resnet50_Final.pth", "video_content_safety_filter/safety_filter.pt"],
            b"word",
        )
    tokenizer = tiny_modern.build_tokenizer("qwen2")
    tokenizer.save_pretrained(folder / "guard")
    network = {"config.json": b'{"model_type": "qwen3"}'} | _create_placeholders(["model.safetensors"], b"")
    return tokenizer_files(folder / "guard", slow=False) | network


def _in_subfolder(part: str, files: dict[str, bytes]) -> dict[str, bytes]:
    return {f"{part}/{name}": content for name, content in files.items()}


def _scheduler_config(**stored: Any) -> tuple[str, bytes]:
    name = stored.pop("class")
    return name, json.dumps({"_class_name": name, "_diffusers_version": "0.33.0", **stored}).encode()


def _component_files(folder: Path, shards: int) -> dict[str, bytes]:
    """Return the files of one component, with as many shards as the official weights have."""
    files = {file.name: file.read_bytes() for file in folder.iterdir()}
    weights_name = next((name for name in files if name.endswith(".safetensors")), "")
    if not weights_name:
        return files
    (class_name,) = json.loads(files["config.json"]).get("architectures", [""])
    current_prefix, legacy_prefix = LEGACY_PREFIXES.get(class_name, ("", ""))
    stored = load(files.pop(weights_name))
    legacy_names = {
        name: legacy_prefix + name.removeprefix(current_prefix) if name.startswith(current_prefix) else name
        for name in stored
    }
    tensors = {legacy_names[name]: stored[name] for name in sorted(stored)}
    if shards == 1:
        return files | {weights_name: save(tensors, {"format": "pt"})}
    names = [weights_name.replace(".", f"-{shard:05}-of-{shards:05}.", 1) for shard in range(1, shards + 1)]
    weight_map = {tensor: names[position % shards] for position, tensor in enumerate(tensors)}
    for name in names:
        files[name] = save(
            {tensor: tensors[tensor] for tensor, shard_name in weight_map.items() if shard_name == name},
            {"format": "pt"},
        )
    index = {"metadata": {"total_size": sum(len(files[name]) for name in names)}, "weight_map": weight_map}
    return files | {f"{weights_name}.index.json": json.dumps(index).encode()}


def tokenizer_files(folder: Path, *, slow: bool) -> dict[str, bytes]:
    """Return a tokenizer's files as transformers 4 wrote them. A slow tokenizer has no tokenizer.json."""
    files = {file.name: file.read_bytes() for file in folder.iterdir()}
    config = json.loads(files["tokenizer_config.json"])
    special_tokens = {
        name: value for name, value in config.items() if name.endswith("_token") and isinstance(value, str)
    }
    files["special_tokens_map.json"] = json.dumps(special_tokens).encode()
    model = json.loads(files.get("tokenizer.json", b'{"model": {"type": ""}}'))["model"]
    if model["type"] == "Unigram":
        files["spiece.model"] = sentencepiece_model()
    if config["tokenizer_class"].startswith(("CLIP", "Qwen")):
        files["vocab.json"] = json.dumps(model["vocab"]).encode()
        files["merges.txt"] = "\n".join(["#version: 0.2", *map(" ".join, model["merges"])]).encode()
    if slow:
        del files["tokenizer.json"]
    return files


@cache
def sentencepiece_model() -> bytes:
    """Return a character-level SentencePiece model with T5's ids for the padding, end and unknown tokens."""
    from sentencepiece import SentencePieceTrainer

    written = io.BytesIO()
    SentencePieceTrainer.train(
        sentence_iterator=iter([" ".join(tiny_modern.LETTERS)] * 2), model_writer=written, model_type="unigram",
        vocab_size=100, hard_vocab_limit=False, pad_id=0, eos_id=1, unk_id=2, bos_id=-1,
        minloglevel=2,
    )  # fmt: skip
    return written.getvalue()
