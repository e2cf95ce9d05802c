r"""Find the one prompt in a caption file, which may also hold a negative prompt and settings.

Numbering, bullets and titles separate the prompts of a list. In a caption they are part of the prompt, and stay.

A line such as `Negative prompt: blur` or `Steps: 20, Seed: 4` interrupts the prompt. The prompt resumes at the label
`Prompt:`, at the next time of a prompt that changes or, in a file without the `Steps:` line, at a new paragraph.
`Caption` lists the doubtful lines, which the warnings quote. A file without a prompt leaves its video without one.

Example:
    >>> parse_caption("Negative prompt: blur\nPrompt: a red\nfox").prompt
    'a red fox'
    >>> parse_caption("Prompt: a fox\nSeed: 41").doubts[0][0]
    'Seed: 41'
"""

import re
from collections.abc import Sequence
from enum import Enum, auto
from itertools import pairwise
from typing import NamedTuple

from bench.inputs.tables.text_prompts import (
    LABEL_PARSER,
    PROMPT_LABEL,
    PROMPT_PARSERS,
    TIME_HEADING,
    Lines,
    add_positive_label_parser,
    find_non_prompt_lines,
    number_lines,
)
from bench.inputs.tables.text_sections import HEADING, NEGATIVE_PROMPT, SETTINGS, strip_sections

_COMMENT = re.compile(r"(?:#+|//)(?:\s.*)?")
"""A comment: `# take 2`, but not a hashtag such as `#sunset`."""

_FIELD = re.compile(r"(?:[-*] )?(?P<name>[^\W\d][\w .()-]{0,40}?)\s*[:=]\s*(?P<value>.*)")
"""A line with a name and a value. It may be a setting, or a part of the prompt such as `Camera: static`."""

_SETTING_NAME = re.compile(
    r"seed|cfg|model|checkpoint|lora|vae|sampler|scheduler|solver|resolution|duration|device|dtype|output|\w+_\w+",
    re.IGNORECASE,
)

_SETTING_VALUE = re.compile(r"(?:-?\d[\d.:x×* -]*|true|false|none|null)(?:[,;](?:.*[:=].*)?)?", re.IGNORECASE)
"""A value that is not prose, and any further fields: `7.5`, `832x480`, `16, Shift: 5`."""

_PROSE = re.compile(r" [a-z]+ [a-z]")
"""Several lowercase words, as in `Model: a tall woman`."""

LOOKS_LIKE_SETTING = "looks like a setting, but is read as part of the prompt. Delete it, or pass a list as --prompts"
IS_NOT_USED = "is not used, because it follows a negative prompt or settings. If it is part of the prompt, move it up"
RESUMES = "follows a negative prompt or settings, but is read as part of the prompt. Move it above them, or delete it"


class Caption(NamedTuple):
    """The content of a caption file.

    Attributes:
        prompt: the prompt, as a single line.
        removed: a phrase for each kind of text that was removed.
        doubts: the lines that may be on the wrong side of the prompt, each with the rest of a sentence about it.
    """

    prompt: str
    removed: Sequence[str] = ()
    doubts: Sequence[tuple[str, str]] = ()


class LineKind(Enum):
    """The role of a line in a caption. `_select_prompt_lines` has an example of each."""

    INTERRUPTION = auto()
    PROMPT_TITLE = auto()
    OTHER_TITLE = auto()
    COMMENT = auto()
    SEGMENT = auto()
    PARAGRAPH = auto()
    SETTING = auto()
    CONTINUATION = auto()
    TEXT = auto()


class _Layout(NamedTuple):
    """The facts about a whole caption on which the kind of a line depends.

    Attributes:
        has_other_text: whether any line is more than a comment, a title, a negative prompt or settings.
        has_timed_start: whether a line starts with the time zero.
        first_label: the number of the first line with a label such as `Prompt:`, or 0.
        web_ui_end: the number of the first line with the settings of a web UI, or 0.
    """

    has_other_text: bool
    has_timed_start: bool
    first_label: int
    web_ui_end: int


def parse_caption(text: str) -> Caption:
    """Separate the prompt from the other text of a caption file."""
    body, sections = strip_sections(text)
    kept, caption = _select_prompt_lines(number_lines(body))
    prompt, markup = _strip_markup(kept, caption.removed)
    lines = number_lines(text).values()
    settings = []
    if any(_is_labeled(line) or NEGATIVE_PROMPT.fullmatch(line) for line in lines):
        settings = [(line, LOOKS_LIKE_SETTING) for line in lines if _is_setting(line) and line in prompt]
    return Caption(prompt, [*sections, *caption.removed, *markup], [*settings, *caption.doubts])


