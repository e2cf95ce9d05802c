r"""Find the error that made a process fail in its output.

The last lines rarely hold it. torchrun ends with a long summary, and the other ranks report that they have lost their
peer. Nor is every mention of an error one: programs print hints, warnings, and the tracebacks of errors that they have
handled.

Example:
    >>> finder = ErrorFinder()
    >>> finder.read("Hint: if you run out of memory, use --offload\nKeyError: 'vae'\nShutting down\n")
    >>> finder.describe()
    "KeyError: 'vae'"
"""

from __future__ import annotations

import re
from collections import deque
from dataclasses import dataclass, field
from typing import Literal

LAST_LINES = 15
"""The number of lines that are quoted if the output has no recognizable error."""

MAX_LINE_LENGTH = 1000
"""Lines are cut to this length."""

MAX_MESSAGE_LINES = 6
"""The number of lines that describe one error, including the errors that it was raised from."""

MAX_QUOTED_LINES = 100
"""The number of lines that are kept of an error's traceback."""

TERMINAL_CODE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f]")

RANK_PREFIX = re.compile(r"\[(?P<rank>(rank|default)\d+)\]: ?|(?P<task>\d+): ")
"""Starts each line of one process among several, as written by torch.distributed, `torchrun --tee` and `srun -l`."""

