"""Pair videos with prompts by a number in their names: `3-0_ema`, `prompt_3/0`, `ComfyUI_00008_`."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from bench.inputs.file_names import tokenize_name
from bench.inputs.pairing.by_list import find_id_columns
from bench.inputs.pairing.numbers import (
    BATCH_LABELS,
    GENERIC_WORDS,
    JOB_LABELS,
    SMALL_SET_SIZE,
    NumberField,
    find_number_fields,
    follows_shared_number,
    read_seeds,
)
from bench.inputs.pairing.types import MAY_BE_EPOCH, Pairing, PromptList, VideoNames

Tokens = Sequence[str]
"""The words and numbers of one name."""

SELF_FORCING_ENDINGS = ("ema", "regular", "lora")
"""The last word in the names of Self-Forcing and its successors, such as `3-0_ema`. The prompt's number comes first."""


def pair_by_number(videos: VideoNames, listing: PromptList) -> Iterator[Pairing]:
    """Yield each pairing in which a number in the names is the prompt's index, or a running index of the videos."""
    names = [tokenize_name(name) for name in videos.names]
    fields = _relabel_batches_as_prompts(find_number_fields(names, videos.names[0]))
    fields = _relabel_samples_as_prompts(fields, len(listing.deduplicate()))
    if batched := _pair_by_batches(names, fields, listing):
        yield batched
        return
    if _restarts_per_job(names, fields):
        return
    candidates = _select_prompt_fields(_drop_model_numbers(fields, len(listing.texts)))
    for pairing in _pair_by_prompt_number(candidates, fields, names, listing):
        rival = _find_rival(pairing, fields, names, listing)
        yield replace(pairing, doubt="two numbers in the file names fit the list", rival=rival) if rival else pairing
    if len(candidates) == 1 and candidates == _select_prompt_fields(fields):  # Each epoch repeats the whole list.
        yield from _pair_by_running_number(candidates[0], fields, listing.deduplicate())


def numbers_cover_list(videos: VideoNames, listing: PromptList) -> bool:
    """Return whether a number in the names indexes every prompt of the list."""
    return any(pairing.is_balanced for pairing in pair_by_number(videos, listing))


def _relabel_batches_as_prompts(fields: list[NumberField]) -> list[NumberField]:
    """Drop labels such as `batch` if no other number can be the prompt's index, as in `batch_3_seed42`."""
    if any(field.varies and field.may_count_prompts for field in fields):
        return fields
    return [replace(field, label="") if field.label in BATCH_LABELS and field.varies else field for field in fields]


def _relabel_samples_as_prompts(fields: list[NumberField], num_prompts: int) -> list[NumberField]:
    """Drop the label `sample` from a leading number that alone covers a long list: `sample_49_1` for 50 prompts."""
    varying = [field for field in fields if field.varies]
    covering = [field for field in varying if field.num_distinct >= num_prompts > SMALL_SET_SIZE]
    if len(covering) != 1 or varying[0].label != "sample" or varying[0].num_distinct != num_prompts:
        return fields
    return [replace(field, label="") if field is varying[0] else field for field in fields]


def _restarts_per_job(names: Sequence[Tokens], fields: Sequence[NumberField]) -> bool:
    """Return whether some names differ only in the number of a job, as `gpu0_1` and `gpu1_1` do."""
    job_positions = {field.position for field in fields if field.label in JOB_LABELS}
    without_jobs = {tuple(token for index, token in enumerate(name) if index not in job_positions) for name in names}
    return len(without_jobs) < len(names)


def _drop_model_numbers(fields: Sequence[NumberField], num_prompts: int) -> Sequence[NumberField]:
    """Drop epochs and steps, unless no other number can be the prompt's. `ep1` alone may also be an episode."""
    others = [field for field in fields if field.may_count_prompts and not field.names_model]
    counters = [field for field in others if (field.varies or field.standalone) and not _may_be_model_version(field)]
    if any(min(field.values) <= num_prompts for field in counters):
        return others
    return fields


