"""A change of the subject is a break only if it lasts."""

import numpy as np
import pytest

from bench.analysis.temporal.break_detection import find_breaks
from bench.store.records import StoredScore
from tests.support.series.onsets import degradation, events


@pytest.mark.parametrize(
    ("similarity", "expected"),
    [
        ([0.9] * 59 + [0.1] * 40, [("identity", 60)]),
        (np.linspace(1.0, 0.6, 99).tolist(), []),
        ([0.9] * 30 + [0.1] * 30 + [0.9] * 39, []),
    ],
    ids=["another subject", "slow camera motion", "the subject returns"],
)
def test_the_subject_changes_only_if_the_video_ends_far_from_its_start(similarity, expected):
    scores = {"degradation": degradation(), "subject_consistency": StoredScore(0.5, series={"first": similarity})}
    assert events(find_breaks(scores, 10.0)) == expected


def test_the_onset_of_subject_drift_replaces_the_estimate_from_subject_consistency():
    consistency = StoredScore(0.5, series={"first": [0.9] * 59 + [0.1] * 40})
    scores = {"degradation": degradation(), "subject_consistency": consistency}
    changed = StoredScore(0.9, parts={"onset_frame": 20, "onset_seconds": 2.0})
    assert events(find_breaks({**scores, "subject_drift": changed}, 10.0)) == [("identity", 20)]
    kept = StoredScore(0.2, parts={"onset_frame": None, "onset_seconds": None})
    assert events(find_breaks({**scores, "subject_drift": kept}, 10.0)) == []
