"""Lay out a protocol's table, and format it as Markdown, LaTeX or CSV.

The table lists the published results, then the results of this run, and then every deviation from the protocol. With
several lengths, this run has a block for each.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

import pandas as pd

from bench._system.console import count_noun, join_words
from bench._system.containers import group_by
from bench.analysis.leaderboard.content import Report
from bench.analysis.leaderboard.lengths import merge_sentences
from bench.analysis.leaderboard.protocol.answer import choose_protocol_title, describe_protocol, write_protocol_answer
from bench.analysis.leaderboard.protocol.coverage import describe_missing_videos
from bench.analysis.leaderboard.protocol.suites import describe_other_suite
from bench.analysis.leaderboard.protocol.table import MEASURED, ProtocolRow, ProtocolTable
from bench.analysis.leaderboard.protocol.values import expand_column
from bench.analysis.leaderboard.protocol.warnings import list_protocol_warnings
from bench.analysis.metric_names import MAWE, MAWE_SCRIPT
from bench.analysis.records.imported_lengths import COVERS_WHOLE_VIDEOS
from bench.analysis.scorecard.card import NO_VALUE
from bench.analysis.sentences.names import format_model_list
from bench.analysis.sentences.scope import describe_shortening
from bench.analysis.sentences.signs import LEGEND, NOT_COMPARED
from bench.analysis.sentences.unfinished import describe_unfinished
from bench.config.protocol import Column
from bench.reporting.renderers.tex_layout import TexRow, TexTable
from bench.reporting.renderers.tex_source import escape_latex, render_tex_tables
from bench.reporting.tables.formatting import add_count_label
from bench.reporting.tables.latex import format_main_caveats
from bench.reporting.tables.legend import explain_unranked
from bench.reporting.tables.table import ARROWS
from bench.reporting.templates import load_markdown_template
from metrics.vbench.totals import LONG, QUALITY

IMPORTED_MARK = "‡"
"""The mark on an imported value beside measured ones. A wholly imported row has it on its name."""

OWN_ROWS = "This work"
"""The heading of this run's rows below the published ones."""

INTERVAL = re.compile(r"\[[+−]")
"""The start of a confidence interval in a typeset sentence."""

LATEX_MARKS = {"best": r"\textbf{{{}}}", "second": r"\underline{{{}}}"}


class Cell(NamedTuple):
    """A printed value. `mark` is "best", "second" or "", and `sign` follows the number."""

    number: str
    mark: str = ""
    sign: str = ""


class Line(NamedTuple):
    """A printed row: the model's values, its cells by column, and the sign after its name."""

    row: ProtocolRow
    cells: dict[str, Cell]
    sign: str = ""

    @property
    def name(self) -> str:
        """The model's title, with its number of videos if it lacks some, and with its sign."""
        return f"{add_count_label(self.row.title, self.row.count.label)} {self.sign}".rstrip()

    @property
    def source(self) -> str:
        """The origin of the row's values."""
        return "imported" if self.row.is_wholly_imported else self.row.source


@dataclass(frozen=True)
class ProtocolLayout:
    """The printed content of a protocol's table.

    Attributes:
        title: See `choose_protocol_title`.
        table: The table of the longest length, with the columns of all lengths.
        published: The published rows.
        blocks: The measured rows by length. A single length has an empty title.
        answers: The test of the main total in each block. Empty for StreamingT2V's Table 1.
        legend: The sentences on imported values, and on models and totals that are not compared.
        remarks: `legend`, followed by the protocol's own notes.
        deviations: The deviations from the protocol.
        warnings: See `list_protocol_warnings`.
        omits_published: Whether the user has selected the models, and none of the published ones.
    """

    title: str
    table: ProtocolTable
    published: list[Line]
    blocks: dict[str, list[Line]]
    answers: dict[str, str]
    legend: list[str]
    remarks: list[str]
    deviations: list[str]
    warnings: list[str]
    omits_published: bool = False

    def for_paper(self) -> "ProtocolLayout":
        """Return the layout of `protocol.tex` and `protocol.md`, which have only the selected rows."""
        if not self.omits_published:
            return self
        columns = {name: self.table.columns[name] for name in self.measured_headers or self.headers}
        blocks = {}
        for length, lines in self.blocks.items():
            blocks[length] = [line._replace(cells={name: line.cells[name] for name in columns}) for line in lines]
        return replace(self, table=replace(self.table, columns=columns), published=[], blocks=blocks)

    @property
    def headers(self) -> dict[str, str]:
        """The headers of all columns, by name."""
        return format_protocol_headers(self.table)

    @property
    def measured(self) -> list[Line]:
        """The rows of all blocks."""
        return [line for lines in self.blocks.values() for line in lines]

    @property
    def measured_headers(self) -> dict[str, str]:
        """The headers of the columns in which a measured model has a value."""
        filled = {name for line in self.measured for name in line.row.values}
        return {name: header for name, header in self.headers.items() if name in filled}

    @property
    def tests(self) -> list[str]:
        """The answers, each with its length if there are several."""
        return merge_sentences({length: [answer] for length, answer in self.answers.items()})

    @property
    def comparability(self) -> str:
        """The sentence that introduces the deviations."""
        return describe_comparability(replace(self.table, deviations=tuple(self.deviations)))

    def explain_marks(self, best: str = "{}", second: str = "{}") -> str:
        """Return the sentence on the marks, given templates that set a word like a marked value, or ""."""
        marks = {cell.mark for line in self.measured for cell in line.cells.values()}
        if "best" not in marks:
            return ""
        words = best.format("Best")
        if "second" in marks:
            words += f" and {second.format('second-best')}"
        scope = " at each length" if len(self.blocks) > 1 else ""
        owner = f" of {OWN_ROWS.lower()}" if self.published else ""
        return f"{words} value{owner}{scope}; these marks are not tests."


