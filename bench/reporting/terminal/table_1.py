"""Lay out Table 1 for a terminal, where it fits 80 columns and 24 lines if it can."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from rich.cells import cell_len

from bench._system.console import count_noun, escape_text
from bench._system.wrapping import wrap_text
from bench.analysis.leaderboard.table_1 import Table1
from bench.analysis.ranking.marks import is_better_mean
from bench.analysis.ranking.rows import TableRow
from bench.analysis.scorecard.card import Scorecard, ScorecardRow
from bench.analysis.scorecard.notes import describe_baseline_wins
from bench.analysis.sentences.signs import OWN_START
from bench.reporting.tables.drift import DRIFT_HEADER, draw_blocks, format_drift, scale_curves
from bench.reporting.tables.formatting import format_header, format_score, format_unranked_sign
from bench.reporting.tables.legend import explain_marks, explain_signs
from bench.reporting.tables.scorecard import FINDING_HEADER, format_plain_score
from bench.reporting.terminal.scorecard import align_right
from bench.reporting.terminal.screen import Screen, Table
from metrics.api import MetricInfo

MARKS = {"best": "*", "second": "+"}

MEDIAN_SIGN = "~"
"""Marks a mean that a few videos dominate. A note gives the median."""

SHORT_DRIFT_HEADER = "drift"

RULE = "─"

NAME_INDENT = "  "

MIN_NAME_WIDTH = 18

RESERVED_LINES = 4
"""The lines below the table: three for the paths of the files, and one for the shell's prompt."""


def format_table_1(table: Table1, scorecard: Scorecard, screen: Screen) -> str:
    """Return the title, the answer, the table, the legend and the notes.

    A short screen drops the optional notes and shortens the legend. Then it drops the variants, the other rows below
    the rule, and the faults. The answer, the warnings, the rows that they name, errors and missing videos always stay,
    and so does the length of the drift's windows. If the first lines must still scroll away, the answer follows the
    table.
    """
    title = screen.wrap(f"Table 1 {table.subtitle}")
    answer = screen.wrap(table.answer)
    baseline_note = describe_baseline_wins(table.baseline_wins, brief=not screen.details)

    def lay_out(
        shown: Table1,
        optional_notes: Sequence[str],
        separator: str = "\n",
        *,
        brief: bool = False,
        joins_notes: bool = False,
    ) -> str:
        rows = _format_rows(shown, screen, num_hidden=len(table.rows) - len(shown.rows))
        legend = _write_legend(table, shown, brief=brief, with_glossary=not screen.has_brief_findings)
        if _has_drift_column(table, rows) and table.drift_legend not in optional_notes:
            legend = f"{legend} {DRIFT_HEADER}: {table.drift_windows}.".lstrip()
        notes = [baseline_note, legend, scorecard.brief_review, *scorecard.warnings, *optional_notes]
        note_separator = " " if joins_notes else "\n"
        footer = screen.wrap(note_separator.join(filter(None, notes)))
        text = separator.join(filter(None, (title, answer, rows, footer)))
        if screen.has_room(text, RESERVED_LINES):
            return text
        return separator.join(filter(None, (title, rows, answer, footer)))

    shows_drift = _has_drift_column(table, _format_rows(table, screen, num_hidden=0))
    notes = [*scorecard.qualifications, table.drift_legend] if shows_drift else scorecard.qualifications
    layouts = [lay_out(table, notes, separator="\n\n")]
    layouts += [lay_out(table, notes[:count]) for count in reversed(range(len(notes) + 1))]
    if not screen.details:
        optional = _list_optional_rows(table, " ".join([baseline_note, scorecard.brief_review, *scorecard.warnings]))
        versions = list(_shorten_stepwise(table, optional))
        layouts += [lay_out(shown, (), brief=True) for shown in versions]
        layouts.append(lay_out(versions[-1], (), brief=True, joins_notes=True))
    # If only the first lines must scroll away, most rows are still visible beside the answer.
    fallback = layouts[-1] if screen.has_room(layouts[-1], 0) and not screen.details else layouts[0]
    return next((layout for layout in layouts if screen.has_room(layout, RESERVED_LINES)), fallback)


