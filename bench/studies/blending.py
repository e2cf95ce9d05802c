"""Measure the effect of randomized blending at chunk boundaries (StreamingT2V, fig. 4).

All variants refine the same toy videos with the refiner of the `mini` profile. The inputs are rendered at 64 pixels and
degraded to resemble generated video (`generators.mini.refiner_pairs`), so the ground truth at 128 pixels is known.
Refined videos are cached in the given folder.

Example:
    python -m bench.studies.blending results/blending           # print the tables (about 30 minutes on one core)
    python -m bench.studies.blending results/blending --draw    # draw the figures from the cached videos
"""

from __future__ import annotations

import argparse
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import torch
from matplotlib.figure import Figure
from torch.nn.functional import interpolate

from bench.config.profile import load_profile
from bench.config.prompt import Prompt
from bench.inputs.prompt_lists import load_prompts
from bench.planning.scoring_settings import build_profile_metrics
from bench.studies.ablation_tables import PLACE, differences, means
from bench.studies.ablations import FIGURE_DIR
from bench.studies.mini_figures import draw_contact_sheet
from generators.api import Frames
from generators.frames import to_frames, to_tensor
from generators.mini.grammar import parse
from generators.mini.refiner_pairs import REFINED_SIZE, degrade_frames
from generators.mini.renderer import FPS, Clip
from generators.streaming_t2v.blending import Blending, chunk_ranges
from generators.streaming_t2v.method import StreamingT2VRefined
from generators.streaming_t2v.refiner import Refiner
from generators.training import StepRandom
from metrics.features.base import Arrays, Feature
from metrics.scoring import VideoScorer

VARIANTS: tuple[Blending, ...] = ("independent", "shared_noise", "paper", "released")

NUM_FRAMES = 240

LUMA_WEIGHTS = np.array([0.299, 0.587, 0.114], dtype=np.float32)
"""Weights of R, G, B in luminance. Source: ITU-R BT.601."""


def generate_variants(
    prompt: Prompt, refiner: Refiner, folder: Path, num_frames: int = NUM_FRAMES
) -> dict[str, Frames]:
    """Return the ground truth, the bilinearly upscaled input and each blending variant, cached in `folder`."""
    clip = Clip(parse(prompt.text), seed=0)
    random = StepRandom.of("blending", int(prompt.id.rpartition("-")[2]))
    degraded = degrade_frames(to_tensor(clip.render(0, num_frames)), replace(refiner.codec, batch=8), random)
    low_resolution = to_tensor(to_frames(degraded / 2 + 0.5))
    videos = {
        "truth": clip.render(0, num_frames, REFINED_SIZE),
        "bilinear": to_frames(
            interpolate(low_resolution, size=(REFINED_SIZE, REFINED_SIZE), mode="bilinear") / 2 + 0.5
        ),
    }
    (folder / prompt.id).mkdir(parents=True, exist_ok=True)
    for variant in VARIANTS:
        path = folder / prompt.id / f"{variant}.npy"
        partial_path = path.with_suffix(".part.npy")
        if not path.exists():  # the seed gives all variants the same latents
            pieces = replace(refiner, blending=variant).refine(
                low_resolution, prompt.text, REFINED_SIZE, REFINED_SIZE, seed=0
            )
            np.save(partial_path, np.concatenate([to_frames(piece) for piece in pieces]))
            partial_path.replace(path)
        videos[variant] = np.load(path)
    return videos


def score_variant(
    frames: Frames, truth: Frames, prompt: str, joins: Sequence[int], overlap: int
) -> dict[str, float | None]:
    """Return the scores of one video, keyed by column header.

    `joins` are the frame indices at which unblended chunks would meet. Blending moves the transition within the
    overlap, so the largest seam contrast anywhere in each overlap is reported as well.
    """
    metrics = build_profile_metrics("mini", ["seams", "clip"])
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
        "PSNR, dB ↑": None if frames is truth else psnr(frames, truth),
        "CLIP ↑": shifted[0]["clip"].value,
        "sharpness, % of the truth's": 100 * mean_gradient(frames) / mean_gradient(truth),
    }


def psnr(frames: Frames, truth: Frames) -> float:
    """Return the peak signal-to-noise ratio of a video in dB."""
    error = np.square(frames.astype(np.float32) - truth).mean()
    return float(10 * np.log10(255**2 / error)) if error else np.inf


def mean_gradient(frames: Frames) -> float:
    """Return the mean magnitude of the luminance gradient, in gray levels per pixel, as a measure of sharpness."""
    return float(np.mean([np.hypot(*np.gradient(frame @ LUMA_WEIGHTS)).mean() for frame in frames]))


def draw_slices(
    videos: Mapping[str, Frames], joins: Sequence[int], path: Path, first: int = 8, count: int = 96
) -> None:
    """Save an X-T slice of each video: the middle pixel row over time, with ticks at the chunk boundaries.

    Source: the figure is StreamingT2V's fig. 4 (a) to (c).
    """
    figure = Figure(figsize=(2 * len(videos), 2.4), layout="constrained")
    for axes, (name, frames) in zip(figure.subplots(1, len(videos)), videos.items(), strict=True):
        rows = frames[first : first + count, frames.shape[1] // 2]
        axes.imshow(rows, extent=(0, rows.shape[1], first + count, first), aspect="auto", interpolation="nearest")
        axes.set_yticks([join for join in joins if first < join < first + count])
        axes.tick_params(labelsize=7)
        axes.set_xticks([])
        axes.set_title(name, fontsize=8)
    figure.savefig(path, dpi=130, metadata={"Software": None})


def main() -> None:
    """Print the mean scores and the paired differences from each ablation, or draw the figures."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.blending", description=__doc__)
    parser.add_argument("folder", type=Path, help="cache folder for the refined videos")
    parser.add_argument("--prompts", type=int, default=8, help="number of prompts from the `mini` suite")
    parser.add_argument("--threads", type=int, default=1, help="number of PyTorch threads")
    parser.add_argument("--draw", action="store_true", help="draw the figures instead of printing the tables")
    options = parser.parse_args()
    torch.set_num_threads(options.threads)
    refiner = StreamingT2VRefined(**load_profile("mini").methods["streaming_t2v_refined"])._refiner
    joins = [stop for _, stop in chunk_ranges(NUM_FRAMES, refiner.chunk, refiner.overlap)[:-1]]
    prompts = load_prompts("mini").prompts[: options.prompts]
    if options.draw:
        for prompt in prompts[:2]:
            videos = generate_variants(prompt, refiner, options.folder)
            draw_slices(videos, joins, FIGURE_DIR / f"slices-{prompt.id}.png")
            shown = [frames[[22, 23, 24, 25, 100, 180]] for frames in videos.values()]
            draw_contact_sheet(shown, FIGURE_DIR / f"refined-{prompt.id}.png", columns=6, scale=1)
        return
    rows = {}
    for prompt in prompts:
        videos = generate_variants(prompt, refiner, options.folder)
        for name, frames in videos.items():
            rows[name, prompt.id, 0] = score_variant(frames, videos["truth"], prompt.text, joins, refiner.overlap)
    scores = pd.DataFrame(rows, dtype=float).T.rename_axis(PLACE)
    print(means(scores), *(differences(scores.loc[[name, *VARIANTS[2:]]]) for name in VARIANTS[:2]), sep="\n\n")


if __name__ == "__main__":
    main()
