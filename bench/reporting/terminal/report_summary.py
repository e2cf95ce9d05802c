"""The text that `run`, `score` and `report` print: Table 1, a protocol's table or the scorecard, and further tables."""

from collections.abc import Collection
from dataclasses import replace

from bench.analysis.loader import Selection, load_results
from bench.analysis.metric_names import STABILITY_METRICS, is_time_to_failure
from bench.analysis.temporal.derived_scores import source_metric
from bench.report_content.sections.build import build_run_report
from bench.report_content.sections.prompt_filter import advise_on_shared_prompts, select_trial
from bench.report_content.sections.report import MainTable, Report
from bench.reporting.renderers.plain_text import to_text
from bench.reporting.tables.ablation_table import build_ablation_table
from bench.reporting.tables.display import arrange_for_display, select_scored_columns
from bench.reporting.tables.mean_scores import build_scores_table
from bench.reporting.tables.over_time import build_first_seconds_tables, build_prompt_segment_tables
from bench.reporting.tables.protocol_table import build_protocol_table
from bench.reporting.tables.scorecard_table import build_scorecard_table
from bench.reporting.tables.table import Table
from bench.reporting.tables.table_1 import build_table_1
from bench.reporting.terminal.screen import PIPE, Screen
from bench.store.store import Store
from metrics.failures.time_to_failure import TIME_TO_FAILURE

DETAILS_HINT = "More scores and notes: --details"


def format_run_summary(
    store: Store,
    screen: Screen = PIPE,
    requested: Collection[str] = (),
    table_advice: str = "",
    trial: Collection[str] = (),
) -> str:
    """Return the summary of a results folder, or only of the prompts with the ids `trial`. See `format_summary`."""
    report = without_hidden_notes(build_run_report(select_trial(load_results([store]), trial)))
    summary = format_summary(report, screen, requested, table_advice=table_advice)
    return "\n".join(filter(None, [summary, advise_on_shared_prompts(report.rows, [str(store)])]))


def without_hidden_notes(report: Report) -> Report:
    """Return a report without its notes on hidden videos, for a command that logs them once itself."""
    logged = report.results.sources.hidden_notes
    return replace(report, notes=tuple(note for note in report.notes if note.text not in logged))


def format_partial_table_1(store: Store, methods: Collection[str], screen: Screen, trial: Collection[str] = ()) -> str:
    """Return Table 1 of some methods of a results folder, or "" if they lack MAWE, SCuts or CLIP."""
    present = [method for method in store.info().methods if method in methods]
    if not present:
        return ""
    report = build_run_report(select_trial(load_results([store], Selection(methods=",".join(present))), trial))
    if report.main_table is not MainTable.TABLE_1:
        return ""
    return to_text([build_table_1(without_hidden_notes(report))], screen)


class InterimSummary:
    """Formats the summary of an unfinished run, but only if its answer has changed. See `format_summary`."""

    def __init__(self, store: Store, screen: Screen, requested: Collection[str], trial: Collection[str] = ()) -> None:
        self._trial = trial
        self._store = store
        self._screen = screen
        self._requested = requested
        self._shown_first: set[str] = set()
        self._shown_leaders: set[str] = set()

    def format_if_new(self) -> str:
        """Return the summary if a model tops the table or leads significantly for the first time, otherwise ""."""
        report = build_run_report(select_trial(load_results([self._store]), self._trial))
        first = {*[row.method for row in report.ordered_rows if row.ok and row.is_model][:1]}
        leaders = {method for ranking in report.rankings.values() for method in ranking.leaders}
        if first <= self._shown_first and leaders <= self._shown_leaders:
            return ""
        self._shown_first |= first
        self._shown_leaders |= leaders
        return format_summary(without_hidden_notes(report), self._screen, self._requested)


def format_summary(
    report: Report, screen: Screen = PIPE, requested: Collection[str] = (), *, table_advice: str = ""
) -> str:
    """Return the tables of `list_summary_tables` as text.

    Args:
        report: The content.
        screen: Where the text is printed.
        requested: The metrics that the user named.
        table_advice: Where to find other models. It is the answer of Table 1 if the report has none to compare.
    """
    tables = list_summary_tables(report, requested, details=screen.details)
    has_rivals = sum(row.is_model and row.ranked and row.ok > 0 for row in report.rows) > 1
    advice = "" if has_rivals else table_advice
    if advice and report.main_table is MainTable.TABLE_1:
        tables[0], advice = replace(tables[0], answer=advice), ""

    logged = report.results.sources.import_warnings  # These are already on standard error.
    tables = [replace(table, notes=[note for note in table.notes if note.text not in logged]) for table in tables]
    hint = DETAILS_HINT if tables and report.results.sources.has_videos and not screen.details else ""
    return "\n".join(filter(None, [to_text(tables, screen), screen.wrap(advice), screen.wrap(hint)]))


def list_summary_tables(report: Report, requested: Collection[str] = (), *, details: bool) -> list[Table]:
    """Return the main table, and one with the requested metrics and the user's own that it lacks. Empty without scores.

    With `details`, the further tables have all metrics.
    """
    tables, shown = _list_main_tables(report, details=details)
    if not tables or not report.results.sources.has_videos:
        return tables

    columns = select_scored_columns(arrange_for_display(report))
    wanted = [column for column in columns if column.name in requested or not column.is_built_in]
    shown |= {column.name for column in report.drift_columns}  # Every main table has it.
    further = [column for column in wanted if column.name not in shown]
    if details and not shown.issuperset(column.name for column in columns):
        further = list(columns)
    if further:
        tables.append(build_scores_table(report, further))
    if details:
        tables += [*build_first_seconds_tables(report), *build_prompt_segment_tables(report)[:1]]
    if details and report.protocol is not None and report.main_table is not MainTable.PROTOCOL:
        tables.append(build_protocol_table(report, with_published=True))
    return tables


def _list_main_tables(report: Report, *, details: bool) -> tuple[list[Table], set[str]]:
    """Return the tables with which a report opens, and the names of the metrics that they show."""
    if report.ablation is not None:
        return [build_ablation_table(report)], {column.name for column in report.ablation.metrics}

    if report.table_1 is not None:
        failures = [build_scorecard_table(report)] if details and report.scorecard.shows_failures else []
        return [build_table_1(report), *failures], {column.name for column in report.table_1.columns}

    if report.protocol is not None and report.main_table is MainTable.PROTOCOL:
        tables = [build_protocol_table(report, with_published=details)]
        shown = set(report.protocol.columns)
        for column in report.protocol.columns.values():
            shown |= {column.metric, source_metric(column.metric)}
        if any(map(is_time_to_failure, report.columns)):
            return [*tables, build_scorecard_table(report)], shown | (set() if details else {*STABILITY_METRICS})
        return tables, shown

    if not report.columns or not any(row.ok for row in report.rows):
        return [], set()
    shown = {column.name for column in report.scorecard.columns} or {TIME_TO_FAILURE.name}
    return [build_scorecard_table(report)], shown
