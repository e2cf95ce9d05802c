"""The method contract, checked for every registered method with the settings and weights of the mini profile."""

from typing import NamedTuple

import pytest

from bench.config.catalog import find_plugins
from bench.config.plugin import Plugin
from bench.config.profile import Profile
from bench.config.settings import construct
from bench.execution.check import check_method
from generators.api import Frames, Method, MethodInfo
from generators.load_times import load_times
from tests.support.models.quick_settings import generate_video, method_settings, quick_profile

# diffusers 0.42 hands torch tensors to numpy in its schedulers
pytestmark = pytest.mark.filterwarnings("ignore:__array__ implementation doesn't accept a copy:DeprecationWarning")

METHODS = sorted(find_plugins().methods)


class LoadedMethod(NamedTuple):
    """A method with its toy weights, and the video that it generated with seed 0.

    `loading` holds the weight loading times that the method reported, in seconds.
    """

    plugin: Plugin[MethodInfo]
    profile: Profile
    method: Method
    video: Frames
    loading: list[float]


@pytest.fixture(scope="module", params=METHODS)
def loaded(request: pytest.FixtureRequest) -> LoadedMethod:
    plugin = find_plugins().methods[request.param]
    profile = quick_profile(plugin)
    method = construct(plugin.cls, method_settings(plugin, profile), plugin.info.name)
    loading: list[float] = []
    with load_times(loading):
        return LoadedMethod(plugin, profile, method, generate_video(method, profile, seed=0), loading)


def test_no_registered_method_is_broken() -> None:
    assert find_plugins().broken == {}
    table_1_methods = {
        "dynamicrafter_xl",
        "freenoise",
        "i2vgen_xl",
        "opensora",
        "opensora_plan",
        "seine",
        "sparsectrl",
        "svd",
    }
    assert table_1_methods | {"streaming_t2v", "freenoise_animatediff", "naive", "pan", "still"} <= set(METHODS)


@pytest.mark.slow
def test_contract(loaded: LoadedMethod, capsys: pytest.CaptureFixture[str]) -> None:
    findings = list(check_method(loaded.plugin, loaded.profile))
    assert len(findings) == 5
    assert [finding for finding in findings if not finding.ok] == []
    assert "warning:" not in capsys.readouterr().err


@pytest.mark.slow
def test_methods_with_models_report_their_loading_time(loaded: LoadedMethod) -> None:
    assert bool(loaded.loading) == ("device" in method_settings(loaded.plugin, loaded.profile))


@pytest.mark.slow
def test_another_seed_gives_another_video(loaded: LoadedMethod) -> None:
    other = generate_video(loaded.method, loaded.profile, seed=1)
    assert (loaded.video != other).any() == (loaded.plugin.info.name != "still")
