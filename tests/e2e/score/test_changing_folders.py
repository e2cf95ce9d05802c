"""Folders of videos are added, renamed and overwritten during a project."""

import itertools
import os
import shlex
import shutil
import zlib
from operator import attrgetter
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import bench
from bench.analysis.records.sources import gather
from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.store.ffv1 import VideoWriter
from bench.store.inspection.verify import verify
from bench.store.store import Store
from tests.e2e.score.experiments import load_levels, score_levels
from tests.e2e.score.scoring import get_brightness, load_model_titles, replace_stored_score, score
from tests.support.commands import call
from tests.support.video_files import write_gray_videos

pytestmark = pytest.mark.usefixtures("here")

PROMPTS = ["A fox", "An otter", "A crane", "A whale", "A moth"]


def write_folder(folder, numbers=(0, 1)):
    Path(folder).mkdir(parents=True, exist_ok=True)
    for number in numbers:
        generator = np.random.default_rng([zlib.crc32(folder.encode()), number])
        with VideoWriter(Path(folder, f"{number}.mkv"), 8.0) as video:
            video.write(generator.integers(0, 256, (2, 16, 16, 3), np.uint8))
    return folder


def list_models():
    return set(gather([Store("results/scores")]).info.methods)


@pytest.mark.core
@pytest.mark.slow
def test_a_renamed_folder_replaces_its_model_and_keeps_its_scores():
    replace_stored_score(get_brightness(score(write_folder("ours"), write_folder("base")))[0], -1.0)
    for old, new in itertools.pairwise(["ours", "second", "third", "ours"]):
        Path(old).rename(new)
        assert get_brightness(score(new))[0] == -1.0
        assert list_models() == {new, "base"}
    score(write_folder("second"))
    assert list_models() == {"ours", "second", "base"}
    assert "all intact" in verify(Store("results/scores")).sentence()


def test_a_folder_gives_its_prompts_only_to_the_files_that_it_has_scored():
    score(write_folder("base"))
    with pytest.raises(ConfigError, match="only to the files that its folder has scored"):
        bench.score(write_folder("ours"), prompts="results/scores/run.json", out="other")


def test_the_reference_and_saved_imports_follow_a_renamed_folder():
    Path("x.json").write_text('{"color": [0.5, [{"video_path": "0.mp4", "video_results": 0.5}]]}')
    score(write_folder("ours"), write_folder("base"), "--reference", "base", "--import", "base=x.json", metrics="psnr")
    Path("base").rename("teacher")
    score("ours", "teacher", metrics="psnr")
    sources = gather([Store("results/scores")])
    assert sources.info.reference == "teacher"
    assert sources.imported.means == {"teacher": {"color": 0.5}}


@pytest.mark.slow
def test_a_copied_folder_is_named_as_a_duplicate(capsys):
    score(write_folder("ours"))
    score(shutil.copytree("ours", "copy"))
    assert "2 of the 2 stored videos of ours are identical to videos of copy" in capsys.readouterr().err
    assert list_models() == {"ours", "copy"}


@pytest.mark.slow
@pytest.mark.parametrize("commands", ["123", "1 2 3", "3 1 2", "12 3 1", "2 13", "1 12 123"])
def test_names_do_not_depend_on_the_order_of_the_commands(commands):
    folders = {step: write_folder(f"run/checkpoint-{step}/samples") for step in "123"}
    for steps in commands.split():
        score(*(folders[step] for step in steps))
    expected = {f"checkpoint_{step}": f"checkpoint-{step}" for step in "123"}
    assert load_model_titles() == expected
    assert list_models() == set(expected)


@pytest.mark.slow
def test_a_second_training_run_extends_the_names():
    for folder in ("a/1000/samples", "a/2000/samples", "b/1000/samples"):
        score(write_folder(folder))
    assert set(load_model_titles().values()) == {"a/1000", "a/2000", "b/1000"}


@pytest.mark.slow
def test_a_chosen_name_is_never_changed():
    score(write_folder("a/samples"), "--method", "samples")
    score(write_folder("b/samples"))
    assert load_model_titles()["samples"] == "samples"


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_an_overwritten_video_is_named_by_report_and_score(capsys):
    score(write_folder("ours"))
    shutil.copy("a.mkv", "ours/1.mkv")
    bench.report("results/scores", accept_changes=True)
    assert f"1 video has changed since scoring: {Path.cwd()}/ours/1.mkv" in capsys.readouterr().err
    score("ours")
    assert f"1 video has changed and is scored again: {Path.cwd()}/ours/1.mkv" in capsys.readouterr().err


@pytest.mark.usefixtures("without_downloaded_weights")
def test_a_metric_without_weights_is_not_announced_as_scored_again(capsys):
    for _ in range(2):
        score("a.mkv", metrics="brightness,mawe", code=1)
    assert "scored again" not in capsys.readouterr().err


@pytest.mark.parametrize(("first", "numbers"), [(0, [1, 2, 3, 4]), (0, [2, 3]), (0, [3]), (1, [1, 2, 3, 4])])
def test_an_incomplete_folder_counts_like_the_others(first, numbers):
    folders = [write_folder("ours", numbers), write_folder("base", range(first, first + 5))]
    videos = collect(folders, PROMPTS, "")
    assert [video.prompt for video in videos] == [PROMPTS[number - first] for number in numbers] + PROMPTS


def test_without_agreement_the_advice_offers_both_numberings():
    folders = [write_folder("ours", range(1, 5)), write_folder("zero", range(5)), write_folder("one", range(1, 6))]
    for given in (folders, folders[:1]):
        with pytest.raises(ConfigError, match=r"--names '\{n0\}' if video 0 is missing.*--manifest"):
            collect(given, PROMPTS, "")


