"""The closing line of `run` and `score`, and their exit code. Other tests parse this line with `read_closing_line`."""

from dataclasses import replace

import pytest

from bench.execution.summary import RunSummary
from tests.support.commands import read_counts
from tests.support.quick_runs import STILL, QuickRuns


def test_the_wording_of_the_closing_line(workdir, monkeypatch, capsys):
    bench = QuickRuns(monkeypatch, capsys)
    first = bench(f"{STILL} --shard 1/2").splitlines()[-1]
    assert first.startswith("out: 3 videos ok. This was shard 1/2. Whole run: 3 of 6 videos ok, 3 pending. When")
    assert bench(STILL).splitlines()[-1] == "out: 6 videos ok. Next: python -m bench report out"


@pytest.mark.parametrize(
    ("fields", "sentence", "counts", "code"),
    [
        ({"ok": 1, "failed": 1}, "1 video ok, 1 failed", {"ok": 1, "failed": 1}, 1),
        ({"ok": 1, "skipped": 1}, "1 video ok, 1 skipped", {"ok": 1, "skipped": 1}, 0),
        ({"ok": 0, "skipped": 2}, "0 videos ok, 2 skipped", {"ok": 0, "skipped": 2}, 1),
        ({"ok": 1}, "1 video ok, 1 without a record", {"ok": 1, "without a record": 1}, 1),
        ({"not_replaced": 1}, "2 videos ok, 1 not replaced", {"ok": 2, "not replaced": 1}, 1),
        ({"damage": ("a",)}, "2 videos ok, 1 corrupt file regenerated", {"ok": 2, "regenerated": 1}, 0),
        ({"not_computed": ("a", "b")}, "2 videos ok, a and b not computed", {"ok": 2, "not computed": ["a", "b"]}, 0),
        (
            {"incomplete": 1, "failed_scores": 2},
            "1 video ok, 1 incomplete, 2 scores failed",
            {"ok": 1, "incomplete": 1, "scores failed": 2},
            1,
        ),
    ],
)
def test_counts_and_exit_code(fields, sentence, counts, code):
    finished = RunSummary(planned=2, ok=2, failed=0, skipped=0, failed_scores=0, skipped_scores=0, reasons=())
    summary = replace(finished, **fields)
    assert (summary.sentence(), summary.exit_code) == (sentence, code)
    assert read_counts(f"out: {sentence}.") == counts
