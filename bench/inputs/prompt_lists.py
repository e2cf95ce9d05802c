"""Reads prompts: packaged lists, users' files and folders, and texts.

Lists of published benchmarks are not packaged; a file that holds one is recognised by its content.

Example:
    >>> suite = load_prompts("long50")
    >>> suite.label, len(suite.prompts)
    ('long50', 50)
"""

from __future__ import annotations

import os
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from importlib import resources
from pathlib import Path
from typing import TypeVar

from bench._system.console import escape_text, log_message
from bench.config.prompt import DIMENSION_PREFIX, Prompt, PromptSet, normalize_prompt
from bench.errors import ConfigError
from bench.inputs.known_lists import identify_known_list
from bench.inputs.manifest import VideoEntry
from bench.inputs.prompt_schedules import (
    CHUNK_COLUMNS,
    TimedText,
    compute_text_changes,
    describe_default_interval,
    normalize_integer,
    parse_schedule,
)
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.file_formats import decode_text, read_file_bytes
from bench.inputs.tables.reader import MAX_TEXT_LENGTH, TABLE_EXTENSIONS, Row, build_row, read_table
from bench.store.files import is_visible
from metrics.decoding.natural_order import natural_order

INLINE_PROMPTS_LABEL = "own prompts"
"""Label of prompts that a caller gives as texts."""

PROMPT_LIST_SCHEMA = TableSchema(
    "prompt list",
    (
        *("prompt", "score_prompt", "style", "auxiliary_info", "dimension", "id", "tags"),
        *("prompts", "prompt_index", "at", *CHUNK_COLUMNS),
    ),
    ("prompt", "prompts"),
)

VIDEOS = "videos.txt"
"""A file that names the video of each line of the list beside it, as data sets for training have it."""

SETTINGS = (".json", ".yaml", ".yml")
"""Endings of files in which programs keep the settings of a video, its prompt among them."""

LONGEST_NAME = 255
"""Characters of the longest value that may name a file."""

_ENDING = re.compile(r"\.[A-Za-z]\w{1,4}$")
"""What the name of a file ends with, and a sentence does not."""


@dataclass(frozen=True)
class ListedPrompt:
    """One entry of a list.

    Attributes:
        texts: what the video shows, one text after the other; nearly always one.
        id: its name in the list; empty for none.
        tags: what it exercises.
        score_prompt: text that scores its videos; empty for the prompt itself.
        where: of the entry, for messages.
        style: phrase that names the style; empty for none.
        cells: short values beside the text, by column: one of them may name its video.
    """

    texts: tuple[TimedText, ...]
    id: str = ""
    tags: tuple[str, ...] = ()
    score_prompt: str = ""
    where: str = ""
    style: str = ""
    cells: Mapping[str, str] = field(default_factory=dict, compare=False)

    @property
    def text(self) -> str:
        """The first text."""
        return self.texts[0].text

    @property
    def compared(self) -> tuple[str, ...]:
        """What makes it another prompt: the text that scores, or all texts with their moments."""
        if self.score_prompt:
            return (normalize_prompt(self.score_prompt),)
        return tuple(part for text in self.texts for part in (text.at, normalize_prompt(text.text)))


Scored = TypeVar("Scored", ListedPrompt, VideoEntry)


def list_packaged_sets() -> tuple[str, ...]:
    """Returns the names of the packaged prompt sets, sorted."""
    files = (entry.name for entry in resources.files("prompts").iterdir())
    return tuple(sorted(name.removesuffix(".jsonl") for name in files if name.endswith(".jsonl")))


def load_prompts(
    source: str | Sequence[str],
    fps: float = 10.0,
    switch_every: str = "",
    score_prompt: str | Sequence[str] = "",
    num_frames: int = 240,
) -> PromptSet:
    """Returns the prompts to make videos of: those of a list, each once.

    Args:
        source: as for `read_prompts`.
        fps: frames per second of the videos, for texts that change after seconds.
        switch_every: how long each text of a changing prompt is shown where the list does not say it.
        score_prompt: a second list whose texts score the videos, as for `read_prompts`.
        num_frames: of the videos, for texts that change with their chunks.

    Raises:
        ConfigError: as `read_prompts`, or two prompts have one id.
    """
    found = read_prompts(source, score_prompt)
    label = _label(source, found)
    once = {entry.compared: entry for entry in reversed(found)}
    entries = [entry for entry in found if once[entry.compared] is entry]
    if repeats := len(found) - len(entries):
        log_message(f"note: {label} repeats {repeats} of its prompts: each is made once, and --seeds makes more of it")
    if not switch_every and (guessed := describe_default_interval(entry.texts for entry in entries)):
        log_message(f"note: {label}: {guessed}")
    prompts: dict[str, Prompt] = {}
    for number, entry in enumerate(entries, start=1):
        name = _short(entry.id) or f"p{number:03d}"
        if name in prompts and any(entry.id == other.id for other in entries[: number - 1]):
            raise ConfigError(
                f"{entry.where}: the id {entry.id!r} has another prompt, too: make ids unique, or say with a column "
                "`prompt_index` that they are texts of one video"
            )
        name = f"{name}-{number}" if name in prompts else name
        changes = compute_text_changes(entry.texts, fps, switch_every, entry.where, num_frames)
        prompts[name] = Prompt(name, entry.text, entry.tags, changes, entry.score_prompt, entry.style)
    return PromptSet(label, tuple(prompts.values()))


