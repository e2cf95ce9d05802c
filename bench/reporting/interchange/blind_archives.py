"""Pack the blind review and the blind comparison into one ZIP file each, which can be sent to other people.

An archive holds a page with only its study, and that page's videos. Nothing in it depends on a model's name, a score or
a path. The videos are numbered in the random order of the review, and have one format (`blind_videos`).
"""

import hashlib
import math
import zipfile
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import chain
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from bench._system.console import log_message
from bench._system.grouping import group_by
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.errors import StoreError
from bench.report_content.sections.report import Report
from bench.reporting.folder import ReportFolder
from bench.reporting.html.blind_studies import (
    ReviewSample,
    build_comparison_form,
    build_review_form,
    choose_rivals,
    list_shared_texts,
)
from bench.reporting.html.page import render_study_page
from bench.reporting.html.previews import Preview, Previews, choose_strip_frames, write_in_parallel
from bench.reporting.html.transcode import wrap_rgb_frames
from bench.reporting.interchange.blind_videos import (
    BlindFormat,
    choose_format,
    equalize,
    read_preview,
    write_blind_video,
)
from bench.reporting.progress_events import ReportProgress
from bench.store.records import Record
from bench.store.reviews import make_alias, name_converted_video
from metrics.failures.switches import Switches

REVIEW_ARCHIVE = "blind-review.zip"
COMPARISON_ARCHIVE = "blind-comparison.zip"

PAGE = "index.html"

SWITCH_TOLERANCE_SECONDS = 1.0
"""Models switch prompts at their own chunk boundaries. The page shows one time for switches that are this close."""


def write_blind_archives(
    report: Report, sample: ReviewSample, previews: Previews, folder: ReportFolder, progress: ReportProgress
) -> None:
    """Write `REVIEW_ARCHIVE`. Also write `COMPARISON_ARCHIVE` if there is a pair of different videos to compare.

    Raises:
        StoreError: A video or a preview is corrupt.
    """
    results = report.results
    records = [record for videos in sample.prompts for record in videos]
    has_originals = _has_originals(results.sources, records)
    target = choose_format(records, previews.by_key, has_originals=has_originals)
    _warn_about_lengths(sample.prompts, target)
    distinct = {make_alias(record): record for record in records}
    files = {
        alias: Preview(f"videos/{number:04}.mp4", target.height, target.width)
        for number, alias in enumerate(distinct, start=1)
    }
    prompts = [_describe_videos(videos, results, target, files) for videos in sample.prompts]
    pages = {REVIEW_ARCHIVE: _render_review(prompts, target)}
    contents = {REVIEW_ARCHIVE: [name for file in files.values() for name in (file.file, file.strip)]}
    if groups := _group_rivals(sample.prompts, report):
        videos_by_key = {key: video for videos in prompts for key, video in videos.items()}
        pages[COMPARISON_ARCHIVE] = _render_comparison(groups, videos_by_key, report.questions)
        contents[COMPARISON_ARCHIVE] = sorted({files[make_alias(record)].file for group in groups for record in group})
    elif report.questions:
        log_message(
            f"warning: there is no {COMPARISON_ARCHIVE}, because it would have no pair. It needs two models' videos of "
            "the same prompt and seed. With --highlight, one of them must be that model's."
        )

    # A page lists the content and the format of its videos, so the same page means the same archive.
    outdated = [
        name for name in pages if not folder.keep_existing(name) or _read_page(folder.path / name) != pages[name]
    ]
    if not outdated:
        return
    with TemporaryDirectory() as temporary:
        scratch = Path(temporary)
        (scratch / "videos").mkdir()
        jobs = {}
        if REVIEW_ARCHIVE in outdated:
            for alias, record in distinct.items():
                preview = folder.path / previews.by_key[record.key].file
                frames = (
                    wrap_rgb_frames(results.sources.frames(record)) if has_originals else read_preview(preview, record)
                )
                file = files[alias]
                jobs[alias] = partial(
                    write_blind_video, record, frames, target, scratch / file.file, scratch / file.strip
                )
        else:  # A new question needs no new videos.
            with zipfile.ZipFile(folder.path / REVIEW_ARCHIVE) as review:
                review.extractall(scratch, contents[COMPARISON_ARCHIVE])
        if errors := write_in_parallel("videos of the blind studies", jobs, progress):
            raise StoreError(next(iter(errors.values())))
        for name in outdated:
            (scratch / PAGE).write_bytes(pages[name])
            with folder.replacing(name) as archive:
                _write_archive(archive, scratch, [PAGE, *contents[name]])


