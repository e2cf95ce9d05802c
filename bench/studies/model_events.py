"""Measure how often a report finds a model-level event where there is none, and how often it finds a true one.

    python -m bench.studies.model_events [RESULTS_FOLDER]

A simulated report has five models with videos of 60 s. With a results folder, its real events are also tested, after
each video is rotated and stretched in time at random. That keeps their bursts and rhythms, but aligns none of them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace

import click
import numpy as np
from numpy.random import Generator
from numpy.typing import ArrayLike

from bench._system.console import print_output
from bench.analysis.model_events.pooling import pool_events
from bench.analysis.model_events.videos import VideoEvents, collect_video_events
from bench.analysis.records.sources import gather
from bench.analysis.results import Results
from bench.store.bundles import open_records

FPS = 16.0
NUM_FRAMES = 960
NUM_MODELS = 5
PROMPT_COUNTS = (4, 13, 50)

Process = Callable[[Generator], ArrayLike]
"""Draws the frames of one video's events."""

UNRELATED: Mapping[str, Process] = {
    "rare": lambda rng: rng.uniform(0, NUM_FRAMES, rng.poisson(2)),
    "frequent": lambda rng: rng.uniform(0, NUM_FRAMES, rng.poisson(40)),
    "more frequent over time": lambda rng: NUM_FRAMES * rng.power(4, rng.poisson(4)),
    "in bursts": lambda rng: rng.normal(rng.uniform(0, NUM_FRAMES), 16, 8),
    "on every fourth frame": lambda rng: 4 * rng.integers(0, NUM_FRAMES // 4, rng.poisson(15)),
    "shots of similar length": lambda rng: rng.gamma(4, 20, 30).cumsum(),
    "a period per prompt": lambda rng: (rng.random() + np.arange(50)) * rng.uniform(20, 120),
}
"""Events that do not come from a fixed time or period of the model."""


def _add_errors(frames: ArrayLike, rng: Generator) -> ArrayLike:
    """Miss a fifth of the events, and add an unrelated one."""
    detected = np.asarray(frames)[rng.random(np.size(frames)) < 0.8]
    return np.append(detected, rng.uniform(0, NUM_FRAMES))


RELATED: Mapping[str, Process] = {
    "at one time": lambda rng: _add_errors([rng.normal(800, 1)], rng),
    "with one period": lambda rng: _add_errors(np.arange(72, NUM_FRAMES, 60), rng),
}


def simulate_model(method: str, process: Process, prompts: int, rng: Generator) -> list[VideoEvents]:
    """Return one video for each prompt, with flashes drawn from a process."""
    videos = []
    for prompt in range(prompts):
        frames = [int(frame) for frame in np.rint(process(rng)) if 0 <= frame < NUM_FRAMES]
        videos.append(VideoEvents(method, str(prompt), FPS, np.ones(NUM_FRAMES, bool), {"flash": frames}))
    return videos


def measure_finding_rate(first_model: Process, other_models: Process, prompts: int, trials: int) -> float:
    """Return the fraction of simulated reports that have any finding."""
    rng = np.random.default_rng(0)
    with_findings = 0
    for _ in range(trials):
        videos = simulate_model("0", first_model, prompts, rng)
        for model in range(1, NUM_MODELS):
            videos += simulate_model(str(model), other_models, prompts, rng)
        with_findings += bool(pool_events(videos))
    return with_findings / trials


def _misalign(video: VideoEvents, rng: Generator) -> VideoEvents:
    length = len(video.is_observed)
    shift = rng.integers(length)
    stretch = rng.uniform(0.5, 1.5)
    frames = {}
    for kind in video.frames:
        rotated = (video.select([kind]) + shift) % length
        frames[kind] = (stretch * rotated).astype(int).tolist()
    return replace(video, frames=frames, is_observed=np.ones(int(stretch * length) + 1, bool))


@click.command(help=__doc__)
@click.argument("folder", default="")
@click.option("--trials", default=100, type=click.IntRange(min=1), help="The number of reports per figure.")
def main(folder: str, trials: int) -> None:
    """Print the fraction of reports with a finding."""
    print_output(f"Reports with a finding, for {PROMPT_COUNTS} prompts")
    for name, process in {**UNRELATED, **RELATED}.items():
        other_models = process if name in UNRELATED else UNRELATED["rare"]
        rates = [measure_finding_rate(process, other_models, prompts, trials) for prompts in PROMPT_COUNTS]
        print_output(f"{name}: {', '.join(f'{rate:.1%}' for rate in rates)}")
    if folder:
        results = Results(gather([open_records(folder)]))
        videos = collect_video_events(results, results.info.methods)
        rng = np.random.default_rng(0)
        has_finding = [bool(pool_events([_misalign(video, rng) for video in videos])) for _ in range(trials)]
        print_output(f"{len(videos)} real videos, misaligned: {np.mean(has_finding):.1%}")


if __name__ == "__main__":
    main()
