"""Names the rows of external videos: after the manifest, the command, or their folder.

Example:
    >>> row_name("Ours (24 fps)")
    'ours_24_fps'
    >>> row_name("Ours (w/o α)"), row_name("Ours (w/o β)")
    ('ours_w_o_4c44aafc', 'ours_w_o_4629b67f')
"""

from __future__ import annotations

import hashlib
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from types import MappingProxyType

from bench._system.console import normalize_nfc, to_one_line
from bench.errors import ConfigError
from bench.inputs.file_names import find_prompts_in_names, is_prompt_name, select_prompt_folders
from bench.inputs.manifest import VideoEntry
from bench.inputs.pairing import VideoNames
from metrics.decoding.sources import absolute_path

MAX_NAME_LENGTH = 64
"""Letters that the name of a row may have; it names a folder."""

UNNAMED = "videos"
"""Title of the row of a folder without a name, such as the root of a disk."""

_JOB = re.compile(r"(?=.*\d)[0-9a-f]{8}[0-9a-f-]{3,}")
"""A UUID, or a long number."""


def choose_model_titles(
    videos: Sequence[VideoEntry], method: str = "", taken: Mapping[str, Collection[Path]] = MappingProxyType({})
) -> list[str]:
    """Returns the title of every video's row: from the manifest, the command's `method`, or its folder.

    `taken` says where the videos of each row lie that the results hold already, by the row's name and by its title.

    Raises:
        ConfigError: both the manifest and the command name rows.
    """
    if method and any(video.method for video in videos):
        raise ConfigError("the manifest names the rows in its column `method`: leave out --method")
    titles = [to_one_line(method or video.method) for video in videos]
    if all(titles):
        return titles
    return [title or folder for title, folder in zip(titles, _folder_titles(videos, taken), strict=True)]


def _folder_titles(videos: Sequence[VideoEntry], taken: Mapping[str, Collection[Path]]) -> list[str]:
    """Returns the title of each video's row after its folder; no row of another folder is replaced."""
    folders = _above_prompts([video.model_folder for video in videos], videos)
    files: dict[Path, set[Path]] = defaultdict(set)
    for video, folder in zip(videos, folders, strict=True):
        files[folder].add(absolute_path(video.path))
    titles = _told_apart(sorted(set(folders)))
    for folder, title in titles.items():
        others = {titles[other] for other in titles if other != folder}
        parts = _parts(folder)
        longer = ["/".join(parts[start:]) for start in reversed(range(len(parts)))]
        forms = [form for form in (title, *longer) if form not in others]
        places = {form: taken.get(form) or taken.get(make_method_name(form), ()) for form in forms}
        # A row has videos of a folder, or these files, which a manifest may name from elsewhere.
        own = [form for form in forms if any(folder in at.parents or at in files[folder] for at in places[form])]
        titles[folder] = next(iter((*own, *(form for form in forms if not places[form]))), title)
    return [titles[folder] for folder in folders]


def _above_prompts(folders: list[Path], videos: Sequence[VideoEntry]) -> list[Path]:
    """Returns the folder above for videos of several folders that are called after prompts, as the shell lists them."""
    prompts_in: dict[Path, set[str]] = defaultdict(set)
    for folder, video in zip(folders, videos, strict=True):
        prompts_in[folder].add(video.prompt)
    # A mere number is a model's if its folder has several prompts.
    models = {folder.name for folder, own in prompts_in.items() if len(own) > 1 and folder.name.isdigit()}
    names = {name for folder in prompts_in for name in folder.parts} - models
    of_prompts = select_prompt_folders(names, sorted({video.prompt for video in videos} - {""}))
    if sum(folder.name in of_prompts for folder in prompts_in) < 2:
        return folders
    return [_first_above(folder, of_prompts) for folder in folders]


def _parts(folder: Path) -> list[str]:
    return [to_one_line(part) for part in folder.resolve().parts[1:]] or [UNNAMED]


def _told_apart(folders: Sequence[Path]) -> dict[Path, str]:
    """Returns a title for each folder: its name, or the part of its path by which it differs from one of that name."""
    parts = {folder: _parts(folder) for folder in folders}
    names = Counter(own[-1] for own in parts.values())
    alike = {folder: own for folder, own in parts.items() if names[own[-1]] > 1}
    while alike and len({own[-1] for own in alike.values()}) == 1 and all(len(own) > 1 for own in alike.values()):
        alike = {folder: own[:-1] for folder, own in alike.items()}
    titles = {folder: own[-1] for folder, own in parts.items()}
    for length in range(1, max(map(len, parts.values())) + 1):
        titles |= {folder: "/".join(own[-length:]) for folder, own in alike.items()}
        if len(set(titles.values())) == len(titles):
            break
    return titles


