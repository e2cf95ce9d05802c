"""`score` checks its device first, shares GPUs within their memory, and is never planned to be slower with one."""

import json
import os
from collections import Counter
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from bench import Monitor, load
from bench._system.devices import GpuState, describe_device_problem, measure_gpus
from bench.errors import ConfigError
from bench.execution.executors import scaling
from bench.inputs.collection import collect
from bench.planning.estimates import time_estimate
from bench.planning.estimates.video_shapes import VideoShape
from bench.planning.prepare import prepare_scoring
from bench.planning.run_options import ScoreOptions
from bench.planning.task import find_pending_work
from metrics.stability.variants import DINOV2
from tests.e2e.score.scoring import PLUGIN, get_brightness, replace_stored_score, score
from tests.support import stores
from tests.support.commands import call, read_counts
from tests.support.fake_gpus import report_gpus
from tests.support.stores import write_flat_video
from tests.support.tiny_grid import BRIGHTNESS, WALK, arguments, write_inputs

ON_DEVICE = "import os\n" + PLUGIN.replace("limit: int = 1000", 'limit: int = 1000\n    device: str = "cpu"').replace(
    '"prompt": self.prompt', '"gpu": os.environ.get("CUDA_VISIBLE_DEVICES", "all")'
)
"""A metric that has a device but does not use it, and reports the GPUs that it sees."""

NETWORKS = {
    "degradation": {"metrics.degradation.model": DINOV2},
    "clip": {"metrics.clip.weights": "weights.pth"},
    "mawe": {"metrics.mawe.flow_weights": "weights.pth"},
}


@pytest.fixture(autouse=True)
def videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("plugin.py").write_text(ON_DEVICE)
    Path("clips").mkdir()
    for index in range(2):
        write_flat_video(Path(f"clips/{index}.mkv"), 100 + index, count=4)


@pytest.fixture
def plan(monkeypatch):
    """Return a function that plans 64 videos of 30 s at 480p, on 32 cores with 128 GB and the GPUs that it is given."""
    monkeypatch.setattr(scaling, "count_usable_cores", lambda: 32)
    monkeypatch.setattr(scaling, "available_memory", lambda: 128 * 10**9)
    monkeypatch.setattr("bench.execution.executors.local_workers.available_memory", lambda: 128 * 10**9)
    monkeypatch.setattr("bench.execution.executors.budget.MAX_SCORING_WORKERS_PER_GPU", 16)
    monkeypatch.setattr(time_estimate, "measure_cpu_speed", lambda: 54.4)
    monkeypatch.setattr(time_estimate, "sample_shapes", lambda *_: [VideoShape(480, 16.0, 832, 480, (480, 832))])
    monkeypatch.setattr(time_estimate, "lacks_network", lambda *_: False)
    monkeypatch.setattr(time_estimate, "with_local_weights", lambda name, settings, weights_dir: settings)
    Path("weights.pth").touch()

    def plan_scoring(metric, free_gb, **settings):
        report_gpus(monkeypatch, free_gb)
        overrides = NETWORKS[metric] | {f"run.{name}": value for name, value in settings.items()}
        metrics = ["scuts", "exposure", "collapse", "repetition", metric]
        options = ScoreOptions(out="out", metrics=metrics, overrides=overrides, device="cuda" if free_gb else "cpu")
        work = prepare_scoring(collect(["clips"], "a red fox", ""), options)
        return scaling.plan_work(work, 32 * find_pending_work(work.grid, work.catalog, work.store).tasks)

    return plan_scoring


@pytest.mark.parametrize("metric", NETWORKS)
def test_a_gpu_never_makes_the_plan_slower(plan, metric):
    on_cpu = plan(metric, []).predict_seconds()
    on_small, on_one, on_eight = (plan(metric, free_gb).predict_seconds() for free_gb in ([4], [24], [24] * 8))
    assert on_eight <= on_one <= on_small <= on_cpu
    assert metric == "degradation" or on_eight < on_one < on_cpu / 2


def test_a_small_network_stays_on_many_cores_unless_the_user_assigns_the_gpu(plan):
    automatic = plan("degradation", [24])
    assert automatic.grid.metrics["degradation"]["device"] == automatic.grid.profile.run.device == "cpu"
    assert automatic.note.endswith("pass --gpus-per-worker 0.125")
    assigned = plan("degradation", [24], gpus_per_worker=0.125)
    assert assigned.grid.metrics["degradation"]["device"] == "cuda"
    assert assigned.list_slots() == ["0"] * 8


@pytest.mark.parametrize("workers", [6, 13])
def test_the_advised_fraction_of_a_gpu_fits_every_worker(plan, workers):
    advice = scaling._explain_unused_gpu(plan("degradation", [80], workers=workers))
    assigned = plan("degradation", [80], workers=workers, gpus_per_worker=float(advice.split()[-1]))
    assert assigned.list_slots() == ["0"] * workers


