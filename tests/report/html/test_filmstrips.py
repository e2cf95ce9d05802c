"""Filmstrips and tables follow the first failure of a video, and name its cause."""

import re
from dataclasses import replace

import pytest

from bench.analysis.records.failure_column import add_time_to_failure
from bench.reporting.html.page import render_page
from bench.reporting.html.previews import Preview, Previews
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.terminal.scores_table import format_video_table
from bench.store.records import StoredScore
from tests.support.reports import make_report
from tests.support.sample_run import FPS, NUM_FRAMES
from tests.support.stable_runs import stability_report, stability_run, stability_scores
from tests.support.tables import format_paper_table


def scores(freeze=None, **stability):
    """Return the scores of a video that freezes after `freeze` seconds."""
    frozen = [float(freeze is not None and frame / FPS >= freeze) for frame in range(1, NUM_FRAMES)]
    series = {"frozen": frozen, "difference": [5 - 5 * value for value in frozen]}
    return {**stability_scores(**stability), "stillness": StoredScore(0.0, {}, series, "1")}


def render(report):
    previews = {record.key: Preview(f"{record.key}.mp4", 2, 2) for record in report.results.records}
    return render_page(arrange_for_display(report), {}, Previews(previews, ()), (previews, ""), {})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("own", "other", "verdicts"),
    [
        (scores(), scores(), ["no failure found"]),
        (scores(freeze=4), scores(), ["freeze after 4.0 s"]),
        (scores(freeze=4, onset=8), scores(), ["freeze after 4.0 s", "degradation after 8.0 s"]),
        (scores(freeze=8, onset=4), scores(), ["blur after 4.0 s", "freeze after 8.0 s"]),
        (scores(freeze=4), stability_scores(), ["freeze after 4.0 s"]),
        (scores(stagnation=0), scores(), ["stagnant from the start"]),
        (scores(stagnation=0), scores(stagnation=0), ["no failure found", "stagnant from the start"]),
    ],
)
def test_a_filmstrip_names_the_first_failure_and_holds_up_only_without_one(own, other, verdicts):
    page = render(stability_report({"own": [own] * 3, "other": [other] * 3})).replace("&nbsp;", " ")
    strip = re.search(r'class="filmstrip[ "][^>]*data-method="own".*?<div class="film">', page, re.DOTALL)[0]
    assert re.findall(r'<span class="more[^>]*>(.*?)</span>', strip) == verdicts


def test_tables_name_the_cause():
    report = stability_report({"own": [scores(freeze=4), scores(freeze=6), scores(onset=2)], "other": [scores()] * 3})
    page = render(report)
    assert '.mp4#t=3.0">freeze</a>' in page
    assert page.count('<span class="failed"') == 3
    assert re.search(r"Own.* & freeze in 2 \\\\", format_paper_table(report))


@pytest.mark.parametrize(("other", "cell"), [(scores(), "4 (freeze)"), (stability_scores(), "4 (freeze)")])
def test_score_prints_the_time_to_failure_of_the_report(other, cell):
    info, records = stability_run({"own": [scores(freeze=4)], "other": [other]})
    records = [replace(record, source=f"{record.method}.mp4") for record in records]
    columns, printed = add_time_to_failure(info.metrics, records)
    assert printed == make_report(info, records).results.sources.records
    header, row = (re.split(r"  +", line) for line in format_video_table(printed, columns).splitlines()[:2])
    assert row[header.index("Time to failure ↑")] == cell


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "num_green"),
    [
        ({}, 2),
        ({"methods": {"a": {"weights": "mini:a"}}}, 1),
        ({"first_chunk": {"weights": "mini:text_to_video"}}, 0),
    ],
)
def test_toy_videos_without_a_failure_are_not_green(settings, num_green):
    info, records = stability_run({"a": [scores()], "b": [scores()]})
    page = render(make_report(replace(info, settings=settings), records))
    assert page.count(">no failure found</span>") == 2
    for green in ('class="more good"', 'class="track scored', 'class="lane holds"'):
        assert page.count(green) == num_green
    assert ("(untested on toys)" in page) == (num_green < 2)
