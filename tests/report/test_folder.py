"""A report replaces or deletes only what a report wrote, and nobody has changed since."""

import errno
import hashlib
import json
import os
import random
import shutil
import zipfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from itertools import count
from pathlib import Path
from queue import Queue

import pytest

from bench.errors import StoreError
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.folder import ReportFolder, lock_report_folder
from bench.reporting.result_file_report import write_result_file_report
from bench.store.report_list import FILE_LIST, list_report_files
from bench.store.store import Store
from tests.support.protocol_runs import NAMES, write_long_files
from tests.support.tiers import core_cases

pytestmark = pytest.mark.usefixtures("workdir", "blank_figures")

PAPER = Path("paper")

FIRST = {"index.html": "page 1", "table.tex": "table 1", "first.csv": "1", "videos/a.mp4": "a"}
SECOND = {"index.html": "page 2", "table.tex": "table 2", "vbench/b.json": "b"}
THIRD = {"index.html": "page 3", "table.tex": "table 3"}

MARK = b"the user wrote this"


def write(texts, path=PAPER):
    with ReportFolder(path) as folder:
        for name, text in texts.items():
            folder.write_text(name, text)
        folder.remove_stale_files()


def snapshot(folder=PAPER):
    """Return the bytes of each file, the target of each link and None for each subfolder, by relative path."""
    entries = {}
    for parent, folders, files in os.walk(folder):
        for path in (Path(parent, name) for name in (*folders, *files)):
            content = path.readlink() if path.is_symlink() else None if path.is_dir() else path.read_bytes()
            entries[path.relative_to(folder).as_posix()] = content
    return entries


def list_copies():
    return {name: content for name, content in snapshot().items() if ".saved-" in name}


class Killed(BaseException):
    pass


@contextmanager
def failing(step, *, kill):
    """Let `step` changes to the file system succeed. After them, the disk is full or the process changes nothing."""
    steps = count()

    def wrap(function):
        def call(*args, **options):
            if next(steps) < step:
                return function(*args, **options)
            raise Killed if kill else OSError(errno.ENOSPC, "No space left on device")

        return call

    with pytest.MonkeyPatch.context() as patch:
        for name in ("replace", "write_bytes", *(("mkdir", "touch", "unlink", "rmdir") if kill else ())):
            patch.setattr(Path, name, wrap(getattr(Path, name)))
        yield


def test_everything_in_the_way_is_renamed_with_one_warning(capsys):
    Path("storage").mkdir()
    (PAPER / "first.csv").mkdir(parents=True)
    (PAPER / "first.csv/notes.txt").write_text("notes")
    (PAPER / "table.tex").write_text("mine")
    (PAPER / "table.saved-1.tex").write_text("mine too")
    for name, target in {"index.html": "missing", "videos": "../storage", "vbench": "../storage"}.items():
        (PAPER / name).symlink_to(target)
    write(FIRST)
    (warning,) = capsys.readouterr().err.splitlines()
    assert "first.csv to first.saved-1.csv, index.html to index.saved-1.html, table.tex to table.saved-2.tex" in warning
    assert list_copies() == {
        "first.saved-1.csv": None,
        "first.saved-1.csv/notes.txt": b"notes",
        "index.saved-1.html": Path("missing"),
        "table.saved-1.tex": b"mine too",
        "table.saved-2.tex": b"mine",
        "videos.saved-1": Path("../storage"),
    }
    assert (PAPER / "vbench").is_symlink()
    assert snapshot(Path("storage")) == {}
    assert {name: (PAPER / name).read_text() for name in list_report_files(PAPER)} == FIRST


def test_an_edited_file_stays_until_it_is_in_the_way(capsys):
    write(FIRST)
    (PAPER / "first.csv").write_text("edited")
    (PAPER / "videos/teaser.mp4").write_text("mine")
    write(THIRD)
    assert snapshot().keys() == {*THIRD, FILE_LIST, "first.csv", "videos", "videos/teaser.mp4"}
    assert capsys.readouterr().err == ""
    assert not ReportFolder(PAPER).keep_existing("first.csv")
    write(FIRST)
    assert list_copies() == {"first.saved-1.csv": b"edited"}


