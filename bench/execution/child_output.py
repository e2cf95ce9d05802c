"""Copy the output of a worker or of a method's process to a log, and pass it on to standard error unchanged.

If standard error is a terminal, the child writes to a pseudo-terminal of the same size. Its progress bars and colors
then look as they would without the log. Its standard input is not touched, so debuggers keep working.
"""

import os
import sys
from contextlib import suppress
from pathlib import Path

from generators.supervision.first_error import ErrorFinder
from generators.supervision.output_log import OutputLog, OutputReader
from generators.supervision.redaction import Secrets

STDERR_DESCRIPTOR = 2


class ChildOutput:
    """The standard output and error of one child process. The command's standard output is reserved for results.

    Attributes:
        descriptor: The file descriptor for the child. The caller closes it once the child has been started.
    """

    def __init__(self, secrets: Secrets) -> None:
        self._secrets = secrets
        self._log = OutputLog(secrets=self._secrets)
        self._has_stderr = sys.__stderr__ is not None  # After `2>&-`, the descriptor may belong to another file.
        self._read_end, self.descriptor = _open_channel()
        self._is_terminal = os.isatty(self.descriptor)
        self._copy_terminal_size()
        self._reader = OutputReader(os.fdopen(self._read_end, "rb", buffering=0), self._pass_on)

    def begin(self, log_path: Path | None) -> None:
        """Append further output to a file, and forget the errors so far."""
        self._reader.drain()
        earlier_log, self._log = self._log, OutputLog(*filter(None, [log_path]), secrets=self._secrets)
        earlier_log.close()

    def finish(self) -> ErrorFinder:
        """Wait for the output that the child has written so far, and return the errors since `begin`."""
        self._reader.drain()
        self._log.close()
        return self._log.errors

    def _pass_on(self, output: bytes) -> None:
        if not output:
            self._log.close()
            return
        self._log.write(output)
        self._copy_terminal_size()
        with suppress(OSError):  # A lost terminal must not fail a video.
            while output and self._has_stderr:
                output = output[os.write(STDERR_DESCRIPTOR, output) :]

    def _copy_terminal_size(self) -> None:
        if self._is_terminal:
            import termios

            with suppress(termios.error):
                termios.tcsetwinsize(self._read_end, termios.tcgetwinsize(STDERR_DESCRIPTOR))


def _open_channel() -> tuple[int, int]:
    """Return the two ends of a pseudo-terminal if standard error is a terminal, and otherwise those of a pipe."""
    if os.isatty(STDERR_DESCRIPTOR):
        import tty

        with suppress(OSError):  # Some containers have no pseudo-terminals.
            read_end, write_end = os.openpty()
            tty.setraw(write_end)  # The real terminal translates the line breaks.
            return read_end, write_end
    return os.pipe()
