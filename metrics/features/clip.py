"""Settings of the CLIP features that several metrics share. This module does not import torch."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, fields
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING

from metrics.errors import SettingError, WeightsError
from metrics.features.hub_models import HUB_PREFIX, find_model_folder, get_display_name, needs_lowercase, read_config
from metrics.features.openai_clip import OPENAI_CLIP_CHECKPOINTS, ClipCheckpoint
from metrics.runtime.availability import is_torch_installed
from metrics.runtime.weights import fingerprint_files

if TYPE_CHECKING:
    from metrics.features.clip_network import ClipNetwork

RESIZE_MODES = MappingProxyType({"crop": "shortest", "squash": "squash", "pad": "longest"})
"""Maps our preprocessing names to open_clip's resize modes."""

OWN_PREPROCESSING = "own"
"""The preprocessing name that scores record for a transformers model. As a setting, it is the same as ""."""

OPEN_CLIP_HUB_PREFIX = "hf-hub:"
"""Prefix of open_clip model names that refer to a Hugging Face repository."""


@dataclass
class ClipSettings:
    """Settings of a metric that uses an image-text model such as CLIP.

    Attributes:
        model: an open_clip model name. OpenAI's weights need a "-quickgelu" name.
        pretrained: one of open_clip's tags, or a weights file.
        weights: folder with `open_clip_config.json` and `open_clip_model.safetensors`; replaces model and pretrained.
        dtype: the precision of the encoders. Normalization, dot products and means always use float32.
        device: a torch device.
    """

    model: str = "ViT-B-32-quickgelu"
    pretrained: str = "openai"
    weights: str = ""
    dtype: str = "float32"
    device: str = "cpu"

    def clip_feature(self, preprocess: str = "") -> ClipFeatures:
        """Return the CLIP feature with these settings. See `ClipFeatures` for `preprocess`."""
        settings = {field.name: getattr(self, field.name) for field in fields(ClipSettings)}
        return ClipFeatures(**settings, preprocess=preprocess)


