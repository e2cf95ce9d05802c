"""Write the clips and images of the page, within the limits on the cost of a report."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from bench.analysis.leaderboard.failed_videos import list_failed_videos
from bench.analysis.leaderboard.preview_selection import limit_previews
from bench.analysis.leaderboard.report import Report
from bench.reporting.folder import ReportFolder
from bench.reporting.html.evidence import write_evidence
from bench.reporting.html.previews import Previews, write_previews
from bench.reporting.progress import ReportProgress
from bench.store.records import Record


def write_media(
    report: Report,
    listed: Collection[str],
    required: Sequence[Record],
    folder: ReportFolder,
    progress: ReportProgress,
    *,
    every: bool,
) -> Previews:
    """Write the evidence for failures, and the previews of whole videos.

    Args:
        report: The report.
        listed: The keys of the videos that the page lists.
        required: Videos that get a preview in any case.
        folder: The report's folder.
        progress: Receives the number of finished videos.
        every: Whether to ignore the limits.
    """
    whole_sources = report.with_whole_videos.results.sources
    evidence, notes = write_evidence(whole_sources, list_failed_videos(report), folder, progress, every=every)
    previewed = listed if every else limit_previews(report, listed, required)
    previews = write_previews(report.results.sources, previewed, folder, progress)
    return replace(
        previews,
        evidence=evidence,
        notes=tuple(dict.fromkeys((*previews.notes, *notes))),
        num_omitted=len(set(listed).difference(previewed)),
    )
