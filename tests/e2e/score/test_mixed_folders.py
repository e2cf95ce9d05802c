"""Folders that hold more than one model's finished videos: several checkpoints, or interim saves."""

import re
from pathlib import Path

import numpy as np
import pytest

from bench import load
from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.store.ffv1 import VideoWriter
from tests.e2e.score.scoring import load_model_titles, load_records, score

pytestmark = pytest.mark.usefixtures("here")

PROMPTS = ["a red fox", "a wet otter", "a white crane"]


def write_checkpoints(folder, name):
    Path(folder).mkdir()
    for step in (0, 200):
        for n, prompt in enumerate(PROMPTS):
            with VideoWriter(Path(folder, name.format(step=step, n=n, prompt=prompt) + ".mkv"), 8.0) as video:
                video.write(np.full((2, 16, 16, 3), step + n, np.uint8))
    return folder


@pytest.mark.parametrize(
    "name",
    ["val_step_{step}_inference_steps_50_video_{n}", "{prompt}-step_{step}", "step_{step}_{prompt}_seed3"],
)
def test_following_the_advice_gives_one_model_per_checkpoint(name, capsys):
    write_checkpoints("tuned", name)
    try:
        collect(["tuned"], PROMPTS, "")
        message = capsys.readouterr().err
    except ConfigError as error:
        message = str(error)
    videos = collect(["tuned"], PROMPTS, "", names=re.search(r"--names '([^']+)'", message)[1])
    assert "warning" not in capsys.readouterr().err
    assert {(video.model_in_name, video.prompt, Path(video.path).stem) for video in videos} == {
        (f"step_{step}", prompt, name.format(step=step, n=n, prompt=prompt))
        for step in (0, 200)
        for n, prompt in enumerate(PROMPTS)
    }


def test_a_pattern_that_pools_checkpoints_is_rejected():
    with pytest.raises(ConfigError, match=r"step_0, step_200 would be averaged .* 'step_\{model\}_\{n0\}'"):
        collect([write_checkpoints("tuned", "step_{step}_{n}")], PROMPTS, "", names="step_{_}_{n0}")


def test_videos_without_prompts_are_paired_by_the_rest_of_their_names():
    score(write_checkpoints("tuned", "step_{step}_video_{n}"), "--names", "step_{model}_video_{_}")
    ids = {(record["method"], record["prompt"]["id"]) for record in load_records()}
    assert {method for method, _ in ids} == {"step_0", "step_200"}
    assert len({prompt_id for _, prompt_id in ids}) == 3


@pytest.mark.slow
def test_the_checkpoints_of_another_folder_do_not_replace_stored_ones():
    write_checkpoints("a", "step_{step}_{n}")
    write_checkpoints("b", "step_{step}_{n}")
    for folder in ("a", "b", "a", "b"):
        score(folder, "--names", "step_{model}_{_}")
    assert set(load_model_titles().values()) == {"step_0", "step_200", "b/step_0", "b/step_200"}


def make_frames(seed, count):
    """Return frames whose brightness changes at random. All seeds share the first frame."""
    levels = np.random.default_rng(seed).integers(60, 200, count)
    levels[0] = 100
    return np.broadcast_to(levels.astype(np.uint8)[:, None, None, None], (count, 16, 16, 3))


@pytest.mark.parametrize(
    ("short", "num_counted"),
    [
        (make_frames(0, 60)[:30], 1),
        (make_frames(0, 60)[30:], 1),
        (make_frames(1, 30), 2),
        (np.concatenate([make_frames(0, 60)[:20], make_frames(1, 20)]), 2),
    ],
    ids=["beginning", "end", "same first frame", "same opening"],
)
@pytest.mark.parametrize("metric", ["stillness", "brightness"])
def test_parts_of_other_videos_count_in_no_mean(short, num_counted, metric, capsys):
    noise = np.random.default_rng(0).integers(0, 3, short.shape, np.uint8)  # Each file is encoded separately.
    Path("outputs").mkdir()
    for name, frames in (("long", make_frames(0, 60).copy()), ("short", short + noise)):
        with VideoWriter(Path(f"outputs/{name}.mkv"), 8.0) as video:
            video.write(frames)
    options = ["--set", 'metrics.stillness.flow=""'] if metric == "stillness" else []
    written = score("outputs", *options, metrics=metric)
    assert written["rows"][0]["videos"] == num_counted
    assert ("interim saves" in capsys.readouterr().err) == (num_counted == 1)
    assert sorted(set(load("results/scores", methods="outputs").frames), reverse=True) == [60, len(short)][:num_counted]
    assert load("results/scores", all_runs=True).video.nunique() == 2
