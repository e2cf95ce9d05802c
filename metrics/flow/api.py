"""The optical flow interface: an estimator consumes a stream of frames and yields the flow of consecutive pairs.

Streaming lets a network encode each frame once, although the frame belongs to two pairs.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from torch import Tensor

PAIRS_PER_BATCH = 8
"""Maximum number of frame pairs in one of RAFT's batches."""

CELL_SIDE = 8
"""Side in pixels of the image square that one cell (spatial position) of RAFT's feature maps covers."""


@dataclass(frozen=True)
class FlowPairs:
    """Flow of consecutive frame pairs.

    Attributes:
        left: uint8 [N, 3, H, W].
        right: the next frame of each pair, in the same format.
        flow: float32 [N, 2, H, W] in pixels (x, y), from `left` to `right`, defined on the pixels of `left`.
    """

    left: Tensor
    right: Tensor
    flow: Tensor


class FlowStream(Protocol):
    """The flow computation for one video. Each video gets a new stream."""

    def push(self, frames: Tensor) -> Iterator[FlowPairs]:
        """Add frames (uint8 [T, 3, H, W] on the estimator's device) and yield the completed pairs in order."""

    def flush(self) -> Iterator[FlowPairs]:
        """Yield the pairs that are still buffered at the end of the video."""


class FlowEstimator(Protocol):
    """A loaded flow estimator. Its input frames must be on `device`."""

    device: str

    def stream(self) -> FlowStream:
        """Return a fresh stream for one video."""
