"""The tables and captions that go into one paper agree, and make sense without the report."""

import re
from dataclasses import replace

import numpy as np
import pytest

from bench.analysis.loader import LoadedResults
from bench.analysis.records.first_frames import keep_first_frames
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.report_content.sections.timelines import summarize_time_windows
from bench.reporting.figures.curves_caption import write_windows_caption
from bench.reporting.figures.table_1_curves import select_table_1_curves, write_curves_caption
from bench.reporting.paper_files import list_empty_curves
from tests.support.curve_runs import METRICS, build_report, make_video
from tests.support.table_1 import build_from_videos, find_row, make_scored_videos, write_formats

PAPER_TABLES = ("table1.tex", "paper-table.tex", "scores.tex")


def write_example(**options):
    """Return the formats of a run in which the best CLIP is not ranked."""
    videos = make_scored_videos("alpha", (20.0, 7.0, 0.0, 30.0), range(2))
    videos += make_scored_videos("beta", (25.0, 5.0, 0.0, 29.0), range(2))
    videos += make_scored_videos("delta", (26.0, 8.0, 1.0, 28.0), range(2))
    videos += make_scored_videos("gamma", (30.0, 6.0, 2.0, 33.0), range(2), flag="loop")
    return write_formats(
        build_full_report(LoadedResults(build_from_videos(videos).results.sources), ReportOptions(**options))
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [
        {},
        {"sort": "mawe"},
        {"metrics": "mawe,scuts,clip"},
        {"metrics": "mawe=Error,scuts,clip"},
    ],
)
def test_the_tables_have_the_same_bold_means_and_cite_the_appendix(options):
    formats = write_example(**options)
    for model in ("Alpha", "Beta", "Gamma"):
        bold = [re.findall(r"\\textbf\{(.*?)\}", find_row(formats[name], model)) for name in PAPER_TABLES]
        assert bold[0] == bold[1] == bold[2]
    for name in PAPER_TABLES:
        assert find_row(formats[name], "Alpha").startswith(r"Alpha & \textbf{20.00}"), name
        assert formats[name].count("the StreamingT2V paper's appendix") == 1, name


@pytest.mark.slow
@pytest.mark.parametrize(
    ("length", "limit", "sentence"),
    [
        (240, 240, ""),
        (240, 80, "All videos were shortened to their first 80 frames."),
        (80, 80, "Longer videos of A were shortened to their first 80 frames."),
        (230, 240, "all models are compared on the first 23 s."),
    ],
)
def test_every_caption_says_whether_the_videos_were_shortened(length, limit, sentence):
    sources = build_report(make_video("a"), make_video("b", num_frames=length)).results.sources
    sources = keep_first_frames(sources, limit, {name: plugin.cls for name, plugin in METRICS.items()})
    report = build_full_report(LoadedResults(sources), ReportOptions())
    formats = write_formats(report) | {
        "curves": write_windows_caption(report, select_table_1_curves(report, report.table_1))
    }
    for name in (*PAPER_TABLES, "curves"):
        assert sentence in formats[name], name
        assert ("shortened" in formats[name]) == ("shortened" in sentence), name


def test_shortened_videos_of_different_frame_rates_are_described_in_seconds():
    sources = build_report(make_video("a"), make_video("b", fps=20.0)).results.sources
    sources = keep_first_frames(sources, 80, {name: plugin.cls for name, plugin in METRICS.items()})
    assert build_full_report(LoadedResults(sources), ReportOptions()).shortening_note.endswith("their first 4 s.")


@pytest.mark.parametrize(
    ("settings", "caveats"),
    [
        ({"flow": "raft_large", "size": 720, "flow_weights": ""}, []),
        ({"flow": "dis", "size": 720}, ["from DIS"]),
        ({"flow": "raft_large", "size": 256}, ["at 256"]),
        ({"flow": "raft_large", "size": 720, "flow_weights": "sha256:0123"}, ["RAFT weights"]),
    ],
)
def test_a_table_says_once_and_in_words_if_mawe_has_another_flow_or_size(settings, caveats):
    videos = make_scored_videos("alpha", (20.0, 7.0, 0.0, 30.0), range(2))
    for video in videos:
        video.scores["mawe"] = replace(video.scores["mawe"], settings=settings)
    formats = write_formats(build_from_videos(videos))
    for name in PAPER_TABLES:
        assert re.findall(r"from DIS|at \d+|RAFT weights|raft|sha256|\bdis\b", formats[name]) == caveats, name


@pytest.mark.parametrize(("late_error", "is_logarithmic"), [(6.0, False), (5000.0, True)])
def test_the_caption_of_the_curves_explains_the_ratio_of_means_and_a_logarithmic_axis(late_error, is_logarithmic):
    report = build_report(make_video("a", error=np.geomspace(5.0, late_error, 239)))
    caption = write_curves_caption(report, select_table_1_curves(report, report.table_1))
    assert "MAWE is a ratio of means, so its windows need not average to the table's value." in caption
    assert ("The axis of MAWE is logarithmic." in caption) == is_logarithmic


@pytest.mark.parametrize(("cuts", "expected"), [((), ["figures/window-scuts.pdf"]), ((100,), [])])
def test_a_curve_whose_values_are_all_zero_is_not_recommended(cuts, expected):
    report = build_report(make_video("a", cuts=cuts), make_video("b"))
    assert list_empty_curves(report, summarize_time_windows(report.results)) == expected


def test_the_highlighted_model_has_a_bold_name_in_every_table():
    videos = [video for name in ("alpha", "beta") for video in make_scored_videos(name, (2.0, 7.0, 0.0, 3.0), [0])]
    formats = write_formats(replace(build_from_videos(videos), highlight="beta"))
    for name in PAPER_TABLES:
        assert re.findall(r"(?m)^\\textbf\{(.*?)\} &", formats[name]) == ["Beta"], name
    assert re.findall(r"(?m)^\| \*\*(.*?)\*\*", formats["table1.md"]) == ["Beta"]
