"""A protocol's table: the published results, and then those of this run, with a block for each length."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

import pandas as pd

from bench._system.console import count_noun, join_words
from bench._system.grouping import group_by
from bench.analysis.metric_names import MAWE, MAWE_SCRIPT
from bench.analysis.records.imported_lengths import COVERS_WHOLE_VIDEOS
from bench.config import protocol
from bench.report_content.sections.lengths import merge_notes, merge_sentences
from bench.report_content.sections.protocol_results.answer import describe_protocol, write_protocol_answer
from bench.report_content.sections.protocol_results.mixed_suites import describe_other_suite
from bench.report_content.sections.protocol_results.table import MEASURED, ProtocolRow, ProtocolTable
from bench.report_content.sections.protocol_results.values import expand_column
from bench.report_content.sections.protocol_results.video_counts import describe_missing_videos
from bench.report_content.sections.protocol_results.warnings import list_protocol_warnings
from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sentences.notes import Note, make_remarks, make_scope_notes, make_warnings, order_notes
from bench.report_content.sentences.phrases import format_model_list
from bench.report_content.sentences.scope import describe_shortening
from bench.report_content.sentences.signs import IMPORTED, NOT_COMPARED, UNRANKED_SIGN
from bench.report_content.sentences.unfinished import describe_unfinished
from bench.report_content.sentences.withheld_marks import explain_withheld_marks
from bench.reporting.renderers.caption import split_sentences
from bench.reporting.tables.blocks import stack_blocks
from bench.reporting.tables.formatting import add_count_label, explain_unranked
from bench.reporting.tables.mean_scores import tabulate_means
from bench.reporting.tables.own_column_cells import add_own_columns, add_own_fields
from bench.reporting.tables.table import MISSING, MODEL_COLUMN, Cell, Column, Row, Table
from metrics.vbench.dimensions import LONG, QUALITY

OWN_ROWS = "This work"
"""The heading of this run's rows below the published ones."""


def build_protocol_table(report: Report, *, with_published: bool = False, with_further: bool = False) -> Table:
    """Return the table of a report that has a protocol.

    Args:
        report: The report.
        with_published: Whether to add the published rows, and every deviation from the protocol.
        with_further: Whether to add the metrics of `--metrics` that the protocol lacks, if this is the main table.
    """
    longest = _get_protocol(report)
    blocks = _get_blocks(report)
    columns = _select_columns(longest, blocks.values(), with_published=with_published)
    has_measured = _has_measured_values(blocks.values())

    groups = {}
    published = [row for row in longest.lines if with_published and row.source != MEASURED]
    for source, rows in group_by(published, lambda row: row.source).items():
        groups[source] = [_format_row(longest, row, columns, marks_imports=False) for row in rows]
    headings = {length: ": ".join(filter(None, [OWN_ROWS if published else "", length])) for length in blocks}
    for length, block in blocks.items():
        if block.rows:
            rows_of_length = [_format_row(block, row, columns, marks_imports=has_measured) for row in block.rows]
            groups[headings[length]] = rows_of_length

    *shorter, answer = [_write_answer(block, with_length=len(blocks) > 1) for block in report.protocol_reports]
    notes = make_warnings(*shorter)
    notes += merge_notes({length: list(_explain_rows(block, longest)) for length, block in blocks.items()})
    notes += list_protocol_warnings(report)
    notes += _describe_origin(report, has_published=bool(published))
    if with_published:
        notes += _list_deviations(report, has_published=bool(published))

    unranked = {length: [_explain_unranked(block)] for length, block in blocks.items()}
    imports = {length: list(_explain_imports(block)) for length, block in blocks.items()}
    owner = f" of {OWN_ROWS.lower()}" if published else ""
    table = Table(
        name="protocol",
        title=describe_protocol(report),
        columns=[
            MODEL_COLUMN,
            *(
                Column(own.title, longest.better.get(name, "neither"), legend=report.explain_column(name, own.title))
                for name, own in columns.items()
            ),
        ],
        groups=groups,
        answer=answer,
        notes=order_notes(notes),
        marked=f"value{owner}{' at each length' if len(blocks) > 1 else ''}; these marks are not tests",
        signs={UNRANKED_SIGN: " ".join(merge_sentences(unranked)), IMPORTED: " ".join(merge_sentences(imports))},
    )
    if with_further and longest.further_metrics and report.main_table is MainTable.PROTOCOL:
        table = _add_further_metrics(table, dict(zip(headings.values(), report.protocol_reports, strict=True)))
    return add_own_columns(table, report)


