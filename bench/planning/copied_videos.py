"""Recognize the videos of a stored model in a `score` command that names identical copies of them."""

from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from bench._system.containers import group_by
from bench.planning.grid import external_key
from bench.store.cell import Cell
from bench.store.external_videos import video_exists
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
        if all(path in named and _is_unchanged(path, record, store) for path, record in places.items()):
            continue
        for location in reversed(relocation.earlier):
            originals = {Path(translate(str(path), relocation.folder, location)): places[path] for path in places}
            folders = {path.parent for path in originals}
            are_named = originals.keys() == {path for path in unclaimed if path.parent in folders}
            if are_named and all(_is_unchanged(path, record, store) for path, record in originals.items()):
                found[method] = set(originals)
                unclaimed -= found[method]
                break
    return found


def _is_unchanged(path: Path, record: Record, store: Store) -> bool:
    return record.video_sha256 in ("", store.hash_if_readable(path, None).sha256)  # An unreadable video has no hash.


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
    finished = {f"{record.method}/{record.key}" for record in store.records_without_series()}
    planned = group_by(run.cells, lambda cell: cell.partition("/")[0])
    new_models = {name: Path(folder) for name, folder in folders.items() if folder not in run.folders.values()}
    found = {}
    for method, stored_folder in run.folders.items():
        if stored_folder in folders.values() or finished.issuperset(planned.get(method, ())):
            continue
        is_on_other_machine = is_shard and not video_exists(stored_folder)
        namesakes = [name for name, folder in new_models.items() if folder.name == Path(stored_folder).name]
        for name in [*namesakes, *new_models] if is_on_other_machine else namesakes:
            videos = [(cell.external, cell) for cell in cells if cell.method == name and cell.external]
            keys = {external_key(video, method, cell.prompt.identity, cell.seed) for video, cell in videos}
            if {f"{method}/{key}" for key in keys} == set(planned[method]):
                found[method] = {Path(video.path) for video, _ in videos}
                del new_models[name]
                break
    return found
