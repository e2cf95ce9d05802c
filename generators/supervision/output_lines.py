"""Recognize the lines in a process's output: tracebacks, errors, their consequences, and noise."""

import re

MAX_LINE_LENGTH = 1000
"""Lines are cut to this length."""

TERMINAL_CODE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f]")

RANK_PREFIX = re.compile(r"(\[(rank|default)\d+\]: ?|\d{1,3}: )+")
"""Starts each line of one process among several, as written by torch.distributed, `torchrun --tee` and `srun -l`."""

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


def clean_line(line: str) -> str:
    """Remove terminal codes and a command's arguments, and cut the line to `MAX_LINE_LENGTH`."""
    if not line.isprintable():
        line = TERMINAL_CODE.sub("", line)
    if "Command" in line:
        line = COMMAND_ARGUMENTS.sub(r"\1, ...", line)
    return line[:MAX_LINE_LENGTH]


def shorten_middle(text: str, length: int) -> str:
    """Return the beginning and the end of a text that is longer than `length`."""
    return text if len(text) <= length else f"{text[: length // 2]} … {text[-length // 2 :]}"