def test_files_behind_a_linked_subfolder_are_neither_adopted_nor_deleted():
    write(FIRST)
    (PAPER / "videos").rename("storage")
    (PAPER / "videos").symlink_to("../storage")
    assert not ReportFolder(PAPER).keep_existing("videos/a.mp4")
    write(THIRD)
    assert (PAPER / "videos/a.mp4").read_text() == "a"


@pytest.mark.parametrize("history", ["copied", "listed without hashes", "same content"])
def test_own_files_get_no_copy_and_no_warning(history, capsys):
    write(SECOND if history == "same content" else FIRST, Path("earlier"))
    shutil.copytree("earlier", PAPER, copy_function=shutil.copyfile)
    if history == "listed without hashes":
        (PAPER / "table.tex").write_text("written by an earlier release")
        (PAPER / FILE_LIST).write_text(json.dumps({"files": [*FIRST]}))
    elif history == "same content":
        (PAPER / FILE_LIST).unlink()
    write(SECOND)
    write(SECOND, Path("clean"))
    assert snapshot() == snapshot(Path("clean"))
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(("written", "found"), [("\n", "\r\n"), ("\r\n", "\n")])
def test_other_line_endings_are_an_edit_only_of_a_binary_file(written, found):
    names = ["index.html", "table.tex", "stale.csv", "edited.md", "figure.png"]
    PAPER.mkdir()
    digest = hashlib.sha256(f"a{written}b{written}".encode()).hexdigest()  # Release 0.23.0 listed only this hash.
    (PAPER / FILE_LIST).write_text(json.dumps({"files": names, "sha256": {name: [digest] for name in names}}))
    for name in names:
        (PAPER / name).write_bytes(f"a{found}b{found}".encode())
    (PAPER / "edited.md").write_bytes(f"a{found}{found}b{found}".encode())
    write({name: "new" for name in names if name != "stale.csv"})
    assert list_copies().keys() == {"edited.saved-1.md", "figure.saved-1.png"}
    assert not (PAPER / "stale.csv").exists()


def test_a_file_with_mixed_line_endings_stays_the_report_s_after_git_has_unified_them():
    write({"index.html": "a\r\nb\n"})
    (PAPER / "index.html").write_bytes(b"a\r\nb\r\n")
    write(THIRD)
    assert list_copies() == {}


def test_an_edit_counts_once_a_report_has_seen_a_list_without_hashes():
    write(FIRST)
    (PAPER / FILE_LIST).write_text(json.dumps({"files": [*FIRST]}))
    ReportFolder(PAPER).write_text("table.tex", "unfinished")
    (PAPER / "table.tex").write_text("edited")
    write(THIRD)
    assert list_copies() == {"table.saved-1.tex": b"edited"}


@pytest.mark.parametrize("listing", ["{", "[]", '{"files": 3}', '{"files": ["main.tex"]}', '{"sha256": {"a": 1}}'])
def test_a_corrupt_or_foreign_list_is_kept_and_deletes_nothing(listing):
    PAPER.mkdir()
    (PAPER / "main.tex").write_text("mine")
    (PAPER / FILE_LIST).write_text(listing)
    write(THIRD)
    assert list_copies() == {".files.saved-1.json": listing.encode()}
    assert (PAPER / "main.tex").exists()


def test_a_list_cannot_claim_files_that_no_report_writes():
    names = ["../outside.txt", "videos/../../outside.txt", str(Path("outside.txt").absolute()), "parts/a.tex", ".env"]
    for folder in ("videos", "parts"):
        (PAPER / folder).mkdir(parents=True)
    for name in names:
        (PAPER / name).write_text("mine")
    (PAPER / FILE_LIST).write_text(json.dumps({"files": ["index.html", *names, "", "..", "a\0", "a" * 300]}))
    write(THIRD)
    assert all((PAPER / name).exists() for name in names)


def test_a_name_that_changes_its_case_keeps_its_file(capsys):
    """The hard link makes two names one file, as a file system does that ignores case."""
    write({"Curve.svg": "curve"})
    with ReportFolder(PAPER) as folder:
        with suppress(FileExistsError):
            (PAPER / "curve.svg").hardlink_to(PAPER / "Curve.svg")
        assert folder.keep_existing("curve.svg")
        folder.remove_stale_files()
    assert (PAPER / "Curve.svg").exists()
    write({"curve.svg": "another curve"})
    assert capsys.readouterr().err == ""


