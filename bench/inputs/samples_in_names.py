"""Read the prompt and the sample of each video from its name alone, for result files that come without a prompt list.

- If a model's names differ only in their numbers and have no spaces, a number counts the prompts, and the next one
  counts the samples. A label such as `seed` or `rank` has the same meaning as in `score`.
- Otherwise, a name is a prompt, with the sample after a hyphen or an underscore, as in VBench's `PROMPT-0`.

Example:
    >>> read_samples("ours", ["rank1-3-0_ema", "rank0-4-1_ema"])
    [Sample(prompt='3', seed=0), Sample(prompt='4', seed=1)]
    >>> read_samples("ours", ["A fox runs-0", "A fox runs-1", "Line 5 stops-0"])
    [Sample(prompt='A fox runs', seed=0), Sample(prompt='A fox runs', seed=1), Sample(prompt='Line 5 stops', seed=0)]
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from bench._system.console import escape_text
from bench._system.containers import group_by
from bench.errors import ConfigError
from bench.inputs.file_names import PROMPT_LABELS, tokenize_name
from bench.inputs.pairing.by_pattern import check_pattern, read_fields
from bench.inputs.pairing.numbers import (
    GENERIC_WORDS,
    JOB_LABELS,
    MAX_SAMPLE_NUMBER,
    SAMPLE_LABELS,
    NumberField,
    find_number_fields,
    follows_shared_number,
    read_seeds,
)
from generators.seeds import LARGEST_SEED

LABELED_SAMPLE = re.compile(
    rf"(?:^|[-_/])(?:{'|'.join(sorted({*SAMPLE_LABELS, 'sample'}))})[-_=]?(?P<number>\d+)(?![^\W_])", re.IGNORECASE
)
"""The `_seed42` in a name, or a folder such as `sample_1`."""

_LEADING_NUMBERS = re.compile(rf"^(?:(?:{'|'.join(sorted(JOB_LABELS))})?\d+[-_]+)+", re.IGNORECASE)
"""The `rank0-017_` before a prompt. It may count the videos instead of the prompts."""

_TRAILING_NUMBERS = re.compile(r"[-_]+(?P<number>\d+)(?:[-_][a-zA-Z]*\d*){0,3}$")
"""The `-0` or `-0_ema` after a prompt."""


class Sample(NamedTuple):
    """A video's prompt, as its number or its text, and its seed."""

    prompt: str
    seed: int


def read_samples(model: str, names: Sequence[str], pattern: str = "") -> list[Sample]:
    """Return the sample of each of a model's videos. Samples without distinct seeds are counted in the given order.

    Args:
        model: The model's title.
        names: The names without extensions, in natural order. They start with subfolders if these tell samples apart.
        pattern: The value of `--names`, or "".

    Raises:
        ConfigError: The pattern does not fit, or the names can be read in two ways.
    """
    if pattern == "*":
        prompts, seeds = [str(number) for number in range(len(names))], [""] * len(names)
    elif pattern:
        check_pattern(pattern)
        fields = [read_fields(name, pattern) for name in names]
        prompts = [_read_prompt_field(values) for values in fields]
        seeds = [values.get("seed", "") for values in fields]
    elif _are_numbered(model, names):
        prompts, seeds = _read_numbers(model, names)
    else:
        prompts, seeds = _read_texts(names)

    stated = [Sample(prompt, int(seed)) for prompt, seed in zip(prompts, seeds, strict=True) if seed]
    if len(set(stated)) == len(names) and all(sample.seed <= LARGEST_SEED for sample in stated):
        return stated
    counts: Counter[str] = Counter()
    samples = []
    for prompt in prompts:
        samples.append(Sample(prompt, counts[prompt]))
        counts[prompt] += 1
    return samples


def _read_prompt_field(fields: Mapping[str, str]) -> str:
    if "prompt" in fields:
        return fields["prompt"]
    return str(int(fields.get("n") or fields["n0"]))


def _list_words(name: str) -> tuple[str, ...]:
    return tuple(token for token in tokenize_name(name) if token.isalpha())


