"""Shared fixtures: the small run of `tests/support/sample_run.py`, its `Report` and its written report."""

import os
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from bench.config.catalog import find_plugins
from bench.report_content.sections.report import Report
from bench.reporting import write_report
from bench.store.records import StoredScore
from bench.store.store import Store
from tests.support.reports import make_report
from tests.support.sample_run import NUM_FRAMES, PLUGIN, PROMPTS, record, run_info, write_video


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> Store:
    """alpha and beta are complete. gamma has a failed, a skipped and a pending video. delta has its own first chunk."""
    folder = tmp_path_factory.mktemp("run")
    plugin = folder / "plugin.py"
    plugin.write_text(PLUGIN)
    find_plugins([str(plugin)])  # register it, as the run's author did
    store = Store(folder / "synthetic")
    store.open(run_info(("alpha", "beta", "gamma", "delta"), plugin))
    undefined = StoredScore(None, {}, {"values": [None] * NUM_FRAMES}, "1", "nothing moves", {"scale": 2.0})
    for index, prompt in enumerate(PROMPTS):
        alpha = record("alpha", prompt, 1.0 + index)
        if prompt.id == "crane":
            alpha = replace(alpha, scores={**alpha.scores, "wobble": undefined})
        videos = (alpha, record("beta", prompt, 4.0), record("delta", prompt, 0.5, start="elsewhere"))
        for blue, made in enumerate(videos, start=89):  # Identical videos would get a warning.
            store.save(write_video(store, made, blue))
    for prompt, status in zip(PROMPTS, ("failed", "skipped"), strict=False):
        reason = f"gamma {status}: weights & <b>bytes</b>"
        store.save(record("gamma", prompt, 9.0, status=status, reason=reason, scores={}, cost={}, num_frames=0))
    return store


@pytest.fixture(scope="module")
def report(store: Store) -> Path:
    return write_report(store).parent


@pytest.fixture(scope="module")
def data(store: Store) -> Report:
    return make_report(store.info(), store.records())


@pytest.fixture(scope="session")
def pdflatex() -> None:
    """Skip the test if TeX is missing. With `CI=true`, fail instead."""
    if shutil.which("pdflatex") is None:
        message = "pdflatex is not installed: run tests/report/install-tex"
        if os.environ.get("CI") == "true":
            pytest.fail(message)
        pytest.skip(message)