@dataclass(unsafe_hash=True)
class ClipFeatures(ClipSettings):
    """The image and text embeddings of a CLIP-style model.

    Attributes:
        model: Also accepts a transformers model, as "hub:OWNER/NAME" or a folder. Such a model uses its own weights and
            preprocessing, regardless of the other settings.
        preprocess: "crop", "squash" or "pad", as in the `clip` metric. Empty selects the model's training
            preprocessing. "vbench" resizes in floating point, without antialiasing, rounding or clamping, and then
            crops.
    """

    preprocess: str = ""

    def __post_init__(self) -> None:
        if self.preprocess == OWN_PREPROCESSING:
            self.preprocess = ""
        if self.preprocess not in ("", *RESIZE_MODES, "vbench"):
            raise SettingError(
                "CLIP preprocessing must be 'crop', 'squash', 'pad' or 'vbench', or '' for the model's own, "
                f"not {self.preprocess!r}"
            )
        if self.dtype not in ("float32", "float16", "bfloat16"):
            raise SettingError(f"The CLIP dtype must be 'float32', 'float16' or 'bfloat16', not {self.dtype!r}")
        if self._is_transformers_model() and self.preprocess:
            raise SettingError(
                f"{get_display_name(self.model)} uses its own preprocessing: remove the setting {self.preprocess!r}"
            )

    def identity(self, prompt: str) -> str:
        """Return the cache key. It omits the device, which has a negligible effect on the features."""
        identity = f"clip 1 {self.describe()} {self._fingerprint_weights()} {self.fitted()} {self.dtype} {prompt!r}"
        return " ".join([identity, *self.text_settings().values()])

    def text_settings(self) -> dict[str, str]:
        """Return how prompts are changed before they are tokenized. Scores store this with their settings."""
        folder = find_model_folder(self.model) if self._is_transformers_model() else None
        return {"text_case": "lower"} if folder is not None and needs_lowercase(folder) else {}

    def describe(self) -> str:
        """Return the model's display name."""
        if self._is_transformers_model():
            return get_display_name(self.model)
        return Path(self.weights).name if self.weights else f"{self.model}/{Path(self.pretrained).name}"

    def fitted(self) -> str:
        """Return the name of the preprocessing in effect, by default the model's own. Does not load weights.

        Source: open_clip 3.3, `factory.py` (where a model's `resize_mode` is looked up), `transform.py:24` (default).
        """
        if self.preprocess or self._is_transformers_model():
            return self.preprocess or OWN_PREPROCESSING
        config: Mapping[str, object] = {}
        if self.weights:
            config = _read_preprocess_config(Path(self.weights) / "open_clip_config.json")
        elif self.model.startswith(OPEN_CLIP_HUB_PREFIX):
            from huggingface_hub import try_to_load_from_cache

            cached_path = try_to_load_from_cache(self.model.removeprefix(OPEN_CLIP_HUB_PREFIX), "open_clip_config.json")
            config = _read_preprocess_config(Path(cached_path)) if isinstance(cached_path, str) else {}
        # OpenAI's weights and local weights files always use "crop", so only other tags are looked up.
        elif self.pretrained != "openai" and not Path(self.pretrained).is_file():
            import open_clip

            config = open_clip.get_pretrained_cfg(self.model, self.pretrained)
        mode = config.get("resize_mode") or "shortest"
        return next(name for name, open_clip_mode in RESIZE_MODES.items() if open_clip_mode == mode)

    def load(self) -> ClipNetwork:
        """Load the model. Raises `WeightsError` if its weights are missing."""
        if self._lacks_default_weights():
            raise WeightsError(
                f"CLIP {self.model} {self.pretrained} is not on this machine. Run `python -m bench fetch "
                f"{'clip' if self.model == ClipSettings.model else 'vbench'}`, or pass a folder with "
                "open_clip_config.json and open_clip_model.safetensors as `weights`"
            )

        from metrics.features import clip_network

        if self._is_transformers_model():
            return clip_network.PretrainedClip(self.model, self.dtype, self.device)
        resize_mode = RESIZE_MODES.get(self.fitted())
        checkpoint = self._default_checkpoint()
        pretrained = self.pretrained if checkpoint is None else str(checkpoint.require())
        return clip_network.OpenClip(self.model, pretrained, self.weights, self.dtype, self.device, resize_mode)

    def is_unavailable(self) -> bool:
        """Return whether the model needs torch or default weights that this machine does not have."""
        return not is_torch_installed() or self._lacks_default_weights()

    def _lacks_default_weights(self) -> bool:
        checkpoint = self._default_checkpoint()
        return checkpoint is not None and checkpoint.is_missing()

    def _default_checkpoint(self) -> ClipCheckpoint | None:
        return OPENAI_CLIP_CHECKPOINTS.get(self.model) if not self.weights and self.pretrained == "openai" else None

    def _is_transformers_model(self) -> bool:
        return self.model.startswith(HUB_PREFIX) or (Path(self.model) / "config.json").is_file()

    def _fingerprint_weights(self) -> str:
        """Return a fingerprint of the local weights. A published tag needs none, because it identifies its weights."""
        if self._is_transformers_model():
            folder = find_model_folder(self.model)
            return fingerprint_files(*sorted(folder.glob("model*.safetensors"))) if folder is not None else "missing"
        if self.weights:
            folder = Path(self.weights)
            return fingerprint_files(folder / "open_clip_model.safetensors", folder / "open_clip_config.json")
        local = Path(self.pretrained)
        return fingerprint_files(local) if local.is_file() else "published"


def _read_preprocess_config(config: Path) -> Mapping[str, object]:
    """Return `preprocess_cfg` of an open_clip config file, which is empty if it is unreadable."""
    settings = read_config(config).get("preprocess_cfg")
    return settings if isinstance(settings, dict) else {}
