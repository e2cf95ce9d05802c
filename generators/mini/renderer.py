"""Procedural renderer of captioned clips, with exact optical flow and occlusion.

A clip is a stack of layers: the background and one or two objects. Each layer is a texture under a similarity transform
that is an analytic function of time. Pixels are evaluated in texture coordinates, so any frame can be rendered
independently and with sub-pixel accuracy, and the motion between two frames is known in closed form.
"""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from generators.api import Frames
from generators.mini.grammar import Scene, SceneObject, caption, random_scene

FloatArray = NDArray[np.float32]

SIZE = 64
"""Height and width of a frame in pixels. All lengths in this module are in these pixels, and all times in frames."""

FPS = 10.0
"""Playback frame rate of the clips, as in the StreamingT2V paper."""

OBJECT_COLORS: dict[str, tuple[float, float, float]] = {
    "red": (0.86, 0.14, 0.12),
    "yellow": (0.97, 0.82, 0.12),
    "green": (0.12, 0.66, 0.24),
    "blue": (0.14, 0.30, 0.88),
    "purple": (0.58, 0.20, 0.72),
    "white": (0.96, 0.96, 0.96),
}
BACKGROUND_COLORS: dict[str, tuple[tuple[float, float, float], tuple[float, float, float]]] = {
    "grass": ((0.24, 0.44, 0.14), (0.46, 0.64, 0.28)),
    "sea": ((0.04, 0.36, 0.50), (0.26, 0.62, 0.70)),
    "sand": ((0.72, 0.58, 0.38), (0.90, 0.78, 0.56)),
    "night sky": ((0.03, 0.03, 0.10), (0.14, 0.12, 0.26)),
    "snow": ((0.70, 0.77, 0.86), (0.92, 0.95, 0.98)),
}
"""The dark and the light tone of each background, as RGB in 0..1."""


@dataclass(frozen=True)
class Pose:
    """The similarity transform of a layer at T times: screen = center + scale * rotation(angle) @ texture.

    Attributes:
        x, y: the center in pixels, relative to the middle of the frame, [T].
        angle: rotation in radians, [T]. The y axis points down, so positive angles are clockwise.
        scale: screen pixels per texture pixel, [T].
    """

    x: FloatArray
    y: FloatArray
    angle: FloatArray
    scale: FloatArray

    def to_texture(self, sx: FloatArray, sy: FloatArray) -> tuple[FloatArray, FloatArray]:
        """Convert screen positions [T, H, W], in pixels from the middle of the frame, to texture coordinates."""
        c, s = (f(self.angle)[:, None, None] / self.scale[:, None, None] for f in (np.cos, np.sin))
        dx, dy = sx - self.x[:, None, None], sy - self.y[:, None, None]
        return c * dx + s * dy, c * dy - s * dx

    def to_screen(self, u: FloatArray, v: FloatArray) -> tuple[FloatArray, FloatArray]:
        """Convert texture coordinates [T, H, W] to screen positions."""
        c, s = (f(self.angle)[:, None, None] * self.scale[:, None, None] for f in (np.cos, np.sin))
        return c * u - s * v + self.x[:, None, None], s * u + c * v + self.y[:, None, None]


