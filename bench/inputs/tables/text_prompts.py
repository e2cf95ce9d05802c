r"""Reads texts that stand one a line, without what people and programs write around them.

A mark, such as a number or a dash, is taken away only if all lines have it.

Example:
    >>> texts_in("1. a cat\n2. a dog\n", "p.txt")[0]
    {1: {'prompt': 'a cat'}, 2: {'prompt': 'a dog'}}
    >>> texts_in("b.mp4 | a cat --seed 4\n", "p.txt")
    ({1: {'prompt': 'a cat', 'video': 'b.mp4'}}, ['the options behind them'])
    >>> texts_in("3 cats\n2 dogs\n", "p.txt")[0]
    {1: {'prompt': '3 cats'}, 2: {'prompt': '2 dogs'}}
"""

from __future__ import annotations

import io
import re
import unicodedata
from collections.abc import Callable, Sequence
from functools import partial
from itertools import accumulate, groupby, pairwise
from typing import Any

from bench.errors import ConfigError
from bench.inputs.tables.file_formats import PADDING_CHARS

GROUP_END = "###"
"""A line between the prompts of one video and those of the next."""

SIGNS = ("\t", "@@", "||", "|")
"""Signs that part a text from what belongs to it, where every line has equally many."""

QUOTES = ('""', "“”", "„“", "«»", "「」", "''", "``", "{}")

NARROWEST = 30
"""Characters of the longest line of a text that is wrapped."""

FIRST_YEAR = 1000
"""From here on a number before a text may be the year of which it tells."""

Lines = dict[int, str]
"""Texts by the number of their line."""

Found = dict[str, list[str]]
"""Cells of all lines by column, of which `prompt` is what is left of them; empty where a mark is not there."""

_pattern = partial(re.compile, flags=re.DOTALL | re.IGNORECASE)

_ASIDES = {
    "comments": _pattern(r"#+\s*[^\W\d].*|//.*|;.*"),
    "titles": _pattern(r"\[[^\[\]]*\]|(?:.*\s)?\**(?:prompts|captions|texts)\**:\**"),
    "negative prompts": _pattern(r"negative(?:[ _]prompts?)?\s*[:=].*"),
    "settings": _pattern(r"steps: \d+,.*"),
}
"""Lines that are no prompts, if others are."""

_INSIDE = re.compile(r"[a-z(]")
"""Matches the start of a line that continues a sentence."""

_FOLLOWING = re.compile(r"(?:It|Its|He|She|They|His|Her|Their|Then|The (?:camera|scene|shot|background|light))\b")
"""Matches the first words of a sentence that continues a paragraph."""

_FILE = _pattern(r"\S.*\.(?:[a-z]\w|3g)\w{0,3}")
"""The name of a file, which a sentence is not, nor a model such as Wan-1.3B."""

_NAME = re.compile(r"(?=\S*\d|\S*\.\w{2,5}\Z)\S+")
"""A file, an id or a number."""

_NAMED = (
    _pattern(r"""["']?([^\s,;:|"']+(\.[a-z]\w{1,4}))["']?\s*[\s,;:|]\s*(\S.*)"""),
    _pattern(r"""["']?(([a-z]{2,}[-_]?)\d{3,})["']?\s*[\s,;:|]\s*(\S.*)"""),
)
"""A file, or a name with a long number, before its text."""

_NUMBERED = _pattern(
    r"(?:(/?[^\W\d_]{1,12})\s*)?[\[(#]?([①-⑳]|\d+)"
    r"([)\]、．：）|]+\s*|[.):\],]+(?!\d)\s*|\s+[-–—]\s+|\t\s*|(?<=[①-⑳])\s*|(?<=\d\d\d)[\s_]+)(\S.*)"
)
"""A word, a number, a sign and the text: `Prompt 1: a cat`, `1) a cat`, `001 a cat`; `3 cats` is a text."""

_MOMENT = _pattern(
    r"[\[(]?(?:(\d{1,2}):)?(\d{1,4}(?:\.\d+)?)\s*(s|sec|seconds)?"
    r"(?:\s*[-–—]\s*(?:\d{1,2}:)?\d{1,4}(?:\.\d+)?\s*(s|sec|seconds)?)?[\])]?\s*[:|–—-]?\s+(\S.*)"
)
"""Minutes, seconds, their unit, the unit of an end, and the text: `[0-5s] rain`, `00:05 sun`."""

