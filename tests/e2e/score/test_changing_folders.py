"""Folders of videos are added, renamed and overwritten during a project."""

import itertools
import os
import shlex
import shutil
import zlib
from pathlib import Path

import numpy as np
import pytest

import bench
from bench.analysis.records.sources import gather
from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.store.ffv1 import VideoWriter
from bench.store.findings.verify import verify
from bench.store.store import Store
from tests.e2e.score.scoring import get_brightness, load_model_titles, replace_stored_score, score
from tests.support.commands import call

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
    bench.report("results/scores")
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
    assert call(*shlex.split(str(refusal.value).partition("python -m bench ")[2])) == 0
    bench.compare("results/scores:base", "results/scores:ours")
    shutil.rmtree("ours")
    bench.compare("results/scores:base", "results/scores:ours")
