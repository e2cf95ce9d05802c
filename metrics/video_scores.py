"""The result of `metrics.score` and `metrics.score_frames`. pandas and Matplotlib are imported on first use."""

from __future__ import annotations

import copy
import html
from collections.abc import Iterable, Mapping
from functools import cached_property
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

from metrics.api import Metric, MetricInfo, Score
from metrics.content import KINDS
from metrics.errors import SettingError, WeightsError
from metrics.names import find_name, list_metric_titles

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes


class VideoScores(dict[str, Score]):
    """The scores of one video: a dictionary by metric name that prints as a table and can plot a metric over time.

    Attributes:
        broken: "blank", "noise" or "unrelated" if the video is broken from its start, otherwise "". As in every table,
            its `degradation` is then 3 and its `stable_time` is 0. Its other scores are as measured and may look good.
        warnings: Findings that change no score, such as "is blank from 5.0 to 8.0 s".

    Example:
        >>> import numpy as np, metrics
        >>> video = np.repeat(np.uint8([0, 0, 51, 51]), 8 * 8 * 3).reshape(4, 8, 8, 3)
        >>> scores = metrics.score_frames(video, fps=2, metrics=["flickering"])
        >>> scores.over_time("flickering")
           frame  seconds  value
        0      0      0.0    1.0
        1      1      0.5    0.8
        2      2      1.0    1.0
    """

    def __init__(
        self,
        scores: Mapping[str, Score] | Iterable[tuple[str, Score]] = (),
        metrics: Mapping[str, Metric | WeightsError] = MappingProxyType({}),
        num_frames: int = 0,
        fps: float = 1.0,
        *,
        broken: str = "",
        warnings: Iterable[str] = (),
    ) -> None:
        super().__init__(scores)
        self.broken = broken
        self.warnings = tuple(warnings)
        self._metrics = {
            name: _copy_without_networks(metric)
            for name, metric in metrics.items()
            if not isinstance(metric, WeightsError)
        }
        self._num_frames = num_frames
        self._fps = fps
        if metrics:
            self._add_script_mawe()

    def _add_script_mawe(self) -> None:
        """Add `mawe_script` if there is a score of `mawe`, whose details contain it."""
        from metrics.motion.mawe import Mawe, MaweScript, derive_script_score

        name = MaweScript.info.name
        if name in self or Mawe.info.name not in self:
            return
        self[name] = derive_script_score(self[Mawe.info.name])
        if isinstance(mawe := self._metrics.get(Mawe.info.name), Mawe):
            self._metrics[name] = MaweScript(coeff=mawe.coeff)

    def to_dataframe(self) -> pd.DataFrame:
        """Return one row per metric, with the columns metric, value (NaN if undefined), unit, better and reason."""
        import pandas as pd

        rows = []
        for name, score in self.items():
            unit, better = "", ""
            if info := self._find_info(name):
                unit, better = info.unit, info.better
            rows.append((name, score.value, unit, better, score.reason))
        return pd.DataFrame(rows, columns=["metric", "value", "unit", "better", "reason"]).astype({"value": float})

    def over_time(self, metric: str) -> pd.DataFrame:
        """Return a metric's values over time, in its own unit, with the columns frame, seconds and value.

        There is one row per frame, frame pair or sampled frame, depending on what the metric measures. Other metrics,
        such as cut counts, get one row per 16 frames. `frame` and `seconds` give the start of a row's interval,
        or its end for a metric that is defined only from the start of the video. `time_to_failure` and `stable_time`
        rise with the time until the video fails, and then stay constant. A metric that was skipped has no rows.

        Raises:
            SettingError: The metric is not among these scores.
        """
        from metrics.curves import compute_curve, compute_survived_time, tabulate_curve
        from metrics.failures.time_to_failure import TIME_TO_FAILURE
        from metrics.stability.stable_time import StableTime

        metric = self._find_name(metric)
        if metric not in self:
            raise SettingError(f"the metric {metric!r} was not scored. Available: {', '.join(self)}")
        if self._find_info(metric) is TIME_TO_FAILURE or isinstance(self._metrics.get(metric), StableTime):
            return compute_survived_time(self[metric].value, self._num_frames, self._fps)
        if metric not in self._metrics:  # Its weights are missing.
            return tabulate_curve({}, self._fps)
        return compute_curve(self._metrics[metric], self[metric].series, self._num_frames, self._fps)

    def plot_over_time(self, metric: str, ax: Axes | None = None, *, label: str = "") -> Axes:
        """Plot `over_time(metric)` on a Matplotlib axis, by default in a new figure. `label` adds a legend entry."""
        from metrics.curves import plot_curves

        metric = self._find_name(metric)
        curve = self.over_time(metric)
        info = self._find_info(metric)
        if info is None:
            raise SettingError(f"{metric} has no values to plot: {self[metric].reason}")
        return plot_curves({label: [curve]}, info, ax)

    def __repr__(self) -> str:
        table = self.to_dataframe().to_string(index=False, na_rep="-", float_format="{:.4g}".format)
        return "\n".join([table, *self._describe_content()])

    def _repr_html_(self) -> str:
        table = self.to_dataframe().to_html(index=False, na_rep="-", float_format="{:.4g}".format)
        return "".join([table, *(f"<p>{html.escape(sentence)}</p>" for sentence in self._describe_content())])

    def _find_name(self, text: str) -> str:
        names = [(name, name) for name in self]  # A metric whose weights are missing has no description.
        titles = list_metric_titles(filter(None, map(self._find_info, self)))
        return find_name(text, [*names, *titles], error=SettingError)

    def _find_info(self, name: str) -> MetricInfo | None:
        from metrics.failures.time_to_failure import TIME_TO_FAILURE

        if name in self._metrics:
            return self._metrics[name].info
        return TIME_TO_FAILURE if name == TIME_TO_FAILURE.name else None

    def _describe_content(self) -> list[str]:
        from metrics.failures.rules import FAILURE_KINDS
        from metrics.failures.time_to_failure import TIME_TO_FAILURE, read_checks

        if self.broken:
            return [f"The video is broken from the start ({KINDS[self.broken]})."]
        sentences = [f"The video {warning}." for warning in self.warnings]
        failure = self.get(TIME_TO_FAILURE.name)
        if failure is not None and read_checks(failure) and failure.parts["cause"]:
            verb = FAILURE_KINDS[str(failure.parts["cause"])].verb
            sentences.insert(0, f"The video fails at {failure.value:.1f} s: it {verb}.")
        return sentences

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle as a plain dictionary, because the class of a user's metric may not be importable."""
        return dict, (dict(self),)


def _copy_without_networks(metric: Metric) -> Metric:
    """Return a copy of a metric without its cached properties, so that a result does not hold on to GPU memory."""
    duplicate = copy.copy(metric)
    for name in list(getattr(duplicate, "__dict__", ())):
        if isinstance(getattr(type(metric), name, None), cached_property):
            del vars(duplicate)[name]
    return duplicate
