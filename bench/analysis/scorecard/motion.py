"""Compare how much the models move. A calm video is easy to keep stable, so the scorecard also shows motion.

The measure is the regression gate's: see `bench.analysis.temporal.paired_qualities`. It ranks nothing, because flicker
raises it too.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from statistics import geometric_mean

from bench.analysis.temporal.paired_qualities import MOTION, with_motion_and_contrast
from bench.store.records import Record


def compare_motion(records: Sequence[Record], reference: Collection[str]) -> dict[str, float]:
    """Return each model's motion as a multiple of the average model's motion on the same prompts, by method.

    All averages are geometric, so the ratio of two results is how much more one model moves than the other.

    Args:
        records: The videos. Broken ones are left out.
        reference: The methods that make up the average. A prompt counts if it has one of them and another model.
    """
    motions: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))  # by prompt and method
    for record in with_motion_and_contrast([record for record in records if not record.broken]):
        score = record.scores.get(MOTION.name)
        if score is not None and score.value:
            motions[record.prompt_key][record.method].append(score.value)

    ratios: dict[str, list[float]] = defaultdict(list)
    for videos_by_method in motions.values():
        means = {method: geometric_mean(values) for method, values in videos_by_method.items()}
        reference_means = [mean for method, mean in means.items() if method in reference]
        if len(means) < 2 or not reference_means:
            continue
        average = geometric_mean(reference_means)
        for method, mean in means.items():
            ratios[method].append(mean / average)
    return {method: geometric_mean(values) for method, values in ratios.items()}
