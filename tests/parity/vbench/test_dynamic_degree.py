"""Compare the dynamic degree with VBench, both on precomputed flow and end to end with RAFT."""

import importlib.util
import json
from unittest.mock import Mock

import numpy as np
import pytest
import torch
from torchvision.models.optical_flow import raft_large

from metrics.decoding import probe, read_frames
from metrics.features.preprocessing import pad_to_multiple
from metrics.flow.estimators import VBENCH_UPDATES
from metrics.flow.raft_streaming import RaftFlow
from metrics.vbench.dynamic_degree import (
    DynamicDegree,
    StaticPairsPass,
    _SampledFlow,
    is_dynamic,
    is_static,
    mean_top_magnitudes,
    passes_static_filter,
    sampling_step,
    threshold,
)
from tests.conftest import golden
from tests.parity.clips import clip_path, clips_in, matching_names, read_clip
from tests.parity.quality_networks import NETWORKS

PAIRS = 3
"""Number of frame pairs per clip that go through the network. Each takes half a second."""

SAMPLING = json.loads(golden("quality", "sampling.json").read_text(encoding="utf-8"))


@pytest.fixture(scope="module")
def expected():
    with np.load(golden("quality", "dynamic.npz")) as file:
        return {key: file[key] for key in file.files}


@pytest.mark.parametrize("clip", clips_in("dynamic.npz", "given__(.+)__top5"))
def test_scores_of_given_flow(expected, clip):
    with np.load(golden("metrics", "mawe", f"{clip}.npz")) as file:
        flows = torch.from_numpy(file["flow"].astype(np.float32))
    top5, top2 = (mean_top_magnitudes(flows, fraction).tolist() for fraction in (0.05, 0.02))
    np.testing.assert_allclose(top5, expected[f"given__{clip}__top5"], rtol=1e-6, atol=1e-9)
    np.testing.assert_allclose(top2, expected[f"given__{clip}__top2"], rtol=1e-6, atol=1e-9)
    height, width = flows.shape[-2:]
    for stride in map(int, matching_names(rf"given__{clip}__every(\d+)__decision", expected)):
        limit, needed = expected[f"given__{clip}__every{stride}__threshold_count"]
        sampled = top5[::stride]
        assert threshold(height, width) == pytest.approx(limit)
        assert round(4 * (len(sampled) + 1) / 16) == needed
        decision = is_dynamic(sampled, len(sampled) + 1, threshold(height, width))
        assert decision == bool(expected[f"given__{clip}__every{stride}__decision"])
    static = is_static(top2, (0.0, 0.0), len(top2) + 1, threshold(height, width, 3))
    assert static == bool(expected[f"given__{clip}__static_without_wrap_pairs"])


def test_sampling_thresholds_and_decisions():
    assert [sampling_step(fps) for fps, _ in SAMPLING["dynamic_interval"]] == [
        s for _, s in SAMPLING["dynamic_interval"]
    ]
    for frames, (height, width), dynamic, count, static, static_count in SAMPLING["thresholds_counts"]:
        assert threshold(height, width) == pytest.approx(dynamic)
        assert threshold(height, width, 3) == pytest.approx(static)
        assert round(4 * frames / 16) == count
        assert round(2 * frames / 16) == static_count
    for scores, frames, decision in SAMPLING["dynamic_decisions_256"]:
        tops = [float("nan") if score is None else score for score in scores]
        assert is_dynamic(tops, frames, threshold(256, 256)) == decision


@pytest.fixture(scope="module")
def network():
    spec = importlib.util.spec_from_file_location("raft_fill", golden("metrics", "raft_fill.py"))
    rule = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(rule)
    model = raft_large(weights=None)
    rule.fill(model, NETWORKS["raft"]["seed"])
    total = sum(float(t.double().abs().sum()) for t in model.state_dict().values() if t.is_floating_point())
    assert total == pytest.approx(NETWORKS["raft"]["weights_abs_sum"], rel=1e-9)
    return RaftFlow(model, updates=VBENCH_UPDATES)


