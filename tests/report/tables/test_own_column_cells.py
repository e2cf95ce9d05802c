"""`report --columns` prints the user's values beside the scores, and nowhere else."""

import zipfile
from dataclasses import replace
from pathlib import Path

import pandas as pd
import pytest

import bench
from bench.errors import ConfigError
from bench.report_content.sections.ablation import build_ablation
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.tables.ablation_table import build_ablation_table
from bench.reporting.tables.own_column_cells import load_own_columns
from bench.reporting.tables.paper_table import build_paper_table
from bench.reporting.tables.table_1 import build_paper_table_1
from bench.store.own_files import TEXT_EXTENSIONS
from tests.support.protocol_runs import NAMES, draw_scores, write_long_files, write_protocol_run
from tests.support.table_1 import build_from_videos, make_scored_videos

pytestmark = pytest.mark.usefixtures("workdir", "blank_figures")


def write_columns(text):
    Path("facts.csv").write_text(text, encoding="utf-8")
    return Path("facts.csv")


@pytest.fixture(scope="module")
def contest():
    """A report in which `loop` is not ranked."""
    videos = make_scored_videos("loop", (30.0, 6.0, 2.0, 33.0), range(2), flag="loop")
    for number, name in enumerate(("alpha", "beta", "gamma", "delta")):
        videos += make_scored_videos(name, (20.0 + number, 7.0, 0.0, 30.0), range(2))
    report = build_from_videos(videos)
    return replace(report, ablation=build_ablation(report, ReportOptions(baseline="alpha")))


@pytest.mark.parametrize("build", [build_paper_table_1, build_paper_table, build_ablation_table])
def test_values_are_printed_as_typed_and_a_ranked_rows_unreadable_cell_prevents_the_marks(contest, build):
    rows = 'alpha,007,9.50†,4\nBeta,1.3B,"2,310",50\ngamma,,2,1\ndelta,N/A,n/a,~4\nloop,2,OOM,0\n'
    table = build(load_own_columns(contest, write_columns(f"model,Params,FPS ↑,Steps↓\n{rows}")))
    assert [column.header for column in table.columns[1:4]] == ["Params", "FPS ↑", "Steps ↓"]
    assert len(table.columns) == len(build(contest).columns) + 3
    assert {row.key: [(cell.text, cell.mark) for cell in row.cells[1:4]] for row in table.rows} == {
        "alpha": [("007", ""), ("9.50†", "second"), ("4", "")],
        "beta": [("1.3B", ""), ("2,310", "best"), ("50", "")],
        "gamma": [("–", ""), ("2", ""), ("1", "")],
        "delta": [("N/A", ""), ("n/a", ""), ("~4", "")],
        "loop": [("2", ""), ("OOM", ""), ("0", "")],
    }
    assert [note for note in table.warnings if "no marks" in note] == [
        "Steps has no marks, because “~4” is not a number."
    ]


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("model,FPS\nalpha,1\nalhpa,2\n", "row 3: unknown model 'alhpa'"),
        ("model,FPS\nalpha,1\nAlpha,2\n", "row 3: 'Alpha' already has a row"),
        ("model\nalpha\n", "has no values"),
        ("model,cite\nalpha,a}\\input{b\n", "row 2: .* is not a BibTeX key"),
        ("model,cite\nalpha,2019A&A...1\n", "row 2: .* is unsupported in a table"),
    ],
)
def test_an_invalid_file_is_refused(contest, text, problem):
    with pytest.raises(ConfigError, match=problem):
        load_own_columns(contest, write_columns(text))


def write_workbook(value, code):
    book = pytest.importorskip("openpyxl").Workbook()
    book.active.append(["model", "Fact"])
    book.active.append(["alpha", value])
    book.active["B2"].number_format = code
    book.save("facts.xlsx")
    return Path("facts.xlsx")


@pytest.mark.parametrize(
    ("value", "code", "shown"),
    [
        (0.853, "0.0%", "85.3%"),
        (81 / 3.51, "General", "23.07692308"),
        (2.675, "0.00", "2.68"),
        (12500, "#,##0", "12,500"),
        (0, r'_(* #,##0.00_);_(* \(#,##0.00\);_(* "-"??_);_(@_)', "0.00"),
        (0, "#,###;-#,###;;@", "0"),
        (1.3e9, '0.0,,,"B"', "1.3B"),
        (1.4e10, "0.00E+00", "1.40E+10"),
        (-0.25, "+0.0;[Red]-0.0", "-0.3"),
        (1234.5, '_("$"* #,##0.00_);_("$"* \\(#,##0.00\\);_("$"* "-"??_);_(@_)', "$1,234.50"),
        ("n/a", "0.0%", "n/a"),
    ],
)
def test_a_workbooks_number_is_printed_as_the_sheet_shows_it(contest, value, code, shown):
    assert load_own_columns(contest, write_workbook(value, code)).own_columns[0].texts == {"alpha": shown}


