"""A grid of the trivial baselines Still and Pan."""

import shlex

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import Grid, plan

SETTINGS = ["video.num_frames=20", "video.height=32", "video.width=32", "run.metrics=['scuts']"]
TRIVIAL_RUN = "run --methods still,pan --out out --executor serial "
TRIVIAL_RUN += shlex.join(word for setting in SETTINGS for word in ("--set", setting))


def grid() -> Grid:
    return plan(find_plugins(), load_profile("mini", SETTINGS), methods="still,pan", prompts="3")
