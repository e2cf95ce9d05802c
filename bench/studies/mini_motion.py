"""Names object and camera motion in clips of the miniature world, from colours and optical flow.

A CLIP score of single frames cannot measure motion. Here an object is found by its colour and followed by its centre,
and the optical flow of the background gives the camera motion. `bench.studies.mini_networks` measures the accuracy of
these rules on rendered clips beside their results on generated ones.

Example:
    >>> from generators.mini.grammar import parse
    >>> from generators.mini.renderer import Clip
    >>> scene = parse("a red circle bouncing up and down on grass")
    >>> named_motion(Clip(scene, 3).render(0, 16), np.zeros((15, 2, 64, 64)), scene)
    ('bouncing up and down', 'stays')
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
import torch
from numpy.typing import NDArray

from generators.api import Frames
from generators.mini.grammar import Scene
from generators.mini.renderer import BACKGROUND_COLORS, OBJECT_COLORS, SIZE
from metrics.flow.api import FlowEstimator
from metrics.flow.resizing import resize_frames

FloatArray = NDArray[np.float64]
Mask = NDArray[np.bool_]

FLOW_SIDE = 128
"""Side of the frames that flow is estimated on."""

MIN_PAN_SPEED = 0.35
"""Pixels a frame that the ground moves in a pan, at least: half of the slowest pan's."""

MIN_ZOOM_RATE = 0.008
"""Spread of the ground's growth per frame in a zoom, at least: half of that of 18 % in a swing of 36 to 52 frames."""

MIN_TRAVEL = 5.0
"""Pixels between the ends of a path along one axis that count as motion; the shortest swing spans twice as many."""

MIN_AXIS_RATIO = 0.35
"""Shorter over longer axis of a path that circles, at least."""

MIN_ANGULAR_SPEED = 0.06
"""Radians a frame of a spinning thing, at least: a third of the slowest's."""

MIN_AREA_RATIO = 1.25
"""Largest over smallest area of a thing that grows and shrinks, at least."""


def classify_motion(frames: Frames, flow: FloatArray, scene: Scene) -> tuple[str, str]:
    """Returns the grammar's words for the first thing's motion and for the camera's; of the scene only colours count.

    Args:
        frames: [T, 64, 64, 3].
        flow: [T - 1, 2, 64, 64].
        scene: what the frames are to show.
    """
    covers = np.stack([segment_color(frame, scene.things[0].colour, scene.background) for frame in frames])
    pans, growths = np.transpose([_fit_background_motion(*pair) for pair in zip(flow, covers, strict=False)])
    motion = _classify_object_motion(covers, flow, zoom=np.exp(np.concatenate([[0.0], np.cumsum(growths)])))
    if abs(pans.mean()) > MIN_PAN_SPEED:  # a pan to the left moves the ground to the right
        return motion, "pans left" if pans.mean() > 0 else "pans right"
    return motion, "zooms in and out" if np.sqrt(np.square(growths).mean()) > MIN_ZOOM_RATE else "stays"


def estimate_flow(estimator: FlowEstimator, frames: Frames) -> FloatArray:
    """Returns the flow [T - 1, 2, 64, 64] of frames [T, 64, 64, 3], in their pixels."""
    stream = estimator.stream()
    found = [*stream.push(resize_frames(frames, FLOW_SIDE)), *stream.flush()]
    flow = torch.cat([pair.flow for pair in found])
    shrunk = torch.nn.functional.avg_pool2d(flow, FLOW_SIDE // SIZE) * (SIZE / FLOW_SIDE)
    return shrunk.numpy().astype(np.float64)


def segment_color(frame: Frames, colour: str, background: str, others: Sequence[str] = ()) -> Mask:
    """Returns which pixels [64, 64] of a frame [64, 64, 3] are nearer to a colour's shades than to anything else.

    Anything else is the ground's tones and the shades of other colours.
    """
    pixels = frame.reshape(-1, 3) / 255
    paints = np.array([OBJECT_COLORS[name] for name in (colour, *others)])
    to_thing, *to_others = (_distance_to_segment(pixels, 0.35 * paint, 1.1 * paint) for paint in paints)
    to_ground = _distance_to_segment(pixels, *(np.array(tone) for tone in BACKGROUND_COLORS[background]))
    nearest: Mask = np.all([to_thing < distance for distance in (to_ground, *to_others)], axis=0)
    return nearest.reshape(frame.shape[:2])


def _fit_background_motion(flow: FloatArray, cover: Mask) -> tuple[float, float]:
    """Returns the pixels by which the ground moves to the right in a flow [2, 64, 64], and the share it grows by."""
    y, x = (np.mgrid[:SIZE, :SIZE] - (SIZE - 1) / 2)[:, ~cover]
    dx, dy = flow[:, ~cover]
    pan = float(np.median(dx))
    return pan, float((x * (dx - pan) + y * dy).sum() / (x * x + y * y).sum())


def _classify_object_motion(covers: Mask, flow: FloatArray, zoom: FloatArray) -> str:
    """Returns the word for the motion of what covers pixels; "nothing" where half of the frames do not show it."""
    seen = covers.any(axis=(1, 2))
    if seen.mean() < 0.5:
        return "nothing"
    along, across = np.ptp([np.argwhere(cover).mean(axis=0) for cover in covers[seen]], axis=0)
    if max(across, along) > MIN_TRAVEL:
        if min(across, along) > MIN_AXIS_RATIO * max(across, along):
            return "circling around"
        return "bouncing up and down" if along > across else "sliding left and right"
    if np.abs([_fit_rotation(*pair) for pair in zip(flow, covers, strict=False)]).mean() > MIN_ANGULAR_SPEED:
        return "spinning"
    areas = (covers.sum(axis=(1, 2)) / zoom**2)[seen]
    return "growing and shrinking" if areas.max() / areas.min() > MIN_AREA_RATIO else "standing still"


def _distance_to_segment(pixels: FloatArray, start: FloatArray, end: FloatArray) -> FloatArray:
    """Returns the distance of colours [N, 3] from the line between two colours [3]."""
    line = end - start
    share = np.clip((pixels - start) @ line / (line @ line), 0, 1)
    distance: FloatArray = np.linalg.norm(pixels - start - share[:, None] * line, axis=1)
    return distance


def _fit_rotation(flow: FloatArray, cover: Mask) -> float:
    """Returns the angle by which a thing turns: least squares over its flow [2, 64, 64] about its middle."""
    if not cover.any():
        return 0.0
    rows, columns = np.nonzero(cover)
    dx, dy = flow[:, rows, columns]
    u, v = columns - columns.mean(), rows - rows.mean()
    return float((u * (dy - dy.mean()) - v * (dx - dx.mean())).sum() / max((u * u + v * v).sum(), 1e-9))
