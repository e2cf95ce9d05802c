"""Resume an interrupted `--redo all`, also if it was divided into shards.

Each such command has an ID, which it writes into the records of its videos. The results folder holds the ID until all
shards have tried all their videos. Until then, `--redo all` skips the videos that have the ID of one of these shards.
"""

import os
import secrets
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace

from bench._system.console import abbreviate
from bench.identity.comparison import ignore_written
from bench.identity.current_files import CurrentIdentity
from bench.identity.keys import content_key
from bench.planning.grid import Grid
from bench.planning.prepare import PreparedWork
from bench.store.coordination import REDO_PREFIX, Redo
from bench.store.records import Record


def compute_grid_key(grid: Grid) -> str:
    """Return a hash of a grid's videos. Repeating a command gives the same one."""
    return content_key({"cells": sorted(cell.key for cell in grid.cells)})


def resume_redo(work: PreparedWork, shard: Grid) -> tuple[Grid, str]:
    """Return the command's shard with the IDs for `--redo all`, and a note if an earlier redo is unfinished.

    That redo is resumed, unless a method may have changed again: its code or weights differ, or it uses the values of
    a program that is still running, such as a notebook. To tell that, the ID ends with a hash of the process.
    """
    redos = work.store.coordination.find_redos()
    records = _group_by_redo(work) if redos else {}
    resumable = _select_resumable(work, redos)
    if shard.redo != "all":
        return shard, _describe_unfinished(work, redos, resumable, records)

    resumed = {
        name: redo.id
        for name, redo in resumable.items()
        if redo.id in records and not _has_method_changed(records[redo.id], shard, work)
    }
    redo_id = resumed.get(_name_file(work)) or secrets.token_hex(4) + _identify_process()
    shard = replace(shard, redo_id=redo_id, resumed_ids=frozenset(resumed.values()))
    if not resumed:
        return shard, ""
    progress = _describe_progress(work, {name: redos[name] for name in resumed}, records)
    files = next(iter(resumed)) if len(resumed) == 1 else f"{REDO_PREFIX}*.json"
    return shard, f"{progress}, and is resumed. To start over instead, delete {work.store}/{files}"


def begin_redo(work: PreparedWork, grid: Grid) -> None:
    """Store that a `--redo all` has begun, unless it is resumed."""
    if grid.redo_id not in grid.resumed_ids:
        work.store.coordination.save_redo(_name_file(work), Redo(grid.redo_id, compute_grid_key(work.grid), work.shard))


def end_redo(work: PreparedWork) -> None:
    """Store that a `--redo all` has tried all of its videos. The last shard removes the files of all shards."""
    coordination = work.store.coordination
    own_name = _name_file(work)
    own = coordination.find_redos().get(own_name)
    if own is not None and not own.whole_grid:  # Its file then says nothing about other shards.
        coordination.remove_redo(own_name)
    elif own is not None and work.is_shard:
        coordination.save_redo(own_name, replace(own, is_finished=True))
        work.store.refresh()  # Of two shards that end together, at least one now sees the other.
    related = _select_related(work, coordination.find_redos())
    _, num_shards = work.shard
    if not work.is_shard or not _list_remaining_shards(related, num_shards):
        for name in related:
            coordination.remove_redo(name)


def list_redo_ids(work: PreparedWork) -> frozenset[str]:
    """Return the IDs of all shards of the command's `--redo all`. There are none once the last shard has ended."""
    return frozenset(redo.id for redo in _select_related(work, work.store.coordination.find_redos()).values())


def _name_file(work: PreparedWork) -> str:
    shard = work.part
    key = compute_grid_key(shard) if shard.cells else content_key({compute_grid_key(work.grid): work.shard})
    return f"{REDO_PREFIX}{key}.json"


def _select_related(work: PreparedWork, redos: Mapping[str, Redo]) -> dict[str, Redo]:
    """Return the redos of the same command, with any value of `--shard`."""
    own_name = _name_file(work)
    whole_grid = compute_grid_key(work.grid)
    return {name: redo for name, redo in redos.items() if name == own_name or redo.whole_grid == whole_grid}


