"""Which variant of `degradation` the commands use, and that tables name it."""

import hashlib
import os
import re
import shlex
from pathlib import Path

import numpy as np
import pytest
from msgspec.structs import replace

from bench import Monitor, compare, load, run, score
from bench.analysis.temporal.single_video import score_and_find_breaks
from bench.config.degradation_default import marker_path
from bench.errors import ConfigError
from bench.reporting.terminal.report_summary import format_run_summary
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store
from generators.weights import find_entry, find_weights, hub_snapshot, weights_table
from metrics.stability.variants import DINOV2, PIXELS, SIGLIP, TEXTURE
from tests.support.commands import call
from tests.support.copying_program import write_clip, write_profile
from tests.support.hub import Hub, accept_mock_files, use_hub

STABILITY = ["degradation", "stagnation", "stable_time"]
SERIAL = {"executor": "serial", "cache": False}
EMPTY_CHECKPOINT = (2).to_bytes(8, "little") + b"{}"
WEIGHTS = [find_entry(DINOV2), find_entry(SIGLIP)]


def make_frames(seed=0):
    """Return eight seconds of a moving texture that fades to black."""
    texture = np.random.default_rng(seed).integers(0, 256, (8, 16, 3)).repeat(8, axis=0).repeat(8, axis=1)
    return np.stack([texture[:, at : at + 64] * (1 - at / 64) for at in range(64)]).astype(np.uint8)


def variants_in(folder):
    return {
        video.scores[name].parts["variant"]
        for video in Store(folder).records()
        for name in ("degradation", "stable_time")
    }


@pytest.fixture(autouse=True)
def _hub_with_fake_models(tmp_path, monkeypatch):
    def encode(image):
        vector = np.tile(image.mean(axis=(0, 1)) / 255 + 0.01, 256).astype(np.float32)
        return {"embedding": vector, "subject": vector[:384]}

    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr("metrics.stability.features.embeddings.load_encoder", lambda model, device: encode)
    accept_mock_files(monkeypatch)
    config = {entry.repository: f'{{"name": "{entry.repository}"}}'.encode() for entry in WEIGHTS}
    repositories = {entry.repository: dict.fromkeys(entry.files, config[entry.repository]) for entry in WEIGHTS}
    with use_hub(Hub(repositories), tmp_path / "hub"):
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


@pytest.mark.slow
@pytest.mark.parametrize(("earlier", "later"), [("stock", "stock"), ("", "stock"), ("stock", "")])
def test_other_weights_are_refused_until_the_column_is_scored_again(tmp_path, score_into, earlier, later):
    def score_with(folder, method):
        settings = {"run.weights_dir": folder and str(tmp_path / folder), "metrics.degradation.model": DINOV2}
        return score_into("out", method, metrics="degradation", set=settings)

    assert call("fetch", "degradation") == 0
    assert call("fetch", "degradation", "--weights-dir", str(tmp_path / "stock")) == 0
    score_with(earlier, "first")
    weights = find_weights(WEIGHTS[0], later and str(tmp_path / later))
    (weights / "spare.safetensors").write_text("unused")
    score_with(later, "copy")
    score_with(earlier, "first")

    (weights / "model.safetensors").write_text("fine-tuned")
    with pytest.raises(ConfigError, match=r"2 scores of degradation .*dinov2-small.*/model.safetensors") as refusal:
        score_with(later, "second")
    assert call(*shlex.split(re.search("`python -m bench (.*?)`", str(refusal.value))[1])) == 0
    scores = [record.scores["degradation"] for record in Store(score_with(later, "second")).records()]
    tuned = hashlib.sha256(b"fine-tuned").hexdigest()[:16]
    assert [tuned in score.fingerprints.values() for score in scores] == [True] * 3


