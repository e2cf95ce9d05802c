"""Keep copies of imported result files in a results folder, with the hashes of the videos that they describe."""

import hashlib
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from types import MappingProxyType

from bench.inputs.result_files.reader import ResultsFile, load_content, read_results
from bench.inputs.result_files.video_matching import (
    ExportedPaths,
    ModelResults,
    assign_results,
    get_video_path,
    index_by_name,
    match_videos,
    select_finished,
)
from bench.store.file_operations import make_folders
from bench.store.json_files import nan_to_none, read_json, write_json
from bench.store.records import Record
from generators.paths import exists, list_folder

FOLDER = "imports"
"""The subfolder of a run in which imported results are saved."""


@dataclass(frozen=True)
class SavedResults:
    """A result file that is saved in a results folder.

    Attributes:
        name: The path of the copy within the folder.
        model: The model that it was imported for, or "".
        hashes: The SHA-256 that each described video had at the time, by path. It may have only those of
            matched external videos, or none.
        time: The time of the import, in ISO 8601.
    """

    name: str
    model: str
    results: ResultsFile
    hashes: Mapping[str, str]
    time: str = ""

    def find_replaced_video(self, records: Sequence[Record]) -> str:
        """Return the file name of a video that was replaced after the import, or "" if the import still applies."""
        current = {get_video_path(record): record.video_sha256 for record in records if record.status == "ok"}
        replaced = [path for path, sha256 in self.hashes.items() if current.get(path, sha256) != sha256]
        if not replaced and set(self.hashes.values()).isdisjoint(current.values()):
            replaced = list(self.hashes)
        return Path(replaced[0]).name if replaced else ""

    def find_reassigned_name(self, records: Sequence[Record], exported: ExportedPaths) -> str:
        """Return an exported name that belongs to another video than at the import, as after adding a seed, or ""."""
        generated = [record for record in records if record.status == "ok" and record.key in exported]
        if not generated or not self.hashes:
            return ""
        described = set(self.hashes.values())
        matched = match_videos(self.results, index_by_name(generated, exported))
        return next((Path(path).name for path, record in matched.items() if record.video_sha256 not in described), "")


def save_results(
    model: str,
    path: Path,
    run: Path,
    records: Sequence[Record] = (),
    current_name: str = "",
    exported: ExportedPaths = MappingProxyType({}),
) -> str:
    """Copy the file of `--import [MODEL=]FILE` into the results folder of `records`, and return the copy's name there.

    `current_name` is the name that MODEL has in the records, if it was renamed.
    """
    content = load_content(path)
    results = read_results(content, path.name)
    identity = model.encode() + path.read_bytes()
    target = _locate_copy(run, identity)
    if results.fingerprint is None and exists(target) and read_json(target).get("file") != results.file:
        target = _locate_copy(run, identity + results.file.encode())  # See `ResultsFile.is_copy`.
    hashes = {}
    # A table of several models does not say which videos it describes.
    if records and len(results.means) == 1 and not results.is_empty:
        owners = assign_results(records, current_name or model, results, exported)
        if len(owners) == 1:
            model = owners[0].method  # A later model may have the same file names.
        described = [record for owner in owners for record in _list_described(owner, records, exported)]
        hashes = {get_video_path(record): record.video_sha256 for record in described}
    if exists(target):  # Repeating a command must not attach the same results to replaced videos.
        hashes |= read_json(target).get("hashes", {})
    saved = {"file": path.name, "row": model, "time": datetime.now(UTC).isoformat(), "hashes": hashes}
    make_folders(run, FOLDER)
    write_json(target, {**saved, "results": nan_to_none(content)})
    return f"{FOLDER}/{target.name}"


def _locate_copy(run: Path, identity: bytes) -> Path:
    return run / FOLDER / f"{hashlib.sha256(identity).hexdigest()[:16]}.json"


def _list_described(owner: ModelResults, records: Sequence[Record], exported: ExportedPaths) -> Collection[Record]:
    """Return the videos that a file describes. If no name matches, as with renamed copies, it describes all."""
    finished = select_finished(records, owner.method)
    return match_videos(owner.results, index_by_name(finished, exported)).values() or finished


def load_saved_results(run: Path) -> list[SavedResults]:
    """Return the result files that are saved in a results folder, in the order of their import."""
    contents = {path.name: read_json(path) for path in list_folder(run / FOLDER, "*.json")}
    files = []
    for name, saved in contents.items():
        results = read_results(saved.get("results", {}), str(saved.get("file", "")))
        model, time = str(saved.get("row", "")), str(saved.get("time", ""))
        files.append(SavedResults(f"{FOLDER}/{name}", model, results, saved.get("hashes", {}), time))
    return sorted(files, key=lambda file: (file.time, file.results.file))
