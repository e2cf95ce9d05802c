"""Read the files that the page's blind review exports, and store their answers in a results folder.

A folder has one file per reviewer, in the format of an export. It keeps the reviewer's latest answer on each video, so
the order of imports does not matter, and a repeated import changes nothing.
"""

import hashlib
import json
import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from pathlib import Path
from types import MappingProxyType
from typing import Annotated

import msgspec
from msgspec import Meta

from bench._system.console import escape_text, to_one_line
from bench.errors import ConfigError, StoreError
from bench.store.answer_backups import back_up_before_removal
from bench.store.file_locks import hold_lock
from bench.store.file_operations import list_visible, make_folders, path_exists, read_bytes, write_text
from bench.store.json_files import check_format
from bench.store.records import Count, Record
from metrics.failures.rules import FAILURE_KINDS

REVIEW_FORMAT = "longvideo-bench review 1"
"""The value of an export's `format` field."""

_FORMAT_FIELD = re.compile(r'"format"\s*:\s*"longvideo-bench review ')
"""Identifies an export of any version, even one that is cut off."""

_ALIAS = re.compile(r"reviewer [0-9a-f]{8}")

_CONVERTED_VIDEO = re.compile(r"(?P<alias>[0-9a-f]{32})@(?P<fps>[0-9]+\.[0-9]{6})")
"""The result of `name_converted_video`."""

REVIEW_FOLDER = "reviews"
"""The subfolder of a results folder or bundle that has the answers."""

REVIEW_KINDS: Mapping[str, str] = MappingProxyType(
    {
        **{name: kind.noun for name, kind in FAILURE_KINDS.items()},
        "scene_change": "scene or subject changes",
        "anatomy": "anatomy or physics",
        "other": "other",
    }
)
"""The name in tables of every kind of failure that a reviewer can mark."""

NO_FAILURE = "none"

WITHDRAWN = "withdrawn"
"""The kind of an answer that was undone. It cancels the earlier answer, which may have been imported already."""


@dataclass(frozen=True)
class Answer:
    """One reviewer's answer on one video.

    Attributes:
        video: The video's content. See `identify_video`.
        kind: A key of `REVIEW_KINDS`, `NO_FAILURE` or `WITHDRAWN`.
        frames: The number of frames that the page showed.
        time: When the answer was given.
        frame: The first frame of the failure, or None if there is none.
        comment: The reviewer's own words.
    """

    video: str
    kind: str
    frames: Count
    time: Annotated[datetime, Meta(tz=True)]
    frame: Count | None = None
    comment: str = ""


@dataclass(frozen=True)
class Review:
    """The answers of one reviewer. Names that differ only in case or spacing belong to the same reviewer."""

    reviewer: str
    answers: tuple[Answer, ...]

    @property
    def file_name(self) -> str:
        """The path of the reviewer's file within a results folder."""
        digest = hashlib.sha256(self.reviewer.casefold().encode()).hexdigest()
        return f"{REVIEW_FOLDER}/{digest[:16]}.json"

    def select(self, videos: Collection[str]) -> Review:
        """Return the answers on some videos."""
        return replace(self, answers=tuple(answer for answer in self.answers if answer.video in videos))

    def to_json(self) -> str:
        """Return the text of the reviewer's file."""
        return json.dumps({"format": REVIEW_FORMAT, **msgspec.to_builtins(self)}, indent=1) + "\n"


def identify_video(record: Record) -> str:
    """Return a name for a video's frames that depends on neither its model nor its path."""
    content = record.video_sha256 or record.key  # The first release stored no hash.
    if record.wanted is not None and record.wanted.rate:  # Resampling drops frames, and renumbers the others.
        return f"{content}@{record.wanted.rate:g}"
    return content


def make_alias(record: Record) -> str:
    """Return a video's name in a blind archive. It has the same form for every video, unlike `identify_video`."""
    return hashlib.sha256(f"alias of {identify_video(record)}".encode()).hexdigest()[:32]


