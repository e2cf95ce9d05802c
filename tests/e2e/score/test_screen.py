"""On a terminal, the output for many videos fits on a screen. Piped output keeps every video."""

import re
import sys
from pathlib import Path

import numpy as np
import pytest
from rich.cells import cell_len

from bench.cli.run_progress import ProgressDisplay
from bench.reporting.terminal.plan_table import format_path
from bench.store.ffv1 import VideoWriter
from tests.e2e.score.scoring import PLUGIN, score
from tests.support.commands import call, read_closing_line


@pytest.fixture(autouse=True)
def videos(tmp_path, monkeypatch):
    """Two videos each of eleven models. One video is unreadable, and one is too long for the metric."""
    monkeypatch.chdir(tmp_path)
    Path("plugin.py").write_text(PLUGIN)
    for index in range(22):
        path = Path(f"clips/model{index // 2}/clip{index % 2}.mkv")
        path.parent.mkdir(parents=True, exist_ok=True)
        with VideoWriter(path, 8.0) as video:
            video.write(np.full((9 if index == 20 else 4, 16, 16, 3), index, np.uint8))
    Path("clips/model9/clip1.mkv").write_text("not a video")


def use_terminal(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("LINES", "24")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    # The plugin metric stands for a built-in one, which leaves the terminal to the progress bar.
    monkeypatch.setattr("bench.cli.run_progress.ProgressDisplay", lambda **options: ProgressDisplay())


def score_all():
    score(*(f"clips/model{index}" for index in range(11)), "--set", "metrics.brightness.limit=8", code=1)


def test_a_terminal_shows_models_and_failures_and_names_the_file(monkeypatch, capsys):
    use_terminal(monkeypatch)
    score_all()
    output, messages = capsys.readouterr()
    lines = output.splitlines()
    assert [line for line in lines if "clips/" in line] == [
        "error: clips/model9/clip1.mkv",
        "error: clips/model10/clip0.mkv (brightness)",
    ]
    assert sum(bool(re.match(r"model\d+( .*‡)?  ", line)) for line in lines) == 11
    assert any(line.startswith("model9 (1/2 videos) ‡") for line in lines)
    assert max(len(line) for line in lines if " " in line) <= 80
    assert lines[-1] == "Next: python -m bench report results/scores"
    assert ": ok, " not in messages
    assert "22/22" in messages
    assert "and 5 more models" in messages
    table = Path(output.partition("Scores of each video:")[2].split()[0]).read_text()
    assert table.count(".mkv") == 22


def test_a_pipe_gets_the_scorecard_and_names_the_file_with_every_video(capsys):
    score_all()
    output = capsys.readouterr().out
    assert "Too few prompts to name a winner" in output
    assert "Scores of each video: results/scores/scores-per-video.txt" in output
    assert Path("results/scores/scores-per-video.txt").read_text().count(".mkv") == 22


@pytest.mark.slow
def test_a_terminal_lists_videos_only_with_details(monkeypatch, capsys):
    use_terminal(monkeypatch)
    score("clips/model0")
    assert capsys.readouterr().out.count(".mkv") == 0
    score("clips/model0", "--details")
    assert capsys.readouterr().out.count(".mkv") == 2


@pytest.mark.slow
def test_the_scorecard_shows_only_the_videos_of_the_command(monkeypatch, capsys):
    use_terminal(monkeypatch)
    score("clips/model0")
    capsys.readouterr()
    score("clips/model1/clip0.mkv")
    assert capsys.readouterr().out.splitlines()[1:3] == ["Model   Brightness ↑", "model1          2.00"]


def test_the_plan_is_one_table_and_no_line_is_too_wide(monkeypatch, capsys):
    use_terminal(monkeypatch)
    Path("clips/model1").rename("clips/ours_with_a_long_context_and_a_longer_name")
    Path("p.txt").write_text("A camel crosses the dunes in the warm light of a late evening\n一只骆驼在傍晚穿过沙丘")
    folders = ["clips/model0", "clips/ours_with_a_long_context_and_a_longer_name"]
    assert call("score", *folders, "--prompts", "p.txt", "--metrics", "scuts", "--dry-run") == 0
    output, messages = capsys.readouterr()
    assert max(map(cell_len, (output + messages).splitlines())) <= 80
    header, first, _, rule = messages.splitlines()[:4]
    assert re.split("  +", header) == ["model", "videos", "prompts", "first video", "its prompt"]
    assert re.split("  +", first) == ["model0", "2", "2", "clip0.mkv", "A camel crosses the…"]
    assert rule == "paired by the number in their names, from 0"


def test_the_progress_shortens_a_path_that_is_too_wide(monkeypatch, capsys):
    use_terminal(monkeypatch)
    Path("clips/model0/clip0.mkv").rename(f"clips/model0/{'a_red_fox_' * 10}.mkv")
    score("clips/model0")
    assert re.search(r"a_red_fox\w+…\w+\.mkv: ok, ", capsys.readouterr().err)


def test_an_empty_shard_succeeds(capsys):
    score("clips/model0", "--shard", "3/4")
    last = read_closing_line(capsys.readouterr().out)
    assert (last.counts, last.whole_run) == ({"ok": 0}, {"ok": 0, "planned": 2, "pending": 2})
    assert last.shard.endswith("/4")


def test_paths_next_to_the_working_directory_are_relative(tmp_path, monkeypatch):
    monkeypatch.chdir("clips/model0")
    assert format_path(str(tmp_path / "clips/model1/clip0.mkv")) == "../model1/clip0.mkv"
    assert format_path("/a.mkv") == "/a.mkv"


@pytest.mark.parametrize(
    ("num_models", "num_prompts", "advice"), [(2, 5, ["6"]), (2, 6, []), (3, 6, ["7"]), (3, 7, []), (5, 8, ["9"])]
)
def test_the_plan_says_if_the_prompts_are_too_few_to_rank_the_folders_models(capsys, num_models, num_prompts, advice):
    for model, prompt in np.ndindex(num_models, num_prompts):
        Path(f"clips/model{model}").mkdir(exist_ok=True)
        with VideoWriter(Path(f"clips/model{model}/clip{prompt}.mkv"), 8.0) as video:
            video.write(np.full((4, 16, 16, 3), 10 * model + prompt, np.uint8))
    score("clips/model0")
    assert "too few" not in capsys.readouterr().err
    score(*(f"clips/model{model}" for model in range(1, num_models)))
    assert re.findall(r"too few to rank models. Use at least (\d+)", capsys.readouterr().err) == advice


@pytest.mark.parametrize(
    ("command", "has_table_1"),
    [
        ("score clips/model0 clips/model1 --prompts p.txt --metrics mawe,scuts,clip", False),
        ("score clips/model0 clips/model1 --prompts p.txt --profile table1", True),
        ("run --methods svd,seine --prompts 2", True),
    ],
)
def test_the_plan_mentions_table_1_only_if_the_results_get_one(run_command, command, has_table_1):
    Path("p.txt").write_text("a red fox\na gray fox\n")
    plan = " ".join(run_command(f"{command} --dry-run").err.split())
    assert "too few to rank models" in plan
    assert ("a clear winner in Table 1, and 6 to test" in plan) == has_table_1


@pytest.mark.parametrize(("longer", "is_cut"), [(21, True), (30, False)])
def test_report_frames_is_advised_only_if_the_table_is_not_cut_already(capsys, longer, is_cut):
    for model, length in enumerate((20, longer)):
        Path(f"lengths/model{model}").mkdir(parents=True)
        with VideoWriter(Path(f"lengths/model{model}/clip.mkv"), 8.0) as video:
            video.write(np.full((length, 16, 16, 3), 100 + model, np.uint8))
    score("lengths/model0", "lengths/model1", "--executor", "serial")
    output = " ".join(capsys.readouterr().out.split())
    assert ("compared on the first 2.5 s" in output) == is_cut
    assert ("--frames 20" in output) == (not is_cut)
