"""The import hook for deprecated names, tested on a small package with its own table."""

import importlib
import pickle
import py_compile
import runpy
import sys
import warnings
from importlib.metadata import EntryPoint
from unittest import mock

import pytest

from metrics._compat.importing import DeprecatedNameFinder
from metrics._compat.table import NameTable

SHAPES = """
from dataclasses import dataclass

UNIT = 1

def area(width, *, height=1):
    return width * height * UNIT

@dataclass(kw_only=True)
class Square:
    side: int = 1
    color: str = "red"

    def perimeter(self):
        return 4 * self.side

    def describe(self):
        return f"perimeter {self.perimeter()}"

if __name__ == "__main__":
    print("shapes ran")
"""

FILES = {
    "__init__.py": "def run():\n    return 'function'\n",
    "geometry/__init__.py": "",
    "geometry/shapes.py": SHAPES,
    "tools.py": "__all__ = ['kept']\nkept = 1\n",
}

TABLE = """
[modules]
"sample.figures" = "sample.forms.shapes"
"sample.forms" = "sample.geometry"
"sample.run" = "sample.tools"
"sample.everything" = ["sample.tools", "sample.geometry.shapes"]

[attributes]
"sample.forms.shapes:Box" = "sample.forms.shapes:Square"
"sample.geometry.shapes:surface" = "sample.geometry.shapes:area"
"sample.tools:SCALE" = "sample.forms.shapes:UNIT"

[members]
"sample.forms.shapes:Box" = { edge = "side", outline = "perimeter" }

[parameters]
"sample.geometry.shapes:area" = { tall = "height" }
"sample.forms.shapes:Box" = { edge = "side" }

[positional]
"sample.forms.shapes:Box" = ["color", "edge"]
"""


@pytest.fixture
def shapes(tmp_path, monkeypatch):
    """Install the sample package and return the module to which its old names lead."""
    for name, text in FILES.items():
        file = tmp_path / "sample" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    # Git leaves the bytecode of a moved package behind.
    py_compile.compile(file, tmp_path / "sample/forms/__pycache__/shapes.pyc")
    (tmp_path / "names.toml").write_text(TABLE)
    finder = DeprecatedNameFinder(NameTable.load(tmp_path / "names.toml", tmp_path.resolve()))
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "meta_path", [finder, *sys.meta_path])
    finder.adapt(importlib.import_module("sample"))
    yield importlib.import_module("sample.geometry.shapes")
    for name in [name for name in sys.modules if name.partition(".")[0] == "sample"]:
        del sys.modules[name]


def execute(program):
    """Run a program and return its variables and its warnings."""
    variables = {"__name__": "program"}
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        exec(compile(f"\n{program}", "program.py", "exec"), variables)
    return variables, caught


@pytest.mark.parametrize(
    ("program", "name", "replacement"),
    [
        ("import sample.forms.shapes; found = sample.forms.shapes.area", "area", "shapes"),
        ("import sample.figures as old; found = old.area", "area", "shapes"),
        ("from sample.figures import Box as found", "Square", "shapes.Square"),
        ("from sample.figures import surface as found", "area", "shapes.area"),
        ("from sample.geometry.shapes import surface as found", "area", "shapes.area"),
        ("from sample.forms import shapes; found = shapes.Square", "Square", "shapes"),
        ("from sample.figures import *; found = Box", "Square", "shapes"),
        ("from sample.everything import area as found", "area", "shapes.area"),
        ("import sample; found = sample.forms.shapes.Box", "Square", "shapes.Square"),
        ("import pkgutil; found = pkgutil.resolve_name('sample.figures:Box')", "Square", "shapes.Square"),
        ("import pickle; found = pickle.loads(b'csample.figures\\nBox\\n.')", "Square", "shapes.Square"),
    ],
)
def test_old_name_resolves_and_warns_at_the_calling_line(shapes, program, name, replacement):
    variables, caught = execute(program)
    assert variables["found"] is getattr(shapes, name)
    assert f"use sample.geometry.{replacement} instead" in str(caught[-1].message)
    assert {(one.category, one.filename, one.lineno) for one in caught} == {(DeprecationWarning, "program.py", 2)}


