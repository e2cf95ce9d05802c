r"""A program that stays loaded: a line of JSON per video goes in, lines of JSON about that video come back.

    {"ready": true}         its weights are loaded; once, before the first video
    {"frames": 12}          twelve more frames are ready; after every chunk, where it makes several
    {"done": true}          the video is written
    {"error": "no memory"}  there will be no video; the program waits for the next request

Any other line on its standard output belongs to its log, and so does its standard error.
"""

from __future__ import annotations

import contextlib
import json
import os
import queue
import re
import struct
import subprocess
import tempfile
import threading
import time
import weakref
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from baselines.adapters.program.process_group import ProcessGroup, read_log_tail

MESSAGE_KEYS = frozenset({"ready", "frames", "done", "error"})
"""Keys that make a line of JSON an answer."""

POLL_SECONDS = 0.2
"""Seconds of silence after which a program is looked after: what it started can hold its output open when it ends."""

MAX_MESSAGE_BYTES = 16384
"""Bytes of a line that may be an answer, counted from its end."""

MAX_LINE_BYTES = 1_000_000
"""Bytes after which the end of a line is no longer waited for."""


@dataclass(frozen=True)
class ProgramTiming:
    """The times of one video, as its program stated them.

    Attributes:
        chunks: seconds until each chunk was ready, and its frames; a single one with 0 frames if it did not say. They
            count from the request, or from when the program was ready, if it was loaded for this video.
        loading_seconds: from the start of the program until it was ready; None for a later video, or if it did not say.
        cold: whether the times hold the loading, because it did not say when it was ready.
    """

    chunks: Sequence[tuple[float, int]]
    loading_seconds: float | None
    cold: bool


class UnreadRequestError(Exception):
    """The program had ended before it read a request, after an earlier video."""


class NoVideoError(Exception):
    """The program says that there will be no video."""


class ServedProgram:
    """A program that makes one video after another; it is started here, and ends with this object.

    Args:
        timeout: seconds that loading may take, and again each video.
        folder: holds its files; removed when it has ended.
    """

    def __init__(
        self,
        argv: Sequence[str],
        cwd: str,
        env: Mapping[str, str],
        log: Path,
        timeout: float,
        folder: tempfile.TemporaryDirectory[str],
    ) -> None:
        self._name, self._log_path, self._timeout = argv[0], log, timeout
        self._began, self._loaded, self._heard = time.perf_counter(), False, queue.SimpleQueue[dict[str, Any]]()
        log.write_bytes(b"")
        with log.open("ab") as errors:  # both of us append
            self._running = ProcessGroup(argv, cwd, env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
        process = self._running.process
        assert process.stdin is not None
        self._input = process.stdin.fileno()
        self._listener = threading.Thread(
            target=_read_messages, args=(process.stdout, log.open("ab", buffering=0), self._heard), daemon=True
        )
        self._listener.start()
        weakref.finalize(self, _shut_down, self._running, folder)

    def prepare_for_request(self) -> bool:
        """Returns whether the program is still there; what it has answered since its last video is forgotten."""
        while not self._heard.empty():
            self._heard.get()
        return self._running.is_running() and self._listener.is_alive()

    def make(self, request: Mapping[str, Any]) -> ProgramTiming:
        """Sends the request of a video and returns what the program said of it, once the video is done.

        Raises:
            ValueError: there will be no video. The program is ended, unless it said so itself.
            UnreadError: it has to be started anew for this video.
        """
        loaded = self._loaded
        since = self._log_path.stat().st_size if loaded else 0
        try:
            return self._exchange(json.dumps(request).encode() + b"\n")
        except (EOFError, BrokenPipeError) as end:
            unread = isinstance(end, BrokenPipeError) or self._has_unread_input()
            code = self._running.finish()
            self._listener.join(POLL_SECONDS)
            if unread and loaded:
                raise UnreadRequestError from None
            problem = f"ended with exit code {code} before " + ("it read a request" if unread else "the video was done")
        except TimeoutError:
            self._running.terminate()
            awaited = '{"done": true}' if self._loaded else '{"ready": true} or {"done": true}'
            problem = f"took more than {self._timeout:g} s to say {awaited}, and was ended"
        except NoVideoError as error:
            problem = f"made no video ({error})"
        except BaseException:  # Ctrl-C, say: it would go on with this video
            self._running.terminate()
            raise
        raise ValueError(f"{self._name} {problem}; it said last: {read_log_tail(self._log_path, since)}")

    def _exchange(self, request: bytes) -> ProgramTiming:
        """Sends a request and listens until the video is done."""
        began, loading, chunks = time.perf_counter(), None, list[tuple[float, int]]()
        os.write(self._input, request)
        until = began + self._timeout
        while True:
            said, now = self._next_message(until), time.perf_counter()
            if not said:
                raise EOFError
            if "ready" in said and not self._loaded:
                self._loaded, loading, began, until = True, now - self._began, now, now + self._timeout
            if "frames" in said:
                chunks.append((now - began, self._validate_frame_count(said["frames"])))
            if "error" in said or "done" in said:
                cold, self._loaded = not self._loaded, True
                if "error" in said:
                    raise NoVideoError(said["error"])
                return ProgramTiming(chunks or [(now - began, 0)], loading, cold)

    def _validate_frame_count(self, frames: object) -> int:
        if type(frames) is int and frames > 0:
            return frames
        raise ValueError(f'{self._name} said "frames": {frames!r}: say how many more frames are ready')

    def _next_message(self, until: float) -> dict[str, Any]:
        """Returns the program's next answer; an empty one if it has ended, or closed its standard output."""
        while time.perf_counter() < until:
            if ended := not self._running.is_running():
                self._running.terminate()  # and what it started, so that its output ends
            with contextlib.suppress(queue.Empty):
                return self._heard.get(timeout=POLL_SECONDS)
            if ended:
                return {}
        raise TimeoutError

    def _has_unread_input(self) -> bool:
        """Returns whether the program left some of its standard input unread."""
        import fcntl  # POSIX only, and this module is imported by every command that lists methods
        import termios

        (count,) = struct.unpack("i", fcntl.ioctl(self._input, termios.FIONREAD, bytes(4)))
        return bool(count)


def _read_messages(output: IO[bytes], log: IO[bytes], heard: queue.SimpleQueue[dict[str, Any]]) -> None:
    """Passes on the answers among a program's lines, and an empty one at their end; other lines go to the log."""
    with output, log:
        while line := output.readline(MAX_LINE_BYTES):
            if said := parse_message(line):
                heard.put(said)
            else:
                log.write(line)
    heard.put({})


def _shut_down(program: ProcessGroup, folder: tempfile.TemporaryDirectory[str]) -> None:
    program.finish()
    folder.cleanup()


def parse_message(line: bytes) -> dict[str, Any]:
    """Returns the answer that a line ends with; empty if it holds none.

    In front of it there may be something that the program printed without a line break.
    """
    text = line[-MAX_MESSAGE_BYTES:].decode("utf-8", "replace")
    for brace in re.finditer("{", text):
        try:
            found = json.loads(text[brace.start() :])
        except ValueError:
            continue
        return found if isinstance(found, dict) and found.keys() & MESSAGE_KEYS else {}
    return {}
