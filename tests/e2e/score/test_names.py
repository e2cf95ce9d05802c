"""Model and video names are short, distinct, escaped when printed, and never treated as URLs."""

import csv
import json
import os
import shutil
import sys
from pathlib import Path

import numpy as np
import pytest

from bench.cli import main
from bench.inputs.assignment import _choose_unique_names
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store
from tests.e2e.score.scoring import get_brightness, load_model_titles, load_records, score, write


def test_a_folder_named_as_the_output_is_rejected_before_any_work(here: Path) -> None:
    with pytest.raises(SystemExit) as ended:
        main(["score", "a.mkv", "--json", "pictures", "--metrics", "brightness", "--plugin", "plugin.py", "--no-cache"])
    assert ended.value.code == 2
    assert len(list(Path("pictures").iterdir())) == 11
    assert not Path("results").exists()


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="macOS rejects file names that are not UTF-8")
def test_names_that_cannot_be_printed_are_scored_and_escaped(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    name = os.fsdecode(b"caf\xe9\n\x1b[31m.mkv")
    shutil.copy("a.mkv", name)
    content = score(name, "--details")
    assert get_brightness(content) == [10]
    assert content["videos"][0]["source"] == str(here / name)
    output = capsys.readouterr()
    assert output.out.count(r"caf\udce9\n\x1b[31m.mkv") == 1
    assert r"caf\udce9\n\x1b[31m.mkv: ok" in output.err


@pytest.mark.slow
def test_models_are_named_after_folders_never_after_files(here: Path) -> None:
    for folder in ("My Model", "other/deep", "listed"):
        Path(folder).mkdir(parents=True)
        shutil.copy("a.mkv", f"{folder}/1.mkv")
    score("My Model/1.mkv", "other/*/*.mkv", "listed/1.mkv")
    assert load_model_titles() == {"my_model": "My Model", "other": "other", "listed": "listed"}
    Path("listed/m.csv").write_text("path\n1.mkv\n../b.mkv\n")
    score("--manifest", "listed/m.csv", "--out", "results/scores")
    assert [record["source"] for record in load_records() if record["method"] == "listed"] == [
        f"{here}/listed/1.mkv",
        f"{here}/b.mkv",
    ]


@pytest.mark.slow
def test_the_command_names_the_model(here: Path) -> None:
    score("a.mkv", "b.mkv", "--method", "ours_v2", "--title", "Ours (v2)")
    assert load_model_titles() == {"ours_v2": "Ours (v2)"}
    score("a.mkv", "b.mkv", "--method", "ours_v2", "--title", "Ours (final)")
    assert load_model_titles() == {"ours_v2": "Ours (final)"}


@pytest.mark.slow
def test_name_with_line_breaks_and_control_characters_prints_on_one_line(here: Path) -> None:
    score("a.mkv", "--method", "ours", "--title", "Ours\n(24\u2029fps)")
    assert load_model_titles() == {"ours": "Ours (24 fps)"}
    write(Path("m.jsonl"), json.dumps({"path": "a.mkv", "method": "Ours\r\n\x1b[1m"}) + "\n")
    score("--manifest", "m.jsonl", "--out", "other")
    assert [record.title for record in Store("other").records()] == [r"Ours \x1b[1m"]


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_videos_without_prompts_can_be_told_apart_in_the_tables(here: Path) -> None:
    with VideoWriter(Path("c.mkv"), 8.0) as video:
        video.write(np.full((6, 32, 32, 3), 50, np.uint8))
    for relative_path, name in (("w/a/0001.mkv", "a.mkv"), ("w/b/0001.mkv", "b.mkv"), ("w/b/c/2.mkv", "c.mkv")):
        Path(relative_path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(name, relative_path)
    shutil.copy("text.mp4", "w/b/2.mp4")
    score("w/*/*.mkv", "w/b/c/2.mkv", "w/b/2.mp4", "--method", "mine", code=1)
    assert [record["prompt"]["id"] for record in load_records()] == ["a/0001", "b/0001", "b/c/2", "b/2"]
    main(["report", "--out", "results/scores"])
    with Path("results/scores/report/videos.csv").open(newline="") as file:
        videos = list(csv.DictReader(file))
    assert [row["key"] for row in videos] == [record["key"] for record in load_records()]
    assert [(row["frames"], row["fps"]) for row in videos] == [("24", "8.0"), ("12", "8.0"), ("6", "8.0"), ("", "")]


def test_names_are_only_as_long_as_needed_to_be_unique() -> None:
    assert _choose_unique_names(["x/1.mp4", "x/2.mp4"]) == {"x/1.mp4": "1", "x/2.mp4": "2"}
    assert _choose_unique_names(["x/1.mp4", "x/y/1.mp4"]) == {"x/1.mp4": "1", "x/y/1.mp4": "y/1"}
    assert _choose_unique_names(["x/1.mp4", "x/1.mkv", "x/2.mp4"]) == {
        "x/1.mp4": "1.mp4",
        "x/1.mkv": "1.mkv",
        "x/2.mp4": "2",
    }
    assert len(set(_choose_unique_names(["x/b.mp4", "x/b.avi", "x/b.mp4.mkv"]).values())) == 3


@pytest.mark.slow
@pytest.mark.parametrize("name", ["2024-05-01T10:20.mkv", "a cat: the movie.mkv", "file:b.mkv", "http:b.mkv"])
def test_a_name_is_never_a_url(here: Path, name: str) -> None:
    shutil.copy("a.mkv", name)
    assert get_brightness(score(name)) == [10]
