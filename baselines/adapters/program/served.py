"""Protocol for a persistent program (`serve = true`), which keeps its model loaded between videos.

The program reads one JSON request per line from its standard input and writes JSON messages to its standard output:

    {"ready": true}         The weights are loaded. Sent once, before the first video.
    {"frames": 12}          Twelve more frames are ready. Sent after each chunk, if the program generates several.
    {"done": true}          The video has been written.
    {"error": "no memory"}  The video failed. The next video gets a new process.

No error message tells reliably whether the process is intact. After a failed CUDA assert, every later call fails, and
after any exception a cache may still hold the previous video.

All other lines on standard output, and all of standard error, go to the log.

With `follows_prompts = true`, a request lists later prompts in `changes`, such as `[{"at": 160, "text": "…"}]`, by
frame of the program's output. Otherwise, a program with conditioning gets one request per prompt, and a program without
it gets only the first prompt.
"""

import contextlib
import json
import os
import queue
import re
import struct
import subprocess
import time
import weakref
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import IO, Any

from baselines.adapters.program.calls import Launch
from baselines.adapters.program.process_group import ProcessGroup, describe_failure
from baselines.adapters.program.work_folder import WorkFolder
from generators.supervision.deadline import Deadline
from generators.supervision.exit_codes import describe_exit_code
from generators.supervision.hints import remove_hints
from generators.supervision.output_log import OutputLog, OutputReader

MESSAGE_KEYS = frozenset({"ready", "frames", "done", "error"})
"""A JSON object is a protocol message if it has one of these keys."""

POLL_SECONDS = 0.2
"""Interval for checking that the program is alive. A child process can keep its output open after it has exited."""

MAX_MESSAGE_BYTES = 16384
"""Number of bytes at the end of a line that are searched for a message."""

MAX_LINE_BYTES = 1_000_000
"""Longer lines are read in pieces of this size."""


@dataclass(frozen=True)
class ProgramTiming:
    """The timing of one video, measured from the program's messages.

    Attributes:
        chunks: For each chunk, the seconds until it was ready and its number of frames. If the program reported no
            chunks, there is a single entry with 0 frames. Times count from the request, or from the "ready" message if
            the program was started for this video.
        loading_seconds: Time from the program's start to its "ready" message; None for later videos, or without that
            message.
        cold: True if the chunk times include loading, because the program sent no "ready" message.
    """

    chunks: Sequence[tuple[float, int]]
    loading_seconds: float | None
    cold: bool


class UnreadRequestError(Exception):
    """The program exited after an earlier video, without reading the new request."""


class NoVideoError(Exception):
    """The program reported that it could not generate the video."""


class _Listener:
    """Queues the messages in a program's output, and logs all other output. An empty message marks the end.

    Attributes:
        log: The log of the latest video.
    """

    def __init__(self, stdout: IO[bytes], stderr: IO[bytes], log: OutputLog) -> None:
        self.log = log
        self.messages = queue.SimpleQueue[dict[str, Any]]()
        self._unfinished_line = b""
        self._open_streams = 2
        self._output = OutputReader(stdout, self._read_output)
        self._errors = OutputReader(stderr, self._read_errors)

    def is_open(self) -> bool:
        """Return whether the program can still send messages."""
        return self._output.is_open()

    def flush(self) -> None:
        """Write all output so far to the log, and close its files."""
        self._output.drain()
        self._errors.drain()
        self.log.close()

    def _read_errors(self, output: bytes) -> None:
        self.log.write(output)
        if not output:
            self._end_stream()

    def _end_stream(self) -> None:
        self._open_streams -= 1
        if not self._open_streams:
            self.log.close()

    def _read_output(self, output: bytes) -> None:
        *lines, self._unfinished_line = (self._unfinished_line + output).split(b"\n")
        if self._unfinished_line and (not output or len(self._unfinished_line) > MAX_LINE_BYTES):
            lines.append(self._unfinished_line)
            self._unfinished_line = b""
        other_lines: list[bytes] = []
        for line in lines:
            message = parse_message(line)
            if not message:
                other_lines.append(line)
                continue
            self._log_lines(other_lines)
            other_lines = []
            if "error" in message:
                self.log.write_note(line.decode("utf-8", "replace"))
            self.messages.put(message)
        self._log_lines(other_lines)
        if not output:
            self._end_stream()
            self.messages.put({})

    def _log_lines(self, lines: list[bytes]) -> None:
        """Redact and write lines together, which is much faster than one by one."""
        if lines:
            self.log.write_line(b"\n".join(lines))


