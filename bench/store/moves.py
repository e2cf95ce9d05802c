"""Decide which models have moved with a results folder that is in a new location.

A model has moved if any of its videos is at the same place relative to the results folder. The other models inside the
project then move too, even if all of their videos were regenerated. Without any unchanged video, models move only if
the original results folder still has their scores, so that replacing these scores in the copy loses nothing.
"""

import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import permutations, product
from pathlib import Path

from bench._system.portability import make_relative
from bench.errors import StoreError
from bench.store.external_videos import video_exists
from bench.store.index import Index
from bench.store.records import Record
from bench.store.run_info import RunInfo, read_info

SAMPLED_PATHS = 8
"""The number of paths per model that suggest earlier locations. All of its videos can then confirm a location."""


@dataclass(frozen=True)
class Model:
    """The external videos of a model.

    Attributes:
        records: Its records, as they are stored.
        places: The place of each video by its stored path; see `bench.store.relocation`.
        folder: The folder that the model is named after, or "".
    """

    records: Sequence[Record]
    places: Mapping[str, str]
    folder: str

    def exists(self) -> bool:
        """Return whether there is a file at any of its places."""
        return any(map(video_exists, self.places.values()))

    def overlaps(self, other: "Model") -> bool:
        """Return whether two models share their folder or a place."""
        has_same_folder = bool(self.folder) and self.folder == other.folder
        return has_same_folder or not set(self.places.values()).isdisjoint(other.places.values())


@dataclass(frozen=True)
class MoveFinder:
    """Compares the new location `folder` of a results folder with the content of its run.json."""

    folder: str
    info: RunInfo
    index: Index

    def move_models(self, models: Mapping[str, Model]) -> tuple[dict[str, Model], list[str]]:
        """Return the models at their new places, and the locations of the results folder that they have come from."""
        origins = self._find_origins(models)
        moved = {**models, **{name: self._move(models[name], origin) for name, origin in origins.items()}}
        for name, other in permutations(models, 2):
            if name in origins and moved[name].overlaps(moved[other]) and not models[name].overlaps(models[other]):
                # This happens if a copy takes the path of its original, and has scored the videos of both.
                if sum(self._check_videos(moved[name])) > sum(self._check_videos(moved[other])):
                    moved[other] = models[other] if other in origins else replace(models[other], folder="")
                else:
                    moved[name] = models[name]
                    del origins[name]
        return moved, list(origins.values())

    def _find_origins(self, models: Mapping[str, Model]) -> dict[str, str]:
        """Return the earlier location of the results folder for each model that has moved with it."""
        latest = self.info.locations[-1:]
        origins = {name: old for name, model in models.items() for old in latest if self._has_followed(model, old)}
        taken = {place for model in models.values() for place in model.places.values()}
        is_latest_confirmed = bool(origins)
        for name in [name for name in models if name not in origins]:
            for location in self._infer_locations(models[name], taken):
                is_latest = any(is_same_folder(location, old) for old in latest)
                is_possible = is_latest or (not is_latest_confirmed and self._is_plausible(location, models[name]))
                if is_possible and self._has_followed(models[name], location):
                    origins[name] = location
                    break
        confirmed = list(dict.fromkeys(origins.values()))
        for name, location in product(models, (*confirmed, *latest)):
            if name not in origins and self._follows_project(
                models[name], location, is_confirmed=location in confirmed
            ):
                origins[name] = location
        return origins

    def _has_followed(self, model: Model, origin: str) -> bool:
        moved = self._move(model, origin)
        if any(_has_arrived(place, model.folder, moved.folder) for place in model.places.values()):
            return True
        records = [record for record in model.records if moved.places[record.source] != model.places[record.source]]
        return any(self._check_videos(replace(moved, records=records)))

    def _follows_project(self, model: Model, origin: str, *, is_confirmed: bool) -> bool:
        """Return whether a model has moved although none of its videos is at its new place."""
        project = _find_project(Path(origin), Path(self.folder))
        if not all(Path(place).is_relative_to(project) for place in model.places.values()):
            return False
        moved = self._move(model, origin)
        if not (moved.exists() or moved.folder != model.folder):
            return is_confirmed and not model.exists()  # Its videos may arrive later.
        return is_confirmed or (moved.exists() and _lists_records(origin, model.records))

    def _check_videos(self, model: Model) -> Iterator[bool]:
        """Yield whether each video is unchanged at its place."""
        return (self.index.has_video(model.places[record.source], record) for record in model.records)

    def _move(self, model: Model, origin: str) -> Model:
        folder = model.folder and self._move_folder(model.folder, origin)
        places = {
            path: place if _has_arrived(place, model.folder, folder) else translate(place, origin, self.folder)
            for path, place in model.places.items()
        }
        return Model(model.records, places, folder)

    def _move_folder(self, folder: str, origin: str) -> str:
        """Translate a model's folder. Unlike the other paths, it is stored without symbolic links."""
        direct = translate(folder, origin, self.folder)
        for path in (direct, translate(folder, os.path.realpath(origin), os.path.realpath(self.folder))):
            if path != folder and video_exists(path):
                return os.path.realpath(path)
        return folder if video_exists(folder) else os.path.realpath(direct)

    def _infer_locations(self, model: Model, taken: Collection[str]) -> list[str]:
        """Return the earlier locations that would explain files with the names of a model's videos.

        Up to 0.14.0, run.json listed none. A listed one may also lead through a link that the videos' paths do not use.
        """
        inferred: dict[str, None] = {}
        for place in list(model.places.values())[:SAMPLED_PATHS]:
            for candidate in _join_endings(Path(self.folder), Path(place)):
                if candidate in taken:  # The video has not moved, or this one belongs to another record.
                    break
                inferred[translate(self.folder, candidate, place)] = None
        return list(inferred)

    def _is_plausible(self, location: str, model: Model) -> bool:
        """Return whether the results folder may have been in a location that run.json does not name."""
        if not self.info.locations:  # A backup of the videos alone is not a move.
            return not model.exists() or os.path.lexists(Path(location, "run.json"))
        if location in self.info.locations or model.exists():
            return False
        return all(self._check_videos(self._move(model, location)))


