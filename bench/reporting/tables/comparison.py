"""Format the comparison of two model versions as plain text, Markdown, JSON or JUnit XML.

Example:
    >>> format_difference(0.5), format_difference(-0.5), format_difference(None)
    ('+0.50', '-0.50', '–')
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any
from xml.etree import ElementTree

from bench._system.console import escape_text, join_words
from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.regression.gate import Verdict, VersionComparison
from bench.analysis.regression.power import PowerAnalysis
from bench.analysis.sentences.footnotes import LOWER_BOUND
from bench.analysis.stats.sample_size import format_estimate
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from bench.analysis.titles import display_title
from bench.reporting.tables.formatting import ARROWS, format_header, format_value
from bench.reporting.templates import escape_markdown
from bench.reporting.terminal.text_table import format_text_table
from metrics.api import MetricInfo
from metrics.stability import DEGRADATION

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

VERDICT_PHRASES: Mapping[Verdict, str] = {
    "worse": "worse on",
    "better": "better on",
    "equal": "equal on",
    "not compared": "not compared on",
}
"""The phrase for each verdict in the first sentence of the summary, in order. Other verdicts get their own sentence."""


def format_comparison_text(comparison: VersionComparison, gate: bool = False) -> str:
    """Return the summary, the table and the notes for a terminal.

    Args:
        comparison: The comparison of the two versions.
        gate: If true, also state whether the regression gate passes.
    """
    comparison = _apply_display_titles(comparison)
    table = format_text_table([COLUMN_HEADERS, *map(format_comparison_row, comparison.rows)])
    return "\n".join([summarize_comparison(comparison, gate), "", table, "", *list_comparison_notes(comparison, gate)])


def format_comparison_markdown(comparison: VersionComparison, gate: bool = False) -> str:
    """Return the comparison as Markdown, for a pull request or a CI job summary."""
    lines = [
        f"### {escape_markdown(_format_title(comparison))}",
        "",
        escape_markdown(summarize_comparison(comparison, gate)),
        "",
    ]
    lines += [f"| {' | '.join(COLUMN_HEADERS)} |", f"| --- |{' ---: |' * (len(COLUMN_HEADERS) - 2)} --- |"]
    for row in comparison.rows:
        *cells, verdict = map(escape_markdown, format_comparison_row(row))
        lines.append(f"| {' | '.join([*cells, f'**{verdict}**' if row.failures else verdict])} |")
    lines += ["", *(f"- {escape_markdown(sentence)}" for sentence in list_comparison_notes(comparison, gate))]
    return "\n".join(lines) + "\n"


def format_comparison_json(comparison: VersionComparison) -> str:
    """Return the comparison as JSON."""
    fields = {name: value for name, value in vars(comparison).items() if name not in ("table", "metrics")}
    metrics = [row._asdict() for row in comparison.rows]
    return json.dumps({**fields, "passed": comparison.passed, "metrics": metrics}, indent=2) + "\n"


def format_comparison_junit(comparison: VersionComparison) -> str:
    """Return the comparison as JUnit XML with one test case per metric, which fails if the gate does."""
    counts = {
        "tests": str(len(comparison.rows)),
        "failures": str(len(comparison.failures)),
        "errors": "0",
        "skipped": "0",
    }
    suite = ElementTree.Element("testsuite", {"name": _format_title(comparison), **counts})
    for row in comparison.rows:
        case = ElementTree.SubElement(suite, "testcase", classname="bench.compare", name=row.metric)
        if row.failures:
            reason = "; ".join(row.failures)
            ElementTree.SubElement(case, "failure", message=reason).text = reason  # GitLab shows the text only
        cells = zip(COLUMN_HEADERS[1:], format_comparison_row(row)[1:], strict=True)
        ElementTree.SubElement(case, "system-out").text = "; ".join(f"{name}: {cell}" for name, cell in cells)
    for element in suite.iter():  # XML cannot represent control characters.
        element.attrib.update({name: escape_text(text) for name, text in element.attrib.items()})
        element.text = element.text and escape_text(element.text)
    return ElementTree.tostring(suite, encoding="unicode", xml_declaration=True) + "\n"


def format_comparison_row(row: Any) -> tuple[str, ...]:
    """Return the table cells of one metric, in the order of `COLUMN_HEADERS`."""
    return (
        f"{row.title} {ARROWS[row.better]}",
        f"{LOWER_BOUND} " * row.old_is_lower_bound + format_value(row.old, row.unit),
        f"{LOWER_BOUND} " * row.new_is_lower_bound + format_value(row.new, row.unit),
        format_difference(row.difference, row.unit),
        f"[{format_difference(row.low, row.unit)}, {format_difference(row.high, row.unit)}]"
        if row.interval == "sign-flip"
        else "–",
        "–" if row.p_holm is None else f"{row.p_holm:.2g}",
        format_value(row.smallest, row.unit),
        row.verdict,
    )


def format_difference(value: float | None, unit: str = "") -> str:
    """Format a difference with its sign. Floating-point noise is rounded to zero."""
    value = None if value is None else round(value, 9)
    text = format_value(value, unit)
    return f"+{text}" if value is not None and value > 0 else text


def summarize_comparison(comparison: VersionComparison, gate: bool = False) -> str:
    """Summarize on which metrics the new version is worse, better or equal, and where prompts are too few to tell."""
    undecidable = [
        row.title for row in comparison.rows if row.verdict == "no difference shown" and row.smallest is None
    ]
    parts = []
    for verdict, phrase in VERDICT_PHRASES.items():
        titles = [row.title for row in comparison.rows if row.verdict == verdict]
        if titles:
            parts.append(f"{phrase} {join_words(titles)}")
    sentences = [f"{comparison.new} is {'; '.join(parts)}."] if parts else []
    if titles := [
        row.title for row in comparison.rows if row.verdict == "no difference shown" and row.smallest is not None
    ]:
        subject = "It" if sentences else comparison.new
        sentences.append(f"{subject} shows no significant difference on {join_words(titles)}.")
    sentences += _describe_uncounted_changes(comparison)
    if undecidable:
        subject = f"{_format_count(comparison.prompts, 'prompt')} cannot tell"
        sentence = f"{subject} whether {comparison.new} is worse or better on {join_words(undecidable)}."
        # Lead with the reason why a gate fails: a regression if there is one, otherwise the lack of prompts.
        has_regression = any(row.verdict == "worse" for row in comparison.rows)
        sentences.insert(len(sentences) if has_regression else 0, sentence)
    outcome = ("PASSES: " if comparison.passed else "FAILS: ") if gate else ""
    return outcome + " ".join(sentences)


def list_comparison_notes(comparison: VersionComparison, gate: bool = False) -> list[str]:
    """Return the notes below the table: the sample, the tests, what was excluded, and why a gate fails."""
    tests = sum(row.p_holm is not None for row in comparison.rows)
    pairs = f"{_format_count(comparison.pairs, 'pair')} of videos from {_format_count(comparison.prompts, 'prompt')}"
    corrected = f"; p is corrected for {tests} metrics (Holm)" if tests > 1 else ""
    level = f"; worse and better mean p < {SIGNIFICANCE_LEVEL:g}" if tests else ""
    lines = [f"{_format_title(comparison)}: {pairs}{corrected}{level}."]
    if comparison.only_old or comparison.only_new:
        lines.append(
            f"Unpaired videos: {comparison.only_old} of {comparison.old}, {comparison.only_new} of {comparison.new}."
        )
    reasons: dict[tuple[str, str], list[str]] = {}
    for row in comparison.rows:
        failures = row.failures if gate or row.verdict != "worse" else ()  # Otherwise the table already shows "worse".
        for reason in dict.fromkeys((*failures, *row.lacks)):
            prefix = "FAILS on " if gate and reason in row.failures else ""
            reasons.setdefault((prefix, reason), []).append(row.title)
    lines += [*_describe_prompts_needed(comparison), *comparison.notes]
    return [*lines, *(f"{prefix}{', '.join(titles)}: {reason}." for (prefix, reason), titles in reasons.items())]


def format_power_table(old: str, estimates: Sequence[PowerAnalysis]) -> str:
    """Return a terminal table of the number of prompts needed to detect regressions of several sizes."""
    sizes = list(dict.fromkeys(size for estimate in estimates for size in estimate.prompts))
    rows = [("metric", old, *(f"worse by {size}" for size in sizes))]
    for estimate in estimates:
        bound = "" if estimate.several_seeds else "≤ "
        counts = [f"{bound}{estimate.prompts[size]}" if estimate.prompts.get(size) else "–" for size in sizes]
        rows.append((format_header(estimate.metric), format_value(estimate.mean, estimate.metric.unit), *counts))
    lines = ["Prompts needed to detect a regression with 80% power:", "", format_text_table(rows), ""]
    lines.append(
        "These numbers are for assumed losses. For the actual difference, score the new version on a few prompts and "
        "pass it to `compare` too."
    )
    lines.append("Comparing fewer metrics at once (--metrics) requires fewer prompts.")
    if not all(estimate.several_seeds for estimate in estimates):
        lines.append(
            "With one seed per prompt, these are upper bounds, and often far too high. "
            "For a better estimate, generate two videos per prompt (`run --seeds 0,1`)."
        )
    if any(count is None for estimate in estimates for count in estimate.prompts.values()):
        lines.append(
            "A percentage of a mean of 0 is 0. Give the margin in the metric's unit, as in --margin scuts=0.5."
        )
    return "\n".join(lines)


def _apply_display_titles(comparison: VersionComparison) -> VersionComparison:
    """Return the comparison with the titles that `report` displays. Titles that name a detector are kept."""
    titles = [
        row.title
        if row.metric in STABILITY_METRICS
        else display_title(MetricInfo(row.metric, row.title, row.unit, row.better, version=""))
        for row in comparison.rows
    ]
    return replace(comparison, table=comparison.table.assign(title=titles))


def _describe_uncounted_changes(comparison: VersionComparison) -> list[str]:
    """Return sentences about the changes that count as neither worse nor better."""
    rows = [row for row in comparison.rows if row.verdict == "not worse"]
    untested = [row.title for row in rows if row.difference is None]  # `--reference` has margins, but no test.
    tested = [row for row in rows if row.difference is not None]
    losses = [row.title for row in tested if (row.difference > 0) == (row.better == "lower")]
    gains = [row.title for row in tested if row.title not in losses]
    sentences = [f"{comparison.new} is within the margin on {join_words(untested)}."] if untested else []
    if losses:
        sentences.append(f"The loss on {join_words(losses)} is significant, but too small to count as worse.")
    if gains:
        sentences.append(f"The gain on {join_words(gains)} is significant, but does not count as better.")
    return sentences


def _describe_prompts_needed(comparison: VersionComparison) -> list[str]:
    """Return the number of prompts for one undecided metric: degradation, or else the one that needs the fewest.

    A metric with a margin is skipped, because its failure states the number of prompts.
    """
    titles = {row.metric: row.title for row in comparison.rows}
    estimates = {m.metric.name: m.prompts_needed for m in comparison.metrics if m.prompts_needed and not m.margin}
    if not estimates:
        return []
    name = DEGRADATION if DEGRADATION in estimates else min(estimates, key=lambda name: estimates[name].prompts)
    return [f"Detecting the difference in {titles[name]} with 80% power takes {format_estimate(estimates[name])}."]


def _format_title(comparison: VersionComparison) -> str:
    return f"{comparison.new} against {comparison.old}"


def _format_count(number: int, noun: str) -> str:
    return f"{number} {noun}{'s' * (number != 1)}"
