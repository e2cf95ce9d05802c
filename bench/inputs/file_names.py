"""Reads the names of videos: the words and numbers in them, and the prompts that they hold.

Example:
    >>> runs_of("rank1-3-0_ema"), letters("A cart/wagon, Café") == letters("a_cartwagon_cafe")
    (('rank', '1', '3', '0', 'ema'), True)
    >>> prompts = ["a boat on a wild sea", "a cat sleeps", "a cat sleeps now"]
    >>> held_texts(["a cat sleeps-0", "a boat on a wild se-0"], prompts)
    [{'a cat sleeps'}, {'a boat on a wild sea'}]
    >>> around_text("rank1-a boat on a wild se-0", "a boat on a wild sea")
    (('rank', '1'), ('0',))
"""

from __future__ import annotations

import re
import unicodedata
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Sequence
from functools import lru_cache
from itertools import product
from operator import gt
from urllib.parse import unquote

SHORTEST = 6
"""Bytes of letters and digits that a generator leaves at least of a prompt that it cuts off."""

SHORTEST_WHOLE = 3
"""Bytes of a whole prompt that a name can be: `a.mp4` is no video of "a"."""

DROPPED = ("", r"[^\x00-\x7f]", r"[^\x00-\x7f]|[0-9]")
"""Characters of a prompt that generators drop from file names: none, all but ASCII, or the digits, too."""

PROMPT_LABELS = frozenset({"caption", "id", "idx", "index", "item", "line", "p", "prompt", "text"})
"""Words that precede the number of a prompt."""

_RUN = re.compile(r"\d+(?:\.\d+)?|[^\W\d_]+")
_SEED = re.compile(r"seed[-_ =/]?(\d+)", re.IGNORECASE)
_LETTERS = re.compile(r"[^\W_]+")

DATE_PATTERN = r"20\d\d([-_.]?)(?:0[1-9]|1[0-2])\1(?:0[1-9]|[12]\d|3[01])"
_CLOCK = r"(?:[01]\d|2[0-3])[-_.:h]?[0-5]\d[-_.:m]?[0-5]\d"
_TIME = re.compile(
    rf"(?<!\d){DATE_PATTERN}(?:[-_. t]*{_CLOCK})?(?!\d)|(?<![\d.])(?:[01]\d|2[0-3])([-_.:])[0-5]\d\2[0-5]\d(?!\d)"
)
"""A date with the time behind it, or a time alone: their numbers count no prompts."""


@lru_cache(maxsize=100_000)
def fold_text(text: str) -> str:
    """Returns text without capitals and accents, in compatible forms (full-width letters, ligatures)."""
    if text.isascii():
        return text.lower()
    plain = unicodedata.normalize("NFKD", unicodedata.normalize("NFKD", text).casefold())
    return "".join(char for char in plain if not unicodedata.category(char).startswith("M"))


def extract_alphanumerics(text: str, dropped: str = "") -> str:
    """Returns the letters and digits of a text, folded, without the `dropped` ones: names hold prompts by them."""
    return "".join(_LETTERS.findall(fold_text(re.sub(dropped, "", text) if dropped else text)))


@lru_cache(maxsize=100_000)
def tokenize_name(name: str) -> tuple[str, ...]:
    """Returns the words and the numbers of a name, folded; a date with its time is one number."""
    without_codes = unquote(re.sub(r"%[0-9A-Fa-f]?\Z", "", name), errors="ignore") if "%" in name else name
    return tuple(_RUN.findall(_TIME.sub(lambda time: re.sub(r"\D", "", time.group()), fold_text(without_codes))))


def extract_keywords(text: str) -> set[str]:
    """Returns the words by which names and prompts are compared: longer than an article."""
    return {run for run in tokenize_name(text) if len(run) > 2 and run.isalpha()}


def find_labeled_seed(name: str) -> str:
    """Return the last number that a name labels as a seed, without leading zeros; empty if there is none.

    Example:
        >>> seed_in("kite_seed042_480p"), seed_in("kite_42")
        ('42', '')
    """
    seeds: list[str] = _SEED.findall(name)
    return (seeds[-1].lstrip("0") or "0") if seeds else ""


def find_prompts_in_names(names: Sequence[str], prompts: Sequence[str]) -> list[set[str]]:
    """Returns the prompts that each name can hold, whole or cut off; nothing for names that hold none."""
    readings = []
    for dropped in DROPPED:
        readings.append(_indexed(tuple(prompts), dropped).held_by(names))
        if all(readings[-1]):
            break
    return max(readings, key=lambda held: sum(map(bool, held)))


def split_around_prompt(name: str, prompt: str) -> tuple[Sequence[str], Sequence[str]]:
    """Returns the runs of a name before and behind its prompt."""
    runs, best = tokenize_name(name), (0, 0, 0)
    for key, start in product({extract_alphanumerics(prompt, dropped) for dropped in DROPPED}, range(len(runs))):
        taken, stop = 0, start
        while stop < len(runs) and key.startswith(runs[stop], taken):
            taken, stop = taken + len(runs[stop]), stop + 1
        best = max(best, (taken, -start, stop))
    return runs[: -best[1]], runs[best[2] :]


