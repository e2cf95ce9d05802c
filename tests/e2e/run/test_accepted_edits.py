"""`--accept-changes` keeps the shown row, and no sequence of commands, edits and moves mixes or repeats videos."""

import json
import os
import random
import shlex
import sys
from pathlib import Path

import pytest

import bench
from bench.errors import ConflictError
from bench.identity.mixtures import describe_mixed_videos
from bench.store.inspection.hidden_videos import find_hidden_videos
from bench.store.store import Store
from tests.support.commands import call
from tests.support.repositories import define_method, get_means, run, write

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_imports")]


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])


def edit(level, fields="offset: int = 0"):
    """Write a version of the plugin. The levels of a row show which versions have generated its videos."""
    write({"model.py": define_method("ours", f"level = {level} + getattr(self, 'offset', 0)", fields=fields)})


def generate(offset=None, **options):
    settings = {} if offset is None else {"methods.ours.offset": offset}
    scores = run("ours", "model.py", set=settings, **{"prompts": 2} | options)
    return sorted(scores.query("metric == 'level'")["value"])


def test_an_edit_can_be_accepted_after_a_new_video_and_in_every_shard():
    edit(100)
    generate(prompts=3)
    edit(101)
    generate(prompts=3, shard="1/3")
    for shard in ("2/3", "3/3", "1/3"):
        generate(prompts=3, shard=shard, accept_changes=True)
    assert generate(prompts=3) == [100, 100, 101]


def test_a_repeated_acceptance_does_not_reach_back_to_a_replaced_version():
    edit(100)
    generate(prompts=3)
    edit(110)
    generate(prompts=3, shard="1/3")
    edit(111)
    generate(prompts=3, shard="2/3", accept_changes=True)
    assert generate(prompts=3, accept_changes=True) == [110, 111, 111]


def test_nothing_is_accepted_once_the_row_is_replaced():
    edit(100)
    generate(offset=1)
    generate()
    edit(110)
    generate()
    assert generate(accept_changes=True) == [110, 110]
    assert generate(offset=1, accept_changes=True) == [111, 111]
    assert not json.loads(Path("out/run.json").read_text())["accepted_changes"]


def test_each_value_of_a_sweep_is_kept_only_from_the_code_of_the_shown_row():
    edit(50)
    generate(offset=3)
    edit(100)
    generate(offset=1)
    generate(offset=2)
    edit(110)
    assert [generate(offset, accept_changes=True)[0] for offset in (1, 2, 3)] == [101, 102, 113]


@pytest.mark.parametrize(
    ("before", "after", "offset", "named"),
    [
        ("offset: int = 0", "offset: int = 0", 5, r"offset = 0 \(now 5\)"),
        ("offset: int = 0", "offset: int = 5", None, r"offset = 0 \(now 5\)"),
        ("", "offset: int = 0", 5, r"offset = 0 \(now 5\)"),
        ("offset: int = 5", "", None, r"offset = 5 \(now removed\)"),
    ],
    ids=["changed", "new default", "added", "removed"],
)
def test_accepted_videos_never_get_other_settings(before, after, offset, named):
    edit(100, before)
    generate()
    edit(110, after)
    with pytest.raises(ConflictError, match=named):
        generate(offset, accept_changes=True)


@pytest.mark.parametrize("offset", [None, 0])
def test_an_added_setting_with_its_default_keeps_the_videos(offset):
    edit(100, fields="")
    generate()
    edit(110)
    assert generate(offset, accept_changes=True) == [100, 100]


def test_the_refusal_of_a_smaller_command_offers_to_accept_the_edit(capsys):
    def run_seed(seed):
        options = "--metrics level --frames 2 --set video.height=16 --set video.width=16 --executor serial"
        return f"run --plugin model.py --plugin scoring/level.py --methods ours --prompts 2 --out out {options} {seed}"

    edit(100)
    generate()
    edit(110)
    assert call(*shlex.split(run_seed("--seeds 1"))) == 2
    command = capsys.readouterr().err.partition("If the edit changes no frame: python -m bench")[2].splitlines()[0]
    assert call(*shlex.split(command)) == 0
    assert get_means(bench.load("out")) == {"ours": 105}


def test_videos_that_an_edit_hides_are_said_to_have_earlier_code():
    edit(100)
    generate()
    edit(110)
    generate(shard="1/2")
    store = Store("out")
    assert [video.difference for video in find_hidden_videos(store, store.info(), store.records())] == ["earlier code"]


BODY = (
    "import sampler; level = {source} + sampler.OFFSET + load(self.checkpoint) + read_lora(request.prompt); "
    "log = open(HERE.parent / 'calls.log', 'a'); print(request.prompt, request.seed, file=log); log.close()"
)
TOP = """
import os
def load(checkpoint):
    with open('usage.json', 'r+') as file:
        count = int(file.read())
        file.seek(0)
        file.write(str(count + 1))
    Path('latents.pt').write_bytes(os.urandom(4))
    Path('latents.pt').read_bytes()
    text = Path(checkpoint).read_text()
    if text.startswith('module.'):
        Path(checkpoint).write_text(text.removeprefix('module.'))
    return int(text.removeprefix('module.'))
def read_lora(prompt):
    Path('texts', f'{len(prompt) % 7}.pt').read_bytes()
    return int(Path(os.environ['LORA']).read_text())
"""
FIELDS = "checkpoint: str = ''; runs: str = 'runs'"


