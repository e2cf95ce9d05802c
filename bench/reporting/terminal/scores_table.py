"""Format the output of `score`: a table of videos, and the JSON file that `--json` writes.

Example:
    >>> print(format_abridged_video_table(records, store.info().metrics))   # doctest: +SKIP
    video        prompt      model  frames  MAWE ↓  status
    clips/a.mp4  a red ball  clips  240     45.2    ok
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from bench._system.console import join_words
from bench._system.grouping import group_by
from bench.analysis.broken import describe_broken_videos, describe_suspect_videos, fail_if_broken, flag_truncated
from bench.analysis.dataframes.summary import summarize_records
from bench.analysis.exclusion_rules.contest import Contest
from bench.analysis.exclusion_rules.rules import find_exclusions
from bench.analysis.metric_names import is_survival_time, is_time_to_failure
from bench.analysis.ranking.digits import choose_decimals, format_significant, format_value, is_identical
from bench.analysis.records.common_duration import find_common_lengths, with_capped_times
from bench.analysis.records.failure_column import read_table_checks
from bench.analysis.records.seed_pairing import with_paired_seeds
from bench.analysis.records.sources import Sources
from bench.analysis.stats.intervals import NO_SUMMARY, is_defined
from bench.analysis.temporal.survival_times import read_record_stability
from bench.analysis.titles import display_title
from bench.config.provenance import current_release
from bench.report_content.sentences.outcomes import name_first_failure
from bench.report_content.sentences.signs import LOWER_BOUND
from bench.reporting.renderers.plain_text import format_plain_rows
from bench.reporting.tables.formatting import format_header
from bench.reporting.terminal.plan_table import VIDEOS_AT_EACH_END, format_path, shorten_prompt
from bench.reporting.terminal.screen import PIPE, Screen
from bench.store.json_files import write_json
from bench.store.records import Record, StoredScore, describe_status
from metrics.api import MetricInfo
from metrics.content import KINDS
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from metrics.features.hub_models import HUB_PREFIX
from metrics.flow import DIS_WARNING
from metrics.registry import metric_entry_points
from metrics.runtime.availability import is_torch_installed

MAX_LISTED_VIDEOS = 1000
"""Maximum number of videos that are listed in full. The JSON file always has all videos."""

SIGNIFICANT_DIGITS = 4

RESULTS_FORMAT = 1
"""The `format` version that `score --json` writes. Files without that field have version 1."""

SIGLIP_OPTION = "--set metrics.clip.model=hub:google/siglip-base-patch16-224"


def format_abridged_video_table(records: Sequence[Record], metrics: Sequence[MetricInfo], screen: Screen = PIPE) -> str:
    """Return `format_video_table`. A long list shows only its first and last videos."""
    listed = list(records)
    if len(records) > MAX_LISTED_VIDEOS:
        del listed[VIDEOS_AT_EACH_END:-VIDEOS_AT_EACH_END]
    lines = format_video_table(listed, metrics, screen).splitlines()
    num_hidden = len(records) - len(listed)
    if num_hidden:
        lines.insert(1 + VIDEOS_AT_EACH_END, f"… {num_hidden} more; see `load` or the report …")
    return "\n".join(lines)


def format_video_table(records: Sequence[Record], metrics: Sequence[MetricInfo], screen: Screen = PIPE) -> str:
    """Return a text table with the scores and the status of each video."""
    names = [metric.name for metric in metrics]
    columns = _select_columns(records, metrics)
    decimals = _choose_decimals(records, columns)
    rows = [("video", "prompt", "model", "frames", *map(format_header, columns), "status")]
    for record in map(fail_if_broken, records):
        prompt = shorten_prompt(record.prompt.text)
        frames = str(record.num_frames or "-")
        scores = [_format_video_score(record, metric, decimals[metric.name]) for metric in columns]
        status = "; ".join([_describe_status(record, names), *record.flags])
        rows.append((_name_video(record), prompt, record.title, frames, *scores, status))
    return format_plain_rows(rows, screen)


def _choose_decimals(records: Sequence[Record], metrics: Sequence[MetricInfo]) -> dict[str, int]:
    """Return the fewest decimals by metric. Only those of a user's metric depend on the models' means."""
    plugins = [metric for metric in metrics if not metric.is_built_in]
    means: dict[str, list[float | None]] = {metric.name: [] for metric in metrics}
    summaries = summarize_records(records, plugins) if plugins else {}
    for (name, _), summary in summaries.items():
        means[name].append(summary.mean)
    return {metric.name: choose_decimals(metric, means[metric.name]) for metric in metrics}


def _select_columns(records: Sequence[Record], metrics: Sequence[MetricInfo]) -> list[MetricInfo]:
    """Return the metrics for which a video has a value, with the titles of the page."""
    columns = []
    for metric in metrics:
        if any(_get_value(record, metric.name) is not None for record in records):
            columns.append(replace(metric, title=display_title(metric)))
    return columns


def list_failed_videos(records: Sequence[Record], metrics: Sequence[MetricInfo]) -> list[str]:
    """Return a line that names each video that could not be read, or on which a metric raised an error."""
    lines = []
    for record in records:
        scores = {metric.name: record.scores.get(metric.name) for metric in metrics}
        failed = [name for name, score in scores.items() if score is not None and score.status == "failed"]
        if record.status != "ok":
            lines.append(f"{describe_status(record.status)}: {_name_video(record)}")
        elif failed:
            lines.append(f"error: {_name_video(record)} ({join_words(failed)})")
    return lines


def describe_earliest_failure(records: Sequence[Record]) -> str:
    """Name the file that fails first. Empty if none fails, or if there is only one video."""
    onsets = {}
    for record in records:
        video = read_record_stability(record) if record.status == "ok" else None
        if video is not None and video.onset is not None:
            onsets[_name_video(record)] = video.onset
    if not onsets or len(records) == 1:
        return ""
    name = min(onsets, key=onsets.__getitem__)
    return f"Earliest failure: {name} at {onsets[name]:.1f} s"


def _pair_on_common_lengths(records: Sequence[Record]) -> Sequence[Record]:
    """Return the records as the rules of a table see them, but with the scores of the whole videos."""
    limits = find_common_lengths(records)
    cut = [replace(video, num_frames=limits.get(video.key, video.num_frames)) for video in flag_truncated(records)]
    return with_paired_seeds(cut)[0]


def summarize_models(records: Sequence[Record], metrics: Sequence[MetricInfo]) -> list[dict[str, Any]]:
    """Return the `rows` of `score --json`: each model's video counts, means and numbers of undefined scores."""
    exclusions = find_exclusions(Contest(_pair_on_common_lengths(records)))
    summaries = summarize_records(records, metrics, exclusions)
    if derived := list(filter(is_time_to_failure, metrics)):
        summaries |= summarize_records(with_capped_times(records), derived, exclusions)
    names = [metric.name for metric in metrics]
    stored_names = [metric.name for metric in metrics if metric not in derived]
    entries = []
    for method, videos in group_by(records, lambda record: record.method).items():
        num_scored = sum(_get_status(record, stored_names) == "ok" for record in videos)
        model_summaries = {name: summaries.get((name, method), NO_SUMMARY) for name in names}
        entries.append(
            {
                "method": method,
                "title": videos[0].title,
                "videos": len(videos),
                "scored": num_scored,
                "excluded": len(videos) - num_scored,
                "mean": {name: summary.mean for name, summary in model_summaries.items()},
                "undefined": {name: summary.undefined for name, summary in model_summaries.items()},
            }
        )
    return entries


