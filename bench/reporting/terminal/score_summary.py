"""Print the result of `score`: the scorecard of its videos and, in a pipe or with `--details`, their tables."""

from collections.abc import Collection, Sequence

from bench._system.console import print_output
from bench.analysis.leaderboard.protocol.answer import build_protocol_lead
from bench.analysis.leaderboard.report import build_run_report
from bench.analysis.loader import LoadedResults
from bench.analysis.metric_names import is_time_to_failure
from bench.analysis.records.common_duration import find_common_lengths
from bench.analysis.sentences.detector import advise_on_detector
from bench.formats.common_format import advise_on_formats
from bench.reporting.tables.table_1_text import add_table_1_answer
from bench.reporting.terminal import scores_table
from bench.reporting.terminal.plan_table import SCREEN_VIDEOS
from bench.reporting.terminal.protocol import format_protocol_lead, shows_metrics
from bench.reporting.terminal.scorecard import format_scorecard
from bench.reporting.terminal.screen import Screen
from bench.reporting.terminal.summary import format_own_metrics, list_table_1_paragraphs
from bench.store.files import encode_text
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
    """Print the tables, the unreadable videos and the scorecard. Without details, Table 1 replaces it if it applies.

    Args:
        loaded: The videos that the scorecard covers. For a shard, they are those of all shards.
        records: The videos of the command. They need no series.
        metrics: The metrics of the command.
        store: Its results folder, which may have other videos too.
        screen: Where the text is printed.
        requested: The metrics that the user named. If the scorecard lacks one, the table of models precedes it.
    """
    report = build_run_report(loaded)
    records = scores_table.copy_time_to_failure(records, loaded.whole)
    derived = [metric for metric in report.info.metrics if is_time_to_failure(metric) and metric not in metrics]
    columns = (*derived, *metrics)
    scorecard = add_table_1_answer(report)
    # There are no rows if a concurrent command has replaced these models.
    has_scorecard = bool(report.rows) and scores_table.has_any_score(records)

    lead = build_protocol_lead(report)
    shows_requested = shows_metrics(report, lead, requested) if lead else report.scorecard.shows_all(requested)
    tables = ""
    if screen.details or not has_scorecard:
        tables = scores_table.format_score_tables(records, columns, screen)
    elif not shows_requested:
        tables = scores_table.format_model_table(records, columns, screen)
    if tables:
        print_output(tables + "\n")
    if tables and has_scorecard and (notes := report.list_column_notes(report.columns)):
        print_output(screen.wrap("\n".join(notes)) + "\n")
    if not tables and report.table_1 is None and (own_metrics := format_own_metrics(report, screen)):
        print_output(own_metrics + "\n")
    remarks = []
    if len(records) > SCREEN_VIDEOS or not screen.details:
        remarks += scores_table.list_failed_videos(records, columns)
    if len(records) > SCREEN_VIDEOS:
        video_table = encode_text(scores_table.format_video_table(records, columns) + "\n")
        remarks.append(f"Scores of each video: {store.write_output(VIDEO_TABLE, video_table)}")
    stored = list(store.records_without_series())
    remarks.append(advise_on_formats(stored, str(store), is_cut=bool(find_common_lengths(stored))))
    if screen.details:
        remarks.append(scores_table.describe_earliest_failure(records))
    else:  # The details have this note among all others.
        remarks.append(advise_on_detector(records, report.info))
    for remark in filter(None, remarks):
        print_output(screen.wrap(remark))
    if any(remarks) or not screen.details:
        print_output("")  # This sets the verdict apart from the progress and the remarks.
    if has_scorecard and report.table_1 is not None and not screen.details:
        print_output("\n\n".join(list_table_1_paragraphs(report.table_1, report, screen)))
    elif has_scorecard and lead is not None:
        print_output(format_protocol_lead(report, lead, screen))
    elif has_scorecard:
        print_output(format_scorecard(scorecard, screen, brief=True))
