"""The files that a command names by itself in a results folder never replace the user's."""

import secrets
from pathlib import Path

import pytest

from bench.store.index import INDEX_FILE, Index
from bench.store.own_files import OUTPUT_LIST, set_aside
from bench.store.store import Store, open_store
from tests.support.sample_run import run_info

pytestmark = pytest.mark.usefixtures("workdir")

INFO = run_info(("alpha",), Path("/none.py"))


@pytest.fixture(params=["folder", "bucket"])
def location(request):
    return str(Path("out").absolute()) if request.param == "folder" else f"memory://{secrets.token_hex(4)}/out"


@pytest.fixture
def files(location):
    """The files at the location, as a mapping from their names to their contents."""
    return pytest.importorskip("fsspec").get_mapper(location, create=True)


def test_an_output_replaces_only_its_unchanged_versions(location, files, capsys):
    files.update({"table.txt": b"mine", "table.saved-1.txt": b"mine too", OUTPUT_LIST: b"[1]"})
    open_store(location).write_output("table.txt", b"first")
    assert capsys.readouterr().err.count("warning") == 1
    open_store(location).write_output("table.txt", b"second")
    assert capsys.readouterr().err == ""
    files["table.txt"] = b"second, edited"
    open_store(location).write_output("table.txt", b"third")
    assert {name: files[name] for name in files if name != OUTPUT_LIST} == {
        "table.txt": b"third",
        "table.saved-1.txt": b"mine too",
        "table.saved-2.txt": b"mine",
        "table.saved-3.txt": b"second, edited",
        ".outputs.saved-1.json": b"[1]",
    }


def test_an_output_replaces_its_version_with_other_line_endings(location, files):
    open_store(location).write_output("table.csv", b"first\n")
    files["table.csv"] = b"first\r\n"
    open_store(location).write_output("table.csv", b"second\n")
    assert set(files) == {"table.csv", OUTPUT_LIST}


def test_a_new_run_keeps_the_run_json_of_another_program(location, files):
    files["run.json"] = b'{"learning_rate": 0.1}'
    assert open_store(location).open(INFO) == ()
    assert open_store(location).info().methods == ("alpha",)
    assert files["run.saved-1.json"] == b'{"learning_rate": 0.1}'


def test_a_corrupt_run_json_is_repaired_without_a_copy():
    Store("out").open(INFO)
    Path("out/run.json").write_text("{")
    assert Store("out").open(INFO)
    assert not list(Path("out").glob("*saved*"))


def test_the_log_keeps_every_byte_that_it_had():
    Path("run.log").write_bytes(b"caf\xe9\n")
    Store(".").coordination.log(["Traceback\n"])
    assert Path("run.log").read_bytes() == b"caf\xe9\nTraceback\n"


def test_the_index_replaces_only_an_index():
    Path(INDEX_FILE).write_text("mine")
    for _ in range(2):
        Index(Path(INDEX_FILE))._write()
    assert [path.read_text() for path in Path().glob("*saved*")] == ["mine"]


def test_a_file_or_link_that_comes_back_gets_no_second_copy():
    for _ in range(2):
        Path("a.tex").write_text("mine")
        Path("videos").symlink_to("missing")
        assert [set_aside(Path(name)).name for name in ("a.tex", "videos")] == ["a.saved-1.tex", "videos.saved-1"]
    Path("videos").symlink_to("other")
    assert set_aside(Path("videos")).name == "videos.saved-2"
