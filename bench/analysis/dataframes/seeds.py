"""Pairs the seeds of videos made elsewhere: numbers that the programs of two models chose are no pairs by themselves.

Example:
    >>> paired_seeds({42, 7}, {0, 1}), paired_seeds({0, 5}, {0, 1})
    ({7: 0, 42: 1}, {})
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from bench._system.console import join_words
from bench.analysis.leaderboard.inline_code import without_backticks
from bench.store.records import Record


def use_name_as_prompt(record: Record) -> Record:
    """Returns a record whose text is the name of the video where nobody knows its prompt."""
    return record if record.prompt.text else replace(record, prompt=replace(record.prompt, text=record.prompt.id))


def match_seeds(own: Collection[int], others: Collection[int]) -> dict[int, int]:
    """Returns the seed of others that each own one stands beside, in order; nothing where any seed is shared."""
    return {} if set(own) & set(others) else dict(zip(sorted(own), sorted(others), strict=False))


def with_paired_seeds(records: Sequence[Record]) -> tuple[tuple[Record, ...], tuple[str, ...]]:
    """Returns records whose rows share seeds, and a sentence per row of external videos that had others.

    Rows are paired by prompt and seed, and many programs draw a new seed for every video. So each prompt is looked at
    by itself: the seeds of a method that ran here count, else those of the first row that has the prompt.
    """
    seeds: dict[str, dict[str, set[int]]] = {}
    for record in sorted(records, key=lambda record: bool(record.source)):
        seeds.setdefault(record.prompt_key, {}).setdefault(record.method, set()).add(record.seed)
    external = {record.method for record in records if record.source}
    new: dict[str, dict[str, dict[int, int]]] = {}
    for prompt, rows in seeds.items():
        first = next(iter(rows.values()))
        for row in rows:
            if row in external and (pairs := match_seeds(rows[row], first)):
                new.setdefault(row, {})[prompt] = pairs
    titles = {record.method: without_backticks(record.title) for record in records}
    notes = [_describe_pairing(title, [*new[row].values()]) for row, title in titles.items() if row in new]
    paired = (replace(r, seed=new.get(r.method, {}).get(r.prompt_key, {}).get(r.seed, r.seed)) for r in records)
    return tuple(paired), tuple(notes)


def _describe_pairing(title: str, prompts: Sequence[Mapping[int, int]]) -> str:
    pairs = sorted({pair for prompt in prompts for pair in prompt.items()})
    if len(pairs) > max(map(len, prompts)):
        return f"{title}: its seeds differ from prompt to prompt, and stand beside those of the other rows in order."
    own, others = (join_words(list(map(str, seeds))) for seeds in zip(*pairs, strict=True))
    if len(pairs) == 1:
        return f"{title}: seed {own} is paired with seed {others}."
    return f"{title}: seeds {own} are paired with seeds {others}."
