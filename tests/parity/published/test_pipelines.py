"""The first chunk, SVD, I2VGen-XL and AnimateDiff call diffusers' pipelines with the arguments of the originals.

Their networks and schedules are configured by files that are downloaded with the weights, and not by our code.
"""

import inspect

import numpy as np
import pytest
import torch
from diffusers import DDIMScheduler, DPMSolverMultistepScheduler, TextToVideoSDPipeline
from torch.nn.functional import group_norm

from tests.parity.published.empty_hub import LORA_RANK, SCHEDULER_CONFIG, VIT_L_LAYERS
from tests.parity.published.originals import read_original
from tests.parity.published.runs import PROMPT, SIDE, START_FRAMES, build_small_method, generate_chunk, make_request
from tests.parity.published.stand_ins import DECODED_PIXEL, TOKENIZER_PADDING, EncodedText

animatediff = read_original("animatediff")
open_clip = read_original("open_clip")

TEXT_TOKENS = open_clip.text_cfg["context_length"]


def read_prompts(hub, arguments):
    return [hub.tokenizer.read_embedding(text) for text in (arguments.prompt_embeds, arguments.negative_prompt_embeds)]


def assert_same_scheduler(actual, expected):
    def list_settings(scheduler):
        return {name: scheduler.config[name] for name in inspect.signature(type(expected)).parameters}

    assert type(actual) is type(expected)
    assert list_settings(actual) == list_settings(expected)


@pytest.mark.parametrize("name", ["first_chunk", "naive"])
def test_first_chunk(hub, name):
    original = read_original("modelscope")
    defaults = inspect.signature(TextToVideoSDPipeline.__call__).parameters
    method = build_small_method(name, hub, base_height=SIDE, base_width=SIDE, refiner="")
    frames = method.draw(make_request()).base
    pipeline = method._pipeline
    assert (frames == DECODED_PIXEL).all()
    assert pipeline.real_class is TextToVideoSDPipeline
    assert pipeline.loaded_dtype == getattr(torch, original.torch_dtype)
    assert pipeline.arguments.num_inference_steps == original.num_inference_steps
    assert pipeline.arguments.guidance_scale == defaults["guidance_scale"].default
    assert pipeline.arguments.num_frames == defaults["num_frames"].default
    assert [encoded.text for encoded in read_prompts(hub, pipeline.arguments)] == [PROMPT, ""]
    downloaded = DDIMScheduler(**SCHEDULER_CONFIG)
    assert_same_scheduler(pipeline.scheduler, DPMSolverMultistepScheduler.from_config(downloaded.config))


def test_svd(hub):
    original = read_original("svd")
    method = build_small_method("svd", hub, height=SIDE, width=SIDE)
    assert len(generate_chunk(method)) == original.num_frames - 1
    arguments = method._pipeline.arguments
    assert method._pipeline.real_class.__name__ == "StableVideoDiffusionPipeline"
    assert np.array_equal(arguments.image, START_FRAMES[-1])
    assert (arguments.num_frames, arguments.num_inference_steps) == (original.num_frames, original.num_steps)
    assert (arguments.min_guidance_scale, arguments.max_guidance_scale) == (original.min_scale, original.max_scale)
    assert arguments.fps - 1 == original.fps_id  # The pipeline subtracts 1.
    assert (arguments.motion_bucket_id, arguments.noise_aug_strength) == (original.motion_bucket_id, original.cond_aug)
    assert (arguments.sigmas, arguments.decode_chunk_size) == (None, read_original("modelscope").svd_decode_chunk_size)
    assert_same_scheduler(method._pipeline.scheduler, DDIMScheduler(**SCHEDULER_CONFIG))  # as it was downloaded


def test_i2vgen_xl(hub):
    original = read_original("i2vgen_xl")
    method = build_small_method("i2vgen_xl", hub, height=SIDE, width=SIDE)
    assert len(generate_chunk(method)) == original.max_frames - 1
    pipeline = method._pipeline
    arguments = pipeline.arguments
    assert np.array_equal(arguments.image, START_FRAMES[-1])
    assert (arguments.num_frames, arguments.target_fps) == (original.max_frames, original.target_fps)
    assert (arguments.num_inference_steps, arguments.eta) == (original.ddim_timesteps, original.eta)
    assert arguments.guidance_scale == original.guide_scale
    layers = open_clip.text_cfg["layers"] - (original.layer == "penultimate")
    assert read_prompts(hub, arguments) == [
        EncodedText(text, TEXT_TOKENS, open_clip.padding_token, layers) for text in (PROMPT, original.negative_prompt)
    ]
    assert pipeline.unet.image_latents_temporal_encoder(torch.ones(1)) == original.image_latent_additions
    assert_same_scheduler(pipeline.scheduler, DDIMScheduler(**SCHEDULER_CONFIG))  # as it was downloaded


def assert_normalizes_each_frame(network):
    video = torch.rand(1, animatediff.motion_norm_groups, 3, 2, 2) * 1e-2  # small, so that epsilon matters
    frames = video[0].transpose(0, 1)
    expected = group_norm(frames, animatediff.motion_norm_groups, eps=animatediff.motion_norm_eps)
    torch.testing.assert_close(network.motion_module.norm(video)[0].transpose(0, 1), expected)


def test_sparsectrl(hub):
    indices = animatediff.controlnet_image_indexs
    method = build_small_method("sparsectrl", hub, height=SIDE, width=SIDE)
    assert len(generate_chunk(method)) == animatediff.L - len(indices)
    pipeline = method._pipeline
    arguments = pipeline.arguments
    assert arguments.controlnet_frame_indices == indices
    assert np.array_equal(arguments.conditioning_frames, START_FRAMES[-len(indices) :])
    assert arguments.controlnet_conditioning_scale == animatediff.controlnet_conditioning_scale
    assert (arguments.num_inference_steps, arguments.eta) == (animatediff.steps, animatediff.eta)
    assert (arguments.guidance_scale, arguments.guess_mode) == (animatediff.guidance_scale, False)
    assert read_prompts(hub, arguments) == [
        EncodedText(text, TEXT_TOKENS, TOKENIZER_PADDING, VIT_L_LAYERS) for text in (PROMPT, animatediff.n_prompt)
    ]
    assert (pipeline.unet.attention.to_q.weight == animatediff.adapter_lora_scale * LORA_RANK).all()
    assert_same_scheduler(pipeline.scheduler, DDIMScheduler(**animatediff.noise_scheduler_kwargs))
    assert_normalizes_each_frame(pipeline.unet)
    assert_normalizes_each_frame(pipeline.controlnet)


def test_freenoise_on_animatediff(hub):
    original = read_original("freenoise")
    pipeline = build_small_method("freenoise_animatediff", hub)._pipeline
    windows = {"context_length": original.window_size, "context_stride": original.window_stride}
    assert pipeline.free_noise == windows | {"weighting_scheme": "pyramid"}
    assert_same_scheduler(pipeline.scheduler, DDIMScheduler(**animatediff.noise_scheduler_kwargs))
    assert_normalizes_each_frame(pipeline.unet)
