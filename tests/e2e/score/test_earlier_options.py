"""A later `score` command inherits the options that it omits, and loses no video or score."""

import json
import re
import shlex
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from bench.store.records import write_record
from bench.store.store import Store
from tests.support.command_lines import bench
from tests.support.commands import call
from tests.support.video_files import picture_frames, write_video

pytestmark = pytest.mark.usefixtures("shared_image_features")


@pytest.fixture(autouse=True)
def videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for seed, name in enumerate(["wan/0.mkv", "wan/1.mkv", "other/0.mkv"]):
        Path(name).parent.mkdir(exist_ok=True)
        write_video(Path(name), picture_frames(seed=seed), fps=24)
    Path("p.txt").write_text("a fox\nan owl")
    Path("other.txt").write_text("a cat\na dog")
    Path("switches.jsonl").write_text('{"prompts": ["rain falls", "sun shines"]}\n{"prompts": ["day", "night"]}')


def score(arguments, metrics="stagnation"):
    return bench(
        *shlex.split(f"score {arguments} --profile gate --metrics {metrics} --executor serial --out out")
    ).output


def refuse(arguments, capsys, metrics="stagnation"):
    """Return the message of a refused command, and the commands that it offers."""
    before = Path("out/run.json").read_bytes()
    assert call(*f"score {arguments} --profile gate --metrics {metrics} --executor serial --out out".split()) == 2
    assert Path("out/run.json").read_bytes() == before
    message = capsys.readouterr().err
    return message, [shlex.split(command) for command in re.findall("python -m bench (.*)", message)]


def read_table():
    """Return all that identifies the listed videos, and their scores of SCuts."""
    fields = ("key", "title", "prompt", "seed", "num_frames", "width", "fps", "seams", "by_position")
    return [
        ({name: getattr(record, name) for name in fields}, record.scores.get("scuts"))
        for record in Store("out").records_without_series()
    ]


def read_rates():
    return sorted((record.method, record.fps) for record in Store("out").records_without_series())


def test_a_corrected_rate_stays_with_its_file():
    score("wan --fps 16", metrics="scuts")
    score("wan/0.mkv")
    shutil.copytree("wan", "copy")
    assert "keeping the earlier --fps 16" in score("wan other copy --frames 10 --redo all", "scuts,stagnation")
    assert read_rates() == [("copy", 24), ("copy", 24), ("other", 24), ("wan", 16), ("wan", 16)]


def test_a_corrected_rate_follows_a_move_until_the_file_or_the_option_changes():
    score("wan --fps 16")
    Path("wan").rename("moved")
    assert "scored again" not in score("moved")
    write_video(Path("moved/1.mkv"), picture_frames(seed=9), fps=24)
    score("moved")
    assert read_rates() == [("moved", 16), ("moved", 24)]
    score("moved --fps 12")
    Path("moved").rename("last")
    score("last")
    assert read_rates() == [("last", 12), ("last", 12)]


@pytest.mark.slow
@pytest.mark.parametrize("options", ["", "--rate 8"])
def test_a_rate_that_an_earlier_release_was_given_stays(options):
    score(f"wan --fps 16 {options}")
    info = json.loads(Path("out/run.json").read_text())
    del info["stated_rates"]
    Path("out/run.json").write_text(json.dumps(info))
    score("wan --rate 16 --redo all")
    assert [record.wanted.stated_fps for record in Store("out").records()] == [16, 16]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("earlier", "later"),
    [
        ("--chunk 4", "wan"),
        ("--seams 3,5", "wan"),
        ("--size 32x32 --rate 8", "wan"),
        ("--frames 6", "wan"),
        ("--frames 99", "wan"),
        ("--max-damaged 0", "wan"),
        ("--title Wan2", "wan"),
        ("--prompts p.txt", "wan"),
        ("--prompts p.txt --score-prompt other.txt", "wan --prompts p.txt"),
        ("--prompts switches.jsonl --switch-every 4", "wan --prompts switches.jsonl"),
        ("--prompts switches.jsonl --switch-every 4", "wan"),
        ("--prompts p.txt --frames 6", "wan --redo all"),
        ("--prompts p.txt", "wan/1.mkv"),
        ("--prompts p.txt", "wan/0.mkv --prompts p.txt"),
        ("--prompts 'a fox'", "wan/1.mkv --prompts 'a fox'"),
        ("--size 32x32", "wan/0.mkv"),
    ],
)
def test_a_command_with_fewer_options_videos_or_metrics_keeps_the_table(earlier, later):
    score(f"wan {earlier}", metrics="scuts")
    before = read_table()
    score(later)
    assert read_table() == before
    assert any("stagnation" in record.scores for record in Store("out").records())


