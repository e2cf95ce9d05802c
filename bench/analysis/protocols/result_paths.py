"""Read the paths in VBench's result files, which may come from Windows, and may name clips instead of videos.

Source: VBench 45e79ec, `vbench2_beta_long/utils.py` and `temporal_flickering.py`, and `static_filter.py`.
"""

import posixpath
import re
from collections.abc import Collection

_FILTER_OUTPUT = r"(?:temporal_filtered_cilps/filtered_videos/)?filtered_clips/"
"""The subfolder of the videos to which VBench-Long copies the static clips. The misspelling is VBench's."""

_CLIP_PATHS = (
    re.compile(
        rf"(?P<folder>(?:[^/]*/)*?){_FILTER_OUTPUT}(?:[^/]+/)*?(?P<name>[^/]+?)(?:-Scene-\d+)?_(?:\d+|full)\.mp4"
    ),
    re.compile(r"(?P<folder>.*/|)split_clip/(?P<name>[^/]+?)(?:-Scene-\d+)?/"),
)
"""The start of the path of a clip of VBench-Long, with and without its filter for static videos."""

_FILTERED = re.compile(r"(?:^|/)filtered_(?:clips|videos)/")

_DRIVE = re.compile(r"[A-Za-z]:[/\\]")

_NOT_WINDOWS = re.compile(r'^/[^/]|"|split_clip/|filtered_clips/')
"""An absolute POSIX path, a character that Windows forbids, or a folder that VBench joined with a slash."""


def normalize_paths(paths: Collection[str]) -> dict[str, str]:
    r"""Return one spelling for each path in a list, with slashes. Outside Windows, a backslash is part of a name.

    Example:
        >>> [*normalize_paths(["./out\\a fox.mp4", "c:\\out\\an owl.mp4"]).values()]
        ['out/a fox.mp4', 'C:/out/an owl.mp4']
        >>> [*normalize_paths(["out/AC\\DC.mp4", "out/an owl.mp4"]).values()]
        ['out/AC\\DC.mp4', 'out/an owl.mp4']
    """
    is_windows = all("\\" in path and not _NOT_WINDOWS.search(path) for path in paths)
    normalized = {}
    for path in paths:
        if _DRIVE.match(path):
            with_slashes = path[0].upper() + path[1:].replace("\\", "/")
        else:
            with_slashes = path.replace("\\", "/") if is_windows else path
        normalized[path] = posixpath.normpath(with_slashes)
    return normalized


def find_source_video(path: str) -> str:
    """Return the video from which VBench-Long cut a clip, or "" if a normalized path does not name a clip.

    Example:
        >>> find_source_video("ours/split_clip/0-0_ema/0-0_ema_006.mp4/0-0.mp4")
        'ours/0-0_ema.mp4'
        >>> find_source_video("ours/temporal_filtered_cilps/filtered_videos/filtered_clips/0-0_006.mp4")
        'ours/0-0.mp4'
    """
    for pattern in _CLIP_PATHS:
        if match := pattern.match(path):
            return f"{match['folder']}{match['name']}.mp4"
    return ""


def is_filtered(path: str) -> bool:
    """Return whether a normalized path is in the output of the static filter."""
    return _FILTERED.search(path) is not None
