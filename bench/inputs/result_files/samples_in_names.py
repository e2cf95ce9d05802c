"""Read the prompt and the sample of each video from its name alone, for result files that come without a prompt list.

- If a model's names differ only in their numbers and have no spaces, a number counts the prompts, and the next one
  counts the samples. A label such as `seed` or `rank` has the same meaning as in `score`.
- Otherwise, a name is a prompt, with the sample after a hyphen or an underscore, as in VBench's `PROMPT-0`.
- VBench scores every video in a folder, so a few stray names may have another form. They are read by themselves.

Example:
    >>> number_samples(read_names("ours", ["rank1-3-0_ema", "rank0-4-1_ema"]))
    [Sample(prompt='3', seed=0), Sample(prompt='4', seed=1)]
    >>> number_samples(read_names("ours", ["A fox runs-0", "A fox runs-1", "Line 5 stops-0"]))
    [Sample(prompt='A fox runs', seed=0), Sample(prompt='A fox runs', seed=1), Sample(prompt='Line 5 stops', seed=0)]
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import takewhile
from typing import NamedTuple

from bench._system.console import escape_text
from bench._system.grouping import group_by
from bench.errors import ConfigError
from bench.inputs.file_names import PROMPT_LABELS, tokenize_name
from bench.inputs.pairing.by_pattern import check_pattern, fits_pattern, read_fields
from bench.inputs.pairing.numbers import (
    GENERIC_WORDS,
    JOB_LABELS,
    MAX_SAMPLE_NUMBER,
    NON_PROMPT_LABELS,
    SAMPLE_LABELS,
    NumberField,
    find_number_fields,
    follows_shared_number,
    read_seeds,
)
from generators.seeds import LARGEST_SEED

LABELED_SAMPLE = re.compile(
    rf"(?:^|[-_/])(?P<label>{'|'.join(sorted({*SAMPLE_LABELS, 'sample'}))})[-_=]?(?P<number>\d+)(?![^\W_])",
    re.IGNORECASE,
)
"""The `_seed42` in a name, or a folder such as `sample_1`."""

_FINAL_LABEL = re.compile(rf"{LABELED_SAMPLE.pattern}(?=/|$)", re.IGNORECASE)
"""A labeled sample that ends a name or a folder, unlike the `_take_2` in `they_take_2_steps`."""

_LEADING_NUMBERS = re.compile(rf"^(?:(?:{'|'.join(sorted(JOB_LABELS))})?\d+[-_]+)+", re.IGNORECASE)
"""The `rank0-017_` before a prompt. It may count the videos instead of the prompts."""

_TRAILING_NUMBER = re.compile(r"(?<![-_])(?=(?P<separator>[-_]+)(?P<number>\d+)(?P<suffix>(?:[-_][a-zA-Z]*\d*){0,3})$)")
"""The position of a `-0` or `-0_ema` at the end of a name. A name may have several."""


class Sample(NamedTuple):
    """A video's prompt, as its number or its text, and its seed."""

    prompt: str
    seed: int


class NameReading(NamedTuple):
    """The prompt in a name, the seed that it states or "", and whether most names have another form."""

    prompt: str
    seed: str
    is_stray: bool = False


def read_names(model: str, names: Sequence[str], pattern: str = "") -> list[NameReading]:
    """Read the names of a model's videos.

    Args:
        model: The model's title.
        names: The distinct names without extensions, in natural order. They start with subfolders if these tell samples
            apart.
        pattern: The value of `--names`, or "".

    Raises:
        ConfigError: The pattern does not fit most names, or the names can be read in two ways.
    """
    if pattern == "*":
        return [NameReading(str(number), "") for number in range(len(names))]
    if not names:
        return []
    if pattern:
        check_pattern(pattern)
        fields = {name: read_fields(name, pattern) for name in select_fitting(names, pattern)}
        readings = {name: NameReading(_read_prompt_field(own), own.get("seed", "")) for name, own in fields.items()}
    else:
        readings = _detect_form(model, names)
    if strays := [name for name in names if name not in readings]:
        readings |= {name: reading._replace(is_stray=True) for name, reading in _read_texts(strays).items()}
    return [readings[name] for name in names]


