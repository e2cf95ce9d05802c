"""The comparison of two model versions as a table, as JSON and as JUnit XML, and the table of a power analysis.

Example:
    >>> format_difference(0.5), format_difference(-0.5), format_difference(None)
    ('+0.50', '-0.50', '–')
"""

import json
from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Any
from xml.etree import ElementTree

from bench._system.console import escape_text
from bench.analysis.ranking.digits import choose_decimals, format_value, get_usual_decimals, widen_decimals
from bench.analysis.stats.sample_size import MAX_STATED_PROMPTS
from bench.gate.gate import VersionComparison
from bench.gate.metric_comparison import Margin
from bench.gate.output.wording import (
    apply_display_titles,
    describe_deciding_prompts,
    describe_further_totals,
    describe_new_failures,
    format_title,
    list_comparison_notes,
    summarize_comparison,
)
from bench.gate.power import PowerAnalysis
from bench.report_content.sentences.notes import Note, make_remarks, make_warnings, order_notes
from bench.report_content.sentences.signs import LOWER_BOUND
from bench.reporting.renderers.markdown import to_markdown
from bench.reporting.tables.formatting import format_header
from bench.reporting.tables.table import ARROWS, Cell, Column, Row, Table
from metrics.api import MetricInfo
from metrics.registry import BUILT_IN

COLUMN_HEADERS = (
    "metric",
    "old",
    "new",
    "difference",
    "95 % interval",
    "p",
    "minimum detectable difference",
    "verdict",
)
"""The table's headers. The minimum detectable difference is given at 80% power."""

UNSTORED_FIELDS = ("table", "metrics", "overview", "leading_notes", "scope_notes", "totals")
"""The fields of a comparison that its JSON leaves out."""

MAX_LISTED_FAILURES = 50
"""Maximum number of newly failing videos that Markdown and the details name."""


def build_comparison_table(comparison: VersionComparison, gate: bool = False) -> Table:
    """Return the table of all metrics and their tests."""
    comparison = apply_display_titles(comparison)
    rows = []
    for row in (*comparison.rows, *comparison.further_totals):
        *texts, verdict = format_comparison_row(row)
        texts.append(f"{verdict} (fails)" if gate and row.failures else verdict)
        rows.append(Row(row.metric, list(map(read_cell, texts))))
    columns = [Column(header, is_text=header in ("metric", "verdict")) for header in COLUMN_HEADERS]
    notes = collect_notes(comparison, gate, MAX_LISTED_FAILURES)
    return Table("comparison", format_title(comparison), columns, {"": rows}, notes=notes)


def read_cell(text: str) -> Cell:
    """Return the cell of a text that may start with `LOWER_BOUND`."""
    return Cell(text.removeprefix(f"{LOWER_BOUND} "), is_lower_bound=text.startswith(f"{LOWER_BOUND} "))


def collect_notes(
    comparison: VersionComparison, gate: bool, most_failures: int, shown: Collection[str] | None = None
) -> tuple[Note, ...]:
    """Return the newly failing videos and the other notes. See `list_comparison_notes`, whose last is no warning."""
    *warnings, sample = list_comparison_notes(comparison, gate, shown=shown)
    warnings.append(describe_further_totals(comparison))
    new_failures = describe_new_failures(comparison, most_failures)
    return order_notes([*make_warnings(new_failures, *warnings), *make_remarks(sample)])


def format_comparison_markdown(comparison: VersionComparison, gate: bool = False) -> str:
    """Return the comparison as Markdown, for a pull request or a CI job summary."""
    verdict = summarize_comparison(apply_display_titles(comparison), gate)
    return to_markdown(replace(build_comparison_table(comparison, gate), answer=verdict), heading_level=3)


def format_comparison_json(comparison: VersionComparison) -> str:
    """Return the comparison as JSON. With a protocol's totals, it also has the key `totals`."""
    fields = {name: value for name, value in vars(comparison).items() if name not in UNSTORED_FIELDS}
    metrics = [row._asdict() for row in comparison.rows]
    outcome = {"passed": comparison.passed, "inconclusive": comparison.inconclusive}
    content = {**fields, **outcome, "metrics": metrics}
    if comparison.totals:
        content["totals"] = [total.to_row()._asdict() for total in comparison.totals]
    return json.dumps(content, indent=2) + "\n"


