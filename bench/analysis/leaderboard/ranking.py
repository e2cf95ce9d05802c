"""The answer: who is best on a metric and how sure that is, as marks in the table and as sentences above it.

Example:
    >>> equal(0.1 + 0.2, 0.3), equal(0.3, 0.31)
    (True, False)
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

import pandas as pd

from bench._system.console import join_words
from bench.analysis.dataframes.comparisons import holm_family_size, significant_pairs
from bench.analysis.leaderboard.columns import DEGRADATION, GUARD_METRICS, STABLE_TIME, STAGNATION, display_title
from bench.analysis.leaderboard.flags import FLOW, FlagKind, depends_on_rate, detect_static, uses_optical_flow
from bench.analysis.leaderboard.rows import BLOCKS, TOY_WEIGHTS_PREFIX, TableRow
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, fewest_prompts
from bench.analysis.temporal.windows import column_metric
from bench.planning.common_format import VideoSpec, common_spec, nearly_equal, suggest_format_options
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.features.hub_models import HUB

MAX_TIED_FRACTION = 0.5
"""Share of ranked rows that may hold the best value: where more do, nobody stands out."""

MAX_NAMED_MODELS, MAX_NAMED_METRICS = 3, 4
"""Most systems and metrics that a sentence lists by name; of more it gives the number."""

MAX_LEADERS = 2
"""Most systems that may share the lead before a sentence says that nobody leads throughout."""

WON_BY_FROZEN_VIDEOS = frozenset(
    {
        *("subject_consistency", "subject_consistency_long", "background_consistency", "background_consistency_long"),
        *("flickering", "motion_smoothness", "exposure", "collapse", DEGRADATION, STABLE_TIME),
    }
)
"""Metrics on which a frozen video scores best, on any scale; it has nearly no drift, either."""

MOTION_METRICS = ("dynamic_degree", "stillness", STAGNATION)
"""Metrics that expose a frozen video; the notes name those that the run has scored."""

RAFT, RAFT_METRICS = "raft_large", ("mawe", "dynamic_degree")
"""The flow network of published numbers, and the metrics that papers compute with it."""

FORMAT_FLAGS = {
    FlagKind.OTHER_RESOLUTION: "resolution",
    FlagKind.OTHER_FRAME_RATE: "frame rate",
    FlagKind.OTHER_COMPRESSION: "compression",
}
"""Flags that exclude a model from metrics of adjacent frames, with the property in which its videos differ."""

TOY_MODELS_CAVEAT = "miniature networks, not the released systems."
"""What nobody may take the numbers of small networks for."""


@dataclass(frozen=True)
class Ranking:
    """How the ranked rows stand on one metric.

    Attributes:
        order: methods with their means, best first.
        best: those that share the best mean; nobody where it may come from easier prompts: the best one has to be as
            good as every other row on the prompts that both have, and to share some with it.
        beats: by method, those that it is significantly better than on the prompts that both have.
    """

    order: Sequence[tuple[str, float]]
    best: Sequence[str]
    beats: Mapping[str, Sequence[str]]

    @property
    def stands_out(self) -> bool:
        """Whether the best rows are few enough to be named."""
        return 0 < len(self.best) <= MAX_TIED_FRACTION * len(self.order)

    @property
    def leader(self) -> str:
        """Of the methods that beat another, one with the best mean, else the one that beats most."""
        return max(self.beats, key=lambda method: (method in self.best, len(self.beats[method])))

    @property
    def unbeaten(self) -> set[str]:
        """The methods with a score that no other one is significantly better than."""
        return {method for method, _ in self.order}.difference(*self.beats.values())


def rank_models(rows: Sequence[TableRow], column: MetricInfo, comparisons: pd.DataFrame) -> Ranking:
    """Returns how the ranked rows stand on a metric; nothing for one that does not rank."""
    sign = {"higher": 1.0, "lower": -1.0}.get(column.better, 0.0)
    ranked = [row for row in rows if sign and row.ranked and row.is_comparable(column.name)]
    means = [(row.method, mean) for row in ranked if (mean := row.scores[column.name].mean) is not None]
    order = sorted(means, key=lambda pair: -sign * pair[1])
    leads: dict[tuple[str, str], float] = {}
    beats: dict[str, list[str]] = {}
    for one in comparisons[comparisons["metric"] == column.name].itertuples():
        lead = sign * one.difference
        leads |= {(one.first, one.second): lead, (one.second, one.first): -lead}
        if one.p_holm < SIGNIFICANCE_LEVEL:
            winner, loser = (one.first, one.second) if lead > 0 else (one.second, one.first)
            beats.setdefault(winner, []).append(loser)
    best = [method for method, mean in order if is_same_mean(mean, order[0][1])]
    others = [method for method, _ in order[len(best) :]]
    is_sure = all(leads.get((winner, other), math.nan) >= 0 for winner in best for other in others)
    return Ranking(order, best if len(order) > 1 and is_sure else [], beats)


def mark_best(rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame) -> list[TableRow]:
    """Returns the rows with best and second best marked, and with the columns on which they tie with the best.

    Equal means share a mark. Where nobody stands out, the column carries no mark at all.
    """
    marks: dict[str, dict[str, str]] = {row.method: {} for row in rows}
    tied: dict[str, set[str]] = {row.method: set() for row in rows}
    for column in columns:
        found = rank_models(rows, column, comparisons)
        if not found.stands_out:
            continue
        rest = found.order[len(found.best) :]
        for method in found.best:
            marks[method][column.name] = "best"
        for method, mean in rest:
            if is_same_mean(mean, rest[0][1]):
                marks[method][column.name] = "second"
            if not all(method in found.beats.get(winner, ()) for winner in found.best):
                tied[method].add(column.name)
    return [replace(row, marks=marks[row.method], tied=frozenset(tied[row.method])) for row in rows]


def is_same_mean(first: float, second: float) -> bool:
    """Returns whether two means are the same but for the rounding of their sums."""
    return math.isclose(first, second, rel_tol=1e-9, abs_tol=1e-12)


def sort_rows(rows: Sequence[TableRow], column: MetricInfo) -> list[TableRow]:
    """Returns the rows of each block with the best mean of a column first, those without one to compare last."""
    sign = -1.0 if column.better == "higher" else 1.0

    def key(row: TableRow) -> tuple[int, bool, float]:
        mean = row.scores[column.name].mean if row.is_compared_on(column.name) else None
        return BLOCKS.index(row.block), mean is None, sign * (mean or 0.0)

    return sorted(rows, key=key)


# -- the main results --------------------------------------------------------------------------------------------------


def describe_ranking(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> Iterator[str]:
    """Yield the main results by metric: unranked models, the findings, their certainty, and trivial baselines."""
    ranks = [column for column in columns if column.better != "neither"]
    if columns and not ranks:
        yield "These metrics are diagnostic: they rank nothing."
        return
    titles = {row.method: row.title for row in rows}
    standings = {column: rank_models(rows, column, comparisons) for column in ranks}
    contests = {column: found for column, found in standings.items() if column.name not in GUARD_METRICS}
    ranked = list(dict.fromkeys(titles[method] for own in standings.values() for method, _ in own.order))
    unranked = list(describe_unranked(rows))
    yield from unranked
    if len(ranked) > 1:
        yield from _describe_split_lead(rows, contests)
        yield from _describe_wins(contests, titles)
        yield from _describe_guard_failures(standings, titles)
        yield from _describe_best_means(contests, titles)
        if comparisons["difference"].any() and not len(significant_pairs(comparisons)):
            prompts, (tests, _) = int(comparisons["prompts"].max()), holm_family_size(comparisons)
            verb = "can be" if prompts < fewest_prompts(tests) else "is"
            yield f"With {prompts} prompt{'s' * (prompts != 1)}, no difference {verb} statistically significant."
        elif not contests and not len(significant_pairs(comparisons)):
            yield f"The models do not differ on {format_metric_list(ranks)}."
        yield from _describe_ties(contests)
    elif not unranked:
        yield from _explain_no_ranking(rows, ranked)
    yield from _describe_baseline_wins(rows, contests)


def describe_significant(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> Iterator[str]:
    """Yield only the significant differences on some columns, for a report whose headline is about other columns."""
    titles = {row.method: row.title for row in rows}
    standings = {column: rank_models(rows, column, comparisons) for column in columns}
    yield from _describe_wins({c: found for c, found in standings.items() if c.name not in GUARD_METRICS}, titles)
    yield from _describe_guard_failures(standings, titles)


def describe_unranked(rows: Sequence[TableRow]) -> Iterator[str]:
    """Yield which models are not ranked, and why. The caveats name those that cannot be compared at all."""
    reasons: dict[str, list[str]] = {}
    for row in rows:
        if row.unranked and row.ok and not row.is_incomparable:
            reasons.setdefault(row.unranked, []).append(row.title)
    for reason, titles in reasons.items():
        yield f"{join_words(titles)} {'is' if len(titles) == 1 else 'are'} not ranked: {reason}."


def format_metric_list(columns: Sequence[MetricInfo]) -> str:
    """Returns the titles of metrics as a list in a sentence; of many, the first ones and the number of the others."""
    titles = [display_title(column) for column in columns]
    if len(titles) > MAX_NAMED_METRICS + 1:
        titles = [*titles[:MAX_NAMED_METRICS], f"{len(titles) - MAX_NAMED_METRICS} more metrics"]
    return join_words(titles)


def _describe_split_lead(rows: Sequence[TableRow], standings: Mapping[MetricInfo, Ranking]) -> Iterator[str]:
    """Yields that the lead changes from metric to metric, if so, and whom nobody beats on the first ones of the table.

    Tests with fewer videos find less, so that only rows with the most videos are named.
    """
    decided = {column: found for column, found in standings.items() if found.beats}
    if len({found.leader for found in decided.values()}) <= MAX_LEADERS:
        return
    most = max(row.ok for row in rows if row.ranked)
    unbeaten, columns = [row for row in rows if row.ok == most], list[MetricInfo]()
    for column, found in decided.items():
        if not (further := [row for row in unbeaten if row.method in found.unbeaten]):
            break
        unbeaten, columns = further, [*columns, column]
    who = join_words([row.title for row in unbeaten], "or")
    but = f", but on {format_metric_list(columns)} none is significantly better than {who}"
    yield f"No model leads on every metric{but if len(columns) > 1 and len(unbeaten) <= MAX_NAMED_MODELS else ''}."


def _describe_wins(standings: Mapping[MetricInfo, Ranking], titles: Mapping[str, str]) -> Iterator[str]:
    """Yield which model is significantly better than which. Metrics with the same result share a sentence."""
    claims: dict[str, list[MetricInfo]] = {}
    fractions: dict[str, float] = {}
    models = {method for found in standings.values() for method, _ in found.order}
    for column, found in standings.items():
        if not found.beats:
            continue
        beaten = [titles[method] for method in found.beats[found.leader]]
        others = [titles[method] for method, _ in found.order if method not in (found.leader, *found.best)]
        whom = _format_opponents(beaten, others, "others" if len(found.order) == len(models) else "others with a score")
        claim = f"{titles[found.leader]} is significantly better than {whom}"
        claims.setdefault(claim, []).append(column)
        fractions[claim] = len(beaten) / len(found.order)
    for claim in sorted(claims, key=lambda claim: -fractions[claim]):
        yield f"On {format_metric_list(claims[claim])}, {claim}."


def _describe_guard_failures(standings: Mapping[MetricInfo, Ranking], titles: Mapping[str, str]) -> Iterator[str]:
    """Yield the significantly worst model on each guard metric. Passing a guard is no merit, so no winner is named."""
    for column, found in standings.items():
        if column.name not in GUARD_METRICS or not found.beats:
            continue
        worst = next(method for method, _ in reversed(found.order) if method not in found.unbeaten)
        better = [titles[method] for method, beaten in found.beats.items() if worst in beaten]
        whom = better[0] if len(found.order) == 2 else f"{len(better)} of {len(found.order) - 1} others"
        yield f"On {display_title(column)}, {titles[worst]} is significantly worse than {whom}."


def _describe_best_means(standings: Mapping[MetricInfo, Ranking], titles: Mapping[str, str]) -> Iterator[str]:
    """Yield the best means on metrics without a significant difference."""
    leads: dict[tuple[str, ...], list[MetricInfo]] = {}
    for column, found in standings.items():
        if found.stands_out and not found.beats:
            leads.setdefault(tuple(titles[method] for method in found.best), []).append(column)
    if leads:
        clauses = "; ".join(
            f"{join_words(best)} {'has' if len(best) == 1 else 'have'} the best mean on {format_metric_list(columns)}"
            for best, columns in leads.items()
        )
        follows_wins = any(found.beats for found in standings.values())
        yield f"{clauses}{', but not significantly' if follows_wins else ''}."


def _describe_ties(standings: Mapping[MetricInfo, Ranking]) -> Iterator[str]:
    """Yield the metrics on which most or all models share the best mean."""
    ties: dict[str, list[MetricInfo]] = {}
    for column, found in standings.items():
        if found.best and not found.stands_out and not found.beats:
            ties.setdefault("all" if len(found.best) == len(found.order) else "most", []).append(column)
    for quantifier, columns in ties.items():
        yield f"On {format_metric_list(columns)}, {quantifier} models have the same mean."


def _format_opponents(beaten: Sequence[str], others: Sequence[str], called: str) -> str:
    """Returns the titles of the beaten systems where that is short, else their share of the others, `called` so."""
    if len(others) <= MAX_NAMED_MODELS:
        return join_words(beaten)
    rest = [title for title in others if title not in beaten]
    if len(rest) <= min(MAX_NAMED_MODELS, len(beaten) - 1):
        return f"all {len(others)} {called}" if not rest else f"all {called} but {join_words(rest)}"
    return f"{len(beaten)} of {len(others)} {called}"


def _explain_no_ranking(rows: Sequence[TableRow], ranked: Sequence[str]) -> Iterator[str]:
    """Yields why there is no ranking, where no caveat says it."""
    systems = [row for row in rows if row.block == "systems"]
    if any(row.incomparable or row.is_incomparable for row in systems):
        return
    if rows and not systems:
        yield "Trivial baselines and the upper bound are references: none is ranked."
    elif ranked:
        yield f"{ranked[0]} is the only model with a score: there is nothing to compare it with."
    elif any(row.ok for row in systems):
        yield "No model has a value in these columns; the details of the page say why."
    else:
        yield "No model has a score yet."


def _describe_baseline_wins(rows: Sequence[TableRow], standings: Mapping[MetricInfo, Ranking]) -> Iterator[str]:
    """Yields on which metrics a floor has a better mean than every system: these reward something else."""
    ahead: dict[MetricInfo, None] = {}
    who: dict[str, None] = {}
    for column, found in standings.items():
        for row in (row for row in rows if row.block == "floors" and row.is_compared_on(column.name)):
            mean, best = row.scores[column.name].mean, found.order[0][1] if found.order else None
            if mean is None or best is None or is_same_mean(mean, best):
                continue
            if (mean > best) == (column.better == "higher"):
                ahead[column], who[row.title] = None, None
    if ahead:
        baselines = ", ".join(who)
        yield f"On {format_metric_list([*ahead])}, a trivial baseline ({baselines}) has a better mean than every model."


# -- without which the numbers are taken for what they are not ---------------------------------------------------------


def write_caveats(rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]) -> Iterator[str]:
    """Yields what a reader has to know before any number: who made the videos, and who can be compared."""
    systems = [row for row in rows if row.block == "systems" and row.ok]
    own = {row.method for row in systems}
    made = [record for record in records if record.status == "ok" and record.method in own]
    if small := [row.title for row in systems if row.is_toy]:
        who = "" if len(small) == len(systems) else f"{_format_model_list(small)}: "
        yield f"{who}{TOY_MODELS_CAVEAT}" if who else f"{TOY_MODELS_CAVEAT[0].upper()}{TOY_MODELS_CAVEAT[1:]}"
    if len(systems) > 1:
        yield from _describe_incomparable_models(systems, made)
        yield from _describe_incomparable_metrics(systems, columns, made)
        won = [column for column in columns if column.name in WON_BY_FROZEN_VIDEOS]
        unseen = not made or any(detect_static(record) is None for record in made)
        if won and unseen and not any(column.name in MOTION_METRICS for column in columns):
            yield (
                f"The videos were not checked for frozen frames, and a frozen video scores best on "
                f"{format_metric_list(won)}. Score the metric stillness, too."
            )
    if not small:
        yield from _describe_substitute_models(columns, made)


def _describe_substitute_models(columns: Sequence[MetricInfo], made: Sequence[Record]) -> Iterator[str]:
    """Yields which published metrics read another network than papers do: their numbers are others, too."""
    for column in columns:
        name = column_metric(column.name)
        scores = [record.scores[name] for record in made if name in record.scores]
        settings = [score.settings for score in scores if score.value is not None]
        if name in RAFT_METRICS and (flows := sorted({str(own.get(FLOW, RAFT)) for own in settings} - {RAFT})):
            yield f"{column.title} uses the optical flow {join_words(flows)}; papers use {RAFT}."
        if name == "clip" and any(str(own.get("weights")).startswith(TOY_WEIGHTS_PREFIX) for own in settings):
            yield f"{column.title} uses our toy model, which knows only the synthetic dataset."
        models = {str(own.get("model")) for own in settings} if name == "clip" else set()
        if others := sorted(model for model in models if model.startswith(HUB)):
            yield f"{column.title} uses {join_words(others)}; papers use OpenAI's CLIP."


def _format_model_list(titles: Sequence[str]) -> str:
    return join_words(titles) if len(titles) <= MAX_NAMED_MODELS else f"{len(titles)} models"


def _describe_incomparable_models(systems: Sequence[TableRow], made: Sequence[Record]) -> Iterator[str]:
    """Yields which systems cannot be compared at all, and why: all of them where fewer than two are left."""
    apart = [row for row in systems if row.is_incomparable]
    if not apart:
        return
    everybody = len(systems) - len(apart) < 2
    kinds = {flag.kind for row in apart for flag in row.flags}
    reasons = ["they share no prompts"] if FlagKind.NO_SHARED_PROMPTS in kinds else []
    reasons += ["they continue different first chunks"] if FlagKind.OTHER_START in kinds else []
    reasons += [f"their videos have {shapes}"] if (shapes := _describe_format_differences(made)) else []
    advice = ["give all the same prompts"] if FlagKind.NO_SHARED_PROMPTS in kinds else []
    subject = _format_model_list([row.title for row in (systems if everybody else apart)])
    others = "" if everybody else " with the other models"
    yield f"{subject} cannot be compared{others}: {', and '.join(reasons)}{_format_advice([*advice, *_suggest_commands(made)])}."


def _describe_incomparable_metrics(
    systems: Sequence[TableRow], columns: Sequence[MetricInfo], made: Sequence[Record]
) -> Iterator[str]:
    """Yield which models are not compared on metrics that depend on resolution, frame rate or compression."""
    apart = [row for row in systems if not row.is_incomparable and any(flag.kind in FORMAT_FLAGS for flag in row.flags)]
    kinds = {flag.kind for row in apart for flag in row.flags}.intersection(FORMAT_FLAGS)
    is_affected = depends_on_rate if FlagKind.OTHER_FRAME_RATE in kinds else uses_optical_flow
    ranked = [
        column for column in columns if column.better != "neither" and is_affected(made, column_metric(column.name))
    ]
    if affected := [column for column in ranked if any(row.scores[column.name].mean is not None for row in apart)]:
        models = join_words([row.title for row in apart])
        properties = join_words([name for kind, name in FORMAT_FLAGS.items() if kind in kinds])
        advice = _format_advice(_suggest_commands(made)) if kinds != {FlagKind.OTHER_COMPRESSION} else ""
        yield f"{models} cannot be compared on {format_metric_list(affected)}: the videos differ in {properties}{advice}."


def _describe_format_differences(made: Sequence[Record]) -> str:
    """Returns in what the videos differ, such as "16 to 58 frames, 3 sizes and 8 to 24 frames a second"."""
    frames = sorted({record.num_frames for record in made})
    sizes = {(record.width, record.height) for record in made}
    rates = sorted({rate for record in made if (rate := stated_rate(record))})
    found = [f"{frames[0]} to {frames[-1]} frames"] if len(frames) > 1 else []
    found += [f"{len(sizes)} sizes"] if len(sizes) > 1 else []
    if rates and not nearly_equal(rates[0], rates[-1]):
        found.append(f"{rates[0]:.3g} to {rates[-1]:.3g} frames a second")
    return join_words(found)


def _format_advice(ways: Sequence[str]) -> str:
    return f"; {', and '.join(ways)}" if ways else ""


def _suggest_commands(made: Sequence[Record]) -> list[str]:
    """Returns the commands that give all videos one size, rate and length; none where they have these.

    Videos that methods made here are the measure of the others, which `score` can change.
    """
    if not made:
        return []
    given, own = [VideoSpec.of(r) for r in made if r.source], [VideoSpec.of(r) for r in made if not r.source]
    options, frames = suggest_format_options(given, own), common_spec(given, own).frames
    commands = [f"score them with {options}"] if options else []
    return commands + ([f"run with --frames {frames}"] if any(make.frames != frames for make in own) else [])
