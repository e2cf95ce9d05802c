"""Export the videos of a run in parallel, and then write the lists of their prompts."""

import time
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import closing
from itertools import takewhile
from pathlib import Path
from threading import Event
from typing import NamedTuple

import av
import msgspec

from bench._system.console import abbreviate, count_noun, escape_text, log_message
from bench._system.resources import count_usable_cores
from bench.analysis.records.sources import gather
from bench.errors import StoreError
from bench.export.encoding import ENCODING_VERSION, copy_losslessly, encode_h264
from bench.export.first_chunks import (
    list_first_chunks,
    select_first_chunks,
    write_first_chunk,
    write_last_frame,
)
from bench.export.folder import ExportFolder
from bench.export.outdated import fail_superseded_videos, find_model_versions, find_outdated_videos
from bench.export.selection import (
    describe_video,
    explain_empty_export,
    list_finished_videos,
    select_records,
)
from bench.identity.private_files import hide_private_files
from bench.inputs.export_names import FIRST_CHUNKS_FOLDER, format_vbench_prompt, get_stem, name_videos
from bench.inputs.export_receipts import RECEIPTS_FOLDER, ExportedVideo, describe_sample, identify_sample
from bench.inputs.manifest import SEAMS_COLUMN
from bench.reporting.folder import lock_report_folder
from bench.reporting.progress_events import ReportProgress
from bench.store.file_operations import list_visible
from bench.store.own_files import warn_of_renames
from bench.store.records import Record
from bench.store.store import Store
from generators.paths import is_dir


class ExportSummary(NamedTuple):
    """The numbers of videos that were written and kept from an earlier export, and why each other one is missing."""

    num_written: int
    num_kept: int
    errors: list[str]


class _Selection(NamedTuple):
    """The content of an export.

    Attributes:
        records: All records of the exported models.
        selected: The records whose videos are written.
        versions: The version of each exported model; see `find_model_versions`.
    """

    records: Sequence[Record]
    selected: Sequence[Record]
    versions: Mapping[str, str]
    is_lossless: bool


class _Job(NamedTuple):
    """One file, and the function that writes it to a path. Its event asks that function to give up."""

    record: Record
    video: ExportedVideo
    write: Callable[[Path, Event], None]


def export_videos(
    store: Store, out: Path, methods: str, prompts: str, progress: ReportProgress, *, lossless: bool
) -> ExportSummary:
    """Write the videos that a report with the same `methods` and `prompts` counts. One error stops no other video.

    Raises:
        ConfigError: An option is invalid, or the run has no generated video.
        StoreError: The output folder cannot be written.
    """
    sources = fail_superseded_videos(gather([store], wanted=methods))
    models = sources.with_models(methods)
    selected = select_records(models, prompts)
    videos = list_finished_videos(selected)
    if not videos and not is_dir(out / RECEIPTS_FOLDER):
        raise explain_empty_export(selected)

    def plan_jobs(record: Record, video: ExportedVideo) -> list[_Job]:
        stored = sources.places[record.key][1]
        return [_Job(record, video, lambda target, stop: _convert_video(store, stored, video, target, stop))]

    selection = _Selection(sources.records, videos, find_model_versions(models), lossless)
    summary, exported = _update_folder(store, out, selection, plan_jobs, progress)
    if not videos:  # The earlier videos of the failed models have left the folder.
        raise explain_empty_export(selected)
    _note_shortened_names(exported)
    _warn_of_other_videos(out, exported)
    return summary


def export_first_chunks(store: Store, out: Path, methods: str, prompts: str, progress: ReportProgress) -> ExportSummary:
    """Like `export_videos`, but write the first chunks that these videos continue, and their last frames."""
    sources = gather([store], wanted=methods)
    models = sources.with_models(methods)
    chunks = list_first_chunks(store, [*models.records, *sources.records])
    selected = select_first_chunks(store, chunks, select_records(models, prompts).records)

    def plan_jobs(chunk: Record, video: ExportedVideo) -> list[_Job]:
        image = msgspec.structs.replace(video, name=video.name.removesuffix(".mp4") + ".png")
        video = msgspec.structs.replace(video, fields={**video.fields, "last_frame": image.name})
        return [
            _Job(chunk, image, lambda target, _: write_last_frame(store, chunk, target)),
            _Job(chunk, video, lambda target, _: write_first_chunk(store, chunk, target)),
        ]

    selection = _Selection(chunks, selected, {FIRST_CHUNKS_FOLDER: ""}, is_lossless=True)
    summary, _ = _update_folder(store, out, selection, plan_jobs, progress)
    return summary


def _update_folder(
    store: Store,
    out: Path,
    selection: _Selection,
    plan_jobs: Callable[[Record, ExportedVideo], list[_Job]],
    progress: ReportProgress,
) -> tuple[ExportSummary, list[ExportedVideo]]:
    """Move the outdated files away, and write the missing ones. Return a summary and all selected files."""
    with lock_report_folder(out):
        folder = ExportFolder(out, {record.method for record in selection.selected})
        outdated = find_outdated_videos(folder.videos.values(), selection.records, selection.versions)
        names = _choose_names(store, folder, selection.records, outdated)
        now = time.time()
        jobs = []
        for record in selection.selected:
            jobs += plan_jobs(record, _describe(record, names[record.key], selection, now))
        videos = [job.video for job in jobs]
        _record_export(store, folder, videos)
        leaving = {video.path for video in outdated}
        missing = [job for job in jobs if job.video.path in leaving or not folder.keep_existing(job.video)]
        try:
            folder.make_room(outdated, [job.video for job in missing])
            if folder.moved:  # The encoding may be interrupted.
                folder.write_lists(videos)
            written, errors = _run_jobs(folder, missing, progress)
        finally:
            _note_moves(folder)
            warn_of_renames(folder.renames)
        folder.write_lists(videos)
    num_kept = _count_videos(videos) - _count_videos([job.video for job in missing])
    return ExportSummary(_count_videos(written), num_kept, errors), videos


