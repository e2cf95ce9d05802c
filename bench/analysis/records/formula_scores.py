"""Derive the scores `mawe_appendix` and `mawe_script` from the stored details of `mawe`, which have both formulas."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from bench.analysis.metric_names import FORMULA_MODES, MAWE, MAWE_APPENDIX, MAWE_SCRIPT, PAPER_MODE
from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.records.sources import Sources
from bench.store.records import Record
from metrics.motion.mawe import Mawe


class _AppendixMawe(Mawe):
    info = replace(
        Mawe.info,
        name=MAWE_APPENDIX,
        title="MAWE (appendix)",
        unit="grey levels² per squared pixel of motion",
        definition="MAWE as in the paper's appendix: the mean warp error divided by the mean squared motion.",
    )


class _ScriptMawe(Mawe):
    info = replace(Mawe.info, name=MAWE_SCRIPT, title="MAWE (script)")


FORMULA_CLASSES: Mapping[str, type[Mawe]] = {MAWE_APPENDIX: _AppendixMawe, MAWE_SCRIPT: _ScriptMawe}
"""The classes that describe the derived scores and read their series."""


def find_mode(records: Sequence[Record], metric: str) -> str:
    """Return the `mode` with which all videos were scored on MAWE or its fast version, or "" if they differ."""
    scores = [record.scores[metric] for record in records if metric in record.scores]
    modes = {str(score.settings.get("mode", Mawe.mode)) for score in scores if score.status == "ok"}
    return modes.pop() if len(modes) == 1 else ""


def with_formula_scores(sources: Sources, *, is_requested: bool = False) -> Sources:
    """Add `mawe_appendix`, and also `mawe_script` if `mawe` itself follows the appendix. Shorten the videos first.

    Unless they are requested, the scores are added only to a run with all metrics of Table 1. A program that scores
    only MAWE may average all rows of `load`.
    """
    required = {MAWE} if is_requested else {*TABLE_1}
    if not required <= {metric.name for metric in sources.info.metrics}:
        return sources
    names = [MAWE_APPENDIX]
    if find_mode(sources.records, MAWE) == PAPER_MODE:
        names.append(MAWE_SCRIPT)
    for name in names:
        if _can_derive(sources, name):
            info = replace(sources.info, metrics=(*sources.info.metrics, FORMULA_CLASSES[name].info))
            records = tuple(add_formula_score(record, name) for record in sources.records)
            sources = replace(sources, info=info, records=records)
    return sources


def _can_derive(sources: Sources, name: str) -> bool:
    """Return whether the name is still free, and every value of `mawe` comes with this formula."""
    has_column = any(metric.name == name for metric in sources.info.metrics)
    if has_column or any(name in record.scores for record in sources.records):
        return False
    scores = [record.scores[MAWE] for record in sources.records if MAWE in record.scores]
    lacking = [score for score in scores if FORMULA_MODES[name] not in score.parts]
    return len(lacking) < len(scores) and all(score.value is None for score in lacking)


def add_formula_score(record: Record, name: str) -> Record:
    """Add the score that `mawe` would have given with a formula. Any other name leaves the record unchanged."""
    if name not in FORMULA_MODES or name in record.scores or MAWE not in record.scores:
        return record
    stored, mode = record.scores[MAWE], FORMULA_MODES[name]
    value = stored.parts.get(mode)
    score = replace(stored, parts={}, settings={**stored.settings, "mode": mode})
    if isinstance(value, int | float):
        score = replace(score, value=float(value), reason="")
    else:
        score = replace(score, value=None, reason=stored.reason or "a frame pair has no motion to divide by")
    return replace(record, scores={**record.scores, name: score})
