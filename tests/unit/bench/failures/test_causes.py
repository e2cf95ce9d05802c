"""Causes of failures, and the remedies that need a GPU or a clock. `tests/chaos/schedules.py` covers the others."""

import errno
import os
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace
from typing import get_args

import numpy as np
import pytest
import torch
from torch.multiprocessing import ProcessExitedException

import bench
from baselines.adapters.program.process_group import ProgramError
from baselines.pan import Pan
from baselines.still import Still
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.prompt import Prompt
from bench.errors import BenchError, ConfigError
from bench.execution.executors.pool import InProcessWorker, Pool
from bench.execution.executors.processes import ProcessWorker
from bench.execution.runners import Runners
from bench.execution.worker import Worker
from bench.failures.causes import ERRNOS, MESSAGES, explain_exit, find_cause
from bench.failures.policy import POLICY, decide, needs_new_process, revise_cause
from bench.planning.grid import plan
from bench.planning.task import Task
from bench.store.json_files import nan_to_none
from bench.store.records import (
    Cause,
    Failure,
    Record,
    Stage,
    StoredScore,
    append_checksum,
    read_record,
    serialize_record,
)
from bench.store.store import Store
from generators.supervision.first_error import ErrorFinder
from metrics.appearance.exposure import Exposure
from tests.support.commands import call
from tests.support.fake_gpus import report_gpus
from tests.support.repositories import define_method, define_metric, get_means, run, write
from tests.support.tiny_grid import BRIGHTNESS, PROFILE, arguments, write_first_chunks, write_inputs


def wrap(error):
    try:
        raise RuntimeError("the pipeline failed") from error
    except RuntimeError as outer:
        return outer


@pytest.mark.parametrize(
    ("error", "cause"),
    [
        (torch.OutOfMemoryError(), "out of memory"),
        (wrap(MemoryError()), "out of memory"),
        (RuntimeError("CUDA error: out of memory"), "out of memory"),
        (RuntimeError("CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling `cublasCreate(handle)`"), "out of memory"),
        (RuntimeError("cuDNN error: CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED"), "out of memory"),
        (RuntimeError("MPS backend out of memory (MPS allocated: 17.8 GB)"), "out of memory"),
        (RuntimeError("RESOURCE_EXHAUSTED: Failed to allocate request for 2.00GiB"), "out of memory"),
        (RuntimeError("Unable to find a valid cuDNN algorithm to run convolution"), "out of memory"),
        (RuntimeError("Call to cuMemAlloc results in CUDA_ERROR_OUT_OF_MEMORY"), "out of memory"),
        (RuntimeError("Native API returns: 39 (UR_RESULT_ERROR_OUT_OF_DEVICE_MEMORY)"), "out of memory"),
        (RuntimeError("OOM when allocating tensor with shape[16,720,720,3]"), "out of memory"),
        (RuntimeError("It is possible that dataloader's workers are out of shared memory."), "out of memory"),
        (ProgramError("numpy._core._exceptions._ArrayMemoryError: Unable to allocate 90 GiB"), "out of memory"),
        (OSError(errno.ENOMEM, "mmap"), "out of memory"),
        (OSError(errno.EROFS, "the cache's disk was remounted"), "full disk"),
        (ProgramError(f"OSError: [Errno {errno.ESTALE}] {os.strerror(errno.ESTALE)}: 'last.pt'"), "outage"),
        (wrap(OSError(errno.EDQUOT, "quota")), "full disk"),
        (BrokenPipeError(errno.EPIPE, "the encoder has rejected its arguments"), "error"),
        (subprocess.CalledProcessError(141, "sh"), "error"),
        (ProcessExitedException("process 0 terminated", 0, 7, exit_code=-9), "killed"),
        (RuntimeError("process 1 terminated with signal SIGKILL"), "killed"),
        (RuntimeError("process 1 terminated with signal SIGSEGV"), "crash"),
        (RuntimeError("CUDA error: device-side assert triggered"), "crash"),
        (RuntimeError("CUDA error: uncorrectable ECC error. Compile to enable device-side assertions."), "broken GPU"),
        (RuntimeError("cudaGetDeviceCount(): Error 802: system not yet initialized"), "broken GPU"),
        (RuntimeError("Error 803: system has unsupported display driver / cuda driver combination"), "broken GPU"),
        (RuntimeError("CUDA error: no CUDA-capable device is detected"), "broken GPU"),
        (RuntimeError("Found no NVIDIA driver on your system."), "broken GPU"),
        (ValueError("80 is no valid length. If you run out of memory, use 41."), "error"),
        (TypeError("unexpected keyword argument 'retry_out_of_memory'"), "error"),
        (subprocess.CalledProcessError(-9, "infer"), "killed"),
        (subprocess.CalledProcessError(143, "sh"), "killed"),
        (SystemExit(143), "killed"),
        (RuntimeError("DataLoader worker (pid 7) is killed by signal: Killed. "), "killed"),
        (RuntimeError("CUDA error: an illegal memory access was encountered"), "crash"),
        (subprocess.CalledProcessError(-11, "infer"), "crash"),
        (subprocess.CalledProcessError(9, "infer"), "error"),
        (SystemExit(-1), "error"),
        (wrap(OSError(errno.ENETUNREACH, "offline")), "outage"),
        (ProgramError("torchrun timed out; last output: Process 7 got signal: 15", timed_out=True), "timeout"),
        (KeyError("memory_tokens.weight"), "error"),
        (FileNotFoundError(errno.ENOENT, "last.pt"), "error"),
    ],
)
def test_the_cause_of_an_exception(error, cause):
    assert find_cause(error) == cause


