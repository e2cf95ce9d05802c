"""Which algorithm a layer uses, and which layers of a network are replaced."""

import pytest
import torch
from torch import nn

from metrics.ops.cpu.convolution import Convolution, FastConv2d, speed_up_convolutions
from metrics.ops.cpu.winograd import WinogradConvolution


@pytest.fixture
def winograd_calls(monkeypatch):
    """Both algorithms give the same result, so no comparison of results notices the loss of the faster one."""
    calls = []
    convolve = WinogradConvolution.__call__
    monkeypatch.setattr(WinogradConvolution, "__call__", lambda *arguments: calls.append(1) or convolve(*arguments))
    return calls


@pytest.mark.parametrize(
    ("channels", "stride", "width", "is_winograd"),
    [(64, 1, 17, True), (63, 1, 17, False), (64, 2, 17, False), (64, 1, 16, False)],
)
def test_winograd_needs_many_channels_and_pixels_and_no_stride(winograd_calls, channels, stride, width, is_winograd):
    Convolution(torch.ones(64, channels, 3, 3), stride=stride)(torch.ones(1, 16, width, channels))
    assert len(winograd_calls) == is_winograd


@pytest.mark.usefixtures("backend")
def test_a_network_keeps_its_function_and_its_unusual_layers():
    plain = [nn.Conv2d(3, 64, 7, 2, 3), nn.Conv2d(64, 64, 3, padding=1, bias=False), nn.Conv2d(64, 8, 1)]
    unusual = [
        nn.Conv2d(8, 8, 3),
        nn.Conv2d(8, 8, 2, padding=1),
        nn.Conv2d(8, 8, 3, padding=1, groups=2),
        nn.Conv2d(8, 8, 3, padding=1, dilation=2),
        nn.Conv2d(8, 8, 3, padding=1, padding_mode="reflect"),
        nn.Conv2d(8, 8, 3, padding=1, stride=(1, 2)),
    ]
    network = nn.Sequential(nn.Sequential(*plain), *unusual)
    images = torch.randn(2, 3, 40, 50)
    with torch.inference_mode():
        expected = network(images)
        speed_up_convolutions(network)
        torch.testing.assert_close(network(images), expected, rtol=0, atol=1e-5)
    assert [module.layer for module in network.modules() if isinstance(module, FastConv2d)] == plain


def test_other_devices_keep_their_layers():
    network = nn.Sequential(nn.Conv2d(64, 64, 3, padding=1, device="meta"))
    speed_up_convolutions(network)
    assert type(network[0]) is nn.Conv2d


@pytest.mark.parametrize(
    ("threads", "autocast", "is_winograd"), [(2, False, True), (3, False, False), (1, True, False)]
)
def test_many_threads_and_autocast_use_the_original_layer(winograd_calls, threads, autocast, is_winograd):
    torch.set_num_threads(threads)
    with torch.inference_mode(), torch.autocast("cpu", enabled=autocast):
        FastConv2d(nn.Conv2d(64, 64, 3, padding=1))(torch.ones(1, 64, 20, 20))
    assert len(winograd_calls) == is_winograd
