"""Measure the effect of randomized blending at chunk boundaries (StreamingT2V, fig. 4).

All variants refine the same toy videos with the toy refiner. The inputs are rendered at 64 pixels and degraded to
resemble generated video, as in `bench.studies.refiner`. The refined videos and the figures are saved in the given
folder.

Example:
    python -m bench.studies.blending results/blending           # print the tables (about 30 minutes on one core)
    python -m bench.studies.blending results/blending --draw    # draw the figures, from shorter videos
"""

import argparse
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import torch
from matplotlib.figure import Figure

from bench.config.prompt import Prompt
from bench.config.settings import cache_key_settings
from bench.inputs.prompt_lists import load_prompts
from bench.planning.scoring_settings import build_profile_metrics
from bench.store.file_operations import atomic_write
from bench.studies.ablation_tables import PLACE, differences, means
from bench.studies.mini_figures import draw_contact_sheet, save_figure
from bench.studies.refiner import load_toy_refiner, refine, render_input, upscale_bilinear
from generators.api import Frames
from generators.mini.grammar import parse
from generators.mini.refiner_pairs import REFINED_SIZE
from generators.mini.renderer import FPS, Clip
from generators.streaming_t2v.blending import Blending, chunk_ranges
from generators.streaming_t2v.refiner import Refiner
from generators.training import StepRandom
from metrics.features.base import Arrays, Feature
from metrics.scoring import VideoScorer

VARIANTS: tuple[Blending, ...] = ("independent", "shared_noise", "paper", "released")

TITLES = {
    "truth": "Ground truth",
    "bilinear": "Input, upscaled",
    "independent": "Independent chunks",
    "shared_noise": "Shared noise",
    "paper": "Randomized blending\n(as in the paper)",
    "released": "Randomized blending\n(as in the official code)",
}

NUM_FRAMES = 240

FIGURE_FRAMES = 56
"""The figures show short videos of three chunks, so that a single frame is visible in a slice."""


START_TIMESTEP = 150
NUM_STEPS = 4
"""The study adds more noise than the `mini` profile, whose refiner changes too little to leave seams."""


def generate_variants(
    prompt: Prompt, refiner: Refiner, folder: Path, num_frames: int = NUM_FRAMES
) -> dict[str, Frames]:
    """Return the ground truth, the bilinearly upscaled input and each blending variant, cached in `folder`."""
    clip = Clip(parse(prompt.text), seed=0)
    random = StepRandom.of("blending", int(prompt.id.rpartition("-")[2]))
    low_resolution = render_input(clip, num_frames, random)
    videos = {"truth": clip.render(0, num_frames, REFINED_SIZE), "bilinear": upscale_bilinear(low_resolution)}
    (folder / prompt.id).mkdir(parents=True, exist_ok=True)
    for variant in VARIANTS:
        path = folder / prompt.id / f"{variant}.npy"
        if not path.exists():  # the seed gives all variants the same latents
            with atomic_write(path) as temporary, temporary.open("wb") as file:
                np.save(file, refine(replace(refiner, blending=variant), low_resolution, prompt.text))
        videos[variant] = np.load(path)
    return videos


def score_variant(frames: Frames, prompt: str, joins: Sequence[int], overlap: int) -> dict[str, float | None]:
    """Return the scores of one video, keyed by column header.

    `joins` are the frame indices at which unblended chunks would meet. Blending moves the transition within the
    overlap, so the largest seam contrast anywhere in each overlap is reported as well.
    """
    metrics = build_profile_metrics("mini", ["seams"])
    features: dict[Feature, Arrays] = {}
    shifted = []
    for shift in range(overlap + 1):
        scorer = VideoScorer({}, prompt, FPS)
        scorer.tables = features  # shared between the scorers, so that features are extracted only once
        scorer.add_all(metrics)
        scorer.update(frames)
        shifted.append(scorer.compute([join - shift for join in joins]))
    return {
        "seam contrast ↓": shifted[0]["seams"].value,
        "largest in an overlap ↓": pd.DataFrame(scores["seams"].series["contrast"] for scores in shifted).max().mean(),
    }


