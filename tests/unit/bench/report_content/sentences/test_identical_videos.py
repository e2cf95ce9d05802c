"""Tests of the note on models whose videos are identical."""

import re
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from bench.analysis.records.sources import gather
from bench.report_content.sentences.identical_videos import describe_identical_models
from bench.store.bundles import open_records
from bench.store.store import Store
from tests.support.quick_runs import RUN, QuickRuns
from tests.support.video_files import picture_frames, write_video

SWEEP = """
extends = "mini"
name = "sweep"
[methods.short]
class = "still"
chunk = 1
[methods.long]
class = "still"
chunk = 2
"""

SAME = "have identical videos under all shared prompts"


@pytest.fixture
def run(workdir, monkeypatch, capsys):
    Path("sweep.toml").write_text(SWEEP)
    return QuickRuns(monkeypatch, capsys)


def find_notes(text):
    return [line for line in text.splitlines() if SAME in line]


@pytest.mark.slow
def test_sweep_without_an_effect_is_named_in_every_output(run):
    (note,) = find_notes(run(f"{RUN} --profile sweep.toml --methods pan,short,long --prompts 1 --seeds 0,1 --out out"))
    assert re.fullmatch(f"short.* and long.* {SAME}, probably because changing `chunk` has no effect.", note)
    assert find_notes(run("report out --bundle out.zip")) == [note]
    assert SAME in Path("out/report/index.html").read_text(encoding="utf-8")
    assert describe_identical_models(gather([open_records("out.zip")])) == [note]
    assert "changing `chunk`" in find_notes(run("compare out:short out:long"))[0]
    assert not find_notes(run("compare out:short out:pan"))


def test_videos_that_are_only_the_first_chunk_get_no_note(run):
    assert not find_notes(run(f"{RUN} --methods still,pan --prompts 1 --frames 16 --out out"))
    assert len({record.video_sha256 for record in gather([Store("out")]).records}) == 1


@pytest.mark.slow
def test_comparison_tells_a_rerun_from_one_model(run):
    for folder in ("old", "new"):
        run(f"{RUN} --methods still --prompts 1 --out {folder}")
    assert f"old and new {SAME}, probably because nothing that affects the frames changed" in run("compare old new")
    assert "because they are the same stored model" in run("compare old ./old")


def test_copied_external_videos_are_named(run):
    Path("ours").mkdir()
    write_video(Path("ours/cat.mkv"), picture_frames())
    shutil.copytree("ours", "copy")
    assert f"{SAME}, probably because the files are copies" in run("score ours copy --metrics scuts --out out")


@pytest.mark.parametrize(
    ("models", "groups"),
    [
        ({"a": "12", "b": "12", "c": "12", "d": "13"}, ["a, b and c"]),
        ({"a": "12", "b": "34", "c": "12", "d": "34"}, ["a and c", "b and d"]),
        ({"a": "12", "b": "21"}, []),
        ({"a": "1-", "b": "-1"}, []),
        ({"a": "12x", "b": "123"}, ["a and b"]),
        ({"a": "xx", "b": "xx"}, []),
        ({"a": "1?", "b": "1?"}, []),
        ({"a": "12", "b": "1-", "c": "13"}, ["a and b", "b and c"]),
    ],
)
def test_models_are_grouped_by_their_shared_finished_videos(run, models, groups):
    """A character is the video of one seed: its hash, "?" without one, "x" if it failed, or "-" if there is none."""
    run(f"{RUN} --methods still --prompts 1 --out out")
    sources = gather([Store("out")])
    (template,) = sources.records
    records = []
    for name, videos in models.items():
        for seed, video in enumerate(videos):
            record = replace(template, key=f"{name}{seed}", method=name, title=name, seed=seed)
            if video != "-":
                records.append(
                    replace(record, video_sha256=video.strip("?"), status="failed" if video == "x" else "ok")
                )
    places = {record.key: (Store("out"), record) for record in records}
    notes = describe_identical_models(replace(sources, records=tuple(records), places=places))
    assert [note.partition(f" {SAME}")[0] for note in notes] == groups