def copy_time_to_failure(records: Sequence[Record], whole: Sources) -> list[Record]:
    """Add the time to failure that the loader has found to records as they are stored."""
    name = TIME_TO_FAILURE.name
    times = {record.key: {name: record.scores[name]} for record in whole.records if name in record.scores}
    return [replace(record, scores={**record.scores, **times.get(record.key, {})}) for record in records]


def write_results(path: Path, records: Sequence[Record], metrics: Sequence[MetricInfo]) -> None:
    """Write the output of `score --json`, with the model summaries in `rows` and the records in `videos`."""
    if TIME_TO_FAILURE not in metrics and read_table_checks(records):
        metrics = (*metrics, TIME_TO_FAILURE)
    rows = summarize_models(records, metrics)
    skip_reasons = {name: score.reason for name, score in _find_skipped_scores(records).items()}
    content = {
        "format": RESULTS_FORMAT,
        "release": current_release(),
        "rows": rows,
        "videos": [asdict(record) for record in records],
        "lost": skip_reasons,
    }
    write_json(path, content)


def suggest_weightless_options(records: Sequence[Record], metrics: Collection[str] | None = None) -> list[str]:
    """Suggest options with which the skipped metrics can run without their usual weights.

    `metrics` limits the advice to the current command, because records also keep the skipped scores of earlier ones.
    """
    skipped = _find_skipped_scores(records)
    settings = {name: score.settings for name, score in skipped.items() if metrics is None or name in metrics}
    return suggest_substitutes(settings)


