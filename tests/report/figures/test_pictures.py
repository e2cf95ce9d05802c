"""Test that figures are reproducible and fully labeled, and that a report writes only inside its folder."""

import math
import shutil
from dataclasses import replace
from itertools import combinations
from pathlib import Path

import cv2
import matplotlib as mpl
import numpy as np
import pandas as pd
import pytest
from matplotlib.colors import to_rgb

from bench.analysis.loader import LoadedResults
from bench.analysis.results import Results
from bench.config.catalog import find_plugins
from bench.report_content.sections.build import build_short_report
from bench.report_content.sections.report import Report
from bench.reporting import write_report
from bench.reporting.figures.model_plot import ModelPlot
from bench.reporting.figures.saving import save_figure
from bench.reporting.figures.small_multiples import SmallMultiples
from bench.reporting.figures.style import COLORS, create_figure, report_style
from bench.reporting.figures.timeline_panels import draw_timelines
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.display import label_toy_models
from bench.store.store import Store
from tests.support.reports import make_sources
from tests.support.sample_run import PROMPTS, record, run_info


@pytest.mark.slow
def test_a_report_replaces_links_and_follows_none(store: Store, tmp_path: Path, blank_figures: None) -> None:
    copy, mine = Store(tmp_path / "copy"), tmp_path / "mine"
    shutil.copytree(store.path, copy.path, ignore=shutil.ignore_patterns("report"))
    mine.mkdir()
    (mine / "thesis.txt").write_text("years of work")
    report = copy.path / "report"
    report.mkdir()
    names = ("table1.txt", "index.html", ".files.json")
    for name in names:
        (report / name).symlink_to(mine / "thesis.txt")
    for name in ("figures", "strips", "videos"):
        (report / name).symlink_to(mine)
    write_report(copy)
    assert [path.name for path in mine.iterdir()] == ["thesis.txt"]
    assert (mine / "thesis.txt").read_text() == "years of work"
    assert all((report / name).is_file() and not (report / name).is_symlink() for name in names)


def test_figures_ignore_the_users_matplotlib_settings(tmp_path: Path) -> None:
    def drawn(name: str) -> list[bytes]:
        folder = ReportFolder(tmp_path / name)
        with report_style():
            figure = create_figure(3.0, 2.0)
            figure.add_subplot().plot([1, 2], label="Ours")
            save_figure(figure, "lines", "Lines", "lines.csv", folder)
        return [(folder.path / file).read_bytes() for file in ("figures/lines.svg", "figures/lines.pdf")]

    plain = drawn("plain")
    with mpl.rc_context({"axes.facecolor": "black", "lines.linewidth": 9.0, "savefig.bbox": "tight"}):
        assert drawn("styled") == plain


def test_figures_label_toy_models(data: Report) -> None:
    first, *others = data.rows
    pictured = label_toy_models(replace(data, rows=(replace(first, is_toy=True), *others)))
    assert [row.title for row in pictured.rows] == ["toy Alpha", "Beta", "Gamma", "Delta"]


def test_markers_are_placed_on_points_that_have_a_value(data: Report, tmp_path: Path, blank_figures: None) -> None:
    plot = ModelPlot(data, {"alpha": "Alpha", "beta": "Beta"}, "", "", "")
    plot.draw_line("alpha", range(60), [1.0 if index in (7, 8, 13) else math.nan for index in range(60)])
    plot.draw_line("beta", range(60), [math.nan] * 60)
    plot.save("curves", "", "", ReportFolder(tmp_path))
    assert [line.get_markevery() for line in plot.axes.get_lines()] == [[7, 8, 13], []]


@pytest.mark.parametrize(
    ("num_models", "gray_levels", "note"),
    [(20, range(1, 20), "px"), (23, range(1, 23, 3), "px\ngray: a sample of the other models")],
)
def test_more_than_twenty_models_get_only_a_sample_in_gray(num_models: int, gray_levels: range, note: str) -> None:
    grid = SmallMultiples({f"m{index}": "M" for index in range(num_models)}, "Title", "px", "")
    levels = [math.nan, *range(1, num_models)]
    panels = dict(zip(levels, grid.panels.values(), strict=True))
    grid.finish([axes.plot([level, level])[0] for level, axes in panels.items()])
    assert note in [text.get_text() for text in grid.figure.texts]
    for level, axes in panels.items():
        (others,) = axes.collections
        assert {line[0, 1] for line in others.get_segments() if len(line)} == set(gray_levels) - {level}


def test_all_panels_fit_the_data_of_all_models(data: Report, tmp_path: Path, blank_figures: None) -> None:
    plot = ModelPlot(data, {"alpha": "Alpha", "beta": "Beta"}, "", "", "", needs_panels=True)
    plot.draw_line("alpha", [0, 10], [1, 10])
    plot.draw_band("alpha", [0, 10], [1, 10], [1, 1e20])
    assert plot.axes.get_xlim() == (-0.5, 10.5)
    plot.draw_line("beta", [0, 100], [10, 1e10])
    plot.axes.set_xlim(left=0)
    plot.axes.set(xticks=[0, 70], yscale="log")
    plot.save("curves", "", "", ReportFolder(tmp_path))
    for axes in plot.panels.values():
        assert (axes.get_xlim(), list(axes.get_xticks()), axes.get_yscale()) == ((0, 105), [0, 70], "log")
        assert axes.get_ylim() == pytest.approx((0.1, 1e11))


def test_blank_figures_still_raise_the_errors_of_drawing(tmp_path: Path, blank_figures: None) -> None:
    figure = create_figure(4, 3)
    figure.subplots().plot([1, 2], marker="o", markevery=[5])
    with pytest.raises(ValueError, match="markevery"):
        save_figure(figure, "curves", "", "", ReportFolder(tmp_path))


def test_the_first_ten_colors_differ_clearly_and_none_fades_in_gray_print() -> None:
    colors = np.array([[to_rgb(color) for color in COLORS]], np.float32)
    (lab_colors,) = cv2.cvtColor(colors, cv2.COLOR_RGB2Lab)
    assert min(np.linalg.norm(first - second) for first, second in combinations(lab_colors[:10], 2)) > 25
    assert cv2.cvtColor(colors, cv2.COLOR_RGB2GRAY).max() < 0.65


@pytest.mark.parametrize(
    ("changes", "label"),
    [
        ({}, "frame (ticks: seams; hatched: the shared first chunk)"),
        ({"start": ""}, "frame (ticks: seams)"),
        ({"seams": (), "start": ""}, "frame"),
    ],
)
def test_timelines_explain_only_the_marks_that_they_show(changes: dict[str, object], label: str) -> None:
    sources = make_sources(run_info(("pan",), Path()), [record("pan", PROMPTS[0], 1.0, **changes)])
    report = build_short_report(Results(LoadedResults(sources).whole, {}, {"pan": find_plugins().methods["pan"].info}))
    windows = pd.DataFrame({"start": [0, 8], "mean": [1.0, 2.0], "n": [1, 1]})
    figure = draw_timelines(report, {"wobble": {"pan": windows}})
    assert not figure.findobj(lambda artist: artist.get_rasterized())  # Each takes the memory of the whole figure.
    assert figure.axes[0].get_xlabel() == label
