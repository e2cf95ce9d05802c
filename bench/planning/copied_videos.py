"""Recognize the videos of a stored model in a `score` command that names identical copies of them.

- After `cp -r exp1 exp2`, the model in exp2/results has moved to exp2/ours. If the command names exp1/ours, which has
  the videos that were scored, `find_originals` returns these videos for the model.
- One shard has planned /node1/ours, and another reads the same videos from /node2/ours. `find_unfinished_models`
  returns these videos for the first shard's model.
"""

from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from bench._system.grouping import group_by
from bench.planning.grid import external_key
from bench.store.cell import Cell
from bench.store.cell_names import format_cell_name, get_method
from bench.store.external_videos import video_may_exist
from bench.store.moves import translate
from bench.store.records import Record
from bench.store.store import Store


def find_originals(store: Store, named: Collection[Path]) -> dict[str, set[Path]]:
    """Return the `named` videos of each model that has scored exactly these, in an earlier location of the project.

    If a command names an unchanged copy together with its original, the model keeps the copy.
    """
    relocation = store.relocation
    if not relocation.earlier:
        return {}
    records = [record for record in store.records_without_series() if record.source]
    unclaimed = set(named) - {Path(relocation.get_place(record)) for record in records}
    found = {}
    for method, own in group_by(records, lambda record: record.method).items():
        places = {Path(relocation.get_place(record)): record for record in own}
        is_copy_named = all(path in named for path in places) and _are_unchanged(places, store)
        if not is_copy_named and (originals := _match_originals(places, unclaimed, store)):
            found[method] = originals
            unclaimed -= originals
    return found


def _match_originals(places: Mapping[Path, Record], unclaimed: set[Path], store: Store) -> set[Path]:
    """Return one model's videos in an earlier location, if the command names these and no others in their folders."""
    relocation = store.relocation
    for location in reversed(relocation.earlier):
        originals = {Path(translate(str(path), relocation.folder, location)): places[path] for path in places}
        folders = {path.parent for path in originals}
        named_in_folders = {path for path in unclaimed if path.parent in folders}
        if originals.keys() == named_in_folders and _are_unchanged(originals, store):
            return set(originals)
    return set()


def _are_unchanged(records: Mapping[Path, Record], store: Store) -> bool:
    """Return whether each path has its record's video. The record of an unreadable video has no hash to compare."""
    return all(records[path].video_sha256 in ("", store.hash_if_readable(path, None).sha256) for path in records)


def find_unfinished_models(
    store: Store, cells: Sequence[Cell], folders: Mapping[str, str], *, is_shard: bool
) -> dict[str, set[Path]]:
    """Return the command's videos for each unfinished model that has planned exactly these, in another folder.

    A shard on another machine may not have stored a record yet, but the keys in run.json identify its videos.
    `folders` has the folder of each of the command's models that is named after one.
    """
    run = store.info_or_none()
    if run is None:
        return {}
    finished = {record.cell_name for record in store.records_without_series()}
    planned = group_by(run.cells, get_method)
    new_models = {name: Path(folder) for name, folder in folders.items() if folder not in run.folders.values()}
    found = {}
    for method, stored_folder in run.folders.items():
        if stored_folder in folders.values() or finished.issuperset(planned.get(method, ())):
            continue
        candidates = [name for name, folder in new_models.items() if folder.name == Path(stored_folder).name]
        if is_shard and not video_may_exist(stored_folder):  # On another machine, the folder may have any name.
            candidates += new_models
        for name in candidates:
            if videos := _match_planned([cell for cell in cells if cell.method == name], method, planned[method]):
                found[method] = videos
                del new_models[name]
                break
    return found


def _match_planned(cells: Sequence[Cell], method: str, planned: Collection[str]) -> set[Path]:
    """Return the videos of one new model, if they would be exactly the `planned` cells under the name `method`."""
    videos = [(cell.external, cell) for cell in cells if cell.external]
    keys = {external_key(video, method, cell.prompt.identity, cell.seed) for video, cell in videos}
    if {format_cell_name(method, key) for key in keys} != set(planned):
        return set()
    return {Path(video.path) for video, _ in videos}
