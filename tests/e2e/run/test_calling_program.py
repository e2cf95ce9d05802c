"""A program shares a module with its plugin, or its repository has a module named like ours."""

import importlib
import re
import sys

import pytest

from bench.errors import PluginError
from tests.support.repositories import define_method, define_metric, get_means, run, write


@pytest.fixture(autouse=True, params=[False, True], ids=["bytecode", "no bytecode"])
def _project(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    monkeypatch.setattr(sys, "dont_write_bytecode", request.param)
    sys.modules.pop("state", None)
    write({"state.py": "GAIN = 1\ndef offset(): return 0"})
    write(
        {
            "mine.py": define_method(
                "mine", "level = state.GAIN * int(Path('last.pt').read_text()) + state.offset()", "import state"
            )
        }
    )
    write({"last.pt": 1})
    yield
    sys.modules.pop("state", None)


def generate(out, *others):
    return get_means(run(",".join(["mine", *others]), "mine.py", *(f"{name}.py" for name in others), out=out))


def test_a_training_loop_keeps_its_values_when_the_checkpoint_changes():
    importlib.import_module("state").GAIN = 50
    for step in (1, 2, 3):
        write({"last.pt": step})
        assert generate(f"step{step}") == {"mine": 50 * step}


def test_a_module_that_the_plugin_imported_first_can_be_configured():
    write({"last.pt": 20})
    assert generate("first") == {"mine": 20}
    state = importlib.import_module("state")
    state.GAIN = 2
    write({"last.pt": 30})
    assert generate("second") == {"mine": 60}


@pytest.mark.slow
def test_the_method_stays_in_the_program_beside_another_method():
    importlib.import_module("state").GAIN = 50
    write({"other.py": define_method("other", "level = 70")})
    assert generate("out", "other") == {"mine": 50, "other": 70}


@pytest.mark.slow
def test_a_metric_gets_the_values_of_the_program():
    importlib.import_module("state").GAIN = 5
    write({"scoring/level.py": define_metric("levels += state.GAIN", "import state")})
    write({f"{name}.py": define_method(name, "level = 70") for name in ("mine", "other")})
    assert generate("out", "other") == {"mine": 75, "other": 75}


@pytest.mark.slow
@pytest.mark.parametrize("has_run_before", [False, True])
def test_an_edited_module_is_imported_again_with_a_warning_until_it_is_reloaded(has_run_before, capsys):
    state = importlib.import_module("state")
    state.GAIN = 50
    if has_run_before:
        assert generate("before") == {"mine": 50}
    write({"state.py": "GAIN = 1\ndef offset(): return 100"})
    assert generate("edited") == {"mine": 101}
    assert "fresh copy of the module `state`" in capsys.readouterr().err
    importlib.reload(state).GAIN = 20
    assert generate("reloaded") == {"mine": 120}


@pytest.mark.slow
@pytest.mark.parametrize(
    "top",
    [
        "def validate():\n    from metrics import fvd\n",
        "try:\n    from prompts import NEGATIVE\nexcept ImportError:\n    pass\n",
    ],
    ids=["never runs", "guarded"],
)
def test_a_repository_may_have_modules_named_like_ours(top, capsys):
    write({"repo/mine.py": define_method("mine", "level = 90", top), "repo/metrics.py": "", "repo/prompts.py": ""})
    assert get_means(run("mine", "repo/mine.py")) == {"mine": 90}
    assert "is hidden by the benchmark's own module" in capsys.readouterr().err


@pytest.mark.slow
def test_a_plugin_that_parses_arguments_ignores_those_of_the_program(monkeypatch):
    monkeypatch.setattr(sys, "argv", ["train.py", "--steps", "3"])
    write({"mine.py": define_method("mine", "level = 90", "import argparse\nargparse.ArgumentParser().parse_args()")})
    assert generate("out") == {"mine": 90}
    assert sys.argv[1:] == ["--steps", "3"]


@pytest.mark.slow
def test_an_import_that_fails_because_the_plugins_folder_comes_first_names_both_files():
    both_files = r"gives \S*repo/state.py, and not \S*/state.py"
    write({"repo/state.py": "", "repo/mine.py": define_method("mine", "from state import GAIN as level")})
    (reason,) = set(run("mine", "repo/mine.py")["reason"])
    assert re.search(both_files, reason)
    write({"repo/mine.py": define_method("mine", "level = GAIN", "from state import GAIN")})
    with pytest.raises(PluginError, match=both_files):
        run("mine", "repo/mine.py")


@pytest.mark.slow
def test_a_variable_that_the_program_sets_between_calls_replaces_the_default_of_the_plugin(monkeypatch):
    top = "import os\nos.environ.setdefault('GRAY_LEVEL', '50')\n"
    write({"mine.py": define_method("mine", "level = int(os.environ['GRAY_LEVEL'])", top)})
    assert generate("first") == {"mine": 50}
    monkeypatch.setenv("GRAY_LEVEL", "80")
    assert generate("second") == {"mine": 80}


@pytest.mark.slow
def test_a_variable_that_a_module_sets_while_the_method_loads_holds_in_every_call():
    write({"state.py": "import os\nos.environ['GRAY_LEVEL'] = '90'"})
    write({"mine.py": define_method("mine", "import os, state; level = int(os.environ.get('GRAY_LEVEL', 20))")})
    assert generate("first") == generate("second") == {"mine": 90}
