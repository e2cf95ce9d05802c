"""Recognises the prompt lists of published benchmarks, which are not ours to ship.

`load_known_lists.json` has the `prompts_fingerprint` of each list and, where its texts could be read, a mark of every
prompt: the first digits of its own fingerprint. Marks show the first prompts of a list, and prompts in another order.

Example:
    >>> known_label([["a red ball"], ["a blue ball"]])
    ''
"""

from __future__ import annotations

import functools
import json
import textwrap
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from importlib import resources

from bench.config.prompt import PAPER_LABEL, PAPER_SHA256, prompts_fingerprint

SHORT_HASH_DIGITS = 6
"""Digits of a mark."""

MIN_PREFIX_PROMPTS = 4
"""Marks that show the beginning of a list; fewer prompts may have them by chance."""


@dataclass(frozen=True)
class KnownList:
    """A published list of prompts.

    Attributes:
        name: what tables call it.
        sha256: its `prompts_fingerprint`; prompts that change count with all their texts.
        first: the same of its first prompts, by their number, where papers use those.
        marks: of its prompts, each once; empty where only fingerprints are known.
    """

    name: str
    sha256: str
    first: Mapping[str, str]
    short_hashes: tuple[str, ...]

    def is_whole(self, sha256: str, found: Sequence[str]) -> bool:
        """Returns whether prompts with this fingerprint and these marks are all of the list."""
        return sha256 == self.sha256 or (self.short_hashes != () and {*found} == {*self.short_hashes})

    def begins_with(self, sha256: str, found: Sequence[str]) -> bool:
        """Returns whether prompts with this fingerprint and these marks are the first ones of the list."""
        by_mark = len(found) >= MIN_PREFIX_PROMPTS and {*found} == {*self.short_hashes[: len(found)]}
        return by_mark or sha256 in self.first.values()


def identify_known_list(videos: Iterable[Sequence[str]]) -> str:
    """Returns the name of the published list that these prompts are, such as "first 16 of VBench"; empty for none.

    Args:
        videos: the text of each prompt; all texts of one that changes.
    """
    videos = [*videos]
    texts = [text for video in videos for text in video]
    found = prompts_fingerprint(texts), compute_short_hashes(texts)
    whole = (known.name for known in load_known_lists() if known.is_whole(*found))
    begun = (f"first {len(videos)} of {known.name}" for known in load_known_lists() if known.begins_with(*found))
    return next(whole, "") or next(begun, "")


def fingerprint_prompt_list(texts: Sequence[str]) -> str:
    """Returns the `prompts_fingerprint` of prompts; those of a known list have its own in any order, repeats or not."""
    sha256, found = prompts_fingerprint(texts), compute_short_hashes(texts)
    return next((known.sha256 for known in load_known_lists() if known.is_whole(sha256, found)), sha256)


def compute_short_hashes(texts: Iterable[str]) -> tuple[str, ...]:
    """Returns the first digits of each prompt's fingerprint, each once."""
    return tuple(dict.fromkeys(prompts_fingerprint([text])[:SHORT_HASH_DIGITS] for text in texts))


@functools.cache
def load_known_lists() -> tuple[KnownList, ...]:
    """Returns the list behind the published Table 1, and those of `load_known_lists.json`."""
    file = resources.files("bench.inputs").joinpath("known_lists.json")
    others = (
        KnownList(
            known["name"],
            known["sha256"],
            known.get("first", {}),
            tuple(textwrap.wrap(known["marks"], SHORT_HASH_DIGITS)),
        )
        for known in json.loads(file.read_text(encoding="utf-8"))
    )
    return (KnownList(PAPER_LABEL, PAPER_SHA256, {}, ()), *others)
