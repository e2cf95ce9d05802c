"""Corrupt every kind of file in a results folder: `verify` detects it, `run` repairs it, and nothing hangs."""

import os
import random
import shutil
import signal
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType

import numpy as np
import pytest

from bench.store.ffv1 import read_whole_video
from bench.store.records import read_record
from tests.chaos.conftest import SuiteSize
from tests.chaos.slow_plugin import plugin_source
from tests.chaos.snapshots import leftover_files, snapshot_results
from tests.support.commands import call
from tests.support.tiny_grid import arguments, write_first_chunks, write_inputs

pytestmark = [pytest.mark.chaos, pytest.mark.usefixtures("blank_figures", "shared_imports"), pytest.mark.slow]

KINDS = {
    "run.json": "run.json",
    "record": "cells/*/*.json",
    "video": "cells/*/*.mkv",
    "start": "starts/*.json",
    "first chunk": "starts/????????????????.mkv",
    "base": "starts/*.base.mkv",
    "folder": "cells/walk",
}


def flip_bit(path: Path, rng: random.Random) -> None:
    content = bytearray(path.read_bytes())
    content[rng.randrange(len(content))] ^= 1 << rng.randrange(8)
    path.write_bytes(content)


def truncate(path: Path, rng: random.Random) -> None:
    content = path.read_bytes()
    path.write_bytes(content[: rng.randrange(1, len(content))])


def make_empty(path: Path, rng: random.Random) -> None:
    path.write_bytes(b"")


def write_wrong_json(path: Path, rng: random.Random) -> None:
    path.write_text(rng.choice(['{"schema": "one"}', "[]", "null", '{"key": 3, "scores": 1}', "[" * 100_000, "1e999"]))


def replace_path(path: Path, make: Callable[[Path], object]) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink()
    make(path)


CORRUPTIONS: dict[str, Callable[[Path, random.Random], None]] = {
    "flip": flip_bit,
    "cut": truncate,
    "empty": make_empty,
    "other type": write_wrong_json,
    "missing": lambda path, rng: replace_path(path, lambda _: None),
    "pipe": lambda path, rng: replace_path(path, os.mkfifo),
    "loop": lambda path, rng: replace_path(path, lambda p: p.symlink_to(p)),
}
FILE_CORRUPTIONS = [hurt for hurt in CORRUPTIONS if hurt != "loop"]
FOLDER_CORRUPTIONS = ["missing", "pipe", "loop"]


@contextmanager
def time_limit(seconds: int, command_name: str) -> Iterator[None]:
    def ring(number: int, frame: FrameType | None) -> None:
        raise TimeoutError(f"{command_name} hangs")

    before = signal.signal(signal.SIGALRM, ring)
    signal.alarm(seconds)
    try:
        yield
    finally:
        signal.alarm(0)
        signal.signal(signal.SIGALRM, before)


def call_with_time_limit(*argv: str) -> int:
    with time_limit(600, argv[0]):
        return call(*argv)


def fingerprint(folder: Path) -> dict[str, tuple[int, int, int]]:
    stats = {path: path.lstat() for path in folder.rglob("*")}
    return {str(path): (stat.st_mode, stat.st_size, stat.st_mtime_ns) for path, stat in stats.items()}


def is_undetectable_flip(kind: str, flipped: Path) -> bool:
    """Return whether a bit flip may go undetected: in JSON without a checksum, or if it changes no frame or value."""
    original = Path("clean") / flipped.relative_to("out")
    if kind in ("first chunk", "base"):
        return np.array_equal(read_whole_video(flipped), read_whole_video(original))
    if kind == "record":
        return read_record(flipped) == read_record(original)
    return kind in ("run.json", "start")


def test_random_corruption_is_detected_and_repaired(
    tmp_path: Path, extent: SuiteSize, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_inputs(tmp_path, plugin_source(0.0))
    write_first_chunks(tmp_path, "clean")
    monkeypatch.chdir(tmp_path)
    rescore_options = ["--set", "metrics.brightness.gain=2.0", "--quiet"]
    assert call_with_time_limit(*arguments(methods="walk,still", out="clean")) == 0
    shutil.copytree("clean", "expected")
    assert call_with_time_limit(*arguments(*rescore_options, methods="walk,still", out="expected")) == 0
    expected = snapshot_results(Path("expected"))
    rng = random.Random(extent.seed)
    cases = [
        (kind, corruption)
        for kind in KINDS
        for corruption in (FOLDER_CORRUPTIONS if kind == "folder" else FILE_CORRUPTIONS)
    ]
    rng.shuffle(cases)
    seen = Counter[str]()
    for number in range(extent.corruptions):
        kind, corruption = cases[number % len(cases)]
        shutil.rmtree("out", ignore_errors=True)
        shutil.copytree("clean", "out")
        target = rng.choice(sorted(Path("out").glob(KINDS[kind])))
        CORRUPTIONS[corruption](target, rng)
        before = fingerprint(Path("out"))
        case = f"{corruption} of {target}"
        verified = call_with_time_limit("verify", "out")
        assert verified in (0, 4), case
        assert fingerprint(Path("out")) == before, case
        if corruption == "missing":  # a missing file is detected only if another file refers to it
            assert verified == 4 or kind in ("run.json", "record", "start", "folder"), case
        else:
            assert verified == 4 or (corruption == "flip" and is_undetectable_flip(kind, target)), case
        code = call_with_time_limit(*arguments(*rescore_options, methods="walk,still", out="out"))
        if kind == "folder" and corruption != "missing":
            assert code == 4, case  # not created by the run, so it is reported but not removed
            seen["named"] += 1
            continue
        if kind in ("first chunk", "base", "start"):
            assert code in (0, 1), case  # it cannot be regenerated here: videos are kept or reported
        else:
            assert code == 0, case
            assert snapshot_results(Path("out")) == expected, case
            assert call_with_time_limit("verify", "out") == 0, case
        assert leftover_files(Path("out")) == [], case
        seen[kind] += 1
        if number % 8 == 0:
            assert call_with_time_limit("report", "--out", "out") in (0, 4), case
    print(f"{sum(seen.values())} corrupted files: {dict(seen)}")


def test_only_a_flip_that_changes_no_value_of_a_record_is_accepted(workdir: Path) -> None:
    """A flip in the key `checksum` makes a record look like one from before checksums, so `verify` cannot notice it."""
    write_inputs(workdir, plugin_source(0.0))
    write_first_chunks(workdir, "clean")
    assert call(*arguments(methods="still", out="clean")) == 0
    shutil.copytree("clean", "out")
    record = min(Path("out").glob(KINDS["record"]))
    intact = record.read_text()
    without_checksum = intact.replace('"checksum"', '"checksul"')

    record.write_text(intact.replace('"fps": 8.0', '"fps": 9.0'))
    assert call("verify", "out") == 4

    record.write_text(without_checksum.replace('"fps": 8.0', '"fps": 9.0'))
    assert not is_undetectable_flip("record", record)

    record.write_text(without_checksum)
    assert call("verify", "out") == 0
    assert is_undetectable_flip("record", record)
    for folder in ("clean", "out"):
        assert call(*arguments("--set", "metrics.brightness.gain=2.0", methods="still", out=folder)) == 0
    assert snapshot_results(Path("out")) == snapshot_results(Path("clean"))
