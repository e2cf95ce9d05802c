"""Which variant of `degradation` the commands use, and that tables never mix the variants."""

import numpy as np
import pytest

from bench import Monitor, compare, run, score
from bench.analysis.sources import gather
from bench.analysis.variants import MIXED_VARIANTS
from bench.config.degradation_default import marker_path
from bench.errors import ConfigError
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store
from generators.weights import required_weights
from metrics.stability.variants import PIXELS, SIGLIP
from tests.support.hub import Hub, use_hub
from tests.support.tiny_grid import call

STABILITY = ["degradation", "stagnation", "stable_time"]
SERIAL = {"executor": "serial", "cache": False}
(WEIGHTS,) = required_weights("degradation")


def make_frames(seed=0):
    """Return four seconds of a moving texture that fades to black."""
    texture = np.random.default_rng(seed).integers(0, 256, (8, 16, 3)).repeat(8, axis=0).repeat(8, axis=1)
    return np.stack([texture[:, at : at + 64] * (1 - at / 32) for at in range(32)]).astype(np.uint8)


def variants_in(folder):
    return {
        video.scores[name].parts["variant"]
        for video in Store(folder).records()
        for name in ("degradation", "stable_time")
    }


@pytest.fixture(autouse=True)
def _hub_with_a_fake_siglip(tmp_path, monkeypatch):
    def encode(images):
        return np.tile(images.mean(axis=(1, 2)) + 1, 256).astype(np.float32)

    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr("metrics.stability.siglip.load_encoder", lambda model, device: encode)
    with use_hub(Hub({WEIGHTS.repository: dict.fromkeys(WEIGHTS.files, b"{}")}), tmp_path / "hub"):
        yield


@pytest.fixture
def score_into(tmp_path):
    def score_video(folder, method="model", **options):
        video = tmp_path / "videos" / method / "clip.mkv"
        if not video.exists():
            video.parent.mkdir(parents=True)
            with VideoWriter(video, 8.0) as writer:
                writer.write(make_frames())
        score(video, out=tmp_path / folder, method=method, **{"metrics": STABILITY, **SERIAL, **options})
        return tmp_path / folder

    return score_video


def test_only_fetch_makes_siglip_the_default_and_only_of_score(tmp_path, score_into):
    assert call("fetch", "stable_time") == 0  # puts the same weights into the hub cache
    assert variants_in(score_into("before")) == {PIXELS}
    assert call("fetch", "degradation") == 0
    assert variants_in(score_into("after")) == {SIGLIP}
    assert variants_in(score_into("gate", profile="gate", metrics=())) == {PIXELS}
    means = Monitor(tmp_path / "training", metrics=STABILITY).log(1, make_frames())
    assert set(means) == set(STABILITY)
    assert variants_in(tmp_path / "training") == {PIXELS}


def test_a_folder_keeps_its_variant(score_into):
    score_into("pixels")
    assert call("fetch", "degradation") == 0
    assert variants_in(score_into("pixels", "second")) == {PIXELS}
    assert variants_in(score_into("pixels", "third", profile="paper")) == {PIXELS}
    score_into("siglip")
    marker_path().unlink()
    score_into("siglip", metrics=["scuts"])
    assert variants_in(score_into("siglip", "second", profile="gate")) == {SIGLIP}


def test_weights_in_another_directory_are_found_and_their_loss_is_reported(tmp_path, score_into, capsys):
    assert call("fetch", "degradation", "--weights-dir", str(tmp_path / "weights")) == 0
    assert variants_in(score_into("found")) == {SIGLIP}
    (tmp_path / "weights").rename(tmp_path / "elsewhere")
    assert variants_in(score_into("lost")) == {PIXELS}
    assert "the fetched SigLIP weights are gone" in capsys.readouterr().err


def test_an_explicit_model_applies_to_both_metrics(score_into):
    assert call("fetch", "degradation") == 0
    assert variants_in(score_into("pixels", set={"metrics.degradation.model": PIXELS})) == {PIXELS}
    assert variants_in(score_into("gate", profile="gate", set={"metrics.degradation.model": SIGLIP})) == {SIGLIP}
    with pytest.raises(ConfigError, match="same model"):
        score_into("both", set={"metrics.degradation.model": PIXELS, "metrics.stable_time.model": SIGLIP})
    assert call("fetch", "degradation", "--set", "metrics.degradation.model=hub:other/model") == 2


def test_tables_use_and_name_the_variant_that_all_videos_have(score_into):
    pixels = score_into("pixels")
    assert call("fetch", "degradation") == 0
    siglip = score_into("siglip")
    mixed = compare(pixels, siglip)
    assert [(row.title, row.verdict) for row in mixed.rows if row.metric != "stagnation"] == [
        ("Degradation (pixels)", "equal"),
        ("Stable time (pixels)", "equal"),
    ]
    assert MIXED_VARIANTS in mixed.notes
    same = compare(siglip, siglip)
    assert same.rows[0].title == "Degradation (SigLIP)"
    assert same.rows[0].old != mixed.rows[0].old

    score_into("siglip", "other", set={"metrics.degradation.model": PIXELS})
    joined = gather([Store(siglip), Store(pixels)])
    assert {video.scores["degradation"].value for video in joined.records} == {mixed.rows[0].old}
    assert compare(f"{siglip}:model", f"{siglip}:model").rows[0].title == "Degradation (SigLIP)"


def test_a_plugin_named_degradation_keeps_its_own_settings(tmp_path):
    plugin = tmp_path / "plugin.py"
    plugin.write_text(
        "from dataclasses import dataclass\n"
        "from metrics.api import metric\n"
        "from metrics.appearance.exposure import Exposure\n"
        "@metric(name='degradation', title='Mine', unit='', better='lower', version='1')\n"
        "@dataclass\n"
        "class Mine(Exposure):\n"
        "    pass\n"
    )
    run("still", 1, frames=24, metrics=["degradation", "stable_time"], plugins=[plugin], out=tmp_path / "run")
    (video,) = Store(tmp_path / "run").records()
    assert "luma" in video.scores["degradation"].series
    assert video.scores["stable_time"].parts["variant"] == PIXELS
