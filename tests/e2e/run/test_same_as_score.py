"""A program gets the same numbers from `run` as its file from `score`, and no conversion of its video is silent."""

import re
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import bench
from bench.planning.prepare import prepare_run
from bench.planning.run_options import RunOptions
from bench.store.ffv1 import read_verified_video
from bench.store.store import Store
from metrics.decoding import VideoReader
from tests.support.commands import call
from tests.support.copying_program import NUM_FRAMES, write_clip, write_profile

CLIP = Path("videos/copy/0.mp4")
SQUARE = "video = { width = 48, height = 48, fps = 10, num_frames = 8 }"
STATED = "width = 96\nheight = 64\nfps = 8"
CROPPED = (
    "Copy is cropped from 96 × 64 to fit 48 × 48, losing 33% of the picture, and timed at 10 fps instead of 8 fps."
)

pytestmark = pytest.mark.usefixtures("without_downloaded_weights")


@pytest.fixture(autouse=True)
def _folder_with_clip(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_clip(CLIP)


@pytest.fixture
def run(run_command):
    def run_method(options, methods="copy", profile="own.toml", metrics="exposure"):
        fixed = f"--profile {profile} --methods {methods} --metrics {metrics} --prompts 1 --out ran"
        return run_command(f"run {fixed} {options}")

    return run_method


def read_stored_frames():
    store = Store("ran")
    record = store.records()[-1]
    return np.concatenate(list(read_verified_video(store.video_path(record), record.num_frames)))


def forget_native_format():
    """Store the record as the releases up to 0.11.0 did."""
    store = Store("ran")
    (record,) = store.records()
    store.save(replace(record, native_format=None))


def decode_clip(num_frames=NUM_FRAMES, color_conversion="exact"):
    return np.concatenate(list(VideoReader(CLIP, color_conversion=color_conversion).frames(num_frames=num_frames)))


@pytest.mark.slow
@pytest.mark.parametrize(("profile", "color_conversion"), [("modern", "exact"), ("table1", "fast")])
def test_both_commands_give_the_same_frames_and_scores(profile, color_conversion):
    ran = bench.run("copy", ["a texture"], profile=write_profile(CLIP, extends=profile), out="ran")
    scored = bench.score(CLIP, ["a texture"], profile=profile, out="scored", executor="serial", cache=False)

    assert np.array_equal(read_stored_frames(), decode_clip(color_conversion=color_conversion))
    values, expected = (scores.set_index("metric")["value"].dropna().to_dict() for scores in (ran, scored))
    assert values == expected
    pixel_metrics = {"scuts", "stillness", "exposure", "collapse", "repetition", "degradation", "stagnation"}
    assert values.keys() >= {*pixel_metrics, "stable_time", "time_to_failure"}
    assert values["time_to_failure"] < 6  # The clip freezes, so this is not merely its length.


@pytest.mark.slow
def test_a_folder_keeps_the_color_conversion_of_its_programs(run):
    write_profile(CLIP, extends="table1")
    run("--frames 8")
    forget_native_format()

    assert "keeps the exact color conversion for Copy" in run("--frames 8 --seeds 1").err
    assert np.array_equal(read_stored_frames(), decode_clip(8, "exact"))
    assert "keeps the exact" in run("--frames 8 --seeds 1 --redo all").err  # The row must not mix two conversions.
    assert "keeps the" not in run("--frames 8 --seeds 0,1 --redo all").err
    assert np.array_equal(read_stored_frames(), decode_clip(8, "fast"))


@pytest.mark.slow
@pytest.mark.parametrize("settings", [STATED, "", "width = 32\nheight = 32"], ids=["stated", "unstated", "misstated"])
def test_a_conversion_is_named_once_with_options_that_avoid_it(run, settings):
    note = CROPPED
    write_profile(CLIP, video=SQUARE, settings=settings)
    assert (note in run("--dry-run").err) == (settings == STATED)
    log = run("--seeds 0,1 --quiet").err
    assert log.count(note) == 1
    assert log.index(note) < log.index("[1/2 ")
    assert note in run("--dry-run").err

    options = re.search(f"{re.escape(note)} .* pass (.*)", log)[1]
    shutil.rmtree("ran")
    assert "Copy is" not in run(options).out
    assert np.array_equal(read_stored_frames(), decode_clip(8))
    assert "Copy is" not in run(f"{options} --dry-run").err


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_the_report_repeats_the_note_also_from_a_bundle(run, capsys):
    write_profile(CLIP, video=SQUARE, settings=STATED)
    assert CROPPED in run("").out
    assert call("report", "ran", "--bundle", "ran.zip") == 0
    capsys.readouterr()
    assert call("report", "ran.zip", "--out", "page") == 0
    assert CROPPED in capsys.readouterr().out
    assert CROPPED in Path("page/index.html").read_text(encoding="utf-8")


def test_the_note_also_appears_for_the_videos_of_earlier_releases(run):
    write_profile(CLIP, video=SQUARE, settings=STATED)
    run("--quiet")
    forget_native_format()
    assert CROPPED in run("").out


@pytest.mark.slow
def test_the_plan_has_one_line_per_conversion_and_none_for_our_own_padding(run):
    log = run("--dry-run", methods="self_forcing,longlive,wan22_ti2v_5b,svd,i2vgen_xl,freenoise", profile="modern").err
    assert re.findall(r"^note: (.*)\. To keep", log, re.MULTILINE) == [
        "Self-Forcing 1.3B and LongLive 1.0 1.3B are cropped from 832 × 480 to fit 720 × 720, losing 42% of the "
        "picture, and timed at 10 fps instead of 16 fps",
        "FreeNoise is cropped from 512 × 320 to fit 720 × 720, losing 38% of the picture",
        "Wan 2.2 TI2V 5B is timed at 10 fps instead of 24 fps",
    ]
    assert "pass --set video.fps=24 (all models of a table share one format)\n" in log


def test_the_plan_says_if_the_original_format_deviates_from_the_protocol(run):
    options = "--set video.width=832 --set video.height=480"
    log = run("--dry-run", methods="self_forcing", profile="helios").err
    assert f"{options} (this deviates from the protocol)\n" in log
    assert f"{options}\n" in run("--dry-run --set video.width=480", methods="self_forcing", profile="longlive-30s").err


def test_the_plan_asks_for_the_same_prompt_file_as_the_protocol(run):
    output = run("--dry-run", methods="self_forcing", profile="longlive-30s")
    assert "pass VBench_full_info.json as --prompts" in output.err
    assert "Pass `--prompts VBench_full_info.json`" in output.out
    assert "Copy the paper's prompts" not in output.out


def test_every_preset_and_pipeline_states_its_frame_rate():
    grid = prepare_run(RunOptions(profile="modern", methods="modern,modern_programs", prompts="1")).grid
    assert [name for name in grid.methods if not grid.native_formats[name].fps] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("methods", "metrics", "is_noted"),
    [
        ("self_forcing,longlive,svd", "mawe", True),
        ("self_forcing,longlive,nova", "mawe", True),
        ("self_forcing,longlive", "mawe", False),
        ("self_forcing,longcat_video", "mawe", False),
        ("self_forcing,longlive,svd", "scuts", False),
    ],
)
def test_the_plan_says_when_lossy_videos_will_not_be_compared(run, methods, metrics, is_noted):
    log = run("--dry-run", methods=methods, profile="modern", metrics=metrics).err
    assert log.count("cannot be compared on MAWE: the videos differ in compression") == is_noted


@pytest.mark.slow
def test_the_plan_lists_the_deviations_of_the_report(run):
    write_profile(CLIP, extends="table1")
    planned = re.findall(r"^- (.*)", run("--frames 8 --dry-run", metrics="scuts").err, re.MULTILINE)
    assert {"videos of 8 frames, not 240", "videos of 96 × 64, not 720 × 720"} < set(planned)
    reported = re.findall(r"^Deviation: (.*)\.$", run("--frames 8 --details", metrics="scuts").out, re.MULTILINE)
    assert planned == reported
