"""Compare videos of nearly equal lengths on the duration that all of them have.

Models generate whole chunks, so their videos of "60 s" rarely have the same length. The user did not ask for this cut,
and so loses no score by it: a metric whose series cannot be cut keeps its score of the whole video. Nor does the cut
hide a failure: failures are found on the whole videos, and only their times are capped.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from bench._system.console import join_words, log_message, pluralize
from bench._system.grouping import group_by
from bench.analysis.broken import ENDS_EARLY, MIN_DURATION_RATIO, flag_truncated, name_video
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.failure_column import cap_time_to_failure
from bench.analysis.records.first_frames import MIN_FRAMES, count_frames, list_rates, shorten_sources
from bench.analysis.records.imported_lengths import mention_imports
from bench.analysis.records.mismatches import find_isolated_models, find_mismatched_models
from bench.analysis.records.seed_pairing import with_paired_seeds
from bench.analysis.records.sources import Sources
from bench.analysis.titles import display_title
from bench.errors import PluginError
from bench.formats.common_format import nearly_equal
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo
from metrics.stability import ONSET_METRICS, STABLE_TIME

ClassLoader = Callable[[], Mapping[str, type[Any]]]
"""Returns the metric classes by name. Importing them takes longer than loading a small table."""


@dataclass(frozen=True)
class CommonDuration:
    """The videos on which models are ranked and tested.

    Attributes:
        sources: The shortened sources, or the given ones if nothing was cut.
        note: One line that tells the reader about the cut. Empty if nothing was cut.
        uncut_metrics: The metrics that keep their scores of the whole videos.
    """

    sources: Sources
    note: str = ""
    uncut_metrics: tuple[MetricInfo, ...] = ()


def keep_common_duration(sources: Sources, load_classes: ClassLoader) -> CommonDuration:
    """Cut the videos of several models to the shortest one, if their durations differ only slightly.

    If the prompts differ in length, each prompt's videos are cut separately. A model of another length stays whole.

    Args:
        sources: The runs, with the time to failure of their whole videos.
        load_classes: Called only if a video is cut.
    """
    limits = find_common_lengths(sources.records) if sources.has_videos else {}
    if not limits:
        return CommonDuration(sources)
    sources = replace(sources, records=tuple(flag_truncated(sources.records)))
    note = mention_imports(_describe_cut(sources.records, limits), sources.records)
    return _cut_videos(sources, limits, load_classes(), note)


def find_common_lengths(records: Sequence[Record]) -> dict[str, int]:
    """Return the number of frames on which a table compares its videos, by record key. Empty if none is cut."""
    finished = _list_intact(flag_truncated(records))
    compared = _select_comparable(with_paired_seeds(finished)[0])
    if len({record.method for record in compared}) < 2:
        return {}
    if _are_close(_measure_lengths(compared)[0]):
        return _find_limits(compared)
    # The prompts differ in length.
    return {key: frames for videos in _pair_videos(compared) for key, frames in _find_limits(videos).items()}


def _pair_videos(videos: Sequence[Record]) -> list[list[Record]]:
    """Return the videos of each prompt and seed that several models have."""
    return [group for group in group_by(videos, lambda video: (video.prompt_key, video.seed)).values() if group[1:]]


def _select_comparable(videos: Sequence[Record]) -> list[Record]:
    """Drop the models that no cut makes comparable, so that they do not shorten the others."""
    apart = {*find_isolated_models(videos), *find_mismatched_models(videos, "start")}
    videos = [video for video in videos if video.method not in apart]
    counts = Counter(video.method for video in videos)
    for group in _pair_videos(videos):
        apart |= {video.method for video in group} - _find_usual_models(group, counts)
    return [video for video in videos if video.method not in apart]


def _find_usual_models(group: Sequence[Record], counts: Mapping[str, int]) -> set[str]:
    """Return the most models whose videos of one prompt are about equally long.

    A tie goes to the models with more videos in `counts`, and then to the first model.
    """
    lengths = dict(zip((video.method for video in group), _measure_lengths(group)[0], strict=True))
    candidates = [
        {method for method, length in lengths.items() if length >= shortest and _are_close([shortest, length])}
        for shortest in lengths.values()
    ]

    def weigh(methods: set[str]) -> tuple[int, int, list[bool]]:
        return len(methods), sum(counts[method] for method in methods), [method in methods for method in counts]

    return max(candidates, key=weigh)


def with_capped_times(records: Sequence[Record]) -> list[Record]:
    """Return the records as a table compares them, with the time to failure as their only score. Needs no series."""
    limits = find_common_lengths(records)
    capped = []
    for record in records:
        num_frames = limits.get(record.key, record.num_frames)
        capped.append(replace(record, num_frames=num_frames, scores=cap_time_to_failure(record, num_frames)))
    return capped


def keep_pair_durations(
    sources: Sources, pairs: Sequence[Sequence[Record]], load_classes: ClassLoader
) -> CommonDuration:
    """Cut the longer video of each pair to the shorter one, if their durations differ only slightly.

    See `keep_common_duration` for the other arguments.
    """
    unequal = [pair for pair in pairs if len(_list_finished(pair)) == 2 and _find_limits(pair)]
    if not unequal:
        return CommonDuration(sources)
    limits = {key: frames for pair in unequal for key, frames in _find_limits(pair).items()}
    sources = replace(sources, records=tuple(flag_truncated(sources.records)))
    common = _cut_videos(sources, limits, load_classes(), _describe_short_videos(unequal))
    compared = [metric for metric in common.uncut_metrics if metric.better != "neither"]
    if not compared:
        return common
    return replace(common, sources=replace(common.sources, notes=(*sources.notes, describe_uncut(compared))))


def _list_finished(records: Sequence[Record]) -> list[Record]:
    return [record for record in records if record.status == "ok"]


def _list_intact(records: Sequence[Record]) -> list[Record]:
    return [record for record in _list_finished(records) if ENDS_EARLY not in record.flags]


def _cut_videos(
    sources: Sources, limits: Mapping[str, int], classes: Mapping[str, type[Any]], note: str
) -> CommonDuration:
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
        scores = {**cut.scores, **_restore_onsets(whole, cut), **cap_time_to_failure(whole, cut.num_frames)}
        lost_scores = {name: whole.scores[name] for name in _list_lost_metrics(whole, scores)}
        uncut_metrics.update(lost_scores)
        # The note replaces a flag on every model. A generated video needs the flag for the name of its preview.
        flags = whole.flags if whole.source else cut.flags
        records.append(replace(cut, scores=scores | lost_scores, flags=flags))

    uncut = tuple(metric for metric in sources.info.metrics if metric.name in uncut_metrics)
    return CommonDuration(replace(sources, records=tuple(records)), note, uncut)


def _restore_onsets(whole: Record, cut: Record) -> dict[str, StoredScore]:
    """Return the scores of `ONSET_METRICS` with an onset before the cut, which only the later frames confirm."""
    scores = {}
    for name in set(ONSET_METRICS) & whole.scores.keys() & cut.scores.keys():
        score, shortened = whole.scores[name], cut.scores[name]
        onset = score.parts.get("onset_frame")
        is_missed = shortened.value is not None and shortened.parts.get("onset_frame") is None
        if is_missed and isinstance(onset, int | float) and onset < cut.num_frames:
            parts = {key: score.parts[key] for key in ("onset_frame", "onset_seconds", "kinds") if key in score.parts}
            scores[name] = replace(shortened, parts={**shortened.parts, **parts})
            if name == STABLE_TIME:
                scores[name] = replace(shortened, value=score.value, parts=score.parts)
    return scores


def describe_uncut(metrics: Sequence[MetricInfo]) -> str:
    """Say that some metrics, of which there is at least one, keep their scores of the whole videos."""
    titles = [without_backticks(display_title(metric)) for metric in metrics]
    return f"{join_words(titles)} {pluralize(len(titles), 'covers', 'cover')} the whole videos."


def _find_limits(finished: Sequence[Record]) -> dict[str, int]:
    """Return the number of frames to keep by record key. Empty if the lengths are equal, or differ too much."""
    rates = list_rates(finished)
    if not rates or nearly_equal(rates[0], rates[-1]):
        lengths = [record.num_frames for record in finished]
        if not _are_close(lengths):
            return {}
        limits = {record.key: min(lengths) for record in finished}
    elif all(map(stated_rate, finished)):
        durations = [record.num_frames / stated_rate(record) for record in finished]
        if not _are_close(durations) or min(durations) * rates[0] < MIN_FRAMES:
            return {}
        limits = count_frames(finished, min(durations), "the common duration")
    else:
        return {}
    return limits if any(record.num_frames > limits[record.key] for record in finished) else {}


def _are_close(lengths: Sequence[float]) -> bool:
    return round(min(lengths) / max(lengths), 9) >= MIN_DURATION_RATIO


def _list_lost_metrics(whole: Record, cut_scores: Mapping[str, StoredScore]) -> list[str]:
    """Return the metrics that have a value for the whole video, but not for its first frames."""
    kept = {name for name, score in cut_scores.items() if score.value is not None}
    return [name for name, score in whole.scores.items() if score.value is not None and name not in kept]


def _measure_lengths(videos: Sequence[Record]) -> tuple[list[float], str]:
    """Return the length of each video and its unit, which is seconds if all frame rates are known."""
    if all(map(stated_rate, videos)):
        return [record.num_frames / stated_rate(record) for record in videos], "s"
    return [record.num_frames for record in videos], "frames"


def _describe_cut(records: Sequence[Record], limits: Mapping[str, int]) -> str:
    compared = [record for record in records if record.key in limits]
    lengths, unit = _measure_lengths(compared)
    methods = {record.method for record in compared}
    has_all = methods == {record.method for record in _list_finished(records)}
    models = "all models" if has_all else "the models of about equal length"
    num_videos = sum(record.method in methods for record in _list_intact(records))
    if _are_close(lengths) and len(compared) == num_videos:
        return f"The videos differ in length, so {models} are compared on the first {min(lengths):.4g} {unit}."
    return f"The videos differ in length, so {models} are compared on the length of each prompt's shortest video."


def _describe_short_videos(pairs: Sequence[Sequence[Record]]) -> str:
    """Name the video that shortens its pair most, and count the other pairs."""

    def length_ratio(pair: Sequence[Record]) -> float:
        lengths, _ = _measure_lengths(pair)
        return min(lengths) / max(lengths)

    pair = min(pairs, key=length_ratio)
    lengths, unit = _measure_lengths(pair)
    video = pair[lengths.index(min(lengths))]
    fact = f"{name_video(video)} of {video.title} ends after {min(lengths):.4g} of {max(lengths):.4g} {unit}"
    if len(pairs) == 1:
        return f"{fact}, so its pair is compared on that length."
    return f"{len(pairs)} pairs are compared on the length of their shorter video. For example, {fact}."
