"""A user's method generates in a process of its own, so nothing that it changes reaches another method or a metric."""

import os
import random
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import numpy as np
import psutil
import pytest

from bench.config.catalog import find_plugins
from bench.config.method_source import locate_method
from bench.errors import ConfigError
from bench.execution.method_process import MethodProcess, Setup
from bench.execution.methods import Attempt, AttemptFailed
from bench.store.store import Store
from generators.api import InitialChunk, Request
from tests.support.commands import call
from tests.support.repositories import define_method, define_metric, get_means, run, write, write_changing_methods
from tests.support.tiny_grid import environment

RUN = ["run", "--plugin", "scoring/level.py", "--metrics", "level", "--frames", "2", "--out", "out", "--quiet"]
RUN += ["--set", "video.height=16", "--set", "video.width=16"]


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    write({"scoring/level.py": define_metric()})


def start_command(*words, **options):
    options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **options}
    return subprocess.Popen([sys.executable, "-m", "bench", *RUN, *words], env=environment(), text=True, **options)


def list_plugins(names):
    return [word for name in names for word in ("--plugin", f"{name}/method.py")]


# -- the property ------------------------------------------------------------------------------------------------------

PROGRAM = """
import sys
from tests.support.repositories import run
names = sys.argv[1:]
run(",".join(names), *(f"{name}/method.py" for name in names), prompts=2)
"""


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "executor"), list(enumerate(["serial", "processes", "python"])))
def test_every_video_and_score_is_that_of_the_method_alone(seed, executor):
    rng = random.Random(seed)
    levels = write_changing_methods(rng)
    names = rng.sample(list(levels), len(levels))
    if executor == "python":
        subprocess.run([sys.executable, "-c", PROGRAM, *names], env=environment(), check=True)
    else:
        options = ["--executor", executor, "--prompts", "2", "--methods", ",".join(names)]
        workers = ["--workers", "2"] if executor == "processes" else []
        command = start_command(*options, *workers, *list_plugins(names))
        _, errors = command.communicate()
        assert command.returncode == 0, errors
    found = sorted((record.method, record.scores["level"].value) for record in Store("out").records())
    assert found == sorted([*levels.items()] * 2)


def test_the_only_method_of_a_call_keeps_its_settings_and_the_metrics_do_not_get_them():
    import torch

    load = "import functools\n@functools.cache\ndef load():\n    torch.autocast('cpu').__enter__(); os.chdir(HERE)\n"
    top = "import os, torch\ntorch.set_grad_enabled(False)\n" + load
    seen = "torch.is_autocast_enabled('cpu') + 2 * (not torch.is_grad_enabled()) + 4 * Path('method.py').exists()"
    write(
        {
            "mine/method.py": define_method(
                "mine", f"load(); level = 100 + {seen} + (os.getpid() != {os.getpid()}) * 8", top
            )
        }
    )
    write({"scoring/level.py": define_metric(f"levels += 1000 * ({seen})", "import torch\n")})
    folder = Path.cwd()
    try:
        assert get_means(run("mine", "mine/method.py", prompts=2)) == {"mine": 107}
        assert (torch.is_grad_enabled(), torch.is_autocast_enabled("cpu"), Path.cwd()) == (True, False, folder)
    finally:
        torch.autocast_decrement_nesting()


# -- the process -------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_each_method_is_loaded_once_sees_no_arguments_and_pays_for_its_own_memory():
    top = "import argparse, os\nargparse.ArgumentParser().parse_args()\nWEIGHTS = np.ones(60_000_000, np.uint8)\n"
    body = "print(os.getpid(), file=open('log.out', 'a')); level = 100"
    write({f"{name}/method.py": define_method(name, body, top) for name in ("first", "second")})
    assert (
        call(
            *RUN,
            "--executor",
            "serial",
            "--prompts",
            "3",
            "--methods",
            "first,second",
            *list_plugins(["first", "second"]),
        )
        == 0
    )
    first, second, *later = Path("log.out").read_text().split()
    assert later == [first, first, second, second]  # Each has made one video before any has made its second.
    assert len({first, second, str(os.getpid())}) == 3
    assert not any(psutil.pid_exists(int(pid)) for pid in (first, second))
    assert all(60 <= record.cost["peak_rss_mb"] < 100 for record in Store("out").records())


