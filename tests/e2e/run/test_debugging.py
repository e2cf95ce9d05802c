"""The author of a plugin is shown where it failed, and how to debug it."""

import io
import pdb
import sys

import pytest

from bench.config.profile import load_profile
from bench.errors import MethodFailure, wrap_errors
from tests.support.commands import call
from tests.support.repositories import define_method, define_metric, write

FAULTY = "def load():\n    return 1 / 0\n"


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])


@pytest.mark.slow
@pytest.mark.parametrize(
    "plugin",
    [
        pytest.param(define_method("mine", "level = load()", FAULTY), marks=pytest.mark.slow, id="method"),
        pytest.param(define_metric("load()", FAULTY), id="metric"),
        pytest.param(define_metric("", FAULTY + "load()\n"), id="import"),
    ],
)
def test_check_prints_the_traceback_once(plugin, capsys):
    write({"mine.py": plugin})
    assert call("check", "mine.py", "--size", "16") != 0
    errors = capsys.readouterr().err
    assert errors.count("Traceback (most recent call last)") == errors.count("return 1 / 0") == 1


def debug():
    pdb.Pdb(stdin=io.StringIO(), stdout=io.StringIO(), nosigint=True, readrc=False).set_trace()
    return


@pytest.mark.parametrize("read", [debug, input])
def test_a_method_that_reads_the_terminal_in_a_worker_gets_the_option_that_allows_it(read, monkeypatch):
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    tracer = sys.gettrace()
    with pytest.raises(MethodFailure, match="Both need --executor serial"), wrap_errors(MethodFailure, "mine"):
        read()
    sys.settrace(tracer)


def test_the_extension_of_a_profile_may_have_any_letter_case():
    write({"base.Toml": "extends = 'mini'\nname = 'base'", "mine.TOML": "extends = 'base.Toml'"})
    assert load_profile("mine.TOML").name == "base"
