"""Resolve a path argument (a file, a folder or a glob) to videos, and find the tables next to them.

Example:
    >>> import tempfile
    >>> folder = Path(tempfile.mkdtemp())
    >>> for name in ("2.mp4", "10.ts", "prompts.txt", "notes.md"):
    ...     (folder / name).touch()
    >>> source = discover_videos(str(folder))
    >>> [Path(video).name for video in source.videos], source.prompts.name
    (['2.mp4', '10.ts'], 'prompts.txt')
"""

import glob
import os
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from bench._system.console import escape_text, log_message
from bench._system.portability import quote_argument, quote_folder_entries
from bench.errors import ConfigError
from bench.inputs.file_names import select_prompt_folders
from bench.inputs.playlists import refuse_segments
from bench.inputs.tables.reader import TABLE_EXTENSIONS
from bench.inputs.thumbnails import drop_thumbnails
from bench.store.file_operations import is_visible, read_error
from generators.paths import exists, is_dir, is_file, is_symlink
from metrics.decoding.images import IMAGE_EXTENSIONS, pillow_errors
from metrics.decoding.natural_order import natural_order
from metrics.decoding.numpy_files import array_videos
from metrics.decoding.source_checks import ARRAY_EXTENSIONS, absolute_path, stored_file
from metrics.errors import VideoError

VIDEO_EXTENSIONS = frozenset(
    [
        *(".264", ".265", ".3g2", ".3gp", ".apng", ".asf", ".avi", ".avif", ".dv", ".f4v"),
        *(".flv", ".gif", ".h264", ".h265", ".hevc", ".ivf", ".m2ts", ".m2v", ".m4v", ".mj2"),
        *(".mjpeg", ".mjpg", ".mkv", ".mov", ".mp4", ".mpeg", ".mpg", ".mts", ".mxf", ".nut"),
        *(".obu", ".ogv", ".ts", ".vob", ".webm", ".wmv", ".y4m"),
    ]
)
"""Extensions that count as videos when a folder is scanned. Other files are scored only if they are named directly."""

ANIMATED_IMAGE_EXTENSIONS = frozenset({".png", ".webp"})
"""Extensions of images that may be animated. A folder of animated images contains videos, not the frames of one."""

ARCHIVE_EXTENSIONS = frozenset({".7z", ".gz", ".rar", ".tar", ".tgz", ".zip"})

METADATA_STEMS = ("metadata", "manifest")
"""Names, without the extension, of a manifest inside a folder of videos."""

PROMPT_LIST_STEMS = ("prompts", "prompt", "captions")
"""Names, without the extension, of a prompt list inside a folder of videos."""


@dataclass(frozen=True)
class DiscoveredVideos:
    """The videos that one path argument refers to.

    Attributes:
        argument: the file, folder or glob as the user wrote it.
        videos: at least one path, in natural sort order.
        metadata: the manifest in the folder, if there is one.
        prompts: the prompt list in the folder, if there is one.
    """

    argument: str
    videos: Sequence[str]
    metadata: Path | None = None
    prompts: Path | None = None


def discover_videos(argument: str) -> DiscoveredVideos:
    """Resolve a file, a folder or a glob to videos.

    A missing file with a video extension may be temporarily unavailable, and a folder of unrecognized files may be
    meant as frames. Both are returned as videos, and fail individually during scoring.

    Raises:
        ConfigError: the path is mistyped, an archive, an empty folder, or a folder with both videos and images.
    """
    path = Path(argument)
    videos = _expand_glob(argument) if _is_glob(argument) else _scan_folder(path)
    if videos:
        return DiscoveredVideos(
            argument, _unpack_arrays(videos), _find_table(path, METADATA_STEMS), _find_table(path, PROMPT_LIST_STEMS)
        )
    if _is_glob(argument):
        raise ConfigError(f"no videos to score: nothing matches {escape_text(argument)}. Check the pattern")
    if path.suffix.lower() in ARCHIVE_EXTENSIONS and is_file(path):
        raise ConfigError(f"{escape_text(argument)} is an archive. Unpack it, and pass the folder")
    refuse_segments(map(str, filter(is_dir, list_visible_entries(path))), argument)  # Segments may end in .m4s.
    may_hold_frames = any(
        not is_dir(entry) and entry.suffix.lower() not in TABLE_EXTENSIONS for entry in list_visible_entries(path)
    )
    if not may_hold_frames and path.suffix.lower() not in VIDEO_EXTENSIONS | ANIMATED_IMAGE_EXTENSIONS:
        check_video_path(argument)
    return DiscoveredVideos(argument, _unpack_arrays([argument]))


