r"""Find the one prompt in a caption file, which may also hold a negative prompt and settings.

Numbering, bullets and titles separate the prompts of a list. In a caption they are part of the prompt, and stay.

Example:
    >>> parse_caption("Negative prompt: blur\nPrompt: a red\nfox").prompt
    'a red fox'
    >>> parse_caption("Prompt: a fox\nSeed: 41").settings
    ['Seed: 41']
"""

import re
from collections.abc import Sequence
from typing import NamedTuple

from bench.inputs.tables.sections import HEADING, NEGATIVE_PROMPT, SETTINGS, strip_sections
from bench.inputs.tables.text_prompts import (
    LABEL_PARSER,
    PROMPT_LABEL,
    PROMPT_PARSERS,
    TIME_HEADING,
    Lines,
    find_non_prompt_lines,
    number_lines,
)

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


class Caption(NamedTuple):
    """The content of a caption file.

    Attributes:
        prompt: the prompt, as a single line.
        removed: a phrase for each kind of text that was removed.
        settings: the lines that are part of `prompt`, but look like settings.
        unclear: the lines that were removed with a negative prompt or settings, but may belong to the prompt.
        resumed: the lines that continue `prompt` after a negative prompt or settings, but may belong to these.
    """

    prompt: str
    removed: Sequence[str] = ()
    settings: Sequence[str] = ()
    unclear: Sequence[str] = ()
    resumed: Sequence[str] = ()


def parse_caption(text: str) -> Caption:
    """Separate the prompt from the other text of a caption file."""
    body, sections = strip_sections(text)
    kept, caption = _select_prompt_lines(number_lines(body))
    prompt, markup = _strip_markup(kept)
    lines = number_lines(text).values()
    settings = []
    if any(_is_labeled(line) or NEGATIVE_PROMPT.fullmatch(line) for line in lines):
        settings = [line for line in lines if _is_setting(line) and line in prompt]
    return caption._replace(prompt=prompt, removed=[*sections, *caption.removed, *markup], settings=settings)


def _select_prompt_lines(all_lines: Lines) -> tuple[list[str], Caption]:
    """Return the lines of the prompt, and a caption that describes the removed and the doubtful lines."""
    lines = {number: line for number, line in all_lines.items() if line}
    kinds = find_non_prompt_lines(lines)
    has_other_text = len(kinds) < len(lines)
    first_label = next((number for number, line in lines.items() if _is_labeled(line)), 0)
    has_timed_start = any(map(_starts_at_zero, lines.values()))
    web_ui_end = min((number for number, line in lines.items() if _is_web_ui_settings(line)), default=0)
    kept: list[str] = []
    removed = []
    unclear = []
    resumed = []
    # Without a label, the text below a leading negative prompt is the prompt.
    knows_prompt_start = bool(first_label) and not lines[first_label].lower().startswith(("text", "caption"))
    is_interrupted = False
    previous = ""
    for number, line in lines.items():
        follows_empty_line = number - 1 not in lines
        is_continuation = previous.endswith((":", "=")) or (previous.endswith((",", "，")) and not follows_empty_line)
        # A web UI's negative prompt may have several paragraphs, and extends to its settings.
        starts_paragraph = follows_empty_line and not is_continuation and not web_ui_end
        is_prose = line[0].isalpha() and not _FIELD.fullmatch(line)
        is_next_segment = has_timed_start and TIME_HEADING.match(line) is not None
        resumes_prompt = number == first_label or is_next_segment or (starts_paragraph and is_prose)
        is_surely_negative = number < web_ui_end or (is_continuation and not _FIELD.fullmatch(line))
        if NEGATIVE_PROMPT.fullmatch(line) or _is_web_ui_settings(line):
            removed.append(kinds[number])
            is_interrupted = knows_prompt_start
        elif HEADING.fullmatch(line):
            removed.append("titles")
            is_interrupted = is_interrupted and not _is_labeled(line)
        elif _COMMENT.fullmatch(line) and has_other_text and not TIME_HEADING.match(line):
            removed.append("comments")
        elif not is_interrupted or resumes_prompt:
            if is_interrupted and not is_next_segment and not all(map(_is_setting, kept)):
                resumed.append(line)
            knows_prompt_start = knows_prompt_start or not _is_setting(line)
            is_interrupted = False
            kept.append(line)
        elif _is_setting(line):
            removed.append("settings")
        elif _is_labeled(line) or not is_surely_negative:
            unclear.append(line)
        previous = line
    return kept, Caption("", removed, unclear=unclear, resumed=resumed)


def _strip_markup(lines: Sequence[str]) -> tuple[str, list[str]]:
    """Join the lines of a prompt. Return it without its markup, and a phrase for each kind of markup."""
    prompt = " ".join(lines)
    if len(lines) > 1 and _may_be_visible_text(prompt):
        return prompt, []
    removed = []
    for description, parse in PROMPT_PARSERS if len(lines) == 1 else [LABEL_PARSER]:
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
