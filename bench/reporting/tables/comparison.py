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

from bench._system.console import count_noun, escape_text, join_words
from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.regression.gate import Margin, Verdict, VersionComparison
from bench.analysis.regression.power import PowerAnalysis
from bench.analysis.sentences.footnotes import LOWER_BOUND
from bench.analysis.stats.joint_test import MIN_PROMPTS
from bench.analysis.stats.sample_size import MAX_STATED_PROMPTS, format_estimate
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
    numeric_columns = ["---:"] * (len(COLUMN_HEADERS) - 2)
    lines += [_format_markdown_row(COLUMN_HEADERS), _format_markdown_row(["---", *numeric_columns, "---"])]
    for row in comparison.rows:
        *cells, verdict = map(escape_markdown, format_comparison_row(row))
        if row.failures:
            verdict = f"**{verdict}**"
        lines.append(_format_markdown_row([*cells, verdict]))
    lines += ["", *(f"- {escape_markdown(sentence)}" for sentence in list_comparison_notes(comparison, gate))]
    return "\n".join(lines) + "\n"


def format_comparison_json(comparison: VersionComparison) -> str:
    """Return the comparison as JSON."""
    fields = {name: value for name, value in vars(comparison).items() if name not in ("table", "metrics")}
    metrics = [row._asdict() for row in comparison.rows]
    outcome = {"passed": comparison.passed, "inconclusive": comparison.inconclusive}
    return json.dumps({**fields, **outcome, "metrics": metrics}, indent=2) + "\n"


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
            reason = "; ".join(filter(None, (*row.failures, row.cause)))
            ElementTree.SubElement(case, "failure", message=reason).text = reason  # GitLab shows the text only
        cells = zip(COLUMN_HEADERS[1:], format_comparison_row(row)[1:], strict=True)
        ElementTree.SubElement(case, "system-out").text = "; ".join(f"{name}: {cell}" for name, cell in cells)
    for element in suite.iter():  # XML cannot represent control characters.
        element.attrib.update({name: escape_text(text) for name, text in element.attrib.items()})
        if element.text:
            element.text = escape_text(element.text)
    return ElementTree.tostring(suite, encoding="unicode", xml_declaration=True) + "\n"


def format_comparison_row(row: Any) -> tuple[str, ...]:
    """Return the table cells of one metric, in the order of `COLUMN_HEADERS`."""
    interval = "–"
    if row.interval == "sign-flip":
        interval = f"[{format_difference(row.low, row.unit)}, {format_difference(row.high, row.unit)}]"
    return (
        f"{row.title} {ARROWS[row.better]}",
        _format_mean(row.old, row.unit, is_lower_bound=row.old_is_lower_bound),
        _format_mean(row.new, row.unit, is_lower_bound=row.new_is_lower_bound),
        format_difference(row.difference, row.unit),
        interval,
        "–" if row.p_adjusted is None else f"{row.p_adjusted:.2g}",
        format_value(row.smallest, row.unit),
        "inconclusive" if row.inconclusive else row.verdict,
    )


def format_difference(value: float | None, unit: str = "") -> str:
    """Format a difference with its sign. Floating-point noise is rounded to zero."""
    if value is None:
        return format_value(None, unit)
    value = round(value, 9)
    text = format_value(value, unit)
    return f"+{text}" if value > 0 else text


def summarize_comparison(comparison: VersionComparison, gate: bool = False) -> str:
    """Summarize on which metrics the new version is worse, better or equal, and where prompts are too few to tell."""
    findings = [*_describe_verdicts(comparison), *_describe_uncounted_changes(comparison)]
    open_questions = [*_describe_too_few_prompts(comparison), *_describe_large_losses(comparison)]
    # Lead with what decides the outcome: a regression if there is one, otherwise the lack of prompts.
    if _has_regression(comparison):
        summary = " ".join([*findings, *open_questions])
    else:
        summary = " ".join([*open_questions, *findings])
    if gate:
        return " ".join([f"{_name_outcome(comparison)}: {summary}", *_describe_blind_spots(comparison)])
    if comparison.inconclusive:
        return f"The result is inconclusive. {summary}"
    return summary


