"""Write a small MP4 preview and a filmstrip image for each video on the page.

Each video is decoded once for both files. The files are named after the video's content hash, so later reports reuse
them. A video that cannot be previewed gets a note on the page and a warning, and does not fail the report.

Example:
    >>> compute_preview_size(64, 64), compute_preview_size(720, 720), compute_preview_size(480, 853)
    ((128, 128), (384, 384), (216, 384))
    >>> choose_strip_frames(240)
    (0, 30, 60, 90, 120, 149, 179, 209, 239)
"""

import math
import shutil
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import av
import numpy as np
from av import VideoFrame
from PIL import Image

from bench._system.console import escape_text, log_message
from bench._system.portability import parse_stored_path
from bench._system.resources import count_usable_cores
from bench.analysis.records.sources import Sources, preview_file
from bench.errors import BenchError, StoreError
from bench.reporting.folder import ReportFolder
from bench.reporting.html.transcode import decode_plain_video, encode_preview, is_plain_video, wrap_rgb_frames
from bench.reporting.progress_events import SILENT, ReportProgress
from bench.store.external_videos import is_resampled
from bench.store.ffv1 import pick_frames
from bench.store.records import Record
from bench.store.report_list import list_report_files
from generators.api import Frames
from metrics.decoding.reader import VideoReader
from metrics.errors import VideoError

PREVIEW_SIDE = 384
"""Longest side of a preview in pixels, so that four players fit side by side on a desktop screen."""

MAX_UPSCALE = 2
"""Nearest-neighbor upscaling factor for small videos, which preserves their colors under 4:2:0 chroma subsampling."""

STRIP_FRAMES = 9
"""Number of frames in a filmstrip, including the first and the last frame of the video."""

STRIP_HEIGHT = 96
STRIP_GAP = 3
"""Pixels between two frames of a filmstrip."""


@dataclass(frozen=True)
class Preview:
    """The files that show one video on the page.

    Attributes:
        file: Path of the MP4 file, relative to the report's folder.
        height: Display height in pixels.
        width: Display width in pixels.
    """

    file: str
    height: int
    width: int

    @property
    def strip(self) -> str:
        """Path of the filmstrip image."""
        return self.file.removesuffix(".mp4") + ".jpg"


@dataclass(frozen=True)
class Evidence:
    """The files that show one failure.

    Attributes:
        clip: Path of the MP4 file, relative to the report's folder.
        image: Path of the image, which has the frames side by side.
        stills: The label of each of these frames, by frame index.
    """

    clip: str
    image: str
    stills: dict[int, str]


@dataclass(frozen=True)
class Previews:
    """The previews of a report.

    Attributes:
        by_key: The previews by record key.
        notes: A note for each video that could not be previewed or has changed on disk.
        num_omitted: The number of listed videos that got no preview, to save time.
        num_unbundled: The number of listed videos of which a bundle has only the scores.
        evidence: The frames and clips of failures, by record key.
    """

    by_key: Mapping[str, Preview]
    notes: tuple[str, ...]
    num_omitted: int = 0
    num_unbundled: int = 0
    evidence: Mapping[str, Evidence] = field(default_factory=dict)


def compute_preview_size(height: int, width: int) -> tuple[int, int]:
    """Return a preview's (height, width). Both are even, and small videos are upscaled by an integer factor."""
    longest = max(height, width)
    factor = PREVIEW_SIDE / longest
    if factor >= 1:
        factor = min(MAX_UPSCALE, math.floor(factor))
    return round_to_even(height * factor), round_to_even(width * factor)


def round_to_even(side: float) -> int:
    """Return the nearest positive even number. H.264 with 4:2:0 chroma subsampling needs even sides."""
    return max(2, 2 * int(side / 2 + 0.5))


def choose_strip_frames(num_frames: int) -> tuple[int, ...]:
    """Return evenly spaced frame indices from the first frame to the last. A very short video gets all its frames."""
    spaced = np.linspace(0, num_frames - 1, num=min(STRIP_FRAMES, num_frames))
    return tuple(int(index) for index in np.round(spaced))


def write_previews(
    sources: Sources, shown: Collection[str], folder: ReportFolder, progress: ReportProgress = SILENT
) -> Previews:
    """Write the missing previews of finished videos, and return all previews.

    Args:
        sources: The records and the locations of their videos.
        shown: The keys of the videos to preview.
        folder: The report's folder. Previews are written to its `videos/` subfolder.
        progress: Receives the number of finished previews.
    """
    records = [record for record in sources.records if record.status == "ok" and record.key in shown]
    previews = {}
    # Identical videos share a preview. It is written once, because two concurrent writers would corrupt it.
    jobs = {}
    reused = []
    viewable = sources.viewable_keys
    for record in records:
        preview = Preview(preview_file(record), *compute_preview_size(record.height, record.width))
        has_video = folder.keep_existing(preview.file)
        has_strip = folder.keep_existing(preview.strip)
        if has_video and has_strip:
            reused.append(record)
        elif record.key not in viewable and _is_from_bundle(record):
            continue
        else:
            jobs[preview.file] = partial(_write_preview, sources, record, preview, folder)
        previews[record.key] = preview
    notes = list(sources.changed(reused))
    errors = write_in_parallel("video previews", jobs, progress)
    warn_of_missing("video previews", errors)
    written = {key: preview for key, preview in previews.items() if preview.file not in errors}
    return Previews(written, (*notes, *errors.values()), num_unbundled=len(records) - len(previews))


