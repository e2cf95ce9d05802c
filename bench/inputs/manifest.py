r"""Read manifests: tables that list videos with their prompts, models and seeds.

Example:
    >>> import tempfile
    >>> file = Path(tempfile.mkdtemp()) / "videos.csv"
    >>> _ = file.write_text('path,prompt\nclips/a.mp4,"a red ball, then a blue one"\n')
    >>> read_manifest(file)[0].prompt
    'a red ball, then a blue one'
"""

import os
import re
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from urllib.parse import unquote

from bench._system.console import escape_text, log_message
from bench._system.urls import find_url
from bench.errors import ConfigError
from bench.inputs.extra_columns import format_extra_value, mask_secrets
from bench.inputs.file_names import extract_alphanumerics, tokenize_name
from bench.inputs.folders import VIDEO_EXTENSIONS
from bench.inputs.prompt_schedules import (
    SCHEDULE_COLUMNS,
    Schedule,
    Switches,
    normalize_integer,
    parse_frame_rate,
    parse_schedule,
)
from bench.inputs.tables.columns import COLUMN_ALIASES, INPUT_COLUMN_WORDS, TableSchema, normalize_column_name
from bench.inputs.tables.file_formats import PADDING_CHARS, refuse_nul
from bench.inputs.tables.reader import Row, Table, UnknownColumnsError, read_table
from bench.inputs.tables.text_prompts import is_file_name
from bench.inputs.unread_fields import read_video_rows
from metrics.decoding.source_checks import absolute_path

CORE_COLUMNS = ("path", "prompt", "method", "seed")
"""The columns that every release reads by these names. All other columns are copied to `VideoEntry.extra`."""

SEAMS_COLUMN = "seam_frames"
"""The column with a video's chunk boundaries. In a report's `videos.csv`, `seams` is the metric."""

MANIFEST_SCHEMA = TableSchema(
    "manifest", (*CORE_COLUMNS, "score_prompt", "fps", "style", SEAMS_COLUMN, *SCHEDULE_COLUMNS), ("path",)
)

WIDE_MANIFEST_SCHEMA = replace(MANIFEST_SCHEMA, required=("prompt", "method"))
"""The schema of a manifest in wide format, with one column of videos per model, seed or prompt."""

_PATH_WORDS = frozenset(COLUMN_ALIASES["path"]["words"])
_PATH_MODIFIERS = frozenset(COLUMN_ALIASES["path"]["modifiers"])
_METHOD_WORDS = frozenset(COLUMN_ALIASES["method"]["words"])

_SEED_TITLE = re.compile(r"(?:(?P<method>.*?)[\W_]*(?:seed|sample)[\W_]*)?(?P<seed>\d+)", re.IGNORECASE)
"""The title of a column with the videos of one seed, such as `0`, `seed 0` or `Wan, seed 0`."""

_URL = re.compile(r"(?:https?|file)://([^?#]+)", re.IGNORECASE)
"""A URL such as `https://a.org/1.mp4?x=1`. Group 1 is the host and the path."""


