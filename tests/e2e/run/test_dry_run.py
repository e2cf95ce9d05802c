"""`run --dry-run`, and the checks before a run stores anything."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from msgspec.structs import asdict

from bench.errors import ConfigError
from bench.planning.grid import empty_record, run_info
from bench.planning.hardware import Machine
from bench.planning.prepare import prepare_run
from bench.planning.run_options import RunOptions
from bench.store.records import write_record
from bench.store.run_info import merge_run_info
from bench.store.store import Store
from tests.support.fake_gpus import report_gpus


@pytest.mark.parametrize("prompts", ["²", "--3", "00"])
def test_invalid_number_of_prompts_is_rejected(run_grid, prompts: str) -> None:
    assert run_grid(prompts=prompts, code=ConfigError.exit_code).err.count("\n") == 1


@pytest.mark.slow
def test_dry_run_shows_pending_work_and_changes_nothing(run_grid) -> None:
    before = sorted(Path().rglob("*"))
    output = run_grid("--dry-run").out
    assert "6 videos to generate, 0 to score again, by this process" in output
    assert "no timings yet for: pan, still" in output
    assert sorted(Path().rglob("*")) == before
    run_grid("--methods", "still")
    corrupt = next(iter(Path("out").glob("cells/still/*.json")))
    corrupt.write_text("{")
    before = {path: path.stat().st_mtime_ns for path in Path().rglob("*")}
    output = run_grid("--dry-run", "--executor", "processes", "--workers", "2").out
    assert "corrupt" in output
    assert "4 videos to generate, 0 to score again, by 2 processes on this machine" in output
    assert [line.split()[:4] for line in output.splitlines() if line.startswith(("still", "pan "))] == [
        ["still", "3", "1", "0"],
        ["pan", "3", "3", "0"],
    ]
    assert "no timings yet for: pan" in output
    assert before == {path: path.stat().st_mtime_ns for path in Path().rglob("*")}


def test_dry_run_does_not_create_the_folder(run_grid) -> None:
    assert "2 videos to generate" in run_grid("--dry-run", "--out", "other", "--shard", "1/3").out
    assert not Path("other").exists()


@pytest.mark.parametrize(
    ("free_gb", "options", "idle"),
    [
        ([24] * 8, [], "8 GPUs"),
        ([24, 0.3, 24], [], "2 free GPUs"),
        ([0.3, 24], [], ""),
        ([24], [], ""),
        ([24] * 8, ["--executor", "processes"], ""),
    ],
)
def test_idle_gpus_are_reported(run_grid, monkeypatch, free_gb, options, idle) -> None:
    report_gpus(monkeypatch, free_gb)
    output = [f"note: only one of {idle} is used. Pass --executor processes to use all of them"] if idle else []
    assert [
        line
        for line in run_grid("--dry-run", "--set", "run.device=cuda", *options).out.splitlines()
        if "GPUs is used" in line
    ] == output


@pytest.mark.parametrize(
    ("options", "workers"),
    [
        ("--device cuda", "3 processes on this machine using GPU 0; GPU 2; GPU 3"),
        ("--device cuda --workers 2", "2 processes on this machine using GPU 0; GPU 2"),
        ("--device cuda --gpus-per-worker 2", "1 process on this machine using GPU 0,2"),
        ("--device cuda --executor serial", "this process"),
        ("--device cuda --set metrics.clip.device=cuda:3", "this process"),
        ("--device cuda --workers 8", "8 processes on a machine with 8 GPUs. This machine has 4 GPUs"),
        ("--device cuda:2", "this process"),
        ("--set run.device=cuda", "this process"),
        ("", "this process"),
    ],
)
def test_the_device_option_uses_every_gpu_with_room(run_command, workdir, monkeypatch, options, workers) -> None:
    report_gpus(monkeypatch, [24, 0.3, 24, 24])
    monkeypatch.setattr("bench.execution.executors.local_workers.available_memory", lambda: 10**12)
    plan = run_command(f"run --profile paper --methods svd --prompts 9 --metrics scuts --dry-run {options}").out
    assert f" to score again, by {workers}\n" in plan


@pytest.mark.usefixtures("workdir")
def test_another_gpu_resumes_the_same_videos_in_the_same_folder() -> None:
    def prepare(**options):
        return prepare_run(RunOptions(methods="svd", prompts="2", **options))

    first = prepare(device="cuda:1")
    first.store.update_info(lambda stored: run_info(first.grid, first.catalog, "first"))
    for other in (prepare(device="cuda:0"), prepare(device="cuda"), prepare(overrides=["run.device=cuda"])):
        assert (str(other.store), other.grid.cells) == (str(first.store), first.grid.cells)
    with pytest.raises(ConfigError, match="--device has another value"):
        prepare(device="cuda", overrides=["run.device=cpu"])


def test_workers_take_effect_with_a_serial_profile() -> None:
    work = prepare_run(RunOptions(methods="still", profile="paper", prompts="2", overrides=["run.workers=2"]))
    assert work.grid.profile.run.executor == "processes"


@pytest.mark.parametrize(("free_gb", "message"), [([], "no NVIDIA driver"), ([32], "has compute capability 7.0")])
def test_a_run_checks_its_gpu_before_it_stores_anything(
    run_grid,
    monkeypatch: pytest.MonkeyPatch,
    free_gb: list[int],
    message: str,
) -> None:
    report_gpus(monkeypatch, free_gb, capability=(7, 0))
    error = run_grid("--set", "run.device=cuda", "--out", "other", code=2).err
    assert message in error
    assert "pass --device cpu" in error
    assert not Path("other").exists()


@pytest.mark.slow
def test_new_folder_points_to_a_run_with_reusable_videos(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    planned = prepare_run(RunOptions(methods="still", prompts="2"))
    for name, cells in (("first", planned.grid.cells[:1]), ("second one", planned.grid.cells)):
        for cell in cells:
            Store(tmp_path / "results" / name).prepare_video_path(cell).touch()
    capsys.readouterr()
    prepare_run(RunOptions(methods="still,pan", prompts="2"))
    has = "results/second one already has 2 of these 4 videos. To reuse them, pass --out 'results/second one'"
    assert f"note: {has}\n" in capsys.readouterr().err
    for choice in ({"out": "results/third"}, {"redo": "all"}, {"frames": 17}):
        prepare_run(RunOptions(methods="still,pan", prompts="2", **choice))
        assert "has 2" not in capsys.readouterr().err


@pytest.mark.usefixtures("workdir")
def test_a_lone_method_is_told_of_the_folder_with_its_first_chunks(capsys):
    table = prepare_run(RunOptions(methods="svd,seine", prompts="1", out="results/table"))
    table.store.update_info(lambda stored: run_info(table.grid, table.catalog, "table"))
    for folder in ("table", "unreadable"):
        Path("results", folder, "starts").mkdir(parents=True, exist_ok=True)
        Path("results", folder, "starts", f"{table.grid.cells[0].start_key}.json").touch()

    def advise(**options):
        work = prepare_run(RunOptions(**{"methods": "still", "prompts": "1"} | options))
        assert str(work.store) != "results/table"
        assert work.table_advice in capsys.readouterr().err
        return work.table_advice.partition("that table, ")[2]

    assert advise() == advise(methods="truth") == "pass --out results/table"
    assert advise(prompts="2") == "pass --out results/table --prompts results/table/run.json"
    assert advise(frames=20) == "pass --out results/table --frames 240"
    assert advise(seeds=(1,)) == advise(out="other") == advise(methods="svd,seine", frames=20) == ""


def store_videos(status="ok", most=None, fields=(), **options):
    """Store the records of a command in `out`, or only the first `most`, without generating the videos."""
    work = prepare_run(RunOptions(out="out", **options))
    work.store.update_info(lambda stored: merge_run_info(stored, run_info(work.grid, work.catalog, "out")))
    for cell in work.grid.cells[:most]:
        record = replace(empty_record(work.grid, cell, status, ""), video_bytes=1, **asdict(work.grid.profile.video))
        record = replace(record, **dict(fields))
        work.store.record_path(cell).parent.mkdir(parents=True, exist_ok=True)
        write_record(work.store.record_path(cell), record)
        work.store.video_path(record).write_bytes(b"0")


TIMED = {"cost": {"generation_seconds": 600.0}}


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize(
    "trial",
    [
        {"overrides": ["methods.svd.arguments.num_inference_steps=1"], "seeds": (1,)},
        {"fields": TIMED | {"unkeyed_settings": {"offload": "sequential"}}},
        {"fields": TIMED | {"broken": "blank"}},
    ],
)
def test_a_trial_that_is_not_comparable_leaves_the_plan_as_in_an_empty_folder(run_command, trial):
    line = "run --methods svd --prompts 3 --seeds 1 --out out --dry-run"
    without_trial = run_command(line).out
    store_videos(**{"methods": "svd", "prompts": "1", "fields": TIMED} | trial)
    assert run_command(line).out == without_trial


@pytest.mark.usefixtures("workdir")
def test_a_comparable_video_predicts_other_prompts(run_command):
    Path("p.txt").write_text("a red circle\na blue square\n")
    store_videos(methods="svd", prompts="1", fields=TIMED)
    plan = run_command("run --methods svd --prompts p.txt --out out --workers 1 --dry-run").out
    assert "20 minutes on 1 worker" in plan


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize(
    ("options", "total"),
    [
        ("", "1.5 GPU hours, or 1.5 hours on 1 worker"),
        ("--workers 8", "1.5 GPU hours, or 20 minutes on 8 workers"),
        ("--workers 9", "1.5 GPU hours, or 10 minutes on 9 workers"),
        ("--workers 3 --gpus-per-worker 2", "3.0 GPU hours, or 30 minutes on 3 workers"),
        ("--workers 8 --gpus-per-worker 0.25", "1.5 GPU hours, or 50 minutes on 8 workers"),
    ],
)
def test_a_plan_without_a_gpu_ends_with_the_totals_of_the_target_machine(run_command, monkeypatch, options, total):
    report_gpus(monkeypatch, [])
    store_videos(methods="svd", prompts="1", device="cuda", fields=TIMED)
    plan = run_command(f"run --methods svd --prompts 10 --out out --device cuda --dry-run {options}").out
    assert total in plan.splitlines()[-1]


def test_the_disk_space_of_all_models_is_compared_with_what_is_free(run_grid, monkeypatch) -> None:
    def plan_with(free_gb: float) -> str:
        monkeypatch.setattr(Machine, "detect", lambda *_: Machine((), free_gb))
        return run_grid("--dry-run").out.splitlines()[-1]

    needed_gb = float(re.search(r"up to ([\d.]+) MB", plan_with(1.0))[1]) / 1000
    assert "--out selects another disk" in plan_with(0.7 * needed_gb)
    assert "--out selects another disk" not in plan_with(1.3 * needed_gb)


@pytest.mark.slow
def test_the_advised_trial_generates_one_video_per_model_that_the_run_keeps(run_grid, run_command) -> None:
    run_command(re.search(r"python -m bench (run .*)", run_grid("--dry-run").out)[1])
    plan = run_grid("--dry-run").out
    assert "4 videos to generate" in plan
    assert "trial" not in plan
    assert re.match(r"total: about 1 minute on 1 worker; about ", plan.splitlines()[-1])


def advise_matching(**options):
    work = prepare_run(RunOptions(out="out", **{"methods": "pan"} | options))
    return work.table_advice.partition(", pass ")[2]


@pytest.mark.usefixtures("workdir")
def test_a_run_that_joins_a_folder_is_told_the_options_that_match_it(capsys):
    matching = {"prompts": "2", "frames": 24, "seeds": (0, 3)}
    store_videos(methods="still", **matching)
    assert advise_matching(**matching) == advise_matching(methods="still", frames=24) == ""
    assert "To match" not in capsys.readouterr().err
    assert advise_matching(prompts="3", frames=24) == "--seeds 0,3 --prompts out/run.json"
    assert "To match it, pass --seeds 0,3" in capsys.readouterr().err


@pytest.mark.usefixtures("workdir")
def test_an_unfinished_model_is_matched_by_its_plan():
    store_videos(methods="still", prompts="3", most=1)
    assert advise_matching(prompts="3") == ""
    assert advise_matching(prompts="1") == "--prompts out/run.json"


@pytest.mark.usefixtures("workdir")
def test_the_advice_selects_another_list_of_prompts():
    Path("p.txt").write_text("a red circle\na blue square\n")
    store_videos(methods="still", prompts="p.txt")
    assert advise_matching(prompts="2") == "--prompts out/run.json"
    assert advise_matching(prompts="out/run.json") == ""


@pytest.mark.usefixtures("workdir")
def test_ablations_name_the_complete_model_unless_it_is_planned_or_stored(capsys):
    def has_note(methods):
        capsys.readouterr()
        prepare_run(RunOptions(methods=methods, prompts="1", out="out"))
        return "pass --methods streaming_t2v,ablations" in capsys.readouterr().err

    assert has_note("ablations")
    assert not has_note("ablations,StreamingT2V")
    store_videos("skipped", methods="streaming_t2v", prompts="1")
    assert has_note("ablations")
    store_videos(methods="streaming_t2v", prompts="1")
    assert not has_note("ablations")


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize(
    ("options", "counts"),
    [
        ("", (4, 50)),
        ("--set run.prompts=five.txt", (4, 5)),
        ("--profile two.toml", (2, 50)),
        ("--set run.prompts=four.txt", None),
        ("--set run.num_prompts=2", None),
        ("--prompts 4", None),
        ("--prompts five.txt", None),
        ("--profile paper", None),
    ],
)
def test_run_first_says_that_the_default_omits_prompts(run_command, options, counts) -> None:
    for name, count in (("four.txt", 4), ("five.txt", 5)):
        Path(name).write_text("".join(f"A kite over hill {number}\n" for number in range(count)))
    Path("two.toml").write_text('extends = "mini"\n[run]\nnum_prompts = 2\n')
    messages = run_command(f"run --methods still --metrics scuts --dry-run {options}").err
    if counts is None:
        assert "For all of them" not in messages
    else:
        used, total = counts
        assert messages.startswith(
            f"note: using {used} of the {total} prompts. For all of them, pass --prompts {total}\n"
        )