REMARK = re.compile(
    r"^\W*(?i:hint|tip|note|info|debug|warn(ing)?)\b|^\W*[WI]\d{3,4} |\b(WARN(ING)?|INFO|DEBUG)\b|\w+Warning: "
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

SENTENCE_END = re.compile(r"(?<=[.!?;|])\s+|\s+(?=\((?:hint|tip|note|if|try|use)\b)", re.IGNORECASE)

RECOVERY = re.compile(r"\b(retrying|trying again|fall(ing|s)? back|continuing|ignor(ed|ing))\b", re.IGNORECASE)

IGNORED_EXCEPTION = "Exception ignored"
"""Announces an exception in a destructor or an `atexit` function."""

TRACEBACK = re.compile(r"Traceback \(most recent call last\)")
FRAME = re.compile(r'\s+File ".*", line \d+, in (?P<function>\S+)')
EXCEPTION = re.compile(r"[\w.]+(:|$)")
ENTRY_POINTS = ("<module>", "_run_module_as_main", "_bootstrap", "_bootstrap_inner")
"""The outermost function in the traceback of an uncaught exception. Other tracebacks were printed by a handler."""

CHAIN = re.compile(
    r"During handling of the above exception|The above exception was the direct cause|Original Traceback"
    r"|-- Process \d+ terminated with the following error"
)
"""Announces a traceback that belongs to the previous one."""

ERROR = re.compile(
    r"^([\w.]+\.)?\w*(Error|Exception)(:|$)|^terminate called |^Fatal Python error|^Segmentation fault|^Bus error"
    r"|Assertion .* failed|^\S+: error: |^\*\*\* .* \*\*\*: terminated|^(double free|free\(\)|malloc\(\))"
)
"""An error without a traceback, from Python, C++, a CUDA kernel, argparse or the C library."""

LOGGED_ERROR = re.compile(r"\b(ERROR|FATAL|CRITICAL)\b|^\W*([Ee]rror|[Ff]atal)\b")

CONSEQUENCE = re.compile(
    r"CalledProcessError|ProcessExitedException|BrokenPipeError|SignalException|ChildFailedError"
    r"|Connection (closed|reset) by peer|remote process exited|collective operation timeout"
)
"""An error that only says that another process has failed."""

LAUNCHER_LOG = re.compile(r"[WI]\d{4} .* torch/distributed/(elastic|run)")
LAUNCHER_SUMMARY = re.compile(r"\bfailed \(exitcode: -?\d+\) local_rank")
LAUNCHER_SIGNAL = re.compile(r"Signal \d+ \(SIG\w+\) received by PID")

Kind = Literal["fatal", "reported", "consequence"]
"""A reported error was printed by the program's own code, which may have gone on afterwards."""


def remove_hints(text: str) -> str:
    """Return a message without its warnings and its advice, which are no evidence of what went wrong.

    Example:
        >>> remove_hints("ValueError: 80 is no valid length. If you run out of memory, use 41.")
        'ValueError: 80 is no valid length.'
    """
    lines = [TRAILING_HINT.sub("", line).rstrip() for line in text.splitlines() if not _is_remark(line)]
    sentences = [sentence for line in lines for sentence in SENTENCE_END.split(line)]
    return " ".join(sentence for sentence in sentences if sentence and not ADVICE.search(sentence))


def _is_remark(line: str) -> bool:
    return not ERROR.search(line) and bool(REMARK.search(line) or RECOVERY.search(line))


@dataclass
class _Error:
    """An error in the output.

    Attributes:
        messages: The lines that say what went wrong.
        lines: The end of its whole text, with the traceback.
    """

    kind: Kind | Literal["ignored"]
    messages: list[str] = field(default_factory=list)
    lines: deque[str] = field(default_factory=lambda: deque(maxlen=MAX_QUOTED_LINES))


@dataclass
class _Stream:
    """The state of one process's part of the output.

    Attributes:
        error: The latest error, until ordinary output follows it.
        expects: What the next line of that error is.
    """

    error: _Error | None = None
    expects: Literal["first frame", "message", "details", "traceback", ""] = ""
    previous_line: str = ""


class ErrorFinder:
    """Reads the output of a process piece by piece, in constant memory, and remembers what explains a failure."""

    def __init__(self) -> None:
        self._errors: list[_Error] = []
        self._streams: dict[str, _Stream] = {}
        self._last_lines: deque[str] = deque(maxlen=LAST_LINES)
        self._is_in_summary = False
        self._is_in_root_cause = False
        self._launcher_signal = ""

    def read(self, text: str) -> None:
        """Read more output, which must end with a whole line."""
        for raw_line in text.splitlines():
            line = TERMINAL_CODE.sub("", raw_line[:MAX_LINE_LENGTH]).rstrip()
            if LAUNCHER_SUMMARY.search(line):
                self._is_in_summary = True
            if self._is_in_summary:
                self._read_summary(line)
                continue
            rank = ""
            if prefix := RANK_PREFIX.match(line):
                rank, line = prefix["rank"] or prefix["task"][-3:], line[prefix.end() :]
            if line and not LAUNCHER_LOG.match(line):
                stream = self._streams.setdefault(rank, _Stream())
                self._read_line(stream, line)
                stream.previous_line = line

    def describe(self) -> str:
        """Return one line for an error message: the errors, or else the last output."""
        if errors := self._select("fatal"):
            return "; then ".join(" | ".join(error.messages) for error in errors)
        return "last output: " + (" | ".join(self._list_last_words()) or "nothing")

    def evidence(self) -> str:
        """Return the part of `describe` from which the cause of the failure may be inferred."""
        errors = self._select("fatal")
        lines = [message for error in errors for message in error.messages] or self._list_last_words()
        return remove_hints("\n".join(lines))

    def quote_first_error(self) -> str:
        """Return the whole text of the first error, with its traceback, or "" if there is none."""
        errors = self._select("fatal") or self._select("reported") or self._select("consequence")
        return "\n".join(errors[0].lines) if errors else ""

    def _list_last_words(self) -> list[str]:
        """Return the lesser errors and the last lines, for a process that has printed no fatal error."""
        errors = [*self._select("reported"), *self._select("consequence")]
        messages = [message for error in errors for message in error.messages]
        earlier = [message for message in messages if message not in self._last_lines]
        return [*earlier, *self._last_lines, *filter(None, [self._launcher_signal])]

    def _select(self, kind: Kind) -> list[_Error]:
        """Return the first error of a kind, and also the last one if it differs."""
        errors = [error for error in self._errors if error.kind == kind and error.messages]
        if len(errors) > 1 and errors[0].messages != errors[-1].messages:
            return [errors[0], errors[-1]]
        return errors[:1]

    def _read_summary(self, line: str) -> None:
        """Read a line of torchrun's summary. Its only news is the signal that has ended the first process to fail."""
        self._is_in_root_cause = self._is_in_root_cause or line.startswith("Root Cause")
        if self._is_in_root_cause and (signal := LAUNCHER_SIGNAL.search(line)):
            self._launcher_signal = signal[0]
        if self._is_in_root_cause and line.startswith("====="):
            self._is_in_summary = self._is_in_root_cause = False

    def _read_line(self, stream: _Stream, line: str) -> None:
        if stream.error is not None and self._continue_error(stream, stream.error, line):
            stream.error.lines.append(line)
            return
        has_recovered = RECOVERY.search(line) and not line.startswith(IGNORED_EXCEPTION)
        if stream.error is not None and has_recovered and not ERROR.search(line):
            stream.error.kind = "ignored"
        stream.error = None
        if TRACEBACK.search(line):
            is_ignored = _is_remark(line) or stream.previous_line.startswith(IGNORED_EXCEPTION)
            self._begin_error(stream, _Error("ignored" if is_ignored else "fatal"), line)
            stream.expects = "first frame"
        elif ERROR.search(line) or (LOGGED_ERROR.search(line) and not _is_remark(line)):
            error = _Error("fatal" if ERROR.search(line) else "reported")
            self._begin_error(stream, error, line)
            self._add_message(error, line)
            stream.expects = "details"
        elif not line.startswith(IGNORED_EXCEPTION):
            self._last_lines.append(line.strip())

    def _continue_error(self, stream: _Stream, error: _Error, line: str) -> bool:
        """Add a line to the stream's latest error, and return False if it does not belong to it."""
        is_indented = line[0].isspace()
        if CHAIN.match(line):
            stream.expects = "message" if TRACEBACK.search(line) else "traceback"
            if error.kind == "reported" and line.startswith(("During", "The")):  # The last traceback decides.
                error.kind = "fatal"
        elif stream.expects == "traceback" and TRACEBACK.search(line):
            is_from_child = stream.previous_line.startswith("--")
            stream.expects = "message" if is_from_child else "first frame"
        elif stream.expects == "first frame" and (frame := FRAME.match(line)):
            stream.expects = "message"
            if error.kind == "fatal" and frame["function"] not in ENTRY_POINTS:
                error.kind = "reported"
        elif stream.expects in ("first frame", "message") and not TRACEBACK.search(line):
            if EXCEPTION.match(line):
                self._add_message(error, line)
                stream.expects = "details"
            elif not is_indented or stream.expects == "first frame":  # Another process's line, or an unknown format.
                self._last_lines.append(line.strip())
        elif stream.expects == "details" and is_indented and not FRAME.match(line):
            self._add_message(error, line)
        else:
            return False
        return True

    def _begin_error(self, stream: _Stream, error: _Error, line: str) -> None:
        """Add an error, and forget those that `_select` can no longer return."""
        error.lines.append(line)
        stream.error = error
        kinds: tuple[Kind, ...] = ("fatal", "reported", "consequence")
        needed = [kept for kind in kinds for kept in self._select(kind)]
        needed += [other.error for other in self._streams.values() if other.error is not None]
        self._errors = [kept for kept in (*self._errors, error) if any(kept is other for other in needed)]

    def _add_message(self, error: _Error, line: str) -> None:
        message = line.strip()
        if error.kind == "fatal" and CONSEQUENCE.search(message) and not error.messages:
            error.kind = "consequence"
        if len(error.messages) < MAX_MESSAGE_LINES:
            error.messages.append(message)
        if error.kind in ("reported", "consequence"):
            self._last_lines.append(message)
