"""Compare every frame with the opening of its video. `metrics.failures.resets` finds resets in the results.

Example: the third frame shows the first one again, darker.
    >>> first, other = 2 * np.random.default_rng(0).integers(0, 128, (2, 32, 32), dtype=np.uint8)
    >>> series = compare_with_opening(np.stack([first, other, first // 2]), fps=2.0)
    >>> series["opening_distance"][2], series["changed_fraction"]
    (0.0, [0.0, 1.0, 0.0])
"""

from typing import Any

import numpy as np
from numpy.typing import NDArray

from metrics.features.base import to_json_list

OPENING_SERIES = ("opening_distance", "changed_fraction")
"""The series of `compare_with_opening`."""

OPENING_SECONDS = 0.5
"""The length of the opening. Some models keep attending to their first few frames, and may return to any of them."""

PATCH_SIDE = 4
"""The side of a patch, in pixels of the thumbnail."""

MIN_CONTRAST = 2.0
"""The standard deviation, in gray levels, below which a thumbnail or a patch is blank."""

SAME_PATCH_CORRELATION = 0.9
"""A patch counts as unchanged if its correlation is at least this value."""

FRAMES_PER_BLOCK = 256
"""The number of frames that are compared at once, which bounds memory use."""


def compare_with_opening(thumbnails: NDArray[np.uint8], fps: float) -> dict[str, list[float | None]]:
    """Return two series with one value per frame, given grayscale thumbnails [T, H, W].

    The opening is the first `OPENING_SECONDS` of the video, after any blank frames.

    - `opening_distance` is sqrt(1 - r), where r is the correlation with the most similar frame of the opening. It is 0
      for the same image in any brightness and contrast, and reaches its maximum of 1 for an unrelated image.
    - `changed_fraction` is the fraction of a frame's patches that differ from the same patch in the opening's last
      frame. Patches that are blank in the opening are not counted.

    Both series are 0 up to the end of the opening.
    """
    opening_start = _count_leading_blanks(thumbnails)
    opening_stop = opening_start + max(1, round(OPENING_SECONDS * fps))
    opening = thumbnails[opening_start:opening_stop]

    # Only the frames after the opening are compared with it. The others keep the value 0.
    distances = np.zeros(len(thumbnails))
    fractions = np.zeros(len(thumbnails))
    for block_start in range(opening_stop, len(thumbnails), FRAMES_PER_BLOCK):
        block = slice(block_start, block_start + FRAMES_PER_BLOCK)
        distances[block] = _measure_distances(thumbnails[block], opening)
        fractions[block] = _measure_changed_fractions(thumbnails[block], opening[-1])
    return {"opening_distance": to_json_list(distances.round(3)), "changed_fraction": to_json_list(fractions.round(2))}


def standardize(vectors: NDArray[Any]) -> NDArray[np.float64]:
    """Scale the last axis to zero mean and unit norm, so that dot products are correlations."""
    centered: NDArray[np.float64] = vectors - vectors.mean(axis=-1, keepdims=True)
    norms = np.sqrt(np.einsum("...i,...i->...", centered, centered))  # Unlike `np.linalg.norm`, this copies nothing.
    centered /= np.maximum(norms, 1e-9)[..., None]
    return centered


def _count_leading_blanks(thumbnails: NDArray[np.uint8]) -> int:
    for frame, image in enumerate(thumbnails):
        if image.std() >= MIN_CONTRAST:
            return frame
    return len(thumbnails)


def _measure_distances(images: NDArray[np.uint8], opening: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the distance of each image to the most similar frame of the opening, from 0 to 1."""
    image_vectors = standardize(images.reshape(len(images), -1))
    opening_vectors = standardize(opening.reshape(len(opening), -1))
    correlations = image_vectors @ opening_vectors.T  # [images, frames of the opening]
    distances: NDArray[np.float64] = np.sqrt(np.clip(1 - correlations.max(axis=1), 0, 1))
    return distances


def _measure_changed_fractions(images: NDArray[np.uint8], reference: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return, for each image, the fraction of the reference's textured patches that have changed."""
    patches = _split_into_patches(images)  # [T, patches, pixels]
    reference_patches = _split_into_patches(reference[None])[0]  # [patches, pixels]
    has_texture = reference_patches.std(axis=1) >= MIN_CONTRAST
    correlations = np.einsum("tpi,pi->tp", standardize(patches), standardize(reference_patches))  # [T, patches]
    is_changed = correlations[:, has_texture] < SAME_PATCH_CORRELATION
    fractions: NDArray[np.float64] = is_changed.sum(axis=1) / max(1, has_texture.sum())
    return fractions


def _split_into_patches(images: NDArray[np.uint8]) -> NDArray[np.uint8]:
    """Reshape images [T, H, W] to [T, patches, pixels]."""
    count, height, width = images.shape
    grid = images.reshape(count, height // PATCH_SIDE, PATCH_SIDE, width // PATCH_SIDE, PATCH_SIDE)
    return grid.swapaxes(2, 3).reshape(count, -1, PATCH_SIDE**2)
