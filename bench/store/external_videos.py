"""Hash external videos, and check that their files have not changed since they were scored."""

import hashlib
import os
import stat
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from bench._system.console import escape_text
from bench._system.file_state import FileState, is_settled
from bench._system.portability import describe_unencodable_path
from bench.errors import CorruptFileError, StoreError, raise_if_transient
from bench.store.cell import ExternalVideo
from bench.store.file_operations import file_digest, find_file
from bench.store.records import Record
from bench.store.storage_retries import retry_transient
from generators.paths import exists, is_dir, is_file
from metrics.decoding import DEFAULT_FPS, frame_files
from metrics.decoding.joins import is_standard_rate
from metrics.decoding.rates import DELAY_STEPS, with_rounding
from metrics.decoding.reader import has_joins
from metrics.decoding.revisions import change_since_first_revision, has_only_true_joins
from metrics.decoding.source_checks import UNEVEN_FPS_PREFIX, stored_file
from metrics.errors import VideoError
from metrics.features.cache import content_hash, content_name, file_hashes

VideoState = Literal["present", "missing", "inaccessible"]


@dataclass(frozen=True)
class HashedFiles:
    """The hashes of an external video.

    Attributes:
        content: The hash of the frames to read (`metrics.features.cache.content_hash`).
        sha256: The hash of the video file, or of a folder's images and their order.
        marks: A fingerprint of the files' sizes, timestamps and inodes. It is "" if they are unknown, or if the files
            are so recent that they could change again without getting a new timestamp.
    """

    content: str
    sha256: str
    marks: str


def size_on_disk(path: Path) -> int:
    """Return the size in bytes of a video file, or of the images in a folder."""
    return sum(file.stat().st_size for file in _list_files(path))


@retry_transient
def has_stored_size(path: str, record: Record) -> bool:
    """Return whether a video is readable, and is as large as the video whose hash a record has."""
    try:
        return bool(record.video_sha256) and size_on_disk(Path(path)) == record.video_bytes
    except (VideoError, OSError, UnicodeEncodeError) as error:
        raise_if_transient(error)
        return False


def may_be_uncompressed(path: str, record: Record) -> bool:
    """Return whether a file's size may say nothing about its frames, as for arrays, Y4M files and BMP images."""
    width, height = record.source_size or (record.width, record.height)
    if record.lossy or record.video_bytes < record.num_frames * height * width:
        return False
    return not any(Path(path).glob("*.png"))


def video_exists(path: str) -> bool:
    """Return whether a video or folder exists. The parent of a video is a file if an array holds several videos."""
    # Unlike pathlib, os.path takes a path without permission, such as another user's original, for a missing one.
    return os.path.exists(path) or os.path.isfile(Path(path).parent)  # noqa: PTH110, PTH113


def describe_inaccessible(path: str | Path) -> str:
    """Return why this user or this locale has no access to a video, or "". A missing video also gives "".

    An inaccessible video, such as one in a colleague's home folder, never counts as moved, deleted or replaced.
    """
    if problem := describe_unencodable_path(str(path)):
        return problem
    try:
        file = stored_file(Path(path))
        needed = os.R_OK | os.X_OK if stat.S_ISDIR(file.stat().st_mode) else os.R_OK
        is_denied = not os.access(file, needed)
    except OSError as error:  # Reading the video reports any other error.
        is_denied = isinstance(error, PermissionError)
    return "you have no permission to read this video. Ask its owner for access" if is_denied else ""


def video_state(path: str | Path) -> VideoState:
    """Return whether a video can be read. Raise OSError if its storage fails, so that it is not taken for deleted."""
    if describe_inaccessible(path):
        return "inaccessible"
    return "present" if exists(stored_file(Path(path))) else "missing"


def video_may_exist(path: str) -> bool:
    """Return whether a video or folder exists or is inaccessible.

    Unlike `video_state`, this never raises. Use it for earlier locations, whose storage may be gone for good.
    """
    return video_exists(path) or bool(describe_inaccessible(path))


def _list_files(path: Path) -> list[Path]:
    return frame_files(path) if is_dir(path) else [stored_file(path)]


def is_truncated(record: Record) -> bool:
    """Return whether `--frames` may have left some frames of a video unscored."""
    return truncation_flag(record.num_frames) in record.flags and record.has_unscored_frames is not False


def has_same_frames(record: Record, video: ExternalVideo) -> bool:
    """Return whether a video would be read with the frames and seams that a record has scores for."""
    if (
        record.status != "ok"
        or not video.sha256
        or (record.video_sha256, record.wanted) != (video.sha256, video.wanted)
    ):
        return False
    limit, length = video.num_frames, record.num_frames
    has_same_length = limit == length or (not is_truncated(record) and (limit is None or limit > length))
    has_same_seams = record.seams == tuple(seam for seam in video.seams[:length] if seam < length)
    return has_same_length and has_same_seams and (video.max_damaged is None or record.damaged <= video.max_damaged)


def truncation_flag(count: int) -> str:
    """Return the flag that marks a video of which only the first `count` frames were read."""
    return f"first {count} frames"


NONFINITE_MARK = ("nonfinite_frames", "true")
"""The extra column and value that mark a video whose frames had NaN or infinite values before they were stored."""

