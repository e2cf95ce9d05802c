"""Print the result of `score`: the tables of its models and, with `--details`, one of its videos."""

from collections.abc import Collection, Sequence

from bench._system.console import print_output
from bench.analysis.broken import ENDS_EARLY, flag_truncated
from bench.analysis.loader import LoadedResults
from bench.analysis.metric_names import is_time_to_failure
from bench.analysis.records.common_duration import find_common_lengths
from bench.formats.common_format import advise_on_formats
from bench.report_content.sections.build import build_run_report
from bench.report_content.sections.prompt_filter import advise_on_shared_prompts
from bench.reporting.terminal import scores_table
from bench.reporting.terminal.plan_table import SCREEN_VIDEOS
from bench.reporting.terminal.report_summary import format_summary
from bench.reporting.terminal.screen import Screen
from bench.store.file_operations import encode_text
from bench.store.records import Record
from bench.store.store import Store
from metrics.api import MetricInfo

VIDEO_TABLE = "scores-per-video.txt"
"""The file in the results folder that gets the per-video table if there are many videos."""


def print_score_summary(
    loaded: LoadedResults,
    records: Sequence[Record],
    metrics: Sequence[MetricInfo],
    store: Store,
    screen: Screen,
    requested: Collection[str],
) -> None:
    """Print the unreadable videos and the tables of `format_summary`.

    Args:
        loaded: The videos that the tables cover. For a shard, they are those of all shards.
        records: The videos of the command. They need no series.
        metrics: The metrics of the command.
        store: Its results folder, which may have other videos too.
        screen: Where the text is printed.
        requested: The metrics that the user named.
    """
    report = build_run_report(loaded)
    records = scores_table.copy_time_to_failure(records, loaded.whole)
    derived = [metric for metric in report.info.metrics if is_time_to_failure(metric) and metric not in metrics]
    columns = (*derived, *metrics)
    # There are no rows if a concurrent command has replaced these models.
    has_summary = bool(report.rows) and scores_table.has_any_score(records)
    if screen.details or not has_summary:
        print_output(scores_table.format_abridged_video_table(records, columns, screen) + "\n")

    remarks = []
    if len(records) > SCREEN_VIDEOS or not screen.details:
        remarks += scores_table.list_failed_videos(records, columns)
    if len(records) > SCREEN_VIDEOS:
        video_table = encode_text(scores_table.format_video_table(records, columns) + "\n")
        remarks.append(f"Scores of each video: {store.write_output(VIDEO_TABLE, video_table)}")
    stored = [video for video in flag_truncated(list(store.records_without_series())) if ENDS_EARLY not in video.flags]
    remarks.append(advise_on_formats(stored, str(store), is_cut=bool(find_common_lengths(stored))))
    if screen.details:
        remarks.append(scores_table.describe_earliest_failure(records))
    for remark in filter(None, remarks):
        print_output(screen.wrap(remark))
    if any(remarks) or not screen.details:
        print_output("")  # This sets the tables apart from the progress and the remarks.
    if has_summary:
        print_output(format_summary(report, screen, requested))
        if advice := advise_on_shared_prompts(report.rows, [str(store)]):
            print_output(advice)
