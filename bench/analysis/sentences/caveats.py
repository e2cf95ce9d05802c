"""The warnings above the results table, without which its numbers would be misread."""

import math
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from bench._system.console import count_noun, join_words
from bench.analysis.broken import (
    HOW_BROKEN_VIDEOS_COUNT,
    HOW_LOST_VIDEOS_COUNT,
    describe_broken_videos,
    describe_lost_videos,
    describe_suspect_videos,
)
from bench.analysis.inline_code import without_backticks
from bench.analysis.metric_names import GUARD_METRICS, MAWE, MAWE_SCRIPT, STILLNESS
from bench.analysis.ranking.flags import FlagKind, detect_static, is_too_short_to_check
from bench.analysis.ranking.mismatches import (
    FLOW,
    depends_on_duration,
    depends_on_rate,
    find_mismatched_models,
    find_other_settings,
    list_score_settings,
    uses_optical_flow,
)
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.first_frames import list_rates
from bench.analysis.result_files.imports import is_measured
from bench.analysis.sentences.names import MAX_NAMED_MODELS, format_metric_list, format_model_list, format_range
from bench.analysis.sentences.notes import Note, make_warnings, pair_warnings
from bench.analysis.sentences.scope import uses_toy_network
from bench.analysis.temporal.windows import column_metric
from bench.analysis.titles import display_title
from bench.config.prompt import Prompt
from bench.config.sections import Settings
from bench.formats.common_format import VideoSpec, common_spec, nearly_equal, suggest_format_options
from bench.formats.conversions import describe_converted_videos, describe_stretched_videos
from bench.identity.mixtures import describe_mixed_videos
from bench.inputs.toy_vocabulary import find_unknown_words
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.cards import metrics_with_trait
from metrics.features.hub_models import HUB_PREFIX
from metrics.flow import DIS_WARNING
from metrics.motion.moving_stills import count_required_frames

WON_BY_FROZEN_VIDEOS = frozenset(metrics_with_trait("won_by_frozen"))
"""Metrics on which a frozen video scores well, on any scale."""


MAWE_COLUMNS = (MAWE, MAWE_SCRIPT)
"""A moving still wins these columns, because it has motion but almost no warp error."""

RAFT = "raft_large"
"""The optical flow model behind published scores."""

RAFT_METRICS = metrics_with_trait("published_with_raft")
"""The metrics that papers compute with `RAFT`."""

FORMAT_FLAGS = {
    FlagKind.OTHER_RESOLUTION: "resolution",
    FlagKind.OTHER_FRAME_RATE: "frame rate",
    FlagKind.OTHER_COMPRESSION: "compression",
    FlagKind.OTHER_FRAMING: "bars or judder",
}
"""Flags that exclude a model from metrics of adjacent frames, with the property in which its videos differ."""


class _Obstacle(NamedTuple):
    """The reason why some models cannot be compared, and its remedies. All are clauses without a period."""

    finding: str
    advice: list[str]


def warn_of_unknown_words(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]
) -> Iterator[Note]:
    """Yield a warning if toy models, or the toy network of a column, have read words that they were not trained on."""
    toy_models = {row.method for row in rows if row.is_toy}
    with_toy_start = {row.method for row in rows if row.has_toy_videos}
    text_metrics = [column_metric(column.name) for column in columns if "prompt" in column.inputs]
    prompts = {}
    for record in records:
        is_toy_video = record.method in toy_models or (record.method in with_toy_start and bool(record.start))
        scores = [record.scores[metric] for metric in text_metrics if metric in record.scores]
        settings = [score.settings for score in scores if is_measured(score)]
        if record.status == "ok" and is_toy_video:
            prompts[record.prompt_key] = record.prompt
        elif record.status == "ok" and uses_toy_network(settings):
            translation = Prompt(record.prompt.id, record.prompt.score_prompt)
            prompts.setdefault(record.prompt_key, translation if translation.text else record.prompt)
    unknown = find_unknown_words(prompts.values())
    if unknown.num_prompts:
        subject = count_noun(unknown.num_prompts, "prompt has", "prompts have")
        start = f"{subject} words outside the vocabulary of the toy networks"
        end = "which know only drawn shapes."
        text = f"{start} ({without_backticks(unknown.examples)}), {end}"
        yield Note(text, is_warning=True, caption=f"{start}, {end}")  # pdfLaTeX rejects many scripts.


