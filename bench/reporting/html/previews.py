"""Shows videos on the page: what a browser plays, and a strip of frames from first to last.

Each video is decoded once for both of its files. These are named after its content, so a later report finds them. They
are accelerators of the page: a video that cannot be shown costs a sentence and nothing else.

Example:
    >>> preview_size(64, 64), preview_size(720, 720), preview_size(480, 853)
    ((128, 128), (384, 384), (216, 384))
    >>> frames_over_time(240)
    (0, 30, 60, 90, 120, 149, 179, 209, 239)
"""

from __future__ import annotations

import shutil
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path
from typing import Any

import numpy as np

from bench._system.console import escape_text
from bench._system.resources import count_usable_cores
from bench.analysis.sources import Sources, preview_file
from bench.errors import BenchError, StoreError
from bench.reporting.folder import ReportFolder
from bench.store.ffv1 import pick_frames
from bench.store.records import Record
from generators.api import Frames
from metrics.decoding.reader import VideoReader
from metrics.errors import VideoError

PREVIEW_SIDE = 384
"""Longest side of a preview in pixels: four players stand beside each other on a desk's screen."""

MAX_UPSCALE = 2
"""Factor by which small videos are enlarged, pixel by pixel: their colours, coded at half the size, stay whole."""

MIN_FRAME_RATE = Fraction(1, 1001)
"""Frames a second of a preview, at least: what the player's clock can state."""

KEYFRAME_INTERVAL = 12
"""Frames per group of pictures: a seek decodes at most so many."""

PREVIEW_CRF = "28"
"""Constant rate factor of x264: artefacts of the coding stay below those of the systems."""

STRIP_FRAMES, STRIP_HEIGHT, STRIP_GAP = 9, 96, 3
"""Frames of a strip, first and last included, their height, and the pixels between them."""


@dataclass(frozen=True)
class Preview:
    """What the page shows of one video.

    Attributes:
        file: path below the folder of the report of what a browser plays.
        height: its height in pixels.
        width: likewise.
        seconds: at which the frames of the strip stand.
    """

    file: str
    height: int
    width: int
    seconds: tuple[float, ...]

    @property
    def strip(self) -> str:
        """Path of the picture with the frames side by side."""
        return self.file.removesuffix(".mp4") + ".jpg"


@dataclass(frozen=True)
class Previews:
    """All previews by key of their record, with a sentence for each video that has none, or is gone since."""

    by_key: Mapping[str, Preview]
    notes: tuple[str, ...]