def select_fitting(names: Sequence[str], pattern: str) -> list[str]:
    """Return the names that a pattern fits. Raise ConfigError unless these are most of the names."""
    misfits = {name: None for name in names if not fits_pattern(name, pattern)}
    if misfits and 2 * len(misfits) >= len(names):
        read_fields(next(iter(misfits)), pattern)  # This raises the error that `score` gives.
    return [name for name in names if name not in misfits]


def number_samples(readings: Sequence[NameReading]) -> list[Sample]:
    """Return a distinct sample for each name. A prompt's samples are counted unless they state distinct seeds.

    Stray names come last, so they take no seed from another name.
    """
    seeds: dict[int, int] = {}
    for positions in group_by(range(len(readings)), lambda position: readings[position].prompt).values():
        ordered = sorted(positions, key=lambda position: readings[position].is_stray)
        regular = [position for position in ordered if not readings[position].is_stray] or ordered
        stated = [int(readings[position].seed) for position in regular if readings[position].seed]
        if len(set(stated)) < len(regular) or max(stated) + len(ordered) - len(regular) > LARGEST_SEED:
            stated = list(range(len(regular)))
        further = range(max(stated) + 1, max(stated) + 1 + len(ordered) - len(regular))
        seeds.update(zip(ordered, (*stated, *further), strict=True))
    return [Sample(reading.prompt, seeds[position]) for position, reading in enumerate(readings)]


def _is_most(count: int, total: int) -> bool:
    return 3 * count > 2 * total


def _detect_form(model: str, names: Sequence[str]) -> dict[str, NameReading]:
    """Read the names that have the prevailing form, and leave out the others."""
    commonest = max(group_by(names, _mask_numbers).values(), key=len)
    has_strays = _is_most(len(commonest), len(names)) and len(commonest) < len(names)
    if has_strays and _are_numbered(model, commonest) and not _may_be_one_prompt(model, commonest[0], names):
        with suppress(ConfigError):  # Ambiguous numbers are read as text below, and a note shows the counts.
            return _read_numbers(model, commonest)
    if _are_numbered(model, names):
        return _read_numbers(model, names)
    by_kind = group_by(names, lambda name: bool(_list_words(name)))
    if len(by_kind) > 1:  # Numbers alone are never the text of a prompt.
        fewer, more = sorted(by_kind.values(), key=len)
        others = _detect_form(model, fewer) if len(fewer) == len(more) else {}
        return {**_detect_form(model, more), **others}
    readings = _read_texts(names)
    with_seed = {name: reading for name, reading in readings.items() if reading.seed}
    return with_seed if _is_most(len(with_seed), len(names)) else readings


def _may_be_one_prompt(model: str, name: str, names: Sequence[str]) -> bool:
    """Return whether a name is a prompt's text with as many numbers as all others, like `fox_4` beside `owl_0`."""
    words = list(takewhile(str.isalpha, tokenize_name(name)))
    labels = {*GENERIC_WORDS, *PROMPT_LABELS, *NON_PROMPT_LABELS, *_list_words(model)}
    return bool(words) and words[-1] not in labels and len({_mask_numbers(other).count("") for other in names}) == 1


def _mask_numbers(name: str) -> tuple[str, ...]:
    return tuple(token if token.isalpha() else "" for token in tokenize_name(name))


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


def _read_numbers(model: str, names: Sequence[str]) -> dict[str, NameReading]:
    """Read names in which a number counts the prompts."""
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
    seeds = read_seeds(fields, trailing, prompts) or [""] * len(names)
    return dict(zip(names, map(NameReading, prompts, seeds, strict=True), strict=True))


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


def _read_texts(names: Sequence[str]) -> dict[str, NameReading]:
    """Read names that contain their prompt, possibly as a subfolder. A number that few names have is the prompt's."""
    labels = {name: match["number"] for name in names if (match := LABELED_SAMPLE.search(name))}
    if not _is_most(len(labels), len(names)):
        labels = {name: match["number"] for name in labels if (match := _FINAL_LABEL.search(name))}
    parts = [(LABELED_SAMPLE.sub("", name) if name in labels else name).strip("/").split("/") for name in names]
    levels = range(1, min(map(len, parts)) + 1)
    level = max(levels, key=lambda level: len({_list_words(own[-level]) for own in parts}))
    texts = _remove_leading_numbers([own[-level] for own in parts])
    readings = {}
    for name, text, trailing in zip(names, texts, _find_trailing_numbers(texts), strict=True):
        prompt = (text[: trailing.start()] if trailing else text) or name
        seed = labels.get(name) or (trailing["number"] if trailing else "")
        readings[name] = NameReading(str(int(prompt)) if prompt.isdecimal() else prompt, seed)
    return readings


