"""End-to-end tests of SEINE and DynamiCrafter-XL on tiny models, and conversion of their official checkpoints."""

import math
import re
import subprocess
import sys
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from diffusers import AutoencoderKL
from huggingface_hub import constants
from torch import Tensor
from transformers import CLIPTextConfig, CLIPTextModel, CLIPTokenizer, CLIPVisionConfig, CLIPVisionModelWithProjection

from baselines.dynamicrafter_xl.method import DynamiCrafterXl
from baselines.dynamicrafter_xl.network import DynamiCrafterUNet
from baselines.dynamicrafter_xl.resampler import Resampler, encode_image
from baselines.networks import official_checkpoints
from baselines.networks.official_checkpoints import LVDM_COMPONENTS, write_seine
from baselines.seine.method import Seine
from baselines.seine.network import SeineUNet
from generators.api import InitialChunk, Request
from generators.checkpoints import group_by_network, rename_tensors
from generators.components.encoders import CLIP_MEAN, CLIP_STD
from generators.components.loading import load_text_encoder
from generators.load_times import load_times
from generators.pipelines import PipelineSettings, clip_token_ids
from generators.weights import MissingWeightsError
from generators.weights.checkpoint_conversion import find_or_convert
from tests.support.fake_cuda import real_or_simulated_gpu

SIZE = 16
FRAMES = 4
NEW_FRAMES = 5  # Frames after the first chunk: two chunks, of which the second is truncated.
WIDTHS = {"block_out_channels": (8, 16), "attention_levels": (True, False), "layers_per_block": 1, "norm_num_groups": 4}
SEINE_UNET = {**WIDTHS, "cross_attention_dim": 32, "num_attention_heads": 2, "num_frames": FRAMES}
AUTOENCODER = {
    "block_out_channels": [8, 8, 8, 8],
    "down_block_types": ["DownEncoderBlock2D"] * 4,
    "up_block_types": ["UpDecoderBlock2D"] * 4,
    "layers_per_block": 1,
    "norm_num_groups": 4,
}

pytestmark = pytest.mark.filterwarnings("ignore:__array__ implementation doesn't accept a copy:DeprecationWarning")


