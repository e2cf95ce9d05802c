r"""Reads texts that stand one a line, without what people and programs write around them.

Example:
    >>> texts_in("1. a cat\n2. a dog\n", "p.txt")[0]
    [(1, {'prompt': 'a cat'}), (2, {'prompt': 'a dog'})]
    >>> texts_in("b.mp4 | a cat --seed 4\n", "p.txt")
    ([(1, {'prompt': 'a cat', 'video': 'b.mp4'})], 'without the options behind them')
    >>> [row["prompt"] for _, row in texts_in("3 cats\n2 dogs\n", "p.txt")[0]]
    ['3 cats', '2 dogs']
    >>> [(row["at"], row["prompt"]) for _, row in texts_in("[0-5s] rain\n[5-10s] sun\n", "p.txt")[0]]
    [('0s', 'rain'), ('5s', 'sun')]
"""

from __future__ import annotations

import io
import re
import unicodedata
from collections.abc import Sequence
from itertools import accumulate, groupby, pairwise
from typing import Any

from bench.config.messages import listed_words
from bench.errors import ConfigError
from bench.videos.files import BLANKS

GROUP_END = "###"
"""A line between the prompts of one video and those of the next."""

SIGNS = ("\t", "@@", "||", "|")
"""Signs that part a text from what belongs to it, where every line has equally many."""

NARROWEST = 30
"""Characters of the longest line of a text that is wrapped."""

FIRST_YEAR = 1000
"""From here on a number before a text may be the year of which it tells."""

Line = tuple[int, str]
"""A text with the number of its line."""

Found = dict[str, list[str]]
"""What lines say, by column; `prompt` is what is left of them."""


def _pattern(text: str) -> re.Pattern[str]:
    return re.compile(text, re.DOTALL | re.IGNORECASE)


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

_DASHED = _pattern(r"[^\w\s\"'“„«「`({\[<@#/\\]{1,2}\s+(\S.*)")

_AROUND = (
    ("the dashes before them", _DASHED),
    ("the titles before them", _pattern(r"\*\*[^*]+(?::\s*\*\*|\*\*\s*[:–—-])\s+(\S.*)")),
    ("the stars around them", _pattern(r"\*+([^*]+)\*+")),
    ("the word before them", _pattern(r"(?:/\w+\s+)?(?:prompt|caption|text)\s*[:=]\s*(\S.*)")),
)
"""What may stand around every text; the group is the text."""

_COMMAND = _pattern(r"\A(?:.*?\s)?--prompt[\s=]+")
_OPTIONS = re.compile(r"(?:\s--[a-z][\w-]*(?:[\s=].*)?|\s*\{\s*\".*\})\Z", re.DOTALL)
"""Settings of a program behind a text, such as `--seed 4` or `{"seed": 4}`."""

QUOTES = (('"', '"'), ("“", "”"), ("„", "“"), ("«", "»"), ("「", "」"), ("'", "'"), ("`", "`"), ("{", "}"))


def texts_in(text: str, name: str) -> tuple[list[tuple[int, dict[str, str]]], str]:
    """Returns what each line of a file says, by column, and what was left out, a few words; nothing for most files.

    Beside its `prompt` a line may have the `video` that it names, an `id`, a moment `at` which it begins, or the
    `group` of lines that are of one video.

    Raises:
        ConfigError: what belongs to a text cannot be known; `name` is what the message calls the file.
    """
    typed = [(number, line.strip(BLANKS)) for number, line in enumerate(io.StringIO(text, newline=None), start=1)]
    paragraphs = _joined_paragraphs(typed, name)
    lines, said = _without_asides(paragraphs or [line for line in typed if line[1]], name)
    said += ["the line breaks in paragraphs"] if paragraphs else []
    if _is_title(lines):
        lines, said = lines[1:], [*said, "the title"]
    ends = [line == GROUP_END for _, line in lines]
    numbers = [number for number, line in lines if line != GROUP_END]
    found: Found = {"prompt": [line for _, line in lines if line != GROUP_END]}
    if any(ends):
        found["group"] = [str(group) for group, end in zip(accumulate(map(int, ends)), ends, strict=True) if not end]
    found |= _by_file(found["prompt"])
    found |= _by_sign(found["prompt"], f"{name}, line {numbers[0] if numbers else 1}")
    if timed := _by_time(found["prompt"]):
        found, said = found | timed, ["the times before them, at which they change"]
    else:
        said += _strip_marks(found, numbers, name)
    rows = [(n, {column: cells[i] for column, cells in found.items() if cells[i]}) for i, n in enumerate(numbers)]
    return rows, f"without {listed_words(said)}" if said else ""