@pytest.mark.slow
def test_new_and_regenerated_videos_inherit_the_format_and_the_prompts():
    score("wan --prompts p.txt --size 32x32 --frames 6")
    write_video(Path("wan/1.mkv"), picture_frames(seed=9), fps=24)
    score("wan")
    score("other")
    found = [(record.prompt.text, record.width, record.num_frames) for record in Store("out").records()]
    assert found == [("a fox", 32, 6), ("an owl", 32, 6), ("a fox", 32, 6)]


@pytest.mark.slow
@pytest.mark.parametrize(("arguments", "prompt"), [("other", ""), ("wan other", "a fox")])
def test_the_default_folder_lends_prompts_only_from_the_named_models(arguments, prompt):
    options = ["--metrics", "scuts", "--executor", "serial"]
    bench("score", "wan", "--prompts", "p.txt", *options)
    assert ("gets no prompts" in bench("score", *arguments.split(), *options).output) == (not prompt)
    assert [record.prompt.text for record in Store("results/scores").records()] == ["a fox", "an owl", prompt]


@pytest.mark.slow
@pytest.mark.parametrize(("arguments", "is_inherited"), [("other", False), ("wan other", True)])
def test_the_default_folder_lends_its_format_only_from_the_named_models(arguments, is_inherited):
    options = ["--metrics", "scuts", "--executor", "serial"]
    bench("score", "wan", "--frames", "6", *options)
    bench("score", *arguments.split(), *options)
    assert [record.num_frames == 6 for record in Store("results/scores").records()] == [True, True, is_inherited]


@pytest.mark.core
@pytest.mark.slow
def test_a_deleted_video_leaves_the_table_and_the_others_keep_their_scores():
    score("wan --prompts 'a fox'", metrics="scuts")
    Path("wan/0.mkv").unlink()
    score("wan")
    ((_, scuts),) = read_table()
    assert scuts.status == "ok"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("earlier", "later", "cause", "num_remedies"),
    [
        ("", "wan --frames 6", "contradicts --frames", 2),
        ("--frames 6", "wan --frames 8", "with 6 frames", 2),
        ("--size 32x32", "wan --size 16x16", "contradicts --size", 2),
        ("--size 32x32", "other --size 16x16", "contradicts --size", 1),
        ("", "wan --rate 8 --redo all", "has scuts for 2 videos", 2),
        ("--chunk 4", "wan --chunk 3", "has scuts for 2 videos", 2),
        ("", "wan/0.mkv --frames 6 --redo all", "leaves out", 1),
        ("--prompts p.txt", "other --method wan --prompts p.txt", "leaves out", 1),
    ],
)
def test_a_contradiction_is_refused_with_commands_that_work(earlier, later, cause, num_remedies, capsys):
    score(f"wan {earlier}", metrics="scuts")
    message, commands = refuse(later, capsys)
    assert cause in message
    assert [call(*command) for command in commands] == [0] * num_remedies
    assert [scuts.status for _, scuts in read_table()] == ["ok", "ok"]


@pytest.mark.slow
def test_a_part_of_a_row_cannot_get_other_settings_or_lack_prompts(capsys):
    score("wan --prompts p.txt", metrics="scuts")
    assert "other settings of scuts" in refuse("wan/0.mkv --set run.color_conversion=fast", capsys, "scuts")[0]
    shutil.copy("other/0.mkv", "wan/2.mkv")
    assert "Pass the earlier --prompts again" in refuse("wan", capsys)[0]


@pytest.mark.slow
def test_a_score_that_an_earlier_release_lost_to_an_undefined_frame_is_computed_again():
    Path("face.py").write_text(
        "from metrics import PerFrame, metric\n"
        "@metric(name='face', title='Face', unit='', better='higher', version='1')\n"
        "class Face(PerFrame):\n"
        "    def measure(self, frames):\n"
        "        return [float('nan')] + [0.5] * (len(frames) - 1)\n"
    )
    score("other --plugin face.py", metrics="face")
    (record,) = Store("out").records_without_series()
    lost = replace(record.scores["face"], value=None, parts={}, reason="some frames have no finite value")
    write_record(Store("out").record_path(record), record.with_scores({"face": lost}))
    score("other --plugin face.py", metrics="face")
    (record,) = Store("out").records_without_series()
    assert (record.scores["face"].value, record.scores["face"].parts) == (0.5, {"undefined_frames": 1})
