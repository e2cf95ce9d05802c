"""Tests of the rules that select the logged videos of a training step."""

import time

import pytest

from bench.errors import CorruptFileError
from bench.monitoring.step_log import NewVideo, StepLog
from bench.monitoring.writer import Writer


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
    [
        (["ac", "bd"], ["abcd"]),
        (["abcd"], ["ac", "bd"]),
        (["a", "b", "c"], ["ac", "b"]),
        (["ac", "ba"], ["ab", "c"]),
        (["ac", "bd"], ["ab", "cd"]),
    ],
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
    assert "'b', 'c'." in log.describe_imbalance()


@pytest.mark.parametrize("world_size", [0, 1, 3], ids=["earlier release", "only RANK", "launcher"])
def test_other_prompts_stay_until_the_warning_s_advice_is_followed(log, world_size):
    launch(log, "old", ["a", "b", "c"], world_size=world_size)
    launch(log, "new", ["a"])
    assert stored(log) == ["new0a", "old1b", "old2c"]
    assert "an earlier run: 'b', 'c'. Log the remaining prompts first" in log.describe_imbalance()
    launch(log, "rest", ["bc"])
    assert stored(log) == ["new0a", "rest0b", "rest0c"]
    assert not log.describe_imbalance()


@pytest.mark.parametrize("seed", [None, 0])
@pytest.mark.parametrize(("before", "after"), [(["ab"], ["cd"]), (["a", "b"], ["c", "d"])])
def test_a_restart_with_other_prompts_abandons_the_earlier_videos(log, before, after, seed):
    launch(log, "old", before, seed=lambda rank: seed)
    launch(log, "new", after, seed=lambda rank: seed)
    assert [video.prompt for video in log.videos(latest_run=True)] == ["c", "d"]
    assert "an earlier run: 'a', 'b'." in log.describe_imbalance()
    assert len(stored(log)) == 4


@pytest.mark.parametrize(("rank", "seed"), [(1, 0), (0, 1)])
def test_scripts_with_their_own_rank_or_seed_share_a_step(log, rank, seed):
    add(log, new_process("first"), "a", "rain", seed=0)
    add(log, new_process("second", rank), "b", "snow", seed)
    assert len(log.videos(latest_run=True)) == 2


@pytest.mark.parametrize(("is_in_group", "kept"), [(False, ["old1a"]), (True, [])])
def test_only_a_process_group_shows_that_the_other_ranks_have_restarted_too(log, is_in_group, kept):
    launch(log, "old", ["a", "a"])
    add(log, Writer("new", 0, time.time(), 2, is_in_group), "new", "a")
    assert stored(log) == ["new", *kept]


@pytest.mark.parametrize("before", [[], ["abc"], ["ac", "bd"]])
def test_ranks_that_run_one_after_the_other_keep_each_other_s_videos(log, before):
    launch(log, "old", before)
    for rank, prompts in enumerate(["ab", "acd"]):
        writer = Writer(f"new{rank}", rank, time.time(), 2)
        for prompt in prompts:
            add(log, writer, f"{rank}{prompt}", prompt)
    assert stored(log) == ["0a", "0b", "1a", "1c", "1d"]
    assert not log.describe_imbalance()


@pytest.mark.parametrize("shares", [["a", "b"], ["", "b"]])
def test_replacing_one_seed_of_a_sweep_keeps_the_other_seeds(log, shares):
    launch(log, "first", shares, seed=lambda rank: 0)
    launch(log, "second", shares, seed=lambda rank: 1)
    assert not log.describe_imbalance()
    expected = set(stored(log)) - {"first1b"} | {"new0b"}
    launch(log, "new", ["b"], seed=lambda rank: 0)
    assert set(stored(log)) == expected


def test_a_restart_that_shows_too_late_keeps_both_videos_and_warns(log):
    launch(log, "old", ["", "a"])
    launch(log, "new", ["a", "b"])
    assert stored(log) == ["new0a", "new1b", "old1a"]
    assert "earlier run: 'a'." in log.describe_imbalance()


def test_a_corrupt_log_is_named_and_no_video_is_deleted(log):
    launch(log, "old", ["a"])
    (log.folder / "log.json").write_text('{"format": 1, "entries": [3]}')
    with pytest.raises(CorruptFileError, match=r"log\.json"):
        launch(log, "new", ["a"])
    assert [file.read_text() for file in log.folder.glob("*.mkv")] == ["old0a"]


def test_seeds_that_count_up_from_the_rank_are_not_a_sweep(log):
    for run, shares in (("old", ["aa", "bb"]), ("new", ["aabb"])):
        writers = [Writer(f"{run}{rank}", rank, time.time(), len(shares)) for rank in range(len(shares))]
        for writer, prompts in zip(writers, shares, strict=True):
            videos = [NewVideo(log.folder / str(n), prompt, f"{writer.id}{n}") for n, prompt in enumerate(prompts)]
            for video in videos:
                video.path.write_text(video.sha256)
            log.add(videos, 42 + writer.rank, writer)
    assert stored(log) == ["new00", "new01", "new02", "new03"]
    assert not log.describe_imbalance()


@pytest.mark.parametrize("seed", [lambda rank: None, lambda rank: 0, lambda rank: rank])
def test_the_replaced_videos_of_other_ranks_are_kept_with_one_note(log, capsys, seed):
    launch(log, "old", ["a", "bc"], seed)
    launch(log, "new", ["abc"], seed)
    assert stored(log) == ["new0a", "new0b", "new0c"]
    assert sorted(file.read_text() for file in log.replaced_folder.iterdir()) == ["old1b", "old1c"]
    assert capsys.readouterr().err.count(str(log.replaced_folder)) == 1


def test_padding_with_one_seed_gets_one_note_for_all_steps(tmp_path, capsys):
    for step in ("step_1", "step_2"):
        log = StepLog(tmp_path, step)
        log.folder.mkdir(parents=True)
        launch(log, "run", ["ac", "ba"], seed=lambda rank: 0)
        assert [file.read_text() for file in log.replaced_folder.iterdir()] == ["run0a"]
    assert capsys.readouterr().err.count("note:") == 1


def test_an_identical_video_of_another_rank_is_not_kept_twice(log):
    for rank in (0, 1):
        add(log, new_process(str(rank), rank), "same", seed=0)
    assert not log.replaced_folder.exists()
