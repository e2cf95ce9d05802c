"""The settings that enter a cache key, and the local paths of weights."""

import os
from pathlib import Path

import pytest

from bench.config import settings
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.resolved_settings import metric_settings
from bench.config.settings import score_settings, with_local_weights


@pytest.mark.parametrize(("resolution", "num_reads"), [(-1, 1), (60, 2)], ids=["settled", "just written"])
def test_a_file_is_read_again_only_if_it_may_have_changed(resolution, num_reads, tmp_path, monkeypatch):
    reads = []
    read_bytes = Path.read_bytes
    monkeypatch.setattr(Path, "read_bytes", lambda path: reads.append(path) or read_bytes(path))
    monkeypatch.setattr(settings, "resolve_weights", lambda location: tmp_path)
    monkeypatch.setattr("bench._system.file_state.TIMESTAMP_RESOLUTION", resolution)
    file = tmp_path / "model.safetensors"
    file.write_bytes(b"before")
    before = settings._hash_weights("mini:model")
    assert settings._hash_weights("mini:model") == before
    assert len(reads) == num_reads

    file.write_bytes(b"behind")
    os.utime(file, (0, 0))  # The clock may not have advanced since the first write.
    assert settings._hash_weights("mini:model") != before


def test_the_encoding_reaches_only_the_scores_of_reencoded_clips() -> None:
    catalog = find_plugins()

    def list_stored(overrides: dict) -> dict:
        profile = load_profile("vbench-long", {"run.metrics": ["vbench-long", "vbench"], **overrides})
        return {name: score_settings(catalog.metrics[name], s) for name, s in metric_settings(catalog, profile).items()}

    default, other = list_stored({}), list_stored({"run.clip_encoding": "1024k"})
    assert not any({"clip_encoding", "dino_weights"} & stored.keys() for stored in default.values())
    changed = {name: stored.get("clip_encoding") for name, stored in other.items() if stored != default[name]}
    assert changed == dict.fromkeys(load_profile("vbench-long").run.metrics, "1024k")


@pytest.mark.parametrize("setting", ["weights", "flow_weights", "head", "pretrained", "model"])
def test_a_tilde_in_the_weights_of_a_metric_is_the_home_folder(setting: str) -> None:
    local = with_local_weights("mine", {setting: "~/file", "word": "~/file"}, "")
    assert Path(local[setting]) == Path.home() / "file"
    assert local["word"] == "~/file"
