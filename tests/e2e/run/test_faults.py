"""A failing plugin loses only its own video or score. Work skipped for missing weights is done later."""

import re
from pathlib import Path

import pytest

import bench
from bench.store.store import Store
from tests.e2e.run.faulty import command
from tests.support.commands import call, read_counts
from tests.support.repositories import SETTINGS, define_method, define_metric, write
from tests.support.tiny_grid import arguments, videos

pytestmark = pytest.mark.usefixtures("shared_imports")


@pytest.mark.parametrize(
    ("fault", "words"),
    [
        ("raises", "faulty raised ZeroDivisionError: half way"),
        ("float", "faulty returned float64 [21, 16, 24, 3]: the values run from"),
        ("few", "faulty stopped 1 frames short: it must yield exactly 21 new frames"),
        ("many", "faulty yielded at least 21 frames too many"),
        ("size", "faulty yielded frames of shape [21, 15, 24, 3]"),
        ("grey", "faulty returned uint8 [21, 16, 24]: frame 0 has shape [21, 16, 24]: expected RGB"),
        ("empty", "faulty yielded frames of shape [0, 16, 24, 3]"),
        ("list", "faulty returned a list of 21 x a list of 16"),
    ],
)
def test_a_failing_method_loses_only_its_own_video(
    here: Path, capsys: pytest.CaptureFixture[str], fault: str, words: str
) -> None:
    options = ["--set", f"methods.faulty.fault={fault}", "--set", "methods.faulty.word=blue"]
    assert command(*options, methods="faulty,still") == 1
    output = capsys.readouterr()
    assert read_counts(output.out) == {"ok": 3, "failed": 1}
    assert f"1 x {words}" in output.err
    status = {(r.method, r.prompt.text): (r.status, r.reason) for r in Store("out").records()}
    assert status["faulty", "a blue square"] == ("failed", status["faulty", "a blue square"][1])
    assert words in status["faulty", "a blue square"][1]
    assert status["faulty", "a red circle"] == ("ok", "")
    assert len(videos("out")) == 3


@pytest.mark.slow
@pytest.mark.parametrize("executor", ["serial", "processes"])
def test_skipped_videos_are_generated_once_weights_are_fetched(
    here: Path, capsys: pytest.CaptureFixture[str], executor: str
) -> None:
    options = ["--set", "methods.faulty.fault=weights", "--seeds", "0,1", "--executor", executor]
    assert command(*options, methods="faulty,still") == 0
    assert read_counts(capsys.readouterr().out) == {"ok": 4, "skipped": 4}
    assert command(*options, methods="faulty,still") == 0
    captured = capsys.readouterr()
    assert read_counts(captured.out) == {"ok": 4, "skipped": 4}
    assert "[4/4 videos] faulty" in captured.err
    assert call(*arguments(*options, "--dry-run", methods="faulty,still")) == 0
    assert "4 videos to generate" in capsys.readouterr().out
    Path("fetched").touch()
    assert command(*options, methods="faulty,still") == 0
    assert read_counts(capsys.readouterr().out) == {"ok": 8}
    assert command(*options, methods="faulty,still") == 0
    assert "videos]" not in capsys.readouterr().err


