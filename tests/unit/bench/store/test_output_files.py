"""An output option replaces only an earlier output of its own kind."""

import os
import re
import shlex
import shutil
import zipfile
from pathlib import Path

import pytest

import bench
from bench.errors import ConfigError
from bench.store.output_files import (
    BUNDLE,
    COMPARISON_JSON,
    COMPARISON_JUNIT,
    COMPARISON_MARKDOWN,
    SCORES_JSON,
    check_output,
)
from tests.support.commands import call
from tests.support.stores import write_flat_video

pytestmark = pytest.mark.usefixtures("workdir")

SCORE = ["score", "0.mkv", "--metrics", "exposure", "--executor", "serial", "--out", "out"]
COMPARE = ["compare", "out", "copy", "--json", "gate.json", "--junit", "gate.xml", "--markdown", "gate.md"]


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("videos", "this is a folder"),
        (".", "this is a folder"),
        ("/", "this is a folder"),
        ("pipe.json", "a pipe or a device"),
        ("none/a.json", "No such file or directory"),
        ("file.json/a.json", "Not a directory"),
        ("a" * 300 + ".json", "File name too long"),
        ("a.mp4", "must end in .json"),
        ("file.json", "not an output of `score --json`"),
        ("results/mine/run.json", "the results folder needs this name"),
    ],
)
def test_invalid_file_name_is_rejected_and_leaves_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, words: str
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("videos").mkdir()
    Path("file.json").write_text("mine")
    os.mkfifo("pipe.json")
    before = sorted(tmp_path.rglob("*"))
    with pytest.raises(ConfigError, match=f"--json {name}: .*{words}"):
        check_output(Path(name), SCORES_JSON, made=Path("results/mine"))
    for name in ("new.json", "results/mine/all.json", "results/all.json"):
        check_output(Path(name), SCORES_JSON, made=Path("results/mine"))
    assert sorted(tmp_path.rglob("*")) == before
    assert Path("file.json").read_text() == "mine"


@pytest.mark.parametrize(
    ("kind", "content"),
    [
        (SCORES_JSON, b'[{"path": "a.mp4"}]'),
        (SCORES_JSON, b'{"videos": [{"path": "a.mp4"}]}'),
        (COMPARISON_JSON, b"\xff\xfe"),
        (COMPARISON_JUNIT, b'<?xml?>\n<testsuite name="a against b"><testcase classname="tests.test_a"/></testsuite>'),
        (COMPARISON_JUNIT, b"<project>"),
        (COMPARISON_MARKDOWN, b"# My project\n"),
        (BUNDLE, b"PK\x05\x06" + bytes(18)),
        (BUNDLE, b"no archive"),
    ],
)
def test_another_file_is_refused_and_an_empty_one_is_not(kind, content):
    path = Path(f"mine{kind.extension}")
    path.write_bytes(content)
    with pytest.raises(ConfigError, match=r"not an output of .*mine-2"):
        check_output(path, kind)
    for empty in (b"", b"\n"):
        path.write_bytes(empty)
        check_output(path, kind)


@pytest.mark.slow
def test_a_job_can_write_the_same_files_again_but_none_of_another_kind(capsys):
    write_flat_video(Path("0.mkv"), 100, count=4)
    assert call(*SCORE, "--json", "scores.json") == call(*SCORE, "--json", "scores.json") == 0
    shutil.copytree("out", "copy")
    assert call(*COMPARE) == call(*COMPARE) == 0
    assert call("compare", "out", "copy", "--json", "scores.json") == 2
    Path("gate.md").write_text(Path("gate.md").read_text(encoding="utf-8") + "\nMy remarks\n", encoding="utf-8")
    assert call(*COMPARE) == 2
    capsys.readouterr()
    assert call(*SCORE, "--json", "gate.json") == 2
    assert call(*shlex.split(re.search("python -m bench (.*)", capsys.readouterr().err)[1])) == 0
    assert Path("gate-2.json").exists()


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_a_bundle_replaces_a_bundle_unless_it_is_read_or_has_the_users_files():
    write_flat_video(Path("0.mkv"), 100, count=4)
    assert call(*SCORE) == 0
    bench.report("out", bundle="shared.zip")
    check_output(Path("shared.zip"), BUNDLE)
    assert call("report", "shared.zip", "--out", "page", "--bundle", "./shared.zip", "--compact") == 2
    with pytest.raises(ConfigError, match="reads the file"):
        bench.report("shared.zip", out="page", bundle="shared.zip")
    with zipfile.ZipFile("shared.zip", "a") as archive:
        archive.writestr("notes.txt", "mine")
    with pytest.raises(ConfigError, match="not an output"):
        bench.report("out", bundle="shared.zip")
