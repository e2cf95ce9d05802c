"""Find the rows and the means that lack more than `MAX_MISSING_FRACTION` of the prompts that most rows have.

A lost video is not missing, because it counts in the means. See `bench.analysis.broken`.

Example:
    >>> find_shortfalls({"base": {"fox", "owl"}, "ours": {"fox"}})
    {'ours': Shortfall(present=1, usual=2)}
"""

from collections import Counter
from collections.abc import Mapping, Sequence, Set
from itertools import permutations
from typing import NamedTuple

from bench._system.grouping import group_by
from bench.analysis.broken import has_own_error
from bench.analysis.records.clip_counts import ResultFileRecord
from bench.inputs.result_files.imports import is_measured
from bench.inputs.result_files.reader import omits_videos
from bench.store.records import Record

MAX_MISSING_FRACTION = 0.05

PromptsByMethod = dict[str, set[str]]


class Shortfall(NamedTuple):
    """How many of the usual prompts a model has."""

    present: int
    usual: int


class Coverage(NamedTuple):
    """The shortfall of each unfinished row, and the unfinished metrics of each row. Both are by method."""

    rows: Mapping[str, Shortfall]
    metrics: Mapping[str, frozenset[str]]


def find_shortfalls(prompts: Mapping[str, Set[str]]) -> dict[str, Shortfall]:
    """Return the models that lack too many prompts. One that shares none is no rival of the others."""
    counts = Counter(prompt for own in prompts.values() for prompt in own)
    rivals = {method: own for method, own in prompts.items() if any(counts[prompt] > 1 for prompt in own)}
    if len(rivals) == 2:
        largest = max(map(len, rivals.values()))
        usual = {prompt for own in rivals.values() if len(own) == largest for prompt in own}
    else:
        usual = {prompt for prompt, count in counts.items() if 2 * count > len(rivals)}
    return {
        method: Shortfall(len(usual & own), len(usual))
        for method, own in rivals.items()
        if len(usual - own) > MAX_MISSING_FRACTION * len(usual)
    }


def _list_prompts(records: Sequence[Record]) -> tuple[PromptsByMethod, dict[str, PromptsByMethod]]:
    """Return the prompts for which each model has a video and, by metric, those for which it has a score."""
    videos: PromptsByMethod = {}
    scores: dict[str, PromptsByMethod] = {}
    for method, own in group_by(records, lambda record: record.method).items():
        finished = [record for record in own if record.status == "ok"]
        errors = {record.prompt_key for record in own if has_own_error(record)}
        if finished and not isinstance(finished[0], ResultFileRecord):
            videos[method] = errors | {record.prompt_key for record in finished}
        for record in finished:
            for metric, score in record.scores.items():
                if score.status == "ok" and not ("imported" in score.settings and omits_videos(metric, score.parts)):
                    scores.setdefault(metric, {}).setdefault(method, set(errors)).add(record.prompt_key)
    return videos, scores


def measure_coverage(records: Sequence[Record]) -> Coverage:
    """Return the unfinished rows and metrics, given the records of the models without the trivial baselines.

    Result files may have other prompts for each dimension, so their row is unfinished only if all metrics are that it
    shares with another model.
    """
    videos, scores = _list_prompts(records)
    rows = find_shortfalls(videos)
    by_metric = {metric: find_shortfalls(by_method) for metric, by_method in scores.items()}
    metrics = {}
    for method in {method for shortfalls in by_metric.values() for method in shortfalls} - rows.keys():
        unfinished = {metric: found[method] for metric, found in by_metric.items() if method in found}
        if len(unfinished) == sum(method in by_method for by_method in scores.values() if len(by_method) > 1):
            rows[method] = max(unfinished.values())
        else:
            metrics[method] = frozenset(unfinished)
    return Coverage(rows, metrics)


def find_shared_prompts(records: Sequence[Record]) -> set[str]:
    """Return the prompts for which no model lacks a video, or a score of a metric that it has for other prompts."""
    videos, scores = _list_prompts(records)
    groups = [list(by_method.values()) for by_method in (videos, *scores.values()) if by_method]
    lacking = {prompt for group in groups for own, other in permutations(group, 2) for prompt in own - other}
    return {record.prompt_key for record in records if record.status == "ok"} - lacking


def count_unscored(records: Sequence[Record]) -> dict[str, Counter[str]]:
    """Count the finished videos that lack a score which another video of their prompt has, by method and metric."""
    measured: dict[str, set[str]] = {}
    for record in records:
        names = (name for name, score in record.scores.items() if is_measured(score))
        measured.setdefault(record.prompt_key, set()).update(names)
    counts = {record.method: Counter[str]() for record in records}
    for record in records:
        if record.status == "ok":
            scored = {name for name, score in record.scores.items() if score.status == "ok"}
            counts[record.method].update(measured[record.prompt_key] - scored)
    return counts
