"""Reconstruct what release 0.7.0 did not store about the models that it renamed.

That release stored only their names. It also replaced a model if only most of its videos had moved, and even if the
user had named it. The records of such a model are still in the results folder.
"""

from collections.abc import Sequence
from pathlib import Path

from bench._system.console import to_one_line
from bench.store.cell_names import format_cell_name
from bench.store.records import Record
from bench.store.run_info import FormerModel, RunInfo
from bench.store.store import Store


def recover_former_models(store: Store, info: RunInfo) -> dict[str, FormerModel]:
    """Return the former models that run.json only names, oldest first. Those that the user named have no successor."""
    recovered = {}
    for successor, names in info.former_names.items():
        earlier_keys: set[str] = set()
        for name in names:
            if name in info.former_models or name in info.methods:
                continue
            records = store.records_of_methods([name])
            own_records = [record for record in records if record.key not in earlier_keys]  # Renaming copies records.
            earlier_keys.update(record.key for record in records)
            if records:
                recovered[name] = _describe_former_model(info, successor, own_records or records)
    return recovered


def _describe_former_model(info: RunInfo, successor: str, records: Sequence[Record]) -> FormerModel:
    """Describe a former model, given its records from the oldest to the latest."""
    latest = records[-1]
    if _has_stayed_in_place(info, successor, latest):
        return FormerModel(latest.title, successor)
    keys = {(record.prompt_key, record.seed): record.key for record in records}
    is_named_by_user = not _is_named_after(latest.title, Path(latest.source).parent)
    return FormerModel(latest.title, "" if is_named_by_user else successor, tuple(keys.values()))


def _has_stayed_in_place(info: RunInfo, successor: str, record: Record) -> bool:
    """Return whether a record's model was renamed only to tell its folder apart from another."""
    if format_cell_name(successor, record.key) in info.cells:  # Moved videos get new keys.
        return True
    if successor not in info.folders:
        return False
    folder = Path(info.folders[successor])
    return Path(record.source).resolve().is_relative_to(folder) and _is_named_after(record.title, folder)


def _is_named_after(title: str, folder: Path) -> bool:
    return f"/{title}/" in to_one_line(f"{folder.as_posix()}/")