def test_skipped_scores_are_computed_once_weights_are_fetched(
    here: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    options = ["--metrics", "darkness,brightness", "--set", "metrics.darkness.breaks=weights", "--seeds", "0,1"]
    assert command(*options) == 1  # the metric was requested by name
    with monkeypatch.context() as unread:
        unread.setattr("bench.execution.worker.read_verified_video", None)  # without a metric, no video is read
        assert command(*options) == 1
    captured = capsys.readouterr()
    assert read_counts(captured.out) == {"ok": 4, "not computed": ["darkness"]}
    assert "error: requested metrics were not computed: darkness" in captured.err
    Path("fetched").touch()
    hashes = videos("out")
    assert command(*options) == 0
    assert read_counts(capsys.readouterr().out) == {"ok": 4}
    assert videos("out") == hashes
    assert command(*options) == 0
    assert "videos]" not in capsys.readouterr().err


@pytest.mark.slow
def test_missing_weights_of_a_profile_metric_give_a_note(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    options = ["--metrics", "", "--set", "metrics.darkness.breaks=weights"]
    assert command(*options) == 0
    assert "Not computed: darkness." in capsys.readouterr().err


NETWORKED = """
from dataclasses import dataclass
import numpy as np
from generators.api import method

@method(name="networked", title="Networked", paper="", licence="none", continues_start=False)
@dataclass
class Networked:
    weights: str = "hub:me/mine"

    def generate(self, request, start):
        yield np.zeros((request.num_frames, request.height, request.width, 3), np.uint8)
"""


@pytest.mark.core
@pytest.mark.slow
def test_a_method_without_its_weights_is_skipped_before_the_run_and_keeps_its_videos(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    Path("networked.py").write_text(NETWORKED)
    Path("weights/me/mine").mkdir(parents=True)
    options = ["--plugin", "networked.py", "--weights-dir", "weights"]
    assert command(*options, methods="networked,still") == 0
    hashes = videos("out")
    first, _ = sorted(Path("out/cells/networked").glob("*.json"))
    first.unlink()
    Path("weights/me/mine").rmdir()
    capsys.readouterr()
    assert command(*options, "--redo", "all", methods="networked,still") == 0
    captured = capsys.readouterr()
    assert read_counts(captured.out) == {"ok": 3, "skipped": 1}
    assert "1 x no me/mine" in captured.err
    assert "[2/2 videos] still" in captured.err
    assert videos("out") == hashes
    assert command(*options, methods="networked,still") == 0
    assert "videos]" not in capsys.readouterr().err
    Path("weights/me/mine").mkdir()
    assert command(*options, methods="networked,still") == 0
    assert read_counts(capsys.readouterr().out) == {"ok": 4}


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "counted"), [("refuses", "skipped"), ("raises", "failed")])
def test_unsupported_requests_are_retried_only_with_redo(
    here: Path, capsys: pytest.CaptureFixture[str], fault: str, counted: str
) -> None:
    options = ["--set", f"methods.faulty.fault={fault}", "--set", "methods.faulty.word=blue"]
    code = int(counted == "failed")
    assert command(*options, methods="faulty") == code
    assert read_counts(capsys.readouterr().out) == {"ok": 1, counted: 1}
    assert command(*options, methods="faulty") == code
    assert "videos]" not in capsys.readouterr().err
    assert command(*options, "--redo", "failed", methods="faulty") == code
    assert "[1/1 videos] faulty · p002" in capsys.readouterr().err
    assert command(*options, "--redo", "all", methods="faulty") == code
    assert "[2/2 videos]" in capsys.readouterr().err


@pytest.mark.core
@pytest.mark.slow
def test_dying_process_loses_only_its_own_video(here: Path) -> None:
    options = ["--set", "methods.faulty.fault=dies", "--set", "methods.faulty.word=red", "--executor", "processes"]
    assert command(*options, methods="faulty,still") == 1
    status = {(r.method, r.prompt.text): (r.status, r.reason) for r in Store("out").records()}
    assert status.pop(("faulty", "a red circle")) == (
        "failed",
        "faulty lost its process: ended with exit code 9; tried 3 times",
    )
    assert set(status.values()) == {("ok", "")}


@pytest.mark.slow
@pytest.mark.parametrize("breaks", ["begin", "update", "compute"])
def test_a_faulty_metric_loses_its_own_score_only(here: Path, capsys: pytest.CaptureFixture[str], breaks: str) -> None:
    options = ["--metrics", "darkness,brightness", "--set", f"metrics.darkness.breaks={breaks}"]
    assert command(*options) == 1
    assert read_counts(capsys.readouterr().out) == {"ok": 0, "incomplete": 2, "scores failed": 2}
    for record in Store("out").records():
        assert set(record.scores) == {"darkness", "brightness"}
        assert record.scores["brightness"].value is not None
        lost = record.scores["darkness"]
        assert (lost.value, lost.status) == (None, "failed")
        assert re.fullmatch(rf"darkness raised KeyError: '{breaks}' \(plugin\.py, line \d+\)", lost.reason)
    assert command(*options) == 1
    assert "videos]" not in capsys.readouterr().err
    assert command(*options, "--redo", "failed", "--set", "metrics.darkness.breaks=never") == 0


def test_missing_first_chunk_weights_are_recorded_for_every_video(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    options = ["--set", "first_chunk.weights=mini:none_such"]
    assert call(*arguments(*options)) == 1
    assert read_counts(capsys.readouterr().out) == {"ok": 0, "skipped": 2}
    assert all("first chunk: no toy weights" in record.reason for record in Store("out").records())


def test_an_error_in_the_first_chunk_is_named_once_and_logged(here: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def draw(self: object, request: object) -> None:
        raise KeyError("conv_in.weight")

    monkeypatch.setattr("generators.first_chunk.FirstChunk.draw", draw)
    assert call(*arguments("--set", "first_chunk.weights=mini:text_to_video")) == 1
    reasons = [record.reason for record in Store("out").records()]
    assert reasons
    assert all(reason.startswith("first chunk raised KeyError") for reason in reasons)
    assert "in draw" in Path("out/run.log").read_text()


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
@pytest.mark.parametrize("num_refused", [3, 7])
def test_a_method_that_refuses_its_first_prompts_gets_the_others(num_refused, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("large.toml").write_text('extends = "mini"\nname = "large"\nkeep_models_loaded = false\n')
    body = "level = {True: 100}['man' not in request.prompt]"
    write({"hosted.py": define_method("hosted", body), "level.py": define_metric()})
    prompts = [*(f"a man of {age}" for age in range(num_refused)), "a red square", "a blue square"]
    options = {"frames": 2, "metrics": "level", "plugins": ["hosted.py", "level.py"], "set": SETTINGS, "out": "out"}
    for redo in ("", "failed"):
        scores = bench.run("hosted", prompts, "large.toml", executor="serial", redo=redo, **options)
    assert scores["value"].dropna().tolist() == [100, 100]