@pytest.mark.slow
@pytest.mark.parametrize("clip", clips_in("dynamic.npz", "raft__(.+)__top5"))
def test_raft_end_to_end(expected, network, clip, monkeypatch):
    """Only the first pairs go through the network. The decision uses the stored scores of all pairs."""
    measure = Mock(wraps=mean_top_magnitudes)
    monkeypatch.setattr("metrics.vbench.dynamic_degree.mean_top_magnitudes", measure)
    path = clip_path(clip)
    step, tops = sampling_step(probe(path).fps), expected[f"raft__{clip}__top5"]
    accumulator = _SampledFlow(DynamicDegree(), network, step)
    frames = np.concatenate(list(read_frames(path)))[: PAIRS * step + 1]
    for start in range(0, len(frames), 5):
        accumulator.update(frames[start : start + 5])
    score = accumulator.compute()
    flows, _ = measure.call_args_list[0].args
    first_flow = flows[0]
    assert tuple(first_flow.shape[-2:]) == tuple(expected[f"raft__{clip}__padded_hw"])
    np.testing.assert_allclose(first_flow, expected[f"raft__{clip}__flow_pair0"], atol=1e-3)
    np.testing.assert_allclose(score.series["top5"], tops[:PAIRS], rtol=1e-4)
    limit, _ = expected[f"raft__{clip}__threshold_count"]
    assert score.parts["threshold"] == pytest.approx(limit)
    assert score.value == pytest.approx(np.mean(score.series["top5"]) / limit)
    assert score.parts["dynamic"] == is_dynamic(tops[:PAIRS], PAIRS + 1, limit)
    assert is_dynamic(tops, len(tops) + 1, limit) == bool(expected[f"raft__{clip}__decision"])


@pytest.mark.slow
def test_the_static_filter_through_the_network(expected, network):
    """The last two pairs go from the first frame to the last and back. Most other frames are skipped."""
    for clip in matching_names("raft__(.+)__static_filter_top2", expected):
        frames, tops = read_clip(clip), expected[f"raft__{clip}__static_filter_top2"]
        pass_ = StaticPairsPass(network)
        pass_.update(frames[: PAIRS - 2])
        pass_.update(frames[[PAIRS - 2, PAIRS - 1, -1]])
        arrays = pass_.arrays()
        np.testing.assert_allclose(arrays["pairs"][: PAIRS - 1], tops[: PAIRS - 1], rtol=1e-4)
        np.testing.assert_allclose(arrays["wrap"], tops[-2:], rtol=1e-4)
        assert passes_static_filter(arrays | {"pairs": tops[:-2]}) == bool(expected[f"raft__{clip}__static"])


def test_frames_too_small_for_the_network_are_undefined_and_not_static(network):
    accumulator = _SampledFlow(DynamicDegree(), network, 1)
    accumulator.update(np.zeros((4, 96, 144, 3), np.uint8))
    score = accumulator.compute()
    assert score.value is None
    assert "too small" in score.reason
    assert "dynamic" not in score.parts


def test_one_sampled_frame_has_no_motion(network):
    accumulator = _SampledFlow(DynamicDegree(), network, 4)
    accumulator.update(np.zeros((3, 128, 128, 3), np.uint8))
    score = accumulator.compute()
    assert score.value is None
    assert "only 1 frame" in score.reason


def test_padding_replicates_both_borders():
    frames = torch.arange(3 * 5 * 6, dtype=torch.uint8).view(1, 3, 5, 6)
    wide = pad_to_multiple(frames, 8)
    assert tuple(wide.shape) == (1, 3, 8, 8)
    assert torch.equal(wide[..., 1:6, 1:7], frames)
    assert torch.equal(wide[..., 0, 1:7], frames[..., 0, :])


def test_first_to_last_flow_does_not_count_as_a_moving_pair():
    """With 16 frames, two pairs may move, and the first-to-last flow may reach four times the threshold."""
    assert is_static([0.0] * 13 + [4.0, 4.0], (4.0, 4.0), 16, 3.0)
    assert not is_static([0.0] * 12 + [4.0, 4.0, 4.0], (0.0, 0.0), 16, 3.0)
    assert not is_static([0.0] * 15, (12.5, 0.0), 16, 3.0)