def test_only_fetch_makes_dinov2_the_default(tmp_path, score_into):
    assert call("fetch", "stable_time") == 0  # puts the same weights into the hub cache
    assert variants_in(score_into("before")) == {TEXTURE}
    assert call("fetch", "degradation") == 0
    assert variants_in(score_into("after")) == {DINOV2}
    assert variants_in(score_into("gate", profile="gate", metrics=())) == {TEXTURE}
    means = Monitor(tmp_path / "training", metrics=STABILITY).log(1, make_frames())
    assert set(means) == set(STABILITY)
    assert variants_in(tmp_path / "training") == {TEXTURE}


@pytest.mark.slow
def test_run_follows_score_in_a_new_folder_only(tmp_path, monkeypatch):
    def run_into(folder, **options):
        scores = run("copy", ["a texture"], profile=profile, out=folder, frames=16, **options)
        return variants_in(folder), "subject_drift" in set(scores["metric"])

    monkeypatch.setenv("TORCH_HOME", str(tmp_path / "torch"))
    monkeypatch.chdir(tmp_path)
    write_clip(tmp_path / "clip.mp4")
    profile = write_profile(tmp_path / "clip.mp4", device="cuda:99")  # Programs never needed the device.
    assert run_into("before") == ({TEXTURE}, False)
    assert call("fetch", "degradation") == 0
    assert run_into("before", seeds=[0, 1]) == ({TEXTURE}, False)
    assert run_into("after") == ({DINOV2}, True)
    profile = write_profile(tmp_path / "clip.mp4", extends="gate")
    assert run_into("gate") == ({TEXTURE}, False)


def test_siglip_is_downloaded_only_on_request():
    assert call("fetch", "degradation", "stable_time") == 0
    assert [find_weights(entry) is not None for entry in WEIGHTS] == [True, False]


@pytest.mark.slow
def test_dinov2_adds_subject_drift_to_the_default_metrics_of_a_new_folder(score_into):
    def has_subject_drift(folder):
        return {"subject_drift" in video.scores for video in Store(folder).records()}

    assert has_subject_drift(score_into("before", metrics=())) == {False}
    assert call("fetch", "degradation") == 0
    assert has_subject_drift(score_into("before", "second", metrics=())) == {False}
    assert has_subject_drift(score_into("chosen")) == {False}
    score_into("after", metrics=())
    videos = Store(score_into("after", "second", metrics=(), profile="paper")).records()
    assert [video.scores["subject_drift"].status for video in videos] == ["ok", "ok"]


@pytest.mark.slow
def test_score_and_report_advise_the_download_only_while_the_fallback_is_in_use(tmp_path, score_into, capsys):
    def count_advice(folder, *options):
        capsys.readouterr()
        video = str(tmp_path / "videos" / "model" / "clip.mkv")
        out = str(tmp_path / folder)
        assert call("score", video, "--metrics", "degradation", "--executor", "serial", "--out", out, *options) == 0
        summary = format_run_summary(Store(out))
        return (capsys.readouterr().out + summary).count("`python -m bench fetch degradation`")

    score_into("written")
    assert count_advice("fallback") == 2
    assert count_advice("gate", "--profile", "gate") == 0
    assert call("fetch", "degradation") == 0
    assert count_advice("dinov2") == 0


@pytest.mark.slow
def test_a_terminal_and_doctor_name_the_weaker_detector_until_it_is_replaced(score_into, capsys, monkeypatch):
    def count_notes(*command):
        capsys.readouterr()
        assert call(*command) == 0
        text = " ".join(capsys.readouterr().out.split())
        return len(re.findall("weaker detector[^`]*`python -m bench fetch degradation`", text))

    monkeypatch.setattr("bench.reporting.terminal.screen.measure_terminal", lambda _: os.terminal_size((80, 24)))
    monkeypatch.setattr("bench.cli.machine_report.describe_methods", lambda *_: "")
    monkeypatch.setattr("bench.planning.unusable_metrics._describe_damage", lambda file, sha256: "")  # mock files
    out = score_into("fallback")
    video = out.parent / "videos" / "model" / "clip.mkv"
    assert count_notes("score", str(video), "--metrics", "degradation", "--executor", "serial", "--out", str(out)) == 1
    assert count_notes("doctor") == 1
    assert count_notes("doctor", "--profile", "gate") == 0  # The download would not change this profile's detector.
    assert call("fetch", "degradation") == 0
    assert count_notes("doctor") == 0


