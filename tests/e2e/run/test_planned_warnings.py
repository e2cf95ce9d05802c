"""What `run` and `check` say about a model's picture, time and prompts, and how early they say it."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from bench.planning import grid
from bench.store.store import Store
from generators import first_chunk
from generators.frames import resize
from tests.support.copying_program import write_clip, write_profile

pytestmark = [
    pytest.mark.usefixtures("without_downloaded_weights", "shared_imports"),
    pytest.mark.usefixtures("workdir"),
]

TINY = "run --prompts 1 --frames 17 --out out --executor serial --metrics scuts --set first_chunk.num_inference_steps=1"
PLUGIN = """
from dataclasses import dataclass
import numpy as np
from generators.api import method

@method(name="hold", title="Hold", paper="", licence="none", continues_start=True)
@dataclass
class Hold:
    native_fps: float = 30

    def generate(self, request, start):
        last = start.frames[-1:]
        yield np.repeat({frame}, request.num_frames - len(start.frames), axis=0)
"""


def store_as_earlier_release():
    store = Store("out")
    (record,) = store.records()
    store.save(replace(record, stretched=None, start_format=None))
    return Store("out").records()[0]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "warning"),
    [
        ("--profile longlive-interactive", "LongLive 1.0 1.3B, each: cannot switch prompts"),
        ("--set metrics.mawe.flow=dis", "papers use RAFT"),
        ("--frames 4090", "at most 4089 frames"),
    ],
)
def test_the_plan_has_the_warnings_that_need_no_video(run_command, options, warning):
    plan = "run --profile modern --methods self_forcing,longlive --prompts 1 --dry-run"
    assert warning not in run_command(plan).err
    assert warning in run_command(f"{plan} {options}").err


@pytest.mark.slow
@pytest.mark.usefixtures("shared_network_imports")
def test_the_plan_and_the_table_name_a_plugins_frame_rate(run_command):
    Path("hold.py").write_text(PLUGIN.format(frame="last"))
    command = f"{TINY} --plugin hold.py --methods hold"
    for output in (run_command(f"{command} --dry-run").err, run_command(command).out):
        assert "Hold is timed at 10 fps instead of 30 fps" in output


@pytest.mark.slow
def test_a_stretched_first_chunk_is_kept_until_the_advice_is_followed(run_command, monkeypatch):
    command = f"{TINY} --methods still --set video.width=112"
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(first_chunk, "fit", resize)
        earlier_release.setattr(grid, "crops_first_chunk", lambda *_: False)
        run_command(command)
    stretched = store_as_earlier_release()

    kept = run_command(command)
    assert all("stretched the picture in 1 video of Still" in output for output in kept)
    assert list(Store("out").records()) == [stretched]

    for output in run_command(f"{command} {re.search('run with (.*) and the same', kept.err)[1]}"):
        assert "stretched" not in output
        assert "first chunk is cropped from 64 × 64 to fit 112 × 64" in output
    (replaced,) = Store("out").records()
    assert replaced.start != stretched.start


@pytest.mark.parametrize(("settings", "was_stretched"), [("", True), ("width = 48\nheight = 32", False)])
def test_only_the_squeezed_videos_of_a_program_get_the_note(run_command, settings, was_stretched):
    write_clip(Path("clip.mp4"))
    write_profile(Path("clip.mp4"), video="video = { width = 48, height = 48 }", settings=settings)
    command = f"{TINY} --profile own.toml --methods copy"
    assert "stretched" not in run_command(command).out
    store_as_earlier_release()
    assert ("stretched" in run_command(f"{command} --dry-run").err) == was_stretched


def test_the_plan_names_a_requested_crop_or_distortion(run_command):
    write_clip(Path("clip.mp4"))
    score = "score clip.mp4 --metrics scuts --dry-run --size"
    assert "cropped from 96 × 64 to fit 48 × 48" in run_command(f"{score} 48x48").err
    assert "cropped" not in run_command(f"{score} 48x32").err
    assert "stretches" in run_command("run --profile paper --methods svd --dry-run --set methods.svd.unpad=false").err


@pytest.mark.slow
@pytest.mark.parametrize(
    ("frame", "is_swapped"),
    [("last", False), ("last[..., ::-1] // 2", True), ("last * 0 + np.uint8([0, 9, 200])", False)],
)
def test_check_warns_about_bgr_frames(run_command, frame, is_swapped):
    Path("hold.py").write_text(PLUGIN.format(frame=frame))
    assert ("red and blue swapped" in run_command("check hold.py").err) == is_swapped


def test_the_plan_leaves_the_note_on_the_ground_truth_to_the_table(run_command):
    plan = run_command(f"{TINY} --methods truth --dry-run")
    assert "truth" in plan.out
    assert "loops by design" not in plan.err


@pytest.mark.parametrize("command", ["score clip.mp4", "run --methods still"])
def test_the_plan_says_that_clip_cannot_read_a_prompt(run_command, command):
    write_clip(Path("clip.mp4"))
    plan = f"{command} --prompts 'лиса бежит' --dry-run --metrics"
    assert run_command(f"{plan} clip").err.count("English translations with `--score-prompt`") == 1
    assert "English" not in run_command(f"{plan} clip --score-prompt 'a fox runs'").err
    assert "English" not in run_command(f"{plan} scuts").err