_DASHED = r"[^\w\s\"'“„«「`({\[<@#/\\]{1,2}\s+(\S.*)"

_OPTIONS = re.compile(r"(?i:\A(?:.*?\s)?--prompt[\s=]+)|(?:\s--[a-z][\w-]*(?:[\s=].*)?|\s*\{\s*\".*\})\Z", re.DOTALL)
"""A command before a text, and settings behind it such as `--seed 4` or `{"seed": 4}`."""


def parse_prompt_lines(text: str, name: str) -> tuple[dict[int, dict[str, str]], list[str]]:
    """Returns what each line of a file says, by column, and what was left out, a few words each.

    Beside its `prompt` a line may have the `video` that it names, an `id`, a moment `at` which it begins, or the
    `group` of lines that are of one video.

    Raises:
        ConfigError: what belongs to a text cannot be known; `name` is what the message calls the file.
    """
    typed = {number: line.strip(PADDING_CHARS) for number, line in enumerate(io.StringIO(text, newline=None), start=1)}
    paragraphs = _joined_paragraphs(typed, name)
    lines, said = _without_asides(paragraphs or {number: line for number, line in typed.items() if line}, name)
    said += ["the line breaks in paragraphs"] if paragraphs else []
    groups = dict(zip(lines, accumulate(int(line == GROUP_END) for line in lines.values()), strict=True))
    numbers = [number for number, line in lines.items() if line != GROUP_END]
    if not numbers:
        return {}, []
    found = {"prompt": [lines[number] for number in numbers]}
    if any(groups.values()):
        found["group"] = [str(groups[number]) for number in numbers]
    found |= _by_file(found["prompt"])
    found |= _by_sign(found["prompt"], f"{name}, line {numbers[0]}")
    for kind, mark in _MARKS:
        if "at" not in found and (taken := mark(found["prompt"])):  # behind a time all is text
            found |= taken
            said.append(kind)
    if "at" not in found and (odd := _unmarked(found["prompt"])):
        raise ConfigError(
            f"{name}, line {numbers[odd[0]]}: does not begin as most lines do: write each text on one line, and # "
            "before titles"
        )
    return {n: {column: cells[i] for column, cells in found.items() if cells[i]} for i, n in enumerate(numbers)}, said


def _joined_paragraphs(lines: Lines, name: str) -> Lines:
    """Returns one text for each paragraph that an editor has wrapped; nothing for a list with a prompt a line.

    In such paragraphs lines go on inside a sentence, and each is so full that the next word had no room.

    Raises:
        ConfigError: lines seem to go on with the text above them, and it is not clear where a prompt ends.
    """

    def are_full(numbers: Sequence[int]) -> bool:
        width = max(len(lines[n - 1]) for n in numbers)
        return width >= NARROWEST and all(len(f"{lines[n - 1]} {lines[n].split()[0]}") > width for n in numbers)

    parts = [[*part] for filled, part in groupby(lines, lambda number: bool(lines[number])) if filled]
    if any(_INSIDE.match(lines[part[0]]) for part in parts):  # prompts without capitals
        return {}
    later = [number for part in parts for number in part[1:]]
    unended = [number for number in later if lines[number - 1].rstrip("\"'”)")[-1:] not in ".!?"]
    inside = [number for number in unended if _INSIDE.match(lines[number])]
    if inside and len(parts) > 1 and are_full(later):
        return {part[0]: " ".join(lines[number] for number in part) for part in parts}
    following = [next((number for number in part if _FOLLOWING.match(lines[number])), 0) for part in parts]
    wrapped = 1 < len(inside) == len(unended) < len(later) and are_full(inside)
    if wrapped or (len(parts) > 1 and {*following} <= {*later}):
        raise ConfigError(
            f"{name}, line {(inside if wrapped else following)[0]}: seems to go on with the text above it: write each "
            "prompt on one line; if each line is one, leave out the empty lines"
        )
    return {}


