"""Ports, time limits and frame limits of external programs."""

import socket
import sys

import numpy as np
import pytest

from baselines.adapters.program.command import Command
from generators.api import InitialChunk, Request, UnsupportedRequestError

NO_FRAMES = np.empty((0, 8, 8, 3), np.uint8)


def generate(command: Command, num_frames: int) -> None:
    list(command.generate(Request("a ball", 0, num_frames, 8, 8, 8.0), InitialChunk(NO_FRAMES, NO_FRAMES)))


@pytest.mark.parametrize("serve", [False, True])
def test_a_port_that_another_worker_uses_is_not_offered(serve):
    command = Command(argv=["sh", "-c", "echo $PORT; exit 1"], env={"PORT": "{port}"}, serve=serve)
    with socket.socket() as first, socket.socket() as second:
        for worker in (first, second):
            with pytest.raises(ValueError, match=r"last output: \d+$") as caught:
                generate(command, 4)
            worker.bind(("127.0.0.1", int(str(caught.value).split()[-1])))
        assert first.getsockname() != second.getsockname()


@pytest.mark.parametrize("serve", [False, True])
def test_the_time_limit_grows_with_the_number_of_frames(serve):
    limits = {"timeout": 0.01, "timeout_per_frame": 0.01, "serve": serve}
    with pytest.raises(ValueError, match=r"timed out after 0\.05 s"):
        generate(Command(argv=["sleep", "600"], **limits), 4)
    with pytest.raises(ValueError, match="exit code 7"):
        generate(Command(argv=["sh", "-c", "sleep 0.3; exit 7"], **limits), 4000)


def test_a_video_beyond_the_frame_limit_is_refused_before_the_program_starts(tmp_path):
    started = tmp_path / "started"
    argv = [sys.executable, "-c", f"open({str(started)!r}, 'w'); exit(7)"]
    command = Command(argv=argv, unit="latents", block=3, max_frames=4089)
    with pytest.raises(UnsupportedRequestError, match=r"at most 4089 frames .* needs 4101"):
        generate(command, 4090)
    assert not started.exists()
    with pytest.raises(ValueError, match="exit code 7"):
        generate(command, 4089)
