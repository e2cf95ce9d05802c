"""Keep the stand-ins for lost videos from deciding that a gate passes.

`compare` counts lost videos as a report does (see `bench.analysis.broken`). That makes a baseline with an error easier
to match, and adds pairs that nobody has measured. A gate must therefore also pass on the other pairs alone.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

import numpy as np

from bench.analysis.broken import find_lost_videos, is_undefined
from bench.analysis.dataframes.comparisons import prompt_codes
from bench.analysis.results import Results
from bench.analysis.stats.joint_test import PairedScores
from bench.gate.metric_comparison import Margin, MetricComparison
from bench.gate.runs import SIDES
from bench.gate.verdicts import compare_scores


def find_lost_pairs(results: Results, metrics: Collection[str], sides: Collection[str] = SIDES) -> list[int]:
    """Return the pairs with a stand-in on one of these sides and metrics, as indices into a `PairedScores`."""
    videos = find_lost_videos(results.records, results.exclusions)
    for index, video in enumerate(results.records):
        if not video.broken and any(is_undefined(video, metric) for metric in metrics):
            videos.append(index)
    scores = results.scores
    return sorted(set(scores["prompt_seed"][scores["video"].isin(videos) & scores["method"].isin(sides)]))


def compare_with_and_without(
    results: Results,
    scores: Sequence[PairedScores],
    lost_pairs: Sequence[list[int]],
    margins: Mapping[str, Margin],
    *,
    gains_count: bool,
) -> list[MetricComparison]:
    """Return the comparisons on all pairs. Each also fails, or is inconclusive, if it is so without its lost pairs."""
    prompts = prompt_codes(results.scores)
    comparisons = compare_scores(scores, prompts, margins, gains_count=gains_count)
    if not any(lost_pairs):
        return comparisons
    intact = compare_scores(
        list(map(_drop_pairs, scores, lost_pairs, strict=True)), prompts, margins, gains_count=gains_count
    )
    return list(map(_keep_stricter, comparisons, intact, strict=True))


def _drop_pairs(scores: PairedScores, pairs: list[int]) -> PairedScores:
    old, new = scores.old.copy(), scores.new.copy()
    old[pairs] = new[pairs] = np.nan
    return replace(scores, old=old, new=new)


def _keep_stricter(comparison: MetricComparison, intact: MetricComparison) -> MetricComparison:
    """Return the numbers of all pairs, with the outcome of the intact pairs if that is worse."""
    is_stricter = bool(intact.failures) or (intact.inconclusive and not comparison.inconclusive)
    if comparison.failures or not is_stricter:
        return comparison
    return replace(
        comparison,
        verdict=intact.verdict,
        margin=intact.margin,
        failures=tuple(f"without the lost videos, {failure}" for failure in intact.failures),
        inconclusive=intact.inconclusive,
        prompts_needed=intact.prompts_needed,
    )
