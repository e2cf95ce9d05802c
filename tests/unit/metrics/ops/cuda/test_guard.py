"""The kernels never cost a score: whatever goes wrong, the result is the reference's, with one note."""

import subprocess
import sys
import sysconfig
from contextlib import nullcontext
from unittest.mock import MagicMock

import pytest
import torch

from metrics.ops import reference
from metrics.ops.cuda.convolution import SplitConvolution
from metrics.ops.cuda.guard import KernelGuard
from metrics.runtime.precision import inference
from tests.support.triton_interpreter import KERNELS, interpreted_kernels

DEVICE = "cuda" if torch.cuda.is_available() else "cpu"


@pytest.fixture
def guard():
    torch.manual_seed(0)
    with inference(), nullcontext() if DEVICE == "cuda" else interpreted_kernels():
        yield KernelGuard()


def draw(*shape):
    return torch.randn(shape).to(DEVICE)


def assert_reference_results(guard):
    weight, maps = draw(4, 8, 3, 3), draw(1, 8, 8, 8)
    targets = draw(1, 8, 8, 2) + 3
    for _ in range(2):
        assert torch.equal(guard.convolution(weight)(maps), reference.Convolution(weight)(maps))
        windows = reference.CorrelationPyramid(maps, maps, 2, 1).look_up(targets)
        assert torch.equal(guard.correlate(maps, maps, 2, 1).look_up(targets), windows)


def read_only_note(capsys):
    (note,) = capsys.readouterr().err.splitlines()
    return note


def test_without_triton(guard, monkeypatch, capsys):
    monkeypatch.delattr(KERNELS, raising=False)
    monkeypatch.setitem(sys.modules, KERNELS, None)
    monkeypatch.setitem(sys.modules, "triton", None)
    assert_reference_results(guard)
    assert "Install the version of triton" in read_only_note(capsys)


@pytest.mark.parametrize(
    ("error", "missing", "remedy"),
    [
        (RuntimeError("Failed to find C compiler"), "cc", "Install a C compiler"),
        (subprocess.CalledProcessError(1, "gcc"), "Python.h", "Install Python's headers"),
        (PermissionError(13, "Permission denied", ".triton"), "", "Set TRITON_CACHE_DIR"),
        (RuntimeError("ptxas failed"), "", ""),
    ],
)
def test_the_note_names_what_triton_lacks(guard, monkeypatch, capsys, tmp_path, error, missing, remedy):
    def fail(*arguments, **options):
        raise error

    for name in {"cc", "Python.h"} - {missing}:
        (tmp_path / name).touch(mode=0o755)
    monkeypatch.setenv("CC", str(tmp_path / "cc"))
    monkeypatch.setitem(sysconfig.get_config_vars(), "INCLUDEPY", str(tmp_path))
    monkeypatch.setattr(SplitConvolution, "__call__", fail)
    assert_reference_results(guard)
    reason, _, advice = read_only_note(capsys).partition("Scoring is slower")
    assert str(error) in reason
    assert advice.startswith(f". {remedy}") if remedy else advice == ""


def test_a_wrong_kernel_is_noticed_although_its_first_input_is_zero(guard, monkeypatch, capsys):
    monkeypatch.setattr("metrics.ops.cuda.guard.SplitConvolution", lambda w, *rest: SplitConvolution(w.mT, *rest))
    guard.convolution(draw(4, 2, 3, 3))(0 * draw(1, 4, 4, 2))
    assert "differs" in read_only_note(capsys)


def test_a_wrong_repair_is_noticed_before_any_overflow(guard, monkeypatch, capsys):
    monkeypatch.setattr(f"{KERNELS}.repeat_after_overflow", MagicMock())
    assert_reference_results(guard)
    assert "differs" in read_only_note(capsys)


@pytest.mark.parametrize("factor", [1.001, float("nan")])
@pytest.mark.parametrize("operator", ["convolution", "correlation"])
def test_a_wrong_first_result(guard, monkeypatch, capsys, factor, operator):
    convolve = SplitConvolution.__call__
    monkeypatch.setattr(SplitConvolution, "__call__", lambda *args, **options: convolve(*args, **options).mul_(factor))
    if operator == "correlation":
        guard.correlate(draw(1, 8, 8, 8), draw(1, 8, 8, 8), 2, 1)
        assert not guard.uses_kernels()
    assert_reference_results(guard)
    assert "differs" in read_only_note(capsys)


def test_an_overflow_in_a_later_call_is_repaired_on_the_device(guard, capsys):
    weight, maps = draw(4, 34, 1, 3), [draw(2, 7, 6, 32), draw(2, 7, 6, 2)]
    convolve = guard.convolution(weight, relu=True)
    convolve(*maps)
    assert guard.uses_kernels()
    maps[1][1, 3, 4, 1] = 1e6
    expected = reference.Convolution(weight, relu=True)(*maps)
    torch.testing.assert_close(convolve(*maps), expected, rtol=1e-5, atol=1e-4)
    assert_reference_results(guard)
    assert "float16" in read_only_note(capsys)


def test_a_lack_of_memory_does_not_end_the_kernels(guard, monkeypatch):
    def fail(*arguments):
        raise torch.OutOfMemoryError

    monkeypatch.setattr(SplitConvolution, "__call__", fail)
    with pytest.raises(torch.OutOfMemoryError):
        guard.convolution(draw(4, 8, 1, 1))(draw(1, 2, 2, 8))
    assert guard.uses_kernels()
