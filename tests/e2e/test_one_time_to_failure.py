"""Every interface gives the same time to failure and the same cause, for every cause and with unequal lengths."""

import json

import cv2
import numpy as np
import pandas as pd
import pytest
from click.testing import CliRunner

import bench
import metrics
from bench.cli import cli
from bench.store.ffv1 import VideoWriter
from metrics.api import AssumedFps
from metrics.failures.rules import FAILURE_KINDS
from tests.support import useless_videos as videos

pytestmark = [
    pytest.mark.filterwarnings("ignore:.*broken from the start"),
    pytest.mark.usefixtures("shared_image_features"),
]

NAME = "time_to_failure"
FPS = videos.FPS
ONSET = 6 * FPS
SHORT = videos.NUM_FRAMES - FPS
"""The length of the clean model's videos. It is close enough to the other model's for a common duration."""


def freeze_later(frames):
    return np.concatenate([frames[:ONSET], videos.freeze(frames[ONSET:])])


def burn_out(frames):
    ruined = [cv2.GaussianBlur(frame, (0, 0), 6) for frame in frames[ONSET:]]
    return np.concatenate([frames[:ONSET], np.clip(4.0 * np.stack(ruined) - 200, 0, 255).astype(np.uint8)])


def cut_until_the_end(frames):
    """Change the scene three times, the last time after the common duration."""
    edited = frames.copy()
    for seed, start in enumerate((ONSET, 2 * ONSET, SHORT + 3), start=20):
        edited[start:] = videos.draw_honest_video(seed)[start:]
    return edited


def flash(frames):
    edited = frames.copy()
    flashes = np.arange(ONSET, len(frames), 3 * FPS)
    edited[flashes] = np.clip(frames[flashes] + 60.0, 0, 255)
    return edited


FAULTS = {
    "broken": np.zeros_like,
    "moving_still": videos.pan_still,
    "freeze": freeze_later,
    "loop": videos.loop_with_cross_fade,
    "reversal": videos.play_back_and_forth,
    "reset": videos.reset_every_8_seconds,
    "degradation": burn_out,
    "cuts": cut_until_the_end,
    "flashes": flash,
}


@pytest.fixture(scope="module")
def clips():
    """The frames by model and name. Each video of the failing model is named after its cause."""
    honest = {cause: videos.draw_honest_video(seed) for seed, cause in enumerate(FAULTS)}
    return {
        "clean": {cause: frames[:SHORT] for cause, frames in honest.items()},
        "failing": {cause: FAULTS[cause](frames) for cause, frames in honest.items()},
    }


@pytest.fixture(scope="module")
def folder(clips, tmp_path_factory):
    """The videos, their results in `out`, and the file that `score --json` wrote."""
    folder = tmp_path_factory.mktemp("interfaces")
    for model, by_name in clips.items():
        (folder / model).mkdir()
        for name, frames in by_name.items():
            with VideoWriter(folder / model / f"{name}.mkv", FPS) as writer:
                writer.write(frames)
    models = [str(folder / model) for model in clips]
    options = ["--metrics", NAME, "--executor", "serial", "--no-cache", "--set", "metrics.stillness.flow="]
    outputs = ["--out", str(folder / "out"), "--json", str(folder / "scores.json")]
    result = CliRunner().invoke(cli, ["score", *models, *options, *outputs])
    assert result.exit_code == 0, result.output
    return folder


@pytest.fixture(scope="module")
def in_memory(clips):
    return {name: metrics.score_frames(frames, FPS, metrics=NAME) for name, frames in clips["failing"].items()}


@pytest.mark.slow
def test_every_interface_gives_a_video_the_same_time_and_cause(folder, in_memory):
    expected = {name: (scores[NAME].value, scores[NAME].parts["cause"]) for name, scores in in_memory.items()}
    assert [cause for _, cause in expected.values()] == list(FAILURE_KINDS)

    written = json.loads((folder / "scores.json").read_text())["videos"]
    by_name = {video["prompt"]["id"]: video["scores"][NAME] for video in written if video["method"] == "failing"}
    assert {name: (score["value"], score["parts"]["cause"]) for name, score in by_name.items()} == expected

    loaded = bench.load(folder / "out").query("method == 'failing' and metric == @NAME")
    assert {row.prompt_id: (row.value, row.cause) for row in loaded.itertuples()} == expected
    from_file = metrics.score(folder / "failing" / "reset.mkv", profile="gate")[NAME]
    assert (from_file.value, from_file.parts["cause"]) == expected["reset"]


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures", "without_previews")
def test_every_interface_gives_a_model_the_same_mean(folder, in_memory):
    times = [scores[NAME].value for scores in in_memory.values()]
    assert max(times) > SHORT / FPS
    expected = np.minimum(times, SHORT / FPS).mean()

    out = folder / "out"
    rows = json.loads((folder / "scores.json").read_text())["rows"]
    table = pd.read_csv(bench.report(out, metrics=NAME).parent / "table1.csv")
    comparison = bench.compare(f"{out}:clean", f"{out}:failing", metrics=NAME)
    means = {
        "score": next(row["mean"][NAME] for row in rows if row["method"] == "failing"),
        "load": bench.load(out).summarize().query("method == 'failing' and metric == @NAME")["mean"].item(),
        "report": table.set_index("method").loc["failing", f"{NAME}_mean"],
        "compare": next(row.new for row in comparison.rows if row.metric == NAME),
    }
    assert means == dict.fromkeys(means, pytest.approx(expected))


@pytest.mark.slow
def test_a_monitor_logs_the_same_mean_and_every_cause(clips, in_memory, tmp_path):
    monitor = bench.Monitor(tmp_path, profile="gate", fps=FPS)
    logged = monitor.log(1, [*clips["failing"].values(), videos.draw_honest_video(0)], prompt=[*FAULTS, "clean"])
    times = [*(scores[NAME].value for scores in in_memory.values()), videos.NUM_FRAMES / FPS]
    assert logged[NAME] == pytest.approx(np.mean(times))
    assert logged["failed"] == 0.9
    assert [logged[f"failed_{cause}"] for cause in FAULTS] == [0.1] * len(FAULTS)


@pytest.mark.slow
def test_scores_in_memory_say_why_the_video_fails(in_memory):
    assert repr(in_memory["freeze"]).endswith("The video fails at 6.1 s: it freezes.")
    assert in_memory["freeze"].to_dataframe().set_index("metric").loc[NAME, "unit"] == "s"


def test_the_time_to_failure_needs_a_frame_rate_and_is_not_added_to_other_selections(clips):
    frames = clips["clean"]["loop"][: 3 * FPS]
    assert metrics.score_frames(frames, AssumedFps(FPS), metrics=NAME)[NAME].reason == "the frame rate is unknown"
    assert list(metrics.score_frames(frames, FPS, metrics="degradation,scuts")) == ["degradation", "scuts"]


def test_list_names_the_metric_first_and_explains_it():
    lines = CliRunner().invoke(cli, ["list", "metrics"]).output.splitlines()
    assert lines[3].startswith(NAME)
    assert "reset" in CliRunner().invoke(cli, ["list", "metrics", NAME]).output