def warn_about_scores(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]
) -> Iterator[Note]:
    """Yield the warnings on converted, broken or incomparable videos, skipped checks, and substitute networks."""
    models = [row for row in rows if row.is_model and row.ok]
    methods = {row.method for row in models}
    finished = [record for record in records if record.status == "ok" and record.method in methods]
    for describe in (describe_mixed_videos, describe_stretched_videos):
        yield from pair_warnings(map(without_backticks, describe(records)), describe(records, advise=False))
    yield from make_warnings(*map(without_backticks, describe_converted_videos(records)), in_caption=True)

    if broken := " ".join(describe_broken_videos(records)):
        yield Note(broken, is_warning=True, caption=HOW_BROKEN_VIDEOS_COUNT)
    if lost := " ".join(describe_lost_videos(records)):
        yield Note(lost, is_warning=True, caption=HOW_LOST_VIDEOS_COUNT)
    yield from make_warnings(" ".join(describe_suspect_videos(records)))

    if len(models) > 1:
        obstacles = [
            *_describe_incomparable_models(models, finished),
            *_describe_other_durations(models, columns, finished),
            *_describe_incomparable_metrics(models, columns, finished),
            *_describe_other_settings(models, columns, records),
        ]
        yield from _format_obstacles(obstacles)
    yield from _warn_of_skipped_checks(models, columns, finished)

    if not any(row.is_toy for row in models):
        has_mawe = any(column.name == MAWE for column in columns)  # `mawe_script` has the same flow.
        for column in [column for column in columns if column.name != MAWE_SCRIPT or not has_mawe]:
            settings = list_score_settings(_select_scored(finished, column), column_metric(column.name))
            yield from make_warnings(*_describe_substitute_models(column, settings), in_caption=True)


def _select_scored(records: Sequence[Record], column: MetricInfo) -> list[Record]:
    """Return the videos that have a value for the metric of a column."""
    metric = column_metric(column.name)
    return [record for record in records if metric in record.scores and record.scores[metric].value is not None]


def _format_obstacles(obstacles: Sequence[_Obstacle]) -> Iterator[Note]:
    """Yield a sentence for each obstacle. Each piece of advice is given only once."""
    given: set[str] = set()
    for obstacle in obstacles:
        new_advice = [suggestion for suggestion in obstacle.advice if suggestion not in given]
        given.update(new_advice)
        advice = f"; {', and '.join(new_advice)}" if new_advice else ""
        yield Note(f"{obstacle.finding}{advice}.", is_warning=True, caption=f"{obstacle.finding}.")


def _warn_of_skipped_checks(
    models: Sequence[TableRow], columns: Sequence[MetricInfo], finished: Sequence[Record]
) -> Iterator[Note]:
    """Yield warnings if a static video could pass or win, because it is too short or lacks the score to expose it."""
    contests = columns if len(models) > 1 else ()
    ranks_mawe = any(_select_scored(finished, column) for column in contests if column.name in MAWE_COLUMNS)
    unchecked = {record.method for record in finished if STILLNESS not in record.scores}
    short = list(filter(is_too_short_to_check, finished))
    if short and (ranks_mawe or len(unchecked) < len(models)):
        seconds = max(count_required_frames(record.fps) / record.fps for record in short)
        owners = _name_owners(models, {record.method for record in short})
        warning = f"Videos{owners} under {seconds:.2g} s are too short to rule out moving stills and loops."
        yield from make_warnings(warning, in_caption=True)

    won_by_frozen = [column for column in contests if column.name in WON_BY_FROZEN_VIDEOS]
    if won_by_frozen and any(detect_static(record) is None for record in finished):
        metrics = format_metric_list(won_by_frozen)
        warning = f"The videos were not checked for frozen frames, and a frozen video scores well on {metrics}."
    elif ranks_mawe and unchecked and len(short) < len(finished):
        warning = f"Videos{_name_owners(models, unchecked)} were not checked for stills and loops."
    else:
        return
    yield Note(f"{warning} Add `stillness` to `--metrics`.", is_warning=True, caption=warning)