def _add_further_metrics(table: Table, blocks: Mapping[str, Report]) -> Table:
    """Append the means of `ProtocolTable.further_metrics`. `blocks` has the report behind each heading of own rows."""
    means = {}
    for heading, block in blocks.items():
        columns = [column for column in block.columns if column.name in _get_protocol(block).further_metrics]
        own = tabulate_means(block, columns)
        means[heading] = replace(own, groups={"": own.rows})
    further = stack_blocks(means, model=[*means.values()][-1])
    cells = {(heading, row.key): row.cells[1:] for heading, rows in further.groups.items() for row in rows}
    missing = [MISSING] * len(further.columns[1:])
    groups = {
        heading: [replace(row, cells=[*row.cells, *cells.get((heading, row.key), missing)]) for row in rows]
        for heading, rows in table.groups.items()
    }
    return replace(
        table,
        columns=[*table.columns, *further.columns[1:]],
        groups=groups,
        notes=order_notes([*table.notes, *further.notes]),
        signs={**further.signs, **table.signs},
    )


def build_paper_protocol_table(report: Report, *, with_published: bool = True) -> Table:
    """Return the table of `protocol.tex` and `protocol.md`, which have only the rows that the user selected."""
    with_published = with_published and not report.results.sources.omits_published
    table = build_protocol_table(report, with_published=with_published, with_further=True)
    notes = [*table.notes, *([] if with_published else _list_deviations(report, has_published=False))]
    blocks = _get_blocks(report).values()
    table = replace(table, status=describe_unfinished(report.rows, report.results))
    if all(len(block.rows) < 2 for block in blocks):  # A paper need not say that a single model has no test.
        answers = {_write_answer(block, with_length=True) for block in report.protocol_reports}
        notes = [note for note in notes if note.text not in answers]
        table = replace(table, answer=table.status)

    tests = [block.ranking.comparisons for block in blocks if block.ranking]
    if any(map(len, tests)) and len(split_sentences(table.answer)) == 1:  # A result must not lose its caveats.
        table = replace(table, significance=table.answer)
    if any(own["low"].notna().any() for own in tests):
        is_corrected = any((own["family_size"] > 1).any() for own in tests)
        correction = ", with Holm's correction for all pairs of models" if is_corrected else ""
        sentence = f"Brackets: 95% confidence interval from a paired sign-flip test over prompts{correction}."
        notes += make_remarks(sentence, in_caption=bool(table.significance))
    if any(MISSING in row.cells for row in table.rows if row.key):
        notes += make_remarks("A dash marks a missing score.", in_caption=True)
    return replace(table, notes=order_notes(notes))


def _get_protocol(report: Report) -> ProtocolTable:
    assert report.protocol is not None
    return report.protocol


def _get_blocks(report: Report) -> dict[str, ProtocolTable]:
    """Return the table of each block by its length. A single block has an empty title."""
    blocks = report.protocol_reports
    return {block.length if len(blocks) > 1 else "": block.protocol for block in blocks if block.protocol is not None}


def _write_answer(block: Report, *, with_length: bool) -> str:
    answer = write_protocol_answer(block)
    return f"{block.length}: {answer}" if answer and with_length else answer


def _select_columns(
    longest: ProtocolTable, blocks: Collection[ProtocolTable], *, with_published: bool
) -> dict[str, protocol.Column]:
    """Return the columns of all lengths in which a shown row has a value."""
    columns = dict(longest.columns)
    for block in blocks:
        columns |= block.columns
    if not longest.has_chosen_columns:
        columns = {name: columns[name] for name in longest.protocol.columns if name in columns}
    filled = {name for block in blocks for row in block.rows for name in row.values}
    measured = {name: column for name, column in columns.items() if name in filled}
    return columns if with_published or not measured else measured


def _has_measured_values(blocks: Collection[ProtocolTable]) -> bool:
    return any(row.values and not row.is_wholly_imported for block in blocks for row in block.rows)