def lay_out_protocol(report: Report) -> ProtocolLayout | None:
    """Return the layout of a report's protocol, or None if it has none."""
    if report.protocol is None:
        return None
    tables = _get_tables(report)
    columns: dict[str, Column] = {}
    for table in (report.protocol, *tables.values()):
        columns |= table.columns
    if not report.protocol.has_chosen_columns:
        columns = {name: columns[name] for name in report.protocol.protocol.columns if name in columns}
    longest = replace(report.protocol, columns=columns)

    marks_imports = _has_measured_values(list(tables.values()))
    blocks = {}
    for length, table in tables.items():
        blocks[length] = [_format_line(replace(table, columns=columns), row, marks_imports) for row in table.rows]
    by_length = {length: list(_list_legend(table, longest, marks_imports)) for length, table in tables.items()}
    legend = merge_sentences(by_length)
    answers = [write_protocol_answer(block) for block in report.protocol_reports]
    return ProtocolLayout(
        title=choose_protocol_title(report),
        table=longest,
        published=[_format_line(longest, row) for row in longest.lines if row.source != MEASURED],
        blocks=blocks,
        answers=dict(zip(tables, answers, strict=True)),
        legend=legend,
        remarks=[*legend, *_list_protocol_notes(longest)],
        deviations=merge_sentences({length: table.deviations for length, table in tables.items()}),
        warnings=list_protocol_warnings(report),
        omits_published=report.results.sources.omits_published,
    )


def _get_tables(report: Report) -> dict[str, ProtocolTable]:
    """Return the table of each block by its length. A single block has an empty title."""
    blocks = report.protocol_reports
    return {block.length if len(blocks) > 1 else "": block.protocol for block in blocks if block.protocol is not None}


def _has_measured_values(tables: Sequence[ProtocolTable]) -> bool:
    return any(row.values and not row.is_wholly_imported for table in tables for row in table.rows)


def _name_suites(rows: Sequence[ProtocolRow]) -> str:
    return join_words(sorted({values.suite for row in rows for values in row.columns.values() if values.is_imported}))


def _format_line(table: ProtocolTable, row: ProtocolRow, marks_imports: bool = False) -> Line:
    ranked_row = table.ranking.rows.get(row.method) if table.ranking else None
    cells = {}
    for name, column in table.columns.items():
        if name not in row.values:
            cells[name] = Cell(NO_VALUE)
            continue
        sign = IMPORTED_MARK if marks_imports and name in row.imported and not row.is_wholly_imported else ""
        if ranked_row is not None and not ranked_row.is_compared_on(name):
            sign += NOT_COMPARED
        mark = ranked_row.marks.get(name, "") if ranked_row else ""
        cells[name] = Cell(f"{row.values[name]:.{column.decimals}f}", mark, sign)
    return Line(row, cells, IMPORTED_MARK if marks_imports and row.is_wholly_imported else "")


def format_protocol_headers(table: ProtocolTable) -> dict[str, str]:
    """Return the column headers by name, with an arrow in the better direction if that is known."""
    headers = {}
    for name, column in table.columns.items():
        arrow = ARROWS[table.better.get(name, "neither")]
        headers[name] = f"{column.title} {arrow}".strip()
    return headers


