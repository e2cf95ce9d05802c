"""Tests of the comparison of stored protocols."""

from copy import deepcopy

from bench.config.profile import load_profile
from bench.config.protocol import is_same_table

TABLE = load_profile("reward-forcing-60s").table


def test_reworded_descriptions_are_the_same_protocol():
    reworded = deepcopy(TABLE)
    reworded["unknown"] = ["raw or extended prompts"]
    reworded["columns"]["background_consistency"]["note"] = "here it is CLIP"
    reworded["asked"]["prompts"] = dict.fromkeys(reworded["asked"]["prompts"], "a list")
    assert is_same_table(TABLE, reworded)


def test_other_columns_or_prompts_are_another_protocol():
    scaled = deepcopy(TABLE)
    scaled["columns"]["background_consistency"]["times"] = 1
    other_prompts = deepcopy(TABLE)
    other_prompts["asked"]["prompts"].popitem()
    assert not is_same_table(TABLE, scaled)
    assert not is_same_table(TABLE, other_prompts)
    assert not is_same_table(TABLE, {})
