"""Leave out or refuse the result files of `--import` that may describe earlier videos of their models.

Three mechanisms decide whether an import is outdated:

- Before a file is stored, `export_history` weighs its paths and its time, and this module acts on the doubt.
- Once it is stored, `result_files.saved_imports` compares the hashes of its videos. Paths and times no longer count.
- Among the files that remain, or without any videos, `result_files.history` detects reruns by their changed scores.
"""

import posixpath
import re
from collections.abc import Sequence
from contextlib import suppress
from datetime import datetime
from itertools import count
from pathlib import Path
from typing import NamedTuple

from bench._system.console import escape_text, join_words, log_message, to_one_line
from bench._system.grouping import group_by
from bench._system.portability import join_arguments
from bench.analysis.records.export_history import Doubt, ExportHistory
from bench.analysis.records.results_folder import RunRecords
from bench.errors import ConflictError, Remedies
from bench.inputs.result_files.reader import ResultsFile
from bench.inputs.result_files.video_matching import ModelResults
from bench.store.bundles import is_unpacked_bundle
from bench.store.own_files import is_taken
from bench.store.store import Store

FINDINGS = {
    Doubt.REUSED_NAME: "{video} has stood for several videos of {title}, and nothing shows which one was scored",
    Doubt.OTHER_VIDEO: "its paths fit an export with another version of {video} than the current one of {title}",
    Doubt.OLDER_FILE: "it is older than the current videos of {title}, or than their export",
    Doubt.IMPORTED_BEFORE: "it was imported for earlier videos of {title}",
}

START_TIME = re.compile(r"results_(\d{4}-\d\d-\d\d)-(\d\d)\D?(\d\d)\D?(\d\d)")
"""The local time at which VBench started, in the name of its file. Windows replaces the colons."""


class GivenFile(NamedTuple):
    """A result file of `--import`, the MODEL that it was given for or "", and the results of each of its models."""

    model: str
    path: Path
    results: ResultsFile
    owners: Sequence[ModelResults]
    is_named: bool  # It was not found through a folder or a pattern.


class _Verdict(NamedTuple):
    """The doubt about one model's results in a file, with the model's results folder and its name there."""

    file: GivenFile
    method: str
    store: Store
    stored_method: str
    doubt: Doubt
    finding: str


def select_current_files(
    files: Sequence[GivenFile], run: RunRecords, history: ExportHistory, *, accepts_changes: bool, saves: bool
) -> tuple[list[GivenFile], list[str]]:
    """Return the files that describe the current videos, and warnings on the others.

    VBench writes all evaluations into one folder, so only a model's least doubtful files count. An outdated file of
    external videos is left out in any case, because `score` may be asked to import it with every new version.

    Users pass `--accept-changes` to a report for other reasons too. Unless the command `saves` the files, the option
    therefore confirms them only where no command can save them, and with a warning.

    Raises:
        ConflictError: Even these files are doubtful, and the user has not confirmed them.
    """

    def is_confirmed(verdict: _Verdict) -> bool:
        # A script may pass the option in every round, so it does not cover the old files of a folder.
        limit = Doubt.IMPORTED_BEFORE if verdict.file.is_named else Doubt.OTHER_VIDEO
        return accepts_changes and Doubt.NONE < verdict.doubt < limit and (saves or not _can_save(verdict.store))

    def rank(verdict: _Verdict) -> Doubt:
        return Doubt.NONE if verdict.file.is_named and is_confirmed(verdict) else verdict.doubt

    verdicts = [_examine(file, owner, run, history) for file in files for owner in file.owners]
    lowest = {method: min(map(rank, own)) for method, own in group_by(verdicts, lambda own: own.method).items()}
    lowest |= {record.method: Doubt.NONE for record in run.records if record.source}
    omitted = {(own.file.model, own.file.path): own for own in verdicts if rank(own) > lowest[own.method]}
    kept = [verdict for verdict in verdicts if (verdict.file.model, verdict.file.path) not in omitted]
    if doubtful := [verdict for verdict in kept if verdict.doubt and not is_confirmed(verdict)]:
        raise _refuse(max(doubtful, key=rank), kept, history, saves=saves)
    warnings = []
    for group in group_by(sorted(omitted.values(), key=rank), lambda own: (own.doubt, own.store)).values():
        warnings.append(f"Imported results are not shown: {_describe(group)}.")
        if group[0].doubt <= Doubt.OLDER_FILE:  # Beyond that, the files are almost certainly outdated.
            log_message(f"note: if the omitted results describe the current videos, {_advise_inclusion(group)}")
    warnings += [f"--accept-changes has confirmed {_describe([own])}." for own in kept if own.doubt and not saves]
    return [file for file in files if (file.model, file.path) not in omitted], warnings


