"""Generate a short video with any registered method, at settings that run quickly."""

import numpy as np

from bench.config.plugin import Plugin
from bench.config.profile import Profile, load_profile
from bench.config.settings import resolve_settings, shared_settings
from bench.execution.check import sample_first_chunk
from generators.api import Frames, Method, MethodInfo, Request

MIN_STEPS = {"opensora_plan": 4, "seine": 2}
"""Denoising steps of the methods whose sampler needs more than one."""
SIZE = 32
"""Half of the toy models' own size. tests/e2e/run/test_all_methods.py runs them at their own size."""
QUICK_SETTINGS = {
    "refiner_steps": 1,
    **{f"base_{side}": SIZE for side in ("height", "width")},
    **{f"{stage}_{side}": 2 * SIZE for stage in ("canvas", "refined") for side in ("height", "width")},
}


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
