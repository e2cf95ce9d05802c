"""The warnings on a protocol's table."""

from collections.abc import Iterator
from dataclasses import replace

from bench._system.console import join_words
from bench.analysis.records.imported_lengths import COVERS_WHOLE_VIDEOS
from bench.inputs.result_files.import_warnings import describe_sums
from bench.report_content.sections.lengths import merge_notes
from bench.report_content.sections.protocol_results.table import ProtocolTable
from bench.report_content.sections.report import Report
from bench.report_content.sentences.caveats import (
    warn_about_scores,
    warn_of_unknown_words,
)
from bench.report_content.sentences.notes import Note, make_scope_notes, make_warnings
from bench.report_content.sentences.scope import describe_toys, describe_truncated_prompts

UNCHECKED_VIDEOS = (
    "The videos were not checked. Result files do not show their length or resolution, and reveal frozen videos only "
    "if all of a model's videos are frozen."
)


def list_protocol_warnings(report: Report) -> list[Note]:
    """Return the warnings on a report's protocol."""
    warnings = merge_notes({block.length: list(_warn(block)) for block in report.protocol_blocks or [report]})
    return warnings + make_warnings(*report.protocol_block_notes, *report.results.sources.import_warnings)


def _warn(report: Report) -> Iterator[Note]:
    table = report.protocol
    if table is None:
        return
    sources = report.results.sources
    if sources.has_videos:
        yield from _warn_about_videos(report, table)
        yield from make_warnings(_describe_tested_duration(table), in_caption=True)
    else:
        yield from make_warnings(_describe_mixed_suites(table), in_caption=True)
        yield from make_warnings(UNCHECKED_VIDEOS)
    for note in report.notes:
        if note.is_warning and not note.metrics:  # The table's own caption counts its deviations.
            yield replace(note, caption="") if note in table.caveats else note
    titles = {row.method: row.title for row in table.rows}
    yield from make_warnings(describe_sums(titles, sources.imported.sums if sources.imported else ()))


def _warn_about_videos(report: Report, table: ProtocolTable) -> Iterator[Note]:
    metrics = {values.metric for row in table.rows for values in row.columns.values()}
    columns = [column for column in report.columns if column.name in metrics]
    records = report.results.records
    yield from make_scope_notes(describe_toys(report.rows, columns, records))
    yield from make_scope_notes(describe_truncated_prompts(columns, records), is_warning=False)
    yield from warn_about_scores(report.rows, columns, records)
    yield from warn_of_unknown_words(report.rows, columns, records)


def _describe_tested_duration(table: ProtocolTable) -> str:
    """Return a sentence if a total has other printed values on the common duration, which its test covers."""
    ranking = table.ranking
    if ranking is None:
        return ""
    differing = []
    for total in ranking.totals:
        decimals = table.columns[total.name].decimals
        for method, row in ranking.rows.items():
            shown, tested = row.scores[total.name].mean, ranking.tested_rows[method].scores[total.name].mean
            if shown is not None and tested is not None and round(shown, decimals) != round(tested, decimals):
                differing.append(total.title)
    if not differing:
        return ""
    sentence = (
        f"The videos differ in length. The table has the means of the whole videos, but the test of "
        f"{join_words([*dict.fromkeys(differing)])} covers only their common duration."
    )
    return f"{sentence} {COVERS_WHOLE_VIDEOS}" if any(row.imported for row in table.rows) else sentence


def _describe_mixed_suites(table: ProtocolTable) -> str:
    """Return a sentence on the columns whose files come from different tools, or "" if there are none."""
    mixed = []
    for name, column in table.columns.items():
        if len({row.columns[name].suite for row in table.rows if name in row.columns}) > 1:
            mixed.append(column.title)
    if not mixed:
        return ""
    return f"Some values of {join_words(mixed)} come from VBench and others from VBench-Long, so they are not compared."
