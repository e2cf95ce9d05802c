"""Synthetic versions of the damage that long generated videos show, for training the texture network.

Every function takes a float32 RGB image with values from 0 to 1, a strength from 0 to 1 and a random generator.

Example:
    >>> generator = np.random.default_rng(0)
    >>> image, strengths = add_damage(np.full((24, 24, 3), 0.5, np.float32), generator, cells=2)
    >>> image.shape, strengths.shape
    ((24, 24, 3), (2, 2, 8))
"""

from typing import Any

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

FloatImage = NDArray[Any]


def _smooth_noise(shape: tuple[int, ...], rows: int, columns: int, channels: int, generator: Generator) -> FloatImage:
    noise = generator.standard_normal((max(rows, 1), max(columns, 1), channels), np.float32)
    return np.atleast_3d(np.asarray(cv2.resize(noise, (shape[1], shape[0]), interpolation=cv2.INTER_CUBIC)))


def blur(image: FloatImage, strength: float, generator: Generator) -> FloatImage:
    """Blur or smear the image."""
    across, down = 0.4 + 3 * strength * generator.uniform(0.4, 1, 2)
    return np.asarray(cv2.GaussianBlur(image, (0, 0), sigmaX=across, sigmaY=down))


def melt(image: FloatImage, strength: float, generator: Generator) -> FloatImage:
    """Bend the shapes, and flatten the texture between their edges."""
    cells = len(image) // int(generator.integers(6, 20))
    shift = _smooth_noise(image.shape, cells, cells, 2, generator) * (40 * strength / cells)
    rows, columns = np.indices(image.shape[:2], np.float32)
    bent = cv2.remap(image, columns + shift[..., 0], rows + shift[..., 1], cv2.INTER_LINEAR, None, cv2.BORDER_REFLECT)
    flattened = cv2.medianBlur(cv2.medianBlur(bent, 5), 5)
    return np.asarray(bent + (flattened - bent) * min(1.0, 2 * strength * generator.random()))


def add_stripes(image: FloatImage, strength: float, generator: Generator) -> FloatImage:
    """Add horizontal or vertical streaks, often in rainbow colors."""
    cells = (len(image) // int(generator.integers(1, 6)), int(generator.integers(1, 6)))
    rows, columns = cells if generator.random() < 0.6 else cells[::-1]
    streaks = _smooth_noise(image.shape, rows, columns, 4, generator)
    mixed = streaks[..., :3] * generator.random() + streaks[..., 3:] * generator.random()
    return np.asarray(image + 0.13 * strength * mixed)


def add_noise(image: FloatImage, strength: float, generator: Generator) -> FloatImage:
    """Add grain, or a pattern that repeats like the patches of a decoder."""
    cells = int(len(image) / generator.uniform(1, 4))
    noise = _smooth_noise(image.shape, cells, cells, int(generator.choice([1, 3])), generator)
    if generator.random() < 0.4:
        repeated = np.arange(len(image)) % generator.integers(3, 12)
        noise = noise[repeated][:, repeated]
    return np.asarray(image + 0.18 * strength * noise)


def add_blotches(image: FloatImage, strength: float, generator: Generator) -> FloatImage:
    """Add patches of false color, which may follow the brightness of the image."""
    if generator.random() < 0.5:
        cells = int(generator.integers(3, 16))
        color = _smooth_noise(image.shape, cells, cells, 3, generator)
    else:
        palette = _smooth_noise((256, 1), int(generator.integers(4, 10)), 1, 3, generator)[:, 0]
        color = palette[(np.clip(image[..., 1], 0, 1) * 255).astype(np.uint8)]
    return image + 0.22 * strength * (color - _to_gray(color))


def burn(image: FloatImage, strength: float, generator: Generator) -> FloatImage:
    """Raise the saturation and the contrast until colors clip."""
    gray = _to_gray(image)
    vivid = gray + (image - gray) * (1 + 2.5 * strength * generator.uniform(0.3, 1))
    middle = float(gray.mean())
    return np.asarray(middle + (vivid - middle) * (1 + 1.5 * strength * generator.random()))


def add_halos(image: FloatImage, strength: float, generator: Generator) -> FloatImage:
    """Amplify one band of detail repeatedly, as a model does that reads its own output."""
    sigma = generator.uniform(0.7, 2)
    gains = (strength * generator.uniform(0.8, 1.6, 3)).astype(np.float32)
    for _ in range(3):
        smooth = cv2.GaussianBlur(image, (0, 0), sigma / 2)
        image = np.clip(image + gains * (smooth - cv2.GaussianBlur(smooth, (0, 0), sigma)), 0, 1)
    return image


def dissolve(image: FloatImage, strength: float, generator: Generator) -> FloatImage:
    """Overlay displaced copies of the image, so that objects lose their outlines."""
    cells = int(generator.integers(3, 12))
    rows, columns = np.indices(image.shape[:2], np.float32)
    shifts = [_smooth_noise(image.shape, cells, cells, 2, generator) * (9 * strength) for _ in range(2)]
    copies = [
        cv2.remap(image, columns + shift[..., 0], rows + shift[..., 1], cv2.INTER_LINEAR, None, cv2.BORDER_REFLECT)
        for shift in shifts
    ]
    return np.asarray((image + copies[0] + copies[1]) / 3)


DAMAGES = (blur, melt, add_stripes, add_noise, add_blotches, burn, add_halos, dissolve)


def add_damage(image: FloatImage, generator: Generator, cells: int) -> tuple[FloatImage, FloatImage]:
    """Apply up to two kinds of damage, each to the whole image or to a part of it.

    Returns:
        The damaged image, and the strength of each of `DAMAGES` on a grid of `cells` x `cells`.
    """
    strengths = np.zeros((cells, cells, len(DAMAGES)), np.float32)
    for kind in generator.choice(len(DAMAGES), generator.choice(3, p=[0.1, 0.55, 0.35]), replace=False):
        strength = float(generator.uniform(0.15, 1))
        mask = np.clip(2 * _smooth_noise(image.shape, 3, 3, 1, generator) + generator.uniform(0, 4), 0, 1)
        damaged = np.clip(DAMAGES[kind](image, strength, generator), 0, 1)
        image = (image + mask * (damaged - image)).astype(np.float32)
        strengths[..., kind] = strength * cv2.resize(mask, (cells, cells), interpolation=cv2.INTER_AREA)
    return image, strengths


def vary_harmlessly(image: FloatImage, generator: Generator) -> FloatImage:
    """Change the color balance, the gamma and the resolution as much as they differ between clean videos."""
    if generator.random() < 0.25:
        smaller = int(len(image) * generator.uniform(0.65, 1))
        image = cv2.resize(cv2.resize(image, (smaller, smaller), interpolation=cv2.INTER_AREA), image.shape[:2])
    balance = np.exp(generator.normal(0, 0.08, 3)).astype(np.float32)
    return np.asarray(np.clip(image ** np.float32(np.exp(generator.normal(0, 0.15))) * balance, 0, 1))


def _to_gray(image: FloatImage) -> FloatImage:
    return np.asarray(cv2.cvtColor(image, cv2.COLOR_RGB2GRAY))[..., None]