def _joined_paragraphs(lines: Sequence[Line], name: str) -> list[Line]:
    """Returns one text for each paragraph that an editor has wrapped; nothing for a list with a prompt a line.

    In such paragraphs lines go on inside a sentence, and each is so full that the next word had no room.

    Raises:
        ConfigError: lines seem to go on with the text above them, and it is not clear where a prompt ends.
    """
    parts = [[*part] for filled, part in groupby(lines, lambda line: bool(line[1])) if filled]
    if any(_INSIDE.match(part[0][1]) for part in parts):  # prompts without capitals
        return []
    pairs = [pair for part in parts for pair in pairwise(part)]
    unended = [(above, below) for above, below in pairs if above[1].rstrip("\"'”)")[-1:] not in ".!?"]
    inside = [(above, below) for above, below in unended if _INSIDE.match(below[1])]
    if inside and len(parts) > 1 and _are_full(pairs):
        return [(part[0][0], " ".join(text for _, text in part)) for part in parts]
    following = [[line for line in part if _FOLLOWING.match(line[1])] for part in parts]
    if 1 < len(inside) == len(unended) < len(pairs) and _are_full(inside):
        number, _ = inside[0][1]
    elif len(parts) > 1 and all(own and own[0] != part[0] for own, part in zip(following, parts, strict=True)):
        number, _ = following[0][0]
    else:
        return []
    raise ConfigError(
        f"{name}, line {number}: seems to go on with the text above it: write each prompt on one line; if each line "
        "is one, leave out the empty lines"
    )


def _are_full(pairs: Sequence[tuple[Line, Line]]) -> bool:
    """Returns whether lines are as long as they can be: the first word of the one below had no room."""
    width = max(len(above) for (_, above), _ in pairs)
    return width >= NARROWEST and all(len(f"{above} {below.split()[0]}") > width for (_, above), (_, below) in pairs)


def _is_title(lines: Sequence[Line]) -> bool:
    """Returns whether the first line alone has no number or dash before it."""
    first, *others = [text for _, text in lines] or [""]
    listed = _by_number(others) or (len(others) > 1 and all(map(_DASHED.fullmatch, others)))
    return bool(listed) and not (_NUMBERED.fullmatch(first) or _DASHED.fullmatch(first))


def _without_asides(lines: list[Line], name: str) -> tuple[list[Line], list[str]]:
    """Returns lines without those that are no texts, and what those are."""
    kinds = [next((kind for kind, aside in _ASIDES.items() if aside.fullmatch(line)), "") for _, line in lines]
    kept = [line for line, kind in zip(lines, kinds, strict=True) if not kind]
    if not kept:
        return lines, []
    left_out = [kind for kind in _ASIDES if kind in kinds]
    rules = [i for i, (_, line) in enumerate(kept) if not re.search(r"\w", line) and line != GROUP_END]
    if not rules or len(rules) == len(kept):
        return kept, left_out
    if any(after - before > 2 for before, after in pairwise([-1, *rules, len(kept)])):
        number, rule = kept[rules[0]]
        raise ConfigError(
            f"{name}, line {number}: {rule[:9]} parts groups of lines: write {GROUP_END} there if each group is of one "
            "video, or leave it out if each line is"
        )
    return [line for i, line in enumerate(kept) if i not in rules], [*left_out, "the rules between them"]


# -- what belongs to texts ---------------------------------------------------------------------------------------------


def is_file(name: Any) -> bool:
    """Returns whether a value is the name of a file."""
    return isinstance(name, str) and _FILE.fullmatch(name) is not None