ASSUMED_RATE_FLAG = f"{DEFAULT_FPS:g} frames a second assumed"
"""The flag of a video without a frame rate. `stated_rate` looks for this text in stored records: do not reword it."""


def stated_rate(record: Record) -> float:
    """Return the frame rate of a scored video, or 0 if its file states none.

    The rate of an animated image is a `RoundedRate`, so that `same_rate` allows for its rounded delays.
    """
    if ASSUMED_RATE_FLAG in record.flags:
        return 0.0
    return record.fps if is_resampled(record) else with_rounding(record.fps, _delay_step(record))


def may_be_outdated(record: Record) -> bool:
    """Return whether an earlier release may have read this video differently. The file is not opened."""
    return _may_have_other_frames(record) or _may_have_uncorrected_joins(record) or _may_have_false_joins(record)


def _may_have_other_frames(record: Record) -> bool:
    if record.status != "ok" or not record.source or record.reader_revision > 0:
        return False
    return is_resampled(record) or is_animated_image(record)


def _may_have_uncorrected_joins(record: Record) -> bool:
    if record.status != "ok" or record.is_joined is not None or is_animated_image(record):
        return False
    if not Path(record.source).is_absolute():  # The video is generated, or its record comes from a bundle.
        return False
    is_uneven = any(flag.startswith(UNEVEN_FPS_PREFIX) for flag in record.flags)
    return bool(record.damaged) or is_uneven or is_resampled(record) or not is_standard_rate(record.fps)


def _may_have_false_joins(record: Record) -> bool:
    return record.status == "ok" and bool(record.is_joined) and record.reader_revision == 1


def outdated_reason(record: Record, path: Path) -> str | None:
    """Return a clause that explains why the frames that a record scored differ from those that are decoded now.

    Returns:
        The clause, "" if the frames are the same, or None if the scored video is not available at `path`.
    """
    if not may_be_outdated(record):
        return ""
    unknown = None if _may_have_other_frames(record) else ""  # Joins are too rare to doubt a video that is absent.
    try:
        if video_state(path) != "present" or size_on_disk(path) != record.video_bytes:
            return unknown
        if _may_have_uncorrected_joins(record) and has_joins(path):
            return "an earlier release took the joins between chunks for damage or for another frame rate"
        if _may_have_false_joins(record) and not has_only_true_joins(path):
            return "an earlier release took uneven timestamps for joins between chunks"
        return change_since_first_revision(path, record.wanted) if _may_have_other_frames(record) else ""
    except (VideoError, OSError) as error:
        raise_if_transient(error)
        return str(error) if isinstance(error, VideoError) and error.reason == "too-long" else unknown


def is_animated_image(record: Record) -> bool:
    """Return whether a video is a GIF, WebP or APNG, judging by its file extension."""
    return _delay_step(record) > 0


def is_resampled(record: Record) -> bool:
    """Return whether a video was scored at a frame rate that the user chose."""
    return record.wanted is not None and record.wanted.rate > 0


def _delay_step(record: Record) -> float:
    """Return the precision of the frame delays if the video is an animated image, otherwise 0."""
    return DELAY_STEPS.get(record.source.rpartition(".")[2].lower(), 0.0)


def video_digest(path: Path) -> str:
    """Return the SHA-256 of a video file, or a hash of a folder's images and their order."""
    return file_digest(path) if is_file(path) else content_hash(path)


def hash_video(path: Path, num_frames: int | None) -> HashedFiles:
    """Compute all hashes of a video in one pass over its files."""
    marks = stat_fingerprint(path)
    hashes = file_hashes(path)
    sha256 = hashes[0].hex() if is_file(path) else content_name(hashes, None)
    return HashedFiles(content_name(hashes, num_frames), sha256, marks)


def stat_fingerprint(path: Path) -> str:
    """Return a hash of the files' sizes, timestamps and inodes, or "" if it is unreliable. See `HashedFiles`."""
    try:
        states = [FileState.from_stat(file.stat()) for file in _list_files(path)]
    except OSError:  # The next read reports the error.
        return ""
    if not all(is_settled(max(state.modified_ns, state.changed_ns)) for state in states):
        return ""
    marks = [tuple(state) for state in states]
    return hashlib.sha256(repr(marks).encode()).hexdigest()


def verify_external_video(record: Record) -> Path:
    """Check an external video against the SHA-256 in its record, and return its path."""
    path = Path(record.source)
    name = escape_text(record.source)
    if problem := describe_inaccessible(path):
        raise StoreError(f"{name}: {problem}.")
    if find_file(stored_file(path)) is None:
        raise CorruptFileError(f"{name}: the video was moved or deleted. Pass its new path to `score`.")
    if not record.video_sha256:  # The release that scored it did not store a hash.
        return path
    try:
        same = size_on_disk(path) == record.video_bytes and video_digest(path) == record.video_sha256
    except (VideoError, OSError) as error:
        raise StoreError(f"{name}: the video can no longer be read: {error}") from error
    if not same:
        raise CorruptFileError(f"{name}: the video has changed since it was scored. Run `score` on it again.")
    return path
