"""A script, its methods and its metrics share values. The values arrive, or a warning says why not."""

import importlib
import sys
from pathlib import Path

import numpy as np
import pytest

from bench.execution.placement import place_plugins
from bench.identity.program_libraries import list_libraries_at_risk
from bench.planning.prepare import prepare_run
from bench.planning.run_options import RunOptions
from tests.support.repositories import define_method, define_metric, get_means, run, write


@pytest.fixture(autouse=True)
def library(tmp_path, monkeypatch):
    """Enter a project, and return the name of a library that is installed for it."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path, str(tmp_path / "site-packages")])
    # Each test has its own library, because the process remembers who imported one first.
    name = f"trainlib_{tmp_path.name}".replace("-", "_")
    write({f"site-packages/{name}/__init__.py": "LEVEL = 10", "scoring/level.py": define_metric()})
    importlib.invalidate_caches()
    yield name
    sys.modules.pop(name, None)


def place(methods, *plugins, executor="serial"):
    overrides = {"run.executor": executor}
    work = prepare_run(
        RunOptions(methods=methods, prompts="1", metrics=["level"], plugins=plugins, overrides=overrides)
    )
    return place_plugins(work.grid, work.catalog, is_command_line=False)


def write_pair(body, top=""):
    write({"pair.py": define_method("raw", body, top) + define_method("ema", body)})


def test_serial_methods_get_the_values_that_the_script_set_in_an_installed_library(library, capsys):
    body = f"import {library}; level = {library}.LEVEL"
    write_pair(body)
    write({"single.py": define_method("single", body)})
    importlib.import_module(library).LEVEL = 200
    assert get_means(run("raw,ema", "pair.py")) == {"raw": 200, "ema": 200}
    assert f"raw and ema run inside this program, to get its values in {library}" in capsys.readouterr().err
    assert get_means(run("single", "single.py", "pair.py", out="other")) == {"single": 200}


def test_a_library_that_only_the_plugins_import_keeps_them_apart_until_the_script_refers_to_it(library):
    write_pair(f"level = {library}.LEVEL", f"import {library}\n")
    for _ in range(2):
        assert place("raw,ema", "pair.py", "scoring/level.py").own_process >= {"raw", "ema"}
    module = importlib.import_module(library)
    module.LEVEL = 200
    assert not place("raw,ema", "pair.py", "scoring/level.py").own_process


def test_a_metric_stays_with_the_library_of_the_script(library):
    write_pair("level = 10")
    write({"scoring/level.py": define_metric(f"import {library}; levels += {library}.LEVEL")})
    assert place("raw,ema", "pair.py", "scoring/level.py").avoids_caller
    importlib.import_module(library)
    assert not place("raw,ema", "pair.py", "scoring/level.py").avoids_caller


def test_a_dependency_of_the_benchmark_keeps_the_methods_apart_with_a_warning(capsys):
    write_pair("import click; level = np.LEVEL")
    assert np.__name__ == "numpy"  # This program refers to NumPy.
    assert place("raw,ema", "pair.py", "scoring/level.py").own_process == {"raw", "ema"}
    assert "run outside this program, without any values that it has set in numpy." in capsys.readouterr().err
    place("raw,ema", "pair.py", "scoring/level.py", executor="processes")
    assert "warning" not in capsys.readouterr().err


def test_only_the_test_file_counts_as_the_program_and_not_pytest_or_the_helpers():
    assert list_libraries_at_risk({"an_unknown_library"}) == {"numpy"}


RECORDINGS = {
    "item": ("STEPS = {}\n", "STEPS['n'] = 7", "STEPS.get('n', 0)"),
    "list": ("STEPS = []\n", "STEPS.append(7)", "sum(STEPS)"),
    "global": ("STEPS = 0\n", "global STEPS; STEPS = 7", "STEPS"),
    "functions": ("def put(n):\n    global STEPS\n    STEPS = n\ndef get():\n    return STEPS\n", "put(7)", "get()"),
    "class": ("class Log:\n    STEPS = 0\n", "Log.STEPS = 7", "Log.STEPS"),
}


@pytest.mark.parametrize("way", RECORDINGS)
@pytest.mark.parametrize("file", ["cached.py", "counter.py"])
def test_a_metric_that_reads_what_its_method_records_gets_a_warning(way, file, capsys):
    top, record, read = RECORDINGS[way]
    if file == "counter.py":
        write({file: top})
        top = "import counter\n"
        record, read = (
            f"counter.{record.removeprefix('global STEPS; ')}",
            f"counter.{read}".replace("counter.sum(", "sum(counter."),
        )
    write({"cached.py": define_method("cached", f"{record}; level = 100", top) + define_metric(f"levels += {read}")})
    place("cached", "cached.py", executor="processes")
    sys.modules.pop("counter", None)
    warning = capsys.readouterr().err
    assert f"warning: {Path(file).resolve()}: the metric level does not see what the method cached stores in" in warning
    assert "STEPS" in warning


def test_the_remedy_gives_the_metric_the_value(capsys):
    top, record, read = RECORDINGS["item"]
    write(
        {
            "scoring/level.py": define_method("cached", f"{record}; level = 100", top)
            + define_metric(f"levels += {read}")
        }
    )
    assert get_means(run("cached")) == {"cached": 107}
    assert "warning" not in capsys.readouterr().err


def test_a_method_and_a_metric_may_share_constants_and_keep_their_own_state(capsys):
    top = "GAIN = 2\nCACHE = {}\n"
    write({"both.py": define_method("mine", "CACHE['n'] = level = GAIN", top) + define_metric("levels *= GAIN")})
    place("mine", "both.py", executor="processes")
    assert "warning" not in capsys.readouterr().err
