"""Read the rows of a table of captions: CSV, JSON Lines, a JSON list, or a list of videos beside a list of prompts.

`PATH_COLUMNS` and `CAPTION_COLUMNS` list the accepted column names. Text must be UTF-8, UTF-16 or UTF-32.
"""

import csv
import io
import json
import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

CSV_EXTENSIONS = (".csv", ".tsv")
JSON_LINES_EXTENSIONS = (".jsonl", ".ndjson")
PATH_COLUMNS = ("file_name", "filename", "video_path", "media_path", "file_path", "path", "video", "file")
CAPTION_COLUMNS = ("caption", "prompt", "text", "description")
EXPECTED_COLUMNS = f"a path ({', '.join(PATH_COLUMNS)}) and a caption ({', '.join(CAPTION_COLUMNS)})"

VIDEO_LISTS = ("videos.txt", "video.txt")
PROMPT_LISTS = ("prompt.txt", "prompts.txt", "caption.txt", "captions.txt")
"""The names of finetrainers' pair of files. Each line of the second is the caption of that line of the first."""


class NoCaptionsError(ValueError):
    """Raised for a table that is about something other than captions."""


class Row(NamedTuple):
    """A row of a table. `place` is its line, or its position in a JSON list. Its values may have any type."""

    place: str
    path: object
    caption: object


def read_rows(table: Path) -> Iterator[Row]:
    """Yield the rows of a table.

    Raises:
        NoCaptionsError: the table has no columns for paths and captions.
        ValueError: the table is malformed.
    """
    extension = table.suffix.lower()
    if extension in CSV_EXTENSIONS:
        return _read_csv(table)
    if extension in (*JSON_LINES_EXTENSIONS, ".json"):
        return _read_json(table)
    if table.name.lower() in (*VIDEO_LISTS, *PROMPT_LISTS):
        return _read_list_pair(table)
    raise ValueError(
        f"{table} is not a folder, a CSV file, a JSON file or finetrainers' videos.txt. Pass the folder of the videos"
    )


def read_text(file: Path, errors: str = "strict") -> str:
    """Read a file in UTF-8, UTF-16 or UTF-32, with or without a byte order mark."""
    try:
        content = file.read_bytes()
        return content.decode(json.detect_encoding(content), errors)
    except (OSError, UnicodeDecodeError) as error:
        raise ValueError(f"{file.name!r} cannot be read ({error}). Save it as UTF-8") from error


def _read_lines(file: Path, errors: str = "strict") -> list[str]:
    return io.StringIO(read_text(file, errors), newline=None).readlines()


def _read_csv(table: Path) -> Iterator[Row]:
    """Yield the rows below the header, which also determines the delimiter."""
    # The encoding matters only if the table has captions.
    start = next((index for index, line in enumerate(_read_lines(table, "replace")) if _is_header(line)), None)
    if start is None:
        raise NoCaptionsError(f"{table} needs a header with {EXPECTED_COLUMNS}")
    lines = _read_lines(table)[start:]
    delimiter = max(",;\t|", key=lines[0].count)
    reader = csv.reader(lines, delimiter=delimiter, skipinitialspace=True, strict=True)
    try:
        header = next(reader)
        for cells in reader:
            if "".join(cells[len(header) :]).strip():
                raise csv.Error("more cells than the header has")
            if "".join(cells).strip() and cells != header:
                yield _select_cells(f"line {start + reader.line_num}", dict(zip(header, cells, strict=False)))
    except csv.Error as error:
        raise ValueError(f'{table}, line {start + reader.line_num}: {error}. Quote captions: "a cat, a dog"') from error


def _is_header(line: str) -> bool:
    names = {_normalize_column(cell) for cell in re.split(r"[,;\t|]", line)}
    return not names.isdisjoint(PATH_COLUMNS) and not names.isdisjoint(CAPTION_COLUMNS)