def test_workers_fit_into_the_free_memory_of_each_gpu_and_of_the_host(plan):
    shared_server = plan("mawe", [0.5, 24, 5, 80])
    assert Counter(shared_server.list_slots()) == {"3": 8, "1": 2}
    assert replace(shared_server.budget, memory=9 * 10**9).assign_slots() == ["3", "1", "3"]
    assert plan("mawe", [0.5, 10]).list_slots() == ["1"]
    assert plan("mawe", [10]).describe_workers() == "this process"


def test_workers_that_share_a_gpu_are_not_faster_than_it(plan):
    crowded = plan("mawe", [80])
    assert crowded.count_active_workers() == 8
    assert crowded.predict_seconds() > crowded.estimate.gpu_seconds


def test_the_number_of_workers_takes_effect_as_far_as_the_memory_allows(plan):
    assert plan("clip", [80], workers=16).list_slots() == ["0"] * 16
    crowded = plan("mawe", [24], workers=16)
    assert crowded.list_slots() == ["0"] * 2
    assert "--workers 16: the free GPU memory suffices for 2 workers" in crowded.note
    with pytest.raises(ConfigError, match=r"no GPU has 1\.3 GB of free memory"):
        plan("mawe", [1])


def test_more_gpus_than_the_machine_has_are_refused(monkeypatch, capsys):
    report_gpus(monkeypatch, [24])
    score("clips", "--device", "cuda", "--gpus-per-worker", "2", code=2)
    assert "this machine has only 1 GPU" in capsys.readouterr().err
    assert not Path("results").exists()


@pytest.mark.slow
def test_a_share_of_a_gpu_does_not_carry_over_to_the_next_command(monkeypatch):
    report_gpus(monkeypatch, [24])
    score("clips", "--device", "cuda")
    score("clips", "--gpus-per-worker", "0.5")
    work = prepare_scoring(collect(["clips"], "", ""), ScoreOptions(out="results/scores"))
    assert work.grid.profile.run.gpus_per_worker == 0


@pytest.mark.slow
def test_each_worker_sees_only_its_gpu(monkeypatch):
    report_gpus(monkeypatch, [0.5, 24, 24])
    results = score("clips", "--set", "metrics.brightness.device=cuda", "--workers", "2")
    assert {video["scores"]["brightness"]["parts"]["gpu"] for video in results["videos"]} <= {"1", "2"}


def test_a_plugin_gets_one_worker_per_gpu(monkeypatch, capsys):
    report_gpus(monkeypatch, [80])
    monkeypatch.setattr(scaling, "count_usable_cores", lambda: 2)
    monkeypatch.setattr(scaling, "available_memory", lambda: 128 * 10**9)
    monkeypatch.setattr(scaling, "_count_worthwhile_workers", lambda estimate: 2)
    results = score("clips", "--device", "cuda")
    assert {video["scores"]["brightness"]["parts"]["gpu"] for video in results["videos"]} == {"all"}
    assert "each GPU gets one worker" in capsys.readouterr().err


@pytest.mark.skipif(os.name == "nt", reason="the stand-in is a shell script")
def test_free_memory_is_read_without_a_cuda_context(monkeypatch, tmp_path):
    report_gpus(monkeypatch, [1, 2, 3])
    rows = ["GPU-fake-1, 1024, Exclusive_Process", "GPU-fake-0, 2048, Default", "GPU-fake-2, [N/A], Default"]
    Path("nvidia-smi").write_text("#!/bin/sh\n" + "".join(f"echo '{row}'\n" for row in rows))
    Path("nvidia-smi").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert measure_gpus([0, 1, 2]) == [GpuState(2**31), GpuState(2**30, is_exclusive=True), GpuState(3 * 10**9)]


@pytest.mark.parametrize(
    ("device", "machine", "message"),
    [
        ("gpu", {"free_gb": [24]}, "unknown device 'gpu'. Use cpu, cuda"),
        ("cuda:one", {"free_gb": [24]}, "unknown device"),
        ("meta", {"free_gb": []}, "cannot compute on it"),
        ("cuda", {"free_gb": []}, "no NVIDIA driver"),
        ("cuda", {"free_gb": [24], "has_driver": False}, "Update the driver"),
        ("cuda", {"free_gb": [32], "capability": (7, 0)}, "CUDA 12.6 and torch 2.11 to 2.14"),
        ("cuda:1", {"free_gb": [24]}, "this process sees 1 GPU"),
    ],
)
def test_an_unusable_device_stops_the_command_before_it_stores_anything(monkeypatch, capsys, device, machine, message):
    report_gpus(monkeypatch, **machine)
    score("clips", "--device", device, code=2)
    error = capsys.readouterr().err
    assert message in error
    assert "unknown device" in error or "pass --device cpu" in error
    assert not Path("results").exists()


@pytest.mark.parametrize(("capability", "works"), [((6, 1), False), ((7, 5), True), ((11, 0), False), ((13, 0), True)])
def test_a_gpu_needs_machine_code_of_its_major_version_or_older_ptx(monkeypatch, capability, works):
    report_gpus(monkeypatch, [24], capability)
    assert (describe_device_problem("cuda") == "") == works


