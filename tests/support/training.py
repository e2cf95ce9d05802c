"""Run a training task inside a test, and write videos to train on."""

from collections.abc import Iterable
from fractions import Fraction
from pathlib import Path
from typing import Any

import av
import numpy as np
import pytest
from accelerate.state import AcceleratorState
from torch import nn

from generators.training import TrainingTask, train


def run_training(task: TrainingTask, folder: Path, weights: Path, until: int | None = None) -> Any:
    """Train a task and return its network. accelerate's global state is reset afterward."""
    networks = []
    build = task.build

    def build_and_record() -> nn.Module:
        networks.append(build())
        return networks[0]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(task, "build", build_and_record)
        try:
            for _ in train(task, folder, weights, until):
                pass
        finally:
            AcceleratorState._reset_state(reset_partial_state=True)
    return networks[0]


CLOCK_LEVELS_PER_SECOND = 50


def write_clock_video(path: Path, times: Iterable[float]) -> Path:
    """Write a video with a frame at each of some times in seconds. A frame's gray level shows its time."""
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264rgb", rate=30, options={"qp": "0", "preset": "ultrafast"})
        stream.codec_context.width = stream.codec_context.height = 32
        stream.codec_context.pix_fmt = "rgb24"
        stream.codec_context.time_base = Fraction(1, 600)
        for time in times:
            pixels = np.full((32, 32, 3), round(time * CLOCK_LEVELS_PER_SECOND), np.uint8)
            frame = av.VideoFrame.from_ndarray(pixels, format="rgb24")
            frame.pts, frame.time_base = round(time * 600), Fraction(1, 600)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return path
