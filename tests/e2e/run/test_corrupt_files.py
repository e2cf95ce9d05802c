"""Corrupt and truncated files are reported and regenerated. `verify` finds them without changing anything."""

import json
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from bench.store.store import Store
from tests.e2e.run.faulty import command, scores
from tests.support.commands import call, read_counts
from tests.support.tiny_grid import arguments, videos, write_first_chunks

pytestmark = [pytest.mark.core, pytest.mark.usefixtures("blank_figures", "shared_imports")]


@pytest.mark.slow
def test_truncated_files_are_reported_and_regenerated(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert command() == 0
    before = videos("out")
    first, second = sorted(Path("out").glob("cells/walk/*.json"))
    first.write_text(first.read_text()[:100])
    second.with_suffix(".mkv").write_bytes(second.with_suffix(".mkv").read_bytes()[:500])
    capsys.readouterr()
    assert call("report", "--out", "out") == 4
    assert f"error: {first}: corrupt" in capsys.readouterr().err
    assert command() == 0
    notes = capsys.readouterr().err
    assert f"{first}: corrupt" in notes
    assert f"{second.with_suffix('.mkv')}: the video has 500 bytes" in notes
    assert videos("out") == before


@pytest.mark.slow
def test_a_truncated_run_json_is_rewritten(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert command() == 0
    before = json.loads(Path("out/run.json").read_text())
    Path("out/run.json").write_text("")
    assert call("report", "--out", "out") == 4
    assert "the command that wrote it, such as `score` or `run`" in capsys.readouterr().err
    assert command() == 0
    assert "note: out/run.json: corrupt" in capsys.readouterr().err
    times = {"created": "", "latest": ""}
    assert json.loads(Path("out/run.json").read_text()) | times == before | times


def flip_a_bit(path: Path) -> None:
    """Flip one bit in the middle of a file. In a video, this hits the frame data."""
    content = bytearray(path.read_bytes())
    content[len(content) * 2 // 3] ^= 0x10
    path.write_bytes(content)


def zero_the_end(path: Path) -> None:
    content = path.read_bytes()
    path.write_bytes(content[:200] + bytes(len(content) - 200))


@pytest.mark.slow
@pytest.mark.parametrize("damage", [flip_a_bit, zero_the_end])
def test_a_corrupt_video_is_regenerated_when_it_is_read(
    here: Path, capsys: pytest.CaptureFixture[str], damage: Callable[[Path], None]
) -> None:
    again = ("--set", "metrics.brightness.gain=2.0")
    assert command(*again, out="clean") == 0
    assert command() == 0
    before = videos("out")
    (video, _) = sorted(Path("out").glob("cells/walk/*.mkv"))
    damage(video)
    capsys.readouterr()
    assert call("verify", "out") == 4
    assert capsys.readouterr().out.splitlines() == [
        f"{video}: corrupt (its SHA-256 does not match the record); `run` regenerates it",
        "out: 2 records, 1 videos, 4 first chunks: 1 corrupt",
    ]
    assert command(*again) == 0
    output = capsys.readouterr()
    assert read_counts(output.out) == {"ok": 2, "regenerated": 1}
    assert f"{video}: corrupt" in output.err
    assert videos("out") == before
    assert scores("out") == scores("clean")
    assert call("verify", "out") == 0
    assert capsys.readouterr().out == "out: 2 records, 2 videos, 4 first chunks: all intact\n"


@pytest.mark.slow
def test_contact_sheets_omit_corrupt_videos(here: Path) -> None:
    assert command() == 0
    (video, _) = sorted(Path("out").glob("cells/walk/*.mkv"))
    flip_a_bit(video)
    assert call("report", "--out", "out") == 0
    assert f"{video.name}: corrupt" in Path("out/report/index.html").read_text()


def test_verify_reports_a_missing_run(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    Path("g.zip").write_bytes(b"PK")
    for name, words in ((".", "no run found"), ("g.zip", "no run found"), ("x", "no run found")):
        assert call("verify", name) == 4
        assert words in capsys.readouterr().err


@pytest.mark.slow
def test_verify_reads_everything_and_changes_nothing(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert command() == 0
    record, start = min(Path("out").glob("cells/walk/*.json")), min(Path("out").glob("starts/*.json"))
    record.write_text('"great"'.join(record.read_text().rsplit('"ok"', 1)))  # earlier matches are the scores' statuses
    start.with_suffix(".mkv").write_bytes(start.with_suffix(".mkv").read_bytes()[:600])
    Path("out/run.json").write_text("{")
    os.mkfifo("out/cells/walk/pipe.json")
    before = {p: (p.lstat().st_mtime_ns, p.lstat().st_size) for p in Path("out").rglob("*")}
    capsys.readouterr()
    assert call("verify", "out") == 4
    output = capsys.readouterr().out
    for path in ("out/run.json", str(record), "out/cells/walk/pipe.json", str(start.with_suffix(".mkv"))):
        assert f"{path}: " in output
    assert output.endswith("out: 1 records, 1 videos, 3 first chunks: 4 corrupt\n")
    assert before == {p: (p.lstat().st_mtime_ns, p.lstat().st_size) for p in Path("out").rglob("*")}


@pytest.mark.slow
@pytest.mark.parametrize("damage", ["torn", "header", "flip", "pipe"])
def test_corrupt_first_chunk_is_not_passed_to_a_method(
    here: Path, damage: str, capsys: pytest.CaptureFixture[str]
) -> None:
    """The first chunk must be regenerated, but its weights are not available here."""
    without_weights = "first_chunk.weights=mini:none_such"
    write_first_chunks(Path(), overrides=[without_weights])
    for path in Path("out/starts").glob("*.base.mkv"):
        content = path.read_bytes()
        path.unlink()
        match damage:
            case "torn":
                path.write_bytes(b"torn")
            case "header":
                path.write_bytes(content[:600])
            case "flip":
                path.write_bytes(content)
                flip_a_bit(path)
            case "pipe":
                os.mkfifo(path)
    assert call(*arguments("--set", without_weights)) == 1
    assert {record.status for record in Store("out").records()} == {"skipped"}
    assert "first chunks]" not in (stderr := capsys.readouterr().err)
    assert "out/starts/" in stderr
