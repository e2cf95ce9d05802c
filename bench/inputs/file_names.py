"""Split video file names into words and numbers, and find the prompts that they contain.

Example:
    >>> tokenize_name("rank1-3-0_ema")
    ('rank', '1', '3', '0', 'ema')
    >>> extract_alphanumerics("A cart/wagon, Café")
    'acartwagoncafe'
    >>> prompts = ["a boat on a wild sea", "a cat sleeps", "a cat sleeps now"]
    >>> find_prompts_in_names(["a cat sleeps-0", "a boat on a wild se-0"], prompts)
    [{'a cat sleeps'}, {'a boat on a wild sea'}]
    >>> split_around_prompt("rank1-a boat on a wild se-0", "a boat on a wild sea")
    (('rank', '1'), ('0',))
"""

import re
import unicodedata
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Sequence
from functools import lru_cache
from itertools import product
from operator import gt
from typing import NamedTuple
from urllib.parse import unquote

MIN_TRUNCATED_BYTES = 6
"""Minimum length in bytes of a truncated prompt in a file name, counting only its letters and digits."""

MIN_WHOLE_PROMPT_BYTES = 3
"""Minimum size of a name that is exactly a prompt: `a.mp4` is not a video of the prompt "a"."""

DROPPED_CHAR_PATTERNS = ("", r"[^\x00-\x7f]", r"[^\x00-\x7f]|[0-9]")
"""The characters that generators may drop from a prompt to form a file name: none, non-ASCII, or digits too."""

PROMPT_LABELS = frozenset({"caption", "id", "idx", "index", "item", "line", "p", "prompt", "text"})
"""Words that precede the number of a prompt."""

_TOKEN = re.compile(r"\d+(?:\.\d+)?|[^\W\d_]+")
"""A number or a word: `wan2.1_t2v` has the tokens `wan`, `2.1`, `t`, `2` and `v`."""

_LABELED_SEED = re.compile(r"seed[-_ =/]?(\d+)", re.IGNORECASE)
"""A seed with its label: `seed42`, `Seed_42`."""

_ALPHANUMERICS = re.compile(r"[^\W_]+")

_WORD_END = re.compile(r"(?<=[a-zA-Z0-9])(?![a-zA-Z0-9])")
"""The position after the last character of an ASCII word."""

_WORD_SEPARATORS = re.compile(r"[\s_/]+")
"""The characters that generators write in place of a space or a slash."""

_TRUNCATED_URL_ESCAPE = re.compile(r"%[0-9A-Fa-f]?\Z")
"""The `%2` at the end of `a%20cat%2`."""

_NUMBERED_FOLDER = re.compile(rf"(?:(?P<label>seed|sample|{'|'.join(PROMPT_LABELS)}) )?(?P<number>\d+)")
"""The space-separated tokens of a folder name such as `0003`, `prompt_3` or `seed42`."""

DATE_PATTERN = r"20\d\d([-_.]?)(?:0[1-9]|1[0-2])\1(?:0[1-9]|[12]\d|3[01])"
"""A date such as `2025-03-01` or `20250301`. Its group must be the first one of any enclosing pattern."""

_CLOCK_PATTERN = r"(?:[01]\d|2[0-3])[-_.:h]?[0-5]\d[-_.:m]?[0-5]\d"
"""A time of day such as `100722` or `10h07m22`."""

_DATE_OR_TIME = re.compile(
    rf"(?<!\d){DATE_PATTERN}(?:[-_. t]*{_CLOCK_PATTERN})?(?!\d)"
    r"|(?<![\d.])(?:[01]\d|2[0-3])([-_.:])[0-5]\d\2[0-5]\d(?!\d)"
)
"""A date with an optional time (`2025-03-01_100722`), or a time alone (`10-07-22`). It is never a prompt number."""


@lru_cache(maxsize=100_000)
def fold_text(text: str) -> str:
    """Lowercase a text, remove its accents, and replace full-width letters and ligatures with plain letters."""
    if text.isascii():
        return text.lower()
    decomposed = unicodedata.normalize("NFKD", unicodedata.normalize("NFKD", text).casefold())
    return "".join(char for char in decomposed if not unicodedata.category(char).startswith("M"))


def extract_alphanumerics(text: str, dropped: str = "") -> str:
    """Return the folded letters and digits of a text, after removing the matches of the pattern `dropped`."""
    return "".join(_ALPHANUMERICS.findall(fold_text(re.sub(dropped, "", text) if dropped else text)))


@lru_cache(maxsize=100_000)
def tokenize_name(name: str) -> tuple[str, ...]:
    """Split a name into folded words and numbers. URL escapes are decoded, and a timestamp is a single number."""
    if "%" in name:
        name = unquote(_TRUNCATED_URL_ESCAPE.sub("", name), errors="ignore")
    joined_times = _DATE_OR_TIME.sub(lambda time: re.sub(r"\D", "", time.group()), fold_text(name))
    return tuple(_TOKEN.findall(joined_times))