def _read_json(table: Path) -> Iterator[Row]:
    """Yield the rows of a JSON list of objects, or of a file with one object per line."""
    keys = {_normalize_column(key) for key in re.findall(r'"([^"\n]{1,40})"\s*:', read_text(table, "replace"))}
    has_paths = not keys.isdisjoint(PATH_COLUMNS)
    has_captions = has_paths and not keys.isdisjoint(CAPTION_COLUMNS)
    is_json_lines = table.suffix.lower() in JSON_LINES_EXTENSIONS
    try:
        is_list = not is_json_lines and read_text(table).lstrip().startswith("[")
        objects = list(_parse_json_list(table) if is_list else _parse_json_lines(table))
    except ValueError as error:
        if has_captions:
            raise
        raise NoCaptionsError(str(error)) from error
    selects_videos = is_json_lines and has_paths  # Their captions may be in text files.
    if not (has_captions or selects_videos):
        raise NoCaptionsError(f"{table} needs objects with {EXPECTED_COLUMNS}")
    for place, cells in objects:
        yield _select_cells(place, cells)


def _parse_json_list(table: Path) -> Iterator[tuple[str, Mapping[str, object]]]:
    try:
        items = json.loads(read_text(table))
    except (ValueError, RecursionError) as error:
        raise ValueError(f"{table} is not valid JSON ({error}). Write a list of objects") from error
    for number, item in enumerate(items, start=1):
        yield f"item {number}", item if isinstance(item, dict) else {}


def _parse_json_lines(table: Path) -> Iterator[tuple[str, Mapping[str, object]]]:
    for number, line in enumerate(_read_lines(table), start=1):
        try:
            if line.strip():
                yield f"line {number}", {**json.loads(line)}
        except (ValueError, TypeError, RecursionError) as error:
            raise ValueError(f"{table}, line {number} is not a JSON object. Write one object per line") from error


def _read_list_pair(table: Path) -> Iterator[Row]:
    """Yield the rows of a list of videos and the list of prompts beside it. `table` is either of them."""
    files = {file.name.lower(): file for file in table.parent.iterdir() if file.is_file()}
    video_list, prompt_list = (
        table if table.name.lower() in names else next((files[name] for name in names if name in files), None)
        for names in (VIDEO_LISTS, PROMPT_LISTS)
    )
    if video_list is None or prompt_list is None:
        missing = VIDEO_LISTS[0] if video_list is None else PROMPT_LISTS[0]
        raise NoCaptionsError(f"{table} needs a file {missing} beside it, with one line for each of its lines")
    paths, prompts = _read_filled_lines(video_list), _read_filled_lines(prompt_list)
    if len(paths) > len(prompts) and prompts.keys() < paths.keys() and max(paths) in prompts:
        prompts = {line: prompts.get(line, "") for line in paths}  # A blank line is an empty caption.
    if len(paths) != len(prompts):  # With a missing line, every later video would get the wrong caption.
        raise ValueError(
            f"{video_list} lists {len(paths)} videos, but {prompt_list.name} has {len(prompts)} captions. "
            "Give each video one line in both files"
        )
    for (path_line, path), (prompt_line, prompt) in zip(paths.items(), prompts.items(), strict=True):
        yield Row(f"line {path_line if table == video_list else prompt_line}", path, prompt)


def _read_filled_lines(file: Path) -> dict[int, str]:
    """Return the lines that are not blank, by their numbers."""
    return {number: line.strip() for number, line in enumerate(_read_lines(file), start=1) if line.strip()}


def _select_cells(place: str, row: Mapping[str, object]) -> Row:
    cells = {_normalize_column(name): value for name, value in row.items() if value}
    path = next((cells[name] for name in PATH_COLUMNS if name in cells), None)
    caption = next((cells[name] for name in CAPTION_COLUMNS if name in cells), "")
    return Row(place, path, caption)


@lru_cache(maxsize=256)
def _normalize_column(name: str) -> str:
    return "_".join(re.findall(r"[A-Z]?[a-z]+|[A-Z]+|\d+", name)).lower()
