"""Pair videos with prompts in order, if the names only define an order: `a`, `output (1)`, `20250301_100722`."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from bench._system.console import escape_text
from bench.errors import ConfigError
from bench.inputs.file_names import DATE_PATTERN, tokenize_name
from bench.inputs.pairing.ambiguity import make_ambiguity_error
from bench.inputs.pairing.by_list import find_id_columns
from bench.inputs.pairing.numbers import MAX_SAMPLE_NUMBER, NumberField, find_number_fields, follows_shared_number
from bench.inputs.pairing.types import IN_ORDER, Pairing, PromptList, VideoNames
from metrics.decoding.natural_order import natural_order

_TIMESTAMP = re.compile(
    rf"(?<!\d)(?:{DATE_PATTERN}[-_. T]*[0-2]\d[-_.:h]?[0-5]\d(?:[-_.:m]?[0-5]\d)?|1\d{{9}})(?:\.\d+)?(?!\d)"
)
"""A date with a time (`20250301_100722`), or a Unix time (`1730000000`). Seconds and their fraction are optional."""


def pair_by_order(videos: VideoNames, listing: PromptList) -> Iterator[Pairing]:
    """Yield the prompts in order, if there is one video per prompt and the names differ in a counter or a time."""
    names = [tokenize_name(_TIMESTAMP.sub(_join_digits, name)) for name in videos.names]
    if len(names) != len(listing.texts) or len(set(names)) < len(names):
        return
    template = max(map(_make_template, names), key=len)
    regular = [index for index, name in enumerate(names) if _make_template(name) == template]
    irregular = [_make_template(name) for name in names if _make_template(name) != template]
    fields = find_number_fields([names[index] for index in regular], videos.names[regular[0]])
    varying = [field for field in fields if field.varies]
    if varying and not _is_timestamp(varying[0]) and follows_shared_number(varying[0], fields):
        return  # All videos may be samples of one prompt.
    if varying and any(column.certain for column in find_id_columns(listing)):
        return  # The numbers in the names may be ids from another list.
    are_copies = irregular == [template[:-1]]  # `output`, `output (1)`, `output (2)`
    if are_copies or (not irregular and _define_order(varying)):
        yield pair_in_list_order(videos, listing)


def pair_in_list_order(videos: VideoNames, listing: PromptList, requested: bool = False) -> Pairing:
    """Return the prompts in the order of the list, for the videos in natural order.

    Args:
        videos: one per prompt.
        listing: the prompts.
        requested: whether the user asked for this order. If not, the videos must already be in natural order.

    Raises:
        ConfigError: the numbers of videos and prompts differ, or the order of the videos is unclear.
    """
    if len(videos.names) != len(listing.texts):
        raise ConfigError(
            f"{escape_text(listing.label)} has {len(listing.texts)} prompts for {len(videos.names)} videos. "
            "Pairing in order requires exactly one prompt per video"
        )
    order = natural_order(videos.names)
    if order.doubt or (order.names != videos.names and not requested):
        raise make_ambiguity_error(videos, listing, order.doubt or "the videos are not given in numeric order")
    prompt_by_name = dict(zip(order.names, listing.texts, strict=True))
    return Pairing(tuple(prompt_by_name[name] for name in videos.names), (), IN_ORDER, by_position=True)


def _join_digits(timestamp: re.Match[str]) -> str:
    return re.sub(r"\D", "", timestamp.group())


def _make_template(tokens: Sequence[str]) -> list[str]:
    """Return a name with placeholders for its numbers and single letters."""
    return ["#" if token.isdecimal() else token if len(token) > 1 else "letter" for token in tokens]


def _define_order(varying: Sequence[NumberField]) -> bool:
    """Return whether the numbers in which names differ give the order of generation.

    A leading timestamp does, whatever follows it. A counter must be the only such number. If letters touch it,
    it must clearly count: `video17` to `video19` do, but `wan2` and `wan3` are two models.
    """
    if not varying:
        return True  # The names differ in a letter.
    first = varying[0]
    if _is_timestamp(first) and first.num_distinct == len(first.values):
        return True
    clearly_counts = min(first.values) >= 10 and first.num_distinct > 2 and not first.has_gaps
    return len(varying) == 1 and first.may_count_prompts and (first.standalone or clearly_counts)


def _is_timestamp(field: NumberField) -> bool:
    return field.may_count_prompts and min(field.values) > MAX_SAMPLE_NUMBER
