"""Say why a column has no bold value, although its means differ."""

from collections.abc import Iterable, Iterator, Sequence

from bench._system.console import pluralize
from bench.analysis.exclusions import Cause
from bench.analysis.ranking.digits import is_same_mean
from bench.analysis.ranking.marks import Ranking
from bench.analysis.ranking.rows import TableRow
from bench.report_content.sentences.notes import Note, make_remarks
from bench.report_content.sentences.phrases import format_metric_list, format_model_list
from metrics.api import MetricInfo

NO_SHARED_LEAD = "cannot be shown to lead every other model on the same prompts"


def explain_withheld_marks(rankings: Iterable[Ranking], rows: Iterable[TableRow]) -> list[Note]:
    """Return the footnotes that name the models whose best mean is not marked, with the reasons."""
    titles = {row.method: row.title for row in rows}
    without_winner: list[MetricInfo] = []
    withheld: dict[tuple[tuple[str, ...], str], list[MetricInfo]] = {}
    for ranking in rankings:
        top = [method for method, mean in ranking.order if is_same_mean(mean, ranking.order[0][1])]
        if len(top) == len(ranking.order):
            continue
        if any(exclusion.cause is Cause.GUARD for exclusion in ranking.exclusions.values()):
            without_winner.append(ranking.column)
            continue
        for key in _list_reasons(ranking, top):
            withheld.setdefault(key, []).append(ranking.column)

    sentences = []
    for (methods, reason), columns in withheld.items():
        models = format_model_list([titles[method] for method in methods])
        verb = pluralize(len(methods), "has the best mean, but", "have the best mean, but each")
        sentences.append(f"No mark in {format_metric_list(columns)}: {models} {verb} {reason}.")
    if without_winner:
        verb = pluralize(len(without_winner), "only exposes failures, and has", "only expose failures, and have")
        sentences.append(f"{format_metric_list(without_winner)} {verb} no marks.")
    return make_remarks(*sentences, in_caption=True)


def _list_reasons(ranking: Ranking, top: Sequence[str]) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield those of the methods with the best mean that prevent the marks, with a reason for each group of them."""
    if not ranking.best:
        yield tuple(top), NO_SHARED_LEAD
    methods_by_reason: dict[str, list[str]] = {}
    for method in ranking.best:
        if not ranking.can_win(method) and not ranking.exclusions[method].rivals:  # A warning explains those.
            methods_by_reason.setdefault(ranking.exclusions[method].reason, []).append(method)
    for reason, methods in methods_by_reason.items():
        yield tuple(methods), reason
