"""Describes the breaks of a video in words.

Example:
    >>> breaks_text([])
    'No break found.'
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from bench.analysis.leaderboard.columns import DEGRADATION
from bench.analysis.temporal.breaks import DRIFTS, GAUGES, JUMP_UNIT, KINDS, Break
from bench.reporting.terminal.text_table import format_text_table


def format_breaks(found: Sequence[Break]) -> str:
    """Return the breaks of one video as a table, in the order in which they happen."""
    if not found:
        return "No break found."
    rows = [
        (
            "–" if one.seconds is None else f"{one.seconds:.1f} s",
            str(one.frame),
            one.kind,
            KINDS[one.kind],
            f"{one.certainty:.0%}",
            describe_evidence(one),
        )
        for one in sorted(found, key=lambda one: one.frame)
    ]
    return format_text_table([("time", "frame", "kind", "what happens", "confidence", "evidence"), *rows])


def describe_skipped_checks(lacking: Mapping[str, str]) -> list[str]:
    """Return a sentence for every check that was skipped, given the reason by metric name.

    Example:
        >>> not_looked_for({"scuts": "the video has one frame"})
        ['Not checked: scuts (the video has one frame).']
    """
    checks = {gauge.metric: f"whether {KINDS[gauge.kind]}" for gauge in GAUGES}
    return [f"Not checked: {checks.get(name, name)} ({reason})." for name, reason in lacking.items()]


def describe_evidence(one: Break) -> str:
    """Return the evidence for a break: the metric that shows it, and by how much."""
    if one.unit == JUMP_UNIT:
        return f"this frame changes {one.size:.2g} times as much as usual"
    if one.metric == DEGRADATION:
        return f"degradation {one.size:.1f} of 3"
    return f"{one.metric} {one.size:{'+' if one.kind in DRIFTS else ''}.3g} {one.unit}"
