"""Resolve `--reference` if it names videos: a folder, a glob or a single file."""

import glob
import os
from collections.abc import Iterable, Sequence
from pathlib import Path

from bench.inputs.folders import discover_videos, expand_folder_globs


def add_reference_paths(paths: Sequence[str], reference: str) -> list[str]:
    """Return the paths of a command, and the reference's paths if they are not among them."""
    if not _names_files(reference):
        return list(paths)
    given = {Path(path).resolve() for path in paths}
    return [*paths, *(path for path in expand_folder_globs([reference]) if Path(path).resolve() not in given)]


def select_reference_videos(reference: str, videos: Iterable[str]) -> list[str]:
    """Return the videos that `reference` names or contains; none if it is the name of a model."""
    if not _names_files(reference):
        return []
    named = [reference] if os.path.lexists(reference) else discover_videos(reference).videos
    targets = {_resolve_folders(Path(path)) for path in named}
    resolved = {video: _resolve_folders(Path(video)) for video in videos}
    return [video for video, path in resolved.items() if not targets.isdisjoint((path, *path.parents))]


def _names_files(reference: str) -> bool:
    """Return whether `reference` is a path or a glob with a match. A model's title may contain brackets, too."""
    if not reference or os.path.lexists(reference):
        return bool(reference)
    return next(glob.iglob(reference, recursive=True), None) is not None  # noqa: PTH207 - Path.glob is relative


def _resolve_folders(path: Path) -> Path:
    """Resolve links to folders only. A link to a video belongs to the folder that holds the link."""
    is_folder = os.path.isdir(path)  # noqa: PTH112 - Path.is_dir raises for a stored video in a private folder.
    return path.resolve() if is_folder else path.parent.resolve() / path.name
