"""Frame statistics match OpenCV and do not depend on batching."""

import weakref
from statistics import median_high

import cv2
import numpy as np
import pytest

from metrics.features.frame_statistics import (
    LUMA_WEIGHTS,
    NOISE_MASK,
    FrameStatistics,
    estimate_noise,
    measure_edge_width,
    measure_exposure,
    measure_median_edge_width,
    measure_salient_edge_width,
)

SIZES = [(480, 832), (512, 512), (300, 304), (48, 32), (17, 40)]
"""Resolutions (height, width) that need fractional, integer and no downscaling."""


def make_frames(height: int, width: int) -> np.ndarray:
    """Returns six frames of black and white pixels, whose means lie on halves more often than others."""
    return 255 * np.random.default_rng(height).integers(0, 2, (6, height, width, 3), np.uint8)


@pytest.mark.parametrize("size", SIZES)
def test_batched_statistics_equal_per_frame_statistics(size: tuple[int, int]) -> None:
    frames = make_frames(*size)
    together, alone = FrameStatistics().begin(""), FrameStatistics().begin("")
    together.update(frames)
    for frame in frames:
        alone.update(frame[None])
    expected = alone.arrays()
    for name, column in together.arrays().items():
        np.testing.assert_array_equal(column, expected[name], name)


