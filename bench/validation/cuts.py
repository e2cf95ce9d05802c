"""SCuts against known cuts in rendered videos, and against fast pans, which have none.

Example:
    >>> cut_rows("place", 2)
    [{'kind': 'place', 'speed': 1.0, 'videos': 1, 'true': 2, 'found': 2, 'right': 2}]
"""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pandas as pd

from bench.validation.measuring import Rows
from generators.api import Frames
from generators.mini.faults import change_background, splice_clips
from generators.mini.grammar import Scene, random_scene
from generators.mini.renderer import FPS, Clip
from metrics.continuity.scuts import DETECTOR_WINDOW_WIDTH, MIN_SCENE_LEN, SceneCuts

CUT_FRAMES = 96
"""Frames of a video: room for five scenes of the detector's shortest length."""

MAX_CUTS = 4

PAN_SPEEDS = (2.0, 4.0, 6.0, 8.0, 12.0, 16.0)
"""How many times faster than the world's own pans (0.7 to 1.3 px a frame) the fast pans are."""

VIDEO_KINDS = {"place": "to another place", "any": "to any scene", "pan": "steady pan", "whip": "whip pan"}
"""Cuts to another background, cuts to any scene, steady pans, and pans that last a few frames."""


def measure_cuts(kind: str, number: int, speed: float = 1.0) -> Rows:
    """Returns how many cuts one video has, how many are found, and how many of these on exactly the right frame.

    Args:
        kind: one of `VIDEO_KINDS`.
        number: of the video.
        speed: of the pans, as a factor.
    """
    rng = np.random.default_rng([CUT_FRAMES, [*VIDEO_KINDS].index(kind), number])
    accumulator = SceneCuts().begin("", FPS)
    true: tuple[int, ...] = ()
    if kind in ("place", "any"):
        true = sample_cuts(rng, number % (MAX_CUTS + 1))
        for frames in splice_clips(_sample_clips(rng, len(true) + 1, kind == "place"), true, CUT_FRAMES):
            accumulator.update(frames)
    else:
        accumulator.update(_render_pan(rng, speed, whip=kind == "whip"))
    found = accumulator.compute().series["cuts"]
    counts = {"true": len(true), "found": len(found), "right": len(set(true) & set(found))}
    return [{"kind": kind, "speed": speed, "videos": 1, **counts}]


def summarize_cuts(rows: pd.DataFrame) -> pd.DataFrame:
    """Returns the counts of all videos of a kind and speed, with precision, recall and their harmonic mean."""
    sums = rows.groupby(["kind", "speed"], sort=False, as_index=False).sum()
    right, found, true = sums.right, sums.found, sums.true
    return sums.assign(precision=right / found, recall=right / true, F1=2 * right / (found + true))


def sample_cuts(rng: np.random.Generator, count: int) -> tuple[int, ...]:
    """Returns cuts in random places, no scene shorter than the detector's documented minimum, ascending."""
    spare = CUT_FRAMES - (count + 1) * MIN_SCENE_LEN - DETECTOR_WINDOW_WIDTH
    extra = np.sort(rng.integers(0, spare + 1, count))
    return tuple(int(cut) for cut in extra + MIN_SCENE_LEN * np.arange(1, count + 1))


def _sample_clips(rng: np.random.Generator, count: int, other_place: bool) -> list[Clip]:
    scenes: list[Scene] = [random_scene(rng, two_things=0.4)]
    while len(scenes) < count:
        scenes.append(change_background(scenes[-1], rng) if other_place else random_scene(rng, two_things=0.4))
    return [Clip(scene, int(rng.integers(2**31))) for scene in scenes]


def _render_pan(rng: np.random.Generator, speed: float, whip: bool) -> Frames:
    """Returns a video of a still object over a panning ground."""
    scene = random_scene(rng)
    things = tuple(replace(thing, motion="standing still") for thing in scene.things)
    camera = str(rng.choice(["pans left", "pans right"]))
    clip = Clip(replace(scene, things=things, camera=camera), int(rng.integers(2**31)))
    step = np.full(CUT_FRAMES, speed)
    if whip:
        first = int(rng.integers(20, 60))
        step[:first], step[first + 6 :] = 0, 0
    return clip.render_at(np.cumsum(step))
