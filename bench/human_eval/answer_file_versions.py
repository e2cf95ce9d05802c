"""Store an export in place of its earlier version.

A table replaces the one from the same path if rows were only added, deleted, renumbered or corrected. An export of the
page replaces one that shares an answer, unless it is the older of the two. Any other stored file stays, and
`bench.human_eval.answer_files` decides which of its answers count. A replaced file moves to a subfolder whose
answers do not count, because a table without names may have been another person's. The statuses of its
submissions stay, unless the new version states them too.
"""

import hashlib
import os
import time
from collections.abc import Iterable, Sequence
from itertools import product
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text, log_message
from bench._system.portability import make_relative, quote_argument
from bench.human_eval.answer_files import (
    CHOICE_COLUMNS,
    HAS_ALIASES,
    IMPORT_TIME,
    PERSON,
    QUESTION_COLUMN,
    TAKEN_BACK,
    Export,
)
from bench.human_eval.submissions import list_lost_statuses
from bench.inputs.tables.columns import normalize_column_name
from bench.store.answer_backups import back_up_answers
from bench.store.json_files import write_json

ORIGINS = "imported_from"
"""The stored field that identifies each path from which this content was imported. It may be absent."""

FILE_NAME = "imported_as"
"""The stored field with the imported file's name, for messages."""

HISTORY = "earlier_versions"
"""The stored field with the names of the versions that a file has replaced, oldest first."""


def identify_origin(file: Path, run: Path) -> str:
    """Return hashes of a file's absolute path and of its path from `run`. One of them survives a move of the run."""
    absolute = str(file.resolve())
    relative = make_relative(absolute, str(run.resolve()))
    return ":".join(hashlib.sha256(os.fsencode(path)).hexdigest()[:16] for path in (absolute, relative))


def has_origin(export: Export, origin: str) -> bool:
    """Return whether a stored export was imported from a path."""
    return _list_other_origins(export, origin) != export.split_field(ORIGINS)


def _list_other_origins(export: Export, origin: str) -> list[str]:
    hashes = set(origin.split(":"))
    return [other for other in export.split_field(ORIGINS) if hashes.isdisjoint(other.split(":"))]


