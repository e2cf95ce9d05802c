"""The legend at the bottom of a figure. Its height is known before the figure is created."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from bench.reporting.figures.model_labels import count_lines, measure_text, measure_widest_word, wrap_label
from bench.reporting.figures.style import LINE_HEIGHT, LineStyle

if TYPE_CHECKING:
    from matplotlib.figure import Figure

SAMPLE_WIDTH = 0.38
"""The width in inches of the sample of a line, with the gaps on both sides."""

ENTRY_GAP = 0.025
"""The vertical space between two entries, in inches."""


class _Layout(NamedTuple):
    """The wrapped labels by method, the number of columns, and the height in inches."""

    labels: Mapping[str, str]
    num_columns: int
    height: float


def _lay_out(labels: Mapping[str, str], width: float, label_width: float, highlight: str) -> _Layout:
    """Wrap the labels to `label_width`, and arrange them in as many columns as fit into `width`."""
    wrapped = {}
    entry_widths = []
    for method, label in labels.items():
        is_bold = method == highlight
        wrapped[method] = wrap_label(label, label_width, is_bold=is_bold)
        entry_widths.append(SAMPLE_WIDTH + measure_text(wrapped[method], is_bold=is_bold))

    num_columns = 1
    max_columns = min(len(labels), int(width / SAMPLE_WIDTH))
    for count in range(2, max_columns + 1):
        if sum(column.max() for column in np.array_split(entry_widths, count)) <= width:
            num_columns = count
    entry_heights = [LINE_HEIGHT * count_lines(label) + ENTRY_GAP for label in wrapped.values()]
    tallest_column = max(column.sum() for column in np.array_split(entry_heights, num_columns))
    return _Layout(wrapped, num_columns, float(tallest_column) + ENTRY_GAP)


class Legend:
    """A legend that is as low as possible without breaking a word.

    Args:
        labels: The label of each model, by method.
        width: The width of the figure in inches.
        highlight: The method whose label is bold, or "".

    Attributes:
        height: The room in inches that the legend needs at the bottom of the figure.
    """

    def __init__(self, labels: Mapping[str, str], width: float, highlight: str) -> None:
        self._highlight = highlight
        layouts = [_lay_out(labels, width, width - SAMPLE_WIDTH, highlight)]
        half_width = width / 2 - SAMPLE_WIDTH
        if measure_widest_word(labels.values(), is_bold=True) <= half_width:  # One long label need not cost a column.
            layouts.append(_lay_out(labels, width, half_width, highlight))
        self._labels, self._num_columns, self.height = min(layouts, key=lambda layout: layout.height)

    def add_to(self, figure: Figure, styles: Mapping[str, LineStyle]) -> None:
        """Draw the legend, given the style of each model's line by method."""
        from matplotlib.lines import Line2D

        legend = figure.legend(
            [Line2D([], [], **styles[method]) for method in self._labels],
            [""] * len(self._labels),  # Matplotlib would drop a label that starts with an underscore.
            loc="lower center",
            ncols=self._num_columns,
            frameon=False,
            borderpad=0.2,
            borderaxespad=0.0,
            columnspacing=0.8,
            handlelength=2.6,
            handletextpad=0.4,
            labelspacing=0.3,
        )
        for text, (method, label) in zip(legend.get_texts(), self._labels.items(), strict=True):
            text.set(text=label, fontweight="bold" if method == self._highlight else "normal")
