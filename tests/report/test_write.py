"""Test the report's CSV, Parquet, Markdown and LaTeX files, including their escaping."""

import csv
import io
import os
import re
import subprocess
import warnings
from dataclasses import replace
from pathlib import Path

import pandas as pd
import pyarrow.parquet as pq
import pytest

from bench import load
from bench.analysis.exclusion_rules.flags import Flag
from bench.analysis.ranking.marks import Ranking
from bench.analysis.stats.intervals import Summary
from bench.config.protocol import packaged_protocols
from bench.report_content.sections.protocol_results.table import ProtocolRow, ProtocolTable
from bench.report_content.sections.report import Report
from bench.report_content.sentences.footnotes import explain_flags
from bench.report_content.sentences.notes import make_remarks
from bench.reporting.interchange.csv_text import format_csv
from bench.reporting.interchange.data_files import tabulate_video_scores
from bench.reporting.renderers.html import format_inline_code
from bench.reporting.renderers.latex import to_latex
from bench.reporting.renderers.tex_layout import TexTable
from bench.reporting.renderers.tex_source import escape_latex, render_tex_tables
from bench.reporting.tables.cost_tables import build_cost_tables
from bench.store.store import Store
from metrics.api import MetricInfo
from tests.support.reports import make_report
from tests.support.sample_run import NUM_FRAMES, PROMPTS, read_csv, record, row, run_info
from tests.support.tables import format_paper_table, format_protocol_latex, format_scores_latex, format_scores_markdown


def test_a_carriage_return_does_not_split_a_row_of_videos_csv() -> None:
    told = pd.DataFrame({"text": ["one\rtwo"], "value": [1.5], "video": [""], "record": ["a/k1.json"]})
    row = {"text": "one\ntwo", "value": "1.5", "key": "k1"}
    table = tabulate_video_scores(told, told.assign(key="k1"))
    assert list(csv.DictReader(io.StringIO(format_csv(table), newline=""))) == [row]


@pytest.mark.parametrize("as_pandas_2", [False, True])
def test_a_missing_value_in_an_extra_column_is_not_written_as_nan(tmp_path: Path, as_pandas_2: bool) -> None:
    store = Store(tmp_path / "run")
    store.open(run_info(("alpha", "beta"), Path("/none.py")))
    store.save(record("alpha", PROMPTS[0], 1.0, extra={"author": "Ada"}, video_bytes=1))
    store.save(record("beta", PROMPTS[0], 1.0, video_bytes=1))
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # restores the behavior of pandas 2
        with pd.option_context("future.infer_string", not as_pandas_2):
            table = load(store.path)
            assert table["extra.author"].isna().tolist() == [False, False, True, True]
            text = format_csv(tabulate_video_scores(table, table.assign(key="k")))
            authors = [line.rsplit(",", 1)[1] for line in text.splitlines()]
    assert authors == ["extra.author", "Ada", "Ada", "", ""]


@pytest.mark.slow
def test_csv_holds_full_precision(report: Path, data: Report) -> None:
    lines = {line["method"]: line for line in read_csv(report / "table1.csv")}
    assert float(lines["alpha"]["wobble_mean"]) == row(data, "alpha").scores["wobble"].mean
    assert (lines["alpha"]["wobble_n"], lines["alpha"]["wobble_undefined"]) == ("3", "0")  # One score is replaced.
    assert lines["gamma"]["match_mean"] == ""
    assert (lines["delta"]["ranked"], lines["delta"]["flags"]) == ("False", "other start")
    assert float(lines["beta"]["peak_rss_mb"]) == 104.0


@pytest.mark.slow
def test_latex_is_booktabs_with_everything_escaped(data: Report) -> None:
    info = replace(data.info, prompt_set="a_b & 50%")
    hostile = replace(
        make_report(info, data.results.records), rows=tuple(replace(r, title="X_1 & {y}") for r in data.rows)
    )
    text = format_scores_latex(hostile)
    assert text.count(r"\toprule") == text.count(r"\bottomrule") == 1
    assert r"X\_1 \& \{y\}" in text
    assert r"a\_b \& 50\%" in text
    assert text.count("{") - text.count(r"\{") == text.count("}") - text.count(r"\}")


