"""What each memory buys: makes the grids behind docs/studies/ablations.md, and prints their tables.

What is missing is made, what is there is only read. Every other option goes to `python -m bench run`.

Example:
    python -m bench.studies.ablations memories results/ablations --variant streaming_t2v_positions=FOLDER
    python -m bench.studies.ablations forgetting results/forgetting
    python -m bench.studies.ablations transformer results/transformer --set run.workers=1
"""

from __future__ import annotations

import argparse
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
import pandas as pd

from bench import load
from bench.analysis.scores import Scores
from bench.errors import ConfigError
from bench.studies.ablation_tables import PLACE, differences, means
from bench.studies.attribute_accuracy import check_attributes
from bench.studies.mini_figures import draw_contact_sheet
from generators.api import Frames
from generators.mini.grammar import parse
from metrics import read_frames

FIGURE_DIR = Path("docs/studies/ablations")
"""Where the pictures of docs/studies/ablations.md lie, from the root of the repository."""

METRIC_OPTIONS = ("--metrics", "mawe,scuts,clip,seams,stillness")

STUDIES: Mapping[str, Sequence[str]] = {
    "memories": ("streaming_t2v,ablations,naive,still,truth", "--prompts", "16", "--seeds", "0,1", *METRIC_OPTIONS),
    "forgetting": ("streaming_t2v,streaming_t2v_no_apm", "--prompts", "8", "--frames", "1200", "--metrics", "clip"),
    "transformer": ("opensora,streaming_opensora", "--prompts", "8", *METRIC_OPTIONS),
}
"""What `bench run --methods` takes for each study; the first method is what the others are compared with."""

FRAMES_PER_SECOND = 10
"""Frames of the miniature world."""


def run_and_load(words: Sequence[str], run: Path) -> Scores:
    """Returns the scores of a run, after making and scoring the videos that are missing."""
    command = ["-m", "bench", "run", "--profile", "mini", "--out", str(run), "--methods", *words]
    subprocess.run([sys.executable, *command], check=True)  # noqa: S603 - ours
    scores = load(run)
    return Scores(scores[scores.frames.notna()])


def compute_columns(scores: Scores, *, long: bool) -> pd.DataFrame:
    """Returns the columns of a study: scores and CLIP's drift, and of long videos what their last ten seconds show."""
    table = scores.pivot_table("value", PLACE, "metric", sort=False)
    cosines = scores.series("clip").query("series == 'cosine'").groupby(PLACE).value
    table["CLIP drift"] = 100 * cosines.agg(
        lambda own: own.tail(5 * FRAMES_PER_SECOND).mean() - own.head(5 * FRAMES_PER_SECOND).mean()
    )
    if not long:
        table["optical flow score"] = scores.series("mawe").query("series == 'motion'").groupby(PLACE).value.mean()
        return table
    table["CLIP of the last 10 s"] = 100 * cosines.agg(lambda own: own.tail(10 * FRAMES_PER_SECOND).mean())
    named = scores.drop_duplicates(PLACE).set_index(PLACE).apply(_final_attribute_accuracy, axis=1)
    return table.join(named.add_suffix(" named rightly, %"))


def _final_attribute_accuracy(video: pd.Series) -> pd.Series[float]:
    """Returns in how many percent of the last ten seconds the first thing has its colour, and its shape."""
    seconds = np.array_split(_read_video(video.video)[-10 * FRAMES_PER_SECOND :], 10)
    return 100 * pd.DataFrame(check_attributes(one, parse(video.prompt), ["colour", "shape"]) for one in seconds).mean()


def _read_video(video: str) -> Frames:
    return np.concatenate([*read_frames(video)])


def main(arguments: Sequence[str] | None = None) -> None:
    """Makes what a study lacks, prints its tables and draws a contact sheet for every method."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.ablations", description=__doc__)
    parser.add_argument("study", choices=STUDIES)
    parser.add_argument("run", type=Path, help="folder of the run")
    more = "one more row: the first method with them"
    parser.add_argument("--variant", action="append", default=[], metavar="NAME=WEIGHTS", help=more)
    parser.add_argument("--figures", type=Path, default=FIGURE_DIR, help="where the sheets go")
    options, further = parser.parse_known_args(arguments)
    methods, *words = (*STUDIES[options.study], *further)
    runs = [run_and_load([methods, *words], options.run)]
    for variant in options.variant:
        name, _, weights = variant.partition("=")
        if not weights:
            raise ConfigError(f"--variant {variant}: give NAME=WEIGHTS, the folder of a trained network")
        first, beside = methods.partition(",")[0], options.run.with_name(f"{options.run.name}-{name}")
        runs += [
            run_and_load([first, *words, "--set", f"methods.{first}.weights={weights}"], beside).assign(method=name)
        ]
    scores = pd.concat(runs)
    values = compute_columns(scores, long=options.study == "forgetting")
    print(means(values), differences(values), sep="\n\n")
    options.figures.mkdir(parents=True, exist_ok=True)
    for method, own in scores.drop_duplicates(["method", "prompt_id"]).groupby("method"):
        videos = [_read_video(video) for video in own.video.head(8)]
        draw_contact_sheet(videos, options.figures / f"{options.study}-{method}.png", columns=9, scale=1)


if __name__ == "__main__":
    main()
