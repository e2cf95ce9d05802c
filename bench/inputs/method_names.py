"""Name the models of external videos after the manifest, `--method`, their file names or their folder.

A model has a title, which reports show, and a method name, which is used on the command line and on disk.

Example:
    >>> make_method_name("Ours (24 fps)")
    'ours_24_fps'
    >>> make_method_name("Ours (w/o α)"), make_method_name("Ours (w/o β)")
    ('ours_w_o_4c44aafc', 'ours_w_o_4629b67f')
"""

import hashlib
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from types import MappingProxyType

from bench._system.console import normalize_nfc, to_one_line
from bench._system.portability import avoid_device_name, list_path_names
from bench.errors import ConfigError
from bench.inputs.file_names import find_prompts_in_names, is_prompt_name, select_prompt_folders
from bench.inputs.manifest import VideoEntry
from bench.inputs.pairing import VideoNames
from generators.paths import is_dir
from metrics.decoding.source_checks import absolute_path

MAX_NAME_LENGTH = 64
"""Maximum length of a method name, which is also the name of a folder."""

ROOT_FOLDER_TITLE = "videos"
"""The title for videos in the root of a file system, which has no name."""

_JOB_ID = re.compile(r"(?=.*\d)[0-9a-f]{8}[0-9a-f-]{3,}")
"""A UUID or a long number, such as `0a1b2c3d-1111-4222-a333-444455556666`."""


def choose_model_titles(
    videos: Sequence[VideoEntry],
    method: str = "",
    taken: Mapping[str, Collection[Path]] = MappingProxyType({}),
    stored_folders: Collection[Path] = (),
    known_titles: Mapping[Path, str] = MappingProxyType({}),
) -> list[str]:
    """Return the title of each video's model.

    Args:
        videos: the videos. Their `method`, their `model_in_name`, or else their folder names the model.
        method: the value of `--method`, which names all videos, or precedes the models in their names.
        taken: the video paths of the models that are already in the results folder, by method name and by title.
        stored_folders: the folders of those models, which the titles must tell apart from the videos' folders.
        known_titles: the titles of the stored models that are named after a folder, by its resolved path.

    Raises:
        ConfigError: both the manifest and `--method` name models.
    """
    if method and any(video.method for video in videos):
        raise ConfigError("the manifest already names the models in its `method` column. Remove --method")
    if any(video.model_in_name for video in videos):
        return _choose_titles_from_names(videos, method, taken)
    titles = [to_one_line(method or video.method) for video in videos]
    if all(titles):
        return titles
    defaults = _choose_folder_titles(videos, taken, stored_folders, known_titles)
    return [title or default for title, default in zip(titles, defaults, strict=True)]


def _choose_titles_from_names(
    videos: Sequence[VideoEntry], method: str, taken: Mapping[str, Collection[Path]]
) -> list[str]:
    """Return the model in each video's name. If another folder has that model too, the folder's title precedes it."""
    if method:
        return [to_one_line(f"{method}/{video.model_in_name}") for video in videos]
    folders = list_model_folders(videos)
    folder_titles = disambiguate_folders(sorted(set(folders)))
    models = [(folder, to_one_line(video.model_in_name)) for folder, video in zip(folders, videos, strict=True)]
    num_folders = Counter(name for _, name in set(models))
    titles = {}
    for folder, name in set(models):
        path_tails = [f"{tail}/{name}" for tail in _list_path_tails(folder)]
        candidates = [name, f"{folder_titles[folder]}/{name}", *path_tails]
        same_model = [title for title in candidates if any(folder in path.parents for path in taken.get(title, ()))]
        if num_folders[name] > 1:
            candidates.remove(name)
        titles[folder, name] = _choose_title(candidates, same_model, taken, fallback=path_tails[0])
    return [titles[model] for model in models]


