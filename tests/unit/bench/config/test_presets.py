"""Every preset can be selected and adjusted under every profile for pretrained models."""

from pathlib import Path

import pytest

from bench.cli import main
from bench.config.catalog import find_plugins
from bench.config.presets import load_presets
from bench.config.profile import load_profile, packaged_profiles
from bench.errors import ConfigError, PluginError
from bench.execution.check import check_plugins
from bench.planning.grid import plan

PRETRAINED_PROFILES = [name for name in packaged_profiles() if not name.startswith("mini")]
ADJUSTED = 'extends = "longlive-30s"\n[methods.longlive]\ncwd = "my-clone"\npython = "env/python"\n'


@pytest.fixture(scope="module")
def catalog():
    return find_plugins()


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("mine.toml").write_text(ADJUSTED)


@pytest.mark.parametrize("name", PRETRAINED_PROFILES)
def test_groups_select_all_presets_and_all_selects_none(name, catalog):
    profile = load_profile(name)
    with_presets = catalog.with_sections(profile.methods)
    assert with_presets.choose_methods("modern,modern_programs") == list(load_presets())
    assert with_presets.choose_methods("all", profile.run.also) == catalog.choose_methods("all", profile.run.also)


def test_an_adjusted_preset_has_the_same_settings_under_a_protocol(catalog):
    change = ["methods.wan22_ti2v_5b.conditioning=nothing"]
    adjustments = ["methods.longlive.cwd=my-clone", "methods.longlive.python=env/python"]
    own, modern = (
        plan(catalog, profile, methods="modern,modern_programs", prompts="1")
        for profile in (load_profile("mine.toml", change), load_profile("modern", change + adjustments))
    )
    assert own.methods == modern.methods
    assert (own.methods["longlive"]["cwd"], own.methods["wan22_ti2v_5b"]["takes"]) == ("my-clone", "nothing")


@pytest.mark.parametrize("name", ["longlive", "modern_programs"])
def test_a_toy_profile_says_which_profile_a_preset_needs(name, catalog):
    with pytest.raises(ConfigError, match="Presets need a profile for pretrained models"):
        plan(catalog, load_profile("mini"), methods=name)


def test_check_tests_only_the_presets_that_the_user_has_adjusted():
    checks = check_plugins("mine.toml", load_profile("mine.toml", ["methods.longlive.unit=seconds"]))
    assert {check.plugin for check in checks} == {"longlive"}
    with pytest.raises(PluginError, match="nothing to check"):
        next(check_plugins("paper.toml", load_profile("paper")))


def test_doctor_examines_an_adjusted_preset(capsys):
    main(["doctor", "longlive", "--profile", "mine.toml"])
    assert "folder my-clone does not exist" in " ".join(capsys.readouterr().out.split())
