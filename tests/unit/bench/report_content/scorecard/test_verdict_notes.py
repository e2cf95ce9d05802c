"""A reference method explains its own failures, also in results that were stored before it declared the note."""

from dataclasses import replace

import pytest

from baselines.truth import Truth
from bench.analysis.loader import LoadedResults
from bench.analysis.results import Results
from bench.report_content.sections.build import build_short_report
from bench.store.run_info import external_method_info
from tests.support.reports import make_sources
from tests.support.stable_runs import stability_run, stability_scores
from tests.support.tables import format_paper_table


def make_results(stored_info):
    info, records = stability_run({"a": [stability_scores()] * 2, "truth": [stability_scores(2.0)] * 2})
    sources = make_sources(replace(info, method_infos={"truth": stored_info}), records)
    return Results(LoadedResults(sources).whole, method_infos={"truth": Truth.info})


def test_the_row_of_the_rendered_truth_has_its_note_and_keeps_its_failures():
    report = build_short_report(make_results(replace(Truth.info, note="")))
    _, row = report.scorecard.rows
    assert (row.failed_text, row.findings[:2]) == ("2/2", (Truth.info.note, "ground truth"))
    assert f"degradation in 2 ({Truth.info.note})" in format_paper_table(report)


@pytest.mark.parametrize("stored", [external_method_info("truth", "Truth"), replace(Truth.info, note="other")])
def test_another_method_of_that_name_keeps_its_stored_description(stored):
    assert make_results(stored).method_infos["truth"] == stored
