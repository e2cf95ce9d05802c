"""Input that a release accepted gets a warning, never a new error."""

from __future__ import annotations

import json
from pathlib import Path

import numpy as np
import pytest

from bench import Monitor, load, score_frames
from bench.analysis.human_eval.judgements import load_saved_judgements
from bench.analysis.ranking.flags import collect_flags
from bench.analysis.records.sources import gather
from bench.store.reviews import REVIEW_FORMAT
from metrics import read_frames
from metrics.arrays import frame_chunks
from metrics.conversion import detect_batch_range
from tests.support import stores
from tests.support.commands import call
from tests.support.fake_gpus import report_gpus
from tests.support.tiny_grid import BRIGHTNESS, WALK, arguments, write_inputs
from tests.support.video_files import write_video

pytestmark = pytest.mark.usefixtures("workdir")


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("late.csv", "a,b,answer\n"),
        ("late.json", ""),
        ("late.json", json.dumps({"format": REVIEW_FORMAT, "reviewer": "late", "answers": []})),
    ],
)
def test_a_judge_without_answers_does_not_block_the_others(name, content, monkeypatch, capsys):
    monkeypatch.setattr("bench.reporting.write_report", lambda store, **options: "index.html")
    store = stores.run(Path("out"), stores.info("out", ["oak", "elm"]), {"oak": 1.0, "elm": 2.0})
    Path("early.csv").write_text("a,b,answer\noak-fox-24,elm-fox-24,b\n")
    Path(name).write_text(content)
    assert call("judge", "early.csv", name, "--run", "out") == 0
    assert f"warning: {name} has no answers" in capsys.readouterr().err
    judgements, _ = load_saved_judgements(gather([store]))
    assert [judgement.answer for judgement in judgements] == ["b"]


@pytest.mark.parametrize(
    ("options", "num_gpus", "warning"),
    [
        ("--executor serial --workers 2", 0, "--workers 2 has no effect with --executor serial"),
        ("--executor serial --device cuda --gpus-per-worker 1", 1, "has no effect with --executor serial"),
        ("--gpus-per-worker 0.5", 0, "--gpus-per-worker has no effect on the device cpu"),
        ("--device cuda:0 --gpus-per-worker 2", 1, "has no effect on the single GPU cuda:0"),
        ("--device cuda", 0, "scoring on the CPU"),
        ("--device cuda --gpus-per-worker 1", 0, "scoring on the CPU"),
        ("--device gpu", 1, "scoring on the CPU"),
    ],
)
def test_score_ignores_an_option_without_effect(options, num_gpus, warning, monkeypatch, capsys):
    report_gpus(monkeypatch, [24] * num_gpus)
    stores.write_flat_video(Path("clip.mkv"), 100, count=4)
    assert call("score", "clip.mkv", "--metrics", "exposure", "--out", "out", *options.split()) == 0
    (line,) = [line for line in capsys.readouterr().err.splitlines() if warning in line]
    assert line.startswith("warning: ")
    assert load("out").status.tolist() == ["ok"]


@pytest.mark.parametrize("options", ["--executor serial --workers 2", "--gpus-per-worker 1", "--set run.device=gpu"])
def test_run_ignores_an_option_without_effect(options, capsys):
    write_inputs(Path(), WALK.replace("continues_start=True", "continues_start=False, reads_start=False") + BRIGHTNESS)
    assert call(*arguments(*options.split(), "--dry-run")) == 0
    output = capsys.readouterr()
    assert "has no effect" in output.err
    assert "by this process" in output.out


@pytest.mark.slow
def test_monitor_needs_no_gpu_for_pixel_metrics(monkeypatch):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "")
    monitor = Monitor("out", metrics="exposure", fps=8, device="cuda")
    assert monitor.log(1, [np.full((8, 16, 16, 3), 100, np.uint8)], ["a gray wall"])


def make_bright_video(dark_pixels: int, darkest: float = -0.8) -> np.ndarray:
    """Return 20 frames from -1 to 1 of a bright wall, along which a few dark pixels move."""
    video = np.full((20, 40, 40, 3), 0.6, np.float32)
    for index, frame in enumerate(video):
        frame[index, :dark_pixels] = darkest
    return video


def test_bright_floats_are_read_from_minus_one_with_a_warning(capsys):
    video = make_bright_video(dark_pixels=10)
    expected = score_frames(video, 8, metrics="exposure", value_range=(-1, 1))["exposure"]
    with pytest.warns(UserWarning, match="read as -1 to 1.*value_range"):
        assert score_frames(video, 8, metrics="exposure")["exposure"] == expected

    np.save("wall.npy", video)
    assert call("score", "wall.npy", "--fps", "8", "--metrics", "exposure", "--out", "out") == 0
    assert "wall.npy: few values are negative" in capsys.readouterr().err
    assert stores.Store("out").records()[0].scores["exposure"].series == expected.series


def test_later_frames_decide_the_range_if_the_first_ones_allow_both():
    opening = make_bright_video(dark_pixels=1, darkest=-0.4)
    dusk = np.full_like(opening, -0.6)
    np.save("dusk.npy", np.concatenate([opening, dusk]))
    frames = np.concatenate(list(read_frames("dusk.npy")))
    assert frames[[0, -1], -1, -1, 0].tolist() == [204, 51]

    with pytest.warns(UserWarning, match="the brightness jumps"):
        assert list(frame_chunks(iter([opening, dusk])))[-1].max() == 51
    with pytest.warns(UserWarning, match="all are read as -1 to 1"):
        assert detect_batch_range([opening, dusk]) == (-1, 1)


@pytest.mark.slow
def test_monitor_accepts_bright_floats(capsys):
    assert Monitor("out", metrics="exposure", fps=8).log(1, [make_bright_video(dark_pixels=10)], ["a wall"])
    assert capsys.readouterr().err.count("read as -1 to 1") == 1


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
    assert "distorted 2/4" in [flag.word for flag in collect_flags(["ours"], records, {})["ours"]]
