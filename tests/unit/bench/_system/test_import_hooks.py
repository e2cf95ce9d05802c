"""A function runs after a module's import, and before the module is used."""

import importlib
import os
import pickle
import sys
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from bench._system.import_hooks import around_imports, on_import


def test_nested_functions_run_once_after_the_import_and_the_outer_one_first(tmp_path, monkeypatch):
    (tmp_path / "late_library.py").write_text("calls = []")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "meta_path", [importlib.machinery.PathFinder])  # The first finder has the module.

    def record(name):
        return on_import("late_library", lambda: sys.modules["late_library"].calls.append(name))

    with record("outer"), record("inner"):
        assert "late_library" not in sys.modules
        library = importlib.import_module("late_library")
    with record("already imported"):
        del sys.modules["late_library"]
    assert library.calls == ["outer", "inner", "already imported"]
    assert sys.meta_path == [importlib.machinery.PathFinder]


def test_a_missing_module_stays_missing_beside_a_legacy_finder(monkeypatch):
    legacy_finder = SimpleNamespace(find_module=lambda name, path: None)
    monkeypatch.setattr(sys, "meta_path", [importlib.machinery.PathFinder, legacy_finder])
    with on_import("absent_library", pytest.fail):
        assert sys.meta_path[0].find_spec("absent_library", None) is None


@pytest.mark.parametrize("is_forked", [False, True])
def test_only_the_watching_process_enters_the_context_and_the_spec_stays_picklable(tmp_path, monkeypatch, is_forked):
    (tmp_path / "watched_library.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    entered = []
    with around_imports({"watched_library"}, lambda: nullcontext(entered.append(True))), monkeypatch.context() as patch:
        if is_forked:
            patch.setattr(os, "getpid", lambda: -1)
        module = importlib.import_module("watched_library")
    del sys.modules["watched_library"]
    assert len(entered) == (0 if is_forked else 1)
    assert pickle.loads(pickle.dumps(module.__spec__)).name == "watched_library"
