"""The drift tables of a report: every metric under every drift definition."""

import csv
from dataclasses import replace

import pytest

from bench.analysis.dataframes.break_rows import describe_detector_agreement, merge_cuts
from bench.analysis.loader import LoadedResults
from bench.analysis.temporal.windows import column_name
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.problems import list_missing_results
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.interchange import data_files
from bench.reporting.interchange.csv_text import format_csv
from bench.reporting.tables.over_time import format_drift_markdown
from bench.store.external_videos import ASSUMED_RATE_FLAG
from bench.store.records import Record, StoredScore
from bench.store.run_info import SCHEMA, RunInfo
from generators.api import TextChange
from metrics.aggregation.drift import DRIFTS
from metrics.alignment.clip import ClipScore
from metrics.vbench.consistency import SubjectConsistency
from metrics.vbench.dynamic_degree import DynamicDegree
from tests.support.reports import make_report
from tests.support.tables import read_marks, read_notes

PROMPTS = tuple(Prompt(f"p{i}", f"prompt {i}") for i in range(4))
METHODS = ("steady", "falling")
FRAMES, FPS = 200, 10.0


def record(method, prompt, seed=0):
    step = 0.0005 if method == "falling" else 0.0
    level = 0.5 + 0.01 * int(prompt.id[1:])
    series = {"cosine": [level - step * i for i in range(FRAMES)]}
    score = StoredScore(ClipScore().window(series, 0, FRAMES), series=series, version="1")
    return Record(
        key=f"{method}{prompt.id}",
        method=method,
        title=f"{method} | title",
        prompt=prompt,
        seed=seed,
        status="ok",
        num_frames=FRAMES,
        fps=FPS,
        scores={"clip": score},
    )


@pytest.fixture
def run():
    info = RunInfo(SCHEMA, "run", "now", "four", METHODS, (ClipScore.info,), PROMPTS, (0,), "mini", {}, {})
    return info, [record(method, prompt) for method in METHODS for prompt in PROMPTS]


@pytest.fixture
def survivors(run):
    """Of the falling videos only p0 has values in its last 60 frames."""
    info, records = run
    return info, [r if r.method == "steady" or r.prompt == PROMPTS[0] else without(r, FRAMES - 60) for r in records]


def read(info, records, cls=ClipScore, reading="video"):
    """Return the report content of a run with scores over time."""
    return make_report(info, records, classes={"clip": cls}, reading=reading)


def rows_of(frame):
    """Return a table in its machine-readable form."""
    return list(csv.DictReader(format_csv(frame).splitlines()))


def drift_tests(data):
    """Return the significance tests of all drifts."""
    return data.drift_tests.assign(reading=lambda tests: tests["metric"].str.partition("@")[2])


def without(r, start):
    """Return a record whose values over time are undefined from a given frame on."""
    score = r.scores["clip"]
    cosine = [*score.series["cosine"][:start], *[None] * (FRAMES - start)]
    return replace(r, scores={"clip": replace(score, series={"cosine": cosine})})


def test_a_single_pair_is_tested_alone_by_every_definition(run):
    test = drift_tests(read(*run)).set_index("reading").loc["start_end_15"]
    assert test["p_holm"] == 0.125  # one pair needs no correction; the smallest p for four prompts
    assert test["std"] == pytest.approx(0, abs=1e-9)


def test_an_assumed_frame_rate_gives_no_segments(run):
    info, records = run
    assumed = [replace(r, flags=(ASSUMED_RATE_FLAG,)) for r in records]
    assert (read(info, records).results.scores["reading"] == "segment").any()
    assert not (read(info, assumed).results.scores["reading"] == "segment").any()


def test_every_definition_of_every_metric_has_a_row_and_a_test(run):
    data = read(*run)
    drifts = data.summary[data.summary["reading"].isin(list(DRIFTS))].set_index(["method", "reading"])
    tests = drift_tests(data)
    assert {(method, name) for method in METHODS for name in DRIFTS} <= set(drifts.index)
    assert len(tests) == len(DRIFTS)
    assert drifts["mean"]["steady", "start_end_15"] == 0
    assert drifts["mean"]["falling", "start_end_15"] == pytest.approx(100 * 0.0005 * 170)
    assert drifts["n"]["falling", "start_end_15"] == 4
    found = tests.set_index("reading").loc["start_end_15"]
    assert (found["first"], found["second"]) == METHODS
    assert found["difference"] == pytest.approx(-8.5)


def test_csv_has_all_definitions(run):
    rows = rows_of(data_files.tabulate_summaries(read(*run))["drift.csv"])
    assert {row["definition"] for row in rows} == set(DRIFTS)
    assert all(row["metric"] == "clip" for row in rows)


