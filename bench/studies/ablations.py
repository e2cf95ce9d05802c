"""Run the StreamingT2V ablations on the toy models and print their tables.

The studies measure the contribution of short-term memory (CAM) and long-term memory (APM). An interrupted study
resumes, and existing videos are reused. Unrecognized options are passed to `python -m bench run`.

Example:
    python -m bench.studies.ablations memories results/ablations --variant streaming_t2v_positions=FOLDER
    python -m bench.studies.ablations forgetting results/forgetting
    python -m bench.studies.ablations transformer results/transformer --set run.workers=1
    python -m bench.studies.ablations transformer results/published/mini-50.zip --stored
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
"""Folder of the ablation figures, relative to the repository root."""

METRIC_OPTIONS = ("--metrics", "mawe,scuts,clip,seams,stillness")

STUDIES: Mapping[str, Sequence[str]] = {
    "memories": ("streaming_t2v,ablations,naive,still,truth", "--prompts", "16", "--seeds", "0,1", *METRIC_OPTIONS),
    "forgetting": ("streaming_t2v,streaming_t2v_no_apm", "--prompts", "8", "--frames", "1200", "--metrics", "clip"),
    "transformer": ("opensora,streaming_opensora", "--prompts", "8", *METRIC_OPTIONS),
}
"""Arguments that follow `bench run --methods` for each study. The first model is the reference."""

FRAMES_PER_SECOND = 10
"""Frame rate of the toy videos."""


def run_and_load(arguments: Sequence[str], run: Path) -> Scores:
    """Generate and score any missing videos, then return the run's scores without those of failed videos."""
    command = ["-m", "bench", "run", "--profile", "mini", "--out", str(run), "--methods", *arguments]
    subprocess.run([sys.executable, *command], check=True)  # noqa: S603 - runs this package
    scores = load(run)
    return Scores(scores[scores.frames.notna()])


def compute_columns(scores: Scores, *, long: bool) -> pd.DataFrame:
    """Return one row per video with its scores and its CLIP drift (last five seconds minus first five).

    With `long`, add the CLIP score and the attribute accuracy of the last ten seconds. Otherwise, add the optical flow
    score.
    """
    table = scores.pivot_table("value", PLACE, "metric", sort=False)
    cosines = scores.series("clip").query("series == 'cosine'").groupby(PLACE).value
    table["CLIP drift"] = 100 * cosines.agg(
        lambda series: series.tail(5 * FRAMES_PER_SECOND).mean() - series.head(5 * FRAMES_PER_SECOND).mean()
    )
    if not long:
        table["optical flow score"] = scores.series("mawe").query("series == 'motion'").groupby(PLACE).value.mean()
        return table
    table["CLIP of the last 10 s"] = 100 * cosines.agg(lambda series: series.tail(10 * FRAMES_PER_SECOND).mean())
    accuracy = scores.drop_duplicates(PLACE).set_index(PLACE).apply(_final_attribute_accuracy, axis=1)
    return table.join(accuracy.rename(columns={"colour": "color"}).add_suffix(" accuracy, %"))


def _final_attribute_accuracy(video: pd.Series) -> pd.Series[float]:
    """Return the percentage of the last ten seconds in which the first object has the right color, and shape."""
    seconds = np.array_split(_read_video(video.video)[-10 * FRAMES_PER_SECOND :], 10)
    scene = parse(video.prompt)
    return 100 * pd.DataFrame(check_attributes(second, scene, ["colour", "shape"]) for second in seconds).mean()


def _read_video(video: str) -> Frames:
    return np.concatenate([*read_frames(video)])


def print_tables(scores: Scores, study: str) -> None:
    """Print each model's means, and its paired differences from the study's first model."""
    values = compute_columns(scores, long=study == "forgetting")
    print(means(values), differences(values), sep="\n\n")


def main(arguments: Sequence[str] | None = None) -> None:
    """Run or resume a study, print its tables and save a contact sheet for each model."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.ablations", description=__doc__)
    parser.add_argument("study", choices=STUDIES)
    parser.add_argument("run", type=Path, help="results folder")
    variant_help = "also evaluate the study's first model with these weights, under this name"
    parser.add_argument("--variant", action="append", default=[], metavar="NAME=WEIGHTS", help=variant_help)
    parser.add_argument("--figures", type=Path, default=FIGURE_DIR, help="output folder for the contact sheets")
    stored_help = "only print the tables, for all prompts stored in RUN, which may be a bundle"
    parser.add_argument("--stored", action="store_true", help=stored_help)
    options, extra_arguments = parser.parse_known_args(arguments)
    methods, *run_arguments = (*STUDIES[options.study], *extra_arguments)
    if options.stored:
        print_tables(load(options.run, methods=methods), options.study)
        return
    runs = [run_and_load([methods, *run_arguments], options.run)]
    for variant in options.variant:
        name, _, weights = variant.partition("=")
        if not weights:
            raise ConfigError(f"--variant {variant}: give NAME=WEIGHTS, the folder of a trained network")
        reference = methods.partition(",")[0]
        variant_dir = options.run.with_name(f"{options.run.name}-{name}")
        runs += [
            run_and_load(
                [reference, *run_arguments, "--set", f"methods.{reference}.weights={weights}"], variant_dir
            ).assign(method=name)
        ]
    scores = pd.concat(runs)
    print_tables(scores, options.study)
    options.figures.mkdir(parents=True, exist_ok=True)
    for method, model_scores in scores.drop_duplicates(["method", "prompt_id"]).groupby("method"):
        videos = [_read_video(video) for video in model_scores.video.head(8)]
        draw_contact_sheet(videos, options.figures / f"{options.study}-{method}.png", columns=9, scale=1)


if __name__ == "__main__":
    main()