def _without_asides(lines: Lines, name: str) -> tuple[Lines, list[str]]:
    """Returns lines without those that are no texts, and what those are."""
    kinds = {n: kind for kind, aside in _ASIDES.items() for n, line in lines.items() if aside.fullmatch(line)}
    kept = [(n, line) for n, line in lines.items() if n not in kinds]
    rules = [i for i, (_, line) in enumerate(kept) if not re.search(r"\w", line) and line != GROUP_END]
    if len(rules) == len(kept):
        return lines, []
    if rules and any(after - before > 2 for before, after in pairwise([-1, *rules, len(kept)])):
        number, rule = kept[rules[0]]
        raise ConfigError(
            f"{name}, line {number}: {rule[:9]} parts groups of lines: write {GROUP_END} there if each group is of one "
            "video, or leave it out if each line is"
        )
    kinds |= {kept[i][0]: "the rules between them" for i in rules}
    (number, first), *others = [(n, line) for n, line in kept if n not in kinds]
    if _are_listed([line for _, line in others]) and not (_NUMBERED.fullmatch(first) or _inner(_DASHED, [first])):
        kinds[number] = "the title"
    return {n: line for n, line in kept if n not in kinds}, [*dict.fromkeys(kinds.values())]


def _are_listed(texts: Sequence[str]) -> bool:
    return len(texts) > 1 and bool(_by_number(texts) or _inner(_DASHED, texts))


def _unmarked(texts: Sequence[str]) -> list[int]:
    """Returns the places of texts without the number or dash that most have: titles, or a text that goes on."""
    for mark in (_NUMBERED, _pattern(_DASHED)):
        marked = [*filter(mark.fullmatch, texts)]
        if len(marked) > len(texts) / 2 and _are_listed(marked):
            return [place for place, text in enumerate(texts) if not mark.fullmatch(text)]
    return []


# -- what belongs to texts ---------------------------------------------------------------------------------------------


def is_file_name(name: Any) -> bool:
    """Returns whether a value is the name of a file."""
    return isinstance(name, str) and _FILE.fullmatch(name) is not None


def infer_header(rows: Sequence[Sequence[str]], of_videos: bool = False) -> list[str]:
    """Returns names for the columns of a table without a head, by what they hold; nothing if that is unclear.

    Each row must have a text or, in a table `of_videos`, a video.

    Example:
        >>> head_by_content([["7", "a cat", "x.mp4"], ["9", "a dog", "y.mp4"]])
        ['id', 'prompt', 'video']
    """
    if len({*map(len, rows)}) != 1:
        return []
    columns = [*zip(*rows, strict=True)]
    named = [place for place, cells in enumerate(columns) if all(map(_NAME.fullmatch, cells))]
    texts = [place for place, cells in enumerate(columns) if place not in named and any(cells)]
    videos = [place for place in named if not all(map(str.isdecimal, columns[place]))]
    files = [{*map(is_file_name, columns[place])} for place in videos]
    sure = bool(files) and len(files[0]) == 1 and files.count({True}) < 2
    if len(texts) > 1 or not (sure if of_videos else texts and named):  # a first text alone may be a head
        return []
    titles = {0: "id"} if 0 in named else {}
    titles |= dict.fromkeys(videos[:1], "path" if of_videos else "video") | dict.fromkeys(texts, "prompt")
    return [titles.get(place, f"column {place + 1}") for place in range(len(columns))]


def _matches(pattern: re.Pattern[str], texts: Sequence[str]) -> list[re.Match[str]]:
    """Returns the match of every text; nothing if one has none."""
    found = [match for text in texts if (match := pattern.fullmatch(text))]
    return found if len(found) == len(texts) else []


def _by_file(texts: Sequence[str]) -> Found:
    """Returns the video before every text, if all have one of one kind."""
    for parts in (_matches(named, texts) for named in _NAMED):
        if len({part[1] for part in parts}) == len(texts) and len({part[2].lower() for part in parts}) == 1:
            return {"prompt": [part[3] for part in parts], "video": [part[1] for part in parts]}
    return {}


