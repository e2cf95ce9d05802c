"""Color drift, motion drift and chunk discontinuity against the scripts that long-video papers use."""

import json

import numpy as np
import pytest
import torch

from metrics import score
from metrics.appearance.color_drift import ColorDrift
from metrics.flow.api import FlowPairs
from metrics.motion.chunk_discontinuity import ChunkDiscontinuity
from metrics.motion.motion_drift import MotionDrift
from tests.conftest import golden

GOLDEN = golden("fidelity")
MOTION = json.loads((GOLDEN / "motion_drift.json").read_text())
JUMPS = json.loads((GOLDEN / "chunk_discontinuity.json").read_text())["given_flow"]
COLORS = json.loads((GOLDEN / "colour_drift.json").read_text())


@pytest.mark.parametrize("name", COLORS["clips"])
def test_color_drift(name: str) -> None:
    result = score(GOLDEN / "clips" / f"{name}.mkv", metrics=["color_drift"])["color_drift"]
    expected = COLORS["clips"][name]
    assert result.value == pytest.approx(100 * (1 - expected["whole"]["l1"] / 2), abs=1e-6)
    for end in (1, 8):
        window_value = ColorDrift().window(result.series, 0, end)
        assert window_value == pytest.approx(100 * (1 - expected[f"end_{end}"]["l1"] / 2), abs=1e-6)
    assert ColorDrift().window(result.series, 1, 4) is None


class PositionFlowModel:
    """A fake flow model that treats a frame's gray level as a position in pixels."""

    smallest_side, device = 16, "cpu"

    def stream(self, fills_batches=True):
        return PositionFlowModel.Stream()

    class Stream:
        def __init__(self):
            self.before = None

        def push(self, frames):
            for frame in frames[:, None]:
                if self.before is not None:
                    flow = torch.zeros(1, 2, *frame.shape[-2:])
                    flow[:, 0] = float(abs(frame[0, 0, 0, 0].float() - self.before[0, 0, 0, 0].float()))
                    yield FlowPairs(self.before, frame, flow)
                self.before = frame

        def flush(self):
            return iter(())


@pytest.fixture
def given_flow(monkeypatch):
    monkeypatch.setattr("metrics.flow.estimators.load_vbench_raft", lambda *settings: PositionFlowModel())


def score_positions(metric, fps, positions, side=64):
    accumulator = metric.begin("", fps)
    frames = np.array(positions, np.uint8)[:, None, None, None].repeat(side, 1).repeat(side, 2).repeat(3, 3)
    for chunk in np.array_split(frames, max(1, len(frames) // 7)):
        accumulator.update(chunk)
    return accumulator.compute()


@pytest.mark.parametrize("name", MOTION["cases"])
def test_motion_drift(given_flow, name):
    case = MOTION["cases"][name]
    result, expected = score_positions(MotionDrift(), float(case["fps"]), case["position"]), case["result"]
    if expected is None:
        assert result.value is None
        assert result.reason
        return
    first, last = expected["first_move"], expected["last_move"]
    assert (result.parts["first_moves"], result.parts["last_moves"]) == (first, last)
    assert result.value == (0 if first and not last else 100)


@pytest.mark.parametrize("name", JUMPS)
def test_chunk_discontinuity(given_flow, name):
    motion = JUMPS[name]["mean_flow_per_pair"]
    positions = [0]
    for step in motion:  # reverse at the end of the range, so that every position is a valid gray level
        positions.append(positions[-1] + (step if positions[-1] + step < 256 else -step))
    for jumps, expected in JUMPS[name]["score_by_k"].items():
        result = score_positions(ChunkDiscontinuity(jumps=int(jumps)), 8.0, positions, side=16)
        assert result.value == (None if expected == "nan" else pytest.approx(expected, rel=1e-6))
