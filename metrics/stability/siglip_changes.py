"""Use SigLIP to measure how much more degraded a video looks than at its beginning.

SigLIP embeds images and texts in one space. Each embedded frame is compared with texts that describe degraded and clean
images. The embeddings of these texts are shipped, so scoring needs neither the text encoder nor a tokenizer.

The texts describe four kinds of degradation: oversaturated, blurry, noisy and melted. For each kind, a frame has

    resemblance = similarity to that kind's descriptions - similarity to the clean descriptions

A sample is one of the frames that `ImageStatistics` measures, two per second. Only some samples have an embedding.
"""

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
"""Most frames of clean videos have a mean resemblance below this value."""

REFERENCE_EMBEDDINGS = 2
"""The number of embeddings that represent the beginning of the video."""


@cache
def load_directions() -> NDArray[np.float64]:
    """Return [4, 768]: the directions from the clean descriptions to each kind of degraded description."""
    with resources.files("metrics.stability").joinpath(EMBEDDINGS_FILE).open("rb") as stream:
        embeddings = np.load(stream, allow_pickle=False).astype(np.float64)
    degraded, clean = embeddings[:-1], embeddings[-1]
    return np.asarray(degraded - clean)


def measure_siglip_changes(embeddings: Arrays, statistics: Arrays, pixels: PixelChanges) -> dict[str, Curve]:
    """Return three non-negative signals, with one value per sample.

    - `description_change`: How much the four resemblances have risen since the beginning, combined as a root mean
      square. Increases at cuts are not counted.
    - `description_excess`: The mean of the four resemblances, minus a baseline. The baseline is that mean at the
      beginning, but at least `ORDINARY_RESEMBLANCE`. Increases at cuts are counted.
    - `content_change`: The cosine distance from the beginning, which grows when a subject deforms or dissolves.
      Increases at cuts are not counted.

    All three signals are reduced where a new prompt may have requested other lighting, such as nightfall.

    Args:
        embeddings: The arrays of `Embeddings`.
        statistics: The arrays of `ImageStatistics`.
        pixels: Provides the beginning of the video and its cuts.
    """
    vectors = embeddings["embedding"].astype(np.float64)  # [N, 768], one row per embedding
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    sample_indices = locate_embeddings(embeddings, statistics)  # [N], the sample to which each row belongs
    reference_rows = _select_reference_rows(sample_indices, pixels)

    # Replace earlier embeddings with the first reference embedding, so that a skipped fade-in does not count as change.
    first_row = reference_rows.start
    vectors[:first_row] = vectors[first_row]
    beginning = vectors[reference_rows].mean(axis=0)  # [768]
    signals = _compare_with_beginning(vectors, beginning, starts_scene=pixels.mark_scene_starts(sample_indices))

    curves = {}
    for name, signal in signals.items():
        increase = np.maximum(signal, 0)
        at_every_sample = hold_values(increase, sample_indices, pixels.num_samples)
        curves[name] = pixels.discount_new_light(at_every_sample)
    return curves


def _compare_with_beginning(
    vectors: NDArray[np.float64], beginning: NDArray[np.float64], starts_scene: NDArray[np.bool_]
) -> dict[str, Curve]:
    """Return the three signals with one value per embedding. They may still be negative."""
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


def _select_reference_rows(sample_indices: NDArray[np.intp], pixels: PixelChanges) -> slice:
    """Return the rows of the embeddings that represent the beginning, given the sample index of each embedding.

    These are the first embeddings after any skipped opening, such as a fade-in. There are at most
    `REFERENCE_EMBEDDINGS` of them. They all belong to one scene, and are at most a third of all rows.
    """
    num_rows = len(sample_indices)
    num_skipped_samples = pixels.reference.start
    num_skipped_rows = int(np.sum(sample_indices < num_skipped_samples))
    first_row = min(num_skipped_rows, num_rows - 1)  # A short video may have no embedding after its opening.

    scene_indices = pixels.find_scene_indices(sample_indices)
    num_rows_in_scene = int(np.sum(scene_indices[first_row:] == scene_indices[first_row]))
    third_of_video = max(1, num_rows // 3)
    return slice(first_row, first_row + min(REFERENCE_EMBEDDINGS, num_rows_in_scene, third_of_video))
