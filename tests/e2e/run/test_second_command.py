"""A second command in a results folder never hides the work of the first in silence."""

from __future__ import annotations

import json
import re
import shlex
import zipfile
from pathlib import Path

import pandas as pd
import pytest

from bench import compare, load
from tests.support.commands import call
from tests.support.stores import write_flat_video

pytestmark = pytest.mark.usefixtures("workdir")


FIRST_RUN = "--methods truth --prompts 2 --frames 16 --metrics exposure --set video.height=16 --set video.width=16"


def run(options: str = "", out: str = "out") -> None:
    """Run `FIRST_RUN` with further options, which take precedence."""
    assert call("run", *shlex.split(f"{FIRST_RUN} {options}"), "--executor", "serial", "--quiet", "--out", out) == 0


def count_videos(*folders: str, **options: object) -> dict[str, int]:
    return load(*folders, **options).drop_duplicates("video").groupby("title").size().to_dict()


def find_command(text: str) -> list[str]:
    return shlex.split(re.search("To include them: `python -m bench (.*?)`", text)[1])


@pytest.mark.slow
def test_the_settings_of_several_earlier_commands_are_named_in_one_list(capsys):
    pan = "--prompts 1 --methods pan --set first_chunk.num_inference_steps=1"
    run(f"{pan} --set methods.pan.chunk=4 --set methods.pan.speed=0.5")
    run(f"{pan} --set methods.pan.chunk=4")
    capsys.readouterr()
    run(pan)
    assert "with other settings (chunk, speed)." in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "finding", "rows"),
    [
        ("--seeds 1", "2 stored videos of Rendered truth, with other seeds", {"": 4}),
        ("--prompts 1", "1 stored video of Rendered truth, with other prompts", {"": 2}),
        ("--frames 12", "another length (16 frames)", {" (12 frames)": 2, " (16 frames)": 2}),
        ("--set video.height=24 --set video.width=24", "another resolution (16x16)", {" (24x24)": 2, " (16x16)": 2}),
        ("--set video.fps=5", "another frame rate (10 fps)", {" (5 fps)": 2, " (10 fps)": 2}),
        ("--set methods.truth.chunk=4", "other settings (chunk)", {" (chunk=4)": 2, " (chunk=8)": 2}),
        ("--set methods.truth.chunk=4 --seeds 1", "other settings (chunk)", {" (chunk=4)": 2, " (chunk=8)": 2}),
        ("--seeds 1 --shard 1/2", "2 stored videos", {"": 3}),
    ],
)
def test_hidden_videos_are_counted_and_can_be_included_without_mixing_settings(options, finding, rows, capsys):
    run()
    assert "Not shown" not in capsys.readouterr().err
    run(options)
    messages = capsys.readouterr().err
    assert finding in messages
    assert find_command(messages) == ["report", "out", "--all-runs"]
    assert count_videos("out", all_runs=True) == {f"Rendered truth{label}": count for label, count in rows.items()}


@pytest.mark.slow
@pytest.mark.parametrize("options", ["", "--prompts 3", "--seeds 0,1", "--redo all", "--metrics scuts"])
def test_a_command_that_hides_nothing_gets_no_note(options, capsys):
    run()
    run(options)
    load("out")
    assert not re.search("Not shown|leaves out", capsys.readouterr().err)


@pytest.mark.slow
def test_videos_of_edited_code_are_replaced_and_never_share_a_row_with_the_new_ones(capsys):
    code = "from baselines.truth import Truth\nfrom generators.api import method\n"
    code += "@method(name='ours', title='Ours', paper='', licence='', continues_start=False, reads_start=False)\n"
    code += "class Ours(Truth): pass\n"
    Path("ours.py").write_text(code)
    run("--plugin ours.py --methods ours")
    Path("ours.py").write_text(f"{code}# edited\n")
    run("--plugin ours.py --methods ours --prompts 1")
    assert "Not shown: 1 stored video of Ours" in capsys.readouterr().err
    assert count_videos("out", all_runs=True) == {"Ours": 1, "Ours (earlier run)": 1}


