"""The titles under which tables and plots show the metrics."""

from __future__ import annotations

from bench.analysis.temporal.windows import column_metric
from metrics.api import MetricInfo
from metrics.cards import load_cards
from metrics.stability.variants import LABELS

CARDS = load_cards()


def display_title(column: MetricInfo) -> str:
    """Return a column's title for the page and the terminal. Data files keep the stored title.

    A title that the user or a plugin chose is kept. The variant is left out, because a note names it once.

    Example:
        >>> display_title(MetricInfo("stillness@std_2s", "Still, std_2s", "%", "lower", "1"))
        'Frozen frames, std_2s'
    """
    title, comma, reading = column.title.partition(", ")
    card = CARDS.get(column_metric(column.name))
    if card is None:
        return column.title
    titles_with_variant = [f"{card.stored_title} ({label})" for label in LABELS.values()]
    if title != card.stored_title and title not in titles_with_variant:
        return column.title
    return (card.column_title or card.stored_title) + comma + reading