def _has_drift_column(table: Table1, formatted_rows: str) -> bool:
    """Return whether the result of `_format_rows` had room for the drift."""
    header, _, _ = formatted_rows.partition("\n")
    return bool(table.curves.drifts) and SHORT_DRIFT_HEADER in header.split()


def _shorten_stepwise(table: Table1, optional: Sequence[str]) -> Iterator[Table1]:
    """Yield the table with ever fewer of the optional rows, and then the same without the faults."""
    without_faults = replace(
        table,
        main_rows=tuple(map(_omit_faults, table.main_rows)),
        reference_rows=tuple(map(_omit_faults, table.reference_rows)),
    )
    for version in (table, without_faults):
        for count in range(len(optional) + 1):
            kept = [row for row in version.reference_rows if row.model.method not in optional[:count]]
            yield replace(version, reference_rows=tuple(kept))


def _omit_faults(row: ScorecardRow) -> ScorecardRow:
    return replace(row, table_1_findings=tuple(finding for finding in row.table_1_findings if not finding.meaning))


def _keep_only_lacks(row: ScorecardRow) -> ScorecardRow:
    return replace(row, table_1_findings=tuple(finding for finding in row.table_1_findings if finding.is_lack))


def _list_optional_rows(table: Table1, sentences: str) -> list[str]:
    """Return the methods below the rule that a short screen may hide: the variants, and then the least informative.

    A row stays if the sentences name it, or if it has missing or broken videos. A row that beats the best means comes
    last, because it shows that the metrics can be gamed.
    """
    optional = []
    for row in table.reference_rows:
        if not (row.model.title in sentences or row.model.lacks_videos or row.model.broken):
            optional.append(row.model)
    optional.sort(key=lambda model: sum(_beats_best(table, model, column) for column in table.columns))
    return [model.method for model in sorted(optional, key=lambda model: not model.is_variant_below_rule)]


def _beats_best(table: Table1, model: TableRow, column: MetricInfo) -> bool:
    """Return whether a model's mean is better than the one that is marked as the best."""
    best_means = (row.scores[column.name].mean for row in table.models if row.marks.get(column.name) == "best")
    mean, best_mean = model.scores[column.name].mean, next(best_means, None)
    return mean is not None and best_mean is not None and is_better_mean(column, mean, best_mean)


def _write_legend(table: Table1, shown: Table1, *, brief: bool, with_glossary: bool) -> str:
    """Return a paragraph on the marks, signs and findings of the shown rows. Hidden rows still count for the marks."""
    best, second = f"{MARKS['best']} {{}}", f"{MARKS['second']} {{}}"
    sentences = [
        table.formula_legend,
        explain_marks(table.models, table.columns, best=best, second=second, brief=brief),
        *explain_signs(shown.models, table.columns, is_table_1=True, median_sign=MEDIAN_SIGN, brief=brief),
    ]
    if with_glossary:
        sentences += shown.finding_legend
    return " ".join(filter(None, sentences))


def _tabulate(table: Table1, screen: Screen) -> Table:
    """Return the header and the rows, with the fullest choice of optional columns that fits the screen.

    A long name below the rule takes a further line, rather than the room of a column.
    """
    means = tabulate_means(table)
    first_reference = len(means) - len(table.reference_rows)
    name_width = max(MIN_NAME_WIDTH, *(cell_len(name) for name, *_ in means[:first_reference]))
    for columns in _list_optional_columns(table):
        cells = _add_columns(means, columns)
        if screen.fits(_wrap_names(cells, name_width)):
            break
    return cells


