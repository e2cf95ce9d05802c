"""Prompts and named lists of them.

The list of 50 prompts that the StreamingT2V paper used is not ours to ship; it is recognised by its fingerprint.

Example:
    >>> Prompt("p001", "a red ball").text_hash == Prompt("p007", "a red ball").text_hash
    True
"""

from __future__ import annotations

import hashlib
import unicodedata
from collections.abc import Iterable
from dataclasses import dataclass
from functools import lru_cache

from bench._system.console import normalize_nfc
from generators.api import TextChange
from metrics.api import PromptSchedule, StyledPrompt


@dataclass(frozen=True)
class Prompt:
    """One text to make videos of.

    Attributes:
        id: short name, unique in its set; shown in tables and on contact sheets.
        text: what the video shows.
        tags: what the prompt exercises, such as "camera" or "two objects".
        changes: the texts that follow, by rising frame; `text` is the first one.
        score_prompt: text that scores the video, where it was made from another one; empty for the prompt itself.
        style: phrase of the text that names its style, such as "oil painting"; empty for none.
    """

    id: str
    text: str
    tags: tuple[str, ...] = ()
    changes: tuple[TextChange, ...] = ()
    score_prompt: str = ""
    style: str = ""

    @property
    def texts(self) -> tuple[str, ...]:
        """All texts, in their order; one if the prompt does not change."""
        return (self.text, *(change.text for change in self.changes))

    @property
    def text_hash(self) -> str:
        """16 hex digits of the SHA-256 of the text that scores, as `normalize_prompt`; the id does not enter.

        Systems extend the prompts of a benchmark each in its own way: their videos pair by the text that they share.
        """
        return _text_hash(self.score_prompt) if self.score_prompt else _text_hash(self.text, self.changes)

    @property
    def identity(self) -> str | list[object]:
        """Part of the cache key: the text, or the texts with their first frames."""
        return [self.text, *([change.at, change.text] for change in self.changes)] if self.changes else self.text

    @property
    def scored_text(self) -> str:
        """The text for metrics, changes or style included."""
        if self.style:
            return StyledPrompt(self.score_prompt or self.text, self.style)
        if self.score_prompt:
            return self.score_prompt
        changes = tuple((change.at, change.text) for change in self.changes)
        return PromptSchedule(self.text, changes) if changes else self.text


@lru_cache(maxsize=100_000)  # every row and seed has the same texts
def _text_hash(text: str, changes: tuple[TextChange, ...] = ()) -> str:
    later = "".join(f"\n{change.at}\n{normalize_prompt(change.text)}" for change in changes)
    return hashlib.sha256((normalize_prompt(text) + later).encode()).hexdigest()[:16]


def normalize_prompt(text: str) -> str:
    r"""Returns a text as it compares with others: composed letters (NFC), one blank for any white space.

    Example:
        >>> comparable("a  red\u00a0ball\n")
        'a red ball'
    """
    return " ".join(normalize_nfc(text).split())


def serialize_prompt(text: str) -> str:
    r"""Returns a text that scored a video as records keep it; later texts, and a style, stand on lines of their own.

    Example:
        >>> stored_text(ChangingText("rain", ((240, "sun"),)))
        'rain\n[240] sun'
    """
    if isinstance(text, StyledPrompt):
        return f"{text}\n[style] {text.style}"
    changes = text.changes if isinstance(text, PromptSchedule) else ()
    return "\n".join([str(text), *(f"[{at}] {later}" for at, later in changes)])


DIMENSION_PREFIX = "dimension:"
"""How a tag begins that names a dimension of VBench which the prompt is for."""


PAPER_LABEL = "paper-50 (StreamingT2V, appendix A.5)"
"""Label of the list of prompts behind the published Table 1."""


PAPER_SHA256 = "934dbe7b4beb7f84d1993eed7c28ea9998c272d3bc8a20fc78ca847169b7d56f"
"""`prompts_fingerprint` of the 50 prompts in appendix A.5. Source: arXiv:2403.14773, hashed as there."""


_STRAIGHT = str.maketrans({"‘": "'", "’": "'", "‚": "'", "‛": "'", "“": '"', "”": '"', "„": '"', "‟": '"'})


@dataclass(frozen=True)
class PromptSet:
    """A list of prompts and the name it goes by in tables.

    Attributes:
        label: packaged name, `PAPER_LABEL`, or the name of the user's file.
        prompts: at least one, with unique ids, in the order of the file.
    """

    label: str
    prompts: tuple[Prompt, ...]


def prompts_fingerprint(texts: Iterable[str]) -> str:
    """Returns the SHA-256 (hex) of a list of prompts; spacing, quote style and empty lines do not change it.

    Each text gets Unicode NFKC, straight quotes, white space collapsed to one blank, and is stripped; empty ones are
    dropped; the rest is joined with a newline and encoded as UTF-8. The order counts.
    """
    lines = (" ".join(unicodedata.normalize("NFKC", text).translate(_STRAIGHT).split()) for text in texts)
    return hashlib.sha256("\n".join(line for line in lines if line).encode()).hexdigest()
