"""Whatever happens to the folders of videos, a model's scores stay reachable under every name that was printed.

Whatever happens to the code and the checkpoints, every number is that of a fresh run, or a message names the file.
"""

import json
import random
import shutil
import sys
from pathlib import Path

import pytest

import bench
from bench.analysis.records.sources import gather
from bench.errors import ConfigError
from bench.gate.runs import open_versions
from bench.store.renaming import Rename, rename_models
from bench.store.run_info import list_aliases
from bench.store.store import Store
from tests.e2e.score.scoring import get_brightness, score
from tests.support.repositories import define_method, define_metric, get_means, run, write
from tests.support.stores import SCORES_FOLDER
from tests.support.tiers import core_cases
from tests.support.video_files import write_gray_videos

pytestmark = pytest.mark.usefixtures("here", "shared_imports")


def load_levels():
    """Return the scores of each model."""
    table = bench.load(SCORES_FOLDER).query("metric == 'brightness'")
    return {method: sorted(rows["value"]) for method, rows in table.groupby("method", observed=True)}


def load_aliases(run=SCORES_FOLDER):
    return list_aliases(gather([Store(run)]).info)


def forget_former_models():
    """Reduce run.json to the fields that release 0.7.0 wrote."""
    path = Path(SCORES_FOLDER, "run.json")
    content = json.loads(path.read_text())
    del content["former_models"]
    path.write_text(json.dumps(content))


@pytest.mark.core
@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "new_levels"),
    [(["--method", "baseline"], [1, 2, 9]), (["--method", "baseline"], [1, 2, 3]), ([], [1, 2, 9]), ([], [1, 2])],
    ids=["named, one changed", "named, unchanged", "one changed", "one missing"],
)
def test_a_deleted_baseline_is_kept(options, new_levels):
    score(write_gray_videos("baseline", [1, 2, 3]), *options)
    shutil.rmtree("baseline")
    score(write_gray_videos("candidate", new_levels))
    assert load_levels() == {"baseline": [1, 2, 3], "candidate": new_levels}


@pytest.mark.slow
def test_a_folder_of_the_same_name_with_some_of_the_videos_is_another_model():
    score(write_gray_videos("a/samples", [1, 2, 3]))
    shutil.rmtree("a")
    score(write_gray_videos("b/samples", [1, 2, 9]))
    assert load_levels() == {"a": [1, 2, 3], "b": [1, 2, 9]}


@pytest.mark.core
@pytest.mark.slow
def test_a_replaced_model_returns_when_its_successor_changes():
    """Otherwise a gate whose first candidate was identical would compare every later candidate with itself."""
    score(write_gray_videos("baseline", [1, 2, 3]))
    shutil.rmtree("baseline")
    score(write_gray_videos("candidate", [1, 2, 3]))
    assert load_levels() == {"candidate": [1, 2, 3]}
    assert load_aliases() == {"baseline": "candidate"}
    score(write_gray_videos("candidate", [1, 2, 9]))
    assert load_levels() == {"baseline": [1, 2, 3], "candidate": [1, 2, 9]}
    assert load_aliases() == {}


@pytest.mark.parametrize("is_from_0_7", [False, True])
def test_a_model_that_was_only_told_apart_does_not_return(is_from_0_7):
    score(write_gray_videos("a/samples", [1, 2]))
    score(write_gray_videos("b/samples", [3, 4]))
    score(write_gray_videos("a/samples", [5, 6]))
    if is_from_0_7:
        forget_former_models()
    assert load_levels() == {"a": [5, 6], "b": [3, 4]}
    assert load_aliases() == {"samples": "a"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("folder", "new_levels", "is_restored"),
    [("baseline", [1, 2, 9], True), ("out", [1, 2, 3], True), ("baseline", [1, 2, 3], False)],
    ids=["one changed", "named by the user", "renamed folder"],
)
def test_a_baseline_that_release_0_7_replaced_is_shown_again(folder, new_levels, is_restored):
    score(write_gray_videos(folder, [1, 2, 3]), "--method", "baseline")
    shutil.rmtree(folder)
    rename_models(Store(SCORES_FOLDER), [Rename("baseline", "candidate", "candidate")])
    score(write_gray_videos("candidate", new_levels), "--method", "candidate")
    forget_former_models()
    expected = {"candidate": new_levels} | ({"baseline": [1, 2, 3]} if is_restored else {})
    assert load_levels() == expected
    if is_restored:
        score(write_gray_videos("other/baseline", [7]))
        assert load_levels() == expected | {"other_baseline": [7]}


@pytest.mark.core
@pytest.mark.slow
def test_a_replaced_model_is_kept_when_other_videos_take_its_name():
    score(write_gray_videos("ours", [1, 2]))
    Path("ours").rename("first")
    score("first")
    score(write_gray_videos("ours", [3, 4]))
    Path("ours").rename("second")
    score("second")
    assert load_levels() == {"first": [1, 2], "second": [3, 4]}
    assert load_aliases() == {"ours": "second"}


