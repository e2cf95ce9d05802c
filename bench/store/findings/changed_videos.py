"""Find the external videos whose files were regenerated after they were scored."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text
from bench._system.containers import group_by
from bench._system.portability import join_arguments
from bench.errors import ConfigError
from bench.store.external_videos import video_exists
from bench.store.files import list_visible
from bench.store.records import Record
from bench.store.store import Store
from generators.paths import is_file

ADVICE = (
    "The scores still belong to the old videos. Pass the new videos to `score` to replace these scores, or add "
    "--method with a new name to keep both versions."
)


def refuse_changed_videos(store: Store, records: Sequence[Record], stores: Sequence[Store]) -> None:
    """Raise ConfigError if one model's files now hold videos that none of the `stores` has scored."""
    places = {store.relocation.get_place(record): record for record in records if record.source}
    changed = [
        path
        for path, record in places.items()
        if store.is_overwritten(replace(record, source=path)) and not _has_successor(record, path, stores)
    ]
    store.save_video_hashes()
    if not changed:
        return
    folder = Path(changed[0]).parent
    is_whole_folder = {str(path) for path in list_visible(folder, f"*{Path(changed[0]).suffix}")} == places.keys()
    words = ["python", "-m", "bench", "score", *([str(folder)] if is_whole_folder else changed)]
    words += ["--method", records[0].method, "--out", str(store)]
    words += [word for plugin in store.info().plugins if is_file(Path(plugin)) for word in ("--plugin", plugin)]
    videos = f"{count_noun(len(changed), 'video')} of {records[0].title}"
    problem = f"{videos} changed since scoring, so the scores are outdated: {abbreviate(changed, 3)}."
    raise ConfigError(f"{escape_text(problem)}\nTo score the new videos: {escape_text(join_arguments(words))}")


def _has_successor(record: Record, path: str, stores: Sequence[Store]) -> bool:
    return any(store.scored_files.find_successor(record, path) for store in stores)


def describe_changed_videos(
    videos: Iterable[tuple[Store, Record]], stores: Sequence[Store], *, shows_paths: bool = False
) -> list[str]:
    """Return warnings about regenerated files. Only those that none of the `stores` has scored are called unscored.

    With `shows_paths`, the caller puts each record's path beside its scores, so every overwritten path is named.
    """
    unscored_in_copy = set()  # New videos without scores in a copy of the project. The scored paths still exist.
    unscored = set()  # All other new videos without scores, at the places of scored ones.
    stale_paths = set()  # Overwritten paths that need no scores, but that the earlier videos' rows still show.
    external = [(store, record) for store, record in videos if record.source]
    for (store, _), own in group_by(external, lambda video: (video[0], video[1].method)).items():
        for path, record in _find_changed_files(store, [record for _, record in own]):
            is_place = path == store.relocation.get_place(record)
            needs_scores = is_place and not _has_successor(record, path, stores)
            if needs_scores and path != record.source and video_exists(record.source):
                unscored_in_copy.add(path)
            elif needs_scores:
                unscored.add(path)
            elif shows_paths and path == record.source:
                stale_paths.add(path)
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


def _find_changed_files(store: Store, records: Sequence[Record]) -> Iterator[tuple[str, Record]]:
    """Yield each path or place of one model's records that now has another video.

    A command that only reads scores judges compressed files by their size. It also hashes those that are newer than
    their records, from the newest to the first unchanged one, because copying may have renewed all timestamps.
    """
    files = [(path, record) for record in records for path in {record.source, store.relocation.get_place(record)}]
    has_found_unchanged = False
    for path, record in sorted(files, key=lambda file: _get_modification_time(file[0]), reverse=True):
        is_suspect = not has_found_unchanged and (
            _get_modification_time(path) > _get_modification_time(store.record_path(record))
        )
        if store.is_overwritten(replace(record, source=path), trusts_size=store.reads_scores_only and not is_suspect):
            yield path, record
        elif is_suspect:
            has_found_unchanged = True


def _get_modification_time(path: str | Path) -> float:
    try:
        return Path(path).stat().st_mtime
    except (OSError, UnicodeEncodeError):  # A missing or inaccessible video has not changed.
        return 0.0
