"""Validate SCuts on toy videos with known cuts, and on fast pans without cuts.

Example:
    >>> measure_cuts("place", 2)
    [{'kind': 'place', 'speed': 1.0, 'videos': 1, 'true': 2, 'found': 2, 'right': 2}]
"""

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
"""The video length, which fits five scenes of the detector's minimum length."""

MAX_CUTS = 4

PAN_SPEEDS = (2.0, 4.0, 6.0, 8.0, 12.0, 16.0)
"""The speeds of the fast pans, as multiples of the dataset's normal 0.7 to 1.3 pixels per frame."""

VIDEO_KINDS = {"place": "to another background", "any": "to any scene", "pan": "steady pan", "whip": "whip pan"}
"""The label of each kind of test video. A whip pan lasts only a few frames."""


def measure_cuts(kind: str, number: int, speed: float = 1.0) -> Rows:
    """Count the `true` cuts of one video, the detected cuts (`found`), and those on the exact frame (`right`).

    Args:
        kind: A key of `VIDEO_KINDS`.
        number: The index of the video, which seeds its content.
        speed: The speed factor of a pan.
    """
    rng = np.random.default_rng([CUT_FRAMES, [*VIDEO_KINDS].index(kind), number])
    accumulator = SceneCuts().begin("", FPS)
    true_cuts: tuple[int, ...] = ()
    if kind in ("place", "any"):
        true_cuts = sample_cuts(rng, number % (MAX_CUTS + 1))
        for frames in splice_clips(_sample_clips(rng, len(true_cuts) + 1, kind == "place"), true_cuts, CUT_FRAMES):
            accumulator.update(frames)
    else:
        accumulator.update(_render_pan(rng, speed, whip=kind == "whip"))
    detected_cuts = accumulator.compute().series["cuts"]
    counts = {"true": len(true_cuts), "found": len(detected_cuts), "right": len(set(true_cuts) & set(detected_cuts))}
    return [{"kind": kind, "speed": speed, "videos": 1, **counts}]


def summarize_cuts(rows: pd.DataFrame) -> pd.DataFrame:
    """Sum the counts by kind and speed, and add precision, recall and F1."""
    sums = rows.groupby(["kind", "speed"], sort=False, as_index=False).sum()
    return sums.assign(
        precision=sums.right / sums.found, recall=sums.right / sums.true, F1=2 * sums.right / (sums.found + sums.true)
    )


def sample_cuts(rng: np.random.Generator, count: int) -> tuple[int, ...]:
    """Return sorted random cut positions that respect the detector's minimum scene length."""
    spare_frames = CUT_FRAMES - (count + 1) * MIN_SCENE_LEN - DETECTOR_WINDOW_WIDTH
    offsets = np.sort(rng.integers(0, spare_frames + 1, count))
    return tuple(int(cut) for cut in offsets + MIN_SCENE_LEN * np.arange(1, count + 1))


def _sample_clips(rng: np.random.Generator, count: int, new_background: bool) -> list[Clip]:
    scenes: list[Scene] = [random_scene(rng, two_object_rate=0.4)]
    while len(scenes) < count:
        scenes.append(change_background(scenes[-1], rng) if new_background else random_scene(rng, two_object_rate=0.4))
    return [Clip(scene, int(rng.integers(2**31))) for scene in scenes]


def _render_pan(rng: np.random.Generator, speed: float, whip: bool) -> Frames:
    """Render a static object in front of a panning background."""
    scene = random_scene(rng)
    objects = tuple(replace(scene_object, motion="standing still") for scene_object in scene.things)
    camera = str(rng.choice(["pans left", "pans right"]))
    clip = Clip(replace(scene, things=objects, camera=camera), int(rng.integers(2**31)))
    step = np.full(CUT_FRAMES, speed)
    if whip:
        first = int(rng.integers(20, 60))
        step[:first] = 0
        step[first + 6 :] = 0
    return clip.render_at(np.cumsum(step))
