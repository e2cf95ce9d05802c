r"""Quote a failed process: its first error, its last error, the lines after each, and its last output.

Output does not show where a message ends, or whether an error was handled. The reader therefore gets both errors, and
only the last one is evidence of the cause.

Example:
    >>> finder = ErrorFinder()
    >>> finder.read("MemoryError\nUsing tiles\nKeyError: 'vae'\n")
    >>> finder.describe(), finder.evidence()
    ("MemoryError | Using tiles; then KeyError: 'vae'", "KeyError: 'vae'")
"""

from __future__ import annotations

import re
from collections import defaultdict, deque
from dataclasses import dataclass, field

LAST_LINES = 15
"""The number of lines that are quoted from the start of an error, and from the end of the output."""

MAX_LINE_LENGTH = 1000
"""Lines are cut to this length."""

MAX_DESCRIPTION_LENGTH = 1600
"""The characters that all quotes share. A stored message also needs room for the exit code and for advice."""

MAX_QUOTED_LINES = 100
"""The number of lines that are kept of an error's traceback."""

MAX_EVIDENCE_LENGTH = 100_000
"""Only the beginning and the end of a longer message are searched for the cause of a failure."""

NO_OUTPUT = "last output: nothing"

TERMINAL_CODE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f]")

RANK_PREFIX = re.compile(r"(\[(rank|default)\d+\]: ?|\d{1,3}: )+")
"""Starts each line of one process among several, as written by torch.distributed, `torchrun --tee` and `srun -l`."""

REMARK = re.compile(
    r"^\W*(?i:hint|tip|note|info|debug|warn(ing)?)\b|^\W*[WI]\d{3,4} |\b(WARN(ING)?|INFO|DEBUG)\b|\wWarning: "
)
"""A line with a hint, a warning or a progress message, also in the formats of `logging` and glog."""

ADVICE = re.compile(
    r"^\W*(hint|tip|note|if|when|should|try|consider|use)\b"
    r"|\b(if (you|it|the|this)|in case|to (avoid|prevent|reduce|save)|(may|might|can|could) (run|cause|lead))\b"
    r"|\?$",
    re.IGNORECASE,
)
"""A sentence that speaks of what could happen."""

TRAILING_HINT = re.compile(r"\b(hint|tip|note): .*", re.IGNORECASE)

SENTENCE_END = re.compile(r"(?<=[.!?;|])\s+|(?<!\s)\s+(?=\((?:hint|tip|note|if|try|use)\b)", re.IGNORECASE)

RECOVERY = re.compile(r"\b(retrying|trying again|fall(ing|s)? back|continuing|ignor(ed|ing))\b", re.IGNORECASE)

IGNORED_EXCEPTION = "Exception ignored"
"""Announces an exception in a destructor or an `atexit` function."""

FRAME = re.compile(r'\s+File ".*", line \d+')
CHAIN = ("During handling of the above exception", "The above exception was the direct cause", "Exception in thread")
"""Announces an exception that does not replace the previous one."""

# The following patterns see every line. With `match`, `a|.*b` is many times faster than `^a|b` with `search`.
NOISE = re.compile(
    r".*Traceback \(most recent call last\)|.*\(most recent call first\)|Extension modules: |frame #\d"
    r"|[WI]\d{4} .*torch/distributed/(elastic|run)"
    r"|objc\[\d+\]: Class AVF\w+ is implemented in both "  # macOS, in every process with both PyAV and OpenCV
)

ERROR = re.compile(r"([\w.]+\.)?(_?[A-Z]\w*Error|\w*Exception)(:|$)|\S+: error: ")
NATIVE_ERROR = re.compile(
    r"(terminate called |Fatal Python error|Segmentation fault|Bus error|double free|free\(\)|malloc\(\))"
    r"|.*Assertion .* failed|\*\*\* .* \*\*\*: terminated"
)
"""An error of C++, a CUDA kernel or the C library. A program cannot handle it, so no later error replaces it."""

LOGGED_ERROR = re.compile(r"(?=.*ERROR|.*FATAL|.*CRITICAL).*\b(ERROR|FATAL|CRITICAL)\b|\W*([Ee]rror|[Ff]atal)\b")