def list_comparison_notes(comparison: VersionComparison, gate: bool = False) -> list[str]:
    """Return the notes below the table: the sample, the tests, what was excluded, and why a gate fails."""
    lines = [_describe_sample(comparison)]
    if comparison.only_old or comparison.only_new:
        lines.append(
            f"Unpaired videos: {comparison.only_old} of {comparison.old}, {comparison.only_new} of {comparison.new}."
        )
    return [*lines, *_describe_prompts_needed(comparison), *comparison.notes, *_describe_problems(comparison, gate)]


def format_power_table(old: str, estimates: Sequence[PowerAnalysis]) -> str:
    """Return a terminal table of the number of prompts needed to detect regressions of several sizes."""
    sizes = list(dict.fromkeys(size for estimate in estimates for size in estimate.prompts))
    rows = [("metric", old, *(f"worse by {size}" for size in sizes))]
    for estimate in estimates:
        counts = [_format_prompts_needed(estimate, size) for size in sizes]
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
    titles = []
    for row in comparison.rows:
        if row.metric in STABILITY_METRICS:
            titles.append(row.title)
        else:
            titles.append(display_title(MetricInfo(row.metric, row.title, row.unit, row.better, version="")))
    return replace(comparison, table=comparison.table.assign(title=titles))


def _has_regression(comparison: VersionComparison) -> bool:
    return any(row.verdict == "worse" for row in comparison.rows)


def _name_outcome(comparison: VersionComparison) -> str:
    if not comparison.passed:
        return "FAILS"
    return "INCONCLUSIVE" if comparison.inconclusive else "PASSES"


def _describe_verdicts(comparison: VersionComparison) -> list[str]:
    """Return a sentence on the metrics in `VERDICT_PHRASES`, and one on those without a significant difference."""
    rows = comparison.rows
    clauses = []
    for verdict, phrase in VERDICT_PHRASES.items():
        titles = [_format_title_with_cause(row) for row in rows if row.verdict == verdict]
        if titles:
            clauses.append(f"{phrase} {join_words(titles)}")
    sentences = []
    if clauses:
        sentences.append(f"{comparison.new} is {'; '.join(clauses)}.")
    undecided = [row for row in rows if row.verdict == "no difference shown" and not _has_too_few_prompts(row)]
    titles = [row.title for row in undecided if not row.inconclusive]
    if titles:
        subject = "It" if sentences else comparison.new
        sentences.append(f"{subject} shows no significant difference on {join_words(titles)}.")
    return sentences


def _format_title_with_cause(row: Any) -> str:
    return f"{row.title} ({row.cause})" if row.cause and row.verdict == "worse" else str(row.title)


def _has_too_few_prompts(row: Any) -> bool:
    return row.verdict == "no difference shown" and row.smallest is None and row.prompts < MIN_PROMPTS


def _describe_too_few_prompts(comparison: VersionComparison) -> list[str]:
    """Return a sentence on the metrics that have too few prompts for any significant result."""
    rows = [row for row in comparison.rows if _has_too_few_prompts(row)]
    if not rows:
        return []
    prompts = count_noun(max(row.prompts for row in rows), "prompt")
    titles = join_words([row.title for row in rows])
    return [f"{prompts} cannot tell whether {comparison.new} is worse or better on {titles}."]


def _describe_large_losses(comparison: VersionComparison) -> list[str]:
    """Return sentences on the large losses that are not significant, and on the prompts that would decide them."""
    rows = [row for row in comparison.rows if row.inconclusive]
    if not rows:
        return []
    losses = []
    for row in rows:
        change = f"{format_value(row.old, row.unit)} to {format_value(row.new, row.unit)}"
        losses.append(f"{row.title} ({change}; {row.cause})" if row.cause else f"{row.title} ({change})")
    prompts = count_noun(comparison.prompts, "prompt")
    sentences = [f"{comparison.new} has a large loss on {join_words(losses)} that is not significant with {prompts}."]
    estimates = [
        metric.prompts_needed for metric in comparison.metrics if metric.inconclusive and metric.prompts_needed
    ]
    if estimates and not _has_regression(comparison):
        fewest = min(estimates, key=lambda estimate: estimate.prompts)
        sentences.append(f"Deciding this takes {format_estimate(fewest)}.")
    return sentences


