"""Features that are computed on VBench-Long's re-encoded clips instead of the original frames."""

from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from metrics.features.base import Arrays, DefersFetching, FeaturePass
from metrics.features.buffers import DeviceRows
from metrics.features.preprocessing import get_frames_device
from metrics.features.wrapped import PassFactory, WrappedFeature
from metrics.vbench.clips import DEFAULT_ENCODING, Clip, ClipFormat, ClipStream, EncodedVideo

CACHE_VERSION = 1
"""Part of the name of cached features. Raise it if a change in this module alters them."""


@dataclass(frozen=True)
class ReencodedFeature(WrappedFeature):
    """A feature that applies another feature to re-encoded frames."""

    clip_format: ClipFormat

    def _describe(self, prompt: str) -> str:
        import av

        encoder = av.__version__
        if self.clip_format.encoding != DEFAULT_ENCODING:  # The default is cached without its name.
            encoder += f" {self.clip_format.encoding}"
        return f"{self.clip_format.seconds} {self.clip_format.fps} {encoder} {self.feature.identity(prompt)}"


class PerClip(ReencodedFeature):
    """The feature of each clip, as if the clip were a video of its own. Read the arrays with `split_clips`."""

    def identity(self, prompt: str) -> str:
        return f"per clip {CACHE_VERSION} {self._describe(prompt)}"

    def wrap(self, new_pass: PassFactory) -> FeaturePass:
        return _PerClipPass(self.clip_format, new_pass)


class FirstFrames(ReencodedFeature):
    """The feature of a video that consists of each clip's first frame, and is encoded a second time.

    Source: VBench 45e79ec, `vbench2_beta_long/utils.py`, `create_video_from_first_frames`.
    """

    def identity(self, prompt: str) -> str:
        return f"first frames {CACHE_VERSION} {self._describe(prompt)}"

    def wrap(self, new_pass: PassFactory) -> FeaturePass:
        return _FirstFramesPass(self.clip_format, new_pass())


class OriginalFirstFrames(ReencodedFeature):
    """The feature of each clip's first frame as it is in the video, for a network that is too slow for every frame."""

    def identity(self, prompt: str) -> str:
        return f"original first frames {CACHE_VERSION} {self._describe(prompt)}"

    def wrap(self, new_pass: PassFactory) -> FeaturePass:
        return _OriginalFirstFramesPass(self.clip_format, new_pass())


class _PerClipPass(ClipStream):
    """Runs a new pass on each clip.

    Arrays:
        spans: int64 [clips, 2], the start and stop frame of each clip.
        I/NAME: the array NAME of clip I.
    """

    def __init__(self, clip_format: ClipFormat, new_pass: PassFactory) -> None:
        self._new_pass = new_pass
        self._next_pass = new_pass()  # Missing weights are reported before any frame is decoded.
        super().__init__(clip_format, self._add_clip, on_gpu=bool(get_frames_device(self._next_pass)))
        self._spans: list[tuple[int, int]] = []
        self._results: list[Callable[[], Arrays]] = []
        self._unfetched: list[DeviceRows] = []

    def _add_clip(self, clip: Clip) -> None:
        clip_pass, self._next_pass = self._next_pass, self._new_pass()
        clip.feed(clip_pass)
        self._spans.append((clip.start, clip.stop))
        if isinstance(clip_pass, DefersFetching):
            self._unfetched.append(clip_pass.finish())
            self._results.append(clip_pass.arrays)
        else:
            arrays = clip_pass.arrays()
            self._results.append(lambda: arrays)

    def arrays(self) -> Arrays:
        self.flush()
        DeviceRows.fetch_together(self._unfetched)
        arrays = {"spans": np.array(self._spans, np.int64).reshape(-1, 2)}
        for index, read_arrays in enumerate(self._results):
            arrays |= {f"{index}/{name}": array for name, array in read_arrays().items()}
        return arrays


class _FirstFramesPass(ClipStream):
    def __init__(self, clip_format: ClipFormat, feature_pass: FeaturePass) -> None:
        super().__init__(clip_format, self._add_clip)
        self._pass = feature_pass
        self._video = EncodedVideo(clip_format.fps, clip_format.encoding)

    def _add_clip(self, clip: Clip) -> None:
        self._video.write(next(clip.read())[0])

    def arrays(self) -> Arrays:
        self.flush()
        for frames in self._video.read():
            self._pass.update(frames)
        return self._pass.arrays()


class _OriginalFirstFramesPass(ClipStream):
    def __init__(self, clip_format: ClipFormat, feature_pass: FeaturePass) -> None:
        super().__init__(clip_format, lambda clip: feature_pass.update(clip.first_frame[None]))
        self._pass = feature_pass

    def arrays(self) -> Arrays:
        self.flush()
        return self._pass.arrays()


def split_clips(arrays: Arrays) -> dict[tuple[int, int], Arrays]:
    """Return the arrays of a `PerClip` feature by the (start, stop) frame range of each clip, in order."""
    by_index = defaultdict[str, dict[str, NDArray[Any]]](dict)
    for key, array in arrays.items():
        index, _, name = key.partition("/")
        by_index[index][name] = array
    return {(start, stop): by_index[str(index)] for index, (start, stop) in enumerate(arrays["spans"].tolist())}