@pytest.mark.parametrize("number", sorted(set().union(*ERRNOS.values())))
def test_a_system_error_has_the_same_cause_as_a_number_and_as_text(number):
    assert find_cause(RuntimeError(f"last.pt: {os.strerror(number)}")) == find_cause(OSError(number, "")) != "error"


def test_a_broken_pipe_is_the_fault_of_the_machine_if_the_log_has_lost_its_reader(monkeypatch):
    reader, writer = os.pipe()
    monkeypatch.setattr("bench.failures.causes.STDERR_DESCRIPTOR", writer)
    with os.fdopen(writer, "wb"):
        os.close(reader)
        assert find_cause(BrokenPipeError(errno.EPIPE, "Broken pipe")) == "full disk"


def test_the_real_error_of_the_cpu_allocator_is_recognized():
    with pytest.raises(RuntimeError) as raised:
        torch.empty(2**60, dtype=torch.uint8)
    assert find_cause(raised.value) == "out of memory"


def test_only_a_signal_from_outside_is_the_fault_of_the_machine():
    assert {explain_exit(code, ErrorFinder())[0] for code in (-9, -15, -1, -10, 137)} == {"killed"}
    assert {explain_exit(code, ErrorFinder())[0] for code in (-11, -6, 0, 1, None)} == {"crash"}


@pytest.fixture
def here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    write_inputs(tmp_path, BRIGHTNESS, PROFILE.replace("together = true", "together = false"))
    write_first_chunks(tmp_path)
    return tmp_path


@pytest.fixture
def grid(here):
    profile = load_profile("tiny.toml", ["run.metrics=['exposure']"])
    return plan(find_plugins(), profile, methods="still,pan", prompts="p.txt")


# -- errors of the operating system ------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("number", [errno.ESTALE, errno.ENETUNREACH, errno.ENOMEM])
@pytest.mark.parametrize(("plugin", "function"), [(Still, "generate"), (Exposure, "read")])
def test_a_system_error_in_a_plugin_is_stored_and_retried(here, plugin, function, number, monkeypatch, capsys):
    def read_weights(*_):
        raise OSError(number, "cannot read last.pt")

    command = arguments("--metrics", "exposure,flickering", "--quiet", methods="still")
    monkeypatch.setattr("bench.execution.placement._has_large_built_in_model", lambda grid: False)
    with monkeypatch.context() as patch:
        patch.setattr(plugin, function, read_weights)
        assert call(*command) == 1
    assert "2 errors come from the machine" in capsys.readouterr().err
    assert "in read_weights" in Path("out/run.log").read_text()
    if plugin is Exposure:
        assert [record.scores["flickering"].status for record in Store("out").records()] == 2 * ["ok"]
    assert call(*command) == 0


