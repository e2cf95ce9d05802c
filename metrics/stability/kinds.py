"""Name the kinds of degradation that a video shows.

Example:
    >>> [KINDS[kind] for kind in parse_kinds("blur,color_cast")], parse_kinds("")
    (['blur', 'color cast'], ())
"""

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
"""A loss of structure comes with other damage, such as blur or noise. A weight below 1 ranks it after these two."""


def parse_kinds(text: object) -> tuple[str, ...]:
    """Return the identifiers in a score's `parts["kinds"]`, strongest first."""
    return tuple(text.split(",")) if isinstance(text, str) and text else ()


def weigh_kinds(change: Mapping[str, float], layout_change: float) -> dict[str, float]:
    """Return the evidence for each kind.

    Args:
        change: The signals of `PixelChanges` in the degraded part of the video, each divided by its scale.
        layout_change: From 0 if that part has the same layout as the beginning, to 1 if its layout is unrelated.
    """
    color_gain = (change["more_chroma"] + change["more_color_spread"]) / 2
    contrast_and_clipping_gain = (change["more_contrast"] + change["more_clipping"]) / 2
    shadow_gain = (change["darker"] + change["more_black"]) / 2

    # Darkening also lowers the chroma and the contrast, so subtract `darker` from these losses.
    chroma_and_contrast_loss = (change["less_chroma"] + change["less_contrast"]) / 2 - change["darker"]
    contrast_loss = change["less_contrast"] - change["darker"]
    # Likewise, a loss of contrast also weakens the edges.
    edge_loss = change["softer_edges"] - change["less_contrast"] / 2
    # And oversaturation also shifts the mean color and adds color detail.
    color_cast = change["color_shift"] - change["more_color_spread"] / 3
    color_noise = change["more_color_detail"] - change["more_color_spread"] / 2

    blur = max(change["less_sharpness"], edge_loss)
    noise = max(change["more_grain"], color_noise)
    # The structure is lost if the detail disappears together with the layout. The square suppresses the small changes
    # of layout that any motion causes.
    structure_loss = STRUCTURE_WEIGHT * layout_change**2 * max(blur, noise, contrast_loss)
    return {
        "oversaturation": max(color_gain, change["more_color_spread"], contrast_and_clipping_gain),
        "color_cast": color_cast,
        "darkening": max(change["darker"], shadow_gain),
        "washing_out": max(change["brighter"], chroma_and_contrast_loss),
        "blur": blur,
        "noise": noise,
        "loss_of_structure": structure_loss,
    }


def select_kinds(evidence: Mapping[str, float]) -> str:
    """Return the strongest kinds as a comma-separated string, strongest first."""
    ranked = sorted(evidence, key=lambda kind: -evidence[kind])[:MAX_KINDS]
    return ",".join(kind for kind in ranked if evidence[kind] >= MIN_RELATIVE_STRENGTH * evidence[ranked[0]])
