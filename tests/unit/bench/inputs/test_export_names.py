"""Exported videos have the names under which VBench finds them."""

from dataclasses import replace

import pytest

from bench.config.prompt import Prompt
from bench.inputs.export_names import name_videos
from bench.inputs.export_receipts import identify_sample
from bench.store.export_log import ExportedName
from tests.support.stores import record


def name_prompts(*texts, is_case_sensitive=True):
    records = [record("ours", Prompt(f"p{number}", text), 0.0) for number, text in enumerate(texts)]
    names = name_videos(records, is_case_sensitive=is_case_sensitive)
    return [names[own.key] for own in records]


def test_the_index_counts_the_samples_of_the_scored_prompt_including_failed_ones():
    first = record("ours", Prompt("p", "A fox runs, at dawn, in 4K", score_prompt="A fox's run."), 0.0)
    records = [replace(first, key="c", seed=44), replace(first, key="a", seed=7, status="failed")]
    assert name_videos(records, is_case_sensitive=True) == {"a": "A fox's run.-0.mp4", "c": "A fox's run.-1.mp4"}


def test_a_prompt_that_fits_keeps_its_name_and_those_that_collide_are_numbered():
    names = name_prompts("a/b", "a b", "A B", "a b (2)", "../a_b", "con. a", "a.mp4 Big-Scene")
    stems = ["a b (3)", "a b", "A B (2)", "a b (2) (2)", "a b (4)", "con a", "a mp4 Big Scene"]
    assert names == [f"{stem}-0.mp4" for stem in stems]


def test_long_prompts_leave_room_for_the_names_of_clips():
    names = name_prompts("狐" * 200 + "a", "狐" * 200 + "b")
    assert len(set(names)) == 2
    assert max(len(f"{name}-Scene-001_000".encode()) for name in names) <= 255


@pytest.mark.parametrize(("is_case_sensitive", "number"), [(True, ""), (False, " (2)")])
def test_the_two_prompts_of_vbench_that_differ_in_case_keep_their_names_if_possible(is_case_sensitive, number):
    names = name_prompts("a fantasy landscape", "A fantasy landscape", is_case_sensitive=is_case_sensitive)
    assert names == ["a fantasy landscape-0.mp4", f"A fantasy landscape{number}-0.mp4"]


def test_later_seeds_and_prompts_rename_no_video():
    first = record("ours", Prompt("p", "a/b"), 0.0, key="first", seed=42)
    later = [replace(first, key="seed", seed=0), replace(first, key="prompt", prompt=Prompt("q", "a b"))]
    earlier = [ExportedName("ours", "a b-0.mp4", identify_sample(first), "")]
    names = name_videos([*later, first], earlier, is_case_sensitive=True)
    assert names == {"first": "a b-0.mp4", "seed": "a b-1.mp4", "prompt": "a b (2)-0.mp4"}
