"""Build in-memory runs whose videos have series for MAWE, SCuts and CLIP."""

from dataclasses import replace
from pathlib import Path

import numpy as np

from bench.config.catalog import find_plugins
from bench.store.records import StoredScore
from generators.api import MethodInfo
from tests.support.reports import make_report
from tests.support.sample_run import PROMPTS, record, run_info

NUM_FRAMES, FPS = 240, 10.0
METRICS = {name: find_plugins().metrics[name] for name in ("mawe", "scuts", "clip")}


def make_video(
    method, *, error=5.0, clip=(0.8, 0.8), cuts=(), num_frames=NUM_FRAMES, fps=FPS, prompt=PROMPTS[0], **changes
):
    """Return a record with the three scores. `changes` are further fields of the record.

    `error` is one warp error, or one per frame pair, with NaN for an undefined one. `clip` is the cosine of the first
    and of the last frame, or of every frame.
    """
    ones = [1.0] * (num_frames - 1)
    errors = [None if np.isnan(value) else value for value in (error * np.array(ones)).tolist()]
    cosines = np.linspace(*clip, num_frames) if len(clip) == 2 else np.array(clip)
    series = {
        "mawe": {"warp_error": errors, "motion": ones, "motion_squared": ones},
        "scuts": {"cuts": [float(cut) for cut in cuts]},
        "clip": {"cosine": cosines.tolist()},
    }
    scores = {}
    for name, plugin in METRICS.items():
        value = plugin.cls().window(series[name], 0, num_frames)
        scores[name] = StoredScore(value, {}, series[name], plugin.info.version)
    return record(method, prompt, 0.0, scores=scores, num_frames=num_frames, fps=fps, **changes)


def describe_run(videos, continuing=()):
    """Return the description of a run. The methods in `continuing` share a first chunk, up to their first seam."""
    method_infos = {name: MethodInfo(name, name.title(), "", "none", True) for name in continuing}
    return replace(
        run_info(tuple(dict.fromkeys(video.method for video in videos)), Path()),
        metrics=tuple(plugin.info for plugin in METRICS.values()),
        prompts=tuple(dict.fromkeys(video.prompt for video in videos)),
        cells=tuple(f"{video.method}/{video.key}" for video in videos),
        method_infos={"still": MethodInfo("still", "Still", "", "none", False, "floor"), **method_infos},
    )


def build_report(*videos, continuing=()):
    classes = {name: plugin.cls for name, plugin in METRICS.items()}
    return make_report(describe_run(videos, continuing), videos, classes)