def _choose_folder_titles(
    videos: Sequence[VideoEntry],
    taken: Mapping[str, Collection[Path]],
    stored_folders: Collection[Path],
    known_titles: Mapping[Path, str],
) -> list[str]:
    """Return a title for each video's folder. A title that a different folder already uses gets more of the path."""
    folders = list_model_folders(videos)
    files: dict[Path, set[Path]] = defaultdict(set)
    for video, folder in zip(videos, folders, strict=True):
        files[folder].add(absolute_path(video.path))
    all_titles = disambiguate_folders(sorted({*folders, *stored_folders}))
    titles = {folder: title for folder, title in all_titles.items() if folder in files}
    for folder, title in titles.items():
        other_titles = {titles[other] for other in titles if other != folder}
        candidates = [candidate for candidate in (title, *_list_path_tails(folder)) if candidate not in other_titles]
        stored = {name: taken.get(name) or taken.get(make_method_name(name), ()) for name in candidates}
        # A stored model is the same model if it has videos from this folder, or these very files: a manifest may list
        # files from anywhere.
        same_model = [
            name for name in candidates if any(folder in path.parents or path in files[folder] for path in stored[name])
        ]
        in_use = [name for name in candidates if stored[name]]
        known_title = known_titles.get(folder.resolve())
        titles[folder] = known_title or _choose_title(candidates, same_model, in_use, fallback=title)
    return [titles[folder] for folder in folders]


def _choose_title(candidates: Sequence[str], same_model: Sequence[str], in_use: Collection[str], fallback: str) -> str:
    """Return the title under which a model is already stored, or else the first candidate that is not in use.

    Example:
        The stored model `ours` came from exp1/ours. Scoring that folder again keeps the title, but exp2/ours clashes:

        >>> _choose_title(["ours", "exp1/ours"], same_model=["ours"], in_use={"ours"}, fallback="ours")
        'ours'
        >>> _choose_title(["ours", "exp2/ours"], same_model=[], in_use={"ours"}, fallback="ours")
        'exp2/ours'
    """
    if same_model:
        return same_model[0]
    return next((title for title in candidates if title not in in_use), fallback)


def _list_path_tails(folder: Path) -> list[str]:
    """Return ever longer endings of a folder's path, such as `ours`, `exp2/ours` and `data/exp2/ours`."""
    parts = _split_folder(folder)
    return ["/".join(parts[start:]) for start in reversed(range(len(parts)))]


def list_model_folders(videos: Sequence[VideoEntry]) -> list[Path]:
    """Return the folder of each video's model, above the per-prompt folders of a shell glob such as `ours/*/*`."""
    folders = [video.model_folder for video in videos]
    prompts_by_folder: dict[Path, set[str]] = defaultdict(set)
    for folder, video in zip(folders, videos, strict=True):
        prompts_by_folder[folder].add(video.prompt)
    # A folder with a numeric name is a model if it contains videos of several prompts.
    models = {folder.name for folder, texts in prompts_by_folder.items() if len(texts) > 1 and folder.name.isdigit()}
    names = {name for folder in prompts_by_folder for name in folder.parts} - models
    prompt_folders = select_prompt_folders(names, sorted({video.prompt for video in videos} - {""}))
    if sum(folder.name in prompt_folders for folder in prompts_by_folder) < 2:
        return folders
    return [_find_ancestor(folder, skip=prompt_folders) for folder in folders]


def _split_folder(folder: Path) -> list[str]:
    return [to_one_line(part) for part in list_path_names(folder.resolve())] or [ROOT_FOLDER_TITLE]


def disambiguate_folders(folders: Sequence[Path]) -> dict[Path, str]:
    """Return a unique title for each folder: its name or, if several share that name, the path parts that differ."""
    parts_by_folder = {folder: _split_folder(folder) for folder in folders}
    titles = {folder: parts[-1] for folder, parts in parts_by_folder.items()}
    counts = Counter(titles.values())
    namesakes = {folder: parts for folder, parts in parts_by_folder.items() if counts[parts[-1]] > 1}
    # Drop the common end of the paths: `wan/samples` and `pika/samples` become `wan` and `pika`.
    while len({parts[-1] for parts in namesakes.values()}) == 1 and all(len(parts) > 1 for parts in namesakes.values()):
        namesakes = {folder: parts[:-1] for folder, parts in namesakes.items()}
    for length in range(1, max(map(len, parts_by_folder.values())) + 1):
        titles |= {folder: "/".join(parts[-length:]) for folder, parts in namesakes.items()}
        if len(set(titles.values())) == len(titles):
            break
    return titles


