"""Map the column names in a user's table to the canonical names that the readers use.

The synonyms are listed in `columns.toml`.

Example:
    >>> manifest = TableSchema("manifest", columns=("path", "prompt"), required=("path",))
    >>> manifest.map_columns(("File Name", "caption", "mood"), "row 1")
    {'path': 'File Name', 'prompt': 'caption'}
"""

import difflib
import functools
import re
import tomllib
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from importlib import resources
from typing import NamedTuple

from bench._system.console import join_words
from bench.errors import ConfigError

COLUMN_ALIASES: Mapping[str, Mapping[str, Sequence[str]]] = tomllib.loads(
    resources.files("bench.inputs.tables").joinpath("columns.toml").read_text(encoding="utf-8")
)

INPUT_COLUMN_WORDS = frozenset({"gt", "input", "original", "ref", "reference", "source", "src", "start", "truth"})
"""Words that mark a column of conditioning or reference videos, as opposed to generated videos."""

CATEGORY_COLUMNS = frozenset({"category", "dimension", "theme", "topic"})
"""Names of columns that group prompts by category."""

TYPO_SIMILARITY = 0.8
"""Minimum `difflib` similarity at which a name is reported as a possible typo of a known name."""

_WORD = re.compile(r"[A-Z]?[^\W\d_A-Z]+|[A-Z]+|\d+")
"""One word of a column name: `videoPath_2` has the words `video`, `Path` and `2`."""

_TRAILING_NUMBER_SIGN = re.compile(r"(?<=\w) ?#\Z")
"""The `#` in `Prompt #`."""


class HeaderScore(NamedTuple):
    """The number of schema columns that a header matches exactly, and the number including loose matches.

    Higher is better.
    """

    exact: int
    loose: int


@dataclass(frozen=True)
class TableSchema:
    """The columns that one kind of table may have.

    Attributes:
        kind: the name of this kind of file in messages, such as "manifest".
        columns: the canonical names of the columns to read.
        required: the table must have at least one of these columns.
        bars_join_prompts: whether the texts between bars in a plain line are the prompts of one video.
        is_printed: whether the values are only printed, so that a workbook's numbers keep their formats.
    """

    kind: str
    columns: tuple[str, ...]
    required: tuple[str, ...]
    bars_join_prompts: bool = False
    is_printed: bool = False

    @property
    def is_prompt_list(self) -> bool:
        """True if the rows are prompts rather than videos. Such a file may have one prompt per line and no header."""
        return "prompt" in self.required and "path" not in self.columns

    def match_exact(self, name: str) -> str:
        """Return the column that has this name or synonym, or an empty string."""
        return _index_by_synonym(self.columns).get(normalize_column_name(name), "")

    def match_loose(self, name: str) -> str:
        """Like `match_exact`, but also accept a name that consists of the column's words, such as "Text Prompt"."""
        return self.match_exact(name) or self.match_exact(_match_by_words(name))

    def match_all(self, names: Collection[str]) -> set[str]:
        """Return the columns that any of the names match loosely."""
        return set(map(self.match_loose, names)) - {""}

    def score_header(self, names: Collection[str]) -> HeaderScore:
        """Count the columns that a candidate header names. A count is 0 unless it includes a required column."""
        exact = set(map(self.match_exact, names)) - {""}
        loose = self.match_all(names)
        return HeaderScore(
            exact=len(exact) if exact.intersection(self.required) else 0,
            loose=len(loose) if loose.intersection(self.required) else 0,
        )

    def map_columns(self, names: Sequence[str], where: str) -> Mapping[str, str]:
        """Return the name in the file for each canonical column that is present.

        A canonical name takes precedence over a synonym, and a synonym over a loose match.

        Args:
            names: the column names in the file.
            where: the location of the header, for error messages.

        Raises:
            ConfigError: two names match the same column exactly, and neither takes precedence.
        """
        mapping: dict[str, str] = {}
        for column in self.columns:
            ranked = [(self._rank(name, column), name) for name in names if self.match_loose(name) == column]
            best = [name for rank, name in ranked if rank == max(ranked)[0]]
            if len(best) == 1:
                mapping[column] = best[0]
            elif best and self.match_exact(best[0]):
                candidates = " and ".join(map(repr, best))
                raise ConfigError(
                    f"{where}: the columns {candidates} could both be the {column}. Name exactly one of them `{column}`"
                )
        return mapping

    def _rank(self, name: str, column: str) -> tuple[bool, ...]:
        """Return a sort key that is highest for the name that best matches a column."""
        is_low_priority = bool(split_words(name).intersection(_get_aliases(column, "low_priority")))
        is_same_name = normalize_column_name(name) == normalize_column_name(column)
        return name == column, is_same_name, bool(self.match_exact(name)), not is_low_priority

    def describe_guesses(self, names: Collection[str]) -> Iterator[str]:
        """Yield a phrase for each name that was matched loosely, or that resembles the name of a missing column."""
        mapping = self.map_columns(list(names), "")
        column_by_synonym = _index_by_synonym(self.columns)
        for column, name in mapping.items():
            if not self.match_exact(name):
                yield f"{name!r} as `{column}`"
        for name in names:
            similar = difflib.get_close_matches(normalize_column_name(name), column_by_synonym, 1, TYPO_SIMILARITY)
            column = self.match_loose(name) or (column_by_synonym[similar[0]] if similar else "")
            if column and column not in mapping:
                yield f"{name!r} as an extra column, not as `{column}`"

    def describe_required(self) -> str:
        """Return the accepted names of the required columns as a phrase, for error messages."""
        names = [name for column in self.required for name in (column, *_get_aliases(column))]
        return join_words([f"`{name}`" for name in names], "or")


@functools.lru_cache(maxsize=10_000)  # Every row has the same columns.
def normalize_column_name(name: str) -> str:
    """Lowercase a column name and remove spaces and punctuation. `Prompt #` becomes `promptnumber`."""
    return re.sub(r"[\W_]+", "", _TRAILING_NUMBER_SIGN.sub("number", name.casefold()))


def _get_aliases(column: str, key: str = "synonyms") -> Sequence[str]:
    return COLUMN_ALIASES.get(column, {}).get(key, ())


@functools.lru_cache(maxsize=10_000)
def split_words(name: str) -> frozenset[str]:
    """Return the words and numbers in a column name, in lower case."""
    return frozenset(word.casefold() for word in _WORD.findall(name))


@functools.lru_cache(maxsize=10_000)
def _match_by_words(name: str) -> str:
    """Return the column whose words and modifiers make up a name, or an empty string."""
    words = split_words(name)
    for column, aliases in COLUMN_ALIASES.items():
        if words.intersection(aliases["words"]) and words <= {*aliases["words"], *aliases["modifiers"]}:
            return column
    return ""


@functools.cache
def _index_by_synonym(columns: Sequence[str]) -> Mapping[str, str]:
    return {normalize_column_name(name): column for column in columns for name in (column, *_get_aliases(column))}
