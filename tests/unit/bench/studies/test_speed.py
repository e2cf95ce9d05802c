"""Smoke tests of the speed study on small frames."""

import shutil
import sys

import psutil
import pytest
import torch

from bench.studies import speed
from bench.validation.invariances import write_h264


def test_step_timings_are_printed(monkeypatch, capsys):
    monkeypatch.setattr(speed, "SIZES", ((48, 64),))
    monkeypatch.setattr(speed, "FLOW_SIDE", 72)
    monkeypatch.setattr(torch, "set_num_threads", lambda count: None)  # do not affect later tests
    monkeypatch.setattr(speed.cv2, "setNumThreads", lambda count: None)
    monkeypatch.setattr(sys, "argv", ["speed", "--frames", "4", "--rounds", "1"])
    speed.main()
    printed = capsys.readouterr().out
    for name in (speed.PYAV_BASELINE, "read, and all metrics without networks", "64×48"):
        assert name in printed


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