def read_prompts(source: str | Sequence[str], score_prompt: str | Sequence[str] = "") -> tuple[ListedPrompt, ...]:
    """Returns the entries of a packaged set, of a user's file, or of a list of texts, repeats included.

    Args:
        source: a name from `list_packaged_sets()`, the path of a table that `bench.inputs.tables.reader` reads or of a folder with
            a text
            for each video, one text of several words, or a list of texts.
        score_prompt: a second such list: its n-th text scores the videos of the n-th prompt. Empty for none.

    Raises:
        ConfigError: an unknown name, a file that cannot be read, no prompts, or lists of different lengths.
    """
    entries = _entries(_rows(source), source if isinstance(source, str) else INLINE_PROMPTS_LABEL)
    return tuple(attach_score_prompts(score_prompt, entries, "prompts"))


def attach_score_prompts(source: str | Sequence[str], scored: Sequence[Scored], kind: str) -> list[Scored]:
    """Returns prompts or videos, as `kind` says, with the texts of a second list; as they are without one.

    Raises:
        ConfigError: it has more or fewer, one of them changes, or what `read_prompts` raises.
    """
    if not source:
        return list(scored)
    entries = read_prompts(source)
    if len(entries) != len(scored):
        raise ConfigError(f"--score-prompt has {len(entries)} texts for {len(scored)} {kind}: one for each")
    if changing := [entry.where for entry in entries if len(entry.texts) > 1]:
        raise ConfigError(f"{changing[0]}: this text changes, and --score-prompt takes one text for each video")
    return [
        replace(own, score_prompt=by.text, tags=tuple(dict.fromkeys(own.tags + by.tags)), style=by.style or own.style)
        for own, by in zip(scored, entries, strict=True)
    ]


def _label(source: str | Sequence[str], entries: Sequence[ListedPrompt]) -> str:
    """Returns what tables call a list: its packaged name, that of a published list, or the name of the file."""
    if not isinstance(source, str) or _is_text(source):
        return INLINE_PROMPTS_LABEL
    if source in list_packaged_sets():
        return source
    return identify_known_list([text.text for text in entry.texts] for entry in entries) or Path(source).name


def _rows(source: str | Sequence[str]) -> Sequence[Row]:
    if not isinstance(source, str):
        return [
            build_row(f"prompt {n}", {"prompt": text}, {"prompt": "prompt"}) for n, text in enumerate(source, start=1)
        ]
    if source in list_packaged_sets():
        with resources.as_file(resources.files("prompts").joinpath(f"{source}.jsonl")) as file:
            return read_table(file, PROMPT_LIST_SCHEMA).rows
    path = Path(source)
    if path.is_dir() and (texts := [file for file in path.glob("*.txt") if is_visible(file.name)]):
        files = map(Path, natural_order([str(file) for file in texts]).names)
        return [
            Row(str(file), {"prompt": read_caption(file), "id": file.stem}, {"id": file.stem, "video": file.name})
            for file in files
        ]
    if path.suffix.lower() in TABLE_EXTENSIONS:
        return _with_videos(read_table(path, PROMPT_LIST_SCHEMA).rows, path.with_name(VIDEOS))
    if _is_text(source):
        log_message(f"note: one prompt for all: {escape_text(source)}")
        return _rows([source])
    if path.is_file():
        raise ConfigError(f"unknown prompts {source!r}: save the file as .txt with one prompt a line, or as .csv")
    raise ConfigError(
        f"unknown prompts {source!r}: give one of {', '.join(list_packaged_sets())}, a file ({', '.join(TABLE_EXTENSIONS)}), or one text "
        "of several words"
    )


def _with_videos(rows: Sequence[Row], file: Path) -> Sequence[Row]:
    names = decode_text(read_file_bytes(file, VIDEOS), VIDEOS)[0].split("\n") if file.is_file() else []
    names = [name.strip() for name in names if name.strip()]
    if len(names) != len(rows):
        return rows
    return [replace(row, columns={**row.columns, VIDEOS: name}) for row, name in zip(rows, names, strict=True)]


def _is_text(source: str) -> bool:
    """Returns whether a word of the command is a prompt, and not the name of a file that is mistyped or no list."""
    one_line = len(source.strip().splitlines()) == 1
    return one_line and len(source.split()) > 1 and not _ENDING.search(source) and not os.path.lexists(source)


