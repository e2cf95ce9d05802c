"""The predicted cost of networks that run on re-encoded clips or resized frames."""

import pytest

from bench.planning.estimates.network_cost import list_network_costs
from bench.planning.estimates.video_shapes import VideoShape
from metrics.motion.mawe import Mawe
from metrics.vbench.long import SubjectConsistencyLong
from metrics.vbench.quality import AestheticQuality
from metrics.vbench.smoothness import MotionSmoothness
from metrics.vbench.text import OverallConsistency

SHAPE = VideoShape(num_frames=80, fps=16.0, width=1280, height=720, source_size=(720, 1280))


def predict_gflop(metric):
    return sum(cost.gflop for cost in list_network_costs(metric, SHAPE).values())


@pytest.mark.parametrize(
    ("cls", "settings", "factor"),
    [
        pytest.param(AestheticQuality, {"clip_seconds": 2}, 96 / 80, id="the last of three clips overlaps"),
        pytest.param(OverallConsistency, {"clip_seconds": 2}, 3, id="one pass per clip"),
        pytest.param(AestheticQuality, {"width": 640}, 1, id="an input of fixed size"),
        pytest.param(MotionSmoothness, {"width": 640}, 1 / 4, id="a quarter of the pixels"),
    ],
)
def test_cost_follows_the_frames_that_the_network_receives(cls, settings, factor):
    assert predict_gflop(cls(**settings)) / predict_gflop(cls()) == pytest.approx(factor)


def test_only_float32_on_a_cpu_has_the_cheaper_raft():
    assert predict_gflop(Mawe()) < predict_gflop(Mawe(device="cuda")) == predict_gflop(Mawe(flow_precision="bfloat16"))


def test_the_network_between_clips_runs_on_one_frame_per_clip():
    within, between = list_network_costs(SubjectConsistencyLong(reencode=True), SHAPE).values()
    assert 0 < between.gflop < within.gflop / 10