def _by_sign(texts: Sequence[str], where: str) -> Found:
    """Returns the parts of texts that all have equally many of one of the `SIGNS`."""
    sign = next((sign for sign in SIGNS if len(texts) > 1 and all(sign in text for text in texts)), "")
    rows = [[cell.strip(PADDING_CHARS) for cell in text.split(sign)] for text in texts] if sign else []
    if len({*map(len, rows)}) != 1:
        return {}
    if not (head := infer_header(rows)):
        raise ConfigError(
            f"{where}: several texts with {sign.strip() or 'a tab'} between them: write their names in a line above, "
            "such as prompt|note; or `prompt` alone if all is one text"
        )
    return {title: cells for title, *cells in zip(head, *rows, strict=True) if title in ("id", "prompt", "video")}


# -- marks around texts ------------------------------------------------------------------------------------------------


def _by_time(texts: Sequence[str]) -> Found:
    """Returns the times before all texts, from 0 on for each video, whose number is their id."""
    parts = _matches(_MOMENT, texts)
    times = [60 * int(part[1] or 0) + float(part[2]) for part in parts]
    falls = any(0 < after <= before for before, after in pairwise(times))
    if times[:1] != [0] or not any(times) or falls or not all(any(part.group(1, 3, 4)) for part in parts):
        return {}
    videos = [str(number) for number in accumulate(int(time == 0) for time in times)]
    return {"prompt": [part[5] for part in parts], "at": [f"{time:g}s" for time in times], "id": videos}


def _by_number(texts: Sequence[str]) -> Found:
    """Returns texts without the numbers that count them, from the first again in a new part; or with these as ids."""
    parts = _matches(_NUMBERED, texts)
    if len(parts) < 2 or len({part[1] for part in parts}) > 1:
        return {}
    numbers = [int(unicodedata.numeric(part[2])) if len(part[2]) == 1 else int(part[2]) for part in parts]
    counted = all(number == last + 1 or number == numbers[0] <= 1 for last, number in pairwise(numbers))
    if counted and numbers[0] < FIRST_YEAR:
        return {"prompt": [part[4] for part in parts]}
    rising = all(before < after for before, after in pairwise(numbers))
    if rising and not parts[0][1] and all(part[3][0] in ".)]" for part in parts):  # a part of a numbered list
        return {"prompt": [part[4] for part in parts], "id": [part[2] for part in parts]}
    return {}


def _inner(pattern: str, texts: Sequence[str]) -> Found:
    """Returns the group of a pattern in every text."""
    parts = _matches(_pattern(pattern), texts)
    return {"prompt": [part[1] for part in parts]} if parts else {}


def _without_options(texts: Sequence[str]) -> Found:
    bare = [_OPTIONS.sub("", text) for text in texts]
    return {"prompt": bare} if bare != texts and all(bare) else {}


def _without_quotes(texts: Sequence[str]) -> Found:
    """Returns texts without the quotes around each, and commas behind them."""
    for opening, closing in map(tuple, QUOTES):
        inside = rf"(?:[^{opening}{closing}\\]|\\.|{closing}{closing}|(?<=\w){closing}(?=\w))+"
        if found := _inner(f"{opening}({inside}){closing}[,; ]*", texts):
            escaped = re.compile(rf"\\(.)|{closing}({closing})")
            return {"prompt": [escaped.sub(r"\1\2", text) for text in found["prompt"]]}
    return {}


def _without_ends(texts: Sequence[str]) -> Found:
    ends = {text[-1:] for text in texts[:-1]}
    return {"prompt": [text.rstrip(",; ") for text in texts]} if ends in ({","}, {";"}) else {}


_MARKS: Sequence[tuple[str, Callable[[Sequence[str]], Found]]] = (
    ("the times before them, at which they change", _by_time),
    ("the numbers before them", _by_number),
    ("the dashes before them", partial(_inner, _DASHED)),
    ("the titles before them", partial(_inner, r"\*\*[^*]+(?::\s*\*\*|\*\*\s*[:–—-])\s+(\S.*)")),
    ("the stars around them", partial(_inner, r"\*+([^*]+)\*+")),
    ("the word before them", partial(_inner, r"(?:/\w+\s+)?(?:prompt|caption|text)\s*[:=]\s*(\S.*)")),
    ("the options behind them", _without_options),
    ("the quotes around them", _without_quotes),
    ("the marks behind them", _without_ends),
)
"""Marks that may stand around all texts, from outside to inside, and the functions that take them away."""