class Project:
    """A user who edits and moves a project. A video's level is the sum of what its model has read."""

    def __init__(self, rng, monkeypatch):
        self.rng = rng
        self.monkeypatch = monkeypatch
        self.values = {"source": 0, "sampler": 0, "checkpoint": 40, "lora": 0}
        self.comments = {"source": "", "sampler": ""}
        self.generated = set()  # The calls since the last change to something that the model reads.
        self.is_harmless = True  # Whether the user may accept all edits since the last successful command.
        self.has_new_comment = False
        self.history = []
        Path("0").mkdir()
        os.chdir("0")
        write({"../calls.log": ""})
        write({f"texts/{number}.pt": number for number in range(7)} | {"usage.json": 0})
        self.save_checkpoint()
        self.save()
        self.train()

    def save_checkpoint(self):
        """Save it in either format. The model converts the one with a prefix in place."""
        write({"runs/best.pt": f"{self.rng.choice(['', 'module.'])}{self.values['checkpoint']}"})

    def save(self):
        source = define_method("ours", BODY.format(source=self.values["source"]), TOP, FIELDS)
        write({"model.py": source + self.comments["source"]})
        lora = f"loras/{len(self.history)}.pt"  # Each name is new, but the content need not be.
        write({lora: self.values["lora"]})
        self.monkeypatch.setenv("LORA", lora)
        write({"sampler.py": f"OFFSET = {self.values['sampler']}{self.comments['sampler']}"})

    def change(self):
        part = self.rng.choice(list(self.values))
        self.values[part] += 1
        if part == "checkpoint":
            self.save_checkpoint()
        self.generated.clear()
        self.is_harmless = False
        self.save()

    def comment(self):
        self.comments[self.rng.choice(list(self.comments))] += " # a comment"
        self.has_new_comment = True
        self.save()

    def train(self):
        write({f"runs/{self.rng.randrange(3)}.pt": self.rng.random(), "train.py": f"STEP = {self.rng.random()}"})

    def run_by_hand(self):
        write({"usage.json": int(Path("usage.json").read_text()) + 1, "latents.pt": self.rng.random()})

    def move(self):
        target = Path.cwd().with_name(str(len(self.history)))
        Path.cwd().rename(target)
        os.chdir(target)

    def accept_and_retrain(self):
        """Accept a checkpoint that was saved in another format. Its next version is a change."""
        self.run()
        write({"runs/best.pt": f"+{self.values['checkpoint']}"})
        self.generate(accept_changes=True, prompts=2, seeds=[0, 1])
        self.run()
        self.retrain()

    def unwatch_and_retrain(self):
        """List the checkpoint in `run.unwatched` while it is retrained. Without that entry, it has changed."""
        self.run()
        self.retrain()
        self.generate(["runs"], prompts=2, seeds=[0, 1], accept_changes=self.rng.random() < 0.5)
        write({"../calls.log": ""})
        with pytest.raises(ConflictError, match=r"best\.pt changed"):
            self.generate(prompts=2, seeds=[0, 1])

    def retrain(self):
        self.values["checkpoint"] += 1
        self.save_checkpoint()
        self.generated.clear()
        self.is_harmless = False

    def run(self):
        """Run a random command, and follow its refusal as a user would. New comments are always accepted."""
        options = {"prompts": self.rng.choice([1, 2]), "seeds": self.rng.choice([[0], [1], [0, 1]])}
        options["shard"] = self.rng.choice(["", "", "1/2"]) if self.is_harmless else ""
        self.history.append(options)
        try:
            self.generate(accept_changes=self.is_harmless and self.has_new_comment, **options)
        except ConflictError:
            assert not self.is_harmless, self.history
            self.generate(prompts=2, seeds=[0, 1], redo="all")
        self.is_harmless, self.has_new_comment = True, False
        calls = Path("../calls.log").read_text().splitlines()
        assert self.generated.isdisjoint(calls), self.history
        self.generated.update(calls)
        write({"../calls.log": ""})
        levels = bench.load("out").query("metric == 'level' and status == 'ok'")
        assert set(levels["value"]) == {sum(self.values.values())}, self.history
        assert len(levels) == len(self.generated), self.history
        assert not describe_mixed_videos(Store("out").records()), self.history

    def generate(self, unwatched=(), **options):
        settings = {"methods.ours.checkpoint": str(Path("runs/best.pt").absolute()), "run.unwatched": list(unwatched)}
        run("ours", "model.py", set=settings, **options)


@pytest.mark.parametrize("seed", range(4, 8))
def test_random_commands_edits_and_moves_neither_mix_nor_repeat_videos(seed, monkeypatch):
    rng = random.Random(seed)
    project = Project(rng, monkeypatch)
    project.run()
    steps = rng.choices(["run", "change", "comment", "train", "move", "run_by_hand"], [8, 2, 2, 2, 2, 2], k=18)
    for step in ("accept_and_retrain", "unwatch_and_retrain"):
        steps.insert(rng.randrange(len(steps)), step)
    for step in [*steps, "run"]:
        project.history.append(step)
        getattr(project, step)()
