"""The style that all figures share: fonts, sizes, and the color, marker and line style of each model.

Each figure is drawn once, at its size in a paper. The page enlarges it. Only Matplotlib's object-oriented interface is
used, so no global state is left behind.
"""

from __future__ import annotations

import math
import warnings
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import ArrayLike

from bench._system.console import abbreviate, log_message, to_one_line
from bench.analysis.protocols.published_table_1 import find_published_row
from bench.store.run_info import generated_methods
from metrics.api import MetricInfo

if TYPE_CHECKING:  # `export` draws titles, and would take longer with pandas.
    from matplotlib.figure import Figure

    from bench.analysis.ranking.rows import TableRow
    from bench.report_content.sections.report import Report

COLUMN_WIDTH, TEXT_WIDTH = 3.25, 6.875
"""The widths of one column and of both columns in inches, as in the templates of CVPR and ICML."""

FONT_SIZE, TITLE_SIZE = 7.0, 8.0
"""Font sizes in points. Publishers ask for at least 7."""

LINE_HEIGHT = 0.115
"""The height of a line of text in inches."""

COLORS = (
    *("#2563eb", "#e67700", "#0b8a5c", "#d01c2e", "#22b0e0", "#5b21a6", "#9aa000", "#6b4423"),
    *("#ec5fb4", "#7b8491", "#123a6b", "#55bb55", "#a78bfa", "#c49a6c", "#0e7490", "#f4705c"),
)
"""One color per model. The first ones differ the most, and none is so light that it fades in gray print."""

NUM_FIXED_STYLES = 9
"""The first styles belong to the models of StreamingT2V's Table 1, in its order."""

MARKERS = "osD^vPX*<>p"

MARKER_SIZES = {"o": 3.6, "s": 3.2, "D": 3.0, "*": 6.0}
"""The sizes in points of the markers that would look too large or too small beside the others."""

LINE_STYLES = ("-", (0, (4, 1.5)), (0, (1, 1.2)), (0, (5, 1.2, 1, 1.2)), (0, (2.2, 2.2)))
"""Markers and line styles tell the models apart without color. Their combinations repeat after 55 models."""

MAX_MARKERS = 8
"""The number of markers on a line with many points."""

HIGHLIGHT_COLOR = "#111827"
HIGHLIGHT_STYLE = {"color": HIGHLIGHT_COLOR, "linestyle": "-", "linewidth": 1.8, "zorder": 3}
NOTE_COLOR = "#475569"

MAX_INTERVALS = 4
"""The number of models whose confidence intervals can be read in one plot."""

LineStyle = dict[str, Any]
"""Properties of a Matplotlib line."""

FONTS = (
    "DejaVu Sans",
    "Noto Sans CJK SC",
    "Noto Sans Arabic",
    "Noto Sans Devanagari",
    "Noto Emoji",
    "Microsoft YaHei",
)
"""Matplotlib's bundled font, followed by fallbacks for other scripts that are used if they are installed."""

RC_PARAMS = {
    "svg.hashsalt": "longvideo-bench",
    "font.size": 9.0,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.edgecolor": "#94a3b8",
    "axes.axisbelow": True,
    "axes.labelcolor": "#334155",
    "axes.titlesize": 10.5,
    "axes.titleweight": "bold",
    "axes.titlelocation": "left",
    "axes.titlepad": 10.0,
    "axes.titley": 1.0,  # Automatic placement would measure every tick label again in each draw.
    "grid.color": "#e2e8f0",
    "text.color": "#0f172a",
    "text.hinting": "no_hinting",  # Hinting is slow, and does not affect SVG and PDF.
    "xtick.color": "#475569",
    "ytick.color": "#475569",
}

PAPER_RC_PARAMS = {
    "font.size": FONT_SIZE,
    "axes.titlesize": TITLE_SIZE,
    "axes.titlepad": 4.0,
    "axes.labelpad": 1.5,
    "figure.labelsize": FONT_SIZE,
    "grid.linewidth": 0.5,
    "xtick.major.pad": 1.5,
    "xtick.major.size": 2.0,
    "ytick.major.pad": 1.5,
    "ytick.major.size": 2.0,
}


@contextmanager
def report_style() -> Iterator[None]:
    """Apply the report's Matplotlib style inside the block, ignoring the user's matplotlibrc."""
    import matplotlib as mpl

    with mpl.rc_context():
        mpl.rcdefaults()
        mpl.rcParams.update({**RC_PARAMS, "font.family": _list_installed_fonts()})
        yield


@contextmanager
def paper_style() -> Iterator[None]:
    """Apply `report_style` inside the block, with the small text and gaps of a figure in a paper."""
    import matplotlib as mpl

    with report_style():
        mpl.rcParams.update(PAPER_RC_PARAMS)
        yield


def _list_installed_fonts() -> list[str]:
    from matplotlib.font_manager import get_font_names

    installed = set(get_font_names())
    return [font for font in FONTS if font in installed]


def can_draw(text: str) -> bool:
    """Return whether the installed `FONTS` cover every character of a string."""
    from matplotlib.font_manager import findfont, get_font

    fonts = [get_font(findfont(name)) for name in _list_installed_fonts()]

    def has_glyph(character: str) -> bool:
        return any(font.get_char_index(ord(character)) for font in fonts)

    return all(map(has_glyph, to_one_line(text)))


