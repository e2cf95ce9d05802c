"""Import rules that import-linter cannot check: no cycles, and no imports hidden in strings."""

from __future__ import annotations

import re

import grimp
import pytest

from tests.conftest import REPOSITORY

PACKAGES = ("baselines", "bench", "generators", "metrics")


def test_no_import_cycles() -> None:
    graph = grimp.build_graph(*PACKAGES, cache_dir=None)
    circles = []
    for module in graph.modules:
        for imported in graph.find_modules_directly_imported_by(module):
            if graph.chain_exists(importer=imported, imported=module):
                circles.append((module, imported))
    assert circles == []


@pytest.mark.parametrize("package", ["baselines", "generators", "metrics"])
def test_lower_packages_do_not_reference_bench_in_strings(package: str) -> None:
    named = re.compile(r"[\"']bench[.:/](?!methods|metrics\b|profiles\b)")
    found = [path for path in sorted((REPOSITORY / package).rglob("*.py")) if named.search(path.read_text("utf-8"))]
    assert found == []


def test_only_conftest_references_paths_outside_the_repository() -> None:
    outside = re.compile(r"parents\[[3-9]\]|\.\./shared")
    tests = [path for path in (REPOSITORY / "tests").rglob("*.py") if path.name != "conftest.py"]
    assert [path for path in tests if outside.search(path.read_text("utf-8"))] == []
