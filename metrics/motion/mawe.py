"""MAWE (motion-aware warp error): the error of predicting each frame with optical flow, per unit of motion.

For frames i and i + 1, let W_i be the warp error, O_i the mean magnitude of the flow, and Q_i its mean squared
magnitude. StreamingT2V has two formulas, whose means run over all i:

    `mawe`, from the paper's appendix:        mean(W_i) / mean(Q_i)
    `mawe_script`, from the authors' script:  mean(W_i / (9.5 * O_i))

The results can differ tenfold or more. Table 1 ranks the first. Scoring `mawe` gives both, from one pass.

A score takes four steps. `FlowStatisticsPass` in metrics/features/flow_statistics.py runs the first three.

1. Resize the frames to 720 x 720: `resize_frames` in metrics/flow/resizing.py.
2. Estimate the flow from frame i to frame i + 1, by default with RAFT: `load_estimator` in metrics/flow/estimators.py.
3. Warp frame i along the flow, and measure W_i, O_i and Q_i: `pair_numbers` in metrics/flow/warping.py.
4. Divide the warp error by the motion: `Mawe.windows` below.

docs/metric-cards/mawe.md gives the cost, and compares the results with published values.

Example: the score of a window is computed from the series alone.
    >>> series = {"warp_error": [4.0, 6.0], "motion": [2.0, 2.0], "motion_squared": [4.0, 4.0], "known": [9, 9]}
    >>> Mawe().window(series, 0, 3)
    1.25
    >>> round(MaweScript(coeff=1.0).window(series, 0, 3), 6)
    2.5
    >>> Mawe().window(series, 0, 1) is None
    True
"""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.api import Part, Prefix, Score, Series, metric, row_means
from metrics.errors import SettingError
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.features.flow_statistics import FlowSettings
from metrics.per_frame import Columns, WindowedMetric


@metric(
    name="mawe",
    title="MAWE",
    unit="grey levels² per squared pixel of motion",
    better="lower",
    version="3",
    same_series=("1", "2"),
    definition="Motion-aware warp error: the mean error of predicting each frame with optical flow, divided by the "
    "mean squared motion.",
    reads="",
)
@dataclass
class Mawe(FlowSettings, WindowedMetric, FeatureReader):
    """The motion-aware warp error, as the paper defines it.

    Series: `warp_error`, `motion`, `motion_squared` and `known`. Index i is the pair of frames i and i + 1, and
    non-finite values are None. See `metrics.features.flow_statistics.FlowStatisticsPass`.

    Attributes:
        coeff: The script's constant. It affects only `mawe_script` and the details of a score.

    Source: StreamingT2V (arXiv:2403.14773 v2), appendix, and its released `mawe.py:59-95` (coefficient, updates, size).
    """

    coeff: float = 9.5

    def __post_init__(self) -> None:
        if not self.coeff > 0:
            raise SettingError(f"`coeff` divides the warp error and must be positive, not {self.coeff}")

    def features(self) -> tuple[Feature, ...]:
        return (self.flow_feature(),)

    def get_pair_distance(self, series: Series) -> int:
        """Return 1, because consecutive frames are compared."""
        return 1

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        warp_error, motion_squared = (
            _select_pairs(series[name], start, stop) for name in ("warp_error", "motion_squared")
        )
        with np.errstate(divide="ignore", invalid="ignore"):
            return row_means(warp_error) / row_means(motion_squared)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        pairs = tables[self.flow_feature()]
        series: dict[str, list[float | None]] = {
            name: to_json_list(pairs[name]) for name in ("warp_error", "motion", "motion_squared", "known")
        }
        value = self.window(series, 0, video.num_frames)
        parts: dict[str, Part] = {"coeff": self.coeff, "flow": self.flow, "size": self.size}
        parts["flow_pass"] = self.flow_feature().identity(video.prompt)
        parts |= _count_unusual_pairs(pairs) | _summarize_pairs(pairs, self.coeff)
        return Score(value, parts, series, "" if value is not None else explain_undefined(pairs))

    def score_prefix(self, prefix: Prefix) -> Score:
        return Score(prefix.value, summarize_series(prefix.series, self.coeff), prefix.series)