@contextmanager
def explain_missing_glyphs(titles: Iterable[str]) -> Iterator[None]:
    """Warn once if no font covers a model's title. Matplotlib would warn for every character in every figure."""
    with warnings.catch_warnings():
        if undrawable := [to_one_line(title) for title in titles if not can_draw(title)]:
            warnings.filterwarnings("ignore", r"Glyph \d+ .*missing from font", UserWarning)
            log_message(
                f"warning: the figures show boxes in {abbreviate(undrawable)}, because no font has these characters. "
                "Install the Noto fonts and delete Matplotlib's font cache, or rename the model with `score --title`."
            )
        yield


def create_figure(width: float, height: float) -> Figure:
    """Return an off-screen figure with the given size in inches."""
    from matplotlib.backends.backend_agg import FigureCanvasAgg
    from matplotlib.figure import Figure

    figure = Figure(figsize=(width, height))
    FigureCanvasAgg(figure)
    return figure


def get_method_style(report: Report, method: str) -> tuple[str, str]:
    """Return a model's color and marker, which are the same in every figure and player."""
    index = _find_style_index(report, method)
    color = HIGHLIGHT_COLOR if method == report.highlight else COLORS[index % len(COLORS)]
    return color, MARKERS[index % len(MARKERS)]


def _find_style_index(report: Report, method: str) -> int:
    """Return a model's place in the lists of styles.

    A model of StreamingT2V's Table 1 has the same place in every report. Beside such a model, the others avoid these
    places until the colors run out. Ranked models come first, so that they differ the most.
    """
    fixed = _find_fixed_styles(report)
    if method in fixed:
        return fixed[method]
    ranked = {row.method for row in report.rows if row.ranked and row.ok}
    others = [name for name in report.info.methods if name not in fixed]
    others.sort(key=lambda name: (name not in ranked, name in report.variants))
    if not fixed:
        return others.index(method)
    unused = [index for index in range(NUM_FIXED_STYLES) if index not in fixed.values()]
    free: list[int] = [*range(NUM_FIXED_STYLES, len(COLORS)), *unused, *range(len(COLORS), len(COLORS) + len(others))]
    return free[others.index(method)]


def _find_fixed_styles(report: Report) -> dict[str, int]:
    """Return the position in the published Table 1, by method. Of two spellings of a name, only the first gets it."""
    methods_by_position: dict[int, str] = {}
    for method in (*generated_methods(report.info), *report.info.methods):
        published = find_published_row(method)
        if published.values:
            methods_by_position.setdefault(published.position, method)
    return {method: position for position, method in methods_by_position.items()}


def choose_line_style(report: Report, method: str) -> LineStyle:
    """Return the style of a model's line among other models. The highlighted model is thick, black and on top."""
    color, marker = get_method_style(report, method)
    style: LineStyle = {
        "color": color,
        "linestyle": LINE_STYLES[_find_style_index(report, method) % len(LINE_STYLES)],
        "linewidth": 1.0,
        "marker": marker,
        "markersize": MARKER_SIZES.get(marker, 4.2),
        "markeredgewidth": 0,
    }
    if method == report.highlight:
        style |= {**HIGHLIGHT_STYLE, "markersize": 1.3 * style["markersize"]}
    return style


def choose_panel_style(report: Report, method: str) -> LineStyle:
    """Return the style of a model's line in a panel of its own, where the other models are gray."""
    style: LineStyle = {"color": COLORS[0], "linewidth": 1.1, "marker": "o", "markersize": 2.5, "markeredgewidth": 0}
    fixed = _find_fixed_styles(report)
    if fixed:  # One color for all panels would be that of the first published model.
        style["color"], _ = get_method_style(report, method)
    if method in fixed:
        style["linestyle"] = choose_line_style(report, method)["linestyle"]
    return style | HIGHLIGHT_STYLE if method == report.highlight else style


def to_hollow_markers(style: LineStyle) -> LineStyle:
    """Return the style of a model's points at which some of its videos have no value."""
    return style | {"linestyle": "none", "markerfacecolor": "white", "markeredgewidth": 0.6}


def choose_marked_points(values: ArrayLike, turn: int) -> list[int]:
    """Return the indices of the points of a line that get a marker. Lines take turns, so that fewer markers overlap.

    Example:
        >>> choose_marked_points([1, math.nan, 2], turn=1), choose_marked_points([5] * 9, turn=1)
        ([0, 2], [1, 3, 5, 7])
    """
    defined = np.flatnonzero(np.isfinite(np.asarray(values, dtype=float)))
    step = max(1, math.ceil(len(defined) / MAX_MARKERS))
    return [int(index) for index in defined[turn % step :: step]]


def shows_interval(report: Report, method: str, num_models: int) -> bool:
    """Return whether a plot that overlays `num_models` draws a model's confidence intervals."""
    return num_models <= MAX_INTERVALS or method == report.highlight


def choose_colormap(metric: MetricInfo) -> str:
    """Return the name of the colormap for a heat map of a metric. Stronger color is worse."""
    return "YlOrRd" if metric.better == "lower" else "YlOrRd_r"


def find_row(report: Report, method: str) -> TableRow:
    """Return a model's row in the table."""
    return next(row for row in report.rows if row.method == method)


def escape_label(text: str) -> str:
    """Escape untrusted text so that Matplotlib draws it literally, on one line.

    Matplotlib parses text between dollar signs as math, and SVG files cannot contain control characters.
    """
    return to_one_line(text).replace("$", r"\$")
