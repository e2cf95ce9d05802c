"""A user who asks for Table 1 and cannot get it is given a command that works."""

import re
import shlex
from dataclasses import replace

import numpy as np
import pytest

from bench.analysis.records.sources import gather
from bench.report_content.sections.missing_table_1 import explain_missing_table_1
from bench.store.store import open_store
from tests.support.table_1 import build_from_videos, make_scored_videos

PAPER_COLUMNS = "mawe,scuts,clip"
TOY_CLIP = "metrics.clip.weights=mini:clip_score"


def make_sources(**changes):
    return build_from_videos(make_scored_videos("a", (20.0, 8.0, 0.0, 30.0), range(2), **changes)).results.sources


def test_there_is_no_note_if_nobody_asks_or_if_the_table_exists():
    assert not explain_missing_table_1(make_sources(), PAPER_COLUMNS)
    for selection in ("", "mawe,scuts", "time_to_failure,clip"):
        assert not explain_missing_table_1(make_sources(source="a.mp4"), selection)


def test_a_reference_is_named_as_the_reason():
    sources = make_sources()
    sources = replace(sources, info=replace(sources.info, reference="a"))
    assert "without `--reference`" in explain_missing_table_1(sources, "MAWE=Error, SCuts, CLIP")


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
@pytest.mark.parametrize(
    ("options", "selection", "code"),
    [
        (["--metrics", "mawe,scuts,clip"], PAPER_COLUMNS, 0),
        (["--metrics", "mawe,scuts"], PAPER_COLUMNS, 2),
        (["--metrics", "mawe,scuts", "--profile", "table1"], "", 0),
    ],
    ids=["default profile", "default profile without CLIP", "table1 without CLIP"],
)
def test_the_printed_command_gives_table_1_and_keeps_the_scores(workdir, run_command, options, selection, code):
    scene = np.kron(np.random.default_rng(0).integers(0, 255, (8, 8, 3), np.uint8), np.ones((8, 8, 1), np.uint8))
    np.save("video.npy", np.stack([np.roll(scene, step, axis=1) for step in range(20)]))
    settings = ["--flow", "dis", "--set", "metrics.mawe.size=0", "--set", TOY_CLIP, "--executor", "serial"]
    run_command("score", "video.npy", "--prompts", "a wall", "--fps", "10", *settings, *options, "--out", "my scores")
    (before,) = gather([open_store("my scores")]).records
    report = ["report", "my scores", "--out", "paper", "--metrics", selection]
    result = run_command(*report, code=code)
    assert not (workdir / "paper" / "table1.tex").exists()
    (command,) = re.findall(r"there is no Table 1, because .* run `python -m bench (.*?)`", result.err)
    assert "curve-scuts" not in result.out

    run_command(*shlex.split(command))
    assert "no Table 1" not in run_command(*report).err
    table = (workdir / "paper" / "table1.tex").read_text(encoding="utf-8")
    assert "optical flow from DIS" in table
    assert "computed at the videos' own resolution" in table
    (after,) = gather([open_store("my scores")]).records
    assert replace(after.scores["mawe"], profile="") == replace(before.scores["mawe"], profile="")