def _entries(rows: Sequence[Row], source: str) -> list[ListedPrompt]:
    """Returns the prompts of a table; several rows may be the texts of one video.

    Lists repeat a prompt for another use: each has the tags and the style of all that have its text.
    """
    if any({"group", "prompt_index"} & row.known.keys() or {"at", "id"} <= row.known.keys() for row in rows):
        rows = _joined(rows)
    entries = [_entry(row) for row in rows]
    if not entries:
        raise ConfigError(f"{source} holds no prompts: write one a line")
    if all(" " not in entry.text and _ENDING.search(entry.text) for entry in entries):
        raise ConfigError(
            f"{source} names files, such as {entries[0].text[:40]!r}, and no prompts: give a list of those"
        )
    repeats = defaultdict(list)
    for entry in entries:
        repeats[entry.texts].append(entry)
    tags = {texts: tuple(dict.fromkeys(tag for entry in own for tag in entry.tags)) for texts, own in repeats.items()}
    styles = {entry.texts: entry.style for entry in reversed(entries) if entry.style}
    return [replace(own, tags=tags[own.texts], style=own.style or styles.get(own.texts, "")) for own in entries]


def _joined(rows: Sequence[Row]) -> list[Row]:
    """Returns one row for all rows of a video, their texts in the order of `prompt_index`."""
    videos: dict[str, list[tuple[int, Row]]] = {}
    for row in rows:
        video = row.known.get("group", row.known.get("id"))
        if video is None:
            raise ConfigError(f"{row.where}: no `id`, which says of which video this text is")
        index = normalize_integer(str(row.known.get("prompt_index", "0")))
        if not (index.isascii() and index.isdigit()):
            raise ConfigError(f"{row.where}: `prompt_index` counts the texts of a video: give a whole number")
        parts = videos.setdefault(normalize_prompt(str(video)), [])
        if "prompt_index" in row.known and any(int(index) == other for other, _ in parts):
            raise ConfigError(f"{row.where}: the video {video!r} has another text with this `prompt_index`")
        parts.append((int(index), row))
    joined = []
    for parts in videos.values():
        parts.sort(key=lambda part: part[0])
        texts = [{"text": row.known.get("prompt"), "at": row.known.get("at", "")} for _, row in parts]
        first = parts[0][1]
        joined.append(replace(first, known={**first.known, "prompts": texts}))
    return joined


def _entry(row: Row) -> ListedPrompt:
    texts = parse_schedule(row.known, row.where)
    if not texts:
        raise ConfigError(f"{row.where}: no `prompt`: give a sentence")
    texts = tuple(replace(text, text=text.text.strip()) for text in texts)
    tags = row.known.get("tags", [])
    tags = [tags] if isinstance(tags, str) else tags
    if not isinstance(tags, list) or not all(isinstance(tag, str) for tag in tags):
        raise ConfigError(f"{row.where}: `tags` must be a list of strings")
    dimensions = row.known.get("dimension", [])
    tags = [
        *tags,
        *(f"{DIMENSION_PREFIX}{name}" for name in (dimensions if isinstance(dimensions, list) else [dimensions])),
    ]
    style = _style(row)
    if style and len(texts) > 1:
        raise ConfigError(f"{row.where}: `style` names that of one text, and this prompt changes: leave it out")
    cells = {name: str(value) for name, value in row.columns.items() if isinstance(value, str | int)}
    return ListedPrompt(
        texts,
        str(row.known.get("id", "")),
        tuple(tags),
        str(row.known.get("score_prompt", "")).strip(),
        row.where,
        style,
        {name: cell for name, cell in cells.items() if len(cell) <= LONGEST_NAME and cell != texts[0].text},
    )


def _style(row: Row) -> str:
    """Returns the phrase that names the style, which VBench keeps two levels deep."""
    about = row.known.get("auxiliary_info")
    inner = about.get("appearance_style") if isinstance(about, dict) else None
    style = inner.get("appearance_style") if isinstance(inner, dict) else None
    return str(row.known.get("style") or style or "").strip()


def _short(name: str) -> str:
    """Returns an id as tables and file names can show it; empty where nothing of it is left."""
    return re.sub(r"[^A-Za-z0-9._-]+", "-", normalize_prompt(name)).strip("-")[:64]


# -- texts beside videos -----------------------------------------------------------------------------------------------


def find_caption_file(video: Path) -> Path | None:
    """Returns where the text of a video stands: `a.txt`, `a.mp4.txt`, `a.caption` or `a.json`; None for none."""
    ways = (video.with_suffix(ending) for ending in (".txt", f"{video.suffix}.txt", ".caption", *SETTINGS))
    return next((way for way in ways if way.is_file()), None)


def read_caption(file: Path) -> str:
    """Returns the prompt in a file that holds no other; empty for settings or other data without a clear prompt.

    Raises:
        ConfigError: a text cannot be read, or is too long for a prompt.
    """
    if file.suffix.lower() in SETTINGS:
        with suppress(ConfigError):  # programs keep anything in such files
            rows = read_table(file, PROMPT_LIST_SCHEMA, quiet=True).rows
            prompt = rows[0].known.get("prompt") if len(rows) == 1 else None
            return " ".join(prompt.split()) if isinstance(prompt, str) else ""
        return ""
    name = f"text of a video {escape_text(str(file))}"
    text, _ = decode_text(read_file_bytes(file, name), name)
    if len(text) > MAX_TEXT_LENGTH:
        raise ConfigError(f"{name} has {len(text):,} characters; at most {MAX_TEXT_LENGTH:,} are read")
    return " ".join(text.split())
