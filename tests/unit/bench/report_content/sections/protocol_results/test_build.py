"""Protocol tables: measured and published models, totals, deviations, imports and exports."""

import json
import tomllib
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from bench.analysis.loader import LoadedResults, load_results
from bench.analysis.protocols.deviations import _all_video_deviations, _setting_deviations, _video_deviations
from bench.analysis.records.sources import gather
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.prompt import prompts_fingerprint
from bench.config.protocol import VideoRequirements, packaged_protocols, read_protocol
from bench.config.resolved_settings import metric_settings
from bench.config.settings import score_settings
from bench.errors import ConfigError
from bench.inputs import known_lists
from bench.inputs.result_files.reader import load_result_file
from bench.inputs.result_files.saved_imports import save_results
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.protocol_results.table import ProtocolTable
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.tables.protocol_table import build_paper_protocol_table, build_protocol_table
from bench.store.records import ChunkTime, StoredScore
from bench.store.store import Store
from metrics.api import MetricInfo
from metrics.vbench.dimensions import DIMENSIONS
from metrics.vbench.long import count_dynamic_clips
from tests.conftest import shared_data
from tests.support.stores import PROMPTS, info, record
from tests.support.vbench_totals import compute_vbench_totals

MEASURED = {"subject_consistency": 0.95, "flickering": 0.98, "imaging_quality": 62.0, "aesthetic_quality": 0.6}
"""Scores of every video, by metric."""

STATED = {name: 0.2 + 0.01 * place for place, name in enumerate(DIMENSIONS)}


def write_scored_run(
    folder: Path, profile: str = "", settings: dict[str, Any] | None = None, rows: tuple[str, ...] = ("ours",)
) -> Store:
    """Return a run of external videos with the scores in `MEASURED`, under the protocol of a profile or of settings."""
    if profile:
        settings = {"table": load_profile(profile).table, "published": load_profile(profile).published}
    run_info = info("a", rows)
    metrics = tuple(MetricInfo(name, name, "", "higher", "1") for name in MEASURED)
    store = Store(folder)
    store.open(
        replace(run_info, metrics=metrics, profile=profile or "own", settings={**run_info.settings, **(settings or {})})
    )
    scores = {name: StoredScore(value, version="1") for name, value in MEASURED.items()}
    for row in rows:
        for prompt in PROMPTS:
            source = f"/data/{row}/{prompt.id}-0.mp4"
            store.save(replace(record(row, prompt, 0.0), scores=scores, source=source, start=""))
    return store


def table(store: Store, *imports: str) -> ProtocolTable:
    result = build_full_report(LoadedResults(gather([store], imports=imports)), ReportOptions()).protocol
    assert result is not None
    return result


def vbench_results(path: Path, dimensions: dict[str, float], folder: str = "") -> Path:
    """Write results in VBench's format, with one video per prompt."""
    content = {
        name: [mean, [{"video_path": f"{folder}{prompt.id}-0.mp4", "video_results": mean} for prompt in PROMPTS]]
        for name, mean in dimensions.items()
    }
    path.write_text(json.dumps(content))
    return path


def test_a_total_without_all_columns_has_no_value_and_says_why(tmp_path: Path) -> None:
    result = table(write_scored_run(tmp_path / "a", "reward-forcing-60s"))
    (row,) = result.rows
    assert row.values["aesthetic_quality"] == pytest.approx(60)
    assert "total" not in row.values
    assert "motion_smoothness" in row.missing["total"]
    assert [rows.source for rows in result.protocol.published] == ["arXiv:2512.04678, Table 2"]


def test_a_run_without_a_finished_video_is_not_called_comparable(tmp_path: Path) -> None:
    store = write_scored_run(tmp_path / "a", "reward-forcing-60s")
    for file in (store.path / "cells").rglob("*.json"):
        file.unlink()
    report = build_full_report(load_results([store]), ReportOptions())
    assert "No model in this run has a finished video." in build_paper_protocol_table(report).warnings


def test_every_deviation_is_listed(tmp_path: Path) -> None:
    found = table(write_scored_run(tmp_path / "a", "reward-forcing-60s")).deviations
    text = "\n".join(found)
    for part in (
        "3 prompts, not",
        "videos of 3 s, not 60 s",
        "16 × 16, not 832 × 480",
        "not measured: ",
        "Smoothness",
    ):
        assert part in text


