"""Save a figure as SVG for the page, and as PDF for a paper.

The same data always gives the same bytes: files contain no dates, and SVG ids use a fixed salt.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from bench.reporting.folder import ReportFolder
from bench.reporting.renderers.tex_source import escape_latex

if TYPE_CHECKING:
    from matplotlib.figure import Figure

PAGE_PIXELS_PER_INCH = 128
"""The page enlarges the figures by a third, so that their text is as large as its captions."""

TRUETYPE = 42

OMITTED_METADATA = {".svg": ("Date", "Creator"), ".pdf": ("CreationDate", "Creator", "Producer")}
"""Metadata fields that are left out to make the files reproducible, by file extension."""


@dataclass(frozen=True)
class SavedFigure:
    """An SVG figure on the page. A PDF with the same name is available for papers.

    Attributes:
        file: The name of the SVG file.
        width: Width in pixels.
        height: Height in pixels.
        text: The alternative text for screen readers.
        data: The name of the CSV file with the plotted numbers, or "" if no file has them.
        narrow: The version for phones, if there is one.
        caption: A caption for the page and for a paper, or "".
    """

    file: str
    width: int
    height: int
    text: str
    data: str
    narrow: SavedFigure | None = None
    caption: str = ""

    @property
    def pdf(self) -> str:
        """The name of the PDF file."""
        return self.file.replace(".svg", ".pdf")

    @property
    def latex_caption(self) -> str:
        """The caption as LaTeX source."""
        return escape_latex(self.caption)


def save_figure(figure: Figure, stem: str, text: str, data: str, folder: ReportFolder) -> SavedFigure:
    """Save a figure as SVG and as PDF.

    Args:
        figure: A figure at its size in a paper.
        stem: The name of both files, without the extension.
        text: The alternative text for screen readers.
        data: The name of the CSV file with the plotted numbers, or "" if no file has them.
        folder: The report's folder.
    """
    if layout := figure.get_layout_engine():  # Otherwise, each file would repeat the slow layout.
        layout.execute(figure)
        figure.set_layout_engine(None)
    saved = save_svg(figure, stem, text, data, folder)
    save_pdf(figure, saved.pdf, folder)
    return saved


def save_svg(figure: Figure, stem: str, text: str, data: str, folder: ReportFolder) -> SavedFigure:
    """Save a figure as SVG at its own size. See `save_figure` for the arguments."""
    with folder.replacing(f"{stem}.svg") as temporary:
        figure.savefig(temporary, format="svg", metadata=dict.fromkeys(OMITTED_METADATA[".svg"]))
    width, height = (round(PAGE_PIXELS_PER_INCH * inches) for inches in figure.get_size_inches())
    return SavedFigure(f"{stem}.svg", width, height, text, data)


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
