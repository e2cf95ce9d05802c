"""Write one side-by-side file per prompt and seed.

    ID-seed0.mp4          The videos of one prompt and seed
    .side-by-side/HASH    One receipt per file, which is named after the file's name and content

A receipt has a hash of what its file shows, so that a later command can keep the file. Nothing else reads the receipts.
"""

import hashlib
from collections import Counter
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import ExitStack, closing
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from threading import Event

import av
from PIL import Image

from bench._system.console import (
    abbreviate,
    escape_text,
    log_message,
    normalize_nfc,
    to_one_line,
)
from bench._system.grouping import group_by
from bench._system.resources import count_usable_cores
from bench._system.shortening import shorten_titles
from bench.analysis.records.sources import Sources, gather
from bench.config.provenance import current_release
from bench.errors import ConfigError, StoreError
from bench.export.outdated import fail_superseded_videos
from bench.export.selection import select_records
from bench.export.side_by_side.clips import open_clip
from bench.export.side_by_side.compose import encode_grid
from bench.export.side_by_side.layout import draw_titles
from bench.export.write import ExportSummary
from bench.inputs.export_names import make_stem
from bench.reporting.folder import lock_report_folder
from bench.reporting.progress_events import ReportProgress
from bench.store.external_videos import stated_rate
from bench.store.file_operations import (
    TEMPORARY_PATTERN,
    file_digest,
    make_folders,
    read_bytes,
    remove_leftovers,
    write_bytes,
)
from bench.store.mounts import atomic_seekable_write
from bench.store.own_files import find_digest, is_taken, set_aside, warn_of_renames
from bench.store.records import Record
from bench.store.store import Store
from generators.paths import is_file

RECEIPTS_FOLDER = ".side-by-side"

MAX_TITLE_LENGTH = 72
"""A longer title would take more than two lines, and is abbreviated."""

MAX_PARALLEL_FILES = 8
"""At the largest size, the encoder of each file takes most of a gigabyte."""


@dataclass(frozen=True)
class _Job:
    """One file, with the stored record of each cell that has a video, and a hash of all that it shows."""

    path: Path
    videos: Mapping[int, Record]
    fingerprint: bytes


def export_side_by_side(store: Store, out: Path, methods: str, prompts: str, progress: ReportProgress) -> ExportSummary:
    """Write the videos that a report with the same `methods` and `prompts` counts. One error stops no other file.

    Raises:
        ConfigError: An option is invalid, or the results have no video.
        StoreError: The output folder cannot be written.
    """
    sources = fail_superseded_videos(gather([store], wanted=methods))
    selected = select_records(sources.with_models(methods), prompts)
    videos = [record for record in selected.records if record.status == "ok" and not record.joined_from]
    if not videos:
        raise ConfigError(f"{escape_text(str(store))}: has no video to show. Pass a results folder of `run` or `score`")
    titles = _choose_titles(selected, videos)
    names = _name_files(sources.records)
    groups = group_by(videos, lambda video: names[video.key])
    _warn_of_gaps(selected, groups)
    jobs = [_plan_job(out / name, group, titles, sources) for name, group in groups.items()]
    with lock_report_folder(out):
        make_folders(out, RECEIPTS_FOLDER)
        for folder in (out, out / RECEIPTS_FOLDER):
            remove_leftovers(folder, TEMPORARY_PATTERN)
        missing = [job for job in jobs if _read_receipt(job.path) != job.fingerprint]
        errors = _run_jobs(store, missing, draw_titles([*titles.values()]), progress)
    return ExportSummary(len(missing) - len(errors), len(jobs) - len(missing), errors)


def _choose_titles(selected: Sources, videos: Sequence[Record]) -> dict[str, str]:
    """Return the title of each model that has a video, by method and in the order of the cells."""
    titles = {video.method: to_one_line(video.title) for video in videos}
    methods = [method for method in selected.info.methods if method in titles]
    counts = Counter(titles.values())
    distinct = [titles[method] + (f" [{method}]" if counts[titles[method]] > 1 else "") for method in methods]
    return dict(zip(methods, shorten_titles(distinct, MAX_TITLE_LENGTH), strict=True))