def test_moviegen_128_checks_the_frame_rate_and_the_resolution() -> None:
    asked = packaged_protocols()["moviegen-128"].asked
    assert not [*_video_deviations(asked, [(957, 16.0, (832, 480))])]
    assert [*_video_deviations(asked, [(240, 4.0, (40, 24))])] == ["4 fps, not 16", "videos of 40 × 24, not 832 × 480"]


def test_a_moviegen_run_without_these_requirements_is_checked_and_joins_a_new_run(tmp_path: Path) -> None:
    current = load_profile("moviegen-128").table
    asked = {key: value for key, value in current["asked"].items() if key not in ("fps", "size")}
    old = write_scored_run(tmp_path / "old", settings={"table": {**current, "asked": asked}}, rows=("theirs",))
    new = write_scored_run(tmp_path / "new", "moviegen-128")
    for stores in ([old], [old, new]):
        result = build_full_report(load_results(stores), ReportOptions()).protocol
        assert "videos of 16 × 16, not 832 × 480" in result.deviations


def test_scores_with_the_protocol_settings_do_not_deviate(tmp_path: Path) -> None:
    catalog, profile = find_plugins(), load_profile("longlive-interactive")
    settings = metric_settings(catalog, profile)
    used = {name: [score_settings(catalog.metrics[name], settings[name])] for name in settings}
    protocol = packaged_protocols()["longlive-interactive"]
    assert not [*_setting_deviations(protocol, used)]
    (differs,) = _setting_deviations(protocol, used | {"clip": [{"weights": "mini:clip_score#12"}]})
    assert differs == "clip was computed with weights = mini:clip_score, not the pretrained one"


@pytest.mark.parametrize(
    ("protocol", "stored", "expected"),
    [
        ("vbench-long", {}, ["aesthetic_quality was computed with clip_seconds = 0, not 2"]),
        ("helios", {}, ["aesthetic_quality was computed with width = 0, not 640"]),
        ("vbench", {"width": 640}, ["aesthetic_quality was computed with width = 640, not 0"]),
        ("vbench-long", {"imported": "results.json"}, []),
    ],
)
def test_a_setting_that_a_score_omits_had_its_default(protocol: str, stored: dict, expected: list[str]) -> None:
    assert [*_setting_deviations(packaged_protocols()[protocol], {"aesthetic_quality": [stored]})] == expected


def test_dimensions_of_vbench_are_means_over_their_own_prompts(tmp_path: Path) -> None:
    store = write_scored_run(tmp_path / "a", "vbench")
    assert "only that dimension's prompts" in "".join(table(store).deviations)
    first, *others = PROMPTS
    tagged = [replace(first, tags=("dimension:subject_consistency",)), *others]
    store.open(replace(store.info(), prompts=tuple(tagged)))
    for prompt, value in zip(PROMPTS, (0.5, 0.7, 0.9), strict=True):
        scores = {"subject_consistency": StoredScore(value, version="1"), "flickering": StoredScore(value, version="1")}
        store.save(replace(record("ours", prompt, 0.0), scores=scores, source="/data/x.mp4", start=""))
    result = table(store)
    assert result.rows[0].values["subject_consistency"] == pytest.approx(50)
    assert "temporal_flickering" not in result.rows[0].values
    assert "every dimension is the mean over all videos" not in "".join(result.deviations)
    (lacking,) = (line for line in result.deviations if line.startswith("no video for the dimension's prompts: "))
    assert "Temporal Flickering" in lacking
    assert "Subject Consistency" not in lacking


@pytest.mark.parametrize(
    ("asked", "lengths", "differs"),
    [
        (VideoRequirements(frames=(16, 32)), (16, 32), ""),
        (VideoRequirements(frames=(16, 32)), (16,), "videos of 16 frames, not 16 and 32"),
        (VideoRequirements(seconds=(2.0, 4.0)), (32,), ""),
        (VideoRequirements(seconds=(2.0, 4.0)), (16, 32), "videos of 2 and 4 s, not 2 or 4 s"),
        (VideoRequirements(from_seconds=5.0), (32,), "videos of 4 s, not 5 s or more"),
        (VideoRequirements(under_seconds=5.0), (32,), ""),
        (VideoRequirements(under_seconds=5.0), (40,), "videos of 5 s, not under 5 s"),
    ],
)
def test_durations_are_checked_against_the_protocol(
    asked: VideoRequirements, lengths: tuple[int, ...], differs: str
) -> None:
    assert "".join(_video_deviations(asked, [(frames, 8.0, (16, 16)) for frames in lengths])) == differs


