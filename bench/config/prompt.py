"""Prompts and named prompt sets.

We cannot redistribute the 50 prompts of the StreamingT2V paper, so that list is recognized by its fingerprint.

Example:
    >>> Prompt("p001", "a red ball").text_hash == Prompt("p007", "a red ball").text_hash
    True
"""

import hashlib
import unicodedata
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import cycle, islice

from bench._system.console import normalize_nfc
from generators.api import TextChange
from metrics.api import PromptSchedule, StyledPrompt


@dataclass(frozen=True)
class Prompt:
    """The prompt of a video, which may change over time.

    Attributes:
        id: A short name that is unique in its set. Tables and contact sheets show it.
        text: The prompt at the start of the video.
        tags: Categories, such as "camera" or "two objects".
        changes: The later prompts, ordered by their first frame.
        score_prompt: The prompt to score against, if it differs from the one that generated the video. If the
            prompt changes, bars may separate one text per segment.
        style: The phrase in the prompt that names its style, such as "oil painting"; empty for none.
        cuts: The frames in `switch_frames` at which the prompt asks for a cut.
        exact_switches: The frame at which each of `changes` takes effect, or () if that is its `at`. Read it through
            `switch_frames`. Neither this field nor `cuts` is part of a key or affects pairing.
        nominal_starts: The frames at which the list schedules `changes`, or () if that is their `at`. Generators round
            these times in different ways, so their videos are paired by the nominal ones. A last change that the
            generator adds on its own has no entry, and does not affect pairing.
    """

    id: str
    text: str
    tags: tuple[str, ...] = ()
    changes: tuple[TextChange, ...] = ()
    score_prompt: str = ""
    style: str = ""
    cuts: tuple[int, ...] = ()
    exact_switches: tuple[int, ...] = ()
    nominal_starts: tuple[int, ...] = ()

    @property
    def switch_frames(self) -> tuple[int, ...]:
        """The frame at which each later prompt takes effect; see `metrics.api.PromptSchedule`."""
        return self.exact_switches or tuple(change.at for change in self.changes)

    @property
    def texts(self) -> tuple[str, ...]:
        """The initial prompt, followed by all later ones."""
        return (self.text, *(change.text for change in self.changes))

    @property
    def text_hash(self) -> str:
        """The first 16 hex digits of the SHA-256 of the normalized scoring prompt. It does not depend on `id`.

        Models often extend a benchmark's prompts in their own ways. Their videos are paired by the shared original.
        """
        if not self.changes:
            return _hash_prompt(self.score_prompt or self.text)
        first, *later = self._scored_texts
        starts = self.nominal_starts or [change.at for change in self.changes]
        return _hash_prompt(first, tuple(map(TextChange, starts, later, strict=False)))

    @property
    def identity(self) -> str | list[object]:
        """The prompt's part of the cache key: the text, followed by any changes with their first frames."""
        return [self.text, *([change.at, change.text] for change in self.changes)] if self.changes else self.text

    @property
    def scored_text(self) -> str:
        """The prompt that metrics receive: a string that also carries the changes or the style."""
        if self.style:
            return StyledPrompt(self.score_prompt or self.text, self.style)
        if not self.changes:
            return self.score_prompt or self.text
        first, *later = self._scored_texts
        changes = tuple((change.at, text) for change, text in zip(self.changes, later, strict=False))
        return PromptSchedule(first, changes, self.cuts, self.switch_frames)

    @property
    def _scored_texts(self) -> tuple[str, ...]:
        """The text that each segment is scored against, or one text for the whole video."""
        if not self.score_prompt:
            return self.texts
        texts = split_score_prompt(self.score_prompt)
        if len(texts) < 2:
            return (self.score_prompt,)
        return tuple(islice(cycle(texts), len(self.texts)))  # A generator may return to the start of its list.


def split_score_prompt(text: str) -> tuple[str, ...]:
    """Return the texts in the scoring prompt of a schedule: one for the whole video, or one per segment.

    Example:
        >>> split_score_prompt("rain | sun")
        ('rain', 'sun')
    """
    return tuple(part.strip() for part in text.split("|") if part.strip())


@lru_cache(maxsize=100_000)  # All models and seeds share the same prompts.
def _hash_prompt(text: str, changes: tuple[TextChange, ...] = ()) -> str:
    later = "".join(f"\n{change.at}\n{normalize_prompt(change.text)}" for change in changes)
    return hashlib.sha256((normalize_prompt(text) + later).encode()).hexdigest()[:16]


def normalize_prompt(text: str) -> str:
    r"""Normalize a prompt for comparisons: apply Unicode NFC and collapse whitespace to single spaces.

    Example:
        >>> normalize_prompt("a  red\u00a0ball\n")
        'a red ball'
    """
    return " ".join(normalize_nfc(text).split())


def serialize_prompt(text: str) -> str:
    r"""Format a scoring prompt as records store it. Each change, or the style, gets its own line.

    Example:
        >>> serialize_prompt(PromptSchedule("rain", ((240, "sun"),)))
        'rain\n[240] sun'
    """
    if isinstance(text, StyledPrompt):
        return f"{text}\n[style] {text.style}"
    changes = text.changes if isinstance(text, PromptSchedule) else ()
    return "\n".join([str(text), *(f"[{at}] {later}" for at, later in changes)])


def serialize_switches(text: str) -> str:
    """Format the switch frames of a scoring prompt as records store them. `#` marks a requested cut.

    Example:
        >>> serialize_switches(PromptSchedule("rain", ((80, "sun"), (160, "snow")), cuts=[160]))
        '80 160#'
    """
    if not isinstance(text, PromptSchedule):
        return ""
    return " ".join(f"{frame}#" if frame in text.cuts else str(frame) for frame in text.switch_frames)


DIMENSION_PREFIX = "dimension:"
"""The prefix of a tag that assigns a prompt to a VBench dimension."""


PAPER_LABEL = "paper-50 (StreamingT2V, appendix A.5)"
"""The label of the prompt list behind Table 1 of the StreamingT2V paper."""


PAPER_SHA256 = "934dbe7b4beb7f84d1993eed7c28ea9998c272d3bc8a20fc78ca847169b7d56f"
"""`prompts_fingerprint` of the 50 prompts in appendix A.5. Source: arXiv:2403.14773, hashed as there."""


_STRAIGHT_QUOTES = str.maketrans({"‘": "'", "’": "'", "‚": "'", "‛": "'", "“": '"', "”": '"', "„": '"', "‟": '"'})


@dataclass(frozen=True)
class PromptSet:
    """A named list of prompts.

    Attributes:
        label: The name shown in tables: a built-in set's name, `PAPER_LABEL`, or the name of the user's file.
        prompts: At least one prompt, with unique ids, in the order of the file.
        extra: The list's further columns, by prompt id and then by name.
    """

    label: str
    prompts: tuple[Prompt, ...]
    extra: Mapping[str, Mapping[str, str]] = field(default_factory=dict, compare=False)


def prompts_fingerprint(texts: Iterable[str]) -> str:
    """Return the SHA-256 (hex) of a prompt list, ignoring spacing, quote style and empty lines, but not order.

    Each prompt gets Unicode NFKC, straight quotes and collapsed whitespace. The non-empty prompts are then joined with
    newlines and encoded as UTF-8.
    """
    lines = (" ".join(unicodedata.normalize("NFKC", text).translate(_STRAIGHT_QUOTES).split()) for text in texts)
    return hashlib.sha256("\n".join(line for line in lines if line).encode()).hexdigest()
