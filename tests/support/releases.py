"""Locate the samples of earlier releases, and write a run as a given release."""

from __future__ import annotations

from tests.conftest import REPOSITORY

SAMPLES_FOLDER = REPOSITORY / "tests" / "releases"
