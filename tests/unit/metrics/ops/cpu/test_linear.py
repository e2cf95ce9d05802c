"""oneDNN's private operator against `functional.linear`, and the cases that must not use it."""

import pytest
import torch
from torch.nn import functional

from metrics.ops.backends import FastLayers
from metrics.ops.cpu import linear as cpu_linear
from metrics.ops.cpu.linear import is_onednn_faster, linear, onednn_linear

needs_onednn = pytest.mark.skipif(
    not (torch.cpu.get_capabilities().get("avx2") and torch.backends.mkldnn.is_available()), reason="needs x86"
)


def draw(*shape):
    return torch.randn(shape, generator=torch.Generator().manual_seed(sum(shape)))


@pytest.fixture
def calls(monkeypatch):
    """Imitate an AMD CPU, and record the calls of the operator."""
    recorded = []
    monkeypatch.setattr(cpu_linear, "is_onednn_faster", lambda: True)
    monkeypatch.setattr(cpu_linear, "onednn_linear", lambda *args: recorded.append(args) or functional.linear(*args))
    return recorded


@needs_onednn
@pytest.mark.parametrize("shape", [(17, 96), (2, 9, 96), (2, 3, 5, 96)])
@pytest.mark.parametrize("strided", ["", "input", "weight", "bias"])
@pytest.mark.parametrize("has_bias", [False, True])
def test_the_operator_matches_functional_linear(shape, strided, has_bias):
    inputs = draw(*shape).transpose(0, -2) if strided == "input" else draw(*shape)
    weight = (draw(96, 50).T if strided == "weight" else draw(50, 96)) / 10
    bias = (draw(100)[::2] if strided == "bias" else draw(50)) if has_bias else None
    with torch.inference_mode():
        torch.testing.assert_close(onednn_linear(inputs, weight, bias), functional.linear(inputs, weight, bias))


def test_the_context_redirects_large_layers_only_inside(calls):
    layer, inputs = torch.nn.Linear(256, 512), draw(2, 8, 256)
    with torch.inference_mode():
        with FastLayers("cpu"):
            outputs = layer(inputs).relu()
            functional.linear(input=inputs, weight=layer.weight)
        assert torch.equal(outputs, layer(inputs).relu())
    assert len(calls) == 2


@pytest.mark.parametrize(
    ("rows", "width", "options", "context"),
    [
        (15, 512, {}, torch.no_grad),
        (16, 128, {}, torch.no_grad),
        (16, 512, {"dtype": torch.float64}, torch.no_grad),
        (16, 512, {"device": "meta"}, torch.no_grad),
        (16, 512, {}, torch.enable_grad),
    ],
)
def test_other_products_keep_their_path(calls, rows, width, options, context):
    with context():
        assert linear(draw(rows, width).to(**options), draw(width, width).to(**options)).shape == (rows, width)
    assert not calls


def test_autocast_keeps_its_path(calls):
    with torch.no_grad(), torch.autocast("cpu"):
        assert linear(draw(16, 512), draw(512, 512)).dtype == torch.bfloat16
    assert not calls


@pytest.mark.parametrize(
    ("capabilities", "expected"),
    [
        ({"sse4a": True, "avx2": True}, True),
        ({"sse4a": True, "avx2": False}, False),
        ({"sse4a": False, "avx2": True}, False),
        ({"neon": True}, False),
    ],
)
def test_only_recent_amd_cpus_use_onednn(monkeypatch, capabilities, expected):
    monkeypatch.setattr(torch.cpu, "get_capabilities", lambda: capabilities)
    monkeypatch.setattr(torch.backends.mkldnn, "is_available", lambda: True)
    assert is_onednn_faster() == expected