def _list_legend(table: ProtocolTable, longest: ProtocolTable, marks_imports: bool) -> Iterator[str]:
    """Yield the notes on imported values, on missing values and totals, and on what the ranking leaves out."""
    get_title = table.protocol.get_title
    imported_rows = [row for row in table.rows if row.imported]
    if marks_imports:
        by_columns = group_by(imported_rows, lambda row: () if row.is_wholly_imported else row.imported)
        for columns, rows in by_columns.items():
            titles = ", ".join(map(get_title, columns)) or "all columns"
            models = "all models" if len(rows) == len(table.rows) > 1 else join_words([row.title for row in rows])
            yield f"{IMPORTED_MARK} Imported from {_name_suites(rows)}: {models}, {titles}."
    elif imported_rows:
        yield f"The scores were computed with {_name_suites(imported_rows)}, and imported."
    yield from _describe_fewer_videos(table)
    yield from _describe_mixed_suites(table)

    lost = set()
    if table.has_videos:  # Otherwise each length has its own files, and nothing was shortened.
        longest_rows = {row.method: row for row in longest.rows}
        for row in table.rows:
            lost |= longest_rows[row.method].columns.keys() - row.columns.keys()
    if lost_titles := [column.title for name, column in longest.columns.items() if name in lost]:
        yield f"A dash in {join_words(lost_titles)}: the scores cover whole videos, and cannot be shortened."

    models_by_gap: dict[tuple[str, tuple[str, ...]], list[str]] = {}
    for row in table.rows:
        for total, missing in row.missing.items():
            models_by_gap.setdefault((total, missing), []).append(row.title)
    for (total, missing), lacking in models_by_gap.items():
        missing_titles = join_words([get_title(name) for name in missing])
        sentence = f"No {get_title(total)} for {format_model_list(lacking)}. Missing scores: {missing_titles}."
        is_quality = set(expand_column(table.protocol, total).columns) == set(QUALITY)
        if is_quality and set(missing).isdisjoint(LONG):
            sentence += " The total of the profile vbench-long needs only the other six."
        yield sentence

    yield from table.ranking.notes if table.ranking else ()
    yield from _list_exclusions(table)


def _describe_fewer_videos(table: ProtocolTable) -> Iterator[str]:
    return describe_missing_videos([(row.title, row.count, row.columns) for row in table.rows], table.columns)


def _describe_mixed_suites(table: ProtocolTable) -> Iterator[str]:
    """Yield which imports come from another suite than the protocol's, unless all imports do."""
    if len({values.suite for row in table.rows for values in row.columns.values() if values.is_imported}) < 2:
        return
    for clauses, rows in group_by(table.rows, lambda row: describe_other_suite(table.protocol, row.columns)).items():
        models = "all models" if len(rows) == len(table.rows) > 1 else join_words([row.title for row in rows])
        for clause in clauses:
            yield f"For {models}, {clause}."


def _list_exclusions(table: ProtocolTable) -> list[str]:
    """Return the sentences on the models and the values that do not compete for a mark."""
    if table.ranking is None:
        return []
    signs = [cell.sign for row in table.rows for cell in _format_line(table, row).cells.values()]
    unranked = explain_unranked(list(table.ranking.rows.values()), with_sign=False)
    sentences = [unranked, LEGEND[NOT_COMPARED] if NOT_COMPARED in "".join(signs) else ""]
    if table.ranking.untested:
        sentences.append(f"Too few shared prompts for a mark: {format_model_list(table.ranking.untested)}.")
    return sentences


def _list_protocol_notes(table: ProtocolTable) -> Iterator[str]:
    yield from table.protocol.notes
    if table.protocol.unknown:
        yield f"Not specified by the protocol's sources: {'; '.join(table.protocol.unknown)}."


def describe_comparability(table: ProtocolTable) -> str:
    """Return a sentence on whether the results follow the protocol, and so are comparable with the published ones."""
    if table.deviations and table.protocol.published:
        origins = ["measured"] if _has_measured_values([table]) else []
        if any(row.imported for row in table.rows):
            origins.append("imported")
        return f"The {join_words(origins) or 'measured'} results are not comparable with the published ones:"
    if table.deviations:
        return "The results deviate from the protocol:"
    if not table.rows:
        return "No model in this run has a finished video."
    if not table.has_videos:
        return "The file names contradict none of the protocol's requirements."
    return "The results follow every known detail of the protocol."


def format_protocol_markdown(layout: ProtocolLayout) -> str:
    """Return `protocol.md`."""
    return load_markdown_template("protocol.md.j2").render(layout=layout.for_paper())


