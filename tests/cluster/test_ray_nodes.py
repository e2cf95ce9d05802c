"""Ray on nodes that share only one folder. Each test damages the node `bad` in its own way.

A head and two nodes run on this machine, each with its own variables, home folder and copy of the source.
"""

import os
import shlex
import shutil
from contextlib import contextmanager
from importlib.util import find_spec

import pytest

from tests.support.ray_cluster import ADDRESS, HOME, PROJECT, RAY, SOURCE, Cluster, until
from tests.support.ray_project import RUN, method_source, read_results, write_project, write_video

pytestmark = pytest.mark.cluster

ONLY_BAD = "--gpus-per-worker 1"  # No other node declares a GPU.
HUB_MODEL = "int((resolve_weights('hub:lab/model') / 'model.bin').read_text())"
OWN_CACHE = f"{HOME}/.cache/huggingface"

OTHER_JOB = f"""
import os, ray, time
ray.init("{ADDRESS}")
ray.util.placement_group([{{"CPU": 1, "node:127.0.0.2": 0.01}}]).wait(300)
open("occupied", "w").close()
while os.path.exists("occupied"):
    time.sleep(0.1)
"""


@pytest.fixture(scope="module")
def machines():
    if os.geteuid() or not find_spec("ray") or not all(map(shutil.which, ("ip", "nsenter", "unshare"))):
        stop = pytest.fail if os.environ.get("CI") == "true" else pytest.skip
        stop("needs root, util-linux, iproute2 and the extra `ray`")
    with Cluster() as cluster:
        yield cluster.head, cluster.add_node("good"), cluster.add_node("bad", gpus=1)


@pytest.fixture(autouse=True)
def _remove_files(machines):
    yield
    for machine in machines:
        for folder in (PROJECT, "/data", OWN_CACHE):
            shutil.rmtree(machine.path(folder), ignore_errors=True)


@contextmanager
def changed_source(machine, name, text):
    path = machine.path(f"{SOURCE}/{name}")
    original = path.read_text() if path.exists() else None
    path.write_text(text)
    try:
        yield
    finally:
        if original is None:
            path.unlink()
        else:
            path.write_text(original)


def write_hub_model(machine, home):
    machine.write(f"{home}/hub/models--lab--model/refs/main", "a" * 40)
    machine.write(f"{home}/hub/models--lab--model/snapshots/{'a' * 40}/model.bin", "10")


def run_on_bad_node_first(head, command, release_at="is left out", **variables):
    """Return the output of a command, for which another job occupies the good node until `release_at` is printed."""
    other_job = head.start("-c", OTHER_JOB)
    until(head.path("occupied").exists)
    log = head.path("driver.log")
    with log.open("w") as output:
        driver = head.start("-m", "bench", *shlex.split(f"{command} {RAY} --out out"), output=output, **variables)
    until(lambda: release_at in log.read_text() or driver.poll() is not None)
    head.path("occupied").unlink()
    other_job.communicate(timeout=300)
    assert driver.wait(300) == 0, log.read_text()
    assert log.read_text().count("is left out") == 1, log.read_text()
    return " ".join(log.read_text().split())


def assert_equals_serial_run(head, command, out="out", **variables):
    serial = head.bench(f"{command} --executor serial --out serial", **variables)
    assert len(read_results(head, "serial")) == 2, serial.stdout
    assert read_results(head, out) == read_results(head, "serial")


def test_a_worker_gets_the_drivers_folder_caches_and_search_path_but_no_secret(machines):
    head, *_ = machines
    header = "import socket, lab\nif socket.gethostname() != 'head':\n"
    header += "    assert not {'HF_TOKEN', 'HF_HUB_OFFLINE'} & set(os.environ)\n    Path('ran-on-node').touch()"
    write_project(head, f"int(Path(self.checkpoint).read_text()) + lab.LEVEL + {HUB_MODEL}", header)
    head.write("checkpoints/model.pt", "10")
    head.write("libraries/lab.py", "LEVEL = 5")
    head.write("metrics.py", "")
    write_hub_model(head, "hf")
    command = f"{RUN} --set methods.mine.checkpoint=checkpoints/model.pt"
    variables = {"HF_HOME": f"{PROJECT}/hf", "PYTHONPATH": f"{SOURCE}:libraries", "HF_TOKEN": "not-for-the-nodes"}
    result = head.bench(f"{command} --executor ray --out out", RAY_ADDRESS=ADDRESS, **variables)
    assert (result.returncode, "left out" in result.stdout) == (0, False), result.stdout
    assert head.path("ran-on-node").exists()
    assert_equals_serial_run(head, command, **variables)


