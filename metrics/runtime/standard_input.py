"""Keep child processes away from the standard input of this process.

Libraries and plugins start programs without redirecting their input: importing PySceneDetect starts `ffmpeg`. Such a
program consumes the input of a shell loop. If it touches the terminal, the system stops a background job for good.

Children inherit file descriptor 0, however they are started. Inside `withhold_stdin`, that descriptor is the null
device, and `sys.stdin` reads from a private copy of the real input. It remains the same object with the same buffer, so
`input()`, `breakpoint()` and a loop over `sys.stdin` continue where they were. Ctrl-C does not use the descriptor.
"""

import os
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

STDIN_DESCRIPTOR = 0


class _SharedRedirection:
    """The redirection of this process. It lasts until the last block has ended, in whichever thread."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._open_blocks = 0
        self._undo = ExitStack()

    def acquire(self) -> None:
        with self._lock:
            if not self._open_blocks and _can_redirect():
                self._undo.enter_context(_redirect_to_null())
            self._open_blocks += 1

    def release(self) -> None:
        with self._lock:
            self._open_blocks -= 1
            if not self._open_blocks:
                self._undo.close()


_REDIRECTION = _SharedRedirection()


@contextmanager
def withhold_stdin() -> Iterator[None]:
    """Give an empty standard input to the processes that start inside the block. Blocks may be nested.

    The path /dev/stdin is empty inside the block too, so files that the user names must be read outside it.
    """
    _REDIRECTION.acquire()
    try:
        yield
    finally:
        _REDIRECTION.release()


def _can_redirect() -> bool:
    """Return whether there is an input to protect, and whether replacing its descriptor is safe."""
    if sys.__stdin__ is None:  # After `<&-`, the descriptor belongs to the first file that was opened.
        return False
    if sys.platform != "linux" and threading.active_count() > 1:
        return False  # On macOS and Windows, replacing a descriptor waits for any thread that is reading from it.
    try:
        status = os.fstat(STDIN_DESCRIPTOR)
    except OSError:  # The program has closed it.
        return False
    return os.name == "nt" or not os.path.samestat(status, os.stat(os.devnull))  # noqa: PTH116 - a device, not a file


@contextmanager
def _redirect_to_null() -> Iterator[None]:
    readers = _find_raw_readers()
    closes_descriptor = [reader.closefd for reader in readers]
    with ExitStack() as descriptors:
        private_copy = os.dup(STDIN_DESCRIPTOR)  # Children do not inherit it.
        descriptors.callback(os.close, private_copy)
        null_device = os.open(os.devnull, os.O_RDONLY)
        descriptors.callback(os.close, null_device)
        try:
            _move_readers(readers, private_copy, [False] * len(readers))
            os.dup2(null_device, STDIN_DESCRIPTOR)
            yield
        finally:
            os.dup2(private_copy, STDIN_DESCRIPTOR)
            _move_readers(readers, STDIN_DESCRIPTOR, closes_descriptor)


def _find_raw_readers() -> list[Any]:
    """Return the unbuffered files through which `sys.stdin`, and any stream that it replaced, read descriptor 0."""
    readers = []
    for stream in (sys.stdin, sys.__stdin__):
        with suppress(AttributeError, OSError, ValueError):  # The stream is closed, or is a stand-in as in a notebook.
            raw = getattr(stream, "buffer", stream).raw  # type: ignore[union-attr]
            if raw.fileno() == STDIN_DESCRIPTOR and raw not in readers:
                readers.append(raw)
    return readers


def _move_readers(readers: Sequence[Any], descriptor: int, closes_descriptor: Sequence[bool]) -> None:
    """Make open files read from another descriptor. Initializing a raw file again keeps the buffers above it."""
    for reader, closefd in zip(readers, closes_descriptor, strict=True):
        if not reader.closed:
            name = reader.name
            type(reader).__init__(reader, descriptor, "rb", closefd)
            reader.name = name
    if readers and threading.active_count() > 1:
        time.sleep(sys.getswitchinterval())  # Another thread may be about to read from the previous descriptor.
