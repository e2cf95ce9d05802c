"""Compare videos of nearly equal lengths on the duration that all of them have.

Models generate whole chunks, so their videos of "60 s" rarely have the same length. The user did not ask for this cut,
and so loses no score by it: a metric whose series cannot be cut keeps its score of the whole video.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from bench._system.console import join_words, log_message, pluralize
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.first_frames import MIN_FRAMES, count_frames, list_rates, shorten_sources
from bench.analysis.records.sources import Sources
from bench.analysis.titles import display_title
from bench.errors import PluginError
from bench.planning.common_format import nearly_equal
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.api import MetricInfo

MIN_DURATION_RATIO = 0.9
"""Videos are cut only if the shortest one has at least this fraction of the longest one's duration."""


@dataclass(frozen=True)
class CommonDuration:
    """The videos on which models are ranked and tested.

    Attributes:
        sources: The shortened sources, or the given ones if nothing was cut.
        note: One line that tells the reader about the cut. Empty if nothing was cut.
    """

    sources: Sources
    note: str = ""


def keep_common_duration(sources: Sources, classes: Mapping[str, type[Any]]) -> CommonDuration:
    """Cut the videos of several models to the shortest one, if their durations differ only slightly.

    Args:
        sources: The runs, with the stability scores already in one variant.
        classes: The metric classes by name.
    """
    finished = [record for record in sources.records if record.status == "ok"]
    limits = _find_limits(finished)
    if not limits or all(record.num_frames <= limits[record.key] for record in finished):
        return CommonDuration(sources)

    errors: list[PluginError] = []
    shortened = shorten_sources(sources, limits, classes, errors)
    for message in dict.fromkeys(map(str, errors)):
        log_message(f"warning: {message}")

    records = []
    uncut_metrics: set[str] = set()
    for whole, cut in zip(sources.records, shortened.records, strict=True):
        if cut.num_frames == whole.num_frames:
            records.append(whole)
            continue
        lost_scores = {name: whole.scores[name] for name in _list_lost_metrics(whole, cut)}
        uncut_metrics.update(lost_scores)
        # The note replaces a flag on every model. A generated video needs the flag for the name of its preview.
        flags = whole.flags if whole.source else cut.flags
        records.append(replace(cut, scores={**cut.scores, **lost_scores}, flags=flags))

    uncut = [metric for metric in sources.info.metrics if metric.name in uncut_metrics]
    ranking = [metric for metric in uncut if metric.better != "neither"]
    diagnostic = [metric for metric in uncut if metric.better == "neither"]  # Most tables leave these out.
    note = " ".join([_describe_cut(finished), *_describe_uncut(ranking)])
    footnotes = (*sources.notes, *_describe_uncut(diagnostic))
    return CommonDuration(replace(sources, records=tuple(records), notes=footnotes), note)


def _describe_uncut(metrics: Sequence[MetricInfo]) -> list[str]:
    if not metrics:
        return []
    titles = [without_backticks(display_title(metric)) for metric in metrics]
    return [f"{join_words(titles)} {pluralize(len(titles), 'covers', 'cover')} the whole videos."]


def _find_limits(finished: Sequence[Record]) -> dict[str, int]:
    """Return the number of frames to keep by record key, or an empty dict if the videos have no common duration."""
    if len({record.method for record in finished}) < 2:
        return {}
    rates = list_rates(finished)
    if not rates or nearly_equal(rates[0], rates[-1]):
        lengths = [record.num_frames for record in finished]
        return {record.key: min(lengths) for record in finished} if _are_close(lengths) else {}
    if not all(map(stated_rate, finished)):
        return {}
    durations = [record.num_frames / stated_rate(record) for record in finished]
    if not _are_close(durations) or min(durations) * rates[0] < MIN_FRAMES:
        return {}
    return count_frames(finished, min(durations), "the common duration")


def _are_close(lengths: Sequence[float]) -> bool:
    return round(min(lengths) / max(lengths), 9) >= MIN_DURATION_RATIO


def _list_lost_metrics(whole: Record, cut: Record) -> list[str]:
    """Return the metrics that have a value for the whole video, but not for its first frames."""
    kept = {name for name, score in cut.scores.items() if score.value is not None}
    return [name for name, score in whole.scores.items() if score.value is not None and name not in kept]


def _describe_cut(finished: Sequence[Record]) -> str:
    if all(map(stated_rate, finished)):
        seconds = min(record.num_frames / stated_rate(record) for record in finished)
        extent = f"{seconds:.4g} s"
    else:
        extent = f"{min(record.num_frames for record in finished)} frames"
    return f"The videos differ slightly in length, so all models are compared on the first {extent}."
