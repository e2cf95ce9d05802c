"""The rules on videos and scores that cannot be compared, with their reasons and advice. See `rules`."""

import math
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

from bench._system.console import join_words
from bench._system.grouping import group_by
from bench.analysis.exclusion_rules.compression_advice import advise_on_compression
from bench.analysis.exclusion_rules.contest import Contest, Match, list_columns
from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.records import mismatches
from bench.analysis.records.first_frames import list_rates
from bench.formats.common_format import VideoSpec, common_spec, nearly_equal, suggest_format_options
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.decoding.rates import common_rate

OUTDATED_FRAMES = "outdated frames"
"""Flag of a record that may have been scored on frames that the current reader decodes differently. Never stored."""

MAX_NAMED = 3
"""A reason names this many lengths, and this many models for each."""


def find_outdated_frames(contest: Contest) -> Iterator[Match]:
    """Match the versions whose videos have `OUTDATED_FRAMES`."""
    yield Match(
        {record.method for record in contest.records if OUTDATED_FRAMES in record.flags},
        "an earlier release read some of the videos differently (it did not expand held frames of GIF, WebP and APNG, "
        "or select the nearest frames for --rate)",
        advice=["run the `score` command of the older results again"],
    )


def find_other_prompts(contest: Contest) -> Iterator[Match]:
    """Match the models that share no prompt and seed with another one, unless pending videos may change that."""
    if not any(contest.pending.values()):
        isolated = mismatches.find_isolated_models(contest.records)
        advice = ["use the same prompts for all models"]
        yield Match(isolated, "they share no prompts", advice=advice, label="no shared prompts")


def find_other_starts(contest: Contest) -> Iterator[Match]:
    """Match the models that continue another first chunk than most."""
    yield Match(_find_mismatched(contest, "start"), "they continue different first chunks", label="another first chunk")


def find_other_lengths(contest: Contest) -> Iterator[Match]:
    """Match the models whose videos are longer or shorter than most."""
    if methods := _find_mismatched(contest, "length") | _find_mismatched(contest, "clips"):
        videos = contest.model_videos
        reason = f"the videos have {_describe_format_differences(videos) or 'different lengths'}"
        advice = _suggest_seconds(videos) or _suggest_commands(videos)
        yield Match(methods, reason, advice=advice, label="different video length")


def find_bars_in_one_version(contest: Contest) -> Iterator[Match]:
    """Match two versions of which only one has bars, in most pairs. Only the stability metrics leave bars out."""
    counts = [sum(map(mismatches.has_bars, videos)) for videos in contest.by_method.values()]
    if counts and 2 * (max(counts) - min(counts)) > len(contest.records) / 2:
        yield Match(
            contest.by_method,
            "only one version has bars at the border",
            list_columns(name for name in contest.metric_names if name not in STABILITY_METRICS),
            ["score both with --size set to the picture's size"],
        )


def find_other_scoring(contest: Contest) -> Iterator[Match]:
    """Match the models that were scored with another version or other settings of a metric than most."""
    for metric in contest.metric_names:
        yield Match(
            contest.find_minority(partial(mismatches.find_other_settings, metric=metric)),
            "the scores come from different metric versions, settings or weights",
            list_columns([metric]),
            ["score all models in one command"],
        )


def find_other_durations(contest: Contest) -> Iterator[Match]:
    """Match the models whose videos have another duration, in the columns that depend on time."""
    if methods := _find_mismatched(contest, "duration"):
        yield Match(
            methods,
            "at different frame rates, the same number of frames covers different durations",
            filter(mismatches.depends_on_duration, list_columns(contest.metric_names)),
            _suggest_seconds(contest.model_videos),
        )


def find_other_sizes(contest: Contest) -> Iterator[Match]:
    """Match the models with another resolution, in the metrics that use optical flow."""
    if methods := _find_mismatched(contest, "size"):
        yield _match_format(methods, "resolution", _list_flow_metrics(contest), _suggest_commands(contest.model_videos))


def find_other_rates(contest: Contest) -> Iterator[Match]:
    """Match the models with another frame rate, in the metrics that compare adjacent frames."""
    if methods := _find_mismatched(contest, "rate"):
        advice = _suggest_commands(contest.model_videos)
        if common_rate(list_rates(contest.records)) is None and not advice:
            advice = ["no usable --rate divides all of their frame rates"]
        yield _match_format(methods, "frame rate", _list_rate_metrics(contest), advice)


def find_other_compression(contest: Contest) -> Iterator[Match]:
    """Match lossy beside lossless videos, in the metrics that use optical flow."""
    if (methods := _find_mismatched(contest, "coding")) and not _may_be_lossless_h264(contest.records):
        yield _match_format(methods, "compression", _list_flow_metrics(contest), [advise_on_compression(contest)])