def test_a_failed_report_lists_its_renames_and_says_that_it_is_incomplete(capsys):
    def write_until(error):
        with ReportFolder(PAPER) as folder:
            (PAPER / "table.tex").write_text("mine")
            folder.write_text("table.tex", "table")
            raise error

    for error in (OSError(errno.ENOSPC, "No space left"), StoreError("No space left")):
        with pytest.raises(StoreError, match=r"No space left.*\nThe report in paper is incomplete"):
            write_until(error)
        assert "table.tex to table.saved-1.tex" in capsys.readouterr().err
    with pytest.raises(KeyboardInterrupt):
        write_until(KeyboardInterrupt())
    assert "is incomplete" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize("kill", [True, False], ids=["kill", "full disk"])
@pytest.mark.parametrize("following", [FIRST, SECOND, THIRD], ids=["earlier", "same", "other"])
def test_after_a_failure_at_any_step_the_next_report_leaves_a_clean_folder(kill, following, capsys):
    write(following, Path("clean"))
    for step in count():
        shutil.rmtree(PAPER, ignore_errors=True)
        write(FIRST)
        has_finished = False
        with suppress(Killed, StoreError), failing(step, kill=kill):
            write(SECOND)
            has_finished = True
        write(following)
        assert snapshot() == snapshot(Path("clean")), step
        assert "renamed" not in capsys.readouterr().err
        if has_finished:
            break
    assert step > 2 * len(SECOND)


def read_bundle(path):
    with zipfile.ZipFile(path) as bundle:
        return {name: bundle.read(name) for name in bundle.namelist()}


@pytest.mark.slow
@pytest.mark.parametrize("out", [None, PAPER], ids=["same folder", "other folder"])
def test_edited_previews_and_archives_are_neither_reused_nor_bundled(store, out):
    run = Store(shutil.copytree(store.path, "run", ignore=shutil.ignore_patterns("report")))
    options = ReportOptions(review_prompts=1, bundle=Path("run.zip"))
    report = write_report(run, options=options).parent
    names = list_report_files(report)
    assert {".mp4", ".jpg", ".zip"} <= {Path(name).suffix for name in names}
    for name in names:
        (report / name).write_bytes((report / name).read_bytes() + MARK)  # It remains a valid video or archive.
    folder = write_report(run, folder=out, options=options).parent
    assert list_report_files(folder) == names
    assert not [name for name in names if MARK in (folder / name).read_bytes()]
    assert not [name for name, content in read_bundle("run.zip").items() if MARK in content]
    assert sum(MARK in content for content in snapshot(report).values() if content) == len(names)


@pytest.mark.core
@pytest.mark.slow
def test_previews_outlast_their_videos_in_a_folder_that_lost_its_list(store):
    run = Store(shutil.copytree(store.path, "run", ignore=shutil.ignore_patterns("report")))
    report = write_report(run).parent
    previews = [name for name in list_report_files(report) if name.endswith(".mp4")]
    for path in (report / FILE_LIST, *Path("run/cells").rglob("*.mkv")):
        path.unlink()
    write_report(run)
    assert [name for name in list_report_files(report) if name.endswith(".mp4")] == previews != []


@pytest.mark.slow
def test_the_report_of_an_unpacked_bundle_reuses_and_replaces_the_bundles_files(store):
    write_report(store, folder=Path("first"), options=ReportOptions(bundle=Path("run.zip")))
    shutil.unpack_archive("run.zip", PAPER)
    previews = snapshot(PAPER / "report/videos")
    write_report(Store(PAPER), options=ReportOptions(methods="beta", title="Another title"))
    assert list_copies() == {}
    assert snapshot(PAPER / "report/videos") == previews
    assert any(name.startswith("videos/") for name in list_report_files(PAPER / "report"))


