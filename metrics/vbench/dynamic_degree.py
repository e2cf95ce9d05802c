"""VBench's dynamic degree, which measures motion. It complements the consistency metrics, which favor static videos.

Example: three frame pairs at a resolution of 256 pixels, where the threshold is 6 pixels.
    >>> is_dynamic([6.5, 2.0, 7.0], num_frames=4, limit=threshold(256, 320))
    True
    >>> DynamicDegree().window({"top5": [6.0, 3.0], "frame": [0, 1], "step": [1], "threshold": [6.0]}, 0, 3)
    0.75
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, ClassVar

import numpy as np
from numpy.typing import NDArray

from metrics.api import Accumulator, AssumedFps, Frames, MetricInfo, Part, Prefix, Score, Series, mean_or_none, metric
from metrics.features.base import Arrays, Loaded, to_json_list
from metrics.features.buffers import DeviceRows
from metrics.features.preprocessing import AnyFrames, choose_frames_device, frames_to_tensor, pad_to_multiple
from metrics.flow import NON_FINITE_FLOW_REASON, VBENCH_ESTIMATORS
from metrics.flow.raft import identify_custom_weights
from metrics.vbench.clip_average import ClipwiseSettings, clip_series
from metrics.vbench.clips import Clip, ClipFormat, ClipStream, read_encoding

if TYPE_CHECKING:
    from torch import Tensor

    from metrics.flow.api import FlowPairs, FlowStream
    from metrics.flow.raft_streaming import RaftFlow

SAMPLED_FPS = 8
"""Frame rate to which videos are subsampled.

Source: VBench 45e79ec, `vbench/dynamic_degree.py`.
"""

CLIP_DYNAMIC = "clip_dynamic"
"""The name of the series with VBench's decision for each clip."""

STATIC_TOP_FRACTION, STATIC_PIXELS = 0.02, 3.0
"""Static filter: the fraction of flow vectors that is averaged, and the motion threshold for 256-pixel frames.

Source: VBench 45e79ec, `vbench/cli/static_filter.py:40-84`.
"""


@dataclass
class VBenchFlow:
    """Settings of a metric that uses the optical flow network that VBench prescribes.

    Attributes:
        flows: the allowed values of `flow`, a subset of the estimators that other metrics accept.
        flow: "raft_large" with the weights VBench uses (Chairs and Things), or "mini".
        flow_weights: weights file, or folder of "mini".
        flow_precision: the precision of the network. Only "float32" reproduces the reference results.
        device: a torch device.
    """

    info: ClassVar[MetricInfo]
    flows: ClassVar[tuple[str, ...]] = VBENCH_ESTIMATORS
    flow: str = "raft_large"
    flow_weights: str = ""
    flow_precision: str = "float32"
    device: str = "cpu"

    @cached_property
    def network(self) -> RaftFlow:
        """The flow network."""
        from metrics.flow.estimators import load_vbench_raft

        return load_vbench_raft(self.flow, self.flow_weights, self.device, self.flow_precision)

    def resolved(self) -> Mapping[str, str]:
        return identify_custom_weights("raft_things", self.flow_weights) if self.flow == "raft_large" else {}


