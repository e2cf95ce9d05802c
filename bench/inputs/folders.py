"""Finds the videos that a word of the command stands for, a file, a folder or a pattern, and what lies beside them.

Example:
    >>> import tempfile
    >>> folder = Path(tempfile.mkdtemp())
    >>> for name in ("2.mp4", "10.ts", "prompts.txt", "notes.md"):
    ...     (folder / name).touch()
    >>> found = find(str(folder))
    >>> [Path(video).name for video in found.videos], found.prompts.name
    (['2.mp4', '10.ts'], 'prompts.txt')
"""

from __future__ import annotations

import glob
import os
import shlex
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from bench._system.console import escape_text, log_message
from bench.errors import ConfigError
from bench.inputs.file_names import select_prompt_folders
from bench.inputs.tables.reader import TABLE_EXTENSIONS
from bench.store.files import is_visible
from metrics.decoding.arrays import array_videos
from metrics.decoding.images import IMAGE_EXTENSIONS
from metrics.decoding.natural_order import natural_order
from metrics.decoding.sources import ARRAY_EXTENSIONS, absolute_path, stored_file
from metrics.errors import VideoError

VIDEO_EXTENSIONS = frozenset(
    [
        *(".264", ".265", ".3g2", ".3gp", ".apng", ".asf", ".avi", ".avif", ".dv", ".f4v"),
        *(".flv", ".gif", ".h264", ".h265", ".hevc", ".ivf", ".m2ts", ".m2v", ".m4v", ".mj2"),
        *(".mjpeg", ".mjpg", ".mkv", ".mov", ".mp4", ".mpeg", ".mpg", ".mts", ".mxf", ".nut"),
        *(".obu", ".ogv", ".ts", ".vob", ".webm", ".wmv", ".y4m"),
    ]
)
"""File name endings of the videos that a folder stands for; any other file is scored where it is named."""

ANIMATED_IMAGE_EXTENSIONS = frozenset({".png", ".webp"})
"""Endings of pictures that can move; a folder of such files holds videos, not the frames of one."""

ARCHIVE_EXTENSIONS = frozenset({".7z", ".gz", ".rar", ".tar", ".tgz", ".zip"})

METADATA, PROMPTS = ("metadata", "manifest"), ("prompts", "prompt", "captions")
"""Names, without their endings, of the files that describe the videos beside them."""


@dataclass(frozen=True)
class DiscoveredVideos:
    """The videos of a word of the command, at least one, in their natural order.

    Attributes:
        metadata: a table in their folder that names them; None for none.
        prompts: a list of prompts in their folder; None for none.
    """

    word: str
    videos: Sequence[str]
    metadata: Path | None = None
    prompts: Path | None = None


def discover_videos(word: str) -> DiscoveredVideos:
    """Returns what a word of the command stands for.

    A file that is called like a video may be away for a while, and a folder of other files may be meant as frames: they
    are videos that fail.

    Raises:
        ConfigError: the word is mistyped, or names an archive, an empty folder, or one of videos and pictures.
    """
    path = Path(word)
    if videos := _matches(word) if _is_pattern(word) else _videos_in(path):
        return DiscoveredVideos(word, _unpack_arrays(videos), _table_in(path, METADATA), _table_in(path, PROMPTS))
    if _is_pattern(word):
        raise ConfigError(f"no videos to score: nothing matches {escape_text(word)}")
    if path.suffix.lower() in ARCHIVE_EXTENSIONS and path.is_file():
        raise ConfigError(f"{escape_text(word)} is an archive: unpack it, and name the folder")
    others = [
        entry
        for entry in list_visible_entries(path)
        if not entry.is_dir() and entry.suffix.lower() not in TABLE_EXTENSIONS
    ]
    if not others and path.suffix.lower() not in VIDEO_EXTENSIONS | ANIMATED_IMAGE_EXTENSIONS:
        check_video_path(word)
    return DiscoveredVideos(word, _unpack_arrays([word]))


def _unpack_arrays(videos: Iterable[str]) -> list[str]:
    """Return the paths, with each NumPy file replaced by the videos in it."""
    unpacked = []
    for video in videos:
        inside = [video]
        if Path(video).suffix.lower() in ARRAY_EXTENSIONS:
            with suppress(VideoError):  # Scoring reports this error for the file.
                inside = list(map(str, array_videos(Path(video))))
        unpacked += inside
    return unpacked


def check_video_path(path: str) -> None:
    """Raises ConfigError if a path leads to no file and to no folder of pictures."""
    if not os.path.lexists(stored_file(Path(path))):
        raise ConfigError(f"no such file or folder: {escape_text(path)}; check the path")
    if Path(path).is_dir() and not _holds_pictures(Path(path)):
        raise ConfigError(f"{escape_text(path)} holds no videos; check the path")


def list_visible_entries(folder: Path) -> list[Path]:
    """Returns what lies in a folder and is not hidden, sorted; nothing for a path that is no folder."""
    is_folder = os.path.isdir(folder)  # noqa: PTH112 - Path.is_dir raises where a name is too long for the disk
    return sorted(entry for entry in folder.iterdir() if is_visible(entry.name)) if is_folder else []


