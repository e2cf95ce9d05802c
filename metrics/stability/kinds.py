"""Name the kinds of degradation that a video shows.

Example:
    >>> [KINDS[kind] for kind in parse_kinds("blur,color_cast")], parse_kinds("")
    (['blur', 'color cast'], ())
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

KINDS = MappingProxyType(
    {
        "oversaturation": "oversaturation",
        "color_cast": "color cast",
        "darkening": "darkening",
        "washing_out": "washing out",
        "blur": "blur",
        "noise": "noise",
        "loss_of_structure": "loss of structure",
    }
)
"""Display names by identifier. The identifiers are stored in results and never change."""

MIN_RELATIVE_STRENGTH = 0.6
"""A kind is reported if its evidence is at least this fraction of the strongest kind's evidence."""

MAX_KINDS = 3
"""The most kinds that are reported for one video."""

STRUCTURE_WEIGHT = 0.8
"""The evidence for a loss of structure is derived from blur or noise. A weight below 1 ranks it after them."""


def parse_kinds(text: object) -> tuple[str, ...]:
    """Return the identifiers in a score's `parts["kinds"]`, strongest first."""
    return tuple(text.split(",")) if isinstance(text, str) and text else ()


def weigh_kinds(change: Mapping[str, float], layout_change: float) -> dict[str, float]:
    """Return the evidence for each kind.

    Args:
        change: The signals of `PixelChanges` in the worst part of the video, each divided by its scale.
        layout_change: From 0 if that part has the same layout as the beginning, to 1 if its layout is unrelated.
    """
    vivid = (change["more_chroma"] + change["more_color_spread"]) / 2
    burnt = (change["more_contrast"] + change["more_clipping"]) / 2
    crushed_shadows = (change["darker"] + change["more_black"]) / 2

    # Darkening also lowers the chroma and the contrast, so its share is subtracted.
    faded = (change["less_chroma"] + change["less_contrast"]) / 2 - change["darker"]
    flattened = change["less_contrast"] - change["darker"]
    # Likewise, a loss of contrast also weakens the edges.
    softened = change["softer_edges"] - change["less_contrast"] / 2
    # And oversaturation also shifts the mean color and adds color detail.
    color_cast = change["color_shift"] - change["more_color_spread"] / 3
    color_noise = change["more_color_detail"] - change["more_color_spread"] / 2

    blur = max(change["less_sharpness"], softened)
    noise = max(change["more_grain"], color_noise)
    return {
        "oversaturation": max(vivid, change["more_color_spread"], burnt),
        "color_cast": color_cast,
        "darkening": max(change["darker"], crushed_shadows),
        "washing_out": max(change["brighter"], faded),
        "blur": blur,
        "noise": noise,
        # The structure is lost if the layout disappears together with the detail.
        "loss_of_structure": STRUCTURE_WEIGHT * layout_change**2 * max(blur, noise, flattened),
    }


def select_kinds(evidence: Mapping[str, float]) -> str:
    """Return the strongest kinds as a comma-separated string, strongest first."""
    ranked = sorted(evidence, key=lambda kind: -evidence[kind])[:MAX_KINDS]
    return ",".join(kind for kind in ranked if evidence[kind] >= MIN_RELATIVE_STRENGTH * evidence[ranked[0]])
