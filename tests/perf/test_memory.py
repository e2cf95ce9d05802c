"""Memory does not grow with the length of a video."""

import numpy as np
import pytest

from metrics.motion.mawe import Mawe
from metrics.scoring import VideoScorer
from tests.perf.memory import measure_allocated, measure_resident, needs_heap_statistics, run_in_fresh_process

pytestmark = pytest.mark.slow


def measure_growth(measure):
    frame = np.random.default_rng(0).integers(0, 255, (512, 512, 3), dtype=np.uint8)
    scorer = VideoScorer({"mawe": Mawe(flow="dis", size=512)}, "", 10.0)

    def measure_after(pairs: int) -> float:
        for shift in range(pairs // 8):
            scorer.update(np.stack([np.roll(frame, 2 * (8 * shift + i), axis=1) for i in range(8)]))
        return measure()

    first = measure_after(32)
    return measure_after(64) - first


@pytest.mark.parametrize(
    ("measure", "limit"),
    [
        pytest.param(measure_allocated, 4, id="allocated", marks=needs_heap_statistics),
        pytest.param(measure_resident, 32, id="resident"),
    ],
)
def test_memory_is_flat_over_a_long_video(measure, limit):
    # One flow field is 2 MiB. Keeping one per pair, or fragmenting the heap with them, would add 128 MiB.
    assert run_in_fresh_process(measure_growth, measure) < limit
