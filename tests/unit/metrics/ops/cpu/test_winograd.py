"""Winograd convolutions equal torch's direct convolution for any size, and under concurrent calls."""

import pickle
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
import torch
from hypothesis import given, settings
from hypothesis import strategies as st
from torch.nn import functional

from metrics.ops.cpu.winograd import WinogradConvolution

SIDES = st.one_of(st.integers(1, 26), st.sampled_from([6, 12, 24]))
TAPS = st.sampled_from([1, 3, 5])
KERNELS = [(3, 3), (1, 5), (5, 1)]

MAX_SINGLE_THREADED_PRODUCT = 4 * 65_536
"""The largest m * n * k that OpenBLAS multiplies in the calling thread. Source: OpenBLAS, `interface/gemm.c`."""


def convolve_directly(maps, weight, bias=None):
    return functional.conv2d(maps.permute(0, 3, 1, 2), weight, bias, padding="same").permute(0, 2, 3, 1)


@pytest.mark.slow
@settings(deadline=None, derandomize=True)
@given(
    size=st.tuples(st.integers(1, 2), SIDES, SIDES),
    kernel=st.tuples(TAPS, TAPS),
    in_channels=st.lists(st.integers(1, 9), min_size=1, max_size=3),
    out_channels=st.integers(1, 20),
    relu=st.booleans(),
)
def test_result_equals_conv2d(size, kernel, in_channels, out_channels, relu):
    torch.manual_seed(0)
    maps = torch.randn(*size, sum(in_channels), dtype=torch.float64)
    weight = torch.randn(out_channels, sum(in_channels), *kernel, dtype=torch.float64)
    bias = torch.randn(out_channels, dtype=torch.float64)
    expected = convolve_directly(maps, weight, bias)
    actual = WinogradConvolution(weight, bias, relu=relu)(*maps.split(in_channels, dim=3))
    torch.testing.assert_close(actual, expected.relu() if relu else expected, rtol=0, atol=1e-9)


@pytest.mark.usefixtures("backend")
@pytest.mark.parametrize("kernel", KERNELS)
def test_float32_keeps_five_digits(kernel):
    maps, weight = torch.randn(1, 30, 30, 64), torch.randn(64, 64, *kernel)
    expected = convolve_directly(maps.double(), weight.double())
    error = WinogradConvolution(weight, torch.zeros(64))(maps) - expected
    assert error.norm() < 1e-5 * expected.norm()


@pytest.mark.usefixtures("backend")
@pytest.mark.parametrize("kernel", KERNELS)
def test_one_layer_serves_changing_sizes_and_survives_pickling(kernel):
    weight, bias = torch.randn(5, 4, *kernel), torch.randn(5)
    convolution = WinogradConvolution(weight, bias, relu=True)
    for size in [(1, 113, 101), (1, 1, 1), (1, 7, 600), (2, 7, 20)]:  # The first leaves its last strip partly unused.
        maps = torch.randn(*size, 4)
        torch.testing.assert_close(convolution(maps), convolve_directly(maps, weight, bias).relu(), rtol=0, atol=1e-3)
    assert torch.equal(pickle.loads(pickle.dumps(convolution))(maps), convolution(maps))


def test_threads_with_different_sizes_can_share_a_convolution():
    convolution = WinogradConvolution(torch.randn(16, 16, 3, 3), torch.zeros(16))
    inputs = [torch.randn(1, 36, width, 16) for width in (36, 50) * 8]
    with ThreadPoolExecutor(4) as executor:
        results = list(executor.map(convolution, inputs))
    torch.testing.assert_close(results, list(map(convolution, inputs)), rtol=0, atol=1e-3)


@pytest.mark.parametrize("kernel", KERNELS)
def test_no_product_is_large_enough_for_the_threads_of_openblas(kernel, monkeypatch):
    sizes = []
    matmul = np.matmul

    def record_size(left, right, **options):
        sizes.append(left.shape[-2] * left.shape[-1] * right.shape[-1])
        return matmul(left, right, **options)

    monkeypatch.setattr(np, "matmul", record_size)
    WinogradConvolution(torch.ones(512, 512, *kernel), torch.ones(512))(torch.ones(1, 20, 20, 512))
    assert max(sizes) <= MAX_SINGLE_THREADED_PRODUCT


@pytest.mark.filterwarnings("error")
def test_values_that_are_not_finite_are_passed_on_silently():
    maps = torch.ones(1, 12, 12, 4)
    maps[0, 0, 0, 0] = torch.inf
    result = WinogradConvolution(torch.ones(4, 4, 3, 3), torch.ones(4), relu=True)(maps)
    assert not result[0, 0, 0].isfinite().any()