class Clip:
    """An animated scene. Properties that the caption does not mention are sampled from a seed.

    Args:
        seed: seed >= 0 for the sizes, positions, phases, speeds and the background pattern.
    """

    def __init__(self, scene: Scene, seed: int) -> None:
        rng = np.random.default_rng(seed)
        self.scene = scene
        self._background = _Background(scene.background, rng)
        self._objects = [
            _AnimatedObject(spec, placement, rng)
            for spec, placement in zip(scene.things, _place_objects(scene, rng), strict=True)
        ]
        self._camera = _Camera(scene.camera, rng)

    def render(self, start: int, stop: int, size: int = SIZE) -> Frames:
        """Render the frames start <= t < stop as uint8 [stop - start, size, size, 3]."""
        return self.render_at(np.arange(start, stop, dtype=np.float32), size)

    def render_at(self, times: NDArray[np.floating], size: int = SIZE, *, hide_objects: bool = False) -> Frames:
        """Render the frames at the given times (in frames, possibly fractional) as uint8 [T, size, size, 3].

        Args:
            size: height and width in pixels. The content is the same at any size, with edges anti-aliased over one
                output pixel.
            hide_objects: render only the background.
        """
        frame_times = np.asarray(times, dtype=np.float32)
        sx, sy = _pixel_grid(size)
        image = self._background.paint(*self._camera.background_pose(frame_times).to_texture(sx, sy))
        for scene_object in () if hide_objects else self._objects:
            pose = self._camera.apply(scene_object.pose(frame_times), frame_times)
            u, v = pose.to_texture(sx, sy)
            pixels = pose.scale[:, None, None] * np.float32(size / SIZE)  # output pixels per texture pixel
            coverage = np.clip(0.5 - scene_object.distance(u, v) * pixels, 0, 1)[..., None]
            image += coverage * (scene_object.paint(u, v) - image)
        return (np.clip(image, 0, 1) * 255 + 0.5).astype(np.uint8)

    def stream(self, num_frames: int, chunk: int = 64, size: int = SIZE) -> Iterator[Frames]:
        """Yield the frames 0 <= t < num_frames in order, in chunks of at most `chunk` frames."""
        for start in range(0, num_frames, chunk):
            yield self.render(start, min(start + chunk, num_frames), size)

    def flow(self, t: float, step: float = 1.0, size: int = SIZE) -> tuple[FloatArray, NDArray[np.bool_]]:
        """Return the exact optical flow and occlusion from time t to time t + step.

        Args:
            t: time of the first frame.
            step: time from the first frame to the second, in frames.
            size: height and width of the pixel grid. If it is not `SIZE`, the result is the flow of the frames resized
                to size x size (bilinear, with pixel centers at half-integers).

        Returns:
            flow: [2, size, size] in grid pixels, defined on the first frame; channel 0 is x and channel 1 is y.
            occluded: bool [size, size], True where the point in the first frame is hidden or outside the second frame.
        """
        time0, time1 = (np.array([time], dtype=np.float32) for time in (t, t + step))
        sx, sy = _pixel_grid(size)
        tx, ty = self._camera.background_pose(time1).to_screen(*self._camera.background_pose(time0).to_texture(sx, sy))
        layer = np.zeros(sx.shape, dtype=np.int8)
        for index, scene_object in enumerate(self._objects, start=1):
            pose0, pose1 = (self._camera.apply(scene_object.pose(time), time) for time in (time0, time1))
            u, v = pose0.to_texture(sx, sy)
            visible = scene_object.distance(u, v) < 0
            bx, by = pose1.to_screen(u, v)
            tx = np.where(visible, bx, tx)
            ty = np.where(visible, by, ty)
            layer = np.where(visible, np.int8(index), layer)
        limit = SIZE / 2 - 0.5
        occluded = (np.abs(tx) > limit) | (np.abs(ty) > limit) | (self._top_layer(tx, ty, time1) != layer)
        scale = np.float32(size / SIZE)
        return (np.stack([tx - sx, ty - sy], axis=1)[0] * scale).astype(np.float32), occluded[0]

    def layers(self, t: float, size: int = SIZE) -> NDArray[np.int8]:
        """Return the visible layer per pixel at time t, int8 [size, size]: 0 = background, 1 and 2 = objects."""
        layers: NDArray[np.int8] = self._top_layer(*_pixel_grid(size), np.array([t], dtype=np.float32))[0]
        return layers

    def _top_layer(self, sx: FloatArray, sy: FloatArray, times: FloatArray) -> NDArray[np.int8]:
        layer = np.zeros(sx.shape, dtype=np.int8)
        for index, scene_object in enumerate(self._objects, start=1):
            inside = scene_object.distance(*self._camera.apply(scene_object.pose(times), times).to_texture(sx, sy)) < 0
            layer = np.where(inside, np.int8(index), layer)
        return layer


def _pixel_grid(size: int) -> tuple[FloatArray, FloatArray]:
    """Return the x and y coordinates [1, size, size] of the pixel centers of a size x size grid, in `SIZE` pixels."""
    axis = ((np.arange(size, dtype=np.float32) + 0.5) * (SIZE / size) - SIZE / 2).astype(np.float32)
    x, y = np.meshgrid(axis, axis)
    return x[None], y[None]