def _find_rival(
    pairing: Pairing, fields: Sequence[NumberField], names: Sequence[Tokens], listing: PromptList
) -> Pairing | None:
    """Return a different pairing by another unlabeled number that covers at least as many prompts, or None.

    Against the leading zeros of `003_0` or the ending of `3-0_ema`, the other number must cover the whole list.
    """
    chosen = pairing.number
    if chosen is None or chosen.is_prompt_number:
        return None
    for field in fields:
        counts_samples = field.label == "sample" and field.position > chosen.position
        if field is chosen or counts_samples or field.names_model or not (field.varies and field.may_count_prompts):
            continue
        is_unlikely = (chosen.padded and not field.padded) or names[0][-1] in SELF_FORCING_ENDINGS
        for other in _pair_by_field(field, fields, listing):
            covers_list = set(other.texts) == set(listing.texts)
            is_plausible = field.num_distinct >= chosen.num_distinct and (covers_list or not is_unlikely)
            if other.texts != pairing.texts and is_plausible:
                return other
    return None


def _select_prompt_fields(fields: Sequence[NumberField]) -> list[NumberField]:
    """Return the number fields that are most likely to be the prompt's index, from left to right."""
    possible = [field for field in fields if field.may_count_prompts]
    labeled = [field for field in possible if field.is_prompt_number]
    varying = [field for field in possible if field.varies]
    not_samples = [field for field in varying if field.label != "sample"]
    return labeled or not_samples or varying or possible[:1]


def _pair_by_prompt_number(
    candidates: Sequence[NumberField], fields: Sequence[NumberField], names: Sequence[Tokens], listing: PromptList
) -> list[Pairing]:
    """Return the pairings in which one of the candidates is the number of the prompt.

    Generators write the prompt's number before the sample's, so the first candidate that fits the list is taken. A
    later one competes with it if only the later one has leading zeros, as in `0/003`.
    """
    fitting = []
    for field in candidates:
        pairings = list(_pair_by_field(field, fields, listing))
        if pairings or max(field.values) <= len(listing.texts):
            fitting.append((field, pairings))
    if not fitting:
        return []
    (field, pairings), *later = fitting
    rivals = [pairing for other, others in later if other.padded and not field.padded for pairing in others]
    complete = [pairing for pairing in (*pairings, *rivals) if pairing.is_balanced]
    if follows_shared_number(field, fields):
        # With a short list, `3_0` to `3_4` may be five samples of prompt 3.
        return complete if len(listing.texts) > SMALL_SET_SIZE else []
    if _others_count_samples(field, fields, names, len(listing.texts)):
        return complete or pairings
    return complete


def _others_count_samples(
    field: NumberField, fields: Sequence[NumberField], names: Sequence[Tokens], num_prompts: int
) -> bool:
    """Return whether the other numbers count samples, so that `field` may cover only a part of the list."""
    others = [other for other in fields if other is not field and other.varies]
    unlabeled = [other for other in others if other.may_count_prompts and other.label != "sample"]
    if any(other.has_gaps for other in unlabeled):
        return False
    if len(names) != num_prompts:
        return True
    # One video per prompt suggests a complete run, numbered in batches or per job. Accept only clear counterevidence.
    if unlabeled and len(names[0]) == 2 and not field.padded:
        return False  # `0_0` to `2_1` may be six prompts in batches of two.
    for other in unlabeled:
        is_full_grid = other.num_distinct * field.num_distinct == num_prompts
        if not is_full_grid or other.num_distinct > field.num_distinct:
            return False
    jobs = [other.values for other in others if other.label in JOB_LABELS]
    prompts_with_jobs = set(zip(field.values, *jobs, strict=True))
    return len(prompts_with_jobs) == field.num_distinct  # No two jobs use the same number.


def _pair_by_field(field: NumberField, fields: Sequence[NumberField], listing: PromptList) -> Iterator[Pairing]:
    """Yield a pairing for each numbering of the list that has all values of a field."""
    samples = Counter(field.values)
    trailing = [other for other in fields if other.position > field.position]
    for description, prompt_by_number in _list_numberings(listing, field):
        texts = tuple(prompt_by_number.get(value, "") for value in field.values)
        if all(texts):
            is_balanced = len(samples) == len(prompt_by_number) and len(set(samples.values())) == 1
            yield Pairing(
                texts,
                read_seeds(fields, trailing, texts),
                f"the number in their names, {description}",
                is_balanced,
                first_number=min(prompt_by_number),
                number=field,
                doubt=MAY_BE_EPOCH if field.names_model else "",
            )


