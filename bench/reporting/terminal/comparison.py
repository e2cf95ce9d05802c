"""Lay out the comparison of two versions for the terminal and for notebooks, in the form of a scorecard."""

from typing import Any

from bench._system.console import count_noun
from bench._system.shortening import shorten_titles
from bench.analysis.regression.broken_videos import BROKEN_VIDEOS
from bench.analysis.regression.gate import VersionComparison
from bench.analysis.scorecard.card import MAX_NOTES, format_seconds, write_legend
from bench.analysis.sentences.signs import LOWER_BOUND
from bench.analysis.temporal.paired_qualities import MOTION
from bench.reporting.tables.comparison import (
    COLUMN_HEADERS,
    MAX_LISTED_FAILURES,
    claims_difference,
    format_comparison_row,
)
from bench.reporting.tables.comparison_text import (
    apply_display_titles,
    describe_further_totals,
    describe_new_failures,
    find_ranked_mawe,
    list_comparison_notes,
    name_versions,
    summarize_comparison,
)
from bench.reporting.terminal.scorecard import align_right, format_card
from bench.reporting.terminal.screen import PIPE, Screen, Table
from metrics.failures.time_to_failure import TIME_TO_FAILURE

MAX_ROWS = 7
"""Maximum number of rows in the scorecard, besides its header, the MAWE that Table 1 ranks and any totals."""

MAX_SHOWN_FAILURES = 3

MOTION_ROW = "motion"

MAX_NAME_WIDTH = 16
"""A longer name of a version is shortened in the header, so that the scorecard fits into 80 columns."""


class PrintableComparison(VersionComparison):
    """The result of `bench.compare`. Its `repr` is what the command prints."""

    def __repr__(self) -> str:
        return format_comparison_text(self, gate=True)


def format_comparison_text(comparison: VersionComparison, gate: bool = False, screen: Screen = PIPE) -> str:
    """Return the scorecard. With details, the table of all metrics and the further notes precede it.

    Text for a pipe also starts with the verdict, because programs read it from the first line.

    Args:
        comparison: The comparison of the two versions.
        gate: If true, also state whether the regression gate passes.
        screen: Where the text is printed. Notes are left out if they would push the verdict off the screen.
    """
    all_metrics = _format_all_metrics(comparison, screen) if screen.details else ""
    comparison = apply_display_titles(comparison)
    verdict = summarize_comparison(comparison, gate)
    table, shown_metrics = _tabulate(comparison)
    has_bound = any(LOWER_BOUND in cell for row in table[1:] for cell in row)
    has_motion = any(name == MOTION_ROW for name, *_ in table)
    legend = write_legend(has_bound=has_bound, motion_reference="the old version" if has_motion else "")
    notes = list_comparison_notes(comparison, gate, shown=None if screen.details else shown_metrics)
    required_notes = [legend, describe_further_totals(comparison), *comparison.formula_notes, comparison.bars_note]
    legend = "\n".join(filter(None, required_notes))  # A short screen must not drop these.
    notes = [note for note in notes if note not in required_notes]
    new_failures = describe_new_failures(comparison, MAX_LISTED_FAILURES if screen.details else MAX_SHOWN_FAILURES)

    def format_scorecard(lines: list[str]) -> str:
        return format_card(verdict, table, [line for line in (new_failures, *lines) if line], screen, legend)

    if screen.details:
        parts = [all_metrics, screen.wrap("\n".join(notes[MAX_NOTES:])), format_scorecard(notes[:MAX_NOTES])]
        if screen.width is None:
            parts.insert(0, verdict)
        return "\n\n".join(filter(None, parts))

    next_step = "All metrics, tests and notes: --details"
    # The last note describes the tests, which only the details show.
    cards = [format_scorecard([*notes[:-1][:count], next_step]) for count in range(MAX_NOTES, 0, -1)]
    return next((card for card in cards if screen.has_room(card, reserved_lines=1)), cards[-1])


def _format_all_metrics(comparison: VersionComparison, screen: Screen) -> str:
    """Return the table of all tests."""
    rows = (*apply_display_titles(comparison).rows, *comparison.further_totals)
    return screen.format_table([COLUMN_HEADERS, *map(format_comparison_row, rows)])


def _tabulate(comparison: VersionComparison) -> tuple[Table, set[str]]:
    """Return the table and the names of its metrics.

    It has the MAWE that Table 1 ranks, the failed videos, the time to failure and the motion, and then the metrics that
    decide the verdict, and the protocol's totals.
    """
    overview = comparison.overview
    metrics = {row.metric: row for row in comparison.rows}
    totals = [metrics.pop(total.metric.name, total.to_row()) for total in comparison.totals]
    ranked_mawe = find_ranked_mawe(comparison)
    if ranked_mawe is not None:
        del metrics[ranked_mawe.metric]
    rows = []
    if overview.checked and TIME_TO_FAILURE.name in metrics and metrics[TIME_TO_FAILURE.name].videos:
        time = metrics.pop(TIME_TO_FAILURE.name)
        counts = (f"{failed}/{overview.checked}" for failed in (overview.old_failed, overview.new_failed))
        rows.append(("failed videos", *counts, overview.main_cause and f"main cause: {overview.main_cause}"))
        old = format_seconds(time.old, is_lower_bound=time.old_is_lower_bound)
        new = format_seconds(time.new, is_lower_bound=time.new_is_lower_bound)
        if round(time.old, 1) == round(time.new, 1) and claims_difference(time):
            old, new = (f"{mean} s" for mean in _format_values(time)[1:])
        rows.append(("mean time to failure", old, new, _format_verdict(time)))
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

    table = [("", *shorten_titles(name_versions(comparison), MAX_NAME_WIDTH), ""), *rows]
    numbers = align_right([cells[:-1] for cells in table])
    return [(*cells, verdict) for cells, (*_, verdict) in zip(numbers, table, strict=True)], shown_metrics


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
        return "within the margin" if row.margin_kept else "margin not met"
    if row.inconclusive:
        return "inconclusive"
    if row.verdict not in ("worse", "better", "not compared"):
        return ""
    return str(row.verdict) if row.p_adjusted is None else f"{row.verdict} (p = {row.p_adjusted:.2g})"