def _place_objects(scene: Scene, rng: np.random.Generator) -> list[tuple[float, float, float]]:
    """Return (x, y, radius) of each object. One object is large and central; two are side by side without touching."""

    def jitter(x: float) -> tuple[float, float]:
        return x + rng.uniform(-3, 3), rng.uniform(-4, 4)

    if len(scene.things) == 1:
        return [(*jitter(0), rng.uniform(12.5, 15.5))]
    side = 16 if rng.random() < 0.5 else -16
    return [(*jitter(-side), rng.uniform(9, 10.5)), (*jitter(side), rng.uniform(9, 10.5))]


class _Camera:
    """A camera move. Pans shift only the background, because the camera tracks the objects. Zooms scale everything."""

    def __init__(self, move: str, rng: np.random.Generator) -> None:
        speed = rng.uniform(0.7, 1.3)
        self.pan_speed = {"pans left": speed, "pans right": -speed}.get(move, 0.0)
        self.zoom = 0.18 if move == "zooms in and out" else 0.0
        self.period = rng.uniform(36, 52)
        self.phase = rng.uniform(0, 2 * np.pi)

    def _zoom(self, times: FloatArray) -> FloatArray:
        phase = np.sin(2 * np.pi * times / self.period + self.phase)
        return np.asarray(1 + self.zoom * phase, np.float32)

    def background_pose(self, times: FloatArray) -> Pose:
        zoom = self._zoom(times)
        zero = np.zeros_like(times)
        return Pose((self.pan_speed * times * zoom).astype(np.float32), zero, zero, zoom)

    def apply(self, pose: Pose, times: FloatArray) -> Pose:
        zoom = self._zoom(times)
        return Pose(pose.x * zoom, pose.y * zoom, pose.angle, pose.scale * zoom)


class _Background:
    """A smooth background pattern: a sum of a few plane waves that blends between two tones."""

    # (wavelength range in pixels, spread of the wave directions in radians, number of waves)
    _WAVES = {  # noqa: RUF012
        "grass": ((11, 22), 0.5, 4),
        "sea": ((10, 18), 0.25, 3),
        "sand": ((16, 32), 1.6, 4),
        "night sky": ((24, 44), 1.6, 3),
        "snow": ((22, 40), 1.6, 3),
    }

    def __init__(self, kind: str, rng: np.random.Generator) -> None:
        (short, long), spread, count = self._WAVES[kind]
        upright = 0.0 if kind == "grass" else np.pi / 2  # vertical stripes for grass, horizontal ones otherwise
        direction = upright + rng.uniform(-spread, spread, count)
        wavenumber = 2 * np.pi / rng.uniform(short, long, count)
        self.kx, self.ky = wavenumber * np.cos(direction), wavenumber * np.sin(direction)
        self.phase = rng.uniform(0, 2 * np.pi, count)
        self.dark, self.light = (np.array(tone, np.float32) for tone in BACKGROUND_COLORS[kind])
        self.stars = _Stars(rng) if kind == "night sky" else None

    def paint(self, u: FloatArray, v: FloatArray) -> FloatArray:
        """Return the color at the texture coordinates, float32 [T, H, W, 3] in 0..1."""
        wave = sum(
            np.sin(np.float32(kx) * u + np.float32(ky) * v + np.float32(phase))
            for kx, ky, phase in zip(self.kx, self.ky, self.phase, strict=True)
        )
        height = (0.5 + 0.5 * np.asarray(wave) / len(self.phase) ** 0.5)[..., None]
        image = self.dark + np.clip(height, 0, 1) * (self.light - self.dark)
        if self.stars is not None:
            image = image + self.stars.paint(u, v)[..., None]
        return np.asarray(image, np.float32)


