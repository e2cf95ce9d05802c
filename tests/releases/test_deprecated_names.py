"""Every entry of the table of deprecated names leads to existing code, and the generated page is current."""

import inspect
import subprocess
import sys
from importlib import import_module
from pkgutil import resolve_name

import pytest

from bench._compat.page import render_tables
from metrics._compat.table import NameTable

TABLE = NameTable.load()

pytestmark = pytest.mark.filterwarnings("ignore:.* is deprecated; use :DeprecationWarning")


def test_old_modules_lead_to_existing_modules():
    assert [new for parts in TABLE.modules.values() for new in parts if not TABLE.current_module(new)] == []
    for old in TABLE.modules:
        import_module(old)


def test_old_attributes_lead_to_existing_objects():
    for old in TABLE.attributes:
        module, _, name = TABLE.current_reference(old).partition(":")
        assert resolve_name(old) is vars(import_module(module))[name], old
        resolve_name(TABLE.replacement(old))


IMPORTED_FIRST = """
import sys, {package}
from pkgutil import resolve_name
from metrics._compat.table import NameTable

table = NameTable.load()
loaded = set(sys.modules)
for old in table.attributes:
    if {{old.partition(":")[0], table.current_reference(old).partition(":")[0]}} <= loaded:
        resolve_name(old)
for reference, renamed in table.members.items():
    current = table.current_reference(reference)
    if current.partition(":")[0] in loaded:
        assert renamed.keys() <= vars(resolve_name(current)).keys(), reference
"""


@pytest.mark.parametrize("package", ["metrics", "bench", "generators", "baselines"])
def test_old_names_work_in_the_modules_that_a_package_imports_itself(package):
    """Each package may be the first that a program imports, before another one has added the import hook."""
    line = [sys.executable, "-c", IMPORTED_FIRST.format(package=package)]
    ended = subprocess.run(line, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stderr


def test_old_members_and_arguments_lead_to_existing_ones():
    for reference, renamed in TABLE.members.items():
        cls = resolve_name(TABLE.current_reference(reference))
        members = {*dir(cls), *(field for base in cls.__mro__ for field in inspect.get_annotations(base))}
        assert {*renamed.values()} <= {*members, *TABLE.adapters}, reference
    for reference in [*TABLE.parameters, *TABLE.positional]:
        renamed = TABLE.parameters.get(reference, {})
        positional = [entry.partition("=")[0] for layout in TABLE.positional.get(reference, ()) for entry in layout]
        names = [*renamed.values(), *(name for name in positional if name not in renamed)]
        parameters = inspect.signature(resolve_name(TABLE.current_reference(reference))).parameters
        assert {name.partition(".")[0] for name in names} <= parameters.keys(), reference


def test_page_lists_every_deprecated_and_removed_name():
    page = render_tables(TABLE)
    names = [*TABLE.modules, *TABLE.attributes, *(name for names in TABLE.removed.values() for name in names)]
    assert [name for name in names if f"`{name.replace(':', '.')}`" not in page] == []


def run_python(*arguments, cwd=None):
    return subprocess.run([sys.executable, *arguments], cwd=cwd, capture_output=True, text=True, check=True)


@pytest.mark.slow
def test_script_sees_one_warning_with_its_own_line(tmp_path):
    (tmp_path / "script.py").write_text("import sys\nfrom metrics.video import probe\nprint('bench' in sys.modules)\n")
    done = run_python("script.py", cwd=tmp_path)
    assert done.stderr.count("DeprecationWarning") == 1
    assert "script.py:2: DeprecationWarning: metrics.video is deprecated; use metrics.decoding" in done.stderr
    assert done.stdout == "False\n"


@pytest.mark.slow
def test_running_an_old_module_warns():
    done = run_python("-m", "bench.validate.breaks", "--help")
    assert "DeprecationWarning: bench.validate.breaks is deprecated" in done.stderr
    assert done.stdout.startswith("usage:")


def test_users_own_metrics_package_is_left_alone(tmp_path):
    (tmp_path / "metrics").mkdir()
    (tmp_path / "metrics/__init__.py").write_text("")
    (tmp_path / "metrics/video.py").write_text("OWNER = 'user'\n")
    (tmp_path / "script.py").write_text("import generators.weights_table, metrics.video\nprint(metrics.video.OWNER)\n")
    assert run_python("script.py", cwd=tmp_path).stdout == "user\n"
