"""The simulation and the measurement of GPU memory and time, and the figures that they wrote."""

from types import SimpleNamespace

import diffusers
import numpy as np
import pytest
import torch
import transformers

from bench.config.profile import load_profile
from bench.studies.gpu_memory.call_sampler import CallSampler
from bench.studies.gpu_memory.full_size import full_size_networks
from bench.studies.gpu_memory.measurement import time_video
from bench.studies.gpu_memory.meta_gpu import FusedAttention, MetaGpu
from bench.studies.gpu_memory.random_weights import RandomWeights
from bench.studies.gpu_memory.simulation import build_hollow, simulate_peak_gb
from bench.studies.gpu_memory.workload import METHODS, build_method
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


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
def test_no_size_comes_from_the_toy_models():
    def build(name):
        return build_method(name, load_profile("paper"), "cpu", "none")

    with full_size_networks("svd", build_hollow):
        assert isinstance(build("svd")._pipeline.vae, diffusers.AutoencoderKLTemporalDecoder)
    with full_size_networks("first_chunk", build_hollow):
        assert build("first_chunk")._pipeline.tokenizer.model_max_length == 77
    with full_size_networks("freenoise", build_hollow), MetaGpu():
        assert build_method("freenoise", load_profile("paper"), "meta", "none").encode_prompt("").shape == (2, 77, 1024)
    with full_size_networks("opensora", build_hollow):
        assert build("opensora").text_tokens == 300
    with full_size_networks("opensora_plan", build_hollow):
        assert transformers.T5EncoderModel.from_pretrained("", dtype=torch.bfloat16).config.vocab_size == 250_112


def test_random_weights_keep_the_scale_of_the_activations_and_the_buffers():
    def create():
        layers = torch.nn.Sequential(*(torch.nn.Linear(256, 256) for _ in range(8)))
        layers.register_buffer("table", torch.arange(3.0))
        return layers

    network = RandomWeights().build(create, torch.bfloat16)
    assert 0.5 < network(torch.randn(64, 256, dtype=torch.bfloat16)).std() < 2
    assert not torch.equal(network[0].weight, network[1].weight)
    assert network.table.tolist() == [0, 1, 2]


class SlowNetwork:
    """Advances its clock by one second per value, and by 100 seconds to warm up for each size."""

    def __init__(self):
        self.now = 0.0
        self.sizes = []

    def __call__(self, values):
        self.now += len(values) + (0 if len(values) in self.sizes else 100)
        self.sizes.append(len(values))
        return values


def test_skipped_calls_count_with_the_time_of_their_shape_but_warming_up_does_not():
    network = SlowNetwork()
    sampler = CallSampler(lambda: network.now)
    call = sampler.wrap(network)
    call(torch.ones(2))

    def compute():
        network.now += 0.5
        return [len(call(torch.ones(size))) for size in [2, 3] * 10]

    assert sampler.measure(compute) == ([2, 3] * 10, 50.5)
    assert network.sizes == [2, 2, 3, 3]


@pytest.mark.parametrize(
    ("name", "continues_start", "lengths"),
    [("svd", True, [24] * 9 + [8]), ("freenoise", False, [240]), ("streaming_t2v", True, [8, 16, 200])],
)
def test_the_time_of_a_video_covers_all_its_chunks(name, continues_start, lengths):
    network = SlowNetwork()
    sampler = CallSampler(lambda: network.now)
    call = sampler.wrap(network)

    def generate(request, start):
        for length in lengths:
            for _ in range(5):
                call(torch.ones(1))
            yield np.empty(length)

    method = SimpleNamespace(generate=generate, info=SimpleNamespace(continues_start=continues_start))
    assert time_video(name, method, load_profile("paper"), sampler) == 5 * len(lengths)


@pytest.mark.parametrize("name", METHODS)
def test_every_model_fits_24_gb_with_offloading(name):
    assert find_gpu_memory(name).required_gb(offload=True) < 24


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("name", ["freenoise", "streaming_t2v"])
def test_the_stored_figures_are_current(name):
    assert simulate_peak_gb(name, load_profile("paper"), "model") == pytest.approx(
        find_gpu_memory(name).offloaded_gb, abs=0.05
    )
