"""`run --executor ray` on a real local cluster, including failures of its workers, nodes and driver."""

import contextlib
import os
import random
import shlex
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from inspect import signature
from pathlib import Path
from typing import Any

import numpy as np
import psutil
import pytest

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import BenchError, ConfigError
from bench.execution.executors.ray import connect, count_workers_on_node
from bench.execution.run import execute
from bench.execution.run_outcome import RunSummary
from bench.planning.grid import Grid, plan
from bench.planning.prepare import PreparedWork
from bench.store.file_operations import file_digest
from bench.store.store import Store
from generators.api import InitialChunk
from tests.chaos.grid import run_schedules
from tests.support.commands import ClosingLine, read_closing_line
from tests.support.repositories import write_changing_methods
from tests.support.tiny_grid import BRIGHTNESS, environment

pytestmark = pytest.mark.slow


pytest.importorskip("ray", reason="the extra `ray` is not installed")

ROOT = Path(__file__).resolve().parents[2]

PROFILE = """
name = "tiny"
[video]
num_frames = 12
height = 16
width = 16
fps = 8.0
[run]
executor = "ray"
workers = 2
threads = 1
device = "cpu"
dtype = "float32"
prompts = "p.txt"
num_prompts = 0
seeds = [0]
metrics = []
[first_chunk]
num_frames = 4
"""

PLUGIN = """
import os, time
from dataclasses import dataclass
from pathlib import Path
import numpy as np
from generators.api import method

@method(name="walk", title="Walk", paper="", licence="none", continues_start=True)
@dataclass
class Walk:
    '''Frames of noise. From `waits_from` on, a cell says that it is under way and waits until a file `go` is there.'''
    folder: str = ""
    waits_from: int = 1000
    dies_of: str = ""

    def generate(self, request, start):
        if self.dies_of and self.dies_of in request.prompt:
            os.kill(os.getppid(), 9)  # the actor
            time.sleep(60)
        if request.seed >= self.waits_from:
            Path(self.folder, f"at-{os.getppid()}").touch()
            deadline = time.monotonic() + 240
            while not Path(self.folder, "go").exists() and time.monotonic() < deadline:
                time.sleep(0.05)
        rng = np.random.default_rng(request.seed)
        yield rng.integers(0, 256, (request.num_frames - len(start.frames), 16, 16, 3), np.uint8)
"""


@pytest.fixture(scope="module", autouse=True)
def _ray_stays_on_this_machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Keep Ray from contacting other hosts, which it does even if its usage statistics are turned off.

    Without a cluster configuration in the home folder, it queries the metadata addresses of three cloud providers. It
    also reports that the statistics are off, and it probes the route to a public DNS server to find its own address.
    """
    home = tmp_path_factory.mktemp("home")
    (home / "ray_bootstrap_config.yaml").write_text("provider: {type: local}")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HOME", str(home))
        patch.setenv("RAY_USAGE_STATS_ENABLED", "0")
        patch.setenv("RAY_USAGE_STATS_REPORT_URL", os.devnull)  # not a URL, so nothing is sent
        patch.setenv("RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER", "0")  # use the loopback address
        patch.setattr("ray._private.ray_constants.ENABLE_RAY_CLUSTER", False)  # the same, read when Ray was imported
        yield


@pytest.fixture(scope="module", autouse=True)
def _restore_termination_handler() -> Iterator[None]:
    """Remove Ray's handler of SIGTERM. Commands in later tests would not install theirs, and the signal would kill."""
    handler = signal.getsignal(signal.SIGTERM)
    yield
    signal.signal(signal.SIGTERM, handler)


