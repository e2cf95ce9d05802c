"""Memory does not grow with the length of a video."""

import gc

import numpy as np
import psutil
import pytest

from metrics.motion.mawe import Mawe
from metrics.scoring import VideoScorer
from tests.perf.fresh_process import run_in_fresh_process


def measure_growth():
    frame = np.random.default_rng(0).integers(0, 255, (512, 512, 3), dtype=np.uint8)
    scorer = VideoScorer({"mawe": Mawe(flow="dis", size=512)}, "", 10.0)

    def resident_after(pairs: int) -> float:
        for shift in range(pairs // 8):
            scorer.update(np.stack([np.roll(frame, 2 * (8 * shift + i), axis=1) for i in range(8)]))
        gc.collect()
        return psutil.Process().memory_info().rss / 2**20

    first = resident_after(32)
    return resident_after(64) - first


@pytest.mark.slow
def test_resident_memory_is_flat_over_a_long_video():
    # One flow field is 2 MiB. Keeping one per pair, or fragmenting the heap with them, would add 128 MiB.
    assert run_in_fresh_process(measure_growth) < 32
