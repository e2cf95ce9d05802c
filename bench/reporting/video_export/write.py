"""Export the videos of a run in parallel, and then write the lists of their prompts."""

from collections.abc import Collection, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import closing
from functools import partial
from itertools import takewhile
from pathlib import Path
from threading import Event
from typing import Any, NamedTuple

import av

from bench._system.console import abbreviate, count_noun, escape_text, log_message
from bench._system.resources import count_usable_cores
from bench.analysis.records.sources import gather
from bench.errors import StoreError
from bench.inputs.export_names import format_vbench_prompt, name_videos
from bench.inputs.manifest import SEAMS_COLUMN
from bench.reporting.folder import lock_report_folder
from bench.reporting.progress_events import ReportProgress
from bench.reporting.video_export.encoding import copy_losslessly, encode_h264
from bench.reporting.video_export.folder import ExportedVideo, ExportFolder
from bench.reporting.video_export.selection import describe_video, select_videos
from bench.store.file_operations import list_visible
from bench.store.own_files import warn_of_renames
from bench.store.records import Record
from bench.store.store import Store


class ExportSummary(NamedTuple):
    """The numbers of videos that were written and kept from an earlier export, and why each other one is missing."""

    num_written: int
    num_kept: int
    errors: list[str]


def export_videos(
    store: Store, out: Path, methods: str, prompts: str, progress: ReportProgress, *, lossless: bool
) -> ExportSummary:
    """Write the videos that a report with the same `methods` and `prompts` counts. One error stops no other video.

    Raises:
        ConfigError: An option is invalid, or the run has no generated video.
        StoreError: The output folder cannot be written.
    """
    sources = gather([store], wanted=methods)
    records = select_videos(sources, methods, prompts)
    with lock_report_folder(out):
        folder = ExportFolder(out, {record.method for record in records})
        names = name_videos(sources.records, is_case_sensitive=folder.is_case_sensitive)
        jobs = [(sources.places[own.key][1], _describe(own, names[own.key], lossless=lossless)) for own in records]
        try:
            summary = _run_jobs(store, folder, jobs, progress)
        finally:
            warn_of_renames(folder.renames)
        videos = [video for _, video in jobs]
        folder.write_lists(videos)
    _warn_of_other_videos(out, videos)
    return summary


def _describe(record: Record, name: str, *, lossless: bool) -> ExportedVideo:
    prompt = record.prompt
    fields: dict[str, Any] = {"seed": record.seed}
    if prompt.changes:
        later = [{"at": change.at, "text": change.text, "cut": change.at in prompt.cuts} for change in prompt.changes]
        fields["prompts"] = [{"at": 0, "text": prompt.text}, *later]
    else:
        fields["prompt"] = prompt.text
    fields |= {key: text for key, text in (("score_prompt", prompt.score_prompt), ("style", prompt.style)) if text}
    if record.seams:
        fields[SEAMS_COLUMN] = list(record.seams)
    return ExportedVideo(record.method, name, record.video_sha256, lossless, format_vbench_prompt(prompt), fields)


def _run_jobs(
    store: Store, folder: ExportFolder, jobs: Sequence[tuple[Record, ExportedVideo]], progress: ReportProgress
) -> ExportSummary:
    cores = count_usable_cores()
    stop = Event()
    export = partial(_export_video, store, folder, threads=-(-cores // len(jobs)), stop=stop)
    were_written, errors = [], []
    pool = ThreadPoolExecutor(cores)
    try:
        futures = {pool.submit(export, record, video): record for record, video in jobs}
        progress.show_step("videos", 0, len(jobs))
        for done, future in enumerate(as_completed(futures), start=1):
            try:
                were_written.append(future.result())
            except StoreError as error:
                errors.append(f"{escape_text(describe_video(futures[future]))}: {error}")
            progress.show_step("videos", done, len(jobs))
    finally:
        stop.set()
        pool.shutdown(cancel_futures=True)
    return ExportSummary(were_written.count(True), were_written.count(False), sorted(errors))


def _export_video(
    store: Store, folder: ExportFolder, record: Record, video: ExportedVideo, *, threads: int, stop: Event
) -> bool:
    """Write one video, and return False if it was already there. Once `stop` is set, the partial file is removed."""
    if folder.keep_existing(video):
        return False
    convert = copy_losslessly if video.is_lossless else partial(encode_h264, threads=threads)
    with store.temporary_video(record):
        source = store.verified_video(record)
        with folder.replacing(video) as target, closing(convert(source, target, record.fps)) as frames:
            try:
                num_frames = sum(1 for _ in takewhile(lambda _: not stop.is_set(), frames))
            except av.FFmpegError as cause:
                raise StoreError(escape_text(f"{video.path}: cannot be written ({cause.strerror})")) from cause
            if num_frames != record.num_frames:  # A decoder mistakes a read error for the end of the video.
                raise StoreError(f"{source}: only {num_frames} of {record.num_frames} frames could be read")
    return True


def _warn_of_other_videos(out: Path, videos: Collection[ExportedVideo]) -> None:
    """Warn of the other videos in the folders of the exported models. They are never deleted."""
    exported = {out / video.path for video in videos}
    present = [path for method in sorted({video.method for video in videos}) for path in list_visible(out / method)]
    if others := [str(path) for path in present if path.suffix == ".mp4" and path not in exported]:
        log_message(
            f"warning: the models' folders also have {count_noun(len(others), 'other video')}, which VBench would read "
            f"too: {escape_text(abbreviate(others, 3))}. Move them away, or export to an empty folder."
        )
