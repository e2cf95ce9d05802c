"""Every built-in model, with its toy weights, can be changed through `prepare_conditioning` and `get_denoiser`."""

import re
from dataclasses import replace

import numpy as np
import pytest
import torch

from bench.config.catalog import PAPER_MODELS, find_plugins
from bench.config.settings import construct
from bench.execution.check import sample_first_chunk
from generators.api import InitialChunk, Request
from tests.conftest import REPOSITORY
from tests.support.fake_cuda import real_or_simulated_gpu
from tests.support.models.quick_settings import SIZE, generate_video, method_settings, quick_profile
from tests.support.tiers import slow_except

AUTOREGRESSIVE = [name for name in PAPER_MODELS if name != "freenoise"]
VARIANTS = ["streaming_opensora", "streaming_t2v_concat", "streaming_t2v_refined"]
SHORT_CHUNKS = {
    "opensora": {"num_frames": 34},
    "streaming_opensora": {"num_frames": 34},
    "opensora_plan": {"num_frames": 5},
    "svd": {"num_frames": 5},
}


def get_settings(name, profile):
    return method_settings(find_plugins().methods[name], profile) | SHORT_CHUNKS.get(name, {})


def build(name, **overrides):
    plugin = find_plugins().methods[name]
    profile = quick_profile(plugin)
    return construct(plugin.cls, get_settings(name, profile) | overrides, name), profile


@pytest.mark.parametrize("name", slow_except([*AUTOREGRESSIVE, *VARIANTS], "streaming_t2v"))
def test_an_identity_override_gives_the_parents_video_and_a_change_does_not(name):
    """All models but StreamingT2V get padded frames, as under the profile `paper`."""
    is_padded = not name.startswith("streaming_t2v")
    model, profile = build(name, **({"height": SIZE, "width": 2 * SIZE} if is_padded else {}))
    start = sample_first_chunk(profile.video)
    num_new_frames = model.num_frames if is_padded else 9  # Two chunks.
    request = Request("a red circle on grass", 0, len(start.frames) + num_new_frames, SIZE, SIZE, 10.0)
    chunks = list(model.generate(request, start))
    expected = np.concatenate(chunks)
    received = []

    def keep(frames, start):
        received.append((frames.copy(), start))
        return frames

    model.prepare_conditioning = keep
    np.testing.assert_array_equal(np.concatenate(list(model.generate(request, start))), expected)
    (first, given_start), (second, _) = received
    np.testing.assert_array_equal(given_start.frames, start.frames)
    np.testing.assert_array_equal(first[-16:], start.frames[-len(first) :])
    if name != "streaming_t2v_refined":
        np.testing.assert_array_equal(second[-1], chunks[0][-1])

    model.prepare_conditioning = lambda frames, start: 255 - frames
    changed = next(model.generate(replace(request, num_frames=len(start.frames) + 1), start))
    assert np.abs(changed[0].astype(int) - expected[0]).mean() > 5


@pytest.mark.slow
@pytest.mark.parametrize("name", AUTOREGRESSIVE)
def test_the_guides_example_works_with_each_parent(name):
    parent, profile = build(name)
    guide = (REPOSITORY / "docs/guides/add-a-method.md").read_text("utf-8")
    example = re.search(r"color_match.py`:\n\n```python\n(.*?)```", guide, re.DOTALL)[1]
    parent_import = f"from {type(parent).__module__} import {type(parent).__name__} as Parent"
    namespace = {"__name__": __name__}
    exec(re.sub(r"from .* as Parent", parent_import, example), namespace)
    variant = namespace["ColorMatch"](**get_settings(name, profile))
    assert variant.info.based_on == name

    frames = sample_first_chunk(profile.video).frames.copy()
    frames[-1] //= 2  # The colors have drifted.
    request, start = Request("a red circle on grass", 0, 17, SIZE, SIZE, 10.0), InitialChunk(frames, frames)
    assert not np.array_equal(next(variant.generate(request, start)), next(parent.generate(request, start)))


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # diffusers warns about offloaded pipelines
@pytest.mark.parametrize(
    ("name", "offload"),
    [
        *((name, "none") for name in (*PAPER_MODELS, "freenoise_animatediff", "streaming_opensora")),
        *((name, "model") for name in ("svd", "streaming_t2v_refined", "opensora_plan")),
        *((name, "sequential") for name in ("svd", "seine")),
        *(
            pytest.param(name, "sequential", marks=pytest.mark.by_hand)
            for name in (*PAPER_MODELS, "freenoise_animatediff")
            if name not in ("svd", "seine")
        ),
    ],
)
def test_hooks_and_changed_weights_of_the_denoiser_take_effect(name, offload):
    def generate_with_changed_weights(model, profile):
        denoiser, calls = model.get_denoiser(), []
        with torch.no_grad():
            for parameter in denoiser.parameters():
                parameter.mul_(0.8)
        with denoiser.register_forward_hook(lambda *_: calls.append(1)):
            video = generate_video(model, profile, seed=0)
        assert calls
        assert model.get_denoiser() is denoiser
        assert not any(parameter.is_meta for parameter in denoiser.parameters())
        return video.astype(int)

    expected = generate_with_changed_weights(*build(name))
    if offload == "none":
        assert np.abs(expected - generate_video(*build(name), seed=0)).max() > 1
    else:
        with real_or_simulated_gpu():
            offloaded = generate_with_changed_weights(*build(name, device="cuda", offload=offload))
        assert np.abs(offloaded - expected).max() <= 1