def find_bars_or_judder(contest: Contest) -> Iterator[Match]:
    """Match the models that differ from most in bars or judder, in the metrics that compare adjacent frames."""
    if methods := contest.find_minority(mismatches.find_other_framing):
        advice = _suggest_commands(contest.model_videos)
        if any(map(mismatches.has_judder, contest.records)):
            advice.append("only a --rate that divides every frame rate avoids judder")
        yield _match_format(methods, "bars or judder", _list_rate_metrics(contest), advice)


def _find_mismatched(contest: Contest, property_name: str) -> frozenset[str]:
    return contest.find_minority(partial(mismatches.find_mismatched_models, property_name=property_name))


def _match_format(methods: frozenset[str], noun: str, metrics: Sequence[str], advice: Sequence[str]) -> Match:
    return Match(methods, describe_other_formats([noun]), list_columns(metrics), advice, label=noun)


def describe_other_formats(nouns: Sequence[str]) -> str:
    """Return the reason for differences in some properties, such as "resolution"."""
    return f"the videos differ in {join_words(nouns)}"


def _list_flow_metrics(contest: Contest) -> list[str]:
    settings = partial(mismatches.list_score_settings, contest.records)
    return [name for name in contest.metric_names if mismatches.uses_optical_flow(settings(name))]


def _list_rate_metrics(contest: Contest) -> list[str]:
    settings = partial(mismatches.list_score_settings, contest.records)
    return [name for name in contest.metric_names if mismatches.depends_on_rate(name, settings(name))]


def _may_be_lossless_h264(records: Sequence[Record]) -> bool:
    """Return whether files of one type may differ in `lossy` only because of the reader's revision.

    Revision 0 recorded all H.264 as lossy, including its lossless RGB mode.
    """
    extensions = {Path(record.source).suffix.lower() for record in records}
    if len(extensions) > 1 or not extensions <= {".mp4", ".mkv", ".mov"}:
        return False
    return all(bool(record.lossy) == (record.reader_revision == 0) for record in records)


def _format_frame_range(records: Sequence[Record]) -> str:
    frames = [record.num_frames for record in records]
    fewest, most = min(frames), max(frames)
    return f"{fewest} frames" if fewest == most else f"{fewest} to {most} frames"


def _describe_lengths(finished: Sequence[Record]) -> str:
    """Describe which models have how many frames. With many different lengths, give only their range."""
    titles_by_range: dict[str, list[str]] = {}
    for videos in group_by(finished, lambda record: record.method).values():
        titles_by_range.setdefault(_format_frame_range(videos), []).append(videos[0].title)
    if not 1 < len(titles_by_range) <= MAX_NAMED:
        return _format_frame_range(finished)
    owners = {frames: join_words(titles, most=MAX_NAMED) for frames, titles in titles_by_range.items()}
    return " or ".join(f"{frames} ({titles})" for frames, titles in owners.items())


def _describe_format_differences(finished: Sequence[Record]) -> str:
    """Describe how the videos differ, such as "16 to 58 frames, 3 resolutions and 8 to 24 fps"."""
    differences = []
    if len({record.num_frames for record in finished}) > 1:
        differences.append(_describe_lengths(finished))
    sizes = {(record.width, record.height) for record in finished}
    if len(sizes) > 1:
        differences.append(f"{len(sizes)} resolutions")
    rates = list_rates(finished)
    if rates and not nearly_equal(min(rates), max(rates)):
        differences.append(f"{min(rates):.3g} to {max(rates):.3g} fps")
    return join_words(differences)


def _suggest_commands(finished: Sequence[Record]) -> list[str]:
    """Return the commands that would give all videos the same resolution, frame rate and length.

    Generated videos set the target format, because `score` can convert only external videos.
    """
    if not finished:
        return []
    external = [VideoSpec.of(record) for record in finished if record.source]
    generated = [VideoSpec.of(record) for record in finished if not record.source]
    frames = common_spec(external, generated).frames
    only_lengths_differ = suggest_format_options([*external, *generated]) == f"--frames {frames}"
    if only_lengths_differ:
        return [f"pass --frames {frames} to `report` to compare their first frames"]
    commands = []
    options = suggest_format_options(external, generated)
    if options:
        commands.append(f"score them with {options}")
    if any(spec.frames != frames for spec in generated):
        commands.append(f"run with --frames {frames}")
    return commands


def _suggest_seconds(finished: Sequence[Record]) -> list[str]:
    """Return the advice to compare equal durations if frame rates and durations both differ."""
    if not all(map(stated_rate, finished)):
        return []
    rates = list_rates(finished)
    if not mismatches.find_mismatched_models(finished, "duration") or nearly_equal(rates[0], rates[-1]):
        return []
    shortest = min(record.num_frames / stated_rate(record) for record in finished)
    return [f"pass --seconds {math.floor(100 * shortest) / 100:g} to `report` to compare equal durations"]
