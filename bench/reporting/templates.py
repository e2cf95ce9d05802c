r"""Jinja environments of the report, whose page, Markdown and LaTeX are templates in `page/`; and tables as Markdown.

Example:
    >>> markdown_text("a_b | c")
    'a\\_b \\| c'
"""

from __future__ import annotations

from functools import cache
from typing import Any

from jinja2 import Environment, PackageLoader, StrictUndefined, Template
from markupsafe import Markup

from bench._system.console import escape_text, to_one_line
from bench.analysis.dataframes.costs import GENERATION_COSTS, LIVE_COSTS, UNKNOWN_HARDWARE
from bench.analysis.dataframes.summary import index_summaries
from bench.analysis.leaderboard.inline_code import split_code, without_backticks
from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.rows import TableRow
from bench.analysis.stats.intervals import NO_SUMMARY, Summary
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from bench.analysis.temporal.windows import column_name
from bench.reporting.tables import formatting as tables
from bench.reporting.tables.first_seconds import build_first_seconds_table
from metrics.aggregation.drift import DRIFTS, SEGMENT_SECONDS
from metrics.api import MetricInfo

_MARKDOWN_ESCAPES = str.maketrans(
    {"&": "&amp;", "<": "&lt;", ">": "&gt;"} | {char: f"\\{char}" for char in "\\|*_`[]$~"}
)


class Markdown(Markup):
    """A text that is Markdown already; templates escape every other one."""


@cache  # and with it the templates that it has compiled
def create_environment(*, autoescape: bool, **options: Any) -> Environment:
    """Returns an environment whose templates know the functions that show numbers; `options` are those of Jinja."""
    made = Environment(
        autoescape=autoescape,  # noqa: S701 - Markdown and LaTeX have filters of their own
        loader=PackageLoader("bench.reporting", "page"),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        **options,
    )
    shared = (
        *(
            tables.group_by_block,
            tables.group_by_hardware,
            tables.select_cost_headers,
            tables.format_cost_label,
            tables.format_header,
            tables.format_model_name,
        ),
        *(tables.format_published, tables.format_score, tables.format_video_count),
    )
    made.globals |= {function.__name__: function for function in shared}
    made.globals |= {
        "shown": tables.format_value,
        "cost": tables.format_cost,
        "block_titles": tables.BLOCK_TITLES,
        "reference_titles": tables.REFERENCE_TITLES,
        "making_costs": GENERATION_COSTS,
        "live_costs": LIVE_COSTS,
        "unknown_hardware": UNKNOWN_HARDWARE,
    }
    return made


def load_markdown_template(name: str) -> Template:
    """Returns a template of a Markdown file: it escapes whatever is put into it and is no `Markdown`."""
    made = create_environment(autoescape=True, keep_trailing_newline=True, finalize=_to_markdown)
    made.filters |= {"note": format_markdown_note, "code": _format_code}
    return made.get_template(name)


def escape_markdown(text: str) -> str:
    """Returns a text from outside as Markdown that shows it literally, on one line."""
    return escape_text(" ".join(text.splitlines())).translate(_MARKDOWN_ESCAPES)


def format_markdown_note(note: str) -> Markdown:
    """Returns a note as Markdown: what stands between backticks is code, where nothing is escaped."""
    return Markdown("").join(_format_code(piece) if code else _to_markdown(piece) for piece, code in split_code(note))


def _format_code(text: str) -> Markdown:
    return Markdown(f"`{without_backticks(to_one_line(text))}`")


def _to_markdown(value: object) -> Markup:
    return value if isinstance(value, Markup) else Markdown(escape_markdown(str(value)))


def format_results_markdown(report: Report) -> str:
    """Returns Table 1 as Markdown: the main results, scores, costs, then the notes."""
    return load_markdown_template("table1.md.j2").render(
        report=report, score=_format_score, first_seconds=build_first_seconds_table(report)
    )


def _format_score(row: TableRow, column: MetricInfo) -> Markdown:
    cell = tables.format_score(row, column)
    number = {"best": f"**{cell.number}**", "second": f"<u>{cell.number}</u>"}.get(cell.mark, cell.number)
    return Markdown(" ".join(filter(None, (number, cell.sign, cell.beside))))


def format_drift_markdown(report: Report) -> str:
    """Returns the drifts and segments as Markdown: one table per metric, and the blind spots of each definition."""
    read = report.summary[report.summary["reading"].isin(["segment", *DRIFTS])]
    known = report.drift_tests.dropna(subset=["p_holm"])
    tested = {column: (own["p_holm"] < SIGNIFICANCE_LEVEL).tolist() for column, own in known.groupby("metric")}
    named = read.groupby("reading", observed=True)["metric"].unique()
    return load_markdown_template("drift.md.j2").render(
        report=report,
        means=index_summaries(read, ["segment", *DRIFTS]),
        column_name=column_name,
        tested=tested,
        drifting=[report.by_name[name] for name in dict.fromkeys(read["metric"])],
        definitions=DRIFTS,
        segmented=[report.by_name[name] for name in named.get("segment", ())],
        most_segments=max(read["window"][read["reading"] == "segment"] + 1, default=0),
        changing=any(record.prompt.changes for record in report.results.records),
        seconds=SEGMENT_SECONDS,
        shown_mean=format_mean_text,
    )


def format_mean_text(summary: Summary | None, row: TableRow, unit: str = "") -> str:
    """Returns a mean of a row with what stands beside it; `unit` as for `formatting.shown_value`."""
    cell = tables.format_mean(summary or NO_SUMMARY, row.ok, unit)
    return f"{cell.number} {cell.beside}".strip()