@pytest.mark.slow
def test_idle_methods_give_up_their_process_if_memory_is_short(monkeypatch):
    monkeypatch.setattr("bench.execution.runners.available_memory", lambda: 0)
    body = "print(os.getpid(), len(psutil.Process(os.getppid()).children()), file=open('log.out', 'a')); level = 100"
    methods = [define_method(name, body, "import os, psutil\n") for name in ("first", "second")]
    write({"scoring/level.py": "".join([define_metric(), *methods])})
    others = len(psutil.Process().children())
    run("first,second", prompts=2)
    pids, counts = zip(*(line.split() for line in Path("log.out").read_text().splitlines()), strict=True)
    assert (len(set(pids)), set(counts)) == (4, {str(others + 2)})  # The method's process and its watchdog.


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_a_method_may_change_its_own_settings(monkeypatch):
    monkeypatch.setattr("bench.execution.runners.available_memory", lambda: 0)  # Each video gets a new process.
    fields = "options: dict = dataclasses.field(default_factory=lambda: {'level': 100})"
    body = "level = self.options.pop('level', 20); self.options['callback'] = lambda: None"
    methods = [define_method(name, body, "import dataclasses\n", fields) for name in ("first", "second")]
    write({"scoring/level.py": "".join([define_metric(), *methods])})
    assert get_means(run("first,second", prompts=2)) == {"first": 100, "second": 100}


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_a_setting_may_have_a_type_that_the_plugin_defines():
    top = "import collections, enum\nMode = enum.StrEnum('Mode', 'fast slow')\n"
    top += "Size = collections.namedtuple('Size', 'rows columns')\n"
    fields = "mode: Mode = Mode.fast; size: Size = Size(100, 1)"
    write({"mine.py": define_method("mine", "level = self.size.rows + (self.mode is Mode.slow)", top, fields)})
    write({"other.py": define_method("other", "level = 70")})
    scores = run("mine,other", "mine.py", "other.py", set={"methods.mine.mode": "slow"})
    assert get_means(scores) == {"mine": 101, "other": 70}


@pytest.mark.slow
def test_a_setting_whose_default_is_a_path_can_be_set_and_is_watched():
    body = "level = int(self.checkpoint.read_text())"
    source = define_method("mine", body, "from pathlib import Path\n", "checkpoint: Path = Path('first.pt')")
    write({"mine.py": source, "first.pt": "100", "second.pt": "70"})
    assert get_means(run("mine", "mine.py")) == {"mine": 100}
    write({"first.pt": "90"})
    with pytest.raises(ConfigError, match=r"first.pt changed"):
        run("mine", "mine.py")
    for path in ("second.pt", Path("second.pt")):
        assert get_means(run("mine", "mine.py", set={"methods.mine.checkpoint": path})) == {"mine": 70}


def test_a_killed_method_fails_its_own_video_with_the_serial_executor(capsys):
    body = "level = 100 if request.seed else os.kill(os.getpid(), 9)"
    write({"scoring/level.py": define_metric() + define_method("mine", body, "import os\n")})
    options = ["--executor", "serial", "--prompts", "1", "--seeds", "0,1", "--set", "run.max_retries=1"]
    assert call(*RUN, *options, "--methods", "mine") == 1
    killed, finished = Store("out").records()
    assert killed.reason.startswith("mine lost its process: killed by SIGKILL")
    assert len(killed.lost) == 2
    assert finished.scores["level"].value == 100


@pytest.mark.slow
def test_a_method_that_is_killed_between_videos_leaves_no_forked_child_to_block_the_worker():
    fork = "child = multiprocessing.get_context('fork').Process(target=time.sleep, args=[60]); child.start()"
    body = f"{fork}; Path('pids').write_text(f'{{os.getpid()}} {{child.pid}}'); level = 100"
    write({"mine.py": define_method("mine", body, "import multiprocessing, os, time\n")})
    source = locate_method(find_plugins(["mine.py"]).methods["mine"])
    method = MethodProcess(Setup("mine", source, {}, "", threads=1), environment(), reads_input=False)
    frames = np.zeros((16, 256, 256, 3), np.uint8)  # They do not fit into the connection's buffer.
    attempt = Attempt(Request("", 0, 2, 16, 16, 8), 0, InitialChunk(frames, frames))
    method.generate(attempt, lambda chunk: None)
    process, child = (psutil.Process(int(pid)) for pid in Path("pids").read_text().split())
    process.kill()
    with ThreadPoolExecutor() as threads:
        assert isinstance(threads.submit(method.generate, attempt, lambda chunk: None).exception(30), AttemptFailed)
    with suppress(psutil.NoSuchProcess):
        for _ in range(300):
            if child.status() == psutil.STATUS_ZOMBIE:
                return
            time.sleep(0.1)
        pytest.fail("the forked child is still running")


