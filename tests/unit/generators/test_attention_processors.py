"""A processor counts as replaced unless its layer still refers to it. `tests/contract` tries the real models."""

import gc
import weakref
from functools import partial
from typing import ClassVar

import pytest
import torch
from diffusers.models.attention_processor import Attention, AttnProcessor2_0

from baselines.freenoise.noise_and_windows import WindowedAttention
from generators.attention_processors import watch_processors
from generators.supervision.video_context import video_context

STATES = torch.zeros(1, 16, 4)
ORIGINALS = {}


class GlobalLookup:
    def __init__(self, original):
        ORIGINALS[self] = original

    def __call__(self, *arguments, **options):
        return ORIGINALS[self](*arguments, **options)


class Registry:
    originals: ClassVar = weakref.WeakKeyDictionary()


def find_original(wrapper):
    return Registry.originals[wrapper]


class IndirectLookup:
    def __init__(self, original):
        Registry.originals[self] = original

    def __call__(self, *arguments, **options):
        return find_original(self)(*arguments, **options)


@pytest.fixture
def denoiser():
    """Two windowed layers, which an earlier video has begun to watch."""
    layers = [Attention(4, heads=1, dim_head=4, processor=WindowedAttention()) for _ in range(2)]
    return watch_processors(torch.nn.Sequential(*layers))


@pytest.mark.parametrize(
    "wrap",
    [
        pytest.param(lambda original: partial(original.__call__), id="bound method"),
        pytest.param(lambda original: lambda *inputs, **options: 2 * original(*inputs, **options), id="closure"),
        pytest.param(GlobalLookup, id="global table"),
        pytest.param(IndirectLookup, id="table of another class"),
        pytest.param(lambda original: WindowedAttention(window=8), id="same class"),
    ],
)
def test_a_wrapped_processor_gets_no_warning(denoiser, wrap):
    with video_context("variant", None, {}) as context:
        for layer in denoiser:
            layer.set_processor(wrap(layer.processor))
        denoiser(STATES)
    assert context.list_warnings() == []


def test_a_temporary_replacement_in_one_layer_gets_a_warning(denoiser):
    original, plain = denoiser[1].processor, AttnProcessor2_0()
    plain.network = denoiser  # The other layer's processor does not count.
    with video_context("variant", None, {}) as context:
        denoiser[1].set_processor(plain)
        denoiser(STATES)
        denoiser[1].set_processor(original)
    (warning,) = context.list_warnings()
    assert "(WindowedAttention)" in warning


@pytest.mark.slow
def test_a_compiled_denoiser_keeps_one_graph_and_gets_the_warning(denoiser):
    denoiser[1].set_processor(AttnProcessor2_0())
    with video_context("variant", None, {}) as context:
        torch.compile(watch_processors(denoiser), backend="eager", fullgraph=True)(STATES)
    assert len(context.list_warnings()) == 1


def test_layers_and_their_processors_can_be_removed(denoiser):
    removed = weakref.ref(denoiser[0])
    denoiser[0] = torch.nn.Identity()
    denoiser[1].forward = torch.ones_like
    del denoiser[1].processor
    assert denoiser(STATES).all()
    gc.collect()
    assert removed() is None
