"""A file or package in `baselines/` is a method, without an entry point."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import av
import numpy as np
import pytest

import baselines
from bench.config.catalog import find_plugins
from bench.config.discovery import list_user_modules
from bench.errors import PluginError, StoreError
from bench.execution.worker import Worker
from bench.planning.prepare import prepare_run
from bench.planning.run_options import RunOptions
from bench.planning.task import Task
from bench.store.store import Store
from bench.studies.speed import moving_texture
from generators.api import InitialChunk
from tests.conftest import REPOSITORY

pytestmark = pytest.mark.usefixtures("shared_imports")


GUIDE = REPOSITORY / "docs/guides/add-a-method.md"
EXAMPLE = re.search(r"```python\n(.*?)```", GUIDE.read_text("utf-8"), re.DOTALL)[1]
SETTINGS = ["video.num_frames=20", "video.height=32", "video.width=32", "run.metrics=['flickering']"]
RUN = ["run", "--prompts", "2", "--quiet", *(f"--set={setting}" for setting in SETTINGS)]


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """Return an empty folder that is part of the package `baselines`."""
    path = tmp_path / "clone/baselines"
    path.mkdir(parents=True)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(baselines, "__path__", [*baselines.__path__, str(path)])
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    return path


def prepare(methods):
    return prepare_run(RunOptions(methods=methods, prompts="2", overrides=SETTINGS))


def store_first_chunks():
    work = prepare("still")
    frames = moving_texture(8, 32, 32)
    for cell in work.grid.cells:
        work.store.first_chunks.publish(cell.start_key, InitialChunk(frames, frames), 10.0, {})
    return work.store


def write_package(folder):
    package = folder / "zoom"
    package.mkdir()
    (package / "sizes.py").write_text("WIDTH = 256\n")
    (package / "method.py").write_text("from .sizes import WIDTH\n" + EXAMPLE.replace("256", "WIDTH"))
    (package / "train.py").write_text("raise SystemExit('training has started')\n")
    return package


def test_built_in_modules_are_not_mistaken_for_the_users():
    origins = {plugin.origin for plugin in find_plugins().methods.values()}
    modules = [path for path in list_user_modules() if path.is_file() or any(path.rglob("*.py"))]
    assert [path for path in modules if f"baselines/{path.name}" not in origins] == []


def test_the_example_is_listed_and_passes_the_checks(folder, run_command):
    (folder / "zoom.py").write_text(EXAMPLE)
    assert re.search(r"^zoom +Zoom +ready", run_command("list", "methods").out, re.MULTILINE)
    run_command("check", str(folder / "zoom.py"))


def test_the_readmes_method_generates_and_is_scored(folder, run_command):
    readme = (REPOSITORY / "README.md").read_text("utf-8")
    (folder / "slide.py").write_text(re.search(r"```python\n(.*?)```", readme, re.DOTALL)[1])
    run_command("check", folder / "slide.py")
    store = store_first_chunks()
    run_command(*RUN, "--executor", "serial", "--methods", "still,slide")
    records = [record for record in Store(store.path).records() if record.method == "slide"]
    assert [(record.status, record.num_frames) for record in records] == [("ok", 20)] * 2
    assert all(record.scores["flickering"].value is not None for record in records)
    with av.open(store.verified_video(records[0])) as video:
        frames = [frame.to_ndarray(format="rgb24") for frame in video.decode(video=0)]
    assert np.array_equal(frames[19], np.roll(frames[7], 24, axis=1))


def test_all_includes_a_new_method_and_keeps_its_results_folder(folder):
    before = prepare("all")
    (folder / "zoom.py").write_text(EXAMPLE)
    after = prepare("all")
    assert list(after.grid.methods) == [*before.grid.methods, "zoom"]
    assert after.store.path == before.store.path
    assert after.grid.cells[:-2] == before.grid.cells


def test_adding_and_editing_a_method_generates_only_its_videos(run_command, folder):
    def generate(methods):
        before = {(video, video.stat().st_mtime_ns) for video in Path().glob("results/*/cells/*/*.mkv")}
        run_command(*RUN, "--executor", "serial", "--methods", methods)
        after = {(video, video.stat().st_mtime_ns) for video in Path().glob("results/*/cells/*/*.mkv")}
        return [video.parent.name for video, _ in after - before]

    store_first_chunks()
    assert generate("still") == ["still", "still"]
    (folder / "zoom.py").write_text(EXAMPLE)
    assert generate("still,zoom") == ["zoom", "zoom"]
    assert generate("still,zoom") == []
    (folder / "zoom.py").write_text(EXAMPLE.replace("step, step", "0, 0"))
    assert generate("still,zoom") == ["zoom", "zoom"]


@pytest.mark.slow
@pytest.mark.parametrize("snapshot", ["wandb/run-1/files/code", "experiments/first/code"])
def test_a_snapshot_of_the_code_regenerates_nothing(run_command, folder, snapshot):
    package = write_package(folder)
    store_first_chunks()
    run_command(*RUN, "--executor", "serial", "--methods", "still,zoom")
    cells = prepare("still,zoom").grid.cells
    files = list(package.glob("*.py"))
    (package / snapshot).mkdir(parents=True)
    for file in files:
        shutil.copy(file, package / snapshot)
    assert prepare("still,zoom").grid.cells == cells
    (package / "sizes.py").write_text("WIDTH = 128\n")
    assert prepare("still,zoom").grid.cells != cells


@pytest.mark.parametrize("has_init", [True, False])
def test_an_edit_in_a_package_changes_the_key_and_the_code(folder, has_init):
    package = write_package(folder)
    if has_init:
        (package / "__init__.py").write_text("from .method import Zoom\n")
    before = find_plugins().methods["zoom"]
    written = (package / "sizes.py").stat().st_mtime
    (package / "sizes.py").write_text("WIDTH = 128\n")
    os.utime(package / "sizes.py", (written, written))  # The cached bytecode now looks current.
    after = find_plugins().methods["zoom"]
    assert (before.cls().width, after.cls().width) == (256, 128)
    assert before.digest != after.digest


@pytest.mark.slow
@pytest.mark.parametrize("file", ["", "method.py"])
def test_check_accepts_a_package(run_command, folder, file):
    run_command("check", str(write_package(folder) / file))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("import no_such_package\n" + EXAMPLE, "no_such_package"),
        (EXAMPLE + "def (", "SyntaxError"),
        (EXAMPLE + "raise SystemExit(1)", "SystemExit"),
        (EXAMPLE.replace('"zoom"', '"svd"'), "is taken by baselines.svd"),
        (EXAMPLE.replace('"zoom"', '"all"'), "already used by a group"),
        (EXAMPLE.replace("(ChunkModel)", ""), "has no `generate`"),
        ("raise SystemExit('training has started')", "has no class with @method"),
    ],
    ids=["import", "syntax", "exit", "taken", "reserved", "incomplete", "script"],
)
def test_an_unusable_file_is_named_and_the_others_still_run(folder, capsys, source, reason):
    (folder / "faulty.py").write_text(source)
    (folder / "good.py").write_text(EXAMPLE.replace('"zoom"', '"good"'))
    assert {"good", "svd"} <= set(prepare("all").grid.methods)
    assert re.search(f"skipping baselines/faulty.py: .*{reason}", capsys.readouterr().err)


def test_selecting_a_broken_method_gives_the_reason(folder):
    (folder / "other_name.py").write_text("import no_such_package\n" + EXAMPLE)
    with pytest.raises(PluginError, match=r"other_name.py.*no_such_package"):
        prepare("zoom")


def test_a_dot_in_the_name_is_explained(folder):
    (folder / "zoom.v2.py").write_text(EXAMPLE)
    assert "a name with a dot" in find_plugins().broken["method zoom"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "advice"),
    [
        ("animatediff.py", "choose another name, such as my_animatediff.py"),
        ("opensora.py", "choose another name, such as my_opensora.py"),
        ("svd/method.py", "choose another name, such as my_svd"),
        ("opensora.v2/method.py", "use an underscore"),
    ],
)
def test_a_built_in_name_is_explained_and_the_built_in_module_stays(folder, capsys, file, advice):
    before = prepare("all").catalog.methods
    (folder / file).parent.mkdir(exist_ok=True)
    (folder / file).write_text(EXAMPLE)
    assert prepare("all").catalog.methods == before
    assert re.search(f"skipping baselines/{Path(file).parts[0]}: .*{advice}", capsys.readouterr().err)
    assert {"baselines.animatediff", "baselines.opensora", "baselines.svd"} <= sys.modules.keys()


@pytest.mark.parametrize(
    "script",
    [
        "import modal\nclass Model:\n    @modal.method()\n    def run(self): ...",
        "from other import method\nfrom generators.api import Request\n@method(name='a')\nclass Model: ...",
        "from .registry import register_method\n@register_method('a')\nclass Model: ...",
        "@modal.method()\nprint 'Python 2'",
    ],
    ids=["function", "same name", "registry", "invalid"],
)
def test_a_script_with_another_decorator_is_not_run(folder, script):
    (write_package(folder) / "serve.py").write_text(f"raise SystemExit('serving')\n{script}")
    assert find_plugins().broken == {}


@pytest.mark.parametrize(
    ("statement", "decorator"),
    [("from generators import api", "api.method"), ("from baselines.still import method", "method")],
)
def test_the_decorator_may_be_imported_in_other_ways(folder, statement, decorator):
    source = EXAMPLE.replace("from generators.api import method", statement).replace("@method", f"@{decorator}")
    (folder / "zoom.py").write_text(source)
    assert "zoom" in find_plugins().methods


def test_a_dangling_link_in_a_package_is_skipped(folder):
    package = write_package(folder)
    before = find_plugins().methods["zoom"].digest
    (package / "link.py").symlink_to("missing.py")
    assert find_plugins().methods["zoom"].digest == before


@pytest.mark.slow
def test_a_new_file_in_a_package_is_named_before_the_videos_are_replaced(folder, run_command):
    def run(*options):
        return run_command(*RUN, "--executor", "serial", "--methods", "still,zoom", *options).err

    package = write_package(folder)
    store_first_chunks()
    assert "changed" not in run()
    assert "changed" not in run("--dry-run", "--seeds", "7")
    copy = package / "layers.py"
    copy.touch()
    assert "baselines/zoom/layers.py (new) changed, so Zoom generates" in run("--dry-run")
    copy.unlink()
    assert "Reused 4 of 4 videos." in run()


def test_helpers_and_hidden_files_are_not_reported(folder):
    (folder / "zoom.py").write_text("from baselines import zoom_sizes\n" + EXAMPLE)
    (folder / "zoom_sizes.py").write_text("WIDTH = 256\n")
    (folder / "checkpoints").mkdir()
    for name in ("_draft.py", "._zoom.py", "zoom.py.bak"):
        (folder / name).write_text(EXAMPLE)
    assert find_plugins().broken == {}


def test_a_plugin_file_takes_precedence_and_shares_the_key(folder):
    (folder / "zoom.py").write_text(EXAMPLE)
    assert find_plugins([str(folder / "zoom.py")]).methods["zoom"].digest == find_plugins().methods["zoom"].digest
    Path("mine.py").write_text(EXAMPLE.replace('"Zoom"', '"Mine"'))
    assert find_plugins(["mine.py"]).methods["zoom"].info.title == "Mine"


@pytest.mark.slow
def test_a_worker_rejects_a_file_that_was_edited_after_planning(folder):
    (folder / "zoom.py").write_text(EXAMPLE)
    store_first_chunks()
    work = prepare("zoom")
    (folder / "zoom.py").write_text(EXAMPLE.replace("step, step", "0, 0"))
    with pytest.raises(StoreError, match=r"baselines/zoom.py changed"):
        Worker(work.grid, work.store).run(Task("video", work.grid.cells[0]))


@pytest.mark.slow
def test_worker_processes_find_the_method_in_a_clone(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    store = store_first_chunks()
    for package in ("baselines", "bench", "generators", "metrics", "prompts"):
        shutil.copytree(REPOSITORY / package, package, ignore=shutil.ignore_patterns("cache"))
    write_package(Path("baselines"))
    options = ["--methods", "still,zoom", "--executor", "processes", "--workers", "2"]
    subprocess.run([sys.executable, "-m", "bench", *RUN, *options], check=True)
    assert [record.status for record in Store(store.path).records() if record.method == "zoom"] == ["ok", "ok"]


@pytest.mark.slow
def test_a_file_that_kills_python_at_import_is_named(folder):
    (folder / "slide.py").write_text(f"{EXAMPLE}\nimport os\nos._exit(7)\n")
    program = "import sys, baselines; baselines.__path__.append(sys.argv[1])\n"
    program += "from bench.config.catalog import find_plugins; find_plugins()"
    ended = subprocess.run([sys.executable, "-c", program, folder], capture_output=True, text=True, check=False)
    assert ended.returncode == 7
    assert ended.stderr.startswith(f"error: Python ended while it imported {folder / 'slide.py'}.")