def test_every_use_warns(shapes):
    for _ in range(2):
        assert execute("from sample.figures import area")[1]


def test_current_names_do_not_warn(shapes):
    variables, caught = execute("from sample.tools import *; from sample.geometry.shapes import *; Square(side=2)")
    assert caught == []
    assert (variables["kept"], variables["SCALE"]) == (1, 1)


def test_only_public_modules_have_all(shapes):
    assert not hasattr(shapes, "__all__")
    assert "kept" in importlib.import_module("sample.tools").__all__


def test_star_import_of_an_internal_module_binds_its_deprecated_names(shapes):
    variables, _ = execute("from sample.geometry.shapes import *")
    assert variables["surface"] is variables["area"] is shapes.area


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
class TestOldNames:
    @pytest.mark.parametrize(
        "program", ["from sample.figures import nothing", "import sample.forms.nothing", "import sample.nothing"]
    )
    def test_unknown_names_fail(self, shapes, program):
        with pytest.raises(ImportError):
            execute(program)

    def test_old_module_does_not_hide_a_function(self, shapes):
        importlib.import_module("sample.run")
        assert sys.modules["sample"].run() == "function"

    def test_entry_point(self, shapes):
        assert EntryPoint("box", "sample.figures:Box", "group").load() is shapes.Square

    @pytest.mark.parametrize("target", ["sample.figures.UNIT", "sample.tools.SCALE", "sample.everything.UNIT"])
    def test_patching_reaches_the_current_module(self, shapes, target):
        with mock.patch(target, 10):
            assert shapes.area(2) == 20
        assert shapes.area(2) == 2
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(target, 100)
            assert shapes.area(2) == 200
        assert shapes.area(2) == 2

    def test_subclass_overrides_an_old_method(self, shapes):
        class Padded(shapes.Square):
            def outline(self):
                return super().outline() + 1

        assert Padded(side=2).describe() == "perimeter 9"

    def test_pickle_with_an_old_attribute(self, shapes):
        stored = pickle.dumps(shapes.Square(side=3), protocol=0)
        stored = stored.replace(b"geometry.shapes\nSquare", b"figures\nBox").replace(b"side", b"edge")
        assert pickle.loads(stored) == shapes.Square(side=3)

    def test_argument_under_both_names_fails(self, shapes):
        with pytest.raises(TypeError, match="both 'height' and its deprecated name 'tall'"):
            shapes.area(1, tall=2, height=3)
        with pytest.raises(TypeError, match="multiple values for argument 'color'"):
            shapes.Square("blue", color="green")


@pytest.mark.filterwarnings("ignore:sample.forms is deprecated")
def test_old_module_runs_as_a_script(shapes, capsys):
    with pytest.warns(DeprecationWarning, match="use sample.geometry.shapes instead"):
        runpy.run_module("sample.forms.shapes", run_name="__main__", alter_sys=True)
    assert capsys.readouterr().out == "shapes ran\n"


@pytest.mark.parametrize(
    ("expression", "value", "message"),
    [
        ("area(2, tall=3)", 6, "The argument 'tall' of area is deprecated; use 'height' instead"),
        ("Square(side=2).edge", 2, "Square.edge is deprecated; use Square.side instead"),
        ("Square(side=2).outline()", 8, "Square.outline is deprecated; use Square.perimeter instead"),
        ("Square('blue', 5).side", 5, "Passing arguments to Square by position is deprecated"),
    ],
)
def test_old_members_and_arguments(shapes, expression, value, message):
    variables, caught = execute(f"from sample.geometry.shapes import Square, area; found = {expression}")
    assert variables["found"] == value
    assert str(caught[0].message).startswith(message)
    assert (caught[0].filename, caught[0].lineno) == ("program.py", 2)
