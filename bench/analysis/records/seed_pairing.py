"""Pair the seeds of external videos, because different programs rarely use the same seed values.

Example:
    >>> match_seeds({42, 7}, {0, 1}), match_seeds({0, 5}, {0, 1})
    ({7: 0, 42: 1}, {})
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from bench._system.console import join_words
from bench.analysis.inline_code import without_backticks
from bench.store.records import Record


def use_name_as_prompt(record: Record) -> Record:
    """Use the video's name as its prompt if the prompt is unknown, so that videos are paired by name."""
    if record.prompt.text:
        return record
    return replace(record, prompt=replace(record.prompt, text=record.prompt.id))


def match_seeds(seeds: Collection[int], reference: Collection[int]) -> dict[int, int]:
    """Map seeds to the reference seeds in ascending order. The mapping is empty if the two share any seed."""
    if not set(seeds).isdisjoint(reference):
        return {}
    return dict(zip(sorted(seeds), sorted(reference), strict=False))


def with_paired_seeds(records: Sequence[Record]) -> tuple[tuple[Record, ...], tuple[str, ...]]:
    """Renumber the seeds of external videos so that they pair up. Return the records and notes on the pairing.

    Many programs pick a new seed for every video, so each prompt is matched separately. The reference seeds are those
    of a generated model if there is one, and otherwise those of the first model that has the prompt.
    """
    seeds: dict[str, dict[str, set[int]]] = {}  # by prompt and method, with the generated models first
    for record in sorted(records, key=lambda record: bool(record.source)):
        seeds.setdefault(record.prompt_key, {}).setdefault(record.method, set()).add(record.seed)

    external = {record.method for record in records if record.source}
    mappings: dict[str, dict[str, dict[int, int]]] = {}  # from stored to paired seeds, by method and prompt
    for prompt, seeds_by_method in seeds.items():
        reference = next(iter(seeds_by_method.values()))
        for method, model_seeds in seeds_by_method.items():
            mapping = match_seeds(model_seeds, reference)
            if mapping and method in external:
                mappings.setdefault(method, {})[prompt] = mapping

    paired = []
    for record in records:
        mapping = mappings.get(record.method, {}).get(record.prompt_key, {})
        paired.append(replace(record, seed=mapping.get(record.seed, record.seed)))

    notes = []
    titles = {record.method: without_backticks(record.title) for record in records}
    for method, title in titles.items():
        if method in mappings:
            notes.append(_describe_pairing(title, list(mappings[method].values())))
    if any(len(seeds[record.prompt_key]) > 1 for record in records if not record.prompt.text):
        notes.append("Videos without a prompt are paired by file name.")
    return tuple(paired), tuple(notes)


def _describe_pairing(title: str, mappings: Sequence[Mapping[int, int]]) -> str:
    """Describe how a model's seeds were renumbered, given the mapping of each prompt."""
    pairs = sorted({pair for mapping in mappings for pair in mapping.items()})
    differs_between_prompts = len(pairs) > max(map(len, mappings))
    if differs_between_prompts:
        return f"{title}: its seeds differ from prompt to prompt, and are paired with the other models' in order."
    original = join_words([str(seed) for seed, _ in pairs])
    paired = join_words([str(seed) for _, seed in pairs])
    if len(pairs) == 1:
        return f"{title}: seed {original} is paired with seed {paired}."
    return f"{title}: seeds {original} are paired with seeds {paired}."
