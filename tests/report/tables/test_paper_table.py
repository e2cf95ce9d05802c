"""The files for a paper: the plain table, the figures at column width, and the filmstrip."""

import os
import re
import subprocess
from dataclasses import replace

import pytest
from matplotlib.collections import PolyCollection
from matplotlib.colors import to_hex

from bench.analysis.loader import LoadedResults, load_results
from bench.analysis.records.sources import gather
from bench.errors import ConfigError
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.figures import filmstrip, saving
from bench.reporting.figures.style import HIGHLIGHT_STYLE
from bench.reporting.figures.survival_chart import draw_survival
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.paper_table import build_paper_table
from metrics.stability.degradation import Degradation
from tests.support.stable_runs import stability_report, stability_scores
from tests.support.tables import (
    format_paper_table,
    read_caption,
    read_texts,
)

DOCUMENT = r"""
\documentclass[twocolumn,10pt]{article}
\usepackage[textwidth=6.875in,columnsep=0.375in]{geometry}
\usepackage{booktabs,graphicx,textcomp}
\begin{document}\setlength\parindent{0pt}
\input{decided}\input{partial}\input{paper-table}\includegraphics{figures/window-wobble}\par\includegraphics{filmstrip}
\end{document}
"""


def make_contest(prompts):
    onsets = {"late": 9.0, "middle": 6.0, "early": 2.0}
    return stability_report(
        {name: [stability_scores(onset + n % 2) for n in range(prompts)] for name, onset in onsets.items()}
    )


@pytest.fixture(scope="module")
def paper(store, tmp_path_factory):
    options = ReportOptions(title="Our <study>", highlight="Beta", filmstrip=("OTTER",))
    return write_report(store, folder=tmp_path_factory.mktemp("paper"), options=options).parent


def test_plain_table_has_one_number_per_cell():
    table = build_paper_table(make_contest(12))
    assert read_texts(table) == {
        "Late": ["9.50", "3.00", "degradation in 12"],
        "Middle": ["6.50", "3.00", "degradation in 12"],
        "Early": ["2.50", "3.00", "degradation in 12"],
    }
    assert not any(cell.small_print for row in table.rows for cell in row.cells)
    assert "12 videos" in table.caption


@pytest.mark.parametrize(
    ("names", "is_chosen", "titles"),
    [
        (["degradation", "stable_time", "stagnation"], False, ["Degradation"]),
        (["degradation", "stable_time", "stagnation"], True, ["Degradation", "Stable time", "Stagnation"]),
        (["stable_time", "stagnation"], False, ["Stagnation"]),
        (["stable_time"], False, ["Stable time"]),
    ],
)
def test_stable_time_and_zeros_are_left_out_unless_they_are_chosen_or_alone(names, is_chosen, titles):
    report = make_contest(2)
    report = replace(report, columns=tuple(report.by_name[name] for name in names), has_column_order=is_chosen)
    assert [column.title for column in build_paper_table(report).columns[1:]] == titles


def test_a_withheld_mark_has_a_footnote_with_the_model_and_the_reason():
    report = stability_report({"idle": [stability_scores(stagnation=1.0)] * 2, "busy": [stability_scores(6.0)] * 2})
    table = build_paper_table(report)
    assert table.get_cell("idle", "Degradation").mark == ""
    assert re.search(r"No mark in [^.]*Degradation[^.]*: Idle has the best mean, but is stagnant", read_caption(table))
    assert "No mark" not in read_caption(build_paper_table(make_contest(2)))


def make_partial_contest():
    """Only one of the four videos of Early has a stagnation score."""
    scores = stability_scores(2.0)
    undefined = {**scores, "stagnation": replace(scores["stagnation"], value=None)}
    return stability_report({"late": [stability_scores(9.0)] * 4, "early": [scores, *[undefined] * 3]})


def test_plain_table_marks_a_mean_over_fewer_videos():
    table = build_paper_table(replace(make_partial_contest(), has_column_order=True))
    assert [table.get_cell(model, "Stagnation").signs for model in ("late", "early")] == ["", "§"]
    assert "over 4 videos per model" in table.caption
    assert table.legend == ["§ Mean over fewer videos: 1 of 4 in Stagnation of Early."]


@pytest.mark.slow
def test_plain_table_names_the_detector_if_a_column_depends_on_it():
    report = make_contest(3)
    assert f"detector: pixels, version {Degradation.info.version}" in read_caption(build_paper_table(report))
    only_stagnation = replace(report, columns=(report.by_name["stagnation"],))
    assert "detector" not in read_caption(build_paper_table(only_stagnation))


@pytest.mark.slow
def test_plain_table_spans_both_columns_only_if_it_must():
    report = make_contest(3)
    report = replace(report, columns=(report.by_name["time_to_failure"], report.by_name["stagnation"]))
    assert r"\begin{table}" in format_paper_table(report)
    rows = tuple(replace(row, title=row.title * 8) for row in report.rows)
    assert r"\begin{table*}" in format_paper_table(replace(report, rows=rows))


