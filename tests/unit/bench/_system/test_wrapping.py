"""On a narrow terminal, no word is split, commands can be pasted, and an interim table has something new to say."""

import re
import shlex
import sys
from types import SimpleNamespace

import pytest
from rich.cells import cell_len

from bench._system.console import print_output, print_stderr
from bench._system.wrapping import wrap_text
from bench.cli import cli
from bench.reporting.terminal import report_summary
from bench.reporting.terminal.screen import PIPE, Screen
from tests.support.commands import call

NOTE = (
    "note: the light installation lacks 视频视频视频 pretrained weights for --frame-by-frame, see `list metrics mawe`."
)
COMMAND = "python -m bench score 'my videos/*_enhanced.mp4' --method outputs_enhanced --prompts 'a red fox' --fps 8"


@pytest.fixture
def terminal(monkeypatch, capsys):
    """Return a function that makes the captured streams a terminal of 80 columns."""

    def attach(*names):
        monkeypatch.setenv("COLUMNS", "80")
        for name in names:
            monkeypatch.setattr(getattr(sys, name), "isatty", lambda: True)

    return attach


@pytest.mark.parametrize("width", range(40, 100, 7))
def test_words_stay_whole_and_a_wrapped_command_means_the_same(width):
    note = wrap_text(NOTE, width)
    assert note.split() == NOTE.split()
    assert "`list metrics mawe`" in note
    hint = wrap_text(f"To resume, run: {COMMAND}", width)
    assert shlex.split(hint[hint.index("python") :].replace("\\\n", "")) == shlex.split(COMMAND)
    assert max(map(cell_len, f"{note}\n{hint}".splitlines())) <= width


def test_a_command_is_not_continued_with_a_backslash_on_windows(monkeypatch):
    monkeypatch.setattr("bench._system.wrapping.is_windows", lambda: True)
    assert wrap_text(f"Next: {COMMAND}", 80) == f"Next:\n{COMMAND}"


def test_only_the_stream_that_is_a_terminal_is_wrapped(terminal, capsys):
    terminal("stderr")
    print_output(NOTE)
    print_stderr(NOTE)
    output, messages = capsys.readouterr()
    assert (output.count("\n"), messages.count("\n")) == (1, 2)


def test_a_table_wraps_its_cells_and_then_moves_columns_below_their_rows():
    table = [("name", "about", "paper"), ("svd", "continues the last frame of a video", "arXiv:2311.15127")]
    assert Screen(48).fit_rows(table)[1] == "svd   continues the last frame  arXiv:2311.15127\n      of a video"
    assert Screen(36).fit_rows(table)[1] == (
        "svd   continues the last frame of a\n      video\n    paper: arXiv:2311.15127"
    )
    assert Screen(80).fit_table(table) == PIPE.fit_table(table)


@pytest.mark.parametrize(
    "words",
    [
        *([name, "--help"] for name in cli.commands),
        *(["list", kind] for kind in ("methods", "metrics", "prompts", "profiles")),
        ["list", "metrics", "clip"],
        ["list", "metrics", "time_to_failure"],
        ["list", "methods", "svd"],
        ["score", "--frames", "a word that is no number, and that is long enough to need a second line"],
    ],
    ids=" ".join,
)
def test_commands_fit_80_columns(terminal, capsys, words):
    terminal("stdout", "stderr")
    call(*words)
    text = "".join(capsys.readouterr())
    assert max(map(cell_len, text.splitlines())) <= 80
    assert not re.search(r"\w-\n", text)


def test_an_interim_table_is_printed_only_for_a_new_leader(monkeypatch):
    def make_report(order, leader=""):
        rows = [SimpleNamespace(method=name, ok=1, is_model=True) for name in order]
        return SimpleNamespace(ordered_rows=rows, rankings={"mawe": SimpleNamespace(leaders=set(leader))})

    reports = iter([*map(make_report, ["", "a", "ab", "cab", "acb"]), make_report("acb", "a"), make_report("abc", "a")])
    monkeypatch.setattr(report_summary, "load_results", lambda stores: None)
    monkeypatch.setattr(report_summary, "build_run_report", lambda sources: next(reports))
    monkeypatch.setattr(report_summary, "format_summary", lambda *arguments: "table")
    monkeypatch.setattr(report_summary, "without_hidden_notes", lambda report: report)
    interim = report_summary.InterimSummary(None, PIPE, ())
    assert [interim.format_if_new() for _ in range(7)] == ["", "table", "", "table", "", "table", ""]
