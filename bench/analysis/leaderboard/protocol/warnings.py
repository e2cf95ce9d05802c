"""The one list of warnings on a protocol's table, for the screen, the page, LaTeX and Markdown."""

from collections.abc import Iterator

from bench._system.console import join_words
from bench.analysis.leaderboard.content import Report
from bench.analysis.leaderboard.lengths import merge_sentences
from bench.analysis.leaderboard.protocol.table import ProtocolTable
from bench.analysis.records.imported_lengths import COVERS_WHOLE_VIDEOS
from bench.analysis.result_files.import_warnings import describe_sums
from bench.analysis.sentences.caveats import MOTION_METRICS, list_skipped_checks, warn_about_scores
from bench.analysis.sentences.clip_to_clip import describe_clip_gaps, find_clip_gaps
from bench.analysis.sentences.joined_clips import describe_joined_clips
from bench.analysis.sentences.scope import describe_toys

UNCHECKED_VIDEOS = (
    "The videos were not checked. Result files do not show their length or resolution, and a frozen video scores well "
    "on most columns."
)


def list_protocol_warnings(report: Report, *, advise: bool = True) -> list[str]:
    """Return the warnings on a report's protocol. With `advise=False`, return only those for a caption in a paper."""
    if report.protocol_blocks:
        warnings = merge_sentences({block.length: _warn(block, advise=advise) for block in report.protocol_blocks})
    else:
        warnings = _warn(report, advise=advise)
    if advise:
        warnings += [*report.protocol_block_notes, *report.results.sources.import_warnings]
    return list(dict.fromkeys(filter(None, warnings)))


def _warn(report: Report, *, advise: bool) -> list[str]:
    table = report.protocol
    if table is None:
        return []
    sources = report.results.sources
    if sources.has_videos:
        warnings = [*_warn_about_videos(report, table, advise=advise), _describe_tested_duration(table)]
    else:
        warnings = [_describe_mixed_suites(table), UNCHECKED_VIDEOS if advise else ""]
    if advise:
        titles = {row.method: row.title for row in table.rows}
        return [*warnings, *report.warnings, describe_sums(titles, sources.imported.sums if sources.imported else ())]
    warnings.append(_describe_partly_replaced(table))
    gaps = find_clip_gaps(sources, table.protocol)
    return [*warnings, *describe_clip_gaps(gaps, advise=False), *describe_joined_clips(sources)]


def _warn_about_videos(report: Report, table: ProtocolTable, *, advise: bool) -> Iterator[str]:
    metrics = {values.metric for row in table.rows for values in row.columns.values()}
    columns = [column for column in report.columns if column.name in metrics]
    records = report.results.records
    yield describe_toys(report.rows, columns, records)
    yield from warn_about_scores(report.rows, columns, records, advise=advise)
    if advise:  # A column for motion usually exposes frozen videos, but it weighs too little in a total.
        without_motion = [column for column in columns if column.name not in MOTION_METRICS]
        yield from list_skipped_checks(report.rows, without_motion, records, advise=True)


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


def _describe_partly_replaced(table: ProtocolTable) -> str:
    titles = [row.title for row in table.rows if any(values.is_partly_replaced for values in row.columns.values())]
    return f"The scores of {join_words(titles)} come from more than one set of videos." if titles else ""


def _describe_mixed_suites(table: ProtocolTable) -> str:
    """Return a sentence on the columns whose files come from different tools, or "" if there are none."""
    mixed = []
    for name, column in table.columns.items():
        if len({row.columns[name].suite for row in table.rows if name in row.columns}) > 1:
            mixed.append(column.title)
    if not mixed:
        return ""
    return f"Some values of {join_words(mixed)} come from VBench and others from VBench-Long, so they are not compared."
