"""Assign the prompts of a list to the videos of a model.

The first rule that covers all videos decides. File names that can be read in two ways raise an error.

1. The list names the files, or has an id that their names contain (`by_list`).
2. The names contain the prompts, whole or truncated (`by_text`).
3. A number in the names counts the prompts or the videos (`by_number`), or each name has words of one prompt only
   (`by_text`).
4. There is one video per prompt, and the names define an order (`by_order`).

A pattern such as `--names 'rank{_}-{n}-{seed}_ema'` replaces these rules (`by_pattern`). If no rule fits, `advice`
tries possible remedies on the files.

Each folder may cover the whole list, the same subset, a consecutive range, or the category that it is named after. The
seed is the number after the prompt, "seed42" in a name, or else a count from 0.

Example:
    >>> names = ("rank1-2-0", "rank0-0-0", "rank1-1-0")
    >>> pair_videos(VideoNames("ours", names), PromptList("list", ["a cat", "a dog", "an owl"])).texts
    ('an owl', 'a cat', 'a dog')
"""

from bench.inputs.pairing.ambiguity import check_batches, check_doubts, make_ambiguity_error
from bench.inputs.pairing.by_number import numbers_cover_list
from bench.inputs.pairing.rules import pair_videos
from bench.inputs.pairing.types import IN_ORDER, Pairing, PromptList, VideoNames

__all__ = [
    "IN_ORDER",
    "Pairing",
    "PromptList",
    "VideoNames",
    "check_batches",
    "check_doubts",
    "make_ambiguity_error",
    "numbers_cover_list",
    "pair_videos",
]
