"""Cut a stream of frames into clips and re-encode them, as VBench-Long does before it scores a video.

The lossy encoding changes the scores, so it is part of the published protocol. VBench-Long writes each clip with
torchvision's `write_video`, which uses the defaults of PyAV and x264. These depend on the version of PyAV.

Example: a video of 5 frames at 1 fps. The last clip overlaps the previous one.
    >>> spans = []
    >>> stream = ClipStream(ClipFormat(seconds=2, fps=1), lambda clip: spans.append((clip.start, clip.stop)))
    >>> stream.update(np.zeros((5, 16, 16, 3), np.uint8))
    >>> stream.flush()
    >>> spans
    [(0, 2), (2, 4), (3, 5)]

Source: VBench 45e79ec, `vbench2_beta_long/utils.py:146-188`.
"""

import io
import math
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import cached_property
from inspect import ismethod
from types import MappingProxyType
from typing import Any, Literal, get_args
from weakref import WeakMethod

import numpy as np

from metrics.api import Frames
from metrics.errors import SettingError
from metrics.features.base import iter_batches
from metrics.features.preprocessing import Chunk

ClipEncoding = Literal["crf23", "1024k"]

DEFAULT_ENCODING: ClipEncoding = "crf23"

ENCODINGS: tuple[ClipEncoding, ...] = get_args(ClipEncoding)

ENCODER_OPTIONS = MappingProxyType({"crf": "23", "x264-params": "cpu-independent=1"})
"""x264's default quality, with the same output on every CPU. With AVX-512, it would even vary from run to run.

The encoder's input does depend on the CPU, as in VBench-Long: FFmpeg's conversion to YUV rounds differently on ARM.
"""

BIT_RATE = 1_024_000
"""The bits per second of the encoding "1024k". PyAV 13.1 and 14.0 request this rate, and PyAV 14.2 no longer does."""

OPENCV_AVX512 = 13
"""OpenCV's `CV_CPU_AVX_512F`, which its Python package does not export."""

ENCODER_THREADS = 32
"""x264 divides a frame into one slice per thread, up to one slice per 64 rows, and the slices change the pixels.

A fixed number makes the scores independent of the number of cores. It matches VBench-Long on a typical GPU server.
"""

FRAMES_PER_CHUNK = 16
"""The number of frames that are decoded at a time."""

MAX_CLIPS_AHEAD, MAX_BYTES_AHEAD = 4, 2**29
"""The most clips that threads encode while a GPU scores an earlier one, and the most memory for their frames."""


@dataclass
class EncodingSettings:
    """The setting of every metric that can score re-encoded clips.

    Attributes:
        clip_encoding: "crf23" as VBench-Long with PyAV 14.2 or later, or "1024k" (kbit/s) as with PyAV 13.1 and 14.0.
            In a profile, `run.clip_encoding` sets it for all metrics.
    """

    clip_encoding: ClipEncoding = field(default=DEFAULT_ENCODING, kw_only=True, metadata={"added": "0.22.0"})


def read_encoding(metric: EncodingSettings) -> ClipEncoding:
    """Return a metric's validated `clip_encoding`."""
    return read_choice(metric, "clip_encoding", ENCODINGS)


def read_choice[Choice: str](metric: object, name: str, choices: Sequence[Choice]) -> Choice:
    """Return the value of a metric's setting, and raise SettingError unless it is one of `choices`."""
    value: Choice = getattr(metric, name)
    if value not in choices:
        raise SettingError(f"`{name}` must be {' or '.join(map(repr, choices))}, not {value!r}")
    return value


@dataclass(frozen=True)
class ClipFormat:
    """The duration of the clips, the frame rate at which they are cut and encoded, and their encoding."""

    seconds: int
    fps: int
    encoding: ClipEncoding = DEFAULT_ENCODING

    @classmethod
    def for_video(cls, seconds: int, fps: float, encoding: ClipEncoding = DEFAULT_ENCODING) -> ClipFormat:
        """Return the format for a video. As in VBench-Long, the frame rate is rounded down."""
        return cls(seconds, max(1, int(fps)), encoding)

    @property
    def num_frames(self) -> int:
        """The length of a clip."""
        return self.seconds * self.fps


