"""Find the cause of a failure from its exception or its exit code. `bench.failures.policy` says what follows from it.

Libraries and external programs report many faults only as text, so their messages are searched too. A program and a
Python method thus get the same cause for the same fault.

The message of a failure quotes the first error, the last error and the model's last output. The last error decides the
cause.

Example:
    >>> find_cause(RuntimeError("CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling `cublasCreate(handle)`"))
    'out of memory'
"""

import errno
import os
import re
import select
import signal
import sys
import traceback
from collections.abc import Iterable
from dataclasses import replace

from bench._system.devices import list_used_gpus
from bench._system.process_signals import describe_exit
from bench.errors import TRANSIENT_ERRNOS, describe_exception, sanitize, walk_chain
from bench.store.records import Cause, Failure
from generators.supervision.exit_codes import name_signal
from generators.supervision.first_error import NO_OUTPUT, ErrorFinder
from generators.supervision.hints import remove_hints
from generators.supervision.output_lines import CONSEQUENCE

CRASH_SIGNALS = ("SIGSEGV", "SIGABRT", "SIGILL", "SIGFPE", "SIGTRAP", "SIGSYS")

OWN_SIGNALS = (*CRASH_SIGNALS, "SIGPIPE")
"""The signals that a process causes itself. All others come from outside."""

STDERR_DESCRIPTOR = 2

ERRNOS: dict[Cause, frozenset[int]] = {
    "full disk": frozenset({errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EROFS}),
    "out of memory": frozenset({errno.ENOMEM}),
    "outage": TRANSIENT_ERRNOS - {errno.ENOMEM},
}
"""The errors of the operating system for which the machine is to blame. Their texts count like their numbers."""

MESSAGES: dict[Cause, str] = {
    "full disk": r"PytorchStreamWriter failed writing",
    "out of memory": (
        r"\bout[ -]of[ -]((device|host|shared) )?memory|(?-i:_OUT_OF_\w*MEMORY)|OutOfMemory|\b(_Array)?MemoryError"
        r"|OOM when allocating|ALLOC(ATION)?_FAILED|RESOURCE_EXHAUSTED|cudaErrorMemoryAllocation|std::bad_alloc"
        r"|(can't|cannot|failed to) allocate memory|not enough memory|insufficient memory"
        r"|Unable to find a valid cuDNN algorithm"
    ),
    "broken GPU": (
        r"uncorrectable (ECC|NVLink) error|busy or unavailable|CUDA (error: )?unknown error|GPU is lost"
        r"|No (CUDA|HIP) GPUs are available|no (CUDA|ROCm)-capable device|CUDA_ERROR_NO_DEVICE|no GPUs found"
        r"|CUDA driver (initialization failed|version is insufficient|is a stub library)|Found no NVIDIA driver"
        r"|system not yet initialized|unsupported display driver|NVIDIA driver on your system is too old"
        r"|forward compatibility was attempted|Driver/library version mismatch|NVIDIA-SMI has failed"
        r"|libcuda\.so[.\d]*: cannot open"
    ),
    "crash": (
        r"illegal memory access|device-side assert triggered|unspecified launch failure|misaligned address"
        r"|illegal instruction was encountered|CUDA_ERROR_(ILLEGAL_\w+|ASSERT|LAUNCH_FAILED)|Memory access fault by GPU"
        r"|block: \[[\d,]+\], thread: \[[\d,]+\] Assertion|Segmentation fault"
    ),
    "killed": r"killed by signal: (Killed|Terminated)|Process \d+ got signal",
}
"""Patterns in the messages of torch, CUDA, ROCm, other numerical libraries and torchrun. The first match applies."""

REPORTED_EXIT = re.compile(
    r"(?:died with <Signals\.|terminated with signal |Signal \d+ \()(SIG[A-Z\d]+)"
    r"|(?:non-zero exit status |terminated with exit code |\(exitcode: )(-?\d+)"
)
"""The signal or exit code of a launcher's child, in the words of `subprocess`, `torch.multiprocessing` and torchrun."""


def find_cause(error: BaseException | None) -> Cause:
    """Return the cause of an exception of a method or metric. Libraries wrap errors, so its whole chain counts."""
    for link in walk_chain(error):
        if cause := _find_own_cause(link):
            return cause
    if gpu_error := _find_gpu_error():
        return _match_message(gpu_error) or "crash"
    return "error"


def explain_exit(exit_code: int | None, output: ErrorFinder) -> tuple[Cause, str]:
    """Return why a process has died, and a description that quotes its output.

    `subprocess` and `multiprocessing` report a signal as a negative exit code. None means that it is still running.
    """
    description = "closed its connection" if exit_code is None else describe_exit(exit_code)
    if _find_outside_signal(exit_code):
        return "killed", description
    return _match_message(output.evidence()) or "crash", _append_quotes(description, output)


