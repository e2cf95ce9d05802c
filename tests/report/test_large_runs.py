"""Test that a large run is read once, and that its page shows a bounded sample of videos."""

import json
import re
from collections import Counter
from pathlib import Path

import pytest
from click.testing import CliRunner

import bench.store.records
from bench import load
from bench.cli import cli
from bench.config.prompt import Prompt
from bench.report_content.sections.preview_selection import MAX_PREVIEWS, pick_best_middle_worst
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.store.file_operations import file_digest
from bench.store.store import Store
from tests.support.stores import info, run, write_flat_video

pytestmark = pytest.mark.usefixtures("blank_figures")

ROWS = {"first": 1.0, "second": 2.0}


def create_large_run(folder: Path, prompts: int) -> Store:
    """Return a run of two models whose videos are copies of one small file. Later videos score worse."""
    folder.mkdir(exist_ok=True)
    texts = [Prompt(f"p{number:03}", f"A fox, take {number}") for number in range(prompts)]
    video = write_flat_video(folder / "video.mkv", 90)
    fields = {"source": str(video), "video_sha256": file_digest(video), "video_bytes": video.stat().st_size}
    return run(folder / "run", info("long", tuple(ROWS), prompts=texts), ROWS, **fields)


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> Store:
    return create_large_run(tmp_path_factory.mktemp("scale"), 2 * MAX_PREVIEWS)


@pytest.fixture(scope="module")
def page(store: Store) -> Path:
    return write_report(store)


def test_sampling_selects_the_best_median_and_worst_videos() -> None:
    assert pick_best_middle_worst(list(range(100)), 2) == [0, 1, 49, 50, 98, 99]
    assert set(pick_best_middle_worst([1, 2, 3], 2)) == {1, 2, 3}


def test_a_large_run_shows_a_sample_of_videos_and_explains_it(page: Path) -> None:
    text = page.read_text()
    assert "the 2 best, the 2 middle, the 2 worst by Wobble and those of 5 prompts" in text
    shown = re.findall(r'"key":"first-(p\d+)-24"', text)
    assert {"p000", "p023", "p047"} <= set(shown)  # Later videos score worse.
    assert 6 <= len(shown) <= MAX_PREVIEWS


@pytest.mark.slow
def test_all_videos_are_shown_on_request(store: Store, tmp_path: Path) -> None:
    page = write_report(store, folder=tmp_path / "all", options=ReportOptions(all_videos=True))
    assert len(set(re.findall(r'"key":"first-[^"]*"', page.read_text()))) == 2 * MAX_PREVIEWS


@pytest.mark.slow
def test_the_page_size_does_not_grow_with_the_number_of_videos(page: Path, tmp_path: Path) -> None:
    longer = write_report(create_large_run(tmp_path, 6 * MAX_PREVIEWS))
    assert longer.stat().st_size < 1.2 * page.stat().st_size


@pytest.mark.slow
@pytest.mark.parametrize("command", ["report", "judge", "load"])
def test_every_record_is_read_once(
    store: Store, page: Path, command: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    read, opened = bench.store.records.read_bytes, Counter[Path]()

    def counted(path: Path) -> bytes:
        opened[path] += 1
        return read(path)

    monkeypatch.setattr(bench.store.records, "read_bytes", counted)
    if command == "load":
        load(store.path)
    else:
        answers = [{"a": "first-p000-24", "b": "second-p000-24", "answer": "a", "id": "1"}]
        (tmp_path / "answers.json").write_text(
            json.dumps({"format": "longvideo-bench judgements 1", "answers": answers})
        )
        files = [str(tmp_path / "answers.json")] if command == "judge" else ["--quiet"]
        result = CliRunner().invoke(cli, [command, *files, "--out", str(store.path)])
        assert result.exit_code == 0, result.output
    records = Counter({path: count for path, count in opened.items() if path.parent.parent.name == "cells"})
    assert len(records) == 4 * MAX_PREVIEWS
    assert set(records.values()) == {1}
