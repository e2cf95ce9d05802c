"""A copied experiment never gets the scores of another. The random sequences are in test_moved_projects.py."""

import json
import os
import re
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import bench
from bench._system.grouping import group_by
from bench.analysis.loader import load_results
from bench.analysis.records.replaced_samples import find_replacements
from bench.analysis.records.sources import gather
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.store import index
from bench.store.bundles import open_records
from bench.store.inspection.changed_videos import describe_changed_videos
from bench.store.inspection.verify import verify
from bench.store.records import Record, read_record, write_record
from bench.store.store import Store
from tests.e2e.score.experiments import load_levels, score_levels
from tests.support.quick_runs import QuickRuns
from tests.support.video_files import picture_frames, write_gray_videos, write_video

pytestmark = pytest.mark.usefixtures("workdir")


def branch(old, new, transfer=shutil.copytree, **options):
    """Score exp1, turn it into exp2, and regenerate videos there."""
    score_levels("exp1", write_gray_videos("exp1/ours", old), **options)
    transfer("exp1", "exp2")
    write_gray_videos("exp2/ours", new)


def list_projects(project):
    return [Path(record.source).parts[-3] for record in Store(f"{project}/results").records()]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("transfer", "unchanged"), [(shutil.move, 1), (shutil.move, 10), (shutil.copytree, 10), (shutil.copytree, None)]
)
def test_a_copy_replaces_its_model_whichever_video_is_unchanged(transfer, unchanged):
    new = [level if level == unchanged else level + 20 for level in range(1, 11)]
    branch(range(1, 11), new, transfer)
    score_levels("exp2", "exp2/ours")
    assert load_levels("exp2") == {"ours": sorted(new)}


def test_both_rows_are_kept_if_nothing_shows_a_move(capsys):
    branch([1, 2], [3, 4], shutil.move)
    score_levels("exp2", "exp2/ours")
    assert load_levels("exp2") == {"exp1": [1, 2], "exp2": [3, 4]}
    assert "Both models are kept" in capsys.readouterr().err


def test_a_record_does_not_follow_to_another_video_of_the_same_size(capsys):
    branch([1, 2], [1, 2], shutil.move)
    video = Path("exp2/ours/1.mkv")
    video.write_bytes(video.read_bytes()[::-1])
    assert list_projects("exp2") == ["exp2", "exp1"]
    load_results([Store("exp2/results")]).stored.log_warnings()
    assert f"changed since scoring: {video.resolve()}" in capsys.readouterr().err


@pytest.mark.slow
def test_videos_may_arrive_after_the_move_is_stored():
    score_levels("exp1", write_gray_videos("exp1/base", [5]))
    Path("exp1/base").rename("in transit")
    branch([1], [1], shutil.move)
    score_levels("exp2", "exp2/ours")
    Path("in transit").rename("exp2/base")
    assert list_projects("exp2") == ["exp2", "exp2"]


@pytest.mark.core
@pytest.mark.slow
def test_a_move_survives_an_interruption_between_the_records_and_run_json():
    branch([1, 2], [1, 2])
    score_levels("exp2", "exp2/ours")
    shutil.copy("exp1/results/run.json", "exp2/results")
    score_levels("exp2", write_gray_videos("exp1/ours", [3, 4]))
    assert load_levels("exp2") == {"exp1": [3, 4], "exp2": [1, 2]}


def test_a_copy_that_takes_the_path_of_its_original_keeps_its_row():
    branch([1, 2], [1, 3])
    score_levels("exp2", "exp2/ours", "exp1/ours")
    shutil.rmtree("exp1")
    Path("exp2").rename("exp1")
    for levels in ([1, 3], [4, 5]):
        score_levels("exp1", write_gray_videos("exp1/ours", levels))
        assert load_levels("exp1", all_runs=True) == {"exp1": [1, 2], "exp2": levels}


