"""Decide which videos of an earlier export no longer belong to the models of a run."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from bench._system.grouping import group_by
from bench.analysis.records.sources import Sources
from bench.identity.comparison import list_differences
from bench.inputs.export_receipts import ExportedVideo, identify_sample
from bench.store.cell_names import get_key, get_method
from bench.store.records import Record
from bench.store.run_info import list_video_sets


def fail_superseded_videos(sources: Sources) -> Sources:
    """Mark the videos as failed that a `--redo all` with other code or weights has not replaced.

    The run keeps such a video after an error or an interruption. An export would hide that it is of another version.
    """
    superseded: set[str] = set()
    finished = (record for record in sources.records if record.status == "ok" and record.is_generated_here)
    for videos in group_by(finished, lambda record: record.method).values():
        redone = [record for record in videos if record.redo_id and record.failure is None]
        if redone:
            latest = max(redone, key=lambda record: sources.stores[0].get_video_time(sources.places[record.key][1]))
            earlier = (record for record in videos if record.redo_id != latest.redo_id)
            files = latest.fingerprints or {}
            superseded.update(record.key for record in earlier if list_differences(record.fingerprints or {}, files))
    reason = "only a video from earlier code or weights is stored. Generate it again with `run --redo all`"
    records = (
        replace(record, status="failed", reason=reason, video_sha256="", fingerprints=None)
        if record.key in superseded
        else record
        for record in sources.records
    )
    return replace(sources, records=tuple(records))


def find_model_versions(sources: Sources) -> dict[str, str]:
    """Return the hash of each generated model's settings and code. It is "" if an earlier release planned the model."""
    video_sets = list_video_sets(sources.stores[0].info())
    by_key = {key: video_set.version for video_set in video_sets for key in video_set.keys}
    return {get_method(cell): by_key[get_key(cell)] for cell in sources.info.cells if get_key(cell) in by_key}


def find_outdated_videos(
    exported: Collection[ExportedVideo], records: Sequence[Record], versions: Mapping[str, str]
) -> list[ExportedVideo]:
    """Return the exported videos that a run has replaced or failed, or that come from another version of their model.

    Args:
        exported: The videos in the output folder.
        records: All records of the models, whether or not their prompts are selected.
        versions: The version of each model to examine; see `find_model_versions`.
    """
    by_method = group_by(records, lambda record: record.method)
    outdated = []
    for method, videos in group_by(exported, lambda video: video.method).items():
        if method in versions:
            outdated += _find_outdated_of_model(videos, by_method.get(method, []), versions[method])
    return outdated


def _find_outdated_of_model(
    videos: Sequence[ExportedVideo], records: Sequence[Record], version: str
) -> list[ExportedVideo]:
    current = {identify_sample(record): record.video_sha256 for record in records if record.status != "skipped"}
    replaced = [video for video in videos if current.get(video.sample, video.source) != video.source]
    fingerprints = next((record.fingerprints for record in records if record.fingerprints), {})

    def has_other_version(video: ExportedVideo) -> bool:
        if version and video.model_version:
            return video.model_version != version or bool(list_differences(video.fingerprints, fingerprints))
        return any(other.model_version == video.model_version for other in replaced)  # They were exported together.

    return replaced + [video for video in videos if video.sample not in current and has_other_version(video)]