def _are_numbered(model: str, names: Sequence[str]) -> bool:
    """Return whether names differ only in their numbers. VBench's `fox-0` and `fox-1` are samples of one prompt."""
    if len(set(map(_list_words, names))) > 1 or any(" " in name.rpartition("/")[2] for name in names):
        return False
    if re.fullmatch(r"\D+-\d+", names[0]):
        return {*GENERIC_WORDS, *PROMPT_LABELS, *_list_words(model)}.issuperset(_list_words(names[0])[-1:])
    return any(map(str.isdecimal, tokenize_name(names[0])))


def _read_numbers(model: str, names: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the number of each name's prompt, and its seed or ""."""
    fields = find_number_fields([tokenize_name(name) for name in names], names[0])
    candidates = [field for field in fields if field.may_count_prompts and not field.names_model]
    if any(field.varies and field.label != "sample" for field in candidates):
        candidates = [field for field in candidates if field.label != "sample"]
    candidates = [field for field in candidates if max(field.values) <= MAX_SAMPLE_NUMBER] or candidates
    number = _choose_prompt_number(model, names, candidates)
    if number is None:
        return _read_texts(names)
    prompts = list(map(str, number.values))
    trailing = [field for field in fields if field.position > number.position]
    return prompts, list(read_seeds(fields, trailing, prompts)) or [""] * len(names)


def _choose_prompt_number(model: str, names: Sequence[str], candidates: Sequence[NumberField]) -> NumberField | None:
    """Return the number that counts the prompts, or None if no number can."""
    if labeled := [field for field in candidates if field.is_prompt_number]:
        return labeled[0]
    varying = [field for field in candidates if field.varies]
    if not varying or follows_shared_number(varying[0], candidates):
        return next((field for field in candidates if field.standalone), None)
    first, *others = varying
    may_count_videos = first.num_distinct == len(names) and any(field.num_distinct < len(names) for field in others)
    if len(others) > 1 or may_count_videos:
        raise ConfigError(
            f"the videos of {model} have names such as {escape_text(names[-1])!r}, in which several numbers could be "
            "the prompt's. Pass their pattern, such as --names '{_}-{n}-{seed}'"
        )
    return first


def _read_texts(names: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the text of each name's prompt, and its seed or "". The prompt may be the name of a subfolder."""
    parts = [LABELED_SAMPLE.sub("", name).strip("/").split("/") for name in names]
    levels = range(1, min(map(len, parts)) + 1)
    level = max(levels, key=lambda level: len({_list_words(own[-level]) for own in parts}))
    prompts = []
    seeds = []
    for name, own_parts in zip(names, parts, strict=True):
        text = _LEADING_NUMBERS.sub("", own_parts[-level])
        trailing = _TRAILING_NUMBERS.search(text)
        text = text[: trailing.start()] if trailing else text
        prompts.append(text or name)
        seed = LABELED_SAMPLE.search(name) or trailing
        seeds.append(seed["number"] if seed else "")
    return prompts, seeds


def align_prompts(samples: Mapping[str, Sequence[Sample]]) -> dict[str, list[Sample]]:
    """Return the samples by model, with one spelling of each prompt. As in `score`, `a_fox` is `A fox`."""
    by_words = [group_by({sample.prompt for sample in own}, tokenize_name) for own in samples.values()]
    aligned = {}
    for model, own in samples.items():
        aligned[model] = [Sample(_choose_spelling(prompt, by_words), seed) for prompt, seed in own]
    return aligned


def describe_shifted_numbers(samples: Mapping[str, Sequence[Sample]]) -> Iterator[str]:
    """Yield a warning if one model has the prompts 0 to N - 1, and another one 1 to N. Each may just lack a video."""
    prompts = {model: {sample.prompt for sample in own} for model, own in samples.items()}
    for model, own in prompts.items():
        if len(own) < 2 or own != set(map(str, range(1, len(own) + 1))):
            continue
        if others := [other for other in prompts if prompts[other] == set(map(str, range(len(own))))]:
            yield (
                f"The videos of {model} are numbered from 1, and those of {others[0]} from 0. Equal numbers were "
                "paired. If they are different prompts, pass --names '*' to pair the videos in order."
            )


def _choose_spelling(prompt: str, by_words: Sequence[Mapping[tuple[str, ...], Sequence[str]]]) -> str:
    """Return the first spelling in the alphabet, unless a model has several prompts with these words."""
    spellings = [own.get(tokenize_name(prompt), ()) for own in by_words]
    return prompt if max(map(len, spellings)) > 1 else min(text for own in spellings for text in own)
