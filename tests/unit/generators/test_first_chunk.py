"""The shared first chunk equals the output of its diffusers pipeline, and its refiner gets the right settings."""

from dataclasses import asdict, replace

import numpy as np
import pytest
import torch
from diffusers import DDIMScheduler, DPMSolverMultistepScheduler, TextToVideoSDPipeline, UNet3DConditionModel

from baselines.naive import Naive
from generators.api import InitialChunk, Request, TextChange
from generators.first_chunk import FirstChunk
from generators.frames import fit
from generators.seeds import chunk_seed
from generators.streaming_t2v.refiner import Refiner
from tests.support.models.tiny_networks import autoencoder, text_encoder, tokenizer

REQUEST = Request("a red circle", seed=5, num_frames=40, height=24, width=48, fps=8.0)


@pytest.fixture(scope="module")
def pipeline():
    torch.manual_seed(0)
    unet = UNet3DConditionModel(
        down_block_types=["CrossAttnDownBlock3D"], up_block_types=["CrossAttnUpBlock3D"], block_out_channels=[8],
        layers_per_block=1, norm_num_groups=4, cross_attention_dim=32, attention_head_dim=4,
    )  # fmt: skip
    scheduler = DDIMScheduler(timestep_spacing="leading")  # The next scheduler inherits only explicit settings.
    pipeline = TextToVideoSDPipeline(autoencoder(), text_encoder(), tokenizer(), unet.eval(), scheduler)
    pipeline.set_progress_bar_config(disable=True)
    return pipeline


@pytest.fixture(scope="module")
def model(pipeline, tmp_path_factory):
    """A model with non-square frames. Its folder also serves as a refiner."""
    folder = tmp_path_factory.mktemp("text_to_video")
    pipeline.save_pretrained(folder)
    return FirstChunk(weights=str(folder), base_height=16, base_width=32, num_frames=4, num_inference_steps=2)


def call_pipeline(pipeline, chunk, **settings):
    """Return one clip in gray levels, not rounded, from a call like that of the official code."""
    pipeline.scheduler = DPMSolverMultistepScheduler.from_config(pipeline.scheduler.config)
    generator = torch.Generator().manual_seed(chunk_seed(REQUEST.seed, REQUEST.prompt, chunk))
    sizes = {"height": 16, "width": 32, "num_frames": 4, "num_inference_steps": 2}
    return 255 * pipeline(REQUEST.prompt, generator=generator, **sizes, **settings).frames[0]


def test_the_defaults_are_those_of_the_official_code():
    """Source: StreamingT2V, `model_func.py` with the defaults of diffusers, and `video_to_video_model.py`."""
    assert FirstChunk() == FirstChunk(
        num_inference_steps=50, guidance_scale=9.0, negative_prompt="", num_frames=16, base_height=256, base_width=256,
        refiner_start=599, refiner_steps=30, refiner_guidance_scale=7.5, canvas_height=720, canvas_width=1280,
    )  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize("settings", [{"guidance_scale": 1.0}, {"guidance_scale": 1.5, "negative_prompt": "blur"}])
def test_the_first_chunk_is_the_output_of_the_pipeline(model, pipeline, settings):
    chunk = replace(model, **settings).draw(REQUEST)
    np.testing.assert_allclose(chunk.base, call_pipeline(pipeline, 0, **settings), atol=0.51)
    np.testing.assert_array_equal(chunk.frames, fit(chunk.base, 24, 48))


@pytest.mark.slow
def test_each_clip_of_a_batch_has_the_seed_of_its_chunk(model, pipeline):
    batches = list(model.clips(REQUEST, [3, 1, 7], batch=2))
    assert [len(batch) for batch in batches] == [2, 1]
    for clip, chunk in zip([*batches[0], *batches[1]], (3, 1, 7), strict=True):
        np.testing.assert_allclose(clip, call_pipeline(pipeline, chunk, guidance_scale=9.0), atol=0.51)


@pytest.mark.slow
def test_the_refiner_gets_the_clip_the_seed_and_the_settings(model, monkeypatch):
    calls = []

    def refine(refiner, frames, *arguments):
        calls.append((refiner, frames, arguments))
        yield from torch.full((4, 3, 24, 48), 0.2).split(3)

    monkeypatch.setattr(Refiner, "refine", refine)
    settings = {"refiner_start": 300, "refiner_steps": 4, "refiner_guidance_scale": 2.0}
    chunk = replace(model, refiner=model.weights, canvas_height=32, canvas_width=64, **settings).draw(REQUEST)
    ((refiner, frames, arguments),) = calls
    assert arguments == (REQUEST.prompt, 24, 48, chunk_seed(REQUEST.seed, REQUEST.prompt, 0))
    np.testing.assert_allclose(frames.permute(0, 2, 3, 1), chunk.base / 127.5 - 1, atol=1e-6)
    np.testing.assert_array_equal(chunk.frames, np.full((4, 24, 48, 3), 51, np.uint8), strict=True)
    assert (refiner.chunk, refiner.overlap, refiner.canvas_height, refiner.canvas_width) == (4, 2, 32, 64)
    assert (refiner.start, refiner.steps, refiner.guidance_scale) == (300, 4, 2.0)


def test_naive_refines_each_clip_with_its_own_prompt_and_seed(model, monkeypatch):
    calls = []

    def refine(refiner, frames, *arguments):
        calls.append((frames, arguments))
        levels = 10 * len(calls) + torch.arange(4)
        yield (levels / 255)[:, None, None, None].expand(4, 3, 24, 48)

    monkeypatch.setattr(Refiner, "refine", refine)
    naive = Naive(**asdict(model) | {"refiner": model.weights, "num_inference_steps": 1, "batch": 2})
    request = replace(REQUEST, num_frames=13, changes=(TextChange(10, "a blue square"),))
    first_chunk = InitialChunk(np.zeros((4, 24, 48, 3), np.uint8), np.zeros((4, 16, 32, 3), np.uint8))
    video = np.concatenate(list(naive.generate(request, first_chunk)))
    assert video[:, 0, 0, 0].tolist() == [10, 11, 12, 13, 20, 21, 30, 31, 32]
    prompts = [REQUEST.prompt, REQUEST.prompt, "a blue square"]
    for chunk, (prompt, (frames, arguments)) in enumerate(zip(prompts, calls, strict=True), start=1):
        assert arguments == (prompt, 24, 48, chunk_seed(REQUEST.seed, prompt, chunk))
        (clip,) = next(naive.clips(replace(REQUEST, prompt=prompt), [chunk], batch=1))
        np.testing.assert_allclose((frames.permute(0, 2, 3, 1) + 1) * 127.5, clip, atol=1.01)  # Batches round apart.


def test_the_autoencoder_can_save_memory(model):
    vae = replace(model, vae_slicing=True, vae_tiling=True)._pipeline.vae
    assert (vae.use_slicing, vae.use_tiling) == (True, True)


@pytest.mark.parametrize("setting", [{"num_inference_steps": 0}, {"dtype": "int8"}], ids=str)
def test_invalid_settings_are_rejected(setting):
    with pytest.raises(ValueError, match=next(iter(setting))):
        FirstChunk(**setting)
