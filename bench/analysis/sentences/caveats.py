"""The warnings above the results table, without which its numbers would be misread."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from bench._system.console import join_words
from bench.analysis.broken import HOW_BROKEN_VIDEOS_COUNT, describe_broken_videos
from bench.analysis.ranking.flags import (
    FLOW,
    FlagKind,
    depends_on_duration,
    depends_on_rate,
    detect_static,
    find_mismatched_models,
    find_other_settings,
    uses_optical_flow,
)
from bench.analysis.ranking.rows import TOY_WEIGHTS_PREFIX, TableRow
from bench.analysis.sentences.names import MAX_NAMED_MODELS, format_metric_list, format_model_list
from bench.analysis.temporal.windows import column_metric
from bench.planning.common_format import VideoSpec, common_spec, nearly_equal, suggest_format_options
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.cards import metrics_with_trait
from metrics.features.hub_models import HUB_PREFIX

WON_BY_FROZEN_VIDEOS = frozenset(metrics_with_trait("won_by_frozen"))
"""Metrics on which a frozen video scores best, on any scale. A frozen video also has almost no drift."""

MOTION_METRICS = metrics_with_trait("shows_motion")
"""Metrics that expose a frozen video; the notes name those that the run has scored."""

RAFT = "raft_large"
"""The optical flow model behind published scores."""

RAFT_METRICS = metrics_with_trait("published_with_raft")
"""The metrics that papers compute with `RAFT`."""

FORMAT_FLAGS = {
    FlagKind.OTHER_RESOLUTION: "resolution",
    FlagKind.OTHER_FRAME_RATE: "frame rate",
    FlagKind.OTHER_COMPRESSION: "compression",
}
"""Flags that exclude a model from metrics of adjacent frames, with the property in which its videos differ."""

TOY_MODELS_CAVEAT = "toy models, not the pretrained ones."
"""The caveat that keeps readers from mistaking scores of toy models for scores of the real ones."""


def write_caveats(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record], *, advise: bool = True
) -> Iterator[str]:
    """Yield the warnings shown above the table: toy models, broken or incomparable videos, substitute metrics.

    With `advise=False`, the warnings leave out file names and commands, as the caption in a paper must.
    """
    models = [row for row in rows if row.block == "systems" and row.ok]
    methods = {row.method for row in models}
    finished = [record for record in records if record.status == "ok" and record.method in methods]
    if toy_titles := [row.title for row in models if row.is_toy]:
        prefix = "" if len(toy_titles) == len(models) else f"{format_model_list(toy_titles)}: "
        yield f"{prefix}{TOY_MODELS_CAVEAT}" if prefix else f"{TOY_MODELS_CAVEAT[0].upper()}{TOY_MODELS_CAVEAT[1:]}"
    if broken := [*describe_broken_videos(records)]:
        yield " ".join(broken) if advise else HOW_BROKEN_VIDEOS_COUNT
    if len(models) > 1:
        given: set[str] = set()
        for finding, suggestions in (
            *_describe_incomparable_models(models, finished),
            *_describe_other_durations(models, columns, finished),
            *_describe_incomparable_metrics(models, columns, finished),
            *_describe_other_settings(models, columns, records),
        ):
            advice = [suggestion for suggestion in suggestions if suggestion not in given]
            given.update(advice)
            yield f"{finding}; {', and '.join(advice)}." if advise and advice else f"{finding}."
        affected = [column for column in columns if column.name in WON_BY_FROZEN_VIDEOS]
        is_unchecked = not finished or any(detect_static(record) is None for record in finished)
        motion = [row.scores[column.name].n for row in models for column in columns if column.name in MOTION_METRICS]
        if affected and is_unchecked and not any(motion):
            yield (
                f"The videos were not checked for frozen frames, and a frozen video scores best on "
                f"{format_metric_list(affected)}.{' Add `stillness` to `--metrics`.' if advise else ''}"
            )
    if not toy_titles:
        yield from _describe_substitute_models(columns, finished)


def _describe_substitute_models(columns: Sequence[MetricInfo], finished: Sequence[Record]) -> Iterator[str]:
    """Yield the metrics that were computed with a different model than in papers, which changes their values."""
    for column in columns:
        name = column_metric(column.name)
        scores = [record.scores[name] for record in finished if name in record.scores]
        settings = [score.settings for score in scores if score.value is not None]
        if name in RAFT_METRICS and (flows := sorted({str(entry.get(FLOW, RAFT)) for entry in settings} - {RAFT})):
            used = ["the toy optical flow model" if f == "mini" else f"the optical flow method {f}" for f in flows]
            risk = " DIS mistakes flicker for motion, so it can rank models differently." if "dis" in flows else ""
            yield f"{column.title} uses {join_words(used)}; papers use {RAFT}.{risk}"
        flow_weights = {str(entry.get("flow_weights")) for entry in settings}
        if custom := sorted(weights for weights in flow_weights if weights.startswith("sha256:")):
            yield f"{column.title} uses RAFT weights that are not the paper's ({join_words(custom)})."
        if name == "clip" and any(str(entry.get("weights")).startswith(TOY_WEIGHTS_PREFIX) for entry in settings):
            yield f"{column.title} uses our toy model, which knows only the synthetic dataset."
        models = {str(entry.get("model")) for entry in settings} if name == "clip" else set()
        if others := sorted(model for model in models if model.startswith(HUB_PREFIX)):
            yield f"{column.title} uses {join_words(others)}; papers use OpenAI's CLIP."


def _describe_incomparable_models(
    models: Sequence[TableRow], finished: Sequence[Record]
) -> Iterator[tuple[str, list[str]]]:
    """Yield which models cannot be compared at all and why, with advice. If fewer than two remain, all are named."""
    excluded = [row for row in models if row.is_incomparable]
    if not excluded:
        return
    kinds = {flag.kind for row in excluded for flag in row.flags}
    reasons = []
    advice = []
    if FlagKind.NO_SHARED_PROMPTS in kinds:
        applies_to_all = all(any(flag.kind is FlagKind.NO_SHARED_PROMPTS for flag in row.flags) for row in excluded)
        reasons.append(f"{'they' if applies_to_all else 'some of them'} share no prompts")
        advice.append("use the same prompts for all models")
    if FlagKind.OTHER_START in kinds:
        reasons.append("they continue different first chunks")
    if differences := _describe_format_differences(models, finished):
        reasons.append(f"the videos have {differences}")
    commands = _suggest_commands(finished)
    if commands and (shortcut := _suggest_seconds(finished)):
        commands[0] = f"{shortcut}, or {commands[0]}"
    advice += commands
    affects_all = len(models) - len(excluded) < 2
    subject = format_model_list([row.title for row in (models if affects_all else excluded)])
    others = "" if affects_all else " with the other models"
    yield f"{subject} cannot be compared{others}: {', and '.join(reasons)}", advice


def _describe_other_durations(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], finished: Sequence[Record]
) -> Iterator[tuple[str, list[str]]]:
    """Yield which models are not compared on metrics that depend on time, with advice."""
    excluded = [row for row in rows if row.has_other_duration and not row.is_incomparable]
    affected = [column for column in _select_ranked_columns(columns, excluded) if depends_on_duration(column.name)]
    if not affected:
        return
    models = format_model_list([row.title for row in excluded])
    reason = "at different frame rates, the same number of frames covers different durations"
    shortcut = _suggest_seconds(finished)
    yield f"{models} cannot be compared on {format_metric_list(affected)}: {reason}", [shortcut] if shortcut else []


def _select_ranked_columns(columns: Sequence[MetricInfo], rows: Sequence[TableRow]) -> list[MetricInfo]:
    """Return the columns that rank models, and in which one of these rows has a mean."""
    ranked = [column for column in columns if column.better != "neither"]
    return [column for column in ranked if any(row.scores[column.name].mean is not None for row in rows)]


def _describe_incomparable_metrics(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], finished: Sequence[Record]
) -> Iterator[tuple[str, list[str]]]:
    """Yield which models are not compared on metrics that depend on the video format, with advice."""
    excluded = [row for row in rows if not row.is_incomparable and any(flag.kind in FORMAT_FLAGS for flag in row.flags)]
    kinds = {flag.kind for row in excluded for flag in row.flags}.intersection(FORMAT_FLAGS)
    is_affected = depends_on_rate if FlagKind.OTHER_FRAME_RATE in kinds else uses_optical_flow
    ranked = [
        column for column in columns if column.better != "neither" and is_affected(finished, column_metric(column.name))
    ]
    if affected := [column for column in ranked if any(row.scores[column.name].mean is not None for row in excluded)]:
        models = join_words([row.title for row in excluded])
        properties = join_words([name for kind, name in FORMAT_FLAGS.items() if kind in kinds])
        metrics = format_metric_list(affected)
        advice = _suggest_commands(finished) if kinds != {FlagKind.OTHER_COMPRESSION} else []
        yield f"{models} cannot be compared on {metrics}: the videos differ in {properties}", advice


def _describe_other_settings(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]
) -> Iterator[tuple[str, list[str]]]:
    """Yield which models are not compared on which metrics because they were scored differently, with advice."""
    affected: dict[str, list[MetricInfo]] = {}
    for column in (column for column in columns if column.better != "neither"):
        excluded = find_other_settings(records, column_metric(column.name))
        if titles := [row.title for row in rows if row.method in excluded]:
            affected.setdefault(format_model_list(titles), []).append(column)
    for models, metrics in affected.items():
        reason = "the scores come from different metric versions, settings or weights"
        yield (
            f"{models} cannot be compared on {format_metric_list(metrics)}: {reason}",
            ["score all models in one command"],
        )


def _format_frame_range(records: Sequence[Record]) -> str:
    frames = [record.num_frames for record in records]
    return f"{' to '.join(map(str, dict.fromkeys([min(frames), max(frames)])))} frames"


def _describe_lengths(models: Sequence[TableRow], finished: Sequence[Record]) -> str:
    """Describe which models have how many frames. With many different lengths, give only their range."""
    titles_by_range: dict[str, list[str]] = {}
    for row in models:
        if records := [record for record in finished if record.method == row.method]:
            titles_by_range.setdefault(_format_frame_range(records), []).append(row.title)
    if not 1 < len(titles_by_range) <= MAX_NAMED_MODELS:
        return _format_frame_range(finished)
    return " or ".join(f"{frames} ({format_model_list(titles)})" for frames, titles in titles_by_range.items())


def _describe_format_differences(models: Sequence[TableRow], finished: Sequence[Record]) -> str:
    """Describe how the videos differ, such as "16 to 58 frames, 3 resolutions and 8 to 24 fps"."""
    frames = {record.num_frames for record in finished}
    sizes = {(record.width, record.height) for record in finished}
    rates = sorted({rate for record in finished if (rate := stated_rate(record))})
    differences = [_describe_lengths(models, finished)] if len(frames) > 1 else []
    differences += [f"{len(sizes)} resolutions"] if len(sizes) > 1 else []
    if rates and not nearly_equal(rates[0], rates[-1]):
        differences.append(f"{rates[0]:.3g} to {rates[-1]:.3g} fps")
    return join_words(differences)


def _suggest_commands(finished: Sequence[Record]) -> list[str]:
    """Return the commands that would give all videos the same resolution, frame rate and length.

    Generated videos set the target format, because `score` can convert only external videos.
    """
    if not finished:
        return []
    external = [VideoSpec.of(r) for r in finished if r.source]
    generated = [VideoSpec.of(r) for r in finished if not r.source]
    options = suggest_format_options(external, generated)
    frames = common_spec(external, generated).frames
    if suggest_format_options([*external, *generated]) == f"--frames {frames}":  # Only the lengths differ.
        return [f"pass --frames {frames} to `report` to compare their first frames"]
    commands = [f"score them with {options}"] if options else []
    return commands + ([f"run with --frames {frames}"] if any(spec.frames != frames for spec in generated) else [])


def _suggest_seconds(finished: Sequence[Record]) -> str:
    """Return the advice to compare equal durations if frame rates and durations both differ, and otherwise ""."""
    if not all(map(stated_rate, finished)):
        return ""
    if not find_mismatched_models(finished, "rate") or not find_mismatched_models(finished, "duration"):
        return ""
    shortest = min(record.num_frames / stated_rate(record) for record in finished)
    return f"pass --seconds {math.floor(100 * shortest) / 100:g} to `report` to compare equal durations"
