"""The manual describes the gate's current metrics: their limits, and the power that was measured with them."""

import json
import re

from bench.analysis.temporal.switch_scores import JUMP
from bench.gate.new_failures import COUNTED_KINDS
from bench.planning.scoring_settings import build_profile_metrics
from bench.studies.regression_gate import DERIVED_METRICS, PROFILE
from metrics.cards import load_cards
from tests.conftest import REPOSITORY

GUIDE = REPOSITORY / "docs/guides/regression-gate.md"
RULES = REPOSITORY / "docs/reference/ranking-rules.md"


def read_rows(lines):
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines if line.startswith("|")]


def test_the_power_table_was_measured_with_the_current_metrics():
    stored = json.loads(GUIDE.with_suffix(".json").read_text("utf-8"))
    scored = [metric.info for metric in build_profile_metrics(PROFILE, ()).values()]
    advice = "Measure it again; see `python -m bench.studies.regression_gate --help`."
    assert stored["versions"] == {metric.name: metric.version for metric in (*scored, *DERIVED_METRICS)}, advice
    assert set(stored["failure_kinds"]) == set(COUNTED_KINDS), advice
    documented = read_rows(GUIDE.read_text("utf-8").splitlines())
    header, _, *measured = read_rows(stored["table"])
    start = next(number for number, row in enumerate(documented) if row[0] == "Videos that newly degrade")
    shown_header, _, *shown = documented[start:]
    columns = [0, *(header.index(name) for name in shown_header[1:])]
    measured = [[row[column] for column in columns] for row in measured]
    assert shown
    assert [row for row in shown if row not in measured] == []


def test_the_reference_lists_every_limit():
    documented = {}
    for names, *limits in read_rows(RULES.read_text("utf-8").splitlines()):
        documented |= dict.fromkeys(re.findall(r"`(\w+)`", names), limits)
    declared = load_cards() | {metric.name: metric for metric in (*DERIVED_METRICS, JUMP)}
    for name, metric in declared.items():
        for column, limit in enumerate((metric.resolution, metric.large_loss)):
            if limit:
                assert float(documented[name][column].split()[0]) == limit
