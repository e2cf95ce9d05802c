"""Build the planner that decides which scores are outdated."""

from dataclasses import replace

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import plan
from bench.planning.task import TaskPlanner


def build_planner(metrics, weights_dir=""):
    """Return the planner of a command that has these metrics with their resolved settings."""
    catalog, profile = find_plugins(), load_profile("mini", {"run.weights_dir": weights_dir, "run.metrics": []})
    return TaskPlanner(replace(plan(catalog, profile, methods="still", prompts="1"), metrics=metrics), catalog)
