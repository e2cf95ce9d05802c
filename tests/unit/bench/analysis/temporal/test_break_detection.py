"""Injected artifacts are detected at the right frame, and clean videos have no breaks."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from huggingface_hub import constants

from bench.analysis.temporal.break_detection import Break, find_breaks
from bench.reporting import write_report
from bench.store.ffv1 import VideoWriter
from bench.store.records import StoredScore
from bench.store.store import Store
from bench.validation.breaks import detect_toy_breaks
from generators.mini.faults import Fault, FaultyClip
from generators.mini.grammar import parse
from metrics.api import MetricInfo
from tests.support.commands import call
from tests.support.stores import PROMPTS, info, record

SCENE = parse("a red circle bouncing up and down on grass, the camera pans left")


def breaks_of(series, fps, seams=()):
    return find_breaks({metric: StoredScore(0.0, series=own) for metric, own in series.items()}, fps, seams)


def frames_of(fault: Fault, frames: int = 64) -> np.ndarray:
    return FaultyClip(SCENE, 5, fault, frames).render(0, frames)


def kinds(found: Sequence[Break]) -> dict[str, int]:
    return {one.kind: one.frame for one in reversed(found)}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "kind", "frame"),
    [
        (Fault("cut", 1.0, at=40), "cut", 40),
        (Fault("freeze", 12.0, at=30), "freeze", 30),
        (Fault("loop", 0.25), "loop", 48),
        (Fault("freeze", 0.0), "", 0),
    ],
    ids=lambda value: value.kind if isinstance(value, Fault) else "",
)
def test_an_injected_artifact_is_found_at_its_frame(fault: Fault, kind: str, frame: int) -> None:
    breaks = kinds(detect_toy_breaks(frames_of(fault), ""))
    assert bool(breaks) == bool(kind)
    assert not kind or abs(breaks[kind] - frame) <= 5


def test_hue_wraparound_is_not_a_cut() -> None:
    moving = [5.0 + 0.5 * (pair % 3) for pair in range(60)]
    series = {"stillness": {"difference": moving, "frozen": [0.0] * 60}, "scuts": {"cuts": [30.0]}}
    assert breaks_of(series, 10.0) == []
    moving[29] = 20.0
    (breaks,) = breaks_of(series, 10.0)
    assert (breaks.kind, breaks.frame, breaks.seconds) == ("cut", 30, 3.0)


def test_a_jump_in_a_fast_video_is_found_without_a_cut_detector() -> None:
    """A real video of a panda on a swing jumped at five seams, by three times the usual frame difference."""
    moving = [10.0 + 4 * np.sin(pair / 3) for pair in range(60)]
    moving[29] = 32.0
    assert kinds(breaks_of({"stillness": {"difference": moving}}, 8.0)) == {"cut": 30}


@pytest.mark.parametrize(
    "difference",
    [
        [6.0 if pair % 3 == 0 else 0.0 for pair in range(60)],
        [4.0 if pair % 12 == 11 else 0.0 for pair in range(60)],
        [5.0] * 28 + [18.0, 30.0, 22.0] + [5.0] * 29,
    ],
    ids=["every picture three times", "key frames of a coded video", "a quick movement"],
)
def test_a_gradual_change_is_not_a_cut(difference: list[float]) -> None:
    assert breaks_of({"stillness": {"difference": difference}}, 24.0) == []


def test_a_cut_is_found_by_a_detector_alone() -> None:
    series = {"scuts": {"cuts": [30.0]}, "exposure": {"luma": [0.3] * 30 + [0.6] * 30}}
    assert kinds(breaks_of(series, 10.0)) == {"cut": 30}


@pytest.mark.parametrize(("jump", "kind"), [(5.0, ""), (10.0, "loop")])
def test_swinging_through_the_first_frame_is_not_a_loop(jump: float, kind: str) -> None:
    difference, distance = [5.0] * 59, [0.0] + [20.0] * 59
    difference[39], distance[40] = jump, 0.0
    series = {"stillness": {"difference": difference, "frozen": [0.0] * 59}, "collapse": {"distance": distance}}
    assert kinds(breaks_of(series, 10.0)) == ({kind: 40} if kind else {})


def test_a_jump_at_a_declared_seam_is_a_seam() -> None:
    series = {
        "stillness": {"difference": [5.0] * 60, "frozen": [0.0] * 60},
        "seams": {"seam": [16.0, 32.0], "contrast": [1.1, 3.0]},
    }
    assert kinds(breaks_of(series, 0.0, (16, 32))) == {"seam": 32}
    assert breaks_of(series, 0.0, (16, 32))[0].seconds is None


@pytest.mark.parametrize(
    ("contrasts", "frames"), [([1.0, 1.7, 1.1], []), ([1.0, 2.1, 1.1], [32]), ([1.6, 1.7, 1.1], [16, 32])]
)
def test_a_weak_seam_counts_only_if_it_is_typical_of_the_video(contrasts: list[float], frames: list[int]) -> None:
    series = {
        "stillness": {"difference": [5.0] * 60, "frozen": [0.0] * 60},
        "seams": {"seam": [16.0, 32.0, 48.0], "contrast": contrasts},
    }
    assert sorted(event.frame for event in breaks_of(series, 10.0, (16, 32, 48))) == frames


def test_the_clip_signal_does_not_decide_whether_a_seam_is_listed() -> None:
    signals = dict.fromkeys(("warp_error", "flow_change", "difference", "luminance", "colour"), (1.4, 2.1, 1.0, None))
    seams = {"seam": [16.0, 32.0, 48.0, 49.0], **signals, "clip": [20.0, 0.1, 1.0, None]}
    series = {"stillness": {"difference": [5.0] * 60}, "seams": {**seams, "contrast": [2.18, 1.26, 1.0, None]}}
    assert kinds(breaks_of(series, 10.0, (16, 32, 48, 49))) == {"seam": 32}


@pytest.mark.parametrize("series", [{}, {"stillness": {}}, {"stillness": {"difference": [], "frozen": []}}])
def test_scores_without_series_have_no_breaks(series: dict[str, dict[str, list[float | None]]]) -> None:
    assert breaks_of(series, 10.0) == []


@pytest.mark.slow
def test_the_report_links_breaks_and_summarizes_them(tmp_path: Path) -> None:
    still = MetricInfo("stillness", "Still", "%", "lower", "1")
    store = Store(tmp_path / "run")
    store.open(replace(info("run", ("ours",), frames=60), metrics=(still,)))
    for prompt in PROMPTS:
        difference = [5.0] * 59
        difference[29] = 60.0
        score = StoredScore(0.0, {}, {"difference": difference, "frozen": [0.0] * 59}, "2")
        store.save(replace(record("ours", prompt, 0.0, 60), scores={"stillness": score}, video_sha256=prompt.id))
    page = write_report(store)
    assert "at 3.8 s in 3 of 3 videos" in " ".join(page.read_text("utf-8").split())
    rows = (page.parent / "breaks.csv").read_text("utf-8").splitlines()
    assert rows[1].startswith("ours,fox,0,30,3.75,cut,")
    assert rows[1].endswith(f".mkv,{PROMPTS[0].text},jump")  # the user's own file name and prompt
    assert [row.split(",")[5] for row in rows[1:]] == ["cut", "model_event"] * 3


@pytest.mark.slow
def test_the_command_prints_the_breaks_of_a_file(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    with VideoWriter(tmp_path / "clip.mkv", 10.0) as video:
        video.write(frames_of(Fault("cut", 1.0, at=40)))
    monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path / "hub"))
    assert call("breaks", str(tmp_path / "clip.mkv")) == 0
    captured = capsys.readouterr()
    assert ["4.0", "s", "40", "cut"] in [line.split()[:4] for line in captured.out.splitlines()]
    assert "Not checked: whether the subject changes" in captured.err
    assert "fetch degradation" in captured.err
    assert call("breaks", str(tmp_path / "none.mkv")) == 2


@pytest.mark.parametrize("names", [["."], ["a.mp4", "b.mp4"]])
def test_the_command_refers_several_videos_to_score(tmp_path, capsys, names):
    for name in ("a.mp4", "b.mp4", "poster.png"):
        (tmp_path / name).touch()
    assert call("breaks", *(str(tmp_path / name) for name in names)) == 2
    assert "python -m bench score" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(
    ("times", "finding"),
    [
        (np.maximum(0, np.arange(100) - 60), "freezes from the start"),
        (np.cumsum(np.where(np.arange(100) % 30 < 20, 1, 0.05)), "At its seams, the video pauses for 1 s."),
    ],
)
def test_the_command_does_not_deny_a_fault_that_is_no_break(tmp_path, capsys, monkeypatch, times, finding):
    x, y = np.meshgrid(np.arange(64), np.arange(64))
    frames = np.array([128 + 50 * np.sin((x + 2 * time) / 9) + 50 * np.sin((y + 3 * time) / 5.3) for time in times])
    with VideoWriter(tmp_path / "clip.mkv", 10.0) as video:
        video.write(frames.astype(np.uint8)[..., None].repeat(3, axis=3))
    monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path / "hub"))
    assert call("breaks", str(tmp_path / "clip.mkv"), "--seams", "20,50,80") == 0
    output = capsys.readouterr().out
    assert finding in output
    assert "No break found" not in output