def _has_originals(sources: Sources, records: Sequence[Record]) -> bool:
    """Return whether all videos are here as they were scored. Otherwise all use their previews, to look alike."""
    places = (sources.places[record.key] for record in records)
    if all(store.has_video_file(stored) for store, stored in places) and not any(sources.changed(records)):
        return True
    log_message(
        "note: the blind studies show small previews, because some videos are missing or have changed. "
        "For their full resolution, run `report` where the scored videos are."
    )
    return False


def _describe_videos(
    records: Sequence[Record], results: Results, target: BlindFormat, files: Mapping[str, Preview]
) -> dict[str, dict[str, Any]]:
    """Return the page's JSON entry for each video of one prompt, by record key."""
    starts: dict[str, list[int]] = {record.key: [0] for record in records}
    switches = {}
    for record in records:
        switches[record.key] = [round(frame * target.fps / record.fps) for frame in Switches.of(record).frames]
    for index in range(max(map(len, switches.values()))):
        frames = {key: own[index] for key, own in switches.items() if index < len(own)}
        for key, frame in equalize(frames, SWITCH_TOLERANCE_SECONDS * target.fps).items():
            starts[key].append(frame)

    texts = list_shared_texts(results, records[0])
    videos = {}
    for record in records:
        alias = make_alias(record)
        videos[record.key] = {
            "id": alias,
            "src": files[alias].file,
            "width": target.width,
            "height": target.height,
            "frames": target.num_frames[record.key],
            "fps": target.fps,
            "texts": list(zip(starts[record.key], texts, strict=False)),  # A video may end before its last prompt.
        }
    return videos


def _render_review(prompts: Sequence[Mapping[str, Mapping[str, Any]]], target: BlindFormat) -> bytes:
    entries = []
    for videos in prompts:
        distinct = {}
        for video in videos.values():
            distinct[video["id"]] = {
                **video,
                "id": name_converted_video(video["id"], target.fps),
                "strip": Preview(video["src"], target.height, target.width).strip,
                "stripFrames": choose_strip_frames(video["frames"]),
            }
        entries.append(list(distinct.values()))
    return render_study_page("review", build_review_form(entries)).encode()


def _group_rivals(prompts: Sequence[Sequence[Record]], report: Report) -> list[list[Record]]:
    """Return the groups of `choose_rivals` that have at least two distinct videos. Identical videos appear once."""
    by_seed = group_by(chain.from_iterable(prompts), lambda record: (record.prompt_key, record.seed))
    groups = {}
    for records in choose_rivals(by_seed.values(), report):
        distinct = {make_alias(record): record for record in records}
        if len(distinct) > 1:
            groups[frozenset(distinct)] = list(distinct.values())
    return list(groups.values())


def _render_comparison(
    groups: Sequence[Sequence[Record]], videos: Mapping[str, Mapping[str, Any]], questions: Sequence[str]
) -> bytes:
    entries = [[videos[record.key] for record in group] for group in groups]
    aliases = sorted(video["id"] for group in entries for video in group)
    # The browser stores the answers under this name.
    study = hashlib.sha256(" ".join([*aliases, *questions]).encode()).hexdigest()[:16]
    return render_study_page("judge", build_comparison_form({"study": study, "groups": entries}, questions)).encode()


def _warn_about_lengths(prompts: Sequence[Sequence[Record]], target: BlindFormat) -> None:
    """Warn if the videos of a prompt differ in length. Trimming them automatically would hide late failures."""
    if any(len({target.num_frames[record.key] for record in records}) > 1 for records in prompts):
        shortest = math.floor(10 * min(target.num_frames.values()) / target.fps) / 10
        log_message(
            "warning: the videos of the blind studies differ in length, which can reveal their models. "
            f"Pass --seconds {shortest:g} to show the same duration of each."
        )


def _read_page(archive: Path) -> bytes | None:
    """Return the page of an earlier archive, or None if the archive is corrupt."""
    try:
        with zipfile.ZipFile(archive) as content:
            return content.read(PAGE)
    except zipfile.BadZipFile, KeyError:
        return None


def _write_archive(path: Path, folder: Path, names: Sequence[str]) -> None:
    """Pack files without their times, owners or permissions."""
    with zipfile.ZipFile(path, "w") as archive:
        for name in names:
            entry = zipfile.ZipInfo(name)  # Its time is the earliest that ZIP can store.
            entry.external_attr = 0o644 << 16  # The upper bits hold the Unix permissions.
            archive.writestr(entry, (folder / name).read_bytes())
