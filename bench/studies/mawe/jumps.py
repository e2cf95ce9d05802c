"""Measure how jumps and slow motion change MAWE, on toy videos.

The first table splits the frame pairs of each model's stored videos into those that cross a seam and the others. The
second table scores rendered clips, which have no other faults, with a jump at every seam and at half speed.

Example:
    $ python -m bench.studies.mawe.jumps results/published/mini-50.zip
"""

import argparse
from collections.abc import Callable, Iterable, Mapping

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from bench.analysis.loader import load_results
from bench.config.profile import load_profile
from bench.errors import BenchError, ConfigError
from bench.store.bundles import open_records
from bench.store.records import Record
from bench.validation.templating import markdown_table
from generators.mini.renderer import FPS, random_clip
from generators.weights import resolve_weights
from metrics import score_frames
from metrics.motion.mawe import Mawe

CHUNK_FRAMES, JUMP_FRAMES = 8, 3
"""A jumping clip goes back by `JUMP_FRAMES` after every `CHUNK_FRAMES`."""

NUM_FRAMES = 81

TIMINGS: Mapping[str, Callable[[NDArray[np.float64]], NDArray[np.float64]]] = {
    "unchanged": lambda frame: frame,
    "with jumps": lambda frame: frame - JUMP_FRAMES * (frame // CHUNK_FRAMES),
    "at half speed": lambda frame: frame / 2,
}
"""The versions of a clip, as functions from the number of a frame to the time that it shows."""


def split_pairs(record: Record) -> dict[str, float]:
    """Return a video's mean warp error and mean squared motion at its seams and elsewhere, and its MAWE."""
    series = record.scores["mawe"].series
    warp_error = np.array(series["warp_error"], dtype=np.float64)
    motion_squared = np.array(series["motion_squared"], dtype=np.float64)
    at_seam = np.isin(np.arange(1, len(warp_error) + 1), record.seams)  # A seam is the later frame of its pair.
    return {
        "warp error, seams": warp_error[at_seam].mean(),
        "warp error, others": warp_error[~at_seam].mean(),
        "squared motion, seams": motion_squared[at_seam].mean(),
        "squared motion, others": motion_squared[~at_seam].mean(),
        "MAWE": warp_error.mean() / motion_squared.mean(),
        "without seams": warp_error[~at_seam].mean() / motion_squared[~at_seam].mean(),
    }


def tabulate_models(records: Iterable[Record]) -> pd.DataFrame:
    """Return each model's means of `split_pairs`. Raise ConfigError if no video has both seams and MAWE."""
    rows = [
        {"model": record.method, **split_pairs(record)}
        for record in records
        if record.seams and "mawe" in record.scores and record.scores["mawe"].value is not None
    ]
    if not rows:
        raise ConfigError("no video has both seams and MAWE. Pass the results of a `run` that scored `mawe`.")
    return pd.DataFrame(rows).groupby("model", sort=False).mean()


def tabulate_rendered_clips(count: int) -> pd.DataFrame:
    """Return the mean scores of each version of `count` clips, and how often they beat the unchanged clip's."""
    settings = load_profile("mini").metrics["mawe"]
    mawe = Mawe(**{**settings, "flow_weights": str(resolve_weights(settings["flow_weights"]))})
    rng = np.random.default_rng(0)
    rows = []
    for number in range(count):
        clip, _ = random_clip(rng)
        for version, find_times in TIMINGS.items():
            frames = clip.render_at(find_times(np.arange(NUM_FRAMES, dtype=np.float64)))
            measured = score_frames(frames, FPS, metrics=[mawe])
            rows.append({"version": version, "clip": number, **{name: score.value for name, score in measured.items()}})
    scores = pd.DataFrame(rows).set_index(["version", "clip"])
    is_better = scores.sub(scores.loc["unchanged"], level="clip") < 0
    means = scores.groupby("version", sort=False).mean()
    return means.join(is_better.groupby("version").sum().add_suffix(f": better in, of {count}"))


def main() -> None:
    """Print both tables."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.mawe.jumps", description=__doc__)
    parser.add_argument("run", help="a results folder or a bundle")
    options = parser.parse_args()
    try:
        models = tabulate_models(load_results([open_records(options.run)]).stored.records)
    except BenchError as error:
        parser.exit(2, f"error: {error}\n")
    print(markdown_table(models, ".4g"), markdown_table(tabulate_rendered_clips(count=20), ".4g"), sep="\n\n")


if __name__ == "__main__":
    main()