def draw_slices(
    videos: Mapping[str, Frames], joins: Sequence[int], path: Path, first: int = 8, count: int = 48
) -> None:
    """Save an X-T slice of each video, which is its middle pixel row over time, with ticks at the chunk boundaries.

    The toy refiner's seams are too faint to see in one row of pixels. A second row of plots therefore shows how much
    each whole frame differs from the previous one. The median over the pixels ignores the moving object.

    Source: the first row is StreamingT2V's fig. 4 (a) to (c).
    """
    figure = Figure(figsize=(1.7 * len(videos), 4.2), layout="constrained")
    grid = figure.subplots(2, len(videos), sharex="row", sharey=True, squeeze=False)
    for (slice_axes, change_axes), (name, frames) in zip(grid.T, videos.items(), strict=True):
        slice_axes.imshow(frames[:, frames.shape[1] // 2], aspect="auto", interpolation="nearest")
        slice_axes.set_title(TITLES.get(name, name), fontsize=8)
        slice_axes.set_xticks([])
        differences_per_pixel = np.abs(np.diff(frames.astype(np.float32), axis=0)).mean(axis=-1)
        changes = np.median(differences_per_pixel, axis=(1, 2))
        indices = np.arange(1, len(frames))
        colors = ["tab:red" if index in joins else "0.6" for index in indices]
        change_axes.barh(indices, changes, height=1.0, color=colors)
        change_axes.set_xlabel("gray levels", fontsize=8)
        for axes in (slice_axes, change_axes):
            axes.set(yticks=joins, ylim=(first + count - 0.5, first - 0.5))
            axes.tick_params(labelsize=7)
    grid[0, 0].set_ylabel("X–T slice\nframe", fontsize=8)
    grid[1, 0].set_ylabel("Change per frame\nframe", fontsize=8)
    save_figure(figure, path, dpi=130)


def main() -> None:
    """Print the mean scores and the paired differences from each ablation, or draw the figures."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.blending", description=__doc__)
    parser.add_argument("folder", type=Path, help="folder for the refined videos and the figures")
    parser.add_argument("--prompts", type=int, default=8, help="number of prompts from the `mini` suite")
    parser.add_argument("--threads", type=int, default=1, help="number of PyTorch threads")
    parser.add_argument("--draw", action="store_true", help="draw the figures instead of printing the tables")
    parser.add_argument("--figures", type=Path, help="output folder for the figures (default: FOLDER)")
    options = parser.parse_args()
    torch.set_num_threads(options.threads)
    refiner = replace(load_toy_refiner(), start=START_TIMESTEP, steps=NUM_STEPS)
    _, _, weights_hash = cache_key_settings({"weights": "mini:refiner"})["weights"].partition("#")
    cache = options.folder / f"weights-{weights_hash}"  # so that a retrained refiner runs again
    joins = [stop for _, stop in chunk_ranges(NUM_FRAMES, refiner.chunk, refiner.overlap)[:-1]]
    prompts = load_prompts("mini").prompts[: options.prompts]
    if options.draw:
        for prompt in prompts[:2]:
            videos = generate_variants(prompt, refiner, cache / "figures", FIGURE_FRAMES)
            folder = options.figures or options.folder
            slices, sheet = folder / f"slices-{prompt.id}.png", folder / f"refined-{prompt.id}.png"
            draw_slices(videos, [join for join in joins if join < FIGURE_FRAMES], slices)
            shown = [frames[[22, 23, 24, 25, 39, 40]] for frames in videos.values()]
            draw_contact_sheet(shown, sheet, columns=6, scale=1)
        return
    rows = {}
    for prompt in prompts:
        videos = generate_variants(prompt, refiner, cache)
        for name, frames in videos.items():
            rows[name, prompt.id, 0] = score_variant(frames, prompt.text, joins, refiner.overlap)
    scores = pd.DataFrame(rows, dtype=float).T.rename_axis(PLACE)
    print(means(scores), *(differences(scores.loc[[name, *VARIANTS[2:]]]) for name in VARIANTS[:2]), sep="\n\n")


if __name__ == "__main__":
    main()
