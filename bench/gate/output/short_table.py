"""The short table of a comparison of two versions: the rows that decide its verdict."""

from typing import Any

from bench._system.console import count_noun
from bench._system.shortening import shorten_titles
from bench.analysis.stats.joint_test import MIN_PROMPTS
from bench.analysis.temporal.paired_qualities import MOTION
from bench.gate.gate import VersionComparison
from bench.gate.newly_broken import BROKEN_VIDEOS
from bench.gate.output.full_table import (
    MAX_LISTED_FAILURES,
    claims_difference,
    collect_notes,
    format_comparison_row,
    read_cell,
)
from bench.gate.output.wording import (
    apply_display_titles,
    find_ranked_mawe,
    name_versions,
    summarize_comparison,
)
from bench.report_content.scorecard.card import format_seconds
from bench.reporting.tables.table import Column, Row, Table
from metrics.failures.time_to_failure import TIME_TO_FAILURE

MAX_ROWS = 7
"""Maximum number of rows besides the header, MAWE and any totals."""

MAX_SHOWN_FAILURES = 3

MOTION_ROW, TIME_ROW = "motion", "mean time to failure"

MAX_NAME_WIDTH = 16
"""A longer name of a version is shortened in the header, so that the table fits into 80 columns."""


def build_overview_table(comparison: VersionComparison, gate: bool, *, brief: bool) -> Table:
    """Return the table below the verdict. If `brief`, its notes name other metrics only if they fail or lack scores."""
    comparison = apply_display_titles(comparison)
    lines, shown_metrics = _list_lines(comparison)
    old, new = shorten_titles(name_versions(comparison), MAX_NAME_WIDTH)
    legend = "Motion: 1× is the old version." if any(name == MOTION_ROW for name, *_ in lines) else ""
    has_times = any(name == TIME_ROW for name, *_ in lines) and comparison.overview.duration
    duration = f"Times cover {comparison.overview.duration}." if has_times else ""
    columns = [
        Column("", is_text=True, legend=legend),
        Column(old),
        Column(new),
        Column("", is_text=True, legend=duration),
    ]
    rows = [Row(texts[0], list(map(read_cell, texts))) for texts in lines]
    most_failures = MAX_SHOWN_FAILURES if brief else MAX_LISTED_FAILURES
    notes = collect_notes(comparison, gate, most_failures, shown_metrics if brief else None)
    return Table("overview", summarize_comparison(comparison, gate), columns, {"": rows}, notes=notes)


def _list_lines(comparison: VersionComparison) -> tuple[list[tuple[str, ...]], set[str]]:
    """Return the texts of each row, and the names of their metrics.

    They are MAWE, the faulty videos, the time to failure and the motion, and then the metrics that
    decide the verdict, and the protocol's totals.
    """
    overview = comparison.overview
    metrics = {row.metric: row for row in comparison.rows}
    totals = [metrics.pop(total.metric.name, total.to_row()) for total in comparison.totals]
    ranked_mawe = find_ranked_mawe(comparison)
    if ranked_mawe is not None:
        del metrics[ranked_mawe.metric]
    rows: list[tuple[str, ...]] = []
    if overview.checked and TIME_TO_FAILURE.name in metrics and metrics[TIME_TO_FAILURE.name].videos:
        time = metrics.pop(TIME_TO_FAILURE.name)
        counts = (f"{failed}/{overview.checked}" for failed in (overview.old_failed, overview.new_failed))
        rows.append(("faulty videos", *counts, overview.main_cause and f"main cause: {overview.main_cause}"))
        old = format_seconds(time.old, is_lower_bound=time.old_is_lower_bound)
        new = format_seconds(time.new, is_lower_bound=time.new_is_lower_bound)
        if round(time.old, 1) == round(time.new, 1) and claims_difference(time):
            old, new = (f"{mean} s" for mean in _format_values(time)[1:])
        rows.append((TIME_ROW, old, new, _format_verdict(time)))
    if overview.motion is not None and MOTION.name in metrics and metrics[MOTION.name].videos:
        motion = metrics.pop(MOTION.name)
        if round(overview.motion, 1) == 1 and claims_difference(motion):
            rows.append((*_format_values(motion), _format_verdict(motion)))
        else:
            rows.append((MOTION_ROW, "1.0×", f"{overview.motion:.1f}×", _format_verdict(motion)))

    others = sorted(metrics.values(), key=_rank_by_importance)
    if rows and len(rows) + len(others) > MAX_ROWS:
        others = [row for row in others if _format_verdict(row)]
    for row in others[: MAX_ROWS - len(rows)]:
        rows.append((*_format_values(row), _format_verdict(row)))
        del metrics[row.metric]
    if ranked_mawe is not None:
        rows.insert(0, (*_format_values(ranked_mawe), _format_main_verdict(ranked_mawe)))
    rows += [(*_format_values(total), _format_main_verdict(total)) for total in totals]
    shown_metrics = {row.metric for row in comparison.rows if row.metric not in metrics}
    return rows, shown_metrics


def _rank_by_importance(row: Any) -> tuple[bool, ...]:
    """Return a sort key. A stable sort keeps the counts of broken and failed videos first among the losses."""
    return row.verdict != "worse", row.margin is None, not row.inconclusive, row.verdict != "better", not row.videos


def _format_values(row: Any) -> tuple[str, str, str]:
    """Return the title of a metric, and its old and new value."""
    if row.unit == BROKEN_VIDEOS.unit and row.p_adjusted is None and row.videos:
        return row.title, count_noun(round(row.old), "video"), count_noun(round(row.new), "video")
    title, old, new, *_ = format_comparison_row(row)
    return title, old, new


def _format_main_verdict(row: Any) -> str:
    """Return the verdict on a row that is always shown, which also says if the difference is not significant."""
    verdict = _format_verdict(row)
    if not verdict and row.verdict == "no difference shown":
        return f"not significant (p = {row.p_adjusted:.2g})"
    return verdict


def _format_verdict(row: Any) -> str:
    """Return the verdict on a metric, or "" if it shows no change that counts."""
    if row.margin is not None and row.videos:
        return "within the margin" if row.margin_kept else "inconclusive" if row.inconclusive else "margin not met"
    if row.inconclusive and row.prompts >= MIN_PROMPTS:  # With fewer prompts, nearly every metric is.
        return "inconclusive"
    if row.verdict not in ("worse", "better", "not compared"):
        return ""
    return str(row.verdict) if row.p_adjusted is None else f"{row.verdict} (p = {row.p_adjusted:.2g})"
