"""Each backend's operators equal the reference's. Without a GPU, the kernels run in Triton's interpreter."""

from types import SimpleNamespace

import pytest
import torch
from torch.nn import functional

from metrics.ops import backends
from metrics.ops.backends import CPU, REFERENCE, select_backend
from metrics.runtime.precision import inference
from tests.support.triton_interpreter import interpreted_kernels


@pytest.fixture(params=["cpu", "cuda"])
def backend(request, capsys):
    """A backend, and a function that draws random tensors for it."""
    torch.manual_seed(0)
    with inference():
        if request.param == "cpu":
            yield CPU, torch.randn
        elif torch.cuda.is_available():
            yield backends.load_cuda_backend.__wrapped__(), lambda *shape: torch.randn(shape).cuda()
        else:
            with interpreted_kernels():
                yield backends.load_cuda_backend.__wrapped__(), torch.randn
    assert capsys.readouterr().err == ""  # The reference operators have not taken over.


def assert_as_exact_as_float32(result, expected):
    """TF32 and a single float16 product are both over a hundred times less exact."""
    assert result.shape == expected.shape
    assert (result - expected).abs().max() < 3e-6 * expected.abs().max()


@pytest.mark.parametrize(
    ("channels", "outputs", "taps", "stride"),
    [
        ([3], 64, (7, 7), 2),
        ([2], 128, (7, 7), 1),
        ([24], 6, (3, 3), 2),
        ([36], 2, (3, 3), 1),
        ([64], 96, (1, 1), 2),
        ([64, 32], 126, (3, 3), 1),
        ([32, 30, 2], 192, (1, 5), 1),
        ([20, 14], 24, (5, 1), 1),
    ],
)
def test_convolution(backend, channels, outputs, taps, stride):
    ops, draw = backend
    weight, bias = draw(outputs, sum(channels), *taps), draw(outputs)
    inputs = [draw(2, 9, 11, count + 4)[..., 4:] for count in channels]
    relu = stride == 1
    expected = REFERENCE.convolution(weight.double(), bias.double(), stride, relu=relu)(*(x.double() for x in inputs))
    assert_as_exact_as_float32(ops.convolution(weight, bias, stride, relu=relu)(*inputs), expected)


def test_filters_of_very_different_sizes(backend):
    ops, draw = backend
    maps, weight = draw(1, 3, 7, 256), draw(514, 256, 1, 1)
    weight[0] *= 1e-6
    weight[1] = 0
    result, expected = ops.convolution(weight)(maps), REFERENCE.convolution(weight.double())(maps.double())
    assert_as_exact_as_float32(result, expected)
    assert_as_exact_as_float32(result[..., :2], expected[..., :2])


def test_linear(backend):
    ops, draw = backend
    inputs, weight = draw(3, 7, 256), draw(514, 256)
    assert_as_exact_as_float32(ops.linear(inputs, weight), functional.linear(inputs.double(), weight.double()))


def test_correlations(backend):
    ops, draw = backend
    first, second = draw(2, 9, 13, 32), draw(2, 9, 13, 32)
    targets = 6 * draw(2, 9, 13, 2) + 4  # Many windows cross the border, and some lie outside.
    expected = REFERENCE.correlate(first, second, 3, 2).look_up(targets)
    torch.testing.assert_close(ops.correlate(first, second, 3, 2).look_up(targets), expected, rtol=0, atol=2e-5)


def test_small_operators(backend):
    ops, draw = backend
    maps, left, right = draw(2, 9, 11, 8) + 3, draw(5, 2, 9), draw(5, 9, 64)
    torch.testing.assert_close(ops.normalize_instances(maps.clone(), 1e-5), REFERENCE.normalize_instances(maps, 1e-5))
    torch.testing.assert_close(ops.tanh(maps.clone()), maps.tanh())
    torch.testing.assert_close(ops.multiply(left, right), left @ right)


@pytest.mark.parametrize(
    ("capability", "variable", "precision", "uses_kernels"),
    [
        *((capability, "", "float32", True) for capability in [(8, 0), (9, 0), (10, 0), (10, 3)]),
        *((capability, "", "float32", False) for capability in [(7, 5), (8, 6), (8, 9), (12, 0)]),
        ((9, 0), "1", "float32", False),
        ((9, 0), "0", "float32", True),
        ((9, 0), "", "tf32", False),
    ],
)
def test_choice_of_the_backend_for_a_gpu(monkeypatch, capability, variable, precision, uses_kernels):
    gpus = {torch.device("cuda:1"): SimpleNamespace(major=capability[0], minor=capability[1])}
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "get_device_properties", gpus.__getitem__)
    monkeypatch.setenv(backends.REFERENCE_VARIABLE, variable)
    assert select_backend("cuda:1", precision) is (backends.load_cuda_backend() if uses_kernels else REFERENCE)
