"""Let a command finish its work after the reader of its output is gone, as with `| head` or a closed terminal."""

from __future__ import annotations

import errno
import io
import os
import stat
import sys
from typing import Any, TextIO

LOST_READER_ERRNOS = (errno.EPIPE, errno.ECONNRESET, errno.EIO, errno.EINVAL)
"""The errors of a closed pipe, socket and terminal, and of a closed pipe on Windows."""

_reopened_streams: list[TextIO] = []
"""A stream closes its buffer when it is collected. A plugin may still use that buffer in its own `sys.stdout`."""


class _DiscardingOutput(io.FileIO):
    def write(self, data: Any, /) -> int:
        try:
            return super().write(data)
        except OSError as error:
            if error.errno not in LOST_READER_ERRNOS:
                raise
            return memoryview(data).nbytes


def ignore_lost_readers() -> None:
    """Make standard output and standard error discard what nobody can read. Only a command may call this function.

    It also covers libraries and plugins. A stream that the calling program has replaced stays as it is.
    """
    if sys.stdout is sys.__stdout__ and sys.stdout is not None:
        sys.stdout = _reopen(sys.stdout)
    if sys.stderr is sys.__stderr__ and sys.stderr is not None:
        sys.stderr = _reopen(sys.stderr)


def _reopen(stream: TextIO) -> TextIO:
    """Return a stream with the same descriptor, encoding and buffering. Files and Windows consoles are left alone."""
    if not isinstance(stream, io.TextIOWrapper):
        return stream
    raw = getattr(stream.buffer, "raw", stream.buffer)  # `python -u` has no buffer in between.
    if not isinstance(raw, io.FileIO) or stat.S_ISREG(os.fstat(raw.fileno()).st_mode):
        return stream
    stream.flush()
    output = _DiscardingOutput(raw.fileno(), "w", closefd=False)
    output.name = raw.name
    reopened = io.TextIOWrapper(
        output if stream.write_through else io.BufferedWriter(output),
        encoding=stream.encoding,
        errors=stream.errors,
        line_buffering=stream.line_buffering,
        write_through=stream.write_through,
    )
    vars(reopened).update(vars(stream))  # Python adds the attribute `mode`.
    _reopened_streams.append(reopened)
    return reopened
