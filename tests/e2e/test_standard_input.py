"""No program that a library or a plugin starts gets the terminal or a script's input, and the user's code keeps it."""

import os
import shlex
import signal
import subprocess
import sys
import threading
from pathlib import Path

import numpy as np
import pytest

import bench
import metrics
from bench.config.catalog import find_plugins
from metrics.runtime.standard_input import withhold_stdin
from tests.support import commands, tiny_grid
from tests.support.stores import write_flat_video

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="elsewhere, the threads of pytest disable the feature")

GREEDY = """
import os
from dataclasses import dataclass
from metrics.api import Score, metric

def consume():
    assert os.system("cat > /dev/null") == 0

consume()

@metric(name="greedy", title="Greedy", unit="", better="higher", version="1")
@dataclass
class Greedy:
    def __post_init__(self):
        consume()

    def begin(self, prompt, fps):
        consume()
        return self

    def update(self, frames):
        consume()

    def compute(self, seams=()):
        consume()
        return Score(1.0)

    def window(self, series, start, stop):
        return 1.0
"""
"""A metric that starts a program which reads all of its input, at every opportunity."""

FRAMES = np.zeros((4, 16, 16, 3), np.uint8)


@pytest.fixture
def pipe(monkeypatch):
    """Replace the standard input with a pipe, and return the unbuffered file that writes to it."""
    previous = os.dup(0)
    reader, writer = os.pipe()
    os.dup2(reader, 0)
    os.close(reader)
    with os.fdopen(0, closefd=False) as stdin, os.fdopen(writer, "wb", buffering=0) as sender:
        monkeypatch.setattr(sys, "stdin", stdin)
        yield sender
    os.dup2(previous, 0)
    os.close(previous)


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_flat_video(tmp_path / "video.mkv", 100)
    Path("greedy.py").write_text(GREEDY)
    return tmp_path


def create_greedy_metric():
    with withhold_stdin():
        return find_plugins(["greedy.py"]).metrics["greedy"].cls()


CALLS = {
    "score": lambda: commands.call("score", "video.mkv", "--plugin", "greedy.py", "--metrics", "greedy") == 0,
    "check": lambda: commands.call("check", "greedy.py") in (0, 3),
    "bench.score": lambda: bench.score("video.mkv", plugins=["greedy.py"], metrics="greedy").value.tolist() == [1.0],
    "metrics.score": lambda: metrics.score("video.mkv", metrics=[create_greedy_metric()])["greedy"].value == 1.0,
    "score_frames": lambda: metrics.score_frames(FRAMES, 8, metrics=[create_greedy_metric()])["greedy"].value == 1.0,
}


@pytest.mark.parametrize("call", CALLS)
def test_a_plugins_programs_leave_the_input_of_a_loop_alone(call, pipe, folder):
    pipe.write(b"next.mp4\n")
    pipe.close()
    assert CALLS[call]()
    assert os.read(0, 100) == b"next.mp4\n"


def test_the_users_code_reads_on_inside_and_after_the_block(pipe):
    pipe.write(b"first\nbuffered\n")
    assert input() == "first"
    pipe.write(b"inside\n")
    with withhold_stdin():
        with withhold_stdin():
            assert input() == "buffered"
        assert os.read(0, 100) == b""
        assert input() == "inside"
    pipe.write(b"for a child\n")
    pipe.close()
    assert sys.stdin.fileno() == 0
    assert subprocess.check_output(["cat"]) == b"for a child\n"


def test_a_thread_that_waits_for_input_is_not_disturbed(pipe):
    lines = []
    listener = threading.Thread(target=lambda: lines.extend(sys.stdin))
    listener.start()
    for _ in range(3):
        with withhold_stdin():
            pipe.write(b"inside\n")
        pipe.write(b"outside\n")
    pipe.close()
    listener.join()
    assert lines == ["inside\n", "outside\n"] * 3


def test_an_interrupt_restores_the_input(pipe):
    with pytest.raises(KeyboardInterrupt), withhold_stdin():
        signal.raise_signal(signal.SIGINT)
    pipe.write(b"kept")
    assert os.read(0, 100) == b"kept"


def test_an_iterator_may_read_its_frames_from_the_input(pipe):
    pipe.write(FRAMES.tobytes())
    pipe.close()
    frames = (np.frombuffer(os.read(0, frame.size), np.uint8).reshape(frame.shape) for frame in FRAMES)
    assert metrics.score_frames(frames, 8, metrics="scuts")["scuts"].parts["frames"] == len(FRAMES)


@pytest.mark.slow
def test_a_background_job_finishes_although_pyscenedetect_starts_ffmpeg(folder):
    ffmpeg = folder / "bin" / "ffmpeg"
    ffmpeg.parent.mkdir()
    ffmpeg.write_text("#!/bin/sh\ntouch started\nread -r key\n")
    ffmpeg.chmod(0o755)
    command = shlex.join([sys.executable, "-m", "bench", "score", "video.mkv", "--metrics", "scuts"])
    controller, terminal = os.openpty()
    # Opening a terminal makes it the controlling one. With job control, `wait` also returns if the job is stopped.
    script = f"exec <{os.ttyname(terminal)} 2>&0; set -m; {command} >log 2>&1 & wait $!"
    environment = tiny_grid.environment() | {"PATH": f"{ffmpeg.parent}:{os.environ['PATH']}"}
    shell = subprocess.run(["bash", "-c", script], env=environment, start_new_session=True, check=False)
    os.close(terminal)
    os.close(controller)
    assert Path("started").exists()
    assert shell.returncode == 0, Path("log").read_text()
