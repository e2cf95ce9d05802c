"""Try the pairing rules, from the most reliable to the least."""

from collections.abc import Iterable
from dataclasses import replace
from itertools import chain

from bench._system.console import escape_text
from bench.inputs.pairing.ambiguity import check_pairing, make_ambiguity_error
from bench.inputs.pairing.by_list import pair_by_list
from bench.inputs.pairing.by_number import pair_by_number
from bench.inputs.pairing.by_order import ORDER_PATTERNS, pair_by_order, pair_in_list_order
from bench.inputs.pairing.by_pattern import pair_by_pattern
from bench.inputs.pairing.by_text import pair_by_keywords, pair_by_text
from bench.inputs.pairing.types import Pairing, PromptList, VideoNames


def pair_videos(videos: VideoNames, listing: PromptList, pattern: str = "") -> Pairing:
    """Return the likeliest prompt of each video of a model. `check_doubts` rejects it if a second reading remains.

    Args:
        videos: the model's videos.
        listing: the prompt list.
        pattern: the value of `--names`; empty to infer the naming scheme.

    Raises:
        AmbiguityError: the names do not determine the prompts.
        ConfigError: the pattern does not fit the names.
    """
    if pattern in ORDER_PATTERNS:
        return pair_in_list_order(videos, listing, pattern)
    if pattern:
        return pair_by_pattern(videos, listing, pattern)
    listed = pair_by_list(videos, listing)
    partial = [pairing for pairing in (*listed["own"], *listed["other"]) if not all(pairing.texts)]
    by_number = (replace(pairing, by_line=True) for pairing in pair_by_number(videos, listing))
    rules = (
        _select_complete(listed["own"]),
        pair_by_text(videos, listing),
        chain(_select_complete(listed["other"]), by_number, pair_by_keywords(videos, listing)),
        _select_complete(listed["input"]),
        pair_by_order(videos, listing),
    )
    for rule in rules:
        if pairings := list(rule):
            best, *alternatives = [pairing for pairing in pairings if pairing.is_balanced] or pairings
            check_pairing(videos, listing, best, [*alternatives, *partial])
            is_confirmed = any(other.number is None for other in alternatives)  # By the list, or by words.
            return replace(best, doubt="") if is_confirmed else best
    if partial:
        omitted = videos.names[partial[0].texts.index("")]
        raise make_ambiguity_error(videos, listing, f"the list names other videos, but not {escape_text(omitted)!r}")
    counts = f"{escape_text(listing.label)} has {len(listing.texts)} prompts for {len(videos.names)} videos"
    raise make_ambiguity_error(videos, listing, f"{counts}, and the file names do not identify the prompts")


def _select_complete(pairings: Iterable[Pairing]) -> list[Pairing]:
    return [pairing for pairing in pairings if all(pairing.texts)]
