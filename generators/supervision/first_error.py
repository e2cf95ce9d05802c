r"""Quote a failed process: its first error, its last error, the lines after each, and its last output.

Output does not show where a message ends, or whether an error was handled. The reader therefore gets both errors, and
only the last one is evidence of the cause.

Example:
    >>> finder = ErrorFinder()
    >>> finder.read("MemoryError\nUsing tiles\nKeyError: 'vae'\n")
    >>> finder.describe(), finder.evidence()
    ("MemoryError | Using tiles; then KeyError: 'vae'", "KeyError: 'vae'")
"""

import re
from collections import defaultdict, deque
from dataclasses import dataclass, field

from generators.supervision.hints import RECOVERY, is_remark, remove_hints
from generators.supervision.output_lines import (
    CHAIN,
    CONSEQUENCE,
    ERROR,
    FRAME,
    IGNORED_EXCEPTION,
    LAUNCHER_SUMMARY,
    LOGGED_ERROR,
    LOST_PEER,
    NATIVE_ERROR,
    NOISE,
    RANK_PREFIX,
    clean_line,
    shorten_middle,
)

LAST_LINES = 15
"""The number of lines that are quoted from the start of an error, and from the end of the output."""

MAX_DESCRIPTION_LENGTH = 1600
"""The characters that all quotes share. A stored message also needs room for the exit code and for advice."""

MAX_QUOTED_LINES = 100
"""The number of lines that are kept of an error's traceback."""

NO_OUTPUT = "last output: nothing"


@dataclass
class _Rank:
    """One of the processes that share the output.

    Attributes:
        error: Its last error and the lines after it.
        announcement: The line that has announced its next exception as chained or ignored, or "".
        is_in_traceback: Whether its last line belongs to a frame of a traceback.
    """

    error: list[str] = field(default_factory=list)
    announcement: str = ""
    is_in_traceback: bool = False

    def skips(self, line: str) -> bool:
        """Return whether a line is part of a traceback's frames or announces an exception, and remember which."""
        if FRAME.match(line) or (self.is_in_traceback and line[0].isspace()):
            self.is_in_traceback = True
            return True
        if line.startswith((*CHAIN, IGNORED_EXCEPTION)):
            self.announcement = line
            return True
        return False

    def is_exception(self, line: str) -> bool:
        """Return whether a line states an exception. After a traceback, its class may have any name."""
        return bool(ERROR.match(line) or (self.is_in_traceback and re.match(r"[\w.]+(:|$)", line)))

    def is_replaced_by_exception(self) -> bool:
        """Return whether the next exception begins a new error. A chained one does not, nor one after a crash."""
        return not self.error or not (self.announcement or NATIVE_ERROR.match(self.error[0]))


class ErrorFinder:
    """Reads the output of a process piece by piece, in constant memory, and remembers what explains a failure."""

    def __init__(self) -> None:
        self._ranks: dict[str, _Rank] = defaultdict(_Rank)
        self._first_error: list[str] = []
        self._first_traceback = ""
        self._raw_lines: deque[str] = deque(maxlen=MAX_QUOTED_LINES)
        self._last_lines: deque[str] = deque(maxlen=LAST_LINES)
        self._summary_borders_left = 0

    def read(self, text: str) -> None:
        """Read more output, which must end with a whole line."""
        for raw_line in text.splitlines():
            line = clean_line(raw_line)
            self._raw_lines.append(line)
            prefix = match[0] if (match := RANK_PREFIX.match(line)) else ""
            line = line.removeprefix(prefix).rstrip()
            if summary := LAUNCHER_SUMMARY.search(line):
                self._summary_borders_left = 2
                if summary[1] != "1":  # torchrun itself exits with 1.
                    self._last_lines.append(f"a rank failed (exitcode: {summary[1]})")
            elif self._summary_borders_left:
                self._summary_borders_left -= line.startswith("=====")
            elif line and not NOISE.match(line):
                self._read_line(self._ranks[prefix.strip()], line)

    def describe(self) -> str:
        """Return one line for an error message. Lines that repeat, as with several ranks, are quoted once."""
        last_errors = [line for line in self._list_last_errors() if line not in self._first_error]
        last_output = [line for line in self._last_lines if line not in (*self._first_error, *last_errors)]
        if self._first_error:  # The other ranks add nothing to it.
            last_output = [line for line in last_output if not LOST_PEER.search(line)]
        parts = {"": self._first_error, "then ": last_errors, "last output: ": last_output}
        quotes = [label + " | ".join(dict.fromkeys(lines)) for label, lines in parts.items() if lines]
        return "; ".join(shorten_middle(quote, MAX_DESCRIPTION_LENGTH // len(quotes)) for quote in quotes) or NO_OUTPUT

    def evidence(self) -> str:
        """Return the text from which the cause may be inferred: the last error, and the output after it."""
        distinct = dict.fromkeys([*self._list_last_errors(), *self._last_lines])
        lines = [line for line in distinct if not LOST_PEER.search(line)]
        has_recovered = len(lines) > 2 and RECOVERY.search(lines[1])
        return remove_hints("\n".join(lines[1:] if has_recovered else lines))

    def quote_first_error(self) -> str:
        """Return the first error with the output around it, or "" if there is none."""
        return "\n".join([self._first_traceback, *self._first_error[1:]])

    def _list_last_errors(self) -> list[str]:
        return [line for rank in self._ranks.values() for line in rank.error]

    def _read_line(self, rank: _Rank, line: str) -> None:
        """Let a line begin a rank's error, or join it, or only count as recent output."""
        if rank.skips(line):
            return
        is_exception = rank.is_exception(line)
        is_ignored = is_exception and rank.announcement.startswith(IGNORED_EXCEPTION)
        begins_error = rank.is_replaced_by_exception() if is_exception else not rank.error and NATIVE_ERROR.match(line)
        rank.is_in_traceback = False
        if is_exception:
            rank.announcement = ""
        if is_ignored:
            return
        if CONSEQUENCE.search(line) or LOST_PEER.search(line):  # It only reports the failure of another process.
            self._last_lines.append(line)
            return

        if begins_error:
            self._last_lines.clear()
            self._begin_error(rank, line)
        elif rank.error:
            if len(rank.error) < LAST_LINES:
                rank.error.append(line.strip())
        elif not self._first_error and LOGGED_ERROR.match(line) and not is_remark(line):
            self._begin_error(rank, line)
        self._last_lines.append(line.strip())

    def _begin_error(self, rank: _Rank, line: str) -> None:
        self._ranks[""].error = []  # torch.distributed prefixes only the exceptions that end a rank.
        rank.error = [line.strip()]
        if not self._first_error:
            self._first_error = rank.error  # The same list, which gets the following lines.
            self._first_traceback = "\n".join(self._raw_lines)
