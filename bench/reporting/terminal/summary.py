"""The text that `run` and `report` print: Table 1 or the scorecard and, in a pipe or with `--details`, more tables."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from itertools import chain

from bench._system.console import count_noun, escape_lines, join_words
from bench.analysis.leaderboard.content import Report
from bench.analysis.leaderboard.main_columns import omit_diagnostics
from bench.analysis.leaderboard.places import MARKS_BY_PLACE
from bench.analysis.leaderboard.protocol.answer import build_protocol_lead
from bench.analysis.leaderboard.report import build_run_report
from bench.analysis.leaderboard.segments import build_segment_tables
from bench.analysis.leaderboard.table_1 import Table1
from bench.analysis.loader import Selection, load_results
from bench.analysis.ranking.precision import format_value
from bench.analysis.ranking.rows import TableRow
from bench.analysis.scorecard.card import MAX_SHOWN_FINDINGS, NO_VALUE, ScorecardRow
from bench.analysis.scorecard.findings import NOT_RANKED, OMISSION_SIGN, REFERENCE_TITLES, explain_main_cause
from bench.analysis.sentences.names import format_ordinal
from bench.analysis.sentences.signs import ENCODING_SIGN, LEGEND
from bench.analysis.titles import display_title, with_display_title
from bench.reporting.tables.display import arrange_for_display, select_scored_columns, split_columns
from bench.reporting.tables.first_seconds import build_first_seconds_table
from bench.reporting.tables.formatting import format_header, format_score
from bench.reporting.tables.protocol import lay_out_protocol
from bench.reporting.tables.scorecard import (
    FINDING_HEADER,
    format_plain_score,
    format_signed_score,
    tabulate_scorecard,
    without_signs,
)
from bench.reporting.terminal.protocol import format_protocol_lead, format_protocol_text, shows_metrics
from bench.reporting.terminal.scorecard import align_right, format_scorecard, tabulate_with_findings
from bench.reporting.terminal.screen import PIPE, Screen
from bench.reporting.terminal.table_1 import format_table_1, tabulate_means
from bench.store.store import Store
from metrics.api import MetricInfo

TERMINAL_TABLE_FILE = "table1.txt"
"""File name of the text in the folder of a report."""

MAX_TERMINAL_COLUMNS = 8
"""Number of metrics in the table of scores. The page shows all metrics."""


def format_run_summary(
    store: Store, screen: Screen = PIPE, requested: Collection[str] = (), table_advice: str = ""
) -> str:
    """Return the summary of everything in a results folder. See `format_summary`."""
    return format_summary(build_run_report(load_results([store])), screen, requested, table_advice=table_advice)


def format_partial_table_1(store: Store, methods: Collection[str], screen: Screen) -> str:
    """Return Table 1 of some methods of a results folder, or "" if they lack MAWE, SCuts or CLIP."""
    present = [method for method in store.info().methods if method in methods]
    if not present:
        return ""
    report = build_run_report(load_results([store], Selection(methods=",".join(present))))
    if report.table_1 is None:
        return ""
    return escape_lines(format_table_1(report.table_1, report.scorecard, screen))


class InterimSummary:
    """Formats the summary of an unfinished run, but only if its answer has changed. See `format_summary`."""

    def __init__(self, store: Store, screen: Screen, requested: Collection[str]) -> None:
        self._store = store
        self._screen = screen
        self._requested = requested
        self._shown_first: set[str] = set()
        self._shown_leaders: set[str] = set()

    def format_if_new(self) -> str:
        """Return the summary if a model tops the table or leads significantly for the first time, otherwise ""."""
        report = build_run_report(load_results([self._store]))
        models = [row.model for row in report.scorecard.rows if row.model.ok and row.model.is_model]
        first = {model.method for model in models[:1]}
        leaders = {model.method for model in models if model.leads}
        if first <= self._shown_first and leaders <= self._shown_leaders:
            return ""
        self._shown_first |= first
        self._shown_leaders |= leaders
        return format_summary(report, self._screen, self._requested)


def format_summary(
    report: Report,
    screen: Screen = PIPE,
    requested: Collection[str] = (),
    *,
    all_columns: bool = False,
    table_advice: str = "",
) -> str:
    """Return Table 1 or the scorecard, with the tables that the screen asks for. Empty without scores.

    Args:
        report: The content.
        screen: Where the text is printed.
        requested: The metrics that the user named. They are shown even if Table 1 or the scorecard lacks them.
        all_columns: Whether the table of scores has all metrics, and not only the main ones.
        table_advice: Where to find other models. It is the answer if the report has none to compare.
    """
    if not report.results.sources.has_videos and (lead := build_protocol_lead(report)):
        return escape_lines(format_protocol_lead(report, lead, screen))
    table = report.table_1
    has_rivals = sum(row.is_model and row.ranked and row.ok > 0 for row in report.rows) > 1
    advice = "" if has_rivals else table_advice
    if table is not None and advice:
        table = replace(table, answer=advice)
    if table is None:
        paragraphs = _list_scorecard_paragraphs(report, screen, requested, all_columns=all_columns)
        paragraphs = chain(paragraphs, [screen.wrap(advice)])
    elif screen.width is None and not all_columns:
        paragraphs = _list_piped_table_1_paragraphs(table, report, screen, requested)
    else:
        paragraphs = list_table_1_paragraphs(table, report, screen, requested)
    return escape_lines("\n\n".join(paragraph for paragraph in paragraphs if paragraph))


def _list_scorecard_paragraphs(
    report: Report, screen: Screen, requested: Collection[str], *, all_columns: bool
) -> Iterator[str]:
    scorecard = report.scorecard
    has_scores = bool(report.columns) and any(row.ok for row in report.rows)
    metrics, num_hidden = _choose_metrics(report, all_columns=all_columns or not screen.details)
    if screen.details and (first_seconds := build_first_seconds_table(report)):
        yield screen.format_table(first_seconds)
    lead = build_protocol_lead(report)
    shows_requested = shows_metrics(report, lead, requested) if lead else scorecard.shows_all(requested)
    if has_scores and (screen.details or not shows_requested):
        own_columns = [column for column in _find_own_columns(report, screen) if column not in metrics]
        yield _format_scores(report, [*metrics, *own_columns], max(0, num_hidden - len(own_columns)), screen)
    elif has_scores:
        yield format_own_metrics(report, screen)
    if screen.details:
        yield from _list_further_tables(report, screen)
    if not has_scores:
        return
    is_generated = any(not record.source for record in report.results.records)
    is_repeated = [metric.name for metric in metrics] == [column.name for column in scorecard.columns]
    if lead is not None:
        yield format_protocol_lead(report, lead, screen, with_table=not screen.details)
    elif screen.width is None and is_generated and is_repeated:
        yield "\n".join([scorecard.verdict, *scorecard.review_sentences, *scorecard.all_notes])
    else:
        yield format_scorecard(scorecard, screen)


def list_table_1_paragraphs(
    table: Table1, report: Report, screen: Screen, requested: Collection[str] = ()
) -> Iterator[str]:
    """Yield Table 1, after the details.

    Requested metrics and the user's own metrics join Table 1 if they fit. Otherwise, the requested ones precede it,
    and the user's follow it.
    """
    scorecard = report.scorecard
    extra_columns = _find_extra_columns(report, requested)
    own_columns = _find_own_columns(report, screen)
    extra_columns = [column for column in extra_columns if column not in own_columns]
    wider_table = replace(table, columns=(*table.columns, *extra_columns, *own_columns))
    if screen.fits(tabulate_means(wider_table)):
        table, own_columns = wider_table, []
    elif extra_columns and not screen.details:
        yield _format_scores(report, extra_columns, 0, screen)
    if screen.details:
        metrics, num_hidden = _choose_metrics(report, all_columns=True)
        if screen.width is None or not scorecard.shows_all([metric.name for metric in metrics]):
            yield _format_scores(report, metrics, num_hidden, screen)
        yield from _list_further_tables(report, screen)
        if screen.width is None:
            yield _format_failures(report)
        notes = [*scorecard.review_sentences, *scorecard.notes_on_checks, *scorecard.notes_on_events]
        yield screen.wrap("\n".join(filter(None, [scorecard.verdict, *notes])))
    yield format_table_1(table, scorecard, screen)
    if own_columns:
        yield format_own_metrics(report, screen)


def _list_piped_table_1_paragraphs(
    table: Table1, report: Report, screen: Screen, requested: Collection[str]
) -> Iterator[str]:
    """Yield Table 1 for programs: it starts with its header, its means have no marks, and its title follows it."""
    scorecard = report.scorecard
    metrics = [*map(with_display_title, scorecard.columns), *_find_extra_columns(report, requested)]
    num_hidden = len(select_scored_columns(report)) - len(metrics)
    yield _format_scores(report, metrics, num_hidden, screen, with_failures=scorecard.shows_failures)
    failing = [row.stability for row in scorecard.rows if row.stability is not None and row.stability.main_cause]
    legend = " ".join(dict.fromkeys(map(explain_main_cause, failing)))
    if screen.has_brief_findings and scorecard.shows_failures:
        legend = (
            "`--details` lists all findings, and explains them." if any(row.findings for row in scorecard.rows) else ""
        )
    notes = [table.baseline_note, scorecard.verdict, legend]
    notes += [*scorecard.review_sentences, *scorecard.warnings]
    notes += [*scorecard.qualifications, *scorecard.notes_on_checks, *scorecard.notes_on_events]
    yield "\n".join([f"Table 1 {table.subtitle}", table.answer, *filter(None, notes)])
    yield from _list_further_tables(report, PIPE)


def _format_failures(report: Report) -> str:
    """Return the means with the columns "failed" and "main finding", or "" if no video was checked for failures.

    In table1.txt, this is a table of its own, because programs find it by its header.
    """
    if not report.scorecard.shows_failures:
        return ""
    return PIPE.format_table(tabulate_with_findings(without_signs(report.scorecard), PIPE))


def _find_extra_columns(report: Report, requested: Collection[str]) -> list[MetricInfo]:
    """Return the requested metrics that have scores, and that Table 1 lacks."""
    columns = [column for column in select_scored_columns(report) if column.name in requested]
    return [with_display_title(column) for column in columns if not report.scorecard.shows_all([column.name])]


def _find_own_columns(report: Report, screen: Screen) -> list[MetricInfo]:
    """Return the user's own metrics that the scorecard lacks. A pipe gets none, because programs read its columns."""
    if screen.width is None:
        return []
    return _find_extra_columns(report, [column.name for column in report.columns if not column.is_built_in])


