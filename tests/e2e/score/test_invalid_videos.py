"""Corrupt, moved, modified and invalid videos and records, and failing metrics."""

import os
import shutil
import socket
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from bench.analysis.exclusion_rules.flags import collect_flags
from bench.cli import main
from bench.config.catalog import find_plugins
from bench.execution.external_scoring import score_external
from bench.execution.scorer import Scorer
from bench.store.cell import ExternalVideo
from bench.store.store import Store
from metrics.decoding import VideoReader
from tests.conftest import shared_data
from tests.e2e.score.scoring import get_brightness, load_records, replace_stored_score, score
from tests.support import stores
from tests.support.commands import call
from tests.support.video_files import write_video


def test_temporarily_missing_video_keeps_its_scores(here: Path) -> None:
    with pytest.raises(SystemExit):
        main(["score", "a.mkv", "--metrics", "scuts", "--out", "out", "--no-cache", "--executor", "serial"])
    (before,) = Store("out").records()
    metrics: dict[str, dict[str, Any]] = {"stillness": {"flow": ""}}
    gone = ExternalVideo(str(Path("nowhere.mkv").resolve()), before.content)
    after = score_external(before, gone, metrics, Scorer(find_plugins()), None)
    assert (after.status, after.scores["scuts"]) == ("ok", before.scores["scuts"])
    assert after.scores["stillness"].status == "failed"
    assert "does not exist" in after.scores["stillness"].reason


