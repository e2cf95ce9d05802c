"""Carry out `--accept-changes`: note the changes in run.json, and give the stored results the current fingerprints."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from bench._system.console import abbreviate, escape_text, log_message
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.identity.comparison import IGNORED, Fingerprints, shorten_outside_path, strip_location
from bench.identity.mixtures import list_mixed_inputs
from bench.planning.changed_files import Change, StoredResults
from bench.planning.grid import Grid
from bench.planning.reuse.unkeyed_settings import INTERPRETER, OTHER_ENVIRONMENT
from bench.store.records import Record
from bench.store.run_info import AcceptedChange
from bench.store.store import Store


def accept_changes(grid: Grid, catalog: Catalog, store: Store) -> None:
    """Accept the changed files of a registered command's methods and metrics. Repeating it finishes the work."""
    stored = StoredResults(grid, catalog, store)
    chunks = stored.find_changed_first_chunks()
    videos = {method: stored.find_changed_videos(method) for method in grid.versions}
    for method in grid.accepted_code:
        source = [Path(grid.sources[method].location).name]
        videos[method][:0] = [
            Change(video.key, (), source, video.fingerprints or {}) for video in stored.list_row(method)
        ]
    scores = {metric: stored.find_changed_scores(metric) for metric in grid.metrics}
    sections = {f"methods.{name}": changes for name, changes in videos.items()}
    sections |= {f"metrics.{name}": changes for name, changes in scores.items()}
    _note_changes({FIRST_CHUNK: chunks, **sections}, store)

    for change in chunks:
        store.first_chunks.update_metadata(change.key, {"fingerprints": change.accepted})
    for method, changes in videos.items():
        interpreter = grid.unkeyed_settings.get(method, {}).get(INTERPRETER)
        for change in changes:
            store.amend_record(stored.records[change.key], partial(_with_files, change.accepted, interpreter))
    for metric, changes in scores.items():
        version = catalog.metrics[metric].info.version
        for change in changes:
            store.amend_record(stored.records[change.key], partial(_with_score, metric, version, change.accepted))
    _accept_mixtures(StoredResults(grid, catalog, store), grid, store)


def _accept_mixtures(stored: StoredResults, grid: Grid, store: Store) -> None:
    """Stop comparing the files in which a row's videos still differ, as when several prompts share each LoRA."""
    for method in grid.versions:
        row = stored.list_row(method)
        names = list_mixed_inputs(row)
        changes = []
        for record in row:
            fingerprints = dict(record.fingerprints or {})
            if ignored := {name: IGNORED for name in fingerprints if strip_location(name) in names}:
                changes.append(Change(record.key, names, (), fingerprints | ignored))
        _note_changes({f"methods.{method}": changes}, store)
        for change in changes:
            store.amend_record(stored.records[change.key], partial(_with_files, change.accepted, None))


def _note_changes(sections: Mapping[str, Sequence[Change]], store: Store) -> None:
    info = store.info()
    entries = []
    for section, changes in sections.items():
        if files := {name for change in changes for name in (*change.files, *change.source_files)}:
            names = tuple(sorted(map(_omit_local_paths, files)))
            entries.append(AcceptedChange(section, names, len({change.key for change in changes}), info.latest))
            log_message(escape_text(f"note: accepted the change of {abbreviate(names)} for {section}"))
    if entries:
        store.update_info(
            lambda now: replace(now or info, accepted_changes=(*(now or info).accepted_changes, *entries))
        )


def _omit_local_paths(change: str) -> str:
    """Return the name of a change for run.json, which a bundle publishes."""
    return OTHER_ENVIRONMENT if change.startswith(OTHER_ENVIRONMENT) else shorten_outside_path(change)


def _with_files(fingerprints: Fingerprints, interpreter: str | None, record: Record) -> Record:
    settings = {**record.unkeyed_settings, INTERPRETER: interpreter} if interpreter else record.unkeyed_settings
    return replace(record, fingerprints=fingerprints, unkeyed_settings=settings)


def _with_score(metric: str, version: str, fingerprints: Fingerprints, record: Record) -> Record:
    score = replace(record.scores[metric], version=version, fingerprints=fingerprints)
    return replace(record, scores={**record.scores, metric: score})