def test_videos_that_differ_from_the_published_ones_deviate(tmp_path: Path) -> None:
    found = table(write_scored_run(tmp_path / "a", "vbench-long")).deviations
    assert "videos of 3 s, not 30 s" in found
    assert "videos of 16 × 16, not 480p" in found


def test_a_deviation_names_the_published_table_that_it_applies_to() -> None:
    rows = [{"source": "A", "videos": {"fps": 8.0}}, {"source": "B", "videos": {"fps": 16.0, "size": [480, 832]}}]
    protocol = read_protocol("mine", {"title": "Mine"}, rows)
    assert protocol is not None
    assert [*_all_video_deviations(protocol, [(24, 8.0, (480, 832))])] == ["8 fps, not 16 as in B"]
    with pytest.raises(ConfigError, match="unknown key 'numbers'"):
        read_protocol("mine", {"title": "Mine"}, [{"videos": {"numbers": 3}}])


def test_a_derived_column_reports_missing_weights_of_its_source_metric(tmp_path: Path) -> None:
    store = write_scored_run(tmp_path / "a", "vbench-long")
    skipped_score = StoredScore(None, status="skipped", reason="no weights here")
    for stored in store.load_records()[0]:
        store.save(
            replace(
                stored, scores={**stored.scores, "dynamic_degree": skipped_score, "motion_smoothness": skipped_score}
            )
        )
    assert "not measured, for lack of weights: Motion Smoothness, Dynamic Degree" in table(store).deviations


OWN = """
[table]
title = "Ours"
[table.asked]
number = 3
per_prompt = 1
frames = 24
fps = 8.0
size = [16, 16]
[table.asked.prompts]
{fingerprint} = "our three"
[table.columns]
both = {{ title = "Both" }}
subject = {{ title = "Subject", metric = "subject_consistency", times = 100 }}
imaging = {{ title = "Imaging", metric = "imaging_quality" }}
[table.totals]
both = {{ of = {{ subject = 1, imaging = 1 }} }}
[[published]]
source = "a paper"
columns = ["both", "subject"]
rows = [["Theirs", 80.0, ""]]
"""


@pytest.mark.usefixtures("blank_figures")
def test_a_custom_protocol_without_deviations(tmp_path: Path) -> None:
    settings = tomllib.loads(OWN.format(fingerprint=prompts_fingerprint(prompt.text for prompt in PROMPTS)))
    store = write_scored_run(tmp_path / "a", settings=settings, rows=("svd", "ours"))
    result = table(store)
    assert result.rows[0].values["both"] == pytest.approx((95 + 62) / 2)
    assert result.deviations == ()
    write_report(
        store, options=ReportOptions(methods='Theirs,"ours=My model, large",svd', metrics="imaging=Sharpness,both")
    )
    report = store.path / "report"
    assert (report / "protocol.csv").read_text().splitlines() == [
        "system,source,imaging,both,imported,ranked,not_compared,videos",
        "Theirs,a paper,,80.0,,,,",
        '"My model, large",measured,62.0,78.5,,True,,3',
        "Svd,measured,62.0,78.5,,True,,3",
    ]
    assert "Sharpness" in (report / "protocol.tex").read_text()
    assert "follow every known detail" in (report / "table1.txt").read_text()
    assert 'id="protocol"' in (report / "index.html").read_text()
    assert "imaging_quality_mean" in (heads := (report / "table1.csv").read_text().splitlines()[0])
    assert "subject_consistency_mean" not in heads


def test_models_and_columns_follow_the_selection(tmp_path: Path) -> None:
    store = write_scored_run(tmp_path / "a", "reward-forcing-60s", rows=("ours", "base"))
    methods = "LongLive,base,ours=Ours (1.3B)"
    sources = gather([store], methods=methods)
    report = build_full_report(
        LoadedResults(sources), ReportOptions(methods=methods, metrics="drift,aesthetic_quality=Beauty")
    )
    assert [row.title for row in report.rows] == ["Base", "Ours (1.3B)"]
    assert [column.title for column in report.columns] == ["imaging_quality", "Beauty"]
    result = report.protocol
    assert result is not None
    assert [list(rows.rows) for rows in result.protocol.published] == [["LongLive"]]
    assert [column.title for column in result.columns.values()] == ["Drift", "Beauty"]
    assert "No Total for Base and Ours (1.3B). Missing scores: " in " ".join(build_protocol_table(report).warnings)
    with pytest.raises(ConfigError, match=r"--metrics beauty: unknown name\. Available: total, subject_consistency"):
        build_full_report(LoadedResults(sources), ReportOptions(metrics="beauty"))
    with pytest.raises(ConfigError, match=r"--methods LongLive: selects no model of this run\. Available: ours, base"):
        gather([store], methods="LongLive")


