"""The titles and units under which tables and plots show the metrics."""

from dataclasses import replace

from bench.analysis.temporal.windows import column_metric
from bench.store.run_info import RunInfo
from metrics.api import MetricInfo
from metrics.cards import load_cards
from metrics.names import list_metric_titles
from metrics.stability.variants import LABELS

CARDS = load_cards()

DISPLAY_UNITS = {
    "% of the distance before": "%; 100 = exact loop",
    "% of the farthest distance": "%; 100 = back at the first frame",
    "% of the range": "% of full scale",
    "% of the first frame's hues": "%; 100 = same hues",
    "% of frame pairs": "% of frames",
    "× inside of chunks": "ratio; 1 = invisible",
    "× mean motion": "ratio; 1 = steady",
    "× usual change": "ratio; 1 = no jump",
    "grey levels² per pixel of motion": "warp error / motion",
    "grey levels² per squared pixel of motion": "warp error / motion²",
    "1 - difference / 255": "0 to 1",
    "100 × cosine": "similarity × 100",
    "cosine": "cosine similarity",
    "cosine, fused": "cosine similarity",
    "share of clips": "fraction of clips",
    "a video": "per video",
    "0..1": "0 to 1",
    "0..100": "0 to 100",
}
"""Plain wording for the stored units that only make sense beside their formula."""


def display_title(column: MetricInfo) -> str:
    """Return a column's title for everything that people read. Data files and table1.* keep the stored title.

    A title that the user or a plugin chose is kept. The variant is left out, because a note names it once.

    Example:
        >>> display_title(MetricInfo("stillness@vbench", "Still, VBench scale", "%", "lower", "1"))
        'Frozen frames, VBench scale'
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


def list_column_titles(info: RunInfo) -> list[tuple[str, str]]:
    """Return the name of each metric of a run with each title that a table may give it. See `metrics.names`."""
    titles = list_metric_titles(info.metrics)
    titles += [(metric.name, display_title(metric)) for metric in info.metrics]
    return titles


def display_unit(column: MetricInfo) -> str:
    """Return a column's unit for everything that people read. Data files keep the stored unit.

    Example:
        >>> display_unit(MetricInfo("seams", "Seams", "× inside of chunks", "lower", "2"))
        'ratio; 1 = invisible'
    """
    if not column.is_built_in:
        return column.unit
    unit = DISPLAY_UNITS.get(column.unit, column.unit)
    if column_metric(column.name) != column.name:  # A drift does not have the reference value of its metric.
        return unit.partition(";")[0]
    return unit


def with_display_title(column: MetricInfo) -> MetricInfo:
    """Return a column with its `display_title` and `display_unit` in place of the stored ones."""
    return replace(column, title=display_title(column), unit=display_unit(column))
