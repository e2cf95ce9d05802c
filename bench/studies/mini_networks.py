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
import torch

from bench.config.profile import load_profile
from bench.studies.mini_motion import MovingThing, camera_path, covered, estimate, name_camera, name_motion
from bench.studies.naming import Namer, naming
from generators.api import Frames, Request
from generators.first_chunk import FirstChunk
from generators.frames import to_frames, to_tensor
from generators.mini import grammar
from generators.mini.grammar import Scene, caption, random_scene
from generators.mini.world import FPS, SIZE, Clip, random_clip
from generators.pipelines import PipelineSettings
from generators.streaming_t2v.encoders import LatentCodec
from generators.streaming_t2v.loading import load_codec
from generators.weights import resolve_weights
from metrics.flow.estimators import load_estimator

HELD_OUT = 7_000_000_001
"""Seed of everything below; training seeds are (32-bit hash of a task's name, step)."""

SHOWN = 0.03
"""Share of a frame that a thing covers, at least: half of the smallest's."""


class Figure(NamedTuple):
    """One held-out figure: what is measured, the measurement, and what it should be at least; None for no goal."""

    name: str
    value: float
    goal: float | None = None

    def line(self) -> str:
        """Returns the figure as a line for people."""
        reached = "reached" if self.goal is None or self.value >= self.goal else "MISSED"
        return f"{self.name:<58} {self.value:8.3f}" + (f"   goal >= {self.goal:g}: {reached}" if self.goal else "")


