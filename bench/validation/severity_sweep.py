"""Score the same scenes with every corruption at increasing severity.

The videos of a scene differ only in the corruption, so any change of a score is a response to it.

Example:
    >>> from metrics.motion.stillness import Stillness
    >>> rows = sweep_severities({"stillness": Stillness(flow="")}, scene=0, kinds=("flicker",))
    >>> [row["dose"] for row in rows if row["reading"] == "stillness"]
    [0.0, 2, 4, 8, 16, 32]
"""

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
"""The video length: four chunks."""

CHUNK_FRAMES = 16
"""The chunk length. Chunk boundaries are passed to the seam metric for every video, corrupted or not."""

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
"""The severities of each corruption, in the units of `generators.mini.faults.STRENGTH_UNITS`.

The largest seam skips half of the shortest motion period. A larger one would move the object back toward its start.
"""

STOP_FRAMES = 128
"""The video length for the `stop` corruption, which needs five moving and five static seconds."""


def sweep_severities(metrics: Mapping[str, Metric], scene: int, kinds: Sequence[str] = tuple(STRENGTHS)) -> Rows:
    """Return each measurement of one scene, for each corruption at severity 0 and at each of its `STRENGTHS`.

    Args:
        metrics: The metrics by `Measurement.tool`.
        scene: The index of the scene, which seeds its content.
        kinds: The corruptions to apply.
    """
    clean_scores = _score(metrics, scene, Fault("freeze", 0.0))
    rows = Rows()
    for kind in kinds:
        scores = {0.0: _score(metrics, scene, Fault(kind, 0.0)) if kind == "stop" else clean_scores}
        scores |= {strength: _score(metrics, scene, create_fault(kind, strength)) for strength in STRENGTHS[kind]}
        rows += [
            {
                "reading": measurement.name,
                "fault": kind,
                "scene": scene,
                "dose": strength,
                "value": measurement.extract(score),
            }
            for measurement in MEASUREMENTS
            if measurement.tool in metrics
            for strength, score in scores.items()
        ]
    return rows


def create_fault(kind: str, strength: float) -> Fault:
    """Create a corruption at its standard position: the second chunk, every seam, or the middle of the video."""
    if kind == "seam":
        return Fault(kind, strength, at=CHUNK_FRAMES, every=CHUNK_FRAMES)
    return Fault(kind, strength, at=SWEEP_FRAMES // 2 if kind in ("cut", "return") else CHUNK_FRAMES)


def sample_scene(stream: int, number: int) -> tuple[Scene, int]:
    """Return a random scene and its rendering seed. Each experiment uses its own `stream` of scenes."""
    rng = np.random.default_rng([stream, number])
    return random_scene(rng, two_object_rate=0.4), int(rng.integers(2**31))


def _score(metrics: Mapping[str, Metric], number: int, fault: Fault) -> dict[str, Score]:
    scene, seed = sample_scene(64, number)
    num_frames = SWEEP_FRAMES
    if fault.kind == "stop":  # Force motion, because many scenes barely move.
        num_frames = STOP_FRAMES
        scene = replace(
            scene,
            things=tuple(replace(scene_object, motion="bouncing up and down") for scene_object in scene.things),
            camera="pans left",
        )
    scorer = VideoScorer(metrics, caption(scene), FPS)
    for frames in FaultyClip(scene, seed, fault, num_frames).stream():
        scorer.update(frames)
    return scorer.compute(range(CHUNK_FRAMES, num_frames, CHUNK_FRAMES))
