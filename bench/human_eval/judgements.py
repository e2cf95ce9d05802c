"""Read pairwise judgements from the report page or from another tool, and save them with a run."""

import hashlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import product
from pathlib import Path

from bench._system.console import abbreviate, escape_text, log_message
from bench._system.portability import chain_commands, join_arguments
from bench.analysis.records.sources import Sources
from bench.errors import ConfigError, StoreError
from bench.human_eval.answer_file_versions import (
    drop_earlier_versions,
    has_origin,
    identify_origin,
    is_version,
    list_file_names,
    reuses_ids,
    store_version,
)
from bench.human_eval.answer_files import (
    CHOICES,
    HAS_ALIASES,
    PERSON,
    TAKEN_BACK,
    Answer,
    Export,
)
from bench.human_eval.answer_reader import read_export, read_import
from bench.human_eval.counted_answers import (
    list_counted_answers,
    list_distinct_answers,
)
from bench.human_eval.model_names import ModelNames, restore_keys
from bench.human_eval.questions import find_questions
from bench.human_eval.video_names import VideoNames
from bench.store.answer_backups import back_up_before_removal
from bench.store.file_operations import list_visible
from bench.store.json_files import write_json
from bench.store.records import Record
from generators.paths import is_file

FOLDER = "judgements"
"""The subfolder of a run in which imported judgements are saved."""

_WINS = {"a": (1.0, 0.0), "b": (0.0, 1.0), "tie": (0.5, 0.5)}
"""The wins of video A and of video B, by answer."""


@dataclass(frozen=True)
class Judgement:
    """A judge's preference between two videos of the same prompt.

    Attributes:
        first: The record of video A.
        second: The record of video B.
        answer: "a", "b" or "tie".
        question: The question that was answered, or "" if none is stated.
        judge: The judge's normalized name, or "" if none is stated.
        origin: The stored file of the answer, and the number of its row.
    """

    first: Record
    second: Record
    answer: str
    question: str = ""
    judge: str = ""
    origin: tuple[str, int] = ("", 0)

    @property
    def wins(self) -> dict[str, float]:
        """The wins of both models, by method. A tie is half a win for each."""
        return dict(zip((self.first.method, self.second.method), _WINS[self.answer], strict=True))


def read_judgements(path: Path, sources: Sources, run: Path) -> list[Judgement]:
    """Read the judgements in one export, skipping those of videos that the run no longer has.

    Args:
        path: A file exported from the report page, or a table of its answers.
        sources: The judged runs.
        run: The first of their folders.

    Raises:
        ConfigError: The file is not an export, spells its choices differently, or has none of this run's videos.
    """
    names = VideoNames(sources)
    models = ModelNames(sources)
    export = Export(path, names.add_content(read_import(path), run))
    if models.is_used_by(export):
        export = models.bind(export, identify_origin(path, run), _read_folders(sources.folders))
    where = escape_text(str(path))
    if not export.rows and not export.content.get(TAKEN_BACK):
        log_message(f"warning: {where} has no answers. Once it has some, run the same command again")
    words = {row.cells["answer"] for row in export.rows if "answer" in row.cells}
    if unknown := abbreviate([repr(word[:40]) for word in sorted(words.difference(CHOICES))]):
        problem = f"the column `answer` must be a, b or tie, but has {unknown}"
        if words.isdisjoint({"a", "b"}):
            raise ConfigError(f"{where}: {problem}. Replace these values, or leave a skipped answer empty")
        log_message(f"note: {where}: {problem}. These rows are left out as skipped")
    judgements, others = _parse_answers(export.comparisons, names)
    if others and not judgements:
        if not {"a", "b"} <= export.columns:
            found = abbreviate([repr(name[:40]) for name in export.rows[0].fields], 10)
            raise ConfigError(
                f"{where}: the columns `a` and `b` must hold two models or the keys of two videos, but one is missing "
                f"or empty; found {found}. Rename these columns to `a` and `b`"
            )
        raise ConfigError(
            f"{where}: all {others} answers are about videos that this run does not have, or has replaced. Pass the "
            "judged run with --out, and all of the runs if the page combined several. The columns `a` and `b` must "
            f"hold keys from report/videos.csv, or models beside a column `prompt`. Available: {models.choices}"
        )
    return judgements


