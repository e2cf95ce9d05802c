"""The one model of a table. The other modules here build tables, and `bench.reporting.renderers` prints them.

All text is plain, and each renderer escapes it. A renderer prints every part that its format has room for, and derives
the legend from the marks and signs in the cells.

Example:
    >>> rows = [Row("ours", [Cell("Ours"), Cell("0.25", mark="best")]), Row("base", [Cell("Base"), Cell("1.50")])]
    >>> table = Table("cuts", "Scene cuts", [MODEL_COLUMN, Column("SCuts", better="lower")], {"": rows})
    >>> table.get_cell("ours", "SCuts").mark, table.explain_marks("**{}**", "_{}_")
    ('best', '**Best** mean.')
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Literal, NamedTuple

from bench.report_content.sentences.notes import Note
from bench.report_content.sentences.signs import DOUBTFUL_START_LEGEND, LEGEND, LOWER_BOUND, OWN_START

ARROWS = {"lower": "↓", "higher": "↑", "neither": ""}


class Citation(NamedTuple):
    """Valid BibTeX keys, and the number of characters of a cell's text that precede them."""

    keys: tuple[str, ...]
    position: int


@dataclass(frozen=True)
class Cell:
    """A name, a number or a few words.

    Attributes:
        text: The content.
        mark: Whether it is the best or the second-best value of its column.
        signs: The keys of `LEGEND` that follow the text.
        has_doubtful_start: Whether its `OWN_START` needs `DOUBTFUL_START_LEGEND`.
        is_lower_bound: Whether `LOWER_BOUND` precedes the text.
        interval: A confidence interval in small print, such as "[0.5, 0.7]".
        details: Further small print, such as "median 0.4".
        value: The number by which the page sorts the column.
        curve: The heights of a small line that precedes the text, from 0 to 1.
        link: The part of the page to which the text links, such as "#failures-ours".
        citation: The papers that a name cites. Only LaTeX prints them.
    """

    text: str = ""
    mark: Literal["best", "second", ""] = ""
    signs: str = ""
    is_lower_bound: bool = False
    has_doubtful_start: bool = field(default=False, kw_only=True)
    interval: str = ""
    details: tuple[str, ...] = ()
    value: float | None = None
    curve: tuple[float, ...] = ()
    link: str = ""
    citation: Citation | None = None

    @property
    def small_print(self) -> str:
        """The interval and the details on one line."""
        return " ".join(filter(None, (self.interval, *self.details)))


MISSING = Cell("–")


@dataclass(frozen=True)
class Column:
    """The header of a column.

    Attributes:
        title: Its title.
        better: The direction of its arrow.
        unit: A second line in small print. A terminal omits it.
        is_text: Whether the cells are words, which are aligned left and may be wrapped.
        definition: The tooltip on the page.
        legend: Its sentences in the table's legend.
        is_attached: Whether it stays beside the column before it if the table is split.
        group: The heading that it shares with its neighbors, such as "30 s". Only LaTeX and Markdown print it.
    """

    title: str
    better: Literal["lower", "higher", "neither"] = "neither"
    unit: str = ""
    is_text: bool = False
    definition: str = ""
    legend: str = ""
    is_attached: bool = False
    group: str = ""

    @property
    def header(self) -> str:
        """The title, and an arrow that points in the better direction."""
        return f"{self.title} {ARROWS[self.better]}".strip()


MODEL_COLUMN = Column("Model", is_text=True)


@dataclass(frozen=True)
class Row:
    """The cells of one model or metric, starting with its name. The page prints a muted row in gray."""

    key: str
    cells: Sequence[Cell]
    is_muted: bool = False


@dataclass(frozen=True)
class Table:
    """A table with everything that its reader needs.

    Attributes:
        name: Its LaTeX label without `tab:`, and its class on the page.
        title: Its heading, without a period.
        columns: The columns, starting with the names.
        groups: The rows by the heading above them, which may be empty.
        caption: The sentences that describe its content. In LaTeX, they replace the title.
        answer: The sentences that state its conclusion. LaTeX has them only as a comment.
        status: The start of `answer` if that says that the run is unfinished. A LaTeX caption keeps it.
        significance: The one sentence on significance in a LaTeX caption.
        notes: The warnings and remarks on its rows and columns.
        marked: The words that follow "Best" in the legend. They are not escaped.
        signs: More specific explanations of some signs than those of `LEGEND`.
        highlight: The key of the rows that are set apart, or None. A terminal does not show it.
    """

    name: str
    title: str
    columns: Sequence[Column]
    groups: Mapping[str, Sequence[Row]]
    caption: str = ""
    answer: str = ""
    notes: Sequence[Note] = ()
    marked: str = "mean"
    signs: Mapping[str, str] = field(default_factory=dict)
    status: str = ""
    significance: str = ""
    highlight: str | None = None

    @property
    def rows(self) -> list[Row]:
        """The rows of all groups."""
        return [row for rows in self.groups.values() for row in rows]

    @property
    def warnings(self) -> list[str]:
        """The text of the notes that every format shows."""
        return [note.text for note in self.notes if note.is_warning]

    @property
    def remarks(self) -> list[str]:
        """The text of the other notes."""
        return [note.text for note in self.notes if not note.is_warning]

    @property
    def used_signs(self) -> set[str]:
        """The signs that occur in a cell."""
        cells = [cell for row in self.rows for cell in row.cells]
        return {sign for cell in cells for sign in cell.signs} | {LOWER_BOUND for cell in cells if cell.is_lower_bound}

    @property
    def legend(self) -> list[str]:
        """The explanation of each sign that occurs, followed by those of the columns."""
        used = self.used_signs
        is_start_doubtful = any(cell.has_doubtful_start for row in self.rows for cell in row.cells)
        legend = {**LEGEND, OWN_START: DOUBTFUL_START_LEGEND} if is_start_doubtful else LEGEND
        sentences = [self.signs.get(sign) or sentence for sign, sentence in legend.items() if sign in used]
        return list(dict.fromkeys(filter(None, [*sentences, *(column.legend for column in self.columns)])))

    def add_column(self, column: Column, cells: Mapping[str, Cell]) -> Table:
        """Return the table with a further column, given its cells by the rows' keys. One without any is left out."""
        if not cells:
            return self
        missing = Cell() if column.is_text else MISSING
        groups = {
            heading: [replace(row, cells=[*row.cells, cells.get(row.key, missing)]) for row in rows]
            for heading, rows in self.groups.items()
        }
        return replace(self, columns=[*self.columns, column], groups=groups)

    def select_columns(self, positions: Sequence[int]) -> Table:
        """Return the table with the columns at some positions, in that order."""
        groups = {
            heading: [replace(row, cells=[row.cells[position] for position in positions]) for row in rows]
            for heading, rows in self.groups.items()
        }
        return replace(self, columns=[self.columns[position] for position in positions], groups=groups)

    def explain_marks(self, best: str, second: str) -> str:
        """Return the sentence on the marks, given templates that set a word like each of them. Empty without any."""
        marks = {cell.mark for row in self.rows for cell in row.cells}
        if "best" not in marks:
            return ""
        runner_up = f" and {second.format('second-best')}" if "second" in marks else ""
        return f"{best.format('Best')}{runner_up} {self.marked}."

    def get_cell(self, key: str, title: str) -> Cell:
        """Return the cell of the first row with a key, in the first column with a title."""
        position = [column.title for column in self.columns].index(title)
        return self.rows[[row.key for row in self.rows].index(key)].cells[position]
