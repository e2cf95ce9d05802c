"""RAFT on a CPU: the partial correlation volume, parallel batches, and the reuse of flows."""

import pytest
import torch
from torchvision.models.optical_flow.raft import CorrBlock

from metrics.flow import cpu_stream
from metrics.flow.raft import RAFT_MINI, build_raft
from metrics.flow.raft_network import RaftNetwork
from metrics.flow.raft_streaming import RaftFlow
from metrics.ops.cpu import correlation as cpu_correlation
from metrics.ops.cpu.correlation import CorrelationPyramid
from metrics.ops.reference import make_coordinate_grid


@pytest.fixture(scope="module")
def model():
    torch.manual_seed(0)
    return build_raft({**RAFT_MINI, "hidden": 64, "context_layers": [16, 16, 24, 32, 96]}).eval()  # GRUs use Winograd


@pytest.fixture
def estimated_pairs(monkeypatch):
    """A list that receives the number of frame pairs in each call of the network."""
    counts = []
    flow = RaftNetwork.flow

    def count_pairs(self, frames, *features):
        counts.append(len(frames))
        return flow(self, frames, *features)

    monkeypatch.setattr(RaftNetwork, "flow", count_pairs)
    return counts


def make_frames(num_frames, seed, size=(64, 64)):
    generator = torch.Generator().manual_seed(seed)
    return torch.randint(0, 256, (num_frames, 3, *size), dtype=torch.uint8, generator=generator)


def estimate_flow(estimator, frames):
    stream = estimator.stream()
    return torch.cat([pairs.flow for pairs in [*stream.push(frames), *stream.flush()]])


@pytest.mark.parametrize("batch_size", [1, 2])
def test_lookup_matches_torchvision_as_the_flow_moves(monkeypatch, batch_size):
    monkeypatch.setattr(cpu_correlation, "BLOCK_SIDE", 8)
    torch.manual_seed(0)
    features, next_features = torch.randn(2, batch_size, 8, 19, 27)
    reference = CorrBlock(num_levels=3, radius=2)
    reference.build_pyramid(features, next_features)
    pyramid = CorrelationPyramid(features.permute(0, 2, 3, 1), next_features.permute(0, 2, 3, 1), 3, radius=2)
    grid = make_coordinate_grid(features)
    for shift, spread in [(0, 0), (0, 0.3), (2.5, 0.3), (-7, 1), (0, 20), (500, 1), (-1e12, 0), (0, 0.3)]:
        coordinates = grid + shift + spread * torch.randn(grid.shape)
        actual = pyramid.look_up(coordinates.permute(0, 2, 3, 1)).permute(0, 3, 1, 2)
        torch.testing.assert_close(actual, reference.index_pyramid(coordinates), rtol=0, atol=5e-5)


@pytest.mark.parametrize("value", [torch.nan, torch.inf, -torch.inf])
def test_a_target_that_is_not_finite_gives_nan_for_its_cell_only(value):
    features = torch.ones(1, 8, 8, 4)
    coordinates = torch.zeros(1, 8, 8, 2)
    coordinates[0, 2, 3, 0] = value
    windows = CorrelationPyramid(features, features, 2, radius=1).look_up(coordinates)
    assert windows.isnan().any(dim=3).nonzero().tolist() == [[0, 2, 3]]


@pytest.mark.slow
@pytest.mark.parametrize(("size", "num_frames"), [((64, 64), 19), ((72, 248), 4)], ids=["batched", "pair by pair"])
def test_flow_does_not_depend_on_the_number_of_threads(model, monkeypatch, request, size, num_frames):
    monkeypatch.setattr("metrics.runtime.threads.count_cores", lambda: 3)
    original = torch.get_num_threads()
    request.addfinalizer(lambda: torch.set_num_threads(original))
    frames = make_frames(num_frames, 0, size)
    flows = []
    for threads in (1, 2, 3):
        torch.set_num_threads(threads)
        flows.append(estimate_flow(RaftFlow(model, updates=1), frames))
    assert len(flows[0]) == num_frames - 1
    assert torch.equal(flows[0], flows[1])
    assert torch.equal(flows[0], flows[2])


@pytest.mark.slow
def test_a_shared_first_chunk_is_estimated_once_and_changes_no_value(model, estimated_pairs):
    first, second = (torch.cat([make_frames(16, 0), make_frames(8, seed)]) for seed in (1, 2))
    expected = estimate_flow(RaftFlow(model, updates=1), second)
    estimator = RaftFlow(model, updates=1)
    estimate_flow(estimator, first)
    estimated_pairs.clear()
    assert torch.equal(estimate_flow(estimator, second), expected)
    assert sum(estimated_pairs) == 8


def test_frames_that_differ_in_one_value_are_estimated_again(model, estimated_pairs):
    frames = make_frames(16, 0)
    estimator = RaftFlow(model, updates=1)
    estimate_flow(estimator, frames)
    frames[7, 2, 63, 63] ^= 1  # This frame ends the first batch and starts the second one.
    estimate_flow(estimator, frames)
    assert sum(estimated_pairs) == 2 * 15


@pytest.mark.slow
@pytest.mark.parametrize(("size", "most_pairs"), [((64, 64), 7 + 3 * 8), ((72, 248), 4)])
def test_a_frozen_segment_is_estimated_once(model, estimated_pairs, size, most_pairs):
    start, frozen, end = make_frames(3, 0, size).split(1)
    frames = torch.cat([start, frozen.expand(63, -1, -1, -1), end, start])
    estimator = RaftFlow(model, updates=1)
    flow = estimate_flow(estimator, frames)
    assert sum(estimated_pairs) <= most_pairs
    for pair in (0, 1, 40, 63, 64):
        torch.testing.assert_close(flow[pair], estimator.estimate_pair(frames[pair : pair + 2]), rtol=0, atol=1e-3)


def test_the_cache_drops_the_least_recently_used_flow(monkeypatch):
    flow = torch.zeros(4)
    monkeypatch.setattr(cpu_stream, "MAX_CACHE_BYTES", 2 * flow.nbytes)
    cache = cpu_stream.FlowCache()
    cache.put(b"a", flow)
    cache.put(b"b", flow)
    cache.get(b"a")
    cache.put(b"c", flow)
    assert [cache.get(key) is not None for key in (b"a", b"b", b"c")] == [True, False, True]