@pytest.fixture(scope="module")
def encoders(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with tokenizer, text_encoder, image_encoder and vae."""
    folder = tmp_path_factory.mktemp("encoders")
    torch.manual_seed(0)
    codes = [*range(33, 127), *range(161, 173), *range(174, 256)]
    letters = [chr(code) for code in codes] + [chr(256 + i) for i in range(256 - len(codes))]
    words = [*letters, *(letter + "</w>" for letter in letters), "<|startoftext|>", "<|endoftext|>"]
    vocabulary = {word: i for i, word in enumerate(words)}
    CLIPTokenizer(vocab=vocabulary, merges=[], model_max_length=77).save_pretrained(folder / "tokenizer")
    size = {"hidden_size": 32, "intermediate_size": 64, "num_attention_heads": 4, "num_hidden_layers": 2}
    ids = {"bos_token_id": 512, "eos_token_id": 513, "pad_token_id": 513}
    CLIPTextModel(CLIPTextConfig(vocab_size=514, **size, **ids)).save_pretrained(folder / "text_encoder")
    vision = CLIPVisionConfig(**size, image_size=64, patch_size=32, projection_dim=32)
    CLIPVisionModelWithProjection(vision).save_pretrained(folder / "image_encoder")
    AutoencoderKL(**AUTOENCODER).save_pretrained(folder / "vae")
    return folder


@pytest.fixture(scope="module")
def seine_weights(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("seine")
    torch.manual_seed(0)
    SeineUNet(**SEINE_UNET).save_pretrained(folder / "unet")
    return folder


@pytest.fixture(scope="module")
def dynamicrafter_weights(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("dynamicrafter")
    torch.manual_seed(0)
    DynamiCrafterUNet(**WIDTHS, cross_attention_dim=32, head_channels=4).save_pretrained(folder / "unet")
    sizes = {"width": 16, "depth": 1, "head_channels": 8, "heads": 2, "image_width": 32, "context_width": 32}
    Resampler(**sizes, num_frames=FRAMES).save_pretrained(folder / "image_projection")
    return folder


def seine(weights: Path, base: Path, **settings: Any) -> Seine:
    small = {"num_frames": FRAMES, "height": SIZE, "width": SIZE, "num_inference_steps": 2}
    return Seine(**{"weights": str(weights), "base": str(base), **small, **settings})


def dynamicrafter(weights: Path, encoders: Path, **settings: Any) -> DynamiCrafterXl:
    small = {"num_frames": FRAMES, "height": SIZE, "width": SIZE, "num_inference_steps": 3, "variant": ""}
    locations = {"weights": str(weights), "encoders": str(encoders), "vae": str(encoders / "vae")}
    return DynamiCrafterXl(**{**locations, **small, **settings})


def first_chunk() -> InitialChunk:
    noise = np.random.default_rng(0).integers(0, 256, (16, 4, 4, 3)).astype(np.uint8)
    video = noise.repeat(SIZE // 4, axis=1).repeat(SIZE // 4, axis=2)
    return InitialChunk(video, video)


def generate_video(
    method: Any, prompt: str = "a red circle", seed: int = 0, start_chunk: InitialChunk | None = None
) -> Any:
    chunks = list(
        method.generate(Request(prompt, seed, 16 + NEW_FRAMES, SIZE, SIZE, 8.0), start_chunk or first_chunk())
    )
    new = method.num_frames - method.conditioning_frames
    assert [len(chunk) for chunk in chunks] == [new] * (NEW_FRAMES // new) + [NEW_FRAMES % new] * (NEW_FRAMES % new > 0)
    return np.concatenate(chunks)


def check_contract(method: Any, second: Any) -> None:
    video = generate_video(method)
    assert video.shape == (NEW_FRAMES, SIZE, SIZE, 3)
    assert video.dtype == np.uint8
    assert video.std() > 0
    np.testing.assert_array_equal(video, generate_video(method))
    np.testing.assert_array_equal(video, generate_video(second))
    inverted = InitialChunk(255 - first_chunk().frames, 255 - first_chunk().base)
    for other in (
        generate_video(method, seed=1),
        generate_video(method, "a blue square"),
        generate_video(method, start_chunk=inverted),
    ):
        assert (video != other).any()


@pytest.mark.slow
@pytest.mark.parametrize("settings", [{}, {"sampler": "ddim"}, {"conditioning_frames": 2}, {"guidance_scale": 1.0}])
def test_seine(seine_weights: Path, encoders: Path, settings: dict[str, Any]) -> None:
    check_contract(*(seine(seine_weights, encoders, **settings) for _ in range(2)))


def test_seine_steps_default_to_those_of_the_sampler() -> None:
    assert (Seine().steps, Seine(sampler="ddim").steps, Seine(num_inference_steps=7).steps) == (250, 50, 7)
    with pytest.raises(ValueError, match="sampler"):
        Seine(sampler="euler")


def test_seine_rejects_a_frame_count_that_does_not_fit_the_model(seine_weights: Path, encoders: Path) -> None:
    with pytest.raises(ValueError, match="generates 4 frames per call, but the clip has 5"):
        generate_video(seine(seine_weights, encoders, num_frames=5))


def test_seine_masks_the_frames_to_generate(seine_weights: Path, encoders: Path) -> None:
    model = seine(seine_weights, encoders)
    mask, masked_latents = model._build_condition(first_chunk().frames[-1:], torch.Generator().manual_seed(0))
    assert mask[0, 0].amax(dim=(1, 2)).tolist() == [0, 1, 1, 1]
    assert masked_latents.shape == (1, 4, FRAMES, SIZE // 8, SIZE // 8)
    assert not torch.allclose(masked_latents[:, :, 0], masked_latents[:, :, 1], atol=0.1)


@pytest.mark.slow
@pytest.mark.parametrize("settings", [{}, {"guidance_scale": 1.0, "eta": 0.0}])
def test_dynamicrafter(dynamicrafter_weights: Path, encoders: Path, settings: dict[str, Any]) -> None:
    check_contract(*(dynamicrafter(dynamicrafter_weights, encoders, **settings) for _ in range(2)))


@pytest.mark.slow
def test_dynamicrafter_settings_change_the_video(dynamicrafter_weights: Path, encoders: Path) -> None:
    reference = generate_video(dynamicrafter(dynamicrafter_weights, encoders))
    for change in [
        {"fps": 5},
        {"eta": 0.0},
        {"guidance_rescale": 0.0},
        {"terminal_scale": 1.0},
        {"negative_prompt": "x"},
        {"text_fill": "tokenizer"},
    ]:
        assert (reference != generate_video(dynamicrafter(dynamicrafter_weights, encoders, **change))).any(), change


@pytest.mark.slow
def test_pad_modes_differ_from_the_second_chunk_on(
    dynamicrafter_weights: Path, encoders: Path, seine_weights: Path
) -> None:
    wide = {"width": 2 * SIZE}
    for once, every in [
        (seine(seine_weights, encoders, **wide), seine(seine_weights, encoders, **wide, pad="every_chunk")),
        (
            dynamicrafter(dynamicrafter_weights, encoders, **wide),
            dynamicrafter(dynamicrafter_weights, encoders, **wide, pad="every_chunk"),
        ),
    ]:
        padded_once, padded_every_chunk = generate_video(once), generate_video(every)
        np.testing.assert_array_equal(padded_once[:3], padded_every_chunk[:3])
        assert (padded_once[3:] != padded_every_chunk[3:]).any()


def test_encoders_match_transformers(encoders: Path) -> None:
    tower = CLIPVisionModelWithProjection.from_pretrained(encoders / "image_encoder")
    pixels = torch.rand(1, 3, 64, 64) * 2 - 1  # the size of the tower: no resizing
    mean, deviation = (torch.tensor(values).view(3, 1, 1) for values in (CLIP_MEAN, CLIP_STD))
    expected = tower(((pixels + 1) / 2 - mean) / deviation).last_hidden_state
    torch.testing.assert_close(encode_image(tower, pixels), expected)
    text_tower = CLIPTextModel.from_pretrained(encoders / "text_encoder")
    tokens = CLIPTokenizer.from_pretrained(encoders / "tokenizer")(
        ["a dog", ""], padding="max_length", max_length=77, return_tensors="pt"
    )
    states = text_tower(tokens.input_ids, output_hidden_states=True)
    encode = load_text_encoder([encoders], PipelineSettings())
    last, skipped = (encode(["a dog", ""], penultimate=skip) for skip in (False, True))
    torch.testing.assert_close(last, states.last_hidden_state)
    torch.testing.assert_close(skipped, text_tower.final_layer_norm(states.hidden_states[1]))


def test_the_text_encoder_is_loaded_once_and_waits_on_the_cpu(encoders: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    loaded = []

    def load(*arguments: Any) -> Any:
        loaded.append(load_text_encoder(*arguments))
        return loaded[-1]

    monkeypatch.setattr("generators.components.loading.load_text_encoder", load)
    method = Seine(base=str(encoders), device="cuda")
    with real_or_simulated_gpu(), load_times(seconds := []):
        embeddings = [method.encode_prompt(prompt) for prompt in ("a dog", "a cat")]
    assert [embedding.device.type for embedding in embeddings] == ["cuda", "cuda"]
    assert [encoder.model.device.type for encoder in loaded] == ["cpu"]
    assert len(seconds) == 1


def test_short_prompts_are_padded_with_zero_or_the_pad_token(encoders: Path) -> None:
    tokenizer = CLIPTokenizer.from_pretrained(encoders / "tokenizer")
    texts = ["a dog", "", "a dog " * 40]
    zero, tokenizer_fill = (clip_token_ids(tokenizer, texts, fill) for fill in ("zero", "tokenizer"))
    lengths = [len(tokenizer(text).input_ids) for text in texts[:2]]
    for text, length in enumerate(lengths):
        assert torch.equal(zero[text, :length], tokenizer_fill[text, :length])
        assert zero[text, length - 1] == tokenizer.eos_token_id
        assert not zero[text, length:].any()
        assert set(tokenizer_fill[text, length:].tolist()) == {tokenizer.pad_token_id}
    assert torch.equal(zero[2], tokenizer_fill[2])
    encode = load_text_encoder([encoders], PipelineSettings())
    vectors = [encode(["a dog"], fill, penultimate=True) for fill in ("zero", "tokenizer")]
    assert torch.equal(vectors[0][:, : lengths[0]], vectors[1][:, : lengths[0]])  # The text encoder is causal.
    assert not torch.equal(*vectors)


@pytest.mark.slow
def test_half_precision_runs(dynamicrafter_weights: Path, encoders: Path, seine_weights: Path) -> None:
    assert generate_video(seine(seine_weights, encoders, dtype="bfloat16")).std() > 0
    assert generate_video(dynamicrafter(dynamicrafter_weights, encoders, dtype="bfloat16")).std() > 0


def test_default_chunk_length_and_resolution() -> None:
    xl, masked = DynamiCrafterXl(), Seine()
    for model in (xl, masked):
        assert (model.num_frames, model.conditioning_frames) == (16, 1)
        assert math.ceil(224 / (model.num_frames - model.conditioning_frames)) == 15  # calls for the paper's 240 frames
    assert (xl.height, xl.width, masked.height, masked.width) == (576, 1024, 512, 512)


@pytest.mark.slow
def test_adapters_import_without_torch() -> None:
    modules = "baselines.seine.method, baselines.dynamicrafter_xl.method"
    code = f"import sys, {modules}; print({{'torch', 'diffusers'}} & set(sys.modules))"
    run = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert run.stdout.strip() == "set()"


def test_missing_weights_are_reported(tmp_path: Path, encoders: Path) -> None:
    with pytest.raises(MissingWeightsError, match=r"neither unet/config\.json nor seine\.pt"):
        generate_video(seine(tmp_path, encoders))


@pytest.mark.slow
def test_seine_file_is_converted_once(
    tmp_path: Path, seine_weights: Path, encoders: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(constants, "HF_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(official_checkpoints, "SeineUNet", partial(SeineUNet, **SEINE_UNET))
    network = SeineUNet.from_pretrained(seine_weights / "unet")
    official = {key.removeprefix("unet."): tensor for key, tensor in network.state_dict().items()}
    torch.save({"ema": official}, tmp_path / "seine.pt")
    np.testing.assert_array_equal(
        generate_video(seine(tmp_path, encoders)), generate_video(seine(seine_weights, encoders))
    )

    def fail_if_called(checkpoint: Path, folder: Path) -> None:
        raise AssertionError("converted twice")

    folder = find_or_convert(tmp_path, "unet", ("seine.pt",), fail_if_called, "")
    assert find_or_convert(tmp_path / "seine.pt", "unet", (), fail_if_called, "") == folder
    assert list((tmp_path / "cache" / "longvideo-bench").glob("[!.]*")) == [folder]


class CodeOnUnpickle:
    """An object that runs code when it is unpickled without `weights_only`."""

    def __reduce__(self) -> tuple[Any, tuple[str]]:
        return (print, ("ran",))


@pytest.mark.parametrize("content", [{"ema": CodeOnUnpickle()}, {"model": {}}])
def test_invalid_checkpoint_runs_no_code_and_leaves_no_cache_entry(
    tmp_path: Path, content: Any, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(constants, "HF_HOME", str(tmp_path / "cache"))
    torch.save(content, tmp_path / "seine.pt")
    with pytest.raises(MissingWeightsError, match=r"seine\.pt"):
        find_or_convert(tmp_path, "unet", ("seine.pt",), write_seine, "")
    assert capsys.readouterr().out == ""
    assert list((tmp_path / "cache" / "longvideo-bench").glob("[!.]*")) == []


def test_lvdm_checkpoints_are_split_by_network() -> None:
    tensor = torch.zeros(1)
    keys = ["model.diffusion_model.out.0.bias", "first_stage_model.a.b", "image_proj_model.c", "embedder.d", "betas"]
    parts = group_by_network(
        rename_tensors(dict.fromkeys([*keys, "cond_stage_model.e"], tensor), LVDM_COMPONENTS, "lvdm")
    )
    assert {prefix: list(part) for prefix, part in parts.items()} == {
        "unet": ["out.0.bias"],
        "vae": ["a.b"],
        "image_projection": ["c"],
    }
    with pytest.raises(ValueError, match=r"adapter\.weight"):
        rename_tensors({"adapter.weight": tensor}, LVDM_COMPONENTS, "lvdm")


def ldm_name(key: str) -> str:
    """Convert a key of diffusers' autoencoder to its name in a latent-diffusion checkpoint."""
    key = re.sub(r"down_blocks\.(\d)\.resnets", r"down.\1.block", key)
    key = re.sub(r"down_blocks\.(\d)\.downsamplers\.0", r"down.\1.downsample", key)
    key = re.sub(r"up_blocks\.(\d)\.resnets", lambda match: f"up.{3 - int(match[1])}.block", key)
    key = re.sub(r"up_blocks\.(\d)\.upsamplers\.0", lambda match: f"up.{3 - int(match[1])}.upsample", key)
    key = re.sub(r"mid_block\.resnets\.(\d)", lambda match: f"mid.block_{int(match[1]) + 1}", key)
    key = key.replace("mid_block.attentions.0", "mid.attn_1").replace("conv_norm_out", "norm_out")
    for diffusers_name, ldm in [
        ("to_q", "q"),
        ("to_k", "k"),
        ("to_v", "v"),
        ("to_out.0", "proj_out"),
        ("group_norm", "norm"),
    ]:
        key = key.replace(f"attn_1.{diffusers_name}.", f"attn_1.{ldm}.")
    return key.replace("conv_shortcut", "nin_shortcut")


def test_deepspeed_file_of_dynamicrafter_is_converted(
    tmp_path: Path, dynamicrafter_weights: Path, encoders: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    vae = AutoencoderKL.from_pretrained(encoders / "vae")

    def to_ldm_shape(key: str, tensor: Tensor) -> Tensor:
        return tensor[..., None, None] if "attentions" in key and tensor.ndim == 2 else tensor

    first_stage = {ldm_name(key): to_ldm_shape(key, tensor) for key, tensor in vae.state_dict().items()}
    state = {f"_forward_module.first_stage_model.{key}": tensor for key, tensor in first_stage.items()}
    torch.save({"module": state}, tmp_path / "model.ckpt")
    monkeypatch.setattr(official_checkpoints, "AUTOENCODER_CONFIG", AUTOENCODER)
    loaded = official_checkpoints.read_lvdm(tmp_path / "model.ckpt")["vae"]
    assert all(torch.equal(loaded[key], tensor) for key, tensor in vae.state_dict().items())
