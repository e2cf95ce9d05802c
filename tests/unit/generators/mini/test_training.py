"""Tests of toy model training: resuming, old checkpoints, the tokenizer and the batches."""

import json

import numpy as np
import pytest
import torch
from torch import nn
from transformers import CLIPTextModel, CLIPTokenizer

from bench.studies.raft_training import sample_flow_batch
from generators.frames import to_tensor
from generators.mini.denoiser_training import WEIGHTS_DIR, FrozenTextEncoder
from generators.mini.grammar import COLORS, MOTIONS, PHRASES, SHAPES
from generators.mini.renderer import random_clip
from generators.mini.tasks.clip import FAMILY_SIZE, augment_frames, sample_scene_family
from generators.mini.tokenizer import build_tokenizer
from generators.pipelines import clip_token_ids
from generators.training import Recipe, StepRandom, TrainingTask, learning_rate, train
from tests.support.training import run_training


class LinearTask(TrainingTask):
    """A task with a single weight, which has to learn the value 3."""

    name = "line"
    recipe = Recipe(steps=60, batch=8, learning_rate=0.2, ema_decay=0.9)

    def build(self):
        return nn.Linear(1, 1, bias=False)

    def loss(self, network, random):
        x = torch.randn(self.recipe.batch, 1, generator=random.noise)
        return (network(x) - 3 * x).square().mean(), {"drawn": float(random.scenes.random())}

    def export(self, network, weights):
        weights.mkdir(exist_ok=True)
        (weights / "line.json").write_text(json.dumps(network.weight.item()))


def test_resumed_run_equals_an_uninterrupted_one(tmp_path):
    uninterrupted = run_training(LinearTask(), tmp_path / "a", tmp_path / "wa")
    run_training(LinearTask(), tmp_path / "b", tmp_path / "wb", until=25)
    assert not (tmp_path / "wb").exists()
    resumed = run_training(LinearTask(), tmp_path / "b", tmp_path / "wb")
    assert torch.equal(uninterrupted.weight, resumed.weight)
    assert json.loads((tmp_path / "wb" / "line.json").read_text()) == pytest.approx(3, abs=0.1)
    log = [json.loads(line) for line in (tmp_path / "b" / "log.jsonl").read_text().splitlines()]
    assert [entry["step"] for entry in log] == list(range(1, 61))
    assert log[0].keys() == {"step", "loss", "drawn"}


def write_legacy_checkpoint(path, network, averaged):
    """Write a checkpoint at step 59 in the format of release 0.2.0."""
    groups = [{"params": [network.weight], "weight_decay": 0.01}, {"params": [], "weight_decay": 0.0}]
    optimizer = torch.optim.AdamW(groups, lr=1.0, betas=(0.9, 0.99))
    average = {"weight": torch.full_like(network.weight, averaged)}
    state = {"network": network.state_dict(), "average": average, "optimiser": optimizer.state_dict()}
    torch.save(state | {"step": 59, "seconds": 1.0}, path)


def test_checkpoint_of_release_0_2_0_resumes_with_its_weights_and_ema(tmp_path):
    network = nn.Linear(1, 1, bias=False)
    nn.init.constant_(network.weight, 10.0)
    write_legacy_checkpoint(tmp_path / "line.ckpt", network, averaged=20.0)
    assert [step for step, _ in train(LinearTask(), tmp_path / "line", tmp_path)] == [60]
    assert json.loads((tmp_path / "line.json").read_text()) == pytest.approx(19, abs=0.4)


def test_legacy_checkpoint_of_another_model_is_rejected(tmp_path):
    write_legacy_checkpoint(tmp_path / "line.ckpt", nn.Linear(2, 1, bias=False), averaged=0.0)
    with pytest.raises(ValueError, match=r"line\.ckpt does not match this model"):
        next(train(LinearTask(), tmp_path / "line", tmp_path))


def test_random_numbers_depend_on_task_and_step_only():
    assert StepRandom.of("a", 3).scenes.random() == StepRandom.of("a", 3).scenes.random()
    draws = {StepRandom.of(name, step).scenes.random() for name in "ab" for step in range(3)}
    assert len(draws) == 6


def test_the_learning_rate_rises_then_falls():
    rates = [learning_rate(Recipe(100, 1, learning_rate=1.0), step) for step in range(101)]
    assert max(rates) == pytest.approx(1, abs=0.01)
    assert rates.index(max(rates)) == 3
    assert rates[100] == 0


def test_every_word_of_the_grammar_is_one_token():
    tokenizer = build_tokenizer()
    for phrase in (*COLORS, *SHAPES, *MOTIONS):
        assert len(tokenizer.tokenize(phrase)) == len(phrase.split())
    assert tokenizer.decode(tokenizer("a panda, 12 bananas").input_ids, skip_special_tokens=True).split() == [
        "a", "panda", ",", "1", "2", "bananas",
    ]  # fmt: skip


def test_vocabulary_is_deterministic():
    first, *others = (build_tokenizer().get_vocab() for _ in range(8))
    assert all(other == first for other in others)


@torch.no_grad()
def test_frozen_encoder_uses_its_training_token_ids():
    folder = WEIGHTS_DIR / "text_to_video"
    encoder = CLIPTextModel.from_pretrained(folder / "text_encoder", torch_dtype=torch.float32).eval()
    tokenizer = CLIPTokenizer.from_pretrained(folder / "tokenizer")
    texts = list(PHRASES)
    expected = encoder(clip_token_ids(tokenizer, texts, "tokenizer")).last_hidden_state
    torch.testing.assert_close(FrozenTextEncoder().encode(texts), expected)


def test_scene_variants_differ_in_one_attribute():
    scenes = sample_scene_family(np.random.default_rng(0))
    assert len(scenes) == FAMILY_SIZE == len(set(scenes))
    for other in scenes[1:]:
        first = [scenes[0].background, scenes[0].camera, *(w for t in scenes[0].things for w in vars(t).values())]
        second = [other.background, other.camera, *(w for t in other.things for w in vars(t).values())]
        assert sum(a != b for a, b in zip(first, second, strict=True)) == 1


def test_batches_have_the_documented_shapes_and_ranges():
    rng = np.random.default_rng(0)
    frames = to_tensor(random_clip(rng)[0].render(0, 3))
    assert frames.shape == (3, 3, 64, 64)
    assert frames.abs().max() <= 1
    augmented = augment_frames(frames, torch.Generator().manual_seed(0))
    assert augmented.abs().max() <= 1
    assert not torch.equal(augmented, frames)
    first, second, flow, weight = sample_flow_batch(rng, 2)
    assert first.shape == second.shape == (2, 3, 128, 128)
    assert flow.shape == (2, 2, 128, 128)
    assert weight.mean() == pytest.approx(1)