@pytest.fixture(scope="module")
def cluster() -> Iterator[Any]:
    """Yield a cluster with a single-core head node."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("RAY_AUTH_MODE", "disabled")
        patch.setenv("RAY_worker_niceness", "0")  # otherwise workers run at low priority and can starve
        from ray.cluster_utils import Cluster

        # Since Ray 2.61, this argument overrides the variable.
        options = {"enable_token_auth": False} if "enable_token_auth" in signature(Cluster).parameters else {}
        one = Cluster(initialize_head=True, head_node_args={"num_cpus": 1, "include_dashboard": False}, **options)
        yield one
        one.shutdown()


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    Path("tiny.toml").write_text(PROFILE)
    Path("plugin.py").write_text(PLUGIN)
    Path("p.txt").write_text("a red circle\na blue square\n")
    return tmp_path


def ran(out: str, *overrides: str, seeds: int = 1) -> RunSummary:
    """Run the grid in this process, as the command does."""
    return execute(PreparedWork(write_first_chunks(out, *overrides, seeds=seeds), find_plugins(plugins()), Store(out)))


def plugins() -> list[str]:
    return [str(Path("plugin.py").resolve())]


def write_first_chunks(out: str, *overrides: str, seeds: int) -> Grid:
    """Store first chunks, so that no text-to-video model is needed, and return the grid."""
    profile = load_profile("tiny.toml", [f"methods.walk.folder={Path().resolve()}", *overrides])
    spec = plan(find_plugins(plugins()), profile, methods="walk", seeds=range(seeds), plugins=plugins())
    (Path(out) / "starts").mkdir(parents=True, exist_ok=True)
    for cell in spec.cells:
        frames = np.full((4, 16, 16, 3), len(cell.prompt.text), np.uint8)
        if not Store(out).first_chunks.exists(cell.start_key):
            Store(out).first_chunks.publish(cell.start_key, InitialChunk(frames, frames), 8.0, {})
    return spec


def driver(out: str, address: str, *options: str) -> subprocess.Popen[str]:
    """Start and return the command. From the second seed on, generation waits for the file `go`."""
    words = ["run", "--methods", "walk", "--profile", "tiny.toml", "--plugin", "plugin.py", "--out", out]
    words += ["--address", address, "--set", "methods.walk.waits_from=1", *options]
    words += ["--set", f"methods.walk.folder={Path().resolve()}"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "RAY_AUTH_MODE": "disabled"}
    command = [sys.executable, "-m", "bench", *words]
    return subprocess.Popen(
        command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True
    )


def videos(out: str) -> dict[str, str]:
    """Return the hash of every video, ignoring temporary files of killed workers."""
    return {path.name: file_digest(path) for path in Path(out).glob("cells/*/[!.]*.mkv")}


def until(true: Callable[[], Any], seconds: float = 240) -> None:
    deadline = time.monotonic() + seconds
    while not true():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def actors() -> list[int]:
    """Return the live worker processes of this cluster, skipping any that exit during inspection."""
    found = []
    for process in psutil.Process().children(recursive=True):
        with contextlib.suppress(psutil.NoSuchProcess):  # includes zombies, which have no command line
            if "".join(process.cmdline()[:1]).startswith("ray::RayWorker"):
                found.append(process.pid)
    return found


def at_work() -> list[Path]:
    return list(Path().glob("at-*"))


@pytest.fixture
def outside_calls(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Replace `ray.init` with its two steps that lead to other hosts, and record these instead of running them."""
    from ray._private import services

    calls = []

    def init(**options: Any) -> None:
        services.start_api_server()
        services.get_node_ip_address()
        if options.get("resources", {}).get("TPU") is None:
            calls.append("TPU detection")

    monkeypatch.setattr("ray.init", init)
    monkeypatch.setattr(services, "start_api_server", lambda: calls.append("dashboard"))
    monkeypatch.setattr(services, "node_ip_address_from_perspective", lambda address: calls.append("route probe"))
    monkeypatch.setattr("ray._private.ray_constants.ENABLE_RAY_CLUSTER", True)  # safe, because the probe is replaced
    return calls


def test_only_a_local_cluster_skips_the_steps_that_contact_other_hosts(outside_calls, monkeypatch):
    monkeypatch.setenv("RAY_AUTH_MODE", "disabled")
    monkeypatch.setenv("RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER", "1")  # safe, because no process is started
    home = os.environ["HOME"]
    with connect("local", 1, {"CPU": 1}):
        assert (os.environ["RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER"], os.environ["HOME"]) == ("0", home)
    assert outside_calls == []
    with connect("auto", 1, {"CPU": 1}):
        assert os.environ["RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER"] == "1"
    assert outside_calls == ["dashboard", "route probe", "TPU detection"]


def test_a_local_cluster_works_without_the_process_that_queries_cloud_providers(here: Path) -> None:
    write_first_chunks("out", seeds=2)
    with driver("out", "local", "--workers", "1", "--seeds", "0,1") as run:
        until(lambda: at_work() or run.poll() is not None)
        programs = set()
        for process in psutil.Process(run.pid).children():
            with contextlib.suppress(psutil.NoSuchProcess):
                programs |= {Path(word).name for word in process.cmdline()[:3]}
        Path("go").touch()
        _, stderr = run.communicate(timeout=240)
    assert {"gcs_server", "raylet"} <= programs
    assert "dashboard.py" not in programs
    assert (run.returncode, len(videos("out"))) == (0, 4)
    assert "warning" not in stderr


