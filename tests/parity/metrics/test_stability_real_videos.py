"""Degradation and stagnation on videos from real models: regression cases, and invariance to the video's format."""

import cv2
import numpy as np
import pytest

import metrics
from bench.studies.stability.labels import SHIPPED_LABELS, read_labels
from bench.validation.invariances import write_h264
from metrics.decoding import probe
from metrics.stability.degradation import Degradation
from metrics.stability.kinds import parse_kinds
from metrics.stability.stagnation import Stagnation
from tests.conftest import shared_data
from tests.support.synthetic_scenes import score_frames

REAL = shared_data("real")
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
    "streamingt2v/streaming-svd/svd04": None,
}
"""A kind that must be reported, or None for a video that holds up. The coefficients were fitted on these videos too."""


@pytest.mark.parametrize(("name", "kind"), KIND_BY_VIDEO.items())
def test_scores_agree_with_the_labels(name, kind):
    label = LABELS[f"videos/{name}.mp4"]
    scores = metrics.score(REAL / label.path, metrics=["degradation", "stable_time", "stagnation"])
    degradation, stable_time = scores["degradation"], scores["stable_time"]
    assert stable_time.parts["capped"] == (kind is None) == (label.severity == 0)
    if kind is None:
        assert degradation.value < 1
    else:
        assert kind in parse_kinds(degradation.parts["kinds"])
        assert stable_time.value == pytest.approx(label.onset_seconds, abs=0.2 * stable_time.parts["length_seconds"])
    assert (scores["stagnation"].parts["onset_seconds"] is not None) == (label.static == 1)


def score_both(frames, fps):
    return score_frames(Degradation(), frames, fps).value, score_frames(Stagnation(), frames, fps).value


@pytest.fixture(scope="module", params=["piano", "western"])
def original(request):
    """Two frames per second of a 30 s video at 832 x 480, which are the frames that the metrics read."""
    path = REAL / "originals" / f"self-forcing-{request.param}.mp4"
    frames = np.concatenate([chunk[::8].copy() for chunk in metrics.read_frames(path, chunk=8)])
    return frames, score_both(frames, 2.0)


def resize(frames, height):
    interpolation = cv2.INTER_AREA if height < frames.shape[1] else cv2.INTER_CUBIC
    size = (height * frames.shape[2] // frames.shape[1] // 2 * 2, height)
    return np.stack([cv2.resize(frame, size, interpolation=interpolation) for frame in frames])


def assert_close(scores, expected):
    assert scores[0] == pytest.approx(expected[0], abs=0.1)
    assert scores[1] == pytest.approx(expected[1], abs=2)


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
    path = REAL / "videos/resampling/causvid/sheep.mp4"
    frames = np.concatenate([resize(chunk, 120) for chunk in metrics.read_frames(path)])
    native = probe(path).fps
    expected = score_both(frames, native)
    for fps in (8.0, 15.0, 25.0, 30.0):
        indices = (np.arange(int(len(frames) * fps / native)) * native / fps).astype(int)
        assert_close(score_both(frames[indices], fps), expected)
