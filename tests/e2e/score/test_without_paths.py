"""Without paths, `score` adds metrics to the videos of a results folder, and later models get these metrics too."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

import bench
from bench.errors import ConfigError
from bench.store.store import Store
from tests.e2e.score.scoring import RAMP, RUN
from tests.support.video_files import picture_frames, write_video

pytestmark = pytest.mark.usefixtures("shared_image_features")


@pytest.fixture(autouse=True)
def videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for seed, name in enumerate(["a/0.mkv", "a/1.mkv", "b/0.mkv", "b/1.mkv"]):
        Path(name).parent.mkdir(exist_ok=True)
        write_video(Path(name), picture_frames(seed=seed), fps=24)
    Path("p.txt").write_text("a fox\nan owl")


@pytest.fixture
def score(run_command):
    def run(arguments, code=0, out="out"):
        return run_command("score", *arguments.split(), "--out", out, "--no-cache", code=code).text

    return run


@pytest.fixture
def generated():
    """Return the records of a run whose plugin is deleted."""
    Path("ramp.py").write_text(RAMP)
    bench.run(**RUN, metrics="scuts")
    Path("ramp.py").unlink()
    return Store("out").records()


def read_records(out):
    return [replace(record, cost={}) for record in Store(out).records()]


def list_scored():
    records = Store("out").records()
    return [{name for name, score in record.scores.items() if score.status == "ok"} for record in records]


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments",
    [
        "a --prompts p.txt --fps 4 --chunk 4 --title Ours",
        "a --size 32x32 --fps 16 --rate 8 --frames 4",
        "a --frames 99 --max-damaged 0",
        "a --prompts switches.txt --fps 4",
        "list.csv",
    ],
)
def test_the_records_equal_those_of_the_original_command(score, monkeypatch, arguments):
    Path("switches.txt").write_text("rain[1s#] | sun[2s]\nday[2s] | night[1s]")
    Path("list.csv").write_text("path,prompt,method,seed,fps,steps\na/0.mkv,a fox,My Model,7,6,50\n")
    added = "flickering,stagnation,degradation"
    for command in (arguments, "b"):
        score(f"{command} --metrics scuts")
        score(f"{command} --metrics scuts,{added}", out="expected")
    with monkeypatch.context() as elsewhere:
        elsewhere.chdir("b")
        bench.score(metrics=added, out="../out", cache=False)
    assert read_records("out") == read_records("expected")
    for field in ("cells", "method_infos", "prompts", "seeds", "folders", "columns", "stated_rates", "metrics"):
        assert getattr(Store("out").info(), field) == getattr(Store("expected").info(), field)
    for command in ("", arguments):
        assert "0 videos to score, 0 to score again" in score(f"{command} --metrics {added} --dry-run")


@pytest.mark.slow
def test_a_rate_that_only_the_record_has_is_kept(score):
    score("a --fps 4 --metrics flickering")
    info = json.loads(Path("out/run.json").read_text())
    del info["stated_rates"]  # as up to 0.12.0
    Path("out/run.json").write_text(json.dumps(info))
    score("--metrics stagnation")
    assert {(record.fps, record.scores["stagnation"].stated_fps) for record in read_records("out")} == {(4, 4)}


@pytest.mark.core
@pytest.mark.slow
@pytest.mark.parametrize("problem", ["is missing", "has changed"])
def test_an_unavailable_file_is_named_and_keeps_its_scores(score, problem):
    score("a --metrics scuts")
    Path("a/0.mkv").rename("kept.mkv")
    if problem == "has changed":
        shutil.copy("b/0.mkv", "a/0.mkv")
    assert f"0.mkv: the file {problem}" in score("--metrics flickering --json scores.json", code=1)
    assert list_scored() == [{"scuts"}, {"scuts", "flickering"}]
    (row,) = json.loads(Path("scores.json").read_text())["rows"]
    assert (row["videos"], row["scored"]) == (2, 1)
    Path("kept.mkv").replace("a/0.mkv")
    score("--metrics flickering")
    assert list_scored() == [{"scuts", "flickering"}] * 2


def test_unfinished_videos_are_reported(score):
    score("a --metrics scuts --shard 1/2")
    assert "Left out 1 unfinished video" in score("--metrics flickering", code=1)


@pytest.mark.slow
def test_shards_divide_the_videos(score):
    score("a --metrics scuts")
    score("--metrics flickering --shard 2/2")
    assert list_scored() == [{"scuts"}, {"scuts", "flickering"}]


@pytest.mark.core
@pytest.mark.slow
def test_a_run_needs_no_plugin_and_keeps_its_videos(score, generated, capsys):
    assert "2 to score again, by up to 2" in score("--metrics flickering --workers 2 --dry-run")
    assert f"\nramp · {generated[0].prompt.id} · seed" in score("--metrics flickering --json scores.json --details")
    assert len(json.loads(Path("scores.json").read_text())["videos"]) == 2
    records = Store("out").records()
    Path("ramp.py").write_text(RAMP)
    bench.run(**RUN, metrics="scuts,flickering")
    assert "Reused 2 of 2" in capsys.readouterr().err
    assert Store("out").records() == records


@pytest.mark.parametrize("is_deleted", [True, False])
def test_a_corrupt_generated_video_is_not_generated_again(score, generated, is_deleted):
    video = Store("out").video_path(generated[0])
    video.write_bytes(video.read_bytes()[::-1])
    if is_deleted:
        video.unlink()
    assert video.name in score("--metrics flickering", code=1)
    assert list_scored() == [{"scuts"}, {"scuts", "flickering"}]


@pytest.mark.slow
def test_reference_metrics_ask_for_a_reference(score):
    score("a b --prompts p.txt --metrics scuts")
    assert "--reference. Available: a, b" in score("--metrics psnr", code=2)
    score("--metrics psnr --reference a")
    score("--metrics ssim")
    score("a b --prompts p.txt --metrics scuts,psnr,ssim --reference a", out="expected")
    assert read_records("out") == read_records("expected")


@pytest.mark.slow
@pytest.mark.parametrize("option", ["--size 32x32", "--prompts p.txt", "--method a", "--redo all"])
def test_options_that_need_paths_are_not_ignored(score, option):
    score("a --metrics scuts")
    assert "without these options" in score(f"--metrics flickering {option}", code=2)


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_a_bundle_is_rejected(score):
    score("a --metrics scuts")
    bench.report("out", bundle="out.zip", compact=True)
    shutil.unpack_archive("out.zip", "unpacked")
    for out in ("out.zip", "unpacked"):
        assert "a bundle has no videos" in score("--metrics flickering", code=2, out=out)


@pytest.mark.slow
@pytest.mark.parametrize(("paths", "profile"), [("", ""), ("a", ""), ("", "--profile gate")])
def test_a_new_model_gets_all_metrics_of_the_folder(score, paths, profile):
    score("a --profile gate")
    score(f"{paths} --metrics mawe --flow dis --set metrics.mawe.size=64")
    score(f"b {profile}")
    first, *_, last = list_scored()
    assert first == last > {"mawe"}


@pytest.mark.slow
def test_the_report_of_a_results_folder_is_not_taken_for_a_model(score):
    score("a --metrics scuts")
    shutil.copytree("b", "out/report")
    assert "give it as --out" in score("out --metrics flickering", code=2)
    assert Store("out").info().methods == ("a",)


@pytest.mark.slow
def test_a_reference_folder_with_new_or_changed_files_is_read_again(score):
    score("--reference a --metrics scuts")
    shutil.copy("b/0.mkv", "a/2.mkv")
    score("--reference a --metrics scuts")
    assert bench.load("out")["video"].nunique() == 3
    shutil.copy("b/1.mkv", "a/0.mkv")
    score("--reference a --metrics flickering")


@pytest.mark.slow
def test_an_empty_list_of_paths_is_still_an_error(score):
    score("a --metrics scuts")
    with pytest.raises(ConfigError, match="no videos to score"):
        bench.score([], metrics="scuts", out="out")
