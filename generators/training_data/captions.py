"""Find the videos of a training set, and read their captions from text files or from tables.

In a folder, a video's caption comes from the first of these that has one:

1. the CSV or JSON Lines file directly in the folder;
2. the text file of the video's name;
3. any other table in or below the folder, unless the first one exists. Beside `train.csv`, `splits/test.csv` must not
   add its videos. See `caption_tables` for the formats.

The paths in a table select among the videos that were found in the folder. Only if a table is passed by itself and its
own folder has no videos, its paths may lead elsewhere. Links are followed.
"""

import os
import re
import sys
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path, PurePosixPath, PureWindowsPath

from generators.paths import exists, is_dir, is_file
from generators.training_data.caption_tables import (
    CSV_EXTENSIONS,
    EXPECTED_COLUMNS,
    JSON_LINES_EXTENSIONS,
    VIDEO_LISTS,
    NoCaptionsError,
    read_rows,
    read_text,
)
from generators.training_data.skipped_inputs import SkippedInputs

VIDEO_EXTENSIONS = (".avi", ".flv", ".gif", ".m4v", ".mkv", ".mov", ".mp4", ".mpeg", ".mpg", ".ts", ".webm", ".wmv")
TABLE_EXTENSIONS = (*CSV_EXTENSIONS, *JSON_LINES_EXTENSIONS)

MAX_NAMED_TABLES = 20

MAX_TABLE_DEPTH = 2
"""How far a table may be below the folder that contains its videos, as `data/train/` is in OpenVid."""


def find_captioned_videos(source: Path) -> dict[Path, str]:
    """Return the caption of each video below a folder, or of each video that a table lists. Warn about the others."""
    skipped = SkippedInputs()
    try:
        return _read_folder(source, skipped) if is_dir(source) else _read_table(source, skipped)
    finally:
        skipped.print_warnings()


def _read_folder(folder: Path, skipped: SkippedInputs) -> dict[Path, str]:
    files = list(_list_files(folder, set()))
    index = _VideoIndex(folder, _select_videos(files))
    tables = [file for file in files if file.suffix.lower() in TABLE_EXTENSIONS]
    problems: dict[Path, ValueError] = {}
    listed = _read_main_table([table for table in tables if table.parent == folder], index, skipped, problems)

    text_files = _find_text_files(index.videos, files)
    further: dict[Path, str] = {}
    uncaptioned = [video for video in index.videos if not listed.get(video) and video not in text_files]
    if uncaptioned and not listed:
        further_tables = [table for table in tables if table.parent != folder]
        further_tables += [file for file in files if file.suffix.lower() == ".json" or file.name.lower() in VIDEO_LISTS]
        further = _read_further_tables(further_tables, set(uncaptioned), index, skipped, problems)

    if problems and not (listed or text_files or further):
        raise next(iter(problems.values()))
    for table, problem in problems.items():
        skipped.add("tables without usable captions", table, str(problem))
    listed |= {video: further[video] for video in uncaptioned if video in further}
    return _complete_captions(index.videos, listed, text_files, skipped)


def _read_main_table(
    tables: Sequence[Path], index: _VideoIndex, skipped: SkippedInputs, problems: dict[Path, ValueError]
) -> dict[Path, str]:
    """Return the captions of the one table that has any. The tables about other things are added to `problems`."""
    captions = {}
    for table in tables:
        try:
            captions[table] = _match_rows(table, index, skipped)
        except NoCaptionsError as error:
            problems[table] = error
    used = [table for table in captions if any(captions[table].values())]
    if len(used) > 1:
        names = [table.name for table in used]
        raise ValueError(f"{index.folder} has several tables of captions, {names}. Pass one of them instead")
    _print_tables(used)
    return captions[used[0]] if used else {}


