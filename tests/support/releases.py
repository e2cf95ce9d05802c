"""Locate the samples of earlier releases, and write a run as a given release."""

from dataclasses import replace

from bench.planning.grid import empty_record, run_info
from bench.store.records import write_record
from bench.store.run_info import write_info
from generators import api
from tests.conftest import REPOSITORY

SAMPLES_FOLDER = REPOSITORY / "tests" / "releases"


def define_start(monkeypatch):
    """Define the name that the method of the oldest samples imports. Editing that plugin would change its keys."""
    monkeypatch.setattr(api, "Start", api.InitialChunk, raising=False)


def write_run(folder, grid, catalog, release):
    for cell in grid.cells:
        record = replace(empty_record(grid, cell, "ok", ""), release=release, start=cell.start_key)
        record = replace(record, num_frames=2, height=8, width=8, fps=8.0, video_bytes=1, video_sha256="0" * 64)
        (folder / "cells" / cell.method).mkdir(parents=True)
        (folder / "cells" / cell.method / f"{record.key}.mkv").write_bytes(b"0")
        write_record(folder / "cells" / cell.method / f"{record.key}.json", record)
    write_info(folder / "run.json", replace(run_info(grid, catalog, folder.name), release=release))