@metric(
    name="mawe_script",
    title="MAWE (script)",
    unit="grey levels² per pixel of motion",
    better="lower",
    version=Mawe.info.version,
    same_series=Mawe.info.same_series,
    definition="MAWE as in the authors' script: the mean over all frame pairs of the warp error per unit of motion.",
    reads="",
)
@dataclass
class MaweScript(Mawe):
    """The motion-aware warp error, as the authors' script computes it. It has the series of `Mawe`."""

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        warp_error, motion = (_select_pairs(series[name], start, stop) for name in ("warp_error", "motion"))
        with np.errstate(divide="ignore", invalid="ignore"):
            return row_means(warp_error / (self.coeff * motion))


def derive_script_score(mawe: Score) -> Score:
    """Return the score of `mawe_script`, which is among the details of a score of `mawe`."""
    value = mawe.parts.get("official")
    if isinstance(value, int | float):
        return Score(float(value), mawe.parts, mawe.series)
    return Score(None, mawe.parts, mawe.series, mawe.reason or "a frame pair has no motion to divide by")


def _select_pairs(values: NDArray[np.float64], start: int, stop: int) -> NDArray[np.float64]:
    """Return the values of the pairs of frames start <= i < stop."""
    return values[:, start : max(stop - 1, start)]


def summarize_series(series: Series, coeff: float) -> dict[str, Part]:
    """Return the details of a score that follow from its stored series, such as the value of each formula."""
    return _summarize_pairs({name: np.array(values, dtype=np.float64) for name, values in series.items()}, coeff)


def _ratio_of_means(numerators: NDArray[np.float64], denominators: NDArray[np.float64]) -> float | None:
    with np.errstate(divide="ignore", invalid="ignore"):
        value = np.mean(numerators) / np.mean(denominators) if len(numerators) else np.nan
    return float(value) if np.isfinite(value) else None


def _count_unusual_pairs(pairs: Arrays) -> dict[str, Part]:
    """Count degenerate frame pairs. A few of them can dominate a mean of ratios."""
    warp_error, motion, known = pairs["warp_error"], pairs["motion"], pairs["known"]
    return {
        "pairs": len(motion),
        "zero_motion_pairs": int((motion == 0).sum()),
        "zero_error_pairs": int((warp_error == 0).sum()),
        "nonfinite_pairs": int((~np.isfinite(motion)).sum()),
        "unknown_pairs": int((known == 0).sum()),
        "known_fraction": float(known.mean() / pairs["cells"][0]) if len(known) else None,
    }


def _summarize_pairs(pairs: Arrays, coeff: float) -> dict[str, Part]:
    """Return the script's ("official") and the paper's MAWE, and statistics of the ratios. None means undefined."""
    warp_error, motion = pairs["warp_error"].astype(np.float64), pairs["motion"].astype(np.float64)
    with np.errstate(divide="ignore", invalid="ignore"):
        ratios = warp_error / (coeff * motion)
    usable = np.flatnonzero(np.isfinite(ratios))
    worst = int(usable[np.argmax(ratios[usable])]) if len(usable) else None
    finite = np.isfinite(motion)
    return {
        "official": float(ratios.mean()) if len(ratios) and len(usable) == len(ratios) else None,
        "paper": _ratio_of_means(warp_error, pairs["motion_squared"]),
        "ratio_of_means": _ratio_of_means(warp_error, coeff * motion),
        "mean_warp_error": float(warp_error.mean()) if len(warp_error) else None,
        "mean_motion": float(motion[finite].mean()) if finite.any() else None,
        "median_pair_ratio": float(np.median(ratios[usable])) if len(usable) else None,
        "max_pair_ratio": float(ratios[worst]) if worst is not None else None,
        "max_pair": worst,
    }


def explain_undefined(pairs: Arrays) -> str:
    """Return why the flow statistics of a video give no score."""
    counts = _count_unusual_pairs(pairs)
    if not counts["pairs"]:
        return "MAWE compares consecutive frames and needs at least two"
    if counts["nonfinite_pairs"]:
        return f"the flow of {counts['nonfinite_pairs']} of {counts['pairs']} frame pairs is not finite"
    return f"{counts['zero_motion_pairs']} of {counts['pairs']} frame pairs have no motion to divide by"
