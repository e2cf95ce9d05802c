"""Tests of the training samples in which the toy StreamingT2V needs its anchor, and of the command that uses them."""

import numpy as np
import pytest
import torch
from accelerate.state import AcceleratorState

from generators.mini import anchor_samples, seam_samples
from generators.mini.denoiser_training import WEIGHTS_DIR
from generators.mini.grammar import caption
from generators.mini.latent_dataset import load_shared_codec
from generators.pipelines import PipelineSettings
from generators.streaming_t2v import loading, train
from generators.streaming_t2v.denoising import is_apm_parameter
from tests.conftest import REPOSITORY

MINI = REPOSITORY / "generators" / "mini"


@pytest.fixture(scope="module")
def sampler(tmp_path_factory):
    """Return a sampler with one window of each kind."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(anchor_samples, "NUM_WINDOWS", dict.fromkeys(anchor_samples.NUM_WINDOWS, 1))
        config = loading.read_config(MINI / "streaming_t2v.json")
        return anchor_samples.load_anchor_sampler(config, tmp_path_factory.mktemp("cache"))


@pytest.mark.slow
def test_conditioning_frames_differ_from_the_target_unless_the_past_is_the_same(sampler):
    codec = load_shared_codec(WEIGHTS_DIR)
    changed = {}
    for (window,) in sampler.windows.values():
        target = (codec.decode(window.latents[:, :1].transpose(0, 1))[0] + 1) * 127.5
        changed[window.past] = float(((window.frames[0] - target).abs().amax(dim=0) > 80).float().mean())
    assert changed["same"] < 0.02 < min(changed["hidden"], changed["recolored"])


def test_short_caption_always_comes_with_the_true_anchor(sampler):
    seen = set()
    for seed in range(400):
        sample = sampler.sample(np.random.default_rng(seed))
        (window,) = (window for (window,) in sampler.windows.values() if window.latents is sample.latents)
        full_text, empty_text = sampler.text.encode([caption(window.scene), ""])
        has_own_anchor = sample.anchor is window.anchor
        if sample.full_text is not None:
            assert has_own_anchor
            assert torch.equal(sample.full_text, full_text)
            assert not torch.equal(sample.text, full_text)
            seen.add((window.past, "short"))
        elif sample.anchor is sampler.gray_anchor:
            assert torch.equal(sample.text, empty_text)
            seen.add((window.past, "empty"))
        else:
            assert torch.equal(sample.text, full_text)
            seen.add((window.past, "own anchor" if has_own_anchor else "other anchor"))
    unchanged = {("same", kind) for kind in ("short", "empty", "own anchor", "other anchor")}
    assert seen == {*unchanged, ("hidden", "short"), ("recolored", "own anchor")}


@pytest.mark.slow
@pytest.mark.parametrize(("stage", "unchanged_rate"), [("seams", 0.8), ("final", 1.0)])
def test_later_stages_train_the_encoder_half(stage, unchanged_rate, tmp_path, monkeypatch, second_stage):
    monkeypatch.setattr(seam_samples, "NUM_WINDOWS", dict.fromkeys(seam_samples.NUM_WINDOWS, 1))
    arguments = [f"@{MINI}/streaming_t2v_{stage}.args", *second_stage[1:], "--steps", "1", "--batch", "1"]
    load_sampler = train.load_function(train.build_parser().parse_args(arguments).samples, "--samples")
    sampler = load_sampler(loading.read_config(MINI / "streaming_t2v.json"), tmp_path / "cache")
    rng = np.random.default_rng(0)
    unchanged = [sampler.sample(rng).latents is sampler.windows["same"][0].latents for _ in range(400)]
    assert np.mean(unchanged) == pytest.approx(unchanged_rate, abs=0.06)

    monkeypatch.setattr(train, "load_samples", lambda *arguments: sampler)
    train.main(arguments)
    base = [WEIGHTS_DIR / "text_to_video"]
    before = loading.load_streaming_network(WEIGHTS_DIR / "streaming_t2v", PipelineSettings(), base).state_dict()
    after = loading.read_network(tmp_path / "network").state_dict()
    changed = {name for name in before if not torch.equal(before[name], after[name])}
    assert "cam.encoder.mid_block.temp_convs.0.conv1.2.weight" in changed
    assert not any(map(is_apm_parameter, changed))


@pytest.fixture
def second_stage(sampler, tmp_path, monkeypatch):
    """Return the arguments of the second stage, and keep the command from changing this process's settings."""
    monkeypatch.setattr(train, "load_samples", lambda *arguments: sampler)
    monkeypatch.setattr(torch, "set_float32_matmul_precision", lambda precision: None)
    monkeypatch.setattr(torch, "set_default_device", lambda device: None)
    yield [f"@{MINI / 'streaming_t2v_anchor.args'}", "--init", "mini:streaming_t2v", "--out", str(tmp_path)]
    AcceleratorState._reset_state(reset_partial_state=True)


def test_second_stage_keeps_the_architecture(second_stage, capsys):
    with pytest.raises(SystemExit):
        train.main([*second_stage, "--no-long-term"])
    assert "--init determines the architecture" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize("disabled", ["--apm-steps=0", "--rehearsal-weight=0"])
def test_second_stage_needs_shortened_captions(second_stage, disabled, monkeypatch, capsys):
    monkeypatch.setattr(anchor_samples, "SHORT_CAPTION_RATES", dict.fromkeys(anchor_samples.PAST_RATES, 0.0))
    with pytest.raises(SystemExit):
        train.main([*second_stage, disabled])
    assert "learn from shortened captions, but the training samples have none" in capsys.readouterr().err


@pytest.mark.slow
def test_second_stage_continues_a_trained_network(second_stage, tmp_path):
    train.main([*second_stage, "--apm-steps", "0", "--steps", "1", "--batch", "3", "--warmup", "0"])

    base = [WEIGHTS_DIR / "text_to_video"]
    before = loading.load_streaming_network(WEIGHTS_DIR / "streaming_t2v", PipelineSettings(), base).state_dict()
    after = loading.read_network(tmp_path / "network").state_dict()
    steps = {name: float((after[name] - before[name]).abs().max()) for name in before}
    apm_steps = [step for name, step in steps.items() if is_apm_parameter(name)]
    other_steps = [step for name, step in steps.items() if step > 0 and not is_apm_parameter(name)]
    # Adam's first step moves a parameter by the learning rate. Weight decay adds to that for a few large ones.
    assert np.median(apm_steps) == pytest.approx(8e-3, rel=0.05)
    assert np.median(other_steps) == pytest.approx(1.6e-5, rel=0.05)
