"""Evaluate the bundled toy models on held-out data and compare the results with their targets.

The evaluation uses seeds that training never uses. The models are loaded from `weights/`, as in a normal run.

Example:
    python -m bench.studies.mini_networks --only pairs
"""

import argparse
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch
from diffusers import AutoencoderKL

from baselines.opensora_plan.continuation import load_causal_vae
from baselines.opensora_plan.training import NUM_FRAMES
from bench.inputs.prompt_lists import load_prompts
from bench.studies.attribute_accuracy import check_attributes
from bench.studies.mini_figures import generate_first_chunks
from bench.studies.mini_motion import classify_motion, estimate_flow, segment_color
from generators.api import Frames
from generators.components.loading import load_codec
from generators.frames import to_frames, to_tensor
from generators.mini import grammar
from generators.mini.grammar import Scene, random_scene
from generators.mini.latent_dataset import REFINER_VAE, SHARED_VAE
from generators.mini.renderer import FPS, Clip, random_clip
from generators.pipelines import PipelineSettings
from generators.weights import resolve_weights
from metrics import score_frames
from metrics.flow.estimators import load_estimator

HELD_OUT_SEED = 7_000_000_001
"""Base seed of all evaluations. Training seeds are pairs (32-bit hash of the task name, step), so they differ."""

MIN_OBJECT_AREA = 0.03
"""Fraction of a frame that an object must cover to count as visible. Half the area of the smallest object."""

Videos = Sequence[tuple[Scene, Frames]]


class Measurement(NamedTuple):
    """A held-out result, with the minimum value that it should reach (None if there is no target)."""

    name: str
    value: float
    goal: float | None = None

    def line(self) -> str:
        """Format the measurement as one line of output."""
        reached = "reached" if self.goal is None or self.value >= self.goal else "MISSED"
        return f"{self.name:<58} {self.value:8.3f}" + (f"   goal >= {self.goal:g}: {reached}" if self.goal else "")