@dataclass(frozen=True)
class VideoEntry:
    """One external video, as the user's input describes it. Unknown values are empty.

    Attributes:
        path: a video file or a folder of frames. A name that is not valid UTF-8 contains surrogates, so print it with
            `bench._system.console.escape_text` and store it with `bench.store.json_files.write_json`.
        prompt: the prompt that the video was generated from.
        method: the model that generated the video.
        seed: the seed, as written in the manifest or the file name.
        extra: the manifest's other columns, as (name, value) pairs in their original order. Secrets are masked.
        score_prompt: the text that the video is scored against, if it is not `prompt`.
        fps: the frame rate that the manifest states, or 0 to use the file's frame rate.
        texts: the whole schedule, including `prompt`, if the prompt changes during the video.
        style: the phrase that names the prompt's style.
        tags: the prompt's tags in the prompt list.
        folder: the folder that names the model if `method` is empty. Defaults to the video's parent folder.
        model_in_name: the model that `{model}` in `--names` finds in the file's name.
        name_without_model: the rest of that name, which pairs the videos of several models if they have no prompt.
        paired_by: a short description of the source of the prompt, for the user.
        listed: the number of distinct prompts in the list that supplied the prompt, or 0 if no list did.
        seed_hint: a seed in the file's name or metadata. It is used if `seed` is empty and the hints are consistent.
        embedded_prompt: the prompt in the file's metadata.
        has_unread_prompts: True if that metadata has several prompts, or computes its prompt.
        in_list_order: True if the prompt was inferred only from the order of the files.
        switches: `texts` with its times in frames, once `bench.planning.external` has read the video's header.
        prompt_extra: the further columns of the prompt list, by name.
        seams: the chunk boundaries that the manifest states.
    """

    path: str
    prompt: str = ""
    method: str = ""
    seed: str = ""
    extra: tuple[tuple[str, str], ...] = ()
    score_prompt: str = ""
    fps: float = 0.0
    texts: Schedule = ()
    style: str = ""
    tags: tuple[str, ...] = ()
    folder: Path | None = field(default=None, compare=False)
    model_in_name: str = ""
    name_without_model: str = field(default="", compare=False)
    paired_by: str = field(default="", compare=False)
    listed: int = field(default=0, compare=False)
    seed_hint: int | None = field(default=None, compare=False)
    embedded_prompt: str = field(default="", compare=False)
    in_list_order: bool = field(default=False, compare=False)
    switches: Switches = field(default=Switches(), compare=False)
    has_unread_prompts: bool = field(default=False, compare=False)
    prompt_extra: Mapping[str, str] = field(default_factory=dict, compare=False)
    seams: tuple[int, ...] = ()

    @property
    def all_extra(self) -> tuple[tuple[str, str], ...]:
        """The further columns of the manifest, followed by those that only the prompt list has."""
        columns = dict(self.extra)
        for name, value in self.prompt_extra.items():
            columns.setdefault(name, value)
        return tuple(columns.items())

    @property
    def model_folder(self) -> Path:
        """The folder that names the video's model."""
        return self.folder or absolute_path(self.path).parent


def read_manifest(path: Path, has_interval: bool = False) -> list[VideoEntry]:
    """Return the videos of a manifest, in its order. Relative paths are resolved against the manifest's folder.

    `has_interval` says whether `--switch-every` gives the times of prompts that change.

    Raises:
        ConfigError: the table cannot be read, is empty, or has an invalid row.
    """
    name = f"manifest {escape_text(str(path))}"
    rows = read_video_rows(_read_table(path), name, has_interval)
    if not rows:
        raise ConfigError(f"{name} lists no videos. Add one row per video")
    videos = list(map(_parse_row, rows, mask_secrets(map(_read_other_columns, rows), name), strict=True))
    files = _resolve_paths(videos, path.parent, name)
    return [replace(video, path=file, paired_by=path.name) for video, file in zip(videos, files, strict=True)]


def _read_table(path: Path) -> Table:
    """Return a table with a `path` in each row. A table without that column is tried as a manifest in wide format."""
    try:
        return read_table(path, MANIFEST_SCHEMA)
    except UnknownColumnsError:
        with suppress(UnknownColumnsError):
            table = read_table(path, WIDE_MANIFEST_SCHEMA)
            if rows := _unpivot(table.rows, path.parent):
                return replace(table, rows=rows)
        raise


def _read_other_columns(row: Row) -> dict[str, str]:
    return {
        name: format_extra_value(value)
        for name, value in row.columns.items()
        if value is not None and normalize_column_name(name) not in CORE_COLUMNS
    }


