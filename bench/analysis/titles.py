"""The titles under which tables and plots show the metrics."""

from __future__ import annotations

from dataclasses import replace

from bench.analysis.temporal.windows import column_metric
from metrics.api import MetricInfo
from metrics.cards import load_cards
from metrics.stability.variants import LABELS

CARDS = load_cards()


def display_title(column: MetricInfo) -> str:
    """Return a column's title for everything that people read. Data files and table1.* keep the stored title.

    A title that the user or a plugin chose is kept. The variant is left out, because a note names it once.

    Example:
        >>> display_title(MetricInfo("stillness@std_2s", "Still, std_2s", "%", "lower", "1"))
        'Frozen frames, std_2s'
    """
    title, comma, reading = column.title.partition(", ")
    card = CARDS.get(column_metric(column.name).removesuffix("_within_shots"))
    if card is None:
        return column.title
    if title == f"{card.stored_title} within shots":
        return f"{card.display_title} within shots"
    titles_with_variant = [f"{card.stored_title} ({label})" for label in LABELS.values()]
    if title != card.stored_title and title not in titles_with_variant:
        return column.title
    return card.display_title + comma + reading


def with_display_title(column: MetricInfo) -> MetricInfo:
    """Return a column with its `display_title` in place of the stored title."""
    return replace(column, title=display_title(column))