def _format_row(
    block: ProtocolTable, row: ProtocolRow, columns: Mapping[str, protocol.Column], *, marks_imports: bool
) -> Row:
    """Return a row, whose key is empty if it is published. A wholly imported row has that sign only on its name."""
    ranking = block.ranking if row.method else None
    model = ranking.rows[row.method] if ranking else None
    cells = []
    for name, column in columns.items():
        if name not in row.values:
            cells.append(MISSING)
            continue
        signs = IMPORTED if marks_imports and name in row.imported and not row.is_wholly_imported else ""
        signs += NOT_COMPARED if model and not model.is_compared_on(name) else ""
        mark = ranking.columns[name].get_mark(row.method) if ranking and name in ranking.columns else ""
        cells.append(Cell(f"{row.values[name]:.{column.decimals}f}", mark, signs, value=row.values[name]))

    signs = IMPORTED if marks_imports and row.is_wholly_imported else ""
    signs += UNRANKED_SIGN if model and model.unranked else ""
    return Row(row.method, [Cell(add_count_label(row.title, row.count.label), signs=signs), *cells])


def _name_suites(rows: Sequence[ProtocolRow]) -> str:
    return join_words(sorted({values.suite for row in rows for values in row.columns.values() if values.is_imported}))


def _name_models(block: ProtocolTable, rows: Sequence[ProtocolRow]) -> str:
    return "all models" if len(rows) == len(block.rows) > 1 else join_words([row.title for row in rows])


def _explain_unranked(block: ProtocolTable) -> str:
    return explain_unranked(block.ranking.rows.values()) if block.ranking else ""


def _explain_imports(block: ProtocolTable) -> Iterator[str]:
    imported = [row for row in block.rows if row.imported]
    for columns, rows in group_by(imported, lambda row: () if row.is_wholly_imported else row.imported).items():
        titles = ", ".join(map(block.protocol.get_title, columns)) or "all columns"
        yield f"{IMPORTED} Imported from {_name_suites(rows)}: {_name_models(block, rows)}, {titles}."


def _explain_rows(block: ProtocolTable, longest: ProtocolTable) -> Iterator[Note]:
    """Yield the warnings on missing videos, values and totals, on mixed suites, and on untested totals."""
    missing_videos = describe_missing_videos([(row.title, row.count, row.columns) for row in block.rows], block.columns)
    yield from make_warnings(*missing_videos, *_describe_mixed_suites(block), in_caption=True)
    yield from make_warnings(*_describe_missing_values(block, longest))
    if block.ranking is not None:
        yield from make_warnings(*block.ranking.notes)
        yield from explain_withheld_marks(block.ranking.columns.values(), block.ranking.rows.values())


def _describe_mixed_suites(block: ProtocolTable) -> Iterator[str]:
    """Yield which imports come from another suite than the protocol's, unless all imports do."""
    if len({values.suite for row in block.rows for values in row.columns.values() if values.is_imported}) < 2:
        return
    for clauses, rows in group_by(block.rows, lambda row: describe_other_suite(block.protocol, row.columns)).items():
        for clause in clauses:
            yield f"For {_name_models(block, rows)}, {clause}."


def _describe_missing_values(block: ProtocolTable, longest: ProtocolTable) -> Iterator[str]:
    lost = set()
    if block.has_videos:  # Otherwise each length has its own files, and nothing was shortened.
        longest_rows = {row.method: row for row in longest.rows}
        for row in block.rows:
            lost |= longest_rows[row.method].columns.keys() - row.columns.keys()
    if lost_titles := [column.title for name, column in longest.columns.items() if name in lost]:
        yield f"A dash in {join_words(lost_titles)}: the scores cover whole videos, and cannot be shortened."

    get_title = block.protocol.get_title
    models_by_gap: dict[tuple[str, tuple[str, ...]], list[str]] = {}
    for row in block.rows:
        for total, missing in row.missing.items():
            models_by_gap.setdefault((total, missing), []).append(row.title)
    for (total, missing), lacking in models_by_gap.items():
        missing_titles = join_words([get_title(name) for name in missing])
        sentence = f"No {get_title(total)} for {format_model_list(lacking)}. Missing scores: {missing_titles}."
        is_quality = set(expand_column(block.protocol, total).columns) == set(QUALITY)
        if is_quality and set(missing).isdisjoint(LONG):
            sentence += " The total of the profile vbench-long needs only the other six."
        yield sentence


