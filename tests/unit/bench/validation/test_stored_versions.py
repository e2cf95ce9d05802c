"""Stored figures must describe the current version of their metric."""

from dataclasses import replace

import pytest

from bench.errors import ConfigError
from bench.validation.metrics_under_test import find_metric_versions
from bench.validation.pages import read_numbers, write_numbers
from bench.validation.remeasure import remeasure_metrics
from bench.validation.validation_results import QUICK
from tests.conftest import REPOSITORY

CARDS = REPOSITORY / "docs" / "metric-cards"


def list_outdated_metrics(numbers):
    current = find_metric_versions({row["reading"] for row in numbers["answers"]})
    return [name for name, version in current.items() if numbers["metric_versions"].get(name) != version]


def test_the_synthetic_figures_describe_the_current_metrics():
    outdated = " ".join(list_outdated_metrics(read_numbers(CARDS)))
    assert not outdated, f"run `python -m bench.validation.rerender docs/metric-cards {outdated} --measure`"


@pytest.mark.slow
def test_measuring_one_metric_again_keeps_the_figures_of_the_others(tmp_path, blank_figures):
    before = read_numbers(CARDS)
    before["metric_versions"] |= {"flickering": "0", "mawe": "0"}
    write_numbers(before, tmp_path)
    remeasure_metrics(tmp_path, ["flickering"], replace(QUICK, scenes=1), workers=1)
    after = read_numbers(tmp_path)
    assert set(list_outdated_metrics(before)) - set(list_outdated_metrics(after)) == {"flickering"}
    for table in ("answers", "changes"):
        removed = {row["reading"] for row in before[table] if row not in after[table]}
        added = {row["reading"] for row in after[table] if row not in before[table]}
        assert removed == added == {"flickering"}
    assert [figure.name for figure in tmp_path.glob("*.png")] == ["flickering-doses.png"]


def test_a_metric_without_synthetic_figures_is_rejected(tmp_path):
    with pytest.raises(ConfigError, match="subject_drift cannot be measured"):
        remeasure_metrics(tmp_path, ["subject_drift"])
