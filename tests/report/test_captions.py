"""Every caption in every LaTeX file says if its table has toys or is unfinished, because a table may stand alone."""

import re
from dataclasses import replace

import pytest

from bench.analysis.loader import LoadedResults
from bench.config.profile import load_profile
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.figures.table_1_curves import select_table_1_curves, write_curves_caption
from bench.reporting.tables.display import arrange_for_figures
from bench.reporting.write import build_text_files
from bench.store.records import ChunkTime, StoredScore
from metrics.api import MetricInfo
from tests.support.curve_runs import build_report, describe_run, make_video
from tests.support.reports import make_sources
from tests.support.stable_runs import STABILITY_COLUMNS, stability_scores

pytestmark = pytest.mark.slow

MODELS = ("svd", "seine")
FURTHER_COLUMNS = [MetricInfo(f"own_{number}", f"Own metric {number}", "px", "lower", "1") for number in range(16)]


def list_captions(weights, num_pending):
    """Return each caption by its label, for a run that has all LaTeX files and is wide enough to split its tables."""
    videos = []
    for method in MODELS:
        video = make_video(method, chunks=(ChunkTime(120, 1.0), ChunkTime(120, 2.0)))
        scores = {column.name: StoredScore(1234.5, version="1") for column in FURTHER_COLUMNS}
        videos.append(replace(video, scores={**video.scores, **stability_scores(num_frames=240, fps=10), **scores}))
    info = describe_run(videos)
    profile = load_profile("table1")
    info = replace(
        info,
        metrics=(*info.metrics, *STABILITY_COLUMNS, *FURTHER_COLUMNS),
        cells=(*info.cells, *(f"svd/pending-{number}" for number in range(num_pending))),
        plugins=(),
        settings={
            "table": profile.table,
            "published": profile.published,
            "methods": {method: {"weights": weights} for method in MODELS},
        },
    )
    report = build_full_report(LoadedResults(make_sources(info, videos)), ReportOptions())
    captions = {
        "curves": write_curves_caption(arrange_for_figures(report), select_table_1_curves(report, report.table_1))
    }
    for name, source in build_text_files(report).items():
        if name.endswith(".tex"):
            tables = re.findall(r"(?m)^\\caption\{(.*)\}\n\\label\{tab:(.*)\}$", source)
            assert len(tables) == source.count(r"\begin{table") > 0, name
            captions |= {label: caption for caption, label in tables}
    assert captions.keys() >= {
        "table1",
        "scores-2",
        "paper-table-2",
        "costs-playback",
        "stability",
        "protocol",
    }
    return captions


@pytest.mark.parametrize(
    ("weights", "num_pending", "caveats"),
    [("hub:svd", 0, set()), ("mini:svd", 0, {"Toy models"}), ("hub:svd", 1, {"Unfinished"})],
)
def test_every_caption_has_the_caveats_that_apply_and_no_others(weights, num_pending, caveats):
    captions = list_captions(weights, num_pending)
    found = {label: set(re.findall("Toy models|Unfinished", caption)) for label, caption in captions.items()}
    assert found == dict.fromkeys(captions, caveats)


def test_no_caption_has_more_than_60_words():
    assert (
        max(len(caption.split()) for label, caption in list_captions("mini:svd", 1).items() if label != "curves") <= 60
    )


def test_a_caption_says_that_a_shown_metric_has_read_truncated_prompts():
    video = make_video("a")
    video.scores["clip"] = replace(video.scores["clip"], parts={"prompt_truncated": True})
    texts = build_text_files(build_report(video, make_video("b")))
    for name in ("table1.tex", "paper-table.tex"):
        assert re.search(r"(?m)^\\caption.*1 prompt was truncated for CLIP\.", texts[name]), name