def format_own_metrics(report: Report, screen: Screen) -> str:
    """Return a table of the user's own metrics that the scorecard lacks, or "" if there are none."""
    columns = _find_own_columns(report, screen)
    if not columns:
        return ""
    table = [("model", *map(format_header, columns))]
    for row in report.ordered_rows:
        table.append((row.title, *(format_signed_score(row, column) for column in columns)))
    return screen.format_table(align_right(table))


def _list_further_tables(report: Report, screen: Screen) -> Iterator[str]:
    yield _format_segments(report, screen)
    if layout := lay_out_protocol(report):
        yield format_protocol_text(layout, screen)


def _choose_metrics(report: Report, *, all_columns: bool) -> tuple[list[MetricInfo], int]:
    """Return the columns of the table of scores, and the number of metrics that it leaves out."""
    main_columns, other_columns = split_columns(arrange_for_display(report))
    if all_columns:
        main_columns, other_columns = (*main_columns, *other_columns), ()
    metrics = omit_diagnostics(main_columns)
    return metrics[:MAX_TERMINAL_COLUMNS], len(metrics[MAX_TERMINAL_COLUMNS:]) + len(other_columns)


def _format_scores(
    report: Report, metrics: Sequence[MetricInfo], num_hidden: int, screen: Screen, *, with_failures: bool = False
) -> str:
    """Return a table of each model's scores, numbers of videos and findings, with the notes on its columns.

    With `with_failures`, the failed videos and the main findings have columns. Otherwise they are among the remarks.
    """
    rows = report.ordered_rows
    columns = [("model", *(row.title for row in rows))]
    format_cell = format_plain_score if screen.width is None else format_signed_score
    for metric in metrics:
        columns.append((format_header(metric), *(format_cell(row, metric) for row in rows)))
    columns += _count_videos(rows)
    remarks = []
    for row in report.table_1.rows if report.table_1 else report.scorecard.rows:
        findings = row.findings
        if with_failures:  # The first findings have a column.
            findings = () if screen.has_brief_findings else findings[MAX_SHOWN_FINDINGS:]
        phrases = list(_list_remarks(report, row, metrics, with_failures, findings))
        if report.table_1 is not None and screen.width is None:
            phrases = [*phrases, *_list_places(report, report.table_1, row.model)]
        remarks.append("; ".join(phrases))
    if with_failures:
        columns += _tabulate_failures(report, remarks, brief=screen.has_brief_findings)
    columns.append(("", *remarks))
    table = screen.format_table(list(zip(*columns, strict=True)))
    if any(cell.endswith(ENCODING_SIGN) for column in columns for cell in column):
        table += "\n" + screen.wrap(LEGEND[ENCODING_SIGN])
    if num_hidden:
        hidden = count_noun(num_hidden, "more metric is", "more metrics are")
        table += "\n" + screen.wrap(f"{hidden} in the report. `report --metrics` chooses the columns.")
    sentences = report.list_column_notes(metrics)
    if with_failures:
        sentences.append("The column `failed` counts videos with a visible fault, not errors.")
    notes = screen.wrap("\n".join(filter(None, sentences)))
    return f"{table}\n\n{notes}" if notes else table


