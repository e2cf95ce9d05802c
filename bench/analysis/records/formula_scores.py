"""Derive the scores `mawe_appendix` and `mawe_script` from the stored details of `mawe`, which have both formulas."""

from collections.abc import Sequence
from dataclasses import replace
from functools import cache

from bench.analysis.metric_names import MAWE
from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.records.sources import Sources
from bench.store.records import Record
from metrics.motion.mawe import Mawe
from metrics.motion.mawe_formulas import (
    APPENDIX,
    SCRIPT,
    Formula,
    get_formula_by_metric,
    get_formula_by_mode,
    name_formula,
)


@cache
def build_formula_class(formula: Formula) -> type[Mawe]:
    """Return the class that describes a derived score and reads its series."""
    title = name_formula(Mawe.info.title, formula)

    class DerivedMawe(Mawe):
        info = replace(Mawe.info, name=formula.metric, title=title, unit=formula.unit, definition=formula.definition)

    return DerivedMawe


def find_formula(records: Sequence[Record], metric: str) -> Formula | None:
    """Return the formula with which all videos were scored on a version of MAWE, or None if they differ."""
    scores = [record.scores[metric] for record in records if metric in record.scores]
    modes = {str(score.settings.get("mode", Mawe.mode)) for score in scores if score.status == "ok"}
    return get_formula_by_mode(modes.pop()) if len(modes) == 1 else None


def with_formula_scores(sources: Sources, *, is_requested: bool = False) -> Sources:
    """Add `mawe_appendix`, and also `mawe_script` if `mawe` itself follows the appendix.

    The videos must already have their final length, because shortening a video does not update a derived score.

    Unless they are requested, the scores are added only to a run with all metrics of Table 1. A program that scores
    only MAWE may average all rows of `load`.
    """
    required = {MAWE} if is_requested else {*TABLE_1}
    if not required <= {metric.name for metric in sources.info.metrics}:
        return sources
    formulas = [APPENDIX]
    if find_formula(sources.records, MAWE) == APPENDIX:
        formulas.append(SCRIPT)
    for formula in formulas:
        if _can_derive(sources, formula):
            info = replace(sources.info, metrics=(*sources.info.metrics, build_formula_class(formula).info))
            records = tuple(add_formula_score(record, formula.metric) for record in sources.records)
            sources = replace(sources, info=info, records=records)
    return sources


def _can_derive(sources: Sources, formula: Formula) -> bool:
    """Return whether the name of the derived score is still free, and every value of `mawe` comes with this formula."""
    has_column = any(metric.name == formula.metric for metric in sources.info.metrics)
    if has_column or any(formula.metric in record.scores for record in sources.records):
        return False
    scores = [record.scores[MAWE] for record in sources.records if MAWE in record.scores]
    is_stored = any(formula.mode in score.parts for score in scores)
    is_complete = all(formula.mode in score.parts for score in scores if score.value is not None)
    return is_stored and is_complete


def add_formula_score(record: Record, name: str) -> Record:
    """Add the score that `mawe` would have given with a formula. Any other name leaves the record unchanged."""
    formula = get_formula_by_metric(name)
    if formula is None or name in record.scores or MAWE not in record.scores:
        return record
    stored = record.scores[MAWE]
    value = stored.parts.get(formula.mode)
    # The other settings, such as the flow model, decide which models can be compared.
    score = replace(stored, parts={}, settings={**stored.settings, "mode": formula.mode})
    if isinstance(value, int | float):
        score = replace(score, value=float(value), reason="")
    else:
        score = replace(score, value=None, reason=stored.reason or "a frame pair has no motion to divide by")
    return replace(record, scores={**record.scores, name: score})
