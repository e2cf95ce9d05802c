"""Read the paths in VBench's result files, which may come from Windows, and may name clips instead of videos.

Source: VBench 45e79ec, `vbench2_beta_long/utils.py` and `temporal_flickering.py`, and `static_filter.py`.
"""

import posixpath
import re
from collections.abc import Collection, Set

from bench._system.console import normalize_nfc

_FILTER_OUTPUT = r"(?:temporal_filtered_cilps/filtered_videos/)?filtered_clips/"
"""The subfolder of the videos to which VBench-Long copies the static clips. The misspelling is VBench's."""

_FILTERED_CLIP = re.compile(
    rf"(?P<folder>(?:[^/]*/)*?){_FILTER_OUTPUT}(?:[^/]+/)*?(?P<name>[^/]+?)(?:-Scene-\d+)?_(?:\d+|full)\.mp4"
)
"""The start of the path of a clip that VBench-Long's filter for static videos has kept."""

_CLIP = re.compile(r"(?P<folder>.*/|)split_clip/(?P<name>[^/]+)/")
"""The start of the path of any other clip."""

_CLIP_NUMBER = re.compile(r"[^/]*_(\d{3,5})\.mp4(?:/|$)")
"""The name of a clip within its folder. The only clip of a very short video has no number."""

_SCENE = re.compile(r"-Scene-\d+$")
"""The suffix of a clip's folder if VBench-Long has split the video at its cuts."""

_DRIVE = re.compile(r"[a-z]:/")

_BACKSLASH_IN_NAME = re.compile(r'"|split_clip/([^/]+)/\1_|filtered_clips/[^/]+_\d+\.mp4$')
"""A character that Windows forbids, or a clip whose whole name follows a slash."""


def normalize_paths(paths: Collection[str]) -> dict[str, str]:
    r"""Return one spelling for each path in a list, with slashes.

    A backslash separates folders, unless the list shows that it is part of a video's name: by the form of the path, or
    by other videos in the folder before it.

    Example:
        >>> [*normalize_paths(["./out\\a fox.mp4", "c:\\out\\an owl.mp4"]).values()]
        ['out/a fox.mp4', 'C:/out/an owl.mp4']
        >>> [*normalize_paths(["out/AC\\DC.mp4", "out/an owl.mp4"]).values()]
        ['out/AC\\DC.mp4', 'out/an owl.mp4']
    """
    with_slashes = _replace_backslashes(paths)
    normalized = {}
    for original in paths:
        path = with_slashes.get(original, original)
        if _DRIVE.match(path):
            path = path[0].upper() + path[1:]
        normalized[original] = posixpath.normpath(path)
    return normalized


def _replace_backslashes(paths: Collection[str]) -> dict[str, str]:
    """Return those paths of a list whose backslashes separate folders, each with slashes instead."""
    candidates = [path for path in paths if "\\" in path and not _BACKSLASH_IN_NAME.search(path)]
    if not candidates:
        return {}
    folders = {posixpath.dirname(path) for path in paths if "/" in path and "\\" not in path}
    return {path: path.replace("\\", "/") for path in candidates if posixpath.dirname(path) not in folders}


def find_full_spellings(lists: Collection[Set[str]]) -> dict[str, str]:
    """Return the longer spelling of each folder whose path is the tail of exactly one other folder's.

    Args:
        lists: The normalized folders in each list of videos. Within one list, a folder has only one spelling.

    Example:
        >>> find_full_spellings([{"../videos/ours"}, {"/project/videos/ours"}, {"v"}, {"step1/v"}, {"step2/v"}])
        {'../videos/ours': '/project/videos/ours'}
    """
    components = {}
    for folder in sorted(set().union(*lists)):
        components[folder] = tuple(name for name in folder.split("/") if name not in ("", ".."))
    by_tail: dict[tuple[str, ...], list[str]] = {}
    spellings = {}
    for folder, names in sorted(components.items(), key=lambda item: -len(item[1])):
        longer = by_tail.get(names, [])
        if len(longer) == 1 and not any({folder, *longer} <= own for own in lists):
            spellings[folder] = longer[0]
        else:
            for start in range(len(names)):
                by_tail.setdefault(names[start:], []).append(folder)
    return spellings


def reverse_posix_path(path: str) -> list[str]:
    """Return the components of a normalized path from last to first, without the file extension."""
    name, *folders = re.split("/+", normalize_nfc(path).rstrip("/"))[::-1]
    return [re.sub(r"\.[A-Za-z0-9]{1,5}$", "", name), *folders]


def reverse_any_path(path: str) -> list[str]:
    """Like `reverse_posix_path`, but split at backslashes too, so that a file's and a record's paths split alike."""
    return reverse_posix_path(path.replace("\\", "/"))


def find_source_video(path: str) -> str:
    """Return the video from which VBench-Long cut a clip, or "" if a normalized path does not name a clip.

    Example:
        >>> find_source_video("ours/split_clip/0-0_ema/0-0_ema_006.mp4/0-0.mp4")
        'ours/0-0_ema.mp4'
        >>> find_source_video("ours/temporal_filtered_cilps/filtered_videos/filtered_clips/0-0_006.mp4")
        'ours/0-0.mp4'
    """
    if "filtered_clips/" in path and (match := _FILTERED_CLIP.match(path)):  # The pattern is slow to fail.
        return f"{match['folder']}{match['name']}.mp4"
    if match := _CLIP.match(path):
        return f"{match['folder']}{_SCENE.sub('', match['name'])}.mp4"
    return ""


def find_clip_number(path: str) -> int | None:
    """Return the position of a clip in its video or scene, or None if a normalized path does not state it.

    Example:
        >>> find_clip_number("ours/split_clip/fox_2-0/fox_2-0_006.mp4"), find_clip_number("split_clip/a/a_full.mp4")
        (6, None)
    """
    folder = _CLIP.match(path)
    name = _CLIP_NUMBER.match(path, folder.end()) if folder else None
    return int(name[1]) if name else None


def is_scene_clip(path: str) -> bool:
    """Return whether a normalized path names a clip of a video that VBench-Long has split at its cuts."""
    folder = _CLIP.match(path)
    return bool(folder and _SCENE.search(folder["name"]))


def is_filtered(path: str) -> bool:
    """Return whether a normalized path is in the output folder of VBench-Long's static filter, or in VBench's."""
    rooted = f"/{path}"
    return "/filtered_clips/" in rooted or "/filter_results/filtered_videos/" in rooted
