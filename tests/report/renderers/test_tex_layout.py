"""The LaTeX tables keep every column, and at least 6 pt, on a page that is 6.875 in wide."""

import os
import re
import subprocess

import pytest

from bench.analysis.loader import load_results
from bench.config.profile import load_profile, packaged_profiles
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.report_content.sentences.signs import SIGNIFICANT
from bench.reporting.renderers.latex import to_latex
from bench.reporting.renderers.tex_layout import SmallPrint, TexTable, fit_to_page
from bench.reporting.tables.table import MODEL_COLUMN, Cell, Column, Row, Table
from bench.reporting.write import build_text_files
from tests.support.scored_runs import BUILT_IN_METRICS, write_scored_run

DOCUMENT = r"""
\documentclass[twocolumn,10pt]{article}
\usepackage[textwidth=6.875in,textheight=8.875in,columnsep=0.375in]{geometry}
\usepackage{booktabs,graphicx}
\makeatletter
\let\originalresizebox\resizebox
\def\resizebox#1#2#3{\sbox0{#3}\typeout{SIZE \f@size\space\the\wd0 \space\the\linewidth}\originalresizebox{#1}{#2}{#3}}
\makeatother
\begin{document}
TABLES
\end{document}
"""
"""It logs the font size, the width and the room of each table. Its font, Computer Modern, is wider than Times."""

MODELS = ("causvid", "longlive", "self_forcing", "reward_forcing_without_ema")


def measure_font_sizes(folder, metrics, settings=None, models=MODELS):
    means = {model: dict.fromkeys(metrics, 10.95 + rank) for rank, model in enumerate(models)}
    store = write_scored_run(folder / "run", means, counts={"longlive": 9}, settings=settings)
    files = build_text_files(build_full_report(load_results([store]), ReportOptions()))
    tables = "".join(text for name, text in files.items() if name.endswith(".tex"))
    (folder / "all.tex").write_text(DOCUMENT.replace("TABLES", tables))
    command = ["pdflatex", "-interaction=nonstopmode", "-halt-on-error", "-no-shell-escape", "-draftmode", "all.tex"]
    environment = {**os.environ, "TEXMFVAR": str(folder.parent), "HOME": str(folder.parent)}
    result = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout[-2000:]
    assert "Float too large" not in result.stdout
    measured = re.findall(r"SIZE (\S+) (\S+)pt (\S+)pt", result.stdout)
    assert len(measured) == tables.count(r"\toprule")
    has_small_print = [bool(re.search(r"\\scriptsize|\\rlap", source)) for source in tables.split(r"\toprule")[1:]]
    return [
        (7 if is_small else float(size)) * min(1, float(room) / float(width))
        for is_small, (size, width, room) in zip(has_small_print, measured, strict=True)
    ]


@pytest.mark.slow
@pytest.mark.usefixtures("pdflatex")
@pytest.mark.parametrize("name", packaged_profiles())
def test_the_tables_of_every_profile_are_readable(name, tmp_path):
    profile = load_profile(name)
    settings = {"table": profile.table, "published": profile.published}
    assert min(measure_font_sizes(tmp_path, profile.run.metrics, settings)) >= 6


@pytest.mark.slow
@pytest.mark.usefixtures("pdflatex")
@pytest.mark.parametrize("num_metrics", [3, 4, 5, 9, len(BUILT_IN_METRICS)])
def test_the_tables_are_readable_with_any_number_of_metrics(num_metrics, tmp_path):
    assert min(measure_font_sizes(tmp_path, [*BUILT_IN_METRICS][:num_metrics])) >= 6


@pytest.mark.slow
@pytest.mark.usefixtures("pdflatex")
def test_a_split_table_of_many_models_fits_the_height_of_a_page(tmp_path):
    models = [*MODELS, *(f"model_{number}" for number in range(20))]
    assert min(measure_font_sizes(tmp_path, load_profile("mini").run.metrics, models=models)) >= 6


def test_a_split_table_keeps_every_cell_under_its_header_and_repeats_the_names():
    headers = [f"column{number}" for number in range(40)]
    rows = [["ours", *headers], SmallPrint(["", *headers])]
    table = TexTable("Caption.", headers, [("", rows)], label="wide")
    parts = fit_to_page(table)
    assert [part.label for part in parts[:2]] == ["wide", "wide-2"]
    assert [header for part in parts for header in part.headers] == headers
    for part in parts:
        ((_, (means, small_print)),) = part.groups
        assert means == ["ours", *part.headers]
        assert isinstance(small_print, SmallPrint)


@pytest.mark.parametrize("num_metrics", range(9, 16))
def test_a_split_table_keeps_each_difference_beside_its_metric(num_metrics):
    headers = [f"{sign}column{number}" for number in range(num_metrics) for sign in ("", "Δ ")]
    parts = fit_to_page(TexTable("Caption.", headers, [("", [["ours", *headers]])], attached=range(1, len(headers), 2)))
    assert len(parts) > 1
    assert not [part for part in parts if part.headers[0].startswith("Δ")]


def test_a_split_table_keeps_every_unit_under_its_header():
    headers = [f"column{number}" for number in range(40)]
    parts = fit_to_page(TexTable("Caption.", headers, [("", [["ours", *headers]])], units=headers))
    assert len(parts) > 1
    assert [part.units for part in parts] == [part.headers for part in parts]


def test_narrower_headers_avoid_a_split():
    headers = ["Throughput ↑"] * 10
    (table,) = fit_to_page(TexTable("Caption.", headers, [("", [["ours", *["1.0"] * 10]])], units=["(s)"] * 10))
    assert table.headers == ["Throughput\n↑"] * 10


def test_a_tight_table_has_headers_of_at_most_two_lines_and_wraps_its_words():
    headers = [*["Time to failure ↑"] * 14, "Main failure"]
    row = ["ours", *["1.0"] * 14, "degradation in 3 (as in any real video)"]
    (table,) = fit_to_page(TexTable("Caption.", headers, [("", [row])]))
    assert table.headers[0] == "Time to\nfailure ↑"
    assert table.groups[0][1][0][-1].split("\n")[0] == "degradation"


def test_each_part_of_a_split_table_explains_only_its_own_signs():
    cells = [Cell("ours"), *[Cell("1.0")] * 19, Cell("1.0", signs=SIGNIFICANT)]
    table = Table("wide", "Wide", [MODEL_COLUMN, *[Column("Throughput")] * 20], {"": [Row("ours", cells)]})
    _, *parts = to_latex([table]).split(r"\toprule")
    assert [r"\parbox" in part for part in parts] == [False] * (len(parts) - 1) + [True]
    assert len(parts) > 1
