"""The training tasks of OpenSora and OpenSoraPlan: model inputs, training of all parameters, and export."""

import math
import shutil
import zlib
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from diffusers import AutoencoderKL
from torch import Tensor, nn

from baselines.networks import toy_t5
from baselines.networks.text_embeddings import encode_texts
from baselines.opensora import training as opensora_training
from baselines.opensora.continuation import load_opensora_vae
from baselines.opensora.method import OpenSora
from baselines.opensora_plan import training as opensora_plan_training
from baselines.opensora_plan.continuation import load_causal_vae
from baselines.opensora_plan.method import OpenSoraPlan
from baselines.opensora_plan.vae import CausalVAE, CausalVAEConfig
from baselines.train import TASKS
from generators.api import InitialChunk, Request
from generators.checkpoints import CheckpointError, read_tensors
from generators.frames import to_tensor
from generators.mini.denoiser_training import WEIGHTS_DIR
from generators.mini.grammar import caption, random_scene
from generators.mini.latent_dataset import SHARED_VAE, LatentDataset
from generators.mini.rendered_dataset import RenderedDataset, dataset_clip
from generators.training import StepRandom, save_half_precision
from tests.support.training import run_training

PLAN_CHANNELS = opensora_plan_training.CONFIG["in_channels"]

TRANSFORMERS = ["opensora", "opensora_plan"]

pytestmark = pytest.mark.filterwarnings("ignore:__array__ implementation doesn't accept a copy:DeprecationWarning")


def render_clips(count: int, frames: int) -> Tensor:
    """Render uint8 clips [count, frames, 64, 64, 3] from the test split."""
    clips = [dataset_clip(number, "test") for number in range(count)]
    return torch.stack([torch.as_tensor(clip.render_at(begin + np.arange(frames))) for clip, _, begin in clips])


@pytest.fixture(autouse=True)
def random_datasets(monkeypatch: pytest.MonkeyPatch) -> None:
    """Replace the encoded datasets, which are not part of the repository, with noise."""
    noise = torch.Generator().manual_seed(0)

    def randn(*shape: int) -> Tensor:
        return torch.randn(shape, generator=noise).half()

    texts = ["a red circle on grass"] * 30
    library = LatentDataset(randn(30, 51, 4, 8, 8), texts, randn(30, 11, 96), randn(30, 4, 8, 8), texts, 0.5)
    latents = {
        "stills": randn(30, PLAN_CHANNELS, 1, 8, 8), "chunks": randn(4, PLAN_CHANNELS, 13, 8, 8),
        "masked": randn(4, PLAN_CHANNELS, 13, 8, 8),
        "grey_still": randn(1, PLAN_CHANNELS, 1, 8, 8), "grey_chunk": randn(1, PLAN_CHANNELS, 13, 8, 8),
    }  # fmt: skip
    rendered = RenderedDataset(render_clips(4, 51), texts, render_clips(4, 1)[:, 0], texts)
    monkeypatch.setattr(opensora_training, "load_latent_dataset", lambda *_: library)
    monkeypatch.setattr(opensora_plan_training, "load_rendered_dataset", lambda cache: rendered)
    monkeypatch.setattr(
        opensora_plan_training, "load_latents", lambda cache, weights: (latents, dict.fromkeys(latents, texts))
    )


class RecordingTransformer(nn.Module):
    """A fake transformer that predicts zero and records its inputs."""

    def __init__(self, like: nn.Module) -> None:
        super().__init__()
        self.y_embedder = getattr(like, "y_embedder", None)
        self.channels = like.config.in_channels
        self.arguments: tuple[Tensor, ...] = ()
        self.x_mask = torch.zeros(0)

    def forward(self, *arguments: Tensor, x_mask: Tensor | None = None) -> Tensor:
        self.arguments = arguments
        if x_mask is not None:
            self.x_mask = x_mask
        return torch.zeros_like(arguments[0][:, : self.channels])


def record_step(task: Any, step: int) -> tuple[RecordingTransformer, StepRandom]:
    """Run one training step, and return the recorded inputs and a fresh copy of the step's random state."""
    network = task.build()
    recorder = RecordingTransformer(network["transformer"])
    with torch.no_grad():
        task.loss(nn.ModuleDict({"transformer": recorder, "text": network["text"]}), StepRandom.of(task.name, step))
    return recorder, StepRandom.of(task.name, step)


