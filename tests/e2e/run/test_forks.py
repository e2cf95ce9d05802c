"""Every plugin runs its own modules, also next to a fork and after an edit in the same process."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import baselines
from bench.errors import ConfigError, PluginError
from tests.support.commands import call
from tests.support.repositories import METHOD, define_method, define_metric, get_means, run, write
from tests.support.tiny_grid import environment

LEVELS = {"base": 100, "fork": 200}
PLUGINS = ("base/plugin.py", "fork/plugin.py")
INSERT = "sys.path.insert(0, str(HERE / 'src'))\n"

LAYOUTS = {
    "neighbor": ("sampler.py", "import sampler\n", "level = sampler.LEVEL"),
    "inside generate": ("sampler.py", "", "import sampler; level = sampler.LEVEL"),
    "import_module": ("sampler.py", "", "level = importlib.import_module('sampler').LEVEL"),
    "namespace package": ("utils/sampler.py", "", "from utils import sampler; level = sampler.LEVEL"),
    "inserted folder": ("src/sampler.py", INSERT + "import sampler\n", "level = sampler.LEVEL"),
    "inserted late": ("src/sampler.py", "", INSERT.strip() + "; import sampler; level = sampler.LEVEL"),
    "appended folder": ("src/sampler.py", "sys.path.append(str(HERE / 'src'))\n", "from sampler import LEVEL as level"),
    "after chdir": (
        "src/sampler.py",
        "import os; os.chdir(HERE / 'src'); sys.path.insert(0, '.')\n",
        "from sampler import LEVEL as level",
    ),
    "relative": ("sampler.py", "", "from .sampler import LEVEL as level"),
    "by path": ("src/sampler.py", "import runpy\n", "level = runpy.run_path(str(HERE / 'src/sampler.py'))['LEVEL']"),
    "pickled": (
        "sampler.py",
        "import sampler\n",
        "level = pickle.loads(pickle.dumps((self, sampler.Config())))[1].level",
    ),
}


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.setattr(sys, "dont_write_bytecode", False)


def write_sampler(file, level):
    write({file: f"LEVEL = {level}\nclass Config:\n    level = LEVEL\n"})


def write_forks(layout="neighbor"):
    file, top, body = LAYOUTS[layout]
    for name, level in LEVELS.items():
        write({f"{name}/plugin.py": define_method(name, body, top)})
        write_sampler(f"{name}/{file}", level)
    return file


@pytest.mark.slow
@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.usefixtures("shared_imports")
def test_a_fork_runs_its_own_code_and_an_edit_takes_effect(layout, capsys):
    file = write_forks(layout)
    assert get_means(run("base,fork", *PLUGINS)) == LEVELS
    assert "warning" not in capsys.readouterr().err
    written = Path("fork", file).stat()
    assert get_means(run("fork", PLUGINS[1], out="alone")) == {"fork": 200}  # Alone, it runs in this process.
    write_sampler(f"fork/{file}", 150)
    os.utime(f"fork/{file}", ns=(written.st_atime_ns, written.st_mtime_ns))  # The bytecode now looks current.
    with pytest.raises(ConfigError, match=r"has 1 video of fork from before \S*sampler.py changed\."):
        run("base,fork", *PLUGINS)
    assert get_means(run("fork", PLUGINS[1], redo="all")) == {"base": 100, "fork": 150}
    assert "warning" not in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_a_fork_comes_before_the_baseline_in_the_working_directory_and_on_the_path(monkeypatch):
    write_forks()
    monkeypatch.chdir("base")
    sys.path.insert(0, str(Path.cwd()))
    assert get_means(run("base,fork", "plugin.py", "../fork/plugin.py")) == LEVELS


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_two_methods_of_one_file_use_the_repositories_that_their_settings_name():
    body = "sys.path.insert(0, self.repository); from sampler import LEVEL as level"
    write_forks()
    fork = METHOD.format(name="fork", body=body, fields="repository: str = 'fork'")
    write({"both.py": define_method("base", body, fields="repository: str = 'base'") + fork})
    assert get_means(run("base,fork", "both.py")) == LEVELS


@pytest.mark.slow
@pytest.mark.parametrize("statement", ["import wrapper", "from lab import wrapper", "import by_name as wrapper"])
@pytest.mark.usefixtures("shared_imports")
def test_a_shared_module_is_bound_to_each_fork(statement):
    write_forks()
    write(dict.fromkeys(("wrapper.py", "lab/wrapper.py"), "from sampler import LEVEL") | {"lab/__init__.py": ""})
    write({"by_name.py": "LEVEL = __import__('importlib').import_module('sampler').LEVEL"})
    write({f"{name}/plugin.py": define_method(name, "level = wrapper.LEVEL", statement) for name in LEVELS})
    assert get_means(run("base,fork", *PLUGINS)) == LEVELS


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_a_shared_module_runs_once_if_it_is_the_same_for_all(capsys):
    write({"registry.py": "print('registering', file=__import__('sys').stderr)"})
    write({f"{name}/plugin.py": define_method(name, "level = 100", "import registry") for name in LEVELS})
    run("base,fork", *PLUGINS)
    assert capsys.readouterr().err.count("registering") == 1


def test_a_module_that_cannot_run_twice_is_named_with_the_remedy(monkeypatch):
    write_forks()
    monkeypatch.setattr(os, "registered", set(), raising=False)
    source = "import os\nif os.registered: raise ValueError('resolver is taken')\nos.registered.add(1)"
    write({f"{name}/sampler.py": source for name in LEVELS})
    with pytest.raises(PluginError, match=r"resolver is taken.*module `sampler`.*inside `generate`"):
        run("base,fork", *PLUGINS)


def test_a_method_and_two_metrics_have_modules_of_the_same_name():
    scaled = "\n    def scaled(self, mean):\n        from utils import VALUE\n        return mean + VALUE\n"
    write(
        {"model/plugin.py": define_method("base", "from utils import VALUE as level"), "model/utils.py": "VALUE = 100"}
    )
    for name, folder, value in (("level", "scoring", 1), ("other", "other", 2)):
        write({f"{folder}/{name}.py": define_metric(name=name) + scaled, f"{folder}/utils.py": f"VALUE = {value}"})
    scores = run("base", "model/plugin.py", "other/other.py", metrics="level,other")
    assert (get_means(scores), get_means(scores, "other")) == ({"base": 101}, {"base": 102})
    assert [set(scores.over_time(name)["value"]) for name in ("level", "other")] == [{101}, {102}]


@pytest.mark.slow
@pytest.mark.parametrize("package", ["lab", "metrics", "lab.v2"])
@pytest.mark.usefixtures("shared_imports")
def test_relative_imports_in_a_package(package):
    for name, level in LEVELS.items():
        plugin = define_method(name, "level = LEVEL", "from ..constants import LEVEL")
        files = {"__init__.py": "", "constants.py": f"LEVEL = {level}", "plugins/method.py": plugin}
        write({f"{name}/{package}/{file}": text for file, text in files.items()})
    assert get_means(run("base,fork", *(f"{name}/{package}/plugins/method.py" for name in LEVELS))) == LEVELS


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_repositories_in_the_baselines_folder(monkeypatch):
    write_forks("inside generate")
    monkeypatch.setattr(baselines, "__path__", [*baselines.__path__, str(Path("clone/baselines").absolute())])
    for name in LEVELS:
        shutil.move(name, f"clone/baselines/{name}")
    assert get_means(run("base,fork")) == LEVELS
    write_sampler("clone/baselines/fork/sampler.py", 150)
    assert get_means(run("base,fork")) == {"base": 100, "fork": 150}


HIDDEN = r"base/metrics.py is hidden by the benchmark's own module `metrics`.*Rename"


@pytest.mark.parametrize("top", ["from metrics import LEVEL", "import model"])
def test_a_module_named_like_ours_is_named_if_the_import_fails(top):
    write({"base/plugin.py": define_method("base", "", top), "base/metrics.py": "LEVEL = 100"})
    write({"base/model.py": "from metrics import LEVEL"})
    with pytest.raises(PluginError, match=HIDDEN):
        run("base", PLUGINS[0])
    assert not Path("out").exists()


def test_a_module_named_like_ours_is_named_if_a_video_fails(capsys):
    write({"base/plugin.py": define_method("base", "import metrics; level = metrics.LEVEL"), "base/metrics.py": ""})
    assert set(run("base", PLUGINS[0])["status"]) == {"failed"}
    assert re.search(HIDDEN, capsys.readouterr().err)


def test_an_unused_module_named_like_ours_does_no_harm(capsys):
    write_forks()
    write({"base/metrics.py": "", "base/random.py": ""})
    assert get_means(run("base", PLUGINS[0])) == {"base": 100}
    assert "warning" not in capsys.readouterr().err


def test_an_installed_package_that_hides_a_fork_is_named(capsys):
    write({"base/plugin.py": define_method("base", "level = 100", "import click"), "base/click/__init__.py": ""})
    run("base", PLUGINS[0])
    assert "base/click/__init__.py, because installed packages come first" in capsys.readouterr().err
    write({"base/plugin.py": define_method("base", "level = 100", "sys.path.insert(0, str(HERE))\nimport click")})
    run("base", PLUGINS[0])
    assert re.search(r"`import click` gives .* already imported it. Rename", capsys.readouterr().err)


@pytest.mark.slow
def test_each_fork_gets_its_own_copy_of_a_library(capsys):
    for name, level in LEVELS.items():
        plugin = define_method(name, "from diffusers import LEVEL as level", INSERT)
        write({f"{name}/plugin.py": plugin, f"{name}/src/diffusers/__init__.py": f"LEVEL = {level}"})
    assert get_means(run("base,fork", *PLUGINS)) == LEVELS
    assert "warning" not in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_a_fork_that_lacks_a_module_is_told_where_it_gets_it(capsys):
    write_forks()
    Path("base/sampler.py").rename("base/only_here.py")
    write({"fork/plugin.py": define_method("fork", "level = only_here.LEVEL", "import only_here")})
    write({"base/plugin.py": define_method("base", "level = 100")})
    assert get_means(run("fork", *PLUGINS)) == {"fork": 100}
    assert "fork/plugin.py has no module `only_here`, and gets" in capsys.readouterr().err


def test_a_copy_of_a_plugin_that_keeps_the_name_is_reported(capsys):
    write_forks()
    shutil.copy(*PLUGINS)
    run("base", *PLUGINS)
    assert "base/plugin.py is not used" in capsys.readouterr().err


@pytest.mark.slow
def test_a_module_that_caches_a_checkpoint_loads_the_new_one():
    loader = "import functools, pathlib\nload = functools.cache(lambda: int(pathlib.Path('last.ckpt').read_text()))"
    write({"base/plugin.py": define_method("base", "level = model.load()", "import model"), "base/model.py": loader})
    for level in (100, 100, 150):
        write({"last.ckpt": level})
        assert get_means(run("base", PLUGINS[0], redo="all")) == {"base": level}


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_check_runs_each_plugin_with_its_modules():
    write_forks("inside generate")
    write({"base/sampler.py": ""})
    assert (call("check", PLUGINS[0]), call("check", PLUGINS[1])) == (3, 0)


NOTEBOOK = """
import sys
from tests.support.repositories import get_means, run, write
sys.path.insert(0, "base")
import sampler
sampler.LEVEL = 110
print(get_means(run("base,fork", *{plugins})))
write({{"base/sampler.py": "LEVEL = 120"}})
print(get_means(run("base,fork", *{plugins}, redo="all")), sys.modules["sampler"] is sampler)
print(get_means(run("base,fork", *{plugins}, out="workers", executor="processes", set={{"run.workers": 1}})))
"""


@pytest.mark.slow
def test_a_notebook_shares_its_modules_until_they_are_edited_and_workers_keep_forks_apart():
    write_forks()
    command = [sys.executable, "-c", NOTEBOOK.format(plugins=PLUGINS)]
    printed = subprocess.run(command, env=environment(), check=True, capture_output=True, text=True).stdout
    assert printed.splitlines() == [
        "{'base': 110.0, 'fork': 200.0}",
        "{'base': 120.0, 'fork': 200.0} True",
        "{'base': 120.0, 'fork': 200.0}",
    ]
