"""The published scores of five real models are current, hold only our numbers, and match the manual."""

import zipfile

import pytest

from bench.analysis.dataframes.comparisons import significant_pairs
from bench.analysis.loader import LoadedResults
from bench.analysis.records.sources import gather
from bench.config.catalog import find_plugins
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.terminal.report_summary import format_summary
from bench.store.bundles import unpack
from bench.studies.five_models.__main__ import COMMIT, METRICS, TITLES, main
from bench.studies.five_models.detector_rankings import compare_variants
from bench.studies.readme import VALIDATION_PAGE, format_readme_scorecard
from metrics.cards import load_cards
from tests.conftest import REPOSITORY
from tests.support.tables import read_notes, read_scorecard_notes, read_warnings

BUNDLE = REPOSITORY / "results/published/five-models.zip"


@pytest.fixture(scope="module")
def sources(tmp_path_factory):
    return gather([unpack(BUNDLE, tmp_path_factory.mktemp("five"))])


@pytest.fixture(scope="module")
def report(sources):
    return arrange_for_display(build_full_report(LoadedResults(sources), ReportOptions()))


def test_the_bundle_is_small_and_has_no_frame_and_no_prompt_text(sources):
    assert BUNDLE.stat().st_size <= 8e6
    with zipfile.ZipFile(BUNDLE) as bundle:
        assert all(name.endswith(".json") for name in bundle.namelist())
    assert {record.prompt.text for record in sources.records} == {f"Prompt {number}" for number in range(1, 14)}


def test_the_scores_come_from_the_current_metrics(sources):
    metrics = find_plugins().metrics
    stored = {(name, score.version) for record in sources.records for name, score in record.scores.items()}
    assert stored == {(name, metrics[name].info.version) for name in METRICS}


def test_all_models_are_ranked_and_their_typical_failures_are_named(report):
    assert [(row.method, row.ok) for row in report.rows if row.ranked] == [(method, 13) for method in TITLES]
    summary = format_summary(report)
    assert "Reward Forcing lasts significantly longest" in summary
    assert "LongLive resets at 50.1 s in 12 of 13 videos" in summary
    assert "CausVid flashes by 12% every 3.75 s (60 frames)" in summary
    assert not any("CausVid" in note for note in read_warnings(report)), "its row already shows the flashes"
    assert "LongLive resets at 50.1 s in 12 of 13 videos and at 32.8 s in 6 of 13." in read_scorecard_notes(report)


@pytest.mark.slow
def test_a_diagnostic_that_cannot_be_shortened_is_named_in_a_footnote_and_not_in_captions(report):
    assert report.duration_note.endswith("on the first 59.81 s.")
    assert "Repetition covers the whole videos." in read_notes(report)


def test_all_but_two_models_differ_significantly(report):
    tests = report.comparisons.query("metric == 'time_to_failure'")
    is_close_pair = tests[["first", "second"]].isin(["self_forcing", "skyreels"]).all(axis=1)
    assert significant_pairs(tests).equals(tests[~is_close_pair])


@pytest.mark.slow
def test_the_manual_shows_the_scorecard(tmp_path):
    scorecard = format_readme_scorecard(unpack(BUNDLE, tmp_path))
    assert scorecard in (REPOSITORY / VALIDATION_PAGE).read_text(encoding="utf-8")


@pytest.mark.slow
def test_the_card_summarizes_the_variants(sources):
    variants = compare_variants(sources)
    assert len(variants) == 3
    assert not variants["reversed"].astype(int).any()
    assert "reverses no significant difference" in load_cards()["time_to_failure"].real


def test_a_clone_without_the_videos_is_refused(tmp_path, capsys):
    with pytest.raises(SystemExit, match="2"):
        main([str(tmp_path), str(tmp_path / "five.zip"), "--out", str(tmp_path / "scores")])
    assert f"Check out commit {COMMIT}" in capsys.readouterr().err
