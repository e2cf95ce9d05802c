"""Tiny stand-ins for a researcher's repository. A model's videos have one gray level, which the metric reads."""

from __future__ import annotations

import textwrap
from pathlib import Path

import bench

SETTINGS = {"video.height": 16, "video.width": 16}

METHOD = """
@method(name="{name}", title="{name}", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass
class Model_{name}:
    {fields}

    def generate(self, request, start):
        {body}
        frames = np.full((request.num_frames, request.height, request.width, 3), level, np.uint8)
        frames[:, :4] += 9  # Flat frames would count as a broken video.
        frames[:, 4:8] -= 9
        yield frames
"""

METRIC = """
@metric(name="{name}", title="{name}", unit="", better="higher", version="1")
@dataclass
class Metric_{name}(PerFrame):
    {fields}

    def measure(self, frames):
        levels = frames.mean(axis=(1, 2, 3))
        {body}
        return levels
"""

IMPORTS = """
import importlib, pickle, sys
from dataclasses import dataclass
from pathlib import Path
import numpy as np
from generators.api import method
from metrics import PerFrame, metric
HERE = Path(__file__).parent
"""


def write(files: dict[str, object]) -> None:
    for name, text in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(textwrap.dedent(str(text)))


def define_method(name: str, body: str, top: str = "", fields: str = "") -> str:
    """Return a plugin whose `body`, one line, sets `level`."""
    return IMPORTS + top + METHOD.format(name=name, body=body, fields=fields)


def define_metric(body: str = "", top: str = "", fields: str = "", name: str = "level") -> str:
    """Return a plugin whose `body`, one line, may change `levels`."""
    return IMPORTS + top + METRIC.format(name=name, body=body, fields=fields)


def get_means(scores, metric: str = "level") -> dict[str, float]:
    rows = scores[scores["metric"] == metric]
    assert set(rows["status"]) == {"ok"}, set(rows["reason"])
    return rows.groupby("method", observed=True)["value"].mean().to_dict()


def run(methods: str, *plugins: str, metrics: str = "level", prompts: int = 1, **options):
    """Run some methods in this process, and return their scores. The metric is in scoring/level.py."""
    if not Path("scoring/level.py").exists():
        write({"scoring/level.py": define_metric()})
    options = {"out": "out", "executor": "serial", **options, "set": SETTINGS | options.get("set", {})}
    return bench.run(methods, prompts, frames=2, metrics=metrics, plugins=[*plugins, "scoring/level.py"], **options)
