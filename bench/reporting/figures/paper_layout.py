"""Lay out a figure for a two-column paper, so that it can be included at its natural size with readable text."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING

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

HIGHLIGHT_COLOR = "#111827"
MUTED_ALPHA = 0.6
"""Opacity of the other models' lines if one model is highlighted."""


def fit_to_paper(figure: Figure, lines: Sequence[Line2D], highlight: str) -> None:
    """Resize a figure to one column, or to both if it is much wider, and put the legend below it.

    Args:
        figure: A figure in the layout of the page.
        lines: The labeled lines, in the order of the legend.
        highlight: The label of the model to emphasize, or empty.
    """
    from matplotlib.text import Text

    labels = [str(line.get_label()) for line in lines]
    columns = max(1, LEGEND_CHARACTERS // (max(map(len, labels), default=0) + HANDLE_CHARACTERS))
    width, height = figure.get_size_inches()
    is_heat_map = any(axes.get_label() == "<colorbar>" for axes in figure.axes)  # Each of its rows has a label.
    height = height * (1.0 if is_heat_map else HEIGHT_SCALE) + LEGEND_ROW_HEIGHT * math.ceil(len(lines) / columns)
    figure.set_size_inches(COLUMN_WIDTH if width < TEXT_WIDTH else TEXT_WIDTH, height)
    if is_heat_map:
        figure.set_layout_engine("tight", pad=0.3)  # The constrained layout cannot place an existing color bar.
    else:
        figure.set_layout_engine("constrained", w_pad=0.02, h_pad=0.02)
    for text in figure.findobj(Text):
        text.set_fontsize(min(text.get_fontsize(), TITLE_SIZE if text.get_fontweight() == "bold" else FONT_SIZE))
    for axes in figure.axes:
        axes.tick_params(labelsize=FONT_SIZE - 0.5, pad=2)
    _style_lines(figure, lines, highlight)
    if lines:
        spacing = {"columnspacing": 1.0, "labelspacing": 0.3, "handletextpad": 0.5, "borderaxespad": 0.0}
        figure.legend(
            lines, labels, loc="outside lower center", ncols=columns, frameon=False, fontsize=FONT_SIZE, **spacing
        )
    if highlight:
        _emphasize_label(figure, highlight)


def _style_lines(figure: Figure, lines: Sequence[Line2D], highlight: str) -> None:
    """Thin all lines. If a line is highlighted, draw it thick, black and on top, and mute the other lines."""
    chosen = next((line for line in lines if _is_label_of(str(line.get_label()), highlight)), None)
    for line in (line for axes in figure.axes for line in axes.lines if line is not chosen):
        line.set_linewidth(min(line.get_linewidth(), 1.1))
        if chosen is not None and line not in lines and line.get_color() == chosen.get_color():
            line.set_color(HIGHLIGHT_COLOR)  # its dotted continuation, or its hollow markers
        elif chosen is not None:
            line.set_alpha(MUTED_ALPHA)
    if chosen is not None:
        chosen.set(color=HIGHLIGHT_COLOR, linewidth=2.0, zorder=3)


def _emphasize_label(figure: Figure, highlight: str) -> None:
    """Set a model's name in bold. If each model has a panel, the other panels are muted."""
    from matplotlib.text import Text

    titles = [axes.get_title("left") for axes in figure.axes]
    has_panels = any(_is_label_of(title, highlight) for title in titles)
    for text in figure.findobj(Text):
        if _is_label_of(text.get_text(), highlight):
            text.set_fontweight("bold")
        elif has_panels and text.get_text() in titles:
            text.set_fontweight("normal")
    for axes, title in zip(figure.axes, titles, strict=True):
        for line in axes.lines if has_panels else ():
            is_chosen = _is_label_of(title, highlight)
            line.set(**({"color": HIGHLIGHT_COLOR, "linewidth": 2.0} if is_chosen else {"alpha": MUTED_ALPHA}))


def _is_label_of(text: str, model: str) -> bool:
    """Return whether a text names a model. It may be wrapped, or end with a count such as "(3 of 4)"."""
    name, _, count = text.rpartition(" (")
    candidates = [text, *([name] if " of " in count else [])]
    return bool(model) and "".join(model.split()) in ("".join(candidate.split()) for candidate in candidates)
