"""Every built-in model, with its toy weights, can be changed through `prepare_conditioning` and `get_denoiser`."""

import inspect
import re
from dataclasses import replace
from functools import partial
from textwrap import indent

import numpy as np
import pytest
import torch
from diffusers.models.attention_processor import AttnProcessor2_0

from bench.config.catalog import PAPER_MODELS, find_plugins
from bench.config.profile import load_profile
from bench.config.settings import construct
from bench.execution.check import check_method, sample_first_chunk
from bench.execution.methods import Attempt, AttemptFailed, LoadedMethod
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


def load_example(name, keyword=""):
    """Return the guide's subclass with this parent. `keyword` selects another code block as the class's body."""
    guide = (REPOSITORY / "docs/guides/add-a-method.md").read_text("utf-8")
    _, example, *overrides = re.findall(r"```python\n(.*?)```", guide, re.DOTALL)
    if keyword:
        body = next(code for code in overrides if keyword in code)
        example = example.partition("    def ")[0] + indent(body, "    ")
    namespace = {"__name__": __name__, "Parent": find_plugins().methods[name].cls}
    exec(re.sub(r"from .* as Parent", "", example), namespace)
    return namespace["ColorMatch"]


def run_variant(name, cls, **overrides):
    """Generate a video as `run` does, with the settings of the model `name`. Return its frames and the warnings."""
    parent, profile = build(name)
    runner = LoadedMethod("variant", cls, get_settings(name, profile) | overrides)
    request, chunks = Request("a red circle on grass", 0, 20, SIZE, SIZE, 10.0), []
    num_shared = 16 if parent.info.continues_start else 0
    runner.generate(Attempt(request, 0, sample_first_chunk(profile.video), num_shared), chunks.append)
    return np.concatenate(chunks).astype(int), runner.warnings


def find_first_layer(denoiser):
    return next(layer for path, layer in denoiser.named_modules() if path.endswith("conv_in"))


def with_plain_processors(name):
    class Plain(find_plugins().methods[name].cls):
        def generate(self, request, start):
            for layer in self.get_denoiser().modules():
                if hasattr(layer, "set_processor"):
                    layer.set_processor(AttnProcessor2_0())
            yield from super().generate(request, start)

    return Plain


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
    variant = load_example(name)(**get_settings(name, profile))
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
        *((name, "sequential") for name in (*PAPER_MODELS, "freenoise_animatediff")),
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


@pytest.mark.parametrize("name", slow_except(["freenoise", "seine", "dynamicrafter_xl"], "freenoise"))
def test_with_offloading_a_hook_sees_both_guidance_branches_and_the_layers_see_one(name):
    model, profile = build(name)
    denoiser, inner_rows = model.get_denoiser(), []

    def scale_unconditional(denoiser, inputs, prediction):
        prediction[1] *= 0.8

    def count_rows(forward, latents):
        inner_rows.append(len(latents))
        return forward(latents)

    def pass_by_keyword(denoiser, inputs, options):
        return (), dict(zip(inspect.signature(denoiser.forward).parameters, inputs, strict=False))

    denoiser.register_forward_hook(scale_unconditional)
    denoiser.register_forward_pre_hook(pass_by_keyword, with_kwargs=True)
    first_layer = find_first_layer(denoiser)
    first_layer.forward = partial(count_rows, first_layer.forward)  # A hook here would prevent the split.
    expected = generate_video(model, profile, seed=0).astype(int)
    model.offload = "model"  # The network is already loaded, so this needs no GPU.
    assert np.abs(generate_video(model, profile, seed=0) - expected).max() <= 1
    assert inner_rows[0] == 2 * inner_rows[-1]


@pytest.mark.parametrize(
    "name", slow_except(["freenoise", "seine", "dynamicrafter_xl", "freenoise_animatediff"], "freenoise")
)
def test_with_offloading_a_layers_hook_sees_one_branch_unless_the_denoiser_has_a_hook_too(name, monkeypatch):
    monkeypatch.setattr("generators.pipelines.check_offload", lambda *_: None)  # It requires a GPU.
    model, profile = build(name, offload="model")
    denoiser, inner_rows = model.get_denoiser(), []
    find_first_layer(denoiser).register_forward_hook(lambda layer, inputs, output: inner_rows.append(len(output)))
    with denoiser.register_forward_pre_hook(lambda *_: None):
        unsplit = generate_video(model, profile, seed=0).astype(int)
    assert np.abs(generate_video(model, profile, seed=0) - unsplit).max() <= 1
    assert inner_rows[0] == 2 * inner_rows[-1]


