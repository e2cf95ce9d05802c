"""Today's systems as they lie on the hub, with tiny networks: names of files, shards, tokenizers, stored solvers."""

from __future__ import annotations

import io
import json
import tomllib
from functools import cache
from pathlib import Path
from typing import Any

from safetensors.torch import load, save

from tests.support import tiny_modern

INDEX = "model_index.json"

LEGACY_PREFIXES = {
    "CLIPTextModel": ("", "text_model."),
    "CLIPVisionModel": ("", "vision_model."),
    "SiglipVisionModel": ("", "vision_model."),
    "LlavaForConditionalGeneration": ("vision_tower.", "vision_tower.vision_model."),
    "Gemma3ForConditionalGeneration": ("vision_tower.", "vision_tower.vision_model."),
}
"""How the names of a network's tensors begin today, and began when transformers 4 stored the released files."""


@cache
def load_layouts() -> dict[str, Any]:
    """Returns how each repository lies on the hub; pipelines.toml says what the words mean."""
    return tomllib.loads(Path(__file__).with_name("pipelines.toml").read_text(encoding="utf-8"))


def pipeline_files(repository: str, folder: Path) -> dict[str, bytes]:
    """Returns the files of a repository by name; `folder` keeps the tiny pipelines that several of them are made of."""
    layout = load_layouts()[repository]
    made = folder / layout["tiny"]
    if not made.exists():
        tiny_modern.save(layout["tiny"], made)
    if root := layout.get("root"):
        return _component_files(made / root, layout["shards"].get(root, 1)) | {"README.md": b"read me"}
    files = dict.fromkeys(["README.md", *layout.get("beside", ())], b"not asked for")
    index = json.loads((made / INDEX).read_text()) | {"_class_name": layout["saved_as"]}
    for part in sorted(place.name for place in made.iterdir() if place.is_dir()):
        if part not in layout.get("only", [part]):
            del index[part]
        elif (made / part / "tokenizer_config.json").exists():
            files |= _in_subfolder(part, tokenizer_files(made / part, slow=part in layout.get("slow", ())))
        elif part == "scheduler" and "scheduler" in layout:
            solver, stored = _scheduler_config(**layout["scheduler"])
            index[part] = ["diffusers", solver]
            files["scheduler/scheduler_config.json"] = stored
        else:
            files |= _in_subfolder(part, _component_files(made / part, layout.get("shards", {}).get(part, 1)))
    return files | {INDEX: json.dumps(index).encode()}


def checker_files(repository: str, folder: Path) -> dict[str, bytes]:
    """Returns the files of a repository that the package cosmos_guardrail reads, and of what it no longer reads."""
    if repository.startswith("nvidia/"):
        read = ["blocklist/custom/words", "blocklist/whitelist/words", "blocklist/exact_match/words"]
        return dict.fromkeys(
            [*read, "face_blur_filter/Resnet50_Final.pth", "video_content_safety_filter/safety_filter.pt"], b"word"
        )
    tokenizer = tiny_modern.tokenizer("qwen2")
    tokenizer.save_pretrained(folder / "guard")
    network = {"config.json": b'{"model_type": "qwen3"}', "model.safetensors": b"not opened here"}
    return tokenizer_files(folder / "guard", slow=False) | network


def _in_subfolder(part: str, files: dict[str, bytes]) -> dict[str, bytes]:
    return {f"{part}/{name}": content for name, content in files.items()}


def _scheduler_config(**stored: Any) -> tuple[str, bytes]:
    name = stored.pop("class")
    return name, json.dumps({"_class_name": name, "_diffusers_version": "0.33.0", **stored}).encode()


def _component_files(folder: Path, shards: int) -> dict[str, bytes]:
    """Returns the files of one part, its tensors in as many files as the released ones have."""
    files = {file.name: file.read_bytes() for file in folder.iterdir()}
    whole = next((name for name in files if name.endswith(".safetensors")), "")
    if not whole:
        return files
    (class_name,) = json.loads(files["config.json"]).get("architectures", [""])
    today, then = LEGACY_PREFIXES.get(class_name, ("", ""))
    stored = load(files.pop(whole))
    older = {name: then + name.removeprefix(today) if name.startswith(today) else name for name in stored}
    tensors = {older[name]: stored[name] for name in sorted(stored)}
    if shards == 1:
        return files | {whole: save(tensors, {"format": "pt"})}
    names = [whole.replace(".", f"-{shard:05}-of-{shards:05}.", 1) for shard in range(1, shards + 1)]
    places = {tensor: names[place % shards] for place, tensor in enumerate(tensors)}
    for name in names:
        files[name] = save({tensor: tensors[tensor] for tensor, at in places.items() if at == name}, {"format": "pt"})
    index = {"metadata": {"total_size": sum(len(files[name]) for name in names)}, "weight_map": places}
    return files | {f"{whole}.index.json": json.dumps(index).encode()}


def tokenizer_files(folder: Path, *, slow: bool) -> dict[str, bytes]:
    """Returns the files of a tokenizer as transformers 4 wrote them, without tokenizer.json where it is a slow one."""
    files = {file.name: file.read_bytes() for file in folder.iterdir()}
    config = json.loads(files["tokenizer_config.json"])
    marks = {name: value for name, value in config.items() if name.endswith("_token") and isinstance(value, str)}
    files["special_tokens_map.json"] = json.dumps(marks).encode()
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
    """Returns a SentencePiece file of letters, with T5's numbers for padding, end and unknown words."""
    from sentencepiece import SentencePieceTrainer

    written = io.BytesIO()
    SentencePieceTrainer.train(
        sentence_iterator=iter([" ".join(tiny_modern.LETTERS)] * 2), model_writer=written, model_type="unigram",
        vocab_size=100, hard_vocab_limit=False, pad_id=0, eos_id=1, unk_id=2, bos_id=-1,
        normalization_rule_name="identity", minloglevel=2,
    )  # fmt: skip
    return written.getvalue()
