"""Find the kept videos that were generated with another value of a setting outside their key, such as `python`."""

import shutil
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from baselines.adapters.program.installation import LAUNCHERS, PYTHON_COMMANDS, find_executable, select_interpreter
from baselines.adapters.program.process_group import build_environment
from bench._system.console import count_noun, escape_text
from bench.config.adapter_settings import INCIDENTAL_SETTINGS, is_program
from bench.config.profile_sections import Settings
from bench.config.settings import OFFLOAD, list_unkeyed_names
from bench.errors import CorruptFileError
from bench.planning.grid import Grid
from bench.planning.reuse.moved_project import is_other_environment
from bench.store.records import Record
from bench.store.run_info import RunInfo
from bench.store.store import Store
from generators.supervision.redaction import HIDDEN, redact_settings

INTERPRETER = "interpreter"
"""The entry of `Record.unkeyed_settings` for the file that an external program's `python` has led to."""

OTHER_ENVIRONMENT = "its Python environment"


def select_unkeyed_settings(cls: type[Any], settings: Settings) -> dict[str, str]:
    """Return the value of `Record.unkeyed_settings` for a method's new videos. Secrets are hidden."""
    unkeyed = (*list_unkeyed_names(cls), OFFLOAD, "weights_dir")
    names = [name for name in unkeyed if not INCIDENTAL_SETTINGS.fullmatch(name)]
    selected = {name: str(value) for name, value in redact_settings(settings).items() if name in names}
    if is_program(settings) and (interpreter := _find_interpreter(settings["python"], settings)):
        selected[INTERPRETER] = interpreter
    return selected


def _find_interpreter(python: str, settings: Settings) -> str:
    """Return the Python that an external program would start, or "" if that is unknown."""
    if not python and settings["argv"][0] not in (*PYTHON_COMMANDS, *LAUNCHERS):
        return ""
    name = settings["argv"][0] if settings["argv"][0] in PYTHON_COMMANDS else PYTHON_COMMANDS[0]
    (program,), variables = select_interpreter([name], build_environment(settings["env"]), python, settings["cwd"])
    return str(find_executable(program, variables, settings["cwd"]) or "")


def describe_other_environment(record: Record, grid: Grid) -> str:
    """Name both interpreters if a program's video comes from another environment that still exists, or return ""."""
    current = grid.unkeyed_settings.get(record.method, {}).get(INTERPRETER)
    if current is None:
        return ""
    earlier = record.unkeyed_settings.get(INTERPRETER, "")
    if not earlier and (python := record.unkeyed_settings.get("python")):
        earlier = _find_interpreter(python, grid.methods[record.method])
    if earlier == current or not is_other_environment(grid, earlier, current):
        return ""
    return f"{OTHER_ENVIRONMENT} ({earlier}, now {current})"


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
        if name != INTERPRETER and earlier != current and not (was_set_by_retry or has_moved or is_secret):
            yield f"{name} = {earlier!r} (now {current!r})"


def _recover_settings(record: Record, current: Settings, run: RunInfo) -> Settings:
    """Return the known settings of a video whose record has none: from its calls, or else from run.json."""
    if record.calls and is_program(current):
        called = record.calls[0].argv[0]
        (program, *_), _ = select_interpreter(current["argv"], {}, current["python"], current["cwd"])
        return {"python": called} if called != program and shutil.which(called) else {}
    return dict(run.settings.get("methods", {}).get(record.method, {})) if record.release == run.release else {}
