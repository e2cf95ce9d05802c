"""Harmless changes: scores must not move, or hardly, with chunks, batches, resolution and lossy coding.

Example:
    >>> rows = change_rows(instruments(), video=0)                          # doctest: +SKIP
    >>> {case for _, reading, case, _, _, _ in rows if reading == "mawe"}   # doctest: +SKIP
    {'', 'updates of 1', 'updates of 7', '2 times larger', …}
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path

import numpy as np

from bench.validate.doses import DOSE_CHUNK, DOSE_FRAMES, SEAMS, drawn_scene
from bench.validate.instruments import CLIP, FLOW_SIZE, MEASUREMENTS, RAFT
from bench.validate.measuring import Row
from generators.api import Frames
from generators.mini.faults import Fault, FaultyClip
from generators.mini.grammar import caption
from generators.mini.world import FPS, Clip
from generators.weights import resolve_weights
from metrics.api import Metric
from metrics.scoring import VideoScorer

CHUNK_LENGTHS = (1, 7)
"""Frames per update, against all frames in one."""

SCALES = (2, 4)
"""Factors by which frames are enlarged."""

CRFS = (10, 18, 23, 28, 35)
"""Constant rate factors of H.264, from hardly visible to poor; 23 is the encoder's default."""

CODED_SCALE = 4
"""Factor by which frames are enlarged before coding: at 64 pixels, a codec's blocks are half as large as an object."""

BATCHES = (1, 4)
"""Frames or pairs that go through a network together, against eight."""

KINDS = (
    Fault("freeze", 0.0),
    Fault("cut", 1.0, 32),
    Fault("freeze", 12, DOSE_CHUNK),
    Fault("seam", 8, DOSE_CHUNK, DOSE_CHUNK),
)
"""Faults of the videos, in turn: none, a cut, a frozen span, seams. So no metric is constant."""


def change_rows(metrics: Mapping[str, Metric], video: int) -> list[Row]:
    """Returns the readings of one video, untouched (case "") and after every change."""
    scene, seed = drawn_scene(256, video)
    frames = FaultyClip(scene, seed, KINDS[video % len(KINDS)], DOSE_FRAMES).render(0, DOSE_FRAMES)
    changed: dict[str, Iterable[Frames]] = {"": [frames]}
    for chunk in CHUNK_LENGTHS:
        changed[f"updates of {chunk}"] = [frames[i : i + chunk] for i in range(0, DOSE_FRAMES, chunk)]
    for scale in SCALES:
        changed[f"{scale} times larger"] = [enlarged(frames, scale)]
    large = enlarged(frames, CODED_SCALE)
    for crf in CRFS:
        changed[f"H.264 at CRF {crf}"] = coded(large, crf)
    return [
        ("changes", reading, case, 0.0, video, value)
        for case, chunks in changed.items()
        for reading, value in _read(metrics, caption(scene), chunks).items()
    ]


def enlarged(frames: Frames, scale: int) -> Frames:
    """Returns frames [T, scale * H, scale * W, 3], bicubic."""
    import cv2

    size = (scale * frames.shape[2], scale * frames.shape[1])
    return np.stack([np.asarray(cv2.resize(f, size, interpolation=cv2.INTER_CUBIC), np.uint8) for f in frames])


def coded(frames: Frames, crf: int) -> list[Frames]:
    """Returns the frames after H.264 in the usual colour format (4:2:0), decoded as any file is."""
    from metrics.decoding import read_frames

    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "coded.mp4"
        write_h264(path, frames, crf)
        return list(read_frames(path))


def write_h264(path: Path, frames: Frames, crf: int = 23) -> None:
    """Writes frames as most generators do: H.264, 4:2:0."""
    import av

    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=round(FPS))
        stream.height, stream.width, stream.pix_fmt = frames.shape[1], frames.shape[2], "yuv420p"
        stream.codec_context.thread_count = 1
        stream.options = {"crf": str(crf), "preset": "medium"}
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())


def _read(metrics: Mapping[str, Metric], text: str, chunks: Iterable[Frames]) -> dict[str, float | None]:
    scorer = VideoScorer(metrics, text, FPS)
    for frames in chunks:
        scorer.update(frames)
    scores = scorer.compute(SEAMS)
    # Every definition of drift reads the series that `exposure` stands for.
    readings = [reading for reading in MEASUREMENTS if reading.tool in scores and not reading.drift]
    return {reading.name: reading.of(scores) for reading in readings}


def batch_rows() -> list[Row]:
    """Returns how far outputs of the networks move with the size of the batch: the median (0.5) and the most (1)."""
    scene, seed = drawn_scene(256, 0)
    frames = Clip(scene, seed).render(0, 9)
    outputs = {"cosine of CLIP": _cosines(frames), "flow of mini RAFT, px": _flows(frames)}
    return [
        ("batches", network, f"batches of {size}", part, 0, float(np.quantile(np.abs(found[size] - found[8]), part)))
        for network, found in outputs.items()
        for size in BATCHES
        for part in (0.5, 1.0)
    ]


def _cosines(frames: Frames) -> dict[int, np.ndarray]:
    from metrics.clip import unit
    from metrics.features.clip import ClipFeatures

    network = ClipFeatures(weights=str(resolve_weights(CLIP))).load()
    text = unit(network.text("a red circle spinning on sand")[0].numpy())
    batches = {size: [network.images(frames[i : i + size]) for i in range(0, 8, size)] for size in (*BATCHES, 8)}
    return {size: np.concatenate([unit(part.numpy()) for part in parts]) @ text for size, parts in batches.items()}


def _flows(frames: Frames) -> dict[int, np.ndarray]:
    import torch

    from metrics.flow.raft import load_raft
    from metrics.flow.raft_streaming import RaftFlow
    from metrics.flow.resizing import resize_frames

    model, updates = load_raft(resolve_weights(RAFT))
    network = RaftFlow(model, updates=updates)
    pictures = resize_frames(frames, FLOW_SIZE).float() / 127.5 - 1
    flows = {}
    with torch.inference_mode():
        features = network.encode(pictures)
        for size in (*BATCHES, 8):
            parts = [slice(i, i + size) for i in range(0, 8, size)]
            batches = [network.flow(pictures[:-1][p], features[:-1][p], features[1:][p]) for p in parts]
            flows[size] = torch.cat(batches).numpy()
    return flows