CONSEQUENCE = re.compile(r"CalledProcessError|ProcessExitedException|BrokenPipeError|SignalException|ChildFailedError")
LOST_PEER = re.compile(
    r"Connection closed by peer|gloo.* reset by peer|remote process exited|collective operation timeout"
)
"""These two match errors that only say that another process has failed."""

COMMAND_ARGUMENTS = re.compile(r"(Command '?\['[^']*'), .*(?=\]'? (?:returned|died|timed))")
"""The arguments that a `CalledProcessError` repeats. They hold the prompt, which says nothing about the failure."""

LAUNCHER_SUMMARY = re.compile(r"failed \(exitcode: (-?\d+)\) local_rank")
"""Starts torchrun's summary, whose only news is this exit code. Two lines of equals signs enclose the rest."""


def remove_hints(text: str) -> str:
    """Return a message without its warnings and its advice, which are no evidence of what went wrong.

    Example:
        >>> remove_hints("ValueError: 80 is no valid length. If you run out of memory, use 41.")
        'ValueError: 80 is no valid length.'
    """
    text = COMMAND_ARGUMENTS.sub(r"\1, ...", _shorten(text, MAX_EVIDENCE_LENGTH))
    lines = [TRAILING_HINT.sub("", line).rstrip() for line in text.splitlines() if not _is_remark(line)]
    sentences = [sentence for line in lines for sentence in SENTENCE_END.split(line)]
    return " ".join(sentence for sentence in sentences if sentence and not ADVICE.search(sentence))


def _is_remark(line: str) -> bool:
    return not ERROR.match(line) and bool(REMARK.search(line) or RECOVERY.search(line))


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
            line = _clean_line(raw_line)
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
        return "; ".join(_shorten(quote, MAX_DESCRIPTION_LENGTH // len(quotes)) for quote in quotes) or NO_OUTPUT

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
        """Advance a rank by one line. The rank has three independent states:

        - In a traceback, from a frame to the next line without indentation. The indented lines are skipped. The line
          that ends the traceback is an exception even if its class has an unusual name.
        - Announced, from a line of `CHAIN` or `IGNORED_EXCEPTION` to the next exception. A chained exception joins the
          current error, and an ignored one is dropped.
        - In an error, from an exception, a native error, or a logged error that precedes all others. Later lines join
          the error. An unannounced exception replaces it, unless the error is native.

        A line that only reports the failure of another process neither begins nor joins an error.
        """
        if FRAME.match(line) or (rank.is_in_traceback and line[0].isspace()):
            rank.is_in_traceback = True
            return
        if line.startswith((*CHAIN, IGNORED_EXCEPTION)):
            rank.announcement = line
            return
        is_exception = ERROR.match(line) or (rank.is_in_traceback and re.match(r"[\w.]+(:|$)", line))
        rank.is_in_traceback = False
        announcement = rank.announcement
        if is_exception:
            rank.announcement = ""
            if announcement.startswith(IGNORED_EXCEPTION):
                return
        if CONSEQUENCE.search(line) or LOST_PEER.search(line):
            self._last_lines.append(line)
            return
        continues_error = rank.error and (announcement or not is_exception or NATIVE_ERROR.match(rank.error[0]))
        if continues_error:
            if len(rank.error) < LAST_LINES:
                rank.error.append(line.strip())
        elif is_exception or NATIVE_ERROR.match(line):
            self._last_lines.clear()
            self._begin_error(rank, line)
        elif not self._first_error and LOGGED_ERROR.match(line) and not _is_remark(line):
            self._begin_error(rank, line)
        self._last_lines.append(line.strip())

    def _begin_error(self, rank: _Rank, line: str) -> None:
        self._ranks[""].error = []  # torch.distributed prefixes only the exceptions that end a rank.
        rank.error = [line.strip()]
        if not self._first_error:
            self._first_error = rank.error  # The same list, which gets the following lines.
            self._first_traceback = "\n".join(self._raw_lines)


def _clean_line(line: str) -> str:
    if not line.isprintable():
        line = TERMINAL_CODE.sub("", line)
    if "Command" in line:
        line = COMMAND_ARGUMENTS.sub(r"\1, ...", line)
    return line[:MAX_LINE_LENGTH]


def _shorten(text: str, length: int) -> str:
    return text if len(text) <= length else f"{text[: length // 2]} … {text[-length // 2 :]}"
