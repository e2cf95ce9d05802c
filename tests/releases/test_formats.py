"""Files from a newer release are rejected as such, and never reported as corrupt."""

import json
import shutil
import zipfile
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest
from click.testing import CliRunner

from bench.cli import cli
from bench.errors import BenchError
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
