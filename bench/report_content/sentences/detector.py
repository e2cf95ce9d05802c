"""Describe the checks for failures: their coverage, their accuracy, and their remarks on single videos."""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.inline_code import without_backticks
from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.failure_column import read_table_checks
from bench.analysis.records.mismatches import has_bars
from bench.analysis.temporal.onset_breaks import describe_detector_notes
from bench.config.degradation_default import read_fetched
from bench.config.profile import load_profile, packaged_profiles
from bench.report_content.sentences.outcomes import format_length
from bench.report_content.sentences.phrases import format_model_list
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from bench.store.run_info import RunInfo, settings_of_runs
from generators.weights import fetch_command, find_in_weights_dir, find_weights, required_weights
from generators.weights.locations import find_damaged_weights
from metrics.failures.error_rates import find_accuracy, sum_accuracy
from metrics.failures.rules import FAILURE_KINDS, find_degradation_metric
from metrics.stability import DEGRADATION, ONSET_METRICS
from metrics.stability.accuracy import DetectorAccuracy
from metrics.stability.remarks import CROPPING_METRICS
from metrics.stability.variants import DINOV2, LABELS, TEXTURE

MAX_NAMED_LENGTHS = 3

MAX_NOTED_MODELS = 3
"""A remark of the detector names this many models. With more, it counts them."""


def describe_checks(records: Sequence[Record]) -> str:
    """Name the checks that count and those that do not. "" if all count, or if there is no time to failure."""
    checks = read_table_checks(records)
    counted = [FAILURE_KINDS[name].noun for name in checks]
    missing = [kind.noun for name, kind in FAILURE_KINDS.items() if name not in checks]
    if not counted or not missing:
        return ""
    return (
        f"Time to failure counts only {join_words(counted)}. "
        f"To check every video for {join_words(missing)}, score the videos again with the default metrics."
    )


def describe_detector(records: Sequence[Record]) -> str:
    """Name the variant of the degradation metric, with its remarks on single videos. "" if it was not scored."""
    labels = sorted({LABELS.get(variant, variant) for variant, _ in _list_detectors(records)})
    if not labels:
        return ""
    variants = f"{join_words(labels)} {pluralize(len(labels), 'variant')}"
    return " ".join([f"Degradation is detected with the {variants}.", *_describe_detector_notes(records)])


def warn_about_bars(records: Sequence[Record]) -> str:
    """Count the videos in which a stability metric found bars, which all other metrics include. "" without any."""
    with_bars = list(filter(has_bars, records))
    if not with_bars:
        return ""
    models = format_model_list([*dict.fromkeys(record.title for record in with_bars)])
    warning = (
        f"Bars at the border of {count_noun(len(with_bars), 'video')} of {models} hide noise, and distort motion, "
        f"exposure, MAWE and CLIP. Only {CROPPING_METRICS} leave them out."
    )
    if any(record.source for record in with_bars):
        warning += " To crop centered bars, score into a new folder with --size set to the picture's size."
    return warning


def describe_accuracy_by_length(records: Sequence[Record], rows: Sequence[TableRow] = ()) -> list[str]:
    """Return how often the time to failure erred on test videos as long as these, or that this was not tested.

    The test videos are real, so their figures say nothing about a table whose `rows` include toy models.
    """
    if any(row.is_toy for row in rows):
        return (
            ["The accuracy of the checks for failures is untested on toy videos."] if _list_detectors(records) else []
        )
    has_several_detectors = len(_list_detectors(records)) > 1
    sentences = []
    untested_lengths = []
    for record in records:
        metric = find_degradation_metric(record.scores)
        if metric is None or not stated_rate(record):
            continue
        score = record.scores[metric]
        variant = str(score.parts.get("variant"))
        seconds = record.num_frames / stated_rate(record)
        measured = find_accuracy(variant, score.version, seconds)
        if measured is None:
            untested_lengths.append(seconds)
            continue
        band, accuracy = measured
        checks = f"the checks with {LABELS[variant]}" if has_several_detectors else "the checks"
        sentences.append(
            f"On test videos of {band.label}, {checks} missed {accuracy.missed} of {accuracy.failures} clear "
            f"failures, and flagged {accuracy.false_alarms} of {accuracy.clean} clean videos."
        )
    if untested_lengths:
        lengths = [*dict.fromkeys(format_length([seconds]) for seconds in sorted(untested_lengths))]
        sentences.append(f"The accuracy of the checks is untested at {join_words(lengths, most=MAX_NAMED_LENGTHS)}.")
    return list(dict.fromkeys(sentences))


