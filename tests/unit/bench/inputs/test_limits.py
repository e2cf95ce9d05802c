"""Inputs that exceed a limit are rejected immediately, and the error states their size."""

import struct
import zipfile
from pathlib import Path

import av
import numpy as np
import pyarrow
import pytest
from PIL import Image
from pyarrow import parquet

from bench.cli import main
from bench.errors import ConfigError
from bench.inputs.manifest import MANIFEST_SCHEMA, read_manifest
from bench.inputs.pairing import PromptList, VideoNames, pair_videos
from bench.inputs.prompt_lists import PROMPT_LIST_SCHEMA, load_prompts
from bench.inputs.prompt_schedules import parse_frame_rate
from bench.inputs.tables.reader import MAX_TEXT_LENGTH, read_table
from metrics.decoding import read_frames, reader, source_checks
from metrics.errors import VideoError
from tests.support.work import limit_calls

SIDE = 16


def write_raw_avi(path: Path) -> Path:
    with av.open(str(path), "w") as container:
        stream = container.add_stream("rawvideo", rate=8)
        stream.codec_context.width = stream.codec_context.height = SIDE
        stream.codec_context.pix_fmt = "bgr24"
        for _ in range(5):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(np.zeros((SIDE, SIDE, 3), np.uint8), "bgr24")))
    return path


def test_small_file_that_declares_huge_frames_is_rejected(tmp_path: Path) -> None:
    """The header declares 16,384 x 16,384 pixels."""
    file = write_raw_avi(tmp_path / "a.avi")
    content = file.read_bytes()
    for sign in (1, -1):  # top-down bitmaps have a negative height in the second header
        small, huge = (struct.pack("<ii", side, sign * side) for side in (SIDE, 16_384))
        assert small in content
        content = content.replace(small, huge)
    file.write_bytes(content)
    with pytest.raises(VideoError, match=r"a\.avi"):
        list(read_frames(file))