def select_encoder_options(encoding: ClipEncoding) -> dict[str, str]:
    """Return x264's options for an encoding.

    At a fixed bit rate, `cpu-independent` would move the pixels further from those of VBench-Long. So only AVX-512 is
    avoided, with which the output depends on uninitialized memory. All CPUs with AVX2 then run the same code.
    """
    if encoding == DEFAULT_ENCODING:
        return dict(ENCODER_OPTIONS)
    import cv2

    options = {"b": str(BIT_RATE)}
    if cv2.checkHardwareSupport(OPENCV_AVX512):
        options["x264-params"] = "asm=AVX2"
    return options


class EncodedVideo:
    """An H.264 video in memory. Write all frames first, and then read them any number of times."""

    def __init__(self, fps: int, encoding: ClipEncoding = DEFAULT_ENCODING) -> None:
        import av
        from av.video.reformatter import VideoReformatter

        self._converter = VideoReformatter()  # The encoder's own would start `ENCODER_THREADS` more threads.
        self._file = io.BytesIO()
        self._container = av.open(self._file, "w", format="mp4")
        self._stream = self._container.add_stream("libx264", rate=fps, options=select_encoder_options(encoding))
        self._stream.codec_context.pix_fmt = "yuv420p"
        self._stream.codec_context.thread_type = "SLICE"
        self._stream.codec_context.thread_count = ENCODER_THREADS
        self._size: tuple[int, int] | None = None

    def write(self, frame: Frames) -> None:
        """Append a frame [H, W, 3]. Odd sides, which the pixel format cannot store, are padded until `read`."""
        import av

        height, width = frame.shape[:2]
        padded = np.pad(frame, ((0, height % 2), (0, width % 2), (0, 0)), mode="edge")
        if self._size is None:
            self._size = (height, width)
            self._stream.codec_context.height, self._stream.codec_context.width = padded.shape[:2]
        rgb = av.VideoFrame.from_ndarray(padded, format="rgb24")
        yuv = self._converter.reformat(rgb, format=self._stream.codec_context.pix_fmt, threads=1)
        self._container.mux(self._stream.encode(yuv))

    def read(self) -> Iterator[Frames]:
        """Yield the decoded frames in chunks, with the color conversion of decord and OpenCV."""
        return iter_batches(self._decode(), FRAMES_PER_CHUNK)

    def _decode(self) -> Iterator[Frames]:
        import av

        from metrics.decoding.color import RgbConverter

        if self._size is None:
            return
        height, width = self._size
        converter = RgbConverter(color_conversion="fast")
        with av.open(io.BytesIO(self._encoded), "r") as container:
            container.streams.video[0].codec_context.thread_count = 1
            for frame in container.decode(video=0):
                yield np.ascontiguousarray(converter.convert(frame)[None, :height, :width])

    @cached_property
    def _encoded(self) -> bytes:
        self._container.mux(self._stream.encode())
        self._container.close()
        del self._stream, self._container  # x264's threads live as long as these objects.
        return self._file.getvalue()


class Clip:
    """The frames start <= i < stop of a video. They are encoded and decoded once, when they are first read.

    Attributes:
        first_frame: The frame at `start`, which has not been re-encoded.
    """

    def __init__(
        self, start: int, frames: Sequence[Frames], fps: int, encoding: ClipEncoding = DEFAULT_ENCODING
    ) -> None:
        self.start = start
        self.stop = start + len(frames)
        self.first_frame = frames[0]
        self._frames = frames
        self._fps = fps
        self._encoding = encoding
        self._pending: Future[list[Chunk]] | None = None

    def encode_in(self, executor: ThreadPoolExecutor) -> None:
        """Start to encode the clip in another thread."""
        self._pending = executor.submit(self._reencode)

    def read(self) -> Iterator[Frames]:
        """Yield the re-encoded frames in chunks. All readers share them, and must not modify them."""
        return (chunk.frames for chunk in self._chunks)

    def feed(self, consumer: object) -> None:
        """Pass the re-encoded frames to a pass or an accumulator. All consumers share one upload."""
        for chunk in self._chunks:
            chunk.feed(consumer)

    @cached_property
    def _chunks(self) -> list[Chunk]:
        return self._reencode() if self._pending is None else self._pending.result()

    def _reencode(self) -> list[Chunk]:
        video = EncodedVideo(self._fps, self._encoding)
        for frame in self._frames:
            video.write(frame)
        self._frames = ()
        return list(map(Chunk, video.read()))


