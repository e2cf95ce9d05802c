"""An import reproduces its file's mean or says why not, and an export that is imported again gives the same table."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import bench
from bench.analysis.loader import LoadedResults
from bench.analysis.records.imported_scores import save_imports
from bench.analysis.records.mismatches import find_other_settings
from bench.analysis.records.sources import gather
from bench.config.profile import load_profile
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions, select_frames
from bench.reporting import write_report
from bench.reporting.interchange.vbench_files import build_vbench_files
from bench.store.records import StoredScore
from bench.store.store import Store
from metrics.api import MetricInfo
from tests.support.stores import info, record
from tests.support.tables import read_notes

NAMES = ("0-0_ema", "0-0_raw", "A fox. It runs-0")

MOVING_CLIPS = {
    "sgf": "98 119 3 6 63 10 3 119 2 32 120 55 120 118 9 13 103 62 113 1 8 116 77 100 114 85 69 16 1 90 3 38",
    "rule": "120 117 8 31 76 78 8 119 0 81 120 6 119 120 62 1 120 120 120 0 0 119 106 60 120 46 120 16 17 109 33 120",
}
"""Of 120 clips per video. Source: Dwell-Jing/commit-forcing 5ed6592, vbench_long_240s_moviegen32.csv."""

FIRST_CLIP_MOVES = {"top5": [9.0] * 16 + [1.0] * 15, "frame": list(range(31)), "step": [1.0], "threshold": [6.0]}
MEASURED = {
    "dynamic_degree": StoredScore(5.0, {"dynamic": True}, FIRST_CLIP_MOVES, "3"),
    "background_consistency_long": StoredScore(0.985),
    "flickering": StoredScore(0.97),
    "imaging_quality": StoredScore(62.0),
}


def write_run(folder, scores_by_model, names=NAMES, profile="vbench-long", generated=False):
    prompts = [Prompt(f"p{number}", name) for number, name in enumerate(names)]
    run = info("run", list(scores_by_model), prompts=prompts, frames=32)
    measured = dict.fromkeys(name for scores in scores_by_model.values() for name in scores)
    metrics = tuple(MetricInfo(name, name, "", "higher", "1") for name in measured)
    store = Store(folder)
    store.open(replace(run, metrics=metrics, settings={**run.settings, "table": load_profile(profile).table}))
    for model, scores in scores_by_model.items():
        for prompt in prompts:
            source = "" if generated else f"/data/{model}/{prompt.text}.mp4"
            store.save(record(model, prompt, 0.0, 32, scores=scores, source=source))
    return store


def write_long(path, clips_by_video, dimension="dynamic_degree", layout="/x/split_clip/{0}/{0}_{1:03}.mp4"):
    """Write results as VBench-Long does. Its last list also has one entry per clip, with a shortened name."""
    clips = []
    last = []
    for name, values in clips_by_video.items():
        for number, value in enumerate(values):
            clip = layout.format(name, number)
            clips.append({"video_path": clip, "video_results": value})
            last.append({"video_path": f"{clip}/{name.split('_')[0]}.mp4", "video_results": value})
    mean = sum(clip["video_results"] for clip in clips) / len(clips)
    path.write_text(json.dumps({dimension: [mean, last] if "consistency" in dimension else [mean, clips, last]}))
    return str(path)


def report(store, *imports, **options):
    return build_full_report(LoadedResults(gather([store], imports=imports)), ReportOptions(**options))


def means(result, metric="dynamic_degree"):
    return {row.method: row.scores[metric].mean for row in result.rows}


def warnings(result):
    return " ".join(result.results.sources.import_warnings)


@pytest.fixture
def store(tmp_path):
    return write_run(tmp_path / "run", {"ours": {}})


@pytest.mark.parametrize("dimension", ["dynamic_degree", "subject_consistency"])
@pytest.mark.parametrize(
    "layout",
    [
        "/x/split_clip/{0}/{0}_{1:03}.mp4",
        "C:\\x\\split_clip\\{0}\\{0}_{1:03}.mp4",
        "split_clip/{0}-Scene-{1}/{0}-Scene-{1}_full.mp4",
        "/x/filtered_clips/filtered_videos/{0}_{1:03}.mp4",
    ],
)
def test_a_video_gets_the_mean_of_its_clips(store, tmp_path, layout, dimension):
    clips = dict(zip(NAMES, ([1, 0], [0, 0], [1, 1]), strict=True))
    sources = gather([store], imports=[write_long(tmp_path / "a.json", clips, dimension, layout)])
    assert [video.scores[dimension].value for video in sources.records] == [0.5, 0, 1]
    assert not sources.import_warnings


def test_vbenchs_scale_keeps_fractions(store, tmp_path):
    result = report(store, write_long(tmp_path / "a.json", dict.fromkeys(NAMES, (1, 0))), scale="vbench")
    assert means(result, "dynamic_degree@vbench") == {"ours": 0.5}


@pytest.mark.slow
def test_two_imported_models_are_compared(tmp_path):
    store = write_run(tmp_path / "run", {"sgf": {}, "rule": {}}, [str(number) for number in range(32)])
    files = []
    for model, counts in MOVING_CLIPS.items():
        clips = {str(number): [int(count) / 120] for number, count in enumerate(counts.split())}
        files.append(f"{model}={write_long(tmp_path / f'{model}.json', clips)}")
    result = report(store, *files)
    assert means(result)["rule"] - means(result)["sgf"] == pytest.approx(0.1057, abs=5e-5)
    assert result.comparisons["p"].iloc[0] == pytest.approx(0.021, abs=0.002)


def test_shards_are_combined_and_a_repeated_file_counts_once(store, tmp_path):
    first = write_long(tmp_path / "a.json", dict.fromkeys(NAMES[:2], (0.3,)))
    result = report(store, first, write_long(tmp_path / "b.json", {NAMES[2]: [0.9]}), first)
    assert means(result)["ours"] == pytest.approx(0.5)
    assert result.protocol.rows[0].values["dynamic_degree"] == pytest.approx(50)
    assert not warnings(result)


@pytest.mark.parametrize("values", [(0.25, 0.75), (0.75, 0.25)])
def test_the_latest_saved_import_counts(store, tmp_path, values):
    for value in values:
        save_imports([write_long(tmp_path / "a.json", dict.fromkeys(NAMES, (value,)))], store)
    result = report(store)
    assert means(result) == {"ours": values[-1]}
    assert "replaces an earlier evaluation" in warnings(result)


def test_a_saved_import_does_not_describe_a_replaced_video(store, tmp_path):
    save_imports([write_long(tmp_path / "a.json", dict.fromkeys(NAMES, (1,)))], store)
    store.save(replace(store.records()[0], video_sha256="1" * 64))
    sources = gather([store])
    assert sources.imported is None
    assert "an earlier version of 0-0_ema.mp4" in sources.import_warnings[0]


@pytest.mark.parametrize(
    ("clips", "reason"),
    [
        ({NAMES[0]: [1, 1, 1], NAMES[1]: [0]}, "is 0.75, but its videos average 0.5"),
        ({NAMES[0]: [1], "other": [0]}, "1 of its 2 videos that match no scored video by name: other"),
        ({"other": [0]}, "1 of its 1 videos"),
    ],
)
def test_another_mean_is_explained(store, tmp_path, clips, reason):
    assert reason in warnings(report(store, f"ours={write_long(tmp_path / 'a.json', clips)}"))


def test_a_namesake_in_another_folder_does_not_overwrite_a_score(store, tmp_path):
    items = [{"video_path": f"{model}/{NAMES[0]}.mp4", "video_results": model == "ours"} for model in ("ours", "b")]
    (tmp_path / "a.json").write_text(json.dumps({"color": [0.5, items]}), encoding="utf-16")
    assert means(report(store, str(tmp_path / "a.json")), "color") == {"ours": 1}


def test_measured_scores_are_kept_and_fractions_stay_out_of_the_flow_column(tmp_path):
    store = write_run(tmp_path / "run", {"ours": MEASURED, "theirs": {}})
    file = write_long(tmp_path / "a.json", dict.fromkeys(NAMES, (0.25,)))
    result = report(store, f"ours={file}", f"theirs={file}")
    assert means(result, "dynamic_degree_long") == {"ours": 0.5, "theirs": 0.25}
    assert means(result) == {"ours": 5.0, "theirs": None}
    assert "measured here are kept" in warnings(result)


def test_a_named_model_gets_its_own_ratings(store, tmp_path):
    file = tmp_path / "all.json"
    file.write_text(json.dumps({"models": {"ours": {"semantic": 8}, "b": {"semantic": 2}}}))
    assert gather([store], imports=[f"ours={file}"]).imported.means == {"ours": {"semantic": 8}}
    file.write_text(file.read_text().replace("ours", "a"))
    with pytest.raises(ConfigError, match="those in the file: a, b"):
        gather([store], imports=[f"ours={file}"])


@pytest.mark.slow
@pytest.mark.parametrize("generated", [False, True])
@pytest.mark.parametrize(("profile", "dynamic"), [("vbench-long", 0.5), ("longlive-30s", 0.5), ("vbench", 1.0)])
def test_an_export_that_is_imported_gives_the_same_table(tmp_path, profile, dynamic, generated):
    store = write_run(tmp_path / "run", {"ours": MEASURED}, profile=profile, generated=generated)
    original = report(store)
    (text,) = build_vbench_files(original).values()
    assert json.loads(text)["dynamic_degree"][0] == dynamic
    file = tmp_path / "a.json"
    file.write_text(text)
    assert report(store, str(file)).columns == original.columns

    imported = report(write_run(tmp_path / "bare", {"ours": {}}, profile=profile, generated=generated), str(file))
    assert imported.protocol.rows[0].values == pytest.approx(original.protocol.rows[0].values)
    assert not warnings(imported)
    (again,) = build_vbench_files(imported).values()
    assert json.loads(again.replace("/bare/", "/run/")) == json.loads(text)


def test_imported_scores_survive_the_cut_to_a_common_duration(tmp_path):
    store = write_run(tmp_path / "run", {"a": {}, "b": {}})
    for video in store.records():
        store.save(replace(video, num_frames=477 if video.method == "a" else 480))
    file = write_long(tmp_path / "a.json", dict.fromkeys(NAMES, (1, 0)))
    sources = gather([store], imports=[f"a={file}", f"b={file}"])
    common = LoadedResults(sources).common.sources
    assert {video.scores["dynamic_degree"].value for video in common.records} == {0.5}


@pytest.mark.parametrize("options", [ReportOptions(frames=32), ReportOptions(seconds=4)])
def test_a_shortened_model_loses_its_imported_scores(tmp_path, capsys, options):
    store = write_run(tmp_path / "run", {"a": {}, "b": {}})
    for index, video in enumerate(store.records()):
        store.save(replace(video, fps=8.0, num_frames=32 if index else 64))
    file = write_long(tmp_path / "a.json", dict.fromkeys(NAMES, (0.5,)), "aesthetic_quality")
    other = write_long(tmp_path / "b.json", dict.fromkeys(NAMES, (0.25,)), "aesthetic_quality")
    result = build_full_report(
        select_frames(LoadedResults(gather([store], imports=[f"a={other}", f"b={file}"])), options), options
    )
    assert means(result, "aesthetic_quality") == {"a": None, "b": 0.5}
    assert sum("aesthetic_quality" in row.values for row in result.protocol.rows) == 1
    assert "are not shown" in capsys.readouterr().err
    assert "score the videos again" not in " ".join(read_notes(result))


def score_with_import(run_command, length, options="--frames 8"):
    """Score a video at 8 fps with an import, and return the command."""
    Path("ours").mkdir()
    np.save("ours/fox.npy", np.zeros((length, 32, 32, 3), np.uint8))
    write_long(Path("a.json"), {"fox": [0.5]}, "color")
    command = f"score ours --fps 8 {options} --metrics scuts --import a.json --executor serial --out out"
    run_command(command)
    return command


def load_imported_value():
    (value,) = bench.load("out").query("metric == 'color'")["value"]
    return None if np.isnan(value) else value


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize(
    ("length", "options", "value"),
    [
        (8, "--frames 8", 0.5),
        (9, "--frames 8", None),
        (8, "--frames 4 --rate 4", 0.5),
        (9, "--frames 4 --rate 4", None),
    ],
)
def test_the_length_at_the_time_of_scoring_decides_on_an_import(run_command, capsys, length, options, value):
    score_with_import(run_command, length, options)
    assert load_imported_value() == value
    for other_length in (24, 2):
        np.save("ours/fox.npy", np.zeros((other_length, 32, 32, 3), np.uint8))
        assert load_imported_value() == value
    Path("ours").rename("moved")
    assert load_imported_value() == value
    assert "may cover more frames" not in capsys.readouterr().err


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize(("length", "value"), [(8, 0.5), (9, None)])
def test_an_import_of_an_earlier_release_has_a_warning_until_score_is_repeated(run_command, capsys, length, value):
    command = score_with_import(run_command, length)
    (scored,) = Store("out").records()
    Store("out").save(replace(scored, has_unscored_frames=None))
    assert load_imported_value() == 0.5
    assert "may cover more frames" in capsys.readouterr().err
    assert "may cover more frames" in gather([Store("out")]).import_warnings[0]

    run_command(command)
    assert list(Store("out").records()) == [scored]
    assert load_imported_value() == value
    assert "may cover more frames" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("profile", "dimension", "caveat"),
    [
        ("vbench-long", "background_consistency", "DreamSim"),
        ("vbench", "temporal_flickering", "static videos"),
        ("vbench", "temporal_flickering", "mean over all videos"),
    ],
)
def test_only_measured_scores_have_the_caveats_of_our_metrics(tmp_path, profile, dimension, caveat):
    store = write_run(tmp_path / "run", {"ours": MEASURED, "theirs": {}}, profile=profile)
    file = write_long(tmp_path / "a.json", dict.fromkeys(NAMES, (0.9,)), dimension)
    (deviation,) = (text for text in report(store, f"theirs={file}").protocol.deviations if caveat in text)
    assert deviation.lower().startswith("ours: ")


@pytest.mark.usefixtures("without_figures")
def test_an_imported_column_is_not_defined_as_our_metric(store, tmp_path):
    file = write_long(tmp_path / "a.json", dict.fromkeys(NAMES, (0.9,)), "background_consistency")
    page = write_report(store, options=ReportOptions(imports=[file])).read_text(encoding="utf-8")
    assert "results; not measured here.</dd>" in page


def list_videos(*values):
    return [{"video_path": f"{name}.mp4", "video_results": value} for name, value in zip(NAMES, values, strict=True)]


HALF = [0.5, list_videos(0, 0.5, 1)]
CAMERA_MOTION = [0.5, {"pan_left": 0.5}, list_videos(0, 0.5, 1)]


def write_json(path, content):
    path.write_text(json.dumps(content))
    return str(path)


def get_labels(result):
    return {score.settings["imported"] for video in result.results.records for score in video.scores.values()}


@pytest.mark.parametrize(
    ("content", "suite"),
    [
        ({"i2v_subject": HALF, "subject_consistency": HALF}, "VBench-I2V"),
        ({"camera_motion": CAMERA_MOTION, "dynamic_degree": HALF}, "VBench-I2V"),
        ({"Camera_Motion": HALF, "Human_Identity": [0.5, list_videos(0, -1, 1)]}, "VBench-2.0"),
        ({"gender_bias": HALF}, "an unknown suite"),
    ],
)
def test_other_suites_keep_their_name_and_enter_no_protocol(tmp_path, capsys, content, suite):
    file = write_json(tmp_path / "a.json", content)
    store = write_run(tmp_path / "run", {"ours": {}}, profile="mini")
    save_imports([file], store)
    result = report(store)
    assert get_labels(result) == {suite}
    assert [means(result, name.lower()) for name in content] == [{"ours": 0.5}] * len(content)
    assert all(f"imported from {suite};" in column.definition for column in result.info.metrics)
    assert result.protocol is None
    assert not warnings(result)
    assert build_vbench_files(result) == {}
    assert f"imported from {suite}" in capsys.readouterr().err

    chosen = report(write_run(tmp_path / "chosen", {"ours": {}}, profile="vbench"), file).protocol
    assert chosen.rows[0].values == {}
    assert "as short as" not in "".join(chosen.deviations)


@pytest.mark.parametrize(
    ("first", "second", "values"),
    [
        ({"i2v_subject": HALF}, {"subject_consistency": HALF}, None),
        ({"Human_Identity": HALF}, {"subject_consistency": HALF}, {"subject_consistency": 50}),
        ({"color": HALF}, {"i2v_subject": HALF, "subject_consistency": HALF}, {"color": 50}),
    ],
)
def test_several_files_share_a_protocol_only_with_text_to_video_results(tmp_path, first, second, values):
    store = write_run(tmp_path / "run", {"ours": {}}, profile="mini")
    table = report(store, write_json(tmp_path / "a.json", first), write_json(tmp_path / "b.json", second)).protocol
    assert (table and table.rows[0].values) == values


@pytest.mark.parametrize(
    ("names", "label", "suite"),
    [
        (["camera_motion", "flickering"], "VBench-Long", "VBench-I2V"),
        (["human_identity", "camera_motion"], "VBench", "an unknown suite"),
        (["color", "flickering", "subject_consistency_long"], "VBench-Long", "VBench-Long"),
    ],
)
def test_the_labels_in_an_earlier_bundle_are_corrected(tmp_path, names, label, suite):
    scores = dict.fromkeys(names, StoredScore(0.5, settings={"imported": label}))
    assert get_labels(report(write_run(tmp_path / "bundle", {"ours": scores}))) == {suite}


def test_a_model_stays_comparable_if_only_its_file_proves_the_suite(tmp_path):
    scores = {
        model: {"subject_consistency": StoredScore(0.5, settings={"imported": suite})}
        for model, suite in (("one_file", "VBench-I2V"), ("two_files", "VBench"))
    }
    records = report(write_run(tmp_path / "run", scores)).results.records
    assert not find_other_settings(records, "subject_consistency")


def test_exported_names_match_the_samples_that_export_gave_them(tmp_path):
    def add_sample(store, method, seed, **fields):
        video = record(method, Prompt("p0", "A fox: B/W"), 0.0, 32, scores={})
        video = replace(video, key=f"{seed:0{len(video.key)}}", seed=seed, video_sha256=f"{method}{seed}", **fields)
        run = store.info_or_none()
        store.open(replace(run, seeds=(*run.seeds, seed), cells=(*run.cells, video.cell_name)))
        store.save(video)

    def find_scores(stores, *imports):
        records = gather(stores, imports=imports).records
        return {(own.method, own.seed): own.scores["color"].value for own in records if "color" in own.scores}

    store, other = (write_run(tmp_path / name, {"oak": {}, "elm": {}}, ["A fox: B/W"], generated=True) for name in "ab")
    add_sample(store, "oak", 3, status="failed")
    add_sample(store, "oak", 7)
    add_sample(other, "oak", 1)
    videos = [{"video_path": f"v/oak/A fox B W-{index}.mp4", "video_results": index / 2} for index in (0, 2)]
    file = tmp_path / "eval_results.json"
    file.write_text(json.dumps({"color": [0.5, videos]}))
    expected = {("oak", 0): 0.0, ("oak", 7): 1.0}
    assert find_scores([store], f"oak={file}") == find_scores([store], str(file)) == expected
    assert find_scores([store, other], f"oak={file}") == expected
    with pytest.raises(ConfigError):
        find_scores([store], f"oak={file}", f"elm={file}")

    save_imports([str(file)], store)
    assert find_scores([store]) == expected
    add_sample(store, "oak", 1)
    add_sample(store, "oak", 2)
    assert find_scores([store]) == expected, "an imported video keeps its name"
    shutil.rmtree(store.path / "exports")
    assert find_scores([store]) == {}, "without that record, the index 2 belongs to another video"
