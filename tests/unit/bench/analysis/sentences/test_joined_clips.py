"""The plan, the report and `compare` say when a video consists of independent clips."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from bench.analysis.records.sources import gather
from bench.analysis.sentences.joined_clips import describe_joined_clips, predict_joined_clips
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import plan
from bench.planning.requests import find_unsupported_sizes
from generators.supervision.video_context import ProgramCall
from tests.support.copying_program import NUM_FRAMES, write_clip, write_profile
from tests.support.stores import PROMPTS, info, record, run

pytestmark = pytest.mark.usefixtures("workdir")

PROGRAM = {"class": "command", "argv": ["generate"]}
PIPELINE = {"class": "diffusers_video", "pipeline": "WanPipeline", "weights": "here"}


def plan_63_frames(section):
    overrides = {f"methods.mine.{name}": value for name, value in section.items()}
    profile = load_profile("mini", {**overrides, "video.num_frames": 63}).with_metrics([])
    catalog = find_plugins()
    grid = plan(catalog, profile, methods="mine", prompts="1")
    catalog = catalog.with_sections(profile.methods)
    return replace(grid, unsupported_sizes=find_unsupported_sizes(grid, catalog)), catalog


def store_video(grid, **fields):
    run_info = info("run", ["mine"], prompts=PROMPTS[:1])
    store = run(Path("out"), replace(run_info, settings={"methods": grid.methods}), {})
    store.save(replace(record("mine", PROMPTS[0], 1.0), **fields))
    return gather([store])


def read_clip_counts(sentences):
    return [int(count) for count in re.findall(r"joins (\d+) independent clips", " ".join(sentences))]


@pytest.mark.parametrize(
    ("section", "seams", "expected"),
    [
        (PROGRAM | {"num_frames": 21}, (21, 42), [3]),
        (PROGRAM | {"num_frames": 21, "drop": 1}, (20, 40, 60), [4]),
        (PROGRAM | {"num_frames": 30, "unit": "latents"}, (33,), [2]),
        (PIPELINE | {"num_frames": 17}, (17, 34, 51), [4]),
        (PROGRAM, (), []),
        (PROGRAM | {"num_frames": 21, "max_frames": 20}, (), []),
        (PIPELINE, (), []),
        (PROGRAM | {"num_frames": 63}, (), []),
        (PROGRAM | {"num_frames": 21, "takes": "image"}, (16, 36, 56), []),
        (PIPELINE | {"num_frames": 17, "pipeline": "WanImageToVideoPipeline"}, (16, 32, 48), []),
        ({"class": "naive"}, (16, 32, 48), []),
    ],
)
def test_only_several_calls_without_conditioning_get_a_note(section, seams, expected):
    grid, catalog = plan_63_frames(section)
    assert read_clip_counts(predict_joined_clips(grid, catalog)) == expected
    assert read_clip_counts(describe_joined_clips(store_video(grid, num_frames=63, seams=seams))) == expected


@pytest.mark.parametrize(("num_frames", "expected"), [(63, [3]), (22, [2]), (21, [])])
def test_the_chunks_of_a_served_program_are_not_clips(num_frames, expected):
    grid, _ = plan_63_frames(PROGRAM | {"num_frames": 21, "serve": True})
    calls = (ProgramCall(0, ("generate",), request={"new_frames": 21}),) * 3
    seams = tuple(range(7, num_frames, 7))
    sources = store_video(grid, num_frames=num_frames, seams=seams, calls=calls, has_unscored_frames=num_frames < 63)
    assert read_clip_counts(describe_joined_clips(sources)) == expected


@pytest.mark.parametrize(("num_calls", "expected"), [(1, []), (3, [3])])
def test_the_chunks_into_which_a_subclass_splits_a_call_are_not_clips(num_calls, expected):
    grid, _ = plan_63_frames(PROGRAM)
    calls = (ProgramCall(0, ("generate",)),) * num_calls
    sources = store_video(grid, num_frames=63, seams=tuple(range(1, 63)), calls=calls)
    assert read_clip_counts(describe_joined_clips(sources)) == expected


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_a_program_of_fixed_length_gets_advice_and_then_a_note_in_every_output(run_command):
    write_clip(Path("clip.mp4"))
    profile = write_profile(Path("clip.mp4"), extends="mini")
    command = f"run --profile {profile} --methods copy --prompts 1 --frames 100 --metrics scuts --executor serial"
    error = run_command(f"{command} --out failed", code=1).text
    assert "requested: pass {num_frames} on to the program, or request a shorter video with --frames" in error

    output = run_command(f"{command} --out out --set methods.copy.num_frames={NUM_FRAMES}")
    assert read_clip_counts([output.err]) == read_clip_counts([output.out]) == [2]
    assert read_clip_counts([run_command("compare out out").out]) == [2]
    run_command("report out")
    for name in ("index.html", "table1.md", "scores.tex", "paper-table.tex"):
        assert 2 in read_clip_counts([Path("out/report", name).read_text(encoding="utf-8")]), name
    assert not read_clip_counts([run_command("report out --frames 20").text])
