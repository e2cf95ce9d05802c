"""Tries the pairing rules, from the most reliable to the least."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import chain

from bench._system.console import escape_text
from bench.inputs.pairing.ambiguity import check_pairing, question
from bench.inputs.pairing.by_list import by_list
from bench.inputs.pairing.by_number import by_number
from bench.inputs.pairing.by_order import by_order, in_list_order
from bench.inputs.pairing.by_pattern import by_pattern
from bench.inputs.pairing.by_text import by_keywords, by_text
from bench.inputs.pairing.types import Listing, Pairing, Videos


def pair(videos: Videos, listing: Listing, pattern: str = "") -> Pairing:
    """Return the prompt of each video of a model.

    Args:
        videos: the model's videos.
        listing: the prompt list.
        pattern: the value of `--names`; empty to infer the naming scheme.

    Raises:
        ConfigError: the names do not determine the prompts. The message shows how to state them.
    """
    if pattern == "*":
        return in_list_order(videos, listing, requested=True)
    if pattern:
        return by_pattern(videos, listing, pattern)
    listed = by_list(videos, listing)
    partial = [pairing for pairing in (*listed["own"], *listed["other"]) if not all(pairing.texts)]
    rules = (
        _covering_all(listed["own"]),
        by_text(videos, listing),
        chain(_covering_all(listed["other"]), by_number(videos, listing), by_keywords(videos, listing)),
        _covering_all(listed["input"]),
        by_order(videos, listing),
    )
    for rule in rules:
        if pairings := list(rule):
            best, *alternatives = [pairing for pairing in pairings if pairing.whole] or pairings
            check_pairing(videos, listing, best, [*alternatives, *partial])
            return best
    if partial:
        omitted = videos.names[partial[0].texts.index("")]
        raise question(videos, listing, f"the list does not name {escape_text(omitted)!r}, as it does others")
    counts = f"{escape_text(listing.label)} has {len(listing.texts)} prompts for {len(videos.names)} videos"
    raise question(videos, listing, f"{counts}, and names do not say which prompt each video is of")


def _covering_all(pairings: Iterable[Pairing]) -> list[Pairing]:
    return [pairing for pairing in pairings if all(pairing.texts)]
