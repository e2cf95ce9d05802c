"""The table of a report with the sentences above and below it: every format prints this, and reckons nothing.

Example:
    >>> report = whole_report(gather([Store("results/run")]), ReportOptions(sort="mawe"))   # doctest: +SKIP
    >>> report.rows[0].scores["mawe"].mean                                                  # doctest: +SKIP
    52.3
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path, PurePath

import pandas as pd

from bench._system.console import join_words, log_message
from bench._system.garbage_collection import gc_disabled
from bench.analysis.dataframes.comparisons import compare_pairs
from bench.analysis.leaderboard import fidelity
from bench.analysis.leaderboard import ranking as answer
from bench.analysis.leaderboard.columns import DEGRADATION, STABILITY_METRICS, STABLE_TIME, table_columns
from bench.analysis.leaderboard.footnotes import Note, NoteKind, write_footnotes
from bench.analysis.leaderboard.headline import write_headline
from bench.analysis.leaderboard.rows import BLOCKS, TableRow, ranked_methods, table_rows
from bench.analysis.protocols.protocol_table import ProtocolTable, find_protocol, protocol_table
from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.results import Results
from bench.analysis.selection import select_metrics
from bench.analysis.sources import Sources
from bench.analysis.temporal import breaks_summary as broken_videos
from bench.analysis.temporal.breaks_table import describe_detector_agreement
from bench.analysis.temporal.derived_scores import describe_context
from bench.analysis.temporal.stability import ModelStability, describe_detector, summarize_stability
from bench.analysis.temporal.windows import VIDEO, column_metric, column_name
from bench.config.catalog import Catalog, find_plugins, is_trusted_plugin
from bench.config.training_steps import parse_step_name
from bench.errors import ConfigError, PluginError
from bench.store.run_info import RunInfo
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo


@dataclass(frozen=True, kw_only=True)
class ReportOptions:
    """Options of `report`: `bench.report` describes them, under the same names; names are separated by commas."""

    methods: str = ""
    metrics: str = ""
    drift: str = ""
    scale: str = ""
    sort: str = ""
    bundle: Path | None = None
    imports: Sequence[str] = ()
    export: str = ""
    xlsx: bool = False
    all_videos: bool = False
    plugins: Sequence[str] = ()


@dataclass(frozen=True, eq=False)
class Report:
    """The table of a run, and what is said of it.

    Attributes:
        results: the frames behind it.
        reading: what the table shows: "video" for scores, "vbench", or a definition of drift.
        columns: from left to right.
        rows: methods, block by block.
        comparisons: the frame of that name, of the ranked rows on these columns.
        caveats: sentences without which the numbers are taken for what they are not.
        headline: The main findings and their certainty, in a few sentences.
        footnotes: The notes under the table.
        protocol: the published table with our rows, if the run's profile is of one.
        findings: Further sentences that the headline has no room for.
        stability: How long each model lasts, the longest-lasting first. Empty if that was not scored.
        leads_with_stability: Whether the headline is about how long models last, rather than about a paper's table.
        has_row_order: Whether the user chose the order of the rows, or the rows are steps of a training run.
        has_column_order: Whether the user chose the order of the columns.
    """

    results: Results
    reading: str
    columns: tuple[MetricInfo, ...]
    rows: tuple[TableRow, ...]
    comparisons: pd.DataFrame
    caveats: tuple[str, ...]
    headline: tuple[str, ...]
    footnotes: tuple[Note, ...]
    protocol: ProtocolTable | None = None
    findings: tuple[str, ...] = ()
    stability: tuple[ModelStability, ...] = ()
    leads_with_stability: bool = False
    has_row_order: bool = False
    has_column_order: bool = False

    @property
    def notes(self) -> tuple[str, ...]:
        """The text of every note under the table."""
        return tuple(note.text for note in self.footnotes)

    @property
    def detector(self) -> str:
        """A sentence that names the variant of the degradation metric. Empty if it was not scored."""
        return describe_detector(self.results.records) if self.stability else ""

    @property
    def info(self) -> RunInfo:
        """The run."""
        return self.results.info

    @property
    def by_name(self) -> dict[str, MetricInfo]:
        """Every metric that tables or curves speak of, by name, the columns first."""
        columns = {column.name: column for column in self.columns}
        return columns | {metric.name: metric for metric in self.info.metrics if metric.name not in columns}

    @property
    def profile(self) -> str:
        """Name of the profile that the scores are of; where rows differ, each with the titles of its rows."""
        titles: dict[str, list[str]] = {}
        for row in self.rows:
            if row.profile:
                titles.setdefault(row.profile, []).append(row.title)
        if len(titles) < 2:
            return next(iter(titles), self.info.profile)
        return "; ".join(f"{profile} for {', '.join(rows)}" for profile, rows in titles.items())

    @property
    def steps(self) -> dict[int, TableRow]:
        """The rows of training steps that have videos, in the order of their steps; nothing for fewer than two."""
        steps = {step: row for row in self.rows if row.ok and (step := parse_step_name(row.method)) is not None}
        return dict(sorted(steps.items())) if len(steps) > 1 else {}

    @cached_property
    def summary(self) -> pd.DataFrame:
        """The frame `summary` in the order of the table."""
        return self.sort_like_table(self.results.summary, ["metric", "method", "reading", "window"])

    def sort_like_table(self, frame: pd.DataFrame, names: list[str]) -> pd.DataFrame:
        """Returns a frame sorted by columns of it, metrics and methods as they stand in the table."""
        metrics = dict.fromkeys((*self.by_name, *frame["metric"].cat.categories))
        orders = {"metric": [*metrics], "method": [row.method for row in self.rows]}
        ordered = {name: frame[name].cat.set_categories(order, ordered=True) for name, order in orders.items()}
        return frame.assign(**ordered).sort_values(names, ignore_index=True)

    @cached_property
    def values(self) -> dict[str, dict[str, float | None]]:
        """The scores of every video by column, by key of its record; of a drift or another scale, these, too."""
        records, scores = self.results.records, self.results.scores
        found = {record.key: {name: score.value for name, score in record.scores.items()} for record in records}
        shown = scores[(scores["reading"] == self.reading) & (self.reading != VIDEO)]
        for video, metric, value in shown[["video", "metric", "value"]].itertuples(index=False):
            if metric in records[video].scores:
                found[records[video].key][column_name(metric, self.reading)] = None if pd.isna(value) else value
        return found

    @cached_property
    def drift_tests(self) -> pd.DataFrame:
        """The frame `comparisons` of every metric by every definition of drift."""
        metrics = [metric for metric in self.by_name.values() if metric in self.info.metrics]
        drifts = [replace(metric, name=column_name(metric.name, drift)) for metric in metrics for drift in DRIFTS]
        return compare_pairs(ranked_methods(self.rows, drifts), drifts, self.results.scores, over_metrics=False)


@gc_disabled()
def build_short_report(results: Results, reading: str = VIDEO, sort: str = "") -> Report:
    """Returns the table with its marks and tests, as `run` prints it.

    Args:
        results: of the run.
        reading: "video" for scores, "vbench" for its final scale, or a name in `DRIFTS`.
        sort: metric by whose mean the rows of each block stand; empty for the order of the published table.

    Raises:
        ConfigError: the table has no column of the name `sort`, or the run nothing of this reading.
    """
    columns = table_columns(results, reading)
    rows = table_rows(results, columns)
    if sort:
        named = {column_metric(column.name): column for column in columns}
        if column_metric(sort) not in named:
            raise ConfigError(f"--sort {sort}: Table 1 has {', '.join(named) or 'no metric'}")
        rows = answer.sort_rows(rows, named[column_metric(sort)])
    comparisons = compare_pairs(ranked_methods(rows, columns), columns, results.scores)
    rows = answer.mark_best(rows, columns, comparisons)
    stability = summarize_stability(results, rows) if reading == VIDEO else ()
    has_models = any(model.row.block == "systems" for model in stability)
    leads_with_stability = has_models and not _has_own_main_table(results, rows)
    durations = write_headline(stability, columns, comparisons) if has_models else ()
    if leads_with_stability:
        headline = (*durations, *answer.describe_unranked(rows))
        others = [column for column in columns if column.name not in (STABLE_TIME, DEGRADATION)]
        findings = tuple(answer.describe_significant(rows, others, comparisons))
    else:
        main = [column for column in columns if column.name not in STABILITY_METRICS] if has_models else columns
        tests = comparisons[comparisons["metric"].isin([column.name for column in main])]
        headline = tuple(answer.describe_ranking(rows, main, tests))
        findings = durations
    remarks = (*filter(None, [describe_detector(results.records) if stability else ""]), *results.notes)
    return Report(
        results=results,
        reading=reading,
        columns=columns,
        rows=tuple(rows),
        comparisons=comparisons,
        caveats=tuple(answer.write_caveats(rows, columns, results.records)),
        headline=headline,
        footnotes=(*write_footnotes(rows, columns, comparisons, results.records), *_as_notes(remarks)),
        findings=findings,
        stability=stability,
        leads_with_stability=leads_with_stability,
        has_row_order=bool(sort) or sum(parse_step_name(row.method) is not None for row in rows) > 1,
    )


def _has_own_main_table(results: Results, rows: Sequence[TableRow]) -> bool:
    """Return whether a run follows a paper's protocol or compares with a reference, so that those scores come first."""
    names = {metric.name for metric in results.info.metrics}
    if names <= {*STABILITY_METRICS}:
        return False
    if results.info.reference or find_protocol(results.sources) is not None:
        return True
    generated = {record.method for record in results.records if not record.source}
    return names >= {*TABLE_1} and any(row.published and row.method in generated for row in rows)


