"""Snapshots of a results folder, for comparing two runs."""

import json
from pathlib import Path
from typing import Any

from bench.store.file_operations import file_digest


def snapshot_results(folder: Path) -> dict[str, Any]:
    """Return the data that must be equal in two runs of a grid: video bytes, and records without timings."""
    snapshot: dict[str, Any] = {}
    for path in sorted(folder.glob("cells/*/*")):
        name = path.relative_to(folder).as_posix()
        if path.suffix == ".mkv":
            snapshot[name] = file_digest(path)
        elif path.suffix == ".json":
            content = json.loads(path.read_text())
            varying = ("cost", "chunks", "machine", "lost", "redo_id", "checksum")
            snapshot[name] = {key: content[key] for key in content if key not in varying}
    return snapshot


def leftover_files(folder: Path) -> list[str]:
    """Return the names of temporary files and locks. A run that ended normally must leave none."""
    return [path.name for pattern in (".tmp-*", ".lock-*") for path in folder.rglob(pattern)]
