"""Say which of MAWE's two formulas a column has: in its title or, where programs read the title, in a legend."""

from collections.abc import Sequence
from dataclasses import replace

from bench.analysis.metric_names import MAWE
from bench.analysis.records.formula_scores import find_formula
from bench.analysis.results import Results
from bench.analysis.temporal.windows import column_metric
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.motion.mawe_formulas import name_formula

METRICS_WITH_MODE = (MAWE, "mawe_fast", "mawe_within_shots")
"""The metrics whose setting `mode` selects the formula."""


def with_formula(column: MetricInfo, results: Results) -> MetricInfo:
    """Return a column with its formula in the title, such as "MAWE (script)". Other metrics are unchanged."""
    if not _has_mode(column, results.records):
        return column
    formula = find_formula(results.records, column_metric(column.name))
    return replace(column, title=name_formula(column.title, formula))


def explain_formulas(columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Return a sentence on each column of MAWE whose title does not name its formula. Empty without such a column."""
    sentences = []
    for column in columns:
        if _has_mode(column, records):
            formula = find_formula(records, column_metric(column.name))
            used = f"the formula of {formula.source}" if formula else "mixed formulas"
            sentences.append(f"{column.title} uses {used}.")
    return " ".join(sentences)


def _has_mode(column: MetricInfo, records: Sequence[Record]) -> bool:
    metric = column_metric(column.name)
    if metric not in METRICS_WITH_MODE or not column.is_built_in:
        return False
    return any(record.scores[metric].status == "ok" for record in records if metric in record.scores)
