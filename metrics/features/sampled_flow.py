"""Optical flow statistics of a fixed number of frame pairs, with the flow estimated at a low resolution."""

from __future__ import annotations

import zlib
from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, ClassVar

import numpy as np

from metrics.api import Frames
from metrics.errors import SettingError
from metrics.features.base import Arrays, Loaded
from metrics.features.flow_statistics import FlowSettings, FlowStatistics
from metrics.flow.dis import Flow, Image, measure_motion, measure_warp_error
from metrics.flow.pair_sampling import PairSampler, Segment
from metrics.flow.resizing import resize_frame_array, resize_frames
from metrics.runtime.opencv import cv2
from metrics.runtime.precision import inference
from metrics.runtime.threads import SingleThreadedPool, at_most_one_thread_per_core

if TYPE_CHECKING:
    from metrics.flow.raft_streaming import RaftFlow

MAX_BUFFERED_PIXELS = 1280 * 720
"""Larger frames are resized before they are buffered, to limit memory. Most buffered frames are discarded later."""


@dataclass(kw_only=True)
class SampledFlowSettings(FlowSettings):
    """Settings of a metric that samples frame pairs. Frames are warped at `size`, and flow is measured in its pixels.

    Attributes:
        flows: The allowed values of `flow`.
        pairs: The number of sampled frame pairs. A shorter video is evaluated completely.
        flow_size: RAFT runs on a square with this side in pixels, and its flow is upsampled to `size`.
        flow_updates: The number of RAFT's refinement iterations. The toy model "mini" has its own.
        refinements: The iterations of variational refinement, which restores some of the detail that the low resolution
            loses. It is skipped unless `flow_size` is below `size`.
    """

    flows: ClassVar[tuple[str, ...]] = ("raft_large", "raft_small", "mini")
    pairs: int = 20
    flow_size: int = 320
    flow_updates: int = 4
    refinements: int = 3

    def flow_feature(self) -> SampledFlow:
        return SampledFlow(**{field.name: getattr(self, field.name) for field in fields(SampledFlowSettings)})


@dataclass(unsafe_hash=True)
class SampledFlow(SampledFlowSettings, FlowStatistics):
    """The statistics of the sampled frame pairs as a shareable feature."""

    def identity(self, prompt: str) -> str:
        settings = f"{self.pairs} {self.flow_size} {self.flow_updates} {self.refinements}"
        return f"sampled 2 {settings} {super().identity(prompt)}"

    def load(self) -> Loaded:
        network = self.load_network()
        return Loaded(lambda prompt: SampledFlowPass(network, self))

    def load_network(self) -> RaftFlow:
        """Check the settings and load the flow network."""
        from metrics.flow.estimators import load_raft_estimator

        if self.flow not in self.flows:
            raise SettingError(f"sampled flow needs one of the estimators {', '.join(self.flows)}, not {self.flow!r}")
        for name in ("pairs", "size", "flow_size", "flow_updates"):
            if getattr(self, name) < 1:
                raise SettingError(f"`{name}` must be at least 1, not {getattr(self, name)}")
        if self.refinements < 0:
            raise SettingError(f"`refinements` must be 0 or more, not {self.refinements}")
        return load_raft_estimator(self.flow, self.flow_weights, self.device, self.flow_precision, self.flow_updates)


