"""Under torchrun or accelerate, each rank has its own GPUs, and models have a process group of their own."""

import os
import re
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

import bench
from baselines.adapters.program.process_group import build_environment
from bench.cli import cli
from tests.support.commands import call
from tests.support.tiny_grid import PROFILE, PROMPTS, arguments, videos, write_first_chunks, write_inputs

pytestmark = pytest.mark.usefixtures("workdir")


PLUGIN = """
import os
from dataclasses import dataclass
import numpy as np
from generators.api import method

@method(name="joins", title="Joins", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass
class Joins:
    def generate(self, request, start):
        if "LOCAL_RANK" in os.environ:
            import torch.distributed as distributed
            assert os.environ["WORLD_SIZE"] == "1"
            distributed.init_process_group("gloo")
            distributed.barrier()
            distributed.destroy_process_group()
        with open("calls.txt", "a") as calls:
            print(request.prompt, file=calls)
        rng = np.random.default_rng([len(request.prompt), int(os.environ.get("RANK", 0))])
        yield rng.integers(0, 256, (request.num_frames, request.height, request.width, 3), np.uint8)
"""

RECORDING_PLUGIN = """
import os
from dataclasses import dataclass
from pathlib import Path
import numpy as np
from generators.api import method

@method(name="mine", title="Mine", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass
class Mine:
    def generate(self, request, start):
        Path("seen.txt").write_text(os.path.expandvars("$RANK $LOCAL_RANK $CUDA_VISIBLE_DEVICES"))
        yield np.load("video.npy")
"""

RECORDING_PROGRAM = """
class = "command"
cwd = "."
argv = ["sh", "-c", "echo $RANK $LOCAL_RANK $CUDA_VISIBLE_DEVICES > seen.txt; cp video.npy $0", "{work}/video.npy"]
result = "{work}/video.npy"
conditioning = "nothing"
"""
RECORDING_PROGRAMS = f"""
[methods.program]{RECORDING_PROGRAM}
[methods.pinned]{RECORDING_PROGRAM}
env.CUDA_VISIBLE_DEVICES = "2"
"""


@pytest.fixture
def second_rank(monkeypatch):
    variables = {"RANK": "1", "LOCAL_RANK": "1", "WORLD_SIZE": "2", "LOCAL_WORLD_SIZE": "2"}
    for name, value in (variables | {"TORCHELASTIC_USE_AGENT_STORE": "True"}).items():
        monkeypatch.setenv(name, value)
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)


@pytest.mark.usefixtures("second_rank")
@pytest.mark.parametrize(
    ("command", "gpus", "visible", "local_rank"),
    [
        ("run", "4,5", "5", "0"),
        ("score", 2, "1", "0"),
        ("run", 1, "0", "0"),
        ("run", "", "", "0"),
        ("run --profile paper --executor processes --gpus-per-worker 2", 4, "1,3", "0"),
        ("run --profile paper --executor processes --workers 2", "4,5", "4,5", "1"),
        ("run --set run.device=cuda:1", "4,5", "4,5", "1"),
        ("run --set methods.svd.device=cuda:1", "4,5", "4,5", "1"),
        ("score --device cuda:1", "4,5", "4,5", "1"),
        ("run --plugin selects.py", "0,1", "0,1", "1"),
    ],
)
def test_a_rank_sees_only_its_gpus_unless_the_user_selects_them(command, gpus, visible, local_rank, monkeypatch):
    Path("selects.py").write_text('import os\nos.environ["CUDA_VISIBLE_DEVICES"] = os.environ["LOCAL_RANK"]')
    if isinstance(gpus, str):
        monkeypatch.setenv("CUDA_VISIBLE_DEVICES", gpus)
    else:
        monkeypatch.setattr("bench.cli.ranks._count_gpus", lambda: gpus)
    seen = {}
    monkeypatch.setattr(cli.commands[command.split()[0]], "callback", lambda **_: seen.update(os.environ))
    assert call(*command.split()) == 0
    assert (seen["CUDA_VISIBLE_DEVICES"], seen["LOCAL_RANK"], seen["WORLD_SIZE"]) == (visible, local_rank, "1")
    assert (os.environ["LOCAL_RANK"], os.environ["WORLD_SIZE"]) == ("1", "2")


