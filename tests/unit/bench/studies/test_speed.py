"""Smoke tests of the speed study on small frames."""

import shutil
import sys

import psutil
import pytest
import torch

from bench.studies import speed
from bench.validation.invariances import write_h264


@pytest.fixture
def unchanged_threads(monkeypatch):
    monkeypatch.setattr(torch, "set_num_threads", lambda count: None)
    monkeypatch.setattr(speed.cv2, "setNumThreads", lambda count: None)


@pytest.mark.usefixtures("unchanged_threads")
def test_the_speedup_is_the_ratio_of_median_times():
    ours, peer = iter([2, 9, 1]), iter([6, 5, 7])
    programs = (lambda: speed.Measurement(next(ours), 0.5), lambda: speed.Measurement(next(peer), 0.25))
    assert speed.compare_peers({"a": programs}, rounds=3).loc["a"].tolist() == [2, 0.5, 6, 0.25, 3]


@pytest.mark.slow
@pytest.mark.usefixtures("unchanged_threads")
def test_the_peers_compute_our_scores(monkeypatch, capsys):
    monkeypatch.setattr(speed, "SYNTHETIC_SHAPE", (4, 48, 64))
    monkeypatch.setattr(speed, "FLOW_SIDE", 128)
    monkeypatch.setattr(sys, "argv", ["speed", "--frames", "2", "--rounds", "1"])
    speed.main()
    scuts, mawe = (line.split(" | ") for line in capsys.readouterr().out.splitlines()[-2:])
    assert ("PySceneDetect" in scuts[0], "torchvision" in mawe[0]) == (True, True)
    assert scuts[2] == scuts[4] == "0"
    assert float(mawe[2]) == pytest.approx(float(mawe[4]), rel=1e-3)


@pytest.mark.slow
def test_whole_programs_are_compared_on_video_files(tmp_path, monkeypatch):
    monkeypatch.setattr(speed, "find_model_folder", lambda model: None)
    write_h264(tmp_path / "video.mp4", speed.moving_texture(8, 48, 64))
    ratios = speed.compare_programs([tmp_path / "video.mp4"], rounds=1)["× PyAV's reading"]
    assert ratios[speed.GATE] > ratios[speed.PYAV_BASELINE] == 1
    assert len(ratios) == (3 if shutil.which("ffmpeg") else 2)


def test_scoring_is_timed_with_and_without_busy_processes(monkeypatch):
    def count_children(command=()):
        return len(psutil.Process().children())

    before = count_children()
    monkeypatch.setattr(speed, "measure_cpu_seconds", lambda command: 1 + count_children() - before)
    assert speed.compare_loads(["a.mp4"], rounds=1)["× alone"].tolist() == [1, 3]
    assert count_children() == before


@pytest.mark.slow
def test_a_program_that_fails_is_not_timed():
    with pytest.raises(SystemExit, match="exited with code 1:\nno video"):
        speed.measure_cpu_seconds([sys.executable, "-c", "raise SystemExit('no video')"])
