"""Read the tags of a prompt, such as `subject:animal`, from the cell of a table.

Example:
    >>> split_tags("subject:animal, scene:snow; night"), split_tags('["camera:pans, then zooms"]')
    (['subject:animal', 'scene:snow', 'night'], ['camera:pans, then zooms'])
"""

import ast
import re
from contextlib import suppress

TAGS_COLUMN = "tags"


def split_tags(cell: str) -> list[str]:
    """Return the items of a list in Python or JSON syntax, or else the texts between commas and semicolons."""
    cell = cell.strip()
    if cell.startswith("[") and cell.endswith("]"):
        with suppress(SyntaxError, ValueError, TypeError):  # The items have no quotes.
            return [str(tag) for tag in ast.literal_eval(cell)]
        cell = cell[1:-1]
    return [tag.strip() for tag in re.split("[,;]", cell) if tag.strip()]