DOCUMENT = r"""
\documentclass[%s,10pt,letterpaper]{article}
\usepackage[%s]{geometry}
\usepackage[T1]{fontenc}\usepackage{booktabs,graphicx,textcomp}
\begin{document}
\input{table1.tex}\input{scores.tex}\input{costs.tex}\input{protocol.tex}Text.
\end{document}
"""

TITLES = (
    "FreeNoise (AnimateDiff)",
    "Modèle_v2 & {50 %} #1 ~^ \\alpha Škoda",
    "checkpoint_of_a_long_training_with_everything_in_its_name_v2.safetensors",
    "A title that says more of a method than any column of a table is wide",
)


@pytest.mark.slow
@pytest.mark.usefixtures("pdflatex")
@pytest.mark.parametrize("page", [("twocolumn", "margin=1in"), ("onecolumn", "textwidth=5.5in")])
def test_latex_compiles_without_an_overfull_box(data: Report, tmp_path: Path, page: tuple[str, str]) -> None:
    """Eight metrics with wide numbers and intervals, hostile titles and flags, and the widest table of a paper."""
    columns = tuple(MetricInfo(f"m{i}", f"Metric {i}", "px", "lower", "1") for i in range(8))
    score = Summary(6069.7, 6069.7, 1.0, 5123.4, 7123.4, 4, 0)
    flags = (Flag("frozen 12/50", "of its videos, some are frozen."), Flag("mixed lengths", "it has 24 and 48 frames."))
    rows = tuple(
        replace(row, title=title, flags=flags, scores={c.name: score for c in columns},
                cost=dict.fromkeys(row.cost, 12345.6))
        for row, title in zip(data.rows, TITLES, strict=True)
    )  # fmt: skip
    rankings = {
        c.name: Ranking(c, [(row.method, at) for at, row in enumerate(rows)], [rows[0].method]) for c in columns
    }
    wide = replace(data, columns=columns, rows=rows, rankings=rankings)
    (tmp_path / "table1.tex").write_text(format_paper_table(wide))
    (tmp_path / "scores.tex").write_text(format_scores_latex(wide))
    (tmp_path / "costs.tex").write_text(to_latex(build_cost_tables(wide)))
    vbench = packaged_protocols()["vbench"]
    ours = tuple(ProtocolRow(title, {"total": 81.2, "color": 90.1}, {}, ("color",)) for title in TITLES)
    table = ProtocolTable(vbench, vbench.columns, dict.fromkeys(vbench.columns, "higher"), ours, ("50 % of _it_",))
    with_protocol = replace(wide, protocol=table)
    (tmp_path / "protocol.tex").write_text(format_protocol_latex(with_protocol))
    (tmp_path / "all.tex").write_text(DOCUMENT % page)
    command = ["pdflatex", "-interaction=nonstopmode", "-halt-on-error", "-no-shell-escape", "-draftmode", "all.tex"]
    result = subprocess.run(
        command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=120,
        env={**os.environ, "TEXMFVAR": str(tmp_path), "HOME": str(tmp_path)},
    )  # fmt: skip
    assert result.returncode == 0, result.stdout[-2000:]
    assert "Overfull" not in result.stdout, result.stdout
    labels = re.findall(r"newlabel\{tab:(.+?)\}", (tmp_path / "all.aux").read_text())
    assert len(labels) == len({*labels})
    first_parts = [label for label in labels if not re.search(r"-\d$", label)]
    assert first_parts == ["paper-table", "scores", "costs", "costs-playback", "protocol"]


def test_latex_omits_a_metric_without_any_value(data: Report) -> None:
    empty = Summary(None, None, None, None, None, 0, 3)
    rows = tuple(replace(row, scores={**row.scores, "match": empty}) for row in data.rows)
    text = format_scores_latex(replace(data, rows=rows))
    assert "Wobble" in text
    assert r"& Match" not in text


def test_latex_omits_intervals_to_fit_many_models_on_a_page(data: Report) -> None:
    rows = tuple(replace(data.rows[0], method=f"m{i}", title=f"M {i}") for i in range(40))
    assert r"\scriptsize {[}" in format_scores_latex(replace(data, rows=rows[:8]))
    assert r"\scriptsize {[}" not in format_scores_latex(replace(data, rows=rows))