@pytest.mark.slow
def test_with_offloading_a_wrapper_of_forward_sees_both_guidance_branches():
    batch_sizes = set()

    def record_batch_size(forward, *inputs):
        batch_sizes.add(len(inputs[0]))
        return forward(*inputs)

    with real_or_simulated_gpu():
        model, profile = build("freenoise", device="cuda", offload="model")
        denoiser = model.get_denoiser()
        denoiser.forward = partial(record_batch_size, denoiser.forward)
        generate_video(model, profile, seed=0)
    assert batch_sizes == {2}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "processor"),
    [("freenoise", "WindowedAttention"), ("dynamicrafter_xl", "ImageCrossAttention"), ("opensora_plan", "Allegro")],
)
def test_replacing_a_models_own_processors_gets_a_warning(name, processor):
    _, (warning,) = run_variant(name, with_plain_processors(name))
    assert f"were replaced ({processor}" in warning


@pytest.mark.slow
def test_replacing_plain_processors_gets_no_warning():
    assert run_variant("seine", with_plain_processors("seine"))[1] == []


@pytest.mark.slow
def test_an_error_names_the_replaced_processors():
    with pytest.raises(AttemptFailed) as failed:
        run_variant("streaming_t2v", with_plain_processors("streaming_t2v"))
    assert "were replaced (AnchoredCrossAttention, TextCrossAttention)" in failed.value.failure.reason


@pytest.mark.slow
@pytest.mark.parametrize("name", ["freenoise", "dynamicrafter_xl", "streaming_t2v", "opensora_plan"])
def test_the_guides_wrapper_gives_the_parents_video_without_a_warning(name):
    video, warnings = run_variant(name, load_example(name, "Wrapper"))
    np.testing.assert_array_equal(video, run_variant(name, find_plugins().methods[name].cls)[0])
    assert warnings == []


@pytest.mark.slow
def test_the_guides_conditioning_noise_repeats_with_the_seed():
    parent, profile = build("streaming_t2v")
    variant = load_example("streaming_t2v", "default_rng")(**get_settings("streaming_t2v", profile))
    video = generate_video(variant, profile, seed=0)
    np.testing.assert_array_equal(generate_video(variant, profile, seed=0), video)
    assert not np.array_equal(generate_video(parent, profile, seed=0), video)


@pytest.mark.parametrize(("name", "side", "gray"), [("streaming_t2v", 256, 100), ("svd", 576, 120)])
def test_the_guides_example_matches_the_chunk_that_the_model_continues_at_the_papers_sizes(name, side, gray):
    start = InitialChunk(np.full((1, 720, 720, 3), 120, np.uint8), np.full((1, 256, 256, 3), 100, np.uint8))
    matched = load_example(name)().prepare_conditioning(np.zeros((1, side, side, 3), np.uint8), start)
    assert (matched == gray).all()


@pytest.mark.slow
def test_check_gives_streaming_t2v_its_base_resolution_and_names_a_repeated_weight_edit(monkeypatch):
    plugin = find_plugins().methods["streaming_t2v"]
    settings = ["num_inference_steps=1", f"base_height={SIZE}", f"base_width={SIZE}", "refiner_weights=''"]
    profile = load_profile("mini", [f"methods.streaming_t2v.{setting}" for setting in settings])
    generate = plugin.cls.generate

    def edit_and_generate(self, request, start):
        self.get_denoiser().unet.conv_out.weight.data *= 0.8
        return generate(self, request, start)

    monkeypatch.setattr(plugin.cls, "generate", edit_and_generate)
    (failed,) = (check for check in check_method(plugin, profile, 17) if not check.ok)
    assert "weight edit in `generate` is applied twice" in failed.detail
