"""Compare how much the models move. A calm video is easy to keep stable, so the scorecard also shows motion.

The measure is the regression gate's: see `bench.analysis.temporal.paired_qualities`. It ranks nothing, because flicker
raises it too.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from statistics import geometric_mean, median

from bench.analysis.temporal.paired_qualities import MOTION, with_motion_and_contrast
from bench.store.records import Record

MIN_FLOW = 0.001
"""A lower bound in pixels per frame, because a geometric mean cannot include a frozen video's 0."""


def compare_motion(records: Sequence[Record], reference: Collection[str]) -> dict[str, float]:
    """Return each model's motion as a multiple of the average model's motion on the same prompts, by method.

    All averages are geometric, so the ratio of two results is how much more one model moves than the other.

    Args:
        records: The videos. Broken ones are left out.
        reference: The methods that make up the average. A prompt counts if it has one of them and another model.
    """
    videos = []
    for record in with_motion_and_contrast([record for record in records if not record.broken]):
        score = record.scores.get(MOTION.name)
        if score is not None and score.value:
            videos.append((record, score.value))
    return _compare_on_prompts(videos, reference)


def compare_flow(records: Sequence[Record], reference: Collection[str]) -> dict[str, float]:
    """Like `compare_motion`, but from MAWE's optical flow, for videos that have only the scores of Table 1."""
    videos = []
    for record in records:
        flow = record.scores["mawe"].parts.get("mean_motion") if "mawe" in record.scores else None
        if flow is not None and not record.broken:
            videos.append((record, max(float(flow), MIN_FLOW)))
    return _compare_on_prompts(videos, reference)


def compare_with_others(motions: Mapping[str, float], method: str, reference: Collection[str]) -> float | None:
    """Return a model's motion as a multiple of the median of the other models in `reference`. None if unknown."""
    others = [motion for other, motion in motions.items() if other in reference and other != method]
    return motions[method] / median(others) if others and method in motions else None


def _compare_on_prompts(videos: Sequence[tuple[Record, float]], reference: Collection[str]) -> dict[str, float]:
    motions: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))  # by prompt and method
    for record, motion in videos:
        motions[record.prompt_key][record.method].append(motion)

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
