"""Measure the labels of the models in a figure, and wrap them between words."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from bench._system.console import to_one_line
from bench.reporting.figures.style import FONT_SIZE, escape_label

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes

    from bench.analysis.ranking.rows import TableRow

LINE_BREAKS = (r"(?<= )", r"(?<=[=,/])", r"(?<=_)|(?<=[^\W\d]-)(?=[^\W\d])", r"")
"""Where a label may break, from best to worst. A later pattern applies only to a part that is wider than a line."""

ROW_LABEL_FRACTION = 0.45
"""The labels beside the rows of a heat map take at most this fraction of the figure's width."""

POINTS_PER_INCH = 72


def format_label(row: TableRow, counts: pd.Series) -> str:
    """Return a model's title. If some points lack videos, the smallest of their `counts` follows, as in "(3 of 4)"."""
    if not counts.any():
        return row.title
    fewest = counts[counts > 0].min()
    return row.title if fewest >= row.ok else f"{row.title} ({fewest} of {row.ok})"


def measure_text(text: str, *, size: float = FONT_SIZE, is_bold: bool = False) -> float:
    """Return the width of the longest line of a text in inches. `size` is the font size in points."""
    from matplotlib.font_manager import FontProperties
    from matplotlib.textpath import text_to_path

    font = FontProperties(size=size, weight="bold" if is_bold else "normal")
    sizes = [text_to_path.get_text_width_height_descent(line, font, ismath=False) for line in text.split("\n")]
    return max(width for width, _, _ in sizes) / POINTS_PER_INCH


def measure_widest_word(labels: Iterable[str], *, is_bold: bool = False) -> float:
    """Return the least width in inches at which some labels break only at spaces."""
    words = {word for label in labels for word in label.split()}
    return max((measure_text(word, is_bold=is_bold) for word in words), default=0.0)


def count_lines(label: str) -> int:
    """Return the number of lines of a wrapped label."""
    return label.count("\n") + 1


def wrap_label(label: str, width: float, *, size: float = FONT_SIZE, is_bold: bool = False) -> str:
    r"""Return a label as escaped lines of at most `width` inches. See `LINE_BREAKS` for where it breaks.

    Example:
        >>> wrap_label("Ours (guidance_scale=7.5)", 1.2), wrap_label("Ours (guidance_scale=7.5)", 1.0)
        ('Ours\n(guidance_scale=7.5)', 'Ours\n(guidance_scale=\n7.5)')
    """

    def fits(text: str) -> bool:
        return measure_text(text.strip(), size=size, is_bold=is_bold) <= width

    lines: list[str] = []
    for part in _split_to_fit(to_one_line(label), fits, LINE_BREAKS):
        if lines and fits(lines[-1] + part):
            lines[-1] += part
        else:
            lines.append(part)
    return "\n".join(map(escape_label, lines))


def _split_to_fit(text: str, fits: Callable[[str], bool], patterns: Sequence[str]) -> Iterator[str]:
    if fits(text) or not patterns:
        yield text
        return
    for part in re.split(patterns[0], text):
        yield from _split_to_fit(part, fits, patterns[1:])


def label_rows(axes: Axes, labels: Mapping[str, str], highlight: str) -> None:
    """Put the wrapped labels, given by method, beside the rows of a heat map. The highlighted model's is bold."""
    axes.set_yticks(range(len(labels)), list(labels.values()))
    axes.tick_params(axis="y", length=0)
    for method, text in zip(labels, axes.get_yticklabels(), strict=True):
        text.set_fontweight("bold" if method == highlight else "normal")
