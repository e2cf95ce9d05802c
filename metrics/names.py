"""Find the model or metric that a user means. Every command and function that takes a name also takes its title.

Example:
    >>> titles = [("svd", "SVD"), ("i2vgen_xl", "I2VGen-XL"), ("concat", "StreamingT2V, concatenation")]
    >>> find_name("i2vgen-xl", titles, error=ValueError)
    'i2vgen_xl'
    >>> find_names(["SVD", "StreamingT2V", "concatenation", "unknown"], titles, error=ValueError)
    ['svd', 'concat', 'unknown']
"""

import re
import unicodedata
from collections.abc import Collection, Iterable, Mapping, Sequence

from metrics.api import MetricInfo
from metrics.cards import load_cards

Titles = Collection[tuple[str, str]]
"""Pairs of a name and a title. A name may have several titles."""


def find_name(text: str, titles: Titles, aliases: Titles = (), *, error: type[Exception]) -> str:
    """Return the name that `text` stands for. Unknown text is returned unchanged, and the caller reports it.

    An exact name always wins. Then come an exact title, an exact alias, and the same in any letter case.

    Args:
        text: What the user typed.
        titles: The names to choose from, with their titles.
        aliases: Names with further spellings, such as the title that a model had earlier.
        error: The class of the exception that is raised if `text` is the title of several names.
    """
    names = list_matching_names(text, titles, aliases)
    if len(names) > 1:
        raise error(f"{text!r} is ambiguous. Use one of these names instead: {', '.join(names)}")
    return names[0] if names else text


def list_matching_names(text: str, titles: Titles, aliases: Titles = ()) -> list[str]:
    """Return the names that `text` fits best, in alphabetical order. See `find_name` for the rules."""
    if not text:
        return []
    if any(text == name for name, _ in titles):
        return [text]
    current = [*titles, *((name, name) for name, _ in titles)]
    for normalize in (_compose, _fold):
        for spellings in (current, aliases):
            if names := {name for name, spelling in spellings if normalize(spelling) == normalize(text)}:
                return sorted(names)
    return []


def pair_aliases(name_by_alias: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return a mapping from aliases to names in the form that `find_name` takes."""
    return [(name, alias) for alias, name in name_by_alias.items()]


def find_names(
    words: Sequence[str], titles: Titles, *, exact: Collection[str] = (), error: type[Exception]
) -> list[str]:
    """Apply `find_name` to the items of a comma-separated list. Words in `exact`, such as groups, stay as they are."""
    items = join_split_titles(words, [*titles, *((word, word) for word in exact)])
    return [item if item in exact else find_name(item, titles, error=error) for item in items]


def join_split_titles(words: Sequence[str], titles: Titles) -> list[str]:
    """Rejoin the titles that contain a comma, after a list was split at its commas. An item may end with "=TEXT".

    Words that are all known by themselves stay apart.
    """
    known = {_fold(spelling) for pair in titles for spelling in pair}

    def is_known(item: str) -> bool:
        return _fold(item) in known or _fold(item.partition("=")[0]) in known

    def is_split_title(parts: Sequence[str]) -> bool:
        return _fold(",".join(parts)) in known or _fold(",".join([*parts[:-1], parts[-1].partition("=")[0]])) in known

    items = []
    start = 0
    while start < len(words):
        candidates = (words[start:stop] for stop in range(len(words), start + 1, -1))
        split_titles = (parts for parts in candidates if is_split_title(parts) and not all(map(is_known, parts)))
        parts = next(split_titles, words[start : start + 1])
        items.append(", ".join(parts))
        start += len(parts)
    return items


def list_metric_titles(metrics: Iterable[MetricInfo]) -> list[tuple[str, str]]:
    """Return the titles of metrics: the one in data files, the one that a card gives to tables, and its aliases."""
    cards = load_cards()
    titles = []
    for metric in metrics:
        titles.append((metric.name, metric.title))
        if metric.is_built_in and metric.name in cards:
            card = cards[metric.name]
            titles += [(metric.name, title) for title in (card.display_title, *card.aliases)]
    return titles


def _compose(text: str) -> str:
    return unicodedata.normalize("NFC", text)


def _fold(text: str) -> str:
    """Remove the differences in letter case, in the spaces around commas, and in enclosing quotes."""
    return re.sub(r"\s*,\s*", ",", _compose(text).casefold()).strip('" ')
