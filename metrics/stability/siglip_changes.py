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
from metrics.stability.features.embeddings import hold_values, locate_embeddings
from metrics.stability.features.sampling import Curve
from metrics.stability.pixel_changes import PixelChanges
from metrics.stability.scene_changes import remove_scene_changes

DESCRIPTIONS = MappingProxyType(
    {
        "oversaturated": (
            "an oversaturated image with burnt, neon colors",
            "an overprocessed photo with extreme contrast and saturation",
        ),
        "blurry": ("a blurry, out of focus image", "a smeared, low quality image without detail"),
        "noisy": ("glitch art with noise and digital artifacts", "a corrupted image with stripes and color noise"),
        "melted": ("a melted, distorted, deformed image", "an abstract image of unrecognizable shapes"),
        "clean": (
            "a sharp, high quality photo",
            "a clear, detailed video frame with natural colors",
            "a realistic, well exposed photograph",
        ),
    }
)
"""Descriptions of four kinds of degraded image and, last, of clean images. The wording was not tuned on the labels."""

EMBEDDINGS_FILE = "description_embeddings.npy"
"""float32 [5, 768]: for each entry of `DESCRIPTIONS`, the mean of the normalized text embeddings."""

ORDINARY_RESEMBLANCE = -0.01
"""Threshold on a frame's similarity to the degraded descriptions, relative to the clean descriptions.

Most frames of clean videos are below it.
"""

REFERENCE_EMBEDDINGS = 2
"""Number of embeddings, a second apart, that represent the beginning of the video."""


@cache
def load_directions() -> NDArray[np.float64]:
    """Return [4, 768]: the directions from the clean descriptions to each kind of degraded description."""
    with resources.files("metrics.stability").joinpath(EMBEDDINGS_FILE).open("rb") as stream:
        embeddings = np.load(stream, allow_pickle=False).astype(np.float64)
    return np.asarray(embeddings[:-1] - embeddings[-1])


def measure_siglip_changes(embeddings: Arrays, statistics: Arrays, pixels: PixelChanges) -> dict[str, Curve]:
    """Return three non-negative signals, with one value per sample.

    `description_change` is the movement toward the degraded descriptions within scenes. `description_excess` is the
    part of that movement that leaves the range of clean videos, and also counts at cuts. `content_change` is the cosine
    distance from the beginning within scenes; it responds to a subject that deforms or dissolves.

    Args:
        embeddings: The arrays of `Embeddings`.
        statistics: The arrays of `ImageStatistics`.
        pixels: Provides the beginning of the video and its cuts.
    """
    vectors = embeddings["embedding"].astype(np.float64)
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    samples = locate_embeddings(embeddings, statistics)
    scenes = np.cumsum(pixels.cuts)[samples]
    cuts = np.diff(scenes, prepend=0) > 0
    first = min(int(np.searchsorted(samples, pixels.reference.start)), len(vectors) - 1)
    vectors[:first] = vectors[first]
    count = min(REFERENCE_EMBEDDINGS, max(1, len(vectors) // 3), np.sum(scenes[first:] == scenes[first]))
    beginning = vectors[first : first + count].mean(axis=0)

    resemblance = vectors @ load_directions().T
    initial = load_directions() @ beginning
    changes = [remove_scene_changes(change, cuts) for change in (resemblance - initial).T]
    signals = {
        "description_change": np.sqrt(np.mean(np.maximum(changes, 0) ** 2, axis=0)),
        "description_excess": resemblance.mean(axis=1) - max(initial.mean(), ORDINARY_RESEMBLANCE),
        "content_change": remove_scene_changes(1 - vectors @ beginning / np.linalg.norm(beginning), cuts),
    }
    curves = {name: hold_values(np.maximum(curve, 0), samples, len(pixels.cuts)) for name, curve in signals.items()}
    return {name: pixels.discount_new_light(curve) for name, curve in curves.items()}
