"""Measure how far the content of each sample is from the opening of its video, by the last layer of DINOv2."""

from __future__ import annotations

import numpy as np

from metrics.api import PromptSchedule
from metrics.features.base import Arrays, VideoFacts
from metrics.stability.features.embeddings import hold_values, locate_embeddings
from metrics.stability.features.sampling import SAMPLES_PER_SECOND, Curve
from metrics.stability.opening import find_reference

SETTLING_SAMPLES = 5 * SAMPLES_PER_SECOND
"""The time that a model gets to show a newly requested subject."""


def measure_subject_distance(statistics: Arrays, embeddings: Arrays, video: VideoFacts) -> Curve:
    """Return, for every sample, the cosine distance to the nearest reference frame before it, from 0 to 1.

    The references are the frames of the opening, and those of the first seconds of each later prompt. A video may
    therefore show a requested new subject, and may return to an earlier one.

    Args:
        statistics: The arrays of `ImageStatistics`.
        embeddings: The arrays of `Embeddings` with DINOv2.
        video: Gives the prompt switches.
    """
    samples = locate_embeddings(embeddings, statistics)  # [N]; only N of the samples have an embedding
    opening = find_reference(statistics)
    is_usable = samples >= opening.start  # A fade-in or a garbled first frame is no reference.
    is_reference = is_usable & (samples < opening.stop)
    first_usable = is_usable.argmax()
    is_reference[first_usable] = True  # A late opening may fall between two embedded samples.
    if isinstance(video.prompt, PromptSchedule):
        switch_samples = np.searchsorted(statistics["frame"], video.prompt.switch_frames)
        for switch in switch_samples:
            is_reference |= (switch <= samples) & (samples < switch + SETTLING_SAMPLES)

    vectors = embeddings["subject"].astype(np.float64)  # [N, 384]
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    distances = np.zeros(len(samples))
    for row in np.flatnonzero(is_usable & ~is_reference):
        earlier_references = vectors[np.flatnonzero(is_reference[:row])]
        similarities = earlier_references @ vectors[row]
        distances[row] = 1 - similarities.max()
    return hold_values(np.clip(distances, 0, 1), samples, len(statistics["frame"]))
