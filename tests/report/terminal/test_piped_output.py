"""Programs that read Table 1 from a pipe or from table1.txt find the columns that a release printed."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest

from bench.reporting.terminal.screen import detect_screen
from bench.reporting.terminal.summary import format_summary
from bench.reporting.terminal.table_1 import format_table_1
from bench.reporting.write import build_text_files
from tests.support.reports import make_report
from tests.support.stable_runs import stability_scores
from tests.support.table_1 import build_checked_report

MEANS = ["model", "MAWE ↓", "SCuts ↓", "CLIP ↑"]


@pytest.fixture(scope="module")
def report():
    lasting, failing = stability_scores(), stability_scores(2.0, "blur")
    return build_checked_report({"sound": [lasting, lasting], "weak": [lasting, failing]}, mawe={"weak": 1.0})


def split_cells(text):
    return [re.split(r" {2,}", line.strip()) for line in text.splitlines()]


@pytest.mark.parametrize("is_file", [False, True], ids=["pipe", "table1.txt"])
def test_the_failed_videos_and_the_main_finding_have_the_columns_of_0_9(report, is_file):
    lines = split_cells(build_text_files(report)["table1.txt"] if is_file else format_summary(report))
    header = lines.index([*MEANS, "failed", "main finding"])
    sound, weak = lines[header + 1 : header + 3]
    assert sound[:5] == ["Sound", "2.00", "2.00", "2.00", "0/2"]
    assert weak[:6] == ["Weak", "1.00", "2.00", "2.00", "1/2", "blur 1/2"]


def test_a_pipe_starts_with_its_only_table_which_has_the_marks_of_0_10(report):
    lines = split_cells(format_summary(report))
    assert lines[0][:4] == MEANS
    assert [line[0] for line in lines if len(line) > 1] == ["model", "Sound", "Weak"]
    assert lines[1][5:] == ["–", "second-best MAWE; no failure found"]
    assert lines[2][6:] == ["best MAWE"]
    assert ["Blur: videos that first fail by this loss of quality."] in lines


def test_the_counts_of_videos_keep_their_place_after_the_means(report):
    sound, weak = report.rows
    rows = (sound, replace(weak, ok=1, failed=1, planned=3))
    header, *_ = split_cells(format_summary(replace(report, rows=rows)))
    assert header == [*MEANS, "n", "excluded", "pending", "failed", "main finding"]


@pytest.mark.slow
def test_the_second_formula_of_mawe_moves_no_cell_and_precedes_the_other_remarks(report):
    videos = []
    for video in report.results.records:
        mawe = replace(video.scores["mawe"], parts={"paper": 23.67})
        videos.append(replace(video, scores={**video.scores, "mawe": mawe}))
    text = format_summary(make_report(report.info, videos))
    assert "The mean rank uses MAWE (appendix)" in text
    assert "The mean rank uses" not in format_summary(report)
    header, *rows = text.splitlines()[:3]
    old_header, *old_rows = format_summary(report).splitlines()[:3]
    assert header == old_header
    for row, old_row in zip(rows, old_rows, strict=True):
        cells, _, remarks = old_row.rpartition("  ")
        assert row.startswith(f"{cells}  MAWE (appendix) 23.67; {remarks}")


def test_a_log_has_one_short_finding_and_the_same_other_cells():
    faulty = stability_scores(2.0, "oversaturation", stagnation=4.0)
    report = build_checked_report({"sound": [stability_scores()] * 2, "weak": [faulty] * 2}, mawe={"weak": 1.0})
    brief, full = (format_summary(report, detect_screen(details=details)) for details in (False, True))
    brief_rows, full_rows = split_cells(brief)[:3], split_cells(full)[:3]
    assert brief_rows[2].pop(5) == "saturation 2/2 …"
    assert full_rows[2].pop(5) == "oversaturation 2/2, stagnant 2/2"
    assert brief_rows == full_rows
    assert ["first fail by" in text for text in (brief, full)] == [False, True]
    for details in (False, True):
        interim = format_table_1(report.table_1, report.scorecard, detect_screen(details=details))
        assert ("first fail by" in interim) == details
    assert "a visible fault, not errors" in brief
