"""StreamingT2V on OpenSora: equality with OpenSora at initialization, the memories, training and storage."""

import json
import shutil
import sys
from dataclasses import replace
from pathlib import Path
from runpy import run_module
from typing import Any
from unittest.mock import Mock

import numpy as np
import pytest
import torch
from torch import Tensor

from baselines.opensora.continuation import load_opensora_vae, load_stdit3, to_video_tensor
from baselines.opensora.method import OpenSora
from baselines.opensora.stdit3 import STDiT3, STDiT3Config
from baselines.streaming_opensora import training as windows
from baselines.streaming_opensora.method import StreamingOpenSora
from baselines.streaming_opensora.network import (
    LatentMerger,
    Memory,
    MemoryConfig,
    StreamingSTDiT3,
    Text,
    VideoFormat,
    known_frames,
)
from baselines.streaming_opensora.training import (
    FlowWindows,
    StreamingOpenSoraTask,
    encode_preceding_frames,
    encode_window,
    freeze_base_model,
    load_windows,
    perturb_conditioning,
    render_preceding_frames,
    toy_memory_config,
)
from generators.api import InitialChunk, Request
from generators.checkpoints import CheckpointError
from generators.mini.denoiser_training import WEIGHTS_DIR
from generators.mini.latent_dataset import SHARED_VAE, LatentDataset
from generators.mini.rendered_dataset import dataset_clip
from generators.mini.window_samples import ConditioningCache
from generators.training import Recipe, StepRandom, trainable_parameters
from generators.weights import MissingWeightsError, resolve_weights
from tests.support.training import run_training

BASE = STDiT3Config(depth=3, hidden_size=48, num_heads=2, caption_channels=8, model_max_length=6, input_sq_size=64)
SIZES = MemoryConfig(BASE, pairs=2, image_tokens=2, image_width=7, anchor_hidden_width=10)
VIDEO = VideoFormat(torch.full((2,), 10.0), 64, 64)


def randn(*shape: int, seed: int = 0) -> Tensor:
    return torch.randn(shape, generator=torch.Generator().manual_seed(seed))


def base() -> STDiT3:
    torch.manual_seed(0)
    return STDiT3(BASE).eval()


def untrained_network(sizes: MemoryConfig = SIZES) -> StreamingSTDiT3:
    """Return a newly initialized model."""
    return StreamingSTDiT3(sizes).begin(base().state_dict()).eval()


def active_network(sizes: MemoryConfig = SIZES) -> StreamingSTDiT3:
    """Return a model whose zero-initialized parameters are nonzero, so that both memories have an effect."""
    network = untrained_network(sizes)
    torch.manual_seed(1)
    with torch.no_grad():
        for merger in network.mergers:
            assert isinstance(merger, LatentMerger)
            merger.proj_out.weight.normal_(std=0.1)
        for projection in network.projections:
            assert isinstance(projection.alpha, Tensor)
            projection.alpha.fill_(1.0)
    return network


def random_text() -> Text:
    mask = torch.ones(2, 6)
    mask[1, 4:] = 0
    return Text(randn(2, 1, 6, 8, seed=5), mask)


def compute_memory(network: StreamingSTDiT3, latents: Tensor, image: Tensor) -> Memory:
    return network.remember(latents, image, random_text(), VIDEO)


@pytest.mark.parametrize("num_conditioning", [0, 3, 5])
@torch.no_grad()
def test_untrained_model_is_bit_identical_to_opensora(num_conditioning: int) -> None:
    x, times, text = randn(2, 4, 10, 8, 8, seed=2), torch.tensor([900.0, 20.0]), random_text()
    active = torch.ones(2, 10, dtype=torch.bool)
    active[:, :num_conditioning] = False
    network = untrained_network()
    memory = compute_memory(network, randn(2, 4, 5, 8, 8), randn(2, 7))
    expected = base()(x, times, text.tokens, text.mask, VIDEO.fps, 64, 64, x_mask=active)
    assert torch.equal(network(x, times, memory, active), expected)


@torch.no_grad()
def test_both_memories_affect_the_prediction() -> None:
    network, x, times = active_network(), randn(2, 4, 10, 8, 8, seed=2), torch.tensor([900.0, 20.0])
    latents, image = randn(2, 4, 5, 8, 8, seed=3), randn(2, 7, seed=4)
    known = network(x, times, compute_memory(network, latents, image))
    assert not torch.equal(known, network(x, times, compute_memory(network, latents + 1, image)))
    assert not torch.equal(known, network(x, times, compute_memory(network, latents, image + 1)))
    other = torch.cat([latents[:1], latents[1:] + 1])  # the samples of a batch do not see each other
    torch.testing.assert_close(known[0], network(x, times, compute_memory(network, other, image))[0])


