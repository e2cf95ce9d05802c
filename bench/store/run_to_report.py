"""Choose the results folder of a command that names none."""

from contextlib import suppress
from datetime import UTC, datetime
from itertools import count
from pathlib import Path

from bench._system.console import abbreviate, escape_text, log_message, pluralize
from bench.errors import CorruptFileError, StoreError
from bench.store.file_operations import (
    CREATE_RUN_HINT,
    list_visible,
)
from bench.store.records import read_record
from bench.store.store import Store, open_store


def find_unused_folder(store: Store) -> str:
    """Return the name of a new results folder beside a store, for advice."""
    stem = str(store).rstrip("/") if store.path.name else "results/run"
    candidates = (f"{stem}-{number}" for number in count(2))
    return next(folder for folder in candidates if not open_store(folder, records=False).exists())


def find_run_to_report(results: Path) -> Path:
    """Return the most recently used results folder that has a finished video, and name the newer ones in a note.

    If no folder has one, return the most recently used.
    """
    runs = list_runs(results)
    chosen = next((run for run in runs if _may_have_video(run, is_latest=run == runs[0])), runs[0])
    if newer := [str(run) for run in runs[: runs.index(chosen)]]:
        verb = pluralize(len(newer), "has", "have")
        log_message(
            escape_text(f"note: reporting on {chosen}, because {abbreviate(newer, 3)} {verb} no finished video")
        )
    return chosen


def find_latest_run(results: Path) -> Path:
    """Return the most recently used results folder. The time in run.json decides, because copying changes mtimes."""
    return list_runs(results)[0]


def list_runs(results: Path) -> list[Path]:
    """Return the results folders, the most recently used first. Raise StoreError if there is none."""
    runs = [folder for folder in list_visible(results) if Store(folder).exists()]
    if not runs:
        raise StoreError(f"{results}: no run found; {CREATE_RUN_HINT}, or name its results folder")
    return sorted(runs, key=_last_used, reverse=True)


def _last_used(run: Path) -> tuple[datetime, float]:
    """Return the time stored in run.json (the earliest possible if it is corrupt), and its mtime to break ties."""
    info = Store(run).info_or_none()
    time = datetime.min
    with suppress(ValueError):
        time = datetime.fromisoformat((info.latest or info.created) if info else "")
    return time.replace(tzinfo=time.tzinfo or UTC), (run / "run.json").stat().st_mtime


def _may_have_video(run: Path, *, is_latest: bool) -> bool:
    """Return whether a folder has a finished video of any command, or an unreadable record that the report must name.

    An older folder that this release cannot open must not stop the report on the latest one.
    """
    paths = (path for folder in list_visible(run / "cells") for path in list_visible(folder, "*.json"))
    try:
        return any(read_record(path, series=False).status == "ok" for path in paths)
    except CorruptFileError:
        return True
    except StoreError:
        return is_latest
