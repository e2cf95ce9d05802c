"""What a Ray worker takes over from the driver, what it reserves, and which differences rule its node out."""

import os
import shutil
from contextlib import ExitStack, nullcontext
from dataclasses import replace
from pathlib import Path
from types import ModuleType

import pytest

from bench._system.file_state import FileState
from bench.config.catalog import find_plugins
from bench.config.environment import OFFLINE_VARIABLE, USER_OFFLINE_VARIABLE, get_user_offline_value, offline
from bench.config.importing.modules import get_file
from bench.config.method_source import MethodSource
from bench.config.profile import load_profile
from bench.errors import ConfigError
from bench.execution.executors import ray
from bench.execution.executors.node_inputs import (
    Download,
    ResultsFolder,
    Video,
    WeightFile,
    collect_workload,
    compare_installations,
    find_differences,
    list_source_files,
)
from bench.execution.executors.ray_actor import CACHE_VARIABLES, choose_caches, read_installation
from bench.identity.plugin_files import Identity
from bench.planning.grid import plan, run_info
from bench.planning.task import Task
from bench.store.external_videos import video_digest
from bench.store.store import Store
from tests.support.ray_project import PROFILE, method_source

pytestmark = pytest.mark.usefixtures("workdir")


def write(name, text=""):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)


@pytest.fixture
def project():
    """Return the grid and the catalog of a method with a module and a folder of weights."""
    write("tiny.toml", PROFILE)
    write("prompts.txt", "a scene")
    write("my.py", method_source("len('extra.pt')", "import node_sampler; PREFIX = 'hub:'"))
    for name in ("node_sampler.py", "extra.pt", "model/last.ckpt", "model/config.json", "model/notes.txt"):
        write(name, "1")
    plugins = [str(Path("my.py").resolve())]
    catalog = find_plugins(plugins)
    profile = load_profile("tiny.toml", ["methods.mine.checkpoint=model"])
    return plan(catalog, profile, methods="mine", seeds=[0], plugins=plugins), catalog


def list_inputs(grid, catalog, kind="video"):
    return collect_workload(grid, catalog, Store("out"), [Task(kind, cell) for cell in grid.cells]).inputs


@pytest.mark.parametrize("name", ["node_sampler.py", "model/last.ckpt", "model/config.json", "extra.pt"])
def test_a_changed_file_rules_a_node_out_unless_the_drivers_has_changed_too(project, name):
    inputs = list_inputs(*project)
    write(name, "2")
    write("model/notes.txt", "may be an output")
    (difference,) = find_differences(inputs)
    assert (difference.input.name, difference.verdict) == (name, "has another version of")
    assert not difference.is_decisive()
    write(name, "1")
    assert difference.is_decisive()


@pytest.mark.parametrize(("name", "is_decisive"), [("model/last.ckpt", True), ("extra.pt", False)])
def test_a_node_may_lack_a_checkpoint_that_the_method_could_download(project, name, is_decisive):
    inputs = list_inputs(*project)
    Path(name).unlink()
    (difference,) = find_differences(inputs)
    write(name, "1")
    assert difference.is_decisive() == is_decisive


def test_sent_code_keeps_its_fingerprint_beside_a_stale_file(project):
    grid, _ = project
    source = grid.sources["mine"]
    write("my.py", "stale")
    identity = Identity(source.import_class(), grid.methods["mine"])
    identity.start()
    assert source.digest.startswith(identity.get_fingerprints()["my.py"])


def test_files_in_baselines_are_named_from_the_installation(tmp_path, monkeypatch):
    monkeypatch.setattr("bench.identity.plugin_files.PACKAGE_ROOT", tmp_path)
    write("baselines/mine/method.py", method_source(header="import node_steps"))
    write("baselines/mine/node_steps.py", "STEPS = 1")
    identity = Identity(find_plugins(["baselines/mine/method.py"]).methods["mine"].cls, {})
    assert sorted(identity.list_input_files()) == ["baselines/mine/method.py", "baselines/mine/node_steps.py"]


def test_finished_videos_do_not_need_their_model(project):
    inputs = list_inputs(*project, kind="scores")
    shutil.rmtree("model")
    assert find_differences(inputs) == []


def test_another_run_at_the_same_path_is_not_the_results_folder(project):
    store = Store("out")
    store.open(run_info(*project, "out"))
    assert ResultsFolder("out", store.location, store.info().created).compare() == ""
    assert ResultsFolder("out", store.location, "2030-01-01").compare() == "lacks"


def test_a_copy_of_a_video_is_compared_by_content():
    write("a.mp4", "1")
    video = Video("a.mp4", video_digest(Path("a.mp4")), FileState(1, 0, 0, 0))
    assert video.compare() == ""
    write("a.mp4", "2")
    assert video.compare() == "has another version of"
    Path("a.mp4").unlink()
    assert video.compare() == "lacks"