def select_prompt_folders(names: Collection[str], prompts: Sequence[str]) -> set[str]:
    """Returns the names of folders that a prompt, its number or a seed gave them: `a cat`, `0003`, `seed42`."""
    return {name for name in names if _says_number(name, len(prompts)) or is_prompt_name(name, prompts)}


def is_prompt_name(name: str, prompts: Sequence[str]) -> bool:
    """Returns whether a name is a prompt, whole or cut off, with numbers around it and no other word."""
    (held,) = find_prompts_in_names([name], prompts)
    return any(not any(run.isalpha() for part in split_around_prompt(name, text) for run in part) for text in held)


def _says_number(name: str, count: int) -> bool:
    found = re.fullmatch(rf"((?:seed|sample|{'|'.join(PROMPT_LABELS)}) |)(\d+)", " ".join(tokenize_name(name)))
    return found is not None and (found[1] in ("seed ", "sample ") or int(found[2]) <= count)


Size = tuple[int, ...]
"""How much of a prompt stands in a name, by all that generators cut it by: characters, letters, bytes and words."""


class _Index:
    """Prompts by the letters and digits that a generator keeps of them."""

    def __init__(self, prompts: Sequence[str], dropped: str) -> None:
        self._dropped = dropped
        self._of: dict[str, set[str]] = defaultdict(set)
        for prompt in prompts:
            key = extract_alphanumerics(prompt, dropped)
            if any(map(str.isalpha, key)) and 2 * len(key) > len(extract_alphanumerics(prompt)):
                self._of[key].add(prompt)
        self._keys = sorted(self._of)

    def held_by(self, names: Sequence[str]) -> list[set[str]]:
        """Returns the prompts that each name can hold.

        Names of one folder are cut at one length: a prompt that stands there whole is meant, and not a longer one, if
        other names hold so much that more of the longer one would be there.
        """
        parts = [self._longest_in(tokenize_name(name)) for name in names]
        sizes = [self._size(min(self._of[self._beginning_with(own[0])[0]]), len(own[0])) for own in parts if own]
        longest = tuple(map(max, zip(*sizes, strict=True)))
        return [_as_written(name, self._meant(own, longest)) for name, own in zip(names, parts, strict=True)]

    def _beginning_with(self, text: str) -> list[str]:
        return self._keys[bisect_left(self._keys, text) : bisect_left(self._keys, text + chr(0x10FFFF))]

    def _longest_in(self, runs: Sequence[str]) -> list[str]:
        """Returns the longest text of whole runs that begins a prompt, then the same without numbers at its end."""
        if len(runs) == 1 and len(runs[0].encode()) < SHORTEST_WHOLE:
            return []
        best: list[str] = []
        for start in range(len(runs)):
            texts: list[str] = []
            for run in runs[start:]:
                text = "".join(texts[:1]) + run.replace(".", "")
                if not self._beginning_with(text):
                    break
                texts = [text, *texts] if not run.isalpha() and texts and not texts[-1].isdecimal() else [text]
            best = max(best, texts, key=lambda own: len("".join(own[:1])))
        is_long = bool(best) and len(best[-1].encode()) >= SHORTEST
        return best if is_long or any(text in self._of for text in best) else []

    def _meant(self, parts: Sequence[str], longest: Size) -> set[str]:
        """Returns the prompts that end or are cut off where a name's text does; else those that a long text begins."""
        found = {
            prompt
            for text in parts
            for key in self._beginning_with(text)
            for prompt in self._of[key]
            if key == text or self._may_be_cut(prompt, text, longest)
        }
        if not found and parts and 2 * len(parts[-1]) > longest[1] > SHORTEST:  # marks and digits went before the cut
            return {prompt for key in self._beginning_with(parts[0]) for prompt in self._of[key]}
        return found

    def _may_be_cut(self, prompt: str, text: str, longest: Size) -> bool:
        """Returns whether a prompt, up to the end of the word behind a text, is longer than any name's."""
        end = self._size(prompt, len(text))[0]
        stop = end + len(re.split(r"(?<=[a-zA-Z0-9])(?![a-zA-Z0-9])", prompt[end:], maxsplit=1)[0])
        longer = self._size(prompt, max(len(text) + 1, len(extract_alphanumerics(prompt[:stop], self._dropped))))
        return len(text.encode()) >= SHORTEST and any(map(gt, longer, longest))

    def _size(self, prompt: str, count: int) -> Size:
        """Returns the size of a prompt up to its first letters."""
        end = bisect_left(
            range(len(prompt)), count, key=lambda stop: len(extract_alphanumerics(prompt[:stop], self._dropped))
        )
        return end, count, len(prompt[:end].encode(errors="replace")), len(prompt[:end].split())


_indexed = lru_cache(maxsize=len(DROPPED))(_Index)
"""Every folder of a command is compared with the same list."""


def _as_written(name: str, prompts: set[str]) -> set[str]:
    """Returns the prompts that a name holds letter for letter, where some differ in capitals or marks only."""
    blanks = re.compile(r"[\s_/]+")  # all that generators write in place of one
    exact = [prompt for prompt in prompts if blanks.sub(" ", prompt) in blanks.sub(" ", name)]
    return {max(exact, key=len)} if exact and len({*map(extract_alphanumerics, prompts)}) == 1 else prompts
