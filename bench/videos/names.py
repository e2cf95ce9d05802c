"""Reads the names of videos: the words and numbers in them, and the prompts that they hold.

Example:
    >>> runs_of("rank1-3-0_ema"), letters("A cart/wagon, Café") == letters("a_cartwagon_cafe")
    (['rank', '1', '3', '0', 'ema'], True)
    >>> prompts = ["a boat on a wild sea", "a cat sleeps", "a cat sleeps now"]
    >>> held_texts(["a cat sleeps-0", "a boat on a wild se-0"], prompts)
    [{'a cat sleeps'}, {'a boat on a wild sea'}]
    >>> around_text("rank1-a boat on a wild se-0", "a boat on a wild sea")
    (['rank', '1'], ['0'])
"""

from __future__ import annotations

import re
import unicodedata
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import lru_cache
from urllib.parse import unquote

SHORTEST = 6
"""Bytes of letters and digits that a generator leaves at least of a prompt that it cuts off."""

SHORTEST_WHOLE = 3
"""Bytes of a whole prompt that a name can be: `a.mp4` is no video of "a"."""

KEPT: tuple[Callable[[str], bool], ...] = (
    lambda char: True,
    str.isascii,
    lambda char: char.isascii() and not char.isdigit(),
)
"""What generators keep of a prompt in a name: all letters and digits, those of ASCII, or its letters alone."""

_RUN = re.compile(r"\d+(?:\.\d+)?|[^\W\d_]+")
_LETTERS = re.compile(r"[^\W_]+")

_DAY = r"20\d\d([-_.]?)(?:0[1-9]|1[0-2])\1(?:0[1-9]|[12]\d|3[01])"
_CLOCK = r"(?:[01]\d|2[0-3])[-_.:h]?[0-5]\d[-_.:m]?[0-5]\d"
_TIME = re.compile(
    rf"(?<!\d){_DAY}(?:[-_. t]*{_CLOCK})?(?!\d)|(?<![\d.])(?:[01]\d|2[0-3])([-_.:])[0-5]\d\2[0-5]\d(?!\d)"
)
"""A date with the time behind it, or a time alone: their numbers count no prompts."""


@lru_cache(maxsize=100_000)
def folded(text: str) -> str:
    """Returns text without capitals and accents, in compatible forms (full-width letters, ligatures)."""
    if text.isascii():
        return text.lower()
    plain = unicodedata.normalize("NFKD", unicodedata.normalize("NFKD", text).casefold())
    return "".join(char for char in plain if not unicodedata.category(char).startswith("M"))


def letters(text: str) -> str:
    """Returns the letters and digits of a text, folded: names and prompts are compared by them."""
    return "".join(_LETTERS.findall(folded(text)))


@lru_cache(maxsize=100_000)
def _runs_of(name: str) -> tuple[str, ...]:
    without_codes = unquote(re.sub(r"%[0-9A-Fa-f]?\Z", "", name), errors="ignore") if "%" in name else name
    return tuple(_RUN.findall(_TIME.sub(lambda time: re.sub(r"\D", "", time.group()), folded(without_codes))))


def runs_of(name: str) -> list[str]:
    """Returns the words and the numbers of a name, folded; a date with its time is one number."""
    return [*_runs_of(name)]


def words_in(text: str) -> set[str]:
    """Returns the words by which names and prompts are compared: longer than an article."""
    return {run for run in _runs_of(text) if len(run) > 2 and run.isalpha()}


Size = tuple[int, ...]
"""How much of a prompt stands in a name, by all that generators cut it by: characters, letters, bytes and words."""


class _Texts:
    """Prompts by their letters and digits, of which a generator keeps some."""

    def __init__(self, prompts: Iterable[str], keep: Callable[[str], bool]) -> None:
        self._keep = keep
        self.of: dict[str, set[str]] = defaultdict(set)
        for prompt in dict.fromkeys(prompts):
            key = letters("".join(char for char in prompt if keep(char)))
            if any(map(str.isalpha, key)) and 2 * len(key) > len(letters(prompt)):
                self.of[key].add(prompt)
        self.keys = sorted(self.of)

    def beginning_with(self, text: str) -> list[str]:
        return self.keys[bisect_left(self.keys, text) : bisect_left(self.keys, text + chr(0x10FFFF))]

    def longest_in(self, runs: Sequence[str]) -> list[str]:
        """Returns the longest text of whole runs that begins a prompt, then the same without numbers at its end."""
        best: list[str] = []
        for start in range(len(runs)):
            texts, text = [], ""
            for run in runs[start:]:
                text += run.replace(".", "")
                place = bisect_left(self.keys, text)
                if place == len(self.keys) or not self.keys[place].startswith(text):
                    break
                texts.append((text, run.isalpha()))
            if texts and len(texts[-1][0]) > len(best[0] if best else ""):
                ends = [i for i, (_, is_word) in enumerate(texts) if is_word]
                best = [own for own, _ in reversed(texts[ends[-1] if ends else -1 :])]
        if len(runs) == 1 and len(runs[0].encode()) < SHORTEST_WHOLE:
            return []
        whole = [text for text in best if text in self.of]
        return best if whole or (best and len(best[-1].encode()) >= SHORTEST) else []

    def size(self, prompt: str, count: int) -> Size:
        """Returns the size of a prompt up to its first letters."""
        places = [i for i, char in enumerate(prompt) if self._keep(char) for _ in letters(char)]
        part = prompt[: places[count - 1] + 1]
        return len(part), count, len(part.encode(errors="replace")), len(part.split())

    def next_word(self, prompt: str, count: int) -> Size:
        """Returns the size of a prompt up to the end of the word behind its first letters."""
        end = self.size(prompt, count)[0]
        stop = end + len(re.split(r"(?<=[a-zA-Z0-9])(?![a-zA-Z0-9])", prompt[end:], maxsplit=1)[0])
        kept = "".join(char for char in prompt[:stop] if self._keep(char))
        return self.size(prompt, max(count + 1, len(letters(kept))))


