"""Reject a path whose images would be scored as frames, while video files below it are left out.

The images may be thumbnails, or the videos may be previews. Only the user knows which are meant.

Example:
    >>> [Path(pattern).as_posix() for pattern in _build_globs(Path("ours"), [Path("ours/videos/0.mp4")])]
    ['ours/*/*.mp4']
"""

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text
from bench._system.portability import join_arguments
from bench.errors import ConfigError
from bench.inputs.folders import VIDEO_EXTENSIONS, DiscoveredVideos
from bench.store.file_operations import is_visible
from metrics.decoding.images import IMAGE_EXTENSIONS

CommandFormatter = Callable[[Mapping[str, Sequence[str]]], str]
"""Returns a `score` command, given the paths that replace each of the current path arguments."""


def format_plain_command(replacements: Mapping[str, Sequence[str]]) -> str:
    """Return a `score` command without options, for callers that have no command line."""
    paths = [path for paths in replacements.values() for path in paths]
    return join_arguments(["python", "-m", "bench", "score", *paths])


def check_skipped_videos(sources: Sequence[DiscoveredVideos], format_command: CommandFormatter) -> None:
    """Raise ConfigError if any path argument has both, with the command that scores the videos."""
    scored = {Path(video).absolute() for source in sources for video in source.videos}
    replacements = {source.argument: [source.argument] for source in sources}
    scored_images: list[str] = []
    skipped: set[Path] = set()
    for source in sources:
        images = list(filter(_is_made_of_images, source.videos))
        if not images or source.metadata:  # A manifest states which videos are meant.
            continue
        roots = [source.argument] if os.path.isdir(source.argument) else images  # noqa: PTH112 - A glob may be long.
        files = [file for root in roots for file in _find_video_files(root) if file.absolute() not in scored]
        if files:
            scored_images += map(escape_text, images)
            skipped.update(files)
            replacements[source.argument] = _build_globs(Path(os.path.commonpath(roots)), files)
    if skipped:
        raise ConfigError(
            f"the images in {abbreviate(scored_images, 2)} would be scored as frames, without "
            f"{count_noun(len(skipped), 'video file')} such as {escape_text(str(min(skipped)))}. If the images are "
            "meant, pass a folder with nothing else, or list their folders in a --manifest. To score the videos, run: "
            f"{escape_text(format_command(replacements))}"
        )


def _is_made_of_images(video: str) -> bool:
    return Path(video).suffix.lower() in IMAGE_EXTENSIONS or os.path.isdir(video)  # noqa: PTH112 - It never raises.


def _find_video_files(root: str) -> Iterator[Path]:
    """Yield the visible video files below a folder, except those in results folders. Links are followed once."""
    visited = set()
    for folder, subfolders, names in os.walk(root, followlinks=True):
        is_results_folder = "run.json" in names and "cells" in subfolders
        if is_results_folder or os.path.realpath(folder) in visited:
            subfolders.clear()
            continue
        visited.add(os.path.realpath(folder))
        subfolders[:] = sorted(filter(is_visible, subfolders))
        files = (Path(folder, name) for name in names if is_visible(name))
        yield from (file for file in files if file.suffix.lower() in VIDEO_EXTENSIONS)


def _build_globs(root: Path, files: Sequence[Path]) -> list[str]:
    """Return one glob for each depth and file extension. Starting at `root`, the globs keep the model's name."""
    patterns = {Path(root, *["*"] * len(file.parent.relative_to(root).parts), f"*{file.suffix}") for file in files}
    return sorted(map(str, patterns))