def test_videos_are_identical_across_executors_and_node_changes(here: Path, cluster: Any) -> None:
    address = f"run.address={cluster.address}"
    write_first_chunks("two", seeds=3)
    assert ran("serial", "run.executor=serial", seeds=3).exit_code == 0
    assert ran("processes", "run.executor=processes", seeds=3).exit_code == 0
    assert ran("one", address, "run.workers=0", seeds=3).exit_code == 0
    with driver("two", cluster.address, "--workers", "0", "--seeds", "0,1,2") as run:
        until(lambda: list(Path("two").glob("cells/walk/*.json")))
        until(lambda: len(at_work()) == 1)
        (first,) = at_work()
        node = cluster.add_node(num_cpus=1)
        until(lambda: len(at_work()) == 2)  # a video is being generated on the new node
        (second,) = {*at_work()} - {first}
        cluster.remove_node(node, allow_graceful=False)
        with contextlib.suppress(ProcessLookupError):  # a worker outlives its raylet, and would finish the cell
            os.kill(int(second.name.removeprefix("at-")), signal.SIGKILL)
        Path("go").touch()
        out, stderr = run.communicate(timeout=240)
    assert (run.returncode, len(out.splitlines())) == (0, 1)
    assert read_closing_line(out) == ClosingLine("two", {"ok": 6}, "python -m bench report two")
    assert stderr.count("retrying in a new process") == 1
    after_first_pass = stderr[stderr.index("[1/5 videos]") :].splitlines()
    assert [line for line in after_first_pass if not line.startswith(("[", "note: walk", "warning: a video"))] == [
        "Reused 0 of 6 videos."
    ]
    records = Store("two").records()
    assert len(records) == len({record.key for record in records}) == 6
    assert sum(bool(record.lost) for record in records) == 1
    assert {record.machine["node"] for record in records} == {socket.gethostname()}
    assert set(videos("serial").values()) == set(videos("two").values())
    assert videos("serial") == videos("processes") == videos("one")
    assert len(videos("serial")) == 6


def test_video_that_kills_its_worker_three_times_is_reported(here: Path, cluster: Any) -> None:
    summary = ran("out", f"run.address={cluster.address}", "methods.walk.dies_of=blue", "run.workers=1")
    assert (summary.ok, summary.failed) == (1, 1)
    (failed,) = (record for record in Store("out").records() if record.status == "failed")
    clause = f"its worker was lost: died on node {socket.gethostname()}"
    assert failed.reason == f"{clause}; tried 3 times"
    assert failed.lost == (clause,) * 3


@pytest.mark.chaos
def test_a_run_converges_under_random_faults(tmp_path, cluster, monkeypatch):
    """`tox -e chaos` runs ten schedules. The other tests lose a worker, a node and the driver, one at a time."""
    monkeypatch.setenv("RAY_AUTH_MODE", "disabled")
    count = 10 if os.environ.get("CHAOS") == "long" else 1
    run_schedules(tmp_path, "ray", range(20_001, 20_001 + count), "--executor", "ray", "--address", cluster.address)


def test_a_worker_that_cannot_start_reports_the_cause(here, cluster, monkeypatch):
    monkeypatch.setattr("bench.execution.executors.ray_pool.MAX_FAILED_STARTS", 1)
    Path("plugin.py").write_text(f"{PLUGIN}{BRIGHTNESS}\nif os.getpid() != {os.getpid()}: import only_on_the_driver")
    with pytest.raises(BenchError, match=r"could not start: .*plugin.py.*No module named 'only_on_the_driver'"):
        ran("out", f"run.address={cluster.address}", "run.workers=1", "run.metrics=['brightness']")


def test_every_video_and_score_is_that_of_the_method_alone(here, cluster):
    levels = write_changing_methods(random.Random(3))
    options = {"executor": "ray", "set": {"run.address": cluster.address, "run.workers": 1}}
    arguments = [",".join(levels), *(f"{name}/method.py" for name in levels)]
    program = f"from tests.support.repositories import run; run(*{arguments}, **{options})"
    subprocess.run([sys.executable, "-c", program], env={**environment(), "RAY_AUTH_MODE": "disabled"}, check=True)
    assert {record.method: record.scores["level"].value for record in Store("out").records()} == levels


def test_an_autoscaling_cluster_is_asked_for_a_node(here, cluster, monkeypatch, capsys):
    import ray

    def autoscale_and_wait(*arguments, **options):
        """Add a GPU node for the pending request, as an autoscaler would."""
        (request,) = ray.util.placement_group_table().values()
        assert request["bundles"] == {0: {"CPU": 1, "GPU": 1}}
        nodes.append(cluster.add_node(num_cpus=1, num_gpus=1))
        return wait(*arguments, **options)

    wait = ray.wait
    with monkeypatch.context() as patch:
        patch.setenv("RAY_NODE_TYPE_NAME", "cpu-group")  # An autoscaler starts its nodes with this variable.
        nodes = [cluster.add_node(num_cpus=0)]
    options = [f"run.address={cluster.address}", "run.workers=1"]
    try:
        with monkeypatch.context() as patch:
            patch.setattr(ray, "wait", autoscale_and_wait)
            assert ran("out", *options, "run.gpus_per_worker=1").ok == 2
        assert "no node has 1 CPUs, 1 GPUs yet" in capsys.readouterr().err
        monkeypatch.setattr("bench.execution.executors.ray.SCALE_UP_SECONDS", 0.1)
        with pytest.raises(ConfigError, match="which no node of the cluster has"):
            ran("never", *options, "run.gpus_per_worker=3")
    finally:
        for node in nodes:
            cluster.remove_node(node)


