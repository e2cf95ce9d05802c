"""Measure how far the content of a video moves from its opening, using the class tokens of DINOv2.

A sample is one of the frames that are measured, two per second. Only some samples have a class token. Each other sample
repeats the distance of the latest sample that has one.
"""

import numpy as np

from metrics.api import PromptSchedule
from metrics.features.base import Arrays, VideoFacts
from metrics.stability.features.embeddings import hold_values, locate_embeddings
from metrics.stability.features.sampling import SAMPLES_PER_SECOND, Curve
from metrics.stability.reference_samples import find_reference

SETTLING_SAMPLES = 5 * SAMPLES_PER_SECOND
"""The number of samples after a prompt switch that become references. A model needs time to show a new subject."""


def measure_subject_distance(statistics: Arrays, embeddings: Arrays, video: VideoFacts) -> Curve:
    """Return, for every sample, the smallest cosine distance to any earlier reference frame, from 0 to 1.

    The references are the frames of the opening, and those of the first seconds of each later prompt. A video may
    therefore show a requested new subject, and may return to an earlier one.

    Reference frames get 0. Samples before the first reference, such as a fade-in, also get 0.

    Args:
        statistics: The arrays of `ImageStatistics`.
        embeddings: The arrays of `Embeddings` with DINOv2.
        video: Gives the prompt switches.
    """
    sample_indices = locate_embeddings(embeddings, statistics)  # [N], the sample to which each embedding belongs
    reference_samples = find_reference(statistics)  # These come after any fade-in or garbled first frame.
    is_usable = sample_indices >= reference_samples.start
    is_reference = is_usable & (sample_indices < reference_samples.stop)
    # The reference samples may all lack an embedding, so the first usable embedding is always a reference.
    first_usable_row = is_usable.argmax()
    is_reference[first_usable_row] = True
    if isinstance(video.prompt, PromptSchedule):
        switch_samples = np.searchsorted(statistics["frame"], video.prompt.switch_frames)
        for switch in switch_samples:
            is_reference |= (switch <= sample_indices) & (sample_indices < switch + SETTLING_SAMPLES)

    vectors = embeddings["subject"].astype(np.float64)  # [N, 384]
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    distances = np.zeros(len(sample_indices))
    for row in np.flatnonzero(is_usable & ~is_reference):
        earlier_references = vectors[np.flatnonzero(is_reference[:row])]
        similarities = earlier_references @ vectors[row]
        distances[row] = 1 - similarities.max()
    return hold_values(np.clip(distances, 0, 1), sample_indices, count=len(statistics["frame"]))
