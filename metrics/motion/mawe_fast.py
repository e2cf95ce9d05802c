"""An estimate of `mawe_script` whose cost does not grow with the video's length, for machines without a GPU.

Example: two sampled pairs, which represent three pairs and one pair.
    >>> series = {"pair": [1, 3], "weight": [3, 1], "warp_error": [4.0, 12.0], "motion": [2.0, 2.0]}
    >>> MaweFast(coeff=1.0).window(series, 0, 5), MaweFast(coeff=1.0).window(series, 0, 3)
    (3.0, 2.0)
"""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.api import Part, Score, metric
from metrics.features.base import Arrays, Feature, VideoFacts, to_json_list
from metrics.features.sampled_flow import SampledFlowSettings
from metrics.motion.mawe import MaweScript, explain_undefined
from metrics.per_frame import Columns


@metric(
    name="mawe_fast",
    title="Fast MAWE",
    unit=MaweScript.info.unit,
    better="lower",
    version="1",
    definition="An estimate of the authors' script's MAWE from sampled frame pairs and low-resolution optical flow. "
    "Table 1 ranks another formula.",
    reads="",
)
@dataclass
class MaweFast(SampledFlowSettings, MaweScript):
    """The script's formula on a stratified sample of frame pairs, with RAFT at a low resolution.

    Series, one value per sampled pair: `pair`, `weight`, `warp_error`, `motion` and `motion_squared`. See
    `metrics.features.sampled_flow.SampledFlowPass`. A window that contains no sampled pair has no score.
    """

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        inside = (start <= series["pair"]) & (series["pair"] + 1 < stop)

        def total(values: NDArray[np.float64] | float) -> NDArray[np.float64]:
            return np.asarray(np.sum(series["weight"] * values, axis=1, where=inside))

        with np.errstate(divide="ignore", invalid="ignore"):
            return total(series["warp_error"] / (self.coeff * series["motion"])) / total(1.0)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        pairs = tables[self.flow_feature()]
        names = ("pair", "weight", "warp_error", "motion", "motion_squared")
        series = {name: to_json_list(pairs[name]) for name in names}
        value = self.window(series, 0, video.num_frames)
        parts: dict[str, Part] = {
            "pairs": len(pairs["pair"]),
            "flow_pass": self.flow_feature().identity(video.prompt),
        }
        if value is None:
            return Score(None, parts, series, explain_undefined(pairs))
        for name in ("warp_error", "motion"):
            parts[f"mean_{name}"] = float(np.average(pairs[name], weights=pairs["weight"]))
        return Score(value, parts, series)