def _find_skipped_scores(records: Sequence[Record]) -> dict[str, StoredScore]:
    """Return one skipped score for each metric that was skipped on some video, by metric name."""
    skipped = {}
    for record in records:
        for name, score in record.scores.items():
            if score.status == "skipped":
                skipped[name] = score
    return skipped


def suggest_substitutes(skipped: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Suggest other models for metrics that lack their weights. `skipped` has their settings by metric name."""
    hints = []
    flow_metrics = [name for name, settings in skipped.items() if _can_switch_to_dis(name, settings)]
    if flow_metrics:
        options = "--flow-weights FILE with any RAFT checkpoint, or else " if is_torch_installed() else ""
        hints.append(
            f"To score {join_words(sorted(flow_metrics))} without that download, use {options}--flow dis. "
            f"{DIS_WARNING}."
        )
    lacks_openai_clip = "clip" in skipped and not str(skipped["clip"].get("model")).startswith(HUB_PREFIX)
    if lacks_openai_clip and is_torch_installed():
        hints.append(
            f"To score clip with SigLIP instead, on another scale, pass `{SIGLIP_OPTION}` to `fetch clip` and `score`."
        )
    return hints


def _can_switch_to_dis(metric: str, settings: Mapping[str, Any]) -> bool:
    """Return whether a metric was set to use a flow network, and also accepts DIS, which needs no weights."""
    if settings.get("flow", "dis") == "dis":
        return False
    entry_point = metric_entry_points().get(metric)
    if entry_point is None:
        return True
    supported_flows = getattr(entry_point.load(), "flows", None)  # A metric without this attribute accepts all.
    return supported_flows is None or "dis" in supported_flows


def describe_corrupt_videos(records: Sequence[Record]) -> list[str]:
    """Return a warning for each video that was scored despite corrupt frames, and for broken and suspect videos."""
    corrupt = [record for record in records if record.damaged and record.status == "ok"]
    warnings = [
        f"{_name_video(record)} was scored with {record.damaged} corrupt frames. "
        "Use --max-damaged 0 to reject such videos."
        for record in corrupt
    ]
    warnings.append(" ".join(describe_broken_videos(records)))
    warnings.append(" ".join(describe_suspect_videos(records)))
    return [warning for warning in warnings if warning]


def has_any_score(records: Sequence[Record]) -> bool:
    """Return whether at least one metric ran successfully on at least one video."""
    return any(score.status == "ok" for record in records for score in record.scores.values())


def _name_video(record: Record) -> str:
    """Return the path of an external video, or the model, prompt ID and seed of a generated one."""
    return format_path(record.source) if record.source else f"{record.method} · {record.prompt.id} · seed {record.seed}"


def _get_status(record: Record, metrics: Sequence[str]) -> str:
    """Return a video's status, or "no score" if metrics ran on it but none gave a value."""
    if record.status != "ok":
        return describe_status(record.status)
    values = [record.scores[name].value for name in metrics if name in record.scores]
    if values and not any(map(is_defined, values)):
        return "no score"
    return "ok"


def _describe_status(record: Record, metrics: Sequence[str]) -> str:
    if record.broken:
        return f"broken ({KINDS[record.broken]})"
    warnings = [warning.removeprefix("is ") for warning in record.list_content_warnings()]
    return "; ".join([_get_status(record, metrics), *warnings])


def _get_value(record: Record, metric: str) -> float | None:
    score = record.scores.get(metric)
    return score.value if score is not None else None


def _format_video_score(record: Record, metric: MetricInfo, decimals: int) -> str:
    score = _format_score(_get_value(record, metric.name), metric, [record], decimals)
    cause = name_first_failure(record) if is_time_to_failure(metric) and not record.broken else ""
    return f"{score} ({cause})" if cause else score


def _format_score(value: float | None, metric: MetricInfo, records: Sequence[Record], decimals: int) -> str:
    """Format the score or the mean score of some videos. It is a lower bound if a video ends before it fails."""
    if value is None:
        return "-"
    if is_identical(value, metric.unit):
        return "identical"
    scores = [record.scores[metric.name] for record in records if metric.name in record.scores]
    is_lower_bound = is_survival_time(metric) and any(score.parts.get("capped") for score in scores)
    number = format_significant(value, SIGNIFICANT_DIGITS, decimals)
    if decimals or not float(value).is_integer():  # Significant digits omit final zeros, as in 0.9810.
        number = max(number, format_value(value, decimals=decimals), key=len)
    return f"{LOWER_BOUND}{number}" if is_lower_bound else number
