"""Input that a release accepted gets a warning, never a new error."""

from __future__ import annotations

import json
from pathlib import Path

import numpy as np
import pytest

from bench import Monitor, load
from bench.analysis.human_eval.judgements import load_saved_judgements
from bench.analysis.records.sources import gather
from bench.store.reviews import REVIEW_FORMAT
from tests.support import stores
from tests.support.fake_gpus import report_gpus
from tests.support.tiny_grid import BRIGHTNESS, WALK, arguments, call, write_inputs


@pytest.fixture(autouse=True)
def _work_in_a_temporary_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("late.csv", "a,b,answer\n"),
        ("late.json", ""),
        ("late.json", json.dumps({"format": REVIEW_FORMAT, "reviewer": "late", "answers": []})),
    ],
)
def test_a_judge_without_answers_does_not_block_the_others(name, content, monkeypatch, capsys):
    monkeypatch.setattr("bench.reporting.write_report", lambda store, **options: "index.html")
    store = stores.run(Path("out"), stores.info("out", ["oak", "elm"]), {"oak": 1.0, "elm": 2.0})
    Path("early.csv").write_text("a,b,answer\noak-fox-24,elm-fox-24,b\n")
    Path(name).write_text(content)
    assert call("judge", "early.csv", name, "--run", "out") == 0
    assert f"warning: {name} has no answers" in capsys.readouterr().err
    judgements, _ = load_saved_judgements(gather([store]))
    assert [judgement.answer for judgement in judgements] == ["b"]


@pytest.mark.parametrize(
    ("options", "num_gpus", "warning"),
    [
        ("--executor serial --workers 2", 0, "--workers 2 has no effect with --executor serial"),
        ("--executor serial --device cuda --gpus-per-worker 1", 1, "has no effect with --executor serial"),
        ("--gpus-per-worker 0.5", 0, "--gpus-per-worker has no effect on the device cpu"),
        ("--device cuda:0 --gpus-per-worker 2", 1, "has no effect on the single GPU cuda:0"),
        ("--device cuda", 0, "scoring on the CPU"),
        ("--device cuda --gpus-per-worker 1", 0, "scoring on the CPU"),
        ("--device gpu", 1, "scoring on the CPU"),
    ],
)
def test_score_ignores_an_option_without_effect(options, num_gpus, warning, monkeypatch, capsys):
    report_gpus(monkeypatch, [24] * num_gpus)
    stores.write_flat_video(Path("clip.mkv"), 100, count=4)
    assert call("score", "clip.mkv", "--metrics", "exposure", "--out", "out", *options.split()) == 0
    (line,) = [line for line in capsys.readouterr().err.splitlines() if warning in line]
    assert line.startswith("warning: ")
    assert load("out").status.tolist() == ["ok"]


@pytest.mark.parametrize("options", ["--executor serial --workers 2", "--gpus-per-worker 1", "--set run.device=gpu"])
def test_run_ignores_an_option_without_effect(options, capsys):
    write_inputs(Path(), WALK.replace("continues_start=True", "continues_start=False, reads_start=False") + BRIGHTNESS)
    assert call(*arguments(*options.split(), "--dry-run")) == 0
    output = capsys.readouterr()
    assert "has no effect" in output.err
    assert "by this process" in output.out


@pytest.mark.slow
def test_monitor_needs_no_gpu_for_pixel_metrics(monkeypatch):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "")
    monitor = Monitor("out", metrics="exposure", fps=8, device="cuda")
    assert monitor.log(1, [np.full((8, 16, 16, 3), 100, np.uint8)], ["a gray wall"])