def _parse_row(row: Row, extra: Mapping[str, str]) -> VideoEntry:
    """Convert a row to a video entry. The path stays as written."""
    values = {}
    for name, value in row.known.items():
        if name in ("prompt", SEAMS_COLUMN, *SCHEDULE_COLUMNS):
            continue
        if isinstance(value, bool) or not isinstance(value, str | int | float):
            raise ConfigError(f"{row.where}: `{name}` must be a string, not {value!r}")
        values[name] = str(value) if name == "path" else str(value).strip(PADDING_CHARS)
    if not values.get("path", "").strip(PADDING_CHARS):
        raise ConfigError(f"{row.where}: no `path`. Enter the video's file name, or delete the row")
    if "\0" in values["path"]:
        raise ConfigError(f"{row.where}: `path` contains a NUL byte, which is invalid in a file name. Remove it")
    schedule = parse_schedule(row.known, row.where)
    refuse_nul([*(segment.text for segment in schedule), values.get("score_prompt", "")], row.where)
    return VideoEntry(
        path=values["path"],
        prompt=schedule[0].text.strip(PADDING_CHARS) if schedule else "",
        method=values.get("method", ""),
        seed=normalize_integer(values.get("seed", "")),
        extra=tuple(extra.items()),
        score_prompt=values.get("score_prompt", ""),
        fps=parse_frame_rate(values.get("fps", ""), f"{row.where}: `fps`"),
        texts=schedule if len(schedule) > 1 else (),
        style=values.get("style", ""),
        seams=_parse_seams(row.known.get(SEAMS_COLUMN, ""), row.where),
    )


def _parse_seams(value: object, where: str) -> tuple[int, ...]:
    """Return the frames in a list, or in a cell such as `16,24` or `[16, 24]`."""
    numbers = [normalize_integer(word) for word in re.findall(r"[^\s,;\[\]]+", str(value))]
    if not all(re.fullmatch(r"[1-9][0-9]{0,8}", number) for number in numbers):
        raise ConfigError(f"{where}: `{SEAMS_COLUMN}` must be positive frame numbers, such as [16, 24], not {value!r}")
    return tuple(sorted({int(number) for number in numbers}))


# -- Locating the files ------------------------------------------------------------------------------------------------


def _resolve_paths(videos: Sequence[VideoEntry], folder: Path, name: str) -> list[str]:
    """Return the local file for each path in a manifest. Backslashes and surrounding spaces are tolerated.

    A manifest may come from another machine. URLs are therefore replaced by the files near the manifest whose paths
    end the same way, and so are all paths if none of them exists. If the manifest has only bare file names and no
    model column, the files may also be in one subfolder.

    Raises:
        ConfigError: a URL has no local file, or two paths resolve to the same file.
    """
    stated = [video.path.strip(PADDING_CHARS) for video in videos]
    are_bare_and_missing = not any(re.search(r"[\\/]", path) or _find_by_path_tail(folder, path) for path in stated)
    if are_bare_and_missing and not any(video.method for video in videos):
        subfolders = [entry for entry in folder.iterdir() if entry.is_dir() and _find_by_path_tail(entry, stated[0])]
        if len(subfolders) == 1:
            folder = subfolders[0]
            log_message(f"note: using the videos in {escape_text(str(folder))}")
    files = []
    for video, path in zip(videos, stated, strict=True):
        candidates = [str(folder / spelling) for spelling in (video.path, path, path.replace("\\", "/"))]
        files.append(next(filter(_exists, candidates), candidates[0]))

    all_missing = not any(map(_exists, files))
    relocated = {}
    for path in stated:
        is_url = bool(_URL.match(path))
        if (all_missing or is_url) and (file := _find_by_path_tail(folder, path)):
            relocated[path] = file
        elif is_url:
            raise ConfigError(f"{name}: {escape_text(path)} is a URL. Download the file into the manifest's folder")
    if all_missing and not relocated and (url := next(filter(find_url, stated), "")):
        raise ConfigError(f"{name}: {escape_text(url)} is a URL. Download a local copy into the manifest's folder")
    if len(set(relocated.values())) < len(relocated):
        raise ConfigError(f"{name}: several paths resolve to the same file. Arrange the videos in the listed folders")
    if relocated:
        path, file = next(iter(relocated.items()))
        log_message(
            f"note: {name}: using the videos in the manifest's folder, such as {escape_text(file)} for "
            f"{escape_text(path)}"
        )
    return [relocated.get(path, file) for path, file in zip(stated, files, strict=True)]