@pytest.mark.slow
def test_videos_of_a_release_without_a_history_join_their_row():
    run()
    info = json.loads(Path("out/run.json").read_text())
    del info["history"]
    Path("out/run.json").write_text(json.dumps(info))
    run("--seeds 1")
    assert count_videos("out", all_runs=True) == {"Rendered truth": 4}


def test_another_metric_adds_a_column_as_long_as_the_videos_have_the_earlier_ones():
    run()
    run("--metrics scuts")
    assert load("out").metric.unique().tolist() == ["exposure", "scuts"]
    run("--metrics scuts --seeds 1")
    assert load("out").metric.unique().tolist() == ["scuts"]
    assert set(load("out", all_runs=True).metric) == {"exposure", "scuts"}


@pytest.mark.slow
def test_a_model_that_is_named_is_shown_although_it_has_another_length():
    run()
    run("--methods still --frames 18 --set first_chunk.num_inference_steps=1 --prompts 1")
    assert count_videos("out") == {"Still": 1}
    assert count_videos("out", methods="truth") == {"Rendered truth": 2}


@pytest.mark.slow
def test_a_video_that_another_folder_shows_is_not_hidden(capsys):
    run(out="first")
    run()
    run("--seeds 1")
    capsys.readouterr()
    load("out", "first")
    assert "leaves out" not in capsys.readouterr().err


@pytest.mark.slow
def test_compare_gives_a_command_that_pairs_the_hidden_videos(capsys):
    for out in ("old", "new"):
        run(out=out)
        run("--seeds 1", out)
    capsys.readouterr()
    assert call("compare", "old", "new") == 0
    output = capsys.readouterr().out
    assert "Not shown: 4 stored videos" in output
    assert call(*find_command(output), "--json", "result.json") == 0
    assert json.loads(Path("result.json").read_text())["pairs"] == compare("old", "new", all_runs=True).pairs == 4


def test_external_videos_are_hidden_unless_they_were_scored_again_or_deleted():
    for number in range(3):
        write_flat_video(Path(f"{number}.mkv"), 100 + number, count=4)
    options = ["--method", "ours", "--metrics", "exposure", "--out", "out"]
    assert call("score", "0.mkv", "1.mkv", "2.mkv", *options) == 0
    Path("2.mkv").unlink()
    assert call("score", "0.mkv", "--frames", "3", *options) == 0
    assert sorted(Path(path).name for path in load("out", all_runs=True).video) == ["0.mkv", "1.mkv"]


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_the_report_and_its_page_give_a_command_that_includes_every_video(capsys):
    run()
    run("--frames 12 --seeds 1")
    capsys.readouterr()
    assert call("report", "out") == 0
    assert "python -m bench report out --all-runs" in Path("out/report/index.html").read_text(encoding="utf-8")
    assert call(*find_command(capsys.readouterr().err), "--bundle", "all.zip") == 0
    assert len(pd.read_csv("out/report/videos.csv")) == 4
    assert "Not shown" not in Path("out/report/index.html").read_text(encoding="utf-8")
    assert count_videos("all.zip") == {"Rendered truth (12 frames)": 2, "Rendered truth (16 frames)": 2}


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_a_bundle_counts_the_hidden_videos_without_the_path_of_their_folder(capsys):
    run(out="ada_lovelace/out")
    run("--prompts 1", out="ada_lovelace/out")
    capsys.readouterr()
    assert call("report", "ada_lovelace/out", "--bundle", "shared.zip") == 0
    assert find_command(capsys.readouterr().err) == ["report", str(Path("ada_lovelace/out")), "--all-runs"]
    with zipfile.ZipFile("shared.zip") as bundle:
        assert b"Not shown: 1 stored video" in bundle.read("report/index.html")
        assert not [name for name in bundle.namelist() if b"lovelace" in bundle.read(name)]
