"""A log is bounded, keeps the first error, and holds no secret."""

import os
from pathlib import Path

import pytest

from generators.supervision.output_log import MAX_LOG_BYTES, OutputLog, OutputReader
from generators.supervision.redaction import find_secrets

NOISE = (b"step " * 200 + b"\n") * 1100


@pytest.mark.slow
def test_a_long_log_keeps_its_beginning_its_first_error_and_its_end(tmp_path: Path) -> None:
    path = tmp_path / "logs" / "video.log"
    error = b'Traceback (most recent call last):\n  File "a.py", line 1, in <module>\nKeyError: 7\n'
    log = OutputLog(path)
    for output in (b"first\n", NOISE, error, NOISE, b"ValueError: later\n", NOISE, b"last"):
        log.write(output)
        assert path.stat().st_size <= MAX_LOG_BYTES
    log.close()
    content = path.read_bytes()
    assert content.startswith(b"first\n")
    assert error in content
    assert content.endswith(b"last\n")


def test_secrets_are_redacted_wherever_the_output_is_split(tmp_path: Path) -> None:
    output = "größe hf_0123456 https://ada:hunter2@example.org/\n".encode()
    log = OutputLog(tmp_path / "video.log", secrets=find_secrets({}, {"HF_TOKEN": "hf_0123456", "WORD": "example"}))
    for byte in output:
        log.write(bytes([byte]))
    log.close()
    assert (tmp_path / "video.log").read_text("utf-8") == "größe $HF_TOKEN https://ada:***@example.org/\n"


def test_errors_are_found_although_the_file_cannot_be_written(tmp_path: Path) -> None:
    (tmp_path / "logs").touch()
    log = OutputLog(tmp_path / "logs" / "video.log")
    log.write(b"KeyError: 7\n")
    assert log.errors.describe() == "KeyError: 7"


def test_draining_passes_on_all_output_while_the_pipe_stays_open() -> None:
    source, target = os.pipe()
    received: list[bytes] = []
    reader = OutputReader(os.fdopen(source, "rb"), received.append)
    with os.fdopen(target, "wb", buffering=0) as pipe:
        for count in range(1, 50):
            pipe.write(b"x")
            reader.drain()
            assert b"".join(received) == b"x" * count
    reader.drain()
    assert not reader.is_open()
