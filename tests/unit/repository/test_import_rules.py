"""The house keeps its own rules: no import circles, no import smuggled past them."""

from __future__ import annotations

import re

import grimp
import pytest

from tests.conftest import REPOSITORY

PACKAGES = ("baselines", "bench", "generators", "metrics")


def test_no_module_imports_itself_through_others() -> None:
    graph = grimp.build_graph(*PACKAGES, cache_dir=None)
    circles = []
    for module in graph.modules:
        for imported in graph.find_modules_directly_imported_by(module):
            if graph.chain_exists(importer=imported, imported=module):
                circles.append((module, imported))
    assert circles == []


@pytest.mark.parametrize("package", ["baselines", "generators", "metrics"])
def test_nothing_below_the_harness_names_it_in_a_string(package: str) -> None:
    named = re.compile(r"[\"']bench[.:/](?!methods|metrics\b|profiles\b)")
    found = [path for path in sorted((REPOSITORY / package).rglob("*.py")) if named.search(path.read_text("utf-8"))]
    assert found == []


def test_only_conftest_names_a_folder_outside_the_repository() -> None:
    outside = re.compile(r"parents\[[3-9]\]|\.\./shared")
    tests = [path for path in (REPOSITORY / "tests").rglob("*.py") if path.name not in ("conftest.py", "test_house.py")]
    assert [path for path in tests if outside.search(path.read_text("utf-8"))] == []
