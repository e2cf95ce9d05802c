"""`docs/interface.md` is accurate: its Python names can be imported, and its entry point groups exist."""

from __future__ import annotations

import re
from importlib.metadata import entry_points
from pkgutil import resolve_name

import pytest

from tests.conftest import REPOSITORY

PAGE = (REPOSITORY / "docs" / "interface.md").read_text("utf-8")


def first_column(heading: str) -> list[str]:
    """Return the code spans in the first column of the table under a heading."""
    table = PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [word for cell in re.findall(r"^\| (`.*?) \|", table, re.MULTILINE) for word in re.findall(r"`(.+?)`", cell)]


@pytest.mark.parametrize("name", first_column("Python"))
def test_python_names_can_be_imported(name: str) -> None:
    assert resolve_name(name) is not None


def test_entry_point_groups_are_listed() -> None:
    ours = {entry.group for entry in entry_points(name="still")}
    ours |= {"bench.metrics", "bench.method_classes", "bench.profiles"}
    assert set(first_column("Plugins")) == ours
    assert all(entry_points(group=group) for group in ours - {"bench.metrics"})  # built-in metrics need no entry point