def add_child_error(failure: Failure, output: ErrorFinder) -> Failure:
    """Return a method's failure with its output, if the exception only reports an exit code or a lost child process."""
    is_bare_exit = re.search(r"SystemExit: -?\d", failure.reason)
    if failure.cause != "error" or not (is_bare_exit or CONSEQUENCE.search(failure.reason)):
        return failure
    cause = _match_message(output.evidence()) or failure.cause
    return replace(failure, cause=cause, reason=_append_quotes(failure.reason, output))


def _append_quotes(message: str, output: ErrorFinder) -> str:
    quotes = output.describe()
    return message if quotes == NO_OUTPUT else f"{message}; {sanitize(quotes)}"


def describe_first_error(error: BaseException) -> str:
    """Return a sentence with the exception that a library has wrapped, or "" if the error's message has it already."""
    *wrappers, first = walk_chain(error)
    description = describe_exception(first).removesuffix(": ")
    is_quoted = description.split(": ", 1)[-1] in str(error)
    return "" if len(wrappers) < 2 or is_quoted else f"The first error was {description}"


def find_killing_signal(error: BaseException | None) -> int:
    """Return the signal from outside that ended the program or the method that an exception reports on, or 0."""
    return _find_outside_signal(_get_exit_code(error))


def _find_own_cause(error: BaseException) -> Cause | None:
    """Return the cause that one exception of a chain proves, or None."""
    torch = sys.modules.get("torch")  # The light installation has no torch.
    if isinstance(error, MemoryError) or (torch is not None and isinstance(error, torch.OutOfMemoryError)):
        return "out of memory"
    for cause, numbers in ERRNOS.items():
        if isinstance(error, OSError) and error.errno in numbers:
            return cause
    if isinstance(error, BrokenPipeError) and _has_lost_stderr():  # Otherwise, a child process has ended early.
        return "full disk"
    if getattr(error, "timed_out", False):  # We have ended the program, whatever its last output says.
        return "timeout"
    if find_killing_signal(error):
        return "killed"
    has_crashed = name_signal(_get_exit_code(error)) in CRASH_SIGNALS
    return _match_message(_extract_evidence(error)) or ("crash" if has_crashed else None)


def _extract_evidence(error: BaseException) -> str:
    """Return the text of an exception that may decide its cause."""
    if isinstance(evidence := getattr(error, "evidence", None), str):  # A program's error, without its other output.
        return evidence
    return remove_hints("".join(traceback.format_exception_only(error)))  # `str` of a plugin's exception may raise.


def _match_message(text: str) -> Cause | None:
    signals = {name or name_signal(int(code)) for name, code in REPORTED_EXIT.findall(text)}
    if signals - {"", *OWN_SIGNALS}:
        return "killed"
    for cause, pattern in MESSAGES.items():
        if re.search(pattern, text, re.IGNORECASE):
            return cause
    for cause, numbers in ERRNOS.items():
        if any(message in text for message in _describe_errnos(numbers)):
            return cause
    return "crash" if signals.intersection(CRASH_SIGNALS) else None


def _describe_errnos(numbers: Iterable[int]) -> list[str]:
    """Return the texts of error numbers. Windows has none for some of them."""
    return [text for text in map(os.strerror, numbers) if not text.startswith("Unknown error")]


def _get_exit_code(error: BaseException | None) -> int | None:
    """Return the exit code that an exception of `sys.exit`, `subprocess` or `torch.multiprocessing` reports."""
    if isinstance(error, SystemExit):  # `sys.exit(-1)` is an ordinary error.
        return max(0, error.code) if isinstance(error.code, int) else None
    code = getattr(error, "returncode", getattr(error, "exit_code", None))
    return code if isinstance(code, int) else None


def _find_outside_signal(exit_code: int | None) -> int:
    name = name_signal(exit_code)
    return int(signal.Signals[name]) if name and name not in OWN_SIGNALS else 0


def _has_lost_stderr() -> bool:
    """Return whether standard error is a pipe whose reader has died, as after `| tee log` on a full disk."""
    if not hasattr(select, "poll"):  # Windows
        return False
    poller = select.poll()
    poller.register(STDERR_DESCRIPTOR, select.POLLOUT)
    return any(events & (select.POLLERR | select.POLLHUP) for _, events in poller.poll(0))


def has_broken_gpu_context() -> bool:
    """Return whether this process can no longer use its GPU, as after an illegal memory access or a failed assert."""
    return bool(_find_gpu_error())


def _find_gpu_error() -> str:
    """Return the error that CUDA repeats for every call once this process has lost its GPU, or ""."""
    torch = sys.modules.get("torch")
    if torch is None or not torch.cuda.is_initialized():
        return ""
    try:
        for index in list_used_gpus():
            torch.cuda.synchronize(index)
    except RuntimeError as error:
        return repr(error)
    return ""