def assign_method_names(titles: Sequence[str], stored: Mapping[str, str]) -> dict[str, str]:
    """Return the method name for each title. Different titles never share a name.

    Args:
        titles: the titles of the models to score.
        stored: the titles of the models that are already in the results folder, by method name. These models keep
            their names, and can be referred to by title or by name.
    """
    names: dict[str, str] = {}
    name_by_title = {title: name for name, title in stored.items()}
    for title in dict.fromkeys(titles):
        spellings = (name for name in (title, _make_unhashed_name(title)) if _refers_to_stored(name, title, stored))
        existing = name_by_title.get(title) or next(spellings, "")
        name = existing or make_method_name(title)
        belongs_to_other = not existing and name in stored and not _refers_to_stored(name, title, stored)
        names[title] = _append_hash(name, title) if name in names.values() or belongs_to_other else name
    return names


def _refers_to_stored(name: str, title: str, stored: Mapping[str, str]) -> bool:
    """Return True if `title` means the stored model `name`: it is that name, or `--title` retitled the model."""
    return name in stored and (name == title or _make_unhashed_name(stored[name]) != name)


def make_method_name(title: str) -> str:
    """Convert a title to a method name of lowercase ASCII letters, digits and underscores.

    If the title is too long or has non-ASCII letters, a hash is appended to keep the name unique.
    """
    title = normalize_nfc(title)
    slug = _slugify(title)
    loses_letters = len(slug) > MAX_NAME_LENGTH or any(char.isalnum() and not char.isascii() for char in title)
    return _append_hash(slug, title) if loses_letters and slug else avoid_device_name(_make_unhashed_name(title))


def _make_unhashed_name(title: str) -> str:
    """Return a title's method name without the hash of its lost letters. Stored models may have this name."""
    return _slugify(title)[:MAX_NAME_LENGTH] or f"given_{_hash_title(title)}"


def _slugify(title: str) -> str:
    return re.sub(r"[^a-z0-9]+", "_", title.lower()).strip("_")


def _append_hash(name: str, title: str) -> str:
    digest = _hash_title(title)
    return f"{name[: MAX_NAME_LENGTH - len(digest) - 1]}_{digest}"


def _hash_title(title: str) -> str:
    return hashlib.sha256(title.encode()).hexdigest()[:8]


# -- Grouping videos by model ------------------------------------------------------------------------------------------


def group_by_model(videos: Sequence[VideoEntry], prompts: Sequence[str]) -> list[tuple[VideoNames, list[int]]]:
    """Return the video names of each model, and the indices of these videos in `videos`.

    A folder that is named after a prompt, a prompt's number or a job is not a model. It becomes part of the names.
    """
    folders = {video.model_folder for video in videos}
    names = {name for folder in folders for name in folder.parts}
    if len(folders) == 1:  # A single folder such as `p1` or `2024` has all videos, not those of one prompt.
        non_models = {name for name in names if is_prompt_name(name, prompts)}
    else:
        non_models = select_prompt_folders(names, prompts) | {name for name in names if _JOB_ID.fullmatch(name)}
    indices_by_folder: dict[Path, list[int]] = defaultdict(list)
    for index, video in enumerate(videos):
        indices_by_folder[_find_ancestor(video.model_folder, skip=non_models)].append(index)
    models = []
    for folder, indices in indices_by_folder.items():
        paths = [absolute_path(videos[index].path) for index in indices]
        relative_names = _make_relative_names(paths, folder, prompts)
        models.append((VideoNames(folder.name, relative_names, tuple(map(str, paths))), indices))
    return models


def _find_ancestor(folder: Path, skip: Collection[str]) -> Path:
    """Return the folder itself or its nearest ancestor whose name is not in `skip`."""
    return next((ancestor for ancestor in (folder, *folder.parents) if ancestor.name not in skip), folder)


def _make_relative_names(paths: Sequence[Path], folder: Path, prompts: Sequence[str]) -> tuple[str, ...]:
    """Return paths relative to a folder, without extensions or a shared last part: `3/video.mp4` becomes `3`."""
    names = [[*path.relative_to(folder).parts[:-1], path.name if is_dir(path) else path.stem] for path in paths]
    while len(names) > 1 and all(len(parts) > 1 for parts in names) and len({parts[-1] for parts in names}) == 1:
        if find_prompts_in_names([names[0][-1]], prompts)[0]:  # The shared part is the prompt.
            break
        names = [parts[:-1] for parts in names]
    return tuple("/".join(parts) for parts in names)