def extract_keywords(text: str) -> set[str]:
    """Return the words of a name or a prompt that have at least three letters."""
    return {token for token in tokenize_name(text) if len(token) > 2 and token.isalpha()}


def find_labeled_seed(name: str) -> str:
    """Return the last number that a name labels as a seed, without leading zeros; empty if there is none.

    Example:
        >>> find_labeled_seed("kite_seed042_480p"), find_labeled_seed("kite_42")
        ('42', '')
    """
    seeds: list[str] = _LABELED_SEED.findall(name)
    return (seeds[-1].lstrip("0") or "0") if seeds else ""


def find_prompts_in_names(names: Sequence[str], prompts: Sequence[str]) -> list[set[str]]:
    """Return, for each name, the prompts that it may contain in full or truncated."""
    results = []
    for dropped in DROPPED_CHAR_PATTERNS:
        results.append(_build_index(tuple(prompts), dropped).search(names))
        if all(results[-1]):
            break
    return max(results, key=lambda matches: sum(map(bool, matches)))


def split_around_prompt(name: str, prompt: str) -> tuple[Sequence[str], Sequence[str]]:
    """Return the tokens of a name before and after the longest prefix of the prompt that it contains."""
    tokens = tokenize_name(name)
    keys = {extract_alphanumerics(prompt, dropped) for dropped in DROPPED_CHAR_PATTERNS}
    best = (0, 0, 0)  # The longest match wins, and then the earliest one.
    for key, start in product(keys, range(len(tokens))):
        length = 0
        stop = start
        while stop < len(tokens) and key.startswith(tokens[stop], length):
            length += len(tokens[stop])
            stop += 1
        best = max(best, (length, -start, stop))
    _, negated_start, stop = best
    return tokens[:-negated_start], tokens[stop:]


def select_prompt_folders(names: Collection[str], prompts: Sequence[str]) -> set[str]:
    """Return the folder names that are a prompt, a prompt's number or a seed: `a cat`, `0003`, `seed42`."""
    return {name for name in names if _is_prompt_or_seed_number(name, len(prompts)) or is_prompt_name(name, prompts)}


def is_prompt_name(name: str, prompts: Sequence[str]) -> bool:
    """Return True if a name is a full or truncated prompt, with nothing but numbers around it."""
    (candidates,) = find_prompts_in_names([name], prompts)
    for prompt in candidates:
        before, after = split_around_prompt(name, prompt)
        if not any(token.isalpha() for token in (*before, *after)):
            return True
    return False


def _is_prompt_or_seed_number(name: str, num_prompts: int) -> bool:
    match = _NUMBERED_FOLDER.fullmatch(" ".join(tokenize_name(name)))
    return match is not None and (match["label"] in ("seed", "sample") or int(match["number"]) <= num_prompts)


class _PrefixSize(NamedTuple):
    """The length of a prompt's prefix, in each unit by which generators truncate."""

    chars: int
    alphanumerics: int
    num_bytes: int
    words: int


