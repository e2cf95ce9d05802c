"""The memory of the metrics that read a video frame by frame does not grow with its length."""

import json

import numpy as np
import pytest
import torch
from safetensors.torch import save_file

from metrics.appearance.exposure import Exposure
from metrics.continuity.repetition import Repetition, SinkCollapse
from metrics.continuity.scuts import SceneCuts
from metrics.features.dino import VisionTransformer
from metrics.motion.stillness import Stillness
from metrics.scoring import VideoScorer
from metrics.vbench.consistency import SubjectConsistency
from metrics.vbench.flickering import Flickering
from tests.perf.memory import measure_allocated, measure_resident, needs_heap_statistics, run_in_fresh_process

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("measure", "warm_up", "num_frames", "limit"),
    [
        # 600 frames take 28 MiB, of which 1.2 MiB of features is kept.
        pytest.param(measure_allocated, 200, 600, 4, id="short", marks=needs_heap_statistics),
        # 8,000 frames take 375 MiB, of which 11 MiB are kept. Per frame, that is 848 bytes of statistics, 128 bytes
        # of features and five Python floats for flow. Keeping separate small arrays would fragment the heap by 66 MiB.
        pytest.param(measure_resident, 2_000, 8_000, 30, id="long"),
    ],
)
def test_memory_is_flat_over_a_long_video(tmp_path, measure, warm_up, num_frames, limit):
    growth, scores = run_in_fresh_process(measure_growth, tmp_path, measure, warm_up, num_frames)
    assert growth < limit
    assert all(score.value is not None for score in scores.values())


def measure_growth(tmp_path, measure, warm_up, num_frames):
    """Cover all streaming metrics that need no pretrained weights, and subject consistency with a tiny model."""
    tiny = VisionTransformer(width=32, depth=1, heads=2, patch=32, table=7, mlp=64)
    random_weights = {name: 0.2 * torch.randn_like(value) for name, value in tiny.state_dict().items()}
    save_file(random_weights, tmp_path / "model.safetensors")
    (tmp_path / "config.json").write_text(json.dumps({"num_heads": 2}))
    metrics = {
        "scuts": SceneCuts(),
        "stillness": Stillness(flow="dis", size=64),
        "exposure": Exposure(),
        "flickering": Flickering(),
        "collapse": SinkCollapse(),
        "repetition": Repetition(),
        "subject": SubjectConsistency(weights=str(tmp_path)),
    }
    scorer = VideoScorer(metrics, "", 10.0)
    texture = np.random.default_rng(0).integers(30, 225, (56, 56, 3), np.uint8).repeat(8, 0).repeat(8, 1)
    frames = np.stack([texture[i : i + 128, 2 * i : 2 * i + 128] for i in range(100)])

    def measure_after(count):
        for _ in range(0, count, len(frames)):
            scorer.update(frames.copy())  # a new array each time, so that retained frames increase memory
        return measure()

    before = measure_after(warm_up)
    return measure_after(num_frames) - before, scorer.compute()