def tabulate_protocol(table: ProtocolTable) -> pd.DataFrame:
    """Return `protocol.csv`: one row per model, with the source of its scores and its imported columns.

    With MAWE, a last column names the formula of the column `mawe`, or else of the first column with that metric.
    """
    rows = []
    for line in table.lines:
        values = [line.values.get(name) for name in table.columns]
        rows.append([line.title, line.source, *values, " ".join(line.imported)])
    frame = pd.DataFrame(rows, columns=["system", "source", *table.columns, "imported"], dtype=object)
    mawe_columns = [column for column in table.columns.values() if column.metric in (MAWE, MAWE_SCRIPT)]
    if mawe_columns and "mawe_formula" not in frame:
        column = table.columns.get(MAWE, mawe_columns[0])
        frame["mawe_formula"] = "script" if column.metric == MAWE_SCRIPT or column.part == "official" else "appendix"
    return frame


def format_protocol_latex(layout: ProtocolLayout, report: Report) -> str:
    """Return `protocol.tex`. The caption is for the paper's readers, and the comments are for its author."""
    layout = layout.for_paper()
    groups = []
    for source, lines in group_by(layout.published, lambda line: line.row.source).items():
        groups.append((source, [_format_latex_row(line) for line in lines]))
    for length, lines in layout.blocks.items():
        title = ": ".join(filter(None, [OWN_ROWS if layout.published else "", length]))
        if lines:
            groups.append((title, [_format_latex_row(line) for line in lines]))
    caption = _write_caption(layout, report)
    comments = [note for note in (*layout.warnings, *layout.remarks) if escape_latex(note) not in caption]
    comments += [layout.comparability, *(f"- {sentence}" for sentence in layout.deviations)]
    metrics = {values.metric for line in layout.measured for values in line.row.columns.values()}
    caveats = format_main_caveats(report, [column for column in report.columns if column.name in metrics])
    table = TexTable(caption, list(layout.headers.values()), groups, comments, "protocol", repeated_caption=caveats)
    return render_tex_tables([table])


def _format_latex_row(line: Line) -> TexRow:
    cells = [escape_latex(line.name)]
    for cell in line.cells.values():
        number = escape_latex(_typeset_numbers(cell.number))
        cells.append(LATEX_MARKS.get(cell.mark, "{}").format(number) + escape_latex(cell.sign))
    return cells


def _typeset_numbers(text: str) -> str:
    """Replace the hyphen before a number with a minus sign."""
    return re.sub(r"(?<![^\s\[])-(?=\d)", "−", text)


def _write_caption(layout: ProtocolLayout, report: Report) -> str:
    """Return the source of a caption with the title, the tools, the marks, the tests, the signs and the caveats."""
    tables = _get_tables(report)
    sentences: list[str] = []
    if len(layout.measured) > len(layout.blocks):  # A single model has no test.
        sentences += map(_typeset_numbers, layout.tests)
    else:
        sentences.append(describe_unfinished(report.rows, report.results))
    tests = [table.ranking.comparisons for table in tables.values() if table.ranking]
    if any(INTERVAL.search(sentence) for sentence in sentences):
        is_corrected = any((comparisons["family_size"] > 1).any() for comparisons in tests)
        correction = ", with Holm's correction for all pairs of models" if is_corrected else ""
        sentences.append(f"Brackets: 95% confidence interval from a paired sign-flip test over prompts{correction}.")
    if any(cell.number == NO_VALUE for line in layout.measured for cell in line.cells.values()):
        sentences.append("A dash marks a missing score.")
    for describe in (_describe_fewer_videos, _describe_mixed_suites, _list_exclusions):
        sentences += merge_sentences({length: list(describe(table)) for length, table in tables.items()})
    sentences += list_protocol_warnings(report, advise=False)
    if layout.deviations and layout.published:
        sentences.append(f"Our evaluation has {count_noun(len(layout.deviations), 'deviation')} from the protocol.")

    has_measured_values = _has_measured_values(list(tables.values()))
    suites = _name_suites([line.row for line in layout.measured])
    origin = ""
    if suites and has_measured_values:
        sentences.append(f"{IMPORTED_MARK}: computed with {suites}.")
    elif suites:
        scores = f"The scores of {OWN_ROWS.lower()}" if layout.published else "All scores"
        origin = f"{scores} were computed with {suites}'s code."
    if has_measured_values and (shortening := _describe_shortening(report)):
        sentences += [shortening, COVERS_WHOLE_VIDEOS if suites else ""]

    opening = map(escape_latex, [f"{describe_protocol(report)}.", origin])
    closing = map(escape_latex, dict.fromkeys(sentences))
    return " ".join(filter(None, [*opening, layout.explain_marks(**LATEX_MARKS), *closing]))


def _describe_shortening(report: Report) -> str:
    *shorter, longest = report.protocol_reports
    if not shorter:
        return describe_shortening(longest.rows, longest.with_whole_videos.results.records)
    if report.protocol_blocks:
        return "A block scores the beginning of any longer video."
    return "Each block scores the beginning of the same videos."
