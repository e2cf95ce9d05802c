"""Decide whether a line is a comment. A prompt may also start with `#`, so the test depends on where the line is.

    line                   is_comment  is_comment_among_prompts  is_heading_row  is_remark_row  starts_with_hash
    # nature               yes         yes                       yes             yes            yes
    # of birds on a wire   yes         yes                       no              yes            yes
    #sunset at sea         yes         yes                       no              no             yes
    ## 1. Sea              no          yes                       yes             yes            yes
    #1 fan                 no          no                        no              no             yes
    // nature              yes         no                        no              no             no

The first two tests are for text files, and the next two for tables.

If `score` finds a video for every line, including the comment lines, the comments count as prompts, with a warning.
"""

import re
from collections.abc import Sequence


def is_comment(line: str) -> bool:
    """Return whether a line of a text file is a comment, even if all prompts start with `#`."""
    return re.fullmatch(r"#|#+\s*(?:[^\W\d]|--|==).*|//.*|;.*", line, re.DOTALL) is not None


def is_comment_among_prompts(line: str) -> bool:
    """Return whether a line of a text file is a comment, provided that some prompt does not start with `#`."""
    return re.fullmatch(r"#|#+[^\d#\ufe0f].*", line, re.DOTALL) is not None  # U+FE0F turns the sign into an emoji.


def is_heading_row(cells: Sequence[str]) -> bool:
    """Return whether a row is a comment even in a single column: empty, numbered, decorated or of at most two words."""
    return re.fullmatch(r"#|#+\s+(\d+[.)]\s.*|[-=*]{2}.*|\S+( \S+)?)", cells[0]) is not None and not any(cells[1:])


def is_remark_row(cells: Sequence[str]) -> bool:
    """Return whether a row is a comment in a table with several columns, where its other cells are empty."""
    return is_heading_row(cells) or (cells[0].startswith("# ") and not any(cells[1:]))


def starts_with_hash(line: str) -> bool:
    """Return whether a line looks like a comment at all. Its generator may still have taken it for a prompt."""
    return line.startswith("#")
