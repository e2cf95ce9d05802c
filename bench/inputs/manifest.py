r"""Reads manifests: tables that name videos, their prompts, rows and seeds.

Example:
    >>> import tempfile
    >>> file = Path(tempfile.mkdtemp()) / "videos.csv"
    >>> _ = file.write_text('path,prompt\nclips/a.mp4,"a red ball, then a blue one"\n')
    >>> read_manifest(file)[0].prompt
    'a red ball, then a blue one'
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from urllib.parse import unquote

from bench._system.console import escape_text, log_message
from bench.errors import ConfigError
from bench.inputs.file_names import extract_alphanumerics, tokenize_name
from bench.inputs.folders import VIDEO_EXTENSIONS
from bench.inputs.prompt_schedules import CHUNK_COLUMNS, TimedText, normalize_integer, parse_frame_rate, parse_schedule
from bench.inputs.tables.columns import COLUMN_ALIASES, INPUT_COLUMN_WORDS, TableSchema, normalize_column_name
from bench.inputs.tables.file_formats import PADDING_CHARS
from bench.inputs.tables.reader import Row, UnknownColumnsError, read_table
from bench.inputs.tables.text_prompts import is_file_name
from metrics.decoding.sources import absolute_path

CORE_COLUMNS = ("path", "prompt", "method", "seed")
"""The columns of a manifest that every release reads by these names; all others are carried along."""

MANIFEST_SCHEMA = TableSchema(
    "manifest", (*CORE_COLUMNS, "prompts", "score_prompt", "fps", "style", *CHUNK_COLUMNS), ("path",)
)

SIDE_BY_SIDE = replace(MANIFEST_SCHEMA, needed=("prompt", "method"))
"""Those of a sheet with a column of videos for each model, seed or prompt."""

_SAMPLE = re.compile(r"(?:(.*?)[\W_]*(?:seed|sample)[\W_]*)?(\d+)", re.IGNORECASE)
"""The head of a column with the videos of one seed, such as `0`, `seed 0` or `Wan, seed 0`."""

_LINK = re.compile(r"(?:https?|file)://([^?#]+)", re.IGNORECASE)


@dataclass(frozen=True)
class VideoEntry:
    """One video made elsewhere.

    Attributes:
        path: video file or folder of pictures. A name that is not UTF-8 holds surrogates, as Python gives it:
            `bench._system.console.escape_text` makes it fit to print, `bench.store.files.write_json` writes it.
        prompt: text it was made from; empty if unknown.
        method: group it is averaged in; empty if unknown.
        seed: as the manifest gives it.
        extra: further columns, as (name, text), in the order of the manifest.
        score_prompt: text that scores it in place of the prompt; empty for the prompt.
        fps: frames per second as the manifest states them; 0 for those of the file.
        texts: all texts of a prompt that changes, `prompt` included; empty for one that does not.
        style: phrase that names the style of the prompt; empty for none.
        tags: those of the prompt in its list.
        folder: after which its row is called where the manifest does not say it; None for the one in which it lies.
        paired_by: what gave it its prompt, a few words; empty if it has none.
        listed: different prompts in the list from which it has its own; 0 where no list gave it.
        seed_hint: a seed that its name or its file mentions. It is used if `seed` is empty and the hint fits.
        embedded_prompt: the prompt that its file stores; empty if there is none.
        in_list_order: whether its prompt follows from the order of the files alone.
    """

    path: str
    prompt: str = ""
    method: str = ""
    seed: str = ""
    extra: tuple[tuple[str, str], ...] = ()
    score_prompt: str = ""
    fps: float = 0.0
    texts: tuple[TimedText, ...] = ()
    style: str = ""
    tags: tuple[str, ...] = ()
    folder: Path | None = field(default=None, compare=False)
    paired_by: str = field(default="", compare=False)
    listed: int = field(default=0, compare=False)
    seed_hint: int | None = field(default=None, compare=False)
    embedded_prompt: str = field(default="", compare=False)
    in_list_order: bool = field(default=False, compare=False)

    @property
    def model_folder(self) -> Path:
        """The folder after which its row is called."""
        return self.folder or absolute_path(self.path).parent


def read_manifest(path: Path) -> list[VideoEntry]:
    """Returns the videos of a table, in its order; paths in it are relative to its folder.

    Raises:
        ConfigError: what `read_table` raises, or a row without a path; with the row.
    """
    rows, name = _rows(path), f"manifest {escape_text(str(path))}"
    if not rows:
        raise ConfigError(f"{name} names no videos: write one a row")
    videos = [_video(row) for row in rows]
    paths = _found(videos, path.parent, name)
    return [replace(video, path=own, paired_by=path.name) for video, own in zip(videos, paths, strict=True)]


def _rows(path: Path) -> Sequence[Row]:
    """Returns the rows of a manifest, one a video; where it has columns of videos, one for each of their cells."""
    try:
        return read_table(path, MANIFEST_SCHEMA).rows
    except UnknownColumnsError:
        with suppress(UnknownColumnsError):
            if rows := _one_video_a_row(read_table(path, SIDE_BY_SIDE).rows, path.parent):
                return rows
        raise


def _video(row: Row) -> VideoEntry:
    """Returns the video of a row, its path as it is written."""
    values = {}
    for name, value in row.known.items():
        if name not in ("prompt", "prompts", *CHUNK_COLUMNS):
            if isinstance(value, bool) or not isinstance(value, str | int | float):
                raise ConfigError(f"{row.where}: `{name}` must be a text, not {value!r}")
            values[name] = str(value) if name == "path" else str(value).strip(PADDING_CHARS)
    if not values.get("path", "").strip(PADDING_CHARS):
        raise ConfigError(f"{row.where}: no `path`")
    if "\0" in values["path"]:
        raise ConfigError(f"{row.where}: `path` holds a zero byte, which no file name does")
    texts = parse_schedule(row.known, row.where)
    further = {
        name: value
        for name, value in row.columns.items()
        if value is not None and normalize_column_name(name) not in CORE_COLUMNS
    }
    return VideoEntry(
        values["path"],
        texts[0].text.strip(PADDING_CHARS) if texts else "",
        values.get("method", ""),
        normalize_integer(values.get("seed", "")),
        tuple((name, _cell(value)) for name, value in further.items()),
        values.get("score_prompt", ""),
        parse_frame_rate(values.get("fps", ""), f"{row.where}: `fps`"),
        texts if len(texts) > 1 else (),
        values.get("style", ""),
    )


def _cell(value: object) -> str:
    """Returns a further value as text; lists and objects as JSON."""
    text = json.dumps(value, ensure_ascii=False) if isinstance(value, dict | list) else str(value)
    return text.encode("utf-8", "backslashreplace").decode()


# -- where the videos are ----------------------------------------------------------------------------------------------


def _found(videos: Sequence[VideoEntry], folder: Path, name: str) -> list[str]:
    r"""Returns where the paths of a manifest lead; one written with `\`, or among blanks, is found here, too.

    In place of links, and of all paths if none of them is here, stand the files beside the manifest that end like them;
    bare names of one model's videos may be those in one folder beside it.

    Raises:
        ConfigError: a link has no such file, or two paths have the same.
    """
    stated, paths = [video.path.strip(PADDING_CHARS) for video in videos], []
    are_bare = not any(re.search(r"[\\/]", own) or _beside(folder, own) for own in stated)
    if are_bare and not any(video.method for video in videos):
        below = [entry for entry in folder.iterdir() if entry.is_dir() and _beside(entry, stated[0])]
        if len(below) == 1:
            (folder,) = below
            log_message(f"note: videos are taken from {escape_text(str(folder))}")
    for video, own in zip(videos, stated, strict=True):
        ways = [str(folder / way) for way in (video.path, own, own.replace("\\", "/"))]
        paths.append(next(filter(_exists, ways), ways[0]))
    lost = not any(map(_exists, paths))
    found = {own: file for own in stated if (lost or _LINK.match(own)) and (file := _beside(folder, own))}
    if away := [own for own in stated if _LINK.match(own) and own not in found]:
        raise ConfigError(
            f"{name}: {escape_text(away[0])} is a link: download it, and put the file beside the manifest"
        )
    if len({*found.values()}) < len(found):
        raise ConfigError(f"{name}: several videos are called alike: put them into folders as the manifest has them")
    if found:
        own, file = next(iter(found.items()))
        log_message(
            f"note: {name}: videos are taken from beside it, such as {escape_text(file)} for {escape_text(own)}"
        )
    return [found.get(own, path) for path, own in zip(paths, stated, strict=True)]


def _beside(folder: Path, path: str) -> str:
    """Returns the file in a folder that ends as a path or link does, the longest such end first; empty for none."""
    link = _LINK.match(path)
    parts = [part for part in re.split(r"[\\/]+", unquote(link[1] if link else path.strip("\"'"))) if part]
    ends = [""] if path.lower().endswith(tuple(VIDEO_EXTENSIONS)) else ["", *sorted(VIDEO_EXTENSIONS)]
    ways = (str(folder.joinpath(*parts[start:])) + end for start in range(len(parts)) for end in ends)
    return next(filter(_exists, ways), "")


def _exists(path: str) -> bool:
    return os.path.exists(path)  # noqa: PTH110 - Path.exists raises for long names


# -- a column of videos for each model ---------------------------------------------------------------------------------


def _one_video_a_row(rows: Sequence[Row], folder: Path) -> list[Row]:
    """Returns a row for every cell that names a video; nothing if it cannot be known which columns hold them.

    Videos that others were made from are left out. Beside the table, in `folder`, one that is called after a column may
    hold its videos.
    """
    columns = dict.fromkeys(title for row in rows for title in row.columns)
    files = [title for title in columns if any(_is_video(row.columns.get(title)) for row in rows)]
    titles = [title for title in files if not {*tokenize_name(title)} & INPUT_COLUMN_WORDS]
    inputs = any(is_file_name(row.columns.get(title)) for row in rows for title in columns if title not in titles)
    is_plain = len(titles) == 1 and bool(
        {*tokenize_name(titles[0])} & {*COLUMN_ALIASES["path"]["words"], *COLUMN_ALIASES["path"]["beside"]}
    )
    if len(titles) == 1 and not (is_plain or inputs):  # a word for "file" that we do not know
        return []
    known = {column for row in rows for column in row.known}
    heads = {title: {} if is_plain else _said_by(title, titles, known) for title in titles}
    if not all(is_plain or (head and not head.keys() & known) for head in heads.values()):
        return []
    own = {extract_alphanumerics(entry.name): entry.name for entry in folder.iterdir() if entry.is_dir()}
    found = []
    for title in titles:
        for row in (row for row in rows if _is_video(row.columns.get(title))):
            video = str(row.columns[title])
            inside = str(Path(own.get(extract_alphanumerics(title), ""), video))
            path = inside if _exists(str(folder / inside)) else video
            others = {name: cell for name, cell in row.columns.items() if name not in titles}
            found.append(Row(row.where, {**row.known, **heads[title], **_model_of(row, title), "path": path}, others))
    return found


def _model_of(row: Row, title: str) -> dict[str, str]:
    """Returns the method that a column such as `left_model` or `Model A` gives the video in `left` or `Video A`."""
    side, models = {*tokenize_name(title)} - {*COLUMN_ALIASES["path"]["words"]}, {*COLUMN_ALIASES["method"]["words"]}
    for name, cell in row.columns.items():
        if models & {*tokenize_name(name)} and {*tokenize_name(name)} - models == side:
            return {"method": str(cell)}
    return {}


def _said_by(title: str, titles: Collection[str], known: Collection[str]) -> dict[str, str]:
    """Returns what a head says of its videos: a seed (`Wan, seed 0`), or the model or prompt that rows lack."""
    if (sample := _SAMPLE.fullmatch(title)) and all(map(_SAMPLE.fullmatch, titles)):
        return {"seed": sample[2], **({"method": sample[1]} if sample[1] else {})}
    return next(({column: title} for column in ("method", "prompt") if column not in known), {})


def _is_video(cell: object) -> bool:
    """Returns whether a cell is the name of a video file or a link."""
    text = cell.strip().lower() if isinstance(cell, str) else ""
    return text.startswith(("http://", "https://")) or text.endswith(tuple(VIDEO_EXTENSIONS))
