"""A plugin that changes the directory gets the user's words unchanged, and finds the user's relative paths."""

from pathlib import Path

import pytest

from bench.config.catalog import find_plugins
from bench.config.settings import construct
from tests.support.repositories import define_method, get_means, run, write

FIELDS = "model: str = 'base'; config: str = ''; source: str = ''; checkpoint: str = ''; repo: str = ''"

WAYS_TO_ENTER = {
    "setting": ("", "os.chdir(HERE / self.model)"),
    "literal": ("", "os.chdir(f'{HERE}/fork')"),
    "variable": ("CLONE = HERE / 'fork'\n", "os.chdir(CLONE)"),
    "function": (
        "def enter(a): os.chdir(locate(a))\ndef locate(b): return HERE / b\n",
        "enter(self.model)",
    ),
}


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write({"configs/long.txt": 50, "fork/configs/long.txt": 70, "fork/last.pt": 1, "fork/train.py": ""})


def receive(way=WAYS_TO_ENTER["setting"], **settings):
    """Return the settings that the constructor of a plugin in the command's folder receives."""
    top, body = way
    write({"wrap.py": define_method("wrap", body, f"import os\n{top}", FIELDS)})
    method = construct(find_plugins(["wrap.py"]).methods["wrap"].cls, {"model": "fork", **settings}, "wrap")
    return {name: getattr(method, name) for name in ("model", *settings)}


@pytest.mark.parametrize("way", WAYS_TO_ENTER.values(), ids=WAYS_TO_ENTER)
def test_a_word_and_a_file_of_the_entered_folder_stay_as_they_are(way):
    assert receive(way, config="configs/long.txt") == {"model": "fork", "config": "configs/long.txt"}


def test_the_entered_folder_is_absolute_only_if_the_plugin_does_not_locate_it():
    assert receive(("", "os.chdir(HERE / self.repo)"), repo="fork")["repo"] == "fork"
    assert receive(("", "os.chdir(self.repo)"), repo="fork")["repo"] == str(Path("fork").absolute())


def test_a_word_that_matches_an_unrelated_folder_stays():
    assert receive(source="configs")["source"] == "configs"


@pytest.mark.parametrize(
    ("setting", "value", "file"),
    [
        ("source", "runs/last.pt", "runs/last.pt"),
        ("source", "tuned.pt", "tuned.pt"),
        ("source", "tuned", "tuned/unet/model.safetensors"),
        ("source", "tuned", "tuned/weights.npz"),
        ("source", "./tuned", "tuned/anything"),
        ("checkpoint", "tuned", "tuned/anything"),
    ],
)
def test_a_path_that_only_the_commands_folder_has_is_found(setting, value, file):
    write({file: 1, f"backup/{file}": 2})
    received = Path(receive(**{setting: value}, config="backup")[setting])
    assert received.is_absolute()
    assert received.samefile(value)


def test_a_model_that_brings_its_own_code_is_found():
    write({"tuned/config.json": "{}", "tuned/modeling.py": ""})
    assert receive(source="tuned")["source"] == str(Path("tuned").absolute())


@pytest.mark.parametrize("use", ["Path(self.source)", "os.path.join(self.source, 'a')", "f'{self.source}/a'"])
def test_a_word_that_the_plugin_uses_as_a_path_is_found(use):
    write({"faces/ada.png": ""})
    received = receive(("", f"os.chdir(HERE / self.model); {use}"), source="faces")
    assert received == {"model": "fork", "source": str(Path("faces").absolute())}


def test_the_method_reads_the_clones_file_and_each_decision_gets_a_note(capsys):
    body = "os.chdir(HERE / self.model); level = sum(int(Path(f).read_text()) for f in (self.config, self.source))"
    write({"wrap.py": define_method("wrap", body, "import os\n", FIELDS), "tuned.pt": 30})
    values = {"model": "fork", "config": "configs/long.txt", "source": "tuned.pt"}
    scores = run("wrap", "wrap.py", set={f"methods.wrap.{name}": value for name, value in values.items()})
    assert get_means(scores) == {"wrap": 100}
    notes = " ".join(capsys.readouterr().err.split())
    assert "methods.wrap.model stays 'fork'" in notes
    assert "methods.wrap.config stays 'configs/long.txt'" in notes
    assert f"methods.wrap.source becomes {Path('tuned.pt').absolute()}" in notes
