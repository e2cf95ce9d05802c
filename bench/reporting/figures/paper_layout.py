"""Lay out a figure for a two-column paper, so that it can be included at its natural size with readable text."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    from matplotlib.figure import Figure
    from matplotlib.lines import Line2D

COLUMN_WIDTH, TEXT_WIDTH = 3.25, 6.875
"""The widths of one column and of both columns in inches, as in the templates of CVPR and ICML."""

FONT_SIZE, TITLE_SIZE = 7.5, 8.0

HEIGHT_SCALE = 0.68
"""The height of a plot in a paper, relative to its height on the page."""

LEGEND_CHARACTERS = 58
"""Characters that fit into one row of a legend. The sample of each line takes `HANDLE_CHARACTERS` of them."""

HANDLE_CHARACTERS = 6
LEGEND_ROW_HEIGHT = 0.135

LINE_WIDTH, HIGHLIGHT_WIDTH = 1.1, 2.0
HIGHLIGHT_COLOR = "#111827"
MUTED_ALPHA = 0.6
"""Opacity of the other models' lines if one model is highlighted."""

COUNT_SUFFIX_PATTERN = re.compile(r"\(\d+of\d+\)$")
"""A count such as "(3 of 4)" at the end of a label whose whitespace has been removed."""


def fit_to_paper(figure: Figure, lines: Sequence[Line2D], highlight: str) -> None:
    """Resize a figure to one column, or to both if it is much wider, and put the legend below it.

    Args:
        figure: A figure in the layout of the page.
        lines: The labeled lines, in the order of the legend.
        highlight: The label of the model to emphasize, or empty.
    """
    legend_columns = _count_legend_columns(lines)
    _resize(figure, legend_rows=math.ceil(len(lines) / legend_columns))
    _shrink_text(figure)
    for axes in figure.axes:
        for line in axes.lines:
            line.set_linewidth(min(line.get_linewidth(), LINE_WIDTH))
    if highlight:
        _highlight_line(figure, lines, highlight)
        highlight_panel(figure, highlight)
    if lines:
        _add_legend(figure, lines, legend_columns)  # The legend copies the style that the lines have now.
    if highlight:
        _set_label_in_bold(figure, highlight)


def _count_legend_columns(lines: Sequence[Line2D]) -> int:
    longest_label = max((len(str(line.get_label())) for line in lines), default=0)
    return max(1, LEGEND_CHARACTERS // (longest_label + HANDLE_CHARACTERS))


def _resize(figure: Figure, legend_rows: int) -> None:
    """Set the size for the paper, and let Matplotlib fit the margins to the labels."""
    page_width, height = figure.get_size_inches()
    is_heat_map = any(axes.get_label() == "<colorbar>" for axes in figure.axes)
    if is_heat_map:  # It keeps its height, because each of its rows has a label.
        figure.set_layout_engine("tight", pad=0.3)  # The constrained layout cannot place an existing color bar.
    else:
        height *= HEIGHT_SCALE
        figure.set_layout_engine("constrained", w_pad=0.02, h_pad=0.02)
    width = COLUMN_WIDTH if page_width < TEXT_WIDTH else TEXT_WIDTH
    figure.set_size_inches(width, height + LEGEND_ROW_HEIGHT * legend_rows)


def _shrink_text(figure: Figure) -> None:
    from matplotlib.text import Text

    for text in figure.findobj(Text):
        is_title = text.get_fontweight() == "bold"
        largest_size = TITLE_SIZE if is_title else FONT_SIZE
        text.set_fontsize(min(text.get_fontsize(), largest_size))
    for axes in figure.axes:
        axes.tick_params(labelsize=FONT_SIZE - 0.5, pad=2)


def _add_legend(figure: Figure, lines: Sequence[Line2D], num_columns: int) -> None:
    figure.legend(
        lines,
        [str(line.get_label()) for line in lines],
        loc="outside lower center",
        ncols=num_columns,
        frameon=False,
        fontsize=FONT_SIZE,
        columnspacing=1.0,
        labelspacing=0.3,
        handletextpad=0.5,
        borderaxespad=0.0,
    )


def _highlight_line(figure: Figure, lines: Sequence[Line2D], highlight: str) -> None:
    """If the models share one plot, draw the highlighted model thick, black and on top, and mute the other models."""
    from matplotlib.colors import to_hex

    matches = [line for line in lines if _is_label_of(str(line.get_label()), highlight)]
    if not matches:
        return
    chosen = matches[0]
    model_color = chosen.get_color()
    axes = figure.axes[0]
    for band in axes.collections:
        band_color = to_hex(tuple(np.ravel(band.get_facecolor())))
        if band_color == to_hex(model_color):
            band.set_facecolor(HIGHLIGHT_COLOR)
        else:  # Only its outline stays, because a fill would tint the highlighted band where they overlap.
            band.set(facecolor="none", edgecolor=band_color, linewidth=0.3, alpha=MUTED_ALPHA, linestyle="--")
    for line in axes.lines:
        if line is chosen:
            line.set(color=HIGHLIGHT_COLOR, linewidth=HIGHLIGHT_WIDTH, zorder=3)
        elif line not in lines and line.get_color() == model_color:
            line.set_color(HIGHLIGHT_COLOR)  # The model's dotted continuation, hollow markers or ticks.
        else:
            line.set_alpha(MUTED_ALPHA)


def highlight_panel(figure: Figure, highlight: str) -> None:
    """If each model has a panel, draw the highlighted model thick and black, and mute the other panels."""
    from matplotlib.collections import PolyCollection
    from matplotlib.text import Text

    chosen = [axes for axes in figure.axes if _is_label_of(axes.get_title("left"), highlight)]
    if not chosen:
        return
    for axes in figure.axes:
        if axes in chosen:
            for line in axes.lines:
                if line.get_transform() is axes.transData:  # Reference lines span the axes, and keep their style.
                    line.set(color=HIGHLIGHT_COLOR, linewidth=HIGHLIGHT_WIDTH)
            for band in axes.findobj(PolyCollection):
                band.set_facecolor(HIGHLIGHT_COLOR)
        else:
            for line in axes.lines:
                line.set_alpha(MUTED_ALPHA)
            for text in axes.findobj(Text):
                text.set_fontweight("normal")  # Titles are bold by default.


def _set_label_in_bold(figure: Figure, highlight: str) -> None:
    from matplotlib.text import Text

    for text in figure.findobj(Text):
        if _is_label_of(text.get_text(), highlight):
            text.set_fontweight("bold")


def _is_label_of(text: str, model: str) -> bool:
    """Return whether a text names a model. It may be wrapped, or end with a count such as "(3 of 4)"."""
    name = _remove_whitespace(model)
    label = _remove_whitespace(text)
    return name in (label, COUNT_SUFFIX_PATTERN.sub("", label))


def _remove_whitespace(text: str) -> str:
    return "".join(text.split())
