"""Read the marks, the notes and the rendered tables of a report."""

from bench.report_content.sections.column_notes import list_notes
from bench.report_content.sentences.notes import order_notes
from bench.reporting.renderers.latex import to_latex
from bench.reporting.renderers.markdown import to_markdown
from bench.reporting.tables.display import arrange_for_display, select_scored_columns
from bench.reporting.tables.mean_scores import build_appendix_table
from bench.reporting.tables.paper_table import build_paper_table
from bench.reporting.tables.protocol_table import build_paper_protocol_table
from bench.reporting.tables.scorecard_table import build_scorecard_table


def read_marks(report, method):
    """Return a model's marks by column."""
    marks = {name: ranking.get_mark(method) for name, ranking in report.rankings.items()}
    return {name: mark for name, mark in marks.items() if mark}


def read_column_marks(ranking):
    """Return the marks in a column by method."""
    return {method: ranking.get_mark(method) for method in ranking.methods if ranking.get_mark(method)}


def read_warnings(report):
    """Return the warnings on a table of all columns."""
    return [note.text for note in order_notes(list_notes(report, report.columns)) if note.is_warning]


def read_notes(report):
    """Return the legend and all notes of `scores.tex`."""
    table = tabulate_scores(report)
    return [*table.legend, *table.warnings, *table.remarks]


def read_scorecard_notes(report):
    return [note.text for note in build_scorecard_table(report).notes]


def read_texts(table):
    """Return the texts of each row, by its name."""
    return {row.cells[0].text: [cell.text for cell in row.cells[1:]] for row in table.rows}


def read_caption(table):
    """Return everything that a paper prints around the rows of a table."""
    sentences = [table.caption, table.answer, *(note.caption for note in table.notes), *table.legend]
    return " ".join(filter(None, sentences))


def tabulate_scores(report):
    return build_appendix_table(report, select_scored_columns(arrange_for_display(report)), "scores")


def format_scores_latex(report):
    return to_latex([tabulate_scores(report)])


def format_scores_markdown(report):
    return to_markdown(tabulate_scores(report))


def format_paper_table(report):
    return to_latex([build_paper_table(report)])


def format_protocol_latex(report):
    return to_latex([build_paper_protocol_table(report)])


def format_protocol_markdown(report):
    return to_markdown(build_paper_protocol_table(report))
