"""The notes that qualify the verdict of a scorecard: the winner's weaknesses, ties, and the prompts needed."""

from collections.abc import Collection, Iterator, Sequence
from itertools import combinations

import pandas as pd

from bench._system.console import count_noun, join_words, pluralize
from bench._system.grouping import group_by
from bench.analysis.dataframes.break_rows import merge_cuts
from bench.analysis.dataframes.comparisons import count_fewest_prompts, has_too_few_prompts
from bench.analysis.metric_names import GUARD_METRICS
from bench.analysis.ranking.marks import Ranking, is_better_mean, select_tests
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.failure_column import to_scored_video
from bench.analysis.results import Results
from bench.analysis.stats.sample_size import describe_prompts_needed
from bench.analysis.temporal.paired_qualities import describe_losses
from bench.report_content.scorecard.card import ScorecardRow
from bench.report_content.sentences.phrases import format_metric_list, format_model_list
from bench.store.records import Record
from metrics.failures.rules import jumps_at_switches
from metrics.failures.time_to_failure import TIME_TO_FAILURE

MAX_CHECKED_TIES = 4
"""This many of the models that share the first place are checked for a loss of contrast or sharpness."""


def qualify_failures(
    rows: Sequence[ScorecardRow],
    ranking: Ranking,
    comparisons: pd.DataFrame,
    results: Results,
    failed_in_review: Collection[str],
) -> Iterator[str]:
    """Yield the winner's weaknesses and the ties behind it or, without a winner, advice on how to find one."""
    by_method = {row.model.method: row for row in rows}
    top = [by_method[method] for method in ranking.top]
    flawless = [row.model.title for row in top if row.stability and not row.stability.onsets]
    tests = comparisons[comparisons["metric"] == TIME_TO_FAILURE.name]
    flawed = set(failed_in_review)
    if len(top) == 1:
        yield from _describe_losses_of_winners(rows, [ranking], results)
        yield _describe_ties(ranking, by_method)
    else:
        for row in top[:MAX_CHECKED_TIES]:  # The verdict and a column already show their motion.
            rivals = [other for other in top[:MAX_CHECKED_TIES] if other is not row]
            if loss := _describe_loss(row, rivals, results, with_motion=False):
                flawed.add(row.model.method)
                yield loss
    if len(flawless) > 1:
        # A finding, a cut, a loss of quality or a reviewed failure already tells a model from the others.
        flawed.update(method for method in ranking.top if any(map(merge_cuts, results.finished(method))))
        unremarkable = [row for row in top if not row.findings and row.model.method not in flawed]
        alike = [row.model.title for row in unremarkable if row.model.title in flawless]
        if len(alike) > 1:
            names = format_model_list(alike)
            yield f"{names} have no failure and no other finding. Use longer videos to tell them apart."
    elif len(top) > 1:
        yield _advise_on_prompts(top[0], top[1], tests)


def qualify_winners(rows: Sequence[ScorecardRow], rankings: Sequence[Ranking], results: Results) -> list[str]:
    """Return the sentences on the trivial baselines that beat every model, and on the leaders' weaknesses."""
    baseline_wins = _describe_baseline_wins([row.model for row in rows], rankings)
    return [baseline_wins, *_describe_losses_of_winners(rows, rankings, results)]


def _describe_losses_of_winners(
    rows: Sequence[ScorecardRow], rankings: Sequence[Ranking], results: Results
) -> Iterator[str]:
    """Yield the weaknesses of each column's sole leader. Slow, pale and blurry videos score well on many metrics."""
    by_method = {row.model.method: row for row in rows}
    for ranking in rankings:
        if ranking.best and len(ranking.top) == 1:
            winner, *others = (by_method[method] for method in ranking.methods)
            yield _describe_loss(winner, others, results)


def _describe_loss(
    row: ScorecardRow, rivals: Sequence[ScorecardRow], results: Results, *, with_motion: bool = True
) -> str:
    """Name the first rival that has more motion, contrast or sharpness than a model. Empty if there is none."""
    for rival in rivals:
        videos, rival_videos = results.finished(row.model.method), results.finished(rival.model.method)
        losses = describe_losses(videos, rival_videos, with_motion=with_motion)
        if losses:
            return f"{row.model.title} has {join_words(losses)} than {rival.model.title}."
    return ""