def test_a_dry_run_rejects_a_misspelled_device_and_warns_of_a_missing_one(monkeypatch, capsys):
    report_gpus(monkeypatch, [])
    dry_run = ["score", "clips", "--plugin", "plugin.py", "--metrics", "brightness", "--dry-run"]
    assert call(*dry_run, "--device", "gpu") == 2
    assert call(*dry_run, "--device", "cuda") == 0
    assert "warning: cannot use the device cuda" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("free_gb", "options", "words"),
    [([0.5], "", "no GPU has 1.3 GB"), ([], "--workers 2", "GPU 0; GPU 1"), ([], "--gpus-per-worker 1", "0 GPUs")],
)
def test_a_dry_run_needs_no_gpu_with_room(monkeypatch, run_command, free_gb, options, words):
    report_gpus(monkeypatch, free_gb)
    output = run_command(f"score clips --plugin plugin.py --metrics brightness --device cuda --dry-run {options}")
    assert words in output.text
    assert "GPU hours" in output.out.splitlines()[-1]


@pytest.mark.slow
def test_another_device_keeps_the_finished_scores(monkeypatch, capsys):
    score("clips/0.mkv", "--method", "ours")
    replace_stored_score(100.0, 7.0)
    report_gpus(monkeypatch, [24])
    assert get_brightness(score("clips", "--method", "ours", "--device", "cuda")) == [7.0, 101.0]
    replace_stored_score(101.0, 8.0)

    report_gpus(monkeypatch, [])  # The folder has moved to a laptop.
    write_flat_video(Path("clips/2.mkv"), 102, count=4)
    assert get_brightness(score("clips", "--method", "ours")) == [7.0, 8.0, 102.0]
    assert "using the CPU instead of this results folder's device cuda" in capsys.readouterr().err
    assert json.loads(Path("results/scores/run.json").read_text())["settings"]["run"]["device"] == "cpu"
    assert load("results/scores").settings_hash.nunique() == 1


@pytest.mark.slow
def test_a_video_whose_metric_failed_is_not_shown_as_ok(capsys):
    score("clips", "--set", "metrics.brightness.limit=1", metrics="brightness,exposure", code=1)
    output = capsys.readouterr()
    assert output.err.count(".mkv: error in brightness, ") == 2
    assert ": ok" not in output.err
    assert read_counts(output.out) == {"ok": 0, "incomplete": 2, "scores failed": 2}


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize(
    ("options", "num_gpus", "warning"),
    [
        ("--executor serial --workers 2", 0, "--workers 2 has no effect with --executor serial"),
        ("--executor serial --device cuda --gpus-per-worker 1", 1, "has no effect with --executor serial"),
        ("--gpus-per-worker 0.5", 0, "--gpus-per-worker has no effect on the device cpu"),
        ("--device cuda:0 --gpus-per-worker 2", 1, "has no effect on the single GPU cuda:0"),
        ("--device cuda", 0, "scoring on the CPU"),
        ("--device cuda --gpus-per-worker 1", 0, "scoring on the CPU"),
        ("--device gpu", 1, "scoring on the CPU"),
    ],
)
def test_score_ignores_an_option_without_effect(options, num_gpus, warning, monkeypatch, capsys):
    report_gpus(monkeypatch, [24] * num_gpus)
    stores.write_flat_video(Path("clip.mkv"), 100, count=4)
    assert call("score", "clip.mkv", "--metrics", "exposure", "--out", "out", *options.split()) == 0
    (line,) = [line for line in capsys.readouterr().err.splitlines() if warning in line]
    assert line.startswith("warning: ")
    assert load("out").status.tolist() == ["ok"]


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize("options", ["--executor serial --workers 2", "--gpus-per-worker 1", "--set run.device=gpu"])
def test_run_ignores_an_option_without_effect(options, capsys):
    write_inputs(Path(), WALK.replace("continues_start=True", "continues_start=False, reads_start=False") + BRIGHTNESS)
    assert call(*arguments(*options.split(), "--dry-run")) == 0
    output = capsys.readouterr()
    assert "has no effect" in output.err
    assert "by this process" in output.out


@pytest.mark.usefixtures("workdir")
@pytest.mark.slow
def test_monitor_needs_no_gpu_for_pixel_metrics(monkeypatch):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "")
    monitor = Monitor("out", metrics="exposure", fps=8, device="cuda")
    assert monitor.log(1, [np.full((8, 16, 16, 3), 100, np.uint8)], ["a gray wall"])


@pytest.mark.usefixtures("workdir")
def test_a_network_without_weights_is_not_said_to_be_no_network(monkeypatch, capsys):
    report_gpus(monkeypatch, [])
    monkeypatch.setattr("bench.planning.readiness.find_weights", lambda *_: None)
    stores.write_flat_video(Path("clip.mkv"), 100, count=4)
    assert call("score", "clip.mkv", "--metrics", "clip,mawe", "--device", "cuda", "--dry-run") == 0
    output = "".join(capsys.readouterr())
    assert "weights are missing" in output
    assert "no network" not in output