def store_version(new: Export, file: Path, origin: str, stored: dict[Path, Export]) -> None:
    """Write the export that was read from `file`, replace its earlier versions in that folder, and update `stored`."""
    origins = [origin]
    histories: list[list[str]] = [[]]
    versions = []
    for earlier in stored.values():
        if earlier.path.name == new.path.name:
            origins += _list_other_origins(earlier, origin)
            histories.append(earlier.split_field(HISTORY))
        elif (has_origin(earlier, origin) and is_version(new, earlier)) or _is_later_export(new, earlier):
            versions.append(earlier)
            histories.append(_list_versions(earlier))
    history = max(histories, key=len)
    latest_time = max((export.import_time for export in stored.values()), default=0)
    fields = {
        ORIGINS: " ".join(dict.fromkeys(origins)),
        HISTORY: " ".join(history),
        IMPORT_TIME: max(time.time_ns() // 1000, latest_time + 1),  # Another machine's clock may be ahead.
    }
    _write(Export(new.path, {**new.content, **fields}), stored)
    for earlier in versions:
        if earlier.path.parent != new.path.parent:
            continue  # `drop_earlier_versions` hides it when the folders are combined.
        other_origins = _list_other_origins(earlier, origin)
        if other_origins and not earlier.is_from_page:  # Another person's table had the same content.
            _write(Export(earlier.path, {**earlier.content, ORIGINS: " ".join(other_origins)}), stored)
        else:
            _set_aside(stored.pop(earlier.path), file)
            if statuses := [{**row.fields, "answer": ""} for row in list_lost_statuses(earlier, new)]:
                _write(Export(earlier.path, {**earlier.content, ORIGINS: "", "answers": statuses}), stored)


def _write(export: Export, stored: dict[Path, Export]) -> None:
    write_json(export.path, export.content)
    stored[export.path] = export


def is_version(new: Export, earlier: Export) -> bool:
    """Return whether rows were only added, deleted, renumbered or corrected. An empty export replaces nothing."""
    if new.is_from_page or earlier.is_from_page:  # Several judges' files may have the same name.
        return bool(new.ids & earlier.ids) and not predates(new, earlier)
    if not new.answers:
        return False
    shorter, longer = sorted((new, earlier), key=lambda export: (len(export.answers), len(export.ids)))
    row_keys = [CHOICE_COLUMNS | {PERSON}]
    if _may_be_correction(new, earlier):
        row_keys.append(frozenset({PERSON, "a", "b"}))
    keeps_ids = shorter.ids <= longer.ids or not longer.ids
    is_contained = any(len(shorter.match_rows(longer, columns)) == len(shorter.answers) for columns in row_keys)
    return (keeps_ids and is_contained) or _has_equal_rows(new, earlier, CHOICE_COLUMNS | {PERSON})


def predates(export: Export, other: Export) -> bool:
    """Return whether the page wrote an export before another one. A judge's answers and retractions only accumulate."""
    if not (export.is_from_page and other.is_from_page and TAKEN_BACK in other.content):
        return False
    if TAKEN_BACK not in export.content:  # It is from the page of an earlier release.
        return True
    return _list_events(export) < _list_events(other)


def share_browser(first: Export, second: Export) -> bool:
    """Return whether two exports of the page know of the same answer, so that one browser has written both."""
    return not _list_events(first).isdisjoint(_list_events(second))


def _list_events(export: Export) -> set[tuple[str, str]]:
    """Return what a judge had done on the page by the time of an export."""
    taken_back = export.split_field(TAKEN_BACK)
    return {*product(["answered"], [*export.ids, *taken_back]), *product(["took back"], taken_back)}


def _may_be_correction(new: Export, earlier: Export) -> bool:
    """Return whether different choices on the same pairs may be corrections.

    Without ids, this takes names, and a row whose further columns are unchanged. A correction may add a comment to
    some rows, whereas a column that names the criterion or the round changes in all of them.
    """
    common = new.columns & earlier.columns
    if "id" in common:
        return True
    return PERSON in common and bool(new.match_rows(earlier, common - {"answer"}))


def _has_equal_rows(first: Export, second: Export, columns: frozenset[str]) -> bool:
    """Return whether two tables are equal in some columns and in their rounds. A question may have been reworded."""
    shared = first.share_columns(second, columns)
    compared = {name for name in shared if not QUESTION_COLUMN.fullmatch(normalize_column_name(name))}
    return first.index_by(compared).keys() == second.index_by(compared).keys()


def _is_later_export(new: Export, earlier: Export) -> bool:
    """Return whether a page that lists no retractions has exported again. It only leaves such answers out."""
    are_from_old_page = all(export.is_from_page and TAKEN_BACK not in export.content for export in (new, earlier))
    return are_from_old_page and bool(new.ids & earlier.ids) and not new.ids < earlier.ids


def _set_aside(earlier: Export, file: Path) -> None:
    backup = back_up_answers(earlier.path)
    earlier.path.unlink()
    log_message(
        f"note: {escape_text(str(file))} replaces its earlier version of {count_noun(len(earlier.rows), 'row')}, "
        f"which is kept in {escape_text(str(backup))}"
    )


def _list_versions(export: Export) -> list[str]:
    return [*export.split_field(HISTORY), export.path.stem]


def drop_earlier_versions(exports: Sequence[Export]) -> list[Export]:
    """Omit the exports that have a later version in another results folder, such as a copy of the project."""
    return [export for export in exports if not any(_has_replaced(other, export) for other in exports)]


def _has_replaced(later: Export, earlier: Export) -> bool:
    versions = _list_versions(earlier)
    origins = earlier.split_field(ORIGINS)
    is_traceable = bool(origins) or HAS_ALIASES in earlier.content  # A bundle has no paths, but it has the history.
    has_same_origins = is_traceable and all(has_origin(later, origin) for origin in origins)
    is_elsewhere = later.path.parent != earlier.path.parent
    return is_elsewhere and has_same_origins and later.split_field(HISTORY)[: len(versions)] == versions


def list_file_names(exports: Iterable[Export]) -> str:
    """Return the names under which some stored exports were imported, for a message."""
    return escape_text(abbreviate([str(export.content.get(FILE_NAME, export.path.name)) for export in exports], 3))


def reuses_ids(new: Export, other: Export) -> bool:
    """Return whether a table would override answers of a different one, of which it may also be a further round."""
    repeats = new.find_repeats(other)
    common = new.columns & other.columns
    if not repeats or "id" not in common or new.is_from_page or other.is_from_page:
        return False
    may_be_other_person = PERSON not in common and not new.match_rows(other, common)
    return may_be_other_person or new.disagrees_with(other)


def describe_possible_versions(new: Export, origin: str, others: Sequence[Export]) -> list[str]:
    """Return warnings if an earlier table from the same path still counts, or an identical file does not."""
    warnings = []
    for other in others:
        is_earlier_table = has_origin(other, origin) and other.import_time < new.import_time and not other.is_from_page
        if is_earlier_table and _may_replace(new, other):
            warnings.append(
                "a table with other answers was imported from the same path, and still counts. If this one replaces "
                f"it, pass its stored copy to `judge --remove`: {escape_text(quote_argument(str(other.path)))}"
            )
    if _list_other_origins(new, origin) and new.answers and not new.columns & {PERSON, "id"}:
        warnings.append(
            "an identical file was imported from another path, and only one of them counts. If they are from two "
            "people, add a column `rater` to one of them, and import it again"
        )
    return warnings


def _may_replace(new: Export, earlier: Export) -> bool:
    """Return whether a table lacks answers of an earlier one, and is not plainly from other people or another round."""
    if len(earlier.find_repeats(new)) == len(earlier.answers):
        return False
    return bool(new.match_rows(earlier, {PERSON})) or _has_equal_rows(new, earlier, CHOICE_COLUMNS | {"id"})