def test_a_known_list_that_repeats_prompts_is_no_deviation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    texts = [prompt.text for prompt in PROMPTS]
    full_list = known_lists.KnownList(
        "Ours", prompts_fingerprint([*texts, texts[0]]), {}, known_lists.compute_short_hashes(texts)
    )
    settings = tomllib.loads(OWN.format(fingerprint=full_list.sha256).replace("number = 3", "number = 4"))
    store = write_scored_run(tmp_path / "a", settings=settings)
    assert "3 prompts, not 4 (our three)" in table(store).deviations[0]
    monkeypatch.setattr(known_lists, "load_known_lists", lambda: (full_list,))
    assert table(store).deviations == ()


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"colums": {}}, "unknown key 'colums'"),
        ({"columns": {"a": {"title": 3}}}, "Expected 'str'"),
        ({"columns": {"a": {}}}, "title"),
        ({"columns": {"a": {"title": "A", "speed": "fast"}}}, "Available: throughput, latency"),
        ({"totals": {"t": {"of": {}}}}, "give the weight of every column"),
        ({"totals": {"t": {"vbench": "all"}}}, "must be one of quality, semantic, long, or a list"),
        ({"asked": {"frame": 3}}, "unknown key 'frame'"),
    ],
)
def test_an_invalid_table_definition_is_rejected(change: dict[str, Any], words: str) -> None:
    with pytest.raises(ConfigError, match=words):
        read_protocol("mine", {"title": "Mine", **change}, ())
    with pytest.raises(ConfigError, match="unknown column"):
        read_protocol("mine", {"title": "Mine"}, [{"columns": ["b"], "rows": []}])


def test_imported_dimensions_complete_the_totals(tmp_path: Path) -> None:
    store = write_scored_run(tmp_path / "a")
    found = table(store, str(vbench_results(tmp_path / "x_eval_results.json", STATED)))
    own = {"subject_consistency": 0.95, "temporal_flickering": 0.98, "imaging_quality": 0.62, "aesthetic_quality": 0.6}
    expected = compute_vbench_totals({**STATED, **own})
    for total in ("quality", "semantic", "total"):
        assert found.rows[0].values[total] == pytest.approx(100 * (expected[total].value or 0))
    assert "color" in found.rows[0].imported
    assert "subject_consistency" not in found.rows[0].imported


def test_imported_dimensions_are_columns_of_the_videos(tmp_path: Path) -> None:
    store = write_scored_run(tmp_path / "a")
    sources = gather([store], imports=[str(vbench_results(tmp_path / "x.json", {"color": 0.5}, "C:\\\\out\\\\"))])
    assert [metric.title for metric in sources.info.metrics][-1] == "Color (imported)"
    assert {record.scores["color"].value for record in sources.records} == {0.5}


def test_out_of_range_results_are_rejected_by_name(tmp_path: Path) -> None:
    store = write_scored_run(tmp_path / "a")
    off = vbench_results(tmp_path / "x.json", {"color": 0.5, "overall_consistency": 320.0})
    with pytest.raises(ConfigError, match="overall_consistency of ours is 320, but must be between 0 and 1"):
        gather([store], imports=[f"ours={off}"])
    save_results("", off, store.path)  # as earlier releases did
    assert any("is 320" in note for note in gather([store]).notes)


def test_saved_imports_appear_in_later_reports(tmp_path: Path) -> None:
    store = write_scored_run(tmp_path / "a")
    save_results("", vbench_results(tmp_path / "x.json", {"color": 0.5}), store.path)
    assert "color" in gather([store]).records[0].scores
    save_results("", vbench_results(tmp_path / "y.json", {"scene": 0.5}, "other"), store.path)
    assert any("Imported results are not shown" in note for note in gather([store]).notes)


def test_results_that_match_two_models_need_a_name(tmp_path: Path) -> None:
    store = write_scored_run(tmp_path / "a", rows=("ours", "theirs"))
    file = vbench_results(tmp_path / "x.json", {"color": 0.5})
    with pytest.raises(ConfigError, match="Use --import MODEL=FILE"):
        gather([store], imports=[str(file)])
    sources = gather([store], imports=[f"theirs={file}"])
    assert {record.method for record in sources.records if "color" in record.scores} == {"theirs"}
    by_folder = vbench_results(tmp_path / "y.json", {"color": 0.5}, "results/ours/")
    sources = gather([store], imports=[str(by_folder)])
    assert {record.method for record in sources.records if "color" in record.scores} == {"ours"}


