"""Find the kept videos that were generated with another value of a setting outside their key, such as `python`."""

import shutil
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from baselines.adapters.program.installation import select_interpreter
from bench._system.console import count_noun, escape_text
from bench.config.adapter_settings import INCIDENTAL_SETTINGS, is_program
from bench.config.sections import Settings
from bench.config.settings import OFFLOAD, list_unkeyed_names
from bench.errors import CorruptFileError
from bench.planning.grid import Grid
from bench.store.records import Record
from bench.store.run_info import RunInfo
from bench.store.store import Store
from generators.supervision.redaction import HIDDEN, redact_settings


def select_unkeyed_settings(cls: type[Any], settings: Settings) -> dict[str, str]:
    """Return the value of `Record.unkeyed_settings` for a method's new videos. Secrets are hidden."""
    unkeyed = (*list_unkeyed_names(cls), OFFLOAD, "weights_dir")
    names = [name for name in unkeyed if not INCIDENTAL_SETTINGS.fullmatch(name)]
    return {name: str(value) for name, value in redact_settings(settings).items() if name in names}


def note_changed_settings(grid: Grid, store: Store) -> Iterator[str]:
    """Yield a note for each model and set of earlier values. Call this before run.json is updated."""
    run = store.info_or_none()
    if run is None or grid.redo == "all":
        return
    counts: Counter[tuple[str, str]] = Counter()
    for cell in grid.cells:
        with suppress(CorruptFileError):  # The planner reports the file.
            if (record := store.find_without_series(cell)) is not None and record.status == "ok":
                counts[cell.method, " and ".join(_list_changes(record, grid, run))] += 1
    for (method, changes), count in counts.items():
        if changes:
            yield escape_text(
                f"{grid.titles[method]} keeps {count_noun(count, 'video')} generated with {changes}. For new videos, "
                f"pass --methods {method} --redo all, or choose another folder with --out"
            )


def _list_changes(record: Record, grid: Grid, run: RunInfo) -> Iterator[str]:
    stored = record.unkeyed_settings or _recover_settings(record, grid.methods[record.method], run)
    for name, current in grid.unkeyed_settings[record.method].items():
        earlier = str(stored.get(name, current))
        was_set_by_retry = name == OFFLOAD and record.automatic_offload == current
        has_moved = name == "weights_dir" and not Path(earlier).expanduser().exists()
        is_secret = HIDDEN.search(earlier + current)
        if earlier != current and not (was_set_by_retry or has_moved or is_secret):
            yield f"{name} = {earlier!r} (now {current!r})"


def _recover_settings(record: Record, current: Settings, run: RunInfo) -> Settings:
    """Return the known settings of a video whose record has none: from its calls, or else from run.json."""
    if record.calls and is_program(current):
        called = record.calls[0].argv[0]
        (program, *_), _ = select_interpreter(current["argv"], {}, current["python"], current["cwd"])
        return {"python": called} if called != program and shutil.which(called) else {}
    return dict(run.settings.get("methods", {}).get(record.method, {})) if record.release == run.release else {}
