"""The values of `--import` name the files that the user means, whatever the names and links of the folders."""

from pathlib import Path

import pytest

from bench.inputs.result_files.arguments import expand_imports, parse_import_argument

pytestmark = pytest.mark.usefixtures("workdir")

FILE = "a_eval_results.json"


def create(folder):
    Path(folder).mkdir(parents=True, exist_ok=True)
    Path(folder, FILE).touch()
    return Path(folder, FILE)


@pytest.mark.parametrize(
    ("argument", "model"),
    [
        ("eval/sink=3", ""),
        ("ours=eval/sink=3", "ours"),
        ("sink=3=eval/sink=3", "sink=3"),
        ("w/o sink, lr=1=eval/sink=*", "w/o sink, lr=1"),
    ],
)
def test_a_name_and_a_path_may_contain_an_equals_sign(argument, model):
    file = create("eval/sink=3")
    assert expand_imports([argument]) == [(model, file)]


def test_a_missing_path_is_the_one_that_was_typed():
    assert parse_import_argument("sink=3=eval/sink=3") == ("sink=3", Path("eval/sink=3"))


@pytest.mark.parametrize("argument", ["~/eval", "self-forcing=~/eval", "a=1=~/ev*"])
def test_a_path_may_start_in_the_home_folder(monkeypatch, argument):
    file = create(Path("home/eval").absolute())
    for variable in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(variable, str(Path("home").absolute()))
    assert [path for _, path in expand_imports([argument])] == [file]


@pytest.mark.parametrize("argument", ["eval/ours", "eval/ours/**/*.json"])
def test_links_are_followed_unless_they_lead_upward_or_in_a_circle(argument):
    create("eval/base")
    own, linked = create("eval/ours"), create("storage/first")
    Path("storage/second").mkdir()
    links = {
        "eval/ours/latest": ".",
        "eval/ours/best": ".",
        "eval/ours/all": "..",
        "eval/ours/more": "../../storage/first",
        "storage/first/next": "../second",
        "storage/second/next": "../first",
    }
    for link, target in links.items():
        Path(link).symlink_to(target)
    assert [path.resolve() for _, path in expand_imports([argument])] == [own.resolve(), linked.resolve()]
