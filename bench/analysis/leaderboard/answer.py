"""The sentence under Table 1. It names the model with the best mean rank, which a reader can check from the table."""

from collections import defaultdict
from collections.abc import Mapping, Sequence

import numpy as np

from bench._system.console import join_words, pluralize
from bench.analysis.dataframes.comparisons import paired_values, prompt_codes
from bench.analysis.leaderboard.mawe_formulas import ScoredColumn
from bench.analysis.ranking.flags import detect_static
from bench.analysis.ranking.marks import rank_models, select_tests
from bench.analysis.ranking.precision import format_value
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import STATIC_CAUSES
from bench.analysis.results import Results
from bench.analysis.scorecard.card import ScorecardRow
from bench.analysis.scorecard.motion import compare_flow, compare_with_others
from bench.analysis.sentences.names import format_ordinal
from bench.analysis.stats.mean_rank import average_ranks, survives_resampling
from bench.analysis.temporal.windows import column_metric
from metrics.api import MetricInfo

FAR_LESS_MOTION = 0.5
"""The sentence warns of a leader that has at most this fraction of the motion of the other competing models."""

MAX_PLACED_LEADERS = 2
"""If more models tie, the sentence gives their mean rank instead of their places."""

CERTAINTY = {
    True: "the lead survives resampling the prompts",
    False: "the lead does not survive resampling the prompts",
    None: "too few prompts to tell if the lead holds",
}


def write_answer(rows: Sequence[ScorecardRow], columns: Sequence[ScoredColumn], results: Results) -> str:
    """Say which model has the best mean rank in these columns and how far to trust that, or why none can be named.

    Only ranked models whose videos move compete, because a frozen or looping video scores well on the metrics of the
    paper. The variants below the rule do not compete either. The sentence names each such group that would change it.
    """
    groups: dict[str, list[TableRow]] = defaultdict(list)
    for row in sorted(rows, key=lambda row: (row.model.title, row.model.method)):
        is_unranked_variant = row.model.is_variant_below_rule and not row.model.ranked
        if row.model.is_model and row.model.ok and not is_unranked_variant:
            groups[_name_excluded_group(row)].append(row.model)
    candidates = groups.pop("", [])
    if not candidates:
        return f"No best model: there are no models to compare{_list_uncounted(groups)}."
    if len(candidates) == 1:
        return f"No best model: there is nothing to compare {candidates[0].title} with{_list_uncounted(groups)}."

    scored = [column for column in columns if any(model.scores[column.info.name].n for model in candidates)]
    complete = [model for model in candidates if all(model.scores[column.info.name].n for column in scored)]
    columns = [column for column in scored if select_tests(column.tests, complete)["prompts"].any()]
    rankings = [rank_models(complete, column.info, column.tests) for column in columns]
    models = [model for model in complete if all(model.method in ranking.methods for ranking in rankings)]
    unscored = [model for model in candidates if model not in models]
    uncounted = {"{names} (too few comparable scores)": unscored} if unscored else {}
    if not columns or len(models) < 2:
        return "No best model: the models have too few comparable scores."

    metrics = [column.info for column in columns]
    leaders, claim = _name_leaders(models, metrics)
    for name, excluded in groups.items():
        _, claim_with_group = _name_leaders([*models, *excluded], metrics)
        if claim_with_group != claim:
            uncounted[name] = excluded
    sentence = f"Best mean rank: {claim}{_list_uncounted(uncounted)}"
    if len(leaders) == 1:
        sentence += f"; {CERTAINTY[_test_lead(leaders[0], models, columns)]}"
    return " ".join([f"{sentence}.", *_qualify_leaders(leaders, models, rows, results)])


def _name_excluded_group(row: ScorecardRow) -> str:
    """Return the group of models that do not compete to which a model belongs, or "" if it competes.

    If no sign in the table shows the members of a group, it has a placeholder for their names.
    """
    if row.model.is_variant_below_rule:
        return "variants"
    if not row.model.ranked:
        return "unranked models"
    if row.stability is not None and row.stability.mostly_stands_still:
        return "{names} (mostly static or looping)"
    return ""