def _name_owners(models: Sequence[TableRow], methods: Collection[str]) -> str:
    """Return a phrase such as " of A and B", or "" if `methods` has all models."""
    titles = [row.title for row in models if row.method in methods]
    return f" of {format_model_list(titles)}" if len(titles) < len(models) else ""


def _describe_substitute_models(column: MetricInfo, settings: Sequence[Settings]) -> Iterator[str]:
    """Yield a warning if a metric was computed with a different model than in papers, which changes its values."""
    metric = column_metric(column.name)
    other_flows = [flow for flow in _list_values(settings, FLOW) if flow != RAFT]
    if metric in RAFT_METRICS and other_flows:
        used = join_words([_name_flow(flow) for flow in other_flows])
        warning = f"{display_title(column)} uses {used}; papers use {RAFT}."
        if "dis" in other_flows:
            warning += f" {DIS_WARNING}."
        yield warning

    other_weights = _list_values(settings, "flow_weights", prefix="sha256:")
    if other_weights:
        yield f"{display_title(column)} uses RAFT weights that are not the paper's ({join_words(other_weights)})."

    if metric == "clip" and (hub_models := _list_values(settings, "model", prefix=HUB_PREFIX)):
        yield f"{column.title} uses {join_words(hub_models)}; papers use OpenAI's CLIP."


def _list_values(settings: Sequence[Settings], name: str, prefix: str = "") -> list[str]:
    """Return the distinct values of one setting that start with `prefix`, in alphabetical order."""
    values = {str(entry[name]) for entry in settings if name in entry}
    return sorted(value for value in values if value.startswith(prefix))


def _name_flow(flow: str) -> str:
    if flow == "mini":
        return "the toy optical flow model"
    return f"the optical flow method {flow}"


def _describe_incomparable_models(models: Sequence[TableRow], finished: Sequence[Record]) -> Iterator[_Obstacle]:
    """Yield which models cannot be compared at all and why, with advice. If fewer than two remain, all are named."""
    excluded = [row for row in models if row.is_incomparable]
    if not excluded:
        return
    reasons = []
    advice = []
    without_shared_prompts = [row for row in excluded if row.has_flag(FlagKind.NO_SHARED_PROMPTS)]
    if without_shared_prompts:
        who = "they" if len(without_shared_prompts) == len(excluded) else "some of them"
        reasons.append(f"{who} share no prompts")
        advice.append("use the same prompts for all models")
    if any(row.has_flag(FlagKind.OTHER_START) for row in excluded):
        reasons.append("they continue different first chunks")
    differences = _describe_format_differences(models, finished)
    if differences:
        reasons.append(f"the videos have {differences}")

    shortcut = _suggest_seconds(finished)
    commands = [shortcut] if shortcut else _suggest_commands(finished)

    if len(models) - len(excluded) < 2:
        titles = [row.title for row in models]
        verdict = "cannot be compared"
    else:
        titles = [row.title for row in excluded]
        verdict = "cannot be compared with the other models"
    yield _Obstacle(f"{format_model_list(titles)} {verdict}: {', and '.join(reasons)}", [*advice, *commands])


def _describe_other_durations(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], finished: Sequence[Record]
) -> Iterator[_Obstacle]:
    """Yield which models are not compared on metrics that depend on time, with advice."""
    excluded = [row for row in rows if row.has_other_duration and not row.is_incomparable]
    candidates = _select_ranked_columns(columns, excluded, finished)
    affected = [column for column in candidates if depends_on_duration(column.name)]
    if not affected:
        return
    models = format_model_list([row.title for row in excluded])
    reason = "at different frame rates, the same number of frames covers different durations"
    shortcut = _suggest_seconds(finished)
    advice = [shortcut] if shortcut else []
    yield _Obstacle(f"{models} cannot be compared on {format_metric_list(affected)}: {reason}", advice)