def assign_method_names(titles: Sequence[str], known: Mapping[str, str]) -> dict[str, str]:
    """Returns the name of the row of each title: different titles never share one.

    `known` has the titles of the rows that the folder has, by name; each keeps its name, by which it may be called too.
    """
    names: dict[str, str] = {}
    of_title = {title: name for name, title in known.items()}
    for title in dict.fromkeys(titles):
        found = of_title.get(title) or next((n for n in (title, _plain(title)) if _is_row(n, title, known)), "")
        name = found or make_method_name(title)
        taken = name in names.values() or (not found and name in known and not _is_row(name, title, known))
        names[title] = _hashed(name, title) if taken else name
    return names


def _is_row(name: str, title: str, known: Mapping[str, str]) -> bool:
    """Returns whether a row of the folder was called by this name, or got its title from `--title`."""
    return name in known and (name == title or _plain(known[name]) != name)


def make_method_name(title: str) -> str:
    """Returns the name of a row on the command line and on disk: lower case letters, digits, underscores.

    Where letters are lost, of other scripts or behind the 64th, a hash of the title tells it from others.
    """
    title = normalize_nfc(title)
    whole = re.sub(r"[^a-z0-9]+", "_", title.lower()).strip("_")
    lost = len(whole) > MAX_NAME_LENGTH or any(char.isalnum() and not char.isascii() for char in title)
    return _hashed(whole, title) if lost and whole else _plain(title)


def _plain(title: str) -> str:
    """Returns the name of a title without a hash, as rows of earlier releases have it."""
    name = re.sub(r"[^a-z0-9]+", "_", title.lower()).strip("_")[:MAX_NAME_LENGTH]
    return name or f"given_{_digest(title)}"


def _hashed(name: str, title: str) -> str:
    digest = _digest(title)
    return f"{name[: MAX_NAME_LENGTH - len(digest) - 1]}_{digest}"


def _digest(title: str) -> str:
    return hashlib.sha256(title.encode()).hexdigest()[:8]


# -- folders of models -------------------------------------------------------------------------------------------------


def group_by_model(videos: Sequence[VideoEntry], prompts: Sequence[str]) -> list[tuple[VideoNames, list[int]]]:
    """Returns the videos of each model, and their places among those of the command.

    A folder that is called after a prompt, its number, or a job is no model's: its name is a part of those of its
    videos.
    """
    rows = {video.model_folder for video in videos}
    names = {name for folder in rows for name in folder.parts}
    of_prompts = select_prompt_folders(names, prompts) | {name for name in names if _JOB.fullmatch(name)}
    if len(rows) == 1:  # one folder such as `p1` or `2024` has all videos, and not those of a prompt
        of_prompts = {name for name in names if is_prompt_name(name, prompts)}
    places: dict[Path, list[int]] = {}
    for i, video in enumerate(videos):
        places.setdefault(_first_above(video.model_folder, of_prompts), []).append(i)
    paths = {folder: [absolute_path(videos[i].path) for i in own] for folder, own in places.items()}
    return [
        (VideoNames(folder.name, _names(own, folder, prompts), tuple(map(str, own))), places[folder])
        for folder, own in paths.items()
    ]


def _first_above(folder: Path, names: Collection[str]) -> Path:
    """Returns the folder, or the first one above it that has none of the names."""
    return next((above for above in (folder, *folder.parents) if above.name not in names), folder)


def _names(paths: Sequence[Path], folder: Path, prompts: Sequence[str]) -> tuple[str, ...]:
    """Returns paths below a folder without their endings, and without a last part that all share: `3/video`."""
    parts = [[*path.relative_to(folder).parts[:-1], path.name if path.is_dir() else path.stem] for path in paths]
    while len(parts) > 1 and all(len(own) > 1 for own in parts) and len({own[-1] for own in parts}) == 1:
        if find_prompts_in_names([parts[0][-1]], prompts)[0]:
            break
        parts = [own[:-1] for own in parts]
    return tuple("/".join(own) for own in parts)
