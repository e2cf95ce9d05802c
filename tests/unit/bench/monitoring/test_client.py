"""The training process's side of a call. A few lines of Python stand in for the scoring process."""

import json

import numpy as np
import pytest

from bench import Monitor
from bench.errors import BenchError, ConfigError, StoreError
from bench.monitoring import client
from metrics.errors import VideoError

VIDEO = np.zeros((16, 64, 64, 3), np.uint8)  # Larger than a pipe's buffer.


@pytest.fixture
def log_with_child(tmp_path, monkeypatch):
    def log(code, frames=VIDEO):
        monkeypatch.setattr(
            client, "_BOOTSTRAP", f"import json, pathlib, sys\nreply = pathlib.Path(sys.argv[2])\n{code}"
        )
        return Monitor(tmp_path).log(7, frames)

    return log


def test_the_child_gets_the_video_and_its_means_and_output_come_back(log_with_child, capsys):
    means = log_with_child(
        "step = json.loads(sys.stdin.buffer.readline())['step']\n"
        "header, pixels = sys.stdin.buffer.readline(), sys.stdin.buffer.readline()\n"
        "reply.write_text(json.dumps({'means': {'step': step, 'zeros': pixels.count(0)}}))\n"
        "print('scored')"
    )
    assert means == {"step": 7, "zeros": VIDEO.size}
    assert capsys.readouterr().err == "scored\n"


def test_a_child_that_dies_is_reported_with_its_exit_code(log_with_child):
    with pytest.raises(BenchError, match=r"step 7: .* exit code 3"):
        log_with_child("sys.exit(3)")


@pytest.mark.parametrize(
    ("name", "arguments", "shadowing_file", "expected"),
    [
        ("StoreError", ["why"], None, StoreError),
        ("VideoError", ["empty", "why"], None, VideoError),
        ("VideoError", ["empty", "why"], "metrics.py", ConfigError),
    ],
)
def test_the_child_s_error_is_raised_again(log_with_child, monkeypatch, name, arguments, shadowing_file, expected):
    monkeypatch.setattr(client, "find_shadowing_file", lambda package: shadowing_file)
    reply = json.dumps({"error": name, "arguments": arguments})
    with pytest.raises(expected, match=r"^why$"):
        log_with_child(f"reply.write_text({reply!r})")


def test_an_invalid_frame_lets_the_child_clean_up(log_with_child, tmp_path):
    cleaned = tmp_path / "cleaned"
    with pytest.raises(VideoError, match="frame 16"):
        log_with_child(f"sys.stdin.buffer.read(); pathlib.Path({str(cleaned)!r}).touch()", iter([VIDEO, "text"]))
    assert cleaned.exists()
