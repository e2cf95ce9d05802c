"""Render DataFrames and the templates in `templates/` as Markdown."""

import re

import pandas as pd
from jinja2 import Environment, PackageLoader, StrictUndefined


def markdown_table(table: pd.DataFrame, form: str = "g") -> str:
    """Format a DataFrame as a Markdown table, with its index as the first column.

    `form` is the format specification for floats. Missing values are left empty.

    Example:
        >>> print(markdown_table(pd.DataFrame({"cuts": [2], "recall": [0.5]}, ["pan"]).rename_axis("video"), ".0%"))
        | video | cuts | recall |
        |---|---|---|
        | pan | 2 | 50% |
    """
    cells = table.map(lambda cell: format(cell, form if isinstance(cell, float) else ""), na_action="ignore").fillna("")
    rows = [(table.index.name or "", *table.columns), *cells.itertuples()]
    header, *body = (f"| {' | '.join(map(str, row))} |" for row in rows)
    return "\n".join([header, "|---" * len(rows[0]) + "|", *body])


def render_page(template: str, **values: object) -> str:
    """Render a template and collapse consecutive blank lines."""
    templates = Environment(
        autoescape=False,  # noqa: S701 - the output is Markdown, built from trusted text
        loader=PackageLoader("bench.validation", "templates"),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    text = templates.get_template(f"{template}.md.j2").render(values, table=markdown_table)
    return re.sub(r"\n{3,}", "\n\n", text).strip() + "\n"
