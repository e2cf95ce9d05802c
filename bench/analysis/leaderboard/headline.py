"""The headline of a report: which models hold up, which fail, when and how, and then how certain that is.

Example:
    >>> format_time_range([2.98, 3.02]), format_time_range([3.0, 7.44]), format_time_range([0.5])
    ('3.0 s', '3.0 to 7.4 s', '0.5 s')
"""

from __future__ import annotations

import math
from collections.abc import Sequence

import pandas as pd

from bench._system.console import join_words
from bench.analysis.dataframes.comparisons import significant_pairs
from bench.analysis.leaderboard.columns import DEGRADATION, STABLE_TIME, display_title
from bench.analysis.leaderboard.ranking import describe_tested_prompts
from bench.analysis.stats.significance import fewest_prompts
from bench.analysis.temporal.stability import ModelStability, Outcome, VideoStability, is_comparable
from metrics.api import MetricInfo
from metrics.stability.kinds import KINDS

MAX_NAMED = 4
"""Maximum number of models that one clause lists by name. Any further models are only counted."""

VERBS = {
    "oversaturation": "oversaturates",
    "color_cast": "shifts color",
    "darkening": "darkens",
    "washing_out": "washes out",
    "blur": "blurs",
    "noise": "turns noisy",
    "loss_of_structure": "loses structure",
}
"""The verb phrase for each kind of degradation."""


