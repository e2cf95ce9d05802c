"""Compare two versions on both formulas of MAWE.

The metric `mawe` follows the authors' script by default, but Table 1 ranks the appendix's formula. The gate therefore
adds a row for the other formula. See `bench.analysis.dataframes.comparisons.substitute_formula` for its test.
"""

from collections.abc import Sequence
from dataclasses import replace

from bench.analysis.metric_names import MAWE, is_derived_formula
from bench.analysis.ranking.precision import format_value
from bench.analysis.records.formula_scores import find_formula
from bench.analysis.regression.metric_comparison import MetricComparison
from bench.analysis.results import Results
from bench.analysis.sentences.formulas import explain_formulas, find_column_formula
from metrics.api import MetricInfo
from metrics.motion.mawe_formulas import APPENDIX, SCRIPT, Formula


def find_other_formula(results: Results) -> MetricInfo | None:
    """Return the derived metric with the formula that `mawe` does not have, or None if the scores lack it."""
    other = SCRIPT if find_formula(results.records, MAWE) == APPENDIX else APPENDIX
    derived = filter(is_derived_formula, results.info.metrics)
    return next((metric for metric in derived if metric.name == other.metric), None)


def list_row_formulas(results: Results, rows: Sequence[MetricComparison]) -> dict[str, Formula]:
    """Return the formula of each row that is a version of MAWE, by metric name."""
    formulas = {}
    for row in rows:
        if formula := find_column_formula(row.metric, results.records):
            formulas[row.metric.name] = formula
    return formulas


def fail_only_on_significant_loss(added: MetricComparison, rows: Sequence[MetricComparison]) -> MetricComparison:
    """Return the added row, which fails only for a significant loss. The row `mawe` answers for missing scores.

    A margin on `mawe` accepts the same fraction of the old mean in the added row, whose unit is another one.
    """
    if added.verdict != "worse":
        return replace(added, failures=())
    mawe = _find_mawe(rows)
    if mawe is not None and mawe.margin is not None and mawe.old:
        accepted_loss = mawe.margin.size / mawe.old * (added.old or 0.0)
        if (added.loss or 0.0) < accepted_loss:
            return replace(added, failures=())
    return added


def advise_own_margin(row: MetricComparison) -> MetricComparison:
    """For a gate with a margin on `mawe`, add advice to the loss of a derived formula that has no margin."""
    fails_on_loss = row.verdict == "worse" and row.margin is None and bool(row.failures)
    if not is_derived_formula(row.metric) or not fails_on_loss:
        return row
    *missing_scores, loss = row.failures
    advice = f"To accept it, give this formula its own margin: `--margin {row.metric.name}=…,{MAWE}=…`"
    return replace(row, failures=(*missing_scores, f"{loss}. {advice}"))


def describe_formulas(
    results: Results, rows: Sequence[MetricComparison], other: MetricComparison | None
) -> tuple[str, ...]:
    """Name the formula of each row whose title lacks it, and say if the `other` formula disagrees with `mawe`."""
    notes = [explain_formulas([row.metric], results.records) for row in rows]
    mawe = _find_mawe(rows)
    if mawe is not None and other is not None:
        script, appendix = (mawe, other) if other.metric.name == APPENDIX.metric else (other, mawe)
        notes.append(_describe_disagreement(script, appendix))
    return tuple(filter(None, notes))


def _find_mawe(rows: Sequence[MetricComparison]) -> MetricComparison | None:
    return next((row for row in rows if row.metric.name == MAWE), None)


def _describe_disagreement(script: MetricComparison, appendix: MetricComparison) -> str:
    """Say if the formulas change in opposite directions, or if only the script's shows a gain. Otherwise return ""."""
    changes = {}
    for formula, compared in ((SCRIPT, script), (APPENDIX, appendix)):
        old, new = format_value(compared.old), format_value(compared.new)
        if old != new:
            direction = "rises" if float(new) > float(old) else "falls"
            changes[direction] = f"the {formula.name}'s {direction} from {old} to {new}"
    if len(changes) == 2:
        return f"The formulas of MAWE change in opposite directions: {', but '.join(changes.values())}."
    if script.verdict == "better" and appendix.verdict != "better":
        return "MAWE (script) improves significantly, but MAWE (appendix), which Table 1 ranks, does not."
    return ""
