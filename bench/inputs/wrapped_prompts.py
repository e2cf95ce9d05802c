"""Find a prompt that runs over two lines of a list by accident. It shifts the prompts of all later numbered videos.

Published lists mix capitalization and punctuation, so the text cannot prove it. A list is rejected only if it
also has more lines than the videos use.

Example:
    >>> find_continuations(["A cat sleeps.", "Waves rock a row of small", "fishing boats.", "A dog runs."])
    ([2], [2])
    >>> find_continuations(["A cat sleeps.", "It dreams.", "A dog runs."])
    ([], [1])
    >>> find_continuations(["A fox runs, 4k,", "A cat sleeps.", "A dog runs."])
    ([], [1])
"""

import re
from collections.abc import Sequence

from bench.inputs.known_lists import identify_known_list
from bench.inputs.pairing.ambiguity import DoubtfulPairingError
from bench.inputs.pairing.types import Pairing, PromptList, VideoNames
from bench.inputs.prompt_lists import ListedPrompt
from bench.inputs.tables.text_prompts import MID_PARAGRAPH

WRAP_WIDTHS = range(60, 121)
"""The numbers of characters at which an editor or a terminal is assumed to break a line."""

_TEXT_FILE_LINE = re.compile(r".*\.(?:txt|md), line \d+", re.IGNORECASE | re.DOTALL)

_SENTENCE_END = re.compile(r"[.!?…。！？\]][\"'”’»)]*\Z")

_DANGLING_END = re.compile(r"(?:[，、]|\s(?:a|an|the|and|or|of|with|while|whose|its|their|into))\Z")
"""A line end that leaves the sentence unfinished, such as `a row of`."""


def find_continuations(texts: Sequence[str]) -> tuple[list[int], list[int]]:
    """Return the indices of the lines that probably continue the previous line, and of those that possibly do."""
    is_open = [not _SENTENCE_END.search(text) for text in texts]
    is_lowercase = [text[:1].islower() for text in texts]
    most_are_closed = 2 * sum(is_open) < len(texts)
    most_are_capitalized = 2 * sum(is_lowercase) < len(texts)
    longest = max(map(len, texts))
    probable, possible = [], []
    for index, previous in enumerate(texts[:-1], start=1):
        lacks_period = most_are_closed and is_open[index - 1]
        lacks_capital = most_are_capitalized and is_lowercase[index]
        is_tail = is_lowercase[index] and 2 * len(texts[index]) < len(previous)
        is_full = is_open[index - 1] and is_tail and len(previous) == longest and longest in WRAP_WIDTHS
        has_comma = previous.endswith(",")  # Before a capital letter, it may only end a list of style keywords.
        is_dangling = _DANGLING_END.search(previous) or (has_comma and not texts[index][:1].isupper())
        if is_dangling or (lacks_period and lacks_capital):
            probable.append(index)
        if is_dangling or has_comma or lacks_period or lacks_capital or is_full or MID_PARAGRAPH.match(texts[index]):
            possible.append(index)
    return probable, possible


def describe_wrapped_prompt(prompts: Sequence[ListedPrompt]) -> str:
    """Return a sentence on the first line that probably continues the previous line, or an empty string."""
    probable, _ = _find_in_list(prompts)
    return f"{_describe(prompts[probable[0]])}. Write each prompt on one line" if probable else ""


def check_wrapped_prompts(
    prompts: Sequence[ListedPrompt], pairings: Sequence[tuple[VideoNames, Pairing]], listing: PromptList
) -> None:
    """Raise DoubtfulPairingError if videos are paired by line numbers that a wrapped prompt seems to shift.

    Weak evidence counts only if one line has it, and one line has no video.
    """
    numbered = [(videos, pairing) for videos, pairing in pairings if pairing.by_line]
    used = {text for _, pairing in pairings for text in pairing.texts}
    num_used = max(number for number, text in enumerate(listing.texts, start=1) if text in used)
    if not numbered or num_used == len(prompts):
        return
    probable, possible = _find_in_list(prompts)
    explains_surplus = len(possible) == len(prompts) - num_used == 1 or len(probable) == len(prompts) - num_used
    suspects = (probable or possible) if explains_surplus else [index for index in probable if index <= num_used]
    if suspects:
        videos, pairing = numbered[0]
        counts = f"The videos use {num_used} of its {len(prompts)} lines"
        error = DoubtfulPairingError(videos, listing, f"{_describe(prompts[suspects[0]])}. {counts}")
        error.readings = [pairing]
        error.fix = "write each prompt on one line"
        raise error


def _find_in_list(prompts: Sequence[ListedPrompt]) -> tuple[list[int], list[int]]:
    """Apply `find_continuations` to a plain text file, unless it is a published list."""
    is_plain = all(_TEXT_FILE_LINE.fullmatch(prompt.where) and len(prompt.texts) == 1 for prompt in prompts)
    if not is_plain or identify_known_list([prompt.text] for prompt in prompts):
        return [], []
    return find_continuations([prompt.text for prompt in prompts])


def _describe(prompt: ListedPrompt) -> str:
    return f"{prompt.where}: {prompt.text[:40]!r} seems to continue the previous line, which shifts all later prompts"
