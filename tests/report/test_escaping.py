"""Test that untrusted text cannot inject formulas, escape sequences or markup into the report's files."""

import csv
import io
import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pandas as pd
import pytest

from bench import load
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.interchange.csv_text import format_csv, strip_control_characters
from bench.reporting.renderers.markdown import escape_markdown
from bench.reporting.renderers.tex_characters import SYMBOLS, find_rejected_characters
from bench.reporting.renderers.tex_source import PREAMBLE, escape_latex
from bench.store.records import StoredScore
from bench.store.store import Store
from tests.support.reports import report_from_scores

pytestmark = pytest.mark.usefixtures("blank_figures")


@pytest.fixture
def store(tmp_path: Path) -> Store:
    """One video whose prompt, title, reason and extra columns start like formulas."""
    data = report_from_scores({"svd": [1.0]})
    store, prompt = Store(tmp_path / "run"), Prompt("p0", "=1+1 \x1b[31mred")
    store.open(replace(data.info, prompts=(prompt,), seeds=(2**64 - 1,)))
    score = StoredScore(None, version="1", reason="-nothing \x1b]moves")
    store.save(
        replace(
            data.results.records[0], prompt=prompt, title="+Mine", extra={"cfg": "-7.5", "by": "@ada"}, video_bytes=1,
            height=8, width=8, seed=2**64 - 1, scores={"mawe": score},
        )
    )  # fmt: skip
    return store


@pytest.mark.parametrize("text", ["=HYPERLINK(1)", "+cmd|x", "-1+1", "@SUM(1)", "\t=1+1", "\r=1+1"])
def test_formula_like_strings_are_escaped_in_csv(text: str) -> None:
    _, (cell, number) = csv.reader(io.StringIO(format_csv(pd.DataFrame({"text": [text], "number": [-0.5]}))))
    assert (cell, number) == (f"'{text}".replace("\r", "\n"), "-0.5")


def test_escape_sequences_are_removed_completely() -> None:
    assert (
        strip_control_characters("\x1b]0;title\x07a \x1b[1;31mred\x1b[0m \x1b]8;;http://x\x1b\\fox\x1b]8;;\x1b\\")
        == "a red fox"
    )


@pytest.mark.slow
def test_csv_files_are_escaped_and_load_keeps_the_original_text(store: Store) -> None:
    report = write_report(store).parent
    (row,) = csv.DictReader(io.StringIO((report / "videos.csv").read_text()))
    assert (row["prompt"], row["title"], row["reason"]) == ("'=1+1 red", "'+Mine", "'-nothing ]moves")
    assert (row["extra.cfg"], row["extra.by"]) == ("-7.5", "'@ada")
    assert not [path for path in report.glob("*.csv") if "\x1b" in path.read_text()]
    assert load(store.path).prompt.tolist() == ["=1+1 \x1b[31mred"]


def test_a_workbook_stores_strings_as_text(store: Store) -> None:
    openpyxl = pytest.importorskip("openpyxl")
    book = openpyxl.load_workbook(write_report(store, options=ReportOptions(xlsx=True)).parent / "tables.xlsx")
    assert book.sheetnames == ["Table 1", "Scores", "Tests", "Videos"]
    heads, cells = book["Videos"].iter_rows()
    row = {head.value: cell for head, cell in zip(heads, cells, strict=True)}
    assert (row["prompt"].value, row["prompt"].data_type) == ("=1+1 red", "s")
    assert (row["seed"].value, row["value"].value, row["frames"].value) == (str(2**64 - 1), None, 40)
    assert not any(cell.data_type == "f" for sheet in book for line in sheet.iter_rows() for cell in line)


def test_xlsx_without_openpyxl_fails_before_any_work(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "openpyxl", None)
    with pytest.raises(
        ConfigError, match=r'--xlsx needs openpyxl\. Install it with: pip install "longvideo-bench\[xlsx\]"'
    ):
        write_report(store, options=ReportOptions(xlsx=True))
    assert not (store.path / "report").exists()


def test_markdown_escapes_math_and_strikethrough() -> None:
    assert escape_markdown("$x$ ~~y~~") == r"\$x\$ \~\~y\~\~"


@pytest.mark.parametrize(
    ("title", "source", "has_note"),
    [("λ≤1 e\u0301", r"$\lambda$$\leq$1 é", False), ("万相", "万相", True)],
)
def test_a_title_suits_pdflatex_or_gets_a_note(store, capsys, title, source, has_note):
    report = write_report(store, options=ReportOptions(methods=f"svd={title}")).parent
    assert source in (report / "paper-table.tex").read_text(encoding="utf-8")
    assert ("pdfLaTeX" in capsys.readouterr().err) == has_note


@pytest.mark.slow
@pytest.mark.usefixtures("pdflatex")
def test_all_symbols_and_latin_letters_without_a_note_compile(tmp_path):
    letters = [chr(code) for code in range(0xA0, 0x180) if not find_rejected_characters(chr(code))]
    body = escape_latex("".join([*SYMBOLS, *letters]))
    document = rf"\documentclass{{article}}{PREAMBLE.removeprefix('%')}\begin{{document}}{body}\end{{document}}"
    (tmp_path / "all.tex").write_text(document, encoding="utf-8")
    command = ["pdflatex", "-interaction=nonstopmode", "-halt-on-error", "-no-shell-escape", "-draftmode", "all.tex"]
    environment = {**os.environ, "TEXMFVAR": str(tmp_path), "HOME": str(tmp_path)}
    subprocess.run(command, cwd=tmp_path, env=environment, check=True)
