"""TCuts: how many shot boundaries TransNetV2 finds, a second opinion beside the detector of SCuts.

Example: a boundary between the frames 2 and 3; the probability is high on the last frame of the old shot.
    >>> cut_boundaries([0.0, 0.1, 0.9, 0.2, 0.0])
    [3]
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from metrics.api import Part, Score, Series, metric
from metrics.errors import SettingError
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, listed
from metrics.features.networks import TRANSNET_PACKAGE, ShotBoundaries, transnet_version

__all__ = ["TransNetCuts", "cut_boundaries"]


@metric(
    name="tcuts",
    title="TCuts",
    unit="cuts",
    better="lower",
    version="2",
    definition="How many shot boundaries TransNetV2, trained on real cuts, finds in the video.",
    package=TRANSNET_PACKAGE,
    reads="",
)
@dataclass
class TransNetCuts(FeatureReader):
    """Number of shot boundaries by TransNetV2 with its released weights.

    Very short videos (32 frames) may show false ones at their ends: the network was trained on long ones.

    Series: `cuts`, the first frame of every shot but the first, ascending (one entry per cut); `probability`, one value
    per frame, high on the last frame of a shot.

    Attributes:
        threshold: probability above which a frame ends a shot.
        device: a torch device.

    Source: Souček and Lokoč, TransNet V2 (arXiv:2008.04838); weights and convention of soCzech/TransNetV2.
    """

    threshold: float = 0.5
    device: str = "cpu"

    def __post_init__(self) -> None:
        if not 0 < self.threshold < 1:
            raise SettingError(f"`threshold` is a probability between 0 and 1, not {self.threshold}")

    def features(self) -> tuple[Feature, ...]:
        return (ShotBoundaries(device=self.device),)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Returns the number of shots that begin in frames start <= i < stop, None for fewer than two frames.

        Of windows that follow each other every cut is in one, that of the shot behind it.
        """
        if stop - start < 2:
            return None
        return float(sum(start <= cut < stop for cut in series["cuts"] if cut is not None))

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        single = tables[ShotBoundaries(device=self.device)]["single"]
        cuts = cut_boundaries(single.tolist(), self.threshold)
        series: dict[str, list[float | None]] = {"cuts": [float(cut) for cut in cuts], "probability": listed(single)}
        parts: dict[str, Part] = {
            "threshold": self.threshold,
            "package": transnet_version(),
            "frames": len(single),
            "first_cut": cuts[0] if cuts else None,
            "highest": float(single.max()) if len(single) else None,
        }
        if len(single) < 2:
            return Score(None, parts, series, "a cut lies between two frames, and there are not two")
        return Score(self.window(series, 0, video.num_frames), parts, series)


def cut_boundaries(probabilities: Sequence[float], threshold: float = 0.5) -> list[int]:
    """Returns the first frame of every shot but the first.

    A run of frames above the threshold is one boundary, behind its first frame. A run that begins with the video has no
    shot before it, and one that lasts to its end none behind it: neither is a cut.
    """
    high = np.asarray(probabilities) > threshold
    rises = np.flatnonzero(high[1:] & ~high[:-1]) + 1
    return [int(i) + 1 for i in rises if not high[i:].all()]