def compute_preview_size(height: int, width: int) -> tuple[int, int]:
    """Returns height and width of the preview of a video: enlarged by a whole factor or shrunk, both even."""
    longest = max(height, width)
    factor: float = min(MAX_UPSCALE, PREVIEW_SIDE // longest) if longest <= PREVIEW_SIDE else PREVIEW_SIDE / longest
    even = [max(2, 2 * int(side * factor / 2 + 0.5)) for side in (height, width)]
    return even[0], even[1]


def choose_strip_frames(num_frames: int) -> tuple[int, ...]:
    """Returns the frames of a strip: evenly spaced from the first to the last, all of a very short video."""
    spaced = np.linspace(0, num_frames - 1, num=min(STRIP_FRAMES, num_frames))
    return tuple(int(index) for index in np.round(spaced))


def write_previews(sources: Sources, shown: Collection[str], folder: ReportFolder) -> Previews:
    """Returns the previews of finished videos, made where they are missing.

    Args:
        sources: records and where their videos are.
        shown: keys of the videos to make them of.
        folder: of the report; previews go into `videos/` in it.
    """
    records = [record for record in sources.records if record.status == "ok" and record.key in shown]
    found = {record.key: _plan_preview(record) for record in records}
    # Videos of the same content share a preview, which is made once: two writers would tear it.
    missing = {
        found[record.key].file: record
        for record in records
        if not all([folder.keep_existing(found[record.key].file), folder.keep_existing(found[record.key].strip)])
    }
    notes = [*sources.changed(record for record in records if found[record.key].file not in missing)]
    with ThreadPoolExecutor(max_workers=count_usable_cores()) as pool:
        jobs = {
            file: pool.submit(_write_preview, sources, record, found[record.key], folder)
            for file, record in missing.items()
        }
        for file, job in jobs.items():
            try:
                job.result()
            except BenchError as error:
                notes.append(str(error))
                found = {key: preview for key, preview in found.items() if preview.file != file}
    return Previews(found, tuple(notes))


def _plan_preview(record: Record) -> Preview:
    height, width = compute_preview_size(record.height, record.width)
    seconds = tuple(index / record.fps for index in choose_strip_frames(record.num_frames))
    return Preview(preview_file(record), height, width, seconds)


def _write_preview(sources: Sources, record: Record, preview: Preview, folder: ReportFolder) -> None:
    """Writes both files of one video: of another folder's preview, or a bundle's, where there is one."""
    import av

    made, wanted = sources.preview(record), choose_strip_frames(record.num_frames)
    picked: dict[int, Frames] = {}
    try:
        with folder.replacing(preview.file) as film:
            if made is not None:
                shutil.copyfile(made, film)
                picked = {index: _make_thumbnail(frame) for index, frame in pick_frames(film, wanted).items()}
            else:
                frames = _collect_thumbnails(_decode_for_preview(sources, record), wanted, picked)
                encode_preview(frames, film, (preview.height, preview.width), record.fps)
        with folder.replacing(preview.strip) as strip:
            _draw_strip([picked[index] for index in wanted if index in picked], strip)
    except (av.error.FFmpegError, ValueError) as cause:
        raise StoreError(f"{preview.file}: cannot be made ({cause}); the page goes without it") from cause


def _decode_for_preview(sources: Sources, record: Record) -> Iterator[Frames]:
    """Yield the frames that were scored. External videos are scaled down while decoding, which halves the time."""
    store, stored = sources.places[record.key]
    if not stored.source or (stored.wanted and stored.wanted.width):
        yield from sources.frames(record)
        return
    path = store.verified_video(stored)
    try:
        reader = VideoReader(path, draft_side=PREVIEW_SIDE)
        yield from reader.frames(num_frames=stored.num_frames, wanted=stored.wanted)
    except VideoError as error:
        raise StoreError(f"{escape_text(str(path))}: {error}") from error


def _collect_thumbnails(
    chunks: Iterable[Frames], wanted: Collection[int], picked: dict[int, Frames]
) -> Iterator[Frames]:
    """Yield chunks of frames, and keep thumbnails of the wanted ones by their index."""
    index = 0
    for chunk in chunks:
        for number in wanted:
            if index <= number < index + len(chunk):
                picked[number] = _make_thumbnail(chunk[number - index])
        index += len(chunk)
        yield chunk


def encode_preview(chunks: Iterable[Frames], preview: Path, size: tuple[int, int], fps: float) -> None:
    """Writes H.264 in MP4 with short groups of pictures.

    Args:
        chunks: frames [t, H, W, 3].
        preview: the file.
        size: height and width of the preview.
        fps: frames per second.
    """
    import av
    from av.video.reformatter import VideoReformatter

    converter = VideoReformatter()  # one for all frames: to set it up takes longer than to code a small frame
    rate = max(Fraction(fps), MIN_FRAME_RATE).limit_denominator(1001)
    height, width = size
    options = {"movflags": "faststart", "fflags": "bitexact"}
    with av.open(str(preview), "w", format="mp4", options=options) as target:
        stream = _add_h264_stream(target, height, width, rate)
        for number, pixels in enumerate(frame for chunk in chunks for frame in chunk):
            picture = av.VideoFrame.from_ndarray(pixels, format="rgb24")
            rule = "POINT" if height >= picture.height else "BILINEAR"
            picture = converter.reformat(picture, width, height, "yuv420p", interpolation=rule, threads=1)
            picture.pts, picture.time_base = number, 1 / rate
            target.mux(stream.encode(picture))
        target.mux(stream.encode())


def _add_h264_stream(target: Any, height: int, width: int, rate: Fraction) -> Any:
    stream = target.add_stream("libx264", rate=rate)
    stream.height, stream.width, stream.pix_fmt = height, width, "yuv420p"
    stream.codec_context.thread_count = 1  # one video per core; and the bytes must not follow the number of cores
    stream.codec_context.gop_size = KEYFRAME_INTERVAL
    stream.codec_context.options = {
        "preset": "superfast",
        "crf": PREVIEW_CRF,
        "bf": "0",  # pictures are coded in the order they are shown: a step of one frame is one picture
        "flags": "bitexact",
    }
    return stream


def _make_thumbnail(frame: Frames) -> Frames:
    from PIL import Image

    height, width = frame.shape[:2]
    size = (max(1, round(width * STRIP_HEIGHT / height)), STRIP_HEIGHT)
    return np.asarray(Image.fromarray(frame).resize(size, Image.Resampling.LANCZOS))


def _draw_strip(thumbnails: Sequence[Frames], path: Path) -> None:
    from PIL import Image

    pitch = thumbnails[0].shape[1] + STRIP_GAP
    row = Image.new("RGB", (len(thumbnails) * pitch - STRIP_GAP, STRIP_HEIGHT), "white")
    for place, thumbnail in enumerate(thumbnails):
        row.paste(Image.fromarray(thumbnail), (place * pitch, 0))
    row.save(path, format="JPEG", quality=92, subsampling=0)