class FastestFlow:
    """Measures the mean magnitude of the largest flow vectors, in pixels, for each frame pair of one video.

    Attributes:
        count: The number of frames received so far.
        size: The frame height and width.
        least: The minimum frame side that the network supports. Smaller frames yield no measurements.
    """

    def __init__(self, network: RaftFlow, share: float, *, is_clip: bool = False) -> None:
        """Start a video or a clip. `share` is the fraction of vectors to average, rounded down to whole ones."""
        self.count = 0
        self.size = (0, 0)
        self.least = network.smallest_side
        self._device = network.device
        self._share = share
        self._stream: FlowStream | None = network.stream(fills_batches=not is_clip)
        self._lengths = DeviceRows()

    @property
    def too_small(self) -> bool:
        """True if the frames are too small for the network, even after padding."""
        return bool(-(-min(self.size) // 8) * 8 < self.least)

    def push(self, frames: AnyFrames) -> None:
        """Take the next frames, uint8 [T, H, W, 3]."""
        self.count = self.count + len(frames)
        self.size = (int(frames.shape[1]), int(frames.shape[2]))
        if self._stream is not None and not self.too_small:
            own = frames.copy() if isinstance(frames, np.ndarray) else frames  # The caller may reuse its array.
            self._take(self._stream.push(pad_to_multiple(frames_to_tensor(own, self._device), 8)))

    def finish(self) -> DeviceRows:
        """Process and release the buffered frames, after the last `push`. This does not wait for a GPU."""
        if self._stream is not None and self.count > 1 and not self.too_small:
            self._take(self._stream.flush())
        self._stream = None
        return self._lengths

    def lengths(self) -> NDArray[Any]:
        """Return one float32 magnitude per pair, NaN if its flow contains NaN. Call once, after the last `push`."""
        return self.finish().array((0,))

    def _take(self, batches: Iterable[FlowPairs]) -> None:
        for pairs in batches:
            self._lengths.append(mean_top_magnitudes(pairs.flow, self._share))


def mean_top_magnitudes(flows: Tensor, share: float) -> Tensor:
    """Return the mean magnitude [N] of the largest `share` of the vectors in each flow [N, 2, H, W].

    Example: the largest 50% of two vectors is the single vector (3, 4).
        >>> import torch
        >>> mean_top_magnitudes(torch.tensor([[[[3.0, 0.0]], [[4.0, 0.0]]]]), share=0.5).tolist()
        [5.0]
    """
    import torch

    if flows.is_cuda:  # One call for all flows. On a CPU, it would round differently.
        magnitudes = flows.square().sum(dim=1).sqrt().flatten(1)
        return magnitudes.topk(int(share * magnitudes.shape[1])).values.mean(dim=1)
    lengths = (flow.square().sum(dim=0).sqrt().flatten() for flow in flows)
    return torch.stack([length.topk(int(share * length.numel())).values.mean() for length in lengths])


@metric(
    name="dynamic_degree",
    title="Dynamic",
    unit="× VBench's threshold",
    better="higher",
    version="3",
    definition="Mean of the largest 5% of optical flow magnitudes, relative to VBench's motion threshold.",
    reads="fps",
)
@dataclass
class DynamicDegree(VBenchFlow, ClipwiseSettings):
    """The mean magnitude of the largest 5% of flow vectors, averaged over pairs and divided by VBench's threshold.

    `parts` contains VBench's binary result, `dynamic`, and the fraction of pairs above the threshold, `moving_share`.

    Series, one value per sampled pair: `top5` (pixels), `frame` (its first frame); and `threshold` (pixels), once.
    With `clip_seconds`, each clip is sampled from its own first frame, and three series have one value per clip:
    `clip_start`, `clip_stop` (frames) and `clip_dynamic` (0 or 1).

    Source: VBench 45e79ec, `vbench/dynamic_degree.py:42-120`; the continuous value is ours.
    """

    def begin(self, prompt: str, fps: float) -> Accumulator:
        if isinstance(fps, AssumedFps):
            return _SampledFlow(self, self.network, None)
        if self.clip_seconds:
            return _SampledClips(self, self.network, ClipFormat.for_video(self.clip_seconds, fps, read_encoding(self)))
        return _SampledFlow(self, self.network, sampling_step(fps))

    def get_pair_distance(self, series: Series) -> int:
        """Return the number of frames from one sampled frame to the next."""
        return int(series["step"][0] or 1)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Return the score of the sampled pairs within frames start <= i < stop, or None if there are none."""
        step = self.get_pair_distance(series)
        inside = [
            top
            for top, frame in zip(series["top5"], series["frame"], strict=True)
            if frame is not None and start <= frame and frame + step < stop
        ]
        mean = mean_or_none(inside)
        limit = series["threshold"][0] if series["threshold"] else None
        return None if mean is None or limit is None else mean / limit

    def score_prefix(self, prefix: Prefix) -> Score:
        series = prefix.series
        step = series["step"][0] or 0.0
        motions = []
        for frame, motion in zip(series["frame"], series["top5"], strict=True):
            second_frame = (frame or 0) + step
            if second_frame < prefix.num_frames:
                motions.append(motion or 0.0)
        dynamic = is_dynamic(motions, len(motions) + 1, series["threshold"][0] or 0.0)
        return Score(prefix.value, {"dynamic": dynamic}, series)


class _SampledFlow:
    """Accumulates the flow between every `step`-th frame. `step` is None if the frame rate is unknown."""

    preserves_frames = True

    def __init__(self, metric: DynamicDegree, network: RaftFlow, step: int | None) -> None:
        self.frames_device = choose_frames_device(network.device) if step else ""
        self._metric = metric
        self._step = step
        self._count = 0
        self._fastest = FastestFlow(network, 0.05, is_clip=bool(metric.clip_seconds))

    def finish(self) -> DeviceRows:
        return self._fastest.finish()

    def update(self, frames: AnyFrames) -> None:
        if self._step is None:
            return
        sampled = frames[-self._count % self._step :: self._step]
        self._count += len(frames)
        if len(sampled):
            self._fastest.push(sampled)

    def compute(self, seams: Sequence[int] = ()) -> Score:
        lengths = self._fastest.lengths()
        magnitudes: list[float] = lengths.tolist()
        limit = threshold(*self._fastest.size) if self._count else None
        series: dict[str, list[float | None]] = {
            "top5": to_json_list(lengths),
            "frame": [float(i * (self._step or 1)) for i in range(len(magnitudes))],
            "step": [float(self._step or 1)],
            "threshold": [limit],
        }
        parts: dict[str, Part] = {
            "step": self._step,
            "pairs": len(magnitudes),
            "threshold": limit,
            "flow": self._metric.flow,
        }
        if limit is None or not magnitudes:
            return Score(None, parts, series, self._explain_undefined())
        if None in series["top5"]:
            return Score(None, parts, series, NON_FINITE_FLOW_REASON)
        num_moving = sum(magnitude > limit for magnitude in magnitudes)
        parts |= {
            "dynamic": is_dynamic(magnitudes, self._fastest.count, limit),
            "moving_share": num_moving / len(magnitudes),
        }
        return Score(self._metric.window(series, 0, self._count), parts, series)

    def _explain_undefined(self) -> str:
        flow = self._fastest
        if self._step is None:
            return f"the video states no frame rate, which is needed to sample it at {SAMPLED_FPS} fps"
        if flow.count > 1:
            height, width = flow.size
            return f"frames of {height} x {width} are too small: the flow network needs {flow.least} pixels"
        return f"only {flow.count} frame is left after sampling at {SAMPLED_FPS} fps, and motion needs two"


class _SampledClips(ClipStream):
    """Accumulates the flow of each re-encoded clip separately."""

    def __init__(self, metric: DynamicDegree, network: RaftFlow, clip_format: ClipFormat) -> None:
        super().__init__(clip_format, self._add_clip, on_gpu=bool(choose_frames_device(network.device)))
        self._metric = metric
        self._new_flow = partial(_SampledFlow, metric, network, sampling_step(clip_format.fps))
        self._flows: dict[tuple[int, int], _SampledFlow] = {}
        self._scores: dict[tuple[int, int], Score] = {}

    def _add_clip(self, clip: Clip) -> None:
        flow = self._flows[clip.start, clip.stop] = self._new_flow()
        clip.feed(flow)
        flow.finish()

    def compute(self, seams: Sequence[int] = ()) -> Score:
        self.flush()
        DeviceRows.fetch_together(flow.finish() for flow in self._flows.values())
        self._scores = {span: flow.compute() for span, flow in self._flows.items()}
        scores = list(self._scores.values()) or [self._new_flow().compute()]
        if undefined := [score for score in scores if score.value is None]:
            return replace(undefined[0], series={**undefined[0].series, "top5": [], "frame": []})
        magnitudes = self._join_pairs()
        limit = scores[0].series["threshold"][0] or 0.0
        decisions = [float(bool(score.parts["dynamic"])) for score in scores]
        series = {
            **scores[0].series,
            "top5": list(magnitudes.values()),
            "frame": list(magnitudes),
            **clip_series(self._scores, decisions, CLIP_DYNAMIC),
        }
        parts = {
            **scores[0].parts,
            "pairs": len(magnitudes),
            "clips": len(scores),
            "dynamic": is_dynamic(list(magnitudes.values()), len(magnitudes) + 1, limit),
            "moving_share": sum(magnitude > limit for magnitude in magnitudes.values()) / len(magnitudes),
        }
        return Score(self._metric.window(series, 0, self._num_frames), parts, series)

    def _join_pairs(self) -> dict[float, float]:
        """Return each pair's magnitude by its first frame in the video, without the overlap of the last clip."""
        magnitudes = {}
        previous_stop = 0
        for (start, stop), score in self._scores.items():
            for frame, magnitude in zip(score.series["frame"], score.series["top5"], strict=True):
                if frame is not None and magnitude is not None and start + frame >= previous_stop:
                    magnitudes[start + frame] = magnitude
            previous_stop = stop
        return magnitudes


def sampling_step(fps: float) -> int:
    """Return n such that every n-th frame is used, max(1, round(fps / 8)).

    Example: Python rounds 1.5 to 2.
        >>> sampling_step(10.0), sampling_step(12.0)
        (1, 2)

    Source: VBench 45e79ec, `vbench/dynamic_degree.py`.
    """
    return max(1, round(fps / SAMPLED_FPS))


def threshold(height: int, width: int, pixels: float = 6.0) -> float:
    """Return the flow magnitude above which a pair counts as moving, pixels * min(height, width) / 256.

    Example:
        >>> threshold(512, 640)
        12.0
    """
    return pixels * min(height, width) / 256


def is_dynamic(tops: Sequence[float], num_frames: int, limit: float) -> bool:
    """Apply VBench's rule: a video is dynamic if at least round(num_frames / 4) pairs exceed the threshold.

    As a result, a video of two frames is always dynamic. A single frame has no pairs and is never dynamic.

    Args:
        tops: the mean of the largest flow magnitudes of each pair. NaN counts as not moving.
        num_frames: the number of frames after subsampling.
    """
    return len(tops) > 0 and sum(top > limit for top in tops) >= round(4 * num_frames / 16)


@dataclass(unsafe_hash=True)
class StaticPairs(VBenchFlow):
    """The flow for VBench's static filter: between consecutive frames, and between the first and last frames.

    VBench measures temporal flickering only on static videos. The `flickering` metric does the same when its
    `static_filter` setting is used.
    """

    def identity(self, prompt: str) -> str:
        from metrics.flow.estimators import precision_identity, weights_identity

        has_custom_weights = self.flow == "mini" or self.flow_weights
        weights = weights_identity(self.flow, self.flow_weights) if has_custom_weights else "chairs and things"
        return f"static pairs 1 {self.flow} {weights} {precision_identity(self.flow_precision)}"

    def load(self) -> Loaded:
        network = self.network
        return Loaded(lambda prompt: StaticPairsPass(network))


class StaticPairsPass:
    """The static filter's flow measurements for one video.

    Arrays:
        pairs: float64 [T - 1], mean magnitude in pixels of the largest 2 % of the flow vectors of each pair; empty if
            the frames are too small for the network.
        wrap: float64 [2], the same from the first frame to the last one, and back; empty in the same case.
        size: int64 [2], height and width of the frames.
    """

    def __init__(self, network: RaftFlow) -> None:
        self._pairs = FastestFlow(network, STATIC_TOP_FRACTION)
        self._wrap = FastestFlow(network, STATIC_TOP_FRACTION)
        self._ends: list[Frames] = []

    def update(self, frames: Frames) -> None:
        self._pairs.push(frames)
        first = self._ends[0] if self._ends else frames[:1].copy()
        self._ends = [first, frames[-1:].copy()]

    def arrays(self) -> Arrays:
        if self._pairs.count > 1:
            self._wrap.push(np.concatenate([*self._ends, self._ends[0]]))
        pairs, wrap = (flow.lengths().astype(np.float64) for flow in (self._pairs, self._wrap))
        return {"pairs": pairs, "wrap": wrap, "size": np.array(self._pairs.size)}


def passes_static_filter(arrays: Arrays) -> bool | None:
    """Return whether a video is static, or None if its frames are too small or it has fewer than two."""
    tops, wrap, (height, width) = (arrays[name].tolist() for name in ("pairs", "wrap", "size"))
    return is_static(tops, wrap, len(tops) + 1, threshold(height, width, STATIC_PIXELS)) if wrap else None


def is_static(tops: Sequence[float], wrap: Sequence[float], num_frames: int, limit: float) -> bool:
    """Return whether a video passes VBench's static filter.

    At most round(num_frames / 8) pairs may move, and the flow between the first and last frames must be small in both
    directions.

    Args:
        tops: the mean magnitude of the largest 2 % of the flow vectors, for each pair of consecutive frames.
        wrap: the same from the first frame to the last one, and back.
        limit: `threshold(height, width, 3)`.

    Example:
        >>> is_static([0.1] * 15, wrap=(0.3, 0.3), num_frames=16, limit=3.0)
        True

    Source: VBench 45e79ec, `vbench/cli/static_filter.py:40-84`.
    """
    allowed = round(2 * num_frames / 16)
    moving = sum(top > limit for top in tops)
    return moving <= allowed and not any(top > 2 * limit * allowed for top in wrap)
