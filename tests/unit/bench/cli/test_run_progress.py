"""Tests of the progress display and of the hints at the end of a run."""

import io
import sys
from typing import Any

import pytest

from bench._system.console import log_message
from bench.cli.run_progress import ProgressDisplay, show_spinner
from bench.config.prompt import Prompt
from bench.execution.run_outcome import RunSummary
from bench.planning.schedule import FIRST_PASS, FIRST_TABLE
from bench.planning.task import Outcome, Task
from bench.reporting.terminal.scores_table import suggest_weightless_options
from bench.store.cell import Cell
from bench.store.records import Record, StoredScore

LACKED = "Once the missing weights or packages are installed, run the same command again."
FAILED = "To retry after these errors, pass --redo failed."

CELLS = {method: Cell(method, method, Prompt("p1", "a ball"), 0, "start") for method in ("still", "svd")}


def test_each_task_prints_one_line_with_speed_and_remaining_time(capsys: Any) -> None:
    still, svd = (Task("video", cell) for cell in CELLS.values())
    new_record = Record("still", "still", "Still", still.cell.prompt, 0, "ok", num_frames=20)
    display = ProgressDisplay()
    with display.phase("cells", [still, svd, svd], workers=1):
        display.done(Outcome(still, "ok", "", 2.0, new_record))
        display.note("svd is slow")
        display.done(Outcome(svd, "failed", "no \x1bluck", 6.0))
    first, note, second = capsys.readouterr().err.splitlines()
    assert first.startswith("[1/3 cells] still · p1 · seed 0: ok, 2.0 s · 2.0 s each · ")
    assert first.endswith(" frames/s · 0:04 left")
    assert note == "note: svd is slow"
    assert second.startswith(r"[2/3 cells] svd · p1 · seed 0: error, 6.0 s (no \x1bluck) · 4.0 s each · ")
    assert second.endswith("· 0:04 left")


def test_task_without_frames_shows_no_frame_rate(capsys: pytest.CaptureFixture[str]) -> None:
    start, display = Task("start", CELLS["still"]), ProgressDisplay()
    with display.phase("first chunks", [start], workers=1):
        display.done(Outcome(start, "ok", "", 1.0))
    assert capsys.readouterr().err == "[1/1 first chunks] p1 · seed 0: ok, 1.0 s · 1.0 s each · 0:00 left\n"


def test_the_table_is_shown_once_a_prompt_is_complete(capsys: pytest.CaptureFixture[str]) -> None:
    tasks = [Task("video", cell, part=prompt) for prompt in ("p1", "p2") for cell in CELLS.values()]
    display = ProgressDisplay(lambda: "the table")
    with display.phase("cells", tasks, workers=1):
        for task in tasks:
            display.done(Outcome(task, "ok", "", 1.0))
    lines = capsys.readouterr().err.splitlines()
    assert [line.partition(" · ")[0] for line in lines if line] == [
        "[1/4 cells] still",
        "[2/4 cells] svd",
        "Results so far:",
        "the table",  # the last one is printed by the command
        "[3/4 cells] still",
        "[4/4 cells] svd",
    ]


def test_terminal_shows_lines_and_tables_above_the_bar(monkeypatch: pytest.MonkeyPatch, capsys: Any) -> None:
    monkeypatch.setattr("bench.cli.run_progress.stderr_is_terminal", lambda: True)
    monkeypatch.setenv("FORCE_COLOR", "1")
    tasks = [Task("video", CELLS["still"], part=prompt) for prompt in ("p1", "p2")]
    display = ProgressDisplay(lambda: "method  MAWE")
    with display.phase("cells", tasks, workers=1):
        display.done(Outcome(tasks[0], "ok", "", 1.0))
    shown = capsys.readouterr().err
    assert shown.index("still · p1 · seed 0: ok") < shown.index("method  MAWE") < shown.rindex("cells")


