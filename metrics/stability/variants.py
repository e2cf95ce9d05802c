"""The two variants of `degradation` and `stable_time`, and how to read the `pixels` result from a SigLIP score.

Example:
    >>> score = Score(2.0, {"variant": SIGLIP, "kinds": "blur", "pixels_value": 1.0, "pixels_kinds": ""})
    >>> pixels_view(score)
    Score(value=1.0, parts={'variant': 'pixels', 'kinds': ''}, reason='')
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Protocol, TypeVar

from metrics.api import Part, Score, Series
from metrics.errors import SettingError
from metrics.features.hub_models import HUB_PREFIX

PIXELS = "pixels"
SIGLIP = "hub:google/siglip-base-patch16-224"

SIGLIP_REVISION = "7fd15f0689c79d79e38b1c2e2e2370a7bf2761ed"
SIGLIP_FILES = ("config.json", "model.safetensors")
"""The files that the metrics need. They use only the image encoder."""

SIGLIP_SHA256 = "2c63cb7d1f2e95ba501893cbb8faeb4ea9a3af295498d35097126228659c2af8"
"""Hash of `model.safetensors`. The fitted coefficients are valid for this checkpoint only."""

PIXELS_PREFIX = "pixels_"
"""Prefix of the keys in `Score.parts` and `Score.series` under which a SigLIP score stores the `pixels` result."""

SHARED_KEYS = ("variant", "frame", "fps", "length_seconds")
"""Keys of `Score.parts` and `Score.series` that are stored only once in a SigLIP score."""

Value = TypeVar("Value")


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
    """Return `PIXELS` or `SIGLIP` for a value of the `model` setting.

    Raises:
        SettingError: `model` is neither a variant nor the path of a local copy of SigLIP.
    """
    if model == PIXELS:
        return PIXELS
    is_path = not model.startswith(HUB_PREFIX) and (
        Path(model).is_absolute() or (Path(model) / "config.json").is_file()
    )
    if is_path or model.partition("@")[0] == SIGLIP:
        return SIGLIP
    raise SettingError(
        f"Unknown degradation model {model!r}. Use {PIXELS!r}, {SIGLIP!r}, or a folder that contains that checkpoint."
    )


def attach_pixels_result(score: Score, pixels: Score) -> Score:
    """Return a SigLIP score that also stores the `pixels` score of the same video."""
    parts = {**score.parts, **_add_prefix({"value": pixels.value, **pixels.parts})}
    return Score(score.value, parts, {**score.series, **_add_prefix(pixels.series)}, score.reason)


def pixels_view(score: ScoreLike) -> Score:
    """Return the score that the `pixels` variant gives, from a `degradation` or `stable_time` score of any variant."""
    if f"{PIXELS_PREFIX}value" not in score.parts:
        return Score(score.value, score.parts, score.series, score.reason)
    parts = _remove_prefix(score.parts) | {"variant": PIXELS}
    value = parts.pop("value")
    return Score(None if value is None else float(value), parts, _remove_prefix(score.series), score.reason)


def _add_prefix(items: Mapping[str, Value]) -> dict[str, Value]:
    return {PIXELS_PREFIX + key: value for key, value in items.items() if key not in SHARED_KEYS}


def _remove_prefix(items: Mapping[str, Value]) -> dict[str, Value]:
    return {
        key.removeprefix(PIXELS_PREFIX): value
        for key, value in items.items()
        if key in SHARED_KEYS or key.startswith(PIXELS_PREFIX)
    }
