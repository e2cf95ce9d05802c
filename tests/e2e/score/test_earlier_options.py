"""A later `score` command keeps a corrected frame rate, and names the other options that it lacks."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from bench.store.records import write_record
from bench.store.store import Store
from tests.support.command_lines import bench
from tests.support.video_files import picture_frames, write_video

pytestmark = pytest.mark.usefixtures("shared_image_features")


@pytest.fixture(autouse=True)
def videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for seed, name in enumerate(["wan/0.mkv", "wan/1.mkv", "other/0.mkv"]):
        Path(name).parent.mkdir(exist_ok=True)
        write_video(Path(name), picture_frames(seed=seed), fps=24)
    Path("p.txt").write_text("a fox\nan owl")


def score(arguments, metrics="stagnation"):
    return bench(*f"score {arguments} --profile gate --metrics {metrics} --executor serial --out out".split()).output


def read_rates():
    return sorted((record.method, record.fps) for record in Store("out").records_without_series())


def test_a_corrected_rate_stays_with_its_file():
    score("wan --fps 16", metrics="scuts")
    score("wan/0.mkv")
    shutil.copytree("wan", "copy")
    assert "keeping the earlier --fps 16" in score("wan other copy --frames 10")
    assert read_rates() == [("copy", 24), ("copy", 24), ("other", 24), ("wan", 16), ("wan", 16)]


def test_a_corrected_rate_follows_a_move_until_the_file_or_the_option_changes():
    score("wan --fps 16")
    Path("wan").rename("moved")
    assert "scored again" not in score("moved")
    write_video(Path("moved/1.mkv"), picture_frames(seed=9), fps=24)
    assert "1 video of moved again without the earlier --fps 16" in score("moved")
    assert read_rates() == [("moved", 16), ("moved", 24)]
    assert "without the earlier" not in score("moved")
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
    score("wan")
    assert read_rates() == [("wan", 16), ("wan", 16)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("earlier", "later", "cause", "loses_scores"),
    [
        ("--chunk 4", "", "without the earlier --chunk", True),
        ("--size 32x32", "--size 16x16", "with --size 16x16", True),
        ("", "--frames 6", "with --frames 6", True),
        ("--max-damaged 0", "", "--max-damaged", True),
        ("", "--redo all", "with --redo all", True),
        ("--prompts p.txt", "--prompts other.txt", "with other prompts", False),
        ("--prompts p.txt --score-prompt other.txt", "--prompts p.txt", "--score-prompt", False),
        ("--prompts bars.txt --switch-every 4", "--prompts bars.txt --switch-every 6", "--switch-every", False),
        ("--title Wan2", "", "instead of 'Wan2' (--title)", False),
    ],
)
def test_one_line_says_what_is_replaced(earlier, later, cause, loses_scores):
    Path("other.txt").write_text("a cat\na dog")
    Path("bars.txt").write_text("rain falls | the sun shines\nday breaks | night falls")
    score(f"wan {earlier}", metrics="scuts")
    (note,) = (line for line in score(f"wan {later}").splitlines() if "2 videos of wan again" in line)
    assert cause in note
    assert ("scuts leave the table" in note) == loses_scores
    assert {"scuts" not in record.scores for record in Store("out").records()} == {loses_scores}
    assert "of wan again" not in score(f"wan {later}")


@pytest.mark.slow
def test_a_command_that_replaces_nothing_gets_no_note():
    shutil.copy("wan/0.mkv", "wan/1.mkv")
    score("wan --prompts p.txt --chunk 4", metrics="scuts")
    Path("wan").rename("moved")
    assert "If that is not intended" not in score("moved --prompts p.txt --chunk 4") + score("other")


@pytest.mark.slow
@pytest.mark.parametrize("option", ["--rate 8", "--size 32x32", "--frames 6", "--frames 99", "--prompts p.txt"])
def test_a_lapsed_option_is_named_once(option):
    score(f"wan {option}")
    assert "without the earlier" not in score(f"wan {option}") + score("other")
    (note,) = (line for line in score("wan other").splitlines() if "without the earlier" in line)
    assert "2 videos of wan" in note
    assert option.split()[0] in note
    assert "without the earlier" not in score("wan other")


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
