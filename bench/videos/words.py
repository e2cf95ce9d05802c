"""Finds the videos that each word of a command stands for, and says what it leaves out.

Example:
    >>> import tempfile
    >>> folder = Path(tempfile.mkdtemp())
    >>> for name in ("2.mp4", "10.mp4", "notes.md"):
    ...     (folder / name).touch()
    >>> videos, content = find_videos(str(folder), [])
    >>> [Path(video.path).name for video in videos], content.left_out
    (['2.mp4', '10.mp4'], ('notes.md',))
"""

from __future__ import annotations

import glob
import os
import shlex
from collections.abc import Sequence
from pathlib import Path

from bench.config.messages import printable, say, some_of
from bench.errors import ConfigError
from bench.videos.folders import FolderContent, is_pattern, literal_root, matches, read_folder, refuse_slip
from bench.videos.manifest import VideoEntry
from bench.videos.prompt_lists import caption_of, read_prompts
from bench.videos.rows import called_after_prompts
from metrics.decoding.sources import absolute


def find_videos(word: str, prompts: Sequence[str]) -> tuple[tuple[VideoEntry, ...], FolderContent]:
    """Returns the videos of a word of the command, at least one, and what lies beside them if it names a folder.

    `prompts` are those of the command's list. Files that are left out are said.
    """
    if is_pattern(word):
        order = matches(word)
        if not order.names:
            raise ConfigError(f"no videos to score: nothing matches {printable(word)}")
        _ask_for_models(word, order.names, prompts)
        return _entries(word, order.names), FolderContent(doubt=order.doubt)
    content = read_folder(Path(word))
    if content.below and content.metadata is None:
        _refuse_models(word, content, prompts)
    if not (content.videos or content.below):
        refuse_slip(word)
    names = content.left_out
    if not (prompts or content.metadata or content.prompts):
        captions = {caption_of(Path(video)) for video in content.videos}
        names = tuple(name for name in names if Path(word, name) not in captions)
    if names:
        say(f"note: {printable(word)}: left out, no videos: {names_of(names)}")
    return _entries(word, content.videos or content.below or (word,)), content


def _entries(word: str, paths: Sequence[str]) -> tuple[VideoEntry, ...]:
    """Returns the videos of a word with the folder after which their row is called.

    That is the folder that it names, or the part of a pattern before its wildcards; where these stand for folders of
    several models, with several videos each, it is the model's.
    """
    root, depth = absolute(literal_root(word)), _model_parts(word)
    if root not in absolute(paths[0]).parents:
        return tuple(map(VideoEntry, paths))
    below = [absolute(path).relative_to(root).parts[:depth] for path in paths]
    several = len({*below}) < len(below)
    return tuple(
        VideoEntry(path, folder=root.joinpath(*own) if several else root)
        for path, own in zip(paths, below, strict=True)
    )


def _model_parts(word: str) -> int:
    """Returns how many folders below its literal part a pattern goes down to those of single models; 0 for none.

    `model*/*.mp4` and `*/samples/*.mp4` name folders of models; `ours/*/*.mp4` is all that one model made.
    """
    parts = Path(word).parts[len(literal_root(word).parts) : -1] if is_pattern(word) else ()
    for place, part in enumerate(parts):
        if part == "**":
            return 0
        if glob.has_magic(part) and (part != "*" or any(not glob.has_magic(later) for later in parts[place + 1 :])):
            return place + 1
    return 0


def _ask_for_models(word: str, paths: Sequence[str], prompts: Sequence[str]) -> None:
    """Says how to make a row of each model where a pattern makes one row of folders that may be those of models."""
    root = literal_root(word)
    folders = {below[0] for path in paths if len(below := Path(path).relative_to(root).parts) > 1}
    if not _model_parts(word) and len(folders) > 1 and called_after_prompts(folders, prompts) != folders:
        line = f"python -m bench score {shlex.quote(f'{root}/') if root.parts else ''}*"
        say(f"note: {word} makes one row of {len(folders)} folders; if each is a model's, make a row of each: {line}")


def _refuse_models(word: str, content: FolderContent, prompts: Sequence[str]) -> None:
    """Raises ConfigError if a folder holds folders of videos that are not called after prompts: they may be models.

    One folder alone is no question: `ours/videos`, or `ours/ours` as archives are unpacked.
    """
    if not prompts and content.prompts is not None:
        prompts = [prompt.text for prompt in read_prompts(str(content.prompts))]
    below = [Path(video).relative_to(word) for video in content.below]
    shared = len(Path(os.path.commonpath([video.parent for video in below])).parts)
    folders = {video.parts[shared] for video in below if len(video.parts) > shared + 1}
    if folders and (not prompts or called_after_prompts(folders, prompts) != folders):
        one = Path(word, *["*"] * (len(below[0].parts) - 1), f"*{below[0].suffix}")
        raise ConfigError(
            f"{printable(word)} holds folders of videos: if each is a model's, name them, "
            f"{printable(shlex.quote(word))}/*; if one model made all, name the videos, {printable(repr(str(one)))}"
        )


def names_of(paths: Sequence[str]) -> str:
    """Returns the names of the first files of many, and how many more there are."""
    return some_of([printable(Path(path).name) for path in paths])