@torch.no_grad()
def test_text_padding_does_not_affect_the_anchor_mix() -> None:
    network, x, times = active_network(), randn(2, 4, 10, 8, 8, seed=2), torch.tensor([900.0, 20.0])
    latents, image, text = randn(2, 4, 5, 8, 8, seed=3), randn(2, 7, seed=4), random_text()
    changed = text.tokens.clone()
    changed[1, :, 4:] += 1
    reference, padded = (
        network(x, times, network.remember(latents, image, Text(tokens, text.mask), VIDEO))
        for tokens in (text.tokens, changed)
    )
    torch.testing.assert_close(reference, padded)


@torch.no_grad()
def test_merger_attends_per_position_and_depends_on_frame_order() -> None:
    torch.manual_seed(0)
    merger, rotary = LatentMerger(48, 2), base().rope
    torch.nn.init.eye_(merger.proj_out.weight)
    tokens, feature = randn(1, 4 * 3, 48), randn(1, 5 * 3, 48, seed=1)
    out = merger(tokens, feature, (4, 5), rotary, 2)
    perturbed = feature.clone().view(5, 3, 48)
    perturbed[:, 1] += randn(5, 48, seed=2)
    moved = (merger(tokens, perturbed.view(1, 15, 48), (4, 5), rotary, 2) - out).view(4, 3, 48).abs().amax((0, 2))
    assert moved[1] > 0
    assert moved[0] == moved[2] == 0
    reversed_feature = feature.view(5, 3, 48).flip(0).reshape(1, 15, 48)
    torch.testing.assert_close(
        merger(tokens, reversed_feature, (4, 5), None, 2), merger(tokens, feature, (4, 5), None, 2)
    )
    assert not torch.allclose(merger(tokens, reversed_feature, (4, 5), rotary, 2), out, atol=1e-3)
    self_output = merger(feature, feature, (5, 5), rotary, 0) - feature  # a token finds its own frame
    normed = torch.nn.functional.layer_norm(feature, (48,), eps=1e-6)
    assert torch.nn.functional.cosine_similarity(self_output, normed, dim=-1).min() > 0.9


@pytest.mark.slow
def test_full_size() -> None:
    """OpenSora has 1,208 million parameters. CAM copies 14 of its 28 block pairs and adds a merger for each."""
    with torch.device("meta"):
        network = StreamingSTDiT3(MemoryConfig())
    counts = {name: sum(p.numel() for p in part.parameters()) for name, part in network.named_children()}
    width = 1152
    assert counts["base"] == 1_207_643_972
    block = sum(p.numel() for p in network.cam.spatial_blocks[0].parameters())
    assert counts["cam"] == 28 * block + 4 * 4 * width + width == 595_179_072
    assert counts["mergers"] == 14 * (5 * width**2 + 2 * width) == 92_929_536
    assert counts["anchor_tokens"] == 1024 * 1280 + 1280 + 1280 * 16 * width + 16 * width == 24_923_392
    assert counts["projections"] == 56 * (316 * 300 * 3 + 300 + 2 * width + 1) == 16_072_280
    assert sum(counts.values()) == 1_936_748_252


