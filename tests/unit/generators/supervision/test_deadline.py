"""A deadline counts the time in which this process runs."""

from types import SimpleNamespace

import pytest

from generators.supervision.deadline import MAX_GAP_SECONDS, Deadline


def test_a_suspension_does_not_count(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)
    monkeypatch.setattr("generators.supervision.deadline.time", clock)
    deadline = Deadline(10)
    clock.now += 3600
    while not deadline.has_expired():
        clock.now += deadline.poll_seconds()
    assert clock.now == 3600 + 10 - MAX_GAP_SECONDS
