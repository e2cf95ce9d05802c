"""Keep the output of a child process in a file of bounded size.

Example:
    >>> log = OutputLog(Path("logs/video.log"), secrets={"sk-0123": "API_KEY"})
    >>> log.write(b"PermissionError: sk-0123 has expired")
    >>> log.close()
    >>> log.errors.describe()
    'PermissionError: $API_KEY has expired'
"""

import os
import select
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import IO

from generators.supervision.first_error import ErrorFinder
from generators.supervision.redaction import Secrets, redact

MAX_LOG_BYTES = 1_000_000
"""A log that would grow beyond this size loses its middle, except for the first error."""

KEPT_BYTES = MAX_LOG_BYTES // 4
"""The size of the beginning and of the end that remain then."""

OMISSION = "\n[output omitted]\n"

READ_BYTES = 65536
"""The most that is read from a pipe at once, and the length at which a line is broken."""

DRAIN_SECONDS = 2.0
"""How long to wait for a pipe to become empty. A process that never stops writing keeps it full."""


class OutputLog:
    """Redacts output, appends it to files, and looks for errors in it. It may be used from several threads.

    A file is created with the first output. If it cannot be written, for example on a full disk, the child process goes
    on and `errors` still works.

    Args:
        secrets: The values to redact.
        copy_secrets: The values to redact in `unbounded_copy`, if they differ.

    Attributes:
        errors: The errors in the output so far. An unfinished last line counts once the log is closed.
        unbounded_copy: Another file, which gets all further output without a limit, and no notes.
    """

    def __init__(self, *paths: Path, secrets: Secrets | None = None, copy_secrets: Secrets | None = None) -> None:
        self.errors = ErrorFinder()
        self.unbounded_copy: Path | None = None
        self._paths = paths
        self.secrets = secrets or {}
        self._copy_secrets = self.secrets if copy_secrets is None else copy_secrets
        self._files: dict[Path, IO[bytes]] = {}
        self._unfinished_line = b""  # It may end in the middle of a secret or of a character.
        self._lock = threading.Lock()

    def write(self, output: bytes) -> None:
        """Add output of the child process."""
        with self._lock:
            for start in range(0, len(output), READ_BYTES):
                pending = self._unfinished_line + output[start : start + READ_BYTES]
                end = max(pending.rfind(b"\n"), pending.rfind(b"\r")) + 1
                if len(pending) - end > READ_BYTES:
                    end = pending.rfind(b" ", -READ_BYTES) + 1 or len(pending)
                self._unfinished_line = pending[end:]
                self._add_output(pending[:end])

    def write_line(self, line: bytes) -> None:
        """Add whole lines from another stream of the child process, without splitting an unfinished line."""
        with self._lock:
            self._add_output(line + b"\n")

    def write_note(self, line: str) -> None:
        """Add a line of our own, such as the command line. It is not searched for errors."""
        with self._lock:
            self._append(redact(line, self.secrets) + "\n")

    def close(self) -> None:
        """Finish the last line and close the files. Later output would open them again."""
        with self._lock:
            if self._unfinished_line:
                self._add_output(self._unfinished_line + b"\n")
                self._unfinished_line = b""
            while self._files:
                with suppress(OSError):
                    self._files.popitem()[1].close()

    def _add_output(self, output: bytes) -> None:
        if output:
            decoded = output.decode("utf-8", "replace")
            text = redact(decoded, self.secrets)
            self.errors.read(text)
            self._append(text)
            if self.unbounded_copy is not None:
                with suppress(OSError):
                    self._open(self.unbounded_copy).write(redact(decoded, self._copy_secrets).encode())

    def _open(self, path: Path) -> IO[bytes]:
        if path not in self._files:
            path.parent.mkdir(parents=True, exist_ok=True)
            self._files[path] = path.open("a+b", buffering=0)
        return self._files[path]

    def _append(self, text: str) -> None:
        data = text.encode("utf-8", "replace")
        for path in self._paths:
            with suppress(OSError):  # A video must not fail because of its log.
                file = self._open(path)
                if os.fstat(file.fileno()).st_size + len(data) > MAX_LOG_BYTES:
                    self._shorten(file, data)
                else:
                    file.write(data)

    def _shorten(self, file: IO[bytes], new_data: bytes) -> None:
        """Append data to a file, and replace the file's middle with the output around the first error."""
        file.seek(0)
        content = file.read() + new_data
        first_error = self.errors.quote_first_error()
        middle = OMISSION + first_error + OMISSION if first_error else OMISSION
        file.truncate(KEPT_BYTES)
        file.write(middle.encode("utf-8", "replace") + content[-KEPT_BYTES:])


class OutputReader:
    """A thread that passes the output in a pipe to a function as it arrives, and closes the pipe at its end.

    An empty `bytes` object marks the end of the output.
    """

    def __init__(self, pipe: IO[bytes], write: Callable[[bytes], object]) -> None:
        self._pipe = pipe
        self._write = write
        self._progress = threading.Condition()
        self._thread = threading.Thread(target=self._read_all, daemon=True)
        self._thread.start()

    def is_open(self) -> bool:
        """Return whether more output can arrive."""
        return not self._pipe.closed

    def drain(self) -> None:
        """Wait until all output that was written before this call has been passed on."""
        if not hasattr(select, "poll"):  # Windows cannot tell whether a pipe is empty.
            self._thread.join(DRAIN_SECONDS / 20)
            return
        with self._progress:
            self._progress.wait_for(lambda: self._pipe.closed or not self._has_output(0), DRAIN_SECONDS)

    def _has_output(self, milliseconds: int | None) -> bool:
        """Wait for output or its end. Unlike `select.select`, `poll` also works with more than 1024 open files."""
        poll = select.poll()
        poll.register(self._pipe, select.POLLIN)
        return bool(poll.poll(milliseconds))

    def _read_all(self) -> None:
        while not self._pipe.closed:
            if hasattr(select, "poll"):
                self._has_output(None)
            with self._progress:
                try:
                    output = os.read(self._pipe.fileno(), READ_BYTES)
                except OSError:  # A pseudo-terminal ends in this way.
                    output = b""
                self._write(output)
                if not output:
                    self._pipe.close()
                self._progress.notify_all()
