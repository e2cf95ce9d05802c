"""The files for a paper: the plain table, the figures at column width, and the filmstrip."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from dataclasses import replace

import pytest

from bench.analysis.leaderboard.report import ReportOptions, build_full_report
from bench.analysis.records.sources import gather
from bench.errors import ConfigError
from bench.reporting import write_report
from bench.reporting.figures import filmstrip
from bench.reporting.figures.saving import save_figure
from bench.reporting.figures.style import COLORS, create_plot, report_style
from bench.reporting.folder import ReportFolder
from bench.reporting.html.page import render_page
from bench.reporting.html.previews import Previews
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.tables.latex import format_results_latex, format_scores_latex
from bench.reporting.tables.paper_table import format_paper_table
from bench.reporting.templates import format_results_markdown
from tests.report.stable_runs import stability_report, stability_scores

pytestmark = pytest.mark.slow

DOCUMENT = r"""
\documentclass[twocolumn,10pt]{article}
\usepackage[textwidth=6.875in,columnsep=0.375in]{geometry}
\usepackage{booktabs,graphicx,textcomp}
\begin{document}\setlength\parindent{0pt}
\input{decided}\input{paper-table}\includegraphics{window-wobble}\par\includegraphics{filmstrip}
\end{document}
"""


def make_contest(prompts):
    onsets = {"late": 9.0, "middle": 6.0, "early": 2.0}
    return stability_report(
        {name: [stability_scores(onset + n % 2) for n in range(prompts)] for name, onset in onsets.items()}
    )


def read_rows(tex):
    return [
        line.removesuffix(r" \\").split(" & ") for line in tex.partition(r"\midrule")[2].splitlines() if "&" in line
    ]


@pytest.fixture(scope="module")
def paper(store, tmp_path_factory):
    options = ReportOptions(title="Our <study>", highlight="Beta", filmstrip="OTTER")
    return write_report(store, folder=tmp_path_factory.mktemp("paper"), options=options).parent


def test_plain_table_has_one_number_per_cell_and_one_sentence():
    tex = format_paper_table(make_contest(12))
    assert read_rows(tex) == [
        ["Late", r"\textbf{9.50}", "3.00", "0.00"],
        ["Middle", r"\underline{6.50}", "3.00", "0.00"],
        ["Early", "2.50", "3.00", "0.00"],
    ]
    (caption,) = re.findall(r"\\caption\{(.*)\}", tex)
    assert caption.count(".") == 1
    assert "12 videos" in caption


def test_plain_table_spans_both_columns_only_if_it_must():
    report = make_contest(3)
    assert r"\begin{table}" in format_paper_table(report)
    rows = tuple(replace(row, title=row.title * 8) for row in report.rows)
    assert r"\begin{table*}" in format_paper_table(replace(report, rows=rows))


@pytest.mark.parametrize(("prompts", "winners"), [(3, 0), (12, 1)])
def test_every_table_agrees_with_the_page_on_a_winner(prompts, winners):
    report = make_contest(prompts)
    page = render_page(arrange_for_display(report), {}, Previews({}, ()), ((), ""), {})
    assert page.count('<td class="best"') == winners
    assert len(re.findall(r"\*\*\d", format_results_markdown(report))) == winners
    for format_table in (format_paper_table, format_scores_latex, format_results_latex):
        assert len(re.findall(r"\\textbf\{\d", format_table(report))) == winners


def test_page_has_the_title_and_links_five_files(paper):
    page = (paper / "index.html").read_text()
    assert "<h1>Our &lt;study&gt;</h1>" in page
    links = re.findall(r'href="(.+?)"', page.partition('<section id="paper">')[2].partition("</section>")[0])
    assert links[:3] == ["paper-table.tex", "filmstrip.pdf", "scores.tex"]
    assert [(paper / link).is_file() for link in links] == [True] * 5


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("pdflatex") is None, reason="no pdflatex here (texlive-latex-recommended)")
def test_table_and_figures_fit_a_column_at_their_natural_size(paper):
    (paper / "decided.tex").write_text(format_paper_table(make_contest(12)).replace("tab:paper", "tab:other"))
    (paper / "all.tex").write_text(DOCUMENT)
    command = ["pdflatex", "-interaction=nonstopmode", "-halt-on-error", "-no-shell-escape", "-draftmode", "all.tex"]
    environment = {**os.environ, "TEXMFVAR": str(paper), "HOME": str(paper)}
    result = subprocess.run(command, cwd=paper, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout[-2000:]
    assert "Overfull" not in result.stdout
    for name in ("window-wobble.pdf", "curve-wobble.pdf", "filmstrip.pdf"):
        assert re.search(rb"/MediaBox \[ 0 0 234 ", (paper / name).read_bytes())  # 3.25 inches


def test_highlighted_model_stands_out_and_a_long_legend_stays_inside(tmp_path):
    labels = ["ours (3 of 4)", "ours (large)", *(f"a baseline with a rather long name {n}" for n in range(6))]
    with report_style():
        figure, axes = create_plot("Title", "unit", "time (s)")
        lines = [axes.plot([0, 1], [0, n], label=label, color=COLORS[n])[0] for n, label in enumerate(labels)]
        save_figure(figure, "lines", "", "", ReportFolder(tmp_path), "ours")
    assert [line.get_linewidth() > 1.5 for line in lines] == [True] + [False] * 7
    assert len({line.get_marker() for line in lines}) == 8
    (legend,) = figure.legends
    assert [text.get_text() for text in legend.get_texts() if text.get_fontweight() == "bold"] == labels[:1]
    assert min(text.get_fontsize() for text in [*legend.get_texts(), *axes.get_xticklabels()]) >= 7
    box = legend.get_window_extent()
    assert 0 <= box.x0 < box.x1 <= figure.bbox.width
    assert box.y1 < axes.get_window_extent().y0


def test_filmstrip_shows_the_frames_at_its_time_labels(store, tmp_path, monkeypatch, blank_figures):
    figures = []
    monkeypatch.setattr(filmstrip, "save_pdf", lambda figure, *_: figures.append(figure))
    write_report(store, folder=tmp_path, options=ReportOptions(filmstrip="otter", methods="beta=Ours,alpha"))
    (axes,) = figures[0].axes
    first, second, *times = (text.get_text() for text in axes.texts)
    assert (first, second, times[0], times[-1]) == ("Ours", "Alpha", "0 s", "11.5 s")
    frames = [round(2 * float(time.removesuffix(" s"))) for time in times]
    assert [image.get_array()[0, 0, 0] for image in axes.images] == [10 * frame for frame in frames] * 2


def test_filmstrip_takes_the_chosen_prompt(store):
    data = build_full_report(gather([store]), ReportOptions())
    for query, prompt in (("", "fox"), ("crane", "crane"), ("PAPER cr", "crane")):
        assert {video.prompt.id for video in filmstrip.choose_filmstrip_videos(data, query)} == {prompt}


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ({"filmstrip": "a zebra"}, r"matches no prompts.*otter \(An otter\)"),
        ({"filmstrip": "a"}, "matches 3 prompts"),
        ({"highlight": "omega"}, "unknown model. Available: Alpha, Beta"),
    ],
)
def test_unknown_prompt_or_model_is_rejected_before_writing(store, tmp_path, option, message):
    with pytest.raises(ConfigError, match=message):
        write_report(store, folder=tmp_path / "report", options=ReportOptions(**option))
    assert not (tmp_path / "report").exists()