def _format_segments(report: Report, screen: Screen) -> str:
    """Return the first table per prompt segment, or "" if no prompt changes or no series were read."""
    tables = build_segment_tables(report.results)
    if not tables:
        return ""
    table = tables[0]
    title = display_title(report.by_name.get(table.metric.name, table.metric))
    rows = [(f"{title} per prompt", *table.headers, "")]
    for row in report.ordered_rows:
        if row.ok:
            decimals = row.decimals.get(table.metric.name, 0)
            means = [format_value(summary.mean, table.metric.unit, decimals) for summary in table.means[row.method]]
            rows.append((row.title, *means, row.count_label))
    return screen.format_table(rows)


def _count_videos(rows: Sequence[TableRow]) -> list[tuple[str, ...]]:
    """Return the columns that count videos, omitting uninformative ones. `excluded` is failed plus skipped."""
    counts = {}
    if len({row.ok for row in rows}) > 1:
        counts["n"] = [row.ok for row in rows]
    if any(row.failed + row.skipped for row in rows):
        counts["excluded"] = [row.failed + row.skipped for row in rows]
    if any(row.pending for row in rows):
        counts["pending"] = [row.pending for row in rows]
    return [(title, *map(str, values)) for title, values in counts.items()]


def _tabulate_failures(report: Report, remarks: Sequence[str], *, brief: bool) -> list[tuple[str, ...]]:
    """Return the columns of the scorecard that follow its means: "failed", any blind review, and "main finding"."""
    scorecard = report.scorecard
    columns = list(zip(*tabulate_scorecard(scorecard), strict=True))[1 + len(scorecard.columns) :]
    if any(row.findings for row in scorecard.rows):
        findings = []
        for row, remark in zip(scorecard.rows, remarks, strict=True):
            placeholder = NO_VALUE if remark else ""  # A program would take the remark for the finding.
            text = _format_brief_finding(row) if brief else ", ".join(row.findings[:MAX_SHOWN_FINDINGS])
            findings.append(text or placeholder)
        columns.append((FINDING_HEADER, *findings))
    return columns