def _describe_ties(ranking: Ranking, rows: dict[str, ScorecardRow]) -> str:
    """Name the models from the second place on, as far as no two of them differ significantly."""
    tied: list[str] = []
    for method in ranking.methods[1:]:
        if any(ranking.differ(*pair) for pair in combinations([*tied, method], 2)):
            break
        tied.append(method)
    if len(tied) < 2:
        return ""
    return f"{format_model_list([rows[method].model.title for method in tied])} do not differ significantly."


def _advise_on_prompts(first: ScorecardRow, second: ScorecardRow, tests: pd.DataFrame) -> str:
    """Say how many prompts it takes to tell the two best models apart. Empty if there is no estimate.

    The pair with the smallest p-value would give a number that is too low, because it is the luckiest of many pairs.
    """
    if len(tests) and has_too_few_prompts(tests):
        models = f"{len({*tests['first'], *tests['second']})} models"
        return f"Among {models}, no difference is significant with fewer than {count_fewest_prompts(tests)} prompts."
    for test in select_tests(tests, [first.model, second.model]).itertuples():
        estimate = describe_prompts_needed(test.difference, test.std, test.prompts, test.equivalent_tests)
        if estimate:
            return f"Telling {first.model.title} from {second.model.title} by their time to failure takes {estimate}."
    return ""


def _describe_baseline_wins(rows: Sequence[TableRow], rankings: Sequence[Ranking]) -> str:
    """Name the columns in which a trivial baseline beats every competing model, because these metrics can be gamed."""
    contests = [ranking for ranking in rankings if ranking.order and ranking.column.name not in GUARD_METRICS]
    baselines = [row for row in rows if row.block == "floors"]
    wins = {row.title: [own.column for own in contests if _beats_all(row, own)] for row in baselines}
    winners = sorted((title for title in wins if wins[title]), key=lambda title: (-len(wins[title]), title))
    if not winners:
        return ""
    (metrics, titles), *others = group_by(winners, lambda title: format_metric_list(wins[title])).items()
    noun = pluralize(len(titles), "The trivial baseline")  # "Still" alone reads as "yet".
    has_better_outsider = any(_beats_all(row, own) for row in rows if row.is_model for own in contests)
    rival = "competing model" if has_better_outsider else "model"
    clauses = [f"{noun} {join_words(titles)} {pluralize(len(titles), 'beats', 'beat')} every {rival} on {metrics}"]
    clauses += [f"{join_words(titles)} on {metrics}" for metrics, titles in others]
    return "; ".join(clauses) + "."


def _beats_all(row: TableRow, ranking: Ranking) -> bool:
    """Return whether a row that does not compete has a better mean than all that do."""
    mean, (_, best_mean) = row.scores[ranking.column.name].mean, ranking.order[0]
    return (
        mean is not None and row.is_compared_on(ranking.column.name) and is_better_mean(ranking.column, mean, best_mean)
    )


def describe_jumps_at_switches(records: Sequence[Record]) -> str:
    """Count the videos that fail by jumps at their prompt changes, which may be intended cuts. Empty without any."""
    titles = []
    for record in records:
        score = record.scores.get(TIME_TO_FAILURE.name)
        if score is not None and "cuts" in score.parts and jumps_at_switches(to_scored_video(record)):
            titles.append(record.title)
    if not titles:
        return ""
    videos = f"{count_noun(len(titles), 'video')} of {format_model_list([*dict.fromkeys(titles)])}"
    return (
        f"{videos} {pluralize(len(titles), 'fails', 'fail')} by jumps at prompt changes. If these cuts are intended, "
        "set the field `cut` to true for each prompt that starts with one."
    )


def describe_borderline(rows: Sequence[ScorecardRow]) -> str:
    """Count the videos whose degradation is so close to the threshold that the opposite verdict is plausible."""
    counts = {row.model.title: row.stability.borderline for row in rows if row.stability and row.stability.borderline}
    if not counts:
        return ""
    total = sum(counts.values())
    videos = f"{count_noun(total, 'video')} of {format_model_list([*counts])}"
    return f"{videos} {pluralize(total, 'is', 'are')} borderline: close to the threshold for degradation."
