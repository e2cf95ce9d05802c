"""The tables of scores in parts of the videos: the first seconds, the segments between prompts, and the drifts."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from bench.analysis.dataframes.summary import index_summaries
from bench.analysis.ranking.digits import format_value
from bench.analysis.stats.intervals import NO_SUMMARY, Summary
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from bench.analysis.temporal.windows import column_name
from bench.analysis.titles import display_title, display_unit
from bench.report_content.sections.fidelity_summary import fidelity_table
from bench.report_content.sections.report import Report
from bench.report_content.sections.segments import build_segment_tables
from bench.report_content.sentences.formulas import explain_formulas
from bench.report_content.sentences.signs import UNRANKED_SIGN
from bench.reporting.renderers.markdown import format_markdown_note, to_markdown
from bench.reporting.tables.formatting import explain_unranked, format_mean, format_name, group_rows
from bench.reporting.tables.mean_scores import list_standing_warnings
from bench.reporting.tables.table import MODEL_COLUMN, Cell, Column, Row, Table
from metrics.aggregation.drift import DRIFTS, SEGMENT_SECONDS
from metrics.api import MetricInfo

FIRST_SECONDS_TITLE = "Distance from the reference in the first seconds, computed from the mean error over videos"


def build_first_seconds_tables(report: Report) -> list[Table]:
    """Return a list with each model's distance from the reference run by time window. Empty without a reference."""
    if not report.info.reference:
        return []
    fidelity = fidelity_table(report.results)
    rows = [row for row in report.ordered_rows if row.method in set(fidelity["method"])]
    if not rows:
        return []

    table = Table(
        "first-seconds",
        FIRST_SECONDS_TITLE,
        [MODEL_COLUMN],
        group_rows((row, [format_name(row)]) for row in rows),
        caption=f"{FIRST_SECONDS_TITLE}.",
        notes=list_standing_warnings(report, [column for column in report.columns if column.needs_reference]),
    )
    values = fidelity.set_index(["method", "metric", "start_seconds"])["value"]
    windows = fidelity[["metric", "start_seconds", "stop_seconds"]].drop_duplicates()
    for name, start, stop in windows.itertuples(index=False):
        metric = report.by_name[name]
        cells = {}
        for row in rows:
            value = values.get((row.method, name, start))
            cells[row.method] = Cell(format_value(value, metric.unit, row.decimals.get(name, 0)), value=value)
        table = table.add_column(Column(f"{display_title(metric)} {start:g}–{stop:g} s"), cells)
    return [table]


def build_prompt_segment_tables(report: Report, *, detailed: bool = False) -> list[Table]:
    """Return the main metrics' means between the changes of the prompt. Empty if no prompt changes."""
    tables = []
    for segments in build_segment_tables(report.results):
        metric = report.by_name.get(segments.metric.name, segments.metric)
        columns = [Column(header, metric.better) for header in segments.headers]
        table = _tabulate_summaries(report, metric, columns, segments.means, detailed=detailed)
        target = ", against the prompt of that segment" if metric.name == "clip" else ""
        caption = f"{display_title(metric)} ({display_unit(metric)}) in each segment{target}."
        tables.append(replace(table, name="segments", title=f"{display_title(metric)} per prompt", caption=caption))
    return tables


def _tabulate_summaries(
    report: Report,
    metric: MetricInfo,
    columns: Sequence[Column],
    means: Mapping[str, Sequence[Summary]],
    *,
    detailed: bool = True,
) -> Table:
    """Return a table of one metric, given each model's summary in each column."""
    rows = []
    for row in report.ordered_rows:
        cells = [format_mean(own, row.ok, metric.unit, row.decimals.get(metric.name, 0)) for own in means[row.method]]
        if row.ok:
            shown = cells if detailed else [replace(cell, interval="") for cell in cells]
            rows.append((row, [format_name(row), *shown]))
    signs = {UNRANKED_SIGN: explain_unranked(report.rows)}
    return Table(metric.name, display_title(metric), [MODEL_COLUMN, *columns], group_rows(rows), signs=signs)


def format_drift_markdown(report: Report) -> str:
    """Return `drift.md`: drift and segment scores per metric, and the limitations of each drift definition."""
    return "\n\n".join(paragraph.rstrip() for paragraph in _list_drift_paragraphs(report) if paragraph) + "\n"


def _list_drift_paragraphs(report: Report) -> Iterator[str]:
    readings = ["segment", *DRIFTS]
    summary = report.summary[report.summary["reading"].isin(readings)]
    means = index_summaries(summary, readings)
    metrics = [report.by_name[name] for name in summary["metric"].unique()]

    def select(metric: MetricInfo, parts: Sequence[tuple[str, int]]) -> dict[str, list[Summary]]:
        names = [(column_name(metric.name, reading), window) for reading, window in parts]
        return {
            row.method: [means.get((name, row.method, at), NO_SUMMARY) for name, at in names] for row in report.rows
        }

    yield "# Drift"
    yield from map(format_markdown_note, _introduce_drifts(report, metrics))
    tests = report.drift_tests.dropna(subset=["p_holm"])
    for metric in metrics:
        drifts = select(metric, [(name, 0) for name in DRIFTS])
        table = _tabulate_summaries(report, replace(metric, unit=""), list(map(Column, DRIFTS)), drifts)
        p_values = [tests.loc[tests["metric"] == column_name(metric.name, name), "p_holm"] for name in DRIFTS]
        counts = [Cell(f"{(own < SIGNIFICANCE_LEVEL).sum()} of {len(own)}") for own in p_values]
        groups = {**table.groups, "Tests": [Row("", [Cell("Significant pairs"), *counts])]}
        yield to_markdown(replace(table, groups=groups), heading_level=2)

    yield "## Limitations of each definition"
    limits = [f"`{own.name}`, {own.title}: {own.blind} Source: {own.source}" for own in DRIFTS.values()]
    yield "\n".join(f"- {format_markdown_note(text)}" for text in limits)

    segments = summary[summary["reading"] == "segment"]
    if segments.empty:
        return
    yield "## Segments"
    if any(record.prompt.changes for record in report.results.records):
        yield "Scores per segment. A new segment starts whenever the prompt changes."
    else:
        yield f"Scores per segment of {SEGMENT_SECONDS:g} s. The last segment may be shorter."
    windows = range(segments["window"].max() + 1)
    columns = [Column(f"Segment {window + 1}") for window in windows]
    for metric in (report.by_name[name] for name in segments["metric"].unique()):
        own_means = select(metric, [("segment", window) for window in windows])
        yield to_markdown(_tabulate_summaries(report, metric, columns, own_means), heading_level=3)


def _introduce_drifts(report: Report, metrics: Sequence[MetricInfo]) -> Iterator[str]:
    yield " ".join(note.text for note in list_standing_warnings(report, report.columns))
    yield report.length_note
    yield (
        "Each cell shows the mean over videos, its 95% confidence interval and, if some videos have no value, the "
        "number of videos. Values are in the metric's unit, except that the `vde…` columns are relative. "
        f"{explain_formulas(metrics, report.results.records)}"
    )
    yield (
        "Every drift here starts at a video's first frame, and so includes any shared first chunk. So does `change` in "
        "`drift-ends.csv`, which is the last 5 s minus the first 5 s."
    )
    if report.table_1 is not None:
        yield (
            "Table 1's CLIP trend starts after any shared first chunk, and uses the "
            f"{report.table_1.drift_windows or 'windows'} of `curves-over-time.csv`. It leaves out a drop right after "
            "that chunk, so even its sign can differ."
        )
