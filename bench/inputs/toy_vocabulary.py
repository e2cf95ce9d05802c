"""Find the words of prompts that do not occur in the captions on which the toy networks were trained.

Example:
    >>> find_unknown_words([Prompt("1", "a red circle"), Prompt("2", "A red tiger.")])
    UnknownWords(num_prompts=1, examples="'tiger'")
"""

import re
from collections.abc import Iterable
from itertools import chain
from typing import NamedTuple

from bench._system.console import abbreviate
from bench.config.prompt import Prompt
from generators.mini.grammar import PHRASES

TOY_WORDS = frozenset(word for phrase in PHRASES for word in phrase.split())

MAX_QUOTED_WORDS = 3
MAX_WORD_LENGTH = 20


class UnknownWords(NamedTuple):
    """The number of prompts that have unknown words, and the first of these words in quotes."""

    num_prompts: int
    examples: str


def find_unknown_words(prompts: Iterable[Prompt]) -> UnknownWords:
    """Count the prompts with words that the toy networks do not know, and quote some of the words."""
    words_by_prompt = []
    for prompt in prompts:
        words = re.findall(r"[^\s.,;:!?]+", " ".join(prompt.texts).lower())
        if unknown := [word for word in words if word not in TOY_WORDS]:
            words_by_prompt.append(unknown)
    quoted_words = [repr(word[:MAX_WORD_LENGTH]) for word in chain.from_iterable(words_by_prompt)]
    return UnknownWords(len(words_by_prompt), abbreviate(list(dict.fromkeys(quoted_words)), MAX_QUOTED_WORDS))