def _as_notes(sentences: Sequence[str]) -> tuple[Note, ...]:
    return tuple(Note(NoteKind.OTHER, sentence) for sentence in sentences)


def build_full_report(sources: Sources, options: ReportOptions) -> Report:
    """Returns the table that some options ask for, with breaks, fidelity and the published rows of its protocol."""
    catalog, missing = _load_catalog(sources.info, options.plugins)
    for note in missing:
        log_message(f"note: {note}")
    classes = {name: plugin.cls for name, plugin in catalog.metrics.items()}
    method_infos = {name: plugin.info for name, plugin in catalog.methods.items()}
    results = everything = Results(sources, classes, method_infos)
    protocol, printed = find_protocol(sources), dict[str, str]()
    if options.metrics:
        info, printed = select_metrics(sources.info, protocol, options.metrics)
        results = Results(replace(sources, info=info), classes, method_infos)
    report = _apply_user_order(
        build_short_report(results, options.drift or options.scale or VIDEO, options.sort), options
    )
    published = protocol_table(protocol, everything, report.rows, printed) if protocol else None
    breaking = broken_videos.describe_breaks(results, report.rows)
    if report.leads_with_stability:
        headline = report.headline
        findings = (*report.findings, *describe_context(results.records), *breaking)
    else:
        said = (*fidelity.describe_fidelity(results), *report.headline, *describe_context(results.records))
        headline = (*said[:2], *breaking[:1], *said[2:], *breaking[1:])
        findings = report.findings
    return replace(
        report,
        protocol=published,
        caveats=(*(published.caveats if published else ()), *report.caveats),
        headline=headline,
        findings=findings,
        footnotes=(
            *report.footnotes,
            *_as_notes((*sources.notes, *missing, *describe_detector_agreement(results.records))),
        ),
    )