@torch.no_grad()
def evaluate_autoencoders(count: int = 400) -> Iterator[Measurement]:
    """Yield the reconstruction PSNR in dB of both image autoencoders on `count` frames."""
    rng = np.random.default_rng(HELD_OUT_SEED)
    clips = [random_clip(rng)[0].render(0, 8) for _ in range(count // 8)]
    frames = to_tensor(np.concatenate(clips))
    for name, folder in (("autoencoder", SHARED_VAE), ("light autoencoder", REFINER_VAE)):
        vae = AutoencoderKL.from_pretrained(resolve_weights(f"mini:{folder}"), torch_dtype=torch.float32).eval()
        batches = torch.split(frames, 8)
        errors = [(vae.decode(vae.encode(x).latent_dist.mode()).sample - x).square().mean() for x in batches]
        yield Measurement(f"{name}, PSNR in dB", float(10 * torch.log10(4 / torch.stack(errors).mean())), 27)


@torch.no_grad()
def evaluate_plan_autoencoder(count: int = 8) -> Iterator[Measurement]:
    """Yield the PSNR and CLIP score of rendered clips after reconstruction by OpenSoraPlan's autoencoder."""
    vae = load_causal_vae(resolve_weights("mini:opensora_plan") / "vae", "cpu", torch.float32)
    errors, scores = [], []
    for seed, prompt in enumerate(load_prompts("mini").prompts[:count]):
        clip = Clip(grammar.parse(prompt.text), HELD_OUT_SEED + seed)
        video = to_tensor(clip.render(0, NUM_FRAMES)).transpose(0, 1)[None]
        reconstruction = vae.decode(vae.encode(video)[0]).clamp(-1, 1)
        errors.append((reconstruction - video).square().mean())
        frames = to_frames(reconstruction[0].transpose(0, 1) / 2 + 0.5)
        scores.append(score_frames(frames, FPS, prompt.text, ["clip"], profile="mini")["clip"].value)
    yield Measurement(
        "OpenSoraPlan's autoencoder, PSNR in dB", float(10 * torch.log10(4 / torch.stack(errors).mean())), 27
    )
    yield Measurement("CLIP of rendered clips through it", np.array(scores).mean(), 85)


def evaluate_rendered_attributes(count: int = 300) -> Iterator[Measurement]:
    """Yield the attribute accuracy of the toy CLIP model on `count` rendered clips."""
    yield from _measure_attribute_accuracy(
        "rendered clips", _render_clips(HELD_OUT_SEED + 2, count), {"colour": 95, "shape": 95, "background": 95}
    )


def evaluate_rendered_motion(count: int = 120) -> Iterator[Measurement]:
    """Yield the motion accuracy on `count` rendered clips, before and after reconstruction by the autoencoder."""
    videos = _render_clips(HELD_OUT_SEED + 4, count)
    yield from _measure_motion_accuracy("rendered clips", videos, None)
    codec = load_codec([resolve_weights("mini:text_to_video")], PipelineSettings(), batch=16)
    reconstructions = [
        (scene, to_frames(codec.decode(codec.encode(to_tensor(clip))) / 2 + 0.5)) for scene, clip in videos
    ]
    yield from _measure_motion_accuracy("clips through the autoencoder", reconstructions, None)


def evaluate_first_chunks(count: int = 192) -> Iterator[Measurement]:
    """Yield the attribute and motion accuracy of `count` generated first chunks."""
    videos = generate_first_chunks(np.random.default_rng(HELD_OUT_SEED + 3), count, two_object_rate=0)
    yield from _measure_attribute_accuracy(
        "generated first chunks", videos, {"colour": 80, "shape": 90, "background": 80}
    )
    yield from _measure_motion_accuracy("generated first chunks", videos, 60)


def evaluate_object_pairs(count: int = 32) -> Iterator[Measurement]:
    """Yield the percentage of generated two-object first chunks in which both colors are visible in every frame."""
    both_visible = []
    for scene, frames in generate_first_chunks(np.random.default_rng(HELD_OUT_SEED + 5), count, two_object_rate=1):
        colors = {scene_object.colour for scene_object in scene.things}
        masks = [
            segment_color(frame, color, scene.background, [*colors - {color}]) for frame in frames for color in colors
        ]
        both_visible.append(all(mask.mean() >= MIN_OBJECT_AREA for mask in masks))
    yield Measurement("two things keep their colours in generated chunks, %", 100 * float(np.mean(both_visible)), 70)


def _render_clips(seed: int, count: int) -> Videos:
    """Render `count` clips of 16 frames with one object each."""
    rng = np.random.default_rng(seed)
    scenes = [random_scene(rng, two_object_rate=0) for _ in range(count)]
    return [(scene, Clip(scene, int(rng.integers(2**31))).render(0, 16)) for scene in scenes]


def _measure_attribute_accuracy(subject: str, videos: Videos, goals: Mapping[str, float]) -> Iterator[Measurement]:
    for attribute, accuracy in pd.DataFrame(check_attributes(frames, scene) for scene, frames in videos).mean().items():
        yield Measurement(f"scorer names {attribute} of {subject}, %", 100 * accuracy, goals.get(attribute))


def _measure_motion_accuracy(subject: str, videos: Videos, goal: float | None) -> Iterator[Measurement]:
    estimator = load_estimator("mini", str(resolve_weights("mini:raft")))
    predictions = np.array(
        [classify_motion(frames, estimate_flow(estimator, frames), scene) for scene, frames in videos]
    )
    is_correct = predictions == [(scene.things[0].motion, scene.camera) for scene, _ in videos]
    for attribute, accuracy in zip(("motion", "camera"), is_correct.mean(axis=0), strict=True):
        yield Measurement(f"flow names {attribute} of {subject}, %", 100 * accuracy, goal)


EVALUATIONS: Mapping[str, Callable[[], Iterator[Measurement]]] = {
    "autoencoders": evaluate_autoencoders,
    "plan": evaluate_plan_autoencoder,
    "rendered": evaluate_rendered_attributes,
    "moving": evaluate_rendered_motion,
    "generated": evaluate_first_chunks,
    "pairs": evaluate_object_pairs,
}


def main() -> None:
    """Print the results of all evaluations, or of the selected one."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.mini_networks", description=__doc__)
    parser.add_argument("--only", choices=EVALUATIONS, help="run only this evaluation")
    selected = parser.parse_args().only
    for name, evaluate in EVALUATIONS.items():
        if selected in (None, name):
            for measurement in evaluate():
                print(measurement.line(), flush=True)


if __name__ == "__main__":
    main()
