"""A folder of videos keeps its identity under another spelling, unless the spelling is ambiguous."""

import pytest

from bench.inputs.result_files.video_paths import find_full_spellings


@pytest.mark.parametrize(
    ("lists", "expected"),
    [
        ([{"ours"}, {"v/ours"}, {"/p/v/ours"}], {"ours": "/p/v/ours", "v/ours": "/p/v/ours"}),
        ([{"v"}, {"step1/v"}, {"step2/v"}], {}),
        ([{"v", "old/v"}], {}),
        ([{"a/seed0", "a/seed1"}, {"/p/a/seed1"}], {"a/seed1": "/p/a/seed1"}),
    ],
    ids=["three spellings", "two candidates", "one list", "one of two seeds"],
)
def test_a_tail_names_another_folder_only_if_it_is_unambiguous(lists, expected):
    assert find_full_spellings(lists) == expected
