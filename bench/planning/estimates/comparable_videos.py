"""Select the finished videos from which a plan may predict time and disk space.

A generated video is comparable if it differs from the planned ones only in its prompt and seed. A short trial therefore
says nothing about long videos, and an earlier command's video counts even if run.json no longer lists it.
"""

from bench._system.grouping import group_by
from bench.config.settings import OFFLOAD
from bench.planning.grid import Grid
from bench.planning.reuse.finished_table import list_same_version_keys
from bench.store.records import Record
from bench.store.store import Store


def find_comparable_videos(grid: Grid, store: Store) -> dict[str, list[Record]]:
    """Return the comparable videos by model, without their series. A model that has none is omitted.

    For a command that only scores, these are all listed videos, because their formats may differ within a model.
    """
    info = store.info_or_none()
    if info is None:
        return {}
    records = list(store.records_without_series())
    if grid.generates_videos:
        keys = list_same_version_keys(grid, store)
        records = [
            record
            for record in (*records, *store.list_earlier_records(info))
            if record.key in keys and _has_same_offloading(record, grid) and not record.broken
        ]
    finished = [record for record in records if record.status == "ok"]
    return group_by(finished, lambda record: record.method)


def _has_same_offloading(record: Record, grid: Grid) -> bool:
    """Return whether a video was generated with the planned `offload`, which changes its time but not its key."""
    planned = grid.unkeyed_settings.get(record.method, {}).get(OFFLOAD)
    return planned in (record.unkeyed_settings.get(OFFLOAD, planned), record.automatic_offload)
