"""Measure how much more a video resembles descriptions of degraded images than it did at its beginning.

The text embeddings of the descriptions are shipped, so scoring needs neither the text encoder nor a tokenizer.
"""

from __future__ import annotations

from functools import cache
from importlib import resources
from types import MappingProxyType

import numpy as np
from numpy.typing import NDArray

from metrics.features.base import Arrays
from metrics.stability.kinds import KINDS
from metrics.stability.pixel_changes import Curve

DESCRIPTIONS = MappingProxyType(
    {
        "oversaturation": (
            "an oversaturated image with burnt, neon colors",
            "an overprocessed photo with extreme contrast and saturation",
        ),
        "color_cast": ("a photo with a strong unnatural color cast",),
        "darkening": ("a very dark, underexposed image with crushed shadows",),
        "washing_out": ("a washed out, faded, hazy image",),
        "blur": ("a blurry, out of focus image", "a smeared, low quality image without detail"),
        "noise": ("glitch art with noise and digital artifacts", "a corrupted image with stripes and color noise"),
        "loss_of_structure": ("a melted, distorted, deformed image", "an abstract image of unrecognizable shapes"),
        "clean": (
            "a sharp, high quality photo",
            "a clear, detailed video frame with natural colors",
            "a realistic, well exposed photograph",
        ),
    }
)
"""Descriptions of each of the `KINDS`, and of clean images. They were written once and not tuned on the labels."""

EMBEDDINGS_FILE = "description_embeddings.npy"
"""float32 [8, 768]: for each entry of `DESCRIPTIONS`, the mean of the normalized text embeddings."""


@cache
def load_kind_directions() -> NDArray[np.float64]:
    """Return [7, 768]: for each of the `KINDS`, the direction from the clean descriptions to its descriptions."""
    with resources.files("metrics.stability").joinpath(EMBEDDINGS_FILE).open("rb") as stream:
        embeddings = dict(zip(DESCRIPTIONS, np.load(stream, allow_pickle=False), strict=True))
    return np.array([embeddings[kind] - embeddings["clean"] for kind in KINDS], np.float64)


def measure_siglip_changes(embeddings: Arrays, frames: NDArray[np.int64], reference: int) -> dict[str, Curve]:
    """Return non-negative curves with one value for each of `frames`.

    Args:
        embeddings: The arrays of `SiglipEmbeddings`.
        frames: Frame indices of all samples.
        reference: Number of the first sample that belongs to the beginning.
    """
    vectors = embeddings["embedding"].astype(np.float64)
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    first = min(int(np.searchsorted(embeddings["frame"], frames[reference])), len(vectors) - 1)
    vectors[:first] = vectors[first]
    change = (vectors - vectors[first]) @ load_kind_directions().T
    signed = {"mean_description": change.mean(axis=1), "top_description": change.max(axis=1)}
    return {name: np.interp(frames, embeddings["frame"], np.maximum(curve, 0)) for name, curve in signed.items()}
