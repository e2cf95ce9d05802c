"""Says what a folder or a pattern on the command line stands for: its videos, what describes them, what is left out.

Example:
    >>> import tempfile
    >>> folder = Path(tempfile.mkdtemp())
    >>> for name in ("2.mp4", "10.ts", "prompts.txt", "notes.md"):
    ...     (folder / name).touch()
    >>> content = read_folder(folder)
    >>> [Path(video).name for video in content.videos], content.prompts.name, content.left_out
    (['2.mp4', '10.ts'], 'prompts.txt', ('notes.md',))
"""

from __future__ import annotations

import glob
import os
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from bench.config.messages import printable
from bench.errors import ConfigError
from bench.store.files import is_visible
from bench.videos.table import ENDINGS
from metrics.decoding.pictures import PICTURES
from metrics.natural_order import NaturalOrder, natural_order

VIDEOS = frozenset(
    [
        *(".264", ".265", ".3g2", ".3gp", ".apng", ".asf", ".avi", ".avif", ".dv", ".f4v"),
        *(".flv", ".gif", ".h264", ".h265", ".hevc", ".ivf", ".m2ts", ".m2v", ".m4v", ".mj2"),
        *(".mjpeg", ".mjpg", ".mkv", ".mov", ".mp4", ".mpeg", ".mpg", ".mts", ".mxf", ".nut"),
        *(".obu", ".ogv", ".ts", ".vob", ".webm", ".wmv", ".y4m"),
    ]
)
"""File name endings of the videos that a folder stands for; any other file is scored where it is named."""

MOVING = frozenset({".png", ".webp"})
"""Endings of pictures that can move; a folder of such files holds videos, not the frames of one."""

ARCHIVES = frozenset({".7z", ".gz", ".rar", ".tar", ".tgz", ".zip"})

METADATA, PROMPTS = ("metadata", "manifest"), ("prompts", "prompt", "captions")
"""Names, without their endings, of the files that describe the videos beside them."""


@dataclass(frozen=True)
class FolderContent:
    """What lies in a folder.

    Attributes:
        videos: files, and folders of pictures, in their natural order; none if the folder is itself one video.
        doubt: why their order cannot be known; empty if it can.
        metadata: a table that names them; None for none.
        prompts: a list of prompts; None for none.
        left_out: names of everything else, sorted.
        below: the videos of its folders, where it has none itself.
    """

    videos: tuple[str, ...] = ()
    doubt: str = ""
    metadata: Path | None = None
    prompts: Path | None = None
    left_out: tuple[str, ...] = ()
    below: tuple[str, ...] = ()


EMPTY = FolderContent()


def read_folder(folder: Path) -> FolderContent:
    """Returns what lies in a folder; nothing if its pictures are the frames of one video, or if it is no folder.

    Raises:
        ConfigError: it holds videos and pictures: what is meant cannot be known.
    """
    if not _is_folder(folder):
        return EMPTY
    entries = sorted(entry for entry in folder.iterdir() if is_visible(entry.name))
    files = [entry for entry in entries if not entry.is_dir()]
    videos = [file for file in files if file.suffix.lower() in VIDEOS or (file.is_symlink() and not file.exists())]
    pictures = [file for file in files if file.suffix.lower() in PICTURES and file not in videos]
    if pictures and not videos and _moves(pictures[0]):
        videos, pictures = pictures, []
    named = {video.stem for video in videos}
    pictures = [picture for picture in pictures if picture.stem not in named]  # others are covers of the videos
    if videos and pictures:
        endings = " ".join(sorted({f"'{folder}/*{video.suffix}'" for video in videos}))
        raise ConfigError(
            f"{printable(str(folder))} holds videos ({len(videos)}) and pictures ({len(pictures)}): name the videos, "
            f"{printable(endings)}; or, if the pictures are the frames of one video, name the folder in a --manifest"
        )
    if pictures:
        return EMPTY
    folders = [entry for entry in entries if entry.is_dir()]
    videos = videos or [entry for entry in folders if _holds_pictures(entry)]
    order = natural_order([str(video) for video in videos])
    below = natural_order([video for entry in folders for video in _videos_of(entry)] if not videos else [])
    metadata, prompts = (_beside(files, names) for names in (METADATA, PROMPTS))
    others = [printable(entry.name) for entry in entries if entry not in {*videos, metadata, prompts}]
    return FolderContent(
        order.names, order.doubt or below.doubt, metadata, prompts, tuple(others) if videos else (), below.names
    )


