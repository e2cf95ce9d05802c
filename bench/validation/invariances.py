"""Check that scores barely change with resolution and lossy compression."""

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
"""The upscaling factors."""

CRFS = (10, 18, 23, 28, 35)
"""The H.264 constant rate factors, from nearly lossless to poor. The encoder's default is 23."""

ENCODING_SCALE = 4
"""The upscaling factor before encoding. At 64 pixels, a codec block would be half the size of an object."""

TOLERANCES = {
    measurement.name: measurement.tolerance for measurement in MEASUREMENTS if measurement.tolerance is not None
}
"""The absolute tolerances of measurements whose value can be near zero."""

UPSCALING_TOLERANCE = 0.1
"""The relative tolerance of all other measurements under upscaling."""

ENCODING_TOLERANCE = 0.25
"""The relative tolerance of all other measurements under compression."""

VIDEO_FAULTS = (
    Fault("freeze", 0.0),
    Fault("cut", 1.0, 32),
    Fault("freeze", 12, CHUNK_FRAMES),
    Fault("seam", 8, CHUNK_FRAMES, CHUNK_FRAMES),
)
"""The corruptions that the videos cycle through so that every metric varies: none, a cut, a freeze and seams."""


def measure_invariance(metrics: Mapping[str, Metric], video: int) -> Rows:
    """Return each measurement of one video before and after each change, with its relative tolerance (`share`)."""
    scene, seed = sample_scene(256, video)
    frames = FaultyClip(scene, seed, VIDEO_FAULTS[video % len(VIDEO_FAULTS)], SWEEP_FRAMES).render(0, SWEEP_FRAMES)
    changes = [(f"{scale} times larger", UPSCALING_TOLERANCE, upscale(frames, scale)) for scale in SCALES]
    changes += [
        (f"H.264 at CRF {crf}", ENCODING_TOLERANCE, reencode(upscale(frames, ENCODING_SCALE), crf)) for crf in CRFS
    ]
    before = _measure(metrics, caption(scene), frames)
    return [
        {"change": change, "reading": name, "share": tolerance, "before": before[name], "after": after}
        for change, tolerance, changed in changes
        for name, after in _measure(metrics, caption(scene), changed).items()
    ]


def summarize_invariance(rows: pd.DataFrame) -> pd.DataFrame:
    """Summarize the effect of each change on each measurement.

    The invariance `holds` if the median effect is within tolerance and no value becomes defined or undefined (`flips`).
    """
    is_relative = ~rows.reading.isin(TOLERANCES)
    moves = rows.assign(
        move=(rows.after - rows.before).abs() / rows.before.abs().clip(lower=1e-12).where(is_relative, 1.0),
        flip=rows.after.isna() != rows.before.isna(),
        relative=is_relative,
        tolerance=rows.reading.map(TOLERANCES).fillna(rows.share),
    )
    table = moves.groupby(["change", "reading", "relative", "tolerance"], sort=False, as_index=False).agg(
        median=("move", "median"), largest=("move", "max"), flips=("flip", "sum"), videos=("move", "size")
    )
    return table.assign(holds=(table.flips == 0) & ~(table["median"] > table.tolerance))


def upscale(frames: Frames, scale: int) -> Frames:
    """Upscale frames bicubically to [T, scale * H, scale * W, 3]."""
    size = (scale * frames.shape[2], scale * frames.shape[1])
    return np.stack([np.asarray(cv2.resize(f, size, interpolation=cv2.INTER_CUBIC), np.uint8) for f in frames])


def reencode(frames: Frames, crf: int) -> Frames:
    """Encode frames as H.264 with 4:2:0 chroma subsampling, and decode them with the regular video reader."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "coded.mp4"
        write_h264(path, frames, crf)
        return np.concatenate([*read_frames(path)])


def write_h264(path: Path, frames: Frames, crf: int = 23) -> None:
    """Write frames as H.264 with 4:2:0 chroma subsampling, as most generators do."""
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=round(FPS))
        stream.codec_context.height, stream.codec_context.width = frames.shape[1:3]
        stream.codec_context.pix_fmt = "yuv420p"
        stream.codec_context.thread_count = 1
        # With AVX-512, the output of x264 would vary from run to run.
        stream.codec_context.options = {"crf": str(crf), "preset": "medium", "x264-params": "cpu-independent=1"}
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())


def _measure(metrics: Mapping[str, Metric], prompt: str, frames: Frames) -> dict[str, float]:
    scorer = VideoScorer(metrics, prompt, FPS)
    scorer.update(frames)
    scores = scorer.compute(SEAMS)
    # The drift definitions are skipped, because they use the same series as `exposure`.
    measurements = [measurement for measurement in MEASUREMENTS if measurement.tool in scores and not measurement.drift]
    return {measurement.name: measurement.extract(scores) for measurement in measurements}
