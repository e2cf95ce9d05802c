"""The rules of Windows for files, paths, shells and pipes, simulated so that every system guards them.

`tests/e2e/test_windows.py` runs the commands on Windows itself.
"""

import errno
import io
import json
import ntpath
import os
import stat
import sys
import zipfile
from dataclasses import replace
from pathlib import Path, PureWindowsPath

import pytest

import bench
from bench._system import portability
from bench._system.portability import (
    chain_commands,
    configure_output_streams,
    expand_arguments,
    quote_argument,
    remove_common_folder,
)
from bench.analysis.records.sources import gather
from bench.errors import ConfigError, StoreError
from bench.inputs.method_names import disambiguate_folders, make_method_name
from bench.reporting.figures.style import create_figure, explain_missing_glyphs
from bench.reporting.folder import ReportFolder
from bench.reporting.interchange.bundle import write_bundle
from bench.reporting.terminal.plan_table import format_path
from bench.store.file_operations import find_file, read_bytes, write_text
from bench.store.store import Store
from tests.support import stores

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="simulates Windows on a POSIX system")


@pytest.fixture
def windows(monkeypatch):
    """Reject O_NONBLOCK, and refuse to flush folders and read-only descriptors."""
    import fcntl

    original_open = os.open

    def open_file(path, flags, *arguments, **options):
        is_ours = sys._getframe(1).f_globals["__name__"].startswith("bench")  # filelock has a Windows backend.
        assert not (is_ours and flags & os.O_NONBLOCK)
        return original_open(path, flags, *arguments, **options)

    def fsync(descriptor):
        is_writable = fcntl.fcntl(descriptor, fcntl.F_GETFL) & (os.O_RDWR | os.O_WRONLY)
        if stat.S_ISDIR(os.fstat(descriptor).st_mode) or not is_writable:
            raise OSError(errno.EBADF, "Bad file descriptor")

    monkeypatch.setattr(portability, "is_windows", lambda: True)
    monkeypatch.setattr(portability, "OPEN_FILE_DELAYS", (0, 0))
    monkeypatch.setattr(os, "fsync", fsync)
    monkeypatch.setattr(os, "open", open_file)


def deny(monkeypatch, function, times):
    """Let a function of `os` fail as it does on Windows while another program has the file open."""
    original = getattr(os, function)
    attempts = iter(range(times))

    def denied(path, *arguments, **options):
        if "scores.csv" in str(path) and not str(path).endswith(".lock") and next(attempts, None) is not None:
            raise PermissionError(errno.EACCES, "Access is denied", str(path))
        return original(path, *arguments, **options)

    monkeypatch.setattr(os, function, denied)


@pytest.mark.usefixtures("windows", "without_downloaded_weights")
def test_a_model_with_the_name_of_a_device_is_scored_and_loaded(tmp_path):
    (tmp_path / "AUX").mkdir()
    stores.write_flat_video(tmp_path / "AUX" / "fox.mkv", 100)
    bench.score(tmp_path / "AUX", metrics="flickering", out=tmp_path / "run")
    (record,) = Store(tmp_path / "run").records()
    assert (record.method, record.title, record.status) == ("aux_", "AUX", "ok")


def test_a_title_that_no_font_covers_gives_one_warning(capsys):
    with explain_missing_glyphs(["Škoda", "model \U00013000"]):
        figure = create_figure(1, 1)
        figure.text(0, 0, "model \U00013000")
        figure.canvas.draw()  # Matplotlib's own warning would fail the test.
    (line,) = capsys.readouterr().err.splitlines()
    assert "boxes in model \U00013000, because" in line


def test_device_names_are_ordinary_names_elsewhere():
    assert make_method_name("AUX") == "aux"


@pytest.mark.usefixtures("windows")
def test_a_file_that_is_open_for_a_moment_is_written_and_read(tmp_path, monkeypatch):
    deny(monkeypatch, "replace", times=2)
    write_text(tmp_path / "scores.csv", "new\n")
    deny(monkeypatch, "open", times=2)
    assert read_bytes(tmp_path / "scores.csv") == b"new\n"


@pytest.mark.usefixtures("windows")
def test_a_file_that_stays_open_is_kept_and_named_in_the_error(tmp_path, monkeypatch):
    folder = ReportFolder(tmp_path)
    folder.write_text("scores.csv", "old")
    folder.remove_stale_files()
    deny(monkeypatch, "replace", times=3)
    with pytest.raises(StoreError, match=r"scores\.csv: cannot be written .*close any program that has it open"):
        folder.write_text("scores.csv", "new")
    deny(monkeypatch, "unlink", times=3)
    with pytest.raises(StoreError, match=r"scores\.csv: cannot be deleted .*close any program that has it open"):
        ReportFolder(tmp_path).remove_stale_files()
    assert (tmp_path / "scores.csv").read_text() == "old"


def test_a_name_that_windows_forbids_is_a_missing_file(monkeypatch):
    error = OSError(errno.EINVAL, "The filename, directory name, or volume label syntax is incorrect")
    error.winerror = 123

    def refuse(path):
        raise error

    with monkeypatch.context() as patch:
        patch.setattr(os, "stat", refuse)
        status = find_file("/videos/is it a fox?.mp4")
    assert status is None