@pytest.mark.parametrize("name", ["pictures", "a.webp", "a.avi"])
def test_frame_size_limit_applies_to_every_video_format(
    tmp_path: Path, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    image, path = Image.new("RGB", (SIDE, SIDE)), tmp_path / name
    if name == "pictures":
        path.mkdir()
        for number in range(2):
            image.save(path / f"{number}.png")
    elif name == "a.webp":
        image.save(path, save_all=True, append_images=[Image.new("RGB", (SIDE, SIDE), "red")])
    else:
        write_raw_avi(path)
    assert sum(map(len, read_frames(path))) > 1
    monkeypatch.setattr(source_checks, "MAX_FRAME_PIXELS", SIDE * SIDE - 1)
    with pytest.raises(VideoError, match="16 x 16 pixels"):
        list(read_frames(path))


def test_large_frames_come_in_smaller_chunks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = write_raw_avi(tmp_path / "a.avi")
    monkeypatch.setattr(reader, "CHUNK_PIXELS", 2 * SIDE * SIDE)
    assert [len(frames) for frames in read_frames(file)] == [2, 2, 1]
    monkeypatch.setattr(reader, "CHUNK_PIXELS", 1)
    assert [len(frames) for frames in read_frames(file, num_frames=2)] == [1, 1]


@pytest.mark.parametrize("columns", [PROMPT_LIST_SCHEMA, MANIFEST_SCHEMA], ids=["list", "manifest"])
def test_huge_prompt_is_rejected_but_huge_extra_column_is_read(tmp_path: Path, columns: object) -> None:
    table, long = tmp_path / "t.csv", "a cat " * 30_000
    table.write_text(f"path,prompt,notes\na.mp4,a cat,{long}\n")
    (row,) = read_table(table, columns).rows  # type: ignore[arg-type]
    assert len(str(row.columns["notes"])) > MAX_TEXT_LENGTH
    table.write_text(f"path,prompt\na.mp4,{long}\n")
    with pytest.raises(ConfigError, match=r"row 2: 'prompt' has 179,999 characters, but the limit is 100,000"):
        read_table(table, columns)  # type: ignore[arg-type]


@pytest.mark.slow
def test_the_lines_of_a_list_are_not_compared_in_pairs(tmp_path: Path) -> None:
    many = tmp_path / "many.txt"
    many.write_text("".join(f"a cat on roof {number}\n" for number in range(2_000)))
    with limit_calls(2_000**2 // 2):
        assert len(load_prompts(str(many)).prompts) == 2_000


@pytest.mark.slow
def test_prompts_that_differ_in_a_number_alone_are_not_compared_with_every_name() -> None:
    prompts = [f"a cat on roof {number} sleeps" for number in range(1_000)]
    with limit_calls(1_000**2):
        pairing = pair_videos(VideoNames("ours", tuple(f"{text}-0" for text in prompts)), PromptList("list", prompts))
    assert pairing.texts == tuple(prompts)


def test_empty_formatted_cells_do_not_slow_down_reading(tmp_path: Path) -> None:
    """A formatted cell in a far corner gives this sheet 16 million cells."""
    openpyxl = pytest.importorskip("openpyxl", reason="the extra `xlsx` is not installed")
    book = openpyxl.Workbook()
    for row in (["path", "prompt"], ["a.mp4", "a cat"]):
        book.active.append(row)
    book.active.cell(1_000, 16_384).fill = openpyxl.styles.PatternFill("solid", fgColor="FFFF00")
    book.save(tmp_path / "m.xlsx")
    with limit_calls(1_000_000):
        (row,) = read_table(tmp_path / "m.xlsx", MANIFEST_SCHEMA).rows
    assert row.known == {"path": "a.mp4", "prompt": "a cat"}


def test_a_large_workbook_is_rejected_before_it_is_read(tmp_path: Path) -> None:
    with zipfile.ZipFile(tmp_path / "m.xlsx", "w", zipfile.ZIP_DEFLATED) as book:
        book.writestr("xl/worksheets/sheet1.xml", bytes(20 * 2**20))
    with pytest.raises(ConfigError, match="the sheets take 20 MiB, but the limit is 16 MiB"):
        read_table(tmp_path / "m.xlsx", MANIFEST_SCHEMA)


@pytest.mark.parametrize(
    ("rows", "text", "sentence"),
    [
        (1_000_001, "a", "has 1,000,001 rows, but the limit is 1,000,000"),
        (6_000, "a" * 100_000, "unpacks to more than 512 MiB"),
    ],
)
def test_a_parquet_file_that_unpacks_to_gigabytes_is_rejected(
    tmp_path: Path, rows: int, text: str, sentence: str
) -> None:
    """Parquet stores equal strings once, so these files are only a few kilobytes."""
    column = pyarrow.DictionaryArray.from_arrays(pyarrow.array(np.zeros(rows, np.int32)), pyarrow.array([text]))
    parquet.write_table(pyarrow.table({"prompt": column}), tmp_path / "p.parquet")
    with pytest.raises(ConfigError, match=sentence):
        read_table(tmp_path / "p.parquet", PROMPT_LIST_SCHEMA)


def test_frame_rate_with_a_huge_exponent_is_rejected_quickly() -> None:
    with pytest.raises(ConfigError, match="'1e99999999' is not a valid frame rate"):
        parse_frame_rate("1e99999999", "--fps")


def test_deeply_nested_cell_is_rejected_with_its_row_number(tmp_path: Path) -> None:
    (tmp_path / "m.csv").write_text(f"path,prompts\na.mp4,{'[' * 100_000}\n")
    with pytest.raises(ConfigError, match=r"m\.csv, row 2: `prompts`.* \(nested too deeply\)"):
        read_manifest(tmp_path / "m.csv")


def test_a_dry_run_names_missing_videos_and_shows_both_ends_of_a_long_plan(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    write_raw_avi(tmp_path / "v0.avi")
    lines = [f"v{number}.avi,cat {number}" for number in range(300)]
    (tmp_path / "m.csv").write_text("\n".join(["path,prompt", *lines]))
    options = ["--metrics", "scuts", "--method", "ours", "--out", str(tmp_path / "out"), "--dry-run"]
    main(["score", "--manifest", str(tmp_path / "m.csv"), *options])
    output = capsys.readouterr().out.replace("\n  ", " ")
    assert "1 video to score, 0 to score again" in output
    assert "299 videos are missing or cannot be read: " in output
    assert "and 294 more; check the paths" in output
    assert "expected: 0:00 on 1 worker" in output
    assert [f"cat {number} " in output for number in (0, 19, 20, 279, 280, 299)] == [
        True,
        True,
        False,
        False,
        True,
        True,
    ]
    assert "… 260 more …" in output