def test_drifts_take_the_place_of_scores(run):
    data = read(*run, reading="std_2s")
    assert [column.name for column in data.columns] == [column_name("clip", "std_2s")]
    assert read_marks(data, "steady") == {"clip@std_2s": "best"}
    with pytest.raises(ConfigError, match="start_end_15"):
        read(*run, reading="start-end")


@pytest.mark.parametrize(
    ("definition", "change", "words"),
    [
        ("std_2s", {"flags": (ASSUMED_RATE_FLAG,)}, "states no frame rate"),
        ("first_last_5s", {"num_frames": 40}, "a video of 40 frames is too short"),
        (
            "vde",
            {"scores": {"clip": StoredScore(None, series={"cosine": [None] * FRAMES}, version="1")}},
            "is undefined on",
        ),
    ],
)
def test_a_drift_without_a_value_says_why(run, definition, change, words):
    info, records = run
    changed = [replace(r, **change) for r in records]
    missing = list_missing_results(read(info, changed, reading=definition))
    found = {problem: prompts for problem, prompts in missing.items() if problem[1] != "clip"}
    assert sum(map(len, found.values())) == len(records)
    for _, what, status, reason in found:
        assert (what, status) == (column_name("clip", definition), "undefined")
        assert f"clip has no drift by {definition}: " in reason
        assert words in reason


def test_an_assumed_frame_rate_does_not_affect_frame_based_drifts(run):
    info, records = run
    flagged = [replace(r, flags=(ASSUMED_RATE_FLAG,)) for r in records]
    stated, assumed = (
        {key: own["clip@start_end_15"] for key, own in read(info, given, reading="start_end_15").values.items()}
        for given in (records, flagged)
    )
    assert None not in stated.values()
    assert any(stated.values())
    assert assumed == stated


def test_segments_follow_prompt_changes_or_last_ten_seconds(run):
    info, records = run
    changing = replace(PROMPTS[0], changes=(TextChange(60, "then this"), TextChange(999, "never")))
    records = [replace(r, prompt=changing) if r.prompt == PROMPTS[0] else r for r in records]
    data = read(info, records)
    found = data_files.tabulate_segments(data)
    of = found[(found["method"] == "falling") & (found["prompt"] == changing.id)]
    assert of[["start", "stop", "text"]].values.tolist() == [[0, 60, "prompt 0"], [60, 200, "then this"]]
    first, second = of["value"]
    assert first - second == pytest.approx(100 * 0.0005 * 100)
    others = found[found["prompt"] == PROMPTS[1].id]
    assert set(others[["start", "stop"]].itertuples(index=False, name=None)) == {(0, 100), (100, 200)}
    assert len(rows_of(found)) == len(METHODS) * len(PROMPTS) * 2
    assert "Segment 2" in format_drift_markdown(data)


def test_table_on_vbenchs_scale(run):
    info, records = run
    moving = StoredScore(1.7, {"dynamic": True}, version="1")
    still = StoredScore(0.9, {"dynamic": False}, version="1")
    alike = StoredScore(0.95, version="1")
    records = [
        replace(r, scores={"dynamic_degree": moving if r.method == "falling" else still, "subject_consistency": alike})
        for r in records
    ]
    info = replace(info, metrics=(DynamicDegree.info, SubjectConsistency.info, ClipScore.info))
    data = read(info, records, reading="vbench")
    assert [c.name for c in data.columns] == ["dynamic_degree@vbench", "subject_consistency@vbench"]
    means = {row.method: row.scores["dynamic_degree@vbench"].mean for row in data.rows}
    assert means == {"steady": 0.0, "falling": 1.0}
    assert data.rows[0].scores["subject_consistency@vbench"].mean == pytest.approx(0.9414, abs=1e-4)
    with pytest.raises(ConfigError, match="--metrics vbench"):
        read(*run, reading="vbench")


def test_a_drift_over_fewer_videos_shows_their_count(survivors):
    data = read(*survivors)
    steady, falling = markdown_cells(format_drift_markdown(data))[:2]
    drifts = dict(zip(DRIFTS, falling[1:], strict=True))
    assert drifts["start_end_15"] == "8.50 (1 of 4)"
    assert drifts["slope_10s"] == "-5.00"  # all four videos have windows, with equal slopes
    assert not any(" of " in cell for cell in steady)


