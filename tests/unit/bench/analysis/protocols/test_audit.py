"""Recompute the totals of pasted tables from their own columns."""

import json
from collections import Counter

import pandas as pd
import pytest

from bench.analysis.protocols.audit import MISMATCH, audit, match_columns
from bench.cli import main
from bench.config.protocol import packaged_protocols
from bench.errors import ConfigError
from bench.inputs.tables.printed_tables import parse_cells, read_cells
from tests.conftest import shared_data

PROTOCOLS = packaged_protocols()

LATEX = r"""
\begin{table} \caption{Speed & quality}
\begin{tabular}{l|c@{\hskip 2pt}ccc}
\toprule
\multirow{2}{*}{Method} & \multirow{2}{*}{FPS} & \multicolumn{3}{c}{VBench $\uparrow$} \\ \cmidrule(lr){3-5}
 & & \makecell{Total\\Score} & \shortstack{Quality \\ Score} & Semantic (\%) \\ \midrule
\multicolumn{5}{l}{\textit{Diffusion models}} \\
\rowcolor{gray!20} LTX-Video~\cite{ltx} & 8.98 & 80.00 & 82.30 & $70.79_{\pm 0.2}$ \\[2pt]
% old & 1.0 & 10.0 & 20.0 & 30.0 \\
\textbf{Ours} & 17.0 & \textbf{84.31}\textsuperscript{*} & \underline{85.07}
  & \textcolor{red}{81.28} {\scriptsize (+1.0)} \\
\bottomrule
\end{tabular}
\end{table}
"""

FORMS = {
    "latex": LATEX,
    "latex rows alone": r"Model & Total & Quality & Semantic \\ LTX-Video & 80.00 & 82.30 & 70.79 \\"
    r" Ours & 84.31 & 85.07 & 81.28 \\ \hline",
    "markdown": """See | this:

| Method | Semantic ↑ | **Quality** | Total |
|:--|--:|--:|--:|
| [LTX-Video](https://a.b) | 70.79 | 82.30 | 80.00 |
| **Ours** | <u>81.28</u> | **85.07** | **84.31** ± 0.1 |""",
    "csv": "system,total,quality,semantic\nLTX-Video,80.0,82.3,70.79\nOurs,84.31,85.07,81.28\n",
    "fractions": "system,total,quality,semantic\nLTX-Video,0.8000,0.8230,0.7079\nOurs,0.8431,0.8507,0.8128\n",
    "decimal commas": "System;Total;Quality;Semantic\nLTX-Video;80,00;82,30;70,79\nOurs;84,31;85,07;81,28\n",
    "tabs, systems in columns": "\tLTX-Video\tOurs\nTotal Score\t80.00\t84.31\n"
    "Quality Score\t82.30\t85.07\nSemantic Score\t70.79\t81.28\n",
    "blanks": "Model       Total    Quality  Semantic\nLTX-Video   80.00    82.30    70.79\n"
    "Ours        84.31    85.07    81.28",
}


def run_audit(cells, profile="vbench", **named):
    return [*audit(match_columns(pd.DataFrame(cells), PROTOCOLS[profile], named)[0], PROTOCOLS[profile])]


def find_mismatches(cells, profile="vbench"):
    return [check for check in run_audit(cells, profile) if check.verdict == MISMATCH]


@pytest.mark.parametrize("form", FORMS)
def test_every_table_format_is_parsed_the_same(form):
    checks = run_audit(parse_cells(FORMS[form]))
    assert [(check.system, check.total, check.verdict) for check in checks] == [
        ("LTX-Video", "total", "comes out"),
        ("Ours", "total", "comes out"),
    ]


@pytest.mark.parametrize("form", FORMS)
def test_a_wrong_total_is_found_in_every_format(form):
    slipped = FORMS[form].replace("84.31", "84.13").replace("84,31", "84,13").replace("0.8431", "0.8413")
    assert [check.system for check in find_mismatches(parse_cells(slipped))] == ["Ours"]


SIX = ["Subject", "Background Cons.", "Motion Smooth.", "Dyn.", "Aesthetic (LAION)", "Image Quality"]


