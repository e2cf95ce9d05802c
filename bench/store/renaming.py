"""Rename models of external videos in a results folder, without making any score unreachable.

No record is deleted. A model whose videos have moved is hidden only while its successor has all of these videos.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from bench.store.cell_names import format_cell_name, get_key, get_method
from bench.store.migrations.former_models import recover_former_models
from bench.store.records import Record
from bench.store.run_info import FormerModel, RunInfo, external_method_info
from bench.store.store import Store


@dataclass(frozen=True)
class Rename:
    """The new method name and title of the stored model `old`, and whether its videos have moved to another folder."""

    old: str
    new: str
    title: str
    has_moved: bool = False


def rename_in_run_info(info: RunInfo, renames: Sequence[Rename]) -> RunInfo:
    """Return the description of a run with the new names. Models that it no longer lists are skipped."""
    for rename in renames:
        if rename.old in info.methods:
            info = _apply_rename(info, rename)
    return info


def _apply_rename(info: RunInfo, rename: Rename) -> RunInfo:
    def update(method: str) -> str:
        return rename.new if method == rename.old else method

    method_infos = dict(info.method_infos)
    old_title = method_infos.pop(rename.old).title
    method_infos[rename.new] = external_method_info(rename.new, rename.title)

    former_names = dict(info.former_names)
    inherited = (*former_names.pop(rename.old, ()), rename.old)
    former_names[rename.new] = (*former_names.get(rename.new, ()), *inherited)

    former_models = {}
    for name, former in info.former_models.items():
        if name != rename.old:
            former_models[name] = replace(former, successor=update(former.successor))
    cells = [(get_method(cell), get_key(cell)) for cell in info.cells]
    moved_keys = tuple(key for method, key in cells if method == rename.old and rename.has_moved)
    former_models[rename.old] = FormerModel(old_title, rename.new, moved_keys)
    return replace(
        info,
        methods=tuple(dict.fromkeys(map(update, info.methods))),
        cells=tuple(format_cell_name(update(method), key) for method, key in cells),
        method_infos=method_infos,
        reference=update(info.reference),
        folders={update(method): folder for method, folder in info.folders.items()},
        former_names=former_names,
        former_models=former_models,
    )


def rename_models(store: Store, renames: Sequence[Rename]) -> None:
    """Copy the models' records to their new names, and then list the copies in run.json. The keys stay the same."""
    if not renames:
        return
    by_method = {rename.old: rename for rename in renames}
    for record in store.records_of_methods(by_method):
        rename = by_method[record.method]
        store.save_changes(replace(record, method=rename.new, title=rename.title), base=record)
    store.update_info(lambda stored: rename_in_run_info(stored or store.info(), renames))


def count_videos(records: Iterable[Record]) -> Counter[str]:
    """Count the scored videos by their SHA-256. One model has all videos of another if its counts are no lower."""
    return Counter(record.video_sha256 for record in records if record.status == "ok")


def restore_former_models(store: Store) -> tuple[list[Record], dict[str, FormerModel]]:
    """Find the former models that must be shown again, because they have a video that their successor lacks.

    Returns:
        The records of these models, and the former models that remain mere names for another model.
    """
    info = store.info()
    former_models = {**recover_former_models(store, info), **info.former_models}
    restored: list[Record] = []
    remaining = {}
    replacements: dict[str, str] = {}  # A restored model becomes the successor of the names that it had earlier.
    for name, former in reversed(former_models.items()):
        if name in info.methods:
            continue
        successor = replacements.get(former.successor, former.successor)
        records = _read_moved_records(store, name, former)
        shown = (*store.records_without_series(), *restored) if records else ()
        if count_videos(records) <= count_videos(record for record in shown if record.method == successor):
            remaining[name] = FormerModel(former.title, successor)
        else:
            restored += records
            if former.successor:
                replacements[former.successor] = name
    return restored, remaining


def _read_moved_records(store: Store, name: str, former: FormerModel) -> list[Record]:
    if not former.moved_keys:
        return []
    records = {record.key: record for record in store.records_of_methods([name])}
    return [records[key] for key in former.moved_keys if key in records]