@pytest.mark.slow
def test_page_has_the_title_and_links_five_files(paper):
    page = (paper / "index.html").read_text()
    assert "<h1>Our &lt;study&gt;</h1>" in page
    links = re.findall(r'href="(.+?)"', page.partition('<section id="paper">')[2].partition("</section>")[0])
    assert links[:4] == ["paper-table.tex", "over-time.pdf", "filmstrip.pdf", "scores.tex"]
    assert [(paper / link).is_file() for link in links] == [True] * 5
    sources = "".join(path.read_text() for path in paper.glob("*.tex"))
    assert [link for link in links if link.endswith(".pdf") and f"% Caption for {link}:" not in sources] == []


@pytest.mark.slow
@pytest.mark.usefixtures("pdflatex")
def test_table_and_figures_fit_a_column_at_their_natural_size(paper):
    (paper / "decided.tex").write_text(format_paper_table(make_contest(12)).replace("tab:paper", "tab:other"))
    (paper / "partial.tex").write_text(format_paper_table(make_partial_contest()).replace("tab:paper", "tab:partial"))
    (paper / "all.tex").write_text(DOCUMENT)
    command = ["pdflatex", "-interaction=nonstopmode", "-halt-on-error", "-no-shell-escape", "-draftmode", "all.tex"]
    environment = {**os.environ, "TEXMFVAR": str(paper), "HOME": str(paper)}
    result = subprocess.run(command, cwd=paper, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout[-2000:]
    assert "Overfull" not in result.stdout
    for name in ("figures/window-wobble.pdf", "figures/curve-wobble.pdf", "filmstrip.pdf"):
        assert re.search(rb"/MediaBox \[ 0 0 234 ", (paper / name).read_bytes())  # 3.25 inches


@pytest.mark.slow
@pytest.mark.parametrize("num_models", [2, 5])
def test_each_survival_band_has_a_panel_and_the_color_of_its_line(num_models, tmp_path, monkeypatch):
    figures = []
    monkeypatch.setattr(saving, "save_pdf", lambda figure, *_: figures.append(figure))
    report = stability_report({f"m{n}": [stability_scores(2.0 + n), stability_scores()] for n in range(num_models)})
    draw_survival(replace(report, highlight="m1"), ReportFolder(tmp_path))
    color = HIGHLIGHT_STYLE["color"]
    (axes,) = [axes for axes in figures[0].axes if any(line.get_color() == color for line in axes.lines)]
    assert [to_hex(band.get_facecolor()[0]) for band in axes.findobj(PolyCollection)] == [color]


def test_bold_title_of_a_panel_stays_inside_the_figure(tmp_path, monkeypatch):
    figures = []
    monkeypatch.setattr(saving, "save_pdf", lambda figure, *_: figures.append(figure))
    names = ["a", "resampling-resampling-forcing", "c", "d", "e"]
    report = stability_report({name: [stability_scores(9.0 - n)] for n, name in enumerate(names)})
    draw_survival(replace(report, highlight=names[1]), ReportFolder(tmp_path))
    (figure,) = figures
    figure.draw_without_rendering()
    right_panel = figure.axes[1]
    assert right_panel.get_title("left").startswith("Resampling")
    assert right_panel.get_tightbbox().x1 <= figure.bbox.width


@pytest.mark.slow
def test_filmstrip_shows_the_frames_at_its_time_labels(store, tmp_path, monkeypatch, blank_figures):
    figures = []
    monkeypatch.setattr(filmstrip, "save_pdf", lambda figure, *_, **__: figures.append(figure))
    write_report(store, folder=tmp_path, options=ReportOptions(filmstrip=("otter",), methods="beta=Ours,alpha"))
    (axes,) = figures[0].axes
    prompt, first, second, *times = (text.get_text() for text in axes.texts)
    assert (prompt, first, second, times[0], times[-1]) == ("“An otter”", "Ours", "Alpha", "0 s", "11.5 s")
    frames = [round(2 * float(time.removesuffix(" s"))) for time in times]
    assert [image.get_array()[0, 0, 0] for image in axes.images] == [10 * frame for frame in frames] * 2


def test_filmstrip_takes_the_chosen_prompt(store):
    data = build_full_report(load_results([store]), ReportOptions())
    for query, prompt in (("", "fox"), ("crane", "crane"), ("PAPER cr", "crane")):
        assert {video.prompt.id for video in filmstrip.choose_filmstrip_videos(data, query)} == {prompt}


def test_filmstrip_accepts_the_ids_of_a_prompt_list(store, capsys):
    sources = gather([store])
    ids = {"fox": "paper", "otter": "7; 12", "crane": "fox"}
    records = tuple(replace(record, extra={"id": ids[record.prompt.id]}) for record in sources.records)
    data = build_full_report(LoadedResults(replace(sources, records=records)), ReportOptions())
    for query, prompt in (("paper", "fox"), ("12", "otter"), ("fox", "fox")):
        assert {video.prompt.id for video in filmstrip.choose_filmstrip_videos(data, query)} == {prompt}
        assert ("also the `extra.id` of crane" in capsys.readouterr().err) == (query == "fox")


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ({"filmstrip": ("otter", "a zebra")}, r"matches no prompts.*otter \(An otter\)"),
        ({"filmstrip": ("a",)}, "matches 3 prompts"),
        ({"highlight": "omega"}, "unknown model. Available: Alpha, Beta"),
    ],
)
def test_unknown_prompt_or_model_is_rejected_before_writing(store, tmp_path, option, message):
    with pytest.raises(ConfigError, match=message):
        write_report(store, folder=tmp_path / "report", options=ReportOptions(**option))
    assert not (tmp_path / "report").exists()
