"""Brightness: mean grey level."""

import dataclasses

from metrics.api import Score, mean_or_none, metric


@metric(name="brightness", title="Brightness", unit="0..255", better="higher", version="1")
@dataclasses.dataclass
class Brightness:
    """Mean grey level."""

    def begin(self, prompt, fps):
        return _Sum(self)

    def window(self, series, start, stop):
        return mean_or_none(series["grey"][start:stop])


class _Sum:
    def __init__(self, metric):
        self.metric, self.grey = metric, []

    def update(self, frames):
        self.grey += [float(f.mean()) for f in frames]

    def compute(self, seams=()):
        series = {"grey": self.grey}
        return Score(self.metric.window(series, 0, len(self.grey)), {}, series)