class SampledFlowPass:
    """Buffers the frames of the current sample, and runs the flow network once the video has ended.

    The sample is seeded with the checksum of the first frame. One video therefore always gets the same sample, while
    the sampling errors of different videos are independent and average out in a model's mean.

    Arrays (shape [S] for S sampled pairs):
        pair: int64, the first frame of the pair.
        weight: int64, the number of pairs that it represents.
        warp_error, motion, motion_squared, known, cells: as in `metrics.features.flow_statistics.FlowStatisticsPass`.
    """

    def __init__(self, network: RaftFlow, settings: SampledFlowSettings) -> None:
        self._network = network
        self._settings = settings
        self._sampler = PairSampler(settings.pairs, seed=0)
        self._frames: dict[int, Image] = {}
        self._num_frames = 0

    def update(self, frames: Frames) -> None:
        first = self._num_frames
        if first == 0:
            self._sampler = PairSampler(self._settings.pairs, seed=zlib.crc32(frames[0].tobytes()))
        self._num_frames += len(frames)
        last = self._num_frames - 1
        self._sampler.extend(last)
        needed = {last, *(segment.pair + offset for segment in self._sampler.segments for offset in (0, 1))}
        self._frames = {i: self._frames[i] if i < first else self._copy(frames[i - first]) for i in needed}

    def arrays(self) -> Arrays:
        segments = self._sampler.segments
        if self._network.uses_cpu_path:
            with inference():  # Parallel calls must not set and restore the process's settings.
                rows = SingleThreadedPool().map(self._measure, segments)
        else:
            with at_most_one_thread_per_core():
                rows = [self._measure(segment) for segment in segments]
        warp_error, known, motion, motion_squared = np.array(rows, np.float64).reshape(-1, 4).T.copy()
        return {
            "pair": np.array([segment.pair for segment in segments], np.int64),
            "weight": np.array([segment.stop - segment.start for segment in segments], np.int64),
            "warp_error": warp_error.astype(np.float32),
            "motion": motion.astype(np.float32),
            "motion_squared": motion_squared,
            "known": known.astype(np.int64),
            "cells": np.array([self._settings.size**2]),
        }

    def _measure(self, segment: Segment) -> tuple[float, int, float, float]:
        frames = np.stack([self._frames[segment.pair], self._frames[segment.pair + 1]])
        return measure_pair(self._network, frames, self._settings)

    def _copy(self, frame: Image) -> Image:
        is_large = frame.shape[0] * frame.shape[1] > MAX_BUFFERED_PIXELS
        return np.array(resize_frame_array(frame[None], self._settings.size if is_large else 0)[0])


def measure_pair(network: RaftFlow, frames: Frames, settings: SampledFlowSettings) -> tuple[float, int, float, float]:
    """Return the warp error, the covered pixels, and the mean and mean squared flow length of two frames.

    The frames are warped at `size` and not at `flow_size`, because warping rounds the flow to whole pixels. At a low
    resolution, that would round away slow motion and count it as error.
    """
    size, flow_size = settings.size, settings.flow_size
    left, right = resize_frame_array(frames, size)
    small = np.stack([_shrink(left, flow_size), _shrink(right, flow_size)])
    flow = network.estimate_pair(resize_frames(small, 0, network.device)).cpu().numpy()
    if settings.refinements and flow_size < size:
        flow = _refine_flow(left, right, _resize_flow(flow, max(flow_size, size // 2)), settings.refinements)
    flow = _resize_flow(flow, size)
    return (*measure_warp_error(left, right, flow), *measure_motion(flow))


def _shrink(image: Image, side: int) -> Image:
    return np.asarray(cv2.resize(image, (side, side), interpolation=cv2.INTER_AREA), np.uint8)


def _resize_flow(flow: Flow, side: int) -> Flow:
    resized = np.stack([cv2.resize(component, (side, side)) for component in flow])
    return np.asarray(resized * (side / flow.shape[-1]), np.float32)


def _refine_flow(left: Image, right: Image, flow: Flow, iterations: int) -> Flow:
    """Fit a flow more closely to two frames, at the resolution of the flow.

    Source: Brox et al., High Accuracy Optical Flow Estimation Based on a Theory for Warping (2004), as implemented in
        OpenCV, with its default weights.
    """
    first, second = (_shrink(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY), flow.shape[-1]) for frame in (left, right))
    refinement = cv2.VariationalRefinement.create()
    refinement.setFixedPointIterations(iterations)
    return np.stack(refinement.calcUV(first, second, flow[0].copy(), flow[1].copy()))