@pytest.mark.slow
@pytest.mark.parametrize("place", ["{}", "    def __post_init__(self):\n        {}"], ids=["import", "init"])
@pytest.mark.usefixtures("shared_imports")
def test_a_system_error_while_a_method_is_loaded_is_stored(here, place):
    in_own_process = f"if __import__('os').getpid() != {os.getpid()}: raise OSError({errno.ESTALE}, 'stale')"
    method = PATCHING_METHOD.replace("statistics.level = 0", place.format(in_own_process))
    write({"mine.py": method, "p.txt": "a red circle"})
    assert call(*arguments("--plugin", "mine.py", "--executor", "processes", "--quiet", methods="mine")) == 1
    (record,) = Store("out").records()
    assert (record.failure.stage, record.failure.cause) == ("loading", "outage")


@pytest.mark.parametrize("is_scored", [False, True])
def test_score_reads_a_file_again_whose_drive_was_away(here, is_scored, monkeypatch, capsys):
    np.save("a.npy", np.zeros((8, 16, 16, 3), np.uint8))
    if is_scored:
        assert call("score", "a.npy", "--metrics", "flickering", "--out", "scores") == 0
    command = ["score", "a.npy", "--metrics", "flickering,exposure", "--out", "scores"]
    run_task = Worker.run
    with monkeypatch.context() as patch:
        patch.setattr(Worker, "run", lambda *given: Path("a.npy").rename("away") and run_task(*given))
        assert call(*command) == 1
    assert "1 error comes from the machine" in capsys.readouterr().err
    Path("away").rename("a.npy")
    assert call(*command) == 0


def test_every_row_of_the_table_can_be_reached():
    reached = {id(decide(stage, cause)) for stage in get_args(Stage) for cause in get_args(Cause)}
    assert reached == {id(decision) for _, _, decision in POLICY}


@pytest.mark.parametrize("stage", get_args(Stage))
def test_the_task_of_a_dead_worker_gets_a_new_process_whatever_its_output_says(stage):
    for cause in (*MESSAGES, *ERRNOS):
        assert needs_new_process(revise_cause(Failure(stage, cause, ""), "lost worker")), cause


def test_a_record_with_the_stages_and_causes_of_a_later_release_opens(tmp_path):
    score = StoredScore(None, status="failed", reason="hot", cause="overheating")
    failure = Failure("upscaling", "overheating", "hot")
    record = Record("key", "mine", "Mine", Prompt("p", "x"), 0, "failed", failure=failure, scores={"clip": score})
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine/key.json").write_text(append_checksum(serialize_record(nan_to_none(record))))
    stored = read_record(tmp_path / "mine/key.json")
    assert stored.find_failure() == Failure("generating", "error", "hot")
    assert stored.scores["clip"].find_failure() == Failure("scoring", "error", "hot")


# -- the GPU -----------------------------------------------------------------------------------------------------------


def test_a_metric_that_lacks_memory_runs_again_after_the_model_is_unloaded(grid, monkeypatch):
    worker = Worker(grid, Store("out"))
    read = Exposure.read

    def read_if_memory_is_free(self, *arguments):
        if worker._runners.get("still").runner._instance is not None:
            raise RuntimeError("CUDA error: out of memory")
        return read(self, *arguments)

    monkeypatch.setattr(Exposure, "read", read_if_memory_is_free)
    assert worker.run(Task("video", grid.cells[0])).record.scores["exposure"].status == "ok"


