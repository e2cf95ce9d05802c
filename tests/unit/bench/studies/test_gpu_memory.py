"""The simulation of GPU memory, and the figures that it wrote."""

import pytest
import torch

from bench.studies.gpu_memory.__main__ import METHODS, measure_peak_gb
from bench.studies.gpu_memory.meta_gpu import FusedAttention, MetaGpu
from generators.weights.gpu_memory import find_gpu_memory


def test_views_cached_operators_and_offloaded_weights_are_counted_correctly():
    layer = torch.nn.Linear(100, 100, bias=False).requires_grad_(False)
    with MetaGpu() as gpu:
        layer.to("meta")
        inputs = torch.empty(10, 100, device="meta")
        outputs = [layer(inputs).T[1:] for _ in range(3)]
        assert gpu.live_bytes == 4 * (10_000 + 4 * 1000)
        layer.to("cpu")
        del outputs
        assert (gpu.live_bytes, gpu.peak_bytes) == (4 * 1000, 4 * 14_000)


def test_attention_allocates_only_its_output():
    with FusedAttention(), MetaGpu() as gpu:
        tokens = torch.empty(1, 2, 1000, 8, device="meta")
        assert torch.nn.functional.scaled_dot_product_attention(tokens, tokens, tokens).shape == tokens.shape
    assert gpu.peak_bytes == 2 * tokens.nbytes


@pytest.mark.parametrize("name", METHODS)
def test_every_model_fits_24_gb_with_offloading(name):
    assert find_gpu_memory(name).required_gb(offload=True) < 24


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("name", ["freenoise", "streaming_t2v"])
def test_the_stored_figures_are_current(name):
    assert measure_peak_gb(name, "model") == pytest.approx(find_gpu_memory(name).offloaded_gb, abs=0.05)
