"""The plan, the report and `compare` say when a video consists of independent clips."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from baselines.adapters.independent_calls import makes_independent_calls
from bench.analysis.records.sources import gather
from bench.config.catalog import find_plugins
from bench.config.presets import load_presets
from bench.config.profile import load_profile
from bench.config.settings import construct
from bench.planning.grid import plan
from bench.planning.requests import find_unsupported_sizes
from bench.report_content.sentences.joined_clips import describe_joined_clips
from bench.reporting.predicted_warnings import predict_joined_clips
from bench.store.store import Store
from generators.supervision.video_context import ProgramCall
from tests.support.copying_program import NUM_FRAMES, write_clip, write_profile
from tests.support.stores import PROMPTS, info, record, run

pytestmark = pytest.mark.usefixtures("workdir")

PROGRAM = {"class": "command", "argv": ["generate"]}
PIPELINE = {"class": "diffusers_video", "pipeline": "WanPipeline", "weights": "here"}
PRESET_GROUP = next(iter(load_presets().values())).section["group"]

SUBCLASS = """
from dataclasses import dataclass

import numpy as np

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from baselines.adapters.program.command import Command
from generators.api import method

@method(name="mine", title="Mine", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass(kw_only=True)
class Mine({parent}):
    num_frames: int = 21
    {body}
"""
OWN_GENERATE = """def generate(self, request, start):
        yield from np.split(np.full((request.num_frames, request.height, request.width, 3), 99, np.uint8), 3)"""
SUBCLASS_SETTINGS = {"Command": {"argv": ["generate"]}, "DiffusersVideo": {"pipeline": "WanPipeline"}}


def plan_63_frames(section, plugins=()):
    overrides = {f"methods.mine.{name}": value for name, value in section.items()}
    profile = load_profile("mini", {**overrides, "video.num_frames": 63}).with_metrics([])
    catalog = find_plugins(plugins)
    grid = plan(catalog, profile, methods="mine", prompts="1")
    catalog = catalog.with_sections(profile.methods)
    return replace(grid, unsupported_sizes=find_unsupported_sizes(grid, catalog)), catalog


def store_video(grid, group="sections", **fields):
    run_info = info("run", ["mine"], prompts=PROMPTS[:1])
    method_infos = {"mine": replace(run_info.method_infos["mine"], group=group)}
    store = run(Path("out"), replace(run_info, settings={"methods": grid.methods}, method_infos=method_infos), {})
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
    method = construct(catalog.methods["mine"].cls, grid.methods["mine"], "mine")
    for stored in (makes_independent_calls(method), None):  # Earlier releases stored None.
        sources = store_video(grid, num_frames=63, seams=seams, has_independent_calls=stored)
        assert read_clip_counts(describe_joined_clips(sources)) == expected


@pytest.mark.parametrize(("num_frames", "expected"), [(63, [3]), (22, [2]), (21, [])])
def test_the_chunks_of_a_served_program_are_not_clips(num_frames, expected):
    grid, _ = plan_63_frames(PROGRAM | {"num_frames": 21, "serve": True})
    calls = (ProgramCall(0, ("generate",), request={"new_frames": 21}),) * 3
    seams = tuple(range(7, num_frames, 7))
    sources = store_video(grid, num_frames=num_frames, seams=seams, calls=calls, has_unscored_frames=num_frames < 63)
    assert read_clip_counts(describe_joined_clips(sources)) == expected


@pytest.mark.parametrize(
    ("parent", "body", "expected"),
    [
        ("DiffusersVideo", "prompt_suffix: str = ', 4k'", [3]),
        ("DiffusersVideo", OWN_GENERATE, []),
        ("DiffusersVideo", "def _build_arguments(self, *arguments): ...", []),
        ("Command", "timeout: float = 60.0", [3]),
        ("Command", OWN_GENERATE, []),
    ],
)
def test_the_plan_announces_clips_only_for_a_subclass_that_keeps_the_adapters_code(parent, body, expected):
    Path("mine.py").write_text(SUBCLASS.format(parent=parent, body=body), encoding="utf-8")
    grid, catalog = plan_63_frames(SUBCLASS_SETTINGS[parent], ["mine.py"])
    assert read_clip_counts(predict_joined_clips(grid, catalog)) == expected


@pytest.mark.parametrize(
    ("group", "fingerprints", "expected"),
    [
        ("sections", {"sample.py": "1a"}, [3]),
        (PRESET_GROUP, {"lora.safetensors": "1a"}, [3]),
        (PRESET_GROUP, {"rolling.py": "1a"}, []),
        (PRESET_GROUP, None, []),
        ("table", {}, []),
    ],
)
def test_a_record_of_an_earlier_release_gets_a_note_only_if_it_rules_out_a_subclass(group, fingerprints, expected):
    grid, _ = plan_63_frames(PIPELINE | {"num_frames": 21})
    sources = store_video(grid, group, num_frames=63, seams=(21, 42), fingerprints=fingerprints)
    assert read_clip_counts(describe_joined_clips(sources)) == expected


@pytest.mark.slow
def test_a_subclass_with_its_own_generate_gets_no_note(run_command):
    Path("mine.py").write_text(SUBCLASS.format(parent="DiffusersVideo", body=OWN_GENERATE), encoding="utf-8")
    command = "run --plugin mine.py --methods mine --prompts 1 --frames 63 --metrics scuts --executor serial --out out"
    assert not read_clip_counts([run_command(f"{command} --set methods.mine.pipeline=WanPipeline").text])
    (stored,) = Store("out").records()
    assert (stored.seams, stored.has_independent_calls) == ((21, 42), False)


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_a_program_of_fixed_length_gets_advice_and_then_a_note_in_every_output(run_command):
    write_clip(Path("clip.mp4"))
    profile = write_profile(Path("clip.mp4"), extends="mini")
    command = f"run --profile {profile} --methods copy --prompts 1 --frames 100 --metrics scuts --executor serial"
    error = run_command(f"{command} --out failed", code=1).text
    assert "requested: pass {num_frames} on to the program, or request a shorter video with --frames" in error

    output = run_command(f"{command} --out out --set methods.copy.num_frames={NUM_FRAMES}")
    assert [stored.has_independent_calls for stored in Store("out").records()] == [True]
    assert read_clip_counts([output.err]) == read_clip_counts([output.out]) == [2]
    assert read_clip_counts([run_command("compare out out").out]) == [2]
    run_command("report out")
    for name in ("index.html", "scores.tex", "paper-table.tex"):
        assert 2 in read_clip_counts([Path("out/report", name).read_text(encoding="utf-8")]), name
    assert not read_clip_counts([run_command("report out --frames 20").text])
