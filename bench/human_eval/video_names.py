"""Find the videos that a pairwise judgement names, and tie the judgement to their content.

An answer can name a video in five ways, which are tried in this order:

| Name | Example | Used by |
|---|---|---|
| Alias | 32 hexadecimal digits | A blind archive |
| Version key | `0a1b-9f8e7d6c` | A report on two versions of a model, which store their videos under the same keys |
| Stored key | `0a1b` | Any other report |
| Numbered key | `0a1b-2` | An old report, for the version in the second folder |
| Former key | `0a1b-2` | The same report, if no video is stored under `0a1b`. See `Sources.former_keys`. |

A key can later belong to other content, so `judge` adds the content hashes of both videos to an answer before storing
it.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from bench._system.grouping import group_by
from bench.analysis.records.merged_keys import make_version_key, split_numbered_key
from bench.analysis.records.sources import Sources
from bench.store.records import Record
from bench.store.reviews import identify_video, make_alias

CONTENT_FIELDS = {"a": "a_video", "b": "b_video"}
"""For each side of a pair, the answer field that stores the video's content hash. See `identify_video`."""


class VideoNames:
    """The names of all videos in some results folders, including those of the models that `--methods` hides."""

    def __init__(self, sources: Sources) -> None:
        self._sources = sources
        self._by_stored_key: dict[str, list[str]] = {}
        self._by_version_key: dict[str, str] = {}
        self._content_by_alias: dict[str, str] = {}
        self._folder_by_key: dict[str, Path] = {}
        for key, (store, stored) in sources.places.items():
            self._folder_by_key[key] = store.path
            self._by_stored_key.setdefault(stored.key, []).append(key)
            self._by_version_key[make_version_key(stored)] = key
            if stored.source and key != stored.key:  # Several versions of a model share this external video.
                self._by_version_key[key] = key
            self._content_by_alias[make_alias(stored)] = identify_video(stored)
        finished = [record for record in sources.records if record.status == "ok"]
        self._shown_by_content = group_by(finished, identify_video)

    def add_content(self, export: Mapping[str, Any], folder: Path) -> dict[str, Any]:
        """Return a copy of an export in which each answer has the content hashes of its known videos.

        Args:
            export: The content of an exported or stored file.
            folder: The results folder that stores it.
        """
        folders = self._order_folders(export, folder)
        answers = []
        for answer in export["answers"]:
            fields = dict(answer)
            for side, content_field in CONTENT_FIELDS.items():
                if answer.get(content_field):
                    continue
                name = str(answer.get(side))
                if name in self._content_by_alias:
                    fields[content_field] = self._content_by_alias[name]
                elif key := self._find_key(name, folders):
                    _, stored = self._sources.places[key]
                    if stored.status == "ok":
                        fields |= {side: key, content_field: identify_video(stored)}
            answers.append(fields)
        return {**export, "answers": answers}

    def find_videos(self, answer: Mapping[str, Any], side: str) -> list[Record]:
        """Return the shown videos whose content hash matches one side of an answer. A matching key takes priority."""
        videos = self._shown_by_content.get(str(answer.get(CONTENT_FIELDS[side])), [])
        return [video for video in videos if video.key == answer.get(side)] or videos

    def _order_folders(self, export: Mapping[str, Any], folder: Path) -> list[Path]:
        """Return the folders in the order of the judged report.

        The page's export lists the names of its runs. Without that list, or with equal names, the folder that stores
        the export was the first one.
        """
        stores = self._sources.folders
        folders = sorted(stores, key=lambda path: path != folder)
        if len(folders) < 2:
            return folders
        judged_runs = str(export.get("run")).split(" + ")
        positions = {name: position for position, name in enumerate(judged_runs)}
        return sorted(folders, key=lambda path: positions.get(stores[path].info().name, len(judged_runs)))

    def _find_key(self, name: str, folders: Sequence[Path]) -> str | None:
        """Return the current key of a video, or None if the name is unknown."""
        return self._by_version_key.get(name) or self._find_numbered_key(name, folders)

    def _find_numbered_key(self, name: str, folders: Sequence[Path]) -> str | None:
        """Look up a stored key, which may have a number. Such numbers count the versions in the folders' order."""
        stored_key, number = (name, 1) if name in self._by_stored_key else split_numbered_key(name)
        keys = self._by_stored_key.get(stored_key, [])
        versions = sorted(keys, key=lambda key: folders.index(self._folder_by_key[key]))
        if len(versions) >= number:
            return versions[number - 1]
        if len(versions) == 1 and self._folder_by_key[versions[0]] != folders[0]:
            return versions[0]  # The first version has no video of this prompt.
        return None if versions else self._sources.former_keys.get(name)
