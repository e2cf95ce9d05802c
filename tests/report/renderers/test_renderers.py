"""One snapshot per renderer, of a table that has every part."""

from dataclasses import replace
from pathlib import Path

import pytest
from rich.cells import cell_len

from bench.report_content.sentences.notes import Note, make_remarks, make_warnings
from bench.reporting.renderers.html import to_html
from bench.reporting.renderers.latex import to_latex
from bench.reporting.renderers.markdown import to_markdown
from bench.reporting.renderers.plain_text import to_text
from bench.reporting.tables.table import MODEL_COLUMN, Cell, Column, Row, Table
from bench.reporting.terminal.screen import Screen

OURS = [
    Cell("Ours <b>_&|"),
    Cell("9.50", mark="best", interval="[8.00, 11.00]", details=("median 4.00",), value=9.5),
    Cell("-2.4", curve=(1.0, 0.5, 0.0), value=-2.4),
    Cell("jumps in most of its videos 31/50", link="#failures-ours"),
]
BASE = [Cell("万相", signs="†"), Cell("12.25", mark="second", signs="≈", value=12.25), Cell("–"), Cell()]
STILL = [Cell("Still", details=("frozen",)), Cell("1.00", is_lower_bound=True, signs="≠", value=1), Cell("0.0"), Cell()]

TABLE = Table(
    "sample",
    "A sample",
    [
        MODEL_COLUMN,
        Column("Warp error", "lower", unit="px²", definition='The "error".'),
        Column("Drift", legend="Drift: the end minus the start."),
        Column("Finding", is_text=True),
    ],
    {"": [Row("ours", OURS), Row("base", BASE)], "Baselines": [Row("still", STILL, is_muted=True)]},
    caption="Means over 50% of the prompts.",
    significance="Ours leads by -2.75.",
    answer="Ours leads by -2.75.",
    notes=[
        Note("The sizes differ; pass `--size 256`.", is_warning=True, caption="The sizes differ."),
        *make_warnings("Toy models.", in_caption=True),
        *make_remarks("2 videos are borderline."),
    ],
    signs={"≠": "≠ Other settings."},
)

RENDERED = {
    "table.txt": lambda: to_text([TABLE]) + "\n",
    "table.md": lambda: to_markdown(TABLE),
    "table.tex": lambda: to_latex([TABLE]),
    "table.html": lambda: to_html(TABLE),
}


@pytest.mark.parametrize("name", RENDERED)
def test_a_renderer_prints_its_snapshot(name):
    assert RENDERED[name]() == (Path(__file__).parent / "snapshots" / name).read_text(encoding="utf-8")


@pytest.mark.parametrize("details", [False, True])
def test_a_pipe_gets_the_text_of_a_wide_terminal(details):
    text = to_text([TABLE], Screen(details=details))
    assert text == to_text([TABLE], Screen(300, details=details))
    assert "Toy models." in text
    assert ("borderline" in text) == details


def test_a_note_of_several_tables_is_printed_once():
    text = to_text([TABLE, replace(TABLE, title="Another")])
    assert text.count("Warp error") == 2
    assert [text.count(words) for words in ("Toy models.", "Other settings.", "* Best", "Ours leads")] == [1] * 4


@pytest.mark.parametrize("width", [50, 60, 80])
def test_a_narrow_terminal_wraps_and_splits_a_table_but_loses_no_word(width):
    lines = to_text([TABLE], Screen(width)).splitlines()
    assert max(map(cell_len, lines)) <= width
    words = {word.strip("─") for line in lines for word in line.split()}
    assert words >= {word.strip("─") for word in to_text([TABLE]).split()}


def test_a_long_name_continues_on_further_lines():
    name = "model_" * 20 + "7"
    table = Table("long", "", [MODEL_COLUMN, Column("Score")], {"": [Row("long", [Cell(name), Cell("1.00")])]})
    _, first, *others = to_text([table], Screen(40)).splitlines()
    assert first.endswith("1.00")
    assert first.split()[0] + "".join(line.strip() for line in others) == name
