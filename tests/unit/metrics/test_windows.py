"""The vectorized `windows` method gives the same results as `window`."""

import numpy as np
import pytest

from bench.analysis.temporal.windows import WindowReader
from metrics.alignment.clip import ClipScore
from metrics.api import SupportsBatchedWindows
from metrics.appearance.exposure import Exposure
from metrics.continuity.repetition import SinkCollapse
from metrics.motion.mawe import Mawe
from metrics.motion.stillness import Stillness
from metrics.vbench.consistency import SubjectConsistency
from metrics.vbench.flickering import Flickering
from metrics.vbench.quality import AestheticQuality, ImagingQuality
from metrics.vbench.smoothness import MotionSmoothness
from metrics.vbench.text import AppearanceStyle

FRAMES, VIDEOS = 40, 3
SERIES = {
    "mawe": ("warp_error", "motion", "motion_squared"),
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
    *(Mawe(), Mawe(mode="paper"), ClipScore(), SubjectConsistency(), Exposure(), Flickering(), ImagingQuality()),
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