def translate(path: str, start: str, end: str) -> str:
    """Return where a path ends up if it keeps its position relative to another, which moves from `start` to `end`."""
    return os.path.normpath(Path(end, make_relative(path, start)))


def is_same_folder(first: str, second: str) -> bool:
    """Return whether two paths, which need not exist, differ at most by symbolic links."""
    return os.path.realpath(first) == os.path.realpath(second)


def _has_arrived(path: str, old_folder: str, new_folder: str) -> bool:
    """Return whether a command has stored a video's new path already. It writes the records before run.json."""
    return path.startswith(new_folder + os.sep) and not path.startswith(old_folder + os.sep)


def _find_project(old: Path, new: Path) -> Path:
    """Return the folder that has moved, such as /exp1 if /exp1/results/a has become /disk/exp2/results/a."""
    old, new = old.parent, new.parent
    while old.name and old.name == new.name:
        old, new = old.parent, new.parent
    return old


def _lists_records(location: str, records: Sequence[Record]) -> bool:
    """Return whether there is a results folder at a location that shows all of these records."""
    try:
        cells = read_info(Path(location, "run.json")).cells
    except StoreError:  # It was moved or deleted, or belongs to another user.
        return False
    return {f"{record.method}/{record.key}" for record in records} <= set(cells)


def _join_endings(folder: Path, video: Path) -> Iterator[str]:
    """Yield the existing paths that join a folder or its ancestor to an ending of a video's path, the nearest first."""
    for root in (folder, *folder.parents):
        paths = (str(root.joinpath(*video.parts[start:])) for start in range(1, len(video.parts)))
        yield from filter(video_exists, paths)
