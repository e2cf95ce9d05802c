"""The one sentence of a scorecard. It names a winner only if the paired tests support that."""

from collections.abc import Mapping, Sequence

import pandas as pd

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.dataframes.comparisons import has_too_few_prompts
from bench.analysis.exclusions import STATIC_ROWS, Cause
from bench.analysis.metric_names import GUARD_METRICS
from bench.analysis.ranking.marks import Ranking
from bench.analysis.ranking.rows import TableRow
from bench.analysis.results import Results
from bench.analysis.temporal.paired_qualities import moves_clearly_more
from bench.report_content.scorecard.card import ScorecardRow
from bench.report_content.scorecard.findings import describe_main_cause
from bench.report_content.sentences.outcomes import describe_video
from bench.report_content.sentences.phrases import format_metric_list, format_model_list
from bench.report_content.sentences.scope import describe_duration, describe_prompt_count
from metrics.api import MetricInfo
from metrics.failures.time_to_failure import TIME_TO_FAILURE

MAX_NAMED_LEADERS = 5

AMONG_RANKED = " among the ranked models"
"""Qualifies a lead if the table also shows models that were not tested against the leaders."""

MAX_NAMED_WINNERS = 3
"""With more distinct winners than this, the verdict says that no model wins on every metric."""


def write_verdict(
    rows: Sequence[ScorecardRow],
    rankings: Sequence[Ranking],
    failures: Ranking,
    comparisons: pd.DataFrame,
    results: Results,
) -> str:
    """Return the verdict on the rankings of some columns or, if there are none, on the time to failure."""
    models = [row for row in rows if row.model.is_model and row.model.ok]
    if not any(row.model.ok for row in rows):
        return "No model has a score yet."
    if not models:
        return "Trivial baselines and the ground truth are references: none is ranked."
    only_model = models[0].stability if len(models) == 1 else None
    if only_model is not None and only_model.row.ok == 1:
        (video,) = only_model.videos.values()
        if only_model.onsets or not only_model.row.is_excluded_for(*STATIC_ROWS):  # Else, a sentence below says so.
            return describe_video(video, only_model.row.title)
    has_no_failure_scores = all(row.stability is None for row in models)
    if has_no_failure_scores or (rankings and only_model is None):
        claim = _judge_metrics([row.model for row in models], rankings, comparisons)
    else:
        claim = judge_failures(models, failures, comparisons, results)
    toys = "toy models, " if all(row.model.is_toy for row in models) else ""
    return f"{claim} ({toys}{describe_scope(results)})."


def describe_scope(results: Results) -> str:
    """Return the number of prompts and the duration of the videos, such as "13 prompts, 59.8 s"."""
    prompts = describe_prompt_count(results)
    duration = describe_duration(results)
    return f"{prompts}, {duration}" if duration else prompts


def judge_failures(
    models: Sequence[ScorecardRow], ranking: Ranking, comparisons: pd.DataFrame, results: Results
) -> str:
    """Return a clause on which model lasts longest, and whether that is significant."""
    if len(ranking.order) < 2:
        return _describe_without_ranking(models)
    top = [row for row in models if row.model.method in ranking.top]
    names = format_model_list([row.model.title for row in top])
    among = AMONG_RANKED if ranking.left_out else ""

    if len(top) == 1 and ranking.leaders:
        return _describe_winner(ranking, {row.model.method: row.model.title for row in models})
    if len(top) == 1:
        return f"No clear winner: {_explain_lost_lead(top[0].model, ranking, among)}"
    is_ranked_pair = comparisons["first"].isin(ranking.methods) & comparisons["second"].isin(ranking.methods)
    tests = comparisons[is_ranked_pair & (comparisons["metric"] == TIME_TO_FAILURE.name)]
    favorites = _find_favorites(top, ranking)
    looks = f"{format_model_list(favorites)} {pluralize(len(favorites), 'looks', 'look')}" if favorites else ""
    if not _count_failed(models):
        claim = _describe_no_failure(models)
    elif ranking.leaders == ranking.top:
        claim = f"{join_words([row.model.title for row in top], most=MAX_NAMED_LEADERS)} tie for the lead{among}"
    elif not tests["prompts"].all():
        return f"{_describe_failed(models)}; the models have different prompts and cannot be ranked"
    elif len(tests) and has_too_few_prompts(tests):
        lack = f"too few prompts to rank {names if ranking.left_out else 'the models'}"
        if favorites:
            lack = f"{looks} {'better' if len(top) == 2 else 'best'}, but there are {lack}"
        return f"{_describe_failed(models)}; {lack}"
    elif favorites:
        others = format_model_list([row.model.title for row in top if row.model.title not in favorites])
        motion = _describe_motion(top, results)
        return f"{looks} better than {others}, but not significantly" + (f"; {motion}" if motion else "")
    else:
        claim = f"No clear difference between {names}"
    motion = _describe_motion(top, results)
    return f"{claim}, but {motion}" if motion else claim


def _find_favorites(tied: Sequence[ScorecardRow], ranking: Ranking) -> list[str]:
    """Return the titles of the tied models that last longest, unless that is due to stagnation or longer videos."""
    best = [row for row in tied if row.model.method in ranking.best]
    others = [row for row in tied if row.model.method not in ranking.best]
    can_win = all(row.stability is not None for row in best) and ranking.can_win(*ranking.best)
    others_fail = bool(others) and all(_count_failed([row]) for row in others)
    return [row.model.title for row in best] if can_win and others_fail else []


