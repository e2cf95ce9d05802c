"""Opening third-party results executes no code, leaks nothing, and writes nowhere else."""

import json
import shutil
import subprocess
import sys
import zipfile
from hashlib import sha256
from io import BytesIO
from pathlib import Path

import fsspec
import msgspec
import numpy as np
import pandas as pd
import pytest

from bench.config.profile import load_profile, restore_profile
from bench.errors import ConfigError, StoreError
from bench.store.backends import ObjectStorage
from bench.store.bundles import unpack
from bench.store.ffv1 import VideoWriter
from tests.support.commands import read_counts
from tests.support.releases import SAMPLES_FOLDER
from tests.support.tiny_grid import environment

pytestmark = pytest.mark.usefixtures("blank_figures")


@pytest.fixture
def sample(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a results folder whose run.json lists plugin files that create a marker when they are imported."""
    folder = tmp_path / "sample"
    shutil.copytree(SAMPLES_FOLDER / "56d0f12", folder)
    for plugin in ("drift.py", "brightness.py"):
        with (folder / plugin).open("a") as file:
            file.write("\nfrom pathlib import Path\nPath('imported').touch()\n")
    file = folder / "run/run.json"
    info = json.loads(file.read_text())
    file.write_text(json.dumps({**info, "plugins": [str(folder / Path(plugin).name) for plugin in info["plugins"]]}))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.chdir(folder)
    return folder


@pytest.mark.slow
def test_plugins_listed_in_run_json_are_not_imported(run_command, sample: Path) -> None:
    def curves(*options: str) -> set[str]:
        run_command("report", "run", *options)
        return set(pd.read_csv(sample / "run/report/curves.csv")["metric"])

    assert "brightness" not in curves()
    run_command("compare", "run:drift", "run:still")
    assert not Path("imported").exists()
    assert "pass it with --plugin" in (sample / "run/report/index.html").read_text()
    assert "brightness" in curves("--plugin", "brightness.py")
    assert "brightness" in curves()  # the file is known now
    assert "--plugin" not in (sample / "run/report/index.html").read_text()
    Path("imported").unlink()
    with Path("brightness.py").open("a") as file:
        file.write("# another file of that name\n")
    assert "brightness" not in curves()
    assert not Path("imported").exists()


PROGRAM = """
[methods.mine]
class = "command"
argv = ["/bin/sh", "-c", "echo refused: $API_KEY; exit 1", "/far/away/checkpoint.pt"]
env = { API_KEY = "sk-0123456789" }
"""


@pytest.mark.slow
def test_secret_in_a_program_environment_is_not_stored(
    run_command, sample: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def made(key: str) -> set[str]:
        Path("program.toml").write_text(profile.replace("sk-0123456789", key))
        command = ["run", "--profile", "program.toml", "--methods", "mine", "--out", "run"]
        run_command(*command, code=1)
        return {path.stem for path in Path("run/cells/mine").glob("*.json")}

    monkeypatch.setattr("socket.gethostname", lambda: "adas-laptop")
    profile = Path("mine.toml").read_text().replace("[methods.drift]\nspeed = 4\n", PROGRAM)
    profile = profile.replace(', "brightness"', "")
    assert len(made("sk-0123456780")) == 1
    assert len(made("sk-0123456789")) == 2  # the value affects the cache key
    info = Path("run/run.json")
    assert "sk-01234567" not in info.read_text()
    info.write_text(info.read_text().replace('"API_KEY": "not stored"', '"API_KEY": "sk-0123456789"'))  # the old format
    run_command("report", "run", "--xlsx", "--bundle", "made.zip")
    with zipfile.ZipFile("made.zip") as archive:
        packed = {name: archive.read(name) for name in archive.namelist()}
    with zipfile.ZipFile(BytesIO(packed["report/tables.xlsx"])) as archive:
        packed |= {f"tables.xlsx/{name}": archive.read(name) for name in archive.namelist()}
    stored = {str(path): path.read_bytes() for path in Path("run").rglob("*") if path.is_file() and path != info}
    assert [name for name, content in {**stored, **packed}.items() if b"sk-01234567" in content] == []
    assert b"refused: $API_KEY" in b"".join(packed.values())
    private = (b"/far/away", b"adas-laptop", str(sample).encode())
    assert [name for name, content in packed.items() if any(word in content for word in private)] == []
    assert len(made("sk-0123456789")) == 2
    assert "sk-01234567" not in info.read_text()


def _bundle(path: Path, files: dict[str, bytes]) -> None:
    listing = {"format": "longvideo-bench bundle 1", "files": {n: sha256(c).hexdigest() for n, c in files.items()}}
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in {"bundle.json": json.dumps(listing).encode(), **files}.items():
            archive.writestr(name, content)


@pytest.mark.parametrize("name", ["bundle.json", "cells/still/0123.json"])
def test_highly_compressed_bundle_is_rejected_before_reading(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("bench.store.bundles.ALWAYS_ALLOWED_BYTES", 2**20)
    with zipfile.ZipFile(tmp_path / "b.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr(name, b"[" + b"0," * 2**20 + b"0]")
    monkeypatch.setattr("zipfile.ZipFile.open", lambda *arguments: pytest.fail("read"))
    with pytest.raises(StoreError, match="unpacks to more than 1 MiB"):
        unpack(tmp_path / "b.zip", tmp_path)


@pytest.mark.parametrize("field", ["key", "video_sha256", "content", "start"])
def test_invalid_hash_counts_as_corruption(field: str, sample: Path, tmp_path: Path) -> None:
    with zipfile.ZipFile("bundle.zip") as archive:
        files = {name: archive.read(name) for name in archive.namelist() if name != "bundle.json"}
    name = next(name for name in files if name.startswith("cells/"))
    record = json.loads(files[name])
    record.pop("checksum", None)
    files[name] = json.dumps({**record, field: "../../../../" + "a" * 20}).encode()
    _bundle(tmp_path / "b.zip", files)
    _, damage = unpack(tmp_path / "b.zip", tmp_path).load_records()
    assert f"at `{field}`" in damage[0]


def test_remote_name_with_dots_cannot_escape_the_folder(tmp_path: Path) -> None:
    remote = fsspec.filesystem("memory")
    remote.pipe({"/dots/run.json": b"{}", "/dots/cells/../../../outside.json": b"{}"})
    storage = ObjectStorage("memory://dots")
    assert (storage.path / "run.json").is_file()
    assert storage.stat("cells/../../../outside.json") is None
    assert not (storage.path / "cells/../../../outside.json").exists()


def test_stored_cluster_address_is_ignored() -> None:
    settings = msgspec.to_builtins(load_profile("mini", ["run.executor=ray", "run.address=192.0.2.1:10001"]))
    assert restore_profile(settings, [], "run").run.address == ""


@pytest.mark.parametrize("value", ["1e99999999", "1" + "0" * 400, "1" + "0" * 5000, "[" * 5000])
def test_impossible_number_gives_a_clear_error(value: str, tmp_path: Path) -> None:
    (tmp_path / "mine.toml").write_text(f'name = "mine"\nextends = "mini"\n[video]\nfps = {value}\n')
    with pytest.raises(ConfigError, match=r"video\.fps: |not valid TOML"):
        load_profile(str(tmp_path / "mine.toml"))


@pytest.mark.slow
def test_workers_do_not_import_from_the_working_directory(tmp_path: Path) -> None:
    (tmp_path / "longvideo-bench").write_text("from bench.cli import main\nmain()")  # as the installed command is
    folder = tmp_path / "theirs"
    folder.mkdir()
    for name in ("click.py", "pickle.py"):
        (folder / name).write_text("open('imported', 'w')")
    with VideoWriter(folder / "a.mkv", 8.0) as video:
        video.write(np.full((12, 32, 32, 3), 7, np.uint8))
    words = ["score", "a.mkv", "--metrics", "scuts", "--no-cache", "--executor", "processes", "--workers", "1"]
    command = [sys.executable, tmp_path / "longvideo-bench", *words]
    output = subprocess.run(command, cwd=folder, env=environment(), capture_output=True, text=True, check=False)
    assert read_counts(output.stdout) == {"ok": 1}, output.stderr
    assert not (folder / "imported").exists()
