"""A decoder that overflows must fail the video. Clamping or a cast to uint8 would otherwise make it black."""

import math
from contextlib import contextmanager

import diffusers
import pytest
import torch
from torch.nn.modules.module import register_module_forward_hook

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from bench.config.catalog import find_plugins
from bench.config.profile import VideoSettings
from bench.config.settings import construct
from bench.execution.check import sample_first_chunk
from generators.api import Request
from generators.first_chunk import FirstChunk
from generators.frames import NonFiniteError
from tests.support import tiny_modern
from tests.support.models.quick_settings import generate_video, method_settings, quick_profile
from tests.support.models.tiny_presets import tiny_settings

pytestmark = [pytest.mark.filterwarnings("ignore"), pytest.mark.slow]

METHODS = find_plugins().methods
ADVICE = 'set dtype = "bfloat16" or "float32"'


@contextmanager
def overflowing_decoder(value=-math.inf, side=None):
    """Replace the output of every convolution that returns RGB frames, or only of those that are `side` pixels wide."""

    def overflow(module, inputs, output):
        is_last = isinstance(module, torch.nn.Conv2d | torch.nn.Conv3d) and module.out_channels == 3
        return torch.full_like(output, value) if is_last and side in (None, output.shape[-1]) else None

    with register_module_forward_hook(overflow):
        yield


@pytest.mark.parametrize("name", ["seine", "sparsectrl", "streaming_t2v", "opensora", "opensora_plan"])
def test_built_in_model_fails(name):
    """Each of these models decodes its frames in another way."""
    profile = quick_profile(METHODS[name])
    method = construct(METHODS[name].cls, method_settings(METHODS[name], profile), name)
    with overflowing_decoder(), pytest.raises(NonFiniteError, match=ADVICE):
        generate_video(method, profile, seed=0)


@pytest.mark.parametrize("side", [32, 64], ids=["base model", "refiner"])
def test_first_chunk_fails(side):
    settings = {"base_height": 32, "base_width": 32, "canvas_height": 64, "canvas_width": 64, "refiner_steps": 1}
    model = FirstChunk(
        weights="mini:text_to_video", variant="", refiner="mini:refiner", num_inference_steps=1, **settings
    )
    with overflowing_decoder(side=side), pytest.raises(NonFiniteError, match=ADVICE):
        model.draw(Request("a red circle", 0, 16, 64, 64, 10.0))


@pytest.mark.parametrize(
    ("name", "value"), [("cosmos2_2b", math.nan), ("wan22_i2v_a14b", -math.inf), ("cogvideox15_5b_i2v", math.inf)]
)
def test_diffusers_pipeline_fails(name, value, tmp_path):
    method = construct(DiffusersVideo, tiny_settings(name, tmp_path), name)
    with tiny_modern.stub_safety_checker(getattr(diffusers, method.pipeline)):
        last_layer = method._pipeline.vae.decoder.conv_out
    for layer in last_layer.modules():
        if getattr(layer, "bias", None) is not None:
            torch.nn.init.constant_(layer.bias, value)
    start = sample_first_chunk(VideoSettings(20, 64, 64, 10.0))
    with pytest.raises(NonFiniteError, match=ADVICE):
        list(method.generate(Request("a red ball", 0, 20, 64, 64, 10.0), start))