def test_reworded_headers_and_missing_columns():
    cells = [["Model", *SIX, "Total"], ["A", "96.43", "96.59", "98.91", "39.86", "50.76", "58.65", "75.94"]]
    assert [check.verdict for check in run_audit(cells, "vbench-long")] == ["comes out"]
    without = [[*row[:3], *row[4:]] for row in cells]
    assert run_audit(without, "vbench-long") == []
    notes = match_columns(pd.DataFrame(without), PROTOCOLS["vbench-long"], {})[1]
    assert notes[-1] == "Not checked: total, the table lacks motion_smoothness."


HEADS = {
    "short words": "Model,Total,Subj.,Backgr.,Motion,Dynamic,Aes.,Imaging,Drift",
    "per cent": "Model (60s),Total*,Subject (%),Background (%),Smooth (%),Dynamic (%),Aes. (%),Image Quality,Drift",
    "single letters": "Model,Total,Subject-C,Background-C,Motion-S,Dynamic-D,Aesthetic-Q,Imaging-Q,Drift",
    "arrows in a row": ",Total,Subject,Background,Smoothness,Dynamic,Aesthetic,Imaging,Drift\nModel,↑,↑,↑,↑,↑,↑,↑,↓",
    "groups": ",VBench-Long,,,,,,,Drift\nModel,Total,Subject,Background,Smooth,Dynamic,Aesthetic,Imaging,Dynamic",
    "one head twice": "Model,Total,Subject,Background,Smooth,Dynamic,Aesthetic,Imaging,Dynamic",
}


@pytest.mark.slow
@pytest.mark.parametrize("heads", HEADS)
@pytest.mark.parametrize("marked", ["{}", "**{}**", r"\textbf{{{}}}", "{} %", r"${}_{{\pm 0.1}}$"])
def test_three_reward_forcing_totals_mismatch_with_any_headers(heads, marked):
    protocol = PROTOCOLS["reward-forcing-60s"]
    rows = protocol.published[0].rows
    names = list(protocol.columns)[:8]
    lines = [",".join([name, *(marked.format(f"{row[column]:.2f}") for column in names)]) for name, row in rows.items()]
    checks = run_audit(parse_cells("\n".join([HEADS[heads], *lines])), protocol.name)
    assert len(checks) == len(rows)
    mismatches = [check.system.partition(" (")[0] for check in checks if check.verdict == MISMATCH]
    assert mismatches == ["CausVid", "LongLive", "Reward Forcing"]


def test_an_xlsx_workbook_is_parsed(tmp_path):
    openpyxl = pytest.importorskip("openpyxl", reason="the extra `xlsx` is not installed")
    book = openpyxl.Workbook()
    book.active.append(["only a title"])
    sheet = book.create_sheet("results")
    for row in (["Model", "Total", "Quality", "Semantic"], ["LTX-Video", 80, 82.3, 70.79]):
        sheet.append(row)
    book.save(tmp_path / "table.xlsx")
    assert [check.verdict for check in run_audit(read_cells(str(tmp_path / "table.xlsx")))] == ["comes out"]


def test_imaging_quality_in_percent_among_fractions():
    cells = [["Model", *SIX, "Total"], ["A", "0.9643", "0.9659", "0.9891", "0.3986", "0.5076", "58.65", "0.7594"]]
    assert [check.verdict for check in run_audit(cells, "vbench-long")] == ["comes out"]


def test_a_wrong_subtotal_is_reported_only_once():
    protocol = PROTOCOLS["vbench"]
    row = dict(protocol.published[0].rows["Gen-3"]) | {"quality": 85.11}
    cells = [["", *(protocol.columns[name].title for name in row)], ["Gen-3", *map(str, row.values())]]
    assert [check.total for check in find_mismatches(cells)] == ["quality"]


