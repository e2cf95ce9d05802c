"""The tests do not depend on whether the developer has run `fetch degradation`."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.conftest import REPOSITORY

pytestmark = pytest.mark.slow


INNER_TESTS = """
import os, subprocess, sys
from pathlib import Path
from bench.config.degradation_default import read_fetched, record_fetch

def test_the_marker_is_hidden_from_subprocesses():
    code = "from bench.config.degradation_default import read_fetched; assert read_fetched() is None"
    subprocess.run([sys.executable, "-c", code], check=True)

def test_other_caches_are_visible():
    assert Path(os.environ["XDG_CACHE_HOME"], "torch", "weights.pth").exists()

def test_a_fetch_is_recorded():
    record_fetch("")
    assert read_fetched()[1] == ""

def test_the_next_test_does_not_see_that_fetch():
    assert read_fetched() is None
"""


def test_the_developers_marker_is_neither_read_nor_changed(tmp_path: Path) -> None:
    marker = tmp_path / "cache" / "longvideo-bench" / "degradation-siglip"
    weights = tmp_path / "cache" / "torch" / "weights.pth"
    for file in (marker, weights):
        file.parent.mkdir(parents=True)
        file.write_text("mine")
    (tmp_path / "test_inner.py").write_text(INNER_TESTS)
    variables = {
        "XDG_CACHE_HOME": str(tmp_path / "cache"),
        "PYTHONPATH": str(REPOSITORY),
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
    }
    line = [sys.executable, "-m", "pytest", "-p", "tests.conftest", "test_inner.py"]
    inner = subprocess.run(line, cwd=tmp_path, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert "4 passed" in inner.stdout, inner.stdout + inner.stderr
    assert marker.read_text() == weights.read_text() == "mine"
