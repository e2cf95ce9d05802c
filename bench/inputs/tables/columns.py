"""Says which column of a table is which: our names, and those that people give them (`columns.toml`).

Example:
    >>> manifest = Columns("manifest", read=("path", "prompt"), needed=("path",))
    >>> manifest.assigned(("File Name", "caption", "mood"), "row 1")
    {'path': 'File Name', 'prompt': 'caption'}
"""

from __future__ import annotations

import difflib
import functools
import re
import tomllib
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from importlib import resources

from bench._system.console import join_words
from bench.errors import ConfigError

COLUMN_ALIASES: Mapping[str, Mapping[str, Sequence[str]]] = tomllib.loads(
    resources.files("bench.inputs").joinpath("columns.toml").read_text(encoding="utf-8")
)

INPUT_COLUMN_WORDS = frozenset({"gt", "input", "original", "ref", "reference", "source", "src", "start", "truth"})
"""Words in the name of a column of videos that others were made from, or are compared with."""

CATEGORY_COLUMNS = frozenset({"category", "dimension", "theme", "topic"})
"""Names of columns that say of what kind prompts are."""

LIKE = 0.8
"""Share of letters in common from which on a name may be a known one with a slip."""

_WORD = re.compile(r"[A-Z]?[^\W\d_A-Z]+|[A-Z]+|\d+")


@dataclass(frozen=True)
class TableSchema:
    """The columns of one kind of table.

    Attributes:
        kind: what messages call a file, such as "manifest".
        read: names of the columns that are read.
        needed: a table has one of these.
    """

    kind: str
    read: tuple[str, ...]
    needed: tuple[str, ...]

    @property
    def are_texts(self) -> bool:
        """Whether rows are prompts and name no videos: a file may hold one a line, without a head."""
        return "prompt" in self.needed and "path" not in self.read

    def field(self, name: str) -> str:
        """Returns which column goes by this name; empty for a further one."""
        return _fields(self.read).get(normalize_column_name(name), "")

    def meaning(self, name: str) -> str:
        """Returns which column goes by this name, or may be meant by its words, as by "Text Prompt"."""
        return self.field(name) or self.field(_put_together(name))

    def meant(self, names: Collection[str]) -> set[str]:
        """Returns the columns that these names may mean."""
        return {*map(self.meaning, names)} - {""}

    def fits(self, names: Collection[str]) -> tuple[int, int]:
        """Returns how many columns these names say, and how many they may mean; 0 where no needed one is among them."""
        known, meant = {*map(self.field, names)} - {""}, self.meant(names)
        return len(known) * bool(known & {*self.needed}), len(meant) * bool(meant & {*self.needed})

    def assigned(self, names: Sequence[str], where: str) -> Mapping[str, str]:
        """Returns the name in the file of every column that is read and there.

        A name of ours wins over its synonyms, and those over names that only may mean the column.

        Raises:
            ConfigError: two columns may be meant.
        """
        found: dict[str, str] = {}
        for field in self.read:
            ranks = [(self._rank(name, field), name) for name in names if self.meaning(name) == field]
            best = [name for rank, name in ranks if rank == max(ranks)[0]]
            if len(best) == 1:
                found[field] = best[0]
            elif best and self.field(best[0]):
                words = " and ".join(map(repr, best))
                raise ConfigError(f"{where}: the columns {words} may both be the {field}: call one of them `{field}`")
        return found

    def _rank(self, name: str, field: str) -> tuple[bool, ...]:
        gives_way = bool(_words(name).intersection(_names(field, "second")))
        return (
            name == field,
            normalize_column_name(name) == normalize_column_name(field),
            bool(self.field(name)),
            not gives_way,
        )

    def slips(self, names: Collection[str]) -> Iterator[str]:
        """Yields a remark for every column whose name is none of the known ones, and nearly that of a missing one."""
        assigned, fields = self.assigned([*names], ""), _fields(self.read)
        yield from (f"{name!r} as `{field}`" for field, name in assigned.items() if not self.field(name))
        for name in names:
            close = difflib.get_close_matches(normalize_column_name(name), fields, 1, LIKE)
            like = self.meaning(name) or (fields[close[0]] if close else "")
            if like and like not in assigned:
                yield f"{name!r} as a further column, not as `{like}`"

    def wanted(self) -> str:
        """Returns which names a head must have, for messages."""
        return join_words([f"`{name}`" for field in self.needed for name in (field, *_names(field))], "or")


@functools.lru_cache(maxsize=10_000)  # every row has the same columns
def normalize_column_name(name: str) -> str:
    """Returns a name without capitals, blanks, hyphens and underscores, which do not count; `Prompt #` is a number."""
    return re.sub(r"[\W_]+", "", re.sub(r"(?<=\w) ?#\Z", "number", name.casefold()))


def _names(field: str, kind: str = "synonyms") -> Sequence[str]:
    return COLUMN_ALIASES.get(field, {}).get(kind, ())


def _words(name: str) -> set[str]:
    return {word.casefold() for word in _WORD.findall(name)}


@functools.lru_cache(maxsize=10_000)
def _put_together(name: str) -> str:
    """Returns the column of whose words a name is put together; empty for none."""
    words = _words(name)
    fits = (
        field
        for field, own in COLUMN_ALIASES.items()
        if words & {*own["words"]} and words <= {*own["words"], *own["beside"]}
    )
    return next(fits, "")


@functools.cache
def _fields(read: Sequence[str]) -> Mapping[str, str]:
    return {normalize_column_name(name): field for field in read for name in (field, *_names(field))}
