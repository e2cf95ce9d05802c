"""Locate and validate Hugging Face image-text models in transformers format."""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path

HUB_PREFIX = "hub:"
"""Prefix of model names that refer to a Hugging Face repository in transformers format."""

PINNED_REVISIONS = {
    "facebook/dinov2-small": "ed25f3a31f01632728cabb09d1542f84ab7b0056",
    "google/siglip-base-patch16-224": "7fd15f0689c79d79e38b1c2e2e2370a7bf2761ed",
}
"""The commits that `fetch` downloads. Thresholds and coefficients were fitted for these weights."""

MODEL_TYPES = ("altclip", "chinese_clip", "clip", "metaclip_2", "siglip", "siglip2")
"""The supported values of `model_type` in `config.json`."""

LOWERCASING_TOKENIZERS = ("BertTokenizer", "CLIPTokenizer", "SiglipTokenizer")
"""Tokenizer classes that apply `do_lower_case` themselves. Others, such as Gemma's, ignore it."""


def get_display_name(model: str) -> str:
    """Return a model's repository id, or its folder name if it is not from the Hugging Face Hub.

    Example:
        >>> get_display_name("hub:google/siglip")
        'google/siglip'
        >>> get_display_name("/cache/models--google--siglip/snapshots/7fd15f0689c7")
        'google/siglip'
    """
    folder = Path(model)
    if folder.parent.name == "snapshots":
        return folder.parents[1].name.removeprefix("models--").replace("--", "/")
    return model.removeprefix(HUB_PREFIX) if model.startswith(HUB_PREFIX) else folder.name


def find_model_folder(model: str) -> Path | None:
    """Return a model's local folder, or None if "hub:OWNER/NAME[@REVISION]" has not been downloaded.

    Without a revision, a repository in `PINNED_REVISIONS` resolves to its pinned commit, and any other to `main`.
    """
    if not model.startswith(HUB_PREFIX):
        return Path(model)
    from huggingface_hub import try_to_load_from_cache
    from huggingface_hub.errors import HFValidationError

    repository, _, revision = model.removeprefix(HUB_PREFIX).partition("@")
    revision = revision or PINNED_REVISIONS.get(repository, "main")
    try:
        cached_path = try_to_load_from_cache(repository, "config.json", revision=revision)
    except HFValidationError:  # An invalid name, such as a URL, is reported when the weights are resolved.
        return None
    return Path(cached_path).parent if isinstance(cached_path, str) else None


def needs_lowercase(folder: Path) -> bool:
    """Return whether a model was trained on lowercase text but its tokenizer may keep capitals, as SigLIP 2's does."""
    tokenizer = read_config(folder / "tokenizer_config.json")
    tokenizer_class = str(tokenizer.get("tokenizer_class", ""))
    if tokenizer_class.startswith(LOWERCASING_TOKENIZERS):
        return False
    # Saving a tokenizer again can drop `do_lower_case`. Every SigLIP model was trained on lowercase text.
    is_siglip = read_config(folder / "config.json").get("model_type") in ("siglip", "siglip2")
    return bool(tokenizer.get("do_lower_case", is_siglip))


def read_config(path: Path) -> Mapping[str, object]:
    """Return a JSON configuration, which is empty if it is unreadable. Loading the model reports that error."""
    try:
        config = json.loads(path.read_text("utf-8"))
    except OSError, ValueError:
        return {}
    return config if isinstance(config, dict) else {}


def explain_unsupported(config: Mapping[str, object]) -> str:
    """Return why the model with this `config.json` is unsupported, or "" if it is supported.

    Example:
        >>> explain_unsupported({"model_type": "siglip"})
        ''
        >>> explain_unsupported({"model_type": "vit"}).split(":")[0]
        "has the unsupported model type 'vit'"
    """
    kind = config.get("model_type")
    if kind in MODEL_TYPES:
        return ""
    problem = f"has the unsupported model type {kind!r}" if kind else "is not in transformers' format"
    return f"{problem}: choose an image-text model of one of the types {', '.join(MODEL_TYPES)}"


def select_model_files(names: Sequence[str]) -> tuple[str, ...]:
    """Select the repository files that are needed to load a model. Empty if it has no safetensors weights.

    Example:
        >>> names = ["README.md", "config.json", "model.safetensors", "onnx/config.json", "pytorch_model.bin"]
        >>> select_model_files(names)
        ('config.json', 'model.safetensors')
    """
    root_files = [name for name in names if "/" not in name]
    weights = (
        ["model.safetensors"]
        if "model.safetensors" in root_files
        else [n for n in root_files if n.startswith("model-0")]
    )
    config_files = [name for name in root_files if name.endswith((".json", ".txt", ".model"))]
    return (*config_files, *weights) if any(name.endswith(".safetensors") for name in weights) else ()