@pytest.mark.parametrize("size", [*SIZES, (129, 7), (2, 3)])
def test_exposure_by_strips_equals_whole_frame_exposure(size: tuple[int, int]) -> None:
    frames = np.random.default_rng(0).integers(0, 256, (5, *size, 3), np.uint8)
    frames[1, : size[0] // 2] = 0
    for frame in frames:
        largest, smallest = frame.max(axis=2), frame.min(axis=2)
        # NumPy's division is correctly rounded on every processor. On ARM, `cv2.divide` is not.
        saturation = cv2.mean(np.divide(largest - smallest, np.maximum(largest, 1), dtype=np.float32))[0]
        mean = np.dot(LUMA_WEIGHTS, cv2.mean(frame)[:3])
        *values, contrast = measure_exposure(frame[None])[0]
        assert values == [mean / 255, saturation, (largest >= 252).mean(), (largest <= 3).mean()]
        assert contrast == pytest.approx(np.std(frame @ LUMA_WEIGHTS) / 255, rel=1e-12)


@pytest.mark.parametrize("size", [(256, 444), (17, 40), (8, 8), (1, 9), (9, 1)])
def test_edge_width_and_noise_equal_their_definitions(size: tuple[int, int]) -> None:
    levels = np.random.default_rng(0).integers(0, 256, size).astype(np.float64)
    gradient = sum(np.sum(np.diff(levels, axis=axis) ** 2) for axis in (0, 1))
    curvature = np.sum(cv2.Laplacian(levels, cv2.CV_64F) ** 2)
    width = np.sqrt((gradient + levels.size) / (curvature + levels.size))
    assert measure_edge_width(levels.astype(np.float32)) == pytest.approx(width, rel=1e-6)
    residual = np.abs(cv2.filter2D(levels, cv2.CV_64F, NOISE_MASK, borderType=cv2.BORDER_REFLECT))
    blocks = [residual[y : y + 8, x : x + 8].mean() for y in range(0, size[0] - 7, 8) for x in range(0, size[1] - 7, 8)]
    noise = np.quantile(blocks, 0.25) * np.sqrt(np.pi / 2) / 6 if blocks else 0
    assert estimate_noise(levels.astype(np.float32)) == pytest.approx(noise, rel=1e-6)


@pytest.mark.parametrize("size", [(256, 444), (64, 64), (17, 40), (9, 10)])
def test_the_median_edge_width_equals_its_definition(size: tuple[int, int]) -> None:
    levels = np.random.default_rng(0).integers(0, 256, size).astype(np.float64)
    levels[10:40] //= 100  # flat blocks
    gradient = (np.diff(levels, axis=1)[1:-1, 1:] ** 2 + np.diff(levels, axis=0)[1:, 1:-1] ** 2)[::3]
    curvature = cv2.Laplacian(levels, cv2.CV_64F)[1:-1:3, 1:-1] ** 2
    blocks = [np.s_[y : y + 3, x : x + 8] for y in range(0, len(gradient) - 2, 3) for x in range(0, size[1] - 9, 8)]
    edges = [block for block in blocks if gradient[block].mean() > 4]
    widths = [np.sqrt((gradient[block].mean() + 1) / (curvature[block].mean() + 1)) for block in edges]
    assert measure_median_edge_width(levels.astype(np.float32)) == pytest.approx(median_high(widths), rel=1e-5)


@pytest.mark.parametrize("size", [(64, 64), (8, 64), (64, 9), (1, 1)])
def test_a_flat_image_of_any_size_has_a_median_edge_width_of_1(size: tuple[int, int]) -> None:
    assert measure_median_edge_width(np.full(size, 120, np.float32)) == 1


@pytest.mark.parametrize("level", [0, 120, 255])
@pytest.mark.parametrize("size", [(256, 444), (49, 49), (8, 64), (64, 9), (1, 1)])
def test_a_flat_image_of_any_size_has_a_salient_edge_width_of_1(size: tuple[int, int], level: int) -> None:
    assert measure_salient_edge_width(np.full(size, level, np.float32)) == 1


def make_tiles(blur: float, grain: float = 0, contrast: float = 80) -> np.ndarray:
    """Return a checkerboard, most of which is flat. Grain is added after the blur."""
    rows, columns = np.indices((240, 400)) // 60
    tiles = cv2.GaussianBlur(120 + contrast * ((rows + columns) % 2 - 0.5), (0, 0), blur)
    return (tiles + np.random.default_rng(0).normal(0, grain, tiles.shape)).astype(np.float32)


def test_without_noise_the_salient_edge_width_is_the_median() -> None:
    assert measure_salient_edge_width(make_tiles(1)) == measure_median_edge_width(make_tiles(1))


@pytest.mark.parametrize("bars", [None, 0, 255])
def test_faint_grain_does_not_change_the_salient_edge_width(bars: int | None) -> None:
    clean, grainy = make_tiles(0.6), make_tiles(0.6, grain=1.5)
    if bars is not None:
        clean[:40] = clean[-40:] = grainy[:40] = grainy[-40:] = bars
    assert measure_salient_edge_width(grainy) == pytest.approx(measure_salient_edge_width(clean), abs=0.1)
    assert measure_median_edge_width(grainy) < measure_median_edge_width(clean) - 0.2


@pytest.mark.parametrize("has_label", [False, True])
def test_a_blur_is_found_although_grain_explains_every_block(has_label: bool) -> None:
    blurred = make_tiles(4, grain=3)
    if has_label:
        blurred[10:20, 10:40] = 250
    assert measure_salient_edge_width(blurred) > measure_salient_edge_width(make_tiles(0.6)) + 0.5


def test_pure_grain_has_the_salient_edge_width_of_a_flat_image() -> None:
    assert measure_salient_edge_width(make_tiles(1, grain=5, contrast=0)) == 1


@pytest.mark.parametrize("size", SIZES)
def test_the_difference_is_the_mean_over_pixels_and_channels(size: tuple[int, int]) -> None:
    frames = np.random.default_rng(0).integers(0, 256, (3, *size, 3), np.uint8)
    statistics = FrameStatistics("difference").begin("")
    statistics.update(frames)
    expected = np.abs(np.diff(frames.astype(np.int16), axis=0)).mean(axis=(1, 2, 3)).astype(np.float32)
    np.testing.assert_array_equal(statistics.arrays()["difference"], expected)


def test_a_pass_is_freed_without_the_garbage_collector() -> None:
    statistics = FrameStatistics().begin("")
    statistics.update(make_frames(48, 32))
    reference = weakref.ref(statistics)
    del statistics
    assert reference() is None


def test_fewer_anchors_give_the_leading_columns() -> None:
    frames = make_frames(48, 32)
    columns = []
    for anchors in (1, 2, 3):
        statistics = FrameStatistics("anchor_distance", anchors).begin("")
        statistics.update(frames)
        columns.append(statistics.arrays()["anchor_distance"])
    for anchors, found in enumerate(columns, 1):
        np.testing.assert_array_equal(found, columns[-1][:, :anchors])
