"""The filmstrip across two columns: a block per prompt, with a row per model and a column per time.

Lengths are in inches, and positions count from the top left corner.
"""

from __future__ import annotations

import math
import statistics
from collections.abc import Mapping, Sequence
from itertools import zip_longest
from typing import TYPE_CHECKING

import numpy as np
from PIL import Image

from bench.report_content.sections.report import Report
from bench.reporting.figures.frames_over_time import format_prompt
from bench.reporting.figures.model_labels import count_lines, measure_text, wrap_label
from bench.reporting.figures.style import LINE_HEIGHT, TEXT_WIDTH, create_figure
from bench.store.records import Record
from generators.api import Frames

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

DPI = 300

MAX_LABEL_WIDTH, MAX_FRAME_HEIGHT, MAX_PROMPT_LINES = 1.15, 1.2, 2

GAP, BLOCK_GAP = 0.025, 0.1
"""The space between two frames, and between two prompts."""

PREFERRED_HEIGHT, MAX_HEIGHT = 5.0, 7.5
"""Prompts move side by side if the figure would exceed the first height. At the second, its frames shrink."""

EMPTY_CELL_COLOR = "#cbd5e1"


def shrink_frame(frame: Frames, size: tuple[int, int]) -> Frames:
    """Return a frame with its proportions, and with at most a width and a height in pixels."""
    image = Image.fromarray(frame)
    image.thumbnail(size, Image.Resampling.LANCZOS)
    return np.asarray(image)


class WideFilmstrip:
    """The layout of the figure. Use it inside `paper_style`.

    Args:
        report: The report, arranged for figures.
        strips: The videos of each prompt.
        labels: The label of each time.
    """

    def __init__(self, report: Report, strips: Sequence[Sequence[Record]], labels: Sequence[str]) -> None:
        self._strips, self._labels, self._highlight = strips, labels, report.highlight
        videos = [video for strip in strips for video in strip]
        titles = {row.method: row.title for row in report.rows if any(row.method == own.method for own in videos)}
        self._titles = {
            method: wrap_label(title, MAX_LABEL_WIDTH, is_bold=method == report.highlight)
            for method, title in titles.items()
        }
        widths = (measure_text(title, is_bold=method == report.highlight) for method, title in self._titles.items())
        self._title_width = max(widths) + 3 * GAP
        self._label_width = max(map(measure_text, labels))
        self._aspect_ratio = statistics.median(video.width / video.height for video in videos)
        for across in sorted({1, min(2, len(strips)), len(strips)}):
            self._arrange(across, MAX_FRAME_HEIGHT)
            if self._height <= PREFERRED_HEIGHT:
                break
        while self._height > MAX_HEIGHT and self._cell_height > LINE_HEIGHT:
            self._arrange(self._across, 0.97 * self._cell_height)

    def _arrange(self, across: int, max_frame_height: float) -> None:
        """Set the sizes for a number of blocks side by side."""
        room = (TEXT_WIDTH - self._title_width - (across - 1) * BLOCK_GAP) / across
        self._across = across
        self._cell_width = min((room + GAP) / len(self._labels) - GAP, max_frame_height * self._aspect_ratio)
        self._cell_height = self._cell_width / self._aspect_ratio
        self._block_width = len(self._labels) * (self._cell_width + GAP) - GAP
        self._prompts = [format_prompt(strip[0].prompt, self._block_width, MAX_PROMPT_LINES) for strip in self._strips]
        self._prompt_height = LINE_HEIGHT * max(map(count_lines, self._prompts)) + 2 * GAP
        self._row_heights = {
            method: max(self._cell_height, LINE_HEIGHT * count_lines(title)) + GAP
            for method, title in self._titles.items()
        }
        self._has_upright_labels = self._label_width <= self._cell_width
        labels_height = LINE_HEIGHT if self._has_upright_labels else self._label_width
        self._block_height = self._prompt_height + sum(self._row_heights.values()) + labels_height
        self._height = math.ceil(len(self._strips) / across) * (self._block_height + BLOCK_GAP) - BLOCK_GAP

    @property
    def frame_pixels(self) -> tuple[int, int]:
        """The largest width and height that a frame needs."""
        return max(1, int(DPI * self._cell_width)), max(1, int(DPI * self._cell_height))

    def draw(self, frames: Mapping[str, Sequence[Frames | None]]) -> Figure:
        """Draw the figure, given the frame of each time by record key. A row may have gaps, or end early."""
        figure = create_figure(TEXT_WIDTH, self._height)
        axes = figure.add_axes((0, 0, 1, 1))
        pitch = self._block_width + BLOCK_GAP
        margin = (TEXT_WIDTH - self._title_width - self._across * pitch + BLOCK_GAP) / 2
        for number, (strip, prompt) in enumerate(zip(self._strips, self._prompts, strict=True)):
            row, column = divmod(number, self._across)
            left = margin + self._title_width + column * pitch
            top = row * (self._block_height + BLOCK_GAP) + self._prompt_height
            axes.text(left, top - GAP, prompt, va="bottom", linespacing=1.1)
            by_method = {video.method: frames[video.key] for video in strip}
            self._draw_block(axes, by_method, left, top, has_titles=column == 0)
        axes.set(xlim=(0, TEXT_WIDTH), ylim=(self._height, 0))
        axes.set_axis_off()
        return figure

    def _draw_block(
        self,
        axes: Axes,
        rows: Mapping[str, Sequence[Frames | None]],
        left: float,
        top: float,
        *,
        has_titles: bool,
    ) -> None:
        centers = [left + self._cell_width / 2 + step * (self._cell_width + GAP) for step in range(len(self._labels))]
        for method, title in self._titles.items():
            middle = top + (self._row_heights[method] - GAP) / 2
            if has_titles:
                weight = "bold" if method == self._highlight else "normal"
                axes.text(left - 2 * GAP, middle, title, ha="right", va="center", weight=weight, linespacing=1.1)
            for center, frame in zip_longest(centers, rows.get(method, ())):
                self._draw_cell(axes, frame, center, middle)
            top += self._row_heights[method]
        for center, label in zip(centers, self._labels, strict=True):
            axes.text(center, top, label, ha="center", va="top", rotation=0 if self._has_upright_labels else 90)

    def _draw_cell(self, axes: Axes, frame: Frames | None, center: float, middle: float) -> None:
        """Draw a frame with its own proportions in a cell, or else the outline of the cell."""
        from matplotlib.patches import Rectangle

        width, height = self._cell_width, self._cell_height
        if frame is None:
            width, height = width - GAP, height - GAP  # The edge of the figure would cut off a larger outline.
            corner = (center - width / 2, middle - height / 2)
            axes.add_patch(Rectangle(corner, width, height, fill=False, edgecolor=EMPTY_CELL_COLOR, linewidth=0.4))
            return
        rows, columns = frame.shape[:2]
        scale = min(width / columns, height / rows)
        half_width, half_height = scale * columns / 2, scale * rows / 2
        extent = (center - half_width, center + half_width, middle + half_height, middle - half_height)
        axes.imshow(shrink_frame(frame, self.frame_pixels), extent=extent, interpolation="none")
