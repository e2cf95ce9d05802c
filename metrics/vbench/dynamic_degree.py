"""Dynamic degree: how fast a video moves; read it beside the consistencies, which a frozen video maximises.

Example: three pairs at 256 pixels, where 6 pixels are the threshold.
    >>> decision([6.5, 2.0, 7.0], num_frames=4, limit=threshold(256, 320))
    True
    >>> DynamicDegree().window({"top5": [6.0, 3.0], "frame": [0, 1], "step": [1], "threshold": [6.0]}, 0, 3)
    0.75
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, ClassVar

import numpy as np
from numpy.typing import NDArray

from metrics.api import AssumedFps, Frames, MetricInfo, Part, Score, Series, mean_or_none, metric
from metrics.features.base import Arrays, Loaded, to_json_list
from metrics.features.buffers import DeviceRows
from metrics.features.preprocessing import frames_to_tensor, pad_to_multiple
from metrics.flow import NON_FINITE_FLOW_REASON, VBENCH_ESTIMATORS

if TYPE_CHECKING:
    from torch import Tensor

    from metrics.flow.api import FlowPairs
    from metrics.flow.raft_streaming import RaftFlow

__all__ = [
    "SAMPLED_FPS",
    "DynamicDegree",
    "FastestFlow",
    "StaticPairs",
    "StaticPairsPass",
    "VBenchFlow",
    "is_dynamic",
    "is_static",
    "mean_top_magnitudes",
    "passes_static_filter",
    "sampling_step",
    "threshold",
]

SAMPLED_FPS = 8
"""Rate to which frames are thinned out. Source: VBench 45e79ec, `vbench/dynamic_degree.py`."""

STATIC_TOP_FRACTION, STATIC_PIXELS = 0.02, 3.0
"""Of the static filter: share of the flow that counts, and length of flow from which on a pair moves, at 256 pixels.
Source: VBench 45e79ec, `vbench/cli/static_filter.py:40-84`."""


@dataclass
class VBenchFlow:
    """Settings of a metric that reads the flow of the network that VBench fixes.

    Attributes:
        flows: values of `flow`. VBench fixes the network, so the estimator of the other metrics may not be allowed.
        flow: "raft_large" with the weights VBench uses (Chairs and Things), or "mini".
        flow_weights: weights file, or folder of "mini".
        flow_precision: arithmetic of the network; anything but "float32" leaves parity.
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


