"""Degradation: how much worse a video gets compared with its own beginning.

Two frames per second are compared with reference frames from the beginning. Each gets a severity from 0 to 3. The score
is the highest severity that lasts for 4 s. The onset is the first frame from which a severity of 1.5 lasts that long.
Damage that continues to the end of the video can count even if less than 4 s remain. The metric's card,
docs/metric-cards/degradation.md, has the full definition.

Other modules of this package keep ordinary changes from counting as degradation:

- `reference_samples` skips a fade-in or a garbled first second, and takes later frames as the reference.
- `features.picture` crops black bars, and a still image beside the video.
- `camera` discounts the changes that come from a pan, tilt or zoom to other content.
- `scene_changes` subtracts the sudden change at a cut to a new scene.
- `requested_changes` subtracts the changes that a new prompt may have requested, such as nightfall.

Example: a video that is black for its last three seconds.
    >>> import numpy as np
    >>> frames = np.random.default_rng(0).integers(0, 256, (1, 16, 16, 3), np.uint8).repeat(40, axis=0)
    >>> frames[16:] = 0
    >>> accumulator = Degradation().begin("", fps=8.0)
    >>> accumulator.update(frames)
    >>> score = accumulator.compute()
    >>> score.value > 2, score.parts["onset_seconds"]
    (True, 2.0)
"""

from abc import abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.api import Part, Prefix, Score, Series, metric, onset_parts
from metrics.decoding import DEFAULT_FPS
from metrics.features.base import Arrays, Feature, VideoFacts
from metrics.per_frame import Columns, window_each_video
from metrics.stability.assessment import Assessment, VideoChanges
from metrics.stability.calibration import load_calibration
from metrics.stability.features.embeddings import EmbeddingReader, Embeddings
from metrics.stability.features.image_statistics import ImageStatistics
from metrics.stability.severity import can_measure_batch, find_onset, measure_batch_levels, summarize_severity
from metrics.stability.variants import BUNDLED, TEXTURE, attach_variants, list_simpler_variants, variant_of

TOO_SHORT = "degradation compares a video with its beginning, which needs at least two frames"

MIN_FRACTION_FOR_KINDS = 0.9
"""A score of a video's first frames (a prefix) reports `kinds` only if it covers this fraction of the video.

The kinds of degradation are stored only for the whole video, and may not apply to a shorter part.
"""


@dataclass
class SeverityReader(EmbeddingReader):
    """Base class of the metrics that are derived from the severity curve.

    Attributes:
        model: The variant, which is the method that judges the frames: "texture" (a bundled network), "pixels" (image
            statistics alone), "hub:facebook/dinov2-small", "hub:google/siglip-base-patch16-224", or a folder that
            contains one of these two checkpoints.
        device: The device for DINOv2 and SigLIP. On "cpu", DINOv2 needs no PyTorch.
    """

    model: str = TEXTURE
    device: str = "cpu"

    def __post_init__(self) -> None:
        self._variant = variant_of(self.model)

    def features(self) -> tuple[Feature, ...]:
        return self.features_at(DEFAULT_FPS)

    def features_at(self, fps: float) -> tuple[Feature, ...]:
        if self._variant in BUNDLED:
            return (ImageStatistics(fps),)
        return ImageStatistics(fps), Embeddings(self.model, self.device, fps)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        if video.num_frames < 2:
            return Score(None, {"variant": self._variant}, reason=TOO_SHORT)
        features = self.features_at(video.fps)  # the statistics, and any embeddings
        if (VideoChanges, features) not in video.shared:
            arrays = [tables[feature] for feature in features]
            video.shared[VideoChanges, features] = VideoChanges.measure(video, *arrays)
        changes: VideoChanges = video.shared[VideoChanges, features]

        def score_variant(variant: str) -> Score:
            return self.build_score(changes.assess(variant, load_calibration()), video)

        score = score_variant(self._variant)
        simpler_scores = {variant: score_variant(variant) for variant in list_simpler_variants(self._variant)}
        return attach_variants(score, simpler_scores)

    @abstractmethod
    def build_score(self, assessment: Assessment, video: VideoFacts) -> Score:
        """Return the metric's score for the result of one variant."""


@metric(
    name="degradation",
    title="Degradation",
    unit="0 to 3",
    better="lower",
    version="4",
    definition="How much worse the video gets than its own beginning: 0 none, 1 slight, 2 clear, 3 collapse.",
    reads="fps, switches",
    same_series=("1", "2", "3"),  # The stored series of these earlier versions can still be read.
)
@dataclass
class Degradation(SeverityReader):
    """The highest severity, relative to the beginning of a video, that lasts for four seconds.

    Degradation that begins in the last four seconds is also scored, although it cannot last that long. Its severity is
    capped at the mean severity of the video's last three seconds, so that a few bad final frames do not count in full.

    If a degraded video recovers, its score and its onset remain unchanged.

    `parts` contains:

    - `variant`: The method that judged the frames.
    - `onset_frame`: None if the score is below 1.5.
    - `onset_seconds`: None if there is no onset, or if the frame rate is unknown.
    - `kinds`: The kinds of degradation, such as blur. Empty if there is no onset. See `metrics.stability.kinds`.
    - `notes`: Remarks on the video, such as cropped bars. See `metrics.stability.remarks`.

    Series, two samples per second: `frame` (the frame index of each sample), `severity`, and `degraded` (1 from an
    onset until the video recovers). `fps` and `version` have a single value.

    A score also stores the result of every simpler variant. For example, a score of DINOv2 includes the results of
    "texture" and "pixels". The studies compare the variants by them.
    """

    def window(self, series: Series, start: int, stop: int) -> float | None:
        return summarize_severity(series, start, stop)

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        if stop <= start or not can_measure_batch(series):
            return window_each_video(self, series, start, stop)
        return np.asarray(measure_batch_levels(series, start, stop).max(axis=1))

    def score_prefix(self, prefix: Prefix) -> Score:
        onset = find_onset(prefix.series, 0, prefix.num_frames)
        is_nearly_whole = prefix.num_frames >= MIN_FRACTION_FOR_KINDS * prefix.full_num_frames
        kinds = prefix.full_score.parts.get("kinds") if onset is not None and is_nearly_whole else ""
        return Score(prefix.value, {**onset_parts(onset, prefix.fps), "kinds": kinds}, prefix.series)

    def build_score(self, assessment: Assessment, video: VideoFacts) -> Score:
        parts: dict[str, Part] = {
            "variant": assessment.variant,
            **onset_parts(find_onset(assessment.series), video.fps),
            "kinds": assessment.kinds,
            "notes": assessment.notes,
        }
        return Score(self.window(assessment.series, 0, video.num_frames), parts, assessment.series)
