"""Count function calls, a measure of work that does not depend on the machine or its load."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager

import pytest


@contextmanager
def limit_calls(limit: int) -> Iterator[None]:
    """Fail the test as soon as the block has called more than `limit` Python or built-in functions."""
    calls = 0

    def count(frame: object, event: str, argument: object) -> None:
        nonlocal calls
        calls += event in ("call", "c_call")
        if calls > limit:
            pytest.fail(f"more than {limit:,} function calls")

    previous = sys.getprofile()
    sys.setprofile(count)
    try:
        yield
    finally:
        sys.setprofile(previous)