def _count_videos(files: Collection[ExportedVideo]) -> int:
    return sum(file.name.endswith(".mp4") for file in files)


def _choose_names(
    store: Store, folder: ExportFolder, records: Sequence[Record], outdated: Collection[ExportedVideo]
) -> dict[str, str]:
    """Return the name of each record's file. Those in this folder take precedence over those of other exports."""
    samples = {(record.method, identify_sample(record)) for record in records}
    leaving = {video.path for video in outdated}
    present = folder.videos.values()
    others = [video for video in present if video.path not in leaving and (video.method, video.sample) not in samples]
    earlier = [*folder.to_log_entries(present), *folder.list_history(), *store.export_log.read()]
    return name_videos(records, earlier, folder.to_log_entries(others), is_case_sensitive=folder.is_case_sensitive)


def _describe(record: Record, name: str, selection: _Selection, now: float) -> ExportedVideo:
    fields = describe_sample(record.prompt, record.seed)
    if record.seams:
        fields[SEAMS_COLUMN] = list(record.seams)
    return ExportedVideo(
        method=record.method,
        name=name,
        source=record.video_sha256,
        is_lossless=selection.is_lossless,
        prompt=format_vbench_prompt(record.prompt),
        fields=fields,
        encoding_version=ENCODING_VERSION,
        model_version=selection.versions.get(record.method, ""),
        fingerprints=hide_private_files(record.fingerprints or {}, {}),
        time=now,
    )


def _record_export(store: Store, folder: ExportFolder, videos: Collection[ExportedVideo]) -> None:
    """Record the names before any file has them, with the earlier videos in the same models' folders."""
    methods = {video.method for video in videos}
    history = [entry for entry in folder.list_history() if entry.method in methods]
    try:
        store.export_log.add([*history, *folder.to_log_entries(videos)])
    except StoreError as error:
        log_message(
            f"note: the run cannot record this export, so keep {escape_text(str(folder.path))} in place until you have "
            f"imported its scores. {error}"
        )


def _run_jobs(
    folder: ExportFolder, jobs: Sequence[_Job], progress: ReportProgress
) -> tuple[list[ExportedVideo], list[str]]:
    """Return the files that were written, and why each other one was not."""
    stop = Event()
    written, errors = [], set()
    pool = ThreadPoolExecutor(count_usable_cores())
    try:
        futures = {pool.submit(_write_file, folder, job, stop): job for job in jobs}
        progress.show_step("videos", 0, len(jobs))
        for done, future in enumerate(as_completed(futures), start=1):
            try:
                future.result()
            except StoreError as error:
                errors.add(f"{escape_text(describe_video(futures[future].record))}: {error}")
            else:
                written.append(futures[future].video)
            progress.show_step("videos", done, len(jobs))
    finally:
        stop.set()
        pool.shutdown(cancel_futures=True)
    return written, sorted(errors)


def _write_file(folder: ExportFolder, job: _Job, stop: Event) -> None:
    with folder.writing(job.video) as target:
        try:
            job.write(target, stop)
        except av.FFmpegError as cause:
            raise StoreError(escape_text(f"{job.video.path}: cannot be written ({cause.strerror})")) from cause


def _convert_video(store: Store, record: Record, video: ExportedVideo, target: Path, stop: Event) -> None:
    convert = copy_losslessly if video.is_lossless else encode_h264
    with store.temporary_video(record):
        source = store.verified_video(record)
        with closing(convert(source, target, record.fps)) as frames:
            num_frames = sum(1 for _ in takewhile(lambda _: not stop.is_set(), frames))
    if num_frames != record.num_frames:  # A decoder mistakes a read error for the end of the video.
        raise StoreError(f"{source}: only {num_frames} of {record.num_frames} frames could be read")


def _note_moves(folder: ExportFolder) -> None:
    if folder.moved:
        moves = f"{abbreviate(folder.moved, 3)} to {folder.outdated_folder}"
        log_message(f"note: moved the outdated {escape_text(moves)}. No tool reads that folder, so you may delete it")


def _note_shortened_names(videos: Collection[ExportedVideo]) -> None:
    if names := [video.name for video in videos if get_stem(video.name) != video.prompt]:
        log_message(
            f"note: the prompt was shortened or changed in {count_noun(len(names), 'file name')}, such as "
            f"{escape_text(names[0])}. VBench-Long takes its prompts from the names, so do not use its dimensions "
            "that read the prompt"
        )


def _warn_of_other_videos(out: Path, videos: Collection[ExportedVideo]) -> None:
    """Warn of the other videos in the folders of the exported models. They are never deleted."""
    exported = {out / video.path for video in videos}
    present = [path for method in sorted({video.method for video in videos}) for path in list_visible(out / method)]
    if others := [str(path) for path in present if path.suffix == ".mp4" and path not in exported]:
        log_message(
            f"warning: the models' folders also have {count_noun(len(others), 'other video')}, which VBench would read "
            f"too: {escape_text(abbreviate(others, 3))}. Move them away, or export to an empty folder."
        )
