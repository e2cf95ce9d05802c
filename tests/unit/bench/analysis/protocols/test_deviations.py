"""The deviations that follow from how VBench-Long's metrics were computed: weights, DreamSim and the encoding."""

from dataclasses import replace
from pathlib import Path

import pytest
from msgspec.structs import replace as replace_fields

from bench.analysis.protocols.deviations import CLIP_NOTE, find_deviations, get_column_note
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.protocol import get_protocol, packaged_protocols
from bench.config.resolved_settings import metric_settings
from bench.config.settings import score_settings
from bench.identity.plugin_files import Identity
from bench.store.records import StoredScore
from generators.weights import find_entry
from tests.support.stores import PROMPTS, info, record

BACKGROUND = "background_consistency_long"
QUALITY = "vbench-long-quality"


def make_record(profile, metric, overrides, fingerprints=None):
    """Return a video with a score that has the settings and the fingerprints that `score` would store."""
    catalog = find_plugins()
    settings = metric_settings(catalog, load_profile(profile, overrides))[metric]
    identity = Identity(catalog.metrics[metric].cls, settings)
    identity.start()
    stored = score_settings(catalog.metrics[metric], settings, "fast")
    score = StoredScore(0.9, settings=stored, fingerprints=fingerprints or identity.get_fingerprints())
    return replace(record("ours", PROMPTS[0], 0.0), scores={metric: score})


def list_deviations(profile, video):
    """Return the deviations that concern how a metric was computed."""
    protocol = get_protocol(load_profile(profile))
    deviations = find_deviations(protocol, info("run", ["ours"]), [video], {"background_consistency": 90.0})
    return [text for text in deviations if "computed with" in text or CLIP_NOTE in text]


@pytest.mark.parametrize("profile", ["vbench-long", QUALITY])
@pytest.mark.parametrize("between", ["clip", "dreamsim"])
def test_the_note_on_clip_appears_only_if_clip_compared_the_clips(profile, between):
    video = make_record(profile, BACKGROUND, {f"metrics.{BACKGROUND}.between": between, "run.clip_encoding": "1024k"})
    assert [CLIP_NOTE in text for text in list_deviations(profile, video)] == ([True] if between == "clip" else [])


def test_a_column_of_in_clip_scores_has_no_note_on_clip_but_keeps_its_own():
    column = packaged_protocols()["vbench-long"].columns["background_consistency"]
    videos = [make_record("vbench-long", BACKGROUND, {})]
    assert get_column_note(column, videos) == CLIP_NOTE
    assert get_column_note(replace_fields(column, part="in_clip"), videos) == ""
    assert get_column_note(replace_fields(column, part="in_clip", note="ours"), videos) == "ours"


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize(
    ("metric", "setting", "location", "file"),
    [
        ("motion_smoothness", "weights", "~/amt-s.pth", "amt-s.pth"),
        ("aesthetic_quality", "head", "./head.pth", "head.pth"),
        ("aesthetic_quality", "weights", "./clip/", "clip/open_clip_model.safetensors"),
        ("subject_consistency_long", "long_weights", "dino", "dino/model.safetensors"),
        (BACKGROUND, "dino_weights", "dino.pth", "dino.pth"),
    ],
)
def test_local_weights_with_another_hash_are_a_deviation(metric, setting, location, file, monkeypatch):
    for variable in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(variable, str(Path.cwd()))
    Path(file).parent.mkdir(exist_ok=True)
    Path(file).write_bytes(b"abc")
    (deviation,) = list_deviations(QUALITY, make_record(QUALITY, metric, {f"metrics.{metric}.{setting}": location}))
    assert deviation.startswith(f"{metric} was computed with {setting} = sha256:ba7816bf8f01cfea, not ")


DINO = find_entry("timm/vit_base_patch16_224.dino")


@pytest.mark.parametrize(
    ("metric", "fingerprint"),
    [
        ("imaging_quality", "0123456789abcdef/1/358bb6af01234567"),  # Only eight digits are published.
        ("subject_consistency_long", f"0123456789abcdef/1/{DINO.sha256['model.safetensors'][:16]}"),
        ("subject_consistency_long", f"0123456789abcdef/1/{DINO.original_sha256[:16]}"),
        ("subject_consistency_long", "0123456789abcdef/1"),  # Early releases hashed only samples.
    ],
)
def test_a_local_copy_of_the_published_weights_is_no_deviation(metric, fingerprint):
    video = make_record(QUALITY, metric, {f"metrics.{metric}.weights": "copy.pth"}, {"copy.pth": fingerprint})
    assert list_deviations(QUALITY, video) == []