def _videos_in(folder: Path) -> Sequence[str]:
    """Returns the videos of a folder, else those of its folders; nothing if it holds the frames of one video."""
    entries = list_visible_entries(folder)
    files = [entry for entry in entries if not entry.is_dir()]
    videos = [
        file for file in files if file.suffix.lower() in VIDEO_EXTENSIONS or (file.is_symlink() and not file.exists())
    ]
    covered = {video.stem for video in videos}
    pictures = [file for file in files if file.suffix.lower() in IMAGE_EXTENSIONS and file.stem not in covered]
    if videos and pictures:
        endings = " ".join(sorted({f"'{folder}/*{video.suffix}'" for video in videos}))
        raise ConfigError(
            f"{escape_text(str(folder))} holds videos ({len(videos)}) and pictures ({len(pictures)}): name the videos, "
            f"{escape_text(endings)}; or, if the pictures are the frames of one video, name the folder in a --manifest"
        )
    if pictures and not (pictures[0].suffix.lower() in ANIMATED_IMAGE_EXTENSIONS and _moves(pictures[0])):
        return []
    found = [*map(str, videos or pictures or filter(_holds_pictures, entries))]
    found = found or [video for entry in entries for video in _videos_in(entry)]
    # Arrays next to other videos are usually latents or features, so they count only if there is nothing else.
    return natural_order(found or [str(file) for file in files if file.suffix.lower() in ARRAY_EXTENSIONS]).names


def _moves(picture: Path) -> bool:
    from PIL import Image

    with suppress(OSError, Image.DecompressionBombError), Image.open(picture) as opened:
        return bool(getattr(opened, "is_animated", False))
    return False


def _holds_pictures(folder: Path) -> bool:
    return any(entry.suffix.lower() in IMAGE_EXTENSIONS for entry in list_visible_entries(folder))


def _table_in(folder: Path, names: Collection[str]) -> Path | None:
    """Returns the table in a folder that has one of these names; None for none."""
    found = [
        file
        for file in list_visible_entries(folder)
        if file.stem.lower() in names and file.suffix.lower() in TABLE_EXTENSIONS
    ]
    if len(found) > 1:
        both = " and ".join(escape_text(str(file)) for file in found)
        raise ConfigError(f"{both} both describe the videos beside them: keep one, or name it on the command line")
    return found[0] if found else None


# -- patterns ----------------------------------------------------------------------------------------------------------


def _is_pattern(word: str) -> bool:
    """Returns whether a word stands for the files that it matches, and not for a file or folder of this very name."""
    return glob.has_magic(word) and not os.path.lexists(word)


def _split(word: str) -> tuple[Path, tuple[str, ...]]:
    """Returns a word up to its first wildcard, and the parts from there on; a folder that exists has none."""
    root, parts = Path(), Path(word).parts
    while parts and (not glob.has_magic(parts[0]) or os.path.lexists(root / parts[0])):
        root, parts = root / parts[0], parts[1:]
    return root, parts


def _matches(word: str) -> Sequence[str]:
    """Returns what a pattern matches, in its natural order."""
    root, wild = _split(word)
    found = glob.glob(str(Path(glob.escape(str(root)), *wild)), recursive=True)  # noqa: PTH207 - Path.glob is relative
    return natural_order([path for path in found if all(map(is_visible, Path(path).relative_to(root).parts))]).names


def expand_folder_globs(words: Iterable[str]) -> list[str]:
    """Returns the words of a command, with the folders of videos that a pattern matches in its place.

    So each is a row, as it is where the shell expands the pattern: quotes and Python change nothing.
    """
    found: list[str] = []
    for word in words:
        names = _matches(word) if _is_pattern(word) and "**" not in word else ()
        found += names if any(_videos_in(Path(name)) for name in names) else [word]
    return found


# -- folders of models -------------------------------------------------------------------------------------------------


def find_model_folders(word: str, videos: Sequence[str]) -> list[Path]:
    """Returns the folder after which the row of each video of a word is called.

    That is the folder that it names, or the part of a pattern before its wildcards; where these stand for folders of
    several models, with several videos each, it is the model's.
    """
    root, depth = absolute_path(_split(word)[0]), _depth_of_models(word)
    if root not in absolute_path(videos[0]).parents:
        return [absolute_path(video).parent for video in videos]
    models = [root.joinpath(*absolute_path(video).relative_to(root).parts[:depth]) for video in videos] if depth else []
    return models if len({*models}) < len(models) else [root] * len(videos)


def _depth_of_models(word: str) -> int:
    """Returns how many folders below its literal part a pattern goes down to those of single models; 0 for none.

    `model*/*.mp4` and `*/samples/*.mp4` name folders of models; `ours/*/*.mp4` is all that one model made.
    """
    parts = _split(word)[1][:-1]
    for depth, part in enumerate(parts, start=1):
        if glob.has_magic(part) and (part != "*" or not all(map(glob.has_magic, parts[depth:]))):
            return 0 if part == "**" else depth
    return 0


def check_subfolders(word: str, videos: Sequence[str], prompts: Sequence[str]) -> None:
    """Says how to make a row of each folder below a word, unless they are called after prompts: they may be models.

    One folder alone is no question: `ours/videos`, or `ours/ours` as archives are unpacked.

    Raises:
        ConfigError: the word is a folder, and no pattern that asks for one row.
    """
    parents = {stored_file(Path(video)).parent for video in videos}
    root = Path(os.path.commonpath([*parents]))
    folders = {parent.relative_to(root).parts[0] for parent in parents - {root}}
    of_prompts = select_prompt_folders(folders, prompts) == folders
    each = escape_text(f"{shlex.quote(f'{root}/') if root.parts else ''}*")
    if folders and not _is_pattern(word) and not (prompts and of_prompts):
        first = Path(videos[0]).relative_to(word)
        one = escape_text(repr(str(Path(word, *["*"] * (len(first.parts) - 1), f"*{first.suffix}"))))
        raise ConfigError(
            f"{escape_text(word)} holds folders of videos: if each is a model's, name them, {each}; if one model made "
            f"all, name the videos, {one}"
        )
    if len(folders) > 1 and not of_prompts and not _depth_of_models(word):
        line = f"python -m bench score {each}"
        log_message(
            f"note: {word} makes one row of {len(folders)} folders; if each is a model's, make a row of each: {line}"
        )
