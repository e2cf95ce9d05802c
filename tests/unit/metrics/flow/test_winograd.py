"""Winograd convolution equals the direct convolution."""

import pytest
import torch
from torch.nn import functional

from metrics.flow.winograd import WinogradConv2d


@pytest.mark.parametrize("kernel", [(3, 3), (1, 5), (5, 1)])
@pytest.mark.parametrize("shape", [(1, 1), (16, 16), (9, 22), (90, 106)])
def test_winograd_matches_the_direct_convolution(kernel, shape):
    generator = torch.Generator().manual_seed(0)
    images, weight, bias = (torch.randn(size, generator=generator) for size in ((2, 6, *shape), (5, 6, *kernel), (5,)))
    expected = functional.conv2d(images.double(), weight.double(), bias.double(), padding="same")
    torch.testing.assert_close(WinogradConv2d(weight, bias)(images).double(), expected, atol=2e-4, rtol=0)