def test_protocol_latex_has_arrows_and_marks_imported_values(data: Report) -> None:
    vbench = packaged_protocols()["vbench"]
    ours = ProtocolRow("Ours", {"total": 81.2, "color": 90.1}, {}, ("color",))
    report = replace(data, protocol=ProtocolTable(vbench, vbench.columns, {"total": "higher"}, (ours,), ("too few",)))
    text = format_protocol_latex(report)
    assert r"Total $\uparrow$" in text
    assert r"90.10\rlap{\normalsize\textsuperscript{i}}" in text
    assert text.index("LaVie") < text.index("This work") < text.index("\nOurs &")
    assert "% Deviation: too few." in text


@pytest.mark.slow
def test_parquet_is_long_and_complete(report: Path) -> None:
    rows = pq.read_table(report / "scores.parquet").to_pylist()
    beta = [r for r in rows if r["method"] == "beta" and r["metric"] == "match" and r["name"] == "value"]
    assert [(r["prompt_id"], r["value"]) for r in beta] == [("fox", 26.0), ("otter", 26.0), ("crane", 26.0)]
    assert {r["status"] for r in rows if r["method"] == "gamma"} == {"failed", "skipped"}
    assert any(r["metric"] == "cost" and r["name"] == "seconds_per_frame" and r["value"] == 0.5 for r in rows)
    assert any(r["name"] == "frames" and r["value"] == NUM_FRAMES for r in rows)


def test_untrusted_text_is_not_parsed_as_markdown(data: Report) -> None:
    title = "[Fast](javascript:alert(1)) b &lt;i&gt; \\*x_y `z`"
    rows = [replace(row, title=title, own_start=True) for row in data.rows]
    notes = list(explain_flags(rows))
    escaped = r"\[Fast\](javascript:alert(1)) b &amp;lt;i&amp;gt; \\\*x\_y"
    assert not any("`z`" in note for note in notes)
    assert all("<code>z" not in format_inline_code(note) for note in notes)
    text = format_scores_markdown(replace(data, rows=tuple(rows), notes=tuple(make_remarks("see `a_[b]` for x_y"))))
    assert f"| {escaped} \\`z\\` " in text
    assert f"{escaped} 'z'" in text
    assert "[Fast](" not in text.replace(r"\[Fast\](", "")
    assert r"- see `a_[b]` for x\_y" in text


def test_a_note_of_several_lines_stays_a_comment_in_latex() -> None:
    text = render_tex_tables([TexTable("A table", ["a"], [], ["harmless\n\\input{/etc/passwd}\r\\end{document}"])])
    assert [line[0] for line in text.splitlines() if "input" in line or "document" in line] == ["%"]


def test_headers_are_escaped_in_markdown_and_csv(data: Report) -> None:
    columns = (replace(data.columns[0], title="A | [b](c)", unit="*"), *data.columns[1:])
    text = format_scores_markdown(replace(data, columns=columns))
    assert r"| A \| \[b\](c) ↓ (\*) |" in text
    assert format_csv(pd.DataFrame(columns=["=1+1", "a\x1b[31m"])) == "'=1+1,a\n"
    scores = pd.DataFrame({"extra.=1+1": [1], "=2": ["b"], "video": [""], "record": ["k"]})
    assert format_csv(tabulate_video_scores(scores, scores.assign(key="k"))) == "extra.=1+1,'=2,key\n1,b,k\n"


def test_latex_escapes() -> None:
    assert escape_latex("a `b`") == r"a \textasciigrave{}b\textasciigrave{}"
    assert escape_latex("[ours] SVD") == "{[}ours] SVD"
    assert escape_latex("*new*") == "{*}new{*}"  # a preceding line break would consume the star
    assert escape_latex("50% of $x_1 & {y}~\\") == r"50\% of \$x\_1 \& \{y\}\textasciitilde{}\textbackslash{}"


def test_backticks_become_code_and_the_rest_stays_text() -> None:
    assert format_inline_code("a <b> `x < y` c") == "a &lt;b&gt; <code>x &lt; y</code> c"
