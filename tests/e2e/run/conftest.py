"""A folder with the profile, the prompts and the faulty plugin of these tests."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.e2e.run.faulty import PLUGIN
from tests.support.tiny_grid import write_inputs


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    write_inputs(tmp_path, PLUGIN)
    return tmp_path
