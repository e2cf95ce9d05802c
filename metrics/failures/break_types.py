"""Types shared by the detectors of breaks: visible defects in a video, such as a cut, a freeze or a drift."""

from collections.abc import Mapping, Sequence
from typing import Final, Literal, NamedTuple

import numpy as np
from numpy.typing import NDArray

from metrics.packed_series import has_values, to_array

Array = NDArray[np.float64]

Kind = Literal[
    "cut",
    "seam",
    "loop",
    "freeze",
    "colour",
    "exposure",
    "sharpness",
    "noise",
    "text",
    "identity",
    "flash",
    "structure",
    "stagnation",
    "broken",
    "repeat",
    "reversal",
    "moving_still",
]

# Caution: "loop" means a reset, and "repeat" means a loop. Output files contain both, so they cannot change.
RESET: Final = "loop"
"""The kind for a sudden return to the video's opening."""

LOOP: Final = "repeat"
"""The kind for a replay of earlier frames."""

SeriesByMetric = Mapping[str, Mapping[str, Sequence[float | None]]]
"""The stored series of a video, by metric and series name."""

ASSUMED_FPS = 10.0
"""The frame rate that the detectors assume for a video without one."""

NEIGHBORHOOD = 8
"""The number of frames on either side of a jump or a freeze that count as its surroundings."""


class Finding(NamedTuple):
    """A break as a detector reports it.

    Attributes:
        frame: The first affected frame.
        kind: The kind of break.
        evidence: The measured effect divided by the detector's threshold.
        metric: The metric whose score shows the break.
        size: The size of the effect, in `unit`.
        unit: The unit of `size`.
        label: A more specific name than `kind` to show to users, such as "jump" for a "cut" within one scene.
    """

    frame: int
    kind: Kind
    evidence: float
    metric: str
    size: float
    unit: str
    label: str = ""


def read_series(series: SeriesByMetric, metric: str, name: str) -> Array | None:
    """Return a stored series as an array with NaN for undefined values, or None if it is missing or empty."""
    if not has_values(series.get(metric, {}), name):
        return None
    return to_array(series[metric], name)