def _remove_leading_numbers(texts: Sequence[str]) -> list[str]:
    """Remove the indices before prompts. If few names have one, a number stays where it alone tells two names apart.

    Example:
        >>> _remove_leading_numbers(["2_cats", "3_cats", "007_owl", "fox", "bee"])
        ['2_cats', '3_cats', 'owl', 'fox', 'bee']
    """
    stripped = {text: _LEADING_NUMBERS.sub("", text) if _list_words(text) else text for text in texts}
    if _is_most(sum(text != own for text, own in stripped.items()), len(stripped)):
        return [stripped[text] for text in texts]
    counts = Counter(stripped.values())
    return [stripped[text] if counts[stripped[text]] == 1 else text for text in texts]


def _find_trailing_numbers(texts: Sequence[str]) -> list[re.Match[str] | None]:
    """Return the sample number at the end of each text, or None. VBench's separator, the hyphen, takes precedence.

    Words may follow the number if most names have them, as with `-0_ema`. Otherwise the last number is the sample. If
    a name ends in words, they are a variant if they follow a 0, or also end the names of other prompts.

    Example:
        >>> [match["number"] for match in _find_trailing_numbers(["a_photo_of_2_cats-0", "a_photo_of_3_cats-1"])]
        ['0', '1']
    """

    def describe(match: re.Match[str]) -> tuple[bool, tuple[str, ...]]:
        return "-" in match["separator"], _mask_numbers(match["suffix"])

    candidates = [list(_TRAILING_NUMBER.finditer(text)) for text in texts]
    by_form = group_by((match for own in candidates for match in own), describe)
    common = {form for form, matches in by_form.items() if _is_most(len(matches), len(texts))}
    shared = {form for form, matches in by_form.items() if len({own.string[: own.start()] for own in matches}) > 1}

    def is_plausible(match: re.Match[str]) -> bool:
        return not match["suffix"] or not int(match["number"]) or describe(match) in common or describe(match) in shared

    def rank(match: re.Match[str]) -> tuple[bool, bool, bool]:
        has_suffix = bool(match["suffix"])
        return "-" in match["separator"], has_suffix and describe(match) in common, not has_suffix

    return [max(filter(is_plausible, own), key=rank, default=None) for own in candidates]


def align_prompts(samples: Mapping[str, Sequence[Sample]]) -> dict[str, list[Sample]]:
    """Return the samples by model, with one spelling of each prompt. As in `score`, `a_fox` is `A fox`.

    The first spelling in the alphabet is chosen, unless a model has several prompts with the same words.
    """
    spellings: dict[tuple[str, ...], set[str]] = {}
    ambiguous = set()
    for own in samples.values():
        for words, prompts in group_by({sample.prompt for sample in own}, tokenize_name).items():
            spellings.setdefault(words, set()).update(prompts)
            if len(prompts) > 1:
                ambiguous.add(words)
    chosen = {prompt: min(own) for words, own in spellings.items() if words not in ambiguous for prompt in own}
    return {model: [Sample(chosen.get(prompt, prompt), seed) for prompt, seed in own] for model, own in samples.items()}


def describe_shifted_numbers(samples: Mapping[str, Sequence[Sample]]) -> Iterator[str]:
    """Yield a warning if one model has the prompts 0 to N - 1, and another one 1 to N. Each may just lack a video."""
    prompts = {model: {sample.prompt for sample in own} for model, own in samples.items()}
    from_zero = {len(own): model for model, own in reversed(prompts.items()) if own == set(map(str, range(len(own))))}
    for model, own in prompts.items():
        if len(own) > 1 and len(own) in from_zero and own == set(map(str, range(1, len(own) + 1))):
            yield (
                f"The videos of {model} are numbered from 1, and those of {from_zero[len(own)]} from 0. Equal numbers "
                "were paired. If they are different prompts, pass --names '*' to pair the videos in order."
            )
