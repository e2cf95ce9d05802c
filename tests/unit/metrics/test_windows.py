"""The vectorized `windows` method gives the same results as `window`."""

import numpy as np
import pytest

from bench.analysis.temporal.windows import Window, WindowReader
from metrics.alignment.clip import ClipScore
from metrics.api import SupportsBatchedWindows
from metrics.appearance.exposure import Exposure
from metrics.continuity.repetition import SinkCollapse
from metrics.motion.chunk_discontinuity import ChunkDiscontinuity
from metrics.motion.mawe import Mawe, MaweScript
from metrics.motion.mawe_fast import MaweFast
from metrics.motion.stillness import Stillness
from metrics.stability.degradation import Degradation
from metrics.stability.severity import build_series
from metrics.stability.stable_time import StableTime
from metrics.stability.stagnation import Stagnation
from metrics.stability.subject_drift import SubjectDrift
from metrics.vbench.consistency import SubjectConsistency
from metrics.vbench.dynamic_degree import DynamicDegree
from metrics.vbench.flickering import Flickering
from metrics.vbench.quality import AestheticQuality, ImagingQuality
from metrics.vbench.smoothness import MotionSmoothness
from metrics.vbench.text import AppearanceStyle

FRAMES, VIDEOS = 40, 3
SERIES = {
    "mawe": ("warp_error", "motion", "motion_squared"),
    "mawe_script": ("warp_error", "motion", "motion_squared"),
    "clip": ("cosine",),
    "subject_consistency": ("previous", "first"),
    "exposure": ("luma", "saturation", "clipped_high", "clipped_low", "contrast"),
    "flickering": ("difference",),
    "imaging_quality": ("score",),
    "aesthetic_quality": ("score",),
    "collapse": ("distance",),
    "stillness": ("frozen",),
    "motion_smoothness": ("error",),
    "appearance_style": ("score",),
}
METRICS = (
    *(Mawe(), MaweScript(), ClipScore(), SubjectConsistency(), Exposure(), Flickering(), ImagingQuality()),
    *(AestheticQuality(), SinkCollapse(), Stillness(), MotionSmoothness(), AppearanceStyle()),
)


@pytest.mark.parametrize("metric", METRICS, ids=lambda metric: metric.info.name)
@pytest.mark.parametrize("window", [(0, FRAMES), (5, 21), (39, 40), (7, 7), (30, 46)])
def test_batched_windows_match_single_windows(metric, window) -> None:
    assert isinstance(metric, SupportsBatchedWindows)
    rng = np.random.default_rng(0)
    series = {name: rng.uniform(-0.2, 1, size=(VIDEOS, FRAMES)) for name in SERIES[metric.info.name]}
    series |= {"motion": np.abs(series["motion"])} if "motion" in series else {}
    result = metric.windows(series, *window)
    for video in range(VIDEOS):
        alone = metric.window({name: values[video].tolist() for name, values in series.items()}, *window)
        assert np.isnan(result[video]) if alone is None else result[video] == alone


@pytest.mark.parametrize("metric", METRICS, ids=lambda metric: metric.info.name)
def test_undefined_value_affects_only_windows_that_contain_it(metric) -> None:
    names = SERIES[metric.info.name]
    series = {name: np.random.default_rng(1).uniform(0.1, 1, FRAMES).tolist() for name in names}
    series[names[0]][20] = None
    reader = WindowReader(metric, [series], all_defined=False)
    for window in ((0, 8), (15, 25), (30, 38)):
        (result,), alone = reader.values(*window), metric.window(series, *window)
        assert np.isnan(result) if alone is None else result == alone
    assert np.isfinite(reader.values(0, 8)).all()


def make_sampled_series(rng, fps, omitted):
    """Return the series of all stability metrics for 20 s of video, in which the severity rises and falls."""
    frames = [round(sample * max(1, fps / 2)) for sample in range(40)]
    severity = (rng.uniform(0, 3, 8).repeat(5) + rng.normal(0, 0.3, 40)).clip(0, 3)
    series = build_series(frames, severity, fps) | {name: rng.random(40).tolist() for name in ("stagnant", "distance")}
    return {name: values for name, values in series.items() if name not in omitted}


@pytest.mark.parametrize(
    "metric", [Degradation(), StableTime(), Stagnation(), SubjectDrift()], ids=lambda metric: metric.info.name
)
@pytest.mark.parametrize("omitted", [(), ("version",), ("version", "degraded")], ids=["current", "version 3", "1"])
@pytest.mark.parametrize("rates", [(16, 16, 16), (59.94, 59.94), (1, 1), (16, 24)], ids=str)
def test_batched_stability_windows_equal_single_windows(metric, omitted, rates) -> None:
    rng = np.random.default_rng(0)
    videos = [make_sampled_series(rng, fps, omitted) for fps in rates]
    columns = {name: np.array([video[name] for video in videos], float) for name in videos[0]}
    end = videos[0]["frame"][-1] + 1
    for start, stop in ((0, end), (0, end // 2), (end // 3, end), (9, 25), (3, 4), (7, 7), (end, end + 5)):
        alone = np.array([metric.window(video, start, stop) for video in videos], float)
        np.testing.assert_array_equal(metric.windows(columns, start, stop), alone)


@pytest.mark.parametrize(
    ("metric", "name", "later_frames", "constants"),
    [
        (Mawe(), "warp_error", range(1, 25), {"motion": [1.0] * 24, "motion_squared": [1.0] * 24}),
        (
            MaweFast(),
            "warp_error",
            [4, 8, 9, 16, 20],
            {"pair": [3, 7, 8, 15, 19], **{name: [1.0] * 5 for name in ("weight", "motion", "motion_squared")}},
        ),
        (DynamicDegree(), "top5", range(3, 25, 3), {"frame": [*range(0, 22, 3)], "step": [3.0], "threshold": [1.0]}),
        (SubjectConsistency(), "previous", range(1, 25), {"first": [1.0] * 24}),
        (ChunkDiscontinuity(), "motion", range(1, 25), {"jumps": [1.0]}),
        (Stillness(), "frozen", range(1, 25), {}),
        (Flickering(), "difference", range(1, 25), {}),
        (MotionSmoothness(), "error", range(2, 25, 2), {}),
        (ClipScore(), "cosine", range(25), {}),
    ],
    ids=lambda value: value.info.name if hasattr(value, "info") else "",
)
def test_over_time_each_value_counts_only_in_the_window_of_its_last_frame(metric, name, later_frames, constants):
    windows = [Window(0, 0, 8), Window(1, 8, 16), Window(2, 16, 25)]

    def read(changed_frame):
        series = {name: [1.0 if frame == changed_frame else 0.5 for frame in later_frames], **constants}
        return WindowReader(metric, [series], all_defined=False).read_over_time(windows)[:, 0]

    for frame in later_frames:
        assert (read(frame) != read(None)).tolist() == [start <= frame < stop for _, start, stop in windows]