class FastestFlow:
    """Mean length of the longest vectors between the frames of one video, in pixels.

    Attributes:
        count: frames so far.
        size: their height and width.
        least: shorter side below which the network has no flow, and there are no lengths.
    """

    def __init__(self, network: RaftFlow, share: float) -> None:
        """Begins a video; `share` of all vectors count, rounded down to a whole number of them."""
        self.count, self.size, self.least = 0, (0, 0), network.smallest_side
        self._device, self._share, self._stream, self._lengths = network.device, share, network.stream(), DeviceRows()

    @property
    def too_small(self) -> bool:
        """Whether the frames are too small for the network, padded as they are."""
        return bool(-(-min(self.size) // 8) * 8 < self.least)

    def push(self, frames: Frames) -> None:
        """Takes the next frames, uint8 [T, H, W, 3]."""
        self.count, self.size = self.count + len(frames), (int(frames.shape[1]), int(frames.shape[2]))
        for frame in () if self.too_small else frames:
            self._take(self._stream.push(pad_to_multiple(frames_to_tensor(frame[None].copy(), self._device), 8)))

    def lengths(self) -> NDArray[Any]:
        """Returns a length per pair, float32; NaN where a vector is. Called once."""
        if self.count > 1 and not self.too_small:
            self._take(self._stream.flush())
        return self._lengths.array((0,))

    def _take(self, batches: Iterable[FlowPairs]) -> None:
        for pairs in batches:
            self._lengths.append(mean_top_magnitudes(pairs.flow, self._share))


def mean_top_magnitudes(flows: Tensor, share: float) -> Tensor:
    """Returns the mean length of the longest vectors of each flow [N, 2, H, W], [N]; NaN where one is NaN.

    Example: of two vectors, (3, 4) is the longer half.
        >>> import torch
        >>> top_means(torch.tensor([[[[3.0, 0.0]], [[4.0, 0.0]]]]), share=0.5).tolist()
        [5.0]
    """
    import torch

    lengths = (flow.square().sum(dim=0).sqrt().flatten() for flow in flows)
    return torch.stack([length.topk(int(share * length.numel())).values.mean() for length in lengths])


@metric(
    name="dynamic_degree",
    title="Dynamic",
    unit="× VBench's threshold",
    better="higher",
    version="3",
    definition="How fast the fastest twentieth of the picture moves; 1 is where VBench calls a pair moving.",
    reads="fps",
)
@dataclass
class DynamicDegree(VBenchFlow):
    """Mean over pairs of the length of the fastest 5 % of the flow, as a multiple of VBench's threshold.

    VBench's own yes or no stands in `parts` as `dynamic`, with the share of pairs above the threshold.

    Series, one value per sampled pair: `top5` (pixels), `frame` (its first frame); and `threshold` (pixels), once.

    Source: VBench 45e79ec, `vbench/dynamic_degree.py:42-120`; the continuous value is ours.
    """

    def begin(self, prompt: str, fps: float) -> _SampledFlow:
        return _SampledFlow(self, self.network, None if isinstance(fps, AssumedFps) else sampling_step(fps))

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Returns the value of the sampled pairs inside of frames start <= i < stop, None without any."""
        step = series["step"][0] or 1.0
        inside = [
            top
            for top, frame in zip(series["top5"], series["frame"], strict=True)
            if frame is not None and start <= frame and frame + step < stop
        ]
        mean = mean_or_none(inside)
        limit = series["threshold"][0] if series["threshold"] else None
        return None if mean is None or limit is None else mean / limit


class _SampledFlow:
    """Flow of every n-th frame to the next one taken; a step of None, where the frame rate is unknown, takes none."""

    def __init__(self, metric: DynamicDegree, network: RaftFlow, step: int | None) -> None:
        self._metric, self._step, self._count = metric, step, 0
        self._fastest = FastestFlow(network, 0.05)

    def update(self, frames: Frames) -> None:
        if self._step is None:
            return
        taken = frames[-self._count % self._step :: self._step]
        self._count += len(frames)
        if len(taken):
            self._fastest.push(taken)

    def compute(self, seams: Sequence[int] = ()) -> Score:
        lengths = self._fastest.lengths()
        tops: list[float] = lengths.tolist()
        limit = threshold(*self._fastest.size) if self._count else None
        series: dict[str, list[float | None]] = {
            "top5": to_json_list(lengths),
            "frame": [float(i * (self._step or 1)) for i in range(len(tops))],
            "step": [float(self._step or 1)],
            "threshold": [limit],
        }
        parts: dict[str, Part] = {
            "step": self._step,
            "pairs": len(tops),
            "threshold": limit,
            "flow": self._metric.flow,
        }
        if limit is None or not tops:
            return Score(None, parts, series, self._why_undefined())
        if None in series["top5"]:
            return Score(None, parts, series, NON_FINITE_FLOW_REASON)
        above = sum(top > limit for top in tops)
        parts |= {"dynamic": is_dynamic(tops, self._fastest.count, limit), "moving_share": above / len(tops)}
        return Score(self._metric.window(series, 0, self._count), parts, series)

    def _why_undefined(self) -> str:
        flow = self._fastest
        if self._step is None:
            return f"the video states no frame rate, and the frames to look at are {SAMPLED_FPS} a second"
        if flow.count > 1:
            height, width = flow.size
            return f"frames of {height} x {width} are too small: the flow network needs {flow.least} pixels"
        return f"only {flow.count} frame is left at {SAMPLED_FPS} frames a second, and motion needs two"


def sampling_step(fps: float) -> int:
    """Returns n such that every n-th frame is used, max(1, round(fps / 8)).

    Example: Python rounds 1.5 to 2.
        >>> sampling_step(10.0), sampling_step(12.0)
        (1, 2)

    Source: VBench 45e79ec, `vbench/dynamic_degree.py`.
    """
    return max(1, round(fps / SAMPLED_FPS))


def threshold(height: int, width: int, pixels: float = 6.0) -> float:
    """Returns the length of flow above which a pair counts as moving, pixels * min(height, width) / 256.

    Example:
        >>> threshold(512, 640)
        12.0
    """
    return pixels * min(height, width) / 256


def is_dynamic(tops: Sequence[float], num_frames: int, limit: float) -> bool:
    """Returns whether VBench calls a video dynamic: a quarter as many pairs as frames exceed the threshold.

    With two frames no pair needs to, so the answer is yes; with one frame there is no pair, and it is no.

    Args:
        tops: per pair, the mean of its longest flows; NaN never exceeds.
        num_frames: frames after sampling.
    """
    return len(tops) > 0 and sum(top > limit for top in tops) >= round(4 * num_frames / 16)


@dataclass(unsafe_hash=True)
class StaticPairs(VBenchFlow):
    """VBench's static filter: whether a video stands still, by the flow of all pairs and of its first and last frame.

    Temporal flickering is meant for videos that stand still: with its setting `static_filter`, the metric `flickering`
    gives a value to no other.
    """

    def identity(self, prompt: str) -> str:
        from metrics.flow.estimators import precision_identity, weights_identity

        named = self.flow == "mini" or self.flow_weights
        weights = weights_identity(self.flow, self.flow_weights) if named else "chairs and things"
        return f"static pairs 1 {self.flow} {weights} {precision_identity(self.flow_precision)}"

    def load(self) -> Loaded:
        network = self.network
        return Loaded(lambda prompt: StaticPairsPass(network))


class StaticPairsPass:
    """Fastest flow of one video.

    Arrays:
        pairs: float64 [T - 1], mean length of the longest 2 % of the flow of consecutive pairs, pixels; none where the
            frames are too small for the network.
        wrap: float64 [2], the same from the first frame to the last one, and back; none likewise.
        size: int64 [2], height and width of the frames.
    """

    def __init__(self, network: RaftFlow) -> None:
        self._pairs, self._wrap = FastestFlow(network, STATIC_TOP_FRACTION), FastestFlow(network, STATIC_TOP_FRACTION)
        self._ends: list[Frames] = []

    def update(self, frames: Frames) -> None:
        self._pairs.push(frames)
        self._ends = [*self._ends[:1], frames[-1:].copy()] if self._ends else [frames[:1].copy(), frames[-1:].copy()]

    def arrays(self) -> Arrays:
        if self._pairs.count > 1:
            self._wrap.push(np.concatenate([*self._ends, self._ends[0]]))
        pairs, wrap = (flow.lengths().astype(np.float64) for flow in (self._pairs, self._wrap))
        return {"pairs": pairs, "wrap": wrap, "size": np.array(self._pairs.size)}


def passes_static_filter(arrays: Arrays) -> bool | None:
    """Returns whether a video passes the filter, None where its frames are too small or it has no pair."""
    tops, wrap, (height, width) = (arrays[name].tolist() for name in ("pairs", "wrap", "size"))
    return is_static(tops, wrap, len(tops) + 1, threshold(height, width, STATIC_PIXELS)) if wrap else None


def is_static(tops: Sequence[float], wrap: Sequence[float], num_frames: int, limit: float) -> bool:
    """Returns whether a video passes VBench's static filter.

    An eighth as many pairs as frames may move, and the flow between first and last frame must be small both ways.

    Args:
        tops: of all consecutive pairs, the mean of the longest 2 % of the flow.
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