def format_comparison_junit(comparison: VersionComparison) -> str:
    """Return the comparison as JUnit XML with one test case per metric, which fails if it does not pass the gate."""
    failed = [row for row in comparison.rows if row.failures]
    reasons = {row.metric: "; ".join(filter(None, (*row.failures, row.cause))) for row in failed}
    if comparison.inconclusive:
        reason = f"inconclusive: a loss is neither shown nor ruled out. {describe_deciding_prompts(comparison.rows)}"
        reasons = {row.metric: reason for row in comparison.rows if row.inconclusive}
    counts = {
        "tests": str(len(comparison.rows)),
        "failures": str(len(reasons)),
        "errors": "0",
        "skipped": "0",
    }
    suite = ElementTree.Element("testsuite", {"name": format_title(comparison), **counts})
    for row in comparison.rows:
        case = ElementTree.SubElement(suite, "testcase", classname="bench.compare", name=row.metric)
        if row.metric in reasons:
            reason = reasons[row.metric]
            ElementTree.SubElement(case, "failure", message=reason).text = reason  # GitLab shows the text only
        cells = zip(COLUMN_HEADERS[1:], format_comparison_row(row)[1:], strict=True)
        fields = [f"{name}: {cell}" for name, cell in cells]
        ElementTree.SubElement(case, "system-out").text = "; ".join(fields)
    for element in suite.iter():  # XML cannot represent control characters.
        element.attrib.update({name: escape_text(text) for name, text in element.attrib.items()})
        if element.text:
            element.text = escape_text(element.text)
    return ElementTree.tostring(suite, encoding="unicode", xml_declaration=True) + "\n"


def format_comparison_row(row: Any) -> tuple[str, ...]:
    """Return the table cells of one metric, in the order of `COLUMN_HEADERS`."""
    metric = MetricInfo(row.metric, row.title, row.unit, row.better, version="", is_plugin=row.metric not in BUILT_IN)
    decimals = choose_decimals(metric, [row.old, row.new])
    if claims_difference(row):
        decimals = widen_decimals(decimals, [(row.old, row.new)])
    usual = get_usual_decimals(metric)
    interval = "–"
    if row.interval == "sign-flip":
        interval = f"[{format_difference(row.low, row.unit, usual)}, {format_difference(row.high, row.unit, usual)}]"
    return (
        f"{row.title} {ARROWS[row.better]}",
        _format_mean(row.old, row.unit, decimals, is_lower_bound=row.old_is_lower_bound),
        _format_mean(row.new, row.unit, decimals, is_lower_bound=row.new_is_lower_bound),
        format_difference(row.difference, row.unit, usual),
        interval,
        "–" if row.p_adjusted is None else f"{row.p_adjusted:.2g}",
        format_value(row.smallest, row.unit, usual),
        "inconclusive" if row.inconclusive else row.verdict,
    )


def claims_difference(row: Any) -> bool:
    """Return whether the output calls a new mean worse or better. It must then not look equal to the old one."""
    if row.old is None or row.new is None:
        return False
    return row.verdict in ("worse", "better") or bool(row.inconclusive) or row.margin_kept is False


def format_difference(value: float | None, unit: str = "", decimals: int = 0) -> str:
    """Format a difference with its sign. Floating-point noise is rounded to zero."""
    if value is None:
        return format_value(None, unit)
    value = round(value, 9)
    text = format_value(value, unit, decimals)
    return f"+{text}" if value > 0 else text


def build_power_table(old: str, estimates: Sequence[PowerAnalysis]) -> Table:
    """Return the table of the number of prompts needed to detect regressions of several sizes."""
    sizes = list(dict.fromkeys(size for estimate in estimates for size in estimate.prompts))
    columns = [Column("metric", is_text=True), Column(old), *(Column(f"worse by {size}") for size in sizes)]
    rows = []
    for estimate in estimates:
        counts = [_format_prompts_needed(estimate, size) for size in sizes]
        mean = format_value(estimate.mean, estimate.metric.unit, get_usual_decimals(estimate.metric))
        rows.append(Row(estimate.metric.name, list(map(Cell, (format_header(estimate.metric), mean, *counts)))))

    lines = [
        "These numbers are for assumed losses. For the actual difference, score the new version on a few prompts and "
        "pass it to `compare` too.",
        "Comparing fewer metrics at once (--metrics) requires fewer prompts.",
    ]
    if not all(estimate.several_seeds for estimate in estimates):
        lines.append(
            "With one seed per prompt, these are upper bounds, and often far too high. "
            "For a better estimate, generate two videos per prompt (`run --seeds 0,1`)."
        )
    if any(count is None for estimate in estimates for count in estimate.prompts.values()):
        lines.append(
            "A percentage of a mean of 0 is 0. Give the margin in the metric's unit, as in --margin scuts=0.5."
        )
    notes = make_warnings(*(estimate.formula_legend for estimate in estimates), *lines)
    return Table("power", "Prompts needed to detect a regression with 80% power", columns, {"": rows}, notes=notes)


def _format_mean(mean: float | None, unit: str, decimals: int, *, is_lower_bound: bool) -> str:
    text = format_value(mean, unit, decimals)
    return f"{LOWER_BOUND} {text}" if is_lower_bound else text


def _format_prompts_needed(estimate: PowerAnalysis, loss: Margin) -> str:
    """Return a cell of the power table. With one seed per prompt, the number is an upper bound."""
    prompts = estimate.prompts.get(loss)
    if not prompts:
        return "–"
    if prompts > MAX_STATED_PROMPTS:
        return "too many" if estimate.several_seeds else "unknown"
    return str(prompts) if estimate.several_seeds else f"≤ {prompts}"
