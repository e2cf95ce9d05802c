"""`run` refuses to reuse finished videos if their checkpoint or code has changed."""

import hashlib
import os
import shlex
import shutil
import sys
import time
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from bench.cli import cli
from bench.config.catalog import find_plugins
from bench.config.importing import file_versions, local_imports
from bench.config.profile import load_profile
from bench.errors import ConfigError
from bench.identity.current_files import CurrentIdentity
from bench.identity.named_files import find_program_files
from bench.store.store import Store
from generators.weights import required_weights, resolve_weights
from generators.weights.local_copies import write_receipt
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


def refuse(command=f"{COMMAND} --out 'my run'"):
    """Return the message of a refused command, and the commands in it by purpose."""
    with pytest.raises(ConfigError) as refusal:
        run(command)
    problem, *lines = str(refusal.value).splitlines()
    return problem, dict(line.split(": python -m bench ") for line in lines if "run.unwatched" not in line)


@pytest.mark.slow
@pytest.mark.parametrize("file", ["my_model/noise.py", "latest/unet/model.bin"])
def test_a_changed_file_is_refused_until_the_printed_command_is_run(file):
    assert "Reused 0 of 1 video." in run()
    Path(file).write_text("3")
    for option in ("", "--dry-run", "--seeds 1"):
        problem, _ = refuse(f"{COMMAND} --out 'my run' {option}")
        assert f"has 1 video of Mine from before {file} changed" in problem
    assert "Reused 0 of 1 video." in run(refuse()[1]["To generate only Mine again"])
    assert "Reused 1 of 1 video." in run()


@pytest.mark.slow
def test_the_printed_command_replaces_the_whole_row_and_no_other():
    first = f"{COMMAND} --out 'my run' --set first_chunk.num_inference_steps=1"
    run(first.replace("mine", "mine,still"))
    others = [record for record in Store("my run").records() if record.method == "still"]
    Path("last.ckpt").write_text("3")
    command = f"{first} --seeds 1".replace("--prompts 1", "--prompts 'a kite'")
    refuse(f"{command} --redo all")
    assert "Reused 0 of 2 videos." in run(refuse(command)[1]["To generate only Mine again"])
    assert "Reused 0 of 1 video." in run(command)
    assert [record for record in Store("my run").records() if record.method == "still"] == others


def test_the_other_printed_commands_keep_the_stored_video():
    run()
    Path("last.ckpt").write_text("3")
    _, commands = refuse()
    assert "Reused 0 of 1 video." in run(commands["To use a new folder"])
    run(commands["If the change affects no result"] + " --dry-run")
    assert not Store("my run").info().accepted_changes
    assert "Reused 1 of 1 video." in run(commands["If the change affects no result"])
    assert "Reused 1 of 2 videos." in run(f"{COMMAND} --out 'my run' --seeds 0,1")
    (change,) = Store("my run").info().accepted_changes
    assert (change.section, change.files, change.num_results) == ("methods.mine", ("last.ckpt",), 1)
    Path("last.ckpt").write_text("4")
    refuse()


def test_a_moved_link_is_a_change():
    run()
    Path("latest").unlink()
    Path("latest").symlink_to("step-2")
    assert "before latest changed" in refuse()[0]


def test_touched_deleted_and_unrelated_files_are_no_change():
    Path("latest/notes.txt").write_text("2")
    run()
    os.utime("last.ckpt", (2**32, 2**32))
    for name in ("unused.py", "latest/train.log", "latest/notes.txt", "latest/new.json"):
        Path(name).write_text("3")
    assert "Reused 1 of 1 video." in run()
    for name in ("last.ckpt", "latest/unet/model.bin"):
        Path(name).unlink()
    assert "Reused 1 of 1 video." in run()


@pytest.mark.parametrize("max_hashed_bytes", [2**37, 0], ids=["whole", "samples"])
def test_a_large_file_is_compared_by_its_content(max_hashed_bytes, monkeypatch):
    monkeypatch.setattr(file_versions, "BLOCK_BYTES", 1)
    monkeypatch.setattr("bench.identity.plugin_files.MAX_HASHED_BYTES", max_hashed_bytes)
    Path("last.ckpt").write_bytes(bytes(10_000))
    run()
    os.utime("last.ckpt", (2**32, 2**32))
    assert "Reused 1 of 1 video." in run()
    Path("last.ckpt").write_bytes((b"\0\1" if max_hashed_bytes else b"\1\0") + bytes(9_998))
    assert "last.ckpt changed" in refuse()[0]


@pytest.mark.slow
def test_added_and_removed_checkpoints_in_a_folder_are_named():
    run()
    Path("latest/step_2000.pt").write_text("3")
    assert "latest/step_2000.pt (new) changed" in refuse()[0]
    Path("latest/step_2000.pt").unlink()
    Path("latest/unet/model.bin").rename("latest/unet/model.safetensors")
    problem, commands = refuse()
    assert "latest/unet/model.bin (removed), latest/unet/model.safetensors (new) changed" in problem
    run(commands["If the change affects no result"])
    assert "Reused 1 of 2 videos." in run(f"{COMMAND} --out 'my run' --seeds 0,1")
    shutil.rmtree("step-1")
    assert "Reused 1 of 1 video." in run(), "the folder may be on another machine"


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
    run(command)
    Path("last.ckpt").write_text("3")
    assert "last.ckpt changed" in refuse(command)[0]