def save_exports(paths: Sequence[Path], sources: Sources, run: Path, options: Sequence[str] = ()) -> dict[Path, Path]:
    """Save exports with their videos' content hashes in the results folder `run`, and return each one's saved path.

    An export replaces its earlier version; see `bench.human_eval.answer_file_versions`. `options` are those of
    the `judge` command, for advice.

    Raises:
        ConfigError: A table may be either a correction of another one or a further round. Nothing is saved then.
        StoreError: The folder is not writable.
    """
    names = VideoNames(sources)
    models = ModelNames(sources)
    stored = {export.path: export for export in _read_folders(dict.fromkeys([run, *sources.folders]))}
    copies = {path: _stored_export_path(path, run) for path in paths}
    imports = {}
    for path in paths:
        export = Export(path, names.add_content(read_import(path, quiet=True), run))
        if models.is_used_by(export):
            export = models.bind(export, identify_origin(path, run), [*stored.values()])
        imports[path] = Export(copies[path], export.content)
    _refuse_reused_ids(imports, stored, run, options)
    try:
        (run / FOLDER).mkdir(exist_ok=True)
    except OSError as cause:
        raise StoreError(
            f"{run / FOLDER}: judgements cannot be saved there ({cause.strerror}). Copy the run to a writable "
            "folder and pass that folder with --out"
        ) from cause
    for path, new in imports.items():
        store_version(new, path, identify_origin(path, run), stored)
    return copies


def _refuse_reused_ids(
    imports: Mapping[Path, Export], stored: Mapping[Path, Export], run: Path, options: Sequence[str]
) -> None:
    """Raise ConfigError if a new table has other answers under the ids of a table from another path."""
    origins = {path: identify_origin(path, run) for path in imports}
    others = [export for export in stored.values() if not any(has_origin(export, own) for own in origins.values())]
    conflicts = {}
    for path, new in imports.items():
        versions = [export for export in stored.values() if has_origin(export, origins[path])]
        is_choice_of_version = new.path in stored and stored[new.path].is_undated_table
        rivals = [other for other in others if reuses_ids(new, other)]
        # A corrected table may also correct the answers that its earlier version had in common with another one.
        rivals = [other for other in rivals if not any(version.find_repeats(other) for version in versions)]
        if rivals and not is_choice_of_version:
            conflicts[path] = rivals
        others.append(new)
    if not conflicts:
        return
    steps: list[list[str]] = [[]]
    for path in imports:
        if path in conflicts:
            steps += [["--remove", str(path)], []]
        steps[-1].append(str(path))
    commands = [join_arguments(["python", "-m", "bench", "judge", *step, *options]) for step in steps if step]
    path, rivals = next(iter(conflicts.items()))
    raise ConfigError(
        f"{escape_text(str(path))} has other answers or details than {list_file_names(rivals)} under the same ids. "
        "Nothing was imported. If it is a further round or another person's, give it its own values in the column "
        f"`id`. If it corrects these answers, run {escape_text(chain_commands(commands))}"
    )


def remove_judgements(path: Path, run: Path, *other_runs: Path) -> int:
    """Remove the answers of an export from some runs' saved judgements, and return how many were removed.

    If `path` is a stored copy, only that file is removed, so that a later version keeps the answers that both have.
    Every file is backed up before it changes.
    """
    unwanted = Export(_stored_export_path(path, run), read_import(path, quiet=True))
    is_stored_copy = path.resolve().parent.name == FOLDER and is_file(path.resolve().parents[1] / "run.json")
    stored_name = path.name if is_stored_copy else unwanted.path.name
    origins = {folder: identify_origin(path, folder) for folder in (run, *other_runs)}
    num_removed = 0
    for folder, origin in origins.items():
        stored = _read_folders([folder])
        unwanted = restore_keys(unwanted, stored)
        is_imported = any(saved.path.name == stored_name or has_origin(saved, origin) for saved in stored)
        for saved in stored:
            is_earlier_version = has_origin(saved, origin) and is_version(unwanted, saved)
            if saved.path.name == stored_name or (is_earlier_version and len(unwanted.answers) >= len(saved.answers)):
                back_up_before_removal(saved.path)
                saved.path.unlink()
            elif not is_stored_copy:
                rows = saved.find_repeats(unwanted)
                if not is_imported and PERSON in saved.columns & unwanted.columns:  # Selected from several tables.
                    rows |= saved.match_rows(unwanted, saved.columns)
                _remove_answers(saved, rows)
        num_removed += max(0, len(list_distinct_answers(stored)) - len(list_distinct_answers(_read_folders([folder]))))
    return num_removed


