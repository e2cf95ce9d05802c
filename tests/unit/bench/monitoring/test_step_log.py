"""Tests of the rules that select the logged videos of a training step."""

import subprocess
import sys
import time
from dataclasses import replace

import pytest

from bench.errors import ConfigError
from bench.monitoring.step_log import NewVideo, StepLog
from bench.monitoring.writer import Writer, is_running, register_writer


@pytest.fixture
def log(tmp_path):
    step = StepLog(tmp_path, "step_0000001")
    step.folder.mkdir(parents=True)
    return step


def new_process(name, rank=0):
    return Writer(name, rank, time.time())


def add(log, writer, content, prompt="rain", seed=None):
    path = log.folder / "new"
    path.write_text(content)
    log.add([NewVideo(path, prompt, content)], seed, writer)


def stored(log):
    files = sorted(log.folder.glob("*.mkv"))
    assert sorted(video.path for video in log.videos()) == [str(file) for file in files]
    return sorted(file.read_text() for file in files)


def test_a_later_process_replaces_all_samples_of_the_prompt_and_no_others(log):
    first = new_process("first")
    for content, prompt in (("a", "rain"), ("b", "rain"), ("c", "snow")):
        add(log, first, content, prompt)
    resumed = new_process("resumed")
    add(log, resumed, "d")
    assert stored(log) == ["c", "d"]
    add(log, resumed, "e")
    assert stored(log) == ["c", "d", "e"]


def test_processes_that_overlapped_add_up(log):
    one = new_process("one")
    other = new_process("other")
    add(log, one, "a")
    add(log, other, "b")
    assert stored(log) == ["a", "b"]


def test_a_process_that_still_runs_keeps_its_videos(log, monkeypatch):
    add(log, new_process("one"), "a")
    monkeypatch.setattr("bench.monitoring.step_log.is_running", lambda out, name: name == "one")
    add(log, new_process("other"), "b")
    assert stored(log) == ["a", "b"]


def test_a_padded_video_is_replaced_once_both_ranks_have_resumed(log):
    for rank in (0, 1):
        add(log, new_process(f"first {rank}", rank), "old")
    assert stored(log) == ["old"]
    for rank in (0, 1):
        add(log, new_process(f"resumed {rank}", rank), "new")
    assert stored(log) == ["new"]


def test_one_process_per_seed_adds_up_and_an_equal_seed_replaces(log):
    for content, seed in (("a", 0), ("b", 1), ("c", 0)):
        add(log, new_process(content), content, seed=seed)
    assert stored(log) == ["b", "c"]


def test_the_rank_comes_from_the_environment(tmp_path, monkeypatch):
    monkeypatch.setenv("RANK", "3")
    writer = register_writer(tmp_path)
    assert writer.rank == 3
    monkeypatch.setenv("RANK", "-1")
    assert register_writer(tmp_path) == replace(writer, rank=0)
    monkeypatch.setenv("RANK", "first")
    with pytest.raises(ConfigError, match="RANK must be an integer"):
        register_writer(tmp_path)


def test_a_writer_counts_as_running_until_it_is_killed(tmp_path):
    script = (
        "import pathlib, sys; from bench.monitoring.writer import register_writer\n"
        "print(register_writer(pathlib.Path(sys.argv[1])).id, flush=True); input()"
    )
    command = [sys.executable, "-c", script, tmp_path]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        writer_id = process.stdout.readline().strip()
        assert is_running(tmp_path, writer_id)
        process.kill()
    assert not is_running(tmp_path, writer_id)


def launch(log, run, shares, seed=lambda rank: None, world_size=None):
    """Log one video per letter of each rank's share. Its content names the run, the rank and the prompt."""
    size = len(shares) if world_size is None else world_size
    writers = [Writer(f"{run}{rank}", rank, time.time(), size) for rank in range(len(shares))]
    for writer, prompts in zip(writers, shares, strict=True):
        for prompt in prompts:
            add(log, writer, f"{writer.id}{prompt}", prompt, seed(writer.rank))


@pytest.mark.parametrize("is_earlier_release", [False, True])
@pytest.mark.parametrize(
    ("before", "after"),
    [(["ac", "bd"], ["abcd"]), (["abcd"], ["ac", "bd"]), (["a", "b", "c"], ["a", "b"]), (["ac", "bd"], ["ab", "cd"])],
)
def test_training_that_divides_its_prompts_differently_replaces_the_step(log, before, after, is_earlier_release):
    launch(log, "old", before, world_size=0 if is_earlier_release else None)
    launch(log, "new", after)
    assert stored(log) == [f"new{rank}{prompt}" for rank, prompts in enumerate(after) for prompt in prompts]
    assert not log.describe_imbalance()


def test_the_seeds_of_ranks_that_no_longer_exist_are_replaced(log):
    launch(log, "old", ["a"] * 4, seed=lambda rank: rank)
    launch(log, "new", ["a"] * 2, seed=lambda rank: rank)
    assert stored(log) == ["new0a", "new1a"]


@pytest.mark.parametrize(("prompt", "seed"), [("c", 0), ("a", 1)])
def test_further_samples_from_another_number_of_ranks_are_added_with_a_warning(log, prompt, seed):
    launch(log, "old", ["a", "b"], seed=lambda rank: 0)
    launch(log, "new", [prompt], seed=lambda rank: seed)
    assert len(stored(log)) == 3
    assert "different numbers of ranks" in log.describe_imbalance()


@pytest.mark.parametrize(
    ("shares", "seed", "warns"),
    [(["ac", "ba"], None, True), (["ac", "ba"], 0, False), (["ab", "ab"], None, False), (["ab", "a"], None, False)],
)
def test_only_padding_that_shifts_the_mean_gets_a_warning(log, shares, seed, warns):
    launch(log, "run", shares, seed=lambda rank: seed)
    assert ("weigh more in the mean: 'a'." in log.describe_imbalance()) == warns


def test_an_earlier_release_may_have_logged_from_only_one_of_its_ranks(log):
    launch(log, "old", ["abc"], world_size=0)
    launch(log, "new", ["a"], world_size=8)
    assert stored(log) == ["new0a", "old0b", "old0c"]
    assert not log.describe_imbalance()
