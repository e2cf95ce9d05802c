"""Every table prints enough digits of a user's metric to tell its models apart."""

import random
from dataclasses import replace
from types import SimpleNamespace

import pytest

from bench.analysis.ranking.digits import count_decimals, format_value
from bench.gate.output.full_table import format_comparison_row
from bench.reporting.terminal.scores_table import format_video_table
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.support.reports import make_report
from tests.support.table_1 import STEADY, build_from_values, write_formats

MINE = MetricInfo("mine", "Mine", "", "higher", "1", is_plugin=True)


def build_with_own_metric(means, metric=MINE):
    results = build_from_values(dict.fromkeys(means, STEADY)).results
    records = []
    for index, record in enumerate(results.records):
        score = StoredScore(means[record.method] + (-1) ** index * 1e-4, version="1")
        records.append(replace(record, scores={**record.scores, metric.name: score}))
    info = replace(results.info, metrics=(*results.info.metrics, metric))
    return replace(make_report(info, records), has_column_order=True)


@pytest.mark.slow
def test_close_means_differ_in_every_table():
    report = build_with_own_metric({"a": 0.99812, "b": 0.99814})
    formats = write_formats(report)
    for name in ("terminal", "details", "scores.tex", "paper-table.tex"):
        assert "0.99812" in formats[name], name
        assert "0.99814" in formats[name], name
    assert "0.99822" in format_video_table(report.results.records, [MINE])


@pytest.mark.slow
def test_the_ends_of_an_interval_differ():
    text = write_formats(build_with_own_metric({"a": 0.998}))["scores.tex"]
    assert "0.9980" in text
    assert "0.9979, 0.9981" in text


@pytest.mark.slow
def test_a_built_in_metric_gets_no_digits_for_unmarked_means():
    report = build_with_own_metric({"a": 0.99812, "b": 0.99814, "c": 2.0, "d": 3.0}, replace(MINE, is_plugin=False))
    assert "0.998" not in write_formats(report)["details"]


@pytest.mark.parametrize("scale", [1e-9, 1e-3, 0.05, 1.0, -1.0, 250.0, 1e6])
def test_different_values_are_printed_in_their_order_at_any_scale(scale):
    rng = random.Random(0)
    for spread in (1e-4, 1e-2, 1.0):
        values = sorted(scale * (1 + spread * step / 100) for step in rng.sample(range(100), 5))
        printed = [float(format_value(value, decimals=count_decimals(values))) for value in values]
        assert printed == sorted(set(printed))


def test_compare_prints_the_digits_in_which_two_versions_differ():
    row = SimpleNamespace(metric="mine", title="Mine", better="higher", unit="", old=0.9981, new=0.9987)
    vars(row).update(dict.fromkeys(("interval", "difference", "p_adjusted", "smallest", "inconclusive", "verdict")))
    vars(row).update(old_is_lower_bound=False, new_is_lower_bound=False, margin_kept=None)
    assert format_comparison_row(row)[1:3] == ("0.9981", "0.9987")