@pytest.mark.parametrize(("value", "code"), [(0.5, "# ?/?"), (0.01, "mm:ss"), (-2, "0;[Red]0"), ("=1+1", "0.0")])
def test_a_workbooks_cell_that_cannot_be_printed_is_refused(contest, value, code):
    with pytest.raises(ConfigError, match="row 2: 'Fact' "):
        load_own_columns(contest, write_workbook(value, code))


def test_a_decimal_comma_in_one_column_counts_for_the_others(contest):
    columns = write_columns("model;Rate ↑;Time ↑;Cost ↑\nalpha;0,85;1,250;1,250\nbeta;0,9;2;2,500\n")
    table = build_paper_table(load_own_columns(contest, columns))
    best = {title: [key for key in ("alpha", "beta") if table.get_cell(key, title).mark] for title in ("Time", "Cost")}
    assert best == {"Time": [], "Cost": ["beta"]}


def test_one_arrow_anywhere_gives_the_direction_and_a_key_may_have_an_apostrophe(contest):
    header = 'model,cite,FPS (↑),↓ Steps,Time ↓ (s),"VRAM (GB, ↓)",Gain ↑↓'
    report = load_own_columns(contest, write_columns(f"{header}\nalpha,o'neil2025,1,2,3,4,5\n"))
    columns = {column.title: column.better for column in report.own_columns}
    assert columns == dict.fromkeys(["Steps", "Time (s)", "VRAM (GB)"], "lower") | {
        "FPS": "higher",
        "Gain ↑↓": "neither",
    }
    assert report.citations == {"alpha": ("o'neil2025",)}


def test_a_hidden_model_is_accepted_and_every_format_has_text():
    folders = [write_long_files(f"eval/{model}") for model in ("base", "ours", "old")]
    columns = write_columns("model,<b>FPS ↑\nbase,=1+1 & <i>\nours,23.10\nold,99\n")
    bench.report(*folders, profile="vbench-long-quality", methods="base,ours=Mine", columns=columns, out="paper")
    assert pd.read_csv("paper/protocol.csv", dtype=str)["extra.<b>FPS ↑"].tolist() == ["'=1+1 & <i>", "23.10"]
    assert r"base & =1+1 \& \textless{}i\textgreater{} &" in Path("paper/protocol.tex").read_text(encoding="utf-8")
    for name in ("protocol.md", "index.html"):
        assert "=1+1 &amp; &lt;i&gt;" in Path("paper", name).read_text(encoding="utf-8")
    assert "FPS" not in Path("paper/comparisons.csv").read_text(encoding="utf-8")


@pytest.mark.slow
@pytest.mark.parametrize("compact", [False, True])
def test_a_bundle_has_none_of_the_columns(compact):
    store = write_protocol_run(Path("run"), {"base": draw_scores(0), "ours": draw_scores(1)})
    columns = write_columns("model,Codename\nours,Bluebird\n")
    bench.report(store.path, columns=columns, baseline="base", bundle="run.zip", compact=compact, out="paper")
    for name in ("protocol.tex", "ablation.md", "table1.txt", "table1.csv", "index.html"):
        assert "Bluebird" in Path("paper", name).read_text(encoding="utf-8")
    with zipfile.ZipFile("run.zip") as bundle:
        assert not [name for name in bundle.namelist() if b"Bluebird" in bundle.read(name)]


def test_only_latex_cites_and_the_citation_follows_the_title():
    folders = [write_long_files("eval/base"), write_long_files("eval/ours", NAMES[:6])]
    columns = write_columns('model,Cite\nbase,-\nours,"yin_2025, DBLP:conf/cvpr/Yin25"\n')
    bench.report(*folders, profile="vbench-long-quality", columns=columns, baseline="base", out="paper")
    texts = {
        path.name: path.read_text(encoding="utf-8")
        for path in Path("paper").glob("[!.]*.*")
        if path.suffix in TEXT_EXTENSIONS
    }
    assert {name for name, text in texts.items() if "yin" in text} == {"protocol.tex", "ablation.tex"}
    assert texts["protocol.tex"].count(r"\cite") == 1
    assert r"ours~\cite{yin_2025,DBLP:conf/cvpr/Yin25} (6" in texts["protocol.tex"]