def _describe_blind_spots(comparison: VersionComparison) -> list[str]:
    """Return sentences on the regressions that a met margin or a pass does not rule out."""
    sentences = []
    met = [row for row in comparison.rows if row.unseen_failure_rate is not None]
    if met:
        weakest = min(met, key=lambda row: row.prompts)
        percent = 100 * weakest.unseen_failure_rate
        sentences.append(
            f"The margin is met on {join_words([row.title for row in met])}, but {weakest.prompts} prompts cannot "
            f"exclude a failure that affects up to {percent:.2g}% of all prompts."
        )
    if comparison.passed and comparison.checks_prompt_following is False:
        sentences.append("Prompt following was not checked; the metric `clip` does that.")
    return sentences


def _describe_uncounted_changes(comparison: VersionComparison) -> list[str]:
    """Return sentences about the changes that count as neither worse nor better."""
    untested = []
    losses = []
    gains = []
    for row in comparison.rows:
        if row.verdict != "not worse":
            continue
        if row.difference is None:  # `--reference` has margins, but no test.
            untested.append(row.title)
        elif (row.difference > 0) == (row.better == "lower"):
            losses.append(row.title)
        else:
            gains.append(row.title)
    sentences = []
    if untested:
        sentences.append(f"{comparison.new} is within the margin on {join_words(untested)}.")
    if losses:
        sentences.append(f"The loss on {join_words(losses)} is significant, but too small to count as worse.")
    if gains:
        sentences.append(f"The gain on {join_words(gains)} is significant, but does not count as better.")
    return sentences


def _describe_sample(comparison: VersionComparison) -> str:
    """Return a sentence on the number of videos and prompts, and on the meaning of the p-values."""
    num_tests = sum(row.p_adjusted is not None for row in comparison.rows)
    clauses = [f"{count_noun(comparison.pairs, 'pair')} of videos from {count_noun(comparison.prompts, 'prompt')}"]
    if num_tests > 1:
        clauses.append(f"p is corrected for {num_tests} metrics (Westfall-Young)")
    if num_tests:
        clauses.append(f"worse and better mean p < {SIGNIFICANCE_LEVEL:g}")
    return f"{_format_title(comparison)}: {'; '.join(clauses)}."


def _describe_prompts_needed(comparison: VersionComparison) -> list[str]:
    """Return the number of prompts for one undecided metric: degradation, or else the one that needs the fewest.

    The failure of a margin and the summary of a large loss state their own numbers, which are not repeated.
    """
    if any(row.inconclusive for row in comparison.rows):
        return []
    titles = {row.metric: row.title for row in comparison.rows}
    estimates = {}
    for compared in comparison.metrics:
        if compared.prompts_needed and not compared.margin:
            estimates[compared.metric.name] = compared.prompts_needed
    if not estimates:
        return []
    name = DEGRADATION if DEGRADATION in estimates else min(estimates, key=lambda name: estimates[name].prompts)
    return [f"Detecting the difference in {titles[name]} with 80% power takes {format_estimate(estimates[name])}."]


def _describe_problems(comparison: VersionComparison, gate: bool) -> list[str]:
    """Return one line for each failure and each gap in the scores, with all the metrics to which it applies."""
    titles: dict[tuple[str, str], list[str]] = {}
    for row in comparison.rows:
        reasons = [*row.failures, *row.lacks]
        is_insignificant = row.p_adjusted is not None and row.p_adjusted >= SIGNIFICANCE_LEVEL
        if not gate and row.verdict == "worse" and not is_insignificant:
            reasons = row.lacks  # The table already explains the verdict.
        for reason in dict.fromkeys(reasons):
            prefix = "FAILS on " if gate and reason in row.failures else ""
            titles.setdefault((prefix, reason), []).append(row.title)
    return [f"{prefix}{', '.join(names)}: {reason}." for (prefix, reason), names in titles.items()]


def _format_mean(mean: float | None, unit: str, *, is_lower_bound: bool) -> str:
    text = format_value(mean, unit)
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


def _format_title(comparison: VersionComparison) -> str:
    return f"{comparison.new} against {comparison.old}"
