"""`python -m bench.studies.mini_networks`: held-out results of the miniature networks, with their goals.

Held out means seeds that no training step draws from. The networks are loaded as users load them, from `weights/`.

Example:
    python -m bench.studies.mini_networks --only pairs
"""

from __future__ import annotations

import argparse
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch

from bench.studies.attribute_accuracy import check_attributes
from bench.studies.mini_figures import generate_first_chunks
from bench.studies.mini_motion import classify_motion, estimate_flow, segment_color
from generators.api import Frames
from generators.components.loading import load_codec
from generators.frames import to_frames, to_tensor
from generators.mini import grammar
from generators.mini.grammar import Scene, random_scene
from generators.mini.renderer import FPS, Clip, random_clip
from generators.pipelines import PipelineSettings
from generators.weights import resolve_weights
from metrics import score_frames
from metrics.flow.estimators import load_estimator

HELD_OUT_SEED = 7_000_000_001
"""Seed of everything below; training seeds are (32-bit hash of a task's name, step)."""

MIN_OBJECT_AREA = 0.03
"""Share of a frame that a thing covers, at least: half of the smallest's."""

Videos = Sequence[tuple[Scene, Frames]]


class Measurement(NamedTuple):
    """One held-out figure: what is measured, the measurement, and what it should be at least; None for no goal."""

    name: str
    value: float
    goal: float | None = None

    def line(self) -> str:
        """Returns the figure as a line for people."""
        reached = "reached" if self.goal is None or self.value >= self.goal else "MISSED"
        return f"{self.name:<58} {self.value:8.3f}" + (f"   goal >= {self.goal:g}: {reached}" if self.goal else "")


