"""Lookup and decoding of the video clips that the metrics' golden data refers to."""

import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import av
import numpy as np
import pytest
from numpy.typing import NDArray

from tests.conftest import golden, golden_roots

SLOW_CLIP_FRAMES = 100
"""Clips with more frames than this are marked as slow."""


def clip_path(name: str) -> Path:
    """Return the path of a clip. The golden data of all metrics shares one set of clips."""
    candidates = [("metrics", "clips", f"{name}.mkv"), ("quality", "clips", f"{name}.mkv")]
    for root in golden_roots():
        for candidate in candidates:
            if root.joinpath(*candidate).exists():
                return root.joinpath(*candidate)
    return golden(*candidates[0])


def read_clip(name: str) -> NDArray[np.uint8]:
    """Return the frames [T, H, W, 3] of a clip."""
    with av.open(str(clip_path(name))) as container:
        return np.stack([frame.to_ndarray(format="rgb24") for frame in container.decode(video=0)])


def matching_names(pattern: str, names: Iterable[str]) -> list[str]:
    """Return the distinct values of the pattern's first group among the names that match it completely.

    Example:
        >>> matching_names("(.+)__score", ["zoom__score", "zoom__frames", "wide__score"])
        ['zoom', 'wide']
    """
    return list(dict.fromkeys(match[1] for name in names if (match := re.fullmatch(pattern, name))))


def clips_in(file: str, pattern: str) -> list[Any]:
    """Return the clips in a quality golden file as test parameters. Long clips are marked as slow.

    Args:
        file: The name of the golden file.
        pattern: Matches the names of the per-frame arrays that the test reads. Its first group is the clip's name.
    """
    with np.load(golden("quality", file)) as arrays:
        lengths = {name: len(np.atleast_1d(arrays[name])) for name in arrays.files if re.fullmatch(pattern, name)}
    clips = zip(matching_names(pattern, lengths), lengths.values(), strict=True)
    return [pytest.param(clip, marks=pytest.mark.slow if count > SLOW_CLIP_FRAMES else ()) for clip, count in clips]