def skip_empty_folders(arguments: Sequence[str]) -> Sequence[str]:
    """Return the arguments without the folders that have no videos yet, unless no argument would remain."""
    empty = [argument for argument in arguments if _is_empty_folder(Path(argument))]
    if len(empty) == len(arguments):
        return arguments
    for folder in empty:
        log_message(f"note: {escape_text(folder)} contains no videos yet and is skipped")
    return [argument for argument in arguments if argument not in empty]


def _is_empty_folder(path: Path) -> bool:
    """Return whether a path is a folder with nothing but tables, logs and other such folders."""
    if not os.path.isdir(path):  # noqa: PTH112 - Path.is_dir raises if the name is too long.
        return False
    return all(
        _is_empty_folder(entry) if is_dir(entry) else entry.suffix.lower() in (*TABLE_EXTENSIONS, ".log")
        for entry in list_visible_entries(path)
    )


def _unpack_arrays(videos: Iterable[str]) -> list[str]:
    """Return the paths, with each NumPy file replaced by the videos in it."""
    unpacked = []
    for video in videos:
        contents = [video]
        if Path(video).suffix.lower() in ARRAY_EXTENSIONS:
            with suppress(VideoError):  # Scoring reports this error for the file.
                contents = list(map(str, array_videos(Path(video))))
        unpacked += contents
    return unpacked


def check_video_path(path: str) -> None:
    """Raise ConfigError unless a path is an existing file or a folder of images."""
    if not os.path.lexists(stored_file(Path(path))):
        raise ConfigError(f"no such file or folder: {escape_text(path)}; check the path")
    if is_dir(Path(path)) and not _contains_images(Path(path)):
        raise ConfigError(f"{escape_text(path)} contains no videos; check the path")


def list_visible_entries(folder: Path) -> list[Path]:
    """Return the sorted entries of a folder, without hidden ones. A path that is not a folder has no entries."""
    is_folder = os.path.isdir(folder)  # noqa: PTH112 - Path.is_dir raises if the name is too long.
    return sorted(entry for entry in folder.iterdir() if is_visible(entry.name)) if is_folder else []


def _scan_folder(folder: Path) -> Sequence[str]:
    """Return the videos in a folder, or else in its subfolders. A folder with the frames of one video has none."""
    entries = list_visible_entries(folder)
    try:
        files = [entry for entry in entries if not is_dir(entry)]
    except OSError as cause:
        raise read_error(Path(cause.filename or folder), cause) from cause
    videos = [file for file in files if file.suffix.lower() in VIDEO_EXTENSIONS or _is_broken_link(file)]
    images = drop_thumbnails([file for file in files if file.suffix.lower() in IMAGE_EXTENSIONS], videos)
    if videos and images:
        globs = " ".join(sorted({quote_argument(str(folder / f"*{video.suffix}")) for video in videos}))
        raise ConfigError(
            f"{escape_text(str(folder))} contains both videos ({len(videos)}) and images ({len(images)}). To score the "
            f"videos, pass {escape_text(globs)}. If the images are the frames of one video, list the folder in a "
            "--manifest"
        )
    if images and not (images[0].suffix.lower() in ANIMATED_IMAGE_EXTENSIONS and _is_animated(images[0])):
        return []
    paths = list(map(str, videos or images or filter(_contains_frames, entries)))
    if not paths:
        paths = [video for entry in entries for video in _scan_folder(entry)]
    if not paths:  # Arrays next to other videos are usually latents or features, so they are the last resort.
        paths = [str(file) for file in files if file.suffix.lower() in ARRAY_EXTENSIONS]
    return natural_order(paths).names


def _is_broken_link(path: Path) -> bool:
    return is_symlink(path) and not exists(path)


def _is_animated(path: Path) -> bool:
    from PIL import Image

    with suppress(*pillow_errors()), Image.open(path) as image:
        return bool(getattr(image, "is_animated", False))
    return False


def _contains_images(folder: Path) -> bool:
    return any(entry.suffix.lower() in IMAGE_EXTENSIONS for entry in list_visible_entries(folder))


def _contains_frames(folder: Path) -> bool:
    entries = list_visible_entries(folder)
    images = [entry for entry in entries if entry.suffix.lower() in IMAGE_EXTENSIONS]
    videos = [entry for entry in entries if entry.suffix.lower() in VIDEO_EXTENSIONS]
    return bool(drop_thumbnails(images, videos))


def _find_table(folder: Path, stems: Collection[str]) -> Path | None:
    """Return the table in a folder whose name, without the extension, is one of `stems`."""
    files = list_visible_entries(folder)
    tables = [file for file in files if file.stem.lower() in stems and file.suffix.lower() in TABLE_EXTENSIONS]
    if len(tables) > 1:
        names = " and ".join(escape_text(str(file)) for file in tables)
        raise ConfigError(f"{names} both describe the videos in their folder. Keep only one of them there")
    return tables[0] if tables else None