@torch.no_grad()
def autoencoders(count: int = 400) -> Iterator[Figure]:
    """Yields the PSNR in dB of `count` frames that went through each of the two image autoencoders."""
    from diffusers import AutoencoderKL

    from generators.mini.latents import LIGHT, SHARED

    rng = np.random.default_rng(HELD_OUT)
    clips = [random_clip(rng)[0].render(0, 8) for _ in range(count // 8)]
    frames = to_tensor(np.concatenate(clips))
    for name, folder in (("autoencoder", SHARED), ("light autoencoder", LIGHT)):
        vae = AutoencoderKL.from_pretrained(resolve_weights(f"mini:{folder}"), torch_dtype=torch.float32).eval()
        parts = torch.split(frames, 8)
        errors = [(vae.decode(vae.encode(x).latent_dist.mode()).sample - x).square().mean() for x in parts]
        yield Figure(f"{name}, PSNR in dB", float(10 * torch.log10(4 / torch.stack(errors).mean())), 27)


@torch.no_grad()
def plan_autoencoder(namer: Namer, count: int = 8) -> Iterator[Figure]:
    """Yields what rendered clips of the default prompts keep of themselves in OpenSoraPlan's autoencoder."""
    from baselines.opensora_plan.continuation import load_causal_vae
    from baselines.opensora_plan.training import NUM_FRAMES
    from bench.videos.prompt_lists import load_prompts

    vae = load_causal_vae(resolve_weights("mini:opensora_plan") / "vae", "cpu", torch.float32)
    errors, scores = [], []
    for seed, prompt in enumerate(load_prompts("mini").prompts[:count]):
        video = to_tensor(Clip(grammar.parse(prompt.text), HELD_OUT + seed).render(0, NUM_FRAMES)).transpose(0, 1)[None]
        again = vae.decode(vae.encode(video)[0]).clamp(-1, 1)
        errors.append((again - video).square().mean())
        frames = ((again[0].permute(1, 2, 3, 0) + 1) * 127.5).round().to(torch.uint8).numpy()
        scores.append(namer.fit(frames, prompt.text))
    yield Figure("OpenSoraPlan's autoencoder, PSNR in dB", float(10 * torch.log10(4 / torch.stack(errors).mean())), 27)
    yield Figure("CLIP of rendered clips through it", float(np.mean(scores)), 85)


def rendered(namer: Namer, count: int = 300) -> Iterator[Figure]:
    """Yields how well the scorer names `count` rendered clips of 16 frames with one thing."""
    rng = np.random.default_rng(HELD_OUT + 2)
    scenes = [random_scene(rng, two_things=0) for _ in range(count)]
    videos = [(scene, Clip(scene, int(rng.integers(2**31))).render(0, 16)) for scene in scenes]
    for attribute, right in naming(namer, videos).items():
        goal = 95 if attribute in ("colour", "shape", "background") else None
        yield Figure(f"scorer names {attribute} of rendered clips, %", right, goal)


def generated(namer: Namer, count: int = 192) -> Iterator[Figure]:
    """Yields how well the scorer names the prompt's words in `count` generated first chunks (mini profile's solver)."""
    model = FirstChunk(**load_profile("mini").first_chunk)
    rng = np.random.default_rng(HELD_OUT + 3)
    videos = []
    for index in range(count):
        scene = random_scene(rng, two_things=0)
        request = Request(caption(scene), index, 16, SIZE, SIZE, FPS)
        videos.append((scene, model.draw(request).frames))
    for attribute, right in naming(namer, videos).items():
        goal = {"colour": 80, "shape": 90, "background": 80}.get(attribute)
        yield Figure(f"scorer names {attribute} of generated first chunks, %", right, goal)
    yield from _moving("generated first chunks", videos, 60)


def rendered_motion(count: int = 120) -> Iterator[Figure]:
    """Yields how well motion and camera of `count` rendered clips of 16 frames with one thing are named by flow.

    As rendered, and after the autoencoder: what it loses no denoiser can show.
    """
    rng = np.random.default_rng(HELD_OUT + 4)
    scenes = [random_scene(rng, two_things=0) for _ in range(count)]
    videos = [(scene, Clip(scene, int(rng.integers(2**31))).render(0, 16)) for scene in scenes]
    yield from _moving("rendered clips", videos, None)
    codec = load_codec([resolve_weights("mini:text_to_video")], PipelineSettings(), batch=16)
    yield from _moving("clips through the autoencoder", [(scene, _again(codec, clip)) for scene, clip in videos], None)


def _again(codec: LatentCodec, frames: Frames) -> Frames:
    return to_frames(codec.decode(codec.encode(to_tensor(frames))) / 2 + 0.5)


def _moving(what: str, videos: Sequence[tuple[Scene, Frames]], goal: float | None) -> Iterator[Figure]:
    estimator = load_estimator("mini", str(resolve_weights("mini:raft")))
    motion, camera = [], []
    for scene, frames in videos:
        thing, flow = scene.things[0], estimate(estimator, frames)
        things = np.stack([covered(frame, thing.colour, scene.background) for frame in frames[:-1]])
        path = camera_path(flow, things)
        camera.append(name_camera(path) == scene.camera)
        motion.append(name_motion(MovingThing.of(frames, thing.colour, scene.background, path, flow)) == thing.motion)
    yield Figure(f"flow names motion of {what}, %", 100 * float(np.mean(motion)), goal)
    yield Figure(f"flow names camera of {what}, %", 100 * float(np.mean(camera)), goal)


def pairs_of_things(count: int = 32) -> Iterator[Figure]:
    """Yields in how many generated first chunks with two things both have their colours in every frame."""
    model = FirstChunk(**load_profile("mini").first_chunk)
    rng = np.random.default_rng(HELD_OUT + 5)
    kept = []
    for index in range(count):
        scene = random_scene(rng, two_things=1)
        frames = model.draw(Request(caption(scene), index, 16, SIZE, SIZE, FPS)).frames
        kept.append(all(shown(frames, thing.colour, scene) for thing in scene.things))
    yield Figure("two things keep their colours in generated chunks, %", 100 * float(np.mean(kept)), 70)


def shown(frames: Frames, colour: str, scene: Scene) -> bool:
    """Whether a colour covers `SHOWN` of every frame, among the paints of the scene's things and its ground."""
    others = [thing.colour for thing in scene.things if thing.colour != colour]
    return all(covered(frame, colour, scene.background, others).mean() >= SHOWN for frame in frames)


PARTS: Mapping[str, Callable[[], Iterator[Figure]]] = {
    "autoencoders": autoencoders,
    "plan": lambda: plan_autoencoder(Namer()),
    "rendered": lambda: rendered(Namer()),
    "moving": rendered_motion,
    "generated": lambda: generated(Namer()),
    "pairs": pairs_of_things,
}


def main() -> None:
    """Prints the figures."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.mini_networks", description=__doc__)
    parser.add_argument("--only", choices=PARTS)
    chosen = parser.parse_args().only
    for name, part in PARTS.items():
        if chosen in (None, name):
            for figure in part():
                print(figure.line(), flush=True)


if __name__ == "__main__":
    main()