def _is_folder(path: Path | str) -> bool:
    return os.path.isdir(path)  # noqa: PTH112 - Path.is_dir raises where a name is too long for the disk


def _moves(picture: Path) -> bool:
    from PIL import Image, UnidentifiedImageError

    if picture.suffix.lower() not in MOVING:
        return False
    try:
        with Image.open(picture) as opened:
            return bool(getattr(opened, "is_animated", False))
    except (OSError, UnidentifiedImageError, Image.DecompressionBombError):
        return False


def _holds_pictures(folder: Path) -> bool:
    return any(entry.suffix.lower() in PICTURES and is_visible(entry.name) for entry in folder.iterdir())


def _videos_of(folder: Path) -> Sequence[str]:
    content = read_folder(folder)
    return content.videos or content.below


def _beside(files: Iterable[Path], names: Collection[str]) -> Path | None:
    """Returns the table that has one of these names.

    Raises:
        ConfigError: there are several.
    """
    found = [file for file in files if file.stem.lower() in names and file.suffix.lower() in ENDINGS]
    if len(found) > 1:
        both = " and ".join(printable(str(file)) for file in found)
        raise ConfigError(f"{both} both describe the videos beside them: keep one, or name it on the command line")
    return found[0] if found else None


# -- words that lead nowhere -------------------------------------------------------------------------------------------


def nothing_there(path: str) -> str:
    """Returns why a path leads to no video; empty if it may lead to one."""
    if _is_folder(path):
        return "" if _holds_pictures(Path(path)) else f"{printable(path)} holds no videos"
    return "" if os.path.lexists(path) else f"no such file or folder: {printable(path)}"


def refuse_slip(word: str) -> None:
    """Raises ConfigError for a word of the command that is mistyped, or names an empty folder.

    A file that is called like a video may be away for a while, and a folder of other files may be meant as frames: they
    are videos that fail.
    """
    path = Path(word)
    if path.suffix.lower() in ARCHIVES and path.is_file():
        raise ConfigError(f"{printable(word)} is an archive: unpack it, and name the folder")
    if _is_folder(word):
        files = [entry for entry in path.iterdir() if is_visible(entry.name) and not entry.is_dir()]
        meant = any(file.suffix.lower() not in ENDINGS for file in files)
    else:
        meant = path.suffix.lower() in VIDEOS | MOVING
    if not meant and (reason := nothing_there(word)):
        raise ConfigError(f"{reason}; check the path")


# -- patterns ----------------------------------------------------------------------------------------------------------


def is_pattern(word: str) -> bool:
    """Returns whether a word stands for the files that it matches, and not for a file or folder of this very name."""
    return glob.has_magic(word) and not os.path.lexists(word)


def literal_root(word: str) -> Path:
    """Returns the part of a pattern before its first wildcard; a folder that exists has none."""
    root = Path()
    for part in Path(word).parts:
        if glob.has_magic(part) and not os.path.lexists(root / part):
            break
        root /= part
    return root


def matches(word: str) -> NaturalOrder:
    """Returns what a pattern matches, in its natural order; brackets and stars of folders that exist are no pattern."""
    root = literal_root(word)
    pattern = Path(glob.escape(str(root)), *Path(word).parts[len(root.parts) :])
    found = glob.glob(str(pattern), recursive=True)  # noqa: PTH207 - Path.glob is relative
    return natural_order([path for path in found if all(map(is_visible, Path(path).relative_to(root).parts))])


def with_matched_folders(words: Iterable[str]) -> list[str]:
    """Returns the words of a command, with the folders of videos that a pattern matches in its place.

    So each is a row, as it is where the shell expands the pattern: quotes and Python change nothing.
    """
    found: list[str] = []
    for word in words:
        names = matches(word).names if is_pattern(word) and "**" not in word else ()
        found += names if any(_videos_of(Path(name)) for name in names) else [word]
    return found