def _describe_winner(ranking: Ranking, titles: Mapping[str, str]) -> str:
    """Name the sole leader. Beside a model that is left out, say which models it beats."""
    winner, *beaten = (titles[method] for method in ranking.methods)
    if not ranking.left_out:
        return f"{winner} lasts significantly longest"
    left_out = [titles[method] for method in ranking.left_out]
    return (
        f"{winner} lasts significantly longer than {format_model_list(beaten)}; "
        f"{format_model_list(left_out)} {pluralize(len(left_out), 'is', 'are')} not ranked"
    )


def _describe_without_ranking(models: Sequence[ScorecardRow]) -> str:
    """Describe the only model that can be ranked, or else count the failures of all models."""
    usable = [row for row in models if row.model.ranked or not row.model.is_compared_on(None)] or models
    if len(usable) > 1:
        return f"{_describe_failed(models)}; the models cannot be ranked"
    (row,) = usable
    title = row.model.title
    claim = _describe_failed(usable, f" of {title}") if row.stability else f"{title} was not checked for failures"
    unranked = [other.model for other in models if other is not row]
    if len(unranked) == 1:
        return f"{claim}; {unranked[0].title} is not ranked, because {unranked[0].unranked}"
    if unranked:
        return f"{claim}; {format_model_list([other.title for other in unranked])} are not ranked"
    return f"{claim}; main finding: {_name_main_finding(row)}" if row.findings else claim


def _name_main_finding(row: ScorecardRow) -> str:
    """Return the first finding. A cause of failure is only counted, like "freeze 6/6", as the table has its time."""
    model = row.stability
    if model is None or not model.main_cause or row.model.is_excluded_for(*STATIC_ROWS) or row.model.broken:
        return row.findings[0]
    return describe_main_cause(model)


def _explain_lost_lead(row: TableRow, ranking: Ranking, among: str) -> str:
    """Say why a model is not the winner, although it is significantly better than the other models."""
    exclusion = ranking.exclusions.get(row.method)
    if exclusion is not None and exclusion.cause is Cause.NO_DEGRADATION_SCORE:
        return f"not all failures of {row.title} are counted"
    if exclusion is not None:
        return f"{row.title} lasts longest{among}, but {exclusion.reason}"
    return "the models differ in their prompts or durations"


def _count_failed(models: Sequence[ScorecardRow]) -> int:
    return sum(len(row.stability.onsets) for row in models if row.stability is not None)


def _describe_no_failure(models: Sequence[ScorecardRow]) -> str:
    if any(row.stability.num_blank for row in models if row.stability is not None):
        return "No failure other than blank frames"
    return "No failure found"


def _describe_failed(models: Sequence[ScorecardRow], owner: str = "") -> str:
    """Return a clause such as "6 of 12 videos fail". `owner` follows the word "videos"."""
    num_failed = _count_failed(models)
    if not num_failed:
        return f"{_describe_no_failure(models)} in any video{owner}"
    num_videos = sum(len(row.stability.videos) for row in models if row.stability is not None)
    return f"{num_failed} of {count_noun(num_videos, 'video')}{owner} {pluralize(num_failed, 'fails', 'fail')}"


def _describe_motion(tied: Sequence[ScorecardRow], results: Results) -> str:
    """Return a clause on the one of some tied models that moves clearly more than the others, or that stagnates."""
    stagnant = [row.model.title for row in tied if row.model.is_excluded_for(Cause.STAGNANT)]
    if stagnant:
        return f"{format_model_list(stagnant)} {pluralize(len(stagnant), 'is', 'are')} stagnant"
    fastest, *others = sorted(tied, key=lambda row: row.motion or 0.0, reverse=True)
    videos = results.finished(fastest.model.method)
    if not all(moves_clearly_more(videos, results.finished(other.model.method)) for other in others):
        return ""
    second = others[0]
    if not fastest.motion or not second.motion:
        return ""
    factor = fastest.motion / second.motion  # "Moves more" would read as praise, but flicker also counts as motion.
    return f"{fastest.model.title} moves {factor:.1f} times as much as {second.model.title}"


def _judge_metrics(models: Sequence[TableRow], rankings: Sequence[Ranking], comparisons: pd.DataFrame) -> str:
    """Name the models that are significantly better than all others in a column."""
    rankings = [own for own in rankings if own.column.better != "neither" and own.column.name not in GUARD_METRICS]
    contests = [ranking.column for ranking in rankings]
    if len(models) == 1:
        return f"Scores of {models[0].title}"
    if not contests:
        return "These metrics are diagnostic, and name no winner"
    tests = comparisons[comparisons["metric"].isin([column.name for column in contests])]
    if not tests["prompts"].any():
        return "The models cannot be ranked"

    won_columns: dict[str, list[MetricInfo]] = {}
    among = ""
    titles = {row.method: row.title for row in models}
    for ranking in rankings:
        if len(ranking.top) == 1 and ranking.leaders:
            won_columns.setdefault(titles[ranking.leaders[0]], []).append(ranking.column)
            if ranking.left_out:
                among = AMONG_RANKED
    if has_too_few_prompts(tests):
        return "Too few prompts to name a winner"
    if not won_columns:
        claim = f"No clear winner on {format_metric_list(contests, 'or')}"
        best = [row for row in models if all(own.get_mark(row.method) == "best" for own in rankings)]
        is_significant = all(len(own.top) == 1 for own in rankings)
        if len(best) != 1:
            return claim
        doubts = [own.exclusions[best[0].method].reason for own in rankings if best[0].method in own.exclusions]
        doubt = doubts[0] if is_significant and doubts else "not significantly"
        return f"{claim}: {best[0].title} looks best, but {doubt}"
    if len(won_columns) > MAX_NAMED_WINNERS:
        return "No model wins on every metric"
    (winner, won), *others = won_columns.items()
    clauses = [f"{winner} is significantly best{among} on {format_metric_list(won)}"]
    clauses += [f"{title} on {format_metric_list(won)}" for title, won in others]
    return "; ".join(clauses)