def test_terminating_a_worker_is_not_recorded_as_a_method_failure(here: Path, cluster: Any) -> None:
    write_first_chunks("out", seeds=2)
    with driver("out", cluster.address, "--workers", "1", "--seeds", "0,1") as run:
        until(at_work)
        (worker,) = actors()
        os.kill(worker, signal.SIGTERM)
        Path("go").touch()
        _, stderr = run.communicate(timeout=240)
    assert (run.returncode, stderr.count("retrying in a new process")) == (0, 1)
    assert {record.status for record in Store("out").records()} == {"ok"}


@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, 143), (signal.SIGKILL, -9)])
def test_workers_end_with_the_driver_and_the_run_resumes(
    here: Path, cluster: Any, number: signal.Signals, code: int
) -> None:
    write_first_chunks("out", seeds=2)
    with driver("out", cluster.address, "--workers", "1", "--seeds", "0,1") as run:
        until(at_work)
        assert len(actors()) == 1
        run.send_signal(number)
        _, stderr = run.communicate(timeout=240)
    assert run.returncode == code
    assert "Traceback" not in stderr
    until(lambda: not actors())
    assert len(videos("out")) == 1
    Path("go").touch()
    assert ran("out", "run.executor=serial", "methods.walk.waits_from=1", seeds=2).ok == 4


@pytest.mark.parametrize(
    ("overrides", "words"),
    [
        (["run.gpus_per_worker=3"], "a worker needs 1 CPUs, 3 GPUs, which no node of the cluster has"),
        (["run.device=cuda"], "a worker needs 1 CPUs, 1 GPUs, which no node of the cluster has"),
        (["run.cpus_per_worker=64"], "The maximum per node is 1 CPUs"),
        (["run.address=127.0.0.1:1"], "--address 127.0.0.1:1: no response"),
        (["run.address=nowhere"], "--address 'nowhere': expected local, auto, or HOST:PORT"),
    ],
)
def test_impossible_cluster_settings_fail_before_work_starts(
    here: Path, cluster: Any, overrides: list[str], words: str
) -> None:
    with pytest.raises(ConfigError) as caught:
        ran("out", f"run.address={cluster.address}", *overrides)
    assert words in str(caught.value)
    assert not list(Path("out").glob("cells/walk/*"))


@pytest.mark.parametrize(
    ("raised", "words"),
    [
        (Exception("The current node timed out"), r"a Ray cluster \(The current node timed out\)"),
        (ConnectionError("no\nand a paragraph"), r"--address local: cannot connect to a Ray cluster \(no\)"),
    ],
)
def test_a_cluster_that_does_not_start_gives_a_one_line_error(
    monkeypatch: pytest.MonkeyPatch, raised: Exception, words: str
) -> None:
    def init(**settings: object) -> None:
        raise raised

    monkeypatch.setenv("RAY_AUTH_MODE", "disabled")
    monkeypatch.setattr("ray.init", init)
    with pytest.raises(ConfigError, match=words), connect("local", 1, {"CPU": 1}):
        pass


def test_the_callers_connection_and_variables_are_used_and_it_stays_open(here, cluster):
    import ray

    Path("plugin.py").write_text(PLUGIN.replace("default_rng(request.seed)", "default_rng(int(os.environ['MY_SEED']))"))
    python = shlex.quote(sys.executable)  # With a runtime environment, Ray passes this path to a shell without quotes.
    with ray.init(address=cluster.address, runtime_env={"env_vars": {"MY_SEED": "7"}, "py_executable": python}):
        assert ran("out", "run.workers=1").ok == 2
        assert ray.is_initialized()


@pytest.mark.parametrize(
    ("need", "resources", "count"),
    [
        ({"CPU": 1}, {"CPU": 8.0}, 8),
        ({"CPU": 1, "GPU": 0.5}, {"CPU": 8.0, "GPU": 2.0}, 4),
        ({"CPU": 1, "GPU": 0.1}, {"CPU": 80.0, "GPU": 1.0}, 10),
        ({"CPU": 2, "GPU": 2}, {"CPU": 8.0, "GPU": 3.0}, 1),
        ({"CPU": 1, "GPU": 1}, {"CPU": 8.0}, 0),
        ({"CPU": 1, "memory": 4_000_000_000}, {"CPU": 8.0, "memory": 9e9}, 2),
    ],
)
def test_workers_that_fit_on_a_node_are_counted(
    need: dict[str, float], resources: dict[str, float], count: int
) -> None:
    assert count_workers_on_node(need, resources) == count