def _name_files(records: Sequence[Record]) -> dict[str, str]:
    """Return the file of each record by key. `records` are those of all models, so a selection changes no name."""
    names: dict[str, str] = {}
    taken = set()
    for own in group_by(records, lambda record: record.prompt_key).values():
        base = make_stem(own[0].prompt.id)
        stems = (base if number == 1 else f"{base} ({number})" for number in count(1))
        stem = next(stem for stem in stems if normalize_nfc(stem).casefold() not in taken)
        taken.add(normalize_nfc(stem).casefold())
        names |= {record.key: f"{stem}-seed{record.seed}.mp4" for record in own}
    return names


def _warn_of_gaps(selected: Sources, groups: Mapping[str, Sequence[Record]]) -> None:
    """Name the models that lack some or all videos, and those whose speed is a guess."""
    for method, (first, *_) in group_by(selected.records, lambda record: record.method).items():
        lacking = [name for name, group in groups.items() if all(video.method != method for video in group)]
        if len(lacking) == len(groups):
            log_message(f"warning: {escape_text(first.title)} is left out, because this folder has none of its videos.")
        elif lacking:
            log_message(escape_text(f"warning: {first.title} has no video in {abbreviate(lacking, 3)}."))
    untimed = {video.title: video.fps for group in groups.values() for video in group if not stated_rate(video)}
    for title, fps in untimed.items():
        log_message(
            f"warning: {escape_text(title)} has videos without a frame rate, which play at {fps:g} fps. "
            "To set their frame rate, pass --fps to `score`."
        )


def _plan_job(path: Path, group: Sequence[Record], titles: Mapping[str, str], sources: Sources) -> _Job:
    stored = {video.method: sources.places[video.key][1] for video in group}
    videos = {cell: stored[method] for cell, method in enumerate(titles) if method in stored}
    contents = [(cell, own.key, own.video_sha256, own.num_frames, own.fps, own.wanted) for cell, own in videos.items()]
    fingerprint = hashlib.sha256(repr((current_release(), [*titles.values()], contents)).encode())
    return _Job(path, videos, fingerprint.hexdigest().encode())


def _locate_receipt(path: Path, digest: str) -> Path:
    return path.parent / RECEIPTS_FOLDER / hashlib.sha256(f"{digest} {path.name}".encode()).hexdigest()


def _read_receipt(path: Path) -> bytes | None:
    """Return the fingerprint of a file, or None if it is missing, edited, or not from this command."""
    digest = find_digest(path)
    if digest is None or not is_file(receipt := _locate_receipt(path, digest)):
        return None
    return read_bytes(receipt)


def _run_jobs(store: Store, jobs: Sequence[_Job], titles: Sequence[Image.Image], progress: ReportProgress) -> list[str]:
    """Write the files in parallel, and return why each missing one was not written."""
    stop = Event()
    errors = []
    renames: dict[str, str] = {}
    pool = ThreadPoolExecutor(min(count_usable_cores(), MAX_PARALLEL_FILES))
    try:
        futures = {pool.submit(_write_file, store, job, titles, stop, renames): job for job in jobs}
        progress.show_step("videos", 0, len(jobs))
        for done, future in enumerate(as_completed(futures), start=1):
            try:
                future.result()
            except StoreError as error:
                errors.append(f"{escape_text(futures[future].path.name)}: {error}")
            progress.show_step("videos", done, len(jobs))
    finally:
        stop.set()
        pool.shutdown(cancel_futures=True)
        warn_of_renames(renames)
    return sorted(errors)


def _write_file(store: Store, job: _Job, titles: Sequence[Image.Image], stop: Event, renames: dict[str, str]) -> None:
    """Write a file after its receipt. If a file of the user is in the way, add its new name to `renames`."""
    with atomic_seekable_write(job.path) as temporary, ExitStack() as stack:
        clips = {cell: stack.enter_context(open_clip(store, record)) for cell, record in job.videos.items()}
        try:
            for _ in stack.enter_context(closing(encode_grid(clips, titles, temporary))):
                if stop.is_set():
                    raise StoreError("interrupted")
        except av.FFmpegError as cause:
            raise StoreError(f"cannot be written ({cause.strerror})") from cause
        write_bytes(_locate_receipt(job.path, file_digest(temporary)), job.fingerprint)
        if is_taken(job.path) and _read_receipt(job.path) is None:
            renames[job.path.name] = set_aside(job.path).name
