"""Score gray videos into the folder `results` of a project, and read their levels back."""

from pathlib import Path

import bench
from tests.e2e.score.scoring import PLUGIN


def score_levels(project, *paths, **options):
    if not Path("plugin.py").exists():
        Path("plugin.py").write_text(PLUGIN)
    options |= {"metrics": "brightness", "plugins": ["plugin.py"], "executor": "serial", "cache": False}
    return bench.score(paths, out=f"{project}/results", **options)


def load_levels(*projects, **options):
    table = bench.load(*(f"{project}/results" for project in projects), **options).query("metric == 'brightness'")
    return {method: sorted(rows["value"]) for method, rows in table.groupby("method", observed=True)}
