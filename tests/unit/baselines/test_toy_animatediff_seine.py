"""The toy AnimateDiff, SparseCtrl and SEINE: their initialization for training, and their bundled weights."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from diffusers import MotionAdapter, UNet2DConditionModel
from diffusers.models.unets.unet_motion_model import AnimateDiffTransformer3D

from baselines.animatediff import training as animatediff_training
from baselines.freenoise.animatediff import FreeNoiseAnimateDiff
from baselines.seine import training as seine_training
from baselines.seine.method import Seine
from baselines.seine.network import SeineUNet
from baselines.sparsectrl import training as sparsectrl_training
from baselines.sparsectrl.method import SparseCtrl
from bench.config.profile import load_profile
from generators.api import Frames, InitialChunk, Request
from generators.frames import resize
from generators.mini.denoiser_training import WEIGHTS_DIR
from generators.mini.grammar import parse
from generators.mini.latent_dataset import LatentDataset
from generators.mini.renderer import Clip
from generators.training import StepRandom

CIRCLE, SQUARE = "a red circle bouncing up and down on grass", "a blue square spinning on sand"
METHODS = {"sparsectrl": SparseCtrl, "seine": Seine, "freenoise_animatediff": FreeNoiseAnimateDiff}

# diffusers 0.42 hands torch tensors to numpy in its schedulers
pytestmark = [
    pytest.mark.filterwarnings("ignore:__array__ implementation doesn't accept a copy:DeprecationWarning"),
]


@pytest.fixture(autouse=True)
def small_dataset(monkeypatch: pytest.MonkeyPatch) -> None:
    """Replace the dataset, which takes minutes to encode, with two random clips."""
    generator = torch.Generator().manual_seed(0)
    clips, embeddings, stills = (
        torch.randn(shape, generator=generator).half() for shape in [(2, 25, 4, 8, 8), (2, 5, 96), (2, 4, 8, 8)]
    )
    small = LatentDataset(clips, [CIRCLE, SQUARE], embeddings, stills, [CIRCLE, SQUARE], 1.0)
    monkeypatch.setattr("generators.mini.denoiser_training.load_latent_dataset", lambda *_: small)


@pytest.fixture(scope="module")
def image_network() -> Any:
    return UNet2DConditionModel.from_pretrained(WEIGHTS_DIR / "text_to_image" / "unet", torch_dtype=torch.float32)


def trainable_names(network: torch.nn.Module) -> set[str]:
    return {name for name, parameter in network.named_parameters() if parameter.requires_grad}


def names_with_gradients(task: Any, network: Any) -> set[str]:
    """Return the names of the parameters that receive a gradient in a training step."""
    loss, _ = task.loss(network, StepRandom.of("test", 0))
    assert loss.isfinite()
    loss.backward()
    return {name for name, parameter in network.named_parameters() if parameter.grad is not None}


def test_motion_modules_start_as_identity_and_are_the_only_trained_part(image_network: Any, tmp_path: Path) -> None:
    task = animatediff_training.AnimateDiffTask()
    network = task.build()
    noisy, context = torch.randn(1, 4, 16, 8, 8), torch.randn(1, 32, 96)
    with torch.no_grad():
        clip = network(noisy, torch.tensor([500]), context.repeat(16, 1, 1)).sample
        frame = image_network(noisy[:, :, 7], torch.tensor([500]), context).sample
    torch.testing.assert_close(clip[:, :, 7], frame, atol=1e-4, rtol=1e-4)
    assert names_with_gradients(task, network) == trainable_names(network)
    assert all(".motion_modules." in name for name in trainable_names(network))
    task.export(network, tmp_path)
    saved = MotionAdapter.from_pretrained(tmp_path / "motion_adapter", torch_dtype=torch.float32).state_dict()
    assert {name for name in saved if not name.endswith(".pe")} == trainable_names(network)


def test_sparse_encoder_starts_without_effect_and_is_the_only_trained_part() -> None:
    task = sparsectrl_training.SparseCtrlTask()
    network: Any = task.build()
    assert {name.partition(".")[0] for name in trainable_names(network)} == {"encoder"}
    noisy, context, times = torch.randn(1, 4, 16, 8, 8), torch.randn(16, 32, 96), torch.tensor([500])
    condition, mask = sparsectrl_training.build_sparse_condition(noisy, torch.tensor([4]))
    assert mask[0, 0, :, 0, 0].tolist() == [1] * 4 + [0] * 12
    assert torch.equal(condition[:, :, :4], noisy[:, :, :4])
    assert not condition[:, :, 4:].any()
    with torch.no_grad():
        skips, middle = network["encoder"](
            noisy, times, context, controlnet_cond=condition, conditioning_mask=mask, return_dict=False
        )
    assert not any(residual.any() for residual in (*skips, middle))
    assert all(name.startswith("encoder.") for name in names_with_gradients(task, network))


def test_seine_starts_as_the_image_model_and_receives_mask_and_gray_frames(image_network: Any) -> None:
    task = seine_training.SeineTask()
    network: Any = task.build()
    state = {name.removeprefix("unet."): tensor for name, tensor in network.state_dict().items()}
    copied = [
        torch.equal(state[name].flatten(), tensor.flatten())
        for name, tensor in image_network.state_dict().items()
        if name != "conv_in.weight"
    ]
    assert all(copied)
    assert len(copied) == len(image_network.state_dict()) - 1
    assert not state["conv_in.weight"][:, 4:].any()
    inputs: list[torch.Tensor] = []

    def recording_network(clip: torch.Tensor, times: torch.Tensor, text: torch.Tensor) -> torch.Tensor:
        inputs.append(clip)
        predicted: torch.Tensor = network(clip, times, text)
        return predicted

    loss, _ = task.loss(recording_network, StepRandom.of("test", 1))
    assert loss.isfinite()
    for clip in inputs[0]:
        mask, masked_latents = clip[4, :, 0, 0], clip[5:]
        count = int((mask == 0).sum())
        assert mask.tolist() == [0] * count + [1] * (16 - count)
        assert 1 <= count <= seine_training.MAX_CONDITIONING_FRAMES
        torch.testing.assert_close(masked_latents[:, count:], task.gray_latent[:, None].expand(-1, 16 - count, -1, -1))
        assert not torch.allclose(masked_latents[:, count - 1], task.gray_latent)


def test_distribution_of_conditioning_frame_counts() -> None:
    counts = seine_training.sample_conditioning_counts(np.random.default_rng(0), 4000)
    assert set(counts.tolist()) == {1, 2, 3, 4, 5}
    assert (counts == 1).mean() == pytest.approx(0.6, abs=0.03)


def test_bundled_weights_are_small_and_match_the_training_configurations() -> None:
    for folder, config, megabytes in [
        ("motion_adapter", animatediff_training.CONFIG, 1.6),
        ("sparsectrl", sparsectrl_training.CONFIG, 1.6),
        ("seine/unet", seine_training.CONFIG, 2.6),
    ]:
        bundled = json.loads((WEIGHTS_DIR / folder / "config.json").read_text(encoding="utf-8"))
        for name, value in config.items():
            assert bundled[name] == (list(value) if isinstance(value, tuple) else value), (folder, name)
        (file,) = (WEIGHTS_DIR / folder).glob("*.safetensors")
        assert file.stat().st_size < megabytes * 1e6
    assert SeineUNet.from_pretrained(WEIGHTS_DIR / "seine" / "unet").num_frames == 16


def build_method(name: str, **changes: object) -> Any:
    settings: dict[str, Any] = {**load_profile("mini").methods[name], **changes}
    return METHODS[name](**settings)


def render_first_chunk(prompt: str, size: int = 64) -> InitialChunk:
    frames = resize(Clip(parse(prompt), 3).render_at(np.arange(16)), size, size)
    return InitialChunk(frames, frames)


def generate_chunks(method: Any, prompt: str, start_chunk: InitialChunk, num_frames: int = 24) -> list[Frames]:
    return list(method.generate(Request(prompt, 0, num_frames, *start_chunk.frames.shape[1:3], 10.0), start_chunk))


def distance(first: Frames, other: Frames) -> float:
    return float(np.abs(first.astype(float) - other).mean())


@pytest.mark.slow
@pytest.mark.parametrize(("name", "new"), [("sparsectrl", 12), ("seine", 15)])
def test_first_chunk_is_continued(name: str, new: int) -> None:
    method = build_method(name)
    circle, square = render_first_chunk(CIRCLE), render_first_chunk(SQUARE)
    chunks = generate_chunks(method, CIRCLE, circle, num_frames=16 + new + 3)
    assert [len(chunk) for chunk in chunks] == [new, 3]
    assert distance(chunks[0][0], circle.frames[-1]) < distance(chunks[0][0], square.frames[-1]) / 2


@pytest.mark.slow
@pytest.mark.parametrize(("name", "num_conditioning"), [("sparsectrl", 4), ("seine", 1)])
def test_only_the_conditioning_frames_are_read(name: str, num_conditioning: int) -> None:
    method = build_method(name, num_inference_steps=2)
    assert method.conditioning_frames == num_conditioning
    start_chunk = render_first_chunk(CIRCLE, size=32)
    (reference,) = generate_chunks(method, CIRCLE, start_chunk)
    for offset in (num_conditioning, num_conditioning + 1):
        frames = start_chunk.frames.copy()
        frames[-offset] = 255 - frames[-offset]
        (changed,) = generate_chunks(method, CIRCLE, InitialChunk(frames, frames))
        assert (reference != changed).any() == (offset == num_conditioning)


@pytest.mark.slow
@pytest.mark.parametrize("name", METHODS)
def test_prompt_affects_the_video(name: str) -> None:
    method = build_method(name, num_inference_steps=2)
    start_chunk = render_first_chunk(CIRCLE, size=32)
    circle_video, square_video = (
        np.concatenate(generate_chunks(method, prompt, start_chunk)) for prompt in (CIRCLE, SQUARE)
    )
    assert (circle_video != square_video).any()


@pytest.mark.slow
def test_freenoise_generates_the_background_of_the_prompt() -> None:
    method = build_method("freenoise_animatediff", num_inference_steps=6)
    means = [
        generate_chunks(method, f"a red circle spinning {background}", render_first_chunk(CIRCLE))[0][:, :12].mean(
            axis=(0, 1, 2)
        )
        for background in ("on grass", "at sea")
    ]
    assert means[0][1] > means[0][2]  # grass is greener than blue
    assert means[1][2] > means[1][1]  # the sea is bluer than green


@pytest.mark.slow
@pytest.mark.parametrize("per_frame_norm", [False, True])
@pytest.mark.parametrize("name", ["sparsectrl", "freenoise_animatediff"])
def test_per_frame_norm_reaches_every_motion_module(name: str, per_frame_norm: bool) -> None:
    pipeline = METHODS[name](**load_profile("mini").methods[name], per_frame_norm=per_frame_norm)._pipeline
    for network in [pipeline.unet, *([pipeline.controlnet] if name == "sparsectrl" else [])]:
        norms = [module.norm for module in network.modules() if isinstance(module, AnimateDiffTransformer3D)]
        assert norms
        for norm in norms:
            video = torch.randn(2, norm.num_channels, 3, 4, 4, generator=torch.Generator().manual_seed(0))
            is_independent = torch.allclose(norm(video)[:, :, :1], norm(video[:, :, :1]), atol=1e-5)
            assert is_independent == per_frame_norm
