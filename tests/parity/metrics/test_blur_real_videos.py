"""The blur of real videos under grain, compression and overlays. `pytest -s` prints the table of the exposure card.

The videos come from sources that played no part in choosing the measure's constants.
"""

import io
from functools import cache, partial
from itertools import islice

import av
import cv2
import numpy as np
import pytest

from bench.analysis.temporal.derived_scores import BLUR, BLUR_SERIES
from metrics.features.frame_statistics import EXTENDED_DETAIL_COLUMNS, measure_extended_detail
from tests.conftest import shared_data

pytestmark = pytest.mark.slow

BLUR_SIGMA = 1.0
NUM_FRAMES = 4


def add_grain(frames, sigma):
    grain = np.random.default_rng(0).normal(0, sigma, (*frames.shape[:3], 1))
    frames[:] = np.clip(frames + grain, 0, 255).round()


def add_border(frames):
    frames[:, -2:] = frames[:, :, -2:] = 0


def add_bars(frames):
    frames[:, :36] = frames[:, -36:] = 0


def add_caption(frames):
    corner = (20, frames.shape[1] - 20)
    for frame in frames:
        cv2.putText(frame, "A caption for this video", corner, cv2.FONT_HERSHEY_SIMPLEX, 0.8, (255, 255, 255), 2)


FAINT_GRAIN = partial(add_grain, sigma=3)

NUISANCES = {
    "none": ((), 18),
    "faint grain": ((FAINT_GRAIN,), 18),
    "strong grain": ((partial(add_grain, sigma=8),), 18),
    "compression": ((), 32),
    "border": ((add_border,), 18),
    "bars": ((add_bars,), 18),
    "caption": ((add_caption,), 18),
    "faint grain, bars and caption": ((FAINT_GRAIN, add_bars, add_caption), 18),
}
"""The edits of the frames, and the CRF with which they are then encoded."""


@cache
def read_clips():
    """Return the opening of each model's first video, which has at most 240 lines."""
    clips = []
    for folder in sorted(shared_data("real", "videos").glob("*/*/")):
        if folder.parent.name != "resampling":
            with av.open(min(folder.glob("*.mp4"))) as file:
                frames = islice(file.decode(video=0), NUM_FRAMES)
                clips.append(np.stack([frame.to_ndarray(format="rgb24") for frame in frames]))
    return clips


def compress(frames, crf):
    content = io.BytesIO()
    with av.open(content, "w", format="mp4") as file:
        stream = file.add_stream("libx264", 16, {"crf": str(crf), "preset": "veryfast", "threads": "1"})
        stream.codec_context.height, stream.codec_context.width = frames.shape[1:3]
        for frame in frames:
            file.mux(stream.encode(av.VideoFrame.from_ndarray(frame, "rgb24")))
        file.mux(stream.encode())
    content.seek(0)
    with av.open(content, "r") as file:
        return np.stack([frame.to_ndarray(format="rgb24") for frame in file.decode(video=0)])


@cache
def measure_blur(nuisance, *, is_blurred):
    """Return the mean of each of `BLUR_SERIES` over all clips."""
    edits, crf = NUISANCES[nuisance]
    means = []
    for clip in read_clips():
        frames = np.stack([cv2.GaussianBlur(frame, (0, 0), BLUR_SIGMA) if is_blurred else frame for frame in clip])
        for edit in edits:
            edit(frames)
        details = np.mean(measure_extended_detail(compress(frames, crf)), axis=0)
        means.append([details[EXTENDED_DETAIL_COLUMNS.index(name)] for name in BLUR_SERIES])
    return np.mean(means, axis=0)


@pytest.mark.parametrize("nuisance", NUISANCES)
def test_a_nuisance_neither_looks_like_a_blur_nor_hides_one(nuisance):
    original = measure_blur("none", is_blurred=False)
    sharp = measure_blur(nuisance, is_blurred=False) - original
    blurred = measure_blur(nuisance, is_blurred=True) - original
    for name, alone, with_blur in zip(BLUR_SERIES, sharp, blurred, strict=True):
        print(f"{nuisance}, {name}: {alone:+.2f} alone, {with_blur:+.2f} with a blur")
    assert abs(sharp[0]) < BLUR.resolution
    assert blurred[0] > BLUR.resolution, "the new version adds both the blur and the nuisance"
    assert blurred[0] - sharp[0] > BLUR.resolution, "both versions have the nuisance"