def test_downloads_may_differ_in_extra_formats_but_need_their_weights():
    for name in ("config.json", "model.bin", "model.safetensors"):
        write(f"weights/lab/model/{name}", "1")
    download = Download("model", "hub:lab/model", "weights")
    download = replace(download, files=download.read_files())
    Path("weights/lab/model/model.bin").unlink()
    assert download.compare() == ""
    write("weights/lab/model/model.safetensors", "")
    assert download.compare() == "has another version of"
    Path("weights/lab/model/model.safetensors").unlink()
    assert download.compare() == "lacks"


@pytest.mark.parametrize(
    ("commit", "blob", "differs"), [("new", "blob", False), ("new", "new", True), ("new", "", True), ("", "", False)]
)
def test_cached_weights_are_compared_by_their_names(commit, blob, differs):
    assert WeightFile(1, commit, blob).differs_from(WeightFile(1, "commit", "blob")) == differs


def test_installations_are_compared_by_version_and_code():
    driver = read_installation(list_source_files())
    with_script = driver._replace(hashes={**driver.hashes, "metrics/scratch.py": "1"})
    assert compare_installations(with_script, driver) == ""
    assert "has longvideo-bench 0.0.1" in compare_installations(driver, driver._replace(version="0.0.1"))
    node = driver._replace(hashes={**driver.hashes, "metrics/api.py": "1"})
    assert "has another version of metrics/api.py." in compare_installations(driver, node)
    del node.hashes["metrics/api.py"]
    assert "lacks metrics/api.py." in compare_installations(driver, node)


def test_a_package_in_baselines_is_found_in_the_nodes_own_installation(tmp_path, monkeypatch):
    monkeypatch.setattr("bench.config.method_source.PACKAGE_ROOT", tmp_path)
    planned = tmp_path / "driver/baselines/mine"
    source = MethodSource("user", "module", str(planned), files=(planned / "method.py",))
    assert source.relocate().files == (tmp_path / "baselines/mine/method.py",)


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ([], "own"),
        (["driver/hub/needed/file", "own/hub/other/file"], "driver"),
        (["driver/hub/needed/file", "own/hub/needed/file"], "driver"),
        (["driver/hub/other/file", "own/hub/needed/file"], "own"),
        (["driver/empty", "own/hub/other/file"], "own"),
    ],
)
def test_the_drivers_cache_is_used_unless_the_nodes_own_has_more(files, expected, monkeypatch):
    for name in (*CACHE_VARIABLES, "HF_TOKEN_PATH"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HF_HOME", "own")
    for file in (*files, "own/token"):
        write(file)
    variables = os.environ | choose_caches({"HF_HOME": "driver"}, ["needed"])
    assert variables["HF_HOME"] == expected
    assert variables.get("HF_TOKEN_PATH", f"{expected}/token") == "own/token"


@pytest.mark.parametrize("value", ["", "1"])
def test_our_offline_mode_is_not_mistaken_for_the_users(value, monkeypatch):
    monkeypatch.delenv(USER_OFFLINE_VARIABLE, raising=False)
    monkeypatch.setenv(OFFLINE_VARIABLE, value)
    with offline(), offline():
        assert get_user_offline_value() == value


@pytest.mark.parametrize(
    ("overrides", "only_scores", "node", "workers"),
    [
        ([], False, {"CPU": 32, "GPU": 8}, 8),
        ([], False, {"CPU": 2, "GPU": 3}, 3),
        (["run.gpus_per_worker=0.25"], False, {"CPU": 8, "GPU": 1}, 4),
        (["run.cpus_per_worker=16"], False, {"CPU": 32, "GPU": 8}, 2),
        (["run.device=cpu"], False, {"CPU": 32}, 4),
        (["run.device=cpu"], True, {"CPU": 4, "memory": 64e9}, 4),
        (["run.device=cpu"], True, {"CPU": 4, "memory": 8e9}, 2),
    ],
)
def test_default_reservations_fit_the_nodes(overrides, only_scores, node, workers):
    run = load_profile("table1", ["run.workers=0", *overrides]).run
    head = {"memory": 1e9}
    assert ray.count_workers_on_node(ray.fit_resources(run, [head, node], only_scores=only_scores), node) == workers


@pytest.mark.parametrize(("address", "expected"), [("", ["down:1", "local"]), ("local", ["local"]), ("up:1", ["up:1"])])
def test_ray_address_is_tried_unless_the_user_gives_an_address(address, expected, monkeypatch):
    def connect(address, *_):
        tried.append(address)
        if address == "down:1":
            raise ConfigError("no response")
        return nullcontext()

    tried = []
    monkeypatch.setenv("RAY_ADDRESS", "down:1")
    monkeypatch.setattr(ray, "connect", connect)
    monkeypatch.setattr(ray, "_live_nodes", lambda: [{"NodeID": "1", "Resources": {"CPU": 1}}])
    ray.Cluster(load_profile("mini").with_run_settings(address=address).run, ExitStack(), only_scores=False)
    assert tried == expected


def test_a_library_that_only_claims_to_be_a_module_has_no_file():
    class Library:
        __slots__ = ()
        __class__ = ModuleType

    assert get_file(Library()) is None