class Project:
    """Folders of videos that are scored, moved, copied and deleted at random. No path or chosen name is used twice."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.unused_levels = iter(range(1, 256))
        self.unused_paths = (self.choose_path(number) for number in range(100))
        self.folders = {}  # The levels in each folder.
        self.chosen_names = {}  # The value of --method for some folders.
        self.scored = {}  # The model name and the levels of each folder's latest command.

    def choose_path(self, number):
        return self.random.choice([f"model{number}", f"run{number}/samples", f"run{number}/last/samples"])

    def create(self, levels=None):
        folder = next(self.unused_paths)
        self.folders[folder] = levels or [next(self.unused_levels) for _ in range(3)]
        if self.random.random() < 0.3:
            self.chosen_names[folder] = f"chosen{len(self.chosen_names)}"
        return write_gray_videos(folder, self.folders[folder])

    def copy(self, folder):
        return self.create(list(self.folders[folder]))

    def move(self, folder):
        moved = self.copy(folder)
        self.delete(folder)
        return moved

    def delete(self, folder):
        shutil.rmtree(folder)
        del self.folders[folder]

    def change(self, folder):
        self.folders[folder][self.random.randrange(3)] = next(self.unused_levels)
        return write_gray_videos(folder, self.folders[folder])

    def move_and_change(self, folder):
        return self.change(self.move(folder))

    def score(self, folder):
        options = ["--method", self.chosen_names[folder]] if folder in self.chosen_names else []
        content = score(folder, *options)
        name = content["videos"][0]["method"]
        levels = sorted(get_brightness(content))
        # A model keeps its name when its whole folder moves, as from run1/samples to run2/samples.
        self.scored = {path: entry for path, entry in self.scored.items() if entry != (name, levels)}
        self.scored[folder] = (name, levels)

    def step(self):
        if not self.folders or self.random.random() < 0.15:
            self.score(self.create())
            return
        action = self.random.choice([self.copy, self.move, self.move, self.move_and_change, self.change, self.delete])
        if folder := action(self.random.choice(list(self.folders))):
            self.score(folder)


@pytest.mark.slow
@pytest.mark.parametrize("seed", core_cases([0, 6, 11, 16, 23], 16, 23))
def test_no_stored_score_becomes_unreachable(seed):
    project = Project(seed)
    for _ in range(12):
        project.step()
        levels = load_levels()
        aliases = load_aliases()
        for folder, (name, expected) in project.scored.items():
            assert levels.get(aliases.get(name, name)) == expected, f"{folder} was scored as {name}"
            assert folder not in project.chosen_names or name in levels


class Lab:
    """A baseline, its fork and a metric, whose plugins, modules and checkpoints are edited at random.

    A score is the sum of the numbers in the files of its model and of the metric. No edit repeats an earlier number.
    """

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.numbers = {}
        for folder in ("base", "fork", "scoring"):
            for name in ("plugin.py", f"{folder}.ckpt", "utils.py"):
                self.edit(f"{folder}/{name}")

    def edit(self, file):
        folder, name = file.split("/")
        number = self.numbers[file] = self.numbers.get(file, 4) + self.random.randint(1, 5)
        total = f"{number} + importlib.import_module('utils').NUMBER + int((HERE / self.weights).read_text())"
        fields = f"weights: str = '{folder}.ckpt'"
        if name != "plugin.py":
            write({file: f"NUMBER = {number}" if name == "utils.py" else number})
        elif folder == "scoring":
            write({"scoring/level.py": define_metric(f"levels += {total}", fields=fields)})
        else:
            write({file: define_method(folder, f"level = {total}", fields=fields)})

    def list_files(self, method):
        return [file for file in self.numbers if file.startswith((method, "scoring"))]

    def step(self):
        """Edit some files, run a command, and return the means of the methods that it has selected."""
        for file in self.random.sample(sorted(self.numbers), self.random.choice([0, 1, 1, 2])):
            self.edit(file)
        methods = self.random.choice(["base", "fork", "base,fork"])
        options = {
            "out": self.random.choice(["a", "b"]),
            "prompts": 2,
            "redo": self.random.choice(["", "", "all"]),
        }
        means = get_means(run(methods, "base/plugin.py", "fork/plugin.py", **options))
        return {method: means[method] for method in methods.split(",")}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_every_number_is_that_of_a_fresh_run_or_the_command_is_refused(seed, monkeypatch):
    monkeypatch.setattr(sys, "path", [*sys.path])
    lab = Lab(seed)
    refusals = []
    for _ in range(10):
        try:
            means = lab.step()
        except ConfigError as refusal:
            refusals.append(str(refusal))
            continue
        assert means == {method: sum(lab.numbers[file] for file in lab.list_files(method)) for method in means}
    assert 0 < len(refusals) < 9
    assert all(" changed" in refusal or "other settings or code" in refusal for refusal in refusals)


@pytest.mark.usefixtures("here")
@pytest.mark.parametrize("name", ["My Samples", "my_samples"])
def test_an_earlier_name_or_title_selects_the_renamed_model(name):
    score(write_gray_videos("a/My Samples", [1, 2]))
    score(write_gray_videos("b/My Samples", [3, 4]))
    assert gather([Store(SCORES_FOLDER)], name).info.methods == ("a",)
    for argument in (name, f"{SCORES_FOLDER}:{name}"):
        records = open_versions(argument, "b").records
        assert [record.scores["brightness"].value for record in records] == [1, 2, 3, 4]