def name_converted_video(alias: str, fps: float) -> str:
    """Return the `video` of an answer from a blind archive, whose frames are counted at the archive's frame rate."""
    return f"{alias}@{fps:.6f}"


def find_source_frame(frame: int, shown_fps: float, fps: float) -> int:
    """Return the original frame that a blind archive shows as `frame`, after converting `fps` to `shown_fps`.

    Example:
        >>> [find_source_frame(frame, 48, 24) for frame in range(5)]
        [0, 0, 1, 1, 2]
    """
    return int((frame + 0.5) * fps / shown_fps)


def restore_answers(review: Review, records: Iterable[Record]) -> Review:
    """Convert the answers from a blind archive to the names and frames of the original videos. Keep all others."""
    by_alias = {make_alias(record): record for record in records if record.fps}
    answers = []
    for answer in review.answers:
        match = _CONVERTED_VIDEO.fullmatch(answer.video)
        record = by_alias.get(match["alias"]) if match else None
        if match is None or record is None or float(match["fps"]) < round(record.fps, 6):
            answers.append(answer)
            continue
        to_source = partial(find_source_frame, shown_fps=float(match["fps"]), fps=record.fps)
        frame = None if answer.frame is None else to_source(answer.frame)
        frames = to_source(answer.frames - 1) + 1
        answers.append(replace(answer, video=identify_video(record), frame=frame, frames=frames))
    return replace(review, answers=tuple(answers))


def read_review(path: Path) -> Review | None:
    """Read an export of the blind review. Return None for any other file, or if it cannot be read.

    Raises:
        ConfigError: The file is an export, but is invalid.
        StoreError: A later release wrote it.
    """
    try:
        content = path.read_bytes()
    except OSError:
        return None
    if not _FORMAT_FIELD.search(content.decode(json.detect_encoding(content), errors="replace")):
        return None
    try:
        return _parse_review(path, content.decode(json.detect_encoding(content)))
    except UnicodeDecodeError as cause:
        raise ConfigError(f"{escape_text(str(path))} is not UTF-8 at byte {cause.start}. Save it as UTF-8") from cause
    except ValueError as cause:
        raise ConfigError(f"{escape_text(str(path))}: {cause}. Save the answer file from the page again.") from cause


def _parse_review(path: Path, text: str | bytes) -> Review:
    """Parse the JSON of a review. Raise ValueError if it is invalid."""
    try:
        content = json.loads(text)
    except (ValueError, RecursionError) as cause:
        raise ValueError(f"invalid JSON ({cause})") from cause
    if isinstance(content, dict):
        check_format(path, content, REVIEW_FORMAT)
    try:
        review = msgspec.convert(content, Review)
    except msgspec.ValidationError as cause:
        raise ValueError(f"invalid content ({escape_text(str(cause))})") from cause
    reviewer = to_one_line(review.reviewer)
    if not reviewer:
        raise ValueError("the review does not name its reviewer")
    for number, answer in enumerate(review.answers, start=1):
        if answer.kind not in (*REVIEW_KINDS, NO_FAILURE, WITHDRAWN):
            raise ValueError(f"answer {number} has the unknown kind {answer.kind!r}")
        if answer.kind in REVIEW_KINDS and (answer.frame is None or answer.frame >= answer.frames):
            raise ValueError(f"answer {number} marks a failure, but at none of the video's {answer.frames} frames")
        if answer.kind not in REVIEW_KINDS and answer.frame is not None:
            raise ValueError(f"answer {number} marks a frame, but no failure")
    return replace(review, reviewer=reviewer)


