"""Leave out or refuse the result files of `--import` that may describe earlier videos of their models."""

import posixpath
from collections.abc import Iterator, Sequence
from itertools import count
from pathlib import Path
from typing import NamedTuple

from bench._system.console import escape_text, to_one_line
from bench._system.grouping import group_by
from bench._system.portability import join_arguments
from bench.analysis.records.export_history import Doubt, ExportHistory
from bench.analysis.records.results_folder import RunRecords
from bench.errors import ConflictError, Remedies
from bench.inputs.result_files.reader import ResultsFile
from bench.inputs.result_files.video_matching import ModelResults
from bench.store.bundles import is_unpacked_bundle
from bench.store.own_files import is_taken

FINDINGS = {
    Doubt.REUSED_NAME: "{video} has stood for several videos of {title}, and nothing shows which one was scored",
    Doubt.OLDER_FILE: "it is older than the export of the current {video} of {title}",
    Doubt.OTHER_VIDEO: "it scores another version of {video} than the current one of {title}",
    Doubt.IMPORTED_BEFORE: "it was imported for earlier videos of {title}",
}

MAX_ACCEPTED_DOUBT = Doubt.OLDER_FILE
"""The strongest doubt that `score --accept-changes` settles. The clocks of two machines may differ."""


class GivenFile(NamedTuple):
    """A result file of `--import`, the MODEL that it was given for or "", and the results of each of its models."""

    model: str
    path: Path
    results: ResultsFile
    owners: Sequence[ModelResults]


class _Verdict(NamedTuple):
    """The doubt about one model's results in a file, and a video to which it applies."""

    file: GivenFile
    method: str
    doubt: Doubt
    video: str = ""


def select_current_files(
    files: Sequence[GivenFile], run: RunRecords, history: ExportHistory, *, accepts_changes: bool
) -> tuple[list[GivenFile], list[str]]:
    """Return the files that describe the current videos, and a warning for each other one.

    VBench writes all evaluations into one folder, so an outdated file is only left out if its model has a better one.
    So is an outdated file of external videos, which `score` may be asked to import with every new version.

    Raises:
        ConflictError: Any other file is outdated, or nothing shows which videos it has scored.
    """
    verdicts = [_examine(file, owner, run, history) for file in files for owner in file.owners]
    external = {record.method for record in run.records if record.source}
    omitted = {
        (verdict.file.model, verdict.file.path): verdict
        for method, own in group_by(verdicts, lambda verdict: verdict.method).items()
        for verdict in _list_dispensable(own, is_external=method in external)
    }
    kept = [verdict for verdict in verdicts if (verdict.file.model, verdict.file.path) not in omitted]
    limit = MAX_ACCEPTED_DOUBT if accepts_changes else Doubt.NONE
    if any(verdict.doubt > limit for verdict in kept):
        raise _refuse(kept, run, history)
    warnings = [f"Imported results are not shown: {_describe(verdict, run)}." for verdict in omitted.values()]
    return [file for file in files if (file.model, file.path) not in omitted], warnings


def _list_dispensable(verdicts: Sequence[_Verdict], *, is_external: bool) -> Iterator[_Verdict]:
    """Yield those of a model's files that are outdated beside a better one, or doubtful and scored again."""
    if all(verdict.doubt is Doubt.NONE for verdict in verdicts):
        return
    lowest = min(verdict.doubt for verdict in verdicts)
    certain = {score for verdict in verdicts if verdict.doubt is Doubt.NONE for score in _list_scores(verdict)}
    for verdict in verdicts:
        is_outdated = verdict.doubt >= Doubt.OLDER_FILE and (verdict.doubt > lowest or is_external)
        if is_outdated or (verdict.doubt is Doubt.REUSED_NAME and certain and certain >= _list_scores(verdict)):
            yield verdict


def _list_scores(verdict: _Verdict) -> set[tuple[str, str]]:
    """Return the dimension and the video's file name of each score."""
    videos = next(owner.results.videos for owner in verdict.file.owners if owner.method == verdict.method)
    return {(dimension, posixpath.basename(path)) for dimension, values in videos.items() for path in values}


def _examine(file: GivenFile, owner: ModelResults, run: RunRecords, history: ExportHistory) -> _Verdict:
    """Weigh the evidence on one model's results. A file that was stored belongs to the videos of that import."""
    copies = [saved for saved in run.imports if saved.method == owner.method and owner.results.is_copy(saved.results)]
    if copies:
        is_expired = all(saved.is_expired for saved in copies)
        return _Verdict(file, owner.method, Doubt.IMPORTED_BEFORE if is_expired else Doubt.NONE)
    return _Verdict(file, owner.method, *history.find_doubt(owner, file.path.stat().st_mtime))


def _describe(verdict: _Verdict, run: RunRecords) -> str:
    title = next(record.title for record in run.records if record.method == verdict.method)
    finding = FINDINGS[verdict.doubt].format(video=posixpath.basename(verdict.video), title=title)
    return escape_text(to_one_line(f"{verdict.file.path}: {finding}"))


def _refuse(verdicts: Sequence[_Verdict], run: RunRecords, history: ExportHistory) -> ConflictError:
    """Return the error for the most doubtful file. Its remedies cover all models of that file's results folder."""
    worst = max(verdicts, key=lambda verdict: verdict.doubt)
    places = {record.method: run.places[record.key] for record in run.records}
    stored_names = {method: stored.method for method, (_, stored) in places.items()}
    store, _ = places[worst.method]
    own = [verdict for verdict in verdicts if places[verdict.method][0] is store]
    location = "RESULTS" if is_unpacked_bundle(store) else str(store)
    remedies: Remedies = {}
    if worst.doubt <= MAX_ACCEPTED_DOUBT:
        imports = []
        for file, method in {verdict.file.path: (verdict.file, verdict.method) for verdict in own}.values():
            imports += ["--import", f"{stored_names[method]}={file.path}" if file.model else str(file.path)]
        command = _format_command("score", "--out", location, *imports, "--accept-changes")
        remedies["If the current videos were scored"] = command
    methods = dict.fromkeys(stored_names[verdict.method] for verdict in own if verdict.doubt > Doubt.NONE)
    command = _format_command("export", location, "--methods", ",".join(methods), "--out", _name_folder(history))
    remedies["To score the current videos in a new folder, and then import those results"] = command
    return ConflictError(f"--import {_describe(worst, run)}", remedies)


def _format_command(*words: str) -> str:
    return escape_text(join_arguments(["python", "-m", "bench", *words]))


def _name_folder(history: ExportHistory) -> str:
    """Return the name of a folder that no export has had."""
    used = history.list_folder_names()
    names = (f"videos-{number}" for number in count(2))
    return next(name for name in names if name not in used and not is_taken(Path(name)))
