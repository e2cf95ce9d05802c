"""`--reference` finds the right partner of every video, and the comparison can be interrupted and sharded."""

import signal
import threading
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

import bench
from bench.execution import reference_phase
from bench.execution.executors.pool import InProcessWorker, Pool
from bench.execution.executors.processes import ProcessWorker
from bench.store.ffv1 import VideoWriter
from metrics.reference.fidelity import Psnr
from tests.support.commands import call
from tests.support.fake_gpus import report_gpus

pytestmark = pytest.mark.usefixtures("workdir")


RIGHT_PARTNER = pytest.approx(10 * np.log10(255**2 / 4))
"""PSNR of a video that is its reference plus 2 gray levels."""


def write_rows(names, lost=(), sidecar="", num_frames=4):
    """Write the rows `base` and `fast` with different content per name. `lost` lists files such as "fast/a" to omit."""
    for index, name in enumerate(names):
        frames = np.random.default_rng(index).integers(0, 200, (num_frames, 16, 16, 3), dtype=np.uint8)
        for model, offset in (("base", 0), ("fast", 2)):
            if f"{model}/{name}" not in lost:
                path = Path(model, f"{name}.mkv")
                path.parent.mkdir(parents=True, exist_ok=True)
                with VideoWriter(path, 8.0) as video:
                    video.write(frames + np.uint8(offset))
                if sidecar:
                    path.with_suffix(".txt").write_text(sidecar)


def fast_scores(*arguments, **options):
    table = bench.score(*arguments, metrics="psnr", out="out", **options)
    return table[table.method == "fast"]


@pytest.mark.parametrize(
    ("paths", "options"),
    [
        (["fast/*/*.mkv", "base/*/*.mkv"], {"reference": "base"}),
        ("fast", {"reference": "base", "prompts": ["a kite", "a tram"]}),
        ("fast/*/*.mkv", {"reference": "base/*/*.mkv"}),
    ],
)
def test_equal_file_names_in_different_folders_are_different_videos(paths, options):
    write_rows([f"idx_{prompt:04}/{sample:04}" for prompt in (0, 1) for sample in (0, 1)])
    if isinstance(paths, list):  # The reference is the name of a row here, not a folder.
        Path("videos").mkdir()
        for model in ("fast", "base"):
            Path(model).rename(Path("videos", model))
        paths = [f"videos/{path}" for path in paths]
    assert fast_scores(paths, **options).value.tolist() == [RIGHT_PARTNER] * 4


@pytest.mark.parametrize(
    ("stem", "sidecar", "options", "seeds"),
    [
        ("kite_seed", "", {"prompts": "a red kite"}, [41, 43]),
        ("kite_seed", "a red kite", {}, [41, 43]),
        ("kite_s", "", {"prompts": "a red kite", "names": "{prompt}_s{seed}"}, [41, 43]),
        ("kite_s", "a red kite", {}, [0, 1]),
    ],
)
def test_a_lost_sample_does_not_shift_the_pairs(stem, sidecar, options, seeds):
    write_rows([f"{stem}{seed}" for seed in (41, 42, 43)], lost=[f"fast/{stem}42"], sidecar=sidecar)
    table = fast_scores("fast", reference="base", **options)
    assert table.value.tolist() == [RIGHT_PARTNER] * 2
    assert table.seed.tolist() == seeds
    assert bench.compare("out:base", "out:fast", reference=True, allow_missing=True).table.new.item() == RIGHT_PARTNER


def test_the_plan_shows_the_pairs_and_a_video_without_partner_says_why(capsys):
    write_rows("abc", lost=["base/b"], sidecar="a kite")
    assert call("score", "fast", "--reference", "base", "--metrics", "psnr", "--dry-run") == 0
    plan = capsys.readouterr()
    assert "2 of 3 videos have a reference in base" in plan.err
    assert "no reference: fast/b.mkv" in plan.err
    assert any(line.startswith("fast/c.mkv") and line.endswith("base/c.mkv") for line in plan.out.splitlines())
    table = fast_scores("fast", reference="base")
    assert table.value.dropna().tolist() == [RIGHT_PARTNER] * 2
    assert "the reference has no video with the same prompt and seed" in table.reason.tolist()[1]


def test_every_shard_compares_its_own_pairs():
    write_rows("abcde")
    for shard in ("1/2", "2/2"):
        assert call("score", "fast", "--reference", "base", "--metrics", "psnr", "--shard", shard, "--out", "out") == 0
    assert bench.load("out").query("method == 'fast'").value.tolist() == [RIGHT_PARTNER] * 5


def test_ctrl_c_keeps_finished_pairs_and_abandons_the_rest(monkeypatch):
    write_rows("abcdef", num_frames=64)
    monkeypatch.setattr(reference_phase, "count_usable_cores", lambda: 1)
    compare = Psnr.compare
    batches = []
    stop = threading.Event()
    monkeypatch.setattr(reference_phase, "threading", SimpleNamespace(Event=lambda: stop))

    def interrupt_third_pair(self, frames, reference):
        batches.append(len(frames))
        if sum(batches) == 2 * 64 + len(frames):
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
            assert stop.wait(120)
        return compare(self, frames, reference)

    monkeypatch.setattr(Psnr, "compare", interrupt_third_pair)
    with pytest.raises(KeyboardInterrupt):
        fast_scores("fast", reference="base")
    assert sum(batches) < 3 * 64
    assert bench.load("out").query("method == 'fast'").value.dropna().tolist() == [RIGHT_PARTNER] * 2


def test_lpips_threads_fit_into_the_memory_budget():
    measured_per_thread = 850e6  # at 832 x 480
    threads = reference_phase.thread_count(832 * 480, with_lpips=True, cores=128)
    assert 1 <= threads <= reference_phase.MEMORY_BUDGET / measured_per_thread


def test_a_comparison_whose_network_does_not_fit_on_one_gpu_moves_to_another(monkeypatch):
    """Workers in this process stand in for the worker processes, and PSNR for a network."""

    class Worker:
        only_scores = True

        def __init__(self, grid, store, slot, **options):
            self.slot, self.worker = slot, InProcessWorker(grid, store)
            self.submit, self.end = self.worker.submit, self.worker.end

        def result(self, future):
            slots.append(self.slot)
            return self.worker.result(future)

    def load(self, *arguments):
        if slots[-1] is None:
            raise RuntimeError("CUDA error: out of memory")
        return beside(self, *arguments)

    slots, beside = [None], Psnr.beside
    write_rows("ab")
    report_gpus(monkeypatch, [24, 24])
    monkeypatch.setattr("bench.execution.executors.ProcessWorker", Worker)
    monkeypatch.setattr(reference_phase, "_has_choice_of_gpus", lambda *_: True)
    monkeypatch.setattr(Psnr, "beside", load)
    assert fast_scores("fast", reference="base", device="cuda").value.tolist() == [RIGHT_PARTNER] * 2
    assert slots[-1] == "1,0"


@pytest.mark.slow
def test_on_a_cluster_the_workers_compare_and_the_head_loads_no_metric(monkeypatch):
    """A worker process on this machine stands in for the Ray actors."""

    def open_cluster(grid, store, tasks, workload):
        return Pool(grid, spawn=lambda: ProcessWorker(grid, store), size=lambda: 1)

    write_rows("ab")
    monkeypatch.setattr("bench.execution.executors.ray_pool.open_actor_pool", open_cluster)
    monkeypatch.setattr(Psnr, "beside", lambda *_: pytest.fail("the head node loaded a metric"))
    assert fast_scores("fast", reference="base", executor="ray").value.tolist() == [RIGHT_PARTNER] * 2