def test_video_modified_during_scoring_is_reported(here: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    real = VideoReader.frames

    def frames(reader: VideoReader, **options: Any) -> Any:
        yield from real(reader, **options)
        Path("a.mkv").write_bytes(Path("b.mkv").read_bytes())

    monkeypatch.setattr(VideoReader, "frames", frames)
    result = score("a.mkv", "--executor", "serial", code=1)
    assert "changed while the command ran" in str(result)
    assert [record["status"] for record in load_records()] == ["failed"]


def test_invalid_files_are_quarantined_and_counted(here: Path) -> None:
    content = score("text.mp4", "a.mkv", "empty.mp4", "one.mkv", "gone.mp4", code=1)
    assert [video["status"] for video in content["videos"]] == ["failed", "ok", *["failed"] * 3]
    assert all(video["reason"] for video in content["videos"] if video["status"] != "ok")
    row = content["rows"][0]
    assert (row["videos"], row["scored"], row["excluded"]) == (5, 1, 4)


def test_metric_exception_does_not_stop_the_command(here: Path) -> None:
    content = score("a.mkv", "b.mkv", "--set", "metrics.brightness.limit=20", metrics="brightness,scuts", code=1)
    assert get_brightness(content) == [None, 30]
    assert [video["scores"]["scuts"]["value"] for video in content["videos"]] == [0, 0]
    assert content["videos"][0]["scores"]["brightness"]["status"] == "failed"
    assert "OverflowError: too long for me" in content["videos"][0]["scores"]["brightness"]["reason"]


@pytest.mark.usefixtures("blank_figures")
def test_folder_with_missing_images_is_reported(here: Path) -> None:
    score("pictures")
    shutil.rmtree("pictures")
    Path("pictures").mkdir()
    main(["report", "--out", "results/scores"])
    assert "pictures: the video can no longer be read" in Path("results/scores/report/index.html").read_text()


@pytest.mark.slow
def test_a_video_that_moved_keeps_its_scores_and_one_that_changed_does_not(here: Path) -> None:
    score("a.mkv", "b.mkv")
    replace_stored_score(10.0, 11.0)
    Path("a.mkv").rename("moved.mkv")
    shutil.copy("one.mkv", "b.mkv")
    assert get_brightness(score("moved.mkv", "b.mkv", "--method", here.name, code=1)) == [11, None]


@pytest.mark.slow
def test_a_truncated_record_is_scored_again_and_keeps_nothing_else(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    score("a.mkv", "b.mkv")
    first, second = sorted(Path("results/scores/cells").glob("*/*.json"))
    first.write_text("")
    second.write_text(second.read_text().replace('"num_frames": ', '"num_frames": "many" '))
    assert get_brightness(score("a.mkv", "b.mkv")) == [10, 30]
    assert capsys.readouterr().err.count("corrupt") >= 1
    Path("results/scores/run.json").write_text("{")
    assert get_brightness(score("a.mkv", "b.mkv")) == [10, 30]


@pytest.mark.slow
def test_corrupt_frames_are_reported_and_rejected_on_request(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    video = shared_data("inputs", "dmg_flip_base.mp4")
    content = score(str(video), "--details")
    assert (content["videos"][0]["status"], content["videos"][0]["damaged"]) == ("ok", 2)
    output = capsys.readouterr()
    assert "ok; 2 damaged frames" in output.out
    assert "was scored with 2 corrupt frames. Use --max-damaged 0 to reject such videos." in output.err
    assert score(str(video), "--max-damaged", "2")["videos"][0]["status"] == "ok"
    content = score(str(video), "--max-damaged", "1", code=1)
    assert content["videos"][0]["status"] == "failed"
    assert "more corrupt frames than the 1 allowed" in content["videos"][0]["reason"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["fifo", "playlist", "socket", "ties", "folder of tga"])
def test_non_video_files_are_rejected_early_and_the_others_are_scored(here: Path, kind: str) -> None:
    path = Path("no video")
    if kind == "fifo":
        os.mkfifo(path)
    elif kind == "playlist":
        path.write_text("ffconcat version 1.0\nfile a.mkv\n")
    elif kind == "socket":
        with socket.socket(socket.AF_UNIX) as opened:
            opened.bind(str(path))
    else:
        path.mkdir()
        names = ("frame_1.png", "frame_01.png") if kind == "ties" else ("a.tga", "b.tga")
        for name in names:
            shutil.copy("pictures/0.png", path / name)
    content = score(str(path), "a.mkv", code=1)
    assert [video["status"] for video in content["videos"]] == ["failed", "ok"]
    words = {"fifo": "a pipe", "playlist": "playlist", "socket": "socket", "ties": "same number"}
    assert words.get(kind, "It contains .tga") in content["videos"][0]["reason"]


def test_scoring_works_with_an_unwritable_cache(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    Path("file").touch()
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_CACHE_HOME", str(here / "file"))
        with pytest.raises(SystemExit) as ended:
            main(["score", "a.mkv", "--metrics", "brightness", "--plugin", "plugin.py"])
    assert ended.value.code == 0
    assert capsys.readouterr().err.count("Feature caching is disabled") == 1


@pytest.mark.slow
@pytest.mark.parametrize("content", ["", "[]", '{"prompt": 3}', "\x00\x01"])
def test_unrecognized_record_file_is_rewritten(here: Path, content: str) -> None:
    score("a.mkv")
    for record in Path("results/scores/cells").rglob("*.json"):
        record.write_text(content)
    assert get_brightness(score("a.mkv")) == [10]


@pytest.mark.usefixtures("workdir")
def test_non_square_pixels_are_scored_as_stored_with_a_warning(capsys):
    frames = np.random.default_rng(0).integers(0, 256, (4, 32, 32, 3), np.uint8)
    Path("ours").mkdir()
    for name, aspect in {"narrow": "8/9", "wide": "26/15", "rounded": "1280/1281", "untagged": None}.items():
        write_video(f"ours/{name}.mp4", frames, "libx264", pixels="yuv420p", pixel_aspect=aspect)
    assert call("score", "ours", "--metrics", "flickering", "--executor", "serial", "--out", "out") == 0
    (warning,) = [line for line in capsys.readouterr().err.splitlines() if "pixels are not square" in line]
    assert {file.stem for file in Path("ours").iterdir() if file.name in warning} == {"narrow", "wide"}
    records = stores.Store("out").records()
    assert len({record.scores["flickering"].value for record in records}) == 1
    assert "distorted 2/4" in [flag.word for flag in collect_flags(records)]
