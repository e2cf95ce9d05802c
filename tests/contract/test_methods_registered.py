"""The method contract, checked for every registered method with the settings and weights of the mini profile."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
import pytest

from bench.config.catalog import Plugin, find_plugins
from bench.config.profile import Profile, load_profile
from bench.config.settings import construct, resolve_settings, shared_settings
from bench.execution.check import check_method, sample_first_chunk
from generators.api import Frames, Method, MethodInfo, Request
from generators.load_times import load_times

# diffusers 0.42 hands torch tensors to numpy in its schedulers
pytestmark = pytest.mark.filterwarnings("ignore:__array__ implementation doesn't accept a copy:DeprecationWarning")

METHODS = sorted(find_plugins().methods)

MIN_STEPS = {"opensora_plan": 4, "seine": 2}
"""Denoising steps of the methods whose sampler needs more than one."""

SIZE = 32
"""Half of the toy models' own size. tests/e2e/run/test_all_methods.py runs them at their own size."""

QUICK_SETTINGS = {
    "refiner_steps": 1,
    **{f"base_{side}": SIZE for side in ("height", "width")},
    **{f"{stage}_{side}": 2 * SIZE for stage in ("canvas", "refined") for side in ("height", "width")},
}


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


def method_settings(plugin: Plugin[MethodInfo], profile: Profile) -> dict[str, object]:
    name = plugin.info.name
    return resolve_settings(plugin.cls, profile.methods.get(name, {}), shared_settings(profile.run), f"methods.{name}")


def quick_profile(plugin: Plugin[MethodInfo]) -> Profile:
    """Return the mini profile with small frames and few denoising steps."""
    profile, name = load_profile("mini"), plugin.info.name
    settings = method_settings(plugin, profile)
    quick = {"num_inference_steps": MIN_STEPS.get(name, 1), **QUICK_SETTINGS}
    overrides = [f"methods.{name}.{key}={value}" for key, value in quick.items() if key in settings]
    if "num_inference_steps" in settings.get("arguments", {}):
        overrides.append(f"methods.{name}.arguments.num_inference_steps=1")
    return load_profile("mini", [f"video.height={SIZE}", f"video.width={SIZE}", *overrides])


def generate_video(method: Method, profile: Profile, seed: int) -> Frames:
    video = profile.video
    request = Request("a red circle bouncing up and down on grass", seed, 20, video.height, video.width, video.fps)
    return np.concatenate(list(method.generate(request, sample_first_chunk(video))))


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


def test_contract(loaded: LoadedMethod) -> None:
    findings = list(check_method(loaded.plugin, loaded.profile))
    assert len(findings) == 5
    assert [finding for finding in findings if not finding.ok] == []


def test_methods_with_models_report_their_loading_time(loaded: LoadedMethod) -> None:
    assert bool(loaded.loading) == ("device" in method_settings(loaded.plugin, loaded.profile))


def test_another_seed_gives_another_video(loaded: LoadedMethod) -> None:
    other = generate_video(loaded.method, loaded.profile, seed=1)
    assert (loaded.video != other).any() == (loaded.plugin.info.name != "still")
