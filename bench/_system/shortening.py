"""Shorten a set of titles together, so that they stay distinct and no value in them reads as another value.

Example:
    >>> shorten_titles(["Ours (guidance_scale=7.5, steps=1000)", "Ours (guidance_scale=7.5, steps=10000)"], 24)
    ('Ours (… steps=1000)', 'Ours (… steps=10000)')
"""

import re
from collections.abc import Collection, Iterator, Sequence
from difflib import SequenceMatcher
from itertools import takewhile

from rich.cells import cell_len

from bench._system.console import escape_text
from bench._system.grouping import count_common_prefix, group_by

ELLIPSIS = "…"

_HASH = r"(?<![0-9a-f])(?=[0-9]*[a-f]+[0-9])[0-9a-f]{16,}"
_NUMBER = r"(?:(?<!\w)-)?(?:(?<![\w.])\.)?\d+(?:\.\d+)*(?:e[-+]?\d+)?"
_UNIT = r"[a-zA-Z]{1,2}(?![a-zA-Z])"
_WORD = r"[^\W\d_]+(?:\d[^\W\d_]+)?"  # also "StreamingT2V"

_TOKEN = re.compile(rf"=?(?:{_HASH}|(?P<number>{_NUMBER})(?:{_UNIT})?|{_WORD})[,)_/]?|.")
"""A hash, number or word, or any other character. The adjacent punctuation shows that a value is complete."""

_ADJACENT_OMISSIONS = re.compile(r"(?<!\S)…(?: +…)+|…(?: +…)+(?!\S)")
"""Omissions that one "…" can mark without joining two words."""

MAX_WHOLE_WORD = 16
"""A longer word or hash may be cut anywhere, as may a sentence in a language without spaces."""

Tokens = tuple[str, ...]


def shorten_titles(titles: Sequence[str], width: int) -> tuple[str, ...]:
    """Shorten titles to a width in terminal columns, and keep the parts in which they differ.

    Numbers and ordinary words are kept or omitted whole, and "…" marks each omission. Titles that the width cannot
    tell apart are numbered. Equal titles stay equal. Unprintable characters are escaped.

    Example:
        >>> shorten_titles(["wan_14b_base_step1000_ema_cfg5", "wan_14b_base_step2000_ema_cfg5"], 16)
        ('wan_…step1000_…', 'wan_…step2000_…')
    """
    tokens = {title: _split_tokens(escape_text(title)) for title in titles}

    def shorten(title: str, room: int) -> str:
        return _shorten_title(tokens[title], [other for other in tokens.values() if other != tokens[title]], room)

    short_titles = {title: shorten(title, width) for title in tokens}
    titles_by_short_title = group_by(short_titles, lambda title: short_titles[title])
    ambiguous = [title for title in tokens if len(titles_by_short_title[short_titles[title]]) > 1]
    number = 0
    for title in ambiguous:
        while short_titles[title] in titles_by_short_title:
            number += 1
            suffix = f" #{number}"
            short_titles[title] = shorten(title, width - len(suffix)) + suffix
    return tuple(short_titles[title] for title in titles)


def _split_tokens(title: str) -> Tokens:
    """Split a title into the pieces that are kept or omitted whole."""
    tokens: list[str] = []
    for match in _TOKEN.finditer(title):
        may_be_cut = cell_len(match[0]) > MAX_WHOLE_WORD and not match["number"]
        tokens += list(match[0]) if may_be_cut else [match[0]]
    return tuple(tokens)


def _shorten_title(tokens: Tokens, others: Sequence[Tokens], width: int) -> str:
    """Keep as many tokens as fit: first those that tell the title from the others, then its start, then context."""
    title = "".join(tokens)
    if cell_len(title) <= width:
        return title
    kept: set[int] = set()

    def keep(index: int) -> bool:
        """Keep a token if it exists, is new and fits, and return whether it was added."""
        if index in kept or not 0 <= index < len(tokens) or cell_len(_join_kept(tokens, kept | {index})) > width:
            return False
        kept.add(index)
        return True

    def extend(edges: Sequence[tuple[int, int]]) -> None:
        """Keep the tokens next to these positions, one from each position and direction in turn."""
        while edges:
            edges = [(index + step, step) for index, step in edges if keep(index + step)]

    for index in _find_differences(tokens, others):
        keep(index)
    differences = sorted(kept)
    keep(0)
    for index in differences:  # The name of a setting precedes its value.
        for neighbor in _list_word_before(tokens, index):
            if neighbor not in kept and not keep(neighbor):
                break
    edges = [(index, 1) for index in differences]
    if not differences:
        edges.append((len(tokens), -1))
    extend([*edges, (0 if 0 in kept else -1, 1)])
    return _join_kept(tokens, kept)


def _find_differences(tokens: Tokens, others: Sequence[Tokens]) -> Iterator[int]:
    """Yield the first token that differs from each other title, then all that differ from the most similar title."""
    if not others:
        return
    shared_lengths = [count_common_prefix([tokens, other]) for other in others]
    for length in sorted(set(shared_lengths), reverse=True):
        following = (index for index in range(length, len(tokens)) if any(map(str.isalnum, tokens[index])))
        yield next(following, len(tokens) - 1)
    most_similar = others[shared_lengths.index(max(shared_lengths))]
    if max(shared_lengths) > 0:
        for operation, start, stop, _, _ in SequenceMatcher(None, tokens, most_similar).get_opcodes():
            if operation != "equal":
                yield from range(start, stop)


def _list_word_before(tokens: Tokens, index: int) -> list[int]:
    """Return the positions from a token back to the previous space."""
    return list(takewhile(lambda before: tokens[before] != " ", range(index - 1, -1, -1)))


def _join_kept(tokens: Tokens, kept: Collection[int]) -> str:
    """Join the kept tokens, with "…" for the others.

    Each word is shortened on its own, so that the name of one setting is never joined to the value of another.
    """
    words = [""]
    for index, text in enumerate(tokens):
        if text == " ":
            words.append("")
        elif index in kept:
            words[-1] += text
        elif not words[-1].endswith(ELLIPSIS):
            words[-1] += ELLIPSIS
    return _ADJACENT_OMISSIONS.sub(ELLIPSIS, " ".join(words))
