"""Compare the toy refiner's output with bilinear upscaling and with the ground truth.

The inputs are random scenes that are unrelated to the training data. They are rendered at 64 pixels and degraded to
resemble generated video, so the ground truth at 128 pixels is known. The row "without the U-Net" only encodes and
decodes the upscaled frames, which shows how much of the result is due to the decoder.

Example:
    python -m bench.studies.refiner results/refiner    # about 5 minutes on one core
"""

import argparse
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pandas as pd
import torch
from torch import Tensor
from torch.nn.functional import interpolate

from bench.config.profile import load_profile
from bench.planning.scoring_settings import build_profile_metrics
from bench.studies.ablation_tables import PLACE, differences, means
from bench.studies.mini_figures import draw_contact_sheet
from generators.api import Frames
from generators.frames import to_frames, to_tensor
from generators.mini.denoiser_training import WEIGHTS_DIR
from generators.mini.latent_dataset import load_shared_codec
from generators.mini.refiner_pairs import REFINED_SIZE, degrade_frames
from generators.mini.renderer import FPS, Clip, random_clip
from generators.streaming_t2v.method import StreamingT2VRefined
from generators.streaming_t2v.refiner import Refiner
from generators.training import StepRandom
from metrics.scoring import VideoScorer

LUMA_WEIGHTS = np.array([0.299, 0.587, 0.114], dtype=np.float32)
"""Weights of R, G, B in luminance. Source: ITU-R BT.601."""


def load_toy_refiner() -> Refiner:
    """Load the refiner with the settings of the `mini` profile."""
    return StreamingT2VRefined(**load_profile("mini").methods["streaming_t2v_refined"])._refiner


def render_input(clip: Clip, num_frames: int, random: StepRandom) -> Tensor:
    """Return degraded frames [T, 3, 64, 64] in -1..1, decoded by the same autoencoder as generated frames."""
    return degrade_frames(to_tensor(clip.render(0, num_frames)), load_shared_codec(WEIGHTS_DIR), random)


def upscale_bilinear(frames: Tensor) -> Frames:
    """Upscale frames in -1..1 to the refiner's resolution."""
    return to_frames(interpolate(frames, size=(REFINED_SIZE, REFINED_SIZE), mode="bilinear") / 2 + 0.5)


def refine(refiner: Refiner, frames: Tensor, prompt: str) -> Frames:
    """Refine frames in -1..1, always with the same noise."""
    pieces = refiner.refine(frames, prompt, REFINED_SIZE, REFINED_SIZE, seed=0)
    return np.concatenate([to_frames(piece) for piece in pieces])


def autoencode(refiner: Refiner, frames: Tensor) -> Frames:
    """Upscale, encode and decode frames in -1..1 as the refiner does, but add no noise and skip the U-Net."""
    latents = refiner.latents(frames, refiner.placement(REFINED_SIZE, REFINED_SIZE), seed=0)
    return to_frames(refiner.codec.decode(torch.stack(list(latents))) / 2 + 0.5)


def psnr(frames: Frames, truth: Frames) -> float:
    """Return the peak signal-to-noise ratio of a video in dB."""
    error = np.square(frames.astype(np.float32) - truth).mean()
    return float(10 * np.log10(255**2 / error)) if error else np.inf


def measure_sharpness(frames: Frames) -> float:
    """Return the 99th percentile of the luminance gradient, in gray levels per pixel.

    The steepest gradients are those of the outlines. The mean gradient would also reward noise.
    """
    return float(np.percentile([np.hypot(*np.gradient(frame @ LUMA_WEIGHTS)) for frame in frames], 99))


def score_video(frames: Frames, truth: Frames, prompt: str) -> dict[str, float | None]:
    """Return the scores of one video, keyed by column header."""
    scorer = VideoScorer({}, prompt, FPS)
    scorer.add_all(build_profile_metrics("mini", ["clip"]))
    scorer.update(frames)
    return {
        "PSNR, dB ↑": None if frames is truth else psnr(frames, truth),
        "sharpness, % of the truth's": 100 * measure_sharpness(frames) / measure_sharpness(truth),
        "CLIP ↑": scorer.compute([])["clip"].value,
    }


def main(arguments: Sequence[str] | None = None) -> None:
    """Print the mean scores and their paired differences from bilinear upscaling, and save a contact sheet."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.refiner", description=__doc__)
    parser.add_argument("folder", type=Path, help="output folder for the contact sheet")
    parser.add_argument("--scenes", type=int, default=32, help="number of scenes")
    parser.add_argument("--frames", type=int, default=24, help="frames per scene")
    parser.add_argument("--seed", type=int, default=0, help="seed of the scenes")
    options = parser.parse_args(arguments)
    torch.set_num_threads(1)
    refiner = load_toy_refiner()
    rows = {}
    samples: dict[str, list[Frames]] = {}
    for number in range(options.scenes):
        random = StepRandom.of("refiner study", number, seed=options.seed)
        clip, prompt = random_clip(random.scenes)
        frames = render_input(clip, options.frames, random)
        videos = {
            "bilinear": upscale_bilinear(frames),
            "refiner": refine(refiner, frames, prompt),
            "without the U-Net": autoencode(refiner, frames),
            "truth": clip.render(0, options.frames, REFINED_SIZE),
        }
        for name, video in videos.items():
            rows[name, str(number), 0] = score_video(video, videos["truth"], prompt)
            samples.setdefault(name, []).append(video[len(video) // 2])
    scores = pd.DataFrame(rows, dtype=float).T.rename_axis(PLACE)
    print(means(scores), differences(scores), sep="\n\n", end="\n\n")
    sheets = [np.stack(frames[:8]) for frames in samples.values()]
    draw_contact_sheet(sheets, options.folder / "refiner.png", columns=len(sheets[0]), scale=1)


if __name__ == "__main__":
    main()
