r"""Find the prompts in the text that a generator saves with a video, such as the sections of Cosmos.

Only the text under `[Prompt]` is used, not `[Negative Prompt]` or `[Refined Prompt]`.

Example:
    >>> strip_sections("[Prompt]\na red\nfox\n[Negative Prompt]\nblurry")
    ('\na red fox\n\n\n', ['titles', 'negative prompts'])
"""

import re

from bench.inputs.tables.comments import is_comment
from bench.inputs.tables.file_formats import PADDING_CHARS

NEGATIVE_PROMPT = re.compile(r"negative(?:[ _]prompts?)?\s*[:=].*", re.IGNORECASE)
"""The line of a web UI that starts the negative prompt: `Negative prompt: blur`."""

SETTINGS = re.compile(r"steps: \d+,.*", re.IGNORECASE)
"""The line of a web UI that follows the prompts: `Steps: 20, Seed: 4`."""

HEADING = re.compile(
    r"\[(?:positive[ _]|(?P<unused>negative|refined)[ _])?prompt(?: for chunk \d+)?\]:?", re.IGNORECASE
)
"""The start of a section: `[Prompt]`, `[Negative Prompt]`, `[Refined Prompt for chunk 0]`."""


def strip_sections(text: str) -> tuple[str, list[str]]:
    """Return a text with one line per `[Prompt]` section and no other sections, and a phrase for each removed kind.

    Removed lines become empty, so that errors give the right line numbers.
    """
    lines = [line.strip(PADDING_CHARS) for line in re.split(r"\r\n?|\n", text)]
    headings = {index: match for index, line in enumerate(lines) if (match := HEADING.fullmatch(line))}
    if len(headings) < 2 and not any("negative" in heading[0].lower() for heading in headings.values()):
        return text, []  # A lone `[Prompt]` or `[Refined Prompt]` may be the title of a list.
    removed = ["titles"]
    ends = [*list(headings)[1:], len(lines)]
    for (start, heading), end in zip(headings.items(), ends, strict=True):
        body = [line for line in lines[start + 1 : end] if line]
        lines[start:end] = [""] * (end - start)
        if heading["unused"]:
            removed.append(f"{heading['unused'].lower()} prompts")
        elif body:
            lines[start + 1] = " ".join([line for line in body if not is_comment(line)] or body)
    return "\n".join(lines), list(dict.fromkeys(removed))


def find_negative_prompts(lines: dict[int, str]) -> list[int]:
    """Return the numbers of all lines of the negative prompts that stand between a prompt and a web UI's settings."""
    found: list[int] = []
    pending: list[int] = []
    for number, line in lines.items():
        if number - 1 not in lines:  # After an empty line, the next prompt may begin.
            pending = []
        elif NEGATIVE_PROMPT.fullmatch(line):
            pending = [number]
        elif SETTINGS.fullmatch(line):
            found += pending
            pending = []
        elif pending:
            pending.append(number)
    return found
