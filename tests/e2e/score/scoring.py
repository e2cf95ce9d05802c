"""A method, a brightness metric, and a wrapper that calls `score` with that metric."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from bench.cli import main
from bench.store.records import read_record, write_record

RAMP = """
from dataclasses import dataclass
import numpy as np
from generators.api import method

@method(name="ramp", title="Ramp", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass
class Ramp:
    def generate(self, request, start):
        for step in range(request.num_frames):
            yield np.full((1, request.height, request.width, 3), 60 + 5 * step, np.uint8)
"""
RUN = {"methods": "ramp", "prompts": 2, "frames": 12, "plugins": ["ramp.py"], "out": "out", "executor": "serial"}

PLUGIN = """
from dataclasses import dataclass
from metrics.api import Score, mean_or_none, metric

@metric(name="brightness", title="Brightness", unit="0..255", better="higher", version="1")
@dataclass
class Brightness:
    limit: int = 1000

    def begin(self, prompt, fps):
        return State(self, prompt)

    def window(self, series, start, stop):
        return mean_or_none(series["grey"][start:stop])

class State:
    def __init__(self, metric, prompt):
        self.metric, self.prompt, self.grey = metric, prompt, []

    def update(self, frames):
        self.grey += [float(f.mean()) for f in frames]
        if len(self.grey) > self.metric.limit:
            raise OverflowError("too long for me")

    def compute(self, seams=()):
        series = {"grey": self.grey}
        parts = {"prompt": self.prompt, "seams": ",".join(str(s) for s in seams if s < len(self.grey))}
        return Score(self.metric.window(series, 0, len(self.grey)), parts, series)
"""


def score(*words: str, code: int = 0, metrics: str = "brightness") -> dict[str, Any]:
    with pytest.raises(SystemExit) as ended:
        main(["score", *words, "--metrics", metrics, "--plugin", "plugin.py", "--json", "all.json", "--no-cache"])
    assert ended.value.code == code
    if code > 1:
        return {}
    content: dict[str, Any] = json.loads(Path("all.json").read_text())
    return content


def get_brightness(content: dict[str, Any]) -> list[float | None]:
    return [video["scores"].get("brightness", {}).get("value") for video in content["videos"]]


def load_records() -> list[dict[str, Any]]:
    """Return the records under results/scores in the order of run.json."""
    folder = Path("results/scores")
    names = json.loads((folder / "run.json").read_text())["cells"]
    return [json.loads((folder / "cells" / f"{name}.json").read_text()) for name in names]


def replace_stored_score(value: float, other: float) -> None:
    """Change a stored score, so that a test can tell whether a later command recomputed it."""
    for path in Path("results/scores/cells").glob("*/*.json"):
        record = read_record(path)
        score = record.scores["brightness"]
        if score.value == value:
            write_record(path, replace(record, scores={"brightness": replace(score, value=other)}))


def load_model_titles() -> dict[str, str]:
    return {record["method"]: record["title"] for record in load_records()}


def write(path: Path, text: str) -> Path:
    path.write_text(text)
    return path
