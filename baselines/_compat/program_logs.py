"""Functions that the adapter for external programs had before 0.12.0."""

from __future__ import annotations

from pathlib import Path

from generators.supervision.first_error import LAST_LINES


def read_log_tail(log: Path, since: int = 0) -> str:
    """Return the last lines of a log file as one line, ignoring the first `since` bytes."""
    text = log.read_bytes()[since:][-8000:].decode("utf-8", "replace")
    return " | ".join(line.strip() for line in text.splitlines()[-LAST_LINES:] if line.strip()) or "nothing"
