"""Add the BibTeX keys of `report --columns` to the models' names in a table."""

from dataclasses import replace

from bench.report_content.sections.report import Report
from bench.reporting.tables.own_column_cells import identify_row
from bench.reporting.tables.table import Citation, Row, Table


def add_citations(table: Table, report: Report) -> Table:
    """Return a table whose rows cite their papers. A citation precedes a label such as the number of videos."""
    titles = {row.method: row.title for row in report.rows}

    def cite(row: Row) -> Row:
        name, *cells = row.cells
        keys = report.citations.get(identify_row(row))
        if not keys:
            return row
        prefix, title, _ = name.text.partition(titles.get(row.key) or name.text)
        return replace(row, cells=[replace(name, citation=Citation(keys, len(prefix + title))), *cells])

    return replace(table, groups={heading: [*map(cite, rows)] for heading, rows in table.groups.items()})
