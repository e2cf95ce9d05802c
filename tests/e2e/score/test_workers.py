"""`score` uses the job's cores when that pays off, with the same scores as in one process."""

import os
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from bench.cli import main
from bench.execution.executors import scaling
from bench.execution.executors.budget import Footprint, WorkerBudget
from bench.planning.estimates import time_estimate
from bench.planning.estimates.video_shapes import FRAME_OVERHEAD_PIXELS
from bench.store.ffv1 import VideoWriter
from tests.e2e.score.scoring import PLUGIN, score

GIGABYTE = 10**9

REPORTS_PROCESS = "import os\n" + PLUGIN.replace('"prompt": self.prompt', '"process": os.getpid()')

IN_WORKER = "__import__('multiprocessing').parent_process()"


@pytest.fixture(autouse=True)
def videos(tmp_path, monkeypatch):
    """Four small videos of one model, on a machine with two cores."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(scaling, "count_usable_cores", lambda: 2)
    monkeypatch.setattr(scaling, "available_memory", lambda: 16 * GIGABYTE)
    Path("plugin.py").write_text(REPORTS_PROCESS)
    Path("clips").mkdir()
    for index in range(4):
        with VideoWriter(Path(f"clips/{index}.mkv"), 8.0) as video:
            video.write(np.random.default_rng(index).integers(0, 256, (12, 32, 32, 3), np.uint8))


@pytest.fixture
def worthwhile(monkeypatch):
    """Make the small videos count as enough work for several processes."""
    monkeypatch.setattr(scaling, "MIN_PIXELS_PER_WORKER", 1000)
    monkeypatch.setattr(scaling, "MIN_TOTAL_PIXELS", 3000)


def processes(results):
    return {video["scores"]["brightness"]["parts"]["process"] for video in results["videos"]}


def planned_workers(capsys, *options):
    main(["score", "clips", "--dry-run", *options])
    return capsys.readouterr().out.partition("to score again, by ")[2].splitlines()[0]


def test_one_model_is_scored_in_workers_with_identical_scores(worthwhile):
    metrics = "brightness,scuts,exposure,collapse,mawe"
    flow = ["--flow", "dis", "--set", "metrics.mawe.size=128"]
    parallel = score("clips", *flow, metrics=metrics)
    serial = score("clips", *flow, "--executor", "serial", "--out", "serial", metrics=metrics)
    assert os.getpid() not in processes(parallel)
    assert processes(serial) == {os.getpid()}
    for video in (*parallel["videos"], *serial["videos"]):
        del video["scores"]["brightness"]["parts"]["process"]
    assert [video["scores"] for video in parallel["videos"]] == [video["scores"] for video in serial["videos"]]


@pytest.mark.parametrize(("shortfall", "expected"), [(1, "this process"), (0, "up to 2 processes on this machine")])
def test_workers_start_only_from_the_minimum_job_size(worthwhile, monkeypatch, capsys, shortfall, expected):
    total_pixels = 4 * 12 * (32 * 32 + FRAME_OVERHEAD_PIXELS)
    monkeypatch.setattr(scaling, "MIN_TOTAL_PIXELS", total_pixels + shortfall)
    assert planned_workers(capsys) == expected


@pytest.mark.slow
def test_a_few_small_videos_start_no_process():
    assert processes(score("clips")) == {os.getpid()}


@pytest.mark.slow
@pytest.mark.parametrize(
    "plugin",
    [
        f"if {IN_WORKER}:\n    raise RuntimeError('not here')\n{REPORTS_PROCESS}",
        REPORTS_PROCESS.replace("return State(", f"assert not {IN_WORKER}, 'not here'\n        return State("),
    ],
    ids=["on import", "on first use"],
)
def test_a_plugin_that_cannot_load_in_a_worker_stays_serial(worthwhile, capfd, plugin):
    Path("plugin.py").write_text(plugin)
    assert processes(score("clips")) == {os.getpid()}
    messages = capfd.readouterr().err
    assert "scoring one video at a time" in messages
    assert "not here" in messages
    assert "Traceback" not in messages


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ([], "up to 2 processes on this machine"),
        (["--executor", "processes"], "up to 2 processes on this machine"),
        (["--workers", "3"], "up to 3 processes on this machine"),
        (["--workers", "1"], "this process"),
        (["--executor", "serial"], "this process"),
        (["--profile", "serial.toml", "--workers", "3"], "up to 3 processes on this machine"),
        (["--profile", "serial.toml"], "this process"),
        (["--profile", "inherits.toml"], "up to 2 processes on this machine"),
        (["--device", "mps", "--metrics", "scuts,stagnation"], "up to 2 processes on this machine"),
    ],
)
def test_options_determine_the_worker_count(worthwhile, capsys, options, expected):
    Path("serial.toml").write_text('extends = "gate"\n[run]\nexecutor = "serial"')
    Path("inherits.toml").write_text('extends = "gate"')
    assert planned_workers(capsys, *options) == expected


@pytest.mark.slow
def test_worker_count_does_not_carry_over_to_the_next_command(worthwhile, capsys):
    score("clips/0.mkv", "--workers", "1", metrics="scuts")
    assert planned_workers(capsys) == "up to 2 processes on this machine"


@pytest.mark.slow
def test_scores_that_still_lack_weights_start_no_process(worthwhile, capsys):
    missing = ["--set", "metrics.imaging_quality.weights=hub:nobody/nothing"]
    score("clips", "--executor", "serial", *missing, metrics="scuts,imaging_quality", code=1)
    assert planned_workers(capsys) == "this process"


def test_a_network_makes_few_small_videos_worth_a_worker_per_core(monkeypatch, capsys):
    monkeypatch.setattr(time_estimate, "measure_cpu_speed", lambda: 54.4)
    Path("raft.pth").touch()
    main(["score", "clips", "--dry-run", "--metrics", "mawe_fast", "--flow-weights", "raft.pth"])
    output = capsys.readouterr()
    assert "by up to 2 processes" in output.out
    assert "expected: 0:26 on 2 workers" in output.out  # 44 frame pairs of 39 GFLOP, and loading
    assert "scoring will take about 25 seconds if this machine is otherwise idle, mainly for mawe_fast" in output.err


def test_the_estimate_leaves_out_a_metric_that_lacks_its_input(capsys):
    Path("raft.pth").touch()
    command = ["score", "clips", "--dry-run", "--metrics", "seams", "--flow-weights", "raft.pth"]
    main(command)
    assert "scoring will take" not in capsys.readouterr().err
    main([*command, "--seams", "4"])
    assert "mainly for seams" in capsys.readouterr().err


def test_a_slow_metric_without_a_network_gets_workers_too(monkeypatch, capsys):
    monkeypatch.setattr(time_estimate, "measure_cpu_speed", lambda: 1.0)
    assert planned_workers(capsys, "--metrics", "motion_amplitude") == "up to 2 processes on this machine"


@pytest.mark.slow
def test_the_estimate_precedes_the_first_video(monkeypatch, capsys):
    monkeypatch.setattr(time_estimate, "SHORT_JOB_SECONDS", 0)
    score("clips", metrics="scuts")
    assert "note: scoring will take about" in capsys.readouterr().err.partition("[1/4 videos]")[0]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "library", "threads"),
    [([], "torch", 2), (["--set", "run.threads=1"], "torch", 1), (["--workers", "2"], "cv2", 1)],
)
def test_a_worker_has_no_more_threads_than_cores_and_they_sleep(monkeypatch, options, library, threads):
    monkeypatch.setattr("bench.execution.runners.count_usable_cores", lambda: 2)
    monkeypatch.setattr("bench.cli.stop_busy_waiting", lambda: None)  # as in the Python API
    monkeypatch.delenv("OMP_WAIT_POLICY", raising=False)
    getter = "get_num_threads" if library == "torch" else "getNumThreads"  # A new process imports torch slowly.
    state = f"str(__import__('{library}').{getter}()) + ' ' + os.environ['OMP_WAIT_POLICY']"
    Path("plugin.py").write_text(REPORTS_PROCESS.replace("os.getpid()", state))
    assert processes(score("clips", *options)) == {f"{threads} PASSIVE"}
    assert "OMP_WAIT_POLICY" not in os.environ


def test_long_prompts_do_not_make_long_lines(capsys):
    Path("prompts.txt").write_text("".join(f"{'a very long prompt ' * 40}number {index}\n" for index in range(4)))
    main(["score", "clips", "--dry-run", "--prompts", "prompts.txt", "--metrics", "scuts"])
    output = capsys.readouterr().out
    assert max(map(len, output.splitlines())) < 120
    assert "prompt number 3" in output


def test_memory_and_networks_limit_the_workers():
    budget = WorkerBudget(100, False, cores=32, memory=64 * GIGABYTE, frame_pixels=832 * 480)
    network = Footprint(GIGABYTE, uses_torch=True)
    assert budget.count_workers() == 32
    assert budget.count_workers(network) == 18
    assert replace(budget, cores=2).count_workers(network) == 2
    assert replace(budget, memory=2 * GIGABYTE).count_workers() == 3
    assert replace(budget, memory=8 * GIGABYTE).count_workers(network) == 2
    assert replace(budget, frame_pixels=3840 * 2160).count_workers() == 9
    assert replace(budget, memory=0).count_workers() == 1
    assert replace(budget, memory=0, fixed=True).count_workers() == 100