def merge_reviews(reviews: Iterable[Review]) -> list[Review]:
    """Return one review per reviewer, with the latest answer on each video. At equal times, the later review wins."""
    names: dict[str, str] = {}
    latest: dict[str, dict[str, Answer]] = {}
    for review in reviews:
        name = names.setdefault(review.reviewer.casefold(), review.reviewer)
        answers = latest.setdefault(name, {})
        for answer in review.answers:
            if answer.video not in answers or answer.time >= answers[answer.video].time:
                answers[answer.video] = answer
    return [Review(name, tuple(latest[name].values())) for name in sorted(latest)]


def load_reviews(folders: Iterable[Path]) -> list[Review]:
    """Return the reviews that some results folders store, one per reviewer.

    Raises:
        StoreError: A file is corrupt, or a later release wrote it.
    """
    stored = [list(map(_read_stored_review, list_visible(folder / REVIEW_FOLDER, "*.json"))) for folder in folders]
    named = [review for reviews in stored for review in reviews if not _ALIAS.fullmatch(review.reviewer)]
    shared: list[Review] = []
    for reviews in stored:
        shared += [_resolve_alias(review, named + shared) for review in reviews if _ALIAS.fullmatch(review.reviewer)]
    return merge_reviews(shared + named)


def anonymize_reviews(reviews: Iterable[Review]) -> dict[str, Review]:
    """Return the reviews for a bundle by their reviewer's name: with aliases, and without comments.

    An alias is a hash of the answers. It confirms no guess of a name, and differs between the people of two bundles.
    """
    shared = {}
    for number, review in enumerate(reviews):
        answers = tuple(replace(answer, comment="") for answer in review.answers)
        digest = hashlib.sha256(msgspec.json.encode([number, answers])).hexdigest()
        shared[review.reviewer] = Review(f"reviewer {digest[:8]}", answers)
    return shared


def _resolve_alias(review: Review, others: Iterable[Review]) -> Review:
    """Give a bundle's review the name of another copy of it, which has the same answers at the same times."""
    marks = {(answer.video, answer.time): (answer.kind, answer.frame) for answer in review.answers}
    for other in others:
        common = [answer for answer in other.answers if (answer.video, answer.time) in marks]
        if common and all(marks[answer.video, answer.time] == (answer.kind, answer.frame) for answer in common):
            return replace(review, reviewer=other.reviewer)
    return review


def _read_stored_review(path: Path) -> Review:
    try:
        return _parse_review(path, read_bytes(path))
    except ValueError as cause:
        raise StoreError(f"{path}: corrupt ({cause}). Delete it, and import the review again with `judge`.") from cause


def save_review(review: Review, folder: Path) -> None:
    """Add answers to a results folder, unless it has later ones of the same reviewer on the same videos."""
    if not review.answers:
        return
    make_folders(folder / REVIEW_FOLDER)
    path = folder / review.file_name
    with hold_lock(path.with_name(f".lock-{path.stem}"), wait=True):
        stored = [_read_stored_review(path)] if path_exists(path) else []
        (merged,) = merge_reviews([*stored, review])
        write_text(path, merged.to_json())


def remove_review(review: Review, folder: Path) -> set[str]:
    """Remove the answers of an export from a results folder, and return their videos. Later revisions stay.

    This includes an export that the user has put into `REVIEW_FOLDER`. Every file is backed up before it changes.
    """
    removed = set()
    for path in list_visible(folder / REVIEW_FOLDER, "*.json"):
        if _read_stored_review(path).file_name == review.file_name:
            removed |= _remove_answers(review, path)
    return removed


def _remove_answers(review: Review, path: Path) -> set[str]:
    times = {answer.video: answer.time for answer in review.answers}
    with hold_lock(path.with_name(f".lock-{path.stem}"), wait=True):
        stored = _read_stored_review(path)
        removed = {a.video for a in stored.answers if a.video in times and a.time <= times[a.video]}
        if not removed:
            return removed
        back_up_before_removal(path)
        remaining = stored.select({answer.video for answer in stored.answers} - removed)
        if remaining.answers:
            write_text(path, remaining.to_json())
        else:
            path.unlink()
    return removed
