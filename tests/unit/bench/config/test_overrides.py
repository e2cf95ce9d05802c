"""Tests of overrides given as a dictionary, and of the aliases of profile keys."""

import math
from pathlib import Path

import pytest

from bench.config.profile import load_profile, merge_overrides
from bench.errors import ConfigError


def write_profile(folder, text, parent="modern"):
    path = folder / "mine.toml"
    path.write_text(f'extends = "{parent}"\n{text}')
    return str(path)


def test_dictionary_and_strings_give_the_same_profile():
    values = {"run.seeds": (1, 2), "run.weights_dir": Path("a b"), "methods.svd.arguments": {"eta": 0.5}}
    strings = ["run.seeds=[1, 2]", "run.weights_dir=a b", "methods.svd.arguments={eta = 0.5}"]
    assert load_profile("mini", values) == load_profile("mini", strings)


@pytest.mark.parametrize("value", ["2024", "true", "a\x7fb", "caf\udce9", math.inf])
def test_dictionary_values_are_not_parsed_again(value):
    assert load_profile("mini", {"methods.svd.x": value}).methods["svd"]["x"] == value


def test_later_override_wins_over_a_replaced_section():
    overrides = merge_overrides({"metrics.x.a": 1, "metrics.x": {"a": 2, "b": 2}}, ["metrics.x.a=3"])
    assert load_profile("mini", overrides).metrics["x"] == {"a": 3, "b": 2}


def test_dictionary_of_the_caller_is_not_modified():
    section = {"a": 1}
    load_profile("mini", {"metrics.x": section, "metrics.x.a": 2})
    assert section == {"a": 1}


@pytest.mark.parametrize(("overrides", "message"), [({"run.device": None}, "must be a string"), ({"a b": 1}, "'a b'")])
def test_invalid_dictionary_is_rejected(overrides, message):
    with pytest.raises(ConfigError, match=message):
        load_profile("mini", overrides)


def test_aliases_replace_inherited_values(tmp_path):
    template = '{} = true\n[run]\n{} = ["svd"]\n[methods.magi1]\n{} = "image"\n{} = 3\n'
    expected = load_profile(write_profile(tmp_path, template.format("together", "also", "takes", "drop")))
    aliases = template.format("keep_models_loaded", "extra_methods", "conditioning", "drop_leading_frames")
    assert load_profile(write_profile(tmp_path, aliases)) == expected


def test_aliases_work_in_overrides():
    profile = load_profile("modern", ["run.extra_methods=['svd']", "methods.wan21_i2v_14b.drop_leading_frames=2"])
    assert profile.run.also == ("svd",)
    assert profile.methods["wan21_i2v_14b"]["drop"] == 2


def test_plugin_keeps_a_setting_that_is_named_like_an_alias():
    assert load_profile("mini", {"methods.mine.conditioning": "depth"}).methods["mine"] == {"conditioning": "depth"}


def test_both_spellings_in_one_file_are_rejected(tmp_path):
    with pytest.raises(ConfigError, match=r"run\.extra_methods and also are the same setting"):
        load_profile(write_profile(tmp_path, "[run]\nalso = []\nextra_methods = []\n"))