# -- Globs -------------------------------------------------------------------------------------------------------------


def _is_glob(argument: str) -> bool:
    """Return True if an argument has wildcards and is not the literal name of a file or folder."""
    return glob.has_magic(argument) and not os.path.lexists(argument)


def _split_glob(argument: str) -> tuple[Path, tuple[str, ...]]:
    """Split a path into its literal prefix and the parts from the first wildcard on. Existing names are literal."""
    root = Path()
    parts = Path(argument).parts
    while parts and (not glob.has_magic(parts[0]) or os.path.lexists(root / parts[0])):
        root /= parts[0]
        parts = parts[1:]
    return root, parts


def _expand_glob(argument: str) -> Sequence[str]:
    """Return the visible paths that match a glob, in natural sort order."""
    root, wildcards = _split_glob(argument)
    pattern = str(Path(glob.escape(str(root)), *wildcards))
    paths = glob.glob(pattern, recursive=True)  # noqa: PTH207 - Path.glob takes relative patterns only.
    return natural_order([path for path in paths if all(map(is_visible, Path(path).relative_to(root).parts))]).names


def expand_folder_globs(arguments: Iterable[str]) -> list[str]:
    """Replace each glob that matches folders of videos with its matches.

    Each folder then becomes one model, whether the glob is expanded by the shell, quoted, or passed from Python.
    """
    expanded: list[str] = []
    for argument in arguments:
        matches = _expand_glob(argument) if _is_glob(argument) and "**" not in argument else ()
        expanded += matches if any(_scan_folder(Path(match)) for match in matches) else [argument]
    return expanded


# -- Folders of models -------------------------------------------------------------------------------------------------


def find_model_folders(argument: str, videos: Sequence[str]) -> list[Path]:
    """Return the folder that names the model of each video of a path argument.

    This is the folder argument itself, or the literal prefix of a glob. If a glob's wildcards match the folders of
    several models, and some contain several videos, it is the matched folder.
    """
    root = absolute_path(_split_glob(argument)[0])
    if root not in absolute_path(videos[0]).parents:
        return [absolute_path(video).parent for video in videos]
    if depth := _find_model_depth(argument):
        folders = [root.joinpath(*absolute_path(video).relative_to(root).parts[:depth]) for video in videos]
        if len(set(folders)) < len(folders):
            return folders
    return [root] * len(videos)


def _find_model_depth(argument: str) -> int:
    """Return the depth below a glob's literal prefix at which folders are models, or 0 if it covers one model.

    `model*/*.mp4` and `*/samples/*.mp4` match the folders of several models. `ours/*/*.mp4` is one model.
    """
    folders = _split_glob(argument)[1][:-1]
    for depth, part in enumerate(folders, start=1):
        if glob.has_magic(part) and (part != "*" or not all(map(glob.has_magic, folders[depth:]))):
            return 0 if part == "**" else depth
    return 0


def check_subfolders(argument: str, videos: Sequence[str], prompts: Sequence[str]) -> None:
    """Guard against scoring the subfolders of several models as one model.

    Subfolders that are named after prompts are accepted. So is a single subfolder, such as `ours/videos`, or
    `ours/ours` from an unpacked archive. A glob explicitly asks for one model, so it only gets a note.

    Raises:
        ConfigError: the argument is a folder whose subfolders may be different models.
    """
    parents = {stored_file(Path(video)).parent for video in videos}
    root = Path(os.path.commonpath(list(parents)))
    subfolders = {parent.relative_to(root).parts[0] for parent in parents - {root}}
    are_prompts = select_prompt_folders(subfolders, prompts) == subfolders
    model_per_folder = escape_text(quote_folder_entries(root))
    if subfolders and not _is_glob(argument) and not (prompts and are_prompts):
        first = Path(videos[0]).relative_to(argument)
        single_model = escape_text(
            quote_argument(str(Path(argument, *["*"] * (len(first.parts) - 1), f"*{first.suffix}")))
        )
        raise ConfigError(
            f"{escape_text(argument)} contains subfolders of videos. If each subfolder is a model, pass "
            f"{model_per_folder}. If one model generated all videos, pass {single_model}"
        )
    if len(subfolders) > 1 and not are_prompts and not _find_model_depth(argument):
        log_message(
            f"note: {argument} scores {len(subfolders)} folders as one model. If each folder is a model, run: "
            f"python -m bench score {model_per_folder}"
        )