@pytest.mark.slow
def test_a_file_that_a_program_rewrites_is_no_change():
    command = write_program("state.json")
    Path("state.json").touch()
    Path("program.py").write_text(PROGRAM + "open(sys.argv[3], 'a').write('1')")
    run(command)
    assert "Reused 1 of 2 videos." in run(f"{command} --seeds 0,1")


@pytest.mark.slow
def test_a_checkpoint_that_changes_between_two_videos_fails_the_command():
    command = write_program("last.ckpt") + " --seeds 0,1"
    Path("program.py").write_text(PROGRAM + "open(sys.argv[3], 'a').write('1')")
    result = CliRunner().invoke(cli, shlex.split(command), catch_exceptions=False)
    assert result.exit_code == 1
    assert "different versions of last.ckpt" in result.output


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


def test_videos_without_fingerprints_are_reused():
    run()
    store = Store("my run")
    store.save(replace(store.records()[0], fingerprints=None))
    Path("last.ckpt").write_text("3")
    assert "Reused 1 of 1 video." in run()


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
        + " --out out --set first_chunk.weights=first --set first_chunk.num_inference_steps=1"
    )
    run(command)
    with Path("first/unet/config.json").open("a") as file:
        file.write("\n")
    problem, commands = refuse(f"{command} --seeds 1")
    assert "1 first chunk that all models share from before first/unet/config.json changed" in problem
    assert list(commands) == ["To use a new folder", "If the change affects no result"]
    assert "Reused 1 of 1 video." in run(f"""{command} --set 'run.unwatched=["first/unet/config.json"]'""")
    refuse(command)
    run(f"{command} --accept-changes")
    assert "Reused 1 of 1 video." in run(command)


@pytest.mark.slow
def test_the_weights_of_a_built_in_model_in_weights_dir_are_watched():
    for folder in ("stock", "copy", "tuned"):
        shutil.copytree(resolve_weights("mini:text_to_video"), f"{folder}/me/model")
    with Path("tuned/me/model/unet/config.json").open("a") as file:
        file.write("\n")
    for name in ("copy/me/model/README.md", "copy/me/model/spare.pt", "copy/other.pt"):
        Path(name).write_text("3")
    command = COMMAND.replace("--plugin my_method.py --methods mine", "--methods still") + " --out out"
    command += " --set first_chunk.weights=hub:me/model --set first_chunk.num_inference_steps=1 --weights-dir"
    run(f"{command} stock")
    assert "Reused 1 of 1 video." in run(f"{command} copy")
    assert "hub:me/model/unet/config.json changed" in refuse(f"{command} tuned")[0]


def test_the_weights_that_a_metric_selects_by_name_are_watched():
    (entry,) = required_weights("mawe")
    for folder in ("stock", "copy", "tuned"):
        Path(folder, "torchvision").mkdir(parents=True)
        Path(folder, "torchvision", entry.files[0]).write_text(str(folder == "tuned"))
    cls, settings = find_plugins().metrics["mawe"].cls, {"flow": "raft_large", "flow_weights": ""}

    def identify(folder):
        return CurrentIdentity(cls, settings, load_profile("mini", {"run.weights_dir": folder}).run)

    identity = identify("stock")
    identity.start()
    assert not identify("copy").list_changes(identity.get_fingerprints())
    (changed,) = identify("tuned").list_changes(identity.get_fingerprints())
    assert changed.endswith(entry.files[0])


@pytest.mark.parametrize("samples_only", [False, True])
def test_an_unchanged_large_file_is_read_only_once(samples_only, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(file_versions, "BLOCK_BYTES", 1)
    monkeypatch.setattr(file_versions, "is_settled", lambda _: True)
    Path("last.ckpt").write_bytes(bytes(1000))
    first = file_versions.FileVersion(Path("last.ckpt"), samples_only=samples_only).fingerprint
    for name in ("_hash_samples", "_hash_whole_file"):
        monkeypatch.setattr(file_versions, name, lambda *_: pytest.fail("read again"))
    assert file_versions.FileVersion(Path("last.ckpt"), samples_only=samples_only).fingerprint == first


def test_a_download_has_the_hash_on_its_receipt_until_it_is_replaced(monkeypatch):
    monkeypatch.setattr(file_versions, "BLOCK_BYTES", 1)
    file = Path("step-1/unet/model.bin").absolute()
    file.write_bytes(bytes(1000))
    write_receipt(Path("step-1"), "unet/model.bin", "commit", "7" * 64)
    assert file_versions.FileVersion(file).fingerprint.endswith("/" + "7" * 16)
    time.sleep(0.02)  # The clock of a file system is coarse.
    os.utime(file, (0, 0))  # `cp -p` leaves an old modification time.
    assert file_versions.FileVersion(file).fingerprint.endswith(hashlib.sha256(bytes(1000)).hexdigest()[:16])
