"""Find the models whose videos or scores differ from most others in a way that prevents a comparison.

If the videos of one prompt and seed differ in a property such as the resolution, the value that most models have is
taken as the standard, and the other models differ from it. A tie goes to the value that is most common in the whole
run, and then to the first model.

Example:
    >>> settings_label(StoredScore(1.0, version="2", settings={"size": 720, "device": "cpu"}))
    'version 2, size = 720'
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence, Set
from dataclasses import replace
from operator import eq
from typing import Any, NamedTuple

from bench._system.console import escape_surrogates
from bench._system.grouping import group_by
from bench.analysis.broken import ENDS_EARLY
from bench.analysis.metric_names import DURATION_METRICS, STABILITY_METRICS
from bench.analysis.records.clip_counts import get_num_clips, have_similar_lengths
from bench.analysis.temporal.onset_breaks import describe_detector_notes
from bench.analysis.temporal.windows import DIFFERENCES, column_metric, column_reading
from bench.config.importing.file_versions import get_best_hash
from bench.config.profile_sections import Settings
from bench.config.settings import COLOR_CONVERSION, UNRECORDED_VERSIONS, get_color_conversion
from bench.formats.common_format import nearly_equal
from bench.identity.comparison import list_mixed_files
from bench.identity.private_files import Versions, list_private_versions
from bench.inputs.result_files.suites import OTHER_SUITES, VBENCH, get_suite
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from metrics.cards import metrics_with_trait
from metrics.decoding.source_checks import IRREGULAR_STEPS
from metrics.stability.remarks import NOTES

FLOW = "flow"
"""The setting that names a metric's optical flow estimator."""

ADJACENT_FRAME_METRICS = frozenset(metrics_with_trait("adjacent_frames"))
"""Metrics that compare adjacent frames without optical flow. They improve with the frame rate."""


PairingKey = tuple[str, int]
"""The prompt key and seed by which the videos of different models are paired."""


# -- Differences between videos of one prompt and seed -----------------------------------------------------------------


class _Length(NamedTuple):
    """The length of a video. Its frame rate is 0 if it is unknown."""

    frames: int
    rate: float


def _is_same_length(first: _Length, second: _Length) -> bool:
    """Return whether two videos have the same number of frames, or the same duration."""
    if first.frames == second.frames:
        return True
    if not first.rate or not second.rate:
        return False
    return _is_same_duration(first, second)


def _is_same_duration(first: _Length, second: _Length) -> bool:
    """Return whether two videos with known frame rates last equally long. Different rates allow one frame of error."""
    if nearly_equal(first.rate, second.rate):
        return first.frames == second.frames
    seconds = first.frames / first.rate
    other_seconds = second.frames / second.rate
    frame_seconds = 1 / min(first.rate, second.rate)
    return nearly_equal(seconds, other_seconds) or abs(seconds - other_seconds) <= frame_seconds


def _get_length(record: Record) -> _Length:
    return _Length(record.num_frames, stated_rate(record))


def _get_duration(record: Record) -> _Length | None:
    return _get_length(record) if stated_rate(record) else None


def _is_lossy(record: Record) -> bool | None:
    """Return whether a video is compressed lossily. The record of an external video may not say."""
    return record.lossy if record.source else bool(record.lossy)


VIDEO_PROPERTIES: Mapping[str, tuple[Callable[[Record], Any], Callable[[Any, Any], bool]]] = {
    "start": (lambda record: record.start or None, eq),
    "length": (_get_length, _is_same_length),
    "clips": (get_num_clips, have_similar_lengths),
    "duration": (_get_duration, _is_same_duration),
    "size": (lambda record: (record.height, record.width), eq),
    "rate": (lambda record: stated_rate(record) or None, nearly_equal),
    "coding": (_is_lossy, eq),
}
"""Properties in which videos may differ, each with a getter (None if unknown) and an equality test."""


def find_mismatched_models(records: Sequence[Record], property_name: str) -> frozenset[str]:
    """Return the models that differ from the majority in one of `VIDEO_PROPERTIES`, for some prompt and seed."""
    get_value, is_equal = VIDEO_PROPERTIES[property_name]
    values_by_video: dict[PairingKey, dict[str, Any]] = {}
    for record in records:
        value = get_value(record) if record.status == "ok" and ENDS_EARLY not in record.flags else None
        if value is not None:
            values_by_video.setdefault((record.prompt_key, record.seed), {})[record.method] = value
    return _find_minority(list(values_by_video.values()), is_equal)


def find_isolated_models(records: Sequence[Record]) -> set[str]:
    """Return the models that share no prompt and seed with any of the others."""
    videos = {(record.method, record.prompt_key, record.seed) for record in records if record.status == "ok"}
    num_models = Counter((prompt, seed) for _, prompt, seed in videos)
    methods = {method for method, _, _ in videos}
    paired = {method for method, prompt, seed in videos if num_models[prompt, seed] > 1}
    return methods - paired if len(methods) > 1 else set()


def has_bars(record: Record) -> bool:
    """Return whether a stability metric has found bars at the border of an intact video."""
    return not record.broken and NOTES["bars"] in describe_detector_notes(record.scores, STABILITY_METRICS)


def has_judder(record: Record) -> bool:
    """Return whether a video was resampled in irregular steps."""
    return any(flag.startswith(IRREGULAR_STEPS) for flag in record.flags)