def _list_numberings(listing: PromptList, field: NumberField) -> Iterator[tuple[str, dict[int, str]]]:
    """Yield each plausible way to number the list, as a description and the prompt of each number.

    The list's own ids come first. Otherwise its lines, or its distinct prompts if it has one line per seed, are counted
    from 0 or from 1.
    """
    sequences = list(dict.fromkeys([tuple(listing.deduplicate()), tuple(listing.texts)]))
    line_numberings = [dict(enumerate(texts, start=first)) for texts in sequences for first in (0, 1)]
    columns = list(find_id_columns(listing))
    custom = [column for column in columns if column.prompts not in line_numberings]
    for column in custom:
        yield "as in the list", column.prompts

    values = set(field.values)
    lengths = {len(texts) for texts in sequences}
    has_known_end = listing.first_number is not None or max(values) in lengths
    if min(values) > 1 and (_may_be_model_version(field) or not has_known_end):
        return  # If the numbers do not include the first prompt of the list, they must include the last one.
    certain_ids = [column.prompts.keys() for column in custom if column.certain]
    if certain_ids and (len(values) not in lengths or any(values <= ids for ids in certain_ids)):
        return  # If the list has ids, line numbers apply only where they cover it and the ids do not fit.

    names_count_seeds = len(values) < len(field.values) and max(values) < len(sequences[0])
    if names_count_seeds:
        sequences = sequences[:1]
    stated_starts = {min(column.prompts) for column in columns if column not in custom}
    starts = [min(values)] if min(values) in stated_starts else [0, 1]
    if listing.first_number is not None:
        starts = [listing.first_number]
    for first in starts:
        for texts in sequences:
            yield f"from {first}", dict(enumerate(texts, start=first))


def _may_be_model_version(field: NumberField) -> bool:
    """Return whether a small number follows an unknown word, as in `pika_2`."""
    has_unknown_label = bool(field.label) and not field.is_prompt_number and field.label not in GENERIC_WORDS
    return has_unknown_label and not field.padded and max(field.values) <= SMALL_SET_SIZE


def _pair_by_running_number(
    field: NumberField, fields: Sequence[NumberField], prompts: Sequence[str]
) -> Iterator[Pairing]:
    """Yield the pairing of consecutively numbered videos, with several samples of each prompt in a row."""
    values = field.values
    per_prompt, remainder = divmod(len(values), len(prompts))
    first = min(values)
    is_consecutive = first <= 1 and sorted(values) == list(range(first, first + len(values)))
    if is_consecutive and per_prompt > 1 and not remainder:
        texts = tuple(prompts[(value - first) // per_prompt] for value in values)
        seeds = tuple(str((value - first) % per_prompt) for value in values)
        rule = f"the number in their names, from {first}, {per_prompt} in a row for each prompt"
        pairing = Pairing(texts, seeds, rule, by_position=True, number=field)
        if len(prompts) > 1 and not _seeds_restart_per_prompt(fields, texts, per_prompt):
            doubt = f"the file numbers may count {per_prompt} videos of each prompt in a row, or repeat the whole list"
            rival = Pairing(tuple(prompts[(value - first) % len(prompts)] for value in values))
            pairing = replace(pairing, doubt=doubt, rival=rival)
        yield pairing


def _seeds_restart_per_prompt(fields: Sequence[NumberField], texts: Sequence[str], per_prompt: int) -> bool:
    """Return whether the names give every prompt the same seeds: `1_seed7`, `2_seed8`, `3_seed7`, `4_seed8`."""
    return len(set(read_seeds(fields, (), texts))) == per_prompt


def _pair_by_batches(names: Sequence[Tokens], fields: Sequence[NumberField], listing: PromptList) -> Pairing | None:
    """Return the pairing of names that are a batch and an index in it: `0_0` to `2_1` for ten prompts, four per batch.

    The last batch must be partial and the list longer than `SMALL_SET_SIZE`. Otherwise the names may be prompts and
    samples of an unfinished run.
    """
    num_prompts = len(listing.texts)
    if len(fields) != 2 or any(len(name) != 2 for name in names) or not SMALL_SET_SIZE < num_prompts == len(names):
        return None
    if len(set(listing.texts)) < num_prompts or any(find_id_columns(listing)):
        return None
    batch, index = fields
    first_batch = min(batch.values)
    first_index = min(index.values)
    size = max(index.values) - first_index + 1
    if batch.padded or max(first_batch, first_index) > 1 or size > num_prompts // 2 or num_prompts % size == 0:
        return None
    lines = [(b - first_batch) * size + i - first_index for b, i in zip(batch.values, index.values, strict=True)]
    if sorted(lines) != list(range(num_prompts)):
        return None
    texts = tuple(listing.texts[line] for line in lines)
    return Pairing(texts, (), f"the number in their names, {size} in a batch", batched=True)