def write_headline(
    models: Sequence[ModelStability], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> tuple[str, ...]:
    """Return up to three sentences: the models that hold up, those that fail, and the certainty of the differences.

    Args:
        models: The stability of every model, longest-lasting first. Trivial baselines and upper bounds are ignored.
        columns: The columns of the table.
        comparisons: The paired tests on these columns.
    """
    models = [model for model in models if model.row.block == "systems"]
    if len(models) == 1:
        return describe_only_model(models[0])
    # A model that is unranked for frozen videos would hold up trivially. It gets a sentence of its own elsewhere.
    lasting = [m for m in models if m.outcome is not Outcome.DEGRADES and (m.row.ranked or m.row.is_incomparable)]
    failing = [model for model in models if model.outcome is Outcome.DEGRADES]
    sentences = (
        _describe_lasting(lasting, len(models)) if lasting else _describe_longest(failing, len(models)),
        _describe_failing(failing),
        _describe_certainty(models, columns, comparisons),
    )
    return tuple(filter(None, sentences))


def describe_video(video: VideoStability, subject: str = "The video") -> str:
    """Return one sentence about a single video."""
    if video.onset is None:
        finding = f"{subject} holds up for all {format_length([video.length])}"
        conjunction = "though it"
    else:
        kinds = f" ({name_kinds(video.kinds)})" if video.kinds else ""
        finding = f"{subject} degrades after {video.onset:.1f} s of {format_length([video.length])}{kinds}"
        conjunction = "and it"
    if video.stagnation_onset is None:
        return f"{finding}."
    when = f"after {video.stagnation_onset:.1f} s" if video.stagnation_onset else "from the start"
    return f"{finding}, {conjunction} hardly changes {when}."


def describe_only_model(model: ModelStability) -> tuple[str, ...]:
    """Return the headline of a report with one model, which has nothing to be compared with."""
    title = model.row.title
    count = len(model.videos)
    if count == 1:
        return (describe_video(next(iter(model.videos.values())), title),)
    if model.median_seconds is None:
        finding = _describe_lasting([model], 1)
    else:
        finding = f"{title} {_choose_verb(model)} after {format_time_range([model.median_seconds])} (median)."
    if not model.onsets:
        return finding, f"None of its {count} videos degrades."
    verb = "degrades" if len(model.onsets) == 1 else "degrade"
    kinds = f" ({name_kinds(model.kinds)})" if model.kinds else ""
    return finding, f"{len(model.onsets)} of its {count} videos {verb}, after {format_time_range(model.onsets)}{kinds}."


def describe_outcome(model: ModelStability) -> str:
    """Return a model's outcome in a few words, for a table."""
    if model.median_seconds is not None:
        return f"degrades after {model.median_seconds:.1f} s"
    if model.onsets:
        return f"{count_videos(len(model.onsets), model, 'degrade')} after {format_time_range(model.onsets)}"
    return "holds up"


def count_videos(count: int, model: ModelStability, verb: str) -> str:
    """Return a phrase such as "1 of 4 degrades" or "2 of 4 stagnate"."""
    return f"{count} of {len(model.videos)} {verb}{'s' * (count == 1)}"


def name_kinds(kinds: Sequence[str]) -> str:
    """Return kinds of degradation in words. A kind that this release does not know keeps its identifier."""
    return ", ".join(KINDS.get(kind, kind) for kind in kinds)


def format_time_range(seconds: Sequence[float]) -> str:
    """Return the range of some onsets in tenths of a second, the precision of every onset in a report."""
    ends = (f"{value:.1f}" for value in (min(seconds), max(seconds)))
    return f"{' to '.join(dict.fromkeys(ends))} s"


def format_length(lengths: Sequence[float]) -> str:
    """Return the range of some video lengths, rounded down so that it never overstates how long a video lasts."""
    ends = (int(length) if length >= 10 else int(10 * length) / 10 for length in (min(lengths), max(lengths)))
    return f"{' to '.join(f'{end:g}' for end in dict.fromkeys(ends))} s"


def _name_models(models: Sequence[ModelStability]) -> str:
    titles = [model.row.title for model in models]
    if len(titles) > MAX_NAMED:
        titles = [*titles[: MAX_NAMED - 1], f"{len(titles) - MAX_NAMED + 1} more"]
    return join_words(titles)


def _describe_lasting(lasting: Sequence[ModelStability], total: int) -> str:
    """Name the models that have no degraded video or, if there are none, the models with few degraded videos."""
    flawless = [model for model in lasting if model.outcome is Outcome.HOLDS]
    named = flawless or lasting
    subject = _name_models(named)
    if len(named) == total > 1:
        subject = "Both models" if total == 2 else f"All {total} models"
    elif len(named) > MAX_NAMED and not all(is_comparable(model.row) for model in named):
        subject = f"{len(named)} of {total} models"  # To name only some of them would rank them.
    lengths = [seconds for model in named for seconds in model.lengths]
    is_one_length = format_length([min(lengths)]) == format_length([max(lengths)])
    duration = f"for all {format_length(lengths)}" if is_one_length else f"to the end ({format_length(lengths)})"
    verb = "holds" if len(named) == 1 else "hold"
    extent = "" if flawless else " in most videos"
    return f"{subject} {verb} up {duration}{extent}{_describe_stagnation(named)}."


def _describe_stagnation(models: Sequence[ModelStability]) -> str:
    """Return a clause about the models that hold up, but that stagnate in at least half of their videos."""
    stagnating = [model for model in models if model.mostly_stagnates]
    if not stagnating:
        return ""
    stagnant = sum(model.stagnant for model in stagnating)
    total = sum(len(model.videos) for model in stagnating)
    amount = "all" if stagnant == total else "half" if 2 * stagnant == total else "most"
    if len(stagnating) == len(models):
        return f", though {amount} of {'its' if len(models) == 1 else 'their'} videos hardly change"
    subject = _name_models(stagnating) if len(stagnating) <= 2 else f"{len(stagnating)} of them"
    verb, pronoun = ("changes", "its") if len(stagnating) == 1 else ("change", "their")
    extent = "" if stagnant == total else f" in {amount} of {pronoun} videos"
    return f", though {subject} hardly {verb}{extent}"


def _describe_longest(failing: Sequence[ModelStability], total: int) -> str:
    """Return a sentence stating that no model holds up.

    It names the longest-lasting model if the models are comparable.
    """
    if not failing:
        return ""
    opening = "No model holds up" if len(failing) == total else "No ranked model holds up"
    ranked = [model for model in failing if model.row.ranked and is_comparable(model.row)]
    if len(ranked) < 2 or not all(ranked[0].outlasts(other) for other in ranked[1:]):
        return f"{opening}."
    best = ranked[0]
    mean = format_time_range([best.mean_stable_seconds])
    return f"{opening}; {best.row.title} lasts longest, {mean} on average{_describe_stagnation([best])}."


def _choose_verb(model: ModelStability) -> str:
    return next((VERBS[kind] for kind in model.kinds if kind in VERBS), "degrades")


def _describe_failing(failing: Sequence[ModelStability]) -> str:
    """Describe how and when models fail, starting with the earliest failure."""
    if not failing:
        return ""
    medians = {model.row.method: model.median_seconds or 0.0 for model in failing}
    ordered = sorted(failing, key=lambda model: medians[model.row.method])
    named = ordered if len(ordered) <= MAX_NAMED else ordered[: MAX_NAMED - 1]
    clauses: list[str] = []
    for model in named:
        when = format_time_range([medians[model.row.method]])
        clauses.append(f"{model.row.title} {_choose_verb(model)} after {when}")
    clauses[0] += " (median)"
    if others := [medians[model.row.method] for model in ordered[len(named) :]]:
        clauses.append(f"{len(others)} more models degrade after {format_time_range(others)}")
    return f"{', '.join(clauses[:-1])}, and {clauses[-1]}." if len(clauses) > 1 else f"{clauses[0]}."


def _describe_certainty(
    models: Sequence[ModelStability], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> str:
    """Describe the significant differences in stable time or, if there are none, in degradation."""
    comparisons = comparisons[comparisons["metric"].isin([STABLE_TIME, DEGRADATION])]
    tested = comparisons[comparisons["prompts"] > 0]
    if not tested["difference"].any():
        return ""
    titles = {model.row.method: model.row.title for model in models}
    by_name = {column.name: column for column in columns}
    for metric in (STABLE_TIME, DEGRADATION):
        pairs = comparisons[comparisons["metric"] == metric]
        if len(significant_pairs(pairs)):
            return _describe_significant_pairs(pairs, by_name[metric], titles)
    if not any(model.onsets for model in models):
        return ""  # No video degrades, so the headline claims no difference that needs a test.
    prompts = int(tested["prompts"].max())
    tests = int(tested.groupby("metric").size().max())
    if tests < comparisons.groupby("metric").size().max():
        num_pairs = math.comb(len(models), 2)
        return (
            f"The models have different prompts, so this is not a ranking: only {tests} of {num_pairs} pairs of models "
            f"can be tested, and no difference is statistically significant."
        )
    opening = f"With {describe_tested_prompts(tested)}"
    if tests == 1:
        return f"{opening}, the difference is not statistically significant."
    needed = fewest_prompts(tests)
    advice = f"; that takes at least {needed} prompts" if prompts < needed else ""
    return f"{opening}, these differences are not statistically significant{advice}."


def _describe_significant_pairs(pairs: pd.DataFrame, column: MetricInfo, titles: dict[str, str]) -> str:
    significant = significant_pairs(pairs)
    quantity = display_title(column).lower()
    prompts = f"With {describe_tested_prompts(significant)}"
    if len(significant) == len(pairs):
        subject = "the difference" if len(pairs) == 1 else "every difference"
        return f"{prompts}, {subject} in {quantity} is statistically significant."
    beaten: dict[str, list[str]] = {}
    for pair in significant.itertuples():
        first_wins = (pair.difference > 0) == (column.better == "higher")
        winner, loser = (pair.first, pair.second) if first_wins else (pair.second, pair.first)
        beaten.setdefault(winner, []).append(titles[loser])
    leader = max((method for method in titles if method in beaten), key=lambda method: len(beaten[method]))
    losers = join_words(beaten[leader]) if len(beaten[leader]) <= MAX_NAMED else f"{len(beaten[leader])} models"
    return f"{prompts}, {titles[leader]} is significantly better than {losers} in {quantity}."
