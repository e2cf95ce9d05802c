"""Describe the scope of a run: its numbers of prompts and frames, and its toy models and metrics."""

from collections.abc import Sequence

from bench._system.console import count_noun, join_words
from bench.analysis.metric_names import PROMPT_TRUNCATED_KEY
from bench.analysis.ranking.rows import TOY_WEIGHTS_PREFIX, TableRow
from bench.analysis.records.mismatches import list_score_settings
from bench.analysis.results import Results
from bench.analysis.temporal.windows import column_metric
from bench.analysis.titles import display_title
from bench.config.profile_sections import Settings
from bench.inputs.prompt_lists import list_packaged_sets, read_prompts
from bench.report_content.sentences.phrases import format_model_list, format_range
from bench.store.external_videos import stated_rate, truncation_flag
from bench.store.records import Record
from bench.store.run_info import RunInfo, settings_of_runs
from metrics.api import MetricInfo


def describe_prompt_count(results: Results) -> str:
    """Return "50 prompts", or "4 of the 50 prompts" if only some prompts of the list have a finished video."""
    num_finished = len({record.prompt_key for record in results.records if record.status == "ok"})
    num_listed = _count_listed_prompts(results.info)
    if num_finished < num_listed:
        return f"{num_finished} of the {num_listed} prompts"
    return count_noun(num_finished, "prompt")


def _count_listed_prompts(info: RunInfo) -> int:
    """Return the size of the profile's packaged prompt set if the run's prompts come from it, or else their number."""
    texts = {prompt.text for prompt in info.prompts if prompt.text}
    for settings in settings_of_runs(info):
        name = settings.get("run", {}).get("prompts")
        if texts and name in list_packaged_sets():
            listed = {entry.text for entry in read_prompts(name)}
            if texts <= listed:
                return len(listed)
    return len(texts)


def describe_duration(results: Results) -> str:
    """Return the duration of the finished videos, such as "59.8 s", or "" if none states its frame rate."""
    timed = [record for record in results.records if record.status == "ok" and stated_rate(record)]
    return _format_seconds(timed) if timed else ""


def describe_shortening(rows: Sequence[TableRow], records: Sequence[Record]) -> str:
    """Return a sentence on these models' videos of which only the beginning was scored, or "" if all are whole."""
    methods = {row.method for row in rows}
    finished = [record for record in records if record.status == "ok" and record.method in methods]
    shortened = [record for record in finished if truncation_flag(record.num_frames) in record.flags]
    if not shortened:
        return ""
    videos = "All videos"
    if len(shortened) < len(finished):
        affected = {record.method for record in shortened}
        videos = f"Longer videos of {format_model_list([row.title for row in rows if row.method in affected])}"
    return f"{videos} were shortened to their first {_describe_length(shortened)}."


def _describe_length(records: Sequence[Record]) -> str:
    """Return the number of frames, or else the duration, which videos of different frame rates can share."""
    frames = {record.num_frames for record in records}
    if len(frames) == 1 or not all(map(stated_rate, records)):
        return f"{format_range(str(min(frames)), str(max(frames)))} frames"
    return _format_seconds(records)


def _format_seconds(records: Sequence[Record]) -> str:
    seconds = [round(record.num_frames / stated_rate(record), 1) for record in records]
    return format_range(f"{min(seconds):g}", f"{max(seconds):g}") + " s"


def describe_toys(rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Return a sentence on the models and the metrics that use toy weights, or "" if none does."""
    models = [row for row in rows if row.is_model and row.ok]
    toy_models = [row.title for row in models if row.is_toy]
    settings = {column.name: list_score_settings(records, column_metric(column.name)) for column in columns}
    toy_metrics = [display_title(column) for column in columns if uses_toy_network(settings[column.name])]
    toys = []
    if toy_models:
        which = "" if len(toy_models) == len(models) else f" ({format_model_list(toy_models)})"
        toys.append(f"models{which}")
    if toy_metrics:
        toys.append(f"networks in {join_words(toy_metrics)}")
    return f"Toy {', and toy '.join(toys)}: not comparable with papers." if toys else ""


def describe_truncated_prompts(columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Return a sentence on the columns whose text encoder has cut some prompts, or "" if none has."""
    titles, prompts = [], set()
    for column in columns:
        scores = ((record, record.scores.get(column_metric(column.name))) for record in records)
        if cut := {record.prompt_key for record, score in scores if score and score.parts.get(PROMPT_TRUNCATED_KEY)}:
            titles.append(display_title(column))
            prompts |= cut
    if not titles:
        return ""
    return f"{count_noun(len(prompts), 'prompt was', 'prompts were')} truncated for {join_words(titles)}."


def uses_toy_network(settings: Sequence[Settings]) -> bool:
    """Return whether the settings of some scores name toy weights."""
    return any(str(value).startswith(TOY_WEIGHTS_PREFIX) for entry in settings for value in entry.values())
