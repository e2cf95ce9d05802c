"""Warn about the videos and rows that training does not use, with a few examples and a count."""

import sys
from collections import Counter
from pathlib import Path

MAX_EXAMPLES = 5


class SkippedInputs:
    """Collects skipped inputs by their kind of problem, so that a frequent kind does not hide the others."""

    def __init__(self) -> None:
        self._counts: Counter[str] = Counter()
        self._examples: list[str] = []

    def add(self, kind: str, subject: Path | str, reason: str) -> None:
        """Record one input. `kind` is a plural noun phrase for the count, such as "damaged videos"."""
        self._counts[kind] += 1
        if self._counts[kind] <= MAX_EXAMPLES:
            self._examples.append(f"skipping {str(subject)!r}: {reason}")

    def print_warnings(self) -> None:
        """Print the examples, and the count of each kind that has more."""
        for example in self._examples:
            warn(example)
        for kind, count in self._counts.items():
            if count > MAX_EXAMPLES:
                warn(f"skipping {count} {kind} in all; only the first {MAX_EXAMPLES} are named")


def warn(message: str) -> None:
    """Print a warning to standard error."""
    print(f"warning: {message}", file=sys.stderr, flush=True)