def test_a_method_in_baselines_is_sent_and_a_node_keeps_its_own_cache(machines):
    head, _, bad = machines
    write_project(head)
    write_hub_model(head, "/data/hf")
    write_hub_model(bad, OWN_CACHE)
    bad.path("/data/hf/hub").mkdir(parents=True)
    command = "run --profile tiny.toml --methods mine"
    variables = {"HF_HOME": "/data/hf", "HF_HUB_OFFLINE": "1"}
    with (
        changed_source(head, "baselines/mine.py", method_source(f"{HUB_MODEL} + int(os.environ['HF_HUB_OFFLINE'])")),
        changed_source(bad, "baselines/mine.py", method_source("90")),
    ):
        result = head.bench(f"{command} {RAY} {ONLY_BAD} --out out", **variables)
        assert (result.returncode, "--redo" in result.stdout) == (0, False), result.stdout
        assert_equals_serial_run(head, command, **variables)


def test_a_node_with_other_source_is_left_out_and_scoring_waits_for_a_small_node(machines):
    head, _, bad = machines
    for index in range(2):
        write_video(head.path(f"videos/{index}.mp4"), index, frames=48, cut_every=20)
    command = "score videos --metrics exposure"
    with changed_source(bad, "bench/__init__.py", "cannot even be imported"):
        output = run_on_bad_node_first(head, command, "on the node\nnote: waiting for the cluster's resources")
    assert "node bad is left out, because it has another version of bench/__init__.py" in output
    assert_equals_serial_run(head, command)


def test_one_note_names_missing_weights_and_a_stale_checkpoint(machines):
    head, good, bad = machines
    write_project(head, f"int(Path(self.checkpoint).read_text()) + {HUB_MODEL}")
    for machine in (head, good):
        write_hub_model(machine, OWN_CACHE)
        machine.write("/data/model.pt", "10")
    bad.write("/data/model.pt", "90")
    command = f"{RUN} --set methods.mine.checkpoint=/data/model.pt --set methods.mine.weights=hub:lab/model"
    output = run_on_bad_node_first(head, f"{command} --workers 1")
    assert "node bad is left out, because it has another version of /data/model.pt, and lacks hub:lab/model" in output
    assert_equals_serial_run(head, command)


def test_a_method_is_not_blamed_for_a_file_that_only_its_code_names(machines):
    head, good, _ = machines
    write_project(head, "Path('/data/model.pt').read_text()")
    for machine in (head, good):
        machine.write("/data/model.pt", "10")
    output = run_on_bad_node_first(head, RUN)
    assert "node bad is left out, because it could not run mine, and lacks /data/model.pt" in output
    assert_equals_serial_run(head, RUN)


def test_the_run_fails_if_no_node_is_left(machines):
    head, *_ = machines
    write_video(head.path("/data/videos/0.mp4"), 0)
    result = head.bench(f"score /data/videos --metrics exposure {RAY} --out /data/out")
    assert result.returncode == 4, result.stdout
    for node in ("good", "bad"):
        assert result.stdout.count(f"node {node} is left out, because it lacks /data/videos/0.mp4, the results") == 1
    assert not list(head.path("/data/out").glob("cells/*/*.json"))


def test_a_local_cluster_replaces_an_unusable_one_from_ray_address(machines):
    head, *_ = machines
    write_project(head)
    result = head.bench(f"{RUN} --executor ray --workers 1 --out /data/out", RAY_ADDRESS=ADDRESS)
    assert (result.returncode, "warning: starting a local cluster" in result.stdout) == (0, True), result.stdout
    assert_equals_serial_run(head, RUN, "/data/out")
