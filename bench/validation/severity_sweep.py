"""Every fault at rising strength in the same scenes, scored by every metric.

The videos of a scene differ in the fault alone, so a change of the score is the response to it.

Example:
    >>> from metrics.motion.stillness import Stillness
    >>> rows = dose_rows({"stillness": Stillness(flow="")}, scene=0, kinds=("flicker",))
    >>> [row["dose"] for row in rows if row["reading"] == "stillness"]
    [0.0, 2, 4, 8, 16, 32]
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from types import MappingProxyType

import numpy as np

from bench.validation.measuring import Rows
from bench.validation.metrics_under_test import MEASUREMENTS
from generators.mini.faults import Fault, FaultyClip
from generators.mini.grammar import Scene, caption, random_scene
from generators.mini.renderer import FPS
from metrics.api import Metric, Score
from metrics.scoring import VideoScorer

SWEEP_FRAMES = 64
"""Frames of a video: four chunks of 16."""

CHUNK_FRAMES = 16
"""Frames to a chunk; its joins are declared to the seam metric in all videos, faulty there or not."""

SEAMS = tuple(range(CHUNK_FRAMES, SWEEP_FRAMES, CHUNK_FRAMES))

STRENGTHS: Mapping[str, tuple[float, ...]] = MappingProxyType(
    {
        "freeze": (3, 6, 12, 24, 48),
        "drift": (4, 8, 16, 32, 64),
        "flicker": (2, 4, 8, 16, 32),
        "blur": (0.5, 1, 1.5, 2.5, 4),
        "seam": (1, 2, 4, 8, 14),
        "loop": (0.125, 0.25, 0.5, 0.65, 0.75),
        "identity": (0.2, 0.4, 0.6, 0.8, 1.0),
        "cut": (0.2, 0.4, 0.6, 0.8, 1.0),
        "exposure": (4, 8, 16, 32, 64),
        "dip": (4, 8, 16, 32, 64),
        "return": (1, 2, 4, 8, 16),
        "stop": (8, 16, 32, 48, 64),
    }
)
"""Doses by kind of fault, in its unit (`generators.mini.faults.STRENGTH_UNITS`). The longest seam skips half of the
shortest
period of motion: a longer one would bring the object back."""

STOP_FRAMES = 128
"""Frames of a video that stops: its first five seconds have to move, and its last five to stand."""


def sweep_severities(metrics: Mapping[str, Metric], scene: int, kinds: Sequence[str] = tuple(STRENGTHS)) -> Rows:
    """Returns the readings of one scene: by fault, without it (dose 0) and at every strength.

    Args:
        metrics: by the name of their tool.
        scene: its number, which is the seed of everything in it.
        kinds: which faults.
    """
    sound, rows = _score(metrics, scene, Fault("freeze", 0.0)), Rows()
    for kind in kinds:
        scores = {0.0: _score(metrics, scene, Fault(kind, 0.0)) if kind == "stop" else sound}
        scores |= {dosed: _score(metrics, scene, create_fault(kind, dosed)) for dosed in STRENGTHS[kind]}
        rows += [
            {"reading": reading.name, "fault": kind, "scene": scene, "dose": dosed, "value": reading.of(score)}
            for reading in MEASUREMENTS
            if reading.tool in metrics
            for dosed, score in scores.items()
        ]
    return rows


def create_fault(kind: str, strength: float) -> Fault:
    """Returns a fault at its place in the video: the second chunk, all seams, or the middle."""
    if kind == "seam":
        return Fault(kind, strength, at=CHUNK_FRAMES, every=CHUNK_FRAMES)
    return Fault(kind, strength, at=SWEEP_FRAMES // 2 if kind in ("cut", "return") else CHUNK_FRAMES)


def sample_scene(measurement: int, number: int) -> tuple[Scene, int]:
    """Returns one scene of a measurement, and its seed; every measurement has scenes of its own."""
    rng = np.random.default_rng([measurement, number])
    return random_scene(rng, two_things=0.4), int(rng.integers(2**31))


def _score(metrics: Mapping[str, Metric], number: int, fault: Fault) -> dict[str, Score]:
    scene, seed = sample_scene(64, number)
    num_frames = SWEEP_FRAMES
    if fault.kind == "stop":  # many scenes hardly move, so that nothing could stop
        num_frames, camera = STOP_FRAMES, "pans left"
        scene = replace(
            scene, things=tuple(replace(one, motion="bouncing up and down") for one in scene.things), camera=camera
        )
    scorer = VideoScorer(metrics, caption(scene), FPS)
    for frames in FaultyClip(scene, seed, fault, num_frames).stream():
        scorer.update(frames)
    return scorer.compute(range(CHUNK_FRAMES, num_frames, CHUNK_FRAMES))
