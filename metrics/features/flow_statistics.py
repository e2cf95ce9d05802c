"""Optical flow statistics of each frame pair, computed once and shared by the MAWE, seam and stillness metrics."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, fields
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames
from metrics.errors import SettingError
from metrics.features.base import Arrays, FrameBuffer, Loaded, PreparingPass
from metrics.features.buffers import DeviceRows, FrameRows
from metrics.features.preprocessing import AnyFrames, choose_frames_device, to_device, upload
from metrics.flow import get_library_versions
from metrics.flow.dis import DenseInverseSearch, Flow, Image, measure_motion, measure_warp_error
from metrics.flow.raft import RELEASES, identify_custom_weights
from metrics.flow.resizing import resize_frame_array, resize_frames
from metrics.runtime.availability import find_torch_checkpoints, is_torch_installed
from metrics.runtime.precision import find_widest_float

if TYPE_CHECKING:
    from torch import Tensor

    from metrics.flow.api import FlowEstimator, FlowPairs

FRAMES_PER_BATCH = 8
"""Number of frames resized at once. It keeps a device busy while limiting the memory that 720p frames need."""

FAST_ONLY_SUFFIX = ".fast-only"
"""A file with the name of RAFT's weights and this suffix records that they were fetched only for `mawe_fast`."""


@dataclass(kw_only=True)
class FlowSettings:
    """Settings of a metric that uses optical flow. Metrics with equal settings share one pass.

    Attributes:
        flow: estimator of optical flow; see `metrics.flow.estimators.load_estimator`.
        size: frames are resized to a square with this side in pixels; 0 keeps their resolution.
        flow_weights: weights file or folder of the estimator, empty for the default. RAFT accepts any checkpoint
            that `metrics.flow.raft.load_pretrained_raft` can read.
        flow_precision: the precision of the network. Only "float32" reproduces the reference results.
        device: a torch device.
    """

    flow: str = "raft_large"
    size: int = 720
    flow_weights: str = ""
    flow_precision: str = "float32"
    device: str = "cpu"

    def flow_feature(self) -> FlowStatistics:
        """Return the flow feature with these settings."""
        return FlowStatistics(**{field.name: getattr(self, field.name) for field in fields(FlowSettings)})

    def resolved(self) -> Mapping[str, str]:
        return get_library_versions(self.flow) | identify_custom_weights(self.flow, self.flow_weights)


@dataclass(unsafe_hash=True)
class FlowStatistics(FlowSettings):
    """The optical flow statistics as a shareable feature."""

    def is_unavailable(self) -> bool:
        """Return whether the estimator needs torch or default weights that this machine does not have.

        A wrong path in `flow_weights` does not count: it is a mistake, which `load` reports. Weights that were fetched
        only for `mawe_fast` count as missing, so that they turn on no optional pass over all frames.
        """
        if self.flow == "dis":
            return False
        if not is_torch_installed():
            return True
        if self.flow_weights:
            return Path(self.flow_weights + FAST_ONLY_SUFFIX).exists()
        if self.flow not in RELEASES:
            return False
        file = find_torch_checkpoints() / RELEASES[self.flow].file_name
        return not file.is_file() or Path(f"{file}{FAST_ONLY_SUFFIX}").exists()

    def identity(self, prompt: str) -> str:
        from metrics.flow.estimators import precision_identity, weights_identity

        weights = weights_identity(self.flow, self.flow_weights)
        return f"pairs 2 {self.flow} {weights} {self.size} {precision_identity(self.flow_precision)}"

    def load(self) -> Loaded:
        from metrics.flow.estimators import load_estimator

        if self.size < 0:
            raise SettingError(f"`size` must be a side length in pixels, or 0 to keep the resolution; got {self.size}")
        if self.flow == "dis":
            return Loaded(lambda prompt: DisStatisticsPass(self.size))
        estimator = load_estimator(self.flow, self.flow_weights, self.device, self.flow_precision)
        return Loaded(lambda prompt: FlowStatisticsPass(estimator, self.size))