@pytest.mark.slow
def test_conditioning_latents_are_not_noised() -> None:
    task = opensora_training.OpenSoraTask()
    kinds = set()
    for step in range(task.still_steps, task.still_steps + 8):
        recorder, random = record_step(task, step)
        noisy, active = recorder.arguments[0], recorder.x_mask
        clean = task.latents["chunks"][random.scenes.integers(30, size=task.recipe.batch)]
        same = (noisy == clean).flatten(3).all(-1).all(1)
        assert torch.equal(same, ~active)
        kinds |= set((~active).sum(1).tolist())
    assert kinds == {0, 1, 5}


def test_still_images_have_no_conditioning_frames() -> None:
    task = opensora_training.OpenSoraTask()
    recorder, _ = record_step(task, 0)
    assert recorder.arguments[0].shape == (task.recipe.batch * task.stills_per_chunk, 4, 1, 8, 8)
    assert bool(recorder.x_mask.all())


def test_opensora_plan_receives_the_masked_video_and_the_folded_mask() -> None:
    task = opensora_plan_training.OpenSoraPlanTask()
    recorder, random = record_step(task, task.still_steps)
    _, masked, mask = torch.split(recorder.arguments[0], [PLAN_CHANNELS, PLAN_CHANNELS, 4], dim=1)
    rows = random.scenes.integers(len(task.latents["chunks"]), size=task.recipe.batch)
    is_conditioned = mask.flatten(1).amin(1) == 0
    assert 0 < is_conditioned.sum() < len(is_conditioned)
    assert torch.equal(masked[is_conditioned], task.latents["masked"][rows][is_conditioned].float())
    assert torch.equal(masked[~is_conditioned], task.latents["grey_chunk"].float().expand_as(masked)[~is_conditioned])
    assert (mask[is_conditioned][0] == 0).sum() == 4 * 8 * 8  # four planes, all in the first of the four channels
    assert bool((mask[is_conditioned][0, 0, :4] == 0).all())


@pytest.mark.slow
@pytest.mark.parametrize("name", TRANSFORMERS)
def test_loss_is_deterministic_per_step(name: str) -> None:
    task = TASKS[name]()
    network = task.build()
    losses = [task.loss(network, StepRandom.of(name, step))[0].item() for step in (0, 0, 1)]
    assert losses[0] == losses[1] != losses[2]


def train_and_list_unchanged(name: str, folder: Path, **recipe: int) -> list[str]:
    """Train a task for a few steps, export it, and return the names of the tensors that did not change."""
    task: Any = TASKS[name]()
    task.recipe = replace(task.recipe, **recipe)
    if name in TRANSFORMERS:
        task.still_steps = 2
    torch.manual_seed(zlib.crc32(name.encode()))
    initial = task.build().state_dict()
    after = run_training(task, folder / "cache", folder).state_dict()
    return [key for key, tensor in after.items() if torch.equal(tensor, initial[key].to(tensor))]


@pytest.mark.slow
@pytest.mark.parametrize("name", TRANSFORMERS)
def test_every_part_is_trained_and_exported(name: str, tmp_path: Path) -> None:
    fixed = {"transformer.rope.freqs", "transformer.y_embedder.y_embedding"} if name == "opensora" else set()
    assert set(train_and_list_unchanged(name, tmp_path, steps=5, batch=2)) == fixed
    text = str(tmp_path / name / "text_encoder")
    exact: dict[str, Any] = {"text_encoder": text, "dtype": "float32", "text_dtype": "float32"}
    adapter = build_opensora(tmp_path, exact) if name == "opensora" else build_opensora_plan(tmp_path / name, exact)
    gray = np.full((16, 32, 32, 3), 128, np.uint8)
    video = np.concatenate(
        list(adapter.generate(Request("a red circle", 0, 18, 32, 32, 10.0), InitialChunk(gray, gray)))
    )
    assert video.std() > 0


def build_opensora(folder: Path, settings: dict[str, Any]) -> OpenSora:
    """Build OpenSora from a newly exported transformer and the bundled autoencoders."""
    return OpenSora(
        weights=str(folder / "opensora" / "transformer"), vae="mini:opensora/vae", frame_vae="mini:text_to_video/vae",
        num_frames=34, num_inference_steps=1, **settings,
    )  # fmt: skip


