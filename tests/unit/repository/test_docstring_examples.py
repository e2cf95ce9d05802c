"""The examples in the docstrings of all four packages."""

import doctest
import importlib
import pkgutil
import tempfile

import pytest

import baselines
import bench
import generators
import metrics

PACKAGES = (baselines, bench, generators, metrics)
MODULES = [
    name
    for package in PACKAGES
    for name in (package.__name__, *(m.name for m in pkgutil.walk_packages(package.__path__, f"{package.__name__}.")))
    if not name.endswith("__main__")
]


@pytest.mark.parametrize("name", MODULES)
def test_examples_in_docstrings(name, tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.chdir(tmp_path)  # examples write files
    monkeypatch.setattr("linecache.checkcache", lambda *_: None)  # It would check all files per docstring.
    result = doctest.testmod(importlib.import_module(name), optionflags=doctest.ELLIPSIS)
    assert result.failed == 0