def test_the_gate_refuses_a_former_name_that_compares_videos_with_themselves():
    branch([1, 2], [3, 4])
    score_levels("exp2", "exp2/ours", "exp1/ours")
    with pytest.raises(ConfigError, match="Choose exp2/results:exp1 or exp2/results:exp2"):
        bench.compare("exp1/results:ours", "exp2/results:ours")
    note = "exp2/results:ours selects the model exp1, but also fits exp2."
    assert note in bench.compare("exp2/results:ours", "exp2/results:exp2").notes
    assert bench.compare("exp2/results:ours", "exp2/results:ours").passed
    deliberate = bench.compare("exp1/results:ours", "exp2/results:exp1")
    assert deliberate.passed
    assert "also fits" not in str(deliberate.notes)


@pytest.mark.usefixtures("without_figures")
def test_two_versions_have_the_same_rows_and_keys_in_any_order_and_in_a_bundle():
    branch([1, 2], [1, 3])
    score_levels("exp2", "exp2/ours")
    bench.report("exp1/results", "exp2/results", out="report", bundle="both.zip", compact=True)

    def load_rows(*folders):
        rows = group_by(gather(list(map(open_records, folders))).records, lambda record: record.method).values()
        return sorted(sorted((record.scores["brightness"].value, record.key) for record in row) for row in rows)

    rows = load_rows("exp1/results", "exp2/results")
    assert sorted([level for level, _ in row] for row in rows) == [[1, 2], [1, 3]]
    assert rows == load_rows("exp2/results", "exp1/results") == load_rows("exp2/results", "both.zip")


@pytest.mark.slow
def test_a_copy_with_additional_videos_is_the_same_version():
    branch([1, 2], [1, 2, 3])
    score_levels("exp2", "exp2/ours")
    assert load_levels("exp1", "exp2") == {"ours": [1, 2, 3]}


@pytest.mark.parametrize("transfer", [shutil.move, shutil.copytree])
def test_loading_reads_at_most_two_compressed_videos_per_model(transfer, monkeypatch):
    Path("exp1/ours").mkdir(parents=True)
    for seed in range(4):
        write_video(f"exp1/ours/{seed}.mp4", picture_frames(seed=seed), codec="libx264", pixels="yuv420p")
    score_levels("exp1", "exp1/ours")
    transfer("exp1", "exp2")
    hashed = []
    hash_video = index.hash_video
    monkeypatch.setattr(index, "hash_video", lambda path, length: hashed.append(path) or hash_video(path, length))
    load_levels("exp2")
    assert len(hashed) == 1
    hashed.clear()
    for video in Path("exp2/ours").iterdir():
        video.touch()  # `cp -r` renews the timestamps.
    load_levels("exp2")
    assert len(hashed) == 2


@pytest.mark.parametrize("new", [[1, 3], [3, 4]])
def test_the_scores_that_release_0_15_displaced_are_shown_again(new):
    branch([1, 2], new)
    score_levels("exp2", "exp2/ours", "exp1/ours")
    shutil.rmtree("exp1")
    for file in Path("exp2/results/cells/exp1").glob("*.json"):
        record = read_record(file)
        write_record(file, replace(record, source=str(Path("exp2/ours", Path(record.source).name).resolve())))
    score_levels("exp2", "exp2/ours", method="exp1")
    info = json.loads(Path("exp2/results/run.json").read_text())
    info["folders"]["exp1"] = info["folders"]["exp2"]
    Path("exp2/results/run.json").write_text(json.dumps(info))

    assert load_levels("exp2", all_runs=True) == {"exp1": [1, 2], "exp2": new}
    score_levels("exp2", write_gray_videos("exp2/ours", [5, 6]))
    assert load_levels("exp2") == {"exp1": [1, 2], "exp2": [5, 6]}