@pytest.fixture
def gpu(monkeypatch):
    """A GPU that the first score breaks. From then on, every CUDA call raises, as it does after a failed assert."""
    state = SimpleNamespace(is_broken=False, num_scores=0)
    read = Exposure.read

    def use_gpu():
        if state.is_broken:
            raise RuntimeError("CUDA error: device-side assert triggered")

    def read_or_break(self, *arguments):
        state.num_scores += 1
        state.is_broken |= state.num_scores == 1
        use_gpu()
        return read(self, *arguments)

    monkeypatch.setattr(Exposure, "read", read_or_break)
    monkeypatch.setattr("torch.cuda.is_initialized", lambda: True)
    monkeypatch.setattr("torch.cuda.random.device_count", lambda: 0)  # Real GPUs have no generators to seed yet.
    monkeypatch.setattr("bench.failures.causes.list_used_gpus", lambda: [0])
    monkeypatch.setattr("torch.cuda.synchronize", lambda index: use_gpu())
    monkeypatch.setattr("torch.cuda.empty_cache", use_gpu)
    return state


def test_a_lost_gpu_context_is_blamed_on_the_error_that_cuda_repeats(gpu):
    gpu.is_broken = True
    assert find_cause(RuntimeError("CUBLAS_STATUS_EXECUTION_FAILED")) == "crash"


def test_a_worker_whose_gpu_breaks_during_scoring_is_replaced(grid, gpu):
    def spawn():
        gpu.is_broken = False
        worker = InProcessWorker(grid, Store("out"))
        return type("OtherProcess", (), {name: getattr(worker, name) for name in ("submit", "result", "end")})()

    with Pool(grid, spawn, lambda: 1) as pool:
        outcomes = list(pool.run([Task("video", cell) for cell in grid.cells], print))
    assert [outcome.record.scores["exposure"].status for outcome in outcomes] == 4 * ["ok"]
    assert [outcome.task.kind for outcome in outcomes] == ["scores", "video", "video", "video"]


@pytest.mark.slow
def test_a_starting_worker_leaves_ctrl_c_to_the_command(grid, capfd):
    worker = ProcessWorker(grid, Store("out"))
    try:
        started = worker.submit(None)
        while not started.done():
            os.kill(worker._context.latest.pid, signal.SIGINT)
            time.sleep(0.05)
        assert worker.result(started) is None
        blocked_signals = worker._pool.submit(signal.pthread_sigmask, signal.SIG_BLOCK, ()).result()
        assert signal.SIGINT not in blocked_signals
    finally:
        worker.end(now=True)
    assert "Traceback" not in capfd.readouterr().err


def test_a_broken_gpu_in_the_calling_process_ends_the_call_and_the_next_one_finishes(here, gpu):
    options = {"methods": "still,pan", "prompts": "p.txt", "profile": "tiny.toml", "metrics": "exposure", "out": "out"}
    with pytest.raises(BenchError, match="the GPU is unusable in this process since still · p001"):
        bench.run(**options)
    gpu.is_broken = False
    assert bench.run(**options, redo="failed")["value"].count() >= 4
    assert [record.scores["exposure"].status for record in Store("out").records()] == 4 * ["ok"]


VARIANT = """
from baselines.freenoise.method import FreeNoise
from generators.api import method

@method(name="variant", title="Variant", paper="", licence="", continues_start=False, based_on="freenoise")
class Variant(FreeNoise):
    pass
"""


@pytest.mark.parametrize("name", ["freenoise", "variant"])
@pytest.mark.parametrize(("card_gb", "offload"), [(24, "model"), (80, "none")])
def test_a_model_that_exceeds_the_card_starts_with_offloading(name, card_gb, offload, monkeypatch, tmp_path):
    (tmp_path / "variant.py").write_text(VARIANT)
    catalog = find_plugins([str(tmp_path / "variant.py")])
    report_gpus(monkeypatch, [card_gb])
    properties = SimpleNamespace(**{**vars(torch.cuda.get_device_properties()), "total_memory": card_gb * 1e9})
    monkeypatch.setattr("torch.cuda.get_device_properties", lambda index=0: properties)
    method = Runners(plan(catalog, load_profile("paper"), methods=name, prompts="1"), catalog).get(name)
    assert method.runner.settings["offload"] == offload
    assert ("an estimated 33 GB" in method.memory) == (offload == "model")


# -- a user's method in the calling program ----------------------------------------------------------------------------