@pytest.mark.slow
@pytest.mark.parametrize("parent", ["paper", "gate"])
def test_the_advice_for_a_users_profile_leads_to_dinov2(tmp_path, score_into, parent):
    profile = tmp_path / "mine.toml"
    profile.write_text(f'extends = "{parent}"\nname = "mine"\n')
    summary = " ".join(format_run_summary(Store(score_into("fallback", profile=str(profile)))).split())
    advice = re.search("weaker detector.*?`python -m bench (.*?)`.*?`--set (.*?)=(.*?)`", summary)
    command, setting, model = advice.groups()
    assert call(*shlex.split(command)) == 0
    followed = score_into("followed", profile=str(profile), set={setting: model})
    assert variants_in(followed) == {DINOV2}
    assert "weaker" not in format_run_summary(Store(followed))


@pytest.mark.parametrize("place", ["", "copied weights"])
def test_copied_weights_are_selected_offline_instead_of_downloaded(tmp_path, score_into, monkeypatch, place):
    weights_dir = str(tmp_path / place) if place else ""
    store = Store(score_into("fallback", set={"run.weights_dir": weights_dir}))
    assert "90 MB" in format_run_summary(store)

    files = {"config.json": b'{"model_type": "dinov2"}', "model.safetensors": EMPTY_CHECKPOINT}
    entry = replace(WEIGHTS[0], sha256={name: hashlib.sha256(content).hexdigest() for name, content in files.items()})
    table = tuple(entry if other == WEIGHTS[0] else other for other in weights_table())
    monkeypatch.setattr("generators.weights.locations.weights_table", lambda: table)
    folder = Path(weights_dir, entry.repository) if place else hub_snapshot(entry.repository, entry.revision)
    folder.mkdir(parents=True)
    (folder / "config.json").write_bytes(files["config.json"])
    (folder / "model.safetensors").write_bytes(EMPTY_CHECKPOINT[:5])
    assert "90 MB" in format_run_summary(store)

    (folder / "model.safetensors").write_bytes(EMPTY_CHECKPOINT)
    summary = " ".join(format_run_summary(store).split())
    assert "90 MB" not in summary
    command = re.search("already on this machine.*?`python -m bench (.*?)`", summary)[1]
    monkeypatch.setattr("generators.weights.download.repository_info", lambda *_: pytest.fail("contacted the Hub"))
    assert call(*shlex.split(command)) == 0
    assert variants_in(score_into("selected")) == {DINOV2}


def test_an_unreadable_weights_folder_does_not_fail_the_summary(tmp_path, score_into, monkeypatch):
    store = Store(score_into("fallback", set={"run.weights_dir": str(tmp_path / "colleague")}))

    def deny(entry, weights_dir):
        raise PermissionError(weights_dir)

    monkeypatch.setattr("bench.report_content.sentences.detector.find_in_weights_dir", deny)
    assert "90 MB" in format_run_summary(store)


def test_breaks_checks_the_subject_with_the_fetched_network(tmp_path, score_into, monkeypatch):
    monkeypatch.setattr("bench.analysis.temporal.single_video.transnet_version", lambda: "missing")
    score_into("written")
    assert call("fetch", "degradation") == 0
    scored, _ = score_and_find_breaks(tmp_path / "videos" / "model" / "clip.mkv")
    assert scored.scores["degradation"].parts["variant"] == DINOV2
    assert scored.scores["subject_drift"].value is not None


def test_doctor_lists_subject_drift_as_a_default_after_the_download(capsys, monkeypatch):
    monkeypatch.setattr("bench.planning.unusable_metrics._describe_damage", lambda file, sha256: "")  # mock files
    assert call("fetch", "degradation") == 0
    assert call("doctor") == 0
    assert "subject_drift" in capsys.readouterr().out.partition("ready, by default:")[2].partition("ready,")[0]


