"""The failures and findings that open from the scorecard's rows, and the links to videos published elsewhere."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import PurePath, PurePosixPath
from urllib.parse import unquote, urlsplit

from bench._system.grouping import group_by
from bench.report_content.sections.failed_videos import FailedVideo, list_failed_videos
from bench.report_content.sections.report import Report
from bench.report_content.sentences.outcomes import name_cause
from bench.reporting.html.finding_examples import Sighting, list_sightings
from bench.reporting.html.previews import Evidence, Previews
from bench.store.records import Record

PUBLIC_URL = "public_url"
"""The manifest column with the address at which a video is published."""


@dataclass(frozen=True)
class FailureEntry:
    """One failure on the page.

    Attributes:
        video: The video and its failure.
        cause: The failure in a few words.
        file: The name of the video's file.
        link: The URL of the full-size video, or "".
        evidence: The frames and the clip, or None if the report has none.
        playback: The URL that plays from just before the failure, or "".
        host: The server of `playback`, or "" if it is a local file.
    """

    video: FailedVideo
    cause: str
    file: str
    link: str
    evidence: Evidence | None
    playback: str
    host: str


@dataclass(frozen=True)
class FindingEntry:
    """One video that shows a finding, with the name and the URL of its file as in `FailureEntry`."""

    record: Record
    frames: list[int]
    file: str
    link: str


@dataclass(frozen=True)
class ModelEvidence:
    """The content of an opened row: the model's first failures, and the videos of each further finding."""

    failures: list[FailureEntry]
    findings: dict[str, list[FindingEntry]]


def read_public_url(record: Record) -> str:
    """Return the address at which a video is published. Anyone can write a bundle, so only plain HTTPS is accepted."""
    url = record.extra.get(PUBLIC_URL, "").strip()
    if not url.startswith("https://") or not url.isprintable() or "\\" in url:  # Browsers read "\" as "/".
        return ""
    try:
        parts = urlsplit(url)
    except ValueError:
        return ""
    if not parts.hostname or "@" in parts.netloc:  # A user name can pose as the host.
        return ""
    return url.partition("#")[0]


def collect_evidence(report: Report, previews: Previews, links: Mapping[str, str]) -> dict[str, ModelEvidence | None]:
    """Return each model's evidence by method, or None if it has none. `links` has the URLs of the full-size videos."""
    sightings = list_sightings(report)
    evidence: dict[str, ModelEvidence | None] = {}
    for method, failures in _list_failures(report, previews, links).items():
        by_finding = group_by(sightings.get(method, []), lambda sighting: sighting.finding)
        findings = {finding: _list_videos(group, previews, links) for finding, group in by_finding.items()}
        evidence[method] = ModelEvidence(failures, findings) if failures or findings else None
    return evidence


def _list_videos(sightings: Sequence[Sighting], previews: Previews, links: Mapping[str, str]) -> list[FindingEntry]:
    """Return the videos that show one finding, those with a preview first."""
    entries = []
    for key, group in group_by(sightings, lambda sighting: sighting.record.key).items():
        record, link = group[0].record, links.get(key, "")
        entries.append(FindingEntry(record, [sighting.frame for sighting in group], _name_file(record, link), link))
    return sorted(entries, key=lambda entry: entry.record.key not in previews.by_key)


def _list_failures(report: Report, previews: Previews, links: Mapping[str, str]) -> dict[str, list[FailureEntry]]:
    """Return the failures by method, those with evidence first."""
    entries: dict[str, list[FailureEntry]] = {row.method: [] for row in report.rows}
    for video in sorted(list_failed_videos(report), key=lambda video: video.record.key not in previews.evidence):
        record = video.record
        link = links.get(record.key, "")
        playback = _choose_playback(video, previews, link)
        entry = FailureEntry(
            video=video,
            cause=name_cause(video.stability),
            file=_name_file(record, link),
            link=link,
            evidence=previews.evidence.get(record.key),
            playback=playback,
            host=urlsplit(playback).netloc,
        )
        entries[record.method].append(entry)
    return entries


def _choose_playback(video: FailedVideo, previews: Previews, link: str) -> str:
    record = video.record
    if record.key in previews.evidence:
        return previews.evidence[record.key].clip
    start = f"#t={video.clip.start / record.fps:.2f}"
    if record.key in previews.by_key:
        return previews.by_key[record.key].file + start
    if link and record.source:  # Browsers cannot play the lossless files of generated videos.
        return link + start
    return ""


def _name_file(record: Record, link: str) -> str:
    """Return a video's file with its folder, because many videos often share a name. A bundle has only the name."""
    if link:
        path = PurePosixPath(unquote(urlsplit(link).path))
        return str(PurePosixPath(path.parent.name, path.name))
    return PurePath(record.source).name or f"{record.cell_name}.mkv"
