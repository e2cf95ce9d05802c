"""Build the stored stillness score of a video with frozen frames or cuts."""

from bench.store.records import StoredScore
from tests.support.sample_run import NUM_FRAMES


def stillness(num_frames=NUM_FRAMES, frozen=(), cuts=()):
    """Return the score of steady motion, except for the frames that repeat their predecessor or follow a cut."""
    difference = [60.0 if frame in cuts else 0.0 if frame in frozen else 4.0 for frame in range(1, num_frames)]
    series = {"difference": difference, "frozen": [float(value == 0) for value in difference]}
    return {"stillness": StoredScore(0.0, {}, series)}
