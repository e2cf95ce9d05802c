"""Name the formula of a column whose name has several meanings in papers: MAWE, and the dynamic degree."""

from collections.abc import Sequence

from bench._system.console import join_words, pluralize
from bench.analysis.metric_names import MAWE, MAWE_SCRIPT
from bench.analysis.temporal.windows import column_metric
from bench.analysis.titles import display_title
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.motion.mawe import Mawe
from metrics.vbench.dynamic_degree import DynamicDegree

CITATIONS = {
    **dict.fromkeys((MAWE, "mawe_within_shots"), "the StreamingT2V paper's appendix (arXiv:2403.14773)"),
    **dict.fromkeys((MAWE_SCRIPT, "mawe_fast"), "the StreamingT2V authors' script"),
}
"""The source of each metric's formula, for a caption in the user's paper, which has an appendix of its own."""


def explain_formulas(columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Return a sentence on each column of the dynamic degree, which is not the number that papers report."""
    return " ".join(
        f"{display_title(column)} is in multiples of VBench's threshold, not the percentage of moving videos."
        for column in columns
        if column.unit == DynamicDegree.info.unit and _has_scores(column, records)
    )


def cite_formulas(columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Return `explain_formulas` for a paper, with the source of each column of MAWE."""
    citations = [
        f"{column.title} uses the formula of {CITATIONS[column_metric(column.name)]}."
        for column in columns
        if column_metric(column.name) in CITATIONS and column.is_built_in and _has_scores(column, records)
    ]
    return " ".join(filter(None, [*citations, explain_formulas(columns, records)]))


def describe_mawe_size(columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Return a sentence for a paper if MAWE has another frame size than StreamingT2V's, or else ""."""
    titles = [column.title for column in columns if column_metric(column.name) in (MAWE, MAWE_SCRIPT)]
    scores = [record.scores[MAWE] for record in records if MAWE in record.scores]
    sizes = {score.settings.get("size", Mawe.size) for score in scores if score.status == "ok"}
    if not titles or sizes <= {Mawe.size}:
        return ""
    used = join_words(sorted(map(_describe_size, sizes)), "or")
    subject = f"{join_words(titles)} {pluralize(len(titles), 'is', 'are')}"
    return f"{subject} computed at {used}; the StreamingT2V paper uses {_describe_size(Mawe.size)}."


def _describe_size(size: object) -> str:
    return f"{size} × {size} pixels" if size else "the videos' own resolution"


def _has_scores(column: MetricInfo, records: Sequence[Record]) -> bool:
    metric = column_metric(column.name)
    return any(record.scores[metric].status == "ok" for record in records if metric in record.scores)