def advise_on_detector(records: Sequence[Record], info: RunInfo) -> str:
    """Advise to download or select DINOv2 if videos were scored with the fallback. "" if they were not.

    The sentence has no figure of its own, because `describe_accuracy_by_length` gives those for the same videos.
    The scores do not record whether a user's profile sets the detector, so the advice for one includes `--set`.
    """
    profiles = {record.scores[DEGRADATION].profile for record in records if _uses_fallback(record)}
    if not profiles:
        return ""
    weights_dir = _find_dinov2_weights_dir(info)
    command = without_backticks(fetch_command([DEGRADATION], weights_dir or ""))
    if weights_dir is None:
        step = f"For DINOv2, run `{command}` (90 MB)"
    else:  # `fetch` contacts no server for files that match their pinned hashes.
        step = f"DINOv2 is already on this machine: select it with `{command}`, which works offline"
    has_user_profile = any(profile and not _is_built_in(profile) for profile in profiles)
    option = f" with `--set metrics.{DEGRADATION}.model={DINOV2}`" if has_user_profile else ""
    return f"The weaker detector was used. {step}, and score into a new folder{option}."


def _find_dinov2_weights_dir(info: RunInfo) -> str | None:
    """Return the `--weights-dir` with an intact copy of DINOv2, "" for the Hub cache, or None if there is no copy."""
    (entry,) = required_weights(DEGRADATION)
    folders = [str(settings.get("run", {}).get("weights_dir", "")) for settings in settings_of_runs(info)]
    if fetched := read_fetched():
        folders.append(fetched[1])
    for weights_dir in ("", *filter(None, folders)):
        with suppress(OSError):  # A copy that this user cannot read, such as a colleague's, is of no use.
            path = find_in_weights_dir(entry, weights_dir) if weights_dir else find_weights(entry)
            if path is not None and not any(find_damaged_weights(path, entry)):
                return weights_dir
    return None


def _uses_fallback(record: Record) -> bool:
    """Return whether a video was scored with the fallback, unless a built-in profile chose that detector."""
    score = record.scores.get(DEGRADATION)
    if score is None or score.parts.get("variant") != TEXTURE:
        return False
    if _is_built_in(score.profile):
        return _leaves_detector_open(score.profile)
    # A user's profile, or none. Only external videos count, because toy models need no better detector.
    return bool(record.source)


@cache
def _is_built_in(profile: str) -> bool:
    return profile in packaged_profiles()


@cache
def _leaves_detector_open(profile: str) -> bool:
    """Return whether a built-in profile names no detector."""
    return "model" not in load_profile(profile).metrics.get(DEGRADATION, {})


def find_detector_accuracies(records: Sequence[Record]) -> dict[str, DetectorAccuracy | None]:
    """Return the accuracy of the time to failure with each detector that scored the videos. None if it is unknown."""
    accuracies = {}
    for variant, version in sorted(_list_detectors(records)):
        label = LABELS.get(variant, variant)
        accuracies[f"{label}, version {version}"] = sum_accuracy(variant, version)
    return accuracies


def _list_detectors(records: Sequence[Record]) -> set[tuple[str, str]]:
    """Return the variants and metric versions of the scores."""
    detectors = set()
    for record in records:
        for name in ONSET_METRICS:
            score = record.scores.get(name)
            if score is not None and "variant" in score.parts:
                detectors.add((str(score.parts["variant"]), score.version))
    return detectors


def _describe_detector_notes(records: Sequence[Record]) -> Iterator[str]:
    """Yield a sentence for each remark of the detectors, with the number of videos of each model that it applies to."""
    counts_by_note: dict[str, Counter[str]] = {}
    for record in records:
        if record.broken:
            continue
        for note in describe_detector_notes(record.scores, STABILITY_METRICS):
            counts_by_note.setdefault(note, Counter())[record.title] += 1
    for note, counts in counts_by_note.items():
        if len(counts) > MAX_NOTED_MODELS:
            videos = f"{count_noun(counts.total(), 'video')} of {len(counts)} models"
        else:
            videos = join_words([f"{count_noun(count, 'video')} of {title}" for title, count in counts.items()])
        yield f"In {videos}, {note}."
