"""Pair the seeds of external videos, because different programs rarely use the same seed values.

Example:
    >>> match_seeds({42, 7}, {0, 1}), match_seeds({0, 5}, {0, 1})
    ({7: 0, 42: 1}, {})
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from bench._system.console import join_words
from bench.analysis.inline_code import without_backticks
from bench.store.records import Record


def use_name_as_prompt(record: Record) -> Record:
    """Use the video's name as its prompt if the prompt is unknown, so that videos are paired by name."""
    return record if record.prompt.text else replace(record, prompt=replace(record.prompt, text=record.prompt.id))


def match_seeds(seeds: Collection[int], reference: Collection[int]) -> dict[int, int]:
    """Map seeds to the reference seeds in ascending order. The mapping is empty if the two share any seed."""
    return {} if set(seeds) & set(reference) else dict(zip(sorted(seeds), sorted(reference), strict=False))


def with_paired_seeds(records: Sequence[Record]) -> tuple[tuple[Record, ...], tuple[str, ...]]:
    """Renumber the seeds of external videos so that they pair up. Return the records and notes on the pairing.

    Many programs pick a new seed for every video, so each prompt is matched separately. The reference seeds are those
    of a generated model if there is one, and otherwise those of the first model that has the prompt.
    """
    seeds: dict[str, dict[str, set[int]]] = {}
    for record in sorted(records, key=lambda record: bool(record.source)):
        seeds.setdefault(record.prompt_key, {}).setdefault(record.method, set()).add(record.seed)
    external = {record.method for record in records if record.source}
    mappings: dict[str, dict[str, dict[int, int]]] = {}
    for prompt, by_method in seeds.items():
        reference = next(iter(by_method.values()))
        for method in by_method:
            if method in external and (pairs := match_seeds(by_method[method], reference)):
                mappings.setdefault(method, {})[prompt] = pairs
    titles = {record.method: without_backticks(record.title) for record in records}
    notes = [
        _describe_pairing(title, [*mappings[method].values()]) for method, title in titles.items() if method in mappings
    ]
    if any(len(seeds[record.prompt_key]) > 1 for record in records if not record.prompt.text):
        notes.append("Videos without a prompt are paired by file name.")
    paired = (replace(r, seed=mappings.get(r.method, {}).get(r.prompt_key, {}).get(r.seed, r.seed)) for r in records)
    return tuple(paired), tuple(notes)


def _describe_pairing(title: str, prompts: Sequence[Mapping[int, int]]) -> str:
    pairs = sorted({pair for prompt in prompts for pair in prompt.items()})
    if len(pairs) > max(map(len, prompts)):
        return f"{title}: its seeds differ from prompt to prompt, and are paired with the other models' in order."
    original, paired = (join_words(list(map(str, seeds))) for seeds in zip(*pairs, strict=True))
    if len(pairs) == 1:
        return f"{title}: seed {original} is paired with seed {paired}."
    return f"{title}: seeds {original} are paired with seeds {paired}."
