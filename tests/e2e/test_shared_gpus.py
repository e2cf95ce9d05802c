"""`run`, `score` and `Monitor` in real processes, on a machine whose GPUs other jobs fill, reserve and free."""

import os
import random
import subprocess
import sys
from pathlib import Path

import pytest

from bench.store.store import Store
from tests.support.fork_server import FORKING_BENCH
from tests.support.shared_gpus import create_machine, list_waits
from tests.support.stores import write_flat_video

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.name == "nt", reason="the imitated nvidia-smi is a shell script")]

METRIC = '''
import os
from dataclasses import dataclass

import torch

from metrics import PerFrame, metric


@metric(name="light", title="Light", unit="0..255", better="neither", version="1")
@dataclass
class Light(PerFrame):
    """Stands for a network with a kernel that runs on the current GPU."""

    device: str = "cpu"

    def begin(self, prompt, fps):
        if "FAILS_TO_LOAD" in os.environ:
            torch.cuda.synchronize()
        return super().begin(prompt, fps)

    def measure(self, frames):
        torch.cuda.synchronize()
        return frames.mean(axis=(1, 2, 3))
'''

METHOD = """
from dataclasses import dataclass

import numpy as np
import torch

from generators.api import method


@method(name="ours", title="Ours", paper="", license="none", continues_start=False, reads_start=False)
@dataclass
class Ours:
    device: str = "cpu"

    def generate(self, request, start):
        torch.cuda.synchronize()
        image = np.random.default_rng(len(request.prompt)).integers(30, 225, (4, 4, 3), dtype="uint8")
        for index in range(request.num_frames):
            yield np.roll(image.repeat(16, 0).repeat(16, 1), index, 1)[None]
"""

NUM_VIDEOS = 6
COMMANDS = {
    "run": "run --plugin ours.py --plugin light.py --methods ours --prompts prompts.txt --frames 8 --metrics light",
    "score": "score clips --plugin light.py --metrics light",
}


def write_project(folder: Path) -> None:
    (folder / "light.py").write_text(METRIC)
    (folder / "ours.py").write_text(METHOD)
    (folder / "prompts.txt").write_text("".join(f"a {'big ' * number}fox\n" for number in range(NUM_VIDEOS)))
    (folder / "clips").mkdir()
    for number in range(NUM_VIDEOS):
        write_flat_video(folder / f"clips/{number}.mkv", 100 + number, count=4)


def run_on_machine(folder: Path, phases: dict[int, list[str]], *arguments: str) -> list[tuple[int, str]]:
    """Run Python in a new project, and return the waits for the GPUs."""
    write_project(folder)
    environment = os.environ | create_machine(folder / "machine", phases)
    done = subprocess.run([sys.executable, *arguments], cwd=folder, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return list_waits(folder / "machine")


def run_bench(folder: Path, phases: dict[int, list[str]], line: str) -> list[tuple[int, str]]:
    """Run a command whose processes share their imports, because each retry would import PyTorch again."""
    return run_on_machine(folder, phases, *FORKING_BENCH, *line.split(), "--out", "out")


def read_results(folder: Path) -> dict[str, tuple[str, str, float | None]]:
    """Return the status, the frames' hash and the score of each video by its key."""
    records = Store(str(folder / "out")).records_without_series()
    return {record.key: (record.status, record.video_sha256, record.scores["light"].value) for record in records}


@pytest.fixture(scope="module", params=COMMANDS)
def clean_run(request, tmp_path_factory) -> tuple[str, dict[str, tuple[str, str, float | None]]]:
    """A command, and its results on one GPU that is named by its index."""
    folder = tmp_path_factory.mktemp("clean")
    waits = run_bench(folder, {0: ["full", "free"]}, f"{COMMANDS[request.param]} --device cuda:1")
    assert set(waits) == {(1, "free")}
    results = read_results(folder)
    assert [status for status, _, value in results.values() if value is not None] == ["ok"] * NUM_VIDEOS
    return COMMANDS[request.param], results


@pytest.mark.parametrize(("seed", "options"), [(0, ""), (1, "--workers 1"), (2, "--workers 2")])
def test_the_results_equal_those_of_a_clean_run(clean_run, seed, options, tmp_path) -> None:
    command, expected = clean_run
    chance = random.Random(seed)
    before = [chance.choice(["full", "reserved"]), *chance.sample(["free", chance.choice(["full", "reserved"])], 2)]
    after = before[1:] + before[:1]  # The free GPU is taken, and another one is freed.
    waits = run_bench(tmp_path, {0: before, chance.randint(2, 4): after}, f"{command} --device cuda {options}")
    assert read_results(tmp_path) == expected
    assert len({gpu for gpu, state in waits if state == "free"}) == 2


def test_the_first_worker_of_score_may_fail_to_load_its_networks(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("FAILS_TO_LOAD", "1")
    run_bench(tmp_path, {0: ["full", "free"]}, f"{COMMANDS['score']} --device cuda")
    assert sorted(value for _, _, value in read_results(tmp_path).values()) == list(range(100, 100 + NUM_VIDEOS))


def test_monitor_uses_only_the_gpu_of_the_training_process(tmp_path) -> None:
    package = tmp_path / "light-1.dist-info"
    package.mkdir()
    (package / "METADATA").write_text("Name: light\nVersion: 1\n")
    (package / "entry_points.txt").write_text("[bench.metrics]\nlight = light:Light\n")
    program = (
        "import numpy as np, torch, bench; torch.cuda._maybe_exchange_device(1); torch.cuda.synchronize();"
        "monitor = bench.Monitor('out', metrics='light', device='cuda');"
        "assert monitor.log(1, np.full((4, 16, 16, 3), 100, np.uint8), 'a wall')['light'] == 100"
    )
    assert run_on_machine(tmp_path, {0: ["full", "free"]}, "-c", program) == [(1, "free")] * 2


def test_an_external_program_sees_only_the_given_gpu(tmp_path) -> None:
    (tmp_path / "lab.toml").write_text(
        'extends = "mini"\n[methods.mine]\nclass = "command"\ncwd = "."\nconditioning = "nothing"\nresult = "out.mkv"\n'
        'argv = ["sh", "sample.sh", "{work}/out.mkv", "{prompt}"]\n'
    )
    (tmp_path / "sample.sh").write_text('echo "$CUDA_VISIBLE_DEVICES" > seen.log; cp clips/0.mkv "$1"')
    line = "run --profile lab.toml --methods mine --prompts 1 --frames 4 --metrics exposure --device cuda:1"
    assert run_bench(tmp_path, {0: ["full", "free"]}, line) == []
    assert (tmp_path / "seen.log").read_text() == "1\n"
