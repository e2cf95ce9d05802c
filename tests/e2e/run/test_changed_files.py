"""`run` keeps finished videos if their checkpoint or code has changed, and says so."""

import os
import shlex
import shutil
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from bench.cli import cli
from bench.config.importing import file_versions, local_imports
from bench.identity.comparison import list_differences
from bench.identity.named_files import find_program_files
from bench.store.store import Store
from generators.weights import resolve_weights
from tests.support.commands import override

PLUGIN = """
import importlib
from dataclasses import dataclass
import numpy as np
from generators.api import method

@method(name="mine", title="Mine", paper="", licence="none", continues_start=False)
@dataclass
class Mine:
    checkpoint: str = "last.ckpt"
    folder: str = "latest"
    needs_start = False

    def generate(self, request, start):
        from my_model import sampler
        importlib.import_module("my_backbone")
        yield np.zeros((request.num_frames, request.height, request.width, 3), np.uint8)
"""

FILES = {
    "my_method.py": PLUGIN,
    "my_model/__init__.py": "",
    "my_model/sampler.py": "from . import noise",
    "my_model/noise.py": "",
    "my_backbone.py": "",
    "unused.py": "",
    "last.ckpt": "0",
    "step-1/unet/model.bin": "1",
    "step-1/train.log": "",
    "step-2/other.bin": "2",
}
COMMAND = (
    "run --plugin my_method.py --methods mine --prompts 1 --frames 4 --metrics flickering --executor serial --quiet"
)


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    for name, text in FILES.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)
    Path("latest").symlink_to("step-1")
    yield
    for name in [name for name in sys.modules if name.startswith("my_")]:
        del sys.modules[name]


def run(command=f"{COMMAND} --out 'my run'"):
    result = CliRunner().invoke(cli, override(*shlex.split(command)), catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.output


@pytest.mark.slow
@pytest.mark.parametrize("file", ["my_model/noise.py", "latest/unet/model.bin"])
def test_a_changed_file_is_named_until_the_printed_command_is_run(file):
    assert "Reused 0 of 1 video." in run()
    Path(file).write_text("3")
    for _ in range(2):
        output = run()
        assert "Reused 1 of 1 video." in output
        assert f"{file} changed after Mine generated 1 video." in output
    command = output.partition("again: python -m bench ")[2].splitlines()[0]
    assert "Reused 0 of 1 video." in run(command)
    assert "changed after" not in run()


def test_a_moved_link_is_a_change():
    run()
    Path("latest").unlink()
    Path("latest").symlink_to("step-2")
    assert "latest changed after" in run()


def test_touched_and_unrelated_files_are_no_change():
    run()
    os.utime("last.ckpt", (2**32, 2**32))
    for name in ("unused.py", "latest/train.log", "latest/notes.txt"):
        Path(name).write_text("3")
    assert "changed after" not in run()


def test_a_large_file_is_compared_by_its_content(monkeypatch):
    monkeypatch.setattr(file_versions, "BLOCK_BYTES", 1)
    Path("last.ckpt").write_bytes(bytes(10_000))
    run()
    os.utime("last.ckpt", (2**32, 2**32))
    assert "changed after" not in run()
    Path("last.ckpt").write_bytes(b"\0\1" + bytes(9_998))
    assert "warning: last.ckpt changed" in run()


@pytest.mark.parametrize("rounded_ns", [10**18, 10**18 + 10**9, 10**18 + 2 * 10**9, 10**18 + 723_456_000])
def test_samples_of_an_earlier_release_are_compared_with_a_rounded_time(rounded_ns):
    stored = {"last.ckpt": f"samples/{10**18 + 723_456_789}"}

    def list_changes(fingerprint):
        return list_differences(stored, {"last.ckpt": fingerprint}, file_versions.is_unchanged)

    assert list_changes(f"samples/{rounded_ns}/whole") == []
    assert list_changes(f"samples/{rounded_ns + 5 * 10**9}/whole") == ["the modification time of last.ckpt"]
    assert list_changes(f"others/{rounded_ns}/whole") == ["last.ckpt"]


@pytest.mark.slow
def test_added_and_removed_checkpoints_in_a_folder_are_named():
    run()
    Path("latest/step_2000.pt").write_text("3")
    assert "warning: latest/step_2000.pt (new) changed after" in run()
    Path("latest/step_2000.pt").unlink()
    Path("latest/unet/model.bin").rename("latest/unet/model.safetensors")
    assert "latest/unet/model.bin (removed), latest/unet/model.safetensors (new) changed after" in run()
    shutil.rmtree("step-1")
    assert "changed after" not in run(), "the folder may be on another machine"


PROGRAM = """
import sys
for number in range(4):
    open(f"{sys.argv[1]}/{number}.ppm", "wb").write(b"P6 16 16 255 " + bytes(768))
"""
PROFILE = """
extends = "mini"
name = "mine"
[methods.mine]
class = "command"
argv = [%r, "-S", "program.py", "{out_dir}", "--config", "%s"]
cwd = "."
result = "out"
%s
"""


def write_program(argument, template=""):
    Path("program.py").write_text(PROGRAM)
    Path("mine.toml").write_text(PROFILE % (sys.executable, argument, template))
    return COMMAND.replace("--plugin my_method.py", "--profile mine.toml") + " --out 'my run'"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("argument", "template"),
    [("{file:run.yaml}", "files.'run.yaml' = '{seed: {seed}, ckpt: last.ckpt}'"), ("run.yaml", "")],
    ids=["template", "file"],
)
def test_a_checkpoint_that_a_configuration_names_is_watched(argument, template):
    Path("run.yaml").write_text("ckpt: last.ckpt")
    command = write_program(argument, template)
    assert "changed after" not in run(command)
    Path("last.ckpt").write_text("3")
    assert "warning: last.ckpt changed after" in run(command)


