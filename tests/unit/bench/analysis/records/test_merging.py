"""Folders with the same videos give the same table in any order, with the best result that any of them has."""

from itertools import permutations

import pytest

from bench.analysis.records.sources import gather
from bench.store.records import StoredScore
from metrics.runtime.availability import OMITTED
from tests.support import stores

NO_VIDEO = {"num_frames": 0, "video_sha256": "", "video_bytes": 0, "scores": {}, "reason": "no luck"}

PROGRESS = [
    {**NO_VIDEO, "status": "skipped"},
    {**NO_VIDEO, "status": "failed"},
    {"scores": {}},
    {"scores": {"wobble": StoredScore(None, status="skipped", reason="no weights")}},
    {"scores": {"wobble": StoredScore(None, status="failed", reason="out of memory")}},
    {"scores": {"wobble": StoredScore(0.5, {OMITTED: "penalty"}, version="1")}, "broken": ""},
    {"broken": "", "cost": {"wobble_seconds": 2.0}},
]
"""The states of one video, from the least to the most finished."""


@pytest.mark.slow
@pytest.mark.parametrize("best", range(1, len(PROGRESS)))
def test_the_most_finished_state_wins(best, tmp_path):
    info = stores.info("run", ["ours"], prompts=stores.PROMPTS[:1])
    states = PROGRESS[: best + 1]
    folders = [stores.run(tmp_path / str(number), info, {"ours": 1}, **state) for number, state in enumerate(states)]
    (expected,) = gather([folders[-1]]).records
    for first, second in permutations(folders[:-1], 2) if best > 1 else [folders[:1] * 2]:
        for order in ([folders[-1], first], [first, folders[-1]], [first, folders[-1], second]):
            merged = gather(order)
            assert (merged.records, merged.merge_warnings) == ((expected,), ())


def test_a_video_is_shown_from_the_folder_that_has_its_file(tmp_path):
    info = stores.info("run", ["ours"], prompts=stores.PROMPTS[:1])
    without_file, with_file = (stores.run(tmp_path / name, info, {"ours": 1}) for name in "ab")
    (record,) = with_file.records()
    stores.write_flat_video(with_file.video_path(record), 100)
    for order in permutations([without_file, with_file]):
        assert gather(order).videos[record.key] == with_file.video_path(record)
