"""The memory of the metrics that read a video frame by frame does not grow with its length."""

import json
import sys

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
from tests.perf.memory import measure_allocated, needs_heap_statistics, run_in_fresh_process

pytestmark = pytest.mark.slow


@needs_heap_statistics
def test_memory_is_flat_over_a_long_video(tmp_path):
    """Resident memory cannot show this, because it varies between identical runs by as much as fragmentation adds."""
    megabytes, objects, scores = run_in_fresh_process(measure_growth, tmp_path)
    # 8,000 frames take 375 MiB, of which 16.5 MiB are kept.
    assert megabytes < 20
    # About 150 objects are new. Keeping a small array per batch would add at least 1,000, and fragment the heap.
    assert objects < 500
    assert all(score.value is not None for score in scores.values())


def measure_growth(tmp_path):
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
        return np.array([measure_allocated(), sys.getallocatedblocks()])

    before = measure_after(2_000)
    megabytes, objects = measure_after(8_000) - before
    return megabytes, objects, scorer.compute()