def _format_rows(table: Table1, screen: Screen, num_hidden: int) -> str:
    """Return the aligned header and rows. The rule says how many rows below it are hidden."""
    label = ""
    if num_hidden and {row.model.block for row in table.reference_rows} == {"floors"}:
        label = f"{RULE * 2} trivial baselines {RULE}"  # This saves the column that would label each row.
        table = replace(table, reference_rows=tuple(map(_keep_only_lacks, table.reference_rows)))
    cells = _tabulate(table, screen)
    name_width = screen.count_spare_columns([row[1:] for row in cells]) or 0
    if name_width < MIN_NAME_WIDTH:
        name_width = screen.measure_room_for_names(cells)
    first_reference = len(cells) - len(table.reference_rows)
    above_rule = _wrap_names(cells[:first_reference], name_width)
    below_rule = _wrap_names(cells[first_reference:], name_width)
    lines = screen.format_table([*above_rule, *below_rule]).split("\n")
    if below_rule or num_hidden:
        hint = f" {count_noun(num_hidden, 'more row')}: --details" if num_hidden else ""
        width = max(map(cell_len, lines))
        lines.insert(len(above_rule), screen.wrap(label + hint.rjust(width - len(label), RULE)))
    return "\n".join(lines)


def _wrap_names(rows: Table, width: int) -> Table:
    """Continue a long name on further lines, because shortening it could hide the value of a setting."""
    wrapped = []
    for name, *cells in rows:
        if cell_len(name) <= width:
            wrapped.append((name, *cells))
            continue
        first_line, *further_lines = wrap_text(escape_text(name), width - len(NAME_INDENT), plain=True).split("\n")
        wrapped.append((first_line, *cells))
        wrapped += [(NAME_INDENT + line, *[""] * len(cells)) for line in further_lines]
    return wrapped


def tabulate_means(table: Table1) -> Table:
    """Return the header, and each model's name and marked means. Missing videos get a column too."""
    models = table.models
    cells = [("model", *map(format_header, table.columns))]
    for model in models:
        name = model.title + (OWN_START if model.own_start else "") + format_unranked_sign(model)
        cells.append((name, *(_format_mean(model, column) for column in table.columns)))
    counts = ["videos", *(f"{model.ok}/{model.expected}" for model in models)]
    return align_right(_add_columns(cells, [counts] if table.shows_video_counts else []))


def _format_mean(model: TableRow, column: MetricInfo) -> str:
    """Return a mean with its signs. A space stands in for a missing sign, so that the digits line up."""
    score = format_score(model, column)
    signs = MARKS.get(model.marks.get(column.name, ""), "") + (MEDIAN_SIGN if score.median else "") + score.sign
    return format_plain_score(model, column) + (signs or " ")


def _list_optional_columns(table: Table1) -> list[list[list[str]]]:
    """Return the choices of further columns, from the widest to the narrowest. A column starts with its header.

    The findings stay if they count errors, or missing or broken videos.
    """
    curves, drifts, findings = [], [], []
    if table.curves.drifts:
        curves = [[DRIFT_HEADER, *_format_drifts(table, with_curves=True)]]
        drifts = [[SHORT_DRIFT_HEADER, *_format_drifts(table, with_curves=False)]]
    names = [row.table_1_finding_text for row in table.rows]
    if any(names):
        findings = [[FINDING_HEADER, *names]]
    choices = [curves + findings, drifts + findings, findings]
    if any(finding.is_lack for row in table.rows for finding in row.table_1_findings):
        return choices
    return [*choices, curves, drifts, []]


def _add_columns(table: Table, columns: Sequence[Sequence[str]]) -> Table:
    """Append columns that start with their header. They are blank in the second line of the table's header."""
    padded = []
    for header, *cells in columns:
        blanks = [""] * (len(table) - 1 - len(cells))
        padded.append([header, *blanks, *cells])
    return [(*cells, *added) for cells, *added in zip(table, *padded, strict=True)]


def _format_drifts(table: Table1, *, with_curves: bool) -> list[str]:
    heights = scale_curves(table.curves.drifts)
    changes = {method: format_drift(curve) for method, curve in table.curves.drifts.items()}
    width = max(map(len, changes.values()))
    cells = {}
    for method, change in changes.items():
        curve = draw_blocks(heights[method]) if with_curves else ""
        cells[method] = f"{curve} {change:>{width}}"
    return [cells.get(row.model.method, "") for row in table.rows]