@pytest.mark.parametrize("text", ["{}", "[]", "{", '{"a": 3}', '{"a": []}', '{"fox": {"b": 1}}'])
def test_a_file_without_results_is_refused(tmp_path: Path, text: str) -> None:
    (tmp_path / "x.json").write_text(text)
    with pytest.raises(ConfigError, match=r"x\.json"):
        load_result_file(tmp_path / "x.json")


def test_helios_ratings_use_the_helios_table(tmp_path: Path) -> None:
    ratings = {"aesthetic": 9, "motion_amplitude": 3, "motion_smoothness": 10, "naturalness": 7, "semantic": 8}
    drifts = {
        "drifting_aesthetic": 8,
        "drifting_motion_smoothness": 10,
        "drifting_naturalness": 10,
        "drifting_semantic": 10,
    }
    file = tmp_path / "all.json"
    file.write_text(json.dumps({"models": {"ours": {**ratings, **drifts}, "another": ratings}}))
    result = table(write_scored_run(tmp_path / "a"), str(file))
    assert result.protocol.name == "helios"
    assert "aesthetic" not in result.rows[0].imported  # measured: a mean of 0.6 earns 8, where the file says 9
    assert result.rows[0].values["total_without_throughput"] == pytest.approx(8.247 - 0.03)


@pytest.mark.parametrize(("gpu", "differs"), [("NVIDIA H100 80GB HBM3", False), ("NVIDIA L4", True)])
def test_speeds_come_from_the_times_of_the_chunks(tmp_path: Path, gpu: str, differs: bool) -> None:
    untimed = table(write_scored_run(tmp_path / "a", "helios"))
    assert "with `score --timing`): Throughput (FPS)" in "".join(untimed.deviations)
    for profile, expected in (
        ("helios", {"throughput_fps": 21.2, "throughput_score": 7}),
        ("self-forcing", {"throughput_fps": 21.2, "latency_s": 0.5}),
    ):
        store = write_scored_run(tmp_path / profile, profile)
        for stored in store.load_records()[0]:
            store.save(replace(stored, chunks=(ChunkTime(0.5, 12), ChunkTime(24 / 21.2, 12)), timed_on=gpu))
        result = table(store)
        assert {name: result.rows[0].values[name] for name in expected} == pytest.approx(expected)
        assert ("Throughput (FPS)" in "".join(result.deviations)) == differs


def test_real_result_files_are_parsed() -> None:
    folder = shared_data("lists", "results")
    for path in folder.glob("*.json"):
        if "full_info" not in path.name:
            assert any(load_result_file(path).means.values())


@pytest.mark.usefixtures("blank_figures")
def test_exported_results_can_be_imported(tmp_path: Path) -> None:
    store = write_scored_run(tmp_path / "a")
    write_report(store, options=ReportOptions(export="vbench"))
    (file,) = (store.path / "report" / "vbench").glob("*.json")
    results = load_result_file(file)
    assert results.means[""] == pytest.approx(
        {"subject_consistency": 0.95, "temporal_flickering": 0.98, "imaging_quality": 0.62, "aesthetic_quality": 0.6}
    )
    assert set(results.videos["imaging_quality"].values()) == {62.0}


def test_vbench_longs_dynamic_degree_is_read_from_the_stored_series(tmp_path: Path) -> None:
    pairs = [9.0] * 16 + [1.0] * 15  # 32 frames, 8 a second: the first of two clips moves
    series = {"top5": pairs, "frame": list(range(31)), "step": [1.0], "threshold": [6.0]}
    assert count_dynamic_clips(series, 32, 8.0) == (1, 2)
    assert count_dynamic_clips({**series, "threshold": [None]}, 32, 8.0) == (0, 0)
    store = write_scored_run(tmp_path / "a")
    run_info = store.info()
    store.open(replace(run_info, metrics=(MetricInfo("dynamic_degree", "Dynamic", "", "higher", "3"),)))
    for prompt in PROMPTS:
        score = StoredScore(1.0, {"dynamic": True}, series, "3")
        store.save(
            replace(record("ours", prompt, 0.0), num_frames=32, source="/data/x.mp4", scores={"dynamic_degree": score})
        )
    sources = gather([store])
    assert [metric.name for metric in sources.info.metrics] == ["dynamic_degree", "dynamic_degree_long"]
    assert {record.scores["dynamic_degree_long"].value for record in sources.records} == {0.5}