@pytest.mark.usefixtures("second_rank")
def test_a_program_that_the_python_api_starts_leaves_the_group_but_its_caller_stays():
    before = dict(os.environ)
    variables = build_environment({"MASTER_PORT": "1234"})
    assert [variables[name] for name in ("RANK", "WORLD_SIZE", "LOCAL_RANK", "MASTER_PORT")] == ["0", "1", "1", "1234"]
    assert "TORCHELASTIC_USE_AGENT_STORE" not in variables
    assert dict(os.environ) == before


@pytest.mark.usefixtures("second_rank")
@pytest.mark.parametrize(
    ("rank", "size", "visible"), [(0, "6", "6,7"), (1, "6", "7,6"), (4, "6", "6,7"), (3, "", "7,6")]
)
def test_a_list_with_fewer_gpus_than_ranks_stays_whole(rank, size, visible, monkeypatch):
    for name, value in {"LOCAL_RANK": str(rank), "LOCAL_WORLD_SIZE": size, "CUDA_VISIBLE_DEVICES": "6,7"}.items():
        monkeypatch.setenv(name, value)
    seen = {}
    monkeypatch.setattr(cli.commands["run"], "callback", lambda **_: seen.update(os.environ))
    assert call("run") == 0
    assert (seen["CUDA_VISIBLE_DEVICES"], seen["LOCAL_RANK"]) == (visible, "0")


@pytest.mark.usefixtures("second_rank")
@pytest.mark.parametrize(
    ("caller", "method", "rank", "expected"),
    [
        pytest.param("command", "mine", "1", "RANK=0, LOCAL_RANK=0 and GPU 5", marks=pytest.mark.slow),
        ("command", "program", "1", "RANK=0, LOCAL_RANK=0 and GPU 5"),
        ("command", "pinned", "1", "RANK=0, LOCAL_RANK=0 and GPU 2"),
        ("script", "program", "1", "RANK=0, LOCAL_RANK=1 and GPUs 4,5"),
        ("script", "mine", "1", "RANK=1, LOCAL_RANK=1 and GPUs 4,5"),
        ("command", "program", "0", ""),
        ("command", "still", "1", ""),
    ],
)
def test_one_note_has_the_values_that_a_user_s_model_sees(caller, method, rank, expected, monkeypatch, capsys):
    monkeypatch.setenv("RANK", rank)
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "4,5")
    write_inputs(Path(), RECORDING_PLUGIN if method == "mine" else "", PROFILE + RECORDING_PROGRAMS)
    write_first_chunks(Path())
    np.save("video.npy", np.zeros((21, 16, 24, 3), np.uint8))
    plugins = ["plugin.py"] if method == "mine" else []
    if caller == "script":
        bench.run(method, "p.txt", "tiny.toml", metrics="exposure", out="out", plugins=plugins)
    else:
        command = f"run --methods {method} --prompts p.txt --profile tiny.toml --metrics exposure --out out"
        assert call(*command.split(), *(f"--plugin={plugin}" for plugin in plugins)) == 0
    notes = re.findall(r"note: on rank (\d), models start with (.*) \((\w+)\)", capsys.readouterr().err)
    assert notes == ([(rank, expected, method)] if expected else [])
    if expected:
        assert re.findall(r"\d", Path("seen.txt").read_text()) == re.findall(r"\d", expected)


@pytest.mark.slow
def test_torchrun_generates_each_video_once_and_gives_a_serial_run_s_results(monkeypatch):
    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo0" if sys.platform == "darwin" else "lo")
    for name, text in {"tiny.toml": PROFILE, "p.txt": PROMPTS, "plugin.py": PLUGIN}.items():
        Path(name).write_text(text)
    launcher = "-m torch.distributed.run --nproc_per_node 2 --rdzv-backend c10d --rdzv-endpoint 127.0.0.1:0"
    launcher += " --local-addr 127.0.0.1 -m bench"
    command = [sys.executable, *launcher.split(), *arguments("--metrics", "exposure", methods="joins")]
    subprocess.run(command, check=True)
    assert sorted(Path("calls.txt").read_text().splitlines()) == sorted(PROMPTS.splitlines())
    assert call(*arguments("--metrics", "exposure", methods="joins", out="serial")) == 0
    assert videos("out") == videos("serial")
    assert bench.load("out")["value"].equals(bench.load("serial")["value"])
