"""A time limit that does not count the time during which the job is suspended.

A scheduler suspends a job with SIGSTOP or by freezing its control group. No clock stops meanwhile, and a process cannot
catch either. But a process that looks at the clock regularly sees the suspension as a gap.

Example:
    >>> Deadline(60).has_expired(), Deadline(0).has_expired()
    (False, True)
"""

import time

POLL_SECONDS = 0.5
"""The longest time that a caller should wait before it checks a deadline again."""

MAX_GAP_SECONDS = 2.0
"""The most that the time between two checks counts."""


class Deadline:
    """A time limit that starts now. Check it at least every `POLL_SECONDS`, or it expires late."""

    def __init__(self, seconds: float) -> None:
        self._remaining = seconds
        self._last_check = time.monotonic()

    def remaining(self) -> float:
        """Return the seconds that are left, or 0."""
        now = time.monotonic()
        self._remaining -= min(now - self._last_check, MAX_GAP_SECONDS)
        self._last_check = now
        return max(0.0, self._remaining)

    def has_expired(self) -> bool:
        """Return whether the time is up."""
        return self.remaining() == 0

    def poll_seconds(self) -> float:
        """Return how long to wait before the next check."""
        return min(self.remaining(), POLL_SECONDS)