def _remove_answers(saved: Export, unwanted: Collection[Answer]) -> None:
    if not unwanted:
        return
    back_up_before_removal(saved.path)
    statuses = [row.fields for row in saved.rows if row.status and row.cells.get("answer") not in CHOICES]
    if remaining := [answer.fields for answer in saved.answers if answer not in unwanted] + statuses:
        write_json(saved.path, {**saved.content, "answers": remaining})
    else:
        saved.path.unlink()


def _stored_export_path(path: Path, run: Path) -> Path:
    """Return the path at which a run saves an export. Its name is the hash of the exported file."""
    return run / FOLDER / f"{hashlib.sha256(path.read_bytes()).hexdigest()[:16]}.json"


def _read_folders(runs: Iterable[Path]) -> list[Export]:
    return [Export(path, read_export(path)) for run in runs for path in list_visible(run / FOLDER, "*.json")]


def load_exports(sources: Sources) -> list[Export]:
    """Return the exports that the results folders store, with their videos' content hashes.

    An export that several folders store has the same file name in each, and is returned once.
    """
    stored = _read_folders(sources.folders)
    last_imports = {
        export.path.parent: export.import_time for export in sorted(stored, key=lambda own: own.import_time)
    }
    # Of equal copies, those of the latest folder win. One bundle then supplies all aliases of a study.
    stored.sort(key=lambda export: (_rank_copy(export), last_imports[export.path.parent]))
    by_name = {export.path.name: export for export in drop_earlier_versions(stored)}
    if not by_name:
        return []
    names = VideoNames(sources)
    exports = [by_name[name] for name in sorted(by_name)]
    return [Export(export.path, names.add_content(export.content, export.path.parents[1])) for export in exports]


def _rank_copy(export: Export) -> tuple[bool, int, int]:
    """Rank the copies of a file. The original wins over a bundle's, from which a later file may have taken answers."""
    is_original = HAS_ALIASES not in export.content
    return is_original, export.import_time, 0 if is_original else -len(export.rows)


def load_saved_judgements(sources: Sources) -> tuple[list[Judgement], int]:
    """Return the saved judgements of the shown videos, and the number of judgements of other videos.

    Other videos belong to models that the table omits, or have been regenerated since. An answer that appears in
    several exports counts once; see `bench.human_eval.counted_answers`.
    """
    valid = list_counted_answers(load_exports(sources))
    return _parse_answers(valid, VideoNames(sources)) if valid else ([], 0)


def _parse_answers(answers: Sequence[Answer], names: VideoNames) -> tuple[list[Judgement], int]:
    """Return the judgements of the shown videos, and the number of answers about other videos."""
    parsed = [parse_answer(answer, names, question) for answer, question in find_questions(answers).items()]
    return [judgement for judgements in parsed for judgement in judgements], parsed.count([])


def parse_answer(answer: Answer, names: VideoNames, question: str = "") -> list[Judgement]:
    """Convert an answer to one judgement for each pair of models that has its two videos."""
    preference = answer.cells["answer"]
    judge = answer.cells.get(PERSON, "")
    judgements = {}
    for first, second in product(names.find_videos(answer.fields, "a"), names.find_videos(answer.fields, "b")):
        if first.prompt_key == second.prompt_key and first.method != second.method:
            judgement = Judgement(first, second, preference, question, judge, (answer.path.name, answer.number))
            judgements[first.prompt_key, first.method, second.method] = judgement
        elif (first.key, second.key) == (answer.fields.get("a"), answer.fields.get("b")):
            raise ConfigError(
                f"{answer.path}: answer {answer.number} does not compare two different models on the same prompt"
            )
    return list(judgements.values())
