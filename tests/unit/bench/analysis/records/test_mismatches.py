"""Which videos count as equal, and on which metrics the others are not compared."""

from dataclasses import replace

import pytest

from bench.analysis.records.mismatches import find_mismatched_models
from bench.config.prompt import Prompt
from bench.report_content.sentences.signs import NOT_COMPARED
from bench.reporting.tables.table_1 import build_table_1
from bench.store.external_videos import ASSUMED_RATE_FLAG
from bench.store.records import Record, StoredScore
from metrics.alignment.languages import UNREADABLE_REASON
from tests.support.reports import make_sources
from tests.support.sample_run import PROMPTS, record, row
from tests.support.table_1 import build_from_videos, make_scored_videos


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


def make_videos(model, values, count):
    """Return videos whose scores state an optical flow estimator and an English CLIP model."""
    settings = {"mawe": {"flow": "dis"}, "clip": {"model": "ViT-L-14"}}
    videos = []
    for video in make_scored_videos(model, values, range(count)):
        scores = {name: replace(score, settings=settings.get(name, {})) for name, score in video.scores.items()}
        videos.append(replace(video, scores=scores))
    return videos


@pytest.mark.parametrize(
    ("with_bars", "is_compared"), [({"a": 0, "b": 4}, True), ({"a": 0, "b": 5}, False), ({"a": 8, "b": 8}, True)]
)
def test_a_model_that_alone_has_bars_in_most_videos_is_not_compared_on_adjacent_frames(with_bars, is_compared) -> None:
    bars = {"degradation": StoredScore(0.0, {"notes": "bars"}, version="1")}
    videos = [
        replace(video, scores=video.scores | bars) if number < with_bars[model] else video
        for model, values in {"a": (20, 20, 1, 20), "b": (10, 10, 1, 30)}.items()
        for number, video in enumerate(make_videos(model, values, 8))
    ]
    table = build_table_1(build_from_videos(videos))
    mawe = table.get_cell("b", "MAWE")
    assert (mawe.value, mawe.mark, mawe.signs) == ((10, "best", "") if is_compared else (10, "", NOT_COMPARED))
    assert table.get_cell("b", "CLIP").mark == "best"


@pytest.mark.parametrize(
    ("num_chinese", "scored_as", "expected"),
    [(2, "", (30, "best", 18)), (20, "", (None, "", 0)), (20, "A cat runs on grass", (30, "best", 20))],
)
def test_stored_scores_of_an_english_clip_do_not_count_for_other_scripts(num_chinese, scored_as, expected) -> None:
    videos = [
        replace(video, prompt=Prompt(f"p{number}", f"一只猫在草地上奔跑 {number}", score_prompt=scored_as))
        if number < num_chinese
        else video
        for model, values in {"a": (20, 20, 1, 20), "b": (10, 10, 1, 30)}.items()
        for number, video in enumerate(make_videos(model, values, 20))
    ]
    sources = make_sources(build_from_videos(videos).info, videos).with_derived_scores()
    assert all(video.scores["clip"].value for video in sources.records)  # `load` and bundles keep the stored scores.
    report = build_from_videos(sources.records)
    table = build_table_1(report)
    clip = table.get_cell("b", "CLIP")
    assert (clip.value, clip.mark, row(report, "b").scores["clip"].n) == expected
    assert any(UNREADABLE_REASON in warning for warning in table.warnings) == (clip.value is None)
    assert table.get_cell("b", "MAWE").mark == "best"
