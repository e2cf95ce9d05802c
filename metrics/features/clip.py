"""Settings of the CLIP features that several metrics share; readable without torch."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, fields
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING

from metrics.errors import SettingError, WeightsError
from metrics.features.hub_models import HUB_PREFIX, find_model_folder, get_display_name, needs_lowercase
from metrics.runtime.availability import is_openai_clip_missing, is_torch_installed
from metrics.runtime.weights import fingerprint_files

if TYPE_CHECKING:
    from metrics.features.clip_network import ClipNetwork

RESIZE_MODES = MappingProxyType({"crop": "shortest", "squash": "squash", "pad": "longest"})
"""What open_clip calls our ways to fit a picture into a square."""

OWN_PREPROCESSING = "own"
"""How scores store the preprocessing of a transformers model. As a setting, it means the same as ""."""

OPEN_CLIP_HUB_PREFIX = "hf-hub:"
"""Begins open_clip's name of a model whose configuration lies in a repository of its own."""


@dataclass
class ClipSettings:
    """Settings of a metric that reads a model which compares pictures with texts.

    Attributes:
        model: a model of open_clip. OpenAI's weights need a "-quickgelu" name.
        pretrained: one of open_clip's tags, or a weights file.
        weights: folder with `open_clip_config.json` and `open_clip_model.safetensors`; replaces model and pretrained.
        dtype: of the towers; normalisation, products and means are float32 whatever it is.
        device: a torch device.
    """

    model: str = "ViT-B-32-quickgelu"
    pretrained: str = "openai"
    weights: str = ""
    dtype: str = "float32"
    device: str = "cpu"

    def clip_feature(self, preprocess: str = "") -> ClipFeatures:
        """Returns the pass of the model; `preprocess` as for `ClipFeatures`."""
        own = {field.name: getattr(self, field.name) for field in fields(ClipSettings)}
        return ClipFeatures(**own, preprocess=preprocess)


@dataclass(unsafe_hash=True)
class ClipFeatures(ClipSettings):
    """The CLIP pass.

    Attributes:
        model: also one of transformers, as "hub:OWNER/NAME" or its folder, which brings its own weights and
            preprocessing whatever the other settings say.
        preprocess: "crop", "squash" or "pad", as `preprocess` of the metric `clip`; empty for what the model was
            trained with; or "vbench", a crop of frames that are scaled as floats, without antialiasing, rounding or
            clamping.
    """

    preprocess: str = ""

    def __post_init__(self) -> None:
        if self.preprocess == OWN_PREPROCESSING:
            self.preprocess = ""
        if self.preprocess not in ("", *RESIZE_MODES, "vbench"):
            raise SettingError(
                "CLIP preprocessing is 'crop', 'squash', 'pad' or 'vbench', or '' for the model's own, "
                f"not {self.preprocess!r}"
            )
        if self.dtype not in ("float32", "float16", "bfloat16"):
            raise SettingError(f"CLIP towers run in 'float32', 'float16' or 'bfloat16', not {self.dtype!r}")
        if self._of_transformers() and self.preprocess:
            raise SettingError(
                f"{get_display_name(self.model)} prepares pictures in its own way, not by {self.preprocess!r}"
            )

    def identity(self, prompt: str) -> str:
        """Returns the name of the features in the cache; the device is left out, as it hardly changes them."""
        identity = f"clip 1 {self.describe()} {self._files()} {self.fitted()} {self.dtype} {prompt!r}"
        return " ".join([identity, *self.text_settings().values()])

    def text_settings(self) -> dict[str, str]:
        """Return how prompts are changed before they are tokenized. Scores store this with their settings."""
        folder = find_model_folder(self.model) if self._of_transformers() else None
        return {"text_case": "lower"} if folder is not None and needs_lowercase(folder) else {}

    def describe(self) -> str:
        """Returns the model's name for people."""
        if self._of_transformers():
            return get_display_name(self.model)
        return Path(self.weights).name if self.weights else f"{self.model}/{Path(self.pretrained).name}"

    def fitted(self) -> str:
        """Returns the preprocessing by name, that of the model where the settings leave it open; loads no weights.

        Source: open_clip 3.3, `factory.py` (where a model's `resize_mode` is looked up), `transform.py:24` (default).
        """
        if self.preprocess or self._of_transformers():
            return self.preprocess or OWN_PREPROCESSING
        known: Mapping[str, object] = {}
        if self.weights:
            known = _read_preprocess_config(Path(self.weights) / "open_clip_config.json")
        elif self.model.startswith(OPEN_CLIP_HUB_PREFIX):
            from huggingface_hub import try_to_load_from_cache

            kept = try_to_load_from_cache(self.model.removeprefix(OPEN_CLIP_HUB_PREFIX), "open_clip_config.json")
            known = _read_preprocess_config(Path(kept)) if isinstance(kept, str) else {}
        elif self.pretrained != "openai" and not Path(self.pretrained).is_file():  # these two are always cropped
            import open_clip

            known = open_clip.get_pretrained_cfg(self.model, self.pretrained)
        mode = known.get("resize_mode") or "shortest"
        return next(name for name, theirs in RESIZE_MODES.items() if theirs == mode)

    def load(self) -> ClipNetwork:
        """Returns the loaded model; a `WeightsError` says which weights are not there."""
        if self._lacks_default_weights():
            raise WeightsError(
                f"CLIP {self.model} {self.pretrained} is not on this machine. Run `python -m bench fetch "
                f"{'clip' if self.model == ClipSettings.model else 'vbench'}`, or name a folder with "
                "open_clip_config.json and open_clip_model.safetensors as `weights`"
            )

        from metrics.features import clip_network

        if self._of_transformers():
            return clip_network.PretrainedClip(self.model, self.dtype, self.device)
        resize_mode = RESIZE_MODES.get(self.fitted())
        return clip_network.OpenClip(self.model, self.pretrained, self.weights, self.dtype, self.device, resize_mode)

    def is_unavailable(self) -> bool:
        """Returns whether the model needs torch or default weights that this machine does not have."""
        return not is_torch_installed() or self._lacks_default_weights()

    def _lacks_default_weights(self) -> bool:
        return not self.weights and self.pretrained == "openai" and is_openai_clip_missing(self.model)

    def _of_transformers(self) -> bool:
        return self.model.startswith(HUB_PREFIX) or (Path(self.model) / "config.json").is_file()

    def _files(self) -> str:
        """Returns the hashes of local weights; a published tag is its own name."""
        if self._of_transformers():
            folder = find_model_folder(self.model)
            return fingerprint_files(*sorted(folder.glob("model*.safetensors"))) if folder is not None else "missing"
        if self.weights:
            folder = Path(self.weights)
            return fingerprint_files(folder / "open_clip_model.safetensors", folder / "open_clip_config.json")
        local = Path(self.pretrained)
        return fingerprint_files(local) if local.is_file() else "published"


def _read_preprocess_config(config: Path) -> Mapping[str, object]:
    """Returns how a model's own configuration prepares pictures; nothing if unreadable, which loading says."""
    try:
        found = json.loads(config.read_text("utf-8"))["preprocess_cfg"]
    except (OSError, ValueError, KeyError, TypeError):
        return {}
    return found if isinstance(found, dict) else {}
