"""Refuse the scores of videos that have changed since, and advise the commands that score the current files."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text, muted_messages
from bench._system.grouping import group_by
from bench._system.portability import join_arguments, make_relative
from bench.errors import ConfigError, ConflictError, Remedies
from bench.inputs.folders import discover_videos
from bench.store.external_videos import video_exists
from bench.store.inspection.changed_videos import ChangedVideo, get_modification_time
from bench.store.inspection.hidden_videos import list_shown_records
from bench.store.records import Record
from bench.store.run_to_report import find_unused_folder
from bench.store.store import Store
from generators.paths import is_file


def refuse_changed_videos(videos: Sequence[ChangedVideo], *, can_accept: bool = True) -> None:
    """Raise ConflictError if there are any videos. `can_accept` is False for a command that needs their frames."""
    if not videos:
        return
    remedies: Remedies = {}
    for own in _select_latest_models(videos):
        store, record, title = own[0].store, own[0].record, escape_text(own[0].row.title)
        folders = {
            f"To score the new videos of {title} into a new folder": find_unused_folder(store),
            f"To replace the stored scores of {title} with those of the new videos": str(store),
        }
        remedies |= {purpose: _format_score_command(store, record, out) for purpose, out in folders.items()}
    if can_accept:
        remedies["To show the stored scores of the earlier videos"] = {"--accept-changes": True}
    titles = abbreviate(list(dict.fromkeys(video.row.title for video in videos)))
    paths = abbreviate(sorted({video.path for video in videos}), 3)
    problem = f"{count_noun(len(videos), 'video')} of {titles} changed since scoring, so the scores are outdated"
    raise ConflictError(escape_text(f"{problem}: {paths}"), remedies)


def _select_latest_models(videos: Sequence[ChangedVideo]) -> Iterator[list[ChangedVideo]]:
    """Yield the videos of each model that must be scored again. Of several models with the same files, one suffices."""
    latest_first = sorted(videos, key=lambda video: -get_modification_time(video.store.record_path(video.record)))
    covered: set[str] = set()
    for own in group_by(latest_first, lambda video: video.row.method).values():
        paths = {video.path for video in own}
        if not paths <= covered:
            yield own
        covered |= paths


def _format_score_command(store: Store, example: Record, out: str) -> str:
    """Return the command that scores the current files of a record's model. See `bench.planning.reuse.origin`."""
    records = [record for record in list_shown_records(store) if record.method == example.method] or [example]
    places = dict.fromkeys(store.relocation.get_place(record) for record in records)
    paths = []
    for folder, files in group_by(map(Path, filter(video_exists, places)), lambda file: file.parent).items():
        paths += [folder] if _is_whole_folder(folder, files) else files
    words = ["python", "-m", "bench", "score", *map(make_relative, paths), "--method", example.method]
    words += ["--title", example.title] if example.title != example.method else []
    words += ["--prompts", f"{str(store).rstrip('/')}/run.json", "--out", out]
    words += [word for plugin in store.info().plugins if is_file(Path(plugin)) for word in ("--plugin", plugin)]
    return escape_text(join_arguments(words))


def _is_whole_folder(folder: Path, files: Sequence[Path]) -> bool:
    """Return whether `score` finds exactly these videos in a folder."""
    with suppress(ConfigError), muted_messages():  # It refuses some folders, such as those with images beside videos.
        return set(map(Path, discover_videos(str(folder)).videos)) == set(files)
    return False
