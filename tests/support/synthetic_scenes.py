"""Textured synthetic videos, and faults to apply to them, for the tests of degradation and stagnation."""

import cv2
import numpy as np

FPS = 8.0
SIZE = 128


def draw_scene(seed, width=SIZE):
    """Return an image with a smooth background and sharp shapes, which has roughly the statistics of a real scene."""
    generator = np.random.default_rng(seed)
    base = generator.uniform(90, 150, 3)
    coarse = base + generator.normal(0, 25, (4, 4 * width // SIZE, 1))
    image = np.clip(cv2.resize(coarse, (width, SIZE), interpolation=cv2.INTER_CUBIC), 0, 255).astype(np.uint8)
    for _ in range(25 * width // SIZE):
        center = (int(generator.integers(width)), int(generator.integers(SIZE)))
        color = np.clip(base + generator.choice([-80, 80]) + generator.normal(0, 18, 3), 20, 235)
        cv2.circle(image, center, int(generator.integers(3, 12)), color.tolist(), -1)
    return image


def make_still(seed, seconds):
    return draw_scene(seed)[None].repeat(round(seconds * FPS), axis=0)


def make_pan(seed, seconds):
    """Return a camera that pans by one image width every eight seconds."""
    count = round(seconds * FPS)
    scene = draw_scene(seed, SIZE + 2 * count)
    return np.stack([scene[:, 2 * index : 2 * index + SIZE] for index in range(count)])


def _gray(frame):
    return frame.mean(axis=2, keepdims=True)


FAULTS = {
    "oversaturation": lambda frame, amount, _: _gray(frame) + (frame - _gray(frame)) * (1 + 2.5 * amount),
    "color_cast": lambda frame, amount, _: frame + amount * np.array([10, -30, 60]),
    "darkening": lambda frame, amount, _: frame * (1 - 0.7 * amount),
    "washing_out": lambda frame, amount, _: frame + 0.65 * amount * (235 - frame),
    "blur": lambda frame, amount, _: cv2.GaussianBlur(frame, (0, 0), 0.01 + 3 * amount),
    "noise": lambda frame, amount, generator: frame + generator.normal(0, 30 * amount, frame.shape),
}
"""Functions of a float frame, an amount from 0 to 1 and a random generator, by kind of degradation."""


def degrade(frames, kind, start, full, amount=1.0):
    """Apply a fault that grows from nothing at `start` to `amount` at `full`, both in seconds."""
    generator = np.random.default_rng(0)
    ramp = np.interp(np.arange(len(frames)) / FPS, [start, full], [0, amount])
    faulty = [FAULTS[kind](frame.astype(float), level, generator) for frame, level in zip(frames, ramp, strict=True)]
    return np.clip(faulty, 0, 255).astype(np.uint8)


def score_frames(metric, frames, fps=FPS, chunk=16):
    accumulator = metric.begin("", fps)
    for start in range(0, len(frames), chunk):
        accumulator.update(frames[start : start + chunk])
    return accumulator.compute()
