"""Derive candidate remedies from file names that could not be paired. `advice` tries each before it suggests one.

Example:
    >>> list_number_patterns(["rank0-1_seed7", "rank1-2_seed8"])
    ['rank{_}-{n0}_seed{seed}', 'rank{_}-{n}_seed{seed}']
    >>> find_restarting_job(["rank0_0", "rank0_1", "rank1_0"])
    'rank'
"""

import glob
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import PurePath

from bench._system.grouping import count_common_prefix
from bench.inputs.file_names import PROMPT_LABELS, find_prompts_in_names, tokenize_name
from bench.inputs.pairing.by_list import pair_by_list
from bench.inputs.pairing.numbers import JOB_LABELS, MODEL_LABELS, MODEL_NUMBER, NON_PROMPT_LABELS, SAMPLE_LABELS
from bench.inputs.pairing.types import PromptList, VideoNames

MAX_STRAY_FRACTION = 1 / 3
"""The largest fraction of a model's files that may be strays. More are a naming scheme of their own."""

_NUMBER = re.compile(r"(\d+(?:\.\d+)?)")

_MODEL_PATTERNS = (
    "{prompt} {model}",
    "{model} {prompt}",
    "{prompt} {model} {seed}",
    "{_} {model}",
    "{model} {_}",
)
"""The usual places of a model in a name. The space stands for a separator."""


@dataclass(frozen=True)
class VaryingNumber:
    """A number in which names differ that are otherwise alike.

    Attributes:
        position: Its index in a name that is split into text and numbers.
        label: The word before it; empty if there is none.
        values: One per name, as written.
    """

    position: int
    label: str
    values: tuple[str, ...]


@dataclass(frozen=True)
class Strays:
    """The few files that may keep a rule from matching all names of a model.

    Attributes:
        indices: Their positions among the names.
        rule: A clause that is true of the other files.
        is_certain: False if only the success of pairing the other files would show that these are strays.
    """

    indices: tuple[int, ...]
    rule: str
    is_certain: bool


def find_varying_numbers(names: Sequence[str]) -> list[VaryingNumber]:
    """Return the numbers in which names differ, or an empty list if they also differ in their text."""
    if len({_NUMBER.sub("\0", name) for name in names}) > 1:
        return []
    columns = list(zip(*map(_NUMBER.split, names), strict=True))  # Text and numbers alternate.
    parts = _NUMBER.split(MODEL_NUMBER.sub(r" checkpoint\g<number> ", names[0]))  # One label for all its spellings.
    return [
        VaryingNumber(position, "".join(tokenize_name(parts[position - 1])[-1:]), values)
        for position, values in enumerate(columns)
        if len(set(values)) > 1
    ]


def find_restarting_job(names: Sequence[str]) -> str:
    """Return the label of the jobs, such as "rank", if several of them use the same number; otherwise ""."""
    numbers = find_varying_numbers(names)
    counters = _select_counters(numbers)
    for job in numbers:
        if counters and job.label in JOB_LABELS - MODEL_LABELS:
            values = counters[0].values
            if len(set(zip(job.values, values, strict=True))) > len(set(values)):
                return job.label
    return ""


def has_padding(names: Sequence[str], num_prompts: int) -> bool:
    """Return whether jobs divide the list's numbers among them but repeat some, as a sampler's padding does.

    Example:
        >>> has_padding(["rank0_0", "rank1_1", "rank0_2", "rank1_0"], num_prompts=3)
        True
    """
    label = find_restarting_job(names)
    if not label:
        return False
    numbers = find_varying_numbers(names)
    jobs = next(number.values for number in numbers if number.label == label)
    values = _select_counters(numbers)[0].values
    numbers_per_job = Counter(job for job, _ in set(zip(jobs, values, strict=True)))
    return max(numbers_per_job.values()) < len(set(values)) == num_prompts


