"""Set a model aside that has never finished a video and keeps failing in the same way."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable

from bench.planning.task import Outcome

MAX_EQUAL_FAILURES = 3


def generalize_error(outcome: Outcome) -> str:
    """Return the reason of a failure without the method's name, and without numbers such as the free memory."""
    return re.sub(r"[\d.]+", "", outcome.reason.removeprefix(outcome.task.generator))


class RepeatedFailures:
    """Counts the failures of the methods that are not among the `working_methods`. `FIRST_CHUNK` counts as a method.

    Attributes:
        set_aside: The error of each method that has failed too often.
    """

    def __init__(self, working_methods: Iterable[str]) -> None:
        self.set_aside: dict[str, str] = {}
        self._working_methods = set(working_methods)
        self._counts = Counter[tuple[str, str]]()

    def add(self, outcome: Outcome) -> bool:
        """Count an outcome, and return whether its method is set aside because of it."""
        method = outcome.task.generator
        if not method or method in self._working_methods or method in self.set_aside:
            return False
        if outcome.status == "ok":
            self._working_methods.add(method)
        if outcome.status != "failed":
            return False
        error = (method, generalize_error(outcome))
        lost_processes = 0 if outcome.record is None else len(outcome.record.lost)
        self._counts[error] += max(1, lost_processes)
        if self._counts[error] < MAX_EQUAL_FAILURES:
            return False
        self.set_aside[method] = outcome.reason
        return True
