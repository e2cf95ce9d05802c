"""Synthetic clips with one artifact of known kind, position and strength, for validating metrics.

Each fault changes the time, object, color or sharpness of frames in a known way. The affected frames and the
discontinuities are therefore known as well.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Any

import numpy as np
from numpy.typing import NDArray

from generators.api import Frames
from generators.mini import grammar
from generators.mini.grammar import Scene
from generators.mini.renderer import Clip, FloatArray

STRENGTH_UNITS = {
    "cut": "share of the new scene in the picture",
    "freeze": "frames",
    "loop": "share of the frames that repeat earlier ones",
    "drift": "gray levels at the end",
    "blur": "pixels (sigma) at the end",
    "flicker": "gray levels (standard deviation)",
    "seam": "frames of time skipped at every seam",
    "identity": "share of the other object at the end",
    "exposure": "gray levels at the end",
    "dip": "gray levels in the middle",
    "return": "frames",
    "stop": "frames at the end",
}
"""The unit of `Fault.strength` for each kind of fault."""

DRIFT_DIRECTION = np.array([1.0, 0.0, -1.0], dtype=np.float32)
"""RGB direction of the color drift: toward red, as at the overexposed end of autoregressively generated videos."""


@dataclass(frozen=True)
class Fault:
    """The description of one fault.

    Attributes:
        kind: a key of `STRENGTH_UNITS`:
            "cut": from `at`, a scene with another background covers the frame; 1 is a hard cut, less is translucent;
            "freeze": frame `at - 1` is held, and then the motion resumes where it stopped;
            "loop": the video restarts periodically; the strength sets the period, and `at` is ignored;
            "drift": the color shifts linearly from `at` to the last frame;
            "blur": the blur increases linearly from `at` to the last frame;
            "flicker": from `at`, every frame gets a random brightness offset;
            "seam": time skips forward in all layers, at `at` and every `every` frames after it;
            "identity": from `at` to the last frame, one object fades into one of another color and shape;
            "exposure": the brightness increases linearly from `at` to the last frame;
            "dip": the brightness dips as half a sine wave, from `at` until `at` frames before the end;
            "return": from `at`, the video replays its first `strength` frames;
            "stop": the last `strength` frames repeat the frame before them; `at` is ignored.
        strength: severity >= 0, in the unit of this kind; 0 leaves the clip unchanged.
        at: the first frame that can be affected, >= 1.
        every: for "seam", the number of frames between seams; 0 for a single seam.
    """

    kind: str
    strength: float
    at: int = 1
    every: int = 0

    def __post_init__(self) -> None:
        if self.kind not in STRENGTH_UNITS:
            raise ValueError(f"unknown fault {self.kind!r}. Available: {', '.join(STRENGTH_UNITS)}")
        if self.strength < 0 or self.at < 1 or self.every < 0:
            raise ValueError(f"a fault needs strength >= 0, at >= 1 and every >= 0, not {self}")
        if self.kind in ("cut", "identity") and self.strength > 1:
            raise ValueError(f"the strength of {self.kind!r} must be a fraction between 0 and 1, not {self.strength}")
        if self.kind == "loop" and self.strength >= 1:
            raise ValueError(
                f"the strength of 'loop' is the fraction of repeated frames and must be below 1, not {self.strength}"
            )


class FaultyClip:
    """A clip with one fault. It is deterministic, and any range of frames can be rendered independently.

    Args:
        seed: as for `generators.mini.renderer.Clip`. It also determines the flicker and the replacement object or
            scene.
        num_frames: length of the clip, > fault.at. Gradual faults reach their full strength at the last frame.

    Attributes:
        times: float32 [num_frames], the time in the original clip that each frame shows.
        affected: bool [num_frames], True for frames that differ from the original clip.
        jumps: indices of frames that do not continue the previous frame: after a cut, a seam or the restart of a loop.
    """

    def __init__(self, scene: Scene, seed: int, fault: Fault, num_frames: int) -> None:
        if num_frames <= fault.at and fault.kind != "loop":
            raise ValueError(f"a fault at frame {fault.at} needs a longer clip than {num_frames} frames")
        self.num_frames = num_frames
        self.fault = fault
        self._clip = Clip(scene, seed)
        self._overlay = _overlay_clip(scene, seed, fault.kind)
        self.times = _source_times(fault, num_frames)
        self._opacity = _overlay_opacity(fault, num_frames)
        self._shift = _color_shift(fault, num_frames, seed)
        self._sigma = _linear_ramp(fault, num_frames) if fault.kind == "blur" else np.zeros(num_frames, np.float32)
        altered = (self._opacity > 0) | (self._shift != 0).any(axis=1) | (self._sigma > 0)
        self.affected: NDArray[np.bool_] = altered | (self.times != np.arange(num_frames))
        self.jumps = _find_jumps(fault, self.times)

    def render(self, start: int, stop: int) -> Frames:
        """Render the frames start <= t < stop as uint8 [stop - start, 64, 64, 3]."""
        part = slice(start, stop)
        frames: Frames = self._clip.render_at(self.times[part])
        opacity = self._opacity[part, None, None, None]
        if self._overlay is not None and opacity.any():
            overlay = self._overlay.render_at(self.times[part])
            frames = _to_uint8(frames + opacity * (overlay.astype(np.float32) - frames))
        if self._shift[part].any():
            frames = _to_uint8(frames + self._shift[part, None, None, :])
        return _blur(frames, self._sigma[part]) if self._sigma[part].any() else frames

    def stream(self, chunk: int = 64) -> Iterator[Frames]:
        """Yield all frames in order, in chunks of at most `chunk` frames."""
        for start in range(0, self.num_frames, chunk):
            yield self.render(start, min(start + chunk, self.num_frames))


def splice_clips(clips: Sequence[Clip], cuts: Sequence[int], num_frames: int, chunk: int = 64) -> Iterator[Frames]:
    """Yield a video that cuts from each clip to the next, in chunks.

    Args:
        clips: one more clip than there are cuts. All clips are rendered at the video's frame times, so later clips
            start in mid-motion.
        cuts: the first frame of every clip except the first, ascending, with 0 < cut < num_frames.
    """
    edges = [0, *cuts, num_frames]
    for clip, (first, last) in zip(clips, pairwise(edges), strict=True):
        for start in range(first, last, chunk):
            yield clip.render(start, min(start + chunk, last))


def add_noise(frames: Frames, grey_levels: NDArray[np.floating], seed: int) -> Frames:
    """Add independent Gaussian noise to frames [T, H, W, 3]. `grey_levels` [T] is its standard deviation per frame."""
    noise = np.random.default_rng([seed, 3]).standard_normal(frames.shape, dtype=np.float32)
    return _to_uint8(frames + grey_levels.astype(np.float32)[:, None, None, None] * noise)


def change_background(scene: Scene, rng: np.random.Generator) -> Scene:
    """Return a new random scene whose background differs from that of `scene`."""
    other = grammar.random_scene(rng)
    while other.background == scene.background:
        other = grammar.random_scene(rng)
    return other


def change_first_object(scene: Scene, rng: np.random.Generator) -> Scene:
    """Return the scene with another shape and color for its first object, avoiding low-contrast colors."""
    scene_object = grammar.recolor(scene, rng).things[0]
    shape = str(rng.choice([s for s in grammar.SHAPES if s != scene_object.shape]))
    return replace(scene, things=(replace(scene_object, shape=shape), *scene.things[1:]))


def _overlay_clip(scene: Scene, seed: int, kind: str) -> Clip | None:
    """Return the clip that an "identity" or "cut" fault blends in, or None for other kinds."""
    rng = np.random.default_rng([seed, 1])
    if kind == "identity":
        return Clip(change_first_object(scene, rng), seed)  # the same seed gives the same path, size and background
    return Clip(change_background(scene, rng), seed + 1) if kind == "cut" else None


def _source_times(fault: Fault, num_frames: int) -> FloatArray:
    """Return the time in the original clip that each frame shows, [num_frames]."""
    frame = np.arange(num_frames)
    if fault.kind == "freeze":
        frozen_frames = round(fault.strength)
        frame = np.where(frame < fault.at, frame, np.maximum(fault.at - 1, frame - frozen_frames))
    elif fault.kind == "loop":
        frame = frame % max(1, round((1 - fault.strength) * num_frames))
    elif fault.kind == "seam":
        seams = np.arange(fault.at, num_frames, fault.every) if fault.every else np.array([fault.at])
        return (frame + fault.strength * np.searchsorted(seams, frame, side="right")).astype(np.float32)
    elif fault.kind == "return":
        replayed = (frame >= fault.at) & (frame < fault.at + round(fault.strength))
        frame = np.where(replayed, frame - fault.at, frame)
    elif fault.kind == "stop":
        frame = np.minimum(frame, num_frames - 1 - round(fault.strength))
    return frame.astype(np.float32)


def _linear_ramp(fault: Fault, num_frames: int) -> FloatArray:
    """Return a ramp [num_frames] that is 0 before `fault.at` and rises linearly to the strength at the last frame."""
    frame = np.arange(num_frames)
    fraction = np.clip((frame - fault.at + 1) / (num_frames - fault.at), 0, 1)
    return (fault.strength * fraction).astype(np.float32)


def _overlay_opacity(fault: Fault, num_frames: int) -> FloatArray:
    """Return the opacity of the overlay clip in each frame, [num_frames]."""
    if fault.kind == "identity":
        return _linear_ramp(fault, num_frames)
    opacity = fault.strength if fault.kind == "cut" else 0.0
    return np.where(np.arange(num_frames) < fault.at, 0, opacity).astype(np.float32)


def _color_shift(fault: Fault, num_frames: int, seed: int) -> FloatArray:
    """Return the RGB offset of each frame in gray levels, [num_frames, 3]."""
    if fault.kind == "drift":
        return _linear_ramp(fault, num_frames)[:, None] * DRIFT_DIRECTION
    if fault.kind == "exposure":
        return np.repeat(_linear_ramp(fault, num_frames)[:, None], 3, axis=1)
    if fault.kind == "dip":
        fraction = (np.arange(num_frames) - fault.at) / max(1, num_frames - 2 * fault.at)
        wave = np.where((fraction > 0) & (fraction < 1), np.sin(np.pi * np.clip(fraction, 0, 1)), 0)
        return np.repeat(-fault.strength * wave[:, None], 3, axis=1).astype(np.float32)
    shift = np.zeros((num_frames, 3), np.float32)
    if fault.kind == "flicker":
        levels = np.random.default_rng([seed, 2]).standard_normal(num_frames)
        shift[fault.at :] = fault.strength * levels[fault.at :, None]
    return shift


def _find_jumps(fault: Fault, times: FloatArray) -> tuple[int, ...]:
    """Return the indices of the frames that do not continue the previous frame."""
    if fault.kind == "cut":
        return (fault.at,) if fault.strength > 0 else ()
    step = np.diff(times)
    return tuple(int(i) + 1 for i in np.flatnonzero((step < 0) | (step > 1)))


def _blur(frames: Frames, sigma: FloatArray) -> Frames:
    """Apply a Gaussian blur with `sigma` [T] pixels to frames [T, H, W, 3], reflecting at the border."""
    import cv2

    pairs = zip(frames, sigma, strict=True)
    blurred = [np.asarray(cv2.GaussianBlur(f, (0, 0), float(s)), np.uint8) if s > 0 else f for f, s in pairs]
    return np.stack(blurred)


def _to_uint8(image: NDArray[Any]) -> Frames:
    rounded: Frames = (np.clip(image, 0, 255) + 0.5).astype(np.uint8)
    return rounded
