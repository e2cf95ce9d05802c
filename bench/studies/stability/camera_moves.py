"""Simulate a pan, tilt or zoom over one clean frame. Nothing degrades in such a video, so it needs no labelling.

Example:
    >>> render_camera_move(np.zeros((480, 832, 3), np.uint8), seed=0).shape
    (30, 224, 224, 3)
"""

from collections.abc import Sequence
from pathlib import Path

import numpy as np
from PIL import Image as PillowImage

from bench.studies.stability.labels import Label
from bench.studies.stability.samples import SampledVideo
from metrics.api import Frames
from metrics.decoding import VideoReader
from metrics.features.base import VideoFacts
from metrics.features.cache import content_hash
from metrics.stability.features.sampling import SAMPLE_SIZE, SAMPLES_PER_SECOND, Image, resize_square

SECONDS = 15
MAGNIFICATIONS = (1.5, 2.5)
"""The range of the ratio between the side of the frame and the side of the view."""

MOVES = ("pan", "tilt", "zoom")
CLEAN_VIDEOS_PER_MOVE = 3


def select_photographs(labels: Sequence[Label]) -> list[Label]:
    """Return the videos over whose first frame the camera moves: a fixed fraction of those that hold up."""
    return [label for label in labels if label.severity == 0][::CLEAN_VIDEOS_PER_MOVE]


def sample_camera_move(path: Path, seed: int) -> SampledVideo:
    """Return a camera move over the first frame of a video file."""
    first_frame = next(VideoReader(path).frames(chunk=1))[0]
    images = render_camera_move(first_frame, seed)
    facts = VideoFacts("", float(SAMPLES_PER_SECOND), len(images))
    return SampledVideo(f"{content_hash(path)}.move{seed}", facts, list(range(len(images))), images)


def render_camera_move(frame: Image, seed: int) -> Frames:
    """Return the samples of a random camera move. The view is never enlarged, because that would blur it."""
    generator = np.random.default_rng(seed)
    side = 1 / generator.uniform(*MAGNIFICATIONS)
    margin = 1 - side
    left, top = generator.uniform(0, margin, 2)
    views = {  # The first and the last view, each as its left edge, top edge and side, in fractions of the frame.
        "pan": [(0, top, side), (margin, top, side)],
        "tilt": [(left, 0, side), (left, margin, side)],
        "zoom": [(0, 0, 1), (left, top, side)],
    }
    first, last = generator.permutation(np.array(views[MOVES[seed % len(MOVES)]]))

    photograph = PillowImage.fromarray(frame)
    width, height = photograph.size
    size = (min(SAMPLE_SIZE, int(side * width)), min(SAMPLE_SIZE, int(side * height)))
    samples = []
    for x, y, extent in np.linspace(np.array(first), np.array(last), SECONDS * SAMPLES_PER_SECOND):
        box = (x * width, y * height, min(x + extent, 1) * width, min(y + extent, 1) * height)
        view = photograph.resize(size, PillowImage.Resampling.LANCZOS, box=box)
        samples.append(resize_square(np.asarray(view), SAMPLE_SIZE))
    return np.array(samples)
