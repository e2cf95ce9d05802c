"""Import rules that import-linter cannot check: cycles, imports hidden in strings and imports of test files."""

import re

import grimp
import pytest

from tests.conftest import REPOSITORY

PACKAGES = ("baselines", "bench", "generators", "metrics")


@pytest.mark.slow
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


def test_no_test_file_is_imported() -> None:
    import_statement = re.compile(r"^ *(?:from (?:tests\b|\.)\S* import (?:\([^)]*|.*)|import tests\b.*)", re.MULTILINE)
    found = [
        f"{path.relative_to(REPOSITORY)}: {statement}"
        for path in sorted((REPOSITORY / "tests").rglob("*.py"))
        for statement in import_statement.findall(path.read_text("utf-8"))
        if re.search(r"\btest_", statement)
    ]
    assert found == [], "Move the shared code to tests/support, or a shared fixture to the nearest conftest.py."
