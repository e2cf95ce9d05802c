"""Rename a model of external videos in a results folder. No record is deleted."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from bench.store.run_info import RunInfo, external_method_info
from bench.store.store import Store


@dataclass(frozen=True)
class Rename:
    """The new method name and title of the stored model `old`."""

    old: str
    new: str
    title: str


def rename_in_run_info(info: RunInfo, renames: Sequence[Rename]) -> RunInfo:
    """Return the description of a run with the new names. Models that it no longer lists are skipped."""
    names = {}
    method_infos = dict(info.method_infos)
    former_names = dict(info.former_names)
    for rename in renames:
        if rename.old in info.methods:
            names[rename.old] = rename.new
            method_infos.pop(rename.old, None)
            method_infos[rename.new] = external_method_info(rename.new, rename.title)
            inherited = (*former_names.pop(rename.old, ()), rename.old)
            former_names[rename.new] = (*former_names.get(rename.new, ()), *inherited)
    if not names:
        return info
    cells = [cell.split("/") for cell in info.cells]
    return replace(
        info,
        methods=tuple(dict.fromkeys(names.get(method, method) for method in info.methods)),
        cells=tuple(f"{names.get(method, method)}/{key}" for method, key in cells),
        method_infos=method_infos,
        reference=names.get(info.reference, info.reference),
        folders={names.get(method, method): folder for method, folder in info.folders.items()},
        former_names=former_names,
    )


def rename_models(store: Store, renames: Sequence[Rename]) -> None:
    """Copy the models' records to their new names, and then list the copies in run.json. The keys stay the same."""
    if not renames:
        return
    by_method = {rename.old: rename for rename in renames}
    for record in store.records_of_methods(by_method):
        rename = by_method[record.method]
        store.save(replace(record, method=rename.new, title=rename.title))
    store.open(rename_in_run_info(store.info(), renames))
