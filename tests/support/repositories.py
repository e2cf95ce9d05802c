"""Tiny stand-ins for a researcher's repository. A model's videos have one gray level, which the metric reads."""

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


CHANGES = {
    "library": ("import colorsys; colorsys.ONE_THIRD = 0", "colorsys.ONE_THIRD == 0"),
    "variable": ("os.environ['USE_FAST_ATTENTION'] = '1'", "'USE_FAST_ATTENTION' in os.environ"),
    "directory": ("os.chdir(HERE)", "Path('method.py').exists()"),
    "numpy": ("np.seterr(under='raise')", "np.geterr()['under'] == 'raise'"),
    "builtins": ("builtins.FLAG = True", "hasattr(builtins, 'FLAG')"),
}
"""A statement that changes something global, and an expression that notices it."""

OBSERVE = "sum(bit << n for n, bit in enumerate([" + ", ".join(test for _, test in CHANGES.values()) + "]))"
TOP = "import builtins, colorsys, os\n"


def write_changing_methods(rng):
    """Write one method per change, which it makes on import or while it loads. Return their levels when run alone."""
    levels = {}
    for number, (name, (change, _)) in enumerate(CHANGES.items()):
        on_import = rng.random() < 0.5
        load = f"def load():\n    {'pass' if on_import else change}\nload = __import__('functools').cache(load)\n"
        top = TOP + (f"{change}\n" if on_import else "") + load
        write({f"{name}/method.py": define_method(name, f"load(); level = 100 + {OBSERVE}", top)})
        levels[name] = 100 + 2**number
    write({"scoring/level.py": define_metric(f"levels += 1000 * {OBSERVE}", TOP)})
    return levels
