"""A mean of SCuts gets a sign if most of the model's cuts come from the encoding."""

from dataclasses import replace

import pytest

from bench.analysis.dataframes import breaks
from bench.reporting.terminal.summary import format_summary
from bench.store.records import StoredScore
from tests.support.reports import make_report
from tests.support.table_1 import COLUMNS, TERMINAL, build_from_videos, find_row, make_scored_videos, write_formats


@pytest.fixture
def report(monkeypatch):
    """Three models with four cuts per video. The test of single cuts is replaced by a stored count."""
    monkeypatch.setattr(breaks, "count_encoding_cuts", lambda series, _fps: int(series["scuts"]["keyframes"][0]))
    videos = []
    for model, num_keyframes in (("coded", 3), ("half", 2), ("clean", 0)):
        cuts = StoredScore(4.0, {}, {"cuts": [20.0, 40.0, 60.0, 80.0], "keyframes": [num_keyframes]}, "1")
        for video in make_scored_videos(model, (9.0, 5.0, 4.0, 30.0), range(2), lossy=True):
            videos.append(replace(video, scores={**video.scores, "scuts": cuts}))
    return build_from_videos(videos)


def test_the_cell_has_an_explained_sign_unless_programs_read_it(report):
    formats = write_formats(report)
    for name in ("terminal", "page", "mawe-scuts-clip.tex", "paper-table.tex", "scores.tex"):
        sign = r"{\P}" if name.endswith(".tex") else "¶"
        assert sign in find_row(formats[name], "Coded").partition("4.00")[2].partition("30.00")[0], name
        assert formats[name].count(sign) == 2, name
        assert "Not compared" not in formats[name]
    for name, cell in {"pipe": "4.00", "table1.md": "**4.00**", "table1.tex": r"\textbf{4.00}"}.items():  # A joint best
        assert cell in find_row(formats[name], "Coded").split(), name
        assert "Most cuts of Coded come from the encoding" in formats[name], name


def test_a_scorecard_has_the_sign_too(report):
    report = make_report(replace(report.info, metrics=COLUMNS[1:2]), report.results.records)
    screen = format_summary(report, TERMINAL)
    assert find_row(screen, "Coded").index("4.00¶") == find_row(screen, "Half").index("4.00")
    assert "¶ Most cuts come from the encoding" in screen
    assert "¶" not in format_summary(report)
