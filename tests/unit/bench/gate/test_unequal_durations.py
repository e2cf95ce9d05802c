"""A model whose short videos never degrade is not worse than a model whose longer videos do."""

from dataclasses import replace

import pytest

from bench.gate.gate import CompareOptions, compare_versions
from bench.gate.runs import combine_versions
from bench.reporting.tables.display import arrange_for_display
from bench.store.external_videos import ASSUMED_RATE_FLAG
from tests.support.reports import make_report, make_sources
from tests.support.stable_runs import stability_run, stability_scores
from tests.support.tables import read_column_marks

PROMPTS = 8
LONG = (240, 8.0)  # frames and frame rate of a 30 s video
FASTER = (240, 48.0)  # 5 s; the number of frames is the same, so the models are compared
SHORTER = (40, 8.0)  # 5 s; flagged as another length


def make_run(**models):
    """Return a run in which each model is ((frames, frame rate), the onset of each video)."""
    info, records = stability_run(
        {
            name: [stability_scores(onset, num_frames=frames, fps=fps) for onset in onsets]
            for name, ((frames, fps), onsets) in models.items()
        }
    )
    shapes = {name: shape for name, (shape, _) in models.items()}
    return info, [replace(r, num_frames=shapes[r.method][0], fps=shapes[r.method][1]) for r in records]


@pytest.mark.parametrize("sort", ["", "stable_time"])
@pytest.mark.parametrize("shape", [FASTER, SHORTER])
def test_a_model_that_never_degrades_is_listed_first_and_never_loses(shape, sort):
    report = make_report(*make_run(long=(LONG, [10.0] * PROMPTS), short=(shape, [None] * PROMPTS)), sort=sort)
    rows = arrange_for_display(report).rows
    assert [row.method for row in rows] == ["short", "long"]
    assert "longest" not in report.scorecard.verdict
    assert not read_column_marks(report.rankings["stable_time"])


def test_a_failure_within_the_shared_duration_still_counts():
    report = make_report(*make_run(long=(LONG, [10.0] * PROMPTS), short=(FASTER, [2.0] * PROMPTS)))
    assert report.scorecard.verdict.startswith("Long lasts significantly longest")
    assert report.comparisons.set_index("metric").loc["stable_time", "difference"] == 3.0


def test_longer_videos_alone_do_not_make_a_model_last_longest():
    report = make_report(*make_run(long=(LONG, [2.0, 10.0] * 4), short=(FASTER, [2.0, None] * 4)))
    assert report.scorecard.verdict.startswith("No clear difference")


def test_the_gate_compares_stable_time_within_the_shared_duration():
    sources = make_sources(*make_run(long=(LONG, [10.0] * PROMPTS), short=(FASTER, [None] * PROMPTS)))
    versions = combine_versions((sources, "long", "Long"), (sources, "short", "Short"))
    (row,) = compare_versions(versions, CompareOptions(metrics=["stable_time"])).rows
    assert (row.verdict, row.old, row.new) == ("equal", 5.0, 5.0)


def test_the_gate_does_not_compare_degradation_over_different_durations():
    sources = make_sources(*make_run(long=(LONG, [10.0] * PROMPTS), short=(FASTER, [None] * PROMPTS)))
    versions = combine_versions((sources, "long", "Long"), (sources, "short", "Short"))
    comparison = compare_versions(versions, CompareOptions(metrics=["degradation"]))
    assert comparison.rows[0].verdict == "not compared"
    assert "covers different durations" in comparison.failures["degradation"][0]


def test_the_scorecard_lists_a_model_without_a_frame_rate():
    failing = (LONG, [2.0] * PROMPTS)
    info, records = make_run(first=failing, second=failing, unknown=(LONG, [None] * PROMPTS))
    for index, record in enumerate(records):
        if record.method == "unknown":
            records[index] = replace(
                record, flags=(ASSUMED_RATE_FLAG,), scores={"degradation": record.scores["degradation"]}
            )
    assert [row.time_text for row in make_report(info, records).scorecard.rows] == ["2.0 s", "2.0 s", "–"]
