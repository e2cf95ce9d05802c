"""Name the signal behind an exit code."""

import signal

SHELL_SIGNAL_OFFSET = 128
"""A shell, and many programs that handle a signal, exit with this number plus the signal's."""


def name_signal(exit_code: int | None) -> str:
    """Return the name of the signal that an exit code stands for, or ""."""
    if exit_code is None:
        return ""
    number = -exit_code if exit_code < 0 else exit_code - SHELL_SIGNAL_OFFSET
    return {int(known): known.name for known in signal.Signals}.get(number, "")


def describe_exit_code(exit_code: int) -> str:
    """Return a phrase such as "ended with exit code -11 (SIGSEGV)"."""
    name = name_signal(exit_code)
    return f"ended with exit code {exit_code}" + (f" ({name})" if name else "")
