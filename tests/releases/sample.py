"""Write a small sample of the files that a release stores, which later releases must be able to open.

Run it before raising the version, with a folder named after the commit: `python tests/releases/sample.py
tests/releases/$(git rev-parse --short HEAD)`. The commands are listed in `COMMANDS`, so that the test can repeat
them.
"""

import json
import platform
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path
from tempfile import TemporaryDirectory

import pandas as pd

PROFILE = """\
name = "mine"
[video]
num_frames = 18
height = 16
width = 16
fps = 10.0
[run]
executor = "serial"
workers = 0
threads = 1
device = "cpu"
dtype = "float32"
prompts = "mini"
num_prompts = 1
seeds = [0]
metrics = ["scuts", "brightness"]
[first_chunk]
weights = "mini:text_to_video"
num_inference_steps = 1
base_height = 16
base_width = 16
[methods.drift]
speed = 4
[methods.svd]
arguments.num_inference_steps = 4
"""

METHOD = '''\
"""Drift: slides the last frame of the first chunk sideways."""

from dataclasses import dataclass

import numpy as np

from generators.api import InitialChunk, Request, method


@method(name="drift", title="Drift", paper="", licence="none", continues_start=True)
@dataclass
class Drift:
    """Shifts the last frame by `speed` pixels a frame."""

    speed: int = 2

    def generate(self, request: Request, start: InitialChunk):
        for shift in range(1, request.num_frames - len(start.frames) + 1):
            yield np.roll(start.frames[-1:], self.speed * shift, axis=2)
'''

METRIC = '''\
"""Brightness: mean grey level."""

import dataclasses

from metrics.api import Score, mean_or_none, metric


@metric(name="brightness", title="Brightness", unit="0..255", better="higher", version="1")
@dataclasses.dataclass
class Brightness:
    """Mean grey level."""

    def begin(self, prompt, fps):
        return _Sum(self)

    def window(self, series, start, stop):
        return mean_or_none(series["grey"][start:stop])


class _Sum:
    def __init__(self, metric):
        self.metric, self.grey = metric, []

    def update(self, frames):
        self.grey += [float(f.mean()) for f in frames]

    def compute(self, seams=()):
        series = {"grey": self.grey}
        return Score(self.metric.window(series, 0, len(self.grey)), {}, series)
'''

PLUGINS = ["--plugin", "drift.py", "--plugin", "brightness.py"]

COMMANDS = {
    "run": ["run", "--profile", "mine.toml", *PLUGINS, "--methods", "drift,still", "--out", "run"],
    "scores": [
        *["score", "--manifest", "manifest.csv", "--flow", "dis", "--profile", "mini", "--metrics", "mawe,scuts"],
        *["--seams", "8", "--json", "scores.json", "--out", "scores"],
    ],
}
"""The commands that made the folders of a sample, by folder."""


def write_sample(folder: Path) -> None:
    """Write a sample with the release that this interpreter imports. Its paths lead into a temporary folder."""
    with TemporaryDirectory() as scratch:
        _fill(Path(scratch))
        shutil.copytree(scratch, folder)


def _fill(folder: Path) -> None:
    (folder / "mine.toml").write_text(PROFILE)
    (folder / "drift.py").write_text(METHOD)
    (folder / "brightness.py").write_text(METRIC)
    _bench(folder, *COMMANDS["run"])
    videos = sorted(path.relative_to(folder) for path in (folder / "run/cells").glob("*/*.mkv"))
    rows = [f"{path},a red circle,{row},0" for path, row in zip(videos, ("mine", "other"), strict=True)]
    (folder / "manifest.csv").write_text("\n".join(["path,prompt,method,seed", *rows, ""]))
    _bench(folder, *COMMANDS["scores"])
    _bench(folder, "report", "--out", "run")
    shutil.copyfile(folder / "run/report/table1.csv", folder / "table1.csv")
    _write_lines(folder / "tables.txt", tables_of(folder / "run/report"))
    shutil.rmtree(folder / "run/report")
    _bench(folder, "report", "run", "--out", "page", "--bundle", "whole.zip")
    _without_pictures(folder / "whole.zip", folder / "bundle.zip")
    shutil.rmtree(folder / "page")
    _write_judgements(folder)


def tables_of(report: Path) -> dict[str, list[str]]:
    """Return the columns of a report's tables by file. Markdown and LaTeX tables have none."""
    readers = {".csv": pd.read_csv, ".parquet": pd.read_parquet, ".md": lambda _: (), ".tex": lambda _: ()}
    return {path.name: list(readers[path.suffix](path)) for path in sorted(report.iterdir()) if path.suffix in readers}


def _write_lines(file: Path, words: dict[str, list[str]]) -> None:
    file.write_text("".join(" ".join((name, *own)) + "\n" for name, own in words.items()))


def _bench(folder: Path, *arguments: str) -> None:
    command = [sys.executable, "-m", "bench", *arguments]
    subprocess.run(command, cwd=folder, check=True, stdout=subprocess.DEVNULL)
    for path in folder.glob("*/run.json"):
        path.write_text(path.read_text().replace(platform.platform(terse=True), "Linux"))


def _without_pictures(whole: Path, small: Path) -> None:
    """Copy a bundle without its images and previews, which make up most of its size."""
    with zipfile.ZipFile(whole) as old, zipfile.ZipFile(small, "w", zipfile.ZIP_DEFLATED) as new:
        about = json.loads(old.read("bundle.json"))
        kept = (".json", ".csv", ".md", ".mkv")  # The first chunks are small.
        about["files"] = {n: digest for n, digest in about["files"].items() if n.endswith(kept)}
        new.writestr("bundle.json", json.dumps(about))
        for name in about["files"]:
            new.writestr(name, old.read(name))
    whole.unlink()


def _write_judgements(folder: Path) -> None:
    """Write the export of a judge who prefers the first of the two videos."""
    a, b = (path.stem for path in sorted((folder / "run/cells").glob("*/*.json")))
    answer = {"id": "0123456789abcdef", "a": a, "b": b, "answer": "a", "seconds": 3}
    export = {"format": "longvideo-bench judgements 1", "run": "run", "judge": "one", "answers": [answer]}
    (folder / "judgements.json").write_text(json.dumps(export))


if __name__ == "__main__":
    write_sample(Path(sys.argv[1]))
