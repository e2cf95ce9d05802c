"""End-to-end tests of OpenSora and OpenSoraPlan on tiny random models, stored in the official layout."""

import json
import subprocess
import sys
from functools import cache, partial
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import numpy as np
import pytest
import torch
from safetensors.torch import save_file

from baselines.networks import text_embeddings
from baselines.opensora.method import OpenSora
from baselines.opensora.stdit3 import STDiT3, STDiT3Config
from baselines.opensora.vae import OpenSoraVAE
from baselines.opensora_plan.method import OpenSoraPlan
from baselines.opensora_plan.transformer import InpaintTransformer
from baselines.opensora_plan.vae import CausalVAE, CausalVAEConfig
from generators.api import InitialChunk, Request
from generators.load_times import load_times
from generators.supervision.video_context import video_context
from generators.weights import MissingWeightsError
from tests.conftest import REPOSITORY

SIZE = 16
TEXT_WIDTH = 16


def randomize_weights(network: torch.nn.Module, seed: int) -> torch.nn.Module:
    """Randomize all weight matrices, including zero-initialized ones, so that every input affects the output."""
    generator = torch.Generator().manual_seed(seed)
    for parameter in network.parameters():
        if parameter.ndim > 1:
            fan_in = parameter[0].numel()
            parameter.data = torch.randn(parameter.shape, generator=generator) / fan_in**0.5
    return network


def save_model(folder: Path, config: dict[str, Any], network: torch.nn.Module, name: str = "model.safetensors") -> None:
    folder.mkdir(parents=True)
    (folder / "config.json").write_text(json.dumps(config))
    save_file({key: value.contiguous() for key, value in network.state_dict().items()}, folder / name)


@pytest.fixture(scope="module")
def text_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A T5 encoder with its tokenizer."""
    from transformers import T5Config, T5EncoderModel, T5Tokenizer

    from generators.pipelines import quiet_libraries

    torch.manual_seed(0)
    folder = tmp_path_factory.mktemp("text")
    letters = ["<pad>", "</s>", "<unk>", "▁", *"abcdefghijklmnopqrstuvwxyz0123456789.:,()"]
    with quiet_libraries():
        T5Tokenizer(vocab=[(letter, -1.0) for letter in letters], extra_ids=0).save_pretrained(folder)
        encoder = T5EncoderModel(
            T5Config(vocab_size=64, d_model=TEXT_WIDTH, d_kv=8, d_ff=32, num_layers=1, num_heads=2)
        )
        randomize_weights(encoder, 1)
        encoder.save_pretrained(folder)
    return folder


@pytest.fixture(scope="module")
def opensora_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with `transformer/` and `vae/`, laid out like the two official repositories."""
    folder = tmp_path_factory.mktemp("opensora")
    config = {
        "depth": 1, "hidden_size": 24, "num_heads": 2, "caption_channels": TEXT_WIDTH, "model_max_length": 40,
        "qk_norm": True, "model_type": "STDiT3",
    }  # fmt: skip
    save_model(folder / "transformer", config, randomize_weights(STDiT3(STDiT3Config.from_json(config)), 2))
    vae_config = {
        "vae_2d": {"block_out_channels": [4, 4, 4, 4], "layers_per_block": 1, "norm_num_groups": 2},
        "vae_temporal": {"filters": 4, "num_res_blocks": 1, "channel_multipliers": [1, 1, 1, 1], "num_groups": 2},
    }
    save_model(folder / "vae", vae_config, randomize_weights(OpenSoraVAE.from_json(vae_config), 3))
    return folder


