"""A function runs after a module's import, and before the module is used."""

import importlib
import sys

from bench._system.import_hooks import on_import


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