def write_in_parallel(step: str, jobs: Mapping[str, Callable[[], None]], progress: ReportProgress) -> dict[str, str]:
    """Run the job of each file, and return the error of each file that cannot be written."""
    errors = {}
    pool = ThreadPoolExecutor(count_usable_cores())
    try:
        futures = {file: pool.submit(job) for file, job in jobs.items()}
        for done, (file, future) in enumerate(futures.items()):
            progress.show_step(step, done, len(jobs))
            try:
                future.result()
            except BenchError as error:
                errors[file] = str(error)
    finally:
        pool.shutdown(cancel_futures=True)  # After Ctrl-C, only the files that are being written are finished.
    return errors


def warn_of_missing(kind: str, errors: Mapping[str, str]) -> None:
    """Print the number of files that `write_in_parallel` could not write, and the first error."""
    if errors:
        log_message(f"warning: the page lacks {len(errors)} of its {kind}. {next(iter(errors.values()))}")


def _is_from_bundle(record: Record) -> bool:
    """Return whether a video belongs to a joined table, or is external and known only by its file name."""
    return bool(record.joined_from) or (bool(record.source) and not parse_stored_path(record.source).is_absolute())


def find_earlier_preview(sources: Sources, record: Record, folder: ReportFolder) -> Path | None:
    """Return the preview in the video's own results folder or bundle, unless someone has changed it.

    A folder that was copied without its hidden list cannot show that. Its preview counts only if the video is gone.
    """
    path = sources.preview(record)
    if path is None or folder.can_reuse(path.parents[1], f"videos/{path.name}"):
        return path
    store, stored = sources.places[record.key]
    is_only_copy = stored.joined_from or (not store.is_remote and not store.has_video_file(stored))
    return path if is_only_copy and "index.html" not in list_report_files(path.parents[1]) else None


def _write_preview(sources: Sources, record: Record, preview: Preview, folder: ReportFolder) -> None:
    """Write a video's preview and filmstrip. An existing preview from another folder or a bundle is copied."""
    existing = find_earlier_preview(sources, record, folder)
    indices = choose_strip_frames(record.num_frames)
    thumbnails: dict[int, Frames] = {}
    try:
        with folder.replacing(preview.file) as temporary:
            if existing is not None:
                shutil.copyfile(existing, temporary)
                for index, frame in pick_frames(temporary, indices).items():
                    thumbnails[index] = make_thumbnail(frame, STRIP_HEIGHT)
            else:
                frames = collect_thumbnails(decode_scored_frames(sources, record), indices, thumbnails, STRIP_HEIGHT)
                encode_preview(frames, temporary, (preview.height, preview.width), record.fps)
        with folder.replacing(preview.strip) as strip:
            draw_strip([thumbnails[index] for index in indices if index in thumbnails], strip)
    except (av.error.FFmpegError, ValueError) as cause:
        raise StoreError(f"{preview.file}: cannot create this preview ({cause}). The page omits it.") from cause


def decode_scored_frames(sources: Sources, record: Record, side: int = PREVIEW_SIDE) -> Iterator[VideoFrame]:
    """Yield the scored frames by the fastest decoding, which may shrink them to a longest side of `side` pixels."""
    store, stored = sources.places[record.key]
    is_generated = not stored.source
    is_resized = stored.wanted is not None and bool(stored.wanted.width)
    if is_generated or is_resized:
        yield from wrap_rgb_frames(sources.frames(record))
        return
    path = store.verified_video(stored)
    if not is_resampled(stored) and not stored.damaged and is_plain_video(path, stored.height, stored.width):
        yield from decode_plain_video(path, record.num_frames)
        return
    try:
        reader = VideoReader(path, draft_side=side)
        yield from wrap_rgb_frames(reader.frames(num_frames=record.num_frames, wanted=stored.wanted))
    except VideoError as error:
        raise StoreError(f"{escape_text(str(path))}: {error}") from error


def collect_thumbnails(
    frames: Iterable[VideoFrame], indices: Collection[int], thumbnails: dict[int, Frames], height: int
) -> Iterator[VideoFrame]:
    """Pass frames through, and store a thumbnail of each frame in `indices` in `thumbnails`."""
    for index, frame in enumerate(frames):
        if index in indices:
            thumbnails[index] = make_thumbnail(np.asarray(frame.to_ndarray(format="rgb24"), np.uint8), height)
        yield frame


def make_thumbnail(frame: Frames, height: int) -> Frames:
    """Resize a frame to this height, keeping its aspect ratio."""
    image = Image.fromarray(frame)
    width = max(1, round(image.width * height / image.height))
    return np.asarray(image.resize((width, height), Image.Resampling.LANCZOS))


def draw_strip(thumbnails: Sequence[Frames], path: Path) -> None:
    """Write frames of one size side by side, as a JPEG image."""
    join_thumbnails(thumbnails).save(path, format="JPEG", quality=92, subsampling=0)


def join_thumbnails(thumbnails: Sequence[Frames]) -> Image.Image:
    """Return an image with frames of one size side by side."""
    height, width = thumbnails[0].shape[:2]
    pitch = width + STRIP_GAP
    row = Image.new("RGB", (len(thumbnails) * pitch - STRIP_GAP, height), "white")
    for position, thumbnail in enumerate(thumbnails):
        row.paste(Image.fromarray(thumbnail), (position * pitch, 0))
    return row
