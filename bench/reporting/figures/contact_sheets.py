"""Contact sheets: the filmstrips of one model, or of all models on one prompt, as a single image."""

import textwrap
import zlib
from collections import Counter
from collections.abc import Sequence
from urllib.parse import quote

import numpy as np
from PIL import Image

from bench.report_content.sections.report import Report
from bench.reporting.figures.model_labels import wrap_label
from bench.reporting.figures.style import can_draw, create_figure, report_style
from bench.reporting.folder import ReportFolder
from bench.reporting.html.previews import STRIP_HEIGHT, Preview, Previews
from bench.store.records import Record
from bench.store.report_list import FIGURES_FOLDER

MODEL_SHEET_PREFIX = f"{FIGURES_FOLDER}/contact-"
COMBINED_SHEET = f"{FIGURES_FOLDER}/together.png"

SHEET_VIDEOS = 5
"""Number of videos on a model's contact sheet."""

DPI = 100
ROW_PITCH = STRIP_HEIGHT + 4
MARGIN = 14
TEXT_WIDTH = 190
"""Width of the captions in pixels."""

CAPTION_SIZE = 9.0
MAX_CAPTION_LINES = 6
"""The lines that fit beside a filmstrip. They hold a model's whole title."""

PROMPT_COLUMNS, PROMPT_LINES = 22, 4
"""A longer prompt is cut off."""


def draw_sheets(report: Report, previews: Previews, folder: ReportFolder) -> None:
    """Write a contact sheet for every model, and `together.png` for the prompt that has the most previews."""
    shown = [record for record in report.results.records if record.status == "ok" and record.key in previews.by_key]
    if not shown:
        return
    ((shared_prompt_and_seed, _),) = Counter((record.prompt_key, record.seed) for record in shown).most_common(1)
    combined = []
    with report_style():
        for row in report.rows:
            records = [record for record in shown if record.method == row.method]
            if not records:
                continue
            strips = [(_choose_caption(record), previews.by_key[record.key]) for record in records[:SHEET_VIDEOS]]
            safe_name = quote(row.method, safe="")[:100]
            _draw_sheet(strips, f"{MODEL_SHEET_PREFIX}{safe_name}.png", folder)
            for record in records:
                if (record.prompt_key, record.seed) == shared_prompt_and_seed:
                    combined.append((row.title, previews.by_key[record.key]))
        if len(combined) > 1:
            _draw_sheet(combined, COMBINED_SHEET, folder)


def is_contact_sheet(name: str) -> bool:
    """Return whether a file of a report is one of those that `draw_sheets` writes."""
    return name == COMBINED_SHEET or name.startswith(MODEL_SHEET_PREFIX)


def _choose_caption(record: Record) -> str:
    """Return a video's prompt. If it has none, or no font can display it, return the prompt's id or the key."""
    visible_text = " ".join(textwrap.wrap(record.prompt.text, PROMPT_COLUMNS)[:PROMPT_LINES])
    for caption in (visible_text, record.prompt.id):
        if caption and can_draw(caption):
            return caption
    return record.key


def _draw_sheet(rows: Sequence[tuple[str, Preview]], name: str, folder: ReportFolder) -> None:
    strips = [(caption, Image.open(folder.path / preview.strip).convert("RGB")) for caption, preview in rows]
    sheet = compose_sheet(strips)
    with folder.replacing(name) as temporary:
        sheet.save(temporary, format="PNG", compress_type=zlib.Z_RLE)  # The fastest strategy that suits photos.


def compose_sheet(rows: Sequence[tuple[str, Image.Image]]) -> Image.Image:
    """Return an image with filmstrips below each other, each beside its caption."""
    strips = [strip for _, strip in rows]
    height = 2 * MARGIN + ROW_PITCH * len(rows)
    width = 2 * MARGIN + TEXT_WIDTH + max(strip.width for strip in strips)
    sheet = Image.new("RGB", (width, height), "white")
    sheet.paste(_draw_captions([caption for caption, _ in rows], height))
    for position, strip in enumerate(strips, start=1):
        sheet.paste(strip, (MARGIN + TEXT_WIDTH, MARGIN + ROW_PITCH * position - STRIP_HEIGHT))
    return sheet


def _draw_captions(captions: Sequence[str], height: int) -> Image.Image:
    """Return the column of captions. Matplotlib draws it because Pillow cannot fall back to other fonts."""
    from matplotlib.backends.backend_agg import FigureCanvasAgg

    width = MARGIN + TEXT_WIDTH
    figure = create_figure(width / DPI, height / DPI)
    for position, caption in enumerate(captions, start=1):
        middle = 1 - (MARGIN + ROW_PITCH * position - STRIP_HEIGHT / 2) / height
        lines = wrap_label(caption, (TEXT_WIDTH - 4) / DPI, size=CAPTION_SIZE, is_bold=True).split("\n")
        text = "\n".join(lines[:MAX_CAPTION_LINES])
        figure.text(MARGIN / width, middle, text, va="center", fontsize=CAPTION_SIZE, fontweight="bold")
    canvas = FigureCanvasAgg(figure)
    canvas.draw()
    return Image.fromarray(np.asarray(canvas.buffer_rgba()))
