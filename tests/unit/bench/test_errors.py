"""Errors of plugins point to the author's line and keep the full traceback."""

import json
from pathlib import Path

import pytest

from bench.errors import MethodFailure, format_traceback, wrap_errors

SOURCE = """
import json

def generate(text):
    return json.loads(text)
"""


def failure(tmp_path: Path, text: str) -> MethodFailure:
    file = tmp_path / "drift.py"
    space: dict[str, object] = {}
    exec(compile(SOURCE, str(file), "exec"), space)
    with pytest.raises(MethodFailure) as caught, wrap_errors(MethodFailure, "drift"):
        space["generate"](text)  # type: ignore[operator]
    return caught.value


def test_error_points_to_the_plugin_line_not_the_library(tmp_path: Path) -> None:
    error = failure(tmp_path, "{")
    assert str(error).startswith("drift raised JSONDecodeError: ")
    assert str(error).endswith("(drift.py, line 5)")


def test_full_traceback_is_kept(tmp_path: Path) -> None:
    trace = format_traceback(failure(tmp_path, "{"))
    assert "drift.py" in trace
    assert Path(json.__file__).name in trace
    assert trace.rstrip().splitlines()[-1].startswith("JSONDecodeError: ")
    assert format_traceback(MethodFailure("of our own")) == ""
