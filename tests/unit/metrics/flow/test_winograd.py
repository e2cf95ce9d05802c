"""Winograd convolutions equal torch's direct convolution for any size, and under concurrent calls."""

from concurrent.futures import ThreadPoolExecutor

import pytest
import torch
from hypothesis import given, settings
from hypothesis import strategies as st
from torch.nn import functional

from metrics.flow.winograd import WinogradConvolution

SIDES = st.one_of(st.integers(1, 26), st.sampled_from([6, 12, 24]))
TAPS = st.sampled_from([1, 3, 5])


def convolve_directly(maps, weight):
    return functional.conv2d(maps.permute(2, 0, 1), weight, padding="same").permute(1, 2, 0)


@pytest.mark.slow
@settings(deadline=None)
@given(
    size=st.tuples(SIDES, SIDES),
    kernel=st.tuples(TAPS, TAPS),
    in_channels=st.lists(st.integers(1, 9), min_size=1, max_size=3),
    out_channels=st.integers(1, 20),
    bias_per_pixel=st.booleans(),
    relu=st.booleans(),
)
def test_result_equals_conv2d(size, kernel, in_channels, out_channels, bias_per_pixel, relu):
    torch.manual_seed(0)
    maps = torch.randn(*size, sum(in_channels), dtype=torch.float64)
    weight = torch.randn(out_channels, sum(in_channels), *kernel, dtype=torch.float64)
    bias = torch.randn((*size, out_channels) if bias_per_pixel else out_channels, dtype=torch.float64)
    expected = convolve_directly(maps, weight) + bias
    actual = WinogradConvolution(weight)(maps.split(in_channels, dim=2), bias, torch.relu_ if relu else None)
    torch.testing.assert_close(actual, expected.relu() if relu else expected, rtol=0, atol=1e-9)


@pytest.mark.parametrize("kernel", [(3, 3), (1, 5), (5, 1)])
def test_float32_keeps_five_digits(kernel):
    torch.manual_seed(0)
    maps, weight = torch.randn(30, 30, 64), torch.randn(64, 64, *kernel)
    expected = convolve_directly(maps.double(), weight.double())
    error = WinogradConvolution(weight)([maps], torch.zeros(64)) - expected
    assert error.norm() < 1e-5 * expected.norm()


def test_threads_can_share_a_convolution():
    torch.manual_seed(0)
    convolution = WinogradConvolution(torch.randn(16, 16, 3, 3))
    inputs = list(torch.randn(16, 36, 36, 16))

    def convolve(maps):
        return convolution([maps], torch.zeros(16))

    with ThreadPoolExecutor(4) as executor:
        torch.testing.assert_close(list(executor.map(convolve, inputs)), list(map(convolve, inputs)), rtol=0, atol=1e-3)