@pytest.mark.slow
@pytest.mark.parametrize("culprit", ["method", "metric"])
def test_a_crashed_process_leaves_its_output_and_no_server(culprit, capfd):
    crash = "os.system('sleep 600 & echo $! > server'); print('loading'); print('KeyError: vae'); os._exit(3)"
    write({"scoring/level.py": define_metric(crash if culprit == "metric" else "", "import os\n")})
    write({"mine.py": define_method("mine", crash if culprit == "method" else "level = 100", "import os\n")})
    if culprit == "method":
        command = [*RUN, "--plugin", "mine.py", "--methods", "mine", "--prompts", "1", "--executor", "serial"]
    else:  # With a time limit, even a small job gets a worker process.
        np.save("a.npy", np.zeros((2, 16, 16, 3), np.uint8))
        command = ["score", "a.npy", *RUN[1:5], "--out", "out", "--set", "run.timeout=300"]
    assert call(*command, "--set", "run.max_retries=0") == 1
    (record,) = Store("out").records()
    assert record.reason.endswith("ended with exit code 3; KeyError: vae")
    assert Path(record.source).name == ("a.npy" if culprit == "metric" else "")
    (log,) = Path("out/logs", "mine" if culprit == "method" else "workers").iterdir()
    assert log.read_text() == "loading\nKeyError: vae\n"
    messages = capfd.readouterr().err
    assert "loading\nKeyError: vae\n" in messages
    assert f"Output: {log}" in messages
    with suppress(psutil.NoSuchProcess):
        assert psutil.Process(int(Path("server").read_text())).status() == psutil.STATUS_ZOMBIE
    assert not list(Path("out").rglob(".*"))


@pytest.mark.core
@pytest.mark.slow
def test_a_video_survives_the_loss_of_the_worker_that_scores_it():
    dies_once = "Path('died').exists() or (Path('died').touch(), __import__('os')._exit(1))"
    write({"scoring/level.py": define_metric(dies_once)})
    write({"mine/method.py": define_method("mine", "print(file=open('log.out', 'a')); level = 100")})
    assert get_means(run("mine", "mine/method.py", executor="processes")) == {"mine": 100}
    assert Path("log.out").read_text() == "\n"


@pytest.mark.slow
def test_breakpoint_works_with_the_serial_executor():
    write({"mine/method.py": define_method("mine", "level = 100; breakpoint()")})
    options = ["--executor", "serial", "--prompts", "1", "--methods", "mine"]
    command = start_command(*options, *list_plugins(["mine"]), stdin=subprocess.PIPE)
    _, errors = command.communicate("level = 150\ncontinue\n")
    assert "(Pdb)" in errors
    assert [record.scores["level"].value for record in Store("out").records()] == [150]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("executor", "number", "whole_group"),
    [("serial", signal.SIGINT, True), ("serial", signal.SIGTERM, False), ("processes", signal.SIGTERM, True)],
)
def test_an_interrupt_leaves_no_process_and_says_how_to_resume(executor, number, whole_group):
    body = "subprocess.Popen(['sleep', '600'], start_new_session=True); Path('started').touch(); time.sleep(600)"
    write({"mine/method.py": define_method("mine", body, "import subprocess, time\n")})
    options = ["--executor", executor, "--prompts", "1", "--methods", "mine"]
    command = start_command(*options, *list_plugins(["mine"]), start_new_session=True)
    while not Path("started").exists():
        assert command.poll() is None, command.communicate()
        time.sleep(0.05)
    (os.killpg if whole_group else os.kill)(command.pid, number)
    _, errors = command.communicate(timeout=120)  # It returns once all that have inherited the pipes have ended.
    assert command.returncode == 128 + number
    assert "To resume, run: python -m bench run" in errors
    assert "leaked" not in errors
    assert "Traceback" not in errors
    assert not list(Store("out").records())


# -- relative paths ----------------------------------------------------------------------------------------------------

READ_WEIGHTS = "level = int(resolve_weights('hub:owner/model/model.pt', self.weights_dir).read_text())"


