"""`run` and `score` on 128 imitated cores. Two workers start, and each must stay within one of 128 shares."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from bench.store.ffv1 import VideoWriter
from tests.support import tiny_grid

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs LD_PRELOAD and a C compiler"),
]

THREADS_PER_WORKER = 4096 // 128

SUPERVISING_THREADS = 7
"""Two watchdogs of two processes each, and three threads in the command."""

MAIN = """
import runpy
from bench.execution.executors import system_limits

system_limits.MAX_RESERVED_SHARES = 128
runpy.run_module("bench", run_name="__main__", alter_sys=True)
"""
"""The command, with the pools of a full node. 128 real workers would need too much memory."""

PLUGIN = '''
import json, os, subprocess
from dataclasses import dataclass

import numpy as np
import psutil

from generators.api import method
from metrics import PerFrame
from metrics.api import metric


def use_all_pools(role):
    import cv2, scipy.special

    threads = psutil.Process().num_threads()
    import tokenizers

    if role == "method":
        assert psutil.Process().num_threads() <= threads, "a forked data loader would hang in this pool"
    cv2.GaussianBlur(np.zeros((900, 900), np.uint8), (5, 5), 1)
    tokenizers.Tokenizer(tokenizers.models.BPE()).encode_batch(["a", "b"])
    threads = psutil.Process().num_threads()  # A fork would end the threads of OpenBLAS.
    inherited = subprocess.check_output("env", text=True).splitlines()
    own = [f"{name}={value}" for name, value in os.environ.items()]
    variables = sorted({line for line in own + inherited if "THREADS" in line.partition("=")[0]})
    state = {"threads": threads, "variables": variables, "opencv": cv2.getNumThreads()}
    with open(f"{role}-{os.getpid()}.json", "w") as file:
        json.dump(state, file)


@method(name="mine", title="Mine", paper="", licence="none", continues_start=True)
@dataclass
class Mine:
    """Repeat the last frame."""

    index: int = -1

    def generate(self, request, start):
        use_all_pools("method")
        yield np.repeat(start.frames[[self.index]], request.num_frames - len(start.frames), axis=0)


@metric(name="brightness", title="Brightness", unit="0..255", better="neither", version="1")
@dataclass
class Brightness(PerFrame):
    """The mean of a frame."""

    def measure(self, frames):
        use_all_pools("worker")
        return frames.mean(axis=(1, 2, 3))
'''


@pytest.fixture
def run_on_large_node(workdir):
    """Return a function that runs a command. The soft limit on open files is too low for two workers."""
    source = Path(__file__).with_name("many_cores.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", "cores.so", source, "-ldl"], check=True)
    tiny_grid.write_inputs(workdir, PLUGIN, prompts="a fox\na cat\n")
    environment = {name: value for name, value in tiny_grid.environment().items() if "THREADS" not in name}
    environment.pop("TOKENIZERS_PARALLELISM", None)  # Importing open_clip sets it to false.

    def run(arguments, **variables):
        command = ["bash", "-c", 'ulimit -Sn 24 && exec "$@"', "bash", sys.executable, "-c", MAIN, *arguments]
        variables["LD_PRELOAD"] = "./cores.so"
        done = subprocess.run([*command, "--workers", "128"], env=environment | variables, capture_output=True)
        assert done.returncode == 0, done.stderr.decode()
        assert b"limit" not in done.stderr

    return run


def read_busiest(role):
    states = [json.loads(path.read_text()) for path in Path().glob(f"{role}-*.json")]
    return max(states, key=lambda state: state["threads"])


def test_a_worker_and_its_method_fit_without_new_variables(run_on_large_node, workdir):
    tiny_grid.write_first_chunks(workdir)
    run_on_large_node(tiny_grid.arguments("--executor", "processes", methods="mine"))
    worker, method = read_busiest("worker"), read_busiest("method")
    assert worker["threads"] + method["threads"] + SUPERVISING_THREADS <= THREADS_PER_WORKER
    assert worker["variables"] == method["variables"] == []


@pytest.mark.parametrize("blas_variable", ["OMP_NUM_THREADS", "GOTO_NUM_THREADS"])
def test_the_variables_of_the_user_decide(run_on_large_node, workdir, blas_variable):
    tiny_grid.write_first_chunks(workdir)
    variables = {blas_variable: "11", "OPENCV_FOR_THREADS_NUM": "5", "RAYON_NUM_THREADS": "20"}
    run_on_large_node(tiny_grid.arguments("--executor", "processes", "--shard", "1/2", methods="mine"), **variables)
    method = read_busiest("method")
    assert method["variables"] == [f"{name}={value}" for name, value in variables.items()]
    assert method["opencv"] == 5
    assert method["threads"] > 3 * 10 + 20


@pytest.mark.parametrize("options", [[], ["--executor", "processes"]])
def test_a_worker_that_only_scores_fits(run_on_large_node, options):
    Path("clips").mkdir()
    for index in range(2):
        with VideoWriter(Path(f"clips/{index}.mkv"), 8.0) as video:
            video.write(np.full((4, 32, 32, 3), index, np.uint8))
    run_on_large_node(["score", "clips", "--plugin", "plugin.py", "--metrics", "brightness", *options])
    worker = read_busiest("worker")
    assert worker["opencv"] <= 128 // 2  # OpenCV gets the worker's share of the cores, so 128 threads in total.
    assert worker["threads"] - worker["opencv"] + SUPERVISING_THREADS <= THREADS_PER_WORKER
