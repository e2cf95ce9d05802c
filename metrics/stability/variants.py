"""The variants of `degradation` and `stable_time`, and how to read a simpler variant's result from a score.

A variant is the model that judges the frames. A score also stores the results of the simpler variants, under keys with
the variant's name as a prefix. The studies compare the variants by them.

Example: a score of the SigLIP variant that also stores the result of the pixels variant.
    >>> score = Score(2.0, {"variant": SIGLIP, "kinds": "blur", "pixels_value": 1.0, "pixels_kinds": ""})
    >>> list_variants(score), view_variant(score, PIXELS).parts
    (('hub:google/siglip-base-patch16-224', 'pixels'), {'variant': 'pixels', 'kinds': ''})
"""

import os
from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType
from typing import Protocol

from metrics.api import Part, Score, Series
from metrics.errors import SettingError
from metrics.features.hub_models import HUB_PREFIX

PIXELS = "pixels"
TEXTURE = "texture"
DINOV2 = "hub:facebook/dinov2-small"
SIGLIP = "hub:google/siglip-base-patch16-224"

LABELS = MappingProxyType({DINOV2: "DINOv2", SIGLIP: "SigLIP", TEXTURE: "texture", PIXELS: "pixels"})
"""The display name of each variant, in order of preference."""

BUNDLED = (TEXTURE, PIXELS)
"""The variants that need no download, with the simplest last."""

CHECKPOINT_FILES = ("config.json", "model.safetensors")

CHECKPOINT_SHA256 = MappingProxyType(
    {
        DINOV2: "ae1e99fcefd534ed978cdeb8326f08030c96e28b7a81ffcbc98a857c84d14be1",
        SIGLIP: "2c63cb7d1f2e95ba501893cbb8faeb4ea9a3af295498d35097126228659c2af8",
    }
)
"""Hashes of `model.safetensors`. The fitted coefficients are valid for these checkpoints only."""

SHARED_KEYS = ("variant", "frame", "fps", "version", "length_seconds", "notes")
"""Keys of `Score.parts` and `Score.series` that are the same for all variants, and are stored only once."""


class ScoreLike(Protocol):
    """A score, either computed or loaded from a results folder."""

    @property
    def value(self) -> float | None: ...
    @property
    def parts(self) -> Mapping[str, Part]: ...
    @property
    def series(self) -> Series: ...
    @property
    def reason(self) -> str: ...


def variant_of(model: str) -> str:
    """Return the variant for a value of the `model` setting.

    Raises:
        SettingError: `model` is not the name of a variant, an absolute path, or a checkpoint's folder.
    """
    is_hub_name = model.startswith(HUB_PREFIX)
    name = model.partition("@")[0] if is_hub_name else model  # without the revision
    if name in LABELS:
        return name
    folder = Path(model)
    config = folder / "config.json"
    # An absolute path is accepted even if it does not exist, because results may come from another machine.
    is_checkpoint_folder = not is_hub_name and (folder.is_absolute() or config.is_file())
    if is_checkpoint_folder:
        # Look for "dinov2" in the checkpoint's configuration, or in the path if the configuration cannot be read. Any
        # other checkpoint is taken to be SigLIP. Its hash is checked when it is loaded.
        description = config.read_text("utf-8", errors="replace") if os.access(config, os.R_OK) else model
        return DINOV2 if "dinov2" in description else SIGLIP
    raise SettingError(
        f"Unknown degradation model {model!r}. Use one of {', '.join(LABELS)}, or a folder with such a checkpoint."
    )


def list_simpler_variants(variant: str) -> tuple[str, ...]:
    """Return the variants whose results are computed and stored together with this one.

    Example:
        >>> list_simpler_variants(DINOV2), list_simpler_variants(TEXTURE), list_simpler_variants(PIXELS)
        (('texture', 'pixels'), ('pixels',), ())
    """
    if variant not in BUNDLED:
        return BUNDLED
    return BUNDLED[BUNDLED.index(variant) + 1 :]


def attach_variants(score: Score, others: Mapping[str, Score]) -> Score:
    """Return a score that also stores other variants' scores of the same video, under keys such as `pixels_value`."""
    parts, series = dict(score.parts), dict(score.series)
    for variant, other in others.items():
        parts |= _add_prefix({"value": other.value, **other.parts}, f"{variant}_")
        series |= _add_prefix(other.series, f"{variant}_")
    return Score(score.value, parts, series, score.reason)


def list_variants(score: ScoreLike) -> tuple[str, ...]:
    """Return the variants whose results a `degradation` or `stable_time` score has, starting with its own."""
    attached = [name for name in BUNDLED if f"{name}_value" in score.parts]
    return (str(score.parts.get("variant")), *attached)


def view_variant(score: ScoreLike, variant: str) -> Score:
    """Return the score of a simpler variant that is stored inside `score`.

    If `variant` is the score's own variant, or is not stored in it, return a `Score` with the same contents.
    """
    if f"{variant}_value" not in score.parts:
        return Score(score.value, score.parts, score.series, score.reason)
    parts = _remove_prefix(score.parts, f"{variant}_") | {"variant": variant}
    value = parts.pop("value")
    series = _remove_prefix(score.series, f"{variant}_")
    view = Score(None if value is None else float(value), parts, series)
    # A score computed with `variant` would also store the results of its own simpler variants, so attach them.
    simpler = {name: view_variant(score, name) for name in list_simpler_variants(variant)}
    return attach_variants(view, simpler)


def _add_prefix[Value](items: Mapping[str, Value], prefix: str) -> dict[str, Value]:
    """Return a variant's own items under prefixed keys, and leave out the shared items."""
    return {prefix + key: value for key, value in items.items() if key not in SHARED_KEYS}


def _remove_prefix[Value](items: Mapping[str, Value], prefix: str) -> dict[str, Value]:
    """Return the shared items, and a variant's own items under their original keys."""
    return {
        key.removeprefix(prefix): value for key, value in items.items() if key in SHARED_KEYS or key.startswith(prefix)
    }
