"""A second command in a results folder adds to the table. Only a sweep hides videos, and it says so."""

import json
import re
import shlex
import zipfile
from pathlib import Path
from unittest.mock import patch

import pandas as pd
import pytest

from bench import compare, load
from bench.execution.phases import Phases
from tests.support.commands import call

pytestmark = pytest.mark.usefixtures("workdir")


FIRST_RUN = {"--methods": "truth", "--prompts": "2", "--frames": "16", "--metrics": "exposure"}
SMALL = ["--set", "video.height=16", "--set", "video.width=16"]


def run(options: str = "", out: str = "out", code: int = 0) -> None:
    """Run `FIRST_RUN` with further options, which take precedence."""
    words = shlex.split(options)
    first = [word for option, value in FIRST_RUN.items() if option not in words for word in (option, value)]
    assert call("run", *first, *SMALL, *words, "--executor", "serial", "--quiet", "--out", out) == code


def run_as_earlier_release(options: str, out: str = "out") -> None:
    """Let a command take the place of the table, as up to 0.24.0."""
    with (
        patch("bench.planning.prepare.check_run"),
        patch("bench.execution.run.list_kept_records", return_value=[]),
    ):
        run(options, out)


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


@pytest.mark.core
@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "count"),
    [
        ("--prompts 1", 2),
        ("--prompts 1 --redo all", 2),
        ("--prompts 3", 3),
        ("--prompts 'a green square spinning on sand'", 3),
        ("--seeds 1", 4),
        ("--seeds 1 --shard 1/2", 3),
        ("--prompts 1 --methods other --set methods.other.class=truth", 2),
    ],
)
def test_a_second_command_keeps_the_videos_of_the_first(options, count, capsys):
    run()
    before = load("out")[["video", "prompt_id", "value"]]
    run(options)
    after = load("out", methods="truth")
    assert len(after.merge(before)) == len(before)
    assert after.video.nunique() == count
    assert after.prompt_id.nunique() == after.prompt.nunique()
    assert "Not shown" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        ("--frames 12", "with 16 frames, but this command asks for 12 frames"),
        pytest.param("--frames 20 --redo all", "keeps its length", marks=pytest.mark.slow),
        pytest.param("--set video.fps=5", "keeps its frame rate", marks=pytest.mark.slow),
        pytest.param("--set methods.truth.chunk=4 --prompts 1", "other settings or code", marks=pytest.mark.slow),
        pytest.param("--set methods.truth.chunk=4 --seeds 1", "other settings or code", marks=pytest.mark.slow),
    ],
)
def test_a_trial_that_would_replace_the_table_is_refused_with_a_command_that_works(options, cause, capsys):
    run()
    before = Path("out/run.json").read_bytes()
    capsys.readouterr()
    run(options, code=2)
    message = capsys.readouterr().err
    assert cause in message
    assert Path("out/run.json").read_bytes() == before
    assert call(*shlex.split(re.search("python -m bench (.*)", message)[1])) == 0
    assert count_videos("out-2")


@pytest.mark.slow
@pytest.mark.parametrize(("options", "count"), [("--prompts 1", 2), ("--seeds 1", 4)])
def test_the_printed_command_replaces_the_whole_row_after_a_change(options, count, capsys):
    run()
    earlier = set(load("out").video)
    run(f"--set methods.truth.chunk=4 {options}", code=2)
    assert call(*shlex.split(re.search("To replace them: python -m bench (.*)", capsys.readouterr().err)[1])) == 0
    videos = set(load("out").video)
    assert len(videos - earlier) == len(videos) == count


@pytest.mark.slow
def test_the_printed_command_omits_the_settings_that_its_options_replace(capsys):
    run()
    Path("one.txt").write_text("a red circle bouncing up and down on grass")
    Path("short.txt").write_text("a red circle")
    samples = "--prompts 1 --score-prompt short.txt --set run.prompts=one.txt --set run.seeds=[1]"
    run(f"--set methods.truth.chunk=4 {samples}", code=2)
    command = re.search("To replace them: python -m bench (.*)", capsys.readouterr().err)[1]
    assert call(*shlex.split(command)) == 0
    assert load("out").video.nunique() == 4


@pytest.mark.slow
def test_the_prompts_of_a_folder_take_scoring_prompts():
    run()
    Path("short.txt").write_text("a first text\na second text")
    run("--prompts out/run.json --score-prompt short.txt")
    assert list(load("out").score_prompt) == ["a first text", "a second text"]