@pytest.mark.parametrize(
    ("invalid", "message"), [({"pairs": 4}, "must be 1 to 3"), ({"known_latents": 6}, "must be 1 to 5 .memory_latents")]
)
def test_invalid_configuration_is_rejected(invalid: dict[str, int], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        replace(SIZES, **invalid)


@pytest.mark.slow
def test_only_tensors_that_differ_from_the_base_are_stored(tmp_path: Path) -> None:
    network, state = active_network(), base().state_dict()
    with torch.no_grad():
        next(network.cam.temporal_blocks[1].parameters()).add_(1)
    network.save_pretrained(tmp_path, base=state)
    reloaded = StreamingSTDiT3.load(tmp_path, torch.float32, "cpu", state)
    assert reloaded.config == SIZES
    assert all(torch.equal(value, reloaded.state_dict()[name]) for name, value in network.state_dict().items())
    stored = torch.tensor((tmp_path / "diffusion_pytorch_model.safetensors").stat().st_size)
    added_parameters = sum(
        p.numel() for name, p in network.named_parameters() if name.split(".")[0] not in ("base", "cam")
    )
    assert stored < 4 * added_parameters + 40_000  # allow for the header and one changed tensor
    with pytest.raises(CheckpointError, match="pass the base model"):
        StreamingSTDiT3.load(tmp_path, torch.float32, "cpu")
    other = {name: value + 1 for name, value in state.items()}
    with pytest.raises(CheckpointError, match="was trained from a base model with fingerprint"):
        StreamingSTDiT3.load(tmp_path, torch.float32, "cpu", other)


def test_missing_and_corrupt_files_are_reported(tmp_path: Path) -> None:
    with pytest.raises(MissingWeightsError, match="no pretrained weights exist; set `memories`"):
        StreamingSTDiT3.load(tmp_path, torch.float32, "cpu")
    untrained_network().save_pretrained(tmp_path)
    (tmp_path / "config.json").write_text('{"pairs": 2}')
    with pytest.raises(CheckpointError, match="is not the configuration of a streaming transformer"):
        StreamingSTDiT3.load(tmp_path, torch.float32, "cpu")


def toy_network(sizes: MemoryConfig | None = None) -> tuple[StreamingSTDiT3, dict[str, Tensor]]:
    """Return the untrained toy model and the state dict of its base."""
    transformer = load_stdit3(WEIGHTS_DIR / "opensora" / "transformer", "cpu", torch.float32)
    state = transformer.state_dict()
    torch.manual_seed(0)
    return StreamingSTDiT3(sizes or toy_memory_config(transformer.config)).begin(state), state


SETTINGS: dict[str, Any] = {
    "weights": "mini:opensora/transformer", "vae": "mini:opensora/vae", "frame_vae": "mini:text_to_video/vae",
    "text_encoder": "mini:opensora/text_encoder", "text_dtype": "float32", "dtype": "float32", "num_frames": 34,
    "num_inference_steps": 1, "guidance_scale": 2.0, "prompt_suffix": "", "fps": 10.0,
}  # fmt: skip


def first_chunk() -> InitialChunk:
    frames = np.random.default_rng(0).integers(0, 256, (16, 32, 32, 3), dtype=np.uint8)
    return InitialChunk(frames, frames)


def generate(adapter: Any, num_frames: int = 60) -> list[np.ndarray]:
    return list(adapter.generate(Request("a red circle", 3, num_frames, 32, 32, 10.0), first_chunk()))


@pytest.mark.slow
def test_untrained_method_generates_the_same_video_as_opensora(tmp_path: Path) -> None:
    """This holds if all five memory latents are fixed, as in OpenSora."""
    transformer = load_stdit3(WEIGHTS_DIR / "opensora" / "transformer", "cpu", torch.float32)
    network, state = toy_network(replace(toy_memory_config(transformer.config), known_latents=5))
    network.save_pretrained(tmp_path / "network", base=state)
    ours = generate(StreamingOpenSora(**SETTINGS, memories=str(tmp_path), image_weights="mini:svd"))
    expected = generate(OpenSora(**SETTINGS))
    assert [len(chunk) for chunk in ours] == [len(chunk) for chunk in expected]
    assert all(np.array_equal(a, b) for a, b in zip(ours, expected, strict=True))


def test_image_encoder_is_extracted_from_the_official_checkpoint(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "streaming_t2v.ckpt").touch()
    locations = []

    def converted(location: str, weights_dir: str) -> Path:
        locations.append(location)
        return resolve_weights("mini:svd")

    monkeypatch.setattr("generators.streaming_t2v.loading.streaming_folder", converted)
    adapter = StreamingOpenSora(**SETTINGS, memories=str(tmp_path), image_weights=str(tmp_path))
    assert adapter._image_encoder(torch.zeros(1, 3, 64, 64)).shape[0] == 1
    assert locations == [str(tmp_path)]


def test_default_weights_are_reported_as_unreleased() -> None:
    with pytest.raises(MissingWeightsError, match="nobody has released weights of StreamingT2V on OpenSora") as error:
        generate(StreamingOpenSora(**SETTINGS))
    assert "streaming_opensora.train" not in str(error.value)  # that command trains only the toy


def test_conditioning_frames_cannot_be_changed() -> None:
    with pytest.raises(ValueError, match="must be 17, the number of frames that CAM reads"):
        StreamingOpenSora(conditioning_frames=1)


def random_windows(count: int = 6) -> FlowWindows:
    """Return windows whose latents are smooth in time, so that there is something to learn."""
    steady = randn(count, 4, 1, 8, 8, seed=7)
    mask = torch.ones(count, 28)
    return FlowWindows(
        (steady + 0.1 * randn(count, 4, 15, 8, 8, seed=8)).half(), steady.expand(-1, -1, 3, -1, -1).half(),
        steady.expand(-1, -1, 5, -1, -1).half(), randn(count, 28, 64, seed=9), mask, randn(count, 4, 96), randn(96),
    )  # fmt: skip


@pytest.fixture
def task(monkeypatch: pytest.MonkeyPatch) -> StreamingOpenSoraTask:
    monkeypatch.setattr("baselines.streaming_opensora.training.load_windows", lambda *_: random_windows())
    return StreamingOpenSoraTask()


def test_only_the_last_temporal_blocks_of_the_base_are_trained() -> None:
    network, _ = toy_network()
    freeze_base_model(network)
    trainable = {name for name, parameter in network.named_parameters() if parameter.requires_grad}
    trainable_base = {".".join(name.split(".")[:3]) for name in trainable if name.startswith("base.")}
    assert trainable_base == {"base.temporal_blocks.1", "base.temporal_blocks.2"}
    memories = {name for name, _ in network.named_parameters() if not name.startswith("base.")}
    assert memories < trainable
    assert 2 * sum(parameter.numel() for parameter in trainable_parameters(network)) <= 2.5e6  # bytes in half precision


@pytest.mark.slow
def test_training_reduces_the_loss_and_exports_a_working_model(task: StreamingOpenSoraTask, tmp_path: Path) -> None:
    task.recipe = Recipe(12, batch=6, learning_rate=2e-3, schedule="constant", ema_decay=0.5)
    network = run_training(task, tmp_path / "run", tmp_path).network
    losses = [json.loads(line)["loss"] for line in (tmp_path / "run" / "log.jsonl").read_text().splitlines()]
    assert np.mean(losses[-3:]) < 0.8 * np.mean(losses[:3])
    state = network.inherited(task.base)
    frozen = {name for name, parameter in network.named_parameters() if not parameter.requires_grad}
    assert all(torch.equal(network.state_dict()[name], state[name]) for name in frozen)
    adapter = StreamingOpenSora(**SETTINGS, memories=str(tmp_path / "streaming_opensora"), image_weights="mini:svd")
    chunks = generate(adapter)
    assert [len(chunk) for chunk in chunks] == [25, 19]  # a window of 34 minus 9 known frames, then the rest
    assert all(np.array_equal(a, b) for a, b in zip(chunks, generate(adapter), strict=True))


def test_the_command_takes_the_options_of_release_0_2_0(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    shutil.copytree(WEIGHTS_DIR / "opensora" / "transformer", tmp_path / "weights" / "opensora" / "transformer")
    seen: list[Any] = []
    monkeypatch.setattr("baselines.streaming_opensora.training.load_windows", lambda *args: seen.extend(args))
    monkeypatch.setattr("generators.mini.train.train", lambda task, *_: seen.append(task.recipe) or ())
    monkeypatch.setattr("generators.mini.train.torch", Mock())  # keep torch's global settings unchanged
    line = "train --steps 5 --batch 2 --learning-rate 0.5 --known-latents 5 --seed 7 --cache cache --weights weights"
    monkeypatch.setattr("sys.argv", line.split())
    monkeypatch.chdir(tmp_path)
    monkeypatch.delitem(sys.modules, "baselines.streaming_opensora.train", raising=False)  # other tests import it
    run_module("baselines.streaming_opensora.train", run_name="__main__")
    sizes, cache, weights, recipe = seen
    assert (sizes.known_latents, cache, weights) == (5, Path("cache"), Path("weights"))
    assert (recipe.steps, recipe.batch, recipe.learning_rate, recipe.seed) == (5, 2, 0.5, 7)


def test_training_passes_the_perturbed_conditioning_latents_to_the_model(task: StreamingOpenSoraTask) -> None:
    seen: dict[str, Tensor] = {}

    class Spy(torch.nn.Module):
        def forward(self, noisy: Tensor, times: Tensor, active: Tensor, *rest: Any) -> Tensor:
            seen.update(noisy=noisy, live=active, memory=rest[0])
            return torch.zeros_like(noisy)

    loss, _ = task.loss(Spy(), StepRandom.of("test", 0))
    random = StepRandom.of("test", 0)
    rows = torch.from_numpy(random.scenes.integers(6, size=task.recipe.batch))
    known, memory = perturb_conditioning(
        random_windows().known[rows].float(), random_windows().memory[rows].float(), random.noise
    )
    assert torch.equal(seen["noisy"][:, :, :3], known)
    assert torch.equal(seen["memory"], memory)
    assert not seen["live"][:, :3].any()
    assert seen["live"][:, 3:].all()
    assert 1 < float(loss) < 4  # the variance of clean latents and of noise


def test_perturbations_of_known_and_memory_latents_are_correlated() -> None:
    zeros = torch.zeros(400, 4, 3, 8, 8), torch.zeros(400, 4, 5, 8, 8)
    known, memory = perturb_conditioning(*zeros, torch.Generator().manual_seed(0))
    assert 0.03 < float(known.std()) < windows.MAX_CONDITIONING_NOISE
    both = torch.stack([known[:, :, 0].flatten(), memory[:, :, 0].flatten()])
    assert float(torch.corrcoef(both)[0, 1]) == pytest.approx(2 / 3, abs=0.05)


def test_training_windows_use_the_segment_boundaries_of_inference() -> None:
    vae = load_opensora_vae(WEIGHTS_DIR / "opensora" / "vae", "cpu", torch.float32, frame_vae=WEIGHTS_DIR / SHARED_VAE)
    images = randn(1, 4, 8 + 51, 8, 8)
    with torch.no_grad():
        parts = encode_window(vae, images, before=17 - known_frames(3))
        segment = (vae.temporal_vae.encode(images[:, :, 8 + 17 : 8 + 34])[0] - vae.shift) / vae.scale
    assert {name: value.shape[2] for name, value in parts.items()} == {"latents": 15, "known": 3, "memory": 5}
    torch.testing.assert_close(parts["latents"][:, :, 5:10], segment)


@pytest.mark.slow
def test_training_windows_are_encoded_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Use a dataset of two clips, and render their preceding frames in this process."""
    vae = load_opensora_vae(WEIGHTS_DIR / "opensora" / "vae", "cpu", torch.float32, frame_vae=WEIGHTS_DIR / SHARED_VAE)
    scenes = [dataset_clip(number) for number in range(2)]
    video = torch.stack([torch.from_numpy(clip.render_at(begin + np.arange(51))) for clip, _, begin in scenes])
    with torch.no_grad():
        clips = encode_preceding_frames(vae, video).transpose(1, 2).half()
        reencoded = vae.spatial_vae.encode(to_video_tensor(video[1, :4].numpy()), None)
    torch.testing.assert_close(clips[1:, :4].float().transpose(1, 2), reencoded, atol=1e-2, rtol=0)
    captions = [caption for _, caption, _ in scenes]
    library = LatentDataset(clips, captions, randn(2, 1, 96), randn(1, 4, 8, 8), [""], 1.0)
    views = ConditioningCache(randn(0), randn(0), randn(2, 4, 96), randn(96))
    monkeypatch.setattr(windows, "load_latent_dataset", lambda *_: library)
    monkeypatch.setattr(windows, "load_conditioning_cache", lambda library, cache, weights: views)
    monkeypatch.setattr(windows, "parallel_map_ranges", lambda work, count: [work([i]) for i in range(count)])
    sizes = toy_memory_config(load_stdit3(WEIGHTS_DIR / "opensora" / "transformer", "cpu", torch.float32).config)
    loaded = load_windows(sizes, tmp_path, WEIGHTS_DIR)
    assert loaded.latents.shape == (2, 4, 15, 8, 8)
    assert loaded.tokens.shape == (2, 28, 64)
    assert 0.5 < float(loaded.latents.float().std()) < 1.5
    error = (loaded.known - loaded.latents[:, :, :3]).float().square().mean()
    assert float(error) < 0.5 * float(loaded.latents.float().var())  # the same frames, encoded again
    monkeypatch.setattr(windows, "load_toy_vae", None)  # the second call must not encode anything
    assert torch.equal(load_windows(sizes, tmp_path, WEIGHTS_DIR).memory, loaded.memory)


def test_render_preceding_frames() -> None:
    clip, _, begin = dataset_clip(3)
    assert np.array_equal(render_preceding_frames([2, 3], 4)[1], clip.render_at(begin - np.array([4.0, 3.0, 2.0, 1.0])))