def _read_further_tables(
    tables: Sequence[Path],
    uncaptioned: set[Path],
    index: _VideoIndex,
    skipped: SkippedInputs,
    problems: dict[Path, ValueError],
) -> dict[Path, str]:
    """Return the captions of all tables; the first one counts. The malformed tables are added to `problems`."""
    captions: dict[Path, str] = {}
    used = []
    for table in tables:
        try:
            listed = _match_rows(table, index, skipped)
        except NoCaptionsError:
            continue  # Datasets have many files of metadata.
        except ValueError as error:
            problems[table] = error
            continue
        if any(caption and video in uncaptioned and video not in captions for video, caption in listed.items()):
            used.append(table)
        for video, caption in listed.items():
            if caption and captions.setdefault(video, caption) != caption:
                skipped.add("second captions", video, f"{table} gives it a second caption; only the first is used")
    _print_tables(used)
    return captions


def _print_tables(tables: Sequence[Path]) -> None:
    if tables:
        names = ", ".join(repr(str(table)) for table in tables[:MAX_NAMED_TABLES])
        others = f" and {len(tables) - MAX_NAMED_TABLES} more" if len(tables) > MAX_NAMED_TABLES else ""
        advice = ". To train on one table only, pass it as --data" if len(tables) > 1 else ""
        print(f"Using the captions in {names}{others}{advice}", file=sys.stderr)


def _read_table(table: Path, skipped: SkippedInputs) -> dict[Path, str]:
    files = list(_list_files(table.parent, set()))
    folder = table.parent
    if not _select_videos(files):
        folder, files = _find_videos_elsewhere(table)
    index = _VideoIndex(folder, _select_videos(files))
    listed = _match_rows(table, index, skipped)
    return _complete_captions(sorted(listed), listed, _find_text_files(index.videos, files), skipped)


def _find_videos_elsewhere(table: Path) -> tuple[Path, list[Path]]:
    """Return the dataset's folder and files: the videos at the table's paths, or else the nearest ones."""
    entries = {row.path.strip().replace("\\", "/") for row in read_rows(table) if isinstance(row.path, str)}
    local_entries = [entry for entry in entries if not entry.startswith("//")]  # A table must not open a network share.
    paths = _select_videos([_make_absolute(table.parent / entry) for entry in local_entries])
    if videos := sorted(filter(os.path.isfile, paths)):
        return table.parent, videos
    for folder in _make_absolute(table.parent).parents[:MAX_TABLE_DEPTH]:
        if folder == folder.parent:  # the whole file system
            break
        files = list(_list_files(folder, set(), skip_forbidden=True))
        if _select_videos(files):
            print(f"The folder of {table.name} has no videos, so they are looked up in {folder}", file=sys.stderr)
            return folder, files
    return table.parent, []


def _complete_captions(
    videos: Sequence[Path], listed: Mapping[Path, str], text_files: Mapping[Path, Path], skipped: SkippedInputs
) -> dict[Path, str]:
    """Return each video's caption from a table, or else from its text file."""
    captions = {}
    for video in videos:
        caption = listed.get(video, "")
        if not caption and video in text_files:
            try:
                caption = " ".join(read_text(text_files[video]).split())
            except ValueError as error:
                skipped.add("videos with an unreadable caption", video, str(error))
                continue
        if caption:
            captions[video] = caption
        else:
            reason = "it has no caption in a table, or in a .txt file of the same name"
            skipped.add("videos without a caption", video, reason)
    return captions


def _list_files(folder: Path, visited: set[Path], *, skip_forbidden: bool = False) -> Iterator[Path]:
    """Yield the files below a folder in sorted order, except hidden ones. A linked folder is read once."""
    visited.add(folder.resolve())
    if skip_forbidden and not os.access(folder, os.R_OK | os.X_OK):
        return
    for path in sorted(path for path in folder.iterdir() if not path.name.startswith(".")):
        if is_file(path) or not exists(path):  # A broken link is reported when it is opened.
            yield path
        elif is_dir(path) and path.resolve() not in visited:
            yield from _list_files(path, visited, skip_forbidden=skip_forbidden)


