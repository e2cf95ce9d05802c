"""Exposure drift: the change in brightness, saturation and clipped area between the start and the end of a video.

Long videos often drift in exposure. Learned quality scores miss this, because they prefer overexposed and darkened
frames to normal ones (Self-Forcing++, arXiv:2510.02283). This metric measures exposure directly.

Example: the second half of a video is brighter by 20 % of the range, and clipping does not change.
    >>> levels = [0.4] * 10 + [0.6] * 10
    >>> rest = {name: [0.5] * 20 for name in ("saturation", "clipped_high", "clipped_low", "contrast")}
    >>> round(Exposure().window({"luma": levels} | rest, 0, 20), 6)
    20.0
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar

import numpy as np
from numpy.typing import NDArray

from metrics.aggregation.drift import edge_length
from metrics.api import AssumedFps, Part, Score, metric, row_means
from metrics.appearance.color_trajectory import color_trajectory
from metrics.appearance.directional_change import directional_change, soft_color_histograms
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.features.frame_statistics import (
    EXPOSURE_COLUMNS,
    EXTENDED_DETAIL,
    EXTENDED_DETAIL_COLUMNS,
    LUMA_WEIGHTS,
    FrameStatistics,
    frame_columns,
)
from metrics.per_frame import Columns, WindowedMetric

FRAME_STATISTICS = ("exposure", "thumbnail", "detail")
"""The frame statistics that the metric needs. It requests "detail" as a part of `EXTENDED_DETAIL`."""

SCORED_CHANGES = ("luma", "saturation", "clipped")
"""The quantities whose largest change is the score."""

WARMTH_WEIGHTS = (1.0, 0.0, -1.0)
"""RGB weights of warmth: red minus blue."""

TINT_WEIGHTS = (-0.5, 1.0, -0.5)
"""RGB weights of tint: green minus the mean of red and blue."""

SERIES_DECIMALS = 5
"""Decimal places stored in the series for break detection. More would only enlarge the records."""


@metric(
    name="exposure",
    title="Exposure",
    unit="% of the range",
    better="lower",
    version="1",
    definition="Largest change in brightness, saturation or clipped area between the first and last 15 % of frames.",
    reads="fps",
)
@dataclass
class Exposure(WindowedMetric, FeatureReader):
    """100 times the largest change in three exposure statistics between the first and the last 15 % of the frames.

    The statistics are mean luma, mean saturation and the fraction of clipped pixels (highlights plus shadows), each in
    [0, 1]. `parts` contains the signed changes, including that of contrast. If the frame rate is known, it also
    contains least-squares slopes per 10 s.

    Series, one value per frame: `luma`, `saturation`, `clipped_high`, `clipped_low` and `contrast`.

    Further series are used only for break detection and comparisons:
        brightness, warmth, tint: Components of the motion-compensated `color_trajectory`.
        mean_warmth, mean_tint: The same components of the frame's plain mean color.
        edge_width, noise: Blur in pixels, and noise in gray levels.
        median_edge_width: Blur in pixels as a median over blocks, which borders, bars and captions hardly affect.
        salient_edge_width: The same median without the blocks that the noise explains, so grain hardly affects it.
        palette: The `directional_change` of the color histogram.

    Source: ours; the compared segments follow FramePack (arXiv:2504.12626), equation 7.
    """

    compares_with_start: ClassVar[bool] = True

    def features(self) -> tuple[Feature, ...]:
        return FrameStatistics("exposure"), FrameStatistics("thumbnail"), EXTENDED_DETAIL

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        if stop - start < 2:
            return np.full(len(series["luma"]), np.nan)
        change = start_to_end_changes({name: series[name][:, start:stop] for name in EXPOSURE_COLUMNS})
        largest: NDArray[np.float64] = np.max(np.abs([change[name] for name in SCORED_CHANGES]), axis=0)
        return 100 * largest

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        statistics = frame_columns(tables, *FRAME_STATISTICS)
        detail = statistics["detail"]
        if EXTENDED_DETAIL in tables:  # A subclass may request only `FRAME_STATISTICS`.
            detail = tables[EXTENDED_DETAIL]["extended_detail"]
        columns = statistics["exposure"]
        series = {name: to_json_list(columns[:, i]) for i, name in enumerate(EXPOSURE_COLUMNS)}
        trajectory = color_trajectory(statistics["thumbnail"])
        mean_color = statistics["thumbnail"].mean(axis=(1, 2)) / 255
        break_signals = {
            "brightness": trajectory @ LUMA_WEIGHTS,
            "warmth": trajectory @ WARMTH_WEIGHTS,
            "tint": trajectory @ TINT_WEIGHTS,
            "mean_warmth": mean_color @ WARMTH_WEIGHTS,
            "mean_tint": mean_color @ TINT_WEIGHTS,
            **dict(zip(EXTENDED_DETAIL_COLUMNS, detail.T, strict=False)),
            "palette": directional_change(soft_color_histograms(statistics["thumbnail"])),
        }
        series |= {name: to_json_list(values.round(SERIES_DECIMALS)) for name, values in break_signals.items()}
        if len(columns) < 2:
            return Score(None, {}, series, "exposure drift needs at least two frames")
        value = self.window(series, 0, video.num_frames)
        change = start_to_end_changes({name: columns[None, :, i] for i, name in enumerate(EXPOSURE_COLUMNS)})
        parts: dict[str, Part] = {f"{name}_change": float(amount[0]) for name, amount in change.items()}
        fps_known = not isinstance(video.fps, AssumedFps)
        seconds = np.arange(len(columns)) / video.fps
        for i, name in enumerate(EXPOSURE_COLUMNS):
            slope = float(np.polynomial.polynomial.polyfit(seconds, columns[:, i], 1)[1])
            parts[f"{name}_per_10s"] = 10 * slope if fps_known else None
        return Score(value, parts | {"frames_per_end": edge_length(video.num_frames)}, series)


def start_to_end_changes(columns: Columns) -> dict[str, NDArray[np.float64]]:
    """Return each series' mean over the last 15 % minus its mean over the first 15 %, and the sum "clipped"."""
    width = edge_length(columns["luma"].shape[1])
    change = {name: row_means(v[:, -width:]) - row_means(v[:, :width]) for name, v in columns.items()}
    return change | {"clipped": change["clipped_high"] + change["clipped_low"]}


def restore_mean_rgb(
    luma: NDArray[np.float64], warmth: NDArray[np.float64], tint: NDArray[np.float64]
) -> NDArray[np.float64]:
    """Return the mean color of each frame, [frames, 3] in 0..1, from the series `luma`, `mean_warmth` and `mean_tint`.

    This inverts `LUMA_WEIGHTS`, `WARMTH_WEIGHTS` and `TINT_WEIGHTS`.
    """
    hue = np.stack([warmth / 2, tint, -warmth / 2], axis=1)  # the color up to a shade of gray
    gray = luma - hue @ LUMA_WEIGHTS
    color: NDArray[np.float64] = hue + gray[:, None]
    return color
