"""Modular pipelines, outputs that are not called `frames`, and the reasons why other pipelines cannot run."""

import json
import shutil

import diffusers
import numpy as np
import pytest
import torch
from safetensors.torch import load_file, save_file

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from generators.weights import MissingWeightsError
from tests.support import tiny_modern
from tests.support.models.adapter_requests import make_request, moving_chunk, run_adapter

pytestmark = pytest.mark.filterwarnings("ignore")

ECHO = {"pipeline": "EchoModularPipeline", "arguments": {"sigmas": [1.0, 0.0], "max_sequence_length": 32}}
IMAGE = {"takes": "image", "frame_step": 4, "size_multiple": 16, "drop": 1}


@pytest.fixture(scope="module")
def echo_folder(tmp_path_factory):
    return tiny_modern.save("echo", tmp_path_factory.mktemp("echo"))


@pytest.mark.slow
def test_echo_follows_the_seed_the_prompt_and_the_last_frame(echo_folder, capfd):
    echo = DiffusersVideo(weights=str(echo_folder), num_frames=9, **ECHO)
    capfd.readouterr()
    video = run_adapter(echo, make_request(26))
    assert video.shape == (10, 64, 64, 3)
    assert capfd.readouterr() == ("", "")
    request = make_request(24)
    assert np.array_equal(run_adapter(echo, request), video[:8])
    assert not np.array_equal(run_adapter(echo, make_request(24, seed=1)), video[:8])
    darker = moving_chunk()
    darker.frames[-1] //= 4
    assert not np.array_equal(run_adapter(echo, request, darker), video[:8])
    echo.prompt_suffix = " at night"
    assert not np.array_equal(run_adapter(echo, request), video[:8])


@pytest.mark.slow
def test_minimax_h3_loads_one_transformer_and_gets_only_lengths_that_it_supports(tmp_path, monkeypatch):
    tiny_modern.save("minimax_h3", tmp_path)
    shutil.rmtree(tmp_path / "transformer_ref")
    lengths = []
    call = diffusers.ModularPipeline.__call__

    def record_lengths(pipeline, **arguments):
        output = call(pipeline, **arguments)
        lengths.append((arguments["num_frames"], len(output.videos[0])))
        return output

    monkeypatch.setattr(diffusers.ModularPipeline, "__call__", record_lengths)
    h3 = DiffusersVideo(
        pipeline="MiniMaxH3ModularPipeline", weights=str(tmp_path), arguments={"num_inference_steps": 2}
    )
    assert run_adapter(h3, make_request(370, size=32)).shape == (354, 32, 32, 3)
    assert lengths == [(345, 345), (124, 124)]


def test_cosmos3_returns_one_video_that_starts_with_the_conditioning_frames(tmp_path):
    tiny_modern.save("cosmos3", tmp_path)
    settings = {"pipeline": "Cosmos3OmniPipeline", "weights": str(tmp_path), "arguments": {"num_inference_steps": 1}}
    cosmos = DiffusersVideo(num_frames=9, drop=0, **settings)
    with tiny_modern.stub_safety_checker(diffusers.Cosmos3OmniPipeline):
        first, second = (run_adapter(cosmos, make_request(25, seed, size=48)) for seed in (0, 1))
    assert [np.array_equal(*pair) for pair in zip(first, second, strict=True)] == [True] * 5 + [False] * 4


@pytest.mark.slow
def test_a_modular_pipeline_opens_the_folder_of_its_standard_equivalent(tmp_path):
    tiny_modern.save("helios", tmp_path)
    arguments = {"num_inference_steps": 1, "max_sequence_length": 32}
    settings = IMAGE | {"drop": 0, "num_frames": 33, "arguments": arguments}
    helios = DiffusersVideo(pipeline="HeliosModularPipeline", weights=str(tmp_path), **settings)
    assert run_adapter(helios, make_request(20, size=32)).shape == (4, 32, 32, 3)


def test_a_component_from_another_repository_is_named_and_can_be_given_as_a_part(echo_folder, tmp_path):
    weights = shutil.copytree(echo_folder, tmp_path / "echo", ignore=shutil.ignore_patterns("text_encoder"))
    index = json.loads((weights / "modular_model_index.json").read_text())
    index["text_encoder"][2]["pretrained_model_name_or_path"] = "owner/encoder"
    (weights / "modular_model_index.json").write_text(json.dumps(index))
    with pytest.raises(MissingWeightsError, match=r"expects text_encoder in 'owner/encoder'.* set parts\.text_encoder"):
        run_adapter(DiffusersVideo(weights=str(weights), **ECHO), make_request(20))

    parts = {"text_encoder": str(echo_folder / "text_encoder")}
    pipeline = DiffusersVideo(weights=str(weights), parts=parts, part_dtypes={"vae": "bfloat16"}, **ECHO)._pipeline
    assert (pipeline.text_encoder.dtype, pipeline.vae.dtype) == (torch.float32, torch.bfloat16)


def test_a_model_with_missing_tensors_is_an_error(echo_folder, tmp_path):
    weights = shutil.copytree(echo_folder, tmp_path / "echo")
    file = weights / "transformer/diffusion_pytorch_model.safetensors"
    save_file({name: tensor for name, tensor in load_file(file).items() if name != "proj_out.bias"}, file)
    with pytest.raises(MissingWeightsError, match=r"is missing tensors \(proj_out\.bias\)"):
        run_adapter(DiffusersVideo(weights=str(weights), **ECHO), make_request(20))


@pytest.mark.parametrize(
    ("settings", "error", "message"),
    [
        ({"weights": "."}, MissingWeightsError, "has no modular_model_index.json"),
        ({"parts": {"unet": "."}}, ValueError, r"parts\.unet: EchoModularPipeline uses only these components"),
        ({"lora": "style.safetensors"}, ValueError, "cannot load LoRAs into a modular pipeline"),
        ({"device": "cuda", "offload": "sequential"}, ValueError, 'which is modular: use "model"'),
        ({"arguments": {"sigma": [1.0]}}, ValueError, "has no argument 'sigma'; try one of: sigmas"),
        ({"takes": "conditions", "names": {"given": "image"}}, ValueError, 'takes = "conditions" works only with'),
    ],
)
def test_settings_that_a_modular_pipeline_cannot_use_are_named(settings, error, message, echo_folder):
    with pytest.raises(error, match=message):
        run_adapter(DiffusersVideo(**ECHO | {"weights": str(echo_folder)} | settings), make_request(20))


@pytest.mark.parametrize(
    ("pipeline", "settings", "message"),
    [
        ("FluxPipeline", {}, "FluxPipeline returns images, but no video"),
        ("MiniMaxMusic3ModularPipeline", {}, "returns audios, but no video"),
        ("EchoPipeline", {}, "has no pipeline 'EchoPipeline'"),
        ("DiffusionPipeline", IMAGE, "is not a specific pipeline"),
        ("ModularPipeline", IMAGE, "is not a specific pipeline"),
        ("AutoencoderKLWan", IMAGE, "is not a specific pipeline"),
        ("WanAnimatePipeline", IMAGE, "needs face_video, pose_video, which the benchmark does not pass"),
        ("WanAnimate2ModularPipeline", IMAGE, "needs driving_video, which the benchmark does not pass"),
        ("WanModularPipeline", IMAGE, "has no argument 'image' for the conditioning frames"),
    ],
)
def test_a_pipeline_that_cannot_work_says_why_before_it_needs_weights(pipeline, settings, message):
    with pytest.raises(ValueError, match=message):
        run_adapter(DiffusersVideo(pipeline=pipeline, weights="nowhere", **settings), make_request(20))
