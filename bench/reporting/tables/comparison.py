"""Lays out the comparison of two versions: for the terminal, as Markdown, as JSON, and as JUnit XML for CI systems.

Example:
    >>> signed(0.5), signed(-0.5), signed(None)
    ('+0.50', '-0.50', '–')
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any
from xml.etree import ElementTree

from bench._system.console import escape_text, join_words
from bench.analysis.regression.gate import Verdict, VersionComparison
from bench.analysis.regression.power import PowerAnalysis
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from bench.reporting.tables.formatting import ARROWS, format_header, format_value
from bench.reporting.templates import escape_markdown
from bench.reporting.terminal.text_table import format_text_table

COLUMN_HEADERS = ("metric", "old", "new", "difference", "95 % interval", "p", "detectable from", "new is")
"""Heads of the columns; "detectable from" is the smallest difference that these prompts would probably show."""

VERDICT_PHRASES: Mapping[Verdict, str] = {
    "worse": "worse on",
    "better": "better on",
    "not worse": "not worse on",
    "no difference shown": "not shown to differ on",
    "equal": "equal on",
    "not compared": "not compared on",
}
"""What the new version is, in the order in which the answer says it."""


def format_comparison_text(found: VersionComparison, gate: bool = False) -> str:
    """Returns the answer, the table and what it stands on, for a terminal.

    Args:
        found: the comparison.
        gate: whether it decides about something, so that the text says if it fails.
    """
    table = format_text_table([COLUMN_HEADERS, *map(format_comparison_row, found.rows)])
    return "\n".join([summarize_comparison(found, gate), "", table, "", *list_comparison_notes(found, gate)])


def format_comparison_markdown(found: VersionComparison, gate: bool = False) -> str:
    """Returns the same as Markdown, for the description of a pull request or the summary of a job."""
    lines = [f"### {escape_markdown(_format_title(found))}", "", escape_markdown(summarize_comparison(found, gate)), ""]
    lines += [f"| {' | '.join(COLUMN_HEADERS)} |", f"| --- |{' ---: |' * (len(COLUMN_HEADERS) - 2)} --- |"]
    for row in found.rows:
        *cells, verdict = map(escape_markdown, format_comparison_row(row))
        lines.append(f"| {' | '.join([*cells, f'**{verdict}**' if row.failures else verdict])} |")
    lines += ["", *(f"- {escape_markdown(sentence)}" for sentence in list_comparison_notes(found, gate))]
    return "\n".join(lines) + "\n"


def format_comparison_json(found: VersionComparison) -> str:
    """Returns the same as JSON."""
    about = {name: value for name, value in vars(found).items() if name not in ("table", "metrics")}
    metrics = [row._asdict() for row in found.rows]
    return json.dumps({**about, "passed": found.passed, "metrics": metrics}, indent=2) + "\n"


def format_comparison_junit(found: VersionComparison) -> str:
    """Returns the same as JUnit XML: one test case per metric, failed where the gate is."""
    counts = {"tests": str(len(found.rows)), "failures": str(len(found.failures)), "errors": "0", "skipped": "0"}
    suite = ElementTree.Element("testsuite", {"name": _format_title(found), **counts})
    for row in found.rows:
        case = ElementTree.SubElement(suite, "testcase", classname="bench.compare", name=row.metric)
        if row.failures:
            reason = "; ".join(row.failures)
            ElementTree.SubElement(case, "failure", message=reason).text = reason  # GitLab shows the text only
        cells = zip(COLUMN_HEADERS[1:], format_comparison_row(row)[1:], strict=True)
        ElementTree.SubElement(case, "system-out").text = ", ".join(f"{name} {cell}" for name, cell in cells)
    for element in suite.iter():  # XML has no way to write control characters
        element.attrib.update({name: escape_text(text) for name, text in element.attrib.items()})
        element.text = element.text and escape_text(element.text)
    return ElementTree.tostring(suite, encoding="unicode", xml_declaration=True) + "\n"


def format_comparison_row(row: Any) -> tuple[str, ...]:
    """Returns the comparison of one metric as a row of the table, in the order of `COLUMN_HEADERS`."""
    return (
        f"{row.title} {ARROWS[row.better]}",
        format_value(row.old, row.unit),
        format_value(row.new, row.unit),
        format_difference(row.difference, row.unit),
        f"[{format_difference(row.low, row.unit)}, {format_difference(row.high, row.unit)}]"
        if row.interval == "sign-flip"
        else "–",
        "–" if row.p_holm is None else f"{row.p_holm:.2g}",
        format_value(row.smallest, row.unit),
        row.verdict,
    )


def format_difference(value: float | None, unit: str = "") -> str:
    """Returns a difference as tables print it, with its sign; the rounding of a sum is none."""
    value = None if value is None else round(value, 9)
    text = format_value(value, unit)
    return f"+{text}" if value is not None and value > 0 else text


def summarize_comparison(found: VersionComparison, gate: bool = False) -> str:
    """Returns on which metrics the new version is worse, better and so on, and where nothing could have shown it."""
    open_questions = [r.title for r in found.rows if r.verdict == "no difference shown" and r.smallest is None]
    parts = []
    for verdict, words in VERDICT_PHRASES.items():
        titles = [r.title for r in found.rows if r.verdict == verdict and r.title not in open_questions]
        parts += [f"{words} {join_words(titles)}"] if titles else []
    answers = [f"{found.new} is {'; '.join(parts)}."] if parts else []
    if open_questions:
        few = f"{_format_count(found.prompts, 'prompt')} cannot tell"
        answers.append(f"{few} whether {found.new} is worse or better on {join_words(open_questions)}.")
    outcome = ("PASSES: " if found.passed else "FAILS: ") if gate else ""
    return outcome + " ".join(answers)


def list_comparison_notes(found: VersionComparison, gate: bool = False) -> list[str]:
    """Returns what the table stands on, what is left out of it, and why; for a gate, why it fails."""
    tests = sum(row.p_holm is not None for row in found.rows)
    pairs = f"{_format_count(found.pairs, 'pair')} of videos of {_format_count(found.prompts, 'prompt')}"
    corrected = f"; p is corrected for {tests} metrics (Holm)" if tests > 1 else ""
    level = f"; worse and better mean p < {SIGNIFICANCE_LEVEL:g}" if tests else ""
    lines = [f"{_format_title(found)}: {pairs}{corrected}{level}."]
    if found.only_old or found.only_new:
        lines.append(f"Without a partner: {found.only_old} of {found.old}, {found.only_new} of {found.new}.")
    reasons: dict[tuple[str, str], list[str]] = {}
    for row in found.rows:
        told = row.failures if gate or row.verdict != "worse" else ()  # without a gate, the table says what is worse
        for reason in dict.fromkeys((*told, *row.lacks)):
            start = "FAILS on " if gate and reason in row.failures else ""
            reasons.setdefault((start, reason), []).append(row.title)
    lines += found.notes
    return [*lines, *(f"{start}{', '.join(titles)}: {reason}." for (start, reason), titles in reasons.items())]


def format_power_table(old: str, found: Sequence[PowerAnalysis]) -> str:
    """Returns how many prompts losses of some sizes take, for a terminal, before there is a new version."""
    sizes = list(dict.fromkeys(size for one in found for size in one.prompts))
    rows = [("metric", old, *(f"a loss of {size}" for size in sizes))]
    for one in found:
        most = "" if one.several_seeds else "≤ "
        counts = [f"{most}{count}" if (count := one.prompts.get(size)) else "–" for size in sizes]
        rows.append((format_header(one.metric), format_value(one.mean, one.metric.unit), *counts))
    lines = ["How many prompts it takes to show a loss four times out of five:", "", format_text_table(rows), ""]
    lines.append("The fewer metrics are compared at once (--metrics), the fewer prompts it takes.")
    if not all(one.several_seeds for one in found):
        lines.append(
            "Without several seeds of a prompt, these are the most it can take: `--seeds 0,1` tells it better."
        )
    if any(count is None for one in found for count in one.prompts.values()):
        lines.append("A share of a mean of 0 is nothing: name a loss in the metric's unit, such as --margin scuts=0.5.")
    return "\n".join(lines)


def _format_title(found: VersionComparison) -> str:
    return f"{found.new} against {found.old}"


def _format_count(number: int, what: str) -> str:
    return f"{number} {what}{'s' * (number != 1)}"