class ServedProgram:
    """A persistent program that generates one video per request.

    The constructor starts the program. It is shut down when this object is garbage collected.

    Args:
        log: The log of the first video, which also gets the output of loading.
        folder: Temporary folder with the program's files. It is removed when the program is shut down.

    Attributes:
        launch: What the program was started with.
    """

    def __init__(self, launch: Launch, log: OutputLog, folder: WorkFolder) -> None:
        self.launch = launch
        self._name = launch.argv[0]
        self._start_time = time.perf_counter()
        self._loaded = False
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        self._group = ProcessGroup(launch.argv, launch.cwd, launch.env, **pipes)
        assert self._group.process.stdout is not None
        assert self._group.process.stderr is not None
        assert self._group.process.stdin is not None
        self._input = self._group.process.stdin.fileno()
        self._listener = _Listener(self._group.process.stdout, self._group.process.stderr, log)
        weakref.finalize(self, _shut_down, self._group, folder)

    def prepare_for_request(self) -> bool:
        """Discard messages left over from the previous video, and return whether the program is still running."""
        self._listener.flush()
        while not self._listener.messages.empty():
            self._listener.messages.get()
        return self._group.is_running() and self._listener.is_open()

    def make(self, request: Mapping[str, Any], log: OutputLog, timeout: float) -> ProgramTiming:
        """Send a request, and return the video's timing. Loading and the video may each take `timeout` seconds.

        Raises:
            ValueError: If the video failed. The program is terminated.
            UnreadRequestError: If the program must be restarted for this request.
        """
        was_loaded = self._loaded
        self._listener.log = log
        code = None
        timed_out = False
        reported = ""
        try:
            return self._exchange(json.dumps(request).encode() + b"\n", timeout)
        except (EOFError, BrokenPipeError) as error:
            unread = isinstance(error, BrokenPipeError) or self._has_unread_input()
            code = self._group.finish()
            if unread and was_loaded:
                raise UnreadRequestError from None
            problem = f"{describe_exit_code(code)} before " + ("it read a request" if unread else "the video was done")
        except TimeoutError:
            timed_out = True
            self._group.terminate()
            expected = '{"done": true}' if self._loaded else '{"ready": true} or {"done": true}'
            problem = f"timed out after {timeout:g} s without printing {expected}"
        except NoVideoError as error:
            self._group.finish()
            reported = str(error)
            problem = f"reported an error ({reported})"
        except BaseException:  # For example Ctrl-C. The program would otherwise keep generating this video.
            self._group.terminate()
            raise
        finally:
            self._listener.flush()
        failure = describe_failure(f"{self._name} {problem}", log, code, timed_out=timed_out)
        if remove_hints(reported) not in failure.evidence:  # The program has survived the errors in its output.
            failure.evidence = remove_hints(reported)
        raise failure

    def _exchange(self, request: bytes, timeout: float) -> ProgramTiming:
        """Send a request and read messages until the video is done."""
        start_time = time.perf_counter()
        deadline = Deadline(timeout)
        loading_seconds = None
        chunks: list[tuple[float, int]] = []
        os.write(self._input, request)
        while True:
            message = self._next_message(deadline)
            now = time.perf_counter()
            if not message:
                raise EOFError
            if "ready" in message and not self._loaded:
                self._loaded = True
                loading_seconds = now - self._start_time
                start_time = now
                deadline = Deadline(timeout)
            if "frames" in message:
                chunks.append((now - start_time, self._validate_frame_count(message["frames"])))
            if "error" in message or "done" in message:
                cold = not self._loaded
                self._loaded = True
                if "error" in message:
                    raise NoVideoError(message["error"])
                return ProgramTiming(chunks or [(now - start_time, 0)], loading_seconds, cold)

    def _validate_frame_count(self, frames: object) -> int:
        if type(frames) is int and frames > 0:
            return frames
        raise ValueError(f'{self._name} sent "frames": {frames!r}; expected the number of new frames, at least 1')

    def _next_message(self, deadline: Deadline) -> dict[str, Any]:
        """Return the next message, or an empty one if the program has exited or closed its standard output."""
        while not deadline.has_expired():
            has_exited = not self._group.is_running()
            if has_exited:
                self._group.terminate()  # Stop its child processes too, so that the output pipe closes.
                self._listener.flush()
            with contextlib.suppress(queue.Empty):
                return self._listener.messages.get(timeout=POLL_SECONDS)
            if has_exited:
                return {}
        raise TimeoutError

    def _has_unread_input(self) -> bool:
        """Return whether the program left some of its standard input unread."""
        import fcntl  # POSIX only, and this module is imported by every command that lists methods
        import termios

        (count,) = struct.unpack("i", fcntl.ioctl(self._input, termios.FIONREAD, bytes(4)))
        return bool(count)


def _shut_down(program: ProcessGroup, folder: WorkFolder) -> None:
    program.finish()
    folder.cleanup()


def parse_message(line: bytes) -> dict[str, Any]:
    """Return the JSON message at the end of a line, or an empty dict if there is none.

    The message may be preceded by text that the program printed without a line break.
    """
    text = line[-MAX_MESSAGE_BYTES:].decode("utf-8", "replace")
    for brace in re.finditer("{", text):
        try:
            value = json.loads(text[brace.start() :])
        except ValueError:
            continue
        return value if isinstance(value, dict) and value.keys() & MESSAGE_KEYS else {}
    return {}
