"""Give each video of merged folders a key that does not depend on the order of the folders.

Two versions of a model, such as two checkpoints with one file name, store their videos under the same keys. Merging
tells them apart by numbers, as KEY and KEY-2, which follow the order of the folders. These numbers are then replaced
with hashes of the videos. Every other video keeps the key under which it is stored.
"""

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace

from bench._system.grouping import group_by
from bench.analysis.records.results_folder import RunRecords
from bench.identity.keys import content_key
from bench.store.cell_names import format_cell_name, get_key, get_method
from bench.store.records import Record

_NUMBERED_KEY = re.compile(r"(.+)-([2-9]|[1-9]\d)")


def split_numbered_key(key: str) -> tuple[str, int]:
    """Return the stored key and the number of the version.

    Example:
        >>> split_numbered_key("0a1b"), split_numbered_key("0a1b-2")
        (('0a1b', 1), ('0a1b', 2))
    """
    match = _NUMBERED_KEY.fullmatch(key)
    return (match[1], int(match[2])) if match else (key, 1)


def make_version_key(stored: Record) -> str:
    """Return the key that a stored video has beside another version of its model."""
    version = content_key({"video": stored.video_sha256, "files": stored.fingerprints})
    return f"{stored.key}-{version[:8]}"


def _list_external_version_keys(run: RunRecords) -> dict[str, str]:
    """Return the version key of each external video. Two versions can share a video, so all of their videos count."""
    keys = {}
    for records in group_by((record for record in run.records if record.source), lambda record: record.method).values():
        version = content_key({"videos": sorted((record.prompt_key, record.video_sha256) for record in records)})
        for record in records:
            _, stored = run.places[record.key]
            keys[record.key] = f"{stored.key}-{version[:8]}"
    return keys


def match_version_keys(runs: Sequence[RunRecords]) -> list[RunRecords]:
    """Return the runs with the version keys that a bundle among them uses, so that its videos are listed once."""
    stored_keys = {record.key for run in runs for record in run.records}
    matched = []
    for run in runs:
        version_keys = {record.key: make_version_key(record) for record in run.records if record.fingerprints}
        version_keys |= _list_external_version_keys(run)
        matched.append(rename_keys(run, {key: new for key, new in version_keys.items() if new in stored_keys}))
    return matched


def choose_final_keys(merged: RunRecords) -> dict[str, str]:
    """Map the key that each video got during the merge to its final key."""
    planned_keys = [get_key(cell) for cell in merged.info.cells]
    num_versions = Counter(split_numbered_key(key)[0] for key in planned_keys)
    external_keys = _list_external_version_keys(merged)
    final_keys = {}
    taken = set()
    for key, (_, stored) in merged.places.items():
        final_key = external_keys.get(key) or make_version_key(stored)
        if num_versions[stored.key] < 2 and key != final_key:
            final_key = stored.key
        if final_key in taken:  # Neither version has a video or fingerprints.
            final_key = key
        final_keys[key] = final_key
        taken.add(final_key)
    return final_keys


def rename_keys(run: RunRecords, new_keys: Mapping[str, str]) -> RunRecords:
    """Return a run in which some videos have other keys. Its `places` still hold the records as they are stored."""
    if all(key == new_key for key, new_key in new_keys.items()):
        return run
    cells = []
    for cell in run.info.cells:
        method, key = get_method(cell), get_key(cell)
        cells.append(format_cell_name(method, new_keys.get(key, key)))
    return replace(
        run,
        info=replace(run.info, cells=tuple(cells)),
        records=tuple(replace(record, key=new_keys.get(record.key, record.key)) for record in run.records),
        places={new_keys.get(key, key): place for key, place in run.places.items()},
    )