@torch.no_grad()
def evaluate_autoencoders(count: int = 400) -> Iterator[Measurement]:
    """Yields the PSNR in dB of `count` frames that went through each of the two image autoencoders."""
    from diffusers import AutoencoderKL

    from generators.mini.latent_dataset import REFINER_VAE, SHARED_VAE

    rng = np.random.default_rng(HELD_OUT_SEED)
    clips = [random_clip(rng)[0].render(0, 8) for _ in range(count // 8)]
    frames = to_tensor(np.concatenate(clips))
    for name, folder in (("autoencoder", SHARED_VAE), ("light autoencoder", REFINER_VAE)):
        vae = AutoencoderKL.from_pretrained(resolve_weights(f"mini:{folder}"), torch_dtype=torch.float32).eval()
        parts = torch.split(frames, 8)
        errors = [(vae.decode(vae.encode(x).latent_dist.mode()).sample - x).square().mean() for x in parts]
        yield Measurement(f"{name}, PSNR in dB", float(10 * torch.log10(4 / torch.stack(errors).mean())), 27)


@torch.no_grad()
def evaluate_plan_autoencoder(count: int = 8) -> Iterator[Measurement]:
    """Yields what rendered clips of the default prompts keep of themselves in OpenSoraPlan's autoencoder."""
    from baselines.opensora_plan.continuation import load_causal_vae
    from baselines.opensora_plan.training import NUM_FRAMES
    from bench.inputs.prompt_lists import load_prompts

    vae = load_causal_vae(resolve_weights("mini:opensora_plan") / "vae", "cpu", torch.float32)
    errors, scores = [], []
    for seed, prompt in enumerate(load_prompts("mini").prompts[:count]):
        video = to_tensor(Clip(grammar.parse(prompt.text), HELD_OUT_SEED + seed).render(0, NUM_FRAMES)).transpose(0, 1)[
            None
        ]
        again = vae.decode(vae.encode(video)[0]).clamp(-1, 1)
        errors.append((again - video).square().mean())
        frames = to_frames(again[0].transpose(0, 1) / 2 + 0.5)
        scores.append(score_frames(frames, FPS, prompt.text, ["clip"], profile="mini")["clip"].value)
    yield Measurement(
        "OpenSoraPlan's autoencoder, PSNR in dB", float(10 * torch.log10(4 / torch.stack(errors).mean())), 27
    )
    yield Measurement("CLIP of rendered clips through it", np.array(scores).mean(), 85)


def evaluate_rendered_attributes(count: int = 300) -> Iterator[Measurement]:
    """Yields how well the scorer names `count` rendered clips."""
    yield from _measure_attribute_accuracy(
        "rendered clips", _render_clips(HELD_OUT_SEED + 2, count), {"colour": 95, "shape": 95, "background": 95}
    )


def evaluate_rendered_motion(count: int = 120) -> Iterator[Measurement]:
    """Yields how well flow names `count` rendered clips, and what the autoencoder leaves of them to a denoiser."""
    videos = _render_clips(HELD_OUT_SEED + 4, count)
    yield from _measure_motion_accuracy("rendered clips", videos, None)
    codec = load_codec([resolve_weights("mini:text_to_video")], PipelineSettings(), batch=16)
    again = [(scene, to_frames(codec.decode(codec.encode(to_tensor(clip))) / 2 + 0.5)) for scene, clip in videos]
    yield from _measure_motion_accuracy("clips through the autoencoder", again, None)


def evaluate_first_chunks(count: int = 192) -> Iterator[Measurement]:
    """Yields how well the scorer and flow name the prompt's words in `count` generated first chunks."""
    videos = generate_first_chunks(np.random.default_rng(HELD_OUT_SEED + 3), count, two_things=0)
    yield from _measure_attribute_accuracy(
        "generated first chunks", videos, {"colour": 80, "shape": 90, "background": 80}
    )
    yield from _measure_motion_accuracy("generated first chunks", videos, 60)


def evaluate_object_pairs(count: int = 32) -> Iterator[Measurement]:
    """Yields in how many generated first chunks with two things both colours cover `MIN_OBJECT_AREA` of every frame."""
    kept = []
    for scene, frames in generate_first_chunks(np.random.default_rng(HELD_OUT_SEED + 5), count, two_things=1):
        colours = {thing.colour for thing in scene.things}
        covers = [
            segment_color(frame, one, scene.background, [*colours - {one}]) for frame in frames for one in colours
        ]
        kept.append(all(cover.mean() >= MIN_OBJECT_AREA for cover in covers))
    yield Measurement("two things keep their colours in generated chunks, %", 100 * float(np.mean(kept)), 70)


def _render_clips(seed: int, count: int) -> Videos:
    """Returns clips of 16 frames with one thing."""
    rng = np.random.default_rng(seed)
    scenes = [random_scene(rng, two_things=0) for _ in range(count)]
    return [(scene, Clip(scene, int(rng.integers(2**31))).render(0, 16)) for scene in scenes]


def _measure_attribute_accuracy(what: str, videos: Videos, goals: Mapping[str, float]) -> Iterator[Measurement]:
    for attribute, right in pd.DataFrame(check_attributes(frames, scene) for scene, frames in videos).mean().items():
        yield Measurement(f"scorer names {attribute} of {what}, %", 100 * right, goals.get(attribute))


def _measure_motion_accuracy(what: str, videos: Videos, goal: float | None) -> Iterator[Measurement]:
    estimator = load_estimator("mini", str(resolve_weights("mini:raft")))
    named = np.array([classify_motion(frames, estimate_flow(estimator, frames), scene) for scene, frames in videos])
    right = named == [(scene.things[0].motion, scene.camera) for scene, _ in videos]
    for attribute, share in zip(("motion", "camera"), right.mean(axis=0), strict=True):
        yield Measurement(f"flow names {attribute} of {what}, %", 100 * share, goal)


EVALUATIONS: Mapping[str, Callable[[], Iterator[Measurement]]] = {
    "autoencoders": evaluate_autoencoders,
    "plan": evaluate_plan_autoencoder,
    "rendered": evaluate_rendered_attributes,
    "moving": evaluate_rendered_motion,
    "generated": evaluate_first_chunks,
    "pairs": evaluate_object_pairs,
}


def main() -> None:
    """Prints the figures."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.mini_networks", description=__doc__)
    parser.add_argument("--only", choices=EVALUATIONS)
    chosen = parser.parse_args().only
    for name, part in EVALUATIONS.items():
        if chosen in (None, name):
            for figure in part():
                print(figure.line(), flush=True)


if __name__ == "__main__":
    main()