def _select_prompt_lines(all_lines: Lines) -> tuple[list[str], Caption]:
    """Return the lines of the prompt, and a caption that describes the removed and the doubtful lines.

    | Kind         | Example                                 | In the prompt | After an interruption           |
    |--------------|-----------------------------------------|---------------|---------------------------------|
    | INTERRUPTION | `Negative: blur`, `Steps: 20, Seed: 4`  | removed       | removed                         |
    | PROMPT_TITLE | `[Prompt]`                              | removed       | removed, and resumes the prompt |
    | OTHER_TITLE  | `[Negative Prompt]`                     | removed       | removed                         |
    | COMMENT      | `# take 2`                              | removed       | removed                         |
    | SEGMENT      | `5-10s: it jumps`, if a line has `0-5s` | kept          | resumes the prompt              |
    | PARAGRAPH    | The first label, or a new paragraph     | kept          | resumes it, with a doubt        |
    | SETTING      | `Seed: 41`                              | kept          | removed                         |
    | CONTINUATION | `noise`, below `Negative: blur,`        | kept          | removed silently                |
    | TEXT         | `noise`, below `Negative: blur`         | kept          | removed, with a doubt           |
    """
    lines = {number: line for number, line in all_lines.items() if line}
    non_prompt_lines = find_non_prompt_lines(lines)
    layout = _Layout(
        has_other_text=len(non_prompt_lines) < len(lines),
        has_timed_start=any(map(_starts_at_zero, lines.values())),
        first_label=next((number for number, line in lines.items() if _is_labeled(line)), 0),
        web_ui_end=next((number for number, line in lines.items() if _is_web_ui_settings(line)), 0),
    )
    kinds = {number: classify_line(number, previous, lines, layout) for previous, number in pairwise([0, *lines])}
    has_label = bool(layout.first_label) and not lines[layout.first_label].lower().startswith(("text", "caption"))

    kept: list[str] = []
    removed = []
    doubts = []
    has_prompt_text = False
    is_interrupted = False
    for number, kind in kinds.items():
        line = lines[number]
        if kind is LineKind.INTERRUPTION:
            removed.append(non_prompt_lines[number])
            # Without a label, the text below a leading negative prompt is the prompt.
            is_interrupted = has_label or has_prompt_text
        elif kind in (LineKind.PROMPT_TITLE, LineKind.OTHER_TITLE):
            removed.append("titles")
            is_interrupted = is_interrupted and kind is LineKind.OTHER_TITLE
        elif kind is LineKind.COMMENT:
            removed.append("comments")
        elif not is_interrupted or kind in (LineKind.SEGMENT, LineKind.PARAGRAPH):
            if is_interrupted and kind is LineKind.PARAGRAPH and has_prompt_text:
                doubts.append((line, RESUMES))
            has_prompt_text = has_prompt_text or not _is_setting(line)
            is_interrupted = False
            kept.append(line)
        elif kind is LineKind.SETTING:
            removed.append("settings")
        elif kind is LineKind.TEXT:
            doubts.append((line, IS_NOT_USED))
    return kept, Caption("", removed, doubts)


def classify_line(number: int, previous_number: int, lines: Lines, layout: _Layout) -> LineKind:
    """Return the kind of a line. `lines` has no empty lines, and `previous_number` is 0 for the first one."""
    line = lines[number]
    if NEGATIVE_PROMPT.fullmatch(line) or _is_web_ui_settings(line):
        return LineKind.INTERRUPTION
    if HEADING.fullmatch(line):
        return LineKind.PROMPT_TITLE if _is_labeled(line) else LineKind.OTHER_TITLE
    has_time = TIME_HEADING.match(line) is not None
    if _COMMENT.fullmatch(line) and layout.has_other_text and not has_time:
        return LineKind.COMMENT
    if has_time and layout.has_timed_start:
        return LineKind.SEGMENT

    previous = lines.get(previous_number, "")
    follows_empty_line = number - 1 not in lines
    continues_previous = previous.endswith((":", "=")) or (previous.endswith((",", "，")) and not follows_empty_line)
    is_field = _FIELD.fullmatch(line) is not None
    # A web UI's negative prompt may have several paragraphs, and extends to its settings.
    starts_paragraph = follows_empty_line and not continues_previous and not layout.web_ui_end
    if number == layout.first_label or (starts_paragraph and line[0].isalpha() and not is_field):
        return LineKind.PARAGRAPH
    if _is_setting(line):
        return LineKind.SETTING
    if not _is_labeled(line) and (number < layout.web_ui_end or (continues_previous and not is_field)):
        return LineKind.CONTINUATION
    return LineKind.TEXT


def _strip_markup(lines: Sequence[str], removed_kinds: Sequence[str]) -> tuple[str, list[str]]:
    """Join the lines of a prompt. Return it without its markup, and a phrase for each kind of markup."""
    prompt = " ".join(lines)
    if len(lines) > 1 and _may_be_visible_text(prompt):
        return prompt, []
    removed = []
    parsers = PROMPT_PARSERS if len(lines) == 1 else [LABEL_PARSER]
    for description, parse in add_positive_label_parser(parsers, removed_kinds):
        if parsed := parse([prompt]):
            (prompt,) = parsed["prompt"]
            removed.append(description)
    return prompt, removed


def _may_be_visible_text(line: str) -> bool:
    """Return whether a label may be a field of the prompt: `Text: SALE`, like `Camera: static`."""
    return line.lower().startswith("text")


def _is_labeled(line: str) -> bool:
    """Return whether a line starts the prompt with a label such as `Prompt:` or `[Prompt]`."""
    if heading := HEADING.fullmatch(line):
        return not heading["unused"]
    return PROMPT_LABEL.match(line) is not None


def _starts_at_zero(line: str) -> bool:
    """Return whether a line starts with a time such as `0-5s`, unlike `1980s`."""
    return TIME_HEADING.match(line) is not None and re.match(r"\W*0", line) is not None


def _is_setting(line: str) -> bool:
    if re.match(r"--[a-z]", line):
        return True
    field = _FIELD.fullmatch(line)
    if field is None or "prompt" in field["name"].lower() or _is_labeled(line):
        return False
    if _SETTING_VALUE.fullmatch(field["value"]):
        return True
    return bool(_SETTING_NAME.fullmatch(field["name"])) and not _PROSE.search(field["value"])


def _is_web_ui_settings(line: str) -> bool:
    return SETTINGS.fullmatch(line) is not None and line.count(":") > 1
