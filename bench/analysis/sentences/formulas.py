"""Say which formula a column has, if its name stands for several: MAWE, and the dynamic degree."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from bench._system.console import join_words, pluralize
from bench.analysis.metric_names import MAWE, METRICS_WITH_MODE, is_derived_formula
from bench.analysis.records.formula_scores import find_formula
from bench.analysis.results import Results
from bench.analysis.temporal.windows import column_metric
from bench.analysis.titles import display_title
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.motion.mawe import Mawe
from metrics.motion.mawe_formulas import APPENDIX, SCRIPT, Formula, get_formula_by_metric, name_formula
from metrics.vbench.dynamic_degree import DynamicDegree

CITATIONS = {
    APPENDIX: "the StreamingT2V paper's appendix (arXiv:2403.14773)",
    SCRIPT: "the StreamingT2V authors' script",
}
"""The source of each formula, for a caption in the user's paper. That paper has authors and an appendix of its own."""


FLOW_NAMES = {"raft_large": "RAFT", "raft_small": "RAFT-small", "dis": "DIS", "mini": "a toy network"}
"""The names of the optical flow estimators in a paper, by the value of the setting `flow`."""


def with_formula(column: MetricInfo, results: Results) -> MetricInfo:
    """Return a column with its formula in the title, such as "MAWE (script)". Other metrics are unchanged."""
    if not _has_mode(column, results.records):
        return column
    formula = find_formula(results.records, column_metric(column.name))
    return replace(column, title=name_formula(column.title, formula))


def find_column_formula(column: MetricInfo, records: Sequence[Record]) -> Formula | None:
    """Return the formula of a version of MAWE. None for any other column, and for scores with mixed formulas."""
    metric = column_metric(column.name)
    if _has_mode(column, records):
        return find_formula(records, metric)
    return get_formula_by_metric(metric) if is_derived_formula(column) else None


def explain_formulas(columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Return a sentence on each column whose title does not name its formula. Empty without such a column."""
    sentences = []
    for column in columns:
        if _has_mode(column, records):
            formula = find_formula(records, column_metric(column.name))
            if column.title != name_formula(column.title, formula):
                sentences.append(explain_formula(column.title, formula))
        elif column.unit == DynamicDegree.info.unit and _has_scores(column, records):
            title = display_title(column)
            sentences.append(f"{title} is in multiples of VBench's threshold, not the percentage of moving videos.")
    return " ".join(sentences)


def explain_mawe_column(columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Return the sentence on the formula of the column that is titled only "MAWE". Empty without that column."""
    sentence = explain_formulas([column for column in columns if column.name == MAWE], records)
    return f"The column {sentence}" if sentence else ""


def explain_formula(title: str, formula: Formula | None) -> str:
    """Return the sentence on one column of MAWE. None stands for several formulas."""
    return f"{title} uses the formula of {formula.source}." if formula else f"{title} uses mixed formulas."


def cite_formulas(columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Return `explain_formulas` for a paper: each column of MAWE gets its source, even if its title has the formula."""
    sentences = []
    for column in columns:
        formula = find_column_formula(column, records)
        if formula is None:
            sentences.append(explain_formulas([column], records))
        else:
            sentences.append(f"{column.title} uses the formula of {CITATIONS[formula]}.")
    return " ".join(filter(None, sentences))


def describe_mawe_deviations(columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Return a sentence for a paper if MAWE has another optical flow or frame size than StreamingT2V's, or else ""."""
    titles = [column.title for column in columns if column_metric(column.name) == MAWE or is_derived_formula(column)]
    scores = [record.scores[MAWE] for record in records if MAWE in record.scores]
    setups = {_describe_setup(score.settings) for score in scores if score.status == "ok"}
    published = _describe_setup({})
    if not titles or setups <= {published}:
        return ""
    used = join_words(sorted(setups), "or")
    subject = f"{join_words(titles)} {pluralize(len(titles), 'uses', 'use')}"
    return f"{subject} optical flow from {used}; the StreamingT2V paper uses {published}."


def _describe_setup(settings: Mapping[str, Any]) -> str:
    """Return a phrase such as "DIS at 256 × 256 pixels". The defaults are those of the authors' script."""
    flow = str(settings.get("flow", Mawe.flow))
    name = FLOW_NAMES.get(flow, flow)
    if str(settings.get("flow_weights", "")).startswith("sha256:"):
        name += " with other weights"
    size = settings.get("size", Mawe.size)
    return f"{name} at {size} × {size} pixels" if size else f"{name} at the videos' own resolution"


def _has_mode(column: MetricInfo, records: Sequence[Record]) -> bool:
    return column_metric(column.name) in METRICS_WITH_MODE and column.is_built_in and _has_scores(column, records)


def _has_scores(column: MetricInfo, records: Sequence[Record]) -> bool:
    metric = column_metric(column.name)
    return any(record.scores[metric].status == "ok" for record in records if metric in record.scores)
