"""Draw a fixed number of frame pairs from a video whose length is not known in advance.

The video is divided into consecutive segments of similar length, and each segment is represented by one of its pairs,
chosen uniformly at random (stratified sampling). The segments make the sample cover the whole video. The random choice
keeps it from locking onto a chunk period, where a fixed stride would see either every seam or none.

Example: three segments of a video with twelve frame pairs.
    >>> sampler = PairSampler(num_pairs=3, seed=0)
    >>> sampler.extend(12)
    >>> [(segment.start, segment.stop) for segment in sampler.segments]
    [(0, 4), (4, 7), (7, 12)]
    >>> all(segment.start <= segment.pair < segment.stop for segment in sampler.segments)
    True
"""

import random
from typing import NamedTuple


class Segment(NamedTuple):
    """The frame pairs start <= i < stop, of which `pair` is sampled. Pair i consists of frames i and i + 1."""

    start: int
    stop: int
    pair: int


class PairSampler:
    """A stratified sample of the frame pairs seen so far. A pair that has left the sample never returns to it.

    Attributes:
        segments: At most `num_pairs` segments, in order. Together they contain every pair exactly once.
    """

    def __init__(self, num_pairs: int, seed: int) -> None:
        self.segments: list[Segment] = []
        self._num_pairs = num_pairs
        self._random = random.Random(seed)  # noqa: S311 - Python keeps this sequence the same in every version

    def extend(self, stop: int) -> None:
        """Add all pairs before `stop` that have not been added yet."""
        for pair in range(self.segments[-1].stop if self.segments else 0, stop):
            self.segments.append(Segment(pair, pair + 1, pair))
            if len(self.segments) > self._num_pairs:
                self._merge_shortest_neighbors()

    def _merge_shortest_neighbors(self) -> None:
        segments = self.segments
        index = min(range(len(segments) - 1), key=lambda i: segments[i + 1].stop - segments[i].start)
        left, right = segments[index : index + 2]
        keeps_left = self._random.random() < (left.stop - left.start) / (right.stop - left.start)
        segments[index : index + 2] = [Segment(left.start, right.stop, left.pair if keeps_left else right.pair)]
