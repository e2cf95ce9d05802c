"""oneDNN's private operators against `conv2d` and `einsum`. CI also runs this with the oldest PyTorch."""

import pytest
import torch
from torch.nn import functional

from metrics.ops.cpu.direct_convolution import GroupedLinear, convolve, runs_on_onednn


@pytest.mark.usefixtures("backend")
@pytest.mark.parametrize(("kernel", "stride"), [((1, 1), 1), ((1, 1), 2), ((3, 3), 2), ((7, 7), 1), ((1, 5), 1)])
@pytest.mark.parametrize("shape", [(1, 9, 14, 3), (2, 1, 1, 17), (1, 6, 1, 1)], ids=str)
@pytest.mark.parametrize("relu", [False, True])
def test_a_direct_convolution_equals_conv2d(kernel, stride, shape, relu):
    maps = torch.randn(*shape[:3], shape[3] + 2)[..., 1:-1]  # Neither the maps nor the bias are contiguous.
    weight, bias = torch.randn(5, shape[3], *kernel), torch.randn(10)[::2]
    expected = functional.conv2d(maps.permute(0, 3, 1, 2), weight, bias, stride, [taps // 2 for taps in kernel])
    actual = convolve(maps, weight, bias, stride, relu=relu).permute(0, 3, 1, 2)
    torch.testing.assert_close(actual, expected.relu() if relu else expected, rtol=0, atol=1e-4)


@pytest.mark.usefixtures("backend")
@pytest.mark.parametrize(("rows", "groups", "inputs", "outputs"), [(75, 64, 96, 126), (1, 10, 3, 1), (7, 1, 64, 64)])
def test_each_group_has_its_own_linear_layer(rows, groups, inputs, outputs):
    values = torch.randn(rows, groups, inputs)
    weight, bias = torch.randn(groups, outputs, inputs), torch.randn(groups, outputs)
    expected = torch.einsum("rgc,gkc->rgk", values, weight) + bias
    torch.testing.assert_close(GroupedLinear(weight, bias, rows)(values), expected, rtol=0, atol=1e-4)


def test_a_weight_is_packed_for_its_rows_and_threads():
    layer = GroupedLinear(torch.ones(2, 3, 4), torch.ones(2, 3), rows=5)
    assert [layer.is_packed_for(rows) for rows in (5, 6)] == [True, False]
    torch.set_num_threads(2)
    assert not layer.is_packed_for(5)


@pytest.mark.skipif(
    not (torch.cpu.get_capabilities().get("avx2") and torch.backends.mkldnn.is_available()), reason="needs x86"
)
def test_onednn_is_used_for_float32_unless_it_is_disabled(monkeypatch):
    assert runs_on_onednn(torch.ones(1))
    assert not runs_on_onednn(torch.ones(1, dtype=torch.float64))
    monkeypatch.setattr(torch.backends.mkldnn, "enabled", False)
    assert not runs_on_onednn(torch.ones(1))
