"""Print a table for the report's page, with the template `page/any_table.html.j2`."""

import re
from collections.abc import Sequence
from functools import cache

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup, escape

from bench.analysis.inline_code import split_code
from bench.report_content.sentences.signs import LEGEND
from bench.reporting.tables.table import Table

CURVE_WIDTH, CURVE_HEIGHT = 64, 18
"""The size of a cell's curve in pixels."""


def to_html(table: Table, *, is_sortable: bool = True) -> Markup:
    """Return a table with its caption, legend and notes. The page places its title and its answer."""
    template = create_environment().get_template("any_table.html.j2")
    source = template.render(table=table, is_sortable=is_sortable)
    return Markup(source)  # noqa: S704 (the template has escaped all text)


@cache  # An environment caches its compiled templates.
def create_environment() -> Environment:
    """Return the Jinja environment of all templates in `page/`."""
    environment = Environment(
        autoescape=True,
        loader=PackageLoader("bench.reporting", "page"),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters |= {
        "inline_code": format_inline_code,
        "keep_together": keep_together,
        "svg_points": _list_points,
        "percent": "{:.0%}".format,
    }
    return environment


def format_inline_code(sentence: str) -> Markup:
    """Escape a sentence for HTML, and wrap its backtick spans in `<code>` elements."""
    pieces = []
    for text, is_code in split_code(sentence):
        pieces.append(Markup("<code>{}</code>").format(text) if is_code else escape(text))
    return Markup("").join(pieces)


def keep_together(text: str) -> str:
    r"""Prevent line breaks between a number and its sign or unit, and before the arrow of a column header.

    Example:
        >>> keep_together("2 stagnate after 4.5 s, MAWE ↓").split(" ")
        ['2', 'stagnate', 'after', '4.5\xa0s,', 'MAWE\xa0↓']
    """
    return re.sub(rf"(?<=\d) (?=(?:s|prompts?)\b)|(?<=[{''.join(LEGEND)}]) | (?=[↑↓])", "\N{NO-BREAK SPACE}", text)


def _list_points(heights: Sequence[float]) -> str:
    """Return the `points` of an SVG polyline."""
    step = CURVE_WIDTH / (len(heights) - 1)
    return " ".join(f"{index * step:.1f},{CURVE_HEIGHT * (1 - height):.1f}" for index, height in enumerate(heights))
