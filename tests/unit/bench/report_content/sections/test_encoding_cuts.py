"""A mean of SCuts gets a sign if most of the model's cuts come from the encoding."""

from dataclasses import replace

import pytest

from bench.analysis.dataframes import break_rows
from bench.reporting.tables.scorecard_table import build_scorecard_table
from bench.reporting.tables.table_1 import build_table_1
from bench.store.records import StoredScore
from tests.support.reports import make_report
from tests.support.table_1 import COLUMNS, build_from_videos, make_scored_videos


@pytest.fixture
def report(monkeypatch):
    """Three models with four cuts per video. The test of single cuts is replaced by a stored count."""
    monkeypatch.setattr(break_rows, "count_encoding_cuts", lambda series, _fps: int(series["scuts"]["keyframes"][0]))
    videos = []
    for model, num_keyframes in (("coded", 3), ("half", 2), ("clean", 0)):
        cuts = StoredScore(4.0, {}, {"cuts": [20.0, 40.0, 60.0, 80.0], "keyframes": [num_keyframes]}, "1")
        for video in make_scored_videos(model, (9.0, 5.0, 4.0, 30.0), range(2), lossy=True):
            videos.append(replace(video, scores={**video.scores, "scuts": cuts}))
    return build_from_videos(videos)


def test_the_cell_has_an_explained_sign_in_table_1_and_in_a_scorecard(report):
    only_cuts = make_report(replace(report.info, metrics=COLUMNS[1:2]), report.results.records)
    for table in (build_table_1(report), build_scorecard_table(only_cuts)):
        assert [table.get_cell(model, "SCuts").signs for model in ("coded", "half", "clean")] == ["¶", "", ""]
        assert table.legend[0].startswith("¶ Most cuts come from the encoding")