def test_an_empty_folder_is_a_note_unless_it_is_the_only_one(capsys):
    Path("next/samples").mkdir(parents=True)
    assert len(collect([write_folder("ours"), "next"], "", "")) == 2
    assert "note: next contains no videos yet" in capsys.readouterr().err
    with pytest.raises(ConfigError, match="contains no videos"):
        collect(["next"], "", "")


@pytest.mark.slow
@pytest.mark.parametrize("is_same_size", [False, True])
def test_compare_refuses_a_new_version_that_has_changed_since_scoring(is_same_size):
    score(write_folder("base"), write_folder("ours"))
    video = Path("ours/1.mkv")
    state = video.stat()
    content = video.read_bytes()
    video.write_bytes(content.replace(b"Lavf", b"Lavg") if is_same_size else Path("a.mkv").read_bytes())
    os.utime(video, ns=(state.st_atime_ns, state.st_mtime_ns))
    bench.compare("results/scores:ours", "results/scores:base")
    with pytest.raises(ConfigError, match="1 video of ours changed since scoring") as refusal:
        bench.compare("results/scores:base", "results/scores:ours")
    accepted = bench.compare("results/scores:base", "results/scores:ours", accept_changes=True)
    assert "1 video has changed since scoring" in str(accepted.notes)
    _, replace_command, _ = refusal.value.remedies.values()
    assert call(*shlex.split(replace_command)[3:]) == 0
    bench.compare("results/scores:base", "results/scores:ours")
    shutil.rmtree("ours")
    bench.compare("results/scores:base", "results/scores:ours")


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_the_commands_that_a_refused_report_prints_keep_prompts_seeds_and_options(run_command):
    def write_arrays(level):
        for number, name in enumerate("cab"):
            np.save(f"{name}.npy", np.full((8, 32, 32, 3), level + number, np.uint8))

    def describe(folder):
        read = attrgetter("title", "prompt.text", "seed", "fps", "num_frames", "width", "seams")
        videos = {video.source: (read(video), video.scores["brightness"].settings) for video in Store(folder).records()}
        return videos, sorted(bench.load(folder).query("metric == 'brightness'")["value"])

    write_arrays(10)
    Path("list.csv").write_text(
        "path,prompt,method,seed\nc.npy,A fox,Our v2,7\na.npy,A moth,Our v2,7\nb.npy,A fox,Our v2,9\n"
    )
    options = "--fps 12 --frames 6 --size 16x16 --chunk 2 --set metrics.brightness.limit=50 --executor serial --out out"
    score("--manifest", "list.csv", *options.split())
    videos, _ = describe("out")
    write_arrays(20)

    _, error = run_command("report out --title Mine", code=2)
    new_folder, replacing, accepting = (line.partition("python -m bench ")[2] for line in error.splitlines()[1:])
    assert accepting == "report out --accept-changes --title Mine"
    run_command(accepting)
    run_command("report out", code=2)
    assert call(*shlex.split(new_folder)) == 0
    assert (describe("out"), describe("out-2")) == ((videos, [10, 11, 12]), (videos, [20, 21, 22]))
    assert call(*shlex.split(replacing)) == 0
    assert describe("out") == (videos, [20, 21, 22])
    run_command("report out")


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
@pytest.mark.parametrize("is_last_corrupt", [False, True])
def test_a_report_on_several_steps_needs_the_latest(is_last_corrupt):
    for step in (1, 2, 3):
        write_gray_videos("samples", [10 * step, 10 * step + 1])
        if step == 3 and is_last_corrupt:
            Path("samples/1.mkv").write_bytes(b"corrupt")
        score_levels("all", "samples", method=f"step{step}")
        score_levels(str(step), "samples")

    bench.report("all/results", methods="step1,step3")
    bench.report("1/results", "3/results", out="report")
    with pytest.raises(ConfigError, match=r"4 videos of step1.* step2 changed") as refusal:
        bench.report("all/results", methods="step1,step2")
    assert "--method step1" not in str(refusal.value)
    with pytest.raises(ConfigError, match="changed since scoring"):
        bench.report("1/results", "2/results", out="report")
    assert load_levels("1") == {"samples": [10, 11]}


@pytest.mark.slow
def test_a_model_with_changed_videos_is_not_ranked_outside_a_report(run_command):
    folders = [write_gray_videos(name, levels) for name, levels in {"a": [1, 2], "b": [3, 4], "c": [5, 6]}.items()]
    score_levels(".", *folders)
    write_gray_videos("c", [7, 6])
    summary = bench.load("results").summarize().query("metric == 'brightness'")
    assert dict(zip(summary["method"], summary["ranked"], strict=True)) == {"a": True, "b": True, "c": False}
    table, _ = run_command("score --out results --metrics brightness --plugin plugin.py")
    assert [line[0] for line in table.splitlines() if line[1:2] == " " and "*" in line[1:]] == ["b"]


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_judge_imports_answers_on_videos_that_have_changed(run_command):
    score_levels(".", write_gray_videos("a", [1]), write_gray_videos("b", [2]), prompts=["a gray wall"])
    first, second = (record.key for record in Store("results").records())
    Path("answers.csv").write_text(f"a,b,answer\n{first},{second},b\n")
    write_gray_videos("b", [3])
    run_command("judge answers.csv --run results")
    assert pd.read_csv("results/report/table1.csv").set_index("method")["ranked"].to_dict() == {"a": True, "b": False}
