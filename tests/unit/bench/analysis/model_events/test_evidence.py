"""A fault at the joins needs more evidence in a larger report, and reaches the gate's verdict."""

from dataclasses import replace

from bench.gate.gate import CompareOptions, compare_versions
from bench.gate.runs import combine_versions
from tests.support.reports import make_sources
from tests.support.series.events import JOINS, at_joins, make_jumping_run, make_video, make_videos, name_events


def make_jumping_videos(num_other_jumps):
    """Return three videos that jump at frame 128. Each further jump, at a time of its own, makes that less unusual."""
    videos = []
    for prompt in range(3):
        other_jumps = [start + 9 * prompt for start in (10, 38, 66, 150)[:num_other_jumps]]
        videos.append(make_video(prompt, *at_joins("motion", 4, 1, [128, *other_jumps]), length=256))
    return videos


def test_the_significance_level_is_divided_among_windows_and_models():
    other_models = [replace(video, method=method) for method in "bcdefgh" for video in make_videos(count=3, length=32)]
    assert name_events(make_jumping_videos(2)) == ["jumps by 4.0× its motion at 8.0 s"]
    assert name_events(make_jumping_videos(4)) == []
    assert name_events(make_jumping_videos(2) + other_models) == []


def test_the_gate_fails_on_joins_that_fail_no_single_video():
    old, new = (make_sources(*make_jumping_run(frames)) for frames in ([], JOINS[:2]))
    comparison = compare_versions(combine_versions((old, "a", "old"), (new, "a", "new")), CompareOptions())
    assert list(comparison.failures) == ["jump_at_joins"]
    assert comparison.overview.new_failed == 0
