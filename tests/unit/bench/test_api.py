"""Tests of `bench.load`, which returns scores as a DataFrame."""

import os
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import pytest

from bench import load
from bench._system import shared_contexts
from bench.analysis.records.sources import gather
from bench.analysis.scores import COLUMNS, Scores
from bench.config.environment import offline
from bench.errors import BenchError, ConfigError, StoreError
from bench.store.records import StoredScore
from bench.store.store import Store
from tests.support.reports import make_report
from tests.support.stores import PROMPTS, info, record, run


@pytest.fixture
def store(tmp_path: Path) -> Store:
    """svd is complete. pan has a failed video, an undefined score and a score that is still missing."""
    store = run(tmp_path / "a", info("a", ["svd", "pan"]), {"svd": 4.0}, cost={"seconds_per_frame": 0.5})
    undefined = StoredScore(None, {}, {"values": [None, 1.0]}, "1", "nothing moves", {"scale": 1.0})
    failed = record("pan", PROMPTS[0], 0.0, status="failed", reason="out of memory", scores={})
    store.save(replace(failed, num_frames=0, fps=0.0))
    store.save(record("pan", PROMPTS[1], 0.0, scores={"wobble": undefined}, extra={"cfg": "7.5"}))
    store.save(record("pan", PROMPTS[2], 0.0, scores={"old": StoredScore(2.0, version="3")}))
    return store


def test_one_row_per_video_and_metric(store: Store) -> None:
    scores = load(store.path)
    assert isinstance(scores, Scores)
    assert list(scores.columns) == [*COLUMNS, "extra.cfg"]
    found = scores[["method", "prompt_id", "metric", "status", "reason"]].values.tolist()
    assert found == [
        *(["svd", prompt.id, "wobble", "ok", ""] for prompt in PROMPTS),
        ["pan", "fox", "wobble", "failed", "out of memory"],
        ["pan", "otter", "wobble", "ok", "nothing moves"],
        ["pan", "crane", "wobble", "skipped", "not scored yet"],
        ["pan", "crane", "old", "ok", ""],
    ]
    assert scores["value"].tolist()[:3] == [4.0, 5.0, 6.0]
    assert scores["value"].isna().tolist() == [False, False, False, True, True, True, False]
    assert scores["frames"].fillna(-1).tolist() == [24, 24, 24, -1, 24, 24, 24]
    assert scores["fps"].fillna(-1).tolist() == [8, 8, 8, -1, 8, 8, 8]
    assert scores["seconds_per_frame"].tolist()[:3] == [0.5] * 3
    assert scores[scores["extra.cfg"] == "7.5"]["prompt_id"].tolist() == ["otter"]
    assert scores["settings_hash"].nunique() == 3


def test_extra_columns_keep_the_order_of_the_manifest(tmp_path: Path) -> None:
    """Records store them sorted by name, and earlier releases stored no order."""
    extra = {"steps": "30", "author": "Ada", "model": "ours"}
    for order in (("steps", "model", "author"), ()):
        store = run(tmp_path / "-".join(order), replace(info("a", ["svd"]), columns=order), {"svd": 1.0}, extra=extra)
        found = [name for name in load(store.path) if name.startswith("extra.")]
        assert found == [f"extra.{name}" for name in order or sorted(extra)]


def test_means_match_the_results_table(store: Store) -> None:
    sources = gather([store])
    table = {row.method: row for row in make_report(sources.info, sources.records).rows}
    means = load(store.path).groupby(["method", "metric"])["value"].mean()
    assert means["svd", "wobble"] == table["svd"].scores["wobble"].mean == 5.0


def test_series_of_a_selection(store: Store) -> None:
    scores = load(store.path)
    series = scores[scores["method"] == "pan"].series("wobble")
    assert series.columns.tolist() == ["method", "title", "prompt_id", "seed", "series", "index", "value"]
    assert series[["prompt_id", "series", "index"]].values.tolist() == [["otter", "values", 0], ["otter", "values", 1]]
    assert series["value"].isna().tolist() == [True, False]
    assert len(scores.series("wobble")) == 3 * 24 + 2
    with pytest.raises(KeyError, match=r"^this table has no scores .* 'wobbel'\. Available: old, wobble$") as raised:
        scores.series("wobbel")
    assert isinstance(raised.value, BenchError)


def test_several_folders_and_selected_models(store: Store, tmp_path: Path) -> None:
    run(tmp_path / "b", info("b", ["seine"]), {"seine": 1.0})
    both = load(store.path, tmp_path / "b", methods="seine,svd")
    assert both.groupby("method")["value"].mean().to_dict() == {"svd": 5.0, "seine": 2.0}


def test_invalid_arguments_raise_clear_errors(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="pass at least one results folder"):
        load()
    with pytest.raises(StoreError, match=r"run\.json: not found"):
        load(tmp_path)


def test_importing_the_package_imports_no_pandas() -> None:
    code = "import bench, bench.cli, sys; print([m for m in ('pandas', 'torch', 'numpy') if m in sys.modules])"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"


def test_a_load_may_outlast_the_call_of_another_thread(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("HF_HUB_OFFLINE", raising=False)
    before = dict(os.environ)

    def end_other_call(*_: object, **__: object) -> str | None:
        other_call.close()
        return os.environ.get("HF_HUB_OFFLINE")

    monkeypatch.setattr("bench.analysis.scores.load_scores", end_other_call)
    with ExitStack() as other_call:
        other_call.enter_context(offline())
        assert load("results") == "1"
    assert dict(os.environ) == before


def test_threads_take_turns_to_load(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    def try_from_another_thread(*_: object, **__: object) -> bool:
        return pool.submit(shared_contexts._READING_LOCKS[os.getpid()].acquire, blocking=False).result()

    with ThreadPoolExecutor() as pool:
        assert all(map(load(store.path).equals, pool.map(load, [store.path] * 4)))
        monkeypatch.setattr(shared_contexts, "_READING_LOCKS", {os.getpid(): threading.RLock()})
        monkeypatch.setattr("bench.analysis.scores.load_scores", try_from_another_thread)
        assert load(store.path) is False
