"""Which lengths and first chunks count as equal."""

from __future__ import annotations

from dataclasses import replace

from bench.analysis.ranking.mismatches import find_mismatched_models
from bench.store.external_videos import ASSUMED_RATE_FLAG
from bench.store.records import Record
from tests.support.sample_run import PROMPTS, record


def test_equal_durations_at_different_frame_rates_are_the_same_length() -> None:
    def made(method: str, frames: int, fps: float) -> Record:
        return record(method, PROMPTS[0], 1.0, num_frames=frames, fps=fps)

    slow, fast, short = made("slow", 81, 16.0), made("fast", 121, 24.0), made("short", 60, 24.0)
    assert find_mismatched_models([slow, fast], "length") == frozenset()
    assert (
        find_mismatched_models([slow, fast, short], "length")
        == find_mismatched_models([short, slow, fast], "length")
        == {"short"}
    )
    others = [record(r.method, PROMPTS[1], 1.0, num_frames=r.num_frames - 1, fps=r.fps) for r in (slow, fast)]
    assert find_mismatched_models([*others, fast, slow], "length") == frozenset()
    assert find_mismatched_models([fast, made("as many", 121, 8.0)], "length") == frozenset()
    assert find_mismatched_models([made("slow", 33, 16.0), made("fast", 49, 24.0)], "length") == frozenset()
    assert find_mismatched_models([fast, made("one more", 122, 24.0)], "length") == {"one more"}
    assert find_mismatched_models([slow, replace(fast, flags=(ASSUMED_RATE_FLAG,))], "length") == {"fast"}


def test_the_most_common_first_chunk_is_the_shared_one() -> None:
    def made(method: str, start: str) -> Record:
        return record(method, PROMPTS[0], 1.0, start=start)

    assert find_mismatched_models([made("a", "x"), made("b", "y"), made("c", "y")], "start") == {"a"}
    assert find_mismatched_models([made("a", "x"), made("b", "y")], "start") == {"b"}
    assert find_mismatched_models([made("a", "x"), made("b", "")], "start") == frozenset()
