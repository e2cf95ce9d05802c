"""Degradation and stagnation on videos from real models: regression cases, and invariance to the video's format."""

from functools import cache

import cv2
import numpy as np
import pytest

import metrics
from bench.studies.stability.labels import SHIPPED_LABELS, read_labels
from bench.validation.invariances import write_h264
from metrics.api import PromptSchedule
from metrics.decoding import probe
from metrics.scoring import VideoScorer
from metrics.stability.degradation import Degradation
from metrics.stability.features.sampling import FrameSampler
from metrics.stability.kinds import parse_kinds
from metrics.stability.severity import BORDERLINE_MARGIN, CLEAR
from metrics.stability.stagnation import Stagnation
from metrics.stability.variants import PIXELS, view_variant
from tests.conftest import shared_data
from tests.support.synthetic_scenes import score_frames

pytestmark = pytest.mark.slow


LABELS = {label.path: label for label in read_labels(SHIPPED_LABELS)}

KIND_BY_VIDEO = {
    "fifo/fifo-diffusion/lion": None,
    "fifo/freenoise/scuba": None,
    "fifo/lavie-seine/astronaut": "darkening",
    "pavdm/pa-vdm-no-chunk/row1": "loss_of_structure",
    "resampling/causvid/sheep": "oversaturation",
    "resampling/longlive/rockman": None,
    "resampling/magi-1/sheep": None,
    "resampling/nova/balloon": "blur",
    "resampling/pyramid-flow/milk": "color_cast",
    "resampling/pyramid-flow/rockman": "blur",
    "resampling/self-forcing/rockman": "darkening",
    "streamingt2v/streaming-svd/svd13": None,
}
"""A kind that must be reported, or None for a video that holds up. The coefficients were fitted on these videos too."""


@pytest.mark.parametrize(("name", "kind"), KIND_BY_VIDEO.items())
def test_scores_agree_with_the_labels(name, kind):
    label = LABELS[f"videos/{name}.mp4"]
    scores = metrics.score(shared_data("real", label.path), metrics=["degradation", "stable_time", "stagnation"])
    degradation, stable_time = scores["degradation"], scores["stable_time"]
    assert stable_time.parts["capped"] == (kind is None) == (label.severity == 0)
    if kind is None:
        assert degradation.value < 1
    else:
        assert kind in parse_kinds(degradation.parts["kinds"])
        assert stable_time.value == pytest.approx(label.onset_seconds, abs=0.2 * stable_time.parts["length_seconds"])
    assert (scores["stagnation"].parts["onset_seconds"] is not None) == (label.static == 1)


@cache
def read_samples(name):
    """Return the frames of a video at two frames per second."""
    path = shared_data("real", "videos", f"{name}.mp4")
    sampler = FrameSampler(probe(path).fps, 224)
    return np.array([image for chunk in metrics.read_frames(path) for image in sampler.push(chunk)])


@pytest.mark.parametrize("name", ["resampling/self-forcing/rockman", "resampling/longlive/balloon"])
def test_no_prefix_changes_a_verdict(name):
    frames = read_samples(name)
    whole = score_frames(Degradation(), frames, 2.0).series
    for count in range(11, len(frames), 3):
        prefix = score_frames(Degradation(), frames[:count], 2.0).series
        assert prefix["severity"][: count - 2] == whole["severity"][: count - 2]
        assert prefix["degraded"][: count - 10] == whole["degraded"][: count - 10]


def test_a_balloon_that_passes_the_camera_is_no_failure():
    score = score_frames(Degradation(), read_samples("resampling/longlive/balloon"), 2.0)
    assert max(score.series["severity"]) > CLEAR
    assert score.parts["onset_seconds"] is None


def find_onset_with_switches(frames, *seconds):
    accumulator = Degradation().begin(PromptSchedule("first", tuple((2 * at, "next") for at in seconds)), 2.0)
    accumulator.update(frames)
    return accumulator.compute().parts["onset_seconds"]


@pytest.mark.parametrize("name", ["resampling/longlive/rockman", "resampling/magi-1/sheep"])
def test_nightfall_counts_only_if_no_new_prompt_precedes_it(name):
    day = read_samples(name)
    light = np.interp(np.arange(len(day)), [12, 20], [1, 0.25])[:, None, None, None]
    night = (day * light ** np.array([1.2, 1, 0.65])).astype(np.uint8)
    assert find_onset_with_switches(night) is not None
    assert find_onset_with_switches(night, 6) is None


@pytest.mark.parametrize(
    "name", ["resampling/causvid/sheep", "resampling/pyramid-flow/rockman", "resampling/nova/balloon"]
)
def test_real_damage_is_found_across_switches(name):
    assert find_onset_with_switches(read_samples(name), 5, 10) is not None


def score_both(frames, fps):
    scorer = VideoScorer({"degradation": Degradation(), "stagnation": Stagnation()}, "", fps)
    scorer.update(frames)
    scores = scorer.compute()
    pixels = view_variant(scores["degradation"], PIXELS)
    return pixels.value, scores["stagnation"].value, scores["degradation"].value


@pytest.fixture(scope="module", params=["piano", "western"])
def original(request):
    """Two frames per second of a 30 s video at 832 x 480, which are the frames that the metrics read."""
    path = shared_data("real", "originals", f"self-forcing-{request.param}.mp4")
    frames = np.concatenate([chunk[::8].copy() for chunk in metrics.read_frames(path, chunk=8)])
    return frames, score_both(frames, 2.0)


def resize(frames, height):
    interpolation = cv2.INTER_AREA if height < frames.shape[1] else cv2.INTER_CUBIC
    size = (height * frames.shape[2] // frames.shape[1] // 2 * 2, height)
    return np.stack([cv2.resize(frame, size, interpolation=interpolation) for frame in frames])


def assert_close(scores, expected):
    assert scores[0] == pytest.approx(expected[0], abs=0.1)
    assert scores[1] == pytest.approx(expected[1], abs=2)
    assert scores[2] == pytest.approx(expected[2], abs=BORDERLINE_MARGIN)  # no firm verdict flips


@pytest.mark.parametrize("height", [240, 720])
def test_resolution_hardly_matters(original, height):
    frames, expected = original
    assert_close(score_both(resize(frames, height), 2.0), expected)


@pytest.mark.parametrize("crf", [18, 32])
def test_compression_hardly_matters(original, crf, tmp_path):
    frames, expected = original
    write_h264(tmp_path / "video.mp4", resize(frames, 240), crf)
    assert_close(score_both(np.concatenate([*metrics.read_frames(tmp_path / "video.mp4")]), 2.0), expected)


def test_frame_rate_hardly_matters():
    path = shared_data("real", "videos/resampling/causvid/sheep.mp4")
    frames = np.concatenate([resize(chunk, 120) for chunk in metrics.read_frames(path)])
    native = probe(path).fps
    expected = score_both(frames, native)
    for fps in (8.0, 15.0, 25.0, 30.0):
        indices = (np.arange(int(len(frames) * fps / native)) * native / fps).astype(int)
        assert_close(score_both(frames[indices], fps), expected)
