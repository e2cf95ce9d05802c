"""Pack a run into a bundle that is small enough to commit to a repository.

The result opens like a bundle from `report --bundle`. It contains every score, rounded series, all first chunks, and
previews for a few prompts. Timings are omitted, because large runs often share their machine with other work.

Example:
    python -m bench.studies.publish results/RUN FILE.zip
"""

import argparse
import zipfile
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.analysis.loader import load_results
from bench.analysis.records.sources import Sources
from bench.errors import ConfigError
from bench.reporting.folder import ReportFolder
from bench.reporting.html.previews import write_previews
from bench.reporting.interchange.bundle import collect_first_chunks, encode_json, round_series, write_zip
from bench.reporting.interchange.redact_hashes import redact_hashes
from bench.reporting.interchange.redact_paths import create_redactor
from bench.store.records import Record
from bench.store.store import open_store

SERIES_DIGITS = 4
"""Significant digits kept in a series. Plots need only three."""


def strip_record(record: Record) -> Record:
    """Return the record with rounded series and without timing, memory or machine information."""
    return replace(round_series(record, SERIES_DIGITS), cost={}, chunks=(), machine={}, lost=())


def select_preview_videos(sources: Sources, prompts: int, showcase: str = "") -> Collection[str]:
    """Return the video keys of the first `prompts` prompts for which every video file exists.

    Prompts before the one with the ID `showcase` are left out, because a report opens with its first viewable prompt.
    """
    by_prompt: dict[str, list[str]] = {}
    for key, path in sources.videos.items():
        by_prompt.setdefault(sources.places[key][1].prompt.id, []).append(key if path.is_file() else "")
    ids = sorted(by_prompt)
    if showcase and showcase not in ids:
        raise ConfigError(f"--showcase {showcase}: the run has no prompt with this ID. Choose from {', '.join(ids)}")
    complete = [by_prompt[prompt_id] for prompt_id in ids if prompt_id >= showcase and all(by_prompt[prompt_id])]
    return frozenset(key for keys in complete[:prompts] for key in keys)


def publish(run: str, prompts: int, target: Path, showcase: str = "") -> None:
    """Write the bundle to `target`, with previews for `prompts` prompts, starting at the one with the ID `showcase`."""
    sources = load_results([open_store(run)]).stored
    redactor = create_redactor(sources)
    versions = {
        name: sources.info.provenance[name] for name in ("packages", "python") if name in sources.info.provenance
    }
    files = {"run.json": encode_json(replace(redactor.redact_run_info(sources.info), provenance=versions))}
    for record in redact_hashes(sources.records, sources.info.plugins):
        published = redactor.redact_record(strip_record(record))
        files[f"cells/{record.cell_name}.json"] = encode_json(published, compact=True)
    with TemporaryDirectory() as scratch:
        folder = ReportFolder(Path(scratch))
        previews = write_previews(sources, select_preview_videos(sources, prompts, showcase), folder)
        for preview in previews.by_key.values():
            files[f"report/{preview.file}"] = (folder.path / preview.file).read_bytes()
    write_zip({**files, **collect_first_chunks(sources)}, sources.info.name, target, zipfile.ZIP_LZMA)


def main() -> None:
    """Pack the run given on the command line and print the bundle's size."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.publish", description=__doc__)
    parser.add_argument("run", help="results folder")
    parser.add_argument("file", type=Path, help="ZIP file to write")
    parser.add_argument("--prompts", type=int, default=4, help="number of prompts whose videos are included")
    parser.add_argument("--showcase", default="", metavar="ID", help="the first of these prompts")
    options = parser.parse_args()
    publish(options.run, options.prompts, options.file, options.showcase)
    print(f"{options.file}: {options.file.stat().st_size / 1e6:.1f} MB")


if __name__ == "__main__":
    main()