def head_by_content(rows: Sequence[Sequence[str]], of_videos: bool = False) -> list[str]:
    """Returns names for the columns of a table without a head, by what they hold; nothing if that is unclear.

    Args:
        rows: all of them.
        of_videos: whether each must have a video; else each must have a text.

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
    files = [{*map(is_file, columns[place])} for place in videos]
    sure = bool(files) and len(files[0]) == 1 and files.count({True}) < 2
    if len(texts) > 1 or not (sure if of_videos else texts and named):  # a first text alone may be a head
        return []
    titles = {0: "id"} if 0 in named else {}
    titles |= dict.fromkeys(videos[:1], "path" if of_videos else "video") | dict.fromkeys(texts, "prompt")
    return [titles.get(place, f"column {place + 1}") for place in range(len(columns))]


def _by_file(texts: list[str]) -> Found:
    """Returns the video before every text, if all have one of one kind."""
    for named in _NAMED:
        parts = [part for text in texts if (part := named.fullmatch(text))]
        if texts and len({part[1] for part in parts}) == len(texts) and len({part[2].lower() for part in parts}) == 1:
            return {"prompt": [part[3] for part in parts], "video": [part[1] for part in parts]}
    return {}


def _by_sign(texts: list[str], where: str) -> Found:
    """Returns the parts of texts that all have equally many of one of the `SIGNS`."""
    sign = next((sign for sign in SIGNS if len(texts) > 1 and all(sign in text for text in texts)), "")
    rows = [[cell.strip(BLANKS) for cell in text.split(sign)] for text in texts] if sign else []
    if len({*map(len, rows)}) != 1:
        return {}
    head = head_by_content(rows)
    if not head:
        raise ConfigError(
            f"{where}: several texts with {sign.strip() or 'a tab'} between them: write their names in a line above, "
            "such as prompt|note; or `prompt` alone if all is one text"
        )
    columns = zip(head, zip(*rows, strict=True), strict=True)
    return {title: [*cells] for title, cells in columns if title in ("id", "prompt", "video")}


def _by_time(texts: list[str]) -> Found:
    """Returns the times before all texts, from 0 on for each video, whose number is their id."""
    parts = [part for text in texts if (part := _MOMENT.fullmatch(text)) and (part[1] or part[3] or part[4])]
    times = [60 * int(part[1] or 0) + float(part[2]) for part in parts]
    begins = [time == 0 for time in times]
    falls = any(after and after <= before for before, after in pairwise(times))
    if len(parts) < max(len(texts), 2) or not begins[0] or all(begins) or falls:
        return {}
    videos = [str(number) for number in accumulate(map(int, begins))]
    return {"prompt": [part[5] for part in parts], "at": [f"{time:g}s" for time in times], "id": videos}


# -- what stands around texts ------------------------------------------------------------------------------------------


def _strip_marks(found: Found, numbers: Sequence[int], name: str) -> list[str]:
    """Takes away what stands around all texts, from outside to inside, and returns what that was.

    Raises:
        ConfigError: most texts have a number or a dash, and others do not: titles, or a text that goes on.
    """
    said = []
    if numbered := _by_number(found["prompt"]):
        found |= numbered
        said.append("the numbers before them")
    for kind, mark in _AROUND:
        parts = [mark.fullmatch(text) for text in found["prompt"]]
        if parts and all(parts):
            found["prompt"] = [part[1] for part in parts if part]
            said.append(kind)
    for kind, without in (
        ("the options behind them", _without_options),
        ("the quotes around them", _without_quotes),
        ("the marks behind them", _without_ends),
    ):
        if bare := without(found["prompt"]):
            found["prompt"] = bare
            said.append(kind)
    for mark in (_NUMBERED, _DASHED):
        marked = [mark.fullmatch(text) is not None for text in found["prompt"]]
        with_mark = [text for text, has in zip(found["prompt"], marked, strict=True) if has]
        if len(with_mark) > len(marked) / 2 and not all(marked) and (mark is _DASHED or _by_number(with_mark)):
            raise ConfigError(
                f"{name}, line {numbers[marked.index(False)]}: does not begin as most lines do: write each text on one "
                "line, and # before titles"
            )
    return said


def _by_number(texts: Sequence[str]) -> Found:
    """Returns texts without the numbers that count them, from the first again in a new part; or with these as ids."""
    parts = [part for text in texts if (part := _NUMBERED.fullmatch(text))]
    if len(parts) < max(len(texts), 2) or len({part[1] for part in parts}) > 1:
        return {}
    numbers = [int(unicodedata.numeric(part[2])) if len(part[2]) == 1 else int(part[2]) for part in parts]
    counted = all(number == last + 1 or number == numbers[0] <= 1 for last, number in pairwise(numbers))
    if counted and numbers[0] < FIRST_YEAR:
        return {"prompt": [part[4] for part in parts]}
    rising = all(before < after for before, after in pairwise(numbers))
    if rising and not parts[0][1] and all(part[3][0] in ".)]" for part in parts):  # a part of a numbered list
        return {"prompt": [part[4] for part in parts], "id": [part[2] for part in parts]}
    return {}


def _without_options(texts: Sequence[str]) -> list[str]:
    bare = [_OPTIONS.sub("", _COMMAND.sub("", text)) for text in texts]
    return bare if bare != [*texts] and all(bare) else []


def _without_quotes(texts: Sequence[str]) -> list[str]:
    """Returns texts without the quotes around each, and commas behind them; nothing if one has none."""
    ends = [text.rstrip(",; ") for text in texts]
    for opening, closing in QUOTES:
        own = rf"(?:[^{opening}{closing}\\]|\\.|{closing}{closing}|(?<=\w){closing}(?=\w))+"
        if all(re.fullmatch(f"{opening}{own}{closing}", text, re.DOTALL) for text in ends):
            return [re.sub(rf"\\(.)|{closing}{closing}", lambda found: found[1] or found[0][0], t[1:-1]) for t in ends]
    return []


def _without_ends(texts: Sequence[str]) -> list[str]:
    signs = {text[-1] for text in texts[:-1]}
    return [text.rstrip(",; ") for text in texts] if len(signs) == 1 and signs <= {",", ";"} else []