def _select_resumable(work: PreparedWork, redos: Mapping[str, Redo]) -> dict[str, Redo]:
    """Return the shards of each job array that has an unfinished one. Repeating a finished shard starts it over."""
    if not redos:
        return {}
    related = _select_related(work, redos)
    own = related.get(_name_file(work))
    if own is not None and own.is_finished:
        return {}
    array_sizes = {redo.shard[1] for redo in related.values() if not redo.is_finished}
    return {name: redo for name, redo in related.items() if redo.shard[1] in array_sizes}


def _list_remaining_shards(redos: Mapping[str, Redo], num_shards: int) -> list[str]:
    finished = {redo.shard for redo in redos.values() if redo.is_finished}
    return [f"{number}/{num_shards}" for number in range(1, num_shards + 1) if (number, num_shards) not in finished]


def _group_by_redo(work: PreparedWork) -> dict[str, list[Record]]:
    """Return the records of the command's own videos by their `redo_id`."""
    keys = {cell.key for cell in work.part.cells}
    groups = defaultdict(list)
    for record in work.store.records_without_series():
        if record.key in keys and record.redo_id:
            groups[record.redo_id].append(record)
    return dict(groups)


def _has_method_changed(records: Sequence[Record], grid: Grid, work: PreparedWork) -> bool:
    generated = {record.method for record in records if record.fingerprints}
    methods, run = work.catalog.methods, grid.profile.run
    identities = {name: CurrentIdentity(methods[name].cls, grid.methods[name], run) for name in generated}
    process_key = _identify_process()
    return any(
        (record.method in grid.placement.uses_caller_state and record.redo_id.endswith(process_key))
        or (record.fingerprints and identities[record.method].list_changes(*ignore_written([record.fingerprints])))
        for record in records
    )


def _identify_process() -> str:
    import psutil

    return content_key({"pid": os.getpid(), "started": psutil.Process().create_time()})


def _describe_progress(work: PreparedWork, redos: Mapping[str, Redo], records: Mapping[str, Sequence[Record]]) -> str:
    count = sum(len(records.get(redo.id, ())) for redo in redos.values())
    videos = f"{count} of {len(work.part.cells)} videos"
    if redos.keys() == {_name_file(work)}:
        return f"an earlier --redo all was interrupted after {videos}"
    begun = ["{}/{}".format(*redo.shard) for redo in redos.values() if not redo.is_finished]  # They may still run.
    where = f", in shard {abbreviate(sorted(begun), 8)}" if begun else ""
    return f"a --redo all is unfinished after {videos}{where}"


def _describe_unfinished(
    work: PreparedWork,
    redos: Mapping[str, Redo],
    resumable: Mapping[str, Redo],
    records: Mapping[str, Sequence[Record]],
) -> str:
    """Return the note for a command without `--redo all`, or "" if no unfinished redo concerns its videos."""
    has_new_videos = any(redo.id in records for redo in resumable.values())
    follows_shards = not work.is_shard and any(redo.shard[1] > 1 for redo in resumable.values())
    if has_new_videos or follows_shards:
        return f"{_describe_progress(work, resumable, records)}. To finish it, pass --redo all again"
    begun = {name: redo for name, redo in redos.items() if redo.id in records}
    if work.is_shard or not begun:
        return ""
    if finished := _select_related(work, begun):
        num_shards = max(redo.shard[1] for redo in finished.values())
        remaining = _list_remaining_shards(_select_related(work, redos), num_shards)
        advice = f"To finish it, pass --redo all with --shard {abbreviate(remaining, 8)}"
        advice += f". To keep their earlier videos instead, delete {work.store}/{REDO_PREFIX}*.json"
        return f"{_describe_progress(work, finished, records)}. {advice}" if remaining else ""
    if all(redo.is_finished for redo in begun.values()):
        return ""
    return "a --redo all with other options, such as --shard or --methods, is unfinished. Repeat it to finish it"
