"""Jinja environments for the templates in `page/`, and the report's Markdown files."""

from functools import cache
from typing import Any

from jinja2 import Environment, PackageLoader, StrictUndefined, Template
from markupsafe import Markup

from bench._system.console import to_one_line
from bench.analysis.dataframes.costs import GENERATION_COSTS, LIVE_COSTS
from bench.analysis.dataframes.summary import index_summaries
from bench.analysis.hardware import UNKNOWN_HARDWARE
from bench.analysis.inline_code import split_code, without_backticks
from bench.analysis.leaderboard.content import Report
from bench.analysis.ranking.precision import format_value
from bench.analysis.ranking.rows import TableRow
from bench.analysis.scorecard.findings import REFERENCE_TITLES
from bench.analysis.sentences.costs import describe_startup_costs
from bench.analysis.sentences.formulas import explain_formulas
from bench.analysis.sentences.names import format_p_value
from bench.analysis.sentences.signs import ENCODING_SIGN
from bench.analysis.stats.intervals import NO_SUMMARY, Summary
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from bench.analysis.temporal.windows import column_name
from bench.analysis.titles import display_unit, with_display_title
from bench.reporting.renderers.markdown import escape_markdown
from bench.reporting.tables import formatting
from bench.reporting.tables.first_seconds import build_first_seconds_table
from bench.reporting.tables.latex import list_main_caveats
from bench.reporting.tables.table_1_text import add_table_1_answer
from metrics.aggregation.drift import DRIFTS, SEGMENT_SECONDS
from metrics.api import MetricInfo


class Markdown(Markup):
    """A string that is already valid Markdown. Templates escape all other strings."""


@cache  # An environment caches its compiled templates.
def create_environment(*, autoescape: bool, **options: Any) -> Environment:
    """Return a Jinja environment that offers the table formatting functions. `options` are passed to Jinja."""
    environment = Environment(
        autoescape=autoescape,  # noqa: S701
        loader=PackageLoader("bench.reporting", "page"),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        **options,
    )
    environment.globals |= {
        "describe_startup_costs": describe_startup_costs,
        "explain_best_means": formatting.explain_best_means,
        "explain_formulas": explain_formulas,
        "format_cost": formatting.format_cost,
        "format_cost_label": formatting.format_cost_label,
        "format_counted_name": formatting.format_counted_name,
        "add_count_label": formatting.add_count_label,
        "format_header": formatting.format_header,
        "format_model_name": formatting.format_model_name,
        "format_p_value": format_p_value,
        "format_published": formatting.format_published,
        "format_score": formatting.format_score,
        "format_value": format_value,
        "format_video_count": formatting.format_video_count,
        "group_by_block": formatting.group_by_block,
        "group_by_hardware": formatting.group_by_hardware,
        "select_cost_headers": formatting.select_cost_headers,
        "block_titles": formatting.BLOCK_TITLES,
        "table_1_file": formatting.TABLE_1_FILE,
        "table_1_markdown_file": formatting.TABLE_1_MARKDOWN_FILE,
        "table_1_csv_file": formatting.TABLE_1_CSV_FILE,
        "reference_titles": REFERENCE_TITLES,
        "generation_costs": GENERATION_COSTS,
        "live_costs": LIVE_COSTS,
        "unknown_hardware": UNKNOWN_HARDWARE,
    }
    return environment


def load_markdown_template(name: str) -> Template:
    """Return a Markdown template that escapes every value except `Markdown` strings."""
    environment = create_environment(autoescape=True, keep_trailing_newline=True, finalize=_to_markdown)
    environment.filters |= {"note": format_markdown_note, "code": _format_code}
    return environment.get_template(name)


def format_markdown_note(note: str) -> Markdown:
    """Escape a note for Markdown, keeping its backtick spans as inline code."""
    pieces: list[Markup] = []
    for text, is_code in split_code(note):
        pieces.append(_format_code(text) if is_code else _to_markdown(text))
    return Markdown("").join(pieces)


def _format_code(text: str) -> Markdown:
    return Markdown(f"`{without_backticks(to_one_line(text))}`")


def _to_markdown(value: object) -> Markup:
    if isinstance(value, Markup):
        return value
    return Markdown(escape_markdown(str(value)))


def format_results_markdown(report: Report) -> str:
    """Return `table1.md`: the verdict, the results table, the costs and the notes."""
    return load_markdown_template("table1.md.j2").render(
        report=report,
        scorecard=add_table_1_answer(report),
        display_unit=display_unit,
        format_marked_score=_format_score,
        first_seconds=build_first_seconds_table(report),
    )


def _format_score(row: TableRow, column: MetricInfo) -> Markdown:
    score = formatting.format_score(row, column)
    number = score.number
    if score.mark == "best":
        number = f"**{number}**"
    parts = (score.bound, number, score.sign.removesuffix(ENCODING_SIGN), score.annotation)  # A note replaces it.
    return Markdown(" ".join(part for part in parts if part))


def format_drift_markdown(report: Report) -> str:
    """Return `drift.md`: drift and segment scores per metric, and the limitations of each drift definition."""
    readings = ["segment", *DRIFTS]
    rows = report.summary[report.summary["reading"].isin(readings)]
    segment_rows = rows[rows["reading"] == "segment"]
    return load_markdown_template("drift.md.j2").render(
        report=report,
        caveats=list_main_caveats(report, report.columns),
        means=index_summaries(rows, readings),
        column_name=column_name,
        significance=_list_significant_drifts(report),
        drift_metrics=[with_display_title(report.by_name[name]) for name in rows["metric"].unique()],
        definitions=DRIFTS,
        segment_metrics=[with_display_title(report.by_name[name]) for name in segment_rows["metric"].unique()],
        num_segments=max(segment_rows["window"] + 1, default=0),
        has_prompt_changes=any(record.prompt.changes for record in report.results.records),
        seconds=SEGMENT_SECONDS,
        format_mean_text=format_mean_text,
    )


def _list_significant_drifts(report: Report) -> dict[str, list[bool]]:
    """Return whether each tested pair of models differs significantly, by drift column."""
    tests = report.drift_tests.dropna(subset=["p_holm"])
    significance = {}
    for column, pair_tests in tests.groupby("metric"):
        significance[column] = (pair_tests["p_holm"] < SIGNIFICANCE_LEVEL).tolist()
    return significance


def format_mean_text(summary: Summary | None, row: TableRow, metric: str, unit: str = "") -> str:
    """Format a model's mean, followed by its confidence interval and video count."""
    score = formatting.format_mean(summary or NO_SUMMARY, row.ok, unit, row.decimals.get(metric, 0))
    return f"{score.number} {score.annotation}".strip()