def test_a_header_can_be_mapped_explicitly():
    cells = [["", "Ours", "Q", "Sem"], ["A", "84.31", "85.07", "81.28"]]
    checks = run_audit(cells, Ours="total", Q="quality")
    assert len(checks) == 1
    with pytest.raises(ConfigError, match="no 'Theirs'; the headers are Ours, Q, Sem"):
        run_audit(cells, Theirs="total")
    with pytest.raises(ConfigError, match="no 'totals'"):
        run_audit(cells, Ours="totals")


SLIPS = {
    "vbench": {"Step-Video-T2V"},
    "vbench-long": {"MAGI-1", "Helios"},
    "reward-forcing-60s": {"CausVid", "LongLive", "Reward Forcing"},
    "helios": {"Causal Forcing", "Helios-Distilled"},
}


@pytest.mark.slow
@pytest.mark.parametrize("name", PROTOCOLS)
def test_published_rows(name):
    protocol, mismatches = PROTOCOLS[name], set()
    for table in protocol.published:
        columns = [column for column in protocol.columns if any(column in row for row in table.rows.values())]
        rows = [[model, *(str(row.get(column, "")) for column in columns)] for model, row in table.rows.items()]
        mismatches |= {check.system for check in find_mismatches([["", *columns], *rows], name)}
    assert mismatches == SLIPS.get(name, set())


@pytest.mark.slow
def test_published_rows_against_the_reference_sheet():
    sheet = json.loads(shared_data("reference", "protocols.json").read_text("utf-8"))["protocols"]
    equivalent_names = {
        "self_forcing": "self-forcing",
        "vbench_long": "vbench-long",
        "reward_forcing_long": "reward-forcing-60s",
    }
    for key, name in equivalent_names.items():
        names = list(dict.fromkeys(column for row in sheet[key]["rows"] for column in row["values"]))
        rows = [
            [row["system"], *(str(row["values"].get(column, "")) for column in names)] for row in sheet[key]["rows"]
        ]
        counts = Counter(check.verdict for check in run_audit([["system", *names], *rows], name))
        recomputed = sheet[key]["recomputed"]
        assert sum(counts.values()) == recomputed["values"]
        assert recomputed["explained_by_rounding"] == counts["comes out"] + counts["within rounding"]


def test_audit_command(tmp_path, capsys):
    table = tmp_path / "table.tex"
    table.write_text(LATEX.replace("84.31", "84.13"))
    with pytest.raises(SystemExit) as ended:
        main(["audit", str(table), "--profile", "self-forcing"])
    assert ended.value.code == 1
    assert "1 of 2 totals do not match." in capsys.readouterr().out


def test_headers_are_escaped_in_the_terminal(tmp_path, capsys):
    table = tmp_path / "table.csv"
    table.write_text("model,quality,semantic,total,\x1b]0;mine\x07speed\nA,85.3,80.09,84.26,3\n")
    with pytest.raises(SystemExit):
        main(["audit", str(table), "--profile", "vbench"])
    assert "\x1b" not in capsys.readouterr().out


def test_the_command_suggests_other_profiles_if_no_total_can_be_checked(tmp_path, capsys):
    table = tmp_path / "table.csv"
    table.write_text(
        "model,subject,background,motion,dynamic,aesthetic,imaging,total\nA,96.4,96.6,98.9,39.9,50.8,58.7,75.9"
    )
    with pytest.raises(SystemExit) as ended:
        main(["audit", str(table)])
    assert ended.value.code == 2
    assert "vbench-long" in capsys.readouterr().err


def test_a_header_may_be_mapped_to_the_title_of_a_column():
    cells = pd.DataFrame([["Model", "X"], ["A", "95.1"]])
    table, _ = match_columns(cells, PROTOCOLS["vbench"], {"X": "subject consistency"})
    assert list(table.columns) == ["subject_consistency"]


def test_a_row_that_cannot_be_checked_is_named(tmp_path, capsys):
    table = tmp_path / "table.csv"
    table.write_text("Model,Total,Quality,Semantic\nA,84.26,85.30,80.09\nB,84.62,85.30,-\n")
    with pytest.raises(SystemExit):
        main(["audit", str(table)])
    assert "Not checked, because a total or one of its columns is missing: B." in capsys.readouterr().out
