"""Models run in full float32 regardless of torch's global settings, which are restored afterward."""

from contextlib import contextmanager

import numpy as np
import pytest
import torch

from metrics import score_frames
from metrics.alignment.clip import ClipScore
from metrics.flow.raft import RAFT_MINI, build_raft
from metrics.flow.raft_streaming import RaftFlow
from metrics.motion.mawe import Mawe
from metrics.runtime.precision import full_float32
from tests.support.moving_texture import make_moving_frames
from tests.support.small_metrics import CLIP, RAFT

BACKENDS = torch.backends
OWNERS = (
    BACKENDS, BACKENDS.cudnn, BACKENDS.mkldnn, BACKENDS.cuda.matmul, BACKENDS.cudnn.conv, BACKENDS.cudnn.rnn,
    BACKENDS.mkldnn.matmul, BACKENDS.mkldnn.conv, BACKENDS.mkldnn.rnn,
)  # fmt: skip


def read_precisions():
    return [owner.fp32_precision for owner in OWNERS]


@pytest.fixture(autouse=True)
def _restore_precision():
    """Reset the global, matmul and legacy precision settings after each test."""
    yield
    BACKENDS.fp32_precision = "none"
    torch.set_float32_matmul_precision("highest")
    for owner in (BACKENDS.cuda.matmul, BACKENDS.mkldnn.matmul):
        owner.fp32_precision = "none"


def set_global_tf32():
    BACKENDS.fp32_precision = "tf32"


def set_matmul_tf32():
    BACKENDS.cuda.matmul.fp32_precision = "tf32"


def set_legacy_precision():
    torch.set_float32_matmul_precision("medium")


@pytest.mark.parametrize("program", [set_global_tf32, set_matmul_tf32, set_legacy_precision])
def test_full_float32_overrides_and_restores_settings(program):
    program()
    before = read_precisions()
    assert "tf32" in before
    with full_float32():
        assert set(read_precisions()) == {"ieee"}
        assert (BACKENDS.cudnn.deterministic, BACKENDS.cudnn.benchmark) == (True, False)
    assert read_precisions() == before
    with full_float32(allow_tf32=True):
        assert set(read_precisions()) == {"tf32"}
    assert read_precisions() == before


def test_inherited_settings_stay_inherited():
    with full_float32():
        pass
    BACKENDS.fp32_precision = "tf32"
    assert set(read_precisions()) == {"tf32"}


@pytest.mark.slow
def test_flow_does_not_depend_on_precision_settings():
    torch.manual_seed(0)
    model = build_raft(RAFT_MINI)
    frames = torch.randint(0, 256, (3, 3, 64, 64), dtype=torch.uint8)

    def flow():
        stream = RaftFlow(model).stream()
        return torch.cat([pairs.flow for pairs in (*stream.push(frames), *stream.flush())])

    expected = flow()
    for program in (set_global_tf32, set_matmul_tf32):
        program()
        assert torch.equal(flow(), expected)


@pytest.mark.slow
@pytest.mark.parametrize("program", [set_global_tf32, set_matmul_tf32, set_legacy_precision])
def test_scoring_works_with_any_precision_setting(program):
    frames = np.random.default_rng(0).integers(0, 256, (6, 64, 64, 3), dtype=np.uint8)
    program()
    precisions = set()

    def record_precision(module, inputs):
        if isinstance(module, torch.nn.Conv2d):
            precisions.add(BACKENDS.cudnn.conv.fp32_precision)

    with torch.nn.modules.module.register_module_forward_pre_hook(record_precision):
        scores = score_frames(frames, 8.0, "a red circle", ["mawe", "clip"], profile="mini")
    assert precisions == {"ieee"}
    assert all(score.value is not None for score in scores.values())


@contextmanager
def default_dtype(dtype):
    torch.set_default_dtype(dtype)
    try:
        yield
    finally:
        torch.set_default_dtype(torch.float32)


@pytest.mark.parametrize(
    "setting",
    [lambda: torch.autocast("cpu"), lambda: default_dtype(torch.bfloat16), lambda: torch.device("meta")],
    ids=["autocast", "default dtype", "default device"],
)
def test_the_callers_settings_change_no_score(setting):
    frames = make_moving_frames(3, 64)

    def score():
        chosen = [ClipScore(weights=CLIP), Mawe(flow="mini", flow_weights=RAFT, size=64)]
        alone = ClipScore(weights=CLIP).begin("a disc", 8.0)
        alone.update(frames)
        return alone.compute().value, [score.value for score in score_frames(frames, 8, "a disc", chosen).values()]

    def describe_settings():
        return torch.is_autocast_enabled("cpu"), torch.empty(0).dtype, torch.empty(0).device

    expected = score()
    with setting():
        before = describe_settings()
        assert score() == expected
        assert describe_settings() == before