class ClipCutter:
    """Cuts one video into clips. Several streams can share a cutter if they receive each chunk in turn.

    Attributes:
        encodes_ahead: Whether threads encode the clips. Each clip is then returned only once a few more have been cut.
    """

    def __init__(self, clip_format: ClipFormat) -> None:
        self._format = clip_format
        self._length = clip_format.num_frames
        self._recent: deque[Frames] = deque(maxlen=self._length)
        self._num_frames = 0
        self.encodes_ahead = False
        self._executor = ThreadPoolExecutor(MAX_CLIPS_AHEAD)  # Its threads start on demand, and end with the cutter.
        self._ahead: deque[Clip] = deque()
        self._completed: list[Clip] = []

    def push(self, frames: Frames, position: int) -> list[Clip]:
        """Return the clips that are due after a chunk whose first frame has the index `position`.

        Only the clips of the latest chunk are kept, so every stream must push a chunk before any pushes the next.
        """
        is_pushed_by_other_stream = position < self._num_frames
        if is_pushed_by_other_stream:
            return self._completed
        self._completed = []
        for frame in frames:
            self._recent.append(frame.copy())
            self._num_frames += 1
            if self._num_frames % self._length == 0:
                self._cut()
                if len(self._ahead) > self._count_ahead():
                    self._completed.append(self._ahead.popleft())
        return self._completed

    @cached_property
    def last_clips(self) -> list[Clip]:
        """The clips that `push` has not returned, including one for any leftover frames. Read it after the last."""
        if self._num_frames % self._length:
            self._cut()
        return list(self._ahead)

    def _cut(self) -> None:
        clip = Clip(self._num_frames - len(self._recent), tuple(self._recent), self._format.fps, self._format.encoding)
        if self._count_ahead():
            clip.encode_in(self._executor)
        self._ahead.append(clip)

    def _count_ahead(self) -> int:
        clip_bytes = self._length * math.prod(self._recent[0].shape)
        return max(1, min(MAX_CLIPS_AHEAD, MAX_BYTES_AHEAD // clip_bytes)) if self.encodes_ahead else 0


class ClipStream:
    """Base class of passes and accumulators that process a video clip by clip. `consume` receives each clip.

    `on_gpu` says that a GPU scores the clips. The host then encodes the next ones in the meantime.
    """

    preserves_frames = True

    def __init__(self, clip_format: ClipFormat, consume: Callable[[Clip], None], *, on_gpu: bool = False) -> None:
        self._format = clip_format
        # A reference cycle would keep the last clips, their uploads and the threads until the garbage collector runs.
        self._get_consumer: Callable[[], Any] = WeakMethod(consume) if ismethod(consume) else lambda: consume
        self._on_gpu = on_gpu
        self._cutter = ClipCutter(clip_format)
        self._cutter.encodes_ahead = on_gpu
        self._num_frames = 0

    def share(self, shared: dict[object, Any]) -> None:
        """Use one cutter for all metrics of a video, so that each clip is buffered, encoded and decoded only once."""
        self._cutter = shared.setdefault(self._format, self._cutter)
        self._cutter.encodes_ahead |= self._on_gpu

    def update(self, frames: Frames) -> None:
        """Process the next frames."""
        if not len(frames):
            return
        clips = self._cutter.push(frames, self._num_frames)
        self._num_frames += len(frames)
        for clip in clips:
            self._get_consumer()(clip)

    def flush(self) -> None:
        """Process the leftover frames. Call this once, after the last `update`."""
        for clip in self._cutter.last_clips:
            self._get_consumer()(clip)
