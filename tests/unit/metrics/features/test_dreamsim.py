"""DreamSim as the model that compares the clips of Background: its frames, its files and its device."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from generators.weights import find_entry, resolve_weights
from metrics import score_frames
from metrics.errors import SettingError, WeightsError
from metrics.features import dreamsim
from metrics.features.preprocessing import frames_to_tensor
from metrics.runtime.weights import file_sha256
from metrics.vbench.clips import Clip
from metrics.vbench.consistency import consistency, similarities
from metrics.vbench.long import BackgroundConsistencyLong
from tests.support import seeded_dreamsim
from tests.support.fake_cuda import real_or_simulated_gpu

FPS = 2
FRAMES = np.random.default_rng(0).integers(0, 256, (10, 4, 4, 3), np.uint8).repeat(8, 1).repeat(8, 2)
SPANS = [(0, 4), (4, 8), (6, 10)]


@pytest.fixture
def metric(tmp_path):
    settings = seeded_dreamsim.write_weights(tmp_path, width=64, depth=1)
    return BackgroundConsistencyLong(weights=str(resolve_weights("mini:clip_score")), between="dreamsim", **settings)


def score(metric):
    (result,) = score_frames(FRAMES, FPS, metrics=[metric]).values()
    return result


def reencode(frames):
    return np.concatenate(list(Clip(0, frames, FPS).read()))


@pytest.mark.slow
@pytest.mark.parametrize("is_reencoded", [True, False])
def test_dreamsim_sees_only_the_first_frame_of_each_clip(metric, is_reencoded, monkeypatch):
    metric = replace(metric, reencode=is_reencoded)
    convert = reencode if is_reencoded else np.asarray
    feature_pass = dreamsim.DreamSimFeatures(metric.long_weights, metric.dino_weights).load().begin("")
    feature_pass.update(convert(np.stack([convert(FRAMES[start:stop])[0] for start, stop in SPANS])))
    expected = consistency(**similarities(feature_pass.arrays()["image"]))
    batches = []
    forward = "metrics.features.dreamsim_network.frames_to_tensor"
    monkeypatch.setattr(forward, lambda frames, device: batches.append(len(frames)) or frames_to_tensor(frames, device))
    actual, with_clip = score(metric), score(replace(metric, between="clip"))
    assert batches == [len(SPANS)]
    assert actual.parts["clip_to_clip"] == expected != with_clip.parts["clip_to_clip"]
    assert actual.series["in_clip"] == with_clip.series["in_clip"]


@pytest.mark.slow
def test_dreamsim_follows_the_device(metric, monkeypatch):
    expected = score(metric)
    devices = []
    forward = "metrics.features.dreamsim_network.frames_to_tensor"
    monkeypatch.setattr(forward, lambda frames, device: devices.append(device) or frames_to_tensor(frames, device))
    with real_or_simulated_gpu():
        actual = score(replace(metric, device="cuda"))
    assert devices == ["cuda"]
    assert actual.value == pytest.approx(expected.value, abs=1e-4)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "content"),
    [
        *(
            (name, content)
            for name in [*dreamsim.PUBLISHED_SHA256, seeded_dreamsim.DINO_FILE]
            for content in (None, "")
        ),
        ("ensemble_lora/adapter_config.json", '{"lora_alpha": 1, "r": 16, "use_rslora": true}'),
        ("ensemble_lora/adapter_config.json", '{"lora_alpha": 1, "r": 0}'),
    ],
)
def test_a_missing_or_damaged_file_names_the_way_out(metric, tmp_path, name, content):
    if content is None:
        (tmp_path / name).unlink()
    else:
        (tmp_path / name).write_text(content)
    with pytest.raises(WeightsError, match=f'{Path(name).name}.*between = "clip"'):
        metric.begin("", FPS)


@pytest.mark.slow
@pytest.mark.parametrize(("width", "depth"), [(128, 1), (64, 2)])
def test_an_adapter_for_other_networks_is_rejected(metric, tmp_path, width, depth):
    other = seeded_dreamsim.write_weights(tmp_path / "other", width, depth)
    Path(other["long_weights"]).replace(metric.long_weights)
    with pytest.raises(WeightsError, match="not DreamSim's ensemble"):
        metric.begin("", FPS)


def test_only_other_weights_than_the_published_ones_are_stored_as_a_hash(metric, tmp_path, monkeypatch):
    assert metric.resolved()["long_weights"].startswith("sha256:")
    assert replace(metric, between="clip").resolved() == {}
    monkeypatch.setattr(dreamsim, "PUBLISHED_SHA256", {n: file_sha256(tmp_path / n) for n in dreamsim.PUBLISHED_SHA256})
    assert metric.resolved() == {}


def test_the_files_are_those_that_fetch_downloads():
    entry = find_entry(dreamsim.REPOSITORY)
    assert entry.sha256 == dreamsim.PUBLISHED_SHA256
    assert set(entry.files) == set(entry.sha256)
    with pytest.raises(SettingError, match="between"):
        BackgroundConsistencyLong(between="dino").begin("", FPS)
