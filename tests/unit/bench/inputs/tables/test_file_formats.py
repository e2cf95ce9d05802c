"""Tables round-trip in every combination of format, encoding, separator, line ending and header."""

import csv
import io
import json
import random
from collections.abc import Callable, Sequence
from datetime import date
from itertools import product
from pathlib import Path

import pytest

from bench.errors import ConfigError
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.reader import read_table

FIELDS = ("path", "prompt", "method", "seed")
COLUMNS = TableSchema("manifest", FIELDS, ("path",))

Rows = list[list[str]]

PIECES = (
    *(
        "a red ball",
        "two dogs; one cat",
        "then, slowly, night falls",
        'a "quick" fox',
        "l'été",
        "雪の中の犬",
        "кошка",
        "👩‍🔧",
    ),
    *("2024-03-04", "1.50", "1,000", "3|4", "=A1", "100 %", "a\tb", "two\nlines", "\\new", "#5", "'", "-"),
)

HEADS: dict[str, Callable[[Rows], Rows]] = {
    "as released": lambda rows: [[*FIELDS], *rows],
    "other names": lambda rows: [["Video Path", " Caption ", "MODEL", "Seed"], *rows],
    "below a title": lambda rows: [["Videos of Monday"], [], [*FIELDS], *rows],
    "counted rows": lambda rows: [["", *FIELDS], *([str(n), *row] for n, row in enumerate(rows))],
    "empty columns and rows": lambda rows: [[*FIELDS, "", ""], *([*row, "", ""] for row in rows), [""] * 6],
}


def make_random_rows(chance: random.Random) -> Rows:
    """Return rows whose cells contain the special characters that occur in prompts."""
    texts = [" ".join(chance.sample(PIECES, chance.randint(1, 3))) for _ in range(chance.randint(1, 4))]
    methods = chance.choice([["Ours", "Theirs, v2"], [""]])
    return [[f"{n}/a.mp4", text, chance.choice(methods), str(n)] for n, text in enumerate(texts)]


def read_back(path: Path) -> Rows:
    return [[str(row.known.get(field, "")) for field in FIELDS] for row in read_table(path, COLUMNS).rows]


@pytest.mark.slow
def test_text_tables_round_trip(tmp_path: Path) -> None:
    chance = random.Random(27)
    encodings = ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be")
    for separator, encoding, newline, head in product(",;\t|", encodings, ("\n", "\r\n", "\r"), HEADS):
        for ending in (".csv", ".tsv", ".txt"):
            rows = make_random_rows(chance)
            text = io.StringIO(newline="")
            quoting = csv.QUOTE_MINIMAL if newline != "\r" and ending != ".tsv" else csv.QUOTE_ALL
            csv.writer(text, delimiter=separator, lineterminator=newline, quoting=quoting).writerows(HEADS[head](rows))
            (tmp_path / f"m{ending}").write_bytes(text.getvalue().encode(encoding))
            assert read_back(tmp_path / f"m{ending}") == rows, (separator, encoding, newline, head, ending)


def by_column(rows: Sequence[dict[str, str]]) -> dict[str, list[str]]:
    return {field: [row[field] for row in rows] for field in FIELDS}


JSON: dict[str, Callable[[list[dict[str, str]]], str]] = {
    "a list": lambda rows: json.dumps(rows, indent=1, ensure_ascii=False),
    "a list under a key": lambda rows: json.dumps({"version": 1, "videos": rows}),
    "one a line": lambda rows: "\n".join(json.dumps(row, ensure_ascii=False) for row in rows),
    "by file": lambda rows: json.dumps({row["path"]: {k: v for k, v in row.items() if k != "path"} for row in rows}),
    "by number": lambda rows: json.dumps({str(n): row for n, row in enumerate(rows)}),
    "columns of numbers": lambda rows: json.dumps(
        {field: dict(enumerate(cells)) for field, cells in by_column(rows).items()}
    ),
}


def test_json_tables_round_trip(tmp_path: Path) -> None:
    chance = random.Random(28)
    for form, encoding, newline, ending in product(
        JSON, ("utf-8", "utf-8-sig", "utf-16"), ("\n", "\r\n"), (".json", ".jsonl")
    ):
        rows = make_random_rows(chance)
        text = JSON[form]([dict(zip(FIELDS, row, strict=True)) for row in rows]).replace("\n", newline)
        (tmp_path / f"m{ending}").write_bytes(text.encode(encoding))
        assert read_back(tmp_path / f"m{ending}") == rows, (form, encoding, newline, ending)


def test_workbooks_round_trip(tmp_path: Path) -> None:
    openpyxl = pytest.importorskip("openpyxl", reason="the extra `xlsx` is not installed")
    chance = random.Random(29)
    for head, as_numbers in product(HEADS, (True, False)):
        rows = make_random_rows(chance)
        book = openpyxl.Workbook()
        for row in HEADS[head](rows):
            book.active.append([int(cell) if as_numbers and cell.isdigit() else cell for cell in row])
            for cell in book.active[book.active.max_row]:
                cell.data_type = "s" if isinstance(cell.value, str) else cell.data_type  # "=A1" is a string here
        book.save(tmp_path / "m.xlsx")
        assert read_back(tmp_path / "m.xlsx") == rows, (head, as_numbers)


def test_hand_formatted_workbook(tmp_path: Path) -> None:
    """The sheet has a merged title, a model name merged across rows, dates, and a formula without a result."""
    openpyxl = pytest.importorskip("openpyxl", reason="the extra `xlsx` is not installed")
    book = openpyxl.Workbook()
    sheet = book.active
    for row in (
        ["Our videos"],
        ["Model", "File name", "Prompt", "made"],
        ["Ours", "a.mp4", "a cat", date(2024, 3, 4)],
        [None, "b.mp4", "a dog", 0.5],
        [None, "c.mp4", '=C3&" sleeps"', None],  # no cached result
    ):
        sheet.append(row)
    sheet.merge_cells("A1:D1")
    sheet.merge_cells("A3:A4")
    book.save(tmp_path / "m.xlsx")
    with pytest.raises(ConfigError, match="row 5: 'Prompt' is #FORMULA!, a formula without a result"):
        read_table(tmp_path / "m.xlsx", COLUMNS)
    sheet["C5"] = "a cat sleeps"
    book.save(tmp_path / "m.xlsx")
    first, second, _ = read_table(tmp_path / "m.xlsx", COLUMNS).rows
    assert (first.known["method"], second.known["method"]) == ("Ours", "Ours")
    assert (first.columns["made"], second.columns["made"]) == ("2024-03-04", "0.5")