def _find_by_path_tail(folder: Path, path: str) -> str:
    """Return the file below a folder that matches the longest tail of a path or URL, or an empty string."""
    url = _URL.match(path)
    parts = [part for part in re.split(r"[\\/]+", unquote(url[1] if url else path.strip("\"'"))) if part]
    extensions = [""] if path.lower().endswith(tuple(VIDEO_EXTENSIONS)) else ["", *sorted(VIDEO_EXTENSIONS)]
    tails = (str(folder.joinpath(*parts[start:])) for start in range(len(parts)))
    return next(filter(_exists, (tail + extension for tail in tails for extension in extensions)), "")


def _exists(path: str) -> bool:
    return os.path.exists(path)  # noqa: PTH110 - Path.exists raises if the name is too long.


# -- Manifests in wide format ------------------------------------------------------------------------------------------


def _unpivot(rows: Sequence[Row], folder: Path) -> list[Row]:
    """Return one row per cell that names a video. Return no rows if the meaning of the columns is unclear.

    Columns of conditioning or reference videos are skipped. A column's videos may be in the subfolder of `folder` that
    is named after the column.
    """
    titles = dict.fromkeys(title for row in rows for title in row.columns)
    video_titles = [
        title
        for title in titles
        if any(_is_video(row.columns.get(title)) for row in rows)
        and INPUT_COLUMN_WORDS.isdisjoint(tokenize_name(title))
    ]
    other_titles = [title for title in titles if title not in video_titles]
    has_input_files = any(is_file_name(row.columns.get(title)) for row in rows for title in other_titles)
    is_single_column = len(video_titles) == 1
    is_path_column = is_single_column and not (_PATH_WORDS | _PATH_MODIFIERS).isdisjoint(tokenize_name(video_titles[0]))
    if is_single_column and not (is_path_column or has_input_files):
        return []  # The title may be an unknown word for "file" rather than the name of a model.

    present = {column for row in rows for column in row.known}
    implied = {
        title: {} if is_path_column else _interpret_title(title, video_titles, present) for title in video_titles
    }
    if not is_path_column and not all(values and present.isdisjoint(values) for values in implied.values()):
        return []
    subfolders = {extract_alphanumerics(entry.name): entry.name for entry in folder.iterdir() if entry.is_dir()}
    unpivoted = []
    for title in video_titles:
        for row in rows:
            if not _is_video(row.columns.get(title)):
                continue
            video = str(row.columns[title])
            in_subfolder = str(Path(subfolders.get(extract_alphanumerics(title), ""), video))
            path = in_subfolder if _exists(str(folder / in_subfolder)) else video
            known = {**row.known, **implied[title], **_find_companion_model(row, title), "path": path}
            others = {name: cell for name, cell in row.columns.items() if name not in video_titles}
            unread = {name: cell for name, cell in row.unread.items() if name in others}
            unpivoted.append(Row(row.where, known, others, unread))
    return unpivoted


def _find_companion_model(row: Row, title: str) -> dict[str, str]:
    """Return the `method` for a video column from its companion: `left_model` for `left`, `Model A` for `Video A`."""
    side = set(tokenize_name(title)) - _PATH_WORDS
    for name, cell in row.columns.items():
        words = set(tokenize_name(name))
        if words & _METHOD_WORDS and words - _METHOD_WORDS == side:
            return {"method": str(cell)}
    return {}


def _interpret_title(title: str, video_titles: Collection[str], present: Collection[str]) -> dict[str, str]:
    """Return the values that a video column's title implies.

    The title is a seed, or else the model or the prompt if the table has no column for it.
    """
    match = _SEED_TITLE.fullmatch(title)
    if match and all(map(_SEED_TITLE.fullmatch, video_titles)):
        return {column: match[column] for column in ("seed", "method") if match[column]}
    return next(({column: title} for column in ("method", "prompt") if column not in present), {})


def _is_video(cell: object) -> bool:
    """Return True if a cell is a URL or the name of a video file."""
    text = cell.strip().lower() if isinstance(cell, str) else ""
    return text.startswith(("http://", "https://")) or text.endswith(tuple(VIDEO_EXTENSIONS))
