"""Classify object and camera motion in toy videos from colors and optical flow.

A per-frame CLIP score cannot measure motion. Instead, the object is segmented by its color and tracked by its centroid,
and the optical flow of the background gives the camera motion. `bench.studies.mini_networks` reports the accuracy of
these rules on rendered clips next to their results on generated clips.

Example:
    >>> from generators.mini.grammar import parse
    >>> from generators.mini.renderer import Clip
    >>> scene = parse("a red circle bouncing up and down on grass")
    >>> classify_motion(Clip(scene, 3).render(0, 16), np.zeros((15, 2, 64, 64)), scene)
    ('bouncing up and down', 'stays')
"""

from collections.abc import Sequence

import numpy as np
import torch
from numpy.typing import NDArray

from bench.validation.metrics_under_test import FLOW_SIZE
from generators.api import Frames
from generators.mini.grammar import Scene
from generators.mini.renderer import BACKGROUND_COLORS, OBJECT_COLORS, SIZE
from metrics.flow.api import FlowEstimator
from metrics.flow.resizing import resize_frames

FloatArray = NDArray[np.float64]
Mask = NDArray[np.bool_]

MIN_PAN_SPEED = 0.35
"""Background speed in pixels per frame above which the camera pans. Half the speed of the slowest pan."""

MIN_ZOOM_RATE = 0.008
"""RMS relative change of scale per frame above which the camera zooms.

This is half the value for a zoom that oscillates by 18 % with a period of 36 to 52 frames.
"""

MIN_TRAVEL = 5.0
"""Extent of a path along one axis, in pixels, above which the object moves. Half the shortest rendered path."""

MIN_AXIS_RATIO = 0.35
"""Ratio of a path's shorter to its longer axis above which the path is circular."""

MIN_ANGULAR_SPEED = 0.06
"""Radians per frame above which the object spins. A third of the slowest rendered spin."""

MIN_AREA_RATIO = 1.25
"""Ratio of the object's largest to its smallest area above which it grows and shrinks."""


def classify_motion(frames: Frames, flow: FloatArray, scene: Scene) -> tuple[str, str]:
    """Return the motion of the first object and of the camera, as phrases of the prompt grammar.

    Args:
        frames: Video of shape [T, 64, 64, 3].
        flow: Optical flow of shape [T - 1, 2, 64, 64].
        scene: The prompted scene. Only its object color and background are used.
    """
    masks = np.stack([segment_color(frame, scene.things[0].colour, scene.background) for frame in frames])
    pans, zoom_rates = np.transpose([_fit_background_motion(*pair) for pair in zip(flow, masks, strict=False)])
    motion = _classify_object_motion(masks, flow, zoom=np.exp(np.concatenate([[0.0], np.cumsum(zoom_rates)])))
    if abs(pans.mean()) > MIN_PAN_SPEED:  # a pan to the left moves the background to the right
        return motion, "pans left" if pans.mean() > 0 else "pans right"
    return motion, "zooms in and out" if np.sqrt(np.square(zoom_rates).mean()) > MIN_ZOOM_RATE else "stays"


def estimate_flow(estimator: FlowEstimator, frames: Frames) -> FloatArray:
    """Return the optical flow [T - 1, 2, 64, 64] of frames [T, 64, 64, 3], in pixels of those frames."""
    stream = estimator.stream()
    pairs = [*stream.push(resize_frames(frames, FLOW_SIZE)), *stream.flush()]
    flow = torch.cat([pair.flow for pair in pairs])
    downscaled = torch.nn.functional.avg_pool2d(flow, FLOW_SIZE // SIZE) * (SIZE / FLOW_SIZE)
    return downscaled.numpy().astype(np.float64)


def segment_color(frame: Frames, color: str, background: str, others: Sequence[str] = ()) -> Mask:
    """Return a mask [64, 64] of the pixels of a frame [64, 64, 3] that belong to an object of the given color.

    A pixel belongs to the object if it is closer to a shade of that color than to the background or to a shade of any
    color in `others`.
    """
    pixels = frame.reshape(-1, 3) / 255
    colors = np.array([OBJECT_COLORS[name] for name in (color, *others)])
    to_object, *to_others = (_distance_to_segment(pixels, 0.35 * rgb, 1.1 * rgb) for rgb in colors)
    to_background = _distance_to_segment(pixels, *(np.array(tone) for tone in BACKGROUND_COLORS[background]))
    nearest: Mask = np.all([to_object < distance for distance in (to_background, *to_others)], axis=0)
    return nearest.reshape(frame.shape[:2])


def _fit_background_motion(flow: FloatArray, object_mask: Mask) -> tuple[float, float]:
    """Return the background's shift to the right in pixels and its relative change of scale, from flow [2, 64, 64]."""
    y, x = (np.mgrid[:SIZE, :SIZE] - (SIZE - 1) / 2)[:, ~object_mask]
    dx, dy = flow[:, ~object_mask]
    pan = float(np.median(dx))
    return pan, float((x * (dx - pan) + y * dy).sum() / (x * x + y * y).sum())


def _classify_object_motion(masks: Mask, flow: FloatArray, zoom: FloatArray) -> str:
    """Return the motion of the masked object, or "nothing" if it is visible in fewer than half of the frames."""
    visible = masks.any(axis=(1, 2))
    if visible.mean() < 0.5:
        return "nothing"
    vertical, horizontal = np.ptp([np.argwhere(mask).mean(axis=0) for mask in masks[visible]], axis=0)
    if max(horizontal, vertical) > MIN_TRAVEL:
        if min(horizontal, vertical) > MIN_AXIS_RATIO * max(horizontal, vertical):
            return "circling around"
        return "bouncing up and down" if vertical > horizontal else "sliding left and right"
    if np.abs([_fit_rotation(*pair) for pair in zip(flow, masks, strict=False)]).mean() > MIN_ANGULAR_SPEED:
        return "spinning"
    areas = (masks.sum(axis=(1, 2)) / zoom**2)[visible]
    return "growing and shrinking" if areas.max() / areas.min() > MIN_AREA_RATIO else "standing still"


def _distance_to_segment(pixels: FloatArray, start: FloatArray, end: FloatArray) -> FloatArray:
    """Return the distance of RGB values [N, 3] from the line segment between two RGB values [3]."""
    line = end - start
    fraction = np.clip((pixels - start) @ line / (line @ line), 0, 1)
    distance: FloatArray = np.linalg.norm(pixels - start - fraction[:, None] * line, axis=1)
    return distance


def _fit_rotation(flow: FloatArray, mask: Mask) -> float:
    """Return the least-squares rotation of the masked object about its centroid, in radians, from flow [2, 64, 64]."""
    if not mask.any():
        return 0.0
    rows, columns = np.nonzero(mask)
    dx, dy = flow[:, rows, columns]
    u, v = columns - columns.mean(), rows - rows.mean()
    return float((u * (dy - dy.mean()) - v * (dx - dx.mean())).sum() / max((u * u + v * v).sum(), 1e-9))