def _list_uncounted(groups: Mapping[str, Sequence[TableRow]]) -> str:
    phrases = [group.format(names=join_words([model.title for model in groups[group]])) for group in sorted(groups)]
    return f", not counting {' or '.join(phrases)}" if groups else ""


def _name_leaders(models: Sequence[TableRow], columns: Sequence[MetricInfo]) -> tuple[list[TableRow], str]:
    """Return the models with the best mean rank, and their names with their places."""
    losses = np.array([[_read_printed_loss(model, column) for column in columns] for model in models])
    ranks = average_ranks(losses)
    best = np.flatnonzero(ranks == np.nanmin(ranks)).tolist()
    leaders = [models[index] for index in best]
    names = leaders[0].title if len(leaders) == 1 else f"{join_words([model.title for model in leaders])} tie"
    if len(leaders) > MAX_PLACED_LEADERS:
        return leaders, f"{names} (at {np.nanmin(ranks):.3g})"

    clauses = []
    for column, column_losses in zip(columns, losses.T.tolist(), strict=True):
        places = [_format_place(column_losses[index], column_losses) for index in best]
        clauses.append(f"{join_words([*dict.fromkeys(places)])} in {column.title}")
    return leaders, f"{names} ({', '.join(clauses)})"


def _get_sign(column: MetricInfo) -> float:
    """Return the factor that turns a score into a loss, for which lower is better."""
    return -1.0 if column.better == "higher" else 1.0


def _read_printed_loss(model: TableRow, column: MetricInfo) -> float:
    """Return a mean as a loss, with the digits that the table prints. Means that look equal must tie."""
    mean = model.scores[column.name].mean
    if mean is None:
        return np.nan
    stable_mean = float(f"{mean:.12g}")  # The last digits depend on the order of the videos.
    return _get_sign(column) * float(format_value(stable_mean, column.unit))


def _format_place(loss: float, losses: Sequence[float]) -> str:
    place = format_ordinal(1 + sum(other < loss for other in losses))
    return f"joint {place}" if losses.count(loss) > 1 else place


def _test_lead(leader: TableRow, models: Sequence[TableRow], columns: Sequence[ScoredColumn]) -> bool | None:
    """Apply `survives_resampling` to the scores of the models' videos."""
    methods = [model.method for model in models]
    losses = []
    for column in columns:
        values = paired_values(column.results.scores_with(()), column_metric(column.info.name), methods)
        losses.append(_get_sign(column.info) * values)
    prompts = prompt_codes(columns[0].results.scores_with(()))
    return survives_resampling(np.stack(losses, axis=1), prompts, methods.index(leader.method))


def _qualify_leaders(
    leaders: Sequence[TableRow], models: Sequence[TableRow], rows: Sequence[ScorecardRow], results: Results
) -> list[str]:
    """Return a sentence on each leader that may owe its place to missing videos or to standing still."""
    by_method = {row.model.method: row for row in rows}
    methods = {model.method for model in models}
    motions = {method: row.motion for method, row in by_method.items() if row.motion is not None}
    if not motions.keys() >= methods:
        motions = compare_flow(results.records, methods) or motions
    sentences = []
    for leader in leaders:
        caveats = []
        if leader.lacks_videos:
            caveats.append(f"only {leader.ok}/{leader.expected} videos")
        if count := _count_static_videos(by_method[leader.method], results):
            caveats.append(f"{count} static or looping {pluralize(count, 'video')}")
        motion = compare_with_others(motions, leader.method, methods)
        if motion is not None and motion <= FAR_LESS_MOTION:
            caveats.append(f"{1 - motion:.0%} less motion than the others")
        if caveats:
            sentences.append(f"But {leader.title} has {join_words(caveats)}.")
    return sentences


def _count_static_videos(row: ScorecardRow, results: Results) -> int:
    """Count the intact videos that are mostly static or repeat, or that first fail by freezing or repeating."""
    checked = row.stability.videos if row.stability is not None else {}
    failed_keys = {key for key, video in checked.items() if video.cause in STATIC_CAUSES}
    intact = [record for record in results.finished(row.model.method) if not record.broken]
    return sum(bool(detect_static(record)) or record.key in failed_keys for record in intact)