class FlowStatisticsPass(PreparingPass):
    """The flow statistics of one video.

    Arrays (shape [P] for P frame pairs, where pair i is frames i and i + 1):
        warp_error: float32, mean squared error per channel on covered pixels, 0..255 scale.
        motion: float32, mean length of the flow, pixels of the resized frame.
        motion_squared: float64, mean squared length.
        known: int64, the number of pixels that the warped frame covers.
        flow_change: float32, mean endpoint distance to the previous pair's flow; NaN for pair 0.
        cells: int64 [1], the number of pixels per frame.
    """

    def __init__(self, estimator: FlowEstimator, size: int) -> None:
        self.frames_device = choose_frames_device(estimator.device)
        self._device = estimator.device
        self._stream = estimator.stream()
        self._size = size
        self._buffer = FrameBuffer(FRAMES_PER_BATCH)
        self._rows = DeviceRows(np.float64)
        self._last_flow: Tensor | None = None
        self._cells = 0

    def prepare(self, frames: AnyFrames) -> list[Tensor]:
        return [self._resize(batch) for batch in self._buffer.push(upload(frames, self.frames_device))]

    def _resize(self, frames: AnyFrames) -> Tensor:
        if isinstance(frames, np.ndarray):
            return resize_frames(frames, self._size)
        from metrics.features.gpu_resizing import resize_for_flow

        return resize_for_flow(frames.permute(0, 3, 1, 2), self._size)

    def take(self, prepared: Iterable[Tensor]) -> None:
        for batch in prepared:  # Only this thread may use the device: Apple's GPUs crash otherwise.
            on_device = to_device(batch, self._device) if not self.frames_device else batch
            self._measure(self._stream.push(batch if on_device is batch else on_device.contiguous()))

    def arrays(self) -> Arrays:
        self.take(map(self._resize, self._buffer.rest()))
        self._measure(self._stream.flush())
        return _name_columns(self._rows.array((0, 5)), self._cells)

    def _measure(self, batches: Iterable[FlowPairs]) -> None:
        import torch

        from metrics.flow.warping import pair_numbers

        for pairs in batches:
            statistics = pair_numbers(pairs.left, pairs.right, pairs.flow)
            columns = (
                statistics.warp_error,
                statistics.motion,
                statistics.motion_squared,
                statistics.known,
                self._measure_change(pairs.flow),
            )
            self._cells = pairs.left.shape[-2] * pairs.left.shape[-1]
            self._rows.append(torch.stack([column.to(statistics.motion.dtype) for column in columns], dim=1))

    def _measure_change(self, flow: Tensor) -> Tensor:
        """Return the mean endpoint distance between each flow and the previous one; NaN for the first flow."""
        import torch

        first = torch.full_like(flow[:1], torch.nan) if self._last_flow is None else self._last_flow
        self._last_flow = flow[-1:]
        before = torch.cat([first, flow[:-1]])
        length = (flow - before).square_().sum(dim=1).sqrt_()  # twenty times as fast as a norm of two channels
        mean: Tensor = length.flatten(1).mean(dim=1, dtype=find_widest_float(flow.device))
        return mean


class DisStatisticsPass(PreparingPass):
    """The arrays of `FlowStatisticsPass` for the DIS estimator, computed with NumPy so that torch is not needed."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._search = DenseInverseSearch()
        self._rows = FrameRows(np.float64)
        self._last_frame: Image | None = None
        self._last_flow: Flow | None = None
        self._cells = 0

    def prepare(self, frames: Frames) -> None:
        for frame in resize_frame_array(frames, self._size):
            if self._last_frame is not None:
                self._measure(self._last_frame, frame)
            self._last_frame = frame.copy()

    def take(self, prepared: None) -> None:
        """Do nothing: without a neural network, `prepare` does all the work."""

    def arrays(self) -> Arrays:
        return _name_columns(self._rows.array((0, 5)), self._cells)

    def _measure(self, left: Image, right: Image) -> None:
        flow = self._search.estimate(left, right)
        warp_error, known = measure_warp_error(left, right, flow)
        motion, motion_squared = measure_motion(flow)
        change = np.nan if self._last_flow is None else measure_motion(flow - self._last_flow)[0]
        self._rows.append([(warp_error, motion, motion_squared, known, change)])
        self._last_flow = flow
        self._cells = flow[0].size


def _name_columns(rows: NDArray[np.float64], cells: int) -> Arrays:
    """Convert one row per frame pair to the arrays that `FlowStatisticsPass` documents."""
    warp_error, motion, motion_squared, known, flow_change = rows.T
    return {
        "warp_error": warp_error.astype(np.float32),
        "motion": motion.astype(np.float32),
        "motion_squared": motion_squared.copy(),
        "known": known.astype(np.int64),
        "flow_change": flow_change.astype(np.float32),
        "cells": np.array([cells]),
    }