class _Stars:
    """Soft stars, one in each cell of a grid that repeats every `_CELLS` cells."""

    _CELL = 16
    _CELLS = 8

    def __init__(self, rng: np.random.Generator) -> None:
        self.offset = rng.uniform(4, self._CELL - 4, (self._CELLS, self._CELLS, 2)).astype(np.float32)
        self.glow = rng.uniform(0.3, 0.8, (self._CELLS, self._CELLS)).astype(np.float32)

    def paint(self, u: FloatArray, v: FloatArray) -> FloatArray:
        """Return the brightness to add at the texture coordinates, [T, H, W]."""
        column = np.floor(u / self._CELL)
        row = np.floor(v / self._CELL)
        i, j = row.astype(np.int64) % self._CELLS, column.astype(np.int64) % self._CELLS
        du = u - column * self._CELL - self.offset[i, j, 0]
        dv = v - row * self._CELL - self.offset[i, j, 1]
        return np.asarray(self.glow[i, j] * np.exp(-(du * du + dv * dv) / np.float32(2 * 1.3**2)), np.float32)


class _AnimatedObject:
    """One object, defined by a signed distance function, a texture and a path."""

    def __init__(self, spec: SceneObject, placement: tuple[float, float, float], rng: np.random.Generator) -> None:
        self.spec = spec
        self.x, self.y, self.radius = placement
        self.color = np.array(OBJECT_COLORS[spec.colour], np.float32)
        self.period = rng.uniform(28, 40)
        self.phase = rng.uniform(0, 2 * np.pi)
        self.direction = float(rng.choice([-1.0, 1.0]))
        self.tilt = rng.uniform(-0.2, 0.2)
        self.amplitude = min(12.0, 27.0 - self.radius) if abs(self.x) < 8 else 8.0

    def pose(self, times: FloatArray) -> Pose:
        phase = 2 * np.pi * times / self.period * self.direction + self.phase
        sin, cos = np.sin(phase), np.cos(phase)
        dx, dy, angle, grow = (np.zeros_like(times) for _ in range(4))
        match self.spec.motion:
            case "bouncing up and down":
                dy = self.amplitude * 1.3 * sin
            case "sliding left and right":
                dx = self.amplitude * sin
            case "circling around":
                dx, dy = 0.8 * self.amplitude * cos, 0.8 * self.amplitude * sin
            case "spinning":
                angle = phase
            case "growing and shrinking":
                grow = 0.25 * sin
        pose = (self.x + dx, self.y + dy, self.tilt + angle, 1 + grow)
        return Pose(*(np.asarray(part, np.float32) for part in pose))

    def distance(self, u: FloatArray, v: FloatArray) -> FloatArray:
        """Return the signed distance [T, H, W] to the outline in texture pixels; it is negative inside."""
        r = np.float32(self.radius)
        match self.spec.shape:
            case "circle":
                return np.sqrt(u * u + v * v) - r
            case "square":
                return np.maximum(np.abs(u), np.abs(v)) - np.float32(0.88) * r
            case "triangle":  # equilateral and pointing up: the largest distance to any of its three edges
                slanted = np.float32(np.sqrt(3) / 2) * np.abs(u) - np.float32(0.5) * v
                return np.maximum(slanted, v) - np.float32(0.62) * r
            case "cross":
                arm = np.float32(1.05) * r
                width = np.float32(0.36) * r
                au, av = np.abs(u), np.abs(v)
                upright = np.maximum(au - width, av - arm)
                return np.minimum(upright, np.maximum(au - arm, av - width))
        raise ValueError(f"unknown shape {self.spec.shape!r}")

    def paint(self, u: FloatArray, v: FloatArray) -> FloatArray:
        """Return the color [T, H, W, 3] at the texture coordinates, lit from above, with a dark rim and stripes."""
        shade = 1 - np.float32(0.14) * v / np.float32(self.radius)
        rim = np.clip(self.distance(u, v) + np.float32(2.5), 0, 1)
        shade = shade * (1 - np.float32(0.3) * rim)
        if self.spec.texture == "striped":
            stripe = np.clip(np.float32(0.5) + np.float32(1.6) * np.sin(u * np.float32(2 * np.pi / 9.0)), 0, 1)
            shade = shade * (1 - np.float32(0.55) * stripe)
        return np.asarray(shade[..., None] * self.color, np.float32)


def random_clip(rng: np.random.Generator, two_object_rate: float = 0.2) -> tuple[Clip, str]:
    """Sample a random clip, and return it with its caption."""
    scene = random_scene(rng, two_object_rate)
    return Clip(scene, int(rng.integers(2**31))), caption(scene)