def list_number_patterns(names: Sequence[str], rank: int = 0) -> list[str]:
    """Return the patterns in which a number counts the prompts, from 0 and from 1. The likeliest has `rank` 0."""
    numbers = find_varying_numbers(names)
    counters = _select_counters(numbers)
    if rank >= len(counters):
        return []
    counter = counters.pop(rank)
    parts = _NUMBER.split(names[0])
    for number in numbers:
        parts[number.position] = "{model}" if number.label in MODEL_LABELS else "{_}"
    samples = [number for number in numbers if number.label in SAMPLE_LABELS]
    if not samples and len(set(counter.values)) < len(names):
        samples = counters
    if len(samples) == 1:
        parts[samples[0].position] = "{seed}"
    before, after = "".join(parts[: counter.position]), "".join(parts[counter.position + 1 :])
    return [before + placeholder + after for placeholder in ("{n0}", "{n}")]


def _select_counters(numbers: Sequence[VaryingNumber]) -> list[VaryingNumber]:
    """Return the numbers that may count the prompts, starting with those that are labeled so."""
    possible = [number for number in numbers if number.label not in NON_PROMPT_LABELS]
    return sorted(possible, key=lambda number: number.label not in PROMPT_LABELS)


def list_model_patterns(names: Sequence[str]) -> list[str]:
    """Return patterns for names that contain the words of a model."""
    separators = [separator for separator in "_-. " if all(separator in name for name in names)]
    return [pattern.replace(" ", separator) for pattern in _MODEL_PATTERNS for separator in separators]


def list_globs(files: Sequence[str]) -> list[str]:
    """Return globs that match all these file names, by their common end or their common start.

    Example:
        >>> list_globs(["fox_10_hd.mp4", "owl_20_hd.mp4"])
        ['*_hd.mp4', '*[0-9]_hd.mp4']
    """
    first = next(iter(files), "")
    common_end = first[len(first) - count_common_prefix(file[::-1] for file in files) :]
    common_start = first[: count_common_prefix(files)]
    end = re.sub(r"\A[^\W_]+", "", common_end)  # Part of a word or a number is common only by chance.
    start = re.sub(r"[^\W_]+\Z", "", common_start)
    globs = [f"*{glob.escape(end)}"]
    if all(file.removesuffix(end)[-1:].isdecimal() for file in files):
        globs.append(f"*[0-9]{glob.escape(end)}")
    if start:
        globs.append(f"{glob.escape(start)}*{glob.escape(PurePath(end).suffix or end)}")
    return globs


def list_strays(videos: VideoNames, listing: PromptList) -> Iterator[Strays]:
    """Yield each small set of files whose names lack something that all other names have."""
    for pairing in pair_by_list(videos, listing)["own"]:
        yield from _select_strays([bool(text) for text in pairing.texts], "the list names every file", is_certain=True)
    has_prompt = [bool(prompts) for prompts in find_prompts_in_names(videos.names, listing.texts)]
    yield from _select_strays(has_prompt, "every file name contains a prompt", is_certain=True)

    templates = [_NUMBER.sub("#", " ".join(tokenize_name(name))) for name in videos.names]
    usual_template, _ = Counter(templates).most_common(1)[0]
    is_usual = [template == usual_template for template in templates]
    yield from _select_strays(is_usual, "all files are named alike", is_certain=False)

    for counter in _select_counters(find_varying_numbers(videos.names))[:1]:
        is_listed = [float(value) <= len(listing.texts) for value in counter.values]
        yield from _select_strays(is_listed, "the list has a line for every number", is_certain=False)


def _select_strays(fits: Sequence[bool], rule: str, *, is_certain: bool) -> Iterator[Strays]:
    indices = tuple(index for index, fit in enumerate(fits) if not fit)
    is_half_of_a_pair = is_certain and len(fits) == 2 and len(indices) == 1
    if is_half_of_a_pair or 0 < len(indices) <= MAX_STRAY_FRACTION * len(fits):
        yield Strays(indices, rule, is_certain)