class _PromptIndex:
    """A prefix index of prompts. A prompt's key is the letters and digits that a generator keeps in a file name."""

    def __init__(self, prompts: Sequence[str], dropped: str) -> None:
        self._dropped = dropped
        self._prompts_by_key: dict[str, set[str]] = defaultdict(set)
        for prompt in prompts:
            key = extract_alphanumerics(prompt, dropped)
            keeps_most = 2 * len(key) > len(extract_alphanumerics(prompt))
            if any(map(str.isalpha, key)) and keeps_most:
                self._prompts_by_key[key].add(prompt)
        self._keys = sorted(self._prompts_by_key)

    def search(self, names: Sequence[str]) -> list[set[str]]:
        """Return the prompts that each name may contain.

        A generator truncates all names at the same length, so the longest match is a lower bound for that length. A
        shorter match is therefore not a truncation of a longer prompt.
        """
        prefixes_by_name = [self._find_longest_prefixes(tokenize_name(name)) for name in names]
        sizes = []
        for prefixes in filter(None, prefixes_by_name):
            key = self._find_keys(prefixes[0])[0]
            sizes.append(self._measure_prefix(min(self._prompts_by_key[key]), len(prefixes[0])))
        if not sizes:
            return [set() for _ in names]
        longest = _PrefixSize(*map(max, zip(*sizes, strict=True)))
        return [
            _prefer_verbatim(name, self._resolve_prefixes(prefixes, longest))
            for name, prefixes in zip(names, prefixes_by_name, strict=True)
        ]

    def _find_keys(self, prefix: str) -> list[str]:
        """Return the keys that start with a prefix."""
        return self._keys[bisect_left(self._keys, prefix) : bisect_left(self._keys, prefix + chr(0x10FFFF))]

    def _find_longest_prefixes(self, tokens: Sequence[str]) -> list[str]:
        """Return the longest run of tokens that starts a key, followed by its variants without trailing numbers.

        A trailing number may be a seed that matches the prompt by chance. Very short matches give an empty list.

        Example: the name `kite number-1` may be prompt 1 without a seed, or a truncated prompt with the seed 1.
            >>> _PromptIndex(["kite number 1"], "")._find_longest_prefixes(("kite", "number", "1"))
            ['kitenumber1', 'kitenumber']
        """
        if len(tokens) == 1 and len(tokens[0].encode()) < MIN_WHOLE_PROMPT_BYTES:
            return []
        best: list[str] = []
        for start in range(len(tokens)):
            candidates = self._find_leading_prefixes(tokens[start:])
            if candidates and (not best or len(candidates[0]) > len(best[0])):
                best = candidates
        is_long_enough = bool(best) and len(best[-1].encode()) >= MIN_TRUNCATED_BYTES
        return best if is_long_enough or any(prefix in self._prompts_by_key for prefix in best) else []

    def _find_leading_prefixes(self, tokens: Sequence[str]) -> list[str]:
        """Like `_find_longest_prefixes`, for the runs that begin with the first token. The longest comes first."""
        prefix = ""
        candidates: list[str] = []
        for token in tokens:
            prefix += token.replace(".", "")
            if not self._find_keys(prefix):
                break
            follows_a_word = bool(candidates) and not candidates[-1].isdecimal()
            if follows_a_word and not token.isalpha():
                candidates.insert(0, prefix)  # The number may be a seed, so the shorter prefixes stay.
            else:
                candidates = [prefix]
        return candidates

    def _resolve_prefixes(self, prefixes: Sequence[str], longest: _PrefixSize) -> set[str]:
        """Return the prompts that end, or may be truncated, exactly where one of a name's prefixes ends.

        Example: the second name shows that 24 characters fit, so the first name is not truncated.
            >>> prompts = ["a cat sleeps", "a cat sleeps on a warm windowsill"]
            >>> find_prompts_in_names(["a cat sleeps", "a cat sleeps on a warm w"], prompts)
            [{'a cat sleeps'}, {'a cat sleeps on a warm windowsill'}]

        Example: no prompt fits the first name exactly. It counts anyway, being over half as long as the longest match.
            >>> prompts = ["a cat sleeps now", "the big brown dogs bark"]
            >>> find_prompts_in_names(["a cat sleeps", "the big brown dogs"], prompts)[0]
            {'a cat sleeps now'}
        """
        prompts = {
            prompt
            for prefix in prefixes
            for key in self._find_keys(prefix)
            for prompt in self._prompts_by_key[key]
            if key == prefix or self._may_be_truncated(prompt, prefix, longest)
        }
        if not prompts and prefixes and 2 * len(prefixes[-1]) > longest.alphanumerics > MIN_TRUNCATED_BYTES:
            # The generator may have removed punctuation and digits before truncating, so accept any long prefix.
            return {prompt for key in self._find_keys(prefixes[0]) for prompt in self._prompts_by_key[key]}
        return prompts

    def _may_be_truncated(self, prompt: str, prefix: str, longest: _PrefixSize) -> bool:
        """Return True if the prompt, up to the end of the word after the prefix, exceeds the longest match.

        Example: the longest match has 18 characters. "a cat sleeps peacefully" would exceed it, but "a cat sleeps now"
        would have fit.
            >>> prompts = ["a cat sleeps peacefully", "a cat sleeps now", "the big brown dogs bark"]
            >>> find_prompts_in_names(["a cat sleeps", "the big brown dogs"], prompts)[0]
            {'a cat sleeps peacefully'}
        """
        prefix_end = self._measure_prefix(prompt, len(prefix)).chars
        word_end = prefix_end + len(_WORD_END.split(prompt[prefix_end:], maxsplit=1)[0])
        extended_length = max(len(prefix) + 1, len(extract_alphanumerics(prompt[:word_end], self._dropped)))
        extended = self._measure_prefix(prompt, extended_length)
        return len(prefix.encode()) >= MIN_TRUNCATED_BYTES and any(map(gt, extended, longest, strict=True))

    def _measure_prefix(self, prompt: str, num_alphanumerics: int) -> _PrefixSize:
        """Measure the shortest prefix of a prompt that has this many letters and digits."""
        end = bisect_left(
            range(len(prompt)), num_alphanumerics, key=lambda n: len(extract_alphanumerics(prompt[:n], self._dropped))
        )
        prefix = prompt[:end]
        return _PrefixSize(end, num_alphanumerics, len(prefix.encode(errors="replace")), len(prefix.split()))


_build_index = lru_cache(maxsize=len(DROPPED_CHAR_PATTERNS))(_PromptIndex)
"""A cached constructor, because all folders of a command are matched against the same list."""


def _prefer_verbatim(name: str, prompts: set[str]) -> set[str]:
    """If the prompts differ only in case or punctuation, keep the longest one that the name contains verbatim."""
    verbatim = [prompt for prompt in prompts if _WORD_SEPARATORS.sub(" ", prompt) in _WORD_SEPARATORS.sub(" ", name)]
    if verbatim and len(set(map(extract_alphanumerics, prompts))) == 1:
        return {max(verbatim, key=len)}
    return prompts
