"""A protocol's totals in `compare`."""

import json

import numpy as np
import pytest

from bench import compare
from bench.gate.output.full_table import format_comparison_json, format_comparison_markdown
from bench.gate.output.wording import summarize_comparison
from tests.support.protocol_runs import TABLE, build_report, draw_scores, import_long_results, write_protocol_run

OLD = draw_scores(0)
NOISE = np.resize([0.03, -0.03], 12)
NEW = {"look": OLD["look"] - 0.003 + NOISE, "move": OLD["move"] - 0.003 - 3 * NOISE + np.linspace(0, 0.001, 12)}
"""The total is clearly worse, although neither metric is."""


@pytest.fixture
def store(tmp_path):
    return write_protocol_run(tmp_path / "run", {"old": OLD, "new": NEW})


def compare_models(store, *metrics, **options):
    return compare(f"{store.path}:old", f"{store.path}:new", metrics, **options)


def test_an_unnamed_total_is_printed_but_decides_nothing(store, tmp_path):
    result = compare_models(store)
    (total,) = result.further_totals
    (in_report,) = build_report(store).protocol.ranking.comparisons.itertuples()
    assert (total.verdict, total.p_adjusted) == ("worse", in_report.p_adjusted)
    assert total.difference == pytest.approx(-in_report.difference)
    assert result.passed
    assert "Total" not in summarize_comparison(result)
    assert result.table.equals(compare_models(write_protocol_run(tmp_path / "b", {"old": OLD, "new": NEW}, {})).table)
    assert "\nTotal ↑" in repr(result)
    assert "| Total ↑" in format_comparison_markdown(result)
    assert [row["metric"] for row in json.loads(format_comparison_json(result))["totals"]] == ["total"]


@pytest.mark.parametrize("metrics", [("total",), ("look", "total")])
def test_a_named_total_fails_the_gate(store, metrics):
    result = compare_models(store, *metrics)
    assert list(result.failures) == ["total"]
    assert list(result.table["metric"]) == list(metrics)
    assert "is worse on Total" in summarize_comparison(result)


@pytest.mark.parametrize(("margin", "passes"), [(0.2, False), (0.4, True), ("1%", True)])
def test_a_margin_is_on_the_scale_of_the_protocol(store, margin, passes):
    assert compare_models(store, margin={"total": margin}).passed == passes


def test_a_named_total_fails_without_its_scores(tmp_path):
    incomplete = {**OLD, "move": np.where(np.arange(12) < 2, np.nan, OLD["move"])}
    store = write_protocol_run(tmp_path / "a", {"old": OLD, "new": incomplete})
    assert "scores are missing" in compare_models(store, "total").failures["total"][0]
    assert compare_models(store, "total", allow_missing=True).passed

    store = write_protocol_run(tmp_path / "b", {"old": {"look": OLD["look"]}, "new": {"look": OLD["look"]}})
    assert "no scores for Moves" in compare_models(store, "total", allow_missing=True).failures["total"][0]
    assert "Total cannot be tested: there are no scores for Moves." in compare_models(store).notes
    assert compare_models(store).passed


def test_imports_of_two_folders_are_compared(tmp_path):
    table = {
        "columns": {"total": {"title": "Total"}, "imaging_quality": {"title": "Imaging", "metric": "imaging_quality"}},
        "totals": {"total": {"of": {"imaging_quality": 1}}},
    }
    for name, value in (("old", 0.7), ("new", 0.6)):
        store = write_protocol_run(tmp_path / name, {"model": OLD}, table)
        import_long_results(store, "model", {"imaging_quality": value + NOISE})
    (row,) = compare(tmp_path / "old", tmp_path / "new", "total").rows
    assert (row.old, row.new, row.verdict) == (pytest.approx(70), pytest.approx(60), "worse")


def test_a_metric_keeps_its_name_and_an_invalid_protocol_stops_no_gate(tmp_path):
    scores = {"old": {**OLD, "total": OLD["look"]}, "new": {**NEW, "total": OLD["look"]}}
    (row,) = compare_models(write_protocol_run(tmp_path / "a", scores), "total").rows
    assert row.verdict == "equal"
    result = compare_models(write_protocol_run(tmp_path / "b", scores, {**TABLE, "totals": {"total": {"off": {}}}}))
    assert result.passed
    assert any("totals are not compared" in note for note in result.notes)
