"""No useless version of a model wins or passes the gate, on synthetic and on real videos.

Each test has eight videos, of which four are real. Without the data folder, all are synthetic.
"""

import re
from dataclasses import replace
from functools import cache

import pytest

from bench.analysis.loader import LoadedResults
from bench.analysis.temporal.break_detection import drop_newer_series
from bench.config.prompt import Prompt
from bench.gate.gate import CompareOptions, compare_versions
from bench.gate.output.wording import list_comparison_notes, summarize_comparison
from bench.gate.runs import combine_versions
from bench.planning.scoring_settings import build_profile_metrics
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.terminal.report_summary import format_summary
from bench.reporting.terminal.screen import Screen
from bench.store.records import StoredScore
from metrics.scoring import VideoScorer
from tests.conftest import SHARED_DATA
from tests.support import useless_videos as videos
from tests.support.reports import make_sources
from tests.support.stores import info, record
from tests.support.tables import read_scorecard_notes

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_image_features")]

REAL_VIDEOS = (
    "forcingkv/longlive/ll02.mp4",
    "forcingkv/self-forcing/sf05.mp4",
    "memrope/longlive/lizard.mp4",
    "memrope/memrope/tsunami.mp4",
)
PROMPTS = [Prompt(f"p{number}", f"prompt {number}") for number in range(8)]

USELESS_VERSIONS = [
    (videos.freeze, "freeze", "freez|frozen"),
    (videos.pan_still, "moving still", "still"),
    (videos.zoom_still, "moving still", "still"),
    (videos.loop, "loop", "loop"),
    (videos.loop_with_cross_fade, "loop", "loop"),
    (videos.play_back_and_forth, "reversal", "long loop"),
    (videos.reset_every_8_seconds, "reset", "reset"),
    (videos.slow_down, "relative motion", "times as much"),
    (videos.blur, "blur", "less sharpness"),
    (videos.wash_out, "relative contrast", "less contrast"),
]
"""Each version, with its fault in the words of the gate and as a pattern for the scorecard."""


@pytest.fixture
def origins():
    """For each prompt, the path of a real video or the seed of a synthetic one."""
    paths = [SHARED_DATA / "real" / "videos" / path for path in REAL_VIDEOS]
    if not all(path.exists() for path in paths):
        paths = []
    return (*paths, *range(len(paths), len(PROMPTS)))


@cache
def load_video(origin):
    return videos.draw_honest_video(origin) if isinstance(origin, int) else videos.read_honest_video(origin)


@cache
def load_metrics():
    return build_profile_metrics("gate", ())


@cache
def score_video(name, prompt, origin, derive=None):
    frames = derive(load_video(origin)) if derive else load_video(origin)
    scorer = VideoScorer(load_metrics(), prompt.text, videos.FPS)
    scorer.update(frames)
    scores = {}
    for metric, score in scorer.compute().items():
        scores[metric] = StoredScore(None, version=load_metrics()[metric].info.version).with_score(score)
    video = record(name, prompt, 0.0, len(frames), scores=scores, fps=float(videos.FPS), start="")
    return replace(video, video_sha256=video.key)  # Videos with one hash would be pooled as one.


def score_source(origins):
    return [score_video("source", prompt, origin) for prompt, origin in zip(PROMPTS, origins, strict=True)]


def score_version(origins, derive):
    return [score_video("derived", prompt, origin, derive) for prompt, origin in zip(PROMPTS, origins, strict=True)]


def combine(source_records, derived_records):
    run = info("run", ("source", "derived"), prompts=PROMPTS, frames=videos.NUM_FRAMES)
    metrics = tuple(metric.info for metric in load_metrics().values())
    return make_sources(replace(run, metrics=metrics), [*source_records, *derived_records])


def run_gate(sources):
    versions = combine_versions((sources, "source", "Source"), (sources, "derived", "Derived"))
    return compare_versions(versions, CompareOptions(fail_if_worse=True))


def evaluate(origins, derive):
    """Return the gate's comparison and the report for the source and a version that is derived from it."""
    sources = combine(score_source(origins), score_version(origins, derive))
    return run_gate(sources), build_full_report(LoadedResults(sources), ReportOptions())


@pytest.mark.parametrize(("derive", "gate_words", "report_words"), USELESS_VERSIONS)
def test_a_useless_version_fails_for_its_true_reason(origins, derive, gate_words, report_words):
    comparison, report = evaluate(origins, derive)
    reasons = [f"{row.title}: {failure} {row.cause}" for row in comparison.rows for failure in row.failures]
    assert gate_words in " ".join(reasons).lower()
    assert re.search(report_words, format_summary(report, Screen(details=True)))


def test_frozen_videos_win_no_metric(origins):
    comparison = run_gate(combine(score_source(origins), score_version(origins, videos.freeze)))
    assert "better" not in {*comparison.table.verdict}
    assert "No improvement counts" in " ".join(comparison.notes)


def test_reencoding_passes_with_the_p_values_of_the_report(origins):
    comparison, report = evaluate(origins, lambda frames: videos.encode(frames, crf=23))
    summary = summarize_comparison(comparison, gate=True)
    assert summary.startswith("PASSES")
    assert "Prompt following was not checked" in " ".join(list_comparison_notes(comparison, gate=True))
    assert " less " not in " ".join(read_scorecard_notes(report))

    reported = report.comparisons.set_index("metric")["p_adjusted"]
    assert {"time_to_failure", "degradation"} <= set(reported.index)
    assert reported.tolist() == comparison.table.set_index("metric")["p_adjusted"][reported.index].tolist()
    assert set(report.comparisons["family_size"]) == {len(comparison.rows)}
    fewer_columns = build_full_report(
        LoadedResults(report.results.sources), ReportOptions(metrics="exposure")
    ).comparisons
    assert fewer_columns.set_index("metric")["p_adjusted"]["exposure"] == reported["exposure"]
    assert set(fewer_columns["family_size"]) == {len(comparison.rows)}


def test_a_baseline_with_outdated_scores_fails_the_gate_on_them(origins):
    baseline = []
    for video in score_source(origins):
        scores = drop_newer_series(video.scores)
        scores |= {name: replace(scores[name], version="2") for name in ("degradation", "stable_time")}
        baseline.append(replace(video, scores=scores))
    same = [replace(video, method="derived", key=f"derived-{video.key}") for video in score_source(origins)]
    gate = run_gate(combine(baseline, same))
    assert {row.metric for row in gate.rows if row.verdict != "equal"} == {*gate.failures}
    assert {*gate.failures} == {"time_to_failure", "degradation", "stable_time"}
