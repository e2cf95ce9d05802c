"""Write the evidence for a failure: a clip of the seconds around it, and an image of four frames.

Like previews, the files are named after the video's content, so later reports reuse them.
"""

import shutil
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from itertools import islice
from pathlib import Path

import av
from av import VideoFrame

from bench.analysis.records.sources import Sources, preview_file
from bench.errors import StoreError
from bench.report_content.sections.failed_videos import FailedVideo, limit_evidence, list_failed_videos
from bench.report_content.sections.report import Report
from bench.reporting.folder import ReportFolder
from bench.reporting.html.previews import (
    Evidence,
    collect_thumbnails,
    compute_preview_size,
    decode_scored_frames,
    draw_strip,
    find_earlier_preview,
    warn_of_missing,
    write_in_parallel,
)
from bench.reporting.html.transcode import decode_plain_video, encode_preview
from bench.reporting.progress_events import ReportProgress
from bench.store.records import Record
from generators.api import Frames

STILL_HEIGHT = 180
"""Height of the frames in pixels. A filmstrip's frames are too small to show blur."""


def plan_evidence(video: FailedVideo) -> Evidence:
    """Return the files and frames for a failure. A frame that has two roles, as in a broken video, is shown once."""
    labels = {video.clip[0]: "before", video.clip[-1]: "after"}
    labels[0] = "opening"
    labels[video.frame] = "failure" if video.is_counted else "onset"
    stem = preview_file(video.record).removesuffix(".mp4")
    name = f"{stem}-failure-{video.clip[0]}-{video.frame}-{video.clip[-1]}"
    return Evidence(f"{name}.mp4", f"{name}.jpg", dict(sorted(labels.items())))


def write_evidence(
    report: Report, folder: ReportFolder, progress: ReportProgress, *, every: bool
) -> tuple[dict[str, Evidence], list[str]]:
    """Write the missing evidence. Return all evidence by record key, and a note for each video that cannot be read.

    Args:
        report: The report, whose failed videos are shown.
        folder: The report's folder.
        progress: Receives the number of finished videos.
        every: Whether to ignore the limits of `limit_evidence`.
    """
    sources = report.with_whole_videos.results.sources
    videos = list_failed_videos(report)
    viewable = sources.viewable_keys
    available = [
        video for video in videos if video.record.key in viewable or _find_stored_report(sources, video, folder)
    ]
    selected = available if every else limit_evidence(available)
    evidence = {video.record.key: plan_evidence(video) for video in selected}
    jobs = {}  # Identical videos share their files, which must have only one writer.
    for video in selected:
        files = evidence[video.record.key]
        if not (folder.keep_existing(files.clip) and folder.keep_existing(files.image)):
            jobs[files.clip] = partial(_write_files, sources, video, folder)
    errors = write_in_parallel("frames of failures", jobs, progress)
    warn_of_missing("clips of failures", errors)
    written = {key: files for key, files in evidence.items() if files.clip not in errors}
    return written, list(errors.values())


def _find_stored_report(sources: Sources, video: FailedVideo, folder: ReportFolder) -> Path | None:
    """Return the report folder of the video's own run or bundle, if it has the evidence."""
    store, _ = sources.places[video.record.key]
    report = store.path / "report"
    evidence = plan_evidence(video)
    return report if all(folder.can_reuse(report, name) for name in (evidence.clip, evidence.image)) else None


def _write_files(sources: Sources, video: FailedVideo, folder: ReportFolder) -> None:
    evidence = plan_evidence(video)
    stored_report = _find_stored_report(sources, video, folder)
    if stored_report is not None:
        for name in (evidence.clip, evidence.image):
            with folder.replacing(name) as temporary:
                shutil.copyfile(stored_report / name, temporary)
        return
    record = video.record
    stills: dict[int, Frames] = {}
    decoded = _decode(sources, record, video.clip.stop, folder)
    frames = collect_thumbnails(decoded, evidence.stills, stills, STILL_HEIGHT)
    try:
        with folder.replacing(evidence.clip) as clip, folder.replacing(evidence.image) as image:
            size = compute_preview_size(record.height, record.width)
            encode_preview(islice(frames, video.clip.start, None), clip, size, record.fps)
            if len(stills) < len(evidence.stills):
                raise ValueError(f"the video ends before frame {video.clip[-1]}")
            draw_strip(list(stills.values()), image)
    except (av.error.FFmpegError, ValueError) as cause:
        raise StoreError(f"{evidence.clip}: cannot create this clip ({cause}). The page omits it.") from cause


def _decode(sources: Sources, record: Record, num_frames: int, folder: ReportFolder) -> Iterator[VideoFrame]:
    """Yield the first frames of a video, or of its preview if the video is gone, as in a bundle."""
    store, stored = sources.places[record.key]
    preview = find_earlier_preview(sources, record, folder)
    if preview is not None and not store.has_video_file(stored):
        return decode_plain_video(preview, num_frames)
    return decode_scored_frames(sources, replace(record, num_frames=num_frames))