def find_other_framing(records: Sequence[Record]) -> frozenset[str]:
    """Return the models that differ from the majority in having bars, or judder, in most of their videos."""
    by_method = group_by((record for record in records if record.status == "ok"), lambda record: record.method)
    found: frozenset[str] = frozenset()
    for has_trait in (has_bars, has_judder):
        traits = {method: 2 * sum(map(has_trait, own)) > len(own) for method, own in by_method.items()}
        found |= _find_minority([dict(sorted(traits.items(), key=lambda item: item[1]))], eq)
    return found


def _find_minority(groups: Sequence[Mapping[str, Any]], is_equal: Callable[[Any, Any], bool]) -> frozenset[str]:
    """Return the models whose value differs from the majority's in some group. A group has one value per method."""

    def count(value: Any, counts: Mapping[Any, int]) -> int:
        return sum(number for other, number in counts.items() if is_equal(value, other))

    overall_counts: Counter[Any] = Counter()
    for group in groups:
        overall_counts.update(group.values())
    minority = set()
    for group in filter(None, groups):
        group_counts = Counter(group.values())
        # The whole run decides a tie, so that the model with mixed videos is the one that gets flagged.
        majority = max(group_counts, key=lambda value: (count(value, group_counts), count(value, overall_counts)))
        minority |= {method for method, value in group.items() if not is_equal(value, majority)}
    return frozenset(minority)


# -- Differences between scores of one metric --------------------------------------------------------------------------


def list_score_settings(records: Sequence[Record], metric: str) -> list[Settings]:
    """Return the settings of each score of a metric, whether or not it has a value."""
    return [record.scores[metric].settings for record in records if metric in record.scores]


def uses_optical_flow(settings: Sequence[Settings]) -> bool:
    """Return whether a metric's stored settings name an optical flow estimator.

    Such scores depend on the video format. Flow is measured in pixels per frame, so it scales with resolution and frame
    rate. Compression also changes how well one frame predicts the next.
    """
    return any(entry.get(FLOW) for entry in settings)


def depends_on_rate(metric: str, settings: Sequence[Settings]) -> bool:
    """Return whether a metric scores the same motion differently at another frame rate."""
    if metric in ADJACENT_FRAME_METRICS:
        return True
    # A metric with the setting `flow` compares adjacent frames even if its optical flow is turned off.
    return any(FLOW in entry for entry in settings)


def depends_on_duration(column: str) -> bool:
    """Return whether a column can be compared only between videos that last equally long."""
    return column_metric(column) in DURATION_METRICS or column_reading(column) in DIFFERENCES


def settings_label(score: StoredScore) -> str:
    """Describe how a score was computed, such as "version 2, mode = official, size = 720".

    The device is omitted. So are empty strings, which stand for default weights or a disabled option.
    """
    parts = [f"version {score.version}"]
    for name, value in sorted(score.settings.items()):
        if name != "device" and value != "":
            parts.append(f"{name} = {value}")
    return ", ".join(parts)


def settings_labels(records: Sequence[Record], metric: str) -> list[str]:
    """Return the distinct `settings_label` values of a metric's scores."""
    return sorted({escape_surrogates(settings_label(score)) for _, score in _list_scores(records, metric)})


def _list_scores(records: Sequence[Record], metric: str) -> list[tuple[Record, StoredScore]]:
    """Return the finished videos on which a metric ran successfully, each with its score.

    If the scores come from different versions of a file, its hash is added to their settings.
    """
    scored = []
    for record in records:
        score = record.scores.get(metric)
        if record.status == "ok" and score is not None and score.status == "ok":
            scored.append((record, score))
    if mixed := list_mixed_files(score.fingerprints for _, score in scored):
        private = list_private_versions([score.fingerprints for _, score in scored])
        return [(record, _add_file_hashes(score, mixed, private)) for record, score in scored]
    return scored


def _add_file_hashes(score: StoredScore, names: Sequence[str], private: Versions) -> StoredScore:
    hashes = {name: get_best_hash(score.fingerprints[name]) for name in names if name in score.fingerprints}
    for name in hashes.keys() & private.keys():
        hashes[name] = f"version {private[name].index(score.fingerprints[name]) + 1}"
    return replace(score, settings={**score.settings, **hashes})


def find_other_settings(records: Sequence[Record], metric: str) -> frozenset[str]:
    """Return the models that were scored with another version or other settings of a metric than the majority.

    The device is ignored. A model whose own scores have mixed settings is always included. The color conversion is
    compared only among external videos, because generated videos are stored as RGB.
    """
    scored = _list_scores(records, metric)
    ignored = {COLOR_CONVERSION}
    for name in UNRECORDED_VERSIONS:  # A score may lack these settings.
        if any(name not in score.settings for _, score in scored):
            ignored.add(name)
    labels_by_method: dict[str, set[str]] = {}
    conversions_by_method: dict[str, set[str]] = {}
    for record, score in scored:
        settings = {name: value for name, value in score.settings.items() if name not in ignored}
        if get_suite(score) in OTHER_SUITES:  # These names depend on how the results were divided among files.
            settings["imported"] = VBENCH
        labels_by_method.setdefault(record.method, set()).add(settings_label(replace(score, settings=settings)))
        if record.source:
            conversions_by_method.setdefault(record.method, set()).add(get_color_conversion(score.settings))
    return _find_other_labels(labels_by_method) | _find_other_labels(conversions_by_method)


def _find_other_labels(labels_by_method: Mapping[str, Set[str]]) -> frozenset[str]:
    """Return the models that have several labels, or another label than the majority."""
    mixed = set()
    single_labels = {}
    for method, labels in labels_by_method.items():
        if len(labels) > 1:
            mixed.add(method)
        else:
            (single_labels[method],) = labels
    return _find_minority([single_labels], eq) | mixed
