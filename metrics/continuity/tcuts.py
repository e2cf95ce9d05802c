"""TCuts: the number of shot boundaries that TransNetV2 detects. It complements the rule-based detector of SCuts.

Example: a cut between frames 2 and 3. The probability peaks on the last frame of the earlier shot.
    >>> cut_boundaries([0.0, 0.1, 0.9, 0.2, 0.0])
    [3]
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from metrics.api import Part, Score, Series, metric
from metrics.errors import SettingError
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.features.networks import TRANSNET_PACKAGE, ShotBoundaries, transnet_version


@metric(
    name="tcuts",
    title="TCuts",
    unit="cuts",
    better="lower",
    version="2",
    definition="The number of shot boundaries found by TransNetV2, a model trained to detect cuts.",
    package=TRANSNET_PACKAGE,
    reads="",
)
@dataclass
class TransNetCuts(FeatureReader):
    """The number of shot boundaries that the pretrained TransNetV2 detects.

    The model was trained on long videos, and may report false cuts at the ends of very short ones (32 frames).

    Series: `cuts`, the first frame of every shot except the first, in ascending order. `probability`, one value per
    frame, which peaks on the last frame of a shot.

    Attributes:
        threshold: The probability above which a frame belongs to a cut.
        device: The torch device.

    Source: Souček and Lokoč, TransNet V2 (arXiv:2008.04838); weights and convention of soCzech/TransNetV2.
    """

    threshold: float = 0.5
    device: str = "cpu"

    def __post_init__(self) -> None:
        if not 0 < self.threshold < 1:
            raise SettingError(f"`threshold` must be a probability between 0 and 1, not {self.threshold}")

    def features(self) -> tuple[Feature, ...]:
        return (ShotBoundaries(device=self.device),)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Count the shots that start in frames start <= i < stop. Return None for fewer than two frames.

        With consecutive windows, each cut counts once, in the window where the new shot starts.
        """
        if stop - start < 2:
            return None
        return float(sum(start <= cut < stop for cut in series["cuts"] if cut is not None))

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        # TransNetV2 has two outputs. "single" marks one frame of each transition, and "many" marks all of its frames.
        probabilities = tables[ShotBoundaries(device=self.device)]["single"]
        cuts = cut_boundaries(probabilities.tolist(), self.threshold)
        series: dict[str, list[float | None]] = {
            "cuts": [float(cut) for cut in cuts],
            "probability": to_json_list(probabilities),
        }
        parts: dict[str, Part] = {
            "threshold": self.threshold,
            "package": transnet_version(),
            "frames": len(probabilities),
            "first_cut": cuts[0] if cuts else None,
            "highest": float(probabilities.max()) if len(probabilities) else None,
        }
        if len(probabilities) < 2:
            return Score(None, parts, series, "cut detection needs at least two frames")
        return Score(self.window(series, 0, video.num_frames), parts, series)


def cut_boundaries(probabilities: Sequence[float], threshold: float = 0.5) -> list[int]:
    """Return the first frame of every shot except the first.

    A run of consecutive frames above the threshold is one cut. The new shot begins one frame after the run's first
    frame. A run that includes the first or the last frame of the video does not separate two shots, and is ignored.
    """
    is_high = np.asarray(probabilities) > threshold
    cuts = []
    for frame in np.flatnonzero(is_high).tolist():
        starts_run = frame > 0 and not is_high[frame - 1]
        if not starts_run:
            continue
        reaches_last_frame = is_high[frame:].all()
        if not reaches_last_frame:
            cuts.append(frame + 1)
    return cuts