@pytest.mark.slow
@pytest.mark.parametrize("when", ["import", "generate"])
@pytest.mark.parametrize(
    ("setting", "value", "body", "level"),
    [
        ("run.weights_dir", "weights", READ_WEIGHTS, 50),
        ("methods.ours.weights_dir", "weights", READ_WEIGHTS, 50),
        ("methods.ours.checkpoint", "weights/last.pt", "level = int(Path(self.checkpoint).read_text())", 100),
        ("methods.ours.checkpoint", "both.pt", "level = int(Path(self.checkpoint).read_text())", 70),
    ],
    ids=["run", "method", "setting", "the repository's own file"],
)
@pytest.mark.usefixtures("shared_imports")
def test_a_relative_path_is_found_after_chdir(when, setting, value, body, level):
    top = "import os\nfrom generators.weights import resolve_weights\n" + "os.chdir(HERE)\n" * (when == "import")
    body = "os.chdir(HERE); " * (when == "generate") + body
    write({"repo/method.py": define_method("ours", body, top, "weights_dir: str = ''; checkpoint: str = ''")})
    write({"weights/last.pt": 100, "weights/owner/model/model.pt": 50, "both.pt": 60, "repo/both.pt": 70})
    assert get_means(run("ours", "repo/method.py", set={setting: value})) == {"ours": level}


def test_a_plugin_that_stays_in_the_directory_gets_its_settings_as_they_are():
    write({"repo/method.py": define_method("ours", "level = 10 * len(self.mode)", fields="mode: str = ''")})
    Path("weights").mkdir()
    assert get_means(run("ours", "repo/method.py", set={"methods.ours.mode": "weights"})) == {"ours": 70}


def test_a_metric_that_changes_the_directory_finds_its_file_and_leaves_the_results_in_place():
    body = "os.chdir(HERE); levels += int(Path(self.checkpoint).read_text())"
    write({"scoring/level.py": define_metric(body, "import os\n", "checkpoint: str = ''")})
    method = define_method("ours", "os.system('echo call >> calls.log'); level = 100", "import os\n")
    write({"model.py": method, "weights/last.pt": 100})
    results = run("ours", "model.py", prompts=2, set={"metrics.level.checkpoint": "weights/last.pt"})
    assert get_means(results) == {"ours": 200}
    assert Path("calls.log").read_text().count("call") == 2
    assert not Path("scoring/out").exists()


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
@pytest.mark.parametrize("owner", ["program", "method"])
def test_a_method_may_delete_its_working_folder_while_a_relative_folder_is_on_the_path(owner):
    body = "os.chdir(folder := tempfile.mkdtemp()); os.rmdir(folder); from helper import level"
    if owner == "program":
        sys.path.insert(0, "")  # as with `python -c`, or in a notebook
    else:
        body = f"sys.path.append('.'); {body}"
    # With the metric in the methods' file, this process starts them. A spawned worker would replace the empty entry.
    plugin = define_method("a", body, "import os, tempfile\n") + define_method("b", "level = 50") + define_metric()
    write({"scoring/level.py": plugin, "scoring/helper.py": "level = 100"})
    assert get_means(run("a,b")) == {"a": 100, "b": 50}


# -- spawned processes -------------------------------------------------------------------------------------------------

SPAWN = """
import multiprocessing

class Encoder(multiprocessing.get_context("spawn").Process):
    def run(self):
        sys.exit(get_level())

def encode():
    process = Encoder()
    process.start()
    process.join()
    return process.exitcode
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("folder", "top"),
    [("repo", "def get_level(): return 90"), ("my-repo", "from .levels import get_level")],
    ids=["file", "package"],
)
def test_a_spawned_process_can_import_the_plugin(folder, top):
    write({f"{folder}/method.py": define_method("ours", "level = encode()", top + SPAWN)})
    write({f"{folder}/levels.py": "def get_level(): return 90"})
    assert get_means(run("ours", f"{folder}/method.py")) == {"ours": 90}


@pytest.mark.slow
def test_a_method_does_not_pay_for_torch_wherever_it_imports_it():
    weights = "self.weights = torch.ones(15_000_000); level = 100"  # 60 MB
    write({"early/method.py": define_method("early", weights, "import torch\n")})
    write({"late/method.py": define_method("late", f"import torch; {weights}")})
    options = ["--executor", "serial", "--prompts", "1", "--methods", "early,late", *list_plugins(["early", "late"])]
    assert call(*RUN, *options) == 0
    assert [50 < record.cost["peak_rss_mb"] < 120 for record in Store("out").records()] == [True, True]