def test_a_video_on_another_drive_keeps_its_absolute_path(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(os.path, "relpath", lambda path, start: ntpath.relpath(path, r"C:\work"))
        printed = [format_path(r"D:\videos\fox.mp4"), format_path(r"C:\work\fox.mp4")]
    assert printed == [r"D:\videos\fox.mp4", "fox.mp4"]


def test_folders_and_files_that_differ_only_in_their_drive_get_different_names():
    class Folder(PureWindowsPath):
        def resolve(self):
            return self

    folders = [Folder(r"D:\videos"), Folder(r"E:\videos"), Folder(r"\\nas\lab\videos")]
    assert list(disambiguate_folders(folders).values()) == ["D", "E", "lab"]
    files = [PureWindowsPath(r"D:\videos\fox.mp4"), PureWindowsPath(r"E:\videos\fox.mp4")]
    assert remove_common_folder(files) == ["D:/videos/fox.mp4", "E:/videos/fox.mp4"]


@pytest.mark.parametrize("folder", [r"D:\Ada Lovelace\视频", r"\\nas\Ada Lovelace\视频"])
def test_a_results_folder_from_windows_names_its_videos_and_bundles_no_folder(folder, tmp_path):
    source = rf"{folder}\fox.mp4"
    info = replace(stores.info("run", ["ours"]), plugins=(r"C:\Users\ada\metric.py",))
    lost = (rf"cannot open {source!r}", r"no weights at C:\Users\ada\weights\raft.pth")
    store = stores.run(tmp_path / "run", info, {"ours": 1.0}, source=source, lost=lost)
    sources = gather([store])
    assert Path(sources.records[0].source).name == "fox.mp4"
    assert next(sources.changed(sources.records)).startswith(source.replace("\\", "/") + ": the video was moved")

    write_bundle(sources, ReportFolder(tmp_path / "report"), {}, json.dumps(source), tmp_path / "run.zip")
    with zipfile.ZipFile(tmp_path / "run.zip") as bundle:
        text = "".join(bundle.read(name).decode() for name in bundle.namelist())
    assert '"source": "fox.mp4"' in text
    assert "Lovelace" not in text
    assert "Users" not in text


@pytest.mark.usefixtures("windows")
@pytest.mark.parametrize(
    ("argument", "quoted"),
    [
        (r"D:\视频\run-1", r"D:\视频\run-1"),
        (r"D:\my videos", r'"D:\my videos"'),
        ("D:\\my videos\\", r'"D:\my videos\\"'),
        ("R&D", '"R&D"'),
        ("{n}_(seed)", '"{n}_(seed)"'),
        ('a "red" fox', '"a ""red"" fox"'),
        (r"\\nas\d$\ada's", r"'\\nas\d$\ada''s'"),
        ("", '""'),
    ],
)
def test_hints_are_quoted_for_cmd_and_powershell(argument, quoted):
    assert quote_argument(argument) == quoted


@pytest.mark.usefixtures("windows")
def test_hints_chain_commands_without_an_operator():
    assert chain_commands(["pip install $(list)", "fetch"]) == "`pip install $(list)` in PowerShell, then `fetch`"


@pytest.mark.usefixtures("windows")
def test_wildcards_and_the_home_folder_are_expanded(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    runs = [tmp_path / "[old] runs" / name for name in ("a", "b")]
    for run in runs:
        run.mkdir(parents=True)
    words = ["~/[old] runs/*", "--title", "which fox?"]
    assert expand_arguments(words, wildcards=True) == [*map(str, runs), "--title", "which fox?"]
    assert expand_arguments(words, wildcards=False)[0] == f"{tmp_path}/[old] runs/*"
    with pytest.raises(ConfigError, match="escapes the closing quote"):
        expand_arguments([f'{runs[0].parent}" --out run'], wildcards=False)


@pytest.mark.usefixtures("windows")
@pytest.mark.parametrize(("variable", "expected"), [("", "≥ 视频".encode()), ("cp1252", rb"\u2265 \u89c6\u9891")])
def test_pipes_carry_utf8_unless_the_user_chose_an_encoding(variable, expected, monkeypatch):
    pipes = [io.TextIOWrapper(io.BytesIO(), encoding="cp1252", write_through=True) for _ in range(2)]
    monkeypatch.setenv("PYTHONIOENCODING", variable)
    monkeypatch.setattr(sys, "stdout", pipes[0])
    monkeypatch.setattr(sys, "stderr", pipes[1])
    configure_output_streams()
    for pipe in pipes:
        pipe.write("≥ 视频")
        assert pipe.buffer.getvalue() == expected


def test_only_encoding_errors_of_the_locale_get_advice(monkeypatch):
    monkeypatch.setattr("sys.getfilesystemencoding", lambda: "ascii")
    with pytest.raises(ConfigError, match=r"^w\\udce4.pt: .*PYTHONUTF8=1"), portability.path_encoding_errors():
        '{"weights":"w\udce4.pt"}'.encode()
    with pytest.raises(UnicodeEncodeError), portability.path_encoding_errors():
        "ä".encode("ascii")