def _describe_origin(report: Report, *, has_published: bool) -> list[Note]:
    """Return the notes on the tool behind a wholly imported table, or else on the frames that were scored."""
    blocks = _get_blocks(report).values()
    suites = _name_suites([row for block in blocks for row in block.rows])
    if not _has_measured_values(blocks):
        scores = f"The scores of {OWN_ROWS.lower()}" if has_published else "All scores"
        return make_warnings(f"{scores} were computed with {suites}'s code." if suites else "", in_caption=True)

    *shorter, longest = report.protocol_reports
    if not shorter:
        shortening = describe_shortening(longest.rows, longest.with_whole_videos.results.records)
    elif report.protocol_blocks:
        shortening = "A block scores the beginning of any longer video."
    else:
        shortening = "Each block scores the beginning of the same videos."
    return make_scope_notes(shortening, COVERS_WHOLE_VIDEOS if shortening and suites else "", is_warning=False)


def _list_deviations(report: Report, *, has_published: bool) -> list[Note]:
    """Return whether the results follow the protocol, each deviation from it, and the protocol's own notes."""
    table = _get_protocol(report)
    deviations = merge_sentences({length: block.deviations for length, block in _get_blocks(report).items()})
    caption = f"Our evaluation has {count_noun(len(deviations), 'deviation')} from the protocol."
    verdict = _describe_comparability(replace(table, deviations=tuple(deviations)))
    unknown = "; ".join(table.protocol.unknown)
    return [
        Note(verdict, is_warning=True, caption=caption if deviations and has_published else ""),
        *make_warnings(*(f"Deviation: {deviation}." for deviation in deviations)),
        *make_remarks(*table.protocol.notes, f"Not specified by the protocol's sources: {unknown}." if unknown else ""),
    ]


def _describe_comparability(table: ProtocolTable) -> str:
    if table.deviations and table.protocol.published:
        origins = ["measured"] if _has_measured_values([table]) else []
        if any(row.imported for row in table.rows):
            origins.append("imported")
        return f"The {join_words(origins) or 'measured'} results are not comparable with the published ones."
    if table.deviations:
        return "The results deviate from the protocol."
    if not table.rows:
        return "No model in this run has a finished video."
    if not table.has_videos:
        return "The file names contradict none of the protocol's requirements."
    return "The results follow every known detail of the protocol."


def tabulate_protocol(report: Report) -> pd.DataFrame:
    """Return `protocol.csv`: one row per model, with the source of its scores and its imported columns.

    With MAWE, `mawe_formula` names the formula of the column `mawe`, or else of the first column with that metric. The
    last columns are empty for a published row: whether the model is ranked, the columns in which it is not compared,
    and its number of videos.
    """
    table = _get_protocol(report)
    rows = []
    for line in table.lines:
        values = [line.values.get(name) for name in table.columns]
        rows.append([line.title, line.source, *values, " ".join(line.imported)])
    frame = pd.DataFrame(rows, columns=["system", "source", *table.columns, "imported"], dtype=object)
    mawe_columns = [column for column in table.columns.values() if column.metric in (MAWE, MAWE_SCRIPT)]
    if mawe_columns and "mawe_formula" not in frame:
        column = table.columns.get(MAWE, mawe_columns[0])
        frame["mawe_formula"] = "script" if column.metric == MAWE_SCRIPT or column.part == "official" else "appendix"

    standings = [_describe_standing(report, line) for line in table.lines]
    for position, (name, dtype) in enumerate({"ranked": "boolean", "not_compared": "str", "videos": "Int64"}.items()):
        fields = pd.Series([standing[position] for standing in standings], dtype=dtype)
        frame.insert(len(frame.columns), name, fields, allow_duplicates=True)
    return add_own_fields(frame, [line.method or line.title for line in table.lines], report)


def _describe_standing(report: Report, row: ProtocolRow) -> tuple[bool | None, str, int | None]:
    if not row.method:
        return None, "", None
    table = _get_protocol(report)
    if table.ranking is None:  # The report ranks the metrics of StreamingT2V's Table 1 itself.
        model = next(model for model in report.rows if model.method == row.method)
        names = {name: column.metric for name, column in table.columns.items()}
    else:
        model, names = table.ranking.rows[row.method], {name: name for name in table.columns}
    excluded = [name for name, key in names.items() if name in row.values and not model.is_compared_on(key)]
    return model.ranked, " ".join(excluded), row.count.actual or None
