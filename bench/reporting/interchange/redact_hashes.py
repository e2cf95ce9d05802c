"""Keep the hashes of private files, the times of files and environment variables out of a bundle."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from bench._system.grouping import group_by
from bench.identity.mixtures import list_mixed_weights, select_hashes
from bench.identity.private_files import hide_private_files, is_private, list_private_versions
from bench.store.method_files import EditedFile, WeightOrigins
from bench.store.records import Record


def redact_hashes(records: Sequence[Record], plugins: Sequence[str]) -> Iterator[Record]:
    """Yield the records without the names and hashes of the files that may hold a secret."""
    rows = group_by(records, lambda record: record.method)
    origins = {name: _summarize_origins(row) for name, row in rows.items()}
    by_model = {name: list_private_versions([own.fingerprints or {} for own in row]) for name, row in rows.items()}
    by_metric = {
        name: list_private_versions([record.scores[name].fingerprints for record in records if name in record.scores])
        for name in {name for record in records for name in record.scores}
    }
    edited = group_by((file for record in records for file in record.edited_files), lambda file: file.id)
    edits = {
        file_id: list(dict.fromkeys(file.fingerprint for file in files))
        for file_id, files in edited.items()
        if any(is_private(file.name, file.fingerprint) for file in files)
    }

    def hide_edit(file: EditedFile) -> EditedFile:
        if file.id not in edits:
            return file
        return replace(file, name="a private file", fingerprint=f"version {edits[file.id].index(file.fingerprint) + 1}")

    for record in records:
        scores = {
            name: replace(score, fingerprints=hide_private_files(score.fingerprints, by_metric[name]))
            for name, score in record.scores.items()
        }
        fingerprints = record.fingerprints and hide_private_files(record.fingerprints, by_model[record.method], plugins)
        edited_files = tuple(map(hide_edit, record.edited_files))
        shared = replace(record, fingerprints=fingerprints, scores=scores, edited_files=edited_files)
        yield replace(shared, weight_origins=record.weight_origins and origins[record.method])


def _summarize_origins(row: Sequence[Record]) -> WeightOrigins:
    """Return origins without times and variables that still tell whether a row's weights are mixed."""
    if list_mixed_weights(row):  # Every file is newer than this start.
        accepted = {digest for record in row if record.weight_origins for digest in record.weight_origins.accepted}
        return WeightOrigins(started_ns=-1, accepted=tuple(sorted(accepted)))
    explained = list_mixed_weights([replace(record, weight_origins=None) for record in row])
    return WeightOrigins(accepted=tuple(sorted(select_hashes(row, explained))))
