"""Arrange videos in a grid of equal cells, and draw the models' titles above them."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from io import BytesIO
from typing import NamedTuple

from PIL import Image

from bench.reporting.figures.model_labels import count_lines, wrap_label
from bench.reporting.figures.style import COLUMN_WIDTH, create_figure, explain_missing_glyphs, report_style

MAX_WIDTH, MAX_HEIGHT = 3840, 2160

MIN_CELL_WIDTH = 320
"""Narrower videos are enlarged, so that their titles are legible."""

MAX_SINGLE_ROW = 3
"""The largest number of videos that are shown in a single row."""

GAP = 4
"""Pixels between two cells, unless the videos would have to shrink for them."""

BACKGROUND = 48
"""The gray level of a blank cell. It is not black, because a failing video may turn black."""

TITLE_SIZE, TITLE_LINE_HEIGHT, TITLE_MARGIN, TITLE_DPI = 9.0, 0.16, 0.04, 400
"""A title is drawn `COLUMN_WIDTH` wide and then scaled to its cell. Its size is in points, its lengths in inches."""


class Box(NamedTuple):
    """A rectangle in pixels. All values are even, as 4:2:0 chroma requires."""

    left: int
    top: int
    width: int
    height: int


@dataclass(frozen=True)
class Grid:
    """The layout of one file in pixels. Its cells are numbered row by row, and their height excludes the title."""

    columns: int
    rows: int
    cell_width: int
    cell_height: int
    title_height: int
    gap: int

    @property
    def size(self) -> tuple[int, int]:
        """The width and the height of the file."""
        return self.columns * (self.cell_width + self.gap) - self.gap, self.rows * (
            self.title_height + self.cell_height
        )

    def locate_title(self, cell: int) -> Box:
        """Return the place of a cell's title."""
        row, column = divmod(cell, self.columns)
        top = row * (self.title_height + self.cell_height)
        return Box(column * (self.cell_width + self.gap), top, self.cell_width, self.title_height)

    def locate_video(self, cell: int, width: float, height: float) -> Box:
        """Return the largest place in the center of a cell that has the proportions of a video."""
        scale = min(self.cell_width / width, self.cell_height / height)
        fitted_width, fitted_height = (max(2, 2 * round(side * scale / 2)) for side in (width, height))
        title = self.locate_title(cell)
        left = title.left + 2 * ((self.cell_width - fitted_width) // 4)
        top = title.top + title.height + 2 * ((self.cell_height - fitted_height) // 4)
        return Box(left, top, fitted_width, fitted_height)


def plan_grid(titles: Sequence[Image.Image], width: float, height: float) -> Grid:
    """Return a grid with a cell for each title that holds a video of this size, or is as large as the limit allows."""
    title_height = width * titles[0].height / titles[0].width

    def find_largest_scale(columns: int) -> float:
        rows = math.ceil(len(titles) / columns)
        return min(MAX_WIDTH / columns / width, MAX_HEIGHT / rows / (title_height + height))

    columns = len(titles) if len(titles) <= MAX_SINGLE_ROW else max(range(1, len(titles) + 1), key=find_largest_scale)
    scale = min(max(1.0, MIN_CELL_WIDTH / width), find_largest_scale(columns))
    cell_width, cell_height, title_height = (_floor_to_even(side * scale) for side in (width, height, title_height))
    gap = GAP if columns * (cell_width + GAP) <= MAX_WIDTH else 0
    return Grid(columns, math.ceil(len(titles) / columns), cell_width, cell_height, title_height, gap)


def _floor_to_even(side: float) -> int:
    return max(2, 2 * math.floor(round(side, 6) / 2))


def draw_titles(titles: Sequence[str]) -> list[Image.Image]:
    """Return a gray image of each title, in white on the background. All have the same size."""
    images = []
    with report_style(), explain_missing_glyphs(titles):
        labels = [wrap_label(title, COLUMN_WIDTH - 2 * TITLE_MARGIN, size=TITLE_SIZE) for title in titles]
        height = TITLE_LINE_HEIGHT * max(map(count_lines, labels)) + 2 * TITLE_MARGIN
        for label in labels:
            figure = create_figure(COLUMN_WIDTH, height)
            figure.text(0.5, 0.5, label, size=TITLE_SIZE, color="white", ha="center", va="center")
            file = BytesIO()
            figure.savefig(file, format="tiff", dpi=TITLE_DPI, facecolor=str(BACKGROUND / 255))
            images.append(Image.open(file).convert("L"))
    return images