@pytest.mark.slow
def test_a_command_that_begins_before_the_first_has_a_video_hides_nothing(monkeypatch):
    def run_after_another_command(phases, *arguments):
        monkeypatch.setattr(Phases, "run", original)
        run("--seeds 1")
        return original(phases, *arguments)

    original = Phases.run
    monkeypatch.setattr(Phases, "run", run_after_another_command)
    run()
    assert sorted(load("out").seed) == [0, 0, 1, 1]


@pytest.mark.slow
def test_a_sweep_counts_the_hidden_videos_and_gives_each_value_a_row(capsys):
    run()
    run("--set methods.truth.chunk=4")
    messages = capsys.readouterr().err
    assert "2 stored videos of Rendered truth, with other settings (chunk)" in messages
    assert find_command(messages) == ["report", "out", "--all-runs"]
    assert count_videos("out", all_runs=True) == {"Rendered truth (chunk=4)": 2, "Rendered truth (chunk=8)": 2}


@pytest.mark.slow
def test_a_folder_with_several_lengths_returns_only_to_the_larger_table():
    run()
    run_as_earlier_release("--prompts 1 --frames 12")
    assert count_videos("out", all_runs=True) == {"Rendered truth (12 frames)": 1, "Rendered truth (16 frames)": 2}
    run()
    run("--prompts 1 --frames 12", code=2)
    assert load("out").frames.tolist() == [16, 16]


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
    run("--plugin ours.py --methods ours --prompts 1", code=2)
    run_as_earlier_release("--plugin ours.py --methods ours --prompts 1")
    assert "Not shown: 1 stored video of Ours" in capsys.readouterr().err
    assert count_videos("out", all_runs=True) == {"Ours": 1, "Ours (earlier run)": 1}


@pytest.mark.slow
def test_videos_of_a_release_without_a_history_join_their_row():
    run()
    info = json.loads(Path("out/run.json").read_text())
    del info["history"]
    Path("out/run.json").write_text(json.dumps(info))
    run("--seeds 1")
    assert count_videos("out") == {"Rendered truth": 4}


def test_another_metric_adds_a_column_and_a_redo_keeps_the_others():
    run()
    run("--metrics scuts --redo all")
    assert load("out").groupby("metric").value.count().to_dict() == {"exposure": 2, "scuts": 2}


@pytest.mark.slow
def test_a_model_that_is_named_is_shown_although_it_has_another_length():
    run()
    run_as_earlier_release("--methods still --frames 18 --set first_chunk.num_inference_steps=1 --prompts 1")
    assert count_videos("out") == {"Still": 1}
    assert count_videos("out", methods="truth") == {"Rendered truth": 2}


@pytest.mark.slow
def test_a_video_that_another_folder_shows_is_not_hidden(capsys):
    run(out="first")
    run()
    run_as_earlier_release("--seeds 1")
    capsys.readouterr()
    load("out", "first")
    assert "leaves out" not in capsys.readouterr().err


@pytest.mark.slow
def test_compare_gives_a_command_that_pairs_the_hidden_videos(capsys):
    for out in ("old", "new"):
        run(out=out)
        run_as_earlier_release("--seeds 1", out)
    capsys.readouterr()
    assert call("compare", "old", "new") == 0
    output = capsys.readouterr().out
    assert "Not shown: 4 stored videos" in output
    assert call(*find_command(output), "--json", "result.json") == 0
    assert json.loads(Path("result.json").read_text())["pairs"] == compare("old", "new", all_runs=True).pairs == 4


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_the_report_and_its_page_give_a_command_that_includes_every_video(capsys):
    run()
    run_as_earlier_release("--frames 12 --seeds 1")
    capsys.readouterr()
    assert call("report", "out") == 0
    assert "python -m bench report out --all-runs" in Path("out/report/index.html").read_text(encoding="utf-8")
    assert call(*find_command(capsys.readouterr().err), "--bundle", "all.zip") == 0
    assert len(pd.read_csv("out/report/videos.csv")) == 4
    assert "Not shown" not in Path("out/report/index.html").read_text(encoding="utf-8")
    assert count_videos("all.zip") == {"Rendered truth (12 frames)": 2, "Rendered truth (16 frames)": 2}


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_a_bundle_counts_the_hidden_videos_without_the_path_of_their_folder(capsys):
    run(out="ada_lovelace/out")
    run("--set methods.truth.chunk=4", out="ada_lovelace/out")
    capsys.readouterr()
    assert call("report", "ada_lovelace/out", "--bundle", "shared.zip") == 0
    assert find_command(capsys.readouterr().err) == ["report", str(Path("ada_lovelace/out")), "--all-runs"]
    with zipfile.ZipFile("shared.zip") as bundle:
        assert b"Not shown: 2 stored videos" in bundle.read("report/index.html")
        assert not [name for name in bundle.namelist() if b"lovelace" in bundle.read(name)]