def change_as_user(rng, names, label):
    """Put something new at one of the names. Return what the user has overwritten there, and the new content."""
    path = PAPER / rng.choice(names)
    if path.parent.is_symlink() or path.parent.is_file() or (path.is_dir() and not path.is_symlink()):
        path = PAPER / f"notes-{label}.txt"
    before = snapshot().get(path.relative_to(PAPER).as_posix())
    path.parent.mkdir(exist_ok=True)
    path.unlink(missing_ok=True)
    content = MARK + f" {label}".encode()
    kind = rng.choice(["edit", "edit", "file", "folder", "link", "broken link"])
    if kind == "edit" and isinstance(before, bytes):
        content = before + content
    if kind.endswith("link"):
        content = Path(f"target-{label}").absolute()
        if kind == "link":
            content.mkdir()
        path.symlink_to(content)
    elif kind == "folder":
        path.mkdir()
        (path / "notes.txt").write_bytes(content)
    else:
        path.write_bytes(content)
    return before, content


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
@pytest.mark.parametrize("seed", core_cases(range(3), 0))
def test_no_sequence_of_reports_edits_and_failures_loses_what_the_user_wrote(store, seed):
    rng = random.Random(seed)
    write_long_files("eval/base", NAMES)
    write_long_files("eval/ours", NAMES, gain=0.01)

    def report_videos(folder, methods):
        write_report(store, folder=folder, options=ReportOptions(methods=methods, bundle=Path("run.zip")))
        assert not [name for name, content in read_bundle("run.zip").items() if MARK in content or "saved" in name]

    def report_result_files(folder, models):
        options = ReportOptions(imports=tuple(f"{model}=eval/{model}" for model in models))
        write_result_file_report("vbench-long-quality", (), folder, options)

    reports = [
        lambda folder: report_videos(folder, "alpha,beta"),
        lambda folder: report_videos(folder, "delta"),
        lambda folder: report_result_files(folder, ["base", "ours"]),
        lambda folder: report_result_files(folder, ["ours"]),
    ]
    clean = []
    for number, report in enumerate(reports):
        report(PAPER)
        clean.append(snapshot(PAPER.rename(f"clean-{number}")))
    names = sorted({name for files in clean for name in files})
    shared_names = ["index.html", "scores.csv", "protocol.tex", "table1.tex", "videos", "scores.saved-1.csv"]
    names = [name for name in names if name != FILE_LIST] + 8 * shared_names

    PAPER.mkdir()
    users = set()
    for turn in range(10):
        for change in range(rng.randrange(5)):
            overwritten, content = change_as_user(rng, names, f"{turn}-{change}")
            users = users - {overwritten} | {content}
        number = rng.randrange(len(reports))
        if turn < 9 and rng.random() < 0.4:
            with suppress(Killed, StoreError), failing(rng.randrange(3 * len(clean[number])), kill=rng.random() < 0.5):
                reports[number](PAPER)
        else:
            reports[number](PAPER)
            found = snapshot()
            assert {name: found.get(name) for name in clean[number]} == clean[number]
            others = {found[name] for name in found.keys() - clean[number].keys()}
            assert others - {None} == users
        assert users <= set(snapshot().values())
    assert list_copies()
    assert not list(Path().glob("target-*/*"))


@pytest.mark.parametrize("route", ["result files", pytest.param("results folder", marks=pytest.mark.slow)])
def test_a_report_waits_for_another_one_in_its_folder(route, request, monkeypatch):
    if route == "result files":
        folders = [str(write_long_files("eval/ours"))]
        report = partial(write_result_file_report, "vbench-long-quality", folders, PAPER, ReportOptions())
    else:
        report = partial(write_report, request.getfixturevalue("store"), folder=PAPER)
    messages = Queue()
    monkeypatch.setattr("bench.reporting.folder.log_message", messages.put)
    with ThreadPoolExecutor() as threads:
        with lock_report_folder(PAPER):
            second = threads.submit(report)
            second.add_done_callback(lambda _: messages.put("finished"))
            assert "waiting for another report" in messages.get(timeout=600)
            write(FIRST)
        second.result()
    assert snapshot().keys() - {"videos", "figures"} == {*list_report_files(PAPER), FILE_LIST}


def test_a_folder_that_cannot_take_the_lock_gets_the_advice_to_use_another(monkeypatch):
    def refuse(lock, **options):
        raise PermissionError(errno.EACCES, "Permission denied", lock.lock_file)

    monkeypatch.setattr("bench.store.file_locks.acquire_lock", refuse)
    with pytest.raises(StoreError, match=r"paper: cannot be written.*--out"), lock_report_folder(PAPER):
        pass


def test_reports_without_locks_do_not_wait(monkeypatch):
    def refuse(*args, **options):
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr("bench.store.file_locks.acquire_lock", refuse)
    with lock_report_folder(PAPER), lock_report_folder(PAPER):
        write(THIRD)
    assert snapshot().keys() == {*THIRD, FILE_LIST}
