"""Save a figure as SVG for the page, and as PDF for a paper.

The same data always gives the same bytes: files contain no dates, and SVG ids use a fixed salt.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from bench.reporting.folder import ReportFolder
from bench.reporting.renderers.tex_source import escape_latex
from bench.store.report_list import FIGURES_FOLDER

if TYPE_CHECKING:
    from matplotlib.figure import Figure

PAGE_PIXELS_PER_INCH = 128
"""The page enlarges the figures by a third, so that their text is as large as its captions."""

MAIN_FIGURES = ("curves", "curves-cumulative", "survival")
"""The figures whose PDF files lie beside the tables for a paper. All other files are in `FIGURES_FOLDER`."""

TRUETYPE = 42

OMITTED_METADATA = {".svg": ("Date", "Creator"), ".pdf": ("CreationDate", "Creator", "Producer")}
"""Metadata fields that are left out to make the files reproducible, by file extension."""


@dataclass(frozen=True)
class SavedFigure:
    """A figure in the report's folder.

    Attributes:
        file: The path of the SVG file, or "" if the page does not show the figure.
        pdf: The path of the PDF file, or "" if there is none.
        width: Width in pixels.
        height: Height in pixels.
        text: The alternative text for screen readers.
        data: The name of the CSV file with the plotted numbers, or "" if no file has them.
        narrow: The version for phones, if there is one.
        caption: A caption for the page and for a paper, or "".
    """

    file: str
    pdf: str
    width: int
    height: int
    text: str
    data: str
    narrow: SavedFigure | None = None
    caption: str = ""

    @property
    def latex_caption(self) -> str:
        """The caption as LaTeX source."""
        return escape_latex(self.caption)


def save_figure(
    figure: Figure, stem: str, text: str, data: str, folder: ReportFolder, *, is_on_page: bool = True
) -> SavedFigure:
    """Save a figure as PDF and, if the page shows it, as SVG.

    Args:
        figure: A figure at its size in a paper.
        stem: The name of both files, without the extension.
        text: The alternative text for screen readers.
        data: The name of the CSV file with the plotted numbers, or "" if no file has them.
        folder: The report's folder.
        is_on_page: Whether the page shows the figure.
    """
    if layout := figure.get_layout_engine():  # Otherwise, each file would repeat the slow layout.
        layout.execute(figure)
        figure.set_layout_engine(None)
    saved = save_svg(figure, stem, text, data, folder) if is_on_page else SavedFigure("", "", 0, 0, text, data)
    pdf = f"{stem}.pdf" if stem in MAIN_FIGURES else f"{FIGURES_FOLDER}/{stem}.pdf"
    save_pdf(figure, pdf, folder)
    return replace(saved, pdf=pdf)


def save_svg(figure: Figure, stem: str, text: str, data: str, folder: ReportFolder) -> SavedFigure:
    """Save a figure as SVG at its own size. See `save_figure` for the arguments."""
    file = f"{FIGURES_FOLDER}/{stem}.svg"
    with folder.replacing(file) as temporary:
        figure.savefig(temporary, format="svg", metadata=dict.fromkeys(OMITTED_METADATA[".svg"]))
    width, height = (round(PAGE_PIXELS_PER_INCH * inches) for inches in figure.get_size_inches())
    return SavedFigure(file, "", width, height, text, data)


def save_pdf(
    figure: Figure, name: str, folder: ReportFolder, *, embed_fonts: bool = False, keywords: str | None = None
) -> None:
    """Save a figure as PDF at its own size. Text is drawn as outlines by default, because embedding fonts is slow."""
    import matplotlib as mpl
    from matplotlib.patheffects import Normal
    from matplotlib.text import Text

    if not embed_fonts:
        for label in figure.findobj(Text):
            label.set_path_effects([Normal()])
    # Publishers reject Matplotlib's default, Type 3 fonts.
    with folder.replacing(name) as temporary, mpl.rc_context({"pdf.fonttype": TRUETYPE}):
        metadata = {**dict.fromkeys(OMITTED_METADATA[".pdf"]), "Keywords": keywords}
        figure.savefig(temporary, format="pdf", metadata=metadata, dpi=300)