def test_siglip_stays_the_default_of_users_who_fetched_it(score_into):
    assert call("fetch", "degradation", "--set", f"metrics.degradation.model={SIGLIP}") == 0
    assert marker_path(SIGLIP).name == "degradation-siglip"  # as release 1b9c80b3 wrote it
    assert variants_in(score_into("siglip")) == {SIGLIP}
    assert call("fetch", "degradation") == 0
    assert variants_in(score_into("dinov2")) == {DINOV2}


@pytest.mark.slow
def test_a_folder_keeps_its_variant(score_into):
    score_into("bundled")
    assert call("fetch", "degradation") == 0
    assert variants_in(score_into("bundled", "second")) == {TEXTURE}
    assert variants_in(score_into("bundled", "third", profile="paper")) == {TEXTURE}
    score_into("fetched")
    marker_path().unlink()
    score_into("fetched", metrics=["scuts"])
    assert variants_in(score_into("fetched", "second", profile="gate")) == {DINOV2}


def test_weights_in_another_directory_are_found_and_their_loss_is_reported(tmp_path, score_into, capsys):
    assert call("fetch", "degradation", "--weights-dir", str(tmp_path / "weights")) == 0
    assert variants_in(score_into("found")) == {DINOV2}
    (tmp_path / "weights").rename(tmp_path / "elsewhere")
    assert variants_in(score_into("lost")) == {TEXTURE}
    assert "the fetched DINOv2 weights are gone" in capsys.readouterr().err


def test_an_explicit_model_applies_to_both_metrics(score_into):
    assert call("fetch", "degradation", "--set", f"metrics.degradation.model={SIGLIP}") == 0
    assert call("fetch", "degradation") == 0
    assert variants_in(score_into("bundled", set={"metrics.degradation.model": PIXELS})) == {PIXELS}
    assert variants_in(score_into("gate", profile="gate", set={"metrics.degradation.model": SIGLIP})) == {SIGLIP}
    with pytest.raises(ConfigError, match="same model"):
        score_into("both", set={"metrics.degradation.model": PIXELS, "metrics.stable_time.model": SIGLIP})
    assert call("fetch", "degradation", "--set", "metrics.degradation.model=hub:other/model") == 2


@pytest.mark.slow
def test_each_video_keeps_its_variant_and_the_advice_gives_the_weaker_one_a_time(score_into, capsys):
    bundled = score_into("bundled", metrics=())
    assert call("fetch", "degradation") == 0
    fetched = score_into("fetched", "other", metrics=())
    marker_path().unlink()
    rows = compare(bundled, fetched, metrics=["degradation", "time_to_failure"]).rows
    assert [(row.title, row.verdict) for row in rows] == [
        ("Degradation (DINOv2)", "equal"),
        ("Time to failure", "equal"),
    ]

    capsys.readouterr()
    times = load(bundled, fetched).query("metric == 'time_to_failure'")
    assert times["value"].notna().tolist() == [False, True]
    warning = " ".join(capsys.readouterr().err.split())
    command, setting, model = re.search("`python -m bench (.*?)`.*?`--set (.*?)=(.*?)`", warning).groups()
    assert call(*shlex.split(command)) == 0
    followed = score_into("followed", metrics=(), set={setting: model})
    assert load(followed, fetched).query("metric == 'time_to_failure'")["value"].notna().all()


@pytest.mark.slow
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
    quick = {"frames": 24, "executor": "serial", "set": {"first_chunk.num_inference_steps": 1}}
    run("still", 1, metrics=["degradation", "stable_time"], plugins=[plugin], out=tmp_path / "run", **quick)
    (video,) = Store(tmp_path / "run").records()
    assert "luma" in video.scores["degradation"].series
    assert video.scores["stable_time"].parts["variant"] == TEXTURE
