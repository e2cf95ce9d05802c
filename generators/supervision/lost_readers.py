"""Let a command finish its work after the reader of its output is gone, as with `| head` or a closed terminal."""

import errno
import io
import os
import stat
import sys
from functools import partial

LOST_READER_ERRNOS = (errno.EPIPE, errno.ECONNRESET, errno.EIO, errno.EINVAL)
"""The errors of a closed pipe, socket and terminal, and of a closed pipe on Windows."""


def ignore_lost_readers() -> None:
    """Make standard output and standard error discard what nobody can read. Only a command may call this function.

    It changes the raw files below both streams, so it also covers libraries and plugins that hold or wrap a stream.
    Regular files and Windows consoles are left alone.
    """
    for stream in (sys.stdout, sys.stderr):
        buffer = getattr(stream, "buffer", None)
        raw = getattr(buffer, "raw", buffer)  # `python -u` has no buffer in between.
        if type(raw) is io.FileIO and not raw.closed and not stat.S_ISREG(os.fstat(raw.fileno()).st_mode):
            vars(raw)["write"] = partial(_write_or_discard, raw)


def _write_or_discard(raw: io.FileIO, data: bytes) -> int:
    try:
        return io.FileIO.write(raw, data)
    except OSError as error:
        if error.errno not in LOST_READER_ERRNOS:
            raise
        return memoryview(data).nbytes
