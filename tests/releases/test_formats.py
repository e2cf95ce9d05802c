"""Files from a newer release are rejected as such, and never reported as corrupt."""

from __future__ import annotations

import json
import shutil
import tomllib
import zipfile
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest
from click.testing import CliRunner

from bench.cli import cli
from bench.config import provenance
from bench.errors import BenchError
from tests.conftest import REPOSITORY
from tests.support.releases import SAMPLES_FOLDER

SAMPLE = SAMPLES_FOLDER / "56d0f12"


def _set(pattern: str, key: str, value: object) -> Callable[[Path], None]:
    """Return a function that sets a key in JSON files."""

    def change(folder: Path) -> None:
        for file in folder.glob(pattern):
            file.write_text(json.dumps({**json.loads(file.read_text()), key: value}))

    return change


def _newer_profile(folder: Path) -> None:
    (folder / "mine.toml").write_text("format = 2\n" + (folder / "mine.toml").read_text())


def _newer_bundle(folder: Path) -> None:
    with zipfile.ZipFile(folder / "bundle.zip", "w") as archive:
        archive.writestr("bundle.json", json.dumps({"format": "longvideo-bench bundle 2", "files": {}}))


@pytest.mark.parametrize(
    ("change", "command"),
    [
        (_set("run/run.json", "schema", 2), ["report", "run"]),
        (_set("run/cells/*/*.json", "format", 2), ["report", "run"]),
        (_set("run/starts/*.json", "format", 2), ["verify", "run"]),
        (
            _set("judgements.json", "format", "longvideo-bench judgements 2"),
            ["judge", "judgements.json", "--out", "run"],
        ),
        (_newer_bundle, ["report", "bundle.zip", "--out", "page"]),
        (_newer_profile, ["run", "--profile", "mine.toml", "--dry-run"]),
    ],
    ids=["run.json", "record", "first chunk", "judgements", "bundle", "profile"],
)
def test_a_newer_format_is_refused_by_name(
    change: Callable[[Path], None], command: Sequence[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = tmp_path / "sample"
    shutil.copytree(SAMPLE, folder)
    monkeypatch.chdir(folder)
    change(folder)
    result = CliRunner().invoke(cli, command)
    said = result.output + str(result.exception if isinstance(result.exception, BenchError) else "")
    assert result.exit_code != 0
    assert "newer release" in said
    assert "Update longvideo-bench" in said
    assert "corrupt" not in said
    assert "corrupt" not in said


def test_the_version_is_the_same_wherever_it_is_stated() -> None:
    version = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["project"]["version"]
    assert f"\nversion: {version}\n" in (REPOSITORY / "CITATION.cff").read_text()


@pytest.mark.parametrize("commit", ["1a2b3c4d5e6f7a8b", None])
def test_an_installed_copy_knows_its_commit(commit: str | None, monkeypatch: pytest.MonkeyPatch) -> None:
    class Installed:
        def read_text(self, name: str) -> str:
            assert name == "direct_url.json"
            return json.dumps({"url": "https://example.org/x.git", "vcs_info": {"commit_id": commit} if commit else {}})

    monkeypatch.setattr(provenance, "distribution", lambda name: Installed())
    monkeypatch.setattr(provenance, "__file__", "/nowhere/bench/config/provenance.py")
    monkeypatch.setattr(provenance, "installed_version", lambda name: "0.2.0")
    provenance.current_release.cache_clear()
    assert provenance.current_release() == ("0.2.0 (1a2b3c4d5e6f)" if commit else "0.2.0")
    provenance.current_release.cache_clear()
