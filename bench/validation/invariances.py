"""Harmless changes: scores must hardly move with resolution and lossy coding.

Example:
    >>> {row["change"] for row in change_rows(instruments(), video=0)}   # doctest: +SKIP
    {'2 times larger', '4 times larger', 'H.264 at CRF 10', …}
"""

from __future__ import annotations

import tempfile
from collections.abc import Mapping
from pathlib import Path

import av
import cv2
import numpy as np
import pandas as pd

from bench.validation.measuring import Rows
from bench.validation.metrics_under_test import MEASUREMENTS
from bench.validation.severity_sweep import CHUNK_FRAMES, SEAMS, SWEEP_FRAMES, sample_scene
from generators.api import Frames
from generators.mini.faults import Fault, FaultyClip
from generators.mini.grammar import caption
from generators.mini.renderer import FPS
from metrics import read_frames
from metrics.api import Metric
from metrics.scoring import VideoScorer

SCALES = (2, 4)
"""Factors by which frames are enlarged."""

CRFS = (10, 18, 23, 28, 35)
"""Constant rate factors of H.264, from hardly visible to poor; 23 is the encoder's default."""

ENCODING_SCALE = 4
"""Factor by which frames are enlarged before coding: at 64 pixels, a codec's blocks are half as large as an object."""

TOLERANCES = {
    "scuts": 0.0,
    "clip": 0.5,
    "stillness": 2.0,
    "repeated": 0.05,
    "degradation": 0.25,
    "stable_time": 0.5,
    "stagnation": 5.0,
    "exposure": 1.0,
    "flickering": 0.005,
    "collapse": 5.0,
    "subject": 0.02,
    "background": 0.02,
}
"""Largest harmless move of readings that may be zero or lie near one, in their unit."""

UPSCALING_TOLERANCE, ENCODING_TOLERANCE = 0.1, 0.25
"""The same for all others, as a share of their value."""

VIDEO_FAULTS = (
    Fault("freeze", 0.0),
    Fault("cut", 1.0, 32),
    Fault("freeze", 12, CHUNK_FRAMES),
    Fault("seam", 8, CHUNK_FRAMES, CHUNK_FRAMES),
)
"""Faults of the videos, in turn: none, a cut, a frozen span, seams. So no metric is constant."""


def measure_invariance(metrics: Mapping[str, Metric], video: int) -> Rows:
    """Returns the readings of one video before and after every change, and the share by which they may move."""
    scene, seed = sample_scene(256, video)
    frames = FaultyClip(scene, seed, VIDEO_FAULTS[video % len(VIDEO_FAULTS)], SWEEP_FRAMES).render(0, SWEEP_FRAMES)
    changes = [(f"{scale} times larger", UPSCALING_TOLERANCE, upscale(frames, scale)) for scale in SCALES]
    changes += [
        (f"H.264 at CRF {crf}", ENCODING_TOLERANCE, reencode(upscale(frames, ENCODING_SCALE), crf)) for crf in CRFS
    ]
    before = _measure(metrics, caption(scene), frames)
    return [
        {"change": change, "reading": name, "share": share, "before": before[name], "after": after}
        for change, share, changed in changes
        for name, after in _measure(metrics, caption(scene), changed).items()
    ]


def summarize_invariance(rows: pd.DataFrame) -> pd.DataFrame:
    """Returns how far readings move, and whether the median move is tolerated; none may flip to or from undefined."""
    relative = ~rows.reading.isin(TOLERANCES)
    moves = rows.assign(
        move=(rows.after - rows.before).abs() / rows.before.abs().clip(lower=1e-12).where(relative, 1.0),
        flip=rows.after.isna() != rows.before.isna(),
        relative=relative,
        tolerance=rows.reading.map(TOLERANCES).fillna(rows.share),
    )
    table = moves.groupby(["change", "reading", "relative", "tolerance"], sort=False, as_index=False).agg(
        median=("move", "median"), largest=("move", "max"), flips=("flip", "sum"), videos=("move", "size")
    )
    return table.assign(holds=(table.flips == 0) & ~(table["median"] > table.tolerance))


def upscale(frames: Frames, scale: int) -> Frames:
    """Returns frames [T, scale * H, scale * W, 3], bicubic."""
    size = (scale * frames.shape[2], scale * frames.shape[1])
    return np.stack([np.asarray(cv2.resize(f, size, interpolation=cv2.INTER_CUBIC), np.uint8) for f in frames])


def reencode(frames: Frames, crf: int) -> Frames:
    """Returns the frames after H.264 in the usual colour format (4:2:0), decoded as any file is."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "coded.mp4"
        write_h264(path, frames, crf)
        return np.concatenate([*read_frames(path)])


def write_h264(path: Path, frames: Frames, crf: int = 23) -> None:
    """Writes frames as most generators do: H.264, 4:2:0."""
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=round(FPS))
        stream.height, stream.width, stream.pix_fmt = frames.shape[1], frames.shape[2], "yuv420p"
        stream.codec_context.thread_count = 1
        stream.options = {"crf": str(crf), "preset": "medium"}
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())


def _measure(metrics: Mapping[str, Metric], text: str, frames: Frames) -> dict[str, float]:
    scorer = VideoScorer(metrics, text, FPS)
    scorer.update(frames)
    scores = scorer.compute(SEAMS)
    # Every definition of drift reads the series that `exposure` stands for.
    readings = [reading for reading in MEASUREMENTS if reading.tool in scores and not reading.drift]
    return {reading.name: reading.of(scores) for reading in readings}