def _apply_user_order(report: Report, options: ReportOptions) -> Report:
    """Returns a report with the rows of every block, and the columns, in the order in which they were named."""
    rows, columns = list(report.rows), list(report.columns)
    if options.methods and not options.sort:
        rows.sort(key=lambda row: (BLOCKS.index(row.block), report.info.methods.index(row.method)))
    if options.metrics:
        names = [metric.name for metric in report.info.metrics]
        columns.sort(key=lambda column: names.index(column_metric(column.name)))
    return replace(
        report,
        rows=tuple(rows),
        columns=tuple(columns),
        has_row_order=report.has_row_order or bool(options.methods),
        has_column_order=bool(options.metrics),
    )


def _load_catalog(info: RunInfo, named: Sequence[str]) -> tuple[Catalog, tuple[str, ...]]:
    """Returns the methods and metrics for a run's report, and a note if metrics of its plugin files are not among them.

    Of the files that run.json names, only those are imported that this user has named before: others may be anybody's.
    """
    given = {PurePath(file).name for file in named}
    others = [file for file in info.plugins if PurePath(file).name not in given]
    known = [file for file in others if is_trusted_plugin(file)]
    try:
        catalog = find_plugins([*named, *known])
    except PluginError as error:
        if named:
            raise
        return find_plugins(), (f"No curves for the metrics of a plugin file: {error}.",)
    absent = [metric.title for metric in info.metrics if metric.name not in catalog.metrics]
    unasked = [PurePath(file).name for file in others if file not in known]
    if not absent or not unasked:
        return catalog, ()
    return catalog, (
        f"No curves for {join_words(absent)}: what run.json names is not imported unasked. "
        f"If you trust {join_words(unasked, 'or')}, give it with --plugin.",
    )