def test_closed_terminal_does_not_end_the_run(monkeypatch: pytest.MonkeyPatch) -> None:
    class Gone(io.StringIO):
        def write(self, text: str) -> int:
            raise OSError(5, "Input/output error")

    task, display = Task("video", CELLS["still"]), ProgressDisplay()
    monkeypatch.setattr("bench.cli.run_progress.stderr_is_terminal", lambda: True)
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setattr("sys.stderr", Gone())
    with display.phase("cells", [task, task], workers=1):
        display.note("first")
        display.done(Outcome(task, "ok", "", 1.0))


@pytest.mark.parametrize("shares_terminal", [False, True])
def test_nothing_is_erased_on_a_terminal_that_a_method_shares(shares_terminal, monkeypatch, capsys):
    monkeypatch.setattr("bench.cli.run_progress.stderr_is_terminal", lambda: True)
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    task, display = Task("video", CELLS["still"]), ProgressDisplay(shares_terminal=shares_terminal)
    with display.phase("videos", [task], workers=1):
        display.done(Outcome(task, "ok", "", 1.0))
    shown = capsys.readouterr().err
    assert (shown == "[1/1 videos] still · p1 · seed 0: ok, 1.0 s · 0:00 left\n") == shares_terminal


def test_spinner_is_shown_on_a_terminal(monkeypatch: pytest.MonkeyPatch, capsys: Any) -> None:
    with show_spinner("writing"):
        pass
    assert capsys.readouterr() == ("", "")
    monkeypatch.setenv("FORCE_COLOR", "1")
    with show_spinner("writing"):
        pass
    out, err = capsys.readouterr()
    assert (out, "writing" in err) == ("", True)


def test_a_note_erases_the_line_of_a_spinner(monkeypatch: pytest.MonkeyPatch) -> None:
    stream = io.TextIOWrapper(io.BytesIO(), encoding="utf-8", write_through=True)
    monkeypatch.setattr(sys, "stderr", stream)
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    note = f"note: [bold] {'long/' * 100}"
    with show_spinner("writing"):
        log_message("note: this draws the spinner at once")
        log_message(note)
    assert f"writing\r\x1b[2K{note}\n".encode() in stream.buffer.getvalue()


@pytest.mark.parametrize(
    ("failed", "skipped_scores", "hints"),
    [
        (1, 0, [FAILED]),
        (0, 1, [LACKED]),
        (1, 1, [LACKED, FAILED]),
        (0, 0, []),
    ],
)
def test_final_hint_contains_only_relevant_advice(failed: int, skipped_scores: int, hints: list[str]) -> None:
    summary = RunSummary(2, 2 - failed, failed, 0, 0, skipped_scores, ())
    assert summary.remarks() == hints


def test_missing_weights_suggest_a_weightless_setting() -> None:
    lost = {
        "mawe": StoredScore(None, status="skipped", settings={"flow": "raft_large"}),
        "clip": StoredScore(None, status="skipped", settings={"clip_model": "ViT-B-32"}),
        "seams": StoredScore(None, status="skipped", settings={"flow": "raft_large", "clip_model": "ViT-B-32"}),
    }
    new_record = Record("a", "ours", "Ours", Prompt("p1", "a ball"), 0, "ok", num_frames=20, scores=lost)
    flow, clip = suggest_weightless_options([new_record])
    assert flow.startswith("To score mawe and seams without that download, use --flow-weights FILE")
    assert "or else --flow dis" in flow
    assert "--set metrics.clip.model=hub:google/siglip" in clip


@pytest.mark.parametrize("parts", [(FIRST_TABLE, FIRST_PASS), (FIRST_PASS, FIRST_TABLE)])
def test_table_1_is_the_only_interim_table(capsys, parts):
    tasks = [Task("video", CELLS["svd"], part=part) for part in (*parts, "p2", "p3")]
    display = ProgressDisplay(lambda: "another table", lambda: "first table")
    with display.phase("videos", tasks, workers=1):
        for task in tasks:
            display.done(Outcome(task, "ok", "", 1.0))
    assert [line for line in capsys.readouterr().err.splitlines() if "table" in line] == ["first table"]
