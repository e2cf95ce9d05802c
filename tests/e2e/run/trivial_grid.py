"""A grid of the trivial baselines Still and Pan."""

from __future__ import annotations

from bench.cli import main
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import Grid, plan

SETTINGS = ["video.num_frames=20", "video.height=32", "video.width=32", "run.metrics=['scuts']"]
GRID = ["run", "--methods", "still,pan", "--out", "out", "--executor", "serial"]
GRID += [word for setting in SETTINGS for word in ("--set", setting)]


def call(*words: str, prompts: str = "3") -> int:
    try:
        main([*GRID, f"--prompts={prompts}", *words])
    except SystemExit as ended:
        return int(ended.code or 0)
    return 0


def grid() -> Grid:
    return plan(find_plugins(), load_profile("mini", SETTINGS), methods="still,pan", prompts="3")