PATCHING_METHOD = """
import statistics
from dataclasses import dataclass
import numpy as np
from generators.api import method

@method(name="mine", title="Mine", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass
class Mine:
    offload: str = "none"

    def generate(self, request, start):
        statistics.level += 50
        if self.offload == "none":
            raise MemoryError
        yield np.full((request.num_frames, request.height, request.width, 3), statistics.level, np.uint8)

statistics.level = 0
"""


@pytest.mark.slow
def test_the_only_method_of_a_python_call_is_retried_in_a_fresh_process(here, capsys, monkeypatch):
    monkeypatch.setattr("statistics.level", 0, raising=False)
    write({"scoring/level.py": define_metric(), "mine.py": PATCHING_METHOD})
    assert get_means(run("mine", "mine.py")) == {"mine": 50}
    assert "continues in a fresh one" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize("error", ["ValueError", f"OSError({errno.EIO}, 'last.pt')"])
def test_a_loader_that_failed_in_a_python_call_does_not_run_there_again(here, error, monkeypatch):
    monkeypatch.setattr("statistics.level", 0, raising=False)
    method = PATCHING_METHOD.replace('self.offload == "none"', '"red" in request.prompt').replace("MemoryError", error)
    write({"scoring/level.py": define_metric(), "mine.py": method})
    bench.run("mine", "p.txt", "tiny.toml", plugins=["scoring/level.py", "mine.py"], metrics="level", out="out")
    failed, finished = Store("out").records()
    assert (failed.status, finished.scores["level"].value) == ("failed", 50)


def test_offloading_that_a_method_cannot_do_does_not_fail_its_other_videos(here, monkeypatch):
    def generate(self, request, start):
        if self.offload != "none":
            raise NotImplementedError
        if "red" in request.prompt:
            raise MemoryError
        yield start.frames[:1].repeat(request.num_frames - len(start.frames), axis=0)

    monkeypatch.setattr("baselines.svd.Svd.__post_init__", lambda self: None)  # It rejects offloading on a CPU.
    monkeypatch.setattr("baselines.svd.Svd.generate", generate)
    grid = plan(find_plugins(), load_profile("tiny.toml", ["run.metrics=[]"]), methods="svd", prompts="p.txt")
    worker = Worker(grid, Store("out"))
    failed, finished = (worker.run(Task("video", cell)).record for cell in grid.cells)
    assert (failed.failure.cause, finished.status) == ("out of memory", "ok")
    assert "NotImplementedError" in failed.reason


def test_the_advice_for_a_shard_retries_the_videos_of_that_shard(here, monkeypatch, capsys):
    write_inputs(here, BRIGHTNESS, Path("tiny.toml").read_text(), "".join(f"prompt {n}\n" for n in range(7)))
    write_first_chunks(here)
    monkeypatch.setattr("bench.execution.placement._has_large_built_in_model", lambda grid: False)
    with monkeypatch.context() as patch:
        patch.setattr(Pan, "generate", None)
        assert call(*arguments("--shard", "1/2", "--quiet", methods="still,pan")) == 1
    advice = capsys.readouterr().err.partition("set aside again: python -m bench ")[2].splitlines()[0]
    assert call(*shlex.split(advice)) == 0
    assert [record.status for record in Store("out").records()] == 7 * ["ok"]


@pytest.mark.parametrize("is_external", [False, True])
def test_a_metric_that_hangs_costs_only_its_own_score(here, is_external):
    hang = "import signal, time; signal.setitimer(signal.ITIMER_REAL, 0.01); time.sleep(100)"
    write({"scoring/level.py": define_metric(hang), "p.txt": "a red circle"})
    options = {"plugins": ["scoring/level.py"], "metrics": "flickering,level,exposure", "executor": "serial"}
    options |= {"set": {"run.timeout": 300}, "out": "out"}
    if is_external:
        np.save("a.npy", np.zeros((8, 16, 16, 3), np.uint8))
        options["out"] = "scores"
    for redo in ("", "failed"):
        if is_external:
            bench.score("a.npy", redo=redo, **options)
        else:
            bench.run("still", "p.txt", "tiny.toml", redo=redo, **options)
    (record,) = Store(options["out"]).records()
    assert [record.scores[name].status for name in ("flickering", "level", "exposure")] == ["ok", "failed", "ok"]


