"""Format the comparison of two model versions as Markdown, JSON or JUnit XML, and format the power analysis.

Example:
    >>> format_difference(0.5), format_difference(-0.5), format_difference(None)
    ('+0.50', '-0.50', '–')
"""

import json
from collections.abc import Sequence
from typing import Any
from xml.etree import ElementTree

from bench._system.console import escape_text
from bench.analysis.ranking.precision import choose_decimals, format_value, get_usual_decimals, widen_decimals
from bench.analysis.regression.gate import VersionComparison
from bench.analysis.regression.metric_comparison import Margin
from bench.analysis.regression.power import PowerAnalysis
from bench.analysis.sentences.signs import LOWER_BOUND
from bench.analysis.stats.sample_size import MAX_STATED_PROMPTS
from bench.reporting.renderers.markdown import escape_markdown
from bench.reporting.tables.comparison_text import (
    apply_display_titles,
    describe_further_totals,
    describe_new_failures,
    format_title,
    list_comparison_notes,
    summarize_comparison,
)
from bench.reporting.tables.formatting import format_header
from bench.reporting.tables.table import ARROWS
from bench.reporting.terminal.scorecard import format_card
from bench.reporting.terminal.screen import PIPE, Screen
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

UNSTORED_FIELDS = (
    "table",
    "metrics",
    "overview",
    "length_note",
    "rules_notes",
    "scope_notes",
    "formula_notes",
    "totals",
    "bars_note",
)
"""The fields of a comparison that its JSON leaves out."""

MAX_LISTED_FAILURES = 50
"""Maximum number of newly failing videos that Markdown and the details name."""


def format_comparison_markdown(comparison: VersionComparison, gate: bool = False) -> str:
    """Return the comparison as Markdown, for a pull request or a CI job summary."""
    comparison = apply_display_titles(comparison)
    opening = (summarize_comparison(comparison, gate), describe_new_failures(comparison, MAX_LISTED_FAILURES))
    lines = [f"### {escape_markdown(format_title(comparison))}", ""]
    for sentence in filter(None, opening):
        lines += [escape_markdown(sentence), ""]
    numeric_columns = ["---:"] * (len(COLUMN_HEADERS) - 2)
    lines += [_format_markdown_row(COLUMN_HEADERS), _format_markdown_row(["---", *numeric_columns, "---"])]
    for row in (*comparison.rows, *comparison.further_totals):
        *cells, verdict = map(escape_markdown, format_comparison_row(row))
        if row.failures:
            verdict = f"**{verdict}**"
        lines.append(_format_markdown_row([*cells, verdict]))
    notes = filter(None, [describe_further_totals(comparison), *list_comparison_notes(comparison, gate)])
    lines += ["", *(f"- {escape_markdown(sentence)}" for sentence in notes)]
    return "\n".join(lines) + "\n"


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
    """Return the comparison as JUnit XML with one test case per metric, which fails if the gate does."""
    counts = {
        "tests": str(len(comparison.rows)),
        "failures": str(len(comparison.failures)),
        "errors": "0",
        "skipped": "0",
    }
    suite = ElementTree.Element("testsuite", {"name": format_title(comparison), **counts})
    for row in comparison.rows:
        case = ElementTree.SubElement(suite, "testcase", classname="bench.compare", name=row.metric)
        if row.failures:
            reason = "; ".join(filter(None, (*row.failures, row.cause)))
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


def format_power_table(old: str, estimates: Sequence[PowerAnalysis], screen: Screen = PIPE) -> str:
    """Return a terminal table of the number of prompts needed to detect regressions of several sizes."""
    sizes = list(dict.fromkeys(size for estimate in estimates for size in estimate.prompts))
    rows = [("metric", old, *(f"worse by {size}" for size in sizes))]
    for estimate in estimates:
        counts = [_format_prompts_needed(estimate, size) for size in sizes]
        mean = format_value(estimate.mean, estimate.metric.unit, get_usual_decimals(estimate.metric))
        rows.append((format_header(estimate.metric), mean, *counts))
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
    legend = " ".join(estimate.formula_legend for estimate in estimates if estimate.formula_legend)
    return format_card("Prompts needed to detect a regression with 80% power:", rows, lines, screen, legend)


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


def _format_markdown_row(cells: Sequence[str]) -> str:
    return f"| {' | '.join(cells)} |"