def _examine(file: GivenFile, owner: ModelResults, run: RunRecords, history: ExportHistory) -> _Verdict:
    """Weigh the evidence on one model's results. A file that was stored belongs to the videos of that import."""
    if copies := [own for own in run.imports if own.method == owner.method and owner.results.is_copy(own.results)]:
        doubt, video = Doubt.IMPORTED_BEFORE if all(saved.is_expired for saved in copies) else Doubt.NONE, ""
    else:
        doubt, video = history.find_doubt(owner, _find_latest_start(file.path))
    record = next(record for record in run.records if record.method == owner.method)
    store, stored = run.places[record.key]
    finding = FINDINGS[max(doubt)].format(video=posixpath.basename(video), title=record.title) if doubt else ""
    return _Verdict(file, owner.method, store, stored.method, doubt, to_one_line(finding))


def _find_latest_start(path: Path) -> float:
    """Return the latest POSIX time at which an evaluation can have begun. A copy renews the time, but not the name."""
    written = path.stat().st_mtime
    if match := START_TIME.search(path.name):
        with suppress(ValueError):  # The zone is unknown, so this takes the westernmost.
            return min(written, datetime.fromisoformat(match.expand(r"\1T\2:\3:\4-12:00")).timestamp())
    return written


def _can_save(store: Store) -> bool:
    return not is_unpacked_bundle(store) and store.coordination.is_writable


def _describe(verdicts: Sequence[_Verdict]) -> str:
    """Name some files with the same doubt. A report may be shared, so their folders are left out."""
    first, *others = (to_one_line(verdict.file.path.name) for verdict in verdicts)
    return f"{first}: {verdicts[0].finding}" + (f". The same holds for {join_words(others, most=3)}" if others else "")


def _advise_inclusion(verdicts: Sequence[_Verdict]) -> str:
    if _can_save(store := verdicts[0].store):
        return f"run: {_format_command('score', '--out', str(store), *_confirm(verdicts))}"
    return f"add to `report`: {escape_text(join_arguments(_confirm(verdicts)))}"


def _refuse(worst: _Verdict, verdicts: Sequence[_Verdict], history: ExportHistory, *, saves: bool) -> ConflictError:
    """Return the error for the most doubtful file. Its remedies cover all models of that file's results folder."""
    own = [verdict for verdict in verdicts if verdict.store is worst.store]
    location = str(worst.store)
    remedies: Remedies = {}
    if worst.doubt < Doubt.IMPORTED_BEFORE:
        purpose = "If the current videos were scored"
        if _can_save(worst.store):
            remedies[purpose] = _format_command("score", "--out", location, *_confirm(own))
        elif saves:
            remedies[purpose] = _format_command("report", location, *_confirm(own), "--out", "report")
        else:
            arguments = dict.fromkeys(_format_argument(verdict.file, verdict.file.model) for verdict in verdicts)
            remedies[purpose] = {"--import": [*arguments], "--accept-changes": True}
    if not is_unpacked_bundle(worst.store):
        methods = ",".join(dict.fromkeys(verdict.stored_method for verdict in own if verdict.doubt))
        command = _format_command("export", location, "--methods", methods, "--out", _name_folder(history))
        remedies["To score the current videos in a new folder, and then import those results"] = command
    return ConflictError(f"--import {escape_text(str(worst.file.path))}: {worst.finding}", remedies)


def _confirm(verdicts: Sequence[_Verdict]) -> list[str]:
    """Return the options that name and confirm some files of one results folder."""
    arguments = dict.fromkeys(_format_argument(own.file, own.stored_method) for own in verdicts)
    return [*(word for argument in arguments for word in ("--import", argument)), "--accept-changes"]


def _format_argument(file: GivenFile, model: str) -> str:
    return f"{model}={file.path}" if file.model else str(file.path)


def _format_command(*words: str) -> str:
    return escape_text(join_arguments(["python", "-m", "bench", *words]))


def _name_folder(history: ExportHistory) -> str:
    """Return the name of a folder that no export has had."""
    used = history.list_folder_names()
    names = (f"videos-{number}" for number in count(2))
    return next(name for name in names if name not in used and not is_taken(Path(name)))
