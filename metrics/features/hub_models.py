"""Image-text models of the hub in transformers' format: where they are, and whether they can be loaded."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from pathlib import Path

HUB_PREFIX = "hub:"
"""Begins the name of a repository in transformers' format."""

MODEL_TYPES = ("altclip", "chinese_clip", "clip", "metaclip_2", "siglip", "siglip2")
"""Models of transformers that compare pictures with texts, as their `config.json` calls them."""

LOWERCASING_TOKENIZERS = ("BertTokenizer", "CLIPTokenizer", "SiglipTokenizer")
"""Tokenizer classes that apply `do_lower_case` themselves. Others, such as Gemma's, ignore it."""


def get_display_name(model: str) -> str:
    """Returns what people call a model of transformers: its repository on the hub, or else its folder.

    Example:
        >>> name_of("hub:google/siglip"), name_of("/cache/models--google--siglip/snapshots/7fd15f0689c7")
        ('google/siglip', 'google/siglip')
    """
    folder = Path(model)
    if folder.parent.name == "snapshots":
        return folder.parents[1].name.removeprefix("models--").replace("--", "/")
    return model.removeprefix(HUB_PREFIX) if model.startswith(HUB_PREFIX) else folder.name


def find_model_folder(model: str) -> Path | None:
    """Returns the folder of a model of transformers; None where the hub's cache lacks "hub:OWNER/NAME[@REVISION]"."""
    if not model.startswith(HUB_PREFIX):
        return Path(model)
    from huggingface_hub import try_to_load_from_cache

    repository, _, revision = model.removeprefix(HUB_PREFIX).partition("@")
    kept = try_to_load_from_cache(repository, "config.json", revision=revision or None)
    return Path(kept).parent if isinstance(kept, str) else None


def needs_lowercase(folder: Path) -> bool:
    """Return whether a model was trained on lowercase text but its tokenizer may keep capitals, as SigLIP 2's does."""
    tokenizer = _read_config(folder / "tokenizer_config.json")
    tokenizer_class = str(tokenizer.get("tokenizer_class", ""))
    if tokenizer_class.startswith(LOWERCASING_TOKENIZERS):
        return False
    # Saving a tokenizer again can drop `do_lower_case`. Every SigLIP model was trained on lowercase text.
    is_siglip = _read_config(folder / "config.json").get("model_type") in ("siglip", "siglip2")
    return bool(tokenizer.get("do_lower_case", is_siglip))


def _read_config(path: Path) -> Mapping[str, object]:
    """Return a JSON configuration, or nothing if it is unreadable. Loading the model reports that error."""
    try:
        config = json.loads(path.read_text("utf-8"))
    except (OSError, ValueError):
        return {}
    return config if isinstance(config, dict) else {}


def explain_unsupported(config: Mapping[str, object]) -> str:
    """Returns why a model cannot score texts, given its `config.json`; empty if it can.

    Example:
        >>> refusal({"model_type": "siglip"}), refusal({"model_type": "vit"})[:33]
        ('', "is a model of the type 'vit', whi")
    """
    kind = config.get("model_type")
    if kind in MODEL_TYPES:
        return ""
    what = f"is a model of the type {kind!r}, which" if kind else "is not in transformers' format, and"
    return f"{what} does not score texts here: name a model of one of the types {', '.join(MODEL_TYPES)}"


def select_model_files(names: Sequence[str]) -> tuple[str, ...]:
    """Returns the files that a model of transformers needs of those in its repository; none without safetensors.

    Example:
        >>> needed_files(["README.md", "config.json", "model.safetensors", "onnx/config.json", "pytorch_model.bin"])
        ('config.json', 'model.safetensors')
    """
    own = [name for name in names if "/" not in name]
    weights = ["model.safetensors"] if "model.safetensors" in own else [n for n in own if n.startswith("model-0")]
    described = [name for name in own if name.endswith((".json", ".txt", ".model"))]
    return (*described, *weights) if any(name.endswith(".safetensors") for name in weights) else ()