def _select_videos(files: Sequence[Path]) -> list[Path]:
    return [file for file in files if file.suffix.lower() in VIDEO_EXTENSIONS]


def _find_text_files(videos: Sequence[Path], files: Sequence[Path]) -> dict[Path, Path]:
    """Return the text file of each video that has one: `dog.txt` or `dog.mp4.txt` for `dog.mp4`."""
    by_stem = {file.with_suffix(""): file for file in files if file.suffix.lower() == ".txt"}
    text_files = {video: by_stem.get(video.with_suffix("")) or by_stem.get(video) for video in videos}
    return {video: text_file for video, text_file in text_files.items() if text_file}


class _VideoIndex:
    """The videos of a dataset's folder, by the paths that a table may use for them."""

    def __init__(self, folder: Path, videos: Sequence[Path]) -> None:
        self.folder = folder
        self.videos = videos
        self._by_path = {_normalize_path(str(_make_absolute(video))): video for video in videos}
        self._by_name: dict[str, list[Path]] = {}
        for path, video in self._by_path.items():
            self._by_name.setdefault(path.name, []).append(video)

    def find(self, entry: str, table: Path) -> list[Path]:
        """Return the videos that a table's entry may mean: one by its path, or all with its bare file name.

        A path is relative to the table's folder, or to a folder above it. It may start with the name of that folder,
        or with the dataset's location on another machine.
        """
        path = _normalize_path(entry)
        if path.name not in self._by_name:
            return []
        for base in self._list_bases(table):
            has_prefix = PureWindowsPath(entry).anchor or path.parts[:1] == (base.name,)
            for start in range(len(path.parts) if has_prefix else 1):
                candidate = _normalize_path(str(_make_absolute(base.joinpath(*path.parts[start:]))))
                if candidate in self._by_path:
                    return [self._by_path[candidate]]
        namesakes = self._by_name.get(str(path), [])
        below_table = [video for video in namesakes if video.is_relative_to(table.parent)]
        return below_table or namesakes

    def _list_bases(self, table: Path) -> list[Path]:
        """Return the table's folder, and those above it up to the dataset's folder."""
        top = _make_absolute(self.folder)
        return [base for base in _make_absolute(table).parents if base.is_relative_to(top)]


def _match_rows(table: Path, index: _VideoIndex, skipped: SkippedInputs) -> dict[Path, str]:
    """Return the caption of each video that a table lists. A caption may be empty."""
    captions: dict[Path, str] = {}
    for row in read_rows(table):
        place = f"{row.place} of {table}"
        if not isinstance(row.path, str) or not isinstance(row.caption, str):
            skipped.add("invalid rows", f"{table}, {row.place}", f"expected {EXPECTED_COLUMNS}, both as text")
            continue
        caption = " ".join(row.caption.split())
        matches = index.find(row.path.strip(), table)
        if not matches:
            reason = f"{place} lists it, but there is no such video below {index.folder}"
            skipped.add("rows whose video is missing", row.path, reason)
        elif len(matches) > 1:
            skipped.add("ambiguous rows", row.path, f"{place} matches {len(matches)} videos. Give its relative path")
        elif captions.setdefault(matches[0], caption) != caption:
            skipped.add("second captions", row.path, f"{place} gives it a second caption; only the first is used")
    return captions


def _make_absolute(path: Path) -> Path:
    """Return an absolute path without "..". Links are kept, because tables name them and not their targets."""
    return Path(os.path.normpath(path.absolute()))


def _normalize_path(text: str) -> PurePosixPath:
    """Return a path without the differences between systems: separators, Unicode form and the extension's case."""
    path = unicodedata.normalize("NFC", text.replace("\\", "/"))
    return PurePosixPath(re.sub(r"\.\w+$", lambda extension: extension[0].lower(), path))
