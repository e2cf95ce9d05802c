"""Group and search Python's built-in containers."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import takewhile


def group_by[Item, Key: Hashable](items: Iterable[Item], key: Callable[[Item], Key]) -> dict[Key, list[Item]]:
    """Group items by key, in the order of their appearance. Unlike for `itertools.groupby`, they need not be sorted."""
    groups: dict[Key, list[Item]] = {}
    for item in items:
        groups.setdefault(key(item), []).append(item)
    return groups


def count_common_prefix(sequences: Iterable[Sequence[Hashable]]) -> int:
    """Return the number of leading items that all sequences have in common.

    Example:
        >>> count_common_prefix(["fox_10", "fox_2", "fox_"]), count_common_prefix([])
        (4, 0)
    """
    return len(list(takewhile(lambda items: len(set(items)) == 1, zip(*sequences, strict=False))))


def list_strings(value: object) -> Iterator[str]:
    """Yield the strings at any depth of a JSON value, without the keys of its objects."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping | list | tuple):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from list_strings(item)