def test_a_segment_over_fewer_videos_shows_their_count(survivors):
    data = read(*survivors)
    steady, falling = markdown_cells(format_drift_markdown(data))[2:]
    assert falling[2].endswith(" (1 of 4)")
    assert not any(" of " in cell for cell in (falling[1], *steady))


def markdown_cells(text):
    """Return the table cells of both models."""
    return [[cell.strip() for cell in line.strip("| ").split(" | ")] for line in text.splitlines() if "title |" in line]


def test_a_pair_without_a_test_is_not_counted_among_the_tests(run):
    info, records = run
    early = [r.prompt in PROMPTS[:2] for r in records]
    apart = [without(r, 0) if (r.method == "steady") == e else r for r, e in zip(records, early, strict=True)]
    data = read(info, apart)
    text = format_drift_markdown(data)
    assert f"| Significant pairs{' | 0 of 0' * len(DRIFTS)} |" in text


def test_first_and_last_windows_cover_five_seconds_at_each_end(run):
    summary = read(*run).summary
    falling = summary[summary["method"] == "falling"].set_index("reading")
    ends = falling.loc[["first", "last"]]
    assert ends[["start", "stop"]].to_numpy().tolist() == [[0, 50], [150, 200]]
    assert ends["mean"].tolist() == pytest.approx([100 * (0.515 - 0.0005 * middle) for middle in (24.5, 174.5)])


def test_first_and_last_seconds_are_those_of_the_same_videos(survivors):
    rows = rows_of(data_files.tabulate_summaries(read(*survivors))["drift-ends.csv"])
    by = {row["quantity"]: row for row in rows if row["method"] == "falling"}
    assert {quantity: (row["n"], row["undefined"]) for quantity, row in by.items()} == {
        "first": ("1", "3"),
        "last": ("1", "3"),
        "change": ("1", "3"),
        "slope": ("4", "0"),
    }
    assert float(by["first"]["mean"]) == pytest.approx(100 * (0.5 - 0.0005 * 24.5))
    assert float(by["last"]["mean"]) - float(by["first"]["mean"]) == pytest.approx(float(by["change"]["mean"]))


def test_every_mean_over_time_has_its_number_of_videos_beside_it(survivors):
    data = read(*survivors)
    windows = [r for r in rows_of(data_files.tabulate_summaries(data)["timelines.csv"]) if r["method"] == "falling"]
    counts = {int(row["stop"]) <= FRAMES - 60: (row["n"], row["undefined"]) for row in windows}
    assert counts == {True: ("4", "0"), False: ("1", "3")}
    (row,) = [r for r in rows_of(data_files.tabulate_results(data)) if r["method"] == "falling"]
    assert row["clip_own_n"] == "1"


def test_a_metric_that_fails_on_its_series_gives_a_note(run, monkeypatch):
    class Broken(ClipScore):
        def window(self, series, start, stop):
            raise KeyError("cosine")

    results = read(*run, Broken).results
    monkeypatch.setattr(LoadedResults, "tabulate", lambda self, sources: results)
    data = build_full_report(LoadedResults(results.sources), ReportOptions())
    assert set(data.summary["reading"]) == {"video"}
    assert any("No scores over time for CLIP" in note for note in read_notes(data))


def cut_at(prompt, **cuts):
    """Return a video in which the detectors find cuts at the given frames."""
    scores = {name: StoredScore(float(len(own)), series={"cuts": own}, version="1") for name, own in cuts.items()}
    return replace(record("steady", prompt), scores=scores)


def test_cuts_found_by_only_one_detector():
    found = merge_cuts(cut_at(PROMPTS[0], scuts=[20.0, 48.0], tcuts=[19.0, 21.0, 90.0]))
    assert found == [(20, "both"), (21, "tcuts"), (48, "scuts"), (90, "tcuts")]


def test_every_cut_and_the_agreement_of_the_detectors_as_csv(run):
    both, one = cut_at(PROMPTS[0], scuts=[20.0], tcuts=[20.0, 60.0]), cut_at(PROMPTS[1], scuts=[5.0])
    one = replace(one, source="/v/one.mp4")
    data = make_report(run[0], [both, one])
    rows = rows_of(data_files.tabulate_cuts(data.results))
    assert [(row["key"], row["frame"], row["seen_by"]) for row in rows] == [
        (both.key, "20", "both"),
        (both.key, "60", "tcuts"),
        (one.key, "5", "scuts"),
    ]
    assert (rows[2]["video"], rows[2]["prompt_text"]) == ("/v/one.mp4", one.prompt.text)
    assert "both see 1, SCuts alone 0, TCuts alone 1" in describe_detector_agreement([both, one])[0]
    assert describe_detector_agreement([one]) == ()
