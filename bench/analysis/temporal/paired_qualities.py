"""Motion, contrast and sharpness: qualities that a model can give up to score better on stability.

A slow or pale video may be what its prompt asks for. A loss therefore shows only against another model's video of the
same prompt. metrics/cards/exposure.toml defines the four `QUALITY_METRICS`.

All four are measured until the first prompt change. Contrast and motion also end where a video degrades, but not before
`MIN_SECONDS`.

Example: the second model moves a quarter as much on one prompt, and twice as much on the other.
    >>> relative_to_larger(np.array([[8.0, 1.0], [2.0, 2.0]])).tolist()
    [[100.0, 50.0], [25.0, 100.0]]
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from bench.analysis.metric_names import EXPOSURE, STILLNESS
from bench.analysis.stats.intervals import Array
from bench.analysis.temporal.derived_scores import (
    BLUR,
    NOISE,
    WHOLE_FRAME_BLUR_SERIES,
    select_blur_series,
    with_noise_and_blur,
)
from bench.analysis.temporal.onset_breaks import has_degradation
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo
from metrics.failures.switches import Switches
from metrics.packed_series import has_values, to_array
from metrics.stability import DEGRADATION

MOTION = MetricInfo(
    name="relative_motion",
    title="Relative motion",
    unit="% of the pair's maximum",
    better="higher",
    version="1",
    definition="How fast the image changes, compared with the faster video of the pair.",
    resolution=33.0,
    large_loss=33.0,
)

CONTRAST = MetricInfo(
    name="relative_contrast",
    title="Relative contrast",
    unit="% of the pair's maximum",
    better="higher",
    version="1",
    definition="The standard deviation of luma, compared with the larger one in the pair.",
    resolution=25.0,
    large_loss=25.0,
)

RELATIVE_METRICS = (MOTION, CONTRAST)
"""Records hold the absolute values of these metrics. Apply `relative_to_larger` after pairing them."""

QUALITY_METRICS = (NOISE, BLUR, *RELATIVE_METRICS)
"""A gain on these metrics is no improvement: compression, sharpening, shaking or burning out also achieves one."""

MIN_SECONDS = 5.0
"""At least this much of a video is measured, even if it degrades earlier."""

JUMP_PERCENTILE = 90
"""Frame differences are capped at this percentile, so that cuts and flashes do not count as motion."""

MIN_CONTRAST = 1.0
MIN_MOTION = 0.02
"""Lower bounds in gray levels, and in multiples of the contrast per second. They make two static videos equal."""

MIN_AFFECTED_FRACTION = 2 / 3
"""`describe_losses` names only a loss that at least this fraction of the pairs shows."""


def relative_to_larger(values: Array) -> Array:
    """Return positive values of shape [2, pairs] in percent of the larger value of each pair."""
    percentages: Array = 100 * (values / values.max(axis=0))
    return percentages


def with_motion_and_contrast(records: Sequence[Record]) -> list[Record]:
    """Add both scores to the records that have the series for them.

    Motion is measured on thumbnails, which blur, grain and compression hardly affect. If the scores lack them for some
    of the videos, it is measured on the full frames of all of them.
    """
    measurable = [record for record in records if _is_measurable(record)]
    has_thumbnails = all("thumbnail_difference" in record.scores[STILLNESS].series for record in measurable)
    series = "thumbnail_difference" if has_thumbnails else "difference"
    use_onset = all(has_degradation(record.scores) for record in measurable)
    extended = []
    for record in records:
        scores = _measure(record, series, use_onset=use_onset) if _is_measurable(record) else {}
        extended.append(replace(record, scores={**record.scores, **scores}))
    return extended


def _is_measurable(record: Record) -> bool:
    if record.status != "ok" or not {STILLNESS, EXPOSURE} <= record.scores.keys():
        return False
    has_motion = has_values(record.scores[STILLNESS].series, "difference")
    return has_motion and has_values(record.scores[EXPOSURE].series, "contrast")


def _measure(record: Record, difference_series: str, *, use_onset: bool) -> dict[str, StoredScore]:
    """Measure a video until its first prompt switch, or until it degrades.

    Degradation often adds contrast and flicker. A model that avoids it must not seem to have lost them.
    """
    stop = min(Switches.of(record).frames, default=record.num_frames)
    onset = record.scores[DEGRADATION].parts["onset_frame"] if use_onset else None
    if onset is not None:
        stop = min(stop, max(int(onset), round(MIN_SECONDS * record.fps)))
    exposure = record.scores[EXPOSURE]
    contrasts = to_array(exposure.series, "contrast")[:stop]
    contrast = max(255 * float(contrasts.mean()), MIN_CONTRAST)
    differences = to_array(record.scores[STILLNESS].series, difference_series)[:stop]
    without_jumps = np.minimum(differences, np.percentile(differences, JUMP_PERCENTILE))
    motion = max(record.fps * float(without_jumps.mean()) / contrast, MIN_MOTION)
    return {
        MOTION.name: StoredScore(motion, version=MOTION.version, profile=exposure.profile),
        CONTRAST.name: StoredScore(contrast, version=CONTRAST.version, profile=exposure.profile),
    }


def describe_losses(videos: Sequence[Record], other_videos: Sequence[Record], *, with_motion: bool = True) -> list[str]:
    """Return what a model has lost against another one, such as ["72% less motion", "30% less contrast"].

    A loss must be as large as the regression gate requires, and show in most pairs. It need not be significant, because
    it only qualifies the statement that a model is better. Sharpness is left out if a video has only
    `WHOLE_FRAME_BLUR_SERIES`.

    Args:
        videos: The records of the model.
        other_videos: The records of the other model. Videos are paired by prompt and seed.
        with_motion: Whether to include the motion, or only the contrast and the sharpness.
    """
    records = _pair_videos(videos, other_videos)
    losses = []
    nouns = {MOTION: "motion", CONTRAST: "contrast"} if with_motion else {CONTRAST: "contrast"}
    for metric, noun in nouns.items():
        own, other = relative_to_larger(_read_pairs(records, metric))
        if _is_clear_loss(other - own, metric):
            losses.append(f"{np.mean(other - own):.0f}% less {noun}")
    own, other = _read_pairs(records, BLUR)
    if select_blur_series(records) != WHOLE_FRAME_BLUR_SERIES and _is_clear_loss(own - other, BLUR):
        losses.append(f"less sharpness (edge width {own.mean():.2f} versus {other.mean():.2f} pixels)")
    return losses


def moves_clearly_more(videos: Sequence[Record], other_videos: Sequence[Record]) -> bool:
    """Return whether a model moves so much more than another one that `describe_losses` names the other's loss."""
    own, other = relative_to_larger(_read_pairs(_pair_videos(videos, other_videos), MOTION))
    return _is_clear_loss(own - other, MOTION)


def _pair_videos(videos: Sequence[Record], other_videos: Sequence[Record]) -> list[Record]:
    """Return the intact videos that have a partner, followed by these partners, with the scores of all qualities."""
    others = {(video.prompt_key, video.seed): video for video in other_videos if not video.broken}
    paired = [video for video in videos if not video.broken and (video.prompt_key, video.seed) in others]
    partners = [others[video.prompt_key, video.seed] for video in paired]
    return with_noise_and_blur(with_motion_and_contrast([*paired, *partners]))


def _read_pairs(records: Sequence[Record], metric: MetricInfo) -> Array:
    """Return the values of the first and the second half of the records as [2, pairs], without incomplete pairs."""
    values = [record.scores[metric.name].value if metric.name in record.scores else None for record in records]
    pairs = np.array(values, dtype=np.float64).reshape(2, len(records) // 2)
    return pairs[:, np.isfinite(pairs).all(axis=0)]


def _is_clear_loss(losses: Array, metric: MetricInfo) -> bool:
    if not len(losses):
        return False
    return bool(losses.mean() >= metric.resolution and np.mean(losses > 0) >= MIN_AFFECTED_FRACTION)