def build_opensora_plan(folder: Path, settings: dict[str, Any]) -> OpenSoraPlan:
    """Build OpenSoraPlan from a newly exported transformer and the bundled autoencoder."""
    (folder / "vae").symlink_to(WEIGHTS_DIR / "opensora_plan" / "vae")
    return OpenSoraPlan(
        weights=str(folder), transformer="transformer", num_frames=5, height=0, width=0, num_inference_steps=4,
        max_text_tokens=toy_t5.T5_TOKENS, **settings,
    )  # fmt: skip


@pytest.mark.slow
def test_the_temporal_autoencoder_is_trained_and_exported(tmp_path: Path) -> None:
    (tmp_path / SHARED_VAE).parent.mkdir()
    (tmp_path / SHARED_VAE).symlink_to(WEIGHTS_DIR / SHARED_VAE)
    assert train_and_list_unchanged("opensora_vae", tmp_path, steps=3, batch=2) == []
    vae = load_opensora_vae(tmp_path / "opensora" / "vae", "cpu", torch.float32, tmp_path / SHARED_VAE)
    clips = opensora_training.OpenSoraVaeTask().library.clips
    latents = vae.compress(clips[:, :17].float().transpose(1, 2))
    channel_std, channel_mean = torch.std_mean(latents, dim=(0, 2, 3, 4))
    torch.testing.assert_close(channel_std, torch.ones(4), atol=0.01, rtol=0)
    torch.testing.assert_close(channel_mean, torch.zeros(4), atol=0.01, rtol=0)


def test_the_causal_autoencoder_ignores_only_the_tensors_of_the_training_loss(tmp_path: Path) -> None:
    shutil.copy(WEIGHTS_DIR / "opensora_plan/vae/config.json", tmp_path)
    tensors = read_tensors(WEIGHTS_DIR / "opensora_plan/vae") | {"loss.logvar": torch.zeros(())}
    torch.save({"state_dict": tensors}, tmp_path / "checkpoint.ckpt")
    load_causal_vae(tmp_path, "cpu", torch.float32)
    torch.save({"state_dict": tensors | {"other.weight": torch.zeros(())}}, tmp_path / "checkpoint.ckpt")
    with pytest.raises(CheckpointError, match=r"1 extra: other\.weight"):
        load_causal_vae(tmp_path, "cpu", torch.float32)


@pytest.mark.slow
def test_the_causal_autoencoder_is_trained_and_exported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(opensora_plan_training.OpenSoraPlanVaeTask, "batch_shapes", ((1, 2), (5, 1)))
    monkeypatch.setattr(opensora_plan_training.OpenSoraPlanVaeTask, "shape_probabilities", (0.5, 0.5))
    monkeypatch.setattr(opensora_plan_training.OpenSoraPlanVaeTask, "calibration_clips", 4)
    assert train_and_list_unchanged("opensora_plan_vae", tmp_path, steps=3) == []
    vae = load_causal_vae(tmp_path / "opensora_plan" / "vae", "cpu", torch.float32)
    video = to_tensor(render_clips(4, 9)).transpose(1, 2)
    latents = vae.encode(video)[0] * vae.config.scaling_factor
    assert latents.shape == (4, PLAN_CHANNELS, 3, 8, 8)
    assert 0.7 < latents.std() < 1.4


def test_causal_autoencoder_starts_as_the_image_autoencoder() -> None:
    """A single frame gets the image autoencoder's scaled posterior, and each latent depends on its last frame only."""
    image = AutoencoderKL.from_pretrained(WEIGHTS_DIR / SHARED_VAE, torch_dtype=torch.float32).eval()
    factor = image.config.scaling_factor
    causal = CausalVAE(CausalVAEConfig.from_json(opensora_plan_training.VAE_CONFIG)).eval()
    opensora_plan_training.init_from_image_vae(causal, image.state_dict(), factor)
    frames = to_tensor(render_clips(2, 5))
    with torch.no_grad():
        posterior = image.encode(frames[:, 0]).latent_dist
        mean, log_variance = causal.encode(frames[:, :1].transpose(1, 2))
        torch.testing.assert_close(mean[:, :4, 0], posterior.mean * factor, atol=1e-4, rtol=1e-4)
        clamped = [x.clamp(min=-20) for x in (log_variance[:, :4, 0], posterior.logvar + 2 * math.log(factor))]
        torch.testing.assert_close(*clamped, atol=1e-3, rtol=1e-3)
        changed = frames.clone()
        changed[:, 1:4] = -changed[:, 1:4]
        torch.testing.assert_close(*(causal.encode(x.transpose(1, 2))[0] for x in (frames, changed)))
        decoded = causal.decode(mean)[:, :, 0]
    assert 10 * torch.log10(4 / (decoded - frames[:, 0]).square().mean()) > 22


