"""Exposure drift: the change of brightness, saturation and clipped area between the beginning and the end of a video.

Long videos often drift in exposure, and learned quality scores prefer over-exposed and darkened frames to normal ones
(Self-Forcing++, arXiv:2510.02283): so exposure is measured directly.

Example: the last of twenty frames are a fifth brighter, and nothing is clipped.
    >>> levels = [0.4] * 10 + [0.6] * 10
    >>> rest = {name: [0.5] * 20 for name in ("saturation", "clipped_high", "clipped_low", "contrast")}
    >>> round(Exposure().window({"luma": levels} | rest, 0, 20), 6)
    20.0
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.aggregation.drift import edge_length
from metrics.api import AssumedFps, Part, Score, metric, row_means
from metrics.appearance.color_trajectory import color_trajectory
from metrics.appearance.directional_change import directional_change, soft_color_histograms
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, listed
from metrics.features.frame_statistics import DETAIL, EXPOSURE, LUMA, FrameStatistics, frame_columns
from metrics.per_frame import Columns, WindowedMetric

__all__ = ["FRAME_STATISTICS", "SCORED_CHANGES", "SERIES_DECIMALS", "Exposure", "start_to_end_changes"]

FRAME_STATISTICS = ("exposure", "thumbnail", "detail")
"""Frame statistics that it reads."""

SCORED_CHANGES = ("luma", "saturation", "clipped")
"""Changes of which the largest is the score."""

WARMTH_WEIGHTS, TINT_WEIGHTS = (1.0, 0.0, -1.0), (-0.5, 1.0, -0.5)
"""Weights of R, G, B: red against blue, and green against both."""

SERIES_DECIMALS = 5
"""Digits after the point in the series for the list of breaks: more would only make records larger."""


@metric(
    name="exposure",
    title="Exposure",
    unit="% of the range",
    better="lower",
    version="1",
    definition="Largest change of brightness, saturation or clipped area, first 15 % of the frames to the last.",
    reads="fps",
)
@dataclass
class Exposure(WindowedMetric, FeatureReader):
    """Drift of exposure: 100 times the largest change, first 15 % of the frames against the last, of three quantities.

    The quantities are mean luma, mean saturation, and the share of clipped pixels (high and low together), each 0..1.
    `parts` holds the signed changes, that of the contrast too, and least-squares slopes per 10 s where
    the video states its frame rate.

    Series, one value per frame: `luma`, `saturation`, `clipped_high`, `clipped_low`, `contrast`; and, for the list of
    breaks alone, `brightness`, `warmth` (red minus blue) and `tint` (green minus the mean of both) of the
    `color_trajectory`, `mean_warmth` and `mean_tint` of the whole picture, `edge_width` in pixels, `noise` in grey levels,
    and `palette`, how far the colours have gone from the first to the last (`metrics.appearance.directional_change`).

    Source: ours; ends as FramePack (arXiv:2504.12626), equation 7.
    """

    def features(self) -> tuple[Feature, ...]:
        return tuple(map(FrameStatistics, FRAME_STATISTICS))

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        if stop - start < 2:
            return np.full(len(series["luma"]), np.nan)
        change = start_to_end_changes({name: series[name][:, start:stop] for name in EXPOSURE})
        largest: NDArray[np.float64] = np.max(np.abs([change[name] for name in SCORED_CHANGES]), axis=0)
        return 100 * largest

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        frame = frame_columns(tables, *FRAME_STATISTICS)
        columns = frame["exposure"]
        series = {name: listed(columns[:, i]) for i, name in enumerate(EXPOSURE)}
        course, mean = color_trajectory(frame["thumbnail"]), frame["thumbnail"].mean(axis=(1, 2)) / 255
        for_breaks = {
            "brightness": course @ LUMA,
            "warmth": course @ WARMTH_WEIGHTS,
            "tint": course @ TINT_WEIGHTS,
            "mean_warmth": mean @ WARMTH_WEIGHTS,
            "mean_tint": mean @ TINT_WEIGHTS,
            **dict(zip(DETAIL, frame["detail"].T, strict=True)),
            "palette": directional_change(soft_color_histograms(frame["thumbnail"])),
        }
        series |= {name: listed(values.round(SERIES_DECIMALS)) for name, values in for_breaks.items()}
        if len(columns) < 2:
            return Score(None, {}, series, "exposure drift compares both ends of a video and needs two frames")
        value = self.window(series, 0, video.num_frames)
        change = start_to_end_changes({name: columns[None, :, i] for i, name in enumerate(EXPOSURE)})
        parts: dict[str, Part] = {f"{name}_change": float(amount[0]) for name, amount in change.items()}
        known, seconds = not isinstance(video.fps, AssumedFps), np.arange(len(columns)) / video.fps
        for i, name in enumerate(EXPOSURE):
            slope = float(np.polynomial.polynomial.polyfit(seconds, columns[:, i], 1)[1])
            parts[f"{name}_per_10s"] = 10 * slope if known else None
        return Score(value, parts | {"frames_per_end": edge_length(video.num_frames)}, series)


def start_to_end_changes(columns: Columns) -> dict[str, NDArray[np.float64]]:
    """Returns the mean of the last 15 % minus that of the first 15 %, by name; "clipped" is high and low together."""
    width = edge_length(columns["luma"].shape[1])
    change = {name: row_means(v[:, -width:]) - row_means(v[:, :width]) for name, v in columns.items()}
    return change | {"clipped": change["clipped_high"] + change["clipped_low"]}