@pytest.fixture(scope="module")
def plan_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with `93x480p_i2v/` and `vae/`, laid out like the official repository."""
    folder = tmp_path_factory.mktemp("plan")
    config = {
        "num_layers": 1, "num_attention_heads": 2, "attention_head_dim": 12, "cross_attention_dim": 24,
        "caption_channels": TEXT_WIDTH, "use_rope": True,
    }  # fmt: skip
    network = randomize_weights(InpaintTransformer.from_json(config), 4)
    save_model(folder / "93x480p_i2v", config, network, "diffusion_pytorch_model.safetensors")
    vae_config = {"hidden_size": 4, "hidden_size_mult": [1, 1, 1, 1], "num_res_blocks": 1, "norm_groups": 2}
    vae = randomize_weights(CausalVAE(CausalVAEConfig.from_json(vae_config)), 5)
    save_model(folder / "vae", vae_config, vae)
    (folder / "vae" / "model.safetensors").unlink()
    ema_state = {f"module.{name}": value for name, value in vae.state_dict().items()}
    torch.save({"ema_state_dict": ema_state}, folder / "vae" / "checkpoint.ckpt")
    return folder


def opensora(folder: Path, text: Path, **changes: Any) -> OpenSora:
    settings = {
        "weights": str(folder / "transformer"), "vae": str(folder / "vae"), "text_encoder": str(text),
        "num_frames": 34, "num_inference_steps": 2, "dtype": "float32", "text_dtype": "float32",
    }  # fmt: skip
    return OpenSora(**(settings | changes))


def opensora_plan(folder: Path, text: Path, **changes: Any) -> OpenSoraPlan:
    settings = {
        "weights": str(folder), "text_encoder": str(text), "num_frames": 9, "height": SIZE, "width": SIZE,
        "num_inference_steps": 4, "max_text_tokens": 64, "dtype": "float32", "text_dtype": "float32",
    }  # fmt: skip
    return OpenSoraPlan(**(settings | changes))


def first_chunk(size: int = SIZE, seed: int = 0) -> InitialChunk:
    noise = np.random.default_rng(seed).integers(0, 256, (16, 4, 4, 3)).astype(np.uint8)
    frames = noise.repeat(size // 4, axis=1).repeat(size // 4, axis=2)
    return InitialChunk(frames, frames)


def make_request(prompt: str = "a red circle", seed: int = 0, num_frames: int = 40, size: int = SIZE) -> Request:
    return Request(prompt, seed, num_frames, size, size, 8.0)


def run(method: Any, request: Request, start_chunk: InitialChunk) -> list[np.ndarray]:
    chunks = list(method.generate(request, start_chunk))
    assert all(chunk.dtype == np.uint8 for chunk in chunks)
    assert all(chunk.shape[1:] == (request.height, request.width, 3) for chunk in chunks)
    return chunks


@cache
def default_video(build: Any, folder: Path, text: Path) -> np.ndarray:
    return np.concatenate(run(build(folder, text), make_request(num_frames=20), first_chunk()))


def assert_contract(method: Any, second: Any, chunk_lengths: list[int]) -> None:
    chunks = run(method, make_request(), first_chunk())
    assert [len(chunk) for chunk in chunks] == chunk_lengths
    video = np.concatenate(chunks)
    assert video.std() > 1
    np.testing.assert_array_equal(video, np.concatenate(run(second, make_request(), first_chunk())))
    np.testing.assert_array_equal(video, np.concatenate(run(method, make_request(), first_chunk())))
    for other in (
        run(method, make_request(seed=1), first_chunk()),
        run(method, make_request("a blue square"), first_chunk()),
        run(method, make_request(), first_chunk(seed=1)),
    ):
        assert (video != np.concatenate(other)).any()


@pytest.mark.slow
def test_opensora(opensora_folder: Path, text_folder: Path) -> None:
    method, second = (opensora(opensora_folder, text_folder) for _ in range(2))
    assert_contract(method, second, chunk_lengths=[17, 7])


@pytest.mark.slow
def test_opensora_plan(plan_folder: Path, text_folder: Path) -> None:
    method, second = (opensora_plan(plan_folder, text_folder) for _ in range(2))
    assert_contract(method, second, chunk_lengths=[8, 8, 8])


def test_default_chunk_counts_for_240_frames() -> None:
    """240 frames take 7 OpenSora chunks or 3 OpenSoraPlan chunks, with 14 and 52 surplus frames."""
    assert (OpenSora().num_frames, OpenSora().conditioning_frames) == (51, 17)
    assert (OpenSoraPlan().num_frames, OpenSoraPlan().conditioning_frames) == (93, 1)
    for method, chunks, surplus in ((OpenSora(), 7, 14), (OpenSoraPlan(), 3, 52)):
        new = method.num_frames - method.conditioning_frames
        assert (-(-224 // new), -224 % new) == (chunks, surplus)


def test_opensora_repeats_the_first_frame_once(monkeypatch: pytest.MonkeyPatch) -> None:
    conditioning_calls: list[np.ndarray] = []

    def fake_begin(self: OpenSora, prompt: str) -> Any:
        def extend(conditioning: np.ndarray, seed: int) -> np.ndarray:
            conditioning_calls.append(conditioning)
            new = np.full((17, SIZE, SIZE, 3), len(conditioning_calls), np.uint8)
            return np.concatenate([conditioning, new + np.arange(17, dtype=np.uint8)[:, None, None, None]])

        return extend

    monkeypatch.setattr(OpenSora, "begin", fake_begin)
    chunks = run(OpenSora(num_frames=34), make_request(num_frames=60), first_chunk())
    assert [len(chunk) for chunk in chunks] == [17, 17, 10]
    first = first_chunk().frames
    np.testing.assert_array_equal(conditioning_calls[0], np.concatenate([first[:1], first]))
    np.testing.assert_array_equal(conditioning_calls[1], chunks[0])


@pytest.mark.slow
@pytest.mark.parametrize(
    "change",
    [
        {"conditioning_frames": 1}, {"guidance_scale": 1.0}, {"fps": 8.0}, {"prompt_suffix": ""},
        {"num_inference_steps": 3}, {"height": 24, "width": 24},
    ],
)  # fmt: skip
def test_opensora_settings_change_the_video(opensora_folder: Path, text_folder: Path, change: dict[str, Any]) -> None:
    reference = default_video(opensora, opensora_folder, text_folder)
    changed = run(opensora(opensora_folder, text_folder, **change), make_request(num_frames=20), first_chunk())
    assert (reference != np.concatenate(changed)).any()


@pytest.mark.slow
@pytest.mark.parametrize(
    "change",
    [
        {"guidance_scale": 1.0}, {"negative_prompt": "nothing"}, {"prompt_template": "{}"}, {"num_inference_steps": 5},
        {"width": 32},
    ],
)  # fmt: skip
def test_opensora_plan_settings_change_the_video(plan_folder: Path, text_folder: Path, change: dict[str, Any]) -> None:
    reference = default_video(opensora_plan, plan_folder, text_folder)
    changed = run(opensora_plan(plan_folder, text_folder, **change), make_request(num_frames=20), first_chunk())
    assert (reference != np.concatenate(changed)).any()


@pytest.mark.slow
def test_opensora_plan_pads_and_unpads(plan_folder: Path, text_folder: Path) -> None:
    videos = [
        np.concatenate(
            run(opensora_plan(plan_folder, text_folder, width=32, pad=pad, unpad=unpad), make_request(), first_chunk())
        )
        for pad, unpad in (("once", True), ("every_chunk", True), ("once", False))
    ]
    np.testing.assert_array_equal(videos[0][:8], videos[1][:8])
    assert (videos[0][8:] != videos[1][8:]).any()
    assert (videos[0] != videos[2]).any()


@pytest.mark.slow
def test_half_precision(opensora_folder: Path, plan_folder: Path, text_folder: Path) -> None:
    half = {"dtype": "bfloat16", "text_dtype": "bfloat16"}
    for method in (opensora(opensora_folder, text_folder, **half), opensora_plan(plan_folder, text_folder, **half)):
        assert np.concatenate(run(method, make_request(num_frames=18), first_chunk())).std() > 1


@pytest.mark.parametrize(
    ("build", "match"),
    [
        (lambda: OpenSora(dtype="int8"), "dtype"),
        (lambda: OpenSora(conditioning_frames=16), "conditioning_frames"),
        (lambda: OpenSora(num_frames=50), "multiple of 17"),
        (lambda: OpenSora(num_frames=17), "multiple of 17"),
        (lambda: OpenSora(height=100), "multiples of 8"),
        (lambda: list(OpenSora().generate(make_request(size=20), first_chunk(20))), "multiples of 8"),
        (lambda: OpenSoraPlan(text_dtype="int8"), "text_dtype"),
        (lambda: OpenSoraPlan(num_frames=92), "num_frames"),
        (lambda: OpenSoraPlan(width=648), "multiples of 16"),
        (lambda: OpenSoraPlan(num_inference_steps=3), "num_inference_steps"),
        (lambda: OpenSoraPlan(prompt_template="no place"), "prompt_template"),
        (
            lambda: list(OpenSoraPlan(height=0, width=0).generate(make_request(size=24), first_chunk(24))),
            "multiples of 16",
        ),
    ],
)
def test_invalid_settings_are_rejected(build: Any, match: str) -> None:
    with pytest.raises(ValueError, match=match):
        build()


def test_missing_weights_are_reported(tmp_path: Path, text_folder: Path) -> None:
    with pytest.raises(MissingWeightsError, match="nowhere"):
        run(OpenSora(weights=str(tmp_path / "nowhere")), make_request(), first_chunk())
    with pytest.raises(MissingWeightsError, match="93x480p_i2v must contain safetensors"):
        run(opensora_plan(tmp_path, text_folder), make_request(), first_chunk())
    (tmp_path / "93x480p_i2v").mkdir()
    save_file({"weight": torch.zeros(1)}, tmp_path / "93x480p_i2v" / "model.safetensors")
    with pytest.raises(MissingWeightsError, match=r"93x480p_i2v.*config\.json"):
        run(opensora_plan(tmp_path, text_folder), make_request(), first_chunk())


def test_text_embeddings_are_padded_and_cached(text_folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    method = OpenSoraPlan(text_encoder=str(text_folder), max_text_tokens=8, text_dtype="float32")
    short, long = method.embed("ab", "abcdefghijklmnop")
    assert short.tokens.shape == long.tokens.shape == (1, 8, TEXT_WIDTH)
    assert short.mask.tolist() == [[1, 1, 1, 1, 0, 0, 0, 0]]
    assert bool(long.mask.all())
    monkeypatch.setattr(text_embeddings, "encode_texts", lambda *_: pytest.fail("encoded twice"))
    assert method.embed("ab")[0] is short


@pytest.mark.parametrize("cls", [OpenSora, OpenSoraPlan])
def test_one_load_of_the_text_encoder_serves_the_upcoming_prompts(
    cls: Any, text_folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cls, "text_tokens", 64)
    monkeypatch.setattr("baselines.video_transformer.PROMPTS_PER_LOAD", 3)
    monkeypatch.setattr(text_embeddings, "encode_texts", encode := Mock(wraps=text_embeddings.encode_texts))
    method, prompts, num_loads = cls(text_encoder=str(text_folder)), ["a", "b", "c", "d", "e"], []
    method.prepare_texts("")  # Its imports count as loading too.
    with load_times(seconds := []):
        for index, prompt in enumerate(prompts):
            with video_context("", None, {}, prompts[index:]):
                method.begin(prompt)
            num_loads.append(encode.call_count)
    assert num_loads == [1, 1, 1, 2, 2]
    assert len(seconds) == 2


@pytest.mark.parametrize("offload", [False, True])
def test_an_embedding_does_not_depend_on_the_other_texts(text_folder: Path, offload: bool) -> None:
    texts = ["a" * length for length in range(1, 20)]
    encode = partial(text_embeddings.encode_texts, text_folder, max_tokens=24, dtype="float32", device="cpu")
    together = encode(texts, offload=offload)
    assert len(together) == len(texts)
    for index in (0, 5, 18):
        (alone,) = encode([texts[index]], offload=offload)
        torch.testing.assert_close(together[index], alone, rtol=0, atol=0)


@pytest.mark.slow
def test_adapters_import_without_torch() -> None:
    modules = "baselines.opensora.method, baselines.opensora_plan.method"
    code = f"import sys, {modules}; print({{'torch', 'diffusers'}} & set(sys.modules))"
    root = REPOSITORY
    out = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True, cwd=root)
    assert out.stdout.strip() == "set()"