@pytest.mark.parametrize(("folder", "is_visible"), [("job2/ours", True), ("job2/ours", False), ("scratch", False)])
def test_a_shard_joins_a_model_that_has_no_record_yet(folder, is_visible):
    score_levels(".", write_gray_videos("job1/ours", [1, 2, 3, 4]), shard="1/2")
    Path("results/cells").rename("in progress")
    if not is_visible:
        shutil.rmtree("job1")
    score_levels(".", write_gray_videos(folder, [1, 2, 3, 4]), shard="2/2")
    shutil.copytree("in progress", "results/cells", dirs_exist_ok=True)
    assert load_levels(".") == {"ours": [1, 2, 3, 4]}


def test_a_shard_of_other_videos_is_another_model():
    score_levels(".", write_gray_videos("job1/ours", [1, 2, 3, 4]), shard="1/2")
    score_levels(".", write_gray_videos("job2/ours", [1, 2, 3, 9]), shard="2/2")
    assert load_levels(".").keys() == {"job1", "job2"}


def test_an_added_file_that_shifts_the_seeds_is_no_new_version():
    write_gray_videos("ours", [1, 2, 3])
    first, second, third = sorted(Path("ours").iterdir())
    for out, videos in (("before", [first, third]), ("after", [first, second, third])):
        bench.score(videos, "a gray wall", metrics="flickering", out=out)
    assert gather([Store("before"), Store("after")]).info.methods == ("ours",)


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
@pytest.mark.parametrize("command", ["report two/out --accept-changes", "score --metrics exposure --out two/out"])
def test_commands_say_that_the_scores_belong_to_the_old_videos(command, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    bench = QuickRuns(monkeypatch, capsys)
    Path("one/ours").mkdir(parents=True)
    for number in range(3):
        np.save(f"one/ours/{number}.npy", np.full((4, 32, 32, 3), 50 + number, np.uint8))
    bench("score one/ours --metrics flickering --out one/out")
    shutil.copytree("one", "two")
    bench("compare one/out two/out")
    np.save("two/ours/1.npy", np.full((5, 32, 32, 3), 90, np.uint8))
    assert f"1 video was replaced in this copy of the project: {tmp_path}/two/ours/1.npy" in bench(command)
    assert f"are outdated: {tmp_path}/two/ours/1.npy" in bench("compare one/out two/out", code=2)


@pytest.mark.slow
@pytest.mark.parametrize("transfer", [shutil.copytree, shutil.move, None])
def test_videos_that_another_model_has_scored_are_not_called_unscored(transfer, capsys):
    score_levels("exp1", write_gray_videos("exp1/ours", [1, 2]))
    project = transfer("exp1", "exp2") if transfer else "exp1"
    score_levels(project, write_gray_videos(f"{project}/ours", [1, 3]), method="new")
    out = f"{project}/results"
    capsys.readouterr()

    assert load_levels(project, methods="ours") == {"ours": [1, 2]}
    assert ("1 file was overwritten" in capsys.readouterr().err) == (transfer is None)
    sources = gather([Store(out)], "ours").with_changed_videos()
    assert not describe_changed_videos(sources.changed_videos)
    bench.score(out=out, metrics="flickering", executor="serial")
    verification = verify(Store(out))
    messages = [capsys.readouterr().err, *sources.changed(sources.records), *verification.damage, *verification.away]
    messages += bench.compare(f"{out}:ours", f"{out}:new", metrics="brightness").notes
    assert not re.search("replaced|changed since|`score`|score its model", " ".join(messages))

    write_gray_videos(f"{project}/ours", [1, 4])
    assert len(describe_changed_videos(gather([Store(out)], "ours").with_changed_videos().changed_videos)) == 1


@pytest.mark.parametrize("project", ["exp1", "exp2"])
@pytest.mark.parametrize("is_compressed", [False, True])
def test_load_warns_of_a_regenerated_file_of_the_same_size(project, is_compressed, capsys):
    Path("exp1/ours").mkdir(parents=True)
    if is_compressed:
        for seed in range(2):
            write_video(f"exp1/ours/{seed}.mp4", picture_frames(seed=seed), codec="libx264", pixels="yuv420p")
    else:
        for level in range(2):
            np.save(f"exp1/ours/{level}.npy", np.full((2, 16, 16, 3), level, np.uint8))
    score_levels("exp1", "exp1/ours")
    shutil.copytree("exp1", "exp2")
    capsys.readouterr()
    load_levels(project)
    assert not capsys.readouterr().err

    video = max(Path(project, "ours").resolve().iterdir())
    video.write_bytes(video.read_bytes()[:-2] + b"??")
    if not is_compressed:
        os.utime(video, (0, 0))
    load_levels(project)
    assert str(video) in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize("method", ["named", None])
def test_a_metric_is_added_to_videos_that_stayed_behind_at_first(method):
    score_levels("exp1", write_gray_videos("exp1/ours", [1, 2]), method=method)
    score_levels("exp1", write_gray_videos("exp1/base", [3]))
    Path("exp2").mkdir()
    for folder in ("exp1/results", "exp1/base"):
        shutil.move(folder, "exp2")
    score_levels("exp2", "exp2/base")
    Path("exp2/ours").mkdir()
    shutil.move("exp1/ours/1.mkv", "exp2/ours")
    scores = bench.score(out="exp2/results", metrics="flickering", executor="serial")
    assert list(scores.query("metric == 'flickering'")["status"]) == ["ok"] * 3
    # A model that is named after its folder could lose its scores if it took over another folder.
    assert list_projects("exp2") == ["exp1", "exp2" if method else "exp1", "exp2"]


@pytest.mark.slow
@pytest.mark.parametrize("subfolders", ["seed1 seed0 seed2", "a b c", "a/videos b/videos c/videos"])
def test_other_subfolders_are_more_samples_and_regenerated_ones_are_a_version(subfolders):
    shared, first, second = subfolders.split()

    def score(project, subfolder, level):
        paths = [write_gray_videos(f"{project}/ours/{shared}", [1])]
        paths.append(write_gray_videos(f"{project}/ours/{subfolder}", [level]))
        score_levels(project, *paths, prompts=["a gray wall"], method="ours")

    score("exp1", first, 2)
    score("exp2", second, 3)
    score("exp3", second, 4)
    assert load_levels("exp1", "exp2") == load_levels("exp2", "exp1") == {"ours": [1, 2, 3]}
    assert list(load_levels("exp1", "exp2", "exp3").values()) == [[1, 2, 3], [1, 4]]


@pytest.mark.parametrize(
    ("old", "new", "is_replaced"),
    [
        ("/p/a/x:0 /p/b/x:1", "/p/a/x:0 /p/c/x:1", False),
        ("/p/a/x:0 /p/b/monday:1", "/q/a/x:0 /q/b/friday:1", True),
        ("/p/a/x:0 /p/b/x:7", "/p/a/x:0 /p/c/x:7", True),
        ("/p/x:0 /p/y:7", "/q/x:0 /q/y:8", True),
        ("x:7 x:8", "/p/a/x:7 /p/c/x:9", False),
        ("x:0 y:1", "/p/x:0 /p/y:1", True),
    ],
)
def test_which_paths_and_seeds_are_one_sample(old, new, is_replaced):
    def make_records(videos, version):
        """Parse PATH:SEED. The seeds 0 and 1 are automatic, and both versions share their first video."""
        for video, sha256 in zip(videos.split(), ("shared", version), strict=True):
            path, seed = video.split(":")
            record = Record(sha256, "ours", "ours", Prompt("p", "a gray wall"), int(seed), "ok", source=path)
            yield replace(record, video_sha256=sha256, by_position=("seed",) if record.seed < 2 else ())

    first, other = list(make_records(old, "old")), list(make_records(new, "new"))
    assert bool(find_replacements(first, other)) == bool(find_replacements(other, first)) == is_replaced