def _select_ranked_columns(
    columns: Sequence[MetricInfo], rows: Sequence[TableRow], finished: Sequence[Record]
) -> list[MetricInfo]:
    """Return the columns that rank models, and in which one of these rows has a score."""
    methods = {row.method for row in rows}
    videos = [record for record in finished if record.method in methods]
    return [column for column in columns if column.better != "neither" and _select_scored(videos, column)]


def _describe_incomparable_metrics(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], finished: Sequence[Record]
) -> Iterator[_Obstacle]:
    """Yield which models are not compared on metrics that depend on the video format, with advice."""
    excluded = []
    kinds: set[FlagKind] = set()
    for row in rows:
        row_kinds = {kind for kind in FORMAT_FLAGS if row.has_flag(kind)}
        if row_kinds and not row.is_incomparable:
            excluded.append(row)
            kinds |= row_kinds

    has_other_rate = not kinds.isdisjoint((FlagKind.OTHER_FRAME_RATE, FlagKind.OTHER_FRAMING))
    affected = []
    for column in _select_ranked_columns(columns, excluded, finished):
        settings = list_score_settings(finished, column_metric(column.name))
        if uses_optical_flow(settings) or (has_other_rate and depends_on_rate(column_metric(column.name), settings)):
            affected.append(column)
    if not affected:
        return
    models = join_words([row.title for row in excluded])
    properties = join_words([name for kind, name in FORMAT_FLAGS.items() if kind in kinds])
    finding = f"{models} cannot be compared on {format_metric_list(affected)}: the videos differ in {properties}"
    only_compression = kinds == {FlagKind.OTHER_COMPRESSION}  # No option of `score` changes the compression.
    only_guards = all(column.name in GUARD_METRICS for column in affected)  # These never decide on a winner.
    if only_compression or only_guards:
        yield _Obstacle(finding, [])
    else:
        yield _Obstacle(finding, _suggest_commands(finished))


def _describe_other_settings(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]
) -> Iterator[_Obstacle]:
    """Yield which models are not compared on which metrics because they were scored differently, with advice."""
    columns_by_models: dict[str, list[MetricInfo]] = {}
    for column in columns:
        if column.better == "neither":
            continue
        excluded = find_other_settings(records, column_metric(column.name))
        titles = [row.title for row in rows if row.method in excluded]
        if titles:
            columns_by_models.setdefault(format_model_list(titles), []).append(column)
    reason = "the scores come from different metric versions, settings or weights"
    for models, affected in columns_by_models.items():
        finding = f"{models} cannot be compared on {format_metric_list(affected)}: {reason}"
        yield _Obstacle(finding, ["score all models in one command"])


def _format_frame_range(records: Sequence[Record]) -> str:
    frames = [record.num_frames for record in records]
    return f"{format_range(str(min(frames)), str(max(frames)))} frames"


def _describe_lengths(models: Sequence[TableRow], finished: Sequence[Record]) -> str:
    """Describe which models have how many frames. With many different lengths, give only their range."""
    titles_by_range: dict[str, list[str]] = {}
    for row in models:
        records = [record for record in finished if record.method == row.method]
        if records:
            titles_by_range.setdefault(_format_frame_range(records), []).append(row.title)
    if not 1 < len(titles_by_range) <= MAX_NAMED_MODELS:
        return _format_frame_range(finished)
    return " or ".join(f"{frames} ({format_model_list(titles)})" for frames, titles in titles_by_range.items())


def _describe_format_differences(models: Sequence[TableRow], finished: Sequence[Record]) -> str:
    """Describe how the videos differ, such as "16 to 58 frames, 3 resolutions and 8 to 24 fps"."""
    differences = []
    lengths = {record.num_frames for record in finished}
    if len(lengths) > 1:
        differences.append(_describe_lengths(models, finished))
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


def _suggest_seconds(finished: Sequence[Record]) -> str:
    """Return the advice to compare equal durations if frame rates and durations both differ, and otherwise ""."""
    if not all(map(stated_rate, finished)):
        return ""
    rates = list_rates(finished)
    if not find_mismatched_models(finished, "duration") or nearly_equal(rates[0], rates[-1]):
        return ""
    shortest = min(record.num_frames / stated_rate(record) for record in finished)
    return f"pass --seconds {math.floor(100 * shortest) / 100:g} to `report` to compare equal durations"
