"""Flow in full float32, whichever of torch's switches a program has set, and the program's settings behind it."""

import numpy as np
import pytest
import torch

from metrics import score_frames
from metrics.flow.raft import RAFT_MINI, build_raft
from metrics.flow.raft_streaming import RaftFlow
from metrics.runtime.precision import full_float32

BACKENDS = torch.backends
OWNERS = (
    BACKENDS, BACKENDS.cudnn, BACKENDS.mkldnn, BACKENDS.cuda.matmul, BACKENDS.cudnn.conv, BACKENDS.cudnn.rnn,
    BACKENDS.mkldnn.matmul, BACKENDS.mkldnn.conv, BACKENDS.mkldnn.rnn,
)  # fmt: skip


def precisions():
    return [owner.fp32_precision for owner in OWNERS]


@pytest.fixture(autouse=True)
def _as_it_was():
    """Puts back what a test sets: the general switch, the switch of products, and the older one of both."""
    yield
    BACKENDS.fp32_precision = "none"
    torch.set_float32_matmul_precision("highest")
    for owner in (BACKENDS.cuda.matmul, BACKENDS.mkldnn.matmul):
        owner.fp32_precision = "none"


def set_general():
    BACKENDS.fp32_precision = "tf32"


def set_products():
    BACKENDS.cuda.matmul.fp32_precision = "tf32"


def set_older():
    torch.set_float32_matmul_precision("medium")


@pytest.mark.parametrize("program", [set_general, set_products, set_older])
def test_networks_run_in_float32_and_settings_come_back(program):
    program()
    before = precisions()
    assert "tf32" in before
    with full_float32():
        assert set(precisions()) == {"ieee"}
        assert (BACKENDS.cudnn.deterministic, BACKENDS.cudnn.benchmark) == (True, False)
    assert precisions() == before
    with full_float32(allow_tf32=True):
        assert set(precisions()) == {"tf32"}
    assert precisions() == before


def test_settings_that_were_inherited_still_are():
    with full_float32():
        pass
    BACKENDS.fp32_precision = "tf32"
    assert set(precisions()) == {"tf32"}


def test_flow_does_not_depend_on_the_switches():
    torch.manual_seed(0)
    estimator = RaftFlow(build_raft(RAFT_MINI))
    frames = torch.randint(0, 256, (3, 3, 64, 64), dtype=torch.uint8)

    def flow():
        stream = estimator.stream()
        return torch.cat([pairs.flow for pairs in (*stream.push(frames), *stream.flush())])

    expected = flow()
    for program in (set_general, set_products):
        program()
        assert torch.equal(flow(), expected)


@pytest.mark.parametrize("program", [set_general, set_products, set_older])
def test_frames_are_scored_whichever_switch_is_set(program):
    frames = np.random.default_rng(0).integers(0, 256, (6, 64, 64, 3), dtype=np.uint8)
    program()
    scores = score_frames(frames, 8.0, "a red circle", ["mawe", "clip"], profile="mini")
    assert all(score.value is not None for score in scores.values())