@pytest.mark.slow
def test_a_metric_that_kills_its_worker_costs_only_its_own_score(here):
    write(
        {"scoring/level.py": define_metric("__import__('os')._exit(1)"), "mine.py": define_method("mine", "level = 9")}
    )
    plugins = ["--plugin", "scoring/level.py", "--plugin", "mine.py", "--executor", "processes"]
    Path("p.txt").write_text("a red circle\n")
    assert call(*arguments(*plugins, "--metrics", "flickering,level,brightness", methods="mine")) == 1
    (record,) = Store("out").records()
    assert {name: score.status for name, score in record.scores.items()} == {
        "flickering": "ok",
        "level": "failed",
        "brightness": "ok",
    }


# -- hangs -------------------------------------------------------------------------------------------------------------


def test_a_video_that_hangs_in_the_calling_process_fails_and_the_run_goes_on(here, monkeypatch, capsys):
    generate = Still.generate

    def hang_on_red(self, request, start):
        if "red" in request.prompt:
            signal.setitimer(signal.ITIMER_REAL, 0.01)  # The limit itself is generous, for a busy machine.
            time.sleep(100)
        return generate(self, request, start)

    monkeypatch.setattr(Still, "generate", hang_on_red)
    bench.run("still", "p.txt", "tiny.toml", metrics="exposure", out="out", set={"run.timeout": 300})
    assert [(record.status, record.reason) for record in Store("out").records()] == [
        ("failed", "timed out after 300 s (run.timeout)"),
        ("ok", ""),
    ]
    messages = capsys.readouterr().err
    assert "[started] still · p001 · seed 0" in messages
    assert "pass --redo failed --set run.timeout=600" in messages


def test_a_constructor_that_hangs_while_the_command_plans_is_named(here, monkeypatch):
    monkeypatch.setattr(Still, "__init__", lambda self, **_: time.sleep(100))
    with pytest.raises(ConfigError, match=r"methods\.still: its constructor timed out after 0\.5 s"):
        plan(find_plugins(), load_profile("tiny.toml", ["run.timeout=0.5"]), methods="still", prompts="p.txt")


def test_an_interruption_names_the_running_video(here, monkeypatch, capsys):
    monkeypatch.setattr(Pan, "generate", lambda *_: signal.raise_signal(2))
    with pytest.raises(KeyboardInterrupt):
        bench.run("pan", "p.txt", "tiny.toml", metrics="exposure", out="out")
    assert "[interrupted] pan · p001 · seed 0" in capsys.readouterr().err


# -- `--redo all` ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("has_new_checkpoint", [False, True])
def test_an_interrupted_redo_is_resumed_unless_the_checkpoint_has_changed_again(here, has_new_checkpoint, capsys):
    body = (
        "level = int(Path('last.pt').read_text()); print('generating', request.prompt); "
        "'blue' in request.prompt and Path('stop').exists() and (Path('stop').unlink(), signal.raise_signal(2))"
    )
    write({"scoring/level.py": define_metric(), "mine.py": define_method("mine", body, "import signal\n")})
    write({"last.pt": "10", "stop": ""})
    options = {"plugins": ["scoring/level.py", "mine.py"], "metrics": "level", "out": "out", "redo": "all"}
    with pytest.raises(KeyboardInterrupt):
        bench.run("mine", "p.txt", "tiny.toml", **options)
    if has_new_checkpoint:
        write({"last.pt": "200"})
    bench.run("mine", "p.txt", "tiny.toml", **options)
    assert {record.scores["level"].value for record in Store("out").records()} == {200 if has_new_checkpoint else 10}
    assert capsys.readouterr().err.count("generating a red") == 1 + has_new_checkpoint
    assert not list(Path("out").glob("redo-*"))


@pytest.mark.usefixtures("shared_imports")
def test_an_interruption_of_the_final_table_does_not_advise_to_redo_all(here, monkeypatch, capsys):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr("bench.cli.run_progress.format_last_line", interrupt)
    assert call(*arguments("--redo", "all", "--quiet", methods="still")) == 130
    assert "--redo failed" in capsys.readouterr().err.partition("To resume")[2]
