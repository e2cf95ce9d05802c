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
    degraded, clean = embeddings[:-1], embeddings[-1]
    return np.asarray(degraded - clean)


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
    # Only N of the samples have an embedding.
    vectors = embeddings["embedding"].astype(np.float64)  # [N, 768]
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    samples = locate_embeddings(embeddings, statistics)  # [N]
    reference = _select_reference(samples, pixels.number_scenes(samples), pixels.reference.start)
    vectors[: reference.start] = vectors[reference.start]  # A skipped opening is not a change.
    beginning = vectors[reference].mean(axis=0)  # [768]

    curves = {}
    for name, signal in _compare_with_beginning(vectors, beginning, pixels.mark_scene_starts(samples)).items():
        at_every_sample = hold_values(np.maximum(signal, 0), samples, pixels.num_samples)
        curves[name] = pixels.discount_new_light(at_every_sample)
    return curves


def _compare_with_beginning(
    vectors: NDArray[np.float64], beginning: NDArray[np.float64], starts_scene: NDArray[np.bool_]
) -> dict[str, Curve]:
    """Return the three signals with one value per embedding. They may still be negative."""
    # An embedding's resemblance is how much closer it is to a kind of degraded description than to the clean ones.
    resemblance = vectors @ load_directions().T  # [N, kinds]
    initial_resemblance = load_directions() @ beginning  # [kinds]
    changes = resemblance - initial_resemblance
    within_scenes = [remove_scene_changes(change, starts_scene) for change in changes.T]  # [kinds, N]
    increases = np.maximum(within_scenes, 0)
    tolerated_resemblance = max(initial_resemblance.mean(), ORDINARY_RESEMBLANCE)

    cosine_distance = 1 - vectors @ beginning / np.linalg.norm(beginning)  # [N]
    return {
        "description_change": np.sqrt(np.mean(increases**2, axis=0)),
        "description_excess": resemblance.mean(axis=1) - tolerated_resemblance,
        "content_change": remove_scene_changes(cosine_distance, starts_scene),
    }


def _select_reference(samples: NDArray[np.intp], scenes: NDArray[np.intp], first_sample: int) -> slice:
    """Return the embeddings that represent the beginning: the first ones from `first_sample` on, within one scene."""
    first = int(np.searchsorted(samples, first_sample))
    first = min(first, len(samples) - 1)  # A short video may have no embedding after its opening.
    num_in_scene = int(np.sum(scenes[first:] == scenes[first]))
    third_of_video = max(1, len(samples) // 3)
    return slice(first, first + min(REFERENCE_EMBEDDINGS, num_in_scene, third_of_video))
