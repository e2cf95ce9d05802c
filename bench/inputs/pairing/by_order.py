"""Pair videos with prompts in order. This is the last rule, for names that identify no prompt.

It applies only if the names show the order of generation, because a wrong order would go unnoticed.

Example:
    >>> def is_paired(*names):
    ...     return any(pair_by_order(VideoNames("ours", names), PromptList("p.txt", ["a fox", "a kite"])))
    >>> is_paired("a", "b"), is_paired("output", "output (1)"), is_paired("20250301_100722", "20250301_101538")
    (True, True, True)
    >>> is_paired("wan2", "wan3"), is_paired("7_0", "7_1"), is_paired("first", "second")
    (False, False, False)
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from bench._system.console import escape_text
from bench.errors import ConfigError
from bench.inputs.file_names import DATE_PATTERN, tokenize_name
from bench.inputs.pairing.ambiguity import make_ambiguity_error
from bench.inputs.pairing.by_list import find_id_columns
from bench.inputs.pairing.numbers import MAX_SAMPLE_NUMBER, NumberField, find_number_fields, follows_shared_number
from bench.inputs.pairing.types import IN_ORDER, MAY_BE_EPOCH, Pairing, PromptList, VideoNames
from metrics.decoding.natural_order import natural_order

ORDER_PATTERNS = ("*", "AABB", "ABAB")
"""The values of `--names` that state an order: one video per prompt, each prompt's videos in a row, or whole rounds."""

_TIMESTAMP = re.compile(
    rf"(?<!\d)(?:{DATE_PATTERN}[-_. T]*[0-2]\d[-_.:h]?[0-5]\d(?:[-_.:m]?[0-5]\d)?|1\d{{9}})(?:\.\d+)?(?!\d)"
)
"""A date with a time (`20250301_100722`), or a Unix time (`1730000000`). Seconds and their fraction are optional."""


def pair_by_order(videos: VideoNames, listing: PromptList) -> Iterator[Pairing]:
    """Yield the prompts in order, if there is one video per prompt and the names differ in a counter or a time."""
    names = [tokenize_name(_TIMESTAMP.sub(_join_digits, name)) for name in videos.names]
    if len(names) != len(listing.texts) or len(set(names)) < len(names):
        return
    # `take_3_b` has the template ["take", "#", "letter"]. Numbers are compared among names with the longest template.
    templates = list(map(_make_template, names))
    longest = max(templates, key=len)
    regular = [index for index, template in enumerate(templates) if template == longest]
    other_templates = [template for template in templates if template != longest]
    fields = find_number_fields([names[index] for index in regular], videos.names[regular[0]])
    varying = [field for field in fields if field.varies]
    if varying and _may_not_count_prompts(varying[0], fields, listing):
        return
    are_numbered_copies = other_templates == [longest[:-1]]  # Only the first of `output`, `output (1)` has no number.
    if are_numbered_copies or (not other_templates and _define_order(varying)):
        yield replace(pair_in_list_order(videos, listing), doubt=_describe_doubt(varying, are_numbered_copies))


def _describe_doubt(varying: Sequence[NumberField], are_numbered_copies: bool) -> str:
    """Return why a counter may not follow the list, or "". It has a gap if a video is deleted and generated again."""
    if any(field.names_model for field in varying):
        return MAY_BE_EPOCH
    if not varying or _is_timestamp(varying[0]):
        return ""
    numbers = set(varying[0].values)
    # A counter that starts beyond the list continues an earlier run. Windows numbers its copies from 2.
    may_start_late = min(numbers) > len(numbers) or are_numbered_copies
    first = min(numbers) if may_start_late else 1
    gap = next((number for number in range(first, max(numbers)) if number not in numbers), None)
    return "" if gap is None else f"the file numbers have a gap at {gap}, so a video may have been generated again"


def _may_not_count_prompts(counter: NumberField, fields: Sequence[NumberField], listing: PromptList) -> bool:
    """Return whether a number may count one prompt's samples (`7_0`, `7_1`), or be an id that the list lacks."""
    may_count_samples = not _is_timestamp(counter) and follows_shared_number(counter, fields)
    return may_count_samples or any(column.certain for column in find_id_columns(listing))


def pair_in_list_order(videos: VideoNames, listing: PromptList, pattern: str = "") -> Pairing:
    """Return the prompts in the order of the list, for the videos in natural order.

    Args:
        videos: equally many for each line of the list.
        listing: the prompts.
        pattern: one of `ORDER_PATTERNS`. If the user states none, the videos must already be in natural order.

    Raises:
        ConfigError: the number of videos does not fit the list, or their order is unclear.
    """
    per_line, remainder = divmod(len(videos.names), len(listing.texts))
    if remainder or (per_line > 1 and pattern == "*"):
        advice = "List one prompt per video" if remainder else "State their order with --names AABB or --names ABAB"
        raise ConfigError(
            f"{escape_text(listing.label)} has {len(listing.texts)} prompts for {len(videos.names)} videos. {advice}"
        )
    order = natural_order(videos.names)
    if order.doubt or (order.names != videos.names and not pattern):
        raise make_ambiguity_error(videos, listing, order.doubt or "the videos are not given in numeric order")
    in_a_row = [text for text in listing.texts for _ in range(per_line)]
    prompt_by_name = dict(zip(order.names, [*listing.texts] * per_line if pattern == "ABAB" else in_a_row, strict=True))
    seed_by_name = {}
    num_samples: Counter[str] = Counter()
    for name, text in prompt_by_name.items():
        seed_by_name[name] = str(num_samples[text])
        num_samples[text] += 1
    seeds = tuple(seed_by_name[name] for name in videos.names) if per_line > 1 else ()
    return Pairing(tuple(prompt_by_name[name] for name in videos.names), seeds, IN_ORDER, by_position=True)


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
