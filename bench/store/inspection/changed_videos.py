"""Find the external videos whose files were regenerated after they were scored."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text
from bench._system.grouping import group_by
from bench.store.external_videos import video_exists
from bench.store.records import Record
from bench.store.store import Store

ADVICE = (
    "The scores still belong to the old videos. Pass the new videos to `score` to replace these scores, or add "
    "--method with a new name to keep both versions."
)


@dataclass(frozen=True)
class ChangedVideo:
    """A path that holds another video than the one that was scored there.

    Attributes:
        store: The results folder with the scores.
        record: The record as it is stored there.
        path: The record's path, or its place in a moved or copied project.
        row: The record under the name and title that its model has in the table.
        is_scored: Whether one of the opened folders has the scores of the current file.
        is_shown: Whether the table has a result for the current file.
    """

    store: Store
    record: Record
    path: str
    row: Record
    is_scored: bool
    is_shown: bool

    @property
    def is_at_place(self) -> bool:
        """False if only the original of a copied project has changed."""
        return self.path == self.store.relocation.get_place(self.record)


def find_changed_videos(
    videos: Iterable[tuple[Record, Store, Record]], stores: Sequence[Store], *, hashes_all: bool = False
) -> tuple[ChangedVideo, ...]:
    """Return the changed videos of a table.

    Args:
        videos: Each video of the table, with its store and its stored record.
        stores: The folders that may have scored the current files.
        hashes_all: Whether to hash every file, even if its store only reads scores.
    """
    external = [(row, store, record) for row, store, record in videos if record.source]
    shown_hashes = {record.video_sha256 for _, _, record in external}
    failed_attempts = {
        store.relocation.get_place(record): get_modification_time(store.record_path(record))
        for _, store, record in external
        if record.status == "failed"
    }
    changed = []
    for (store, _), own in group_by(external, lambda video: (video[1], video[2].method)).items():
        rows = {record.key: row for row, _, record in own}
        trusts_sizes = store.reads_scores_only and not hashes_all
        for path, record in _find_changed_files(store, [record for _, _, record in own], trusts_sizes):
            successors = [found for other in stores if (found := other.scored_files.find_successor(record, path))]
            is_shown = any(successor.video_sha256 in shown_hashes for successor in successors)
            has_failed = path in failed_attempts and failed_attempts[path] >= get_modification_time(path)
            changed.append(
                ChangedVideo(store, record, path, rows[record.key], bool(successors), is_shown or has_failed)
            )
    return tuple(changed)


def _find_changed_files(store: Store, records: Sequence[Record], trusts_sizes: bool) -> Iterator[tuple[str, Record]]:
    """Yield each path or place of one model's records that now has another video.

    With `trusts_sizes`, compressed files are judged by their size. Those that are newer than their records are also
    hashed, from the newest to the first unchanged one, because copying may have renewed all timestamps.
    """
    files = [(path, record) for record in records for path in {record.source, store.relocation.get_place(record)}]
    has_found_unchanged = False
    for path, record in sorted(files, key=lambda file: get_modification_time(file[0]), reverse=True):
        is_suspect = not has_found_unchanged and (
            get_modification_time(path) > get_modification_time(store.record_path(record))
        )
        if store.is_overwritten(replace(record, source=path), trusts_size=trusts_sizes and not is_suspect):
            yield path, record
        elif is_suspect:
            has_found_unchanged = True


def get_modification_time(path: str | Path) -> float:
    """Return when a file was last written, or 0."""
    try:
        return Path(path).stat().st_mtime
    except OSError, UnicodeEncodeError:  # A missing or inaccessible video has not changed.
        return 0.0


def describe_changed_videos(videos: Iterable[ChangedVideo], *, shows_paths: bool = False) -> list[str]:
    """Return warnings about regenerated files.

    With `shows_paths`, the caller puts each record's path beside its scores, so every overwritten path is named.
    """
    unscored_in_copy = set()  # New videos without scores in a copy of the project. The scored paths still exist.
    unscored = set()  # All other new videos without scores, at the places of scored ones.
    stale_paths = set()  # Overwritten paths that need no scores, but that the earlier videos' rows still show.
    for video in videos:
        needs_scores = video.is_at_place and not video.is_scored
        if needs_scores and video.path != video.record.source and video_exists(video.record.source):
            unscored_in_copy.add(video.path)
        elif needs_scores:
            unscored.add(video.path)
        elif shows_paths and video.path == video.record.source:
            stale_paths.add(video.path)
    findings = (
        (unscored_in_copy, "video was", "videos were", "replaced in this copy of the project", ADVICE),
        (unscored, "video has", "videos have", "changed since scoring", ADVICE),
        (stale_paths, "file was", "files were", "overwritten", "The earlier videos' rows still have these paths."),
    )
    return [
        f"{count_noun(len(paths), singular, plural)} {event}: {escape_text(abbreviate(sorted(paths), 3))}. {remark}"
        for paths, singular, plural, event, remark in findings
        if paths
    ]