@pytest.mark.slow
def test_bundled_autoencoders_reconstruct_unseen_clips() -> None:
    """The PSNR thresholds are well above the PSNR of a blurred frame."""
    video = to_tensor(render_clips(4, 17)).transpose(1, 2)
    frame_vae = WEIGHTS_DIR / SHARED_VAE
    sora = load_opensora_vae(WEIGHTS_DIR / "opensora" / "vae", "cpu", torch.float32, frame_vae)
    plan = load_causal_vae(WEIGHTS_DIR / "opensora_plan" / "vae", "cpu", torch.float32)
    for reconstruction, min_psnr in (
        (sora.decode(sora.encode(video), 17), 22.0),
        (plan.decode(plan.encode(video)[0]), 26.0),
    ):
        assert 10 * torch.log10(4 / (reconstruction - video).square().mean()) > min_psnr


@pytest.mark.slow
def test_latents_are_encoded_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    rendered = RenderedDataset(render_clips(2, 51), ["a", "b"], render_clips(3, 1)[:, 0], ["c", "d", "e"])
    monkeypatch.setattr(opensora_plan_training, "load_rendered_dataset", lambda cache: rendered)
    monkeypatch.setattr(opensora_plan_training, "load_captions", lambda cache, kind, count: [kind])
    latents, texts = opensora_plan_training.load_latents(tmp_path, WEIGHTS_DIR)
    assert {name: tuple(value.shape) for name, value in latents.items()} == {
        "stills": (3, PLAN_CHANNELS, 1, 8, 8), "chunks": (2, PLAN_CHANNELS, 13, 8, 8),
        "masked": (2, PLAN_CHANNELS, 13, 8, 8),
        "grey_still": (1, PLAN_CHANNELS, 1, 8, 8), "grey_chunk": (1, PLAN_CHANNELS, 13, 8, 8),
    }  # fmt: skip
    assert texts == {"stills": ["still"], "chunks": ["clip"]}
    monkeypatch.setattr(opensora_plan_training, "load_causal_vae", lambda *_: pytest.fail("encoded again"))
    assert torch.equal(opensora_plan_training.load_latents(tmp_path, WEIGHTS_DIR)[0]["masked"], latents["masked"])
    other = tmp_path / "weights" / "opensora_plan" / "vae"
    other.mkdir(parents=True)
    (other / "model.safetensors").write_bytes(b"trained anew")
    with pytest.raises(pytest.fail.Exception, match="encoded again"):
        opensora_plan_training.load_latents(tmp_path, tmp_path / "weights")


@pytest.mark.slow
def test_every_caption_fits_the_text_encoder(tmp_path: Path) -> None:
    tokenizer, rng = toy_t5.build_t5_tokenizer(), np.random.default_rng(0)
    longest = 0
    for _ in range(2000):
        token_ids = tokenizer(caption(random_scene(rng, two_object_rate=1.0))).input_ids
        assert tokenizer.unk_token_id not in token_ids
        longest = max(longest, len(token_ids))
    assert longest == toy_t5.T5_TOKENS
    assert max(tokenizer.get_vocab().values()) < toy_t5.build_t5_encoder().config.vocab_size
    encoder = toy_t5.build_t5_encoder()
    tokens, mask = toy_t5.encode_captions(encoder, tokenizer, ["a red circle on grass"])
    save_half_precision(encoder, tmp_path)
    tokenizer.save_pretrained(tmp_path)
    (embedding,) = encode_texts(tmp_path, ["a red circle on grass"], toy_t5.T5_TOKENS, "float32", "cpu")
    assert torch.equal(embedding.mask, mask)
    torch.testing.assert_close(embedding.tokens, tokens, atol=2e-2, rtol=0)