@pytest.mark.slow
def test_a_checkpoint_without_a_stored_fingerprint_is_compared_by_time():
    Path("run.yaml").write_text("ckpt: last.ckpt")
    command = write_program("run.yaml")
    run(command)
    store = Store("my run")
    (record,) = store.records()
    del record.fingerprints["last.ckpt"]
    store.save(record)
    assert "changed after" not in run(command)
    os.utime("last.ckpt", (2**32, 2**32))
    assert "the modification time of last.ckpt changed after" in run(command)


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        ("a.json", '{"load": ["./last.ckpt"], "unused.py": 1}', {"last.ckpt"}),
        ("a.toml", "load = 'step-2'  # or last.ckpt", {"step-2", "step-2/other.bin"}),
        ("a.yaml", "base: b.yaml", {"configs/b.yaml", "last.ckpt"}),
        ("a.py", 'model = dict(path="last.ckpt")', {"last.ckpt"}),
        ("a.sh", "python my_backbone.py --checkpoint=last.ckpt", {"my_backbone.py", "last.ckpt"}),
        ("a.yml", "data: my_model\nlog: step-1/train.log\nroot: /\nempty: ''\nnull: \0", set()),
    ],
    ids=["json", "folder", "base", "python", "shell", "no weights"],
)
def test_the_files_that_a_configuration_names(name, text, expected):
    Path("configs").mkdir()
    Path("configs/b.yaml").write_text(f"load: last.ckpt\ncycle: ../configs/{name}")
    Path("configs", name).write_text(text)
    files = find_program_files({"argv": ["run", f"configs/{name}"], "cwd": "", "env": {}})
    assert set(files) == {f"configs/{name}", *expected}


@pytest.mark.slow
def test_videos_of_earlier_releases_are_compared_by_time():
    run()
    store = Store("my run")
    store.save(replace(store.records()[0], fingerprints=None))
    assert "changed after" not in run()
    os.utime("last.ckpt", (2**32, 2**32))
    assert "last.ckpt changed after" in run()


@pytest.mark.parametrize("script", [["my_model/sampler.py"], ["-m", "my_model.sampler"]])
def test_the_files_of_an_external_program(script):
    argv = [sys.executable, *script, "--checkpoint=last.ckpt", "a long prompt " * 100, "."]
    files = find_program_files({"argv": argv, "cwd": "", "env": {"VAE": "step-2/other.bin"}})
    assert {path.name for path in files.values()} == {"sampler.py", "noise.py", "last.ckpt", "other.bin"}
    assert "$VAE" in files


def test_a_users_helper_in_baselines_is_local_but_built_in_code_is_not(tmp_path, monkeypatch):
    folder = tmp_path / "baselines"
    folder.mkdir()
    (folder / "mine.py").write_text("from baselines import _util, autoregressive")
    for name in ("_util.py", "autoregressive.py"):
        (folder / name).touch()
    monkeypatch.setattr("baselines.__path__", [str(folder)])
    monkeypatch.setattr(local_imports, "PACKAGE_ROOT", tmp_path)
    assert list(local_imports.find_script_imports(folder / "mine.py", tmp_path)) == ["baselines/_util.py"]


@pytest.mark.slow
def test_changed_weights_of_the_first_chunk_need_another_folder():
    shutil.copytree(resolve_weights("mini:text_to_video"), "first")
    command = (
        COMMAND.replace("--plugin my_method.py --methods mine", "--methods still")
        + " --set first_chunk.weights=first --set first_chunk.num_inference_steps=1"
    )
    assert "changed after" not in run(command)
    with Path("first/unet/config.json").open("a") as file:
        file.write("\n")
    output = run(command)
    assert "first/unet/config.json changed after the shared first chunks" in output
    assert "--redo" not in output