def held_texts(names: Sequence[str], prompts: Sequence[str]) -> list[set[str]]:
    """Returns the prompts that each name can hold, whole or cut off; nothing for names that hold none.

    Names of one folder are cut at one length: a prompt that stands there whole is meant, and not a longer one, if other
    names hold so much that more of the longer one would be there.
    """
    found: list[set[str]] = [set() for _ in names]
    for keep in KEPT:
        texts = _Texts(prompts, keep)
        parts = [texts.longest_in(runs_of(name)) for name in names]
        sizes = [texts.size(min(texts.of[texts.beginning_with(p[0])[0]]), len(p[0])) for p in parts if p]
        longest = tuple(map(max, zip(*sizes, strict=True)))
        held = [_as_written(name, _meant(part, texts, longest)) for name, part in zip(names, parts, strict=True)]
        if sum(map(bool, held)) > sum(map(bool, found)):
            found = held
    return found


def _meant(parts: Sequence[str], texts: _Texts, longest: Size) -> set[str]:
    """Returns the prompts that end or are cut off where a name's text does; else those that a long text begins."""
    found: set[str] = set()
    for text in parts:
        for key in texts.beginning_with(text):
            for prompt in texts.of[key]:
                longer = texts.next_word(prompt, len(text)) if key != text and len(text.encode()) >= SHORTEST else ()
                if key == text or any(own > most for own, most in zip(longer, longest, strict=False)):
                    found.add(prompt)
    if not found and parts and 2 * len(parts[-1]) > longest[1] > SHORTEST:  # marks and digits went before the cut
        return {prompt for key in texts.beginning_with(parts[0]) for prompt in texts.of[key]}
    return found


def around_text(name: str, prompt: str) -> tuple[list[str], list[str]]:
    """Returns the runs of a name before and behind its prompt."""
    runs, best = runs_of(name), (0, 0, 0)
    for keep in KEPT:
        key = letters("".join(char for char in prompt if keep(char)))
        for start in range(len(runs)):
            taken, stop = 0, start
            while stop < len(runs) and runs[stop] and key.startswith(runs[stop], taken):
                taken, stop = taken + len(runs[stop]), stop + 1
            best = max(best, (taken, -start, stop))
    return runs[: -best[1]], runs[best[2] :]


def called_after_prompts(names: Collection[str], prompts: Sequence[str]) -> set[str]:
    """Returns the names of folders that a prompt, its number or a seed gave them: `a cat`, `0003`, `seed42`."""
    return {name for name in names if _says_number(name, len(prompts)) or says_prompt(name, prompts)}


def says_prompt(name: str, prompts: Sequence[str]) -> bool:
    """Returns whether a name is a prompt, whole or cut off, with numbers around it and no other word."""
    (held,) = held_texts([name], prompts)
    return any(not any(run.isalpha() for part in around_text(name, text) for run in part) for text in held)


def _says_number(name: str, count: int) -> bool:
    *label, number = runs_of(name) or [""]
    counts_prompts = label in ([], ["prompt"], ["p"]) and number.isdecimal() and int(number) <= count
    return counts_prompts or (label in (["seed"], ["sample"]) and number.isdecimal())


def _as_written(name: str, prompts: Collection[str]) -> set[str]:
    """Returns the prompts that a name holds letter for letter, where some differ in capitals or marks only."""
    said = _joined(name)
    exact = [prompt for prompt in prompts if _joined(prompt) in said] if len(prompts) > 1 else []
    alike = len({letters(prompt) for prompt in prompts}) == 1
    return {max(exact, key=len)} if exact and alike else {*prompts}


def _joined(text: str) -> str:
    """Returns a text with a blank for all that generators write in place of one."""
    return re.sub(r"[\s_/]+", " ", text)