def _format_brief_finding(row: ScorecardRow) -> str:
    """Return a model's first finding with a sign if it has more, or the label of a reference."""
    if not row.model.is_model:
        has_failed = row.stability is not None and bool(row.stability.onsets)  # The ground truth then says why.
        return row.brief_finding if has_failed else REFERENCE_TITLES[row.model.block]
    has_more = any(finding != NOT_RANKED for finding in row.findings[1:])
    return row.brief_finding + (OMISSION_SIGN if has_more else "")


def _list_remarks(
    report: Report, row: ScorecardRow, columns: Sequence[MetricInfo], has_failure_columns: bool, findings: Sequence[str]
) -> Iterator[str]:
    """Yield a model's marks in Table 1, its medians and findings, and why it is not ranked or not compared."""
    model = row.model
    if report.has_table_1:
        marked_columns = [column for column in columns if _has_marks_in_words(report, column)]
        for mark, words in (("best", "best"), ("second", "second-best")):
            if titles := [column.title for column in marked_columns if model.marks.get(column.name) == mark]:
                yield f"{words} {join_words(titles)}"
        if model.method in report.variants:
            yield "variant"
    for column in columns:
        if median := format_score(model, column).median:
            yield f"median {column.title} {median}"
    has_failed = row.stability is not None and bool(row.stability.onsets)
    if report.scorecard.columns and has_failed and not has_failure_columns:
        yield f"{row.failed_text} failed"
    if row.holds_up:
        yield "no failure found"
    yield from (finding for finding in findings if finding != NOT_RANKED)
    if model.own_start:
        yield "own first frames"
    scored = [column for column in columns if model.scores[column.name].n]
    not_compared = [column.title for column in scored if not model.is_compared_on(column.name)]
    if model.unranked and model.ok:
        yield f"{NOT_RANKED}: {model.unranked}"
    elif not_compared:
        yield f"not compared on {', '.join(not_compared)}"


def _has_marks_in_words(report: Report, column: MetricInfo) -> bool:
    """Return whether a remark can call a mean "best". Programs expect that only in columns that table1.csv marks."""
    return report.scorecard.shows_all([column.name]) and any(column.name in row.marks for row in report.rows)


def _list_places(report: Report, table: Table1, model: TableRow) -> Iterator[str]:
    """Yield the other marks of Table 1 as places.

    A row says "1st in" or "2nd in" if the best means tie exactly.
    """
    columns = [column for column in table.columns if not _has_marks_in_words(report, column)]
    for place, mark in MARKS_BY_PLACE.items():
        if titles := [column.title for column in columns if model.marks.get(column.name) == mark]:
            yield f"{format_ordinal(place)} in {join_words(titles)}"
