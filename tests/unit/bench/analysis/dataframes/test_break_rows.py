"""The summary of the breaks agrees with the scorecard."""

from dataclasses import replace

from bench.analysis.dataframes.break_rows import summarize_break_kinds
from tests.support.reports import make_report
from tests.support.stable_runs import stability_run, stability_scores


def test_each_kind_of_degradation_has_its_earliest_onset_and_the_count_of_the_scorecard():
    videos = [stability_scores(3.0, "color_cast,oversaturation"), *[stability_scores(8.0, "oversaturation", 4.0)] * 2]
    info, records = stability_run({"a": videos})
    report = make_report(info, [replace(record, start="") for record in records])
    summary = summarize_break_kinds(report.results.breaks, report.results.records).set_index("label")
    assert summary[["videos", "failed", "first"]].T.to_dict("list") == {
        "oversaturation": [3, 3, 3.0],
        "color cast": [1, 1, 3.0],
        "stagnation": [2, 0, 4.0],
    }
    assert report.scorecard.rows[0].findings[0] == "oversaturation 3/3"
