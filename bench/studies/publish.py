"""`python -m bench.studies.publish results/RUN FILE.zip`: a run small enough to lie in a repository.

Such a bundle opens as those of `report --bundle` do. It has every score; series are rounded, and a few prompts have
their videos. It has no times: parts of a large table are often made beside other work.
"""

from __future__ import annotations

import argparse
import zipfile
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.analysis.sources import Sources, gather
from bench.reporting.export.bundle import encode_json, write_zip
from bench.reporting.export.redact_paths import create_redactor
from bench.reporting.folder import ReportFolder
from bench.reporting.html.previews import write_previews
from bench.store.records import Record, StoredScore
from bench.store.store import open_store

SERIES_DIGITS = 5
"""Significant digits of a series: curves need three."""


def strip_record(record: Record) -> Record:
    """Returns a record with rounded series that says nothing of time, memory and machine."""
    scores = {name: _round_series(score) for name, score in record.scores.items()}
    return replace(record, scores=scores, cost={}, chunks=(), machine={}, lost=())


def _round_series(score: StoredScore) -> StoredScore:
    series = {
        name: [None if value is None else float(f"{value:.{SERIES_DIGITS}g}") for value in values]
        for name, values in score.series.items()
    }
    return replace(score, series=series)


def select_preview_videos(sources: Sources, prompts: int) -> Collection[str]:
    """Returns the keys of all videos of the first so many prompts that have every video in the folder."""
    by_prompt: dict[str, list[str]] = {}
    for key, path in sources.videos.items():
        by_prompt.setdefault(sources.places[key][1].prompt.id, []).append(key if path.is_file() else "")
    whole = [keys for _, keys in sorted(by_prompt.items()) if all(keys)]
    return frozenset(key for keys in whole[:prompts] for key in keys)


def publish(run: str, prompts: int, target: Path) -> None:
    """Packs a run with the videos of so many prompts."""
    sources = gather([open_store(run)])
    redactor = create_redactor(sources)
    made_by = {
        name: sources.info.provenance[name] for name in ("packages", "python") if name in sources.info.provenance
    }
    files = {"run.json": encode_json(replace(redactor.redact_run_info(sources.info), provenance=made_by))}
    files |= {
        f"cells/{r.method}/{r.key}.json": encode_json(redactor.redact_record(strip_record(r))) for r in sources.records
    }
    with TemporaryDirectory() as scratch:
        folder = ReportFolder(Path(scratch))
        made = write_previews(sources, select_preview_videos(sources, prompts), folder)
        for preview in made.by_key.values():
            files[f"report/{preview.file}"] = (folder.path / preview.file).read_bytes()
    write_zip(files, sources.info.name, target, zipfile.ZIP_LZMA)


def main() -> None:
    """Reads the command line."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.publish", description=__doc__)
    parser.add_argument("run", help="folder of the run")
    parser.add_argument("file", type=Path, help="the bundle")
    parser.add_argument("--prompts", type=int, default=4, help="prompts that keep their videos")
    options = parser.parse_args()
    publish(options.run, options.prompts, options.file)
    print(f"{options.file}: {options.file.stat().st_size / 1e6:.1f} MB")


if __name__ == "__main__":
    main()
